//! Errors in decoding a request from a peer.

use bytes::TryGetError;
use thiserror::Error;

/// The reason why a peer's request cannot be decoded.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum PeerRequestError {
    /// The request ends before its last field.
    #[error("truncated request")]
    Truncated,
    /// A request on behalf of a caller wraps another such request.
    #[error("a request cannot have more than one caller")]
    NestedOnBehalfOf,
    /// The caller's name does not fit into a log entry.
    #[error("the caller's name is too long")]
    CallerNameTooLong,
    /// This release has no query of this name.
    #[error("unknown query name {0}")]
    UnknownQueryName(String),
    /// This release has no request with this tag.
    #[error("unknown request tag {0}")]
    UnknownTag(u8),
    /// This release has no such report, or its parameters are invalid.
    #[error("{field}: {reason}")]
    InvalidReport {
        /// The path of the invalid field.
        field: String,
        /// The validation error.
        reason: String,
    },
    /// The protobuf message is malformed.
    #[error(transparent)]
    InvalidMessage(#[from] prost::DecodeError),
}

impl From<TryGetError> for PeerRequestError {
    fn from(_error: TryGetError) -> Self {
        Self::Truncated
    }
}
