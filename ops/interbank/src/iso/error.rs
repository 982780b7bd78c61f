//! Errors of reading and writing messages.

use super::reason::{self, Reason};

/// A message that cannot be processed, with the identifiers that could still be read from it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{kind}")]
pub struct ReadError {
    /// The cause.
    pub kind: ReadErrorKind,
    /// The message's id, if it precedes the error and is valid.
    pub message_id: Option<String>,
    /// The message's name and version, such as `pacs.008.001.08`.
    pub message_name: Option<String>,
}

/// The cause of a [`ReadError`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadErrorKind {
    /// The input is not well-formed XML in UTF-8, or uses a forbidden feature such as a DOCTYPE.
    #[error("{0}")]
    Malformed(String),
    /// The input exceeds a limit of the scheme.
    #[error("the message has more than {limit} {unit}")]
    TooLarge {
        /// The limit.
        limit: usize,
        /// What it counts.
        unit: &'static str,
    },
    /// The message type or version is not supported.
    #[error("the message type or version is not supported")]
    Unsupported,
    /// An element is missing, repeated or has an invalid value.
    #[error("{element} {problem}")]
    Invalid {
        /// The element's path, starting at its parent.
        element: String,
        /// The rule that the element breaks.
        problem: &'static str,
    },
}

impl ReadError {
    /// Returns a stable code for logs, metrics and the API.
    pub fn code(&self) -> &'static str {
        match self.kind {
            ReadErrorKind::Malformed(_) => "malformed",
            ReadErrorKind::TooLarge { .. } => "too_large",
            ReadErrorKind::Unsupported => "unsupported",
            ReadErrorKind::Invalid { .. } => "invalid",
        }
    }

    /// Returns the reason to send to the clearing house. The schemes have one code for all format errors.
    pub fn rejection_reason(&self) -> Reason {
        Reason::new(reason::INVALID_FORMAT).with_text(self.kind.to_string())
    }
}

/// A value that the message's schema does not allow.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot write the message: {element} {problem}")]
pub struct WriteError {
    /// The element's name.
    pub element: &'static str,
    /// The rule that the value breaks.
    pub problem: &'static str,
}
