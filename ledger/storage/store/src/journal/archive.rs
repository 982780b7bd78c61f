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

use super::{Journal, JournalError};
use crate::index::{KeyKind, candidate_ranges, for_each_candidate, may_contain_any};
use crate::segment::{first_record, parse_file_name};
use fen_book::{RecordNumber, Timestamp, TransferId};
use std::io::ErrorKind;
use std::sync::atomic::Ordering;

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
        let _guard = self.archive_lock.lock();
        let view = self.sealed_snapshot();
        let meta = self.segment_meta(&view, number)?;
        if meta.zone_map.timestamps.max >= before {
            return Ok(ArchiveOutcome::TooNew);
        }
        let (is_local, is_archived) = self.files.segment_file_presence(number, &meta.hash)?;
        if !is_local && is_archived {
            self.count_as_archived(number);
            self.files.record_archived(number)?;
            return Ok(ArchiveOutcome::AlreadyArchived);
        }
        // If a crash left the segment in both locations, rewrite the copy, because it may have become corrupt
        // since.
        let bytes = self.segment_in_snapshot(&view, number)?.read_verified_bytes(&meta.hash)?;
        self.files.move_to_archive(number, &meta.hash, &bytes)?;
        self.count_as_archived(number);
        self.open_segments.evict(number);
        // This follows the move, which frees space on a full disk.
        self.files.record_archived(number)?;
        Ok(ArchiveOutcome::Moved)
    }

    /// Notes that a segment is in the archive, and therefore all earlier ones too.
    pub(super) fn count_as_archived(&self, number: u32) {
        self.archived_segment_count.fetch_max(number.saturating_add(1), Ordering::Relaxed);
    }

    fn first_unarchived_record(&self) -> RecordNumber {
        first_record(self.archived_segment_count.load(Ordering::Relaxed))
    }

    /// Returns whether any segment has been moved to the archive.
    pub fn has_archived_segments(&self) -> bool {
        self.archived_segment_count.load(Ordering::Relaxed) > 0
    }

    /// Returns `false` if no archived record has one of these ids. Reads only memory.
    pub fn may_have_archived_ids(&self, ids: &[TransferId]) -> bool {
        may_contain_any(&self.sealed_snapshot().index_runs, ids, self.first_unarchived_record())
    }

    /// Returns the ids whose lookup would read the archive, in ascending order. Reads only the index. The result is
    /// incomplete if the index is unreadable.
    pub fn filter_archived_ids(&self, ids: &[TransferId]) -> Vec<TransferId> {
        let (view, below) = (self.sealed_snapshot(), self.first_unarchived_record());
        let mut archived = Vec::new();
        // A lookup reports or repairs an unreadable index.
        let _best_effort = for_each_candidate(&view.index_runs, KeyKind::Id, ids, below, |index, _number| {
            archived.push(ids[index]);
        });
        for (range, index) in candidate_ranges(&view.index_runs, ids, below) {
            let filter = self.range_filters.lock().get(range);
            if filter.is_none_or(|filter| filter.may_contain(ids[index])) {
                archived.push(ids[index]);
            }
        }
        archived.sort_unstable();
        archived.dedup();
        archived
    }

    /// Looks up these ids in the archived segments, and returns an error only if the archive is unavailable. A lost or
    /// corrupt segment is not reported, because it can be repaired.
    pub fn check_archive_available(&self, ids: &[TransferId]) -> Result<(), JournalError> {
        let Err(error) = self.find_transfers_before(self.first_unarchived_record(), ids) else {
            return Ok(());
        };
        let Some(number) = inaccessible_segment(&error) else { return Ok(()) };
        // A file handle from before the outage may stay stale after it.
        self.open_segments.evict(number);
        if self.is_archive_unavailable(number, &error) { Err(error) } else { Ok(()) }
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

/// Returns the segment that an error reports as missing, or whose file could not be accessed.
fn inaccessible_segment(error: &JournalError) -> Option<u32> {
    if let JournalError::Missing { segment_number, .. } = error {
        return Some(*segment_number);
    }
    let JournalError::Disk { file, .. } = error else { return None };
    parse_file_name(file.file_name()?.to_str()?).map(|(number, _hash)| number)
}
