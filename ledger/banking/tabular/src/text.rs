//! Streaming conversion of text to UTF-8.
//!
//! A byte-order mark selects the encoding, else the stated one applies, else UTF-8. Invalid bytes are an error
//! that names their line: no legacy encoding is guessed, and no character is replaced.
//!
//! Two mistakes leave every byte valid, and are errors too: UTF-16 without a mark, and UTF-8 for which a legacy
//! encoding is stated. The second would change the ids that are derived from texts, and post a payment twice.

use crate::lines::LineCounter;
use encoding_rs::{Decoder, DecoderResult, Encoding};
use std::borrow::Cow;
use std::fmt;
use std::io::{self, BufRead as _, BufReader, Cursor, Read};

/// The number of bytes that are decoded at a time.
const CHUNK_BYTES: u64 = 64 << 10;

/// A character encoding.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TextEncoding(&'static Encoding);

impl TextEncoding {
    /// UTF-8, the encoding of almost all new files.
    pub const UTF_8: Self = Self(encoding_rs::UTF_8);
    /// The Western European Windows encoding. ISO 8859-1 is decoded as this, as in browsers.
    pub const WINDOWS_1252: Self = Self(encoding_rs::WINDOWS_1252);

    /// Looks up an encoding by a label from the WHATWG Encoding Standard (`windows-1252`, `gb18030`,
    /// `shift_jis`, `utf-16le`) or a common alias (`latin-1`, `cp1252`, `ansi`), ignoring case. Returns
    /// `None` for an unknown label.
    pub fn from_label(label: &str) -> Option<Self> {
        let label = label.trim().to_ascii_lowercase().replace('_', "-");
        let lookup = |label: &str| Encoding::for_label(label.as_bytes());
        let alias = match label.as_str() {
            "latin-1" | "latin1" | "ansi" => Some(encoding_rs::WINDOWS_1252),
            "latin-9" => Some(encoding_rs::ISO_8859_15),
            "utf8" | "utf8-bom" | "utf-8-bom" | "utf-8-sig" => Some(encoding_rs::UTF_8),
            "cp936" | "windows-936" => Some(encoding_rs::GB18030),
            "cp932" | "windows-932" => Some(encoding_rs::SHIFT_JIS),
            _ => label.strip_prefix("windows").and_then(|number| lookup(&format!("windows-{number}"))),
        };
        let encoding = lookup(&label).or_else(|| lookup(&label.replace('-', "_"))).or(alias);
        encoding.filter(|encoding| *encoding != encoding_rs::REPLACEMENT).map(Self)
    }

    /// Returns the encoding's name in the Encoding Standard.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Returns whether this is a legacy encoding and `bytes` are evidently UTF-8 instead. The last character may be
    /// truncated.
    pub(crate) fn is_contradicted_by(self, bytes: &[u8]) -> bool {
        if self == Self::UTF_8 || !self.0.is_ascii_compatible() || bytes.is_ascii() {
            return false;
        }
        let is_utf_8 = std::str::from_utf8(bytes).err().is_none_or(|error| error.error_len().is_none());
        // An accidental UTF-8 sequence is rare in single-byte encodings, but not in double-byte ones.
        let characters_min = if self.0.is_single_byte() { 1 } else { 4 };
        let complete_characters = bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars());
        is_utf_8 && complete_characters.filter(|character| !character.is_ascii()).count() >= characters_min
    }
}

impl fmt::Display for TextEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// An error for bytes that are invalid in the encoding used to read the text.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("line {line}: {}", self.message())]
pub struct EncodingError {
    /// The 1-based line of the invalid bytes.
    pub line: u64,
    /// The encoding used to read the text.
    pub encoding: TextEncoding,
    is_utf_8: bool,
}

impl EncodingError {
    /// Returns the error message without the line number. A caller that lets the user state the encoding appends
    /// how.
    pub fn message(self) -> String {
        if self.is_utf_8 {
            format!(
                "the text is UTF-8, not the stated {}; save the file with a byte-order mark",
                self.encoding
            )
        } else {
            format!("the text is not {}; save the file as UTF-8", self.encoding)
        }
    }

    /// Extracts the encoding error from an I/O error of [`TextReader`], if it contains one.
    pub fn from_io_error(error: &io::Error) -> Option<Self> {
        error.get_ref().and_then(|inner| inner.downcast_ref::<Self>()).copied()
    }
}

