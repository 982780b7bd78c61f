//! Detects a file's format from its first bytes.

use crate::csv::CsvFile;
use crate::iso::initiation::PaymentInitiationParser;
use crate::item::{FileElement, FileHeader, ItemSource};
use crate::ndjson::NdjsonFile;
use crate::reason::FileError;
use crate::rules::PaymentFileRules;
use crate::values::excerpt;
use fen_messages::message;
use fen_tabular::{NotTextError, TextEncoding, TextReader, missing_byte_order_mark, peek_text};
use std::io::{self, Cursor, Read};

/// Number of bytes inspected to detect the format.
const SNIFF_BYTES: u64 = 512;

/// Number of bytes inspected to find the encoding of a stored file.
const STORED_SAMPLE_BYTES: u64 = 1 << 20;

/// Opens an item source for a file in any supported format.
///
/// # Errors
/// Returns an error if the start of the file matches no supported format.
pub fn open<'a>(
    file: impl Read + 'a,
    rules: &'a PaymentFileRules,
) -> Result<Box<dyn ItemSource + 'a>, FileError> {
    open_boxed(Box::new(file), rules)
}

/// Opens the stored copy of a file, which an earlier release may have accepted without a byte-order mark.
pub(crate) fn open_stored<'a>(
    mut file: impl Read + 'a,
    rules: &'a PaymentFileRules,
) -> Result<Box<dyn ItemSource + 'a>, FileError> {
    let start = read_start(&mut file, STORED_SAMPLE_BYTES)?;
    let stated = declared_encoding(&peek_text(&start)).ok().flatten().or(rules.encoding());
    open(missing_byte_order_mark(&start, stated).chain(Cursor::new(start)).chain(file), rules)
}

fn read_start(file: &mut impl Read, bytes_max: u64) -> Result<Vec<u8>, FileError> {
    let mut start = Vec::new();
    let read_error = |error: io::Error| FileError::malformed("byte 0", error.to_string());
    file.take(bytes_max).read_to_end(&mut start).map_err(read_error)?;
    Ok(start)
}

/// Takes a boxed reader, so that the parsers are compiled once. They read in large blocks.
fn open_boxed<'a>(
    mut file: Box<dyn Read + 'a>,
    rules: &'a PaymentFileRules,
) -> Result<Box<dyn ItemSource + 'a>, FileError> {
    let start = read_start(&mut file, SNIFF_BYTES)?;
    if let Some(message) = NotTextError::detect(&start) {
        return Err(FileError::malformed("byte 0", message.to_string()));
    }
    let text = peek_text(&start).into_owned();
    let input = Cursor::new(start).chain(file);
    if let Some(error) = unsupported_format(&text) {
        return Err(error);
    }
    let first = text.trim_start().chars().next();
    if first == Some('<') {
        let xml = TextReader::new(input, declared_encoding(&text)?);
        return Ok(Box::new(PaymentInitiationParser::open(xml, rules)?));
    }
    // Detects a comment, or a code fence copied from a chat, above the JSON lines.
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let preamble = lines.next().filter(|line| line.starts_with(['#', '/', '`']));
    if let Some(preamble) = preamble.filter(|_| lines.any(|line| line.starts_with('{'))) {
        let message = format!("'{}' is not a JSON object like the lines below it", excerpt(preamble));
        return Err(FileError::malformed("line 1", message).with_help("remove this line"));
    }
    Ok(match first {
        None => {
            return Err(FileError::malformed("byte 0", message!("error-file-is-empty"))
                .with_help(message!("error-save-or-send-it-again")));
        }
        Some('{') => Box::new(NdjsonFile::open(TextReader::new(input, rules.encoding()), rules)),
        Some('[') => {
            let error = FileError::malformed("byte 0", "the file is a single JSON array");
            return Err(error
                .with_help("write each item as a JSON object on its own line, without enclosing brackets"));
        }
        Some(_) => Box::new(CsvFile::open(input, rules)?),
    })
}

/// Returns the error for a file in a recognised but unsupported format.
fn unsupported_format(text: &str) -> Option<FileError> {
    let text = text.trim_start().to_ascii_lowercase();
    let html_markers = ["<html", "<table", "<!doctype html", "urn:schemas-microsoft-com:office"];
    if text.starts_with('<') && html_markers.iter().any(|marker| text.contains(marker)) {
        let message =
            "this is a web page or an XML spreadsheet, which some programs save with the extension .xls";
        return Some(
            FileError::malformed("byte 0", message)
                .with_help("open it in a spreadsheet program and save the sheet as CSV (UTF-8)"),
        );
    }
    let first_line = text.lines().next().unwrap_or_default();
    let name = match () {
        () if text.starts_with(":20:") || text.starts_with("{1:f") => "SWIFT message (MT101)",
        () if first_line.starts_with("101 ") && first_line.trim_end().len() > 80 => "NACHA file",
        () if text.starts_with("0128a") => "DTAUS file",
        () if text.starts_with("vol1") || text.starts_with("uhl1") => "BACS file",
        () => return None,
    };
    Some(
        FileError::malformed("byte 0", format!("this is a {name}, which is not supported"))
            .with_help("export pain.001 (credit transfers), pain.008 (direct debits) or CSV instead"),
    )
}

/// Returns the encoding in the XML declaration, unless it is UTF-8 or UTF-16, which need no declaration.
///
/// # Errors
/// Returns an error if the declared encoding is unknown.
pub fn declared_encoding(text: &str) -> Result<Option<TextEncoding>, FileError> {
    let declaration = text.split_once("?>").map_or("", |(declaration, _)| declaration);
    let Some((_, rest)) = declaration.split_once("encoding") else { return Ok(None) };
    let label = rest.trim_start_matches([' ', '=']).split(['"', '\'']).nth(1).unwrap_or_default();
    match TextEncoding::from_label(label) {
        Some(encoding) => Ok(Some(encoding).filter(|encoding| !encoding.name().starts_with("UTF"))),
        None => Err(FileError::malformed("line 1", format!("unknown encoding '{}'", excerpt(label)))
            .with_help(message!("error-save-file-as-utf-8"))),
    }
}

/// Reads a file's header and format name on a best-effort basis, for the response to a rejected file.
pub fn read_header_best_effort(file: impl Read, rules: &PaymentFileRules) -> (FileHeader, &'static str) {
    let Ok(mut source) = open(file, rules) else { return (FileHeader::default(), "unknown") };
    let header = match source.next_element() {
        Ok(Some(FileElement::Header(header))) => *header,
        Ok(_) | Err(_) => FileHeader::default(),
    };
    (header, source.format().name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_formats_are_named_in_the_error() {
        let nacha = format!("101 {}\n", "0".repeat(90));
        for (file, name) in [
            (":20:X\n:28D:1/1\n:32B:CNY5,00\n", "MT101"),
            ("{1:F01BANKDEFFXXXX0000000000}{2:I101", "MT101"),
            (&*nacha, "NACHA"),
            ("0128AGK", "DTAUS"),
            ("<html><table><tr><td>id</td></tr></table></html>", "web page"),
        ] {
            let error = open(file.as_bytes(), &PaymentFileRules::default()).map(|_| ()).unwrap_err();
            assert!(error.message.contains(name) && error.help.is_some(), "{error}");
        }
    }
}
