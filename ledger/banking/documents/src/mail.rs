//! Papers as e-mails, handed to the program by which this machine sends mail: `sendmail`, which Postfix, Exim, msmtp and others have.
//!
//! Reaching the bank's mail server, logging in there, encryption and trying again are that program's matter.

use crate::fault::PaperFault;
use crate::format::PaperFormat;
use crate::paper::Paper;
use crate::settings::PaperSettings;
use crate::words::{PaperWords, fill};
use data_encoding::BASE64;
use std::io::Write as _;
use std::process::{Command, Stdio};

/// Signs on a line of a message.
const LINE: usize = 76;
/// Between the parts of a message: no line of base64 looks like it.
const BOUNDARY: &str = "=_fen_paper";

/// Whether mail can go there: one address, without anything that would begin another line or name further people.
pub fn is_address(text: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_graphic() && !"<>()[],;:\\\"".contains(letter);
    let parts: Vec<&str> = text.split('@').collect();
    matches!(parts[..], [name, host] if !name.is_empty() && host.contains('.')) && text.chars().all(is_plain)
}

/// In lines that every mail server passes on.
fn base64(bytes: &[u8]) -> String {
    let encoded = BASE64.encode(bytes);
    let lines = encoded.as_bytes().chunks(LINE).map(|line| String::from_utf8_lossy(line) + "\r\n");
    lines.collect()
}

/// A text of a message's head, in any script.
fn head_text(text: &str) -> String {
    // An encoded word has 75 signs at most, and no letter is torn apart.
    let (mut words, mut part) = (Vec::new(), String::new());
    for letter in text.chars() {
        if part.len() + letter.len_utf8() > 42 {
            words.push(std::mem::take(&mut part));
        }
        part.push(letter);
    }
    words.push(part);
    let encoded = words.iter().map(|word| format!("=?UTF-8?B?{}?=", BASE64.encode(word.as_bytes())));
    encoded.collect::<Vec<_>>().join("\r\n ")
}

impl Paper {
    /// An e-mail with this paper, written in a format as `file`.
    fn message(&self, to: &str, (format, file): (PaperFormat, &[u8]), settings: &PaperSettings) -> String {
        let words = PaperWords::of(self.language);
        let name = self.holder.first().map_or("", String::as_str);
        let dear = if name.is_empty() { words.dear_customer.to_owned() } else { fill(words.dear, &[name]) };
        let usual = || format!("{dear}\r\n\r\n{}", fill(words.mail_text, &[&self.title]));
        let text = settings.own_text("mail", self.language, &[("name", name), ("title", &self.title)]);
        let text = format!("{}\r\n\r\n{}\r\n", text.unwrap_or_else(usual), settings.bank);
        let from = match settings.bank.as_str() {
            "" => settings.mail.from.clone(),
            bank => format!("{} <{}>", head_text(bank), settings.mail.from),
        };
        let (subject, body) = (head_text(&self.title), base64(text.as_bytes()));
        let (file_name, media_type) =
            (format!("{}.{}", self.file_name, format.ending()), format.media_type());
        format!(
            "From: {from}\r\nTo: {to}\r\nSubject: {subject}\r\nMIME-Version: 1.0\r\n\
             Content-Type: multipart/mixed; boundary=\"{BOUNDARY}\"\r\n\r\n\
             --{BOUNDARY}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n{body}\
             --{BOUNDARY}\r\nContent-Type: {media_type}\r\nContent-Transfer-Encoding: base64\r\n\
             Content-Disposition: attachment; filename=\"{file_name}\"\r\n\r\n{}--{BOUNDARY}--\r\n",
            base64(file)
        )
    }

    /// Sends it to an address; see [`is_address`].
    ///
    /// # Errors
    /// Where the bank has no address to send from, or the program does not take the message.
    pub fn send(
        &self,
        to: &str,
        file: (PaperFormat, &[u8]),
        settings: &PaperSettings,
    ) -> Result<(), PaperFault> {
        let mail = &settings.mail;
        let Some((program, arguments)) = mail.command.split_first().filter(|_| is_address(&mail.from)) else {
            let what = "paper.toml: to send mail, name the bank's address: [mail] from = \"statements@bank.example\"";
            return Err(PaperFault::Settings(what.to_owned()));
        };
        let failed = |why: &dyn std::fmt::Display| PaperFault::Unsent(format!("{program}: {why}"));
        let mut sending = Command::new(program)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .map_err(|error| failed(&error))?;
        let written = sending
            .stdin
            .take()
            .map_or(Ok(()), |mut message| message.write_all(self.message(to, file, settings).as_bytes()));
        let ended = sending.wait().map_err(|error| failed(&error))?;
        if !ended.success() {
            return Err(failed(&ended));
        }
        written.map_err(|error| failed(&error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_one_person_and_begins_no_line() {
        for (text, is_one) in [
            ("anna@bank.example", true),
            ("anna.m+x@mail.bank.example", true),
            ("anna@bank.example\nBcc: eve@bank.example", false),
            ("anna@bank.example, eve@bank.example", false),
            ("<anna@bank.example>", false),
            ("anna", false),
            ("@bank.example", false),
            ("", false),
        ] {
            assert_eq!(is_address(text), is_one, "{text}");
        }
    }

    #[test]
    fn a_message_has_its_paper_and_only_short_lines() {
        let title = "账户对账单".repeat(12);
        let paper = Paper { title, file_name: "statement-1001".to_owned(), ..Paper::default() };
        let settings = PaperSettings { bank: "Small Bank".to_owned(), ..PaperSettings::default() };
        let message = paper.message("a@b.c", (PaperFormat::Csv, &[7; 500]), &settings);
        assert!(message.lines().all(|line| line.len() <= 100), "{message}");
        assert!(message.contains("filename=\"statement-1001.csv\"") && message.contains("To: a@b.c\r\n"));
        let file = message.rsplit("\r\n\r\n").next().expect("parts").split("--=_").next().expect("a part");
        assert_eq!(BASE64.decode(file.replace("\r\n", "").as_bytes()).expect("base64"), [7; 500]);
    }
}
