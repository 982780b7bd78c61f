//! Errors in communication between two nodes.

use std::io;
use thiserror::Error;

/// The reason a frame was not delivered or a peer was rejected.
#[derive(Debug, Error)]
pub enum NetError {
    /// The peer is unreachable, or disconnected before responding.
    #[error("{peer} cannot be reached: {reason}")]
    Unreachable {
        /// The peer's address.
        peer: String,
        /// The error message from the operating system or the protocol.
        reason: String,
    },
    /// The peer did not respond in time.
    #[error("no response within {milliseconds} ms")]
    Timeout {
        /// The timeout that expired.
        milliseconds: u64,
    },
    /// The bytes are not a valid frame of this protocol.
    #[error("malformed frame: {0}")]
    MalformedFrame(&'static str),
    /// The frame exceeds the stream's size limit.
    #[error("frame of {bytes} bytes exceeds the limit of {limit}")]
    FrameTooLarge {
        /// The declared body length.
        bytes: usize,
        /// The maximum body length.
        limit: usize,
    },
    /// The peer rejected the connection or request, with the given reason.
    #[error("refused: {0}")]
    Rejected(String),
    /// The peer has too many requests in flight, and has not executed this one.
    #[error("the peer is overloaded")]
    Overloaded,
    /// A certificate or key is invalid.
    #[error("security: {0}")]
    SecurityCheckFailed(String),
    /// An I/O error from the operating system.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl NetError {
    /// Returns the reason of a rejection, or the whole message of any other error.
    pub(crate) fn reason(&self) -> String {
        if let Self::Rejected(reason) = self { reason.clone() } else { self.to_string() }
    }

    /// Returns the error class, for use as a metric label.
    pub fn metric_label(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } => "unreachable",
            Self::Timeout { .. } => "late",
            Self::MalformedFrame(_) => "garbled",
            Self::FrameTooLarge { .. } => "too_large",
            Self::Rejected(_) | Self::Overloaded => "refused",
            Self::SecurityCheckFailed(_) => "stranger",
            Self::Io(_) => "broken_off",
        }
    }
}

/// Why a listener rejects a hello. The number is sent in the request id of the rejection frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RejectionKind {
    /// The nodes share no protocol version.
    IncompatibleRelease = 0,
    /// The nodes were restored differently.
    RestoreMismatch = 1,
    /// The caller runs on a stale copy of its disk.
    StaleCaller = 2,
    /// The listener runs on a stale copy of its disk.
    StaleListener = 3,
    /// The listener knows the caller by another data directory.
    DifferentDataDirectory = 4,
    /// The caller only reports the reason.
    Other = 5,
}

impl RejectionKind {
    pub(crate) fn from_number(number: u64) -> Self {
        let known = [
            Self::IncompatibleRelease,
            Self::RestoreMismatch,
            Self::StaleCaller,
            Self::StaleListener,
            Self::DifferentDataDirectory,
        ];
        known.into_iter().find(|kind| *kind as u64 == number).unwrap_or(Self::Other)
    }
}

/// A listener's rejection of a hello.
#[derive(Debug)]
pub(crate) struct HelloRejection {
    pub(crate) kind: RejectionKind,
    pub(crate) error: NetError,
}

impl HelloRejection {
    pub(crate) fn new(kind: RejectionKind, reason: impl std::fmt::Display) -> Self {
        Self { kind, error: NetError::Rejected(reason.to_string()) }
    }
}

impl From<NetError> for HelloRejection {
    fn from(error: NetError) -> Self {
        Self { kind: RejectionKind::Other, error }
    }
}
