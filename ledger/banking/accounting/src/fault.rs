//! Why the general ledger has no answer.

use fen_connection::BooksFault;
use thiserror::Error;

/// See the module.
#[derive(Clone, Debug, Error)]
pub enum AccountingFault {
    /// The books gave no answer.
    #[error(transparent)]
    Books(#[from] BooksFault),
    /// What is asked for cannot be; with what to do about it.
    #[error("{what}")]
    Refused {
        /// What is wrong.
        what: String,
        /// What to do about it.
        help: String,
    },
    /// Pieces of history that are needed cannot be read.
    #[error("history is damaged: {0}")]
    Damaged(String),
}

impl AccountingFault {
    /// A refusal.
    pub fn refused(what: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Refused { what: what.into(), help: help.into() }
    }

    /// What to do about it, where that is known.
    pub fn help(&self) -> Option<&str> {
        match self {
            Self::Refused { help, .. } => Some(help),
            Self::Damaged(_) => Some("`fen verify` tells what is wrong"),
            Self::Books(_) => None,
        }
    }
}
