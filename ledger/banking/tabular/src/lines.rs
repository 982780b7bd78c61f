//! Tracks the line on which each record starts, and limits the length of a record.
//!
//! The CSV reader counts only the line feeds it has consumed, and it consumes the line feed of a `\r\n` and
//! empty lines together with the following record. This module therefore records every non-empty line as the
//! reader receives it.

use memchr::memchr2;
use std::collections::VecDeque;
use std::io::{self, Read};

/// Counts line endings as editors do: `\n`, `\r\n`, a lone `\r`, and the `\r\r\n` of text that was converted
/// twice.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LineCounter {
    line: u64,
    carriage_returns: u64,
}

impl LineCounter {
    /// Starts counting at the beginning of this 1-based line.
    pub(crate) fn starting_at(line: u64) -> Self {
        Self { line, carriage_returns: 0 }
    }

    /// Returns the line of the next byte, which must not be a line ending.
    fn current_line(&mut self) -> u64 {
        self.line += std::mem::take(&mut self.carriage_returns);
        self.line
    }

    fn count_line_ending(&mut self, byte: u8) {
        if byte == b'\n' {
            self.carriage_returns = 0;
            self.line += 1;
        } else {
            self.carriage_returns += 1;
        }
    }

    /// Advances over `text` and returns the line on which it ends.
    pub(crate) fn advance(&mut self, mut text: &[u8]) -> u64 {
        while let Some(index) = memchr2(b'\n', b'\r', text) {
            if index > 0 {
                self.current_line();
            }
            self.count_line_ending(text[index]);
            text = &text[index + 1..];
        }
        if text.is_empty() { self.line } else { self.current_line() }
    }
}

/// The size of the reader's buffer. An error is detected at most this many bytes late.
pub(crate) const BUFFER_BYTES: usize = 64 << 10;

/// A row exceeded the maximum length.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a row is longer than {0} bytes")]
pub(crate) struct RowTooLong(pub(crate) usize);

/// A reader adapter that records where lines start.
pub(crate) struct LineTrackingReader<R> {
    reader: R,
    line_counter: LineCounter,
    /// The offset and number of each non-empty line that has started and has not been looked up yet.
    line_starts: VecDeque<(u64, u64)>,
    offset: u64,
    is_between_lines: bool,
    bytes_since_record: usize,
    row_bytes_max: usize,
    /// The text from the start of the most recently returned record.
    retained_bytes: Vec<u8>,
    retained_offset: u64,
    record_offset: u64,
}

impl<R> LineTrackingReader<R> {
    pub(crate) fn new(reader: R, line: u64, row_bytes_max: usize) -> Self {
        Self {
            reader,
            line_counter: LineCounter::starting_at(line),
            line_starts: VecDeque::new(),
            offset: 0,
            is_between_lines: true,
            bytes_since_record: 0,
            row_bytes_max,
            retained_bytes: Vec::new(),
            retained_offset: 0,
            record_offset: 0,
        }
    }

    /// Marks the record that started at `offset` as returned, and returns the line of its first cell.
    pub(crate) fn line_of_record(&mut self, offset: u64) -> u64 {
        (self.bytes_since_record, self.record_offset) = (0, offset);
        while self.line_starts.front().is_some_and(|(start, _)| *start < offset) {
            self.line_starts.pop_front();
        }
        self.line_starts.front().map_or(self.line_counter.line, |(_, line)| *line)
    }

    /// Returns the text between two offsets. `from` must be the start of the most recently returned record.
    pub(crate) fn text_between(&self, from: u64, to: u64) -> &[u8] {
        let index =
            |offset: u64| usize::try_from(offset.saturating_sub(self.retained_offset)).unwrap_or(usize::MAX);
        self.retained_bytes.get(index(from)..index(to)).unwrap_or_default()
    }

    fn append_to_record_buffer(&mut self, text: &[u8]) {
        let consumed =
            usize::try_from(self.record_offset.saturating_sub(self.retained_offset)).unwrap_or(usize::MAX);
        let consumed = consumed.min(self.retained_bytes.len());
        self.retained_bytes.drain(..consumed);
        self.retained_offset += consumed as u64;
        self.retained_bytes.extend_from_slice(text);
    }

    /// Returns whether the input read so far ends at `offset` without a line ending.
    pub(crate) fn is_truncated_at(&self, offset: u64) -> bool {
        offset == self.offset && !self.is_between_lines
    }

    fn record_line_starts(&mut self, text: &[u8]) {
        let mut index = 0;
        while index < text.len() {
            if self.is_between_lines {
                let line_endings =
                    text[index..].iter().take_while(|byte| matches!(byte, b'\n' | b'\r')).count();
                text[index..index + line_endings]
                    .iter()
                    .for_each(|byte| self.line_counter.count_line_ending(*byte));
                index += line_endings;
                if index == text.len() {
                    break;
                }
                self.line_starts.push_back((self.offset + index as u64, self.line_counter.current_line()));
                self.is_between_lines = false;
            }
            match memchr2(b'\n', b'\r', &text[index..]) {
                Some(length) => {
                    index += length;
                    self.is_between_lines = true;
                }
                None => index = text.len(),
            }
        }
        self.offset += text.len() as u64;
    }
}

impl<R: Read> Read for LineTrackingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.bytes_since_record > self.row_bytes_max.saturating_add(BUFFER_BYTES) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, RowTooLong(self.row_bytes_max)));
        }
        let size = self.reader.read(buffer)?;
        self.bytes_since_record += size;
        self.append_to_record_buffer(&buffer[..size]);
        self.record_line_starts(&buffer[..size]);
        Ok(size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_numbers_match_an_editor() {
        let text = b"a\r\nb\r\r\n\r\nc\rd\n\ne";
        for chunk_size in 1..text.len() {
            let mut lines = LineTrackingReader::new(&text[..], 1, 100);
            let mut buffer = vec![0; chunk_size];
            while lines.read(&mut buffer).unwrap() > 0 {}
            let numbers: Vec<u64> = lines.line_starts.iter().map(|(_, line)| *line).collect();
            assert_eq!(numbers, [1, 2, 4, 5, 7], "read {chunk_size} bytes at a time");
            assert!(lines.is_truncated_at(text.len() as u64));
            let mut count = LineCounter::starting_at(1);
            assert_eq!(text.chunks(chunk_size).map(|chunk| count.advance(chunk)).last(), Some(7));
        }
    }
}
