//! The parse cache: a compact copy of a file's parsed contents, written on the first read and used by later reads:
//! execution and reports.
//!
//! After the format number, records are stored in frames of about [`FRAME_BYTES`], each preceded by its length and a
//! crc32c. The last frame holds the end marker. If a frame is missing or invalid, reading continues in the original
//! file right after the last record returned, so the cache need not be durable. Payers' remittance texts are stored
//! separately, in [`crate::texts`].

use crate::format;
use crate::frame::{FrameReader, FrameWriter};
use crate::item::{FileElement, ItemSource, PaymentFileFormat};
use crate::reason::{FileError, Reason};
use crate::texts::RecordWriter;
use std::io::{Read, Write};

/// The size at which a frame is written.
const FRAME_BYTES: usize = 64 << 10;

/// The maximum frame size. It allows for a long final record.
const FRAME_BYTES_MAX: usize = 1 << 20;

/// A source that writes the records to a parse cache as it reads them.
pub(crate) struct ParseCacheWriter<S, W: Write> {
    source: S,
    out: W,
    remittance_writer: RecordWriter<W>,
    frame: Vec<u8>,
    /// Whether a write failed, which leaves the cache truncated.
    write_failed: bool,
}

impl<S: ItemSource, W: Write> ParseCacheWriter<S, W> {
    pub(crate) fn new(source: S, mut out: W, remittance_writer: W) -> Self {
        let remittance_writer = RecordWriter::new(remittance_writer);
        let write_failed = out.write_all(&format::PARSE_CACHE_FORMAT.header()).is_err();
        Self { source, out, remittance_writer, frame: Vec::with_capacity(FRAME_BYTES * 2), write_failed }
    }

    /// Ensures that the payers' remittance texts are written.
    pub(crate) fn finish(self) -> std::io::Result<()> {
        self.remittance_writer.finish().map(drop)
    }

    fn flush_frame(&mut self) {
        let length = u32::try_from(self.frame.len()).unwrap_or(u32::MAX).to_le_bytes();
        let checksum = crc32c::crc32c(&self.frame).to_le_bytes();
        let parts = [&length[..], &checksum, &self.frame];
        self.write_failed = parts.into_iter().any(|part| self.out.write_all(part).is_err());
        self.frame.clear();
    }
}

impl<S: ItemSource, W: Write> ItemSource for ParseCacheWriter<S, W> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        let record = self.source.next_element()?;
        if let Some(record) = &record {
            let write_error =
                |error: std::io::Error| FileError::with_reason(Reason::Narrative, "", error.to_string());
            self.remittance_writer.append(record, self.source.format()).map_err(write_error)?;
        }
        if !self.write_failed {
            FrameWriter(&mut self.frame).write_record(record.as_ref(), self.source.format());
            if record.is_none() || self.frame.len() >= FRAME_BYTES {
                self.flush_frame();
            }
        }
        Ok(record)
    }

    fn format(&self) -> PaymentFileFormat {
        self.source.format()
    }
}

/// A source that reads a parse cache and falls back to the original file if the cache is truncated.
pub(crate) struct ParseCacheReader<'a, R> {
    reader: R,
    frame: Vec<u8>,
    /// The offset of the next record in the frame.
    offset: usize,
    format: PaymentFileFormat,
    /// Whether the start of the cache has been read.
    has_started: bool,
    /// The number of records read.
    records_read: u64,
    open_original: Box<dyn Fn() -> Result<Box<dyn ItemSource + 'a>, FileError> + 'a>,
    /// The original file, after falling back to it.
    fallback_source: Option<Box<dyn ItemSource + 'a>>,
}

#[allow(
    clippy::option_option,
    reason = "the outer `None` means an invalid extract, the inner `None` means the end of the records"
)]
impl<'a, R: Read> ParseCacheReader<'a, R> {
    /// Creates a reader. `open_original` opens the original file.
    pub(crate) fn new(
        reader: R,
        open_original: impl Fn() -> Result<Box<dyn ItemSource + 'a>, FileError> + 'a,
    ) -> Self {
        let (frame, offset, format, has_started, records_read, fallback_source) = Default::default();
        let open_original = Box::new(open_original);
        Self { reader, frame, offset, format, has_started, records_read, open_original, fallback_source }
    }

