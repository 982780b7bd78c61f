//! Streaming conversion of text in any encoding to UTF-8.
//!
//! Evidence in the text takes precedence over the configured encoding: a byte-order mark, the zero bytes of
//! UTF-16, or sequences that are valid only as UTF-8. Otherwise the configured encoding applies, with UTF-8
//! as the default.

use crate::lines::LineCounter;
use chardetng::EncodingDetector;
use encoding_rs::{Decoder, DecoderResult, Encoding};
use std::fmt;
use std::io::{self, Read};
use std::ops::RangeInclusive;

/// The number of bytes read at a time, which is also the sample for detecting the encoding.
const INPUT_BUFFER_BYTES: usize = 64 << 10;

/// The output buffer size: at most three bytes per input byte, plus a few to flush the decoder.
const OUTPUT_BUFFER_BYTES: usize = 3 * INPUT_BUFFER_BYTES + 16;

/// A character encoding.
#[derive(Clone, Copy, PartialEq, Eq)]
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

    /// Guesses the legacy encoding in which a spreadsheet saved a complete file. Returns `None` for UTF-8, even
    /// if a few bytes are corrupt. Use it only where a wrong guess can garble labels but not ids or amounts.
    pub fn guess_legacy_encoding(bytes: &[u8]) -> Option<Self> {
        let (mut valid, mut invalid) = (0_usize, 0_usize);
        for chunk in bytes.utf8_chunks() {
            valid += chunk.valid().chars().filter(|character| !character.is_ascii()).count();
            invalid += chunk.invalid().len();
        }
        (invalid * 4 > valid).then(|| Self::guess_from_bytes(bytes))
    }

    /// Guesses the most likely encoding of text that is not UTF-8. The guess is meant for a user to review.
    pub fn guess_from_bytes(bytes: &[u8]) -> Self {
        if let Some(utf_16_encoding) = detect_utf_16(bytes) {
            return Self(utf_16_encoding);
        }
        let mut detector = EncodingDetector::new();
        detector.feed(bytes, true);
        let guess = detector.guess(None, true);
        // The detector reports GBK, a subset of GB18030. A few Chinese names are also valid in Japanese and
        // Korean encodings, but real text in those languages contains kana or hangul.
        let is_chinese = match guess {
            gbk if gbk == encoding_rs::GBK => true,
            japanese if japanese == encoding_rs::EUC_JP => !has_lead_byte_in(bytes, 0xa4..=0xa5),
            korean if korean == encoding_rs::EUC_KR => !has_lead_byte_in(bytes, 0xb0..=0xc8),
            _ => false,
        };
        Self(if is_chinese { encoding_rs::GB18030 } else { guess })
    }
}

impl fmt::Display for TextEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Debug for TextEncoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TextEncoding({})", self.name())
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
    /// The most likely actual encoding, which the user can confirm by configuring it.
    pub likely_encoding: TextEncoding,
}

