//! What a folder has of earlier files, for a later one that is held against them: the index of their payments, and what became of each.

use crate::file_store::{FileStoreError, FileStore, StoredFile, io_error_at, has_outcomes};
use crate::item_outcomes::Spool;
use crate::outcome::{ItemStatus, Outcome};
use crate::payment_index::{IndexRuns, build, runs};
use crate::reason::{FileError, Reason};
use fen_book::batches::{BatchEntry, BatchState};
use std::io::Read;

impl FileStore {
    /// What became of the items of a file that lies here; `None` where it was done from elsewhere.
    pub(crate) fn outcomes(&self, entry: &BatchEntry) -> Result<Option<Spool>, FileStoreError> {
        let directory = self.directory_of(entry.file.key, &entry.file.content);
        let is_known = entry.state != BatchState::Done || has_outcomes(&directory, entry)?;
        if is_known { self.find(entry)?.spool().map(Some) } else { Ok(None) }
    }

    /// The index of a file's payments, which is made where it is missing.
    pub(crate) fn index(&self, entry: &BatchEntry) -> Result<IndexRuns<impl Read + use<>>, FileStoreError> {
        let directory = self.directory_of(entry.file.key, &entry.file.content);
        if let Some(runs) = runs(&directory) {
            return Ok(runs);
        }
        self.find(entry)?.build_index()?;
        let unreadable_index =
            || FileError::format(directory.display().to_string(), "the index of its payments cannot be read");
        Ok(runs(&directory).ok_or_else(unreadable_index)?)
    }
}

impl StoredFile {
    fn build_index(&self) -> Result<(), FileStoreError> {
        Ok(build(&self.directory, self.source()?)?)
    }

    /// How many items were refused as an earlier file had paid them.
    ///
    /// # Errors
    /// Where the outcomes can't be read.
    pub fn count_duplicates(&self, items: u64) -> Result<u64, FileStoreError> {
        let (mut spool, path) = (self.spool()?, self.directory.join("outcomes"));
        let mut count = 0;
        for position in 0..items {
            let outcome = spool.get(position).map_err(io_error_at(&path))?;
            count += u64::from(outcome.status == ItemStatus::Rejected(Reason::Duplicate));
        }
        Ok(count)
    }

    /// Refuses items by their places, before any is asked for: an earlier file has paid them. Those that have their outcome keep it.
    ///
    /// # Errors
    /// Where the outcomes can't be written.
    pub fn reject_duplicates(&self, positions: &[u64]) -> Result<(), FileStoreError> {
        let (mut spool, path) = (self.spool()?, self.directory.join("outcomes"));
        let outcome = Outcome::rejected(Reason::Duplicate);
        let mut updates = Vec::new();
        for position in positions {
            if !spool.get(*position).map_err(io_error_at(&path))?.is_final() {
                updates.push((*position, outcome));
            }
        }
        spool.put(&updates).and_then(|()| spool.sync()).map_err(io_error_at(&path))
    }
}
