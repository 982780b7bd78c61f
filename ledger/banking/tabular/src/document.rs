//! Texts that people write by hand, such as settings in TOML, read whole and as they were saved.
//!
//! What a parser says of a sign that looks like another is of little use to the person who typed it; here that sign is named.

use crate::text::{EncodingFault, TextEncoding, TextReader};
use serde::de::DeserializeOwned;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The text of a file, as [`read_document`] reads it.
///
/// # Errors
/// Where the file cannot be read, or is no text; the error says what to do about that.
pub fn read_document_file(path: &Path) -> io::Result<String> {
    read_document(File::open(path)?)
}

/// A whole text in UTF-8 or UTF-16, with or without a mark, and with any line ends.
///
/// # Errors
/// Where it cannot be read, or is in another encoding: which, nobody can be sure of.
pub fn read_document(reader: impl Read) -> io::Result<String> {
    let mut text = String::new();
    TextReader::new(reader, None).read_to_string(&mut text).map_err(|error| {
        let Some(fault) = EncodingFault::of(&error) else { return error };
        // A byte that belongs to no letter does not make another encoding of it.
        let is_damaged = fault.likely == TextEncoding::UTF_8;
        let likely =
            if is_damaged { "it is damaged".to_owned() } else { format!("it looks like {}", fault.likely) };
        let line = fault.line;
        let what = format!("line {line}: the text is not UTF-8 ({likely}); save the file as UTF-8");
        io::Error::new(io::ErrorKind::InvalidData, what)
    })?;
    // Old programs end lines so, and no format that is read here does.
    Ok(if text.contains('\r') && !text.contains('\n') { text.replace('\r', "\n") } else { text })
}

/// Settings in TOML.
///
/// # Errors
/// What the parser says, with the line; and the sign that was typed for another, if there is one.
pub fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    toml::from_str(text).map_err(|error: toml::de::Error| {
        let told = error.to_string().trim_end().to_owned();
        let odd = error.span().and_then(|span| odd_sign(text, span.start));
        odd.map_or(told.clone(), |odd| format!("{told}\n{odd}"))
    })
}

/// A sentence about a sign that looks like one of the format's own, on the line in which a parser stopped; `at` is the
/// byte where it did.
pub fn odd_sign(text: &str, at: usize) -> Option<String> {
    let at = (0..=at.min(text.len())).rev().find(|at| text.is_char_boundary(*at))?;
    let begin = text[..at].rfind('\n').map_or(0, |feed| feed + 1);
    let line = text[begin..].lines().next().unwrap_or_default();
    if line.trim_start().starts_with("```") {
        return Some("lines with ``` stand around a text in chats and documents: take them away".to_owned());
    }
    let (sign, what) = line.chars().find_map(|sign| odd(sign).map(|what| (sign, what)))?;
    Some(format!("there is {what} (U+{:04X}) in this line: type it plainly", u32::from(sign)))
}

/// What a sign is that is taken for another.
fn odd(sign: char) -> Option<&'static str> {
    Some(match sign {
        '\u{201c}'..='\u{201f}' | '\u{2018}'..='\u{201b}' | '\u{ab}' | '\u{bb}' => "a typographic quote",
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' => "a space that does not break",
        '\u{3000}' | '\u{ff01}'..='\u{ff5e}' => "a full-width sign",
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => "a sign that is not seen",
        '\u{2010}'..='\u{2015}' | '\u{2212}' => "a typographic dash",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Deserialize, PartialEq, Eq, Debug)]
    struct Rule {
        column: String,
    }

    fn read(bytes: &[u8]) -> Result<Rule, String> {
        from_toml(&read_document(bytes).map_err(|error| error.to_string())?)
    }

    #[test]
    fn settings_are_read_however_they_were_saved() {
        let text = "# Größe\ncolumn = \"Währung\"\n";
        let wide = |to_bytes: fn(u16) -> [u8; 2]| {
            format!("\u{feff}{text}").encode_utf16().flat_map(to_bytes).collect::<Vec<u8>>()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            wide(u16::to_le_bytes),
            wide(u16::to_be_bytes),
        ] {
            assert_eq!(read(&bytes), Ok(Rule { column: "Währung".to_owned() }));
        }
    }

    #[test]
    fn what_is_wrong_is_named_as_it_was_typed() {
        let told = |bytes: &[u8], what: &str| {
            let fault = read(bytes).unwrap_err();
            assert!(fault.contains(what), "{fault}");
        };
        told(
            b"# a\n# b\ncolumn = \"W\xe4hrung, Stra\xdfe\"\n",
            "line 3: the text is not UTF-8 (it looks like windows-1252)",
        );
        told("a = 1\ncolumn = \u{201c}x\u{201d}\n".as_bytes(), "there is a typographic quote (U+201C)");
        told("column\u{a0}= \"x\"\n".as_bytes(), "a space that does not break (U+00A0)");
        told("column\u{ff1d}\"x\"\n".as_bytes(), "a full-width sign (U+FF1D)");
        told(b"```toml\ncolumn = \"x\"\n```\n", "take them away");
        let plain = read(b"column = 1\n").unwrap_err();
        assert!(
            plain.starts_with("TOML parse error at line 1") && plain.ends_with("expected a string"),
            "{plain}"
        );
    }
}
