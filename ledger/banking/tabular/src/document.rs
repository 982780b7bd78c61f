//! Reads hand-written text files, such as TOML settings, in full and in whichever form they were saved.
//!
//! A parser's error about a look-alike character rarely helps the user, so this module names the character.

use crate::text::TextReader;
use serde::de::DeserializeOwned;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Reads the text of a file with [`read_document`].
///
/// # Errors
/// Returns an error if the file cannot be read or is not text. The error suggests a fix.
pub fn read_document_file(path: &Path) -> io::Result<String> {
    read_document(File::open(path)?)
}

/// Reads an entire text in UTF-8, or in UTF-16 with a byte order mark, with any line endings.
///
/// # Errors
/// Returns an error if reading fails or the text has another encoding.
pub fn read_document(reader: impl Read) -> io::Result<String> {
    let mut text = String::new();
    TextReader::new(reader, None).read_to_string(&mut text)?;
    // Convert the lone CR line endings of old programs to LF, because the parsers do not accept them.
    Ok(if text.contains('\r') && !text.contains('\n') { text.replace('\r', "\n") } else { text })
}

/// An error in TOML settings. It shows the parser's message with the line number, and names any look-alike
/// character on that line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TomlError {
    error: Box<toml::de::Error>,
    hint: Option<String>,
}

impl fmt::Display for TomlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.error.to_string().trim_end())?;
        self.hint.as_ref().map_or(Ok(()), |hint| write!(f, "\n{hint}"))
    }
}

impl std::error::Error for TomlError {}

/// Parses TOML settings.
///
/// # Errors
/// Returns an error if the text is not TOML or does not match `T`.
pub fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, TomlError> {
    toml::from_str(text).map_err(|error: toml::de::Error| {
        let hint = error.span().and_then(|span| confusable_hint(text, span.start));
        TomlError { error: Box::new(error), hint }
    })
}

/// Describes a look-alike character on the line where a parser stopped. `offset` is the byte offset of the
/// error.
pub fn confusable_hint(text: &str, offset: usize) -> Option<String> {
    let offset = (0..=offset.min(text.len())).rev().find(|offset| text.is_char_boundary(*offset))?;
    let line_start = text[..offset].rfind('\n').map_or(0, |newline| newline + 1);
    let line = text[line_start..].lines().next().unwrap_or_default();
    if line.trim_start().starts_with("```") {
        return Some("lines with ``` are code fences from a chat or document: remove them".to_owned());
    }
    let (character, description) = line
        .chars()
        .find_map(|character| describe_confusable(character).map(|description| (character, description)))?;
    Some(format!(
        "this line contains {description} (U+{:04X}): replace it with plain ASCII",
        u32::from(character)
    ))
}

/// Describes a character that is easily mistaken for another.
fn describe_confusable(character: char) -> Option<&'static str> {
    Some(match character {
        '\u{201c}'..='\u{201f}' | '\u{2018}'..='\u{201b}' | '\u{ab}' | '\u{bb}' => "a typographic quote",
        '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' => "a non-breaking space",
        '\u{3000}' | '\u{ff01}'..='\u{ff5e}' => "a full-width character",
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => "an invisible character",
        '\u{2010}'..='\u{2015}' | '\u{2212}' => "a typographic dash",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::EncodingError;

    #[derive(serde::Deserialize, PartialEq, Eq, Debug)]
    struct Rule {
        column: String,
    }

    fn read(bytes: &[u8]) -> Result<Rule, String> {
        from_toml(&read_document(bytes).map_err(|error| error.to_string())?)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn settings_parse_in_any_supported_encoding() {
        let text = "# Größe\ncolumn = \"Währung\"\n";
        let utf_16 = |to_bytes: fn(u16) -> [u8; 2]| {
            format!("\u{feff}{text}").encode_utf16().flat_map(to_bytes).collect::<Vec<u8>>()
        };
        for bytes in [
            text.as_bytes().to_vec(),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            utf_16(u16::to_le_bytes),
            utf_16(u16::to_be_bytes),
        ] {
            assert_eq!(read(&bytes), Ok(Rule { column: "Währung".to_owned() }));
        }
    }

    #[test]
    fn errors_name_the_offending_character() {
        let assert_error_contains = |bytes: &[u8], description: &str| {
            let error = read(bytes).unwrap_err();
            assert!(error.contains(description), "{error}");
        };
        assert_error_contains(
            b"# a\n# b\ncolumn = \"W\xe4hrung, Stra\xdfe\"\n",
            "line 3: the text is not UTF-8; save the file as UTF-8",
        );
        assert_error_contains(
            "a = 1\ncolumn = \u{201c}x\u{201d}\n".as_bytes(),
            "this line contains a typographic quote (U+201C)",
        );
        assert_error_contains("column\u{a0}= \"x\"\n".as_bytes(), "a non-breaking space (U+00A0)");
        assert_error_contains("column\u{ff1d}\"x\"\n".as_bytes(), "a full-width character (U+FF1D)");
        assert_error_contains(b"```toml\ncolumn = \"x\"\n```\n", "remove them");
        let plain = read(b"column = 1\n").unwrap_err();
        assert!(
            plain.starts_with("TOML parse error at line 1") && plain.ends_with("expected a string"),
            "{plain}"
        );
    }

    #[test]
    fn encoding_error_has_its_line_as_a_field() {
        let error = read_document(&b"a = 1\nb = \"caf\xe9 noir\"\n"[..]).unwrap_err();
        assert_eq!(EncodingError::from_io_error(&error).map(|error| error.line), Some(2));
        assert_eq!(EncodingError::from_io_error(&io::Error::other(error.to_string())), None);
    }
}
