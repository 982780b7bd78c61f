//! Determines a payment file's remaining work from its state.

use fen_book::payment_files::{BatchAcceptanceMode, BatchEntry, BatchState};
use fen_payments::file_store::{FileStore, FileStoreError};

/// Returns whether the file has work to execute once its date arrives.
pub fn is_runnable(entry: &BatchEntry) -> bool {
    match entry.state {
        BatchState::GoesOn | BatchState::Waits | BatchState::Posts | BatchState::Voids => true,
        BatchState::AwaitsRelease | BatchState::Done | BatchState::Cancelled => false,
    }
}

/// Returns whether the item outcomes must be fetched from the ledger. That is the case if another process
/// executed the file, or if it was cancelled and the executing process may have exited before storing every
/// outcome. A cancelled file that only reserved funds has executed nothing.
///
/// # Errors
/// Returns an error if the file is not stored locally.
pub(super) fn needs_outcome_fetch(store: &FileStore, entry: &BatchEntry) -> Result<bool, FileStoreError> {
    match entry.state {
        BatchState::Cancelled => Ok(entry.file.acceptance != BatchAcceptanceMode::Held),
        BatchState::Done => Ok(!store.open_entry(entry)?.has_outcomes(entry)?),
        BatchState::AwaitsRelease
        | BatchState::GoesOn
        | BatchState::Waits
        | BatchState::Posts
        | BatchState::Voids => Ok(false),
    }
}
