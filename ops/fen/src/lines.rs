//! Reads lines of arbitrary bytes with a length limit. An overlong line is skipped entirely, so the next line
//! is read from its start.

use std::io::{self, BufRead, Read as _};

/// Maximum line length. A full batch of transfers with every field and generous whitespace takes half of it.
pub(crate) const LINE_SIZE_MAX: usize = 16 << 20;

/// The result of reading a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReadLineOutcome {
    /// The buffer holds the line, without its line feed.
    Read,
    /// The line exceeded the limit, and the buffer is empty.
    TooLong,
    /// The end of the input.
    End,
}

/// Reads the next line of at most `size_max` bytes into `buffer`.
pub(crate) fn next_line(
    input: &mut impl BufRead,
    buffer: &mut Vec<u8>,
    size_max: usize,
) -> io::Result<ReadLineOutcome> {
    buffer.clear();
    if input.by_ref().take(size_max as u64 + 1).read_until(b'\n', buffer)? == 0 {
        return Ok(ReadLineOutcome::End);
    }
    buffer.pop_if(|last| *last == b'\n');
    if buffer.len() <= size_max {
        return Ok(ReadLineOutcome::Read);
    }
    buffer.clear();
    input.skip_until(b'\n')?;
    Ok(ReadLineOutcome::TooLong)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::BufReader;

    fn read_all_lines(text: &[u8], size_max: usize, capacity: usize) -> Vec<(ReadLineOutcome, Vec<u8>)> {
        let mut input = BufReader::with_capacity(capacity, text);
        let mut buffer = Vec::new();
        let mut all = Vec::new();
        loop {
            let line = next_line(&mut input, &mut buffer, size_max).unwrap();
            if line == ReadLineOutcome::End {
                return all;
            }
            all.push((line, buffer.clone()));
        }
    }

    #[test]
    fn overlong_line_does_not_affect_other_lines() {
        for capacity in [1, 2, 3, 64] {
            assert_eq!(
                read_all_lines(b"ab\n\nabcde\nabcd\nx", 4, capacity),
                [
                    (ReadLineOutcome::Read, b"ab".to_vec()),
                    (ReadLineOutcome::Read, Vec::new()),
                    (ReadLineOutcome::TooLong, Vec::new()),
                    (ReadLineOutcome::Read, b"abcd".to_vec()),
                    (ReadLineOutcome::Read, b"x".to_vec()),
                ],
                "{capacity}"
            );
        }
        assert!(read_all_lines(b"", 4, 8).is_empty());
    }
}
