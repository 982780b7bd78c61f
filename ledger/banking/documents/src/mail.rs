//! Sends documents by e-mail through the system's `sendmail` command, which Postfix, Exim, msmtp and others
//! provide.
//!
//! That command is responsible for connecting to the bank's mail server, authentication, encryption and
//! retries.

use crate::error::DocumentError;
use crate::format::DocumentFormat;
use crate::model::CustomerDocument;
use crate::settings::{DocumentSettings, MailSettings};
use data_encoding::BASE64;
use fen_messages::fill;
use fen_messages::labels::DocumentLabels;
use std::io::Write as _;
use std::process::{Command, Stdio};

/// The number of characters per line in a message.
const LINE_CHARACTERS_MAX: usize = 76;
/// The MIME boundary. It cannot occur in base64 output.
const MIME_BOUNDARY: &str = "=_fen_paper";

/// Returns whether `text` is a single e-mail address, with no characters that could start another header line
/// or add recipients.
fn is_single_email_address(text: &str) -> bool {
    let is_plain = |character: char| character.is_ascii_graphic() && !"<>()[],;:\\\"".contains(character);
    let parts: Vec<&str> = text.split('@').collect();
    matches!(parts[..], [name, host] if !name.is_empty() && host.contains('.')) && text.chars().all(is_plain)
}

/// Returns the first address in a list, whose entries may have the form `Name <address>`.
pub(crate) fn first_email_address(list: &str) -> Option<&str> {
    list.split([',', ';', '\n', '<', '>']).map(str::trim).find(|text| is_single_email_address(text))
}

/// Encodes bytes as base64, in lines short enough for any mail server.
fn encode_base64_lines(bytes: &[u8]) -> String {
    let encoded = BASE64.encode(bytes);
    let lines =
        encoded.as_bytes().chunks(LINE_CHARACTERS_MAX).map(|line| String::from_utf8_lossy(line) + "\r\n");
    lines.collect()
}

/// Encodes text in any script for a message header.
fn encode_mail_header_text(text: &str) -> String {
    // An encoded word is limited to 75 characters and must not split a character.
    let (mut chunks, mut current) = (Vec::new(), String::new());
    for character in text.chars() {
        if current.len() + character.len_utf8() > 42 {
            chunks.push(std::mem::take(&mut current));
        }
        current.push(character);
    }
    chunks.push(current);
    let encoded = chunks.iter().map(|chunk| format!("=?UTF-8?B?{}?=", BASE64.encode(chunk.as_bytes())));
    encoded.collect::<Vec<_>>().join("\r\n ")
}

impl CustomerDocument {
    /// Builds an e-mail with this document attached. `file` is the rendered document.
    fn build_email(
        &self,
        to: &str,
        format: DocumentFormat,
        file: &[u8],
        settings: &DocumentSettings,
    ) -> String {
        let texts = DocumentLabels::of(self.language);
        let name = self.recipient_lines.first().map_or("", String::as_str);
        let greeting = if name.is_empty() { texts.dear_customer.to_owned() } else { fill!(texts.dear, name) };
        let default_text = || format!("{greeting}\r\n\r\n{}", fill!(texts.mail_text, title = self.title));
        let text = settings.custom_text("mail", self.language, &[("name", name), ("title", &self.title)]);
        let text = format!("{}\r\n\r\n{}\r\n", text.unwrap_or_else(default_text), settings.bank);
        let from = match settings.bank.as_str() {
            "" => settings.mail.from.clone(),
            bank => format!("{} <{}>", encode_mail_header_text(bank), settings.mail.from),
        };
        let (subject, body) = (encode_mail_header_text(&self.title), encode_base64_lines(text.as_bytes()));
        let (file_name, media_type) =
            (format!("{}.{}", self.file_name, format.extension()), format.media_type());
        let now = jiff::Timestamp::now();
        let date = now.strftime("%a, %d %b %Y %H:%M:%S +0000");
        let domain = settings.mail.from.rsplit('@').next().unwrap_or_default();
        let message_id = format!("<{}.{}@{domain}>", now.as_nanosecond(), std::process::id());
        format!(
            "Date: {date}\r\nMessage-ID: {message_id}\r\nFrom: {from}\r\nTo: {to}\r\nSubject: {subject}\r\nMIME-Version: 1.0\r\n\
             Content-Type: multipart/mixed; boundary=\"{MIME_BOUNDARY}\"\r\n\r\n\
             --{MIME_BOUNDARY}\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: base64\r\n\r\n{body}\
             --{MIME_BOUNDARY}\r\nContent-Type: {media_type}\r\nContent-Transfer-Encoding: base64\r\n\
             Content-Disposition: attachment; filename=\"{file_name}\"\r\n\r\n{}--{MIME_BOUNDARY}--\r\n",
            encode_base64_lines(file)
        )
    }

