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
    fn here(&mut self) -> u64 {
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
    pub(crate) fn pass(&mut self, mut text: &[u8]) -> u64 {
        while let Some(place) = memchr2(b'\n', b'\r', text) {
            if place > 0 {
                self.here();
            }
            self.end(text[place]);
            text = &text[place + 1..];
        }
        if text.is_empty() { self.line } else { self.here() }
    }
}

/// The reader's buffer is this large, so a fault is found at most so many bytes late.
pub(crate) const BUFFER_BYTES: usize = 64 << 10;

/// More than a row may have came without an end of it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a row is longer than {0} bytes")]
pub(crate) struct TooLong(pub(crate) usize);

/// Reads through, and notes where lines begin.
pub(crate) struct CountedLines<R> {
    reader: R,
    count: LineCount,
    /// Offset and number of each line begun and not yet asked for; lines without anything in them are left out.
    begun: VecDeque<(u64, u64)>,
    offset: u64,
    is_between: bool,
    since_record: usize,
    row_bytes_max: usize,
    /// The text from the record on that came out last.
    kept: Vec<u8>,
    kept_from: u64,
    record_from: u64,
}

impl<R> CountedLines<R> {
    pub(crate) fn new(reader: R, line: u64, row_bytes_max: usize) -> Self {
        Self {
            reader,
            count: LineCount::at(line),
            begun: VecDeque::new(),
            offset: 0,
            is_between: true,
            since_record: 0,
            row_bytes_max,
            kept: Vec::new(),
            kept_from: 0,
            record_from: 0,
        }
    }

    /// What is read.
    pub(crate) fn reader(&self) -> &R {
        &self.reader
    }

    /// A record came out that was begun at this offset: the line on which its first cell stands.
    pub(crate) fn line_of_record(&mut self, offset: u64) -> u64 {
        (self.since_record, self.record_from) = (0, offset);
        while self.begun.front().is_some_and(|(begin, _)| *begin < offset) {
            self.begun.pop_front();
        }
        self.begun.front().map_or(self.count.line, |(_, line)| *line)
    }

    /// The text between two offsets, of which the first is that of the record that came out last.
    pub(crate) fn text(&self, from: u64, to: u64) -> &[u8] {
        let place =
            |offset: u64| usize::try_from(offset.saturating_sub(self.kept_from)).unwrap_or(usize::MAX);
        self.kept.get(place(from)..place(to)).unwrap_or_default()
    }

    fn keep(&mut self, text: &[u8]) {
        let passed = usize::try_from(self.record_from.saturating_sub(self.kept_from)).unwrap_or(usize::MAX);
        let passed = passed.min(self.kept.len());
        self.kept.drain(..passed);
        self.kept_from += passed as u64;
        self.kept.extend_from_slice(text);
    }

    /// Whether everything read lies before this offset and the last of it was no line end.
    pub(crate) fn is_cut_off_at(&self, offset: u64) -> bool {
        offset == self.offset && !self.is_between
    }

    fn note(&mut self, text: &[u8]) {
        let mut place = 0;
        while place < text.len() {
            if self.is_between {
                let ends = text[place..].iter().take_while(|byte| matches!(byte, b'\n' | b'\r')).count();
                text[place..place + ends].iter().for_each(|byte| self.count.end(*byte));
                place += ends;
                if place == text.len() {
                    break;
                }
                self.begun.push_back((self.offset + place as u64, self.count.here()));
                self.is_between = false;
            }
            match memchr2(b'\n', b'\r', &text[place..]) {
                Some(length) => {
                    place += length;
                    self.is_between = true;
                }
                None => place = text.len(),
            }
        }
        self.offset += text.len() as u64;
    }
}

impl<R: Read> Read for CountedLines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.since_record > self.row_bytes_max.saturating_add(BUFFER_BYTES) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, TooLong(self.row_bytes_max)));
        }
        let size = self.reader.read(buffer)?;
        self.since_record += size;
        self.keep(&buffer[..size]);
        self.note(&buffer[..size]);
        Ok(size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_counted_as_an_editor_counts_them() {
        let text = b"a\r\nb\r\r\n\r\nc\rd\n\ne";
        for piece in 1..text.len() {
            let mut lines = CountedLines::new(&text[..], 1, 100);
            let mut buffer = vec![0; piece];
            while lines.read(&mut buffer).unwrap() > 0 {}
            let numbers: Vec<u64> = lines.begun.iter().map(|(_, line)| *line).collect();
            assert_eq!(numbers, [1, 2, 4, 5, 7], "read {piece} bytes at a time");
            assert!(lines.is_cut_off_at(text.len() as u64));
            let mut count = LineCount::at(1);
            assert_eq!(text.chunks(piece).map(|part| count.pass(part)).last(), Some(7));
        }
    }
}
