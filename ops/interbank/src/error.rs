//! Errors of the service, with their stable codes, HTTP statuses and exit codes.

use fen_api::ClientError;
use std::fmt::Display;
use std::io;
use thiserror::Error;

/// A failed request, or the reason that the program stopped. A rejected payment is a status, not an error.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub(crate) enum InterbankError {
    /// The configuration, an argument or a request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The request has no valid credentials.
    #[error("{0}")]
    Unauthenticated(String),
    /// The caller may not do this.
    #[error("{0}")]
    Forbidden(String),
    /// There is no such payment, message or route.
    #[error("{0}")]
    NotFound(String),
    /// The payment's state or an earlier request rules this out.
    #[error("{0}")]
    Conflict(String),
    /// The ledger, the disk or the service cannot be reached. The outcome is unknown: retry with the same id.
    #[error("{0}")]
    Unavailable(String),
}

impl InterbankError {
    /// Creates the error for something that cannot be reached, read or written.
    pub(crate) fn unavailable(subject: impl Display, cause: impl Display) -> Self {
        Self::Unavailable(format!("{subject}: {cause}"))
    }

    /// Creates the error for an invalid field, key or file.
    pub(crate) fn invalid(subject: impl Display, cause: impl Display) -> Self {
        Self::Invalid(format!("{subject}: {cause}"))
    }

    /// Returns the HTTP status and the stable code.
    pub(crate) const fn http_status_and_code(&self) -> (u16, &'static str) {
        match self {
            Self::Invalid(_) => (422, "invalid_request"),
            Self::Unauthenticated(_) => (401, "unauthenticated"),
            Self::Forbidden(_) => (403, "forbidden"),
            Self::NotFound(_) => (404, "not_found"),
            Self::Conflict(_) => (409, "conflict"),
            Self::Unavailable(_) => (503, "unavailable"),
        }
    }

    /// Rebuilds an error from an HTTP response.
    pub(crate) const fn from_http_status(status: u16, message: String) -> Self {
        match status {
            401 => Self::Unauthenticated(message),
            403 => Self::Forbidden(message),
            404 => Self::NotFound(message),
            409 => Self::Conflict(message),
            400..=499 => Self::Invalid(message),
            _ => Self::Unavailable(message),
        }
    }

    /// Returns the process exit code, with the same meanings as for `fen`.
    pub(crate) const fn exit_code(&self) -> u8 {
        match self {
            Self::Unauthenticated(_) | Self::Forbidden(_) | Self::NotFound(_) | Self::Conflict(_) => 1,
            Self::Invalid(_) => 2,
            Self::Unavailable(_) => 3,
        }
    }
}

impl From<ClientError> for InterbankError {
    fn from(error: ClientError) -> Self {
        Self::unavailable("ledger", error)
    }
}

impl From<io::Error> for InterbankError {
    fn from(error: io::Error) -> Self {
        Self::unavailable("state directory", error)
    }
}
