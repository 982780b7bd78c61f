//! Errors returned by the client.

use thiserror::Error;

/// A failed call. Unless the variant states otherwise, the outcome is unknown: retry with the same ids.
#[derive(Clone, Debug, Error)]
pub enum ClientError {
    /// No node responded before the timeout.
    #[error("no node of {endpoints} answered within {seconds} s; the last said: {last}")]
    Unreachable {
        /// The nodes that were tried.
        endpoints: String,
        /// The time spent trying, in seconds.
        seconds: u64,
        /// The error from the last node tried.
        last: String,
    },
    /// The cluster rejected the request as invalid. Retrying will not help.
    #[error("rejected: {0}")]
    Refused(String),
    /// A node's disk is full, and it accepts no writes until space is freed. The request had no effect.
    #[error("no room: {0}")]
    NoRoom(String),
    /// An address, certificate or key is unusable.
    #[error("{0}")]
    Setup(String),
    /// The response violates the protocol, because of a version mismatch or corruption.
    #[error("malformed response: {0}")]
    Garbled(&'static str),
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::ClientError as ClientFault;
