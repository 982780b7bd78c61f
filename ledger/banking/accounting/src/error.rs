//! Errors of the general ledger.

use fen_connection::ConnectionError;
use fen_messages::LocalizableMessage;
use thiserror::Error;

/// An error from a general ledger operation.
#[derive(Clone, Debug, Error)]
pub enum AccountingError {
    /// A request to the ledger failed.
    #[error(transparent)]
    Ledger(#[from] ConnectionError),
    /// The request cannot be fulfilled. Includes a remedy.
    #[error("{message}")]
    Rejected {
        /// Description of the problem.
        message: LocalizableMessage,
        /// Suggested remedy.
        help: LocalizableMessage,
    },
    /// Required parts of the history cannot be read.
    #[error("history is corrupt: {0}")]
    Corrupt(String),
}

impl AccountingError {
    /// Creates a rejection error.
    pub fn rejected(message: impl Into<LocalizableMessage>, help: impl Into<LocalizableMessage>) -> Self {
        Self::Rejected { message: message.into(), help: help.into() }
    }

    /// Returns the suggested remedy, if there is one.
    pub fn help(&self) -> Option<&str> {
        match self {
            Self::Rejected { help, .. } => Some(help.as_str()),
            Self::Corrupt(_) => Some("run `fen verify` for details"),
            Self::Ledger(_) => None,
        }
    }
}
