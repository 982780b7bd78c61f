//! Old segments move to the folder `archive` (a mount or a link elsewhere) and are read there as before.
//!
//! The bytes are held against their name, copied under another name, synced, renamed, and only then removed here; the
//! order makes every moment safe to be interrupted at. Index and roots stay: a look-up by id still knows where to read.
//!
//! **Invariants.** Nothing is rewritten: the file in the archive has the bytes and the name that it had here. A damaged
//! segment is not moved: here it can still be compared and repaired.

use super::{Journal, JournalError, locked};
use fen_book::Timestamp;

/// What became of a segment that should move.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ArchiveOutcome {
    /// It was moved.
    Moved,
    /// It was there.
    AlreadyArchived,
    /// It has records that are not old enough.
    TooNew,
}

impl Journal {
    /// Moves a segment to the archive, if all of its records bear stamps below `before`.
    pub fn archive_segment(&self, number: u32, before: Timestamp) -> Result<ArchiveOutcome, JournalError> {
        let _guard = locked(&self.sealing);
        let view = self.view();
        let meta = self.segment_meta(&view, number)?;
        if meta.zone.timestamps.max >= before {
            return Ok(ArchiveOutcome::TooNew);
        }
        let (is_local, is_archived) = self.files.locations_of(number, &meta.hash)?;
        if !is_local && is_archived {
            return Ok(ArchiveOutcome::AlreadyArchived);
        }
        // Where a crash left it in both places, the copy is written again: it may have rotted since.
        let bytes = self.segment_in(&view, number)?.read_all(&meta.hash)?;
        self.files.move_to_archive(number, &meta.hash, &bytes)?;
        self.open.evict(number);
        Ok(ArchiveOutcome::Moved)
    }
}