/// An error for a file that is not text, such as a workbook sent instead of a CSV export of its sheet.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct NotTextError(&'static str);

impl NotTextError {
    /// Identifies a binary file by its first bytes and suggests a remedy. Returns `None` if the file may be
    /// text.
    pub fn detect(bytes: &[u8]) -> Option<Self> {
        const WORKBOOK_ERROR: NotTextError = NotTextError(
            "this is a spreadsheet workbook, not a text file: save the sheet as CSV (UTF-8) and use \
             that file",
        );
        let has = |needle: &[u8]| memchr::memmem::find(bytes, needle).is_some();
        Some(match bytes {
            [b'P', b'K', 3, 4, ..] if has(b"[Content_Types].xml") || has(b"xl/") || has(b"opendocument") => {
                WORKBOOK_ERROR
            }
            [0xd0, 0xcf, 0x11, 0xe0, ..] => WORKBOOK_ERROR,
            [b'P', b'K', 3, 4, ..] => Self("this is a ZIP archive: unpack it and use the file inside"),
            [0x1f, 0x8b, ..] => Self("this file is compressed: unpack it with gunzip first"),
            [b'B', b'Z', b'h', b'1'..=b'9', 0x31, 0x41, 0x59, 0x26, ..] => {
                Self("this file is compressed: unpack it with bunzip2 first")
            }
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => {
                Self("this file is compressed: unpack it with unxz first")
            }
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Self("this file is compressed: unpack it with unzstd first"),
            [b'7', b'z', 0xbc, 0xaf, ..] | [b'R', b'a', b'r', b'!', 0x1a, ..] => {
                Self("this is an archive: unpack it and use the file inside")
            }
            [b'%', b'P', b'D', b'F', b'-', ..] => {
                Self("this is a PDF: request the same data from the bank as CSV, camt.053 or MT940")
            }
            _ => return None,
        })
    }
}

/// Decodes the start of a file well enough to recognise its format by ASCII markers, whatever its encoding.
pub fn peek_text(bytes: &[u8]) -> Cow<'_, str> {
    encoding_rs::UTF_8.decode(bytes).0
}

/// Reads text in any encoding as UTF-8 without a byte-order mark. An I/O error wraps an [`EncodingError`] if
/// the text is in a different encoding, or a [`NotTextError`] if the file is not text.
///
/// All text before an error is returned first. Memory use is constant.
pub struct TextReader<R> {
    reader: BufReader<R>,
    /// The number of bytes to wait for before decoding.
    chunk_bytes_min: u64,
    decoder: Decoder,
    input: Vec<u8>,
    output: Cursor<Vec<u8>>,
    is_first_chunk: bool,
    is_ascii_so_far: bool,
    is_eof: bool,
    line_counter: LineCounter,
    error: Option<EncodingError>,
}

impl<R: Read> TextReader<R> {
    /// Reads `reader` in the stated encoding, or UTF-8 by default, unless it starts with a byte-order mark.
    pub fn new(reader: R, encoding: Option<TextEncoding>) -> Self {
        Self {
            reader: BufReader::new(reader),
            chunk_bytes_min: CHUNK_BYTES,
            decoder: encoding.unwrap_or(TextEncoding::UTF_8).0.new_decoder(),
            input: Vec::new(),
            output: Cursor::default(),
            is_first_chunk: true,
            is_ascii_so_far: true,
            is_eof: false,
            line_counter: LineCounter::starting_at(1),
            error: None,
        }
    }

    /// Creates a reader of Unicode text for a caller that waits for a response before writing more. Input is not
    /// held back to fill a chunk.
    pub fn interactive(reader: R) -> Self {
        Self { chunk_bytes_min: 1, ..Self::new(reader, None) }
    }

