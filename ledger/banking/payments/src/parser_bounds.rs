//! Limits how much input a parser may consume before it yields a token, which bounds the length of any tag,
//! text or row.

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// Counts the bytes read since the parser last yielded a token.
#[derive(Clone, Default, Debug)]
pub(crate) struct TokenByteCounter(Rc<Cell<usize>>);

impl TokenByteCounter {
    /// Resets the count after a token.
    pub(crate) fn reset(&self) {
        self.0.set(0);
    }
}

/// A reader that fails when a single token exceeds the limit.
#[derive(Debug)]
pub(crate) struct TokenLimiter<R> {
    reader: R,
    token_bytes: TokenByteCounter,
    bytes_max: usize,
}

impl<R> TokenLimiter<R> {
    /// Wraps `reader`.
    pub(crate) fn new(reader: R, bytes_max: usize) -> (Self, TokenByteCounter) {
        let token_bytes = TokenByteCounter::default();
        (Self { reader, token_bytes: token_bytes.clone(), bytes_max }, token_bytes)
    }
}

impl<R: Read> Read for TokenLimiter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let token_bytes = self.token_bytes.0.get();
        if token_bytes > self.bytes_max {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("a tag, text or row is longer than {} bytes", self.bytes_max),
            ));
        }
        let size = self.reader.read(buffer)?;
        self.token_bytes.0.set(token_bytes.saturating_add(size));
        Ok(size)
    }
}
