//! The errors that abort a run.

use crate::ledger::LedgerError;
use crate::outcome::ItemStatus;
use crate::reason::FileError;
use crate::rules::RulesError;
use std::{fmt, io};

/// An error that aborted a run.
#[derive(Debug)]
pub enum RunError {
    /// The file differs from the one that was validated.
    InvalidFile(FileError),
    /// The rules of the file are invalid.
    Rules(RulesError),
    /// A ledger request failed. The run can be restarted.
    Ledger(LedgerError),
    /// The outcomes could not be stored. The run can be restarted.
    OutcomeStorage(io::Error),
    /// The ledger rejected the void of an item's reservation, so the funds are still reserved. The run can be
    /// restarted.
    VoidRejected {
        /// The item's position in the file, counted from zero.
        position: u64,
        /// The status of the void.
        status: ItemStatus,
    },
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InvalidFile(error) => error.fmt(f),
            Self::Rules(error) => error.fmt(f),
            Self::Ledger(error) => error.fmt(f),
            Self::OutcomeStorage(error) => write!(f, "cannot store the outcomes: {error}"),
            Self::VoidRejected { position, status } => {
                write!(f, "cannot release the funds reserved for item {}: {}", position + 1, status.name())
            }
        }
    }
}

impl std::error::Error for RunError {}

impl From<FileError> for RunError {
    fn from(error: FileError) -> Self {
        Self::InvalidFile(error)
    }
}

impl From<LedgerError> for RunError {
    fn from(error: LedgerError) -> Self {
        Self::Ledger(error)
    }
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> Self {
        Self::OutcomeStorage(error)
    }
}
