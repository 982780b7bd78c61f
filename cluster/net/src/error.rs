//! What can go wrong between two nodes.

use std::io;
use thiserror::Error;

/// Why a frame did not get through, or why a peer was turned away.
#[derive(Debug, Error)]
pub enum NetError {
    /// The other side cannot be reached, or went away before it answered.
    #[error("{peer} cannot be reached: {reason}")]
    Unreachable {
        /// Its address.
        peer: String,
        /// The operating system's or the protocol's word for it.
        reason: String,
    },
    /// No answer in time.
    #[error("no answer within {milliseconds} ms")]
    Timeout {
        /// How long the caller was willing to wait.
        milliseconds: u64,
    },
    /// The bytes are no frame, or not one of ours.
    #[error("garbled frame: {0}")]
    Malformed(&'static str),
    /// Longer than the lane allows.
    #[error("a frame of {bytes} bytes, where {limit} is the limit")]
    TooLarge {
        /// As announced.
        bytes: usize,
        /// As allowed.
        limit: usize,
    },
    /// The other side said no, and why.
    #[error("refused: {0}")]
    Rejected(String),
    /// Certificates or keys that cannot be used.
    #[error("security: {0}")]
    Security(String),
    /// The operating system's word.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl NetError {
    /// The kind of fault, for counting.
    pub fn class(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } => "unreachable",
            Self::Timeout { .. } => "late",
            Self::Malformed(_) => "garbled",
            Self::TooLarge { .. } => "too_large",
            Self::Rejected(_) => "refused",
            Self::Security(_) => "stranger",
            Self::Io(_) => "broken_off",
        }
    }
}
