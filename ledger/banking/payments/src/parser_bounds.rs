//! Bounds what a parser may swallow before it gives something back: no tag, text or row is longer.

use std::cell::Cell;
use std::io::{self, Read};
use std::rc::Rc;

/// Bytes read since something last came out.
#[derive(Clone, Default, Debug)]
pub(crate) struct TokenBytes(Rc<Cell<usize>>);

impl TokenBytes {
    /// Something came out.
    pub(crate) fn reset(&self) {
        self.0.set(0);
    }
}

/// A reader that ends with an error where too much comes in one piece.
#[derive(Debug)]
pub(crate) struct TokenLimiter<R> {
    reader: R,
    token_bytes: TokenBytes,
    bytes_max: usize,
}

impl<R> TokenLimiter<R> {
    /// Reads through to `reader`.
    pub(crate) fn new(reader: R, bytes_max: usize) -> (Self, TokenBytes) {
        let token_bytes = TokenBytes::default();
        (Self { reader, token_bytes: token_bytes.clone(), bytes_max }, token_bytes)
    }
}

impl<R: Read> Read for TokenLimiter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let token_bytes = self.token_bytes.0.get();
        if token_bytes > self.bytes_max {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("one tag, text or row is longer than {} bytes", self.bytes_max),
            ));
        }
        let size = self.reader.read(buffer)?;
        self.token_bytes.0.set(token_bytes.saturating_add(size));
        Ok(size)
    }
}
