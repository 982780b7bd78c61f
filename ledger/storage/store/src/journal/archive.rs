//! Moves old segments to the subdirectory `archive`, which may be a mount or a link. They are read from there
//! as before.
//!
//! The bytes are verified against the hash in the name, copied under a temporary name, synced and renamed.
//! Only then is the original removed, so the move is safe to interrupt at any point. The index and roots stay
//! in place, so lookups by id still find the segment. The file `last-archived` stays too: it distinguishes a
//! segment in an unavailable archive from one that was lost locally.
//!
//! **Invariants.** Nothing is rewritten: the archived file has the same bytes and name. A corrupt segment is
//! not moved, because it can still be compared and repaired in place.

use super::{Journal, JournalError, lock_ignoring_poison};
use fen_book::Timestamp;
use std::io::ErrorKind;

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
            self.files.record_archived(number)?;
            return Ok(ArchiveOutcome::AlreadyArchived);
        }
        // If a crash left the segment in both locations, rewrite the copy, because it may have become corrupt
        // since.
        let bytes = self.segment_in_snapshot(&view, number)?.read_verified_bytes(&meta.hash)?;
        self.files.move_to_archive(number, &meta.hash, &bytes)?;
        self.open_segments.evict(number);
        // This follows the move, which frees space on a full disk.
        self.files.record_archived(number)?;
        Ok(ArchiveOutcome::Moved)
    }

    /// Returns whether a segment's read error means that the archive is unavailable, rather than that the segment is
    /// lost or corrupt. A segment that is absent from an archive that lists other segments is lost.
    pub fn is_archive_unavailable(&self, number: u32, error: &JournalError) -> bool {
        let is_unreachable = if let JournalError::Disk { source, .. } = error {
            !matches!(source.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
        } else {
            matches!(error, JournalError::Missing { .. })
        };
        let is_archived = self.files.last_archived().is_ok_and(|last| last >= Some(number))
            && self.files.hash_in_file_name(number).is_none();
        let is_lost = |listed: Vec<u32>| !listed.is_empty() && !listed.contains(&number);
        is_unreachable && is_archived && !self.files.list_archived_segments().is_ok_and(is_lost)
    }
}
