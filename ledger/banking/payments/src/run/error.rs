//! The errors that abort a run.

use crate::ledger::LedgerError;
use crate::outcome::ItemStatus;
use crate::reason::FileError;
use crate::rules::RulesError;
use std::io;

/// An error that aborted a run.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The file differs from the one that was validated.
    #[error(transparent)]
    InvalidFile(#[from] FileError),
    /// The rules of the file are invalid.
    #[error(transparent)]
    Rules(#[from] RulesError),
    /// A ledger request failed. The run can be restarted.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The outcomes could not be stored. The run can be restarted.
    #[error("cannot store the outcomes: {0}")]
    OutcomeStorage(#[from] io::Error),
    /// The ledger rejected the void of an item's reservation, so the funds are still reserved. The run can be
    /// restarted.
    #[error("cannot release the funds reserved for item {}: {}", .position + 1, .status.name())]
    VoidRejected {
        /// The item's position in the file, counted from zero.
        position: u64,
        /// The status of the void.
        status: ItemStatus,
    },
}
