//! The error of an import: what went wrong, and the remedy.

use fen_connection::ConnectionError;

/// The reason why an import stopped.
#[derive(Debug, thiserror::Error)]
pub enum ImportErrorCause {
    /// The input is invalid or was rejected.
    #[error("{0}")]
    InvalidInput(String),
    /// The mapping or an option is invalid.
    #[error("{0}")]
    Usage(String),
    /// A resource cannot be opened, read, written or reached.
    #[error("{0}")]
    Unreachable(String),
    /// A request to the ledger failed.
    #[error(transparent)]
    Connection(Box<ConnectionError>),
}

/// An error that stops an import.
#[derive(Debug, thiserror::Error)]
#[error("{cause}{}", .help.as_ref().map(|help| format!("\n  help: {help}")).unwrap_or_default())]
pub struct ImportError {
    /// The cause of the error.
    pub cause: ImportErrorCause,
    /// The remedy, if one is known.
    pub help: Option<String>,
}

impl ImportError {
    pub(crate) fn rejected(message: impl Into<String>) -> Self {
        Self { cause: ImportErrorCause::InvalidInput(message.into()), help: None }
    }

    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self { cause: ImportErrorCause::Usage(message.into()), help: None }
    }

    pub(crate) fn unreachable(message: impl Into<String>) -> Self {
        Self { cause: ImportErrorCause::Unreachable(message.into()), help: None }
    }

    /// Adds a remedy.
    pub(crate) fn with_help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}

impl From<ConnectionError> for ImportError {
    fn from(error: ConnectionError) -> Self {
        Self { cause: ImportErrorCause::Connection(Box::new(error)), help: None }
    }
}
