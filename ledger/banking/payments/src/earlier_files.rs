//! Data about earlier files that a later file is checked against: the index of their payments and the outcome
//! of each.

use crate::file_store::{FileStore, FileStoreError, StoredFile, has_outcomes, io_error_at};
use crate::item_outcomes::OutcomeFile;
use crate::outcome::{ItemOutcome, ItemStatus};
use crate::payment_index::{IndexRunReader, build, open_index_runs};
use crate::reason::{FileError, Reason};
use fen_book::payment_files::{BatchEntry, BatchState};
use std::io::Read;

impl FileStore {
    /// Returns the outcomes of the items of a file stored here, or `None` if the file was processed from
    /// another location.
    pub(crate) fn open_local_outcomes(
        &self,
        entry: &BatchEntry,
    ) -> Result<Option<OutcomeFile>, FileStoreError> {
        let directory = self.directory_of(entry.file.key, &entry.file.content);
        let is_known = entry.state != BatchState::Done || has_outcomes(&directory, entry)?;
        if is_known { self.open_entry(entry)?.open_outcomes().map(Some) } else { Ok(None) }
    }

    /// Returns the index of a file's payments, and builds it if it is missing.
    pub(crate) fn open_or_build_index(
        &self,
        entry: &BatchEntry,
    ) -> Result<IndexRunReader<impl Read + use<>>, FileStoreError> {
        let directory = self.directory_of(entry.file.key, &entry.file.content);
        if let Some(runs) = open_index_runs(&directory) {
            return Ok(runs);
        }
        self.open_entry(entry)?.build_index()?;
        let unreadable_index = || {
            FileError::malformed(directory.display().to_string(), "the index of its payments cannot be read")
        };
        Ok(open_index_runs(&directory).ok_or_else(unreadable_index)?)
    }
}

impl StoredFile {
    fn build_index(&self) -> Result<(), FileStoreError> {
        Ok(build(&self.directory, self.open_items()?)?)
    }

    /// Returns the number of items that were rejected because an earlier file had already paid them.
    ///
    /// # Errors
    /// Returns an error if the outcomes cannot be read.
    pub fn count_duplicates(&self, items: u64) -> Result<u64, FileStoreError> {
        let (mut spool, path) = (self.open_outcomes()?, self.directory.join("outcomes"));
        let mut count = 0;
        for position in 0..items {
            let outcome = spool.get(position).map_err(io_error_at(&path))?;
            count += u64::from(outcome.status == ItemStatus::Rejected(Reason::Duplicate));
        }
        Ok(count)
    }

    /// Rejects the items at `positions` as already paid by an earlier file, before any item is submitted.
    /// Items that already have an outcome keep it.
    ///
    /// # Errors
    /// Returns an error if the outcomes cannot be written.
    pub fn reject_duplicates(&self, positions: &[u64]) -> Result<(), FileStoreError> {
        let (mut spool, path) = (self.open_outcomes()?, self.directory.join("outcomes"));
        let outcome = ItemOutcome::rejected(Reason::Duplicate);
        let mut updates = Vec::new();
        for position in positions {
            if !spool.get(*position).map_err(io_error_at(&path))?.is_final() {
                updates.push((*position, outcome));
            }
        }
        spool.write_outcomes(&updates).and_then(|()| spool.sync()).map_err(io_error_at(&path))
    }
}