    fn decode_next_chunk(&mut self) -> io::Result<()> {
        // The first character of UTF-16 has two bytes.
        let bytes_min = self.chunk_bytes_min.max(if self.is_first_chunk { 2 } else { 1 });
        let size = self.reader.by_ref().take(bytes_min).read_to_end(&mut self.input)?;
        self.input.extend_from_slice(self.reader.buffer());
        self.reader.consume(self.reader.buffer().len());
        if let Some(error) = self.is_first_chunk.then(|| NotTextError::detect(&self.input)).flatten() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, error));
        }
        self.is_eof = (size as u64) < bytes_min;

        self.output.set_position(0);
        let output = self.output.get_mut();
        // At most three bytes for each input byte, plus a character that began in the previous chunk.
        output.resize(3 * self.input.len() + 16, 0);
        let (result, _, written) =
            self.decoder.decode_to_utf8_without_replacement(&self.input, output, self.is_eof);
        output.truncate(written);

        let encoding = TextEncoding(self.decoder.encoding());
        let is_utf_16 = self.is_first_chunk && output.iter().take(2).any(|byte| *byte == 0);
        let is_utf_8 = self.is_ascii_so_far && encoding.is_contradicted_by(&self.input);
        if is_utf_16 || is_utf_8 {
            let valid_bytes = if is_utf_16 { 0 } else { Encoding::ascii_valid_up_to(output) };
            output.truncate(valid_bytes);
        }
        let line = self.line_counter.advance(output);
        let is_invalid = result != DecoderResult::InputEmpty || is_utf_16 || is_utf_8;
        self.error = is_invalid.then_some(EncodingError { line, encoding, is_utf_8 });
        self.is_first_chunk = false;
        self.is_ascii_so_far &= self.input.is_ascii();
        self.input.clear();
        Ok(())
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.output.fill_buf()?.is_empty() {
            match self.error {
                Some(error) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
                None if self.is_eof => break,
                None => self.decode_next_chunk()?,
            }
        }
        self.output.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], configured: Option<&str>) -> Result<String, EncodingError> {
        let configured = configured.map(|label| TextEncoding::from_label(label).unwrap());
        let mut text = String::new();
        match TextReader::new(bytes, configured).read_to_string(&mut text) {
            Ok(_) => Ok(text),
            Err(error) => Err(EncodingError::from_io_error(&error).unwrap()),
        }
    }

    fn utf_16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    const SAMPLE_TEXT: &str = "Datum;Betrag\r\n01.03.2025;1,50 €;Bäckerei Groß\r\n";

    #[test]
    fn byte_order_mark_overrides_the_configured_encoding() {
        let marked = format!("\u{feff}{SAMPLE_TEXT}");
        for configured in [None, Some("utf-8"), Some("latin-1"), Some("gb18030")] {
            assert_eq!(read(marked.as_bytes(), configured).as_deref(), Ok(SAMPLE_TEXT));
            for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(read(&utf_16(&marked, to_bytes), configured).as_deref(), Ok(SAMPLE_TEXT));
            }
        }
    }

    #[test]
    fn unicode_without_a_mark_is_rejected_unless_it_is_stated_or_stored() {
        let chinese = "日期,金额,摘要\n2025-03-01,12.50,工资\n";
        let late = "x\n".repeat(100_000) + SAMPLE_TEXT;
        for (text, bytes, actual, configured, line) in [
            (SAMPLE_TEXT, utf_16(SAMPLE_TEXT, u16::to_le_bytes), "utf-16le", None, 1),
            (SAMPLE_TEXT, utf_16(SAMPLE_TEXT, u16::to_be_bytes), "utf-16be", Some("latin-1"), 1),
            (chinese, utf_16(chinese, u16::to_le_bytes), "utf-16le", None, 1),
            (SAMPLE_TEXT, SAMPLE_TEXT.into(), "utf-8", Some("latin-1"), 2),
            (late.as_str(), late.clone().into_bytes(), "utf-8", Some("latin-1"), 100_002),
            (chinese, chinese.into(), "utf-8", Some("gb18030"), 1),
        ] {
            let error = read(&bytes, configured).unwrap_err();
            assert_eq!((error.line, error.is_utf_8), (line, actual == "utf-8"), "{error}");
            assert_eq!(read(&bytes, Some(actual)).as_deref(), Ok(text));
            let mark = crate::missing_byte_order_mark(&bytes, configured.and_then(TextEncoding::from_label));
            assert_eq!(read(&[mark, &bytes[..]].concat(), configured).as_deref(), Ok(text));
        }
    }

    #[test]
    fn configured_encoding_is_used() {
        for (label, text) in [
            ("windows-1252", SAMPLE_TEXT),
            ("cp1252", SAMPLE_TEXT),
            ("ansi", SAMPLE_TEXT),
            ("latin-1", SAMPLE_TEXT),
            ("ISO_8859-15", "1,50 €"),
            ("gb18030", "日期,金额,联通"),
            ("gbk", "联通"),
            ("windows-1251", "Сумма;Дата"),
            ("shift_jis", "取引日,金額"),
        ] {
            let encoding = TextEncoding::from_label(label).unwrap();
            let (bytes, _, is_lossy) = encoding.0.encode(text);
            assert!(!is_lossy);
            assert_eq!(read(&bytes, Some(label)).as_deref(), Ok(text), "{label}");
        }
        assert_eq!(TextEncoding::from_label("utf-9"), None);
        assert_eq!(TextEncoding::from_label("iso-2022-kr"), None);
    }

    #[test]
    fn invalid_bytes_report_their_line() {
        let (bytes, ..) = encoding_rs::WINDOWS_1252.encode(SAMPLE_TEXT);
        let error = read(&bytes, None).unwrap_err();
        assert_eq!(error.to_string(), "line 2: the text is not UTF-8; save the file as UTF-8");
        let (bytes, ..) =
            encoding_rs::GB18030.encode("a\nb\n交易日期,金额,摘要,余额\n2025-03-01,12.50,工资收入,100.00\n");
        assert_eq!(read(&bytes, None).unwrap_err().line, 3);
        let truncated = read(&bytes[..5], Some("gb18030")).unwrap_err();
        assert_eq!((truncated.line, truncated.encoding.name()), (3, "gb18030"));
    }

    #[test]
    fn binary_files_are_identified() {
        let workbook = b"PK\x03\x04\x14\0\0\0\x08\0[Content_Types].xml\xd8\xa7\xd9\x84";
        for (bytes, needle) in [
            (&workbook[..], "workbook"),
            (b"PK\x03\x04a.csv", "ZIP"),
            (b"%PDF-1.7\n", "PDF"),
            (b"\xfd7zXZ\0\0", "unxz"),
        ] {
            for configured in [None, Some(TextEncoding::WINDOWS_1252)] {
                let mut reader = TextReader::new(bytes, configured);
                for _attempt in 0..2 {
                    let error = reader.read_to_string(&mut String::new()).unwrap_err();
                    assert!(error.to_string().contains(needle), "{error}");
                }
            }
        }
        assert_eq!(NotTextError::detect(b"PKW;Betrag\n"), None);
    }

    #[test]
    fn text_before_an_error_is_returned_and_the_error_persists() {
        let mut bytes = "ä".repeat(100_000).into_bytes();
        bytes.push(0xff);
        let mut reader = TextReader::new(&bytes[..], None);
        let mut text = Vec::new();
        assert!(reader.read_to_end(&mut text).is_err());
        assert_eq!(text.len(), 200_000);
        assert!(reader.read(&mut [0; 8]).is_err());
    }

    #[test]
    fn interactive_reader_does_not_wait_for_more_input() {
        /// Returns its chunks one at a time. A chunk must not be read before the previous one has been
        /// handled.
        struct ChunkedTestReader(Vec<Vec<u8>>);
        impl Read for ChunkedTestReader {
            fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
                assert!(!self.0.is_empty(), "read beyond the input written so far");
                let chunk = self.0.remove(0);
                buffer[..chunk.len()].copy_from_slice(&chunk);
                Ok(chunk.len())
            }
        }
        let utf_16_bytes = utf_16("\u{feff}ja\n", u16::to_le_bytes);
        for chunks in [
            vec!["ja\n\u{e4}".into()],
            vec![utf_16_bytes.clone()],
            vec![utf_16_bytes[..1].to_vec(), utf_16_bytes[1..].to_vec()],
        ] {
            let mut reader = TextReader::interactive(ChunkedTestReader(chunks));
            let mut line = [0; 3];
            reader.read_exact(&mut line).unwrap();
            assert_eq!(&line, b"ja\n");
        }
        let mut all = String::new();
        TextReader::interactive("a\n\u{e4}".as_bytes()).read_to_string(&mut all).unwrap();
        assert_eq!(all, "a\nä");
    }

    #[test]
    fn characters_spanning_chunks_are_decoded() {
        for shift in 0..4 {
            let text = "x".repeat(shift) + &"日本€ä".repeat(40_000);
            assert_eq!(read(text.as_bytes(), None).as_deref(), Ok(&*text));
            let (bytes, ..) = encoding_rs::GB18030.encode(&text);
            assert_eq!(read(&bytes, Some("gb18030")).as_deref(), Ok(&*text));
        }
    }
}
