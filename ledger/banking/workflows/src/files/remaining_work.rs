//! What is still to be done of a payment file, by where it stands.

use fen_book::batches::{Acceptance, BatchEntry, BatchState};
use fen_payments::file_store::{FileStoreError, FileStore};

/// Whether something of a file may be done, if its day has come.
pub fn is_runnable(entry: &BatchEntry) -> bool {
    match entry.state {
        BatchState::GoesOn | BatchState::Waits | BatchState::Posts | BatchState::Voids => true,
        BatchState::AwaitsRelease | BatchState::Done | BatchState::Cancelled => false,
    }
}

/// Whether what became of a file's items is to be asked of the books: it was done from elsewhere, or it was cancelled, and the process
/// that carried it out may have ended before it kept everything. Of what was only reserved, a cancelled file has done nothing.
///
/// # Errors
/// Where the file does not lie here.
pub(super) fn needs_outcome_fetch(store: &FileStore, entry: &BatchEntry) -> Result<bool, FileStoreError> {
    match entry.state {
        BatchState::Cancelled => Ok(entry.file.acceptance != Acceptance::Held),
        BatchState::Done => Ok(!store.find(entry)?.has_outcomes(entry)?),
        BatchState::AwaitsRelease
        | BatchState::GoesOn
        | BatchState::Waits
        | BatchState::Posts
        | BatchState::Voids => Ok(false),
    }
}