    /// Sends the document to an address, which must be a single e-mail address.
    ///
    /// # Errors
    /// Returns an error if no sender address is configured or the mail command does not accept the message.
    pub fn send(
        &self,
        to: &str,
        format: DocumentFormat,
        file: &[u8],
        settings: &DocumentSettings,
    ) -> Result<(), DocumentError> {
        let mail = &settings.mail;
        let Some((program, arguments)) =
            mail.command.split_first().filter(|_| is_single_email_address(&mail.from))
        else {
            let hint =
                "paper.toml: to send mail, set the bank's address: [mail] from = \"statements@bank.example\"";
            return Err(DocumentError::Settings(hint.to_owned()));
        };
        let send_error = |cause: &dyn std::fmt::Display| DocumentError::Send(format!("{program}: {cause}"));
        // Without an envelope sender, bounces go to the system user. A custom command sets its own.
        let is_default = mail.command == MailSettings::default().command;
        let envelope_sender = is_default.then_some(["-f", mail.from.as_str()]);
        let mut child = Command::new(program)
            .args(arguments)
            .args(envelope_sender.into_iter().flatten())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .map_err(|error| send_error(&error))?;
        let written = child.stdin.take().map_or(Ok(()), |mut message| {
            message.write_all(self.build_email(to, format, file, settings).as_bytes())
        });
        let status = child.wait().map_err(|error| send_error(&error))?;
        if !status.success() {
            return Err(send_error(&status));
        }
        written.map_err(|error| send_error(&error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_address_is_found_in_a_list_and_after_a_name() {
        for list in ["a@b.example; c@d.example", "Sommer, Anna <a@b.example>", " a@b.example "] {
            assert_eq!(super::first_email_address(list), Some("a@b.example"), "{list}");
        }
        assert_eq!(super::first_email_address("anna at home"), None);
    }

    #[test]
    fn address_must_be_single_and_free_of_line_breaks() {
        for (text, is_valid) in [
            ("anna@bank.example", true),
            ("anna.m+x@mail.bank.example", true),
            ("anna@bank.example\nBcc: eve@bank.example", false),
            ("anna@bank.example, eve@bank.example", false),
            ("<anna@bank.example>", false),
            ("anna", false),
            ("@bank.example", false),
            ("", false),
        ] {
            assert_eq!(is_single_email_address(text), is_valid, "{text}");
        }
    }

    #[test]
    fn message_has_attachment_and_short_lines() {
        let title = "账户对账单".repeat(12);
        let document =
            CustomerDocument { title, file_name: "statement-1001".to_owned(), ..CustomerDocument::default() };
        let settings = DocumentSettings { bank: "Small Bank".to_owned(), ..DocumentSettings::default() };
        let message = document.build_email("a@b.c", DocumentFormat::Csv, &[7; 500], &settings);
        assert!(message.lines().all(|line| line.len() <= 100), "{message}");
        assert!(message.contains("filename=\"statement-1001.csv\"") && message.contains("To: a@b.c\r\n"));
        assert!(message.starts_with("Date: ") && message.contains(" +0000\r\nMessage-ID: <"), "{message}");
        let file = message.rsplit("\r\n\r\n").next().expect("parts").split("--=_").next().expect("a part");
        assert_eq!(BASE64.decode(file.replace("\r\n", "").as_bytes()).expect("base64"), [7; 500]);
    }
}