    /// Returns the next record, `Some(None)` at the end, or `None` if the cache is invalid.
    fn read(&mut self) -> Option<Option<FileElement>> {
        if self.offset == self.frame.len() {
            let mut head = [0; 8];
            self.reader.read_exact(&mut head).ok()?;
            if !std::mem::replace(&mut self.has_started, true) && format::PARSE_CACHE_FORMAT.has_header(head)
            {
                self.reader.read_exact(&mut head).ok()?;
                if !format::PARSE_CACHE_FORMAT.is_current(head) {
                    return None;
                }
                self.reader.read_exact(&mut head).ok()?;
            }
            let (length, checksum) = head.split_at(4);
            let length = usize::try_from(u32::from_le_bytes(length.try_into().ok()?)).ok()?;
            if length == 0 || length > FRAME_BYTES_MAX {
                return None;
            }
            self.frame.resize(length, 0);
            self.reader.read_exact(&mut self.frame).ok()?;
            if crc32c::crc32c(&self.frame).to_le_bytes() != *checksum {
                return None;
            }
            self.offset = 0;
        }
        let mut rest = FrameReader(self.frame.get(self.offset..)?);
        let record = rest.read_record(&mut self.format)?;
        self.offset = self.frame.len() - rest.0.len();
        Some(record)
    }

    /// Opens the original file and skips the records that were already read.
    fn fall_back_to_original_file(&mut self) -> Result<Box<dyn ItemSource + 'a>, FileError> {
        let mut file = (self.open_original)()?;
        for _ in 0..self.records_read {
            file.next_element()?;
        }
        Ok(file)
    }
}

impl<R: Read> ItemSource for ParseCacheReader<'_, R> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        if self.fallback_source.is_none() {
            if let Some(record) = self.read() {
                self.records_read += 1;
                return Ok(record);
            }
            self.fallback_source = Some(self.fall_back_to_original_file()?);
        }
        self.fallback_source.as_mut().map_or(Ok(None), ItemSource::next_element)
    }

    fn format(&self) -> PaymentFileFormat {
        self.fallback_source.as_ref().map_or(self.format, ItemSource::format)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open::open;
    use crate::rules::PaymentFileRules;

    const SAMPLE_CSV: &str = "id,act,debit_account,credit_account,loan_id,amount,currency,on,periods,daily_rate,first_due_on\n\
                        a,transfer,1,2,,10.50,CNY,,,,\n\
                        b,disburse,,0xffffffffffffffffffffffffffffffff,7,1.00,JPY,2026-03-02,12,0.05,2026-04-01\n\
                        c,repay,3,,7,due,CNY,1969-12-31,,,\n\
                        d,shoe,,,,x,CNY,,,,\n\
                        e,transfer,1,2,,1.255,CNY,,,,\n";

    fn read_all(mut source: impl ItemSource) -> Vec<FileElement> {
        std::iter::from_fn(|| source.next_element().unwrap()).collect()
    }

    #[test]
    fn parse_cache_matches_file_despite_truncation_or_corruption() {
        let rules = PaymentFileRules::default();
        let reopen = || open(SAMPLE_CSV.as_bytes(), &rules);
        let (mut bytes, mut texts) = (Vec::new(), Vec::new());
        let mut writer = ParseCacheWriter::new(reopen().unwrap(), &mut bytes, &mut texts);
        let expected: Vec<FileElement> = std::iter::from_fn(|| writer.next_element().unwrap()).collect();
        writer.finish().unwrap();
        assert_eq!(expected.len(), 7);
        let never_open = || -> Result<Box<dyn ItemSource>, FileError> {
            panic!("a complete extract must not need the original file")
        };
        assert_eq!(read_all(ParseCacheReader::new(bytes.as_slice(), never_open)), expected);
        let headerless = &bytes[format::HEADER_BYTES..];
        assert_eq!(read_all(ParseCacheReader::new(headerless, never_open)), expected);
        for end in 0..bytes.len() {
            assert_eq!(
                read_all(ParseCacheReader::new(&bytes[..end], reopen)),
                expected,
                "truncated at {end}"
            );
        }
        for offset in 0..bytes.len() {
            let mut corrupted = bytes.clone();
            corrupted[offset] ^= 0x10;
            assert_eq!(
                read_all(ParseCacheReader::new(corrupted.as_slice(), reopen)),
                expected,
                "corrupted at {offset}"
            );
        }
    }

    #[test]
    fn reading_falls_back_to_file_when_a_later_frame_is_missing() {
        let rules = PaymentFileRules::default();
        let file = (0..3_000)
            .fold("id,act,debit_account,credit_account,amount,currency\n".to_owned(), |file, item| {
                file + &format!("T-{item},transfer,1,2,0.01,CNY\n")
            });
        let reopen = || open(file.as_bytes(), &rules);
        let (mut bytes, mut texts) = (Vec::new(), Vec::new());
        let expected = read_all(ParseCacheWriter::new(reopen().unwrap(), &mut bytes, &mut texts));
        assert!(bytes.len() > FRAME_BYTES && expected.len() == 3_002);
        assert_eq!(read_all(ParseCacheReader::new(&bytes[..bytes.len() - 9], reopen)), expected);
    }
}
