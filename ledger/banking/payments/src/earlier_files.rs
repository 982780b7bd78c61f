//! What a folder has of earlier files, for a later one that is held against them: the index of their payments, and what became of each.

use crate::file_folder::{DeskFault, FileFolder, Filed, at, is_answered};
use crate::item_outcomes::Spool;
use crate::outcome::{ItemStatus, Outcome};
use crate::payment_index::{IndexRuns, make, runs};
use crate::reason::{FileFault, Reason};
use fen_book::batches::{BatchEntry, BatchState};
use std::io::Read;

impl FileFolder {
    /// What became of the items of a file that lies here; `None` where it was done from elsewhere.
    pub(crate) fn outcomes(&self, entry: &BatchEntry) -> Result<Option<Spool>, DeskFault> {
        let folder = self.folder_of(entry.file.key, &entry.file.content);
        let is_known = entry.state != BatchState::Done || is_answered(&folder, entry)?;
        if is_known { self.find(entry)?.spool().map(Some) } else { Ok(None) }
    }

    /// The index of a file's payments, which is made where it is missing.
    pub(crate) fn index(&self, entry: &BatchEntry) -> Result<IndexRuns<impl Read + use<>>, DeskFault> {
        let folder = self.folder_of(entry.file.key, &entry.file.content);
        if let Some(runs) = runs(&folder) {
            return Ok(runs);
        }
        self.find(entry)?.make_index()?;
        let lost =
            || FileFault::format(folder.display().to_string(), "the index of its payments cannot be read");
        Ok(runs(&folder).ok_or_else(lost)?)
    }
}

impl Filed {
    fn make_index(&self) -> Result<(), DeskFault> {
        Ok(make(&self.folder, self.source()?)?)
    }

    /// How many items were refused as an earlier file had paid them.
    ///
    /// # Errors
    /// Where the outcomes can't be read.
    pub fn left_out(&self, items: u64) -> Result<u64, DeskFault> {
        let (mut spool, path) = (self.spool()?, self.folder.join("outcomes"));
        let mut count = 0;
        for position in 0..items {
            let outcome = spool.get(position).map_err(at(&path))?;
            count += u64::from(outcome.status == ItemStatus::Refused(Reason::Duplicate));
        }
        Ok(count)
    }

    /// Refuses items by their places, before any is asked for: an earlier file has paid them. Those that have their outcome keep it.
    ///
    /// # Errors
    /// Where the outcomes can't be written.
    pub fn leave_out(&self, positions: &[u64]) -> Result<(), DeskFault> {
        let (mut spool, path) = (self.spool()?, self.folder.join("outcomes"));
        let outcome = Outcome::refused(Reason::Duplicate);
        let mut open = Vec::new();
        for position in positions {
            if !spool.get(*position).map_err(at(&path))?.is_final() {
                open.push((*position, outcome));
            }
        }
        spool.put(&open).and_then(|()| spool.sync()).map_err(at(&path))
    }
}
