//! Why the general ledger has no answer.

use fen_connection::ConnectionError;
use thiserror::Error;

/// See the module.
#[derive(Clone, Debug, Error)]
pub enum AccountingError {
    /// The books gave no answer.
    #[error(transparent)]
    Books(#[from] ConnectionError),
    /// What is asked for cannot be; with what to do about it.
    #[error("{message}")]
    Rejected {
        /// What is wrong.
        message: String,
        /// What to do about it.
        help: String,
    },
    /// Pieces of history that are needed cannot be read.
    #[error("history is damaged: {0}")]
    Corrupt(String),
}

impl AccountingError {
    /// A refusal.
    pub fn rejected(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Rejected { message: message.into(), help: help.into() }
    }

    /// What to do about it, where that is known.
    pub fn help(&self) -> Option<&str> {
        match self {
            Self::Rejected { help, .. } => Some(help),
            Self::Corrupt(_) => Some("`fen verify` tells what is wrong"),
            Self::Books(_) => None,
        }
    }
}
