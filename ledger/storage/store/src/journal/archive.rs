//! Moves old segments to the subdirectory `archive`, which may be a mount or a link. They are read from there
//! as before.
//!
//! The bytes are verified against the hash in the name, copied under a temporary name, synced and renamed.
//! Only then is the original removed, so the move is safe to interrupt at any point. The index and roots stay
//! in place, so lookups by id still find the segment.
//!
//! **Invariants.** Nothing is rewritten: the archived file has the same bytes and name. A corrupt segment is
//! not moved, because it can still be compared and repaired in place.

use super::{Journal, JournalError, lock_ignoring_poison};
use fen_book::Timestamp;

/// The result of archiving a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ArchiveOutcome {
    /// The segment was moved.
    Moved,
    /// The segment was already in the archive.
    AlreadyArchived,
    /// The segment has records that are too recent.
    TooNew,
}

impl Journal {
    /// Moves a segment to the archive if all its records have timestamps before `before`.
    pub fn archive_segment(&self, number: u32, before: Timestamp) -> Result<ArchiveOutcome, JournalError> {
        let _guard = lock_ignoring_poison(&self.seal_lock);
        let view = self.sealed_snapshot();
        let meta = self.segment_meta(&view, number)?;
        if meta.zone_map.timestamps.max >= before {
            return Ok(ArchiveOutcome::TooNew);
        }
        let (is_local, is_archived) = self.files.segment_file_presence(number, &meta.hash)?;
        if !is_local && is_archived {
            return Ok(ArchiveOutcome::AlreadyArchived);
        }
        // If a crash left the segment in both locations, rewrite the copy, because it may have become corrupt
        // since.
        let bytes = self.segment_in_snapshot(&view, number)?.read_verified_bytes(&meta.hash)?;
        self.files.move_to_archive(number, &meta.hash, &bytes)?;
        self.open_segments.evict(number);
        Ok(ArchiveOutcome::Moved)
    }
}
