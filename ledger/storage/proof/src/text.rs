//! Canonical text encodings: numbers without leading zeros, and base64 with padding and no spare bits.

use crate::error::ProofError;
use crate::hash::TreeHash;
use crate::tree::LEAVES_MAX;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

pub(crate) fn to_base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

/// Decodes strictly: non-zero trailing bits and missing padding are rejected.
pub(crate) fn from_base64<const N: usize>(text: &str) -> Option<[u8; N]> {
    STANDARD.decode(text).ok()?.try_into().ok()
}

/// Returns whether the text is a canonical decimal number.
pub(crate) fn is_decimal(text: &str) -> bool {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    digits && (text == "0" || !text.starts_with('0'))
}

pub(crate) fn parse_decimal<N: std::str::FromStr>(text: &str) -> Option<N> {
    is_decimal(text).then(|| text.parse().ok()).flatten()
}

pub(crate) fn leaf_count(text: &str) -> Option<u64> {
    parse_decimal(text).filter(|count| *count < LEAVES_MAX)
}

pub(crate) fn parse_tree_hash(text: &str) -> Option<TreeHash> {
    from_base64(text).map(TreeHash::new)
}

/// A line reader that tracks line numbers for error messages.
pub(crate) struct TextLines<'a> {
    /// The line number within the file.
    line_number: usize,
    remaining_lines: std::iter::Peekable<std::str::Lines<'a>>,
}

impl<'a> TextLines<'a> {
    /// Creates a reader in which the first line of `text` is line `first` of the file.
    pub(crate) fn new(text: &'a str, first: usize) -> Self {
        Self { line_number: first, remaining_lines: text.lines().peekable() }
    }

    pub(crate) fn is_empty(&mut self) -> bool {
        self.remaining_lines.peek().is_none()
    }

    /// Consumes the next line and parses it with `read`.
    pub(crate) fn parse_next_line<T>(
        &mut self,
        expected: &'static str,
        read: impl FnOnce(&'a str) -> Option<T>,
    ) -> Result<T, ProofError> {
        let error = ProofError::Malformed { line: self.line_number, what: expected };
        self.line_number += 1;
        self.remaining_lines.next().and_then(read).ok_or(error)
    }
}