impl EncodingError {
    /// Returns the error message without the line number.
    pub(crate) fn message(self) -> String {
        format!("the text is not {}; it looks like {}", self.encoding, self.likely_encoding)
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

/// Reads text in any encoding as UTF-8 without a byte-order mark. An I/O error wraps an [`EncodingError`] if
/// the text is in a different encoding, or a [`NotTextError`] if the file is not text.
///
/// All text before an error is returned first. Memory use is constant.
pub struct TextReader<R> {
    reader: R,
    configured_encoding: Option<TextEncoding>,
    /// Whether input is passed on immediately, as needed for interactive use.
    is_interactive: bool,
    /// `None` while the input has been pure ASCII, which most encodings share.
    decoder: Option<Decoder>,
    input: Vec<u8>,
    is_first_chunk: bool,
    is_eof: bool,
    output: Vec<u8>,
    /// The number of output bytes already returned.
    output_offset: usize,
    line_counter: LineCounter,
    error: Option<EncodingError>,
    not_text_error: Option<NotTextError>,
}

impl<R: Read> TextReader<R> {
    /// Reads `reader` in the given encoding, or UTF-8 by default, unless the text itself indicates another.
    pub fn new(reader: R, configured_encoding: Option<TextEncoding>) -> Self {
        Self {
            reader,
            configured_encoding,
            is_interactive: false,
            decoder: None,
            input: Vec::new(),
            is_first_chunk: true,
            is_eof: false,
            output: Vec::new(),
            output_offset: 0,
            line_counter: LineCounter::starting_at(1),
            error: None,
            not_text_error: None,
        }
    }

    /// Creates a reader for an interactive caller that waits for a response before writing more. Input is not
    /// held back to fill a chunk, so the encoding is detected from the first bytes that arrive.
    pub fn interactive(reader: R, configured: Option<TextEncoding>) -> Self {
        Self { is_interactive: true, ..Self::new(reader, configured) }
    }

    /// Returns the encoding used to read the text, or `None` while the input has been pure ASCII.
    pub fn encoding(&self) -> Option<TextEncoding> {
        self.decoder.as_ref().map(|decoder| TextEncoding(decoder.encoding()))
    }

    /// Reads and decodes the next chunk.
    fn decode_next_chunk(&mut self) -> io::Result<()> {
        self.output.clear();
        self.output_offset = 0;
        while self.output.is_empty() && self.error.is_none() && !self.is_eof {
            self.read_input()?;
            if std::mem::take(&mut self.is_first_chunk) {
                self.detect_bom_or_utf_16();
                if self.not_text_error.is_some() {
                    return Ok(());
                }
            }
            if self.decoder.is_none() && !self.input.is_ascii() {
                self.decoder = Some(self.detect_encoding().new_decoder_without_bom_handling());
            }
            self.decode();
        }
        Ok(())
    }

    /// Reads a full chunk of input or, in interactive mode, whatever is available.
    fn read_input(&mut self) -> io::Result<()> {
        let buffered = self.input.len();
        let capacity = INPUT_BUFFER_BYTES.saturating_sub(buffered);
        if !self.is_interactive {
            let read = self.reader.by_ref().take(capacity as u64).read_to_end(&mut self.input)?;
            self.is_eof = read < capacity;
            return Ok(());
        }
        // Detection needs at least two UTF-16 characters.
        let needed = if self.is_first_chunk { 4 } else { 1 };
        self.input.resize(buffered + capacity, 0);
        let mut read = 0;
        while read < needed && !self.is_eof {
            match self.reader.read(&mut self.input[buffered + read..]) {
                Ok(size) => {
                    read += size;
                    self.is_eof = size == 0;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    self.input.truncate(buffered + read);
                    return Err(error);
                }
            }
        }
        self.input.truncate(buffered + read);
        Ok(())
    }

    /// Selects the encoding from a leading byte-order mark, or from the zero bytes of UTF-16 without one.
    fn detect_bom_or_utf_16(&mut self) {
        self.not_text_error = NotTextError::detect(&self.input);
        let bom = Encoding::for_bom(&self.input);
        if let Some((_, length)) = bom {
            self.input.drain(..length);
        }
        let utf_16_encoding = bom.map(|(encoding, _)| encoding).or_else(|| detect_utf_16(&self.input));
        let configured = self
            .configured_encoding
            .map(|configured| configured.0)
            .filter(|configured| !configured.is_ascii_compatible());
        self.decoder = utf_16_encoding.or(configured).map(Encoding::new_decoder_without_bom_handling);
    }

    /// Selects the encoding from the first chunk that has non-ASCII characters.
    fn detect_encoding(&self) -> &'static Encoding {
        let configured = self.configured_encoding.map_or(encoding_rs::UTF_8, |configured| configured.0);
        // An accidental valid UTF-8 sequence is rare in single-byte encodings, but not in double-byte ones.
        let characters_min = if configured.is_single_byte() { 1 } else { 4 };
        if count_utf_8_characters(&self.input).is_some_and(|characters| characters >= characters_min) {
            encoding_rs::UTF_8
        } else {
            configured
        }
    }

    fn decode(&mut self) {
        let Some(decoder) = &mut self.decoder else {
            std::mem::swap(&mut self.input, &mut self.output);
            self.input.clear();
            self.line_counter.advance(&self.output);
            return;
        };
        self.output.resize(OUTPUT_BUFFER_BYTES, 0);
        let (result, read, written) =
            decoder.decode_to_utf8_without_replacement(&self.input, &mut self.output, self.is_eof);
        self.output.truncate(written);
        let line = self.line_counter.advance(&self.output);
        if let DecoderResult::Malformed(..) = result {
            let encoding = TextEncoding(decoder.encoding());
            self.error = Some(EncodingError {
                line,
                encoding,
                likely_encoding: TextEncoding::guess_from_bytes(&self.input),
            });
        }
        self.input.drain(..read);
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.output_offset == self.output.len() {
            if self.error.is_none() && self.not_text_error.is_none() {
                self.decode_next_chunk()?;
            }
            if let Some(not_text) = self.not_text_error {
                return Err(io::Error::new(io::ErrorKind::InvalidData, not_text));
            }
            if let (Some(error), true) = (self.error, self.output_offset == self.output.len()) {
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
        }
        let size = buffer.len().min(self.output.len() - self.output_offset);
        buffer[..size].copy_from_slice(&self.output[self.output_offset..self.output_offset + size]);
        self.output_offset += size;
        Ok(size)
    }
}

/// Detects UTF-16 without a byte-order mark. Its digits, delimiters and line endings have a zero in every
/// other byte, and no other text contains zeros.
fn detect_utf_16(bytes: &[u8]) -> Option<&'static Encoding> {
    let pairs = bytes.chunks_exact(2).take(2_048);
    let count = pairs.len();
    let (mut first, mut second) = (0, 0);
    for pair in pairs {
        first += usize::from(pair[0] == 0);
        second += usize::from(pair[1] == 0);
    }
    let is_wide = |zeros: usize, other_zeros: usize| zeros * 8 > count && other_zeros * 10 < zeros;
    match () {
        () if is_wide(second, first) => Some(encoding_rs::UTF_16LE),
        () if is_wide(first, second) => Some(encoding_rs::UTF_16BE),
        () => None,
    }
}

/// Returns whether any double-byte character has a lead byte in the given range.
fn has_lead_byte_in(bytes: &[u8], leads: RangeInclusive<u8>) -> bool {
    let mut rest = bytes.iter();
    while let Some(byte) = rest.next() {
        if leads.contains(byte) {
            return true;
        }
        if !byte.is_ascii() {
            rest.next();
        }
    }
    false
}

/// Counts the non-ASCII characters if all of them are valid UTF-8. The last one may be truncated.
fn count_utf_8_characters(bytes: &[u8]) -> Option<usize> {
    let valid = match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) if error.error_len().is_none() => {
            std::str::from_utf8(&bytes[..error.valid_up_to()]).ok()?
        }
        Err(_) => return None,
    };
    Some(valid.chars().filter(|character| !character.is_ascii()).count())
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
    fn detected_encoding_overrides_configured_one() {
        for configured in [None, Some("utf-8"), Some("latin-1"), Some("gb18030")] {
            assert_eq!(
                read(format!("\u{feff}{SAMPLE_TEXT}").as_bytes(), configured).as_deref(),
                Ok(SAMPLE_TEXT)
            );
            for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(
                    read(&utf_16(&format!("\u{feff}{SAMPLE_TEXT}"), to_bytes), configured).as_deref(),
                    Ok(SAMPLE_TEXT)
                );
                assert_eq!(read(&utf_16(SAMPLE_TEXT, to_bytes), configured).as_deref(), Ok(SAMPLE_TEXT));
            }
        }
        let chinese = "日期,金额,摘要\n2025-03-01,12.50,工资\n";
        assert_eq!(read(&utf_16(chinese, u16::to_le_bytes), None).as_deref(), Ok(chinese));
        assert_eq!(read(chinese.as_bytes(), Some("gb18030")).as_deref(), Ok(chinese));
        assert_eq!(read(SAMPLE_TEXT.as_bytes(), Some("latin-1")).as_deref(), Ok(SAMPLE_TEXT));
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
    fn invalid_bytes_report_line_and_likely_encoding() {
        let (bytes, ..) = encoding_rs::WINDOWS_1252.encode(SAMPLE_TEXT);
        let error = read(&bytes, None).unwrap_err();
        assert_eq!(error.to_string(), "line 2: the text is not UTF-8; it looks like windows-1252");
        let (bytes, ..) =
            encoding_rs::GB18030.encode("a\nb\n交易日期,金额,摘要,余额\n2025-03-01,12.50,工资收入,100.00\n");
        let error = read(&bytes, None).unwrap_err();
        assert_eq!((error.line, error.likely_encoding.name()), (3, "gb18030"));
        for names in ["王伟,李娜", "张敏", "刘洋,陈静,杨丽"] {
            let (bytes, ..) = encoding_rs::GB18030.encode(names);
            let list = [b"id,creditor_name,amount\nA,", &*bytes, b",5\n"].concat();
            assert_eq!(TextEncoding::guess_from_bytes(&list).name(), "gb18030", "{names}");
        }
        let (bytes, ..) = encoding_rs::EUC_JP.encode("取引日,金額,お支払い,ありがとうございます\n");
        assert_eq!(TextEncoding::guess_from_bytes(&bytes).name(), "EUC-JP");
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
        assert_eq!(reader.encoding(), Some(TextEncoding::UTF_8));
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
            let mut reader = TextReader::interactive(ChunkedTestReader(chunks), None);
            let mut line = [0; 3];
            reader.read_exact(&mut line).unwrap();
            assert_eq!(&line, b"ja\n");
        }
        let mut all = String::new();
        TextReader::interactive("a\n\u{e4}".as_bytes(), None).read_to_string(&mut all).unwrap();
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

    #[test]
    fn legacy_files_are_distinguished_from_utf_8() {
        for (label, text) in
            [("windows-1252", SAMPLE_TEXT), ("gb18030", "1001,库存现金,asset\n1002,银行存款,asset\n")]
        {
            let (bytes, ..) = TextEncoding::from_label(label).unwrap().0.encode(text);
            assert_eq!(TextEncoding::guess_legacy_encoding(&bytes).map(TextEncoding::name), Some(label));
            assert_eq!(TextEncoding::guess_legacy_encoding(text.as_bytes()), None);
        }
        assert_eq!(TextEncoding::guess_legacy_encoding(&["äöüäöü".as_bytes(), &[0xff]].concat()), None);
    }
}
