//! Errors in decoding a request from a peer.

use std::str::Utf8Error;
use thiserror::Error;

/// The reason why a peer's request cannot be decoded.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum PeerRequestError {
    /// The request has no tag.
    #[error("empty request")]
    Empty,
    /// Nothing follows the caller's name.
    #[error("truncated request")]
    Truncated,
    /// A request on behalf of a caller wraps another such request.
    #[error("a request cannot have more than one caller")]
    NestedOnBehalfOf,
    /// A request for file names is shorter than its digest.
    #[error("request is missing its digest")]
    MissingDigest,
    /// The request ends in the query's name.
    #[error("truncated query")]
    TruncatedQuery,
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
    /// The name of a caller or a file is not valid UTF-8.
    #[error(transparent)]
    InvalidName(#[from] Utf8Error),
    /// The protobuf message is malformed.
    #[error(transparent)]
    InvalidMessage(#[from] prost::DecodeError),
}
