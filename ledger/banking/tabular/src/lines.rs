//! Which line of the file a record begins in, and how long it may get.
//!
//! The CSV reader counts the line feeds that it has passed, and passes that of a `\r\n`, and empty lines, only with the
//! record behind them. Here every line that has something in it is noted as the reader takes it in.

use memchr::memchr2;
use std::collections::VecDeque;
use std::io::{self, Read};

/// Counts line ends as editors do: `\n`, `\r\n`, `\r` alone, and the `\r\r\n` of text that was converted twice.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LineCount {
    line: u64,
    carriage_returns: u64,
}

impl LineCount {
    /// At the beginning of this line, counted from 1.
    pub(crate) fn at(line: u64) -> Self {
        Self { line, carriage_returns: 0 }
    }

    /// The line of the next byte, which must be no line end.
    fn current_line(&mut self) -> u64 {
        self.line += std::mem::take(&mut self.carriage_returns);
        self.line
    }

    fn end(&mut self, byte: u8) {
        if byte == b'\n' {
            self.carriage_returns = 0;
            self.line += 1;
        } else {
            self.carriage_returns += 1;
        }
    }

    /// The line on which a text that begins here ends.
    pub(crate) fn advance(&mut self, mut text: &[u8]) -> u64 {
        while let Some(index) = memchr2(b'\n', b'\r', text) {
            if index > 0 {
                self.current_line();
            }
            self.end(text[index]);
            text = &text[index + 1..];
        }
        if text.is_empty() { self.line } else { self.current_line() }
    }
}

/// The reader's buffer is this large, so a fault is found at most so many bytes late.
pub(crate) const BUFFER_BYTES: usize = 64 << 10;

/// More than a row may have came without an end of it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a row is longer than {0} bytes")]
pub(crate) struct RowTooLong(pub(crate) usize);

/// Reads through, and notes where lines begin.
pub(crate) struct CountedLines<R> {
    reader: R,
    count: LineCount,
    /// Offset and number of each line begun and not yet asked for; lines without anything in them are left out.
    line_starts: VecDeque<(u64, u64)>,
    offset: u64,
    is_between_lines: bool,
    since_record: usize,
    row_bytes_max: usize,
    /// The text from the record on that came out last.
    retained: Vec<u8>,
    retained_offset: u64,
    record_offset: u64,
}

impl<R> CountedLines<R> {
    pub(crate) fn new(reader: R, line: u64, row_bytes_max: usize) -> Self {
        Self {
            reader,
            count: LineCount::at(line),
            line_starts: VecDeque::new(),
            offset: 0,
            is_between_lines: true,
            since_record: 0,
            row_bytes_max,
            retained: Vec::new(),
            retained_offset: 0,
            record_offset: 0,
        }
    }

    /// What is read.
    pub(crate) fn reader(&self) -> &R {
        &self.reader
    }

    /// A record came out that was begun at this offset: the line on which its first cell stands.
    pub(crate) fn line_of_record(&mut self, offset: u64) -> u64 {
        (self.since_record, self.record_offset) = (0, offset);
        while self.line_starts.front().is_some_and(|(start, _)| *start < offset) {
            self.line_starts.pop_front();
        }
        self.line_starts.front().map_or(self.count.line, |(_, line)| *line)
    }

    /// The text between two offsets, of which the first is that of the record that came out last.
    pub(crate) fn text(&self, from: u64, to: u64) -> &[u8] {
        let index =
            |offset: u64| usize::try_from(offset.saturating_sub(self.retained_offset)).unwrap_or(usize::MAX);
        self.retained.get(index(from)..index(to)).unwrap_or_default()
    }

    fn retain(&mut self, text: &[u8]) {
        let consumed = usize::try_from(self.record_offset.saturating_sub(self.retained_offset)).unwrap_or(usize::MAX);
        let consumed = consumed.min(self.retained.len());
        self.retained.drain(..consumed);
        self.retained_offset += consumed as u64;
        self.retained.extend_from_slice(text);
    }

    /// Whether everything read lies before this offset and the last of it was no line end.
    pub(crate) fn is_truncated_at(&self, offset: u64) -> bool {
        offset == self.offset && !self.is_between_lines
    }

    fn record_line_starts(&mut self, text: &[u8]) {
        let mut index = 0;
        while index < text.len() {
            if self.is_between_lines {
                let line_endings = text[index..].iter().take_while(|byte| matches!(byte, b'\n' | b'\r')).count();
                text[index..index + line_endings].iter().for_each(|byte| self.count.end(*byte));
                index += line_endings;
                if index == text.len() {
                    break;
                }
                self.line_starts.push_back((self.offset + index as u64, self.count.current_line()));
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

impl<R: Read> Read for CountedLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.since_record > self.row_bytes_max.saturating_add(BUFFER_BYTES) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, RowTooLong(self.row_bytes_max)));
        }
        let size = self.reader.read(buffer)?;
        self.since_record += size;
        self.retain(&buffer[..size]);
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
            let mut lines = CountedLines::new(&text[..], 1, 100);
            let mut buffer = vec![0; chunk_size];
            while lines.read(&mut buffer).unwrap() > 0 {}
            let numbers: Vec<u64> = lines.line_starts.iter().map(|(_, line)| *line).collect();
            assert_eq!(numbers, [1, 2, 4, 5, 7], "read {chunk_size} bytes at a time");
            assert!(lines.is_truncated_at(text.len() as u64));
            let mut count = LineCount::at(1);
            assert_eq!(text.chunks(chunk_size).map(|chunk| count.advance(chunk)).last(), Some(7));
        }
    }
}
