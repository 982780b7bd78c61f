//! Resumes reading segments that were missing or unreadable, as after an outage of the archive.
//!
//! **Invariants.** Only an entry that holds an error is replaced. Reloading takes neither the seal lock nor the merge
//! lock, because its callers may hold them.

use super::{Journal, JournalError, SegmentMeta};
use crate::segment::u32_to_usize;
use std::mem::discriminant;
use std::sync::Arc;

/// Returns whether an error can end without a repair, for example when a disk is mounted again.
pub(super) fn may_be_transient(error: &JournalError) -> bool {
    matches!(error, JournalError::Missing { .. } | JournalError::Disk { .. })
}

impl Journal {
    /// Opens a segment's file again and scrubs it. If that succeeds, the other segments are closed too, because file
    /// handles from before an outage may be stale, and missing index runs are built.
    pub fn reopen_segment(&self, number: u32) -> Result<(), JournalError> {
        self.open_segments.evict(number);
        self.scrub_segment(number)?;
        self.open_segments.clear();
        if self.sealed_snapshot().missing_index_error.is_some() {
            self.index_missing_segments()?;
        }
        Ok(())
    }

    /// Loads the metadata of a segment whose entry holds `error`. If the segment has returned, the other failed
    /// entries are reloaded too.
    pub(super) fn reload_segment_meta(
        &self,
        number: u32,
        error: &JournalError,
    ) -> Result<Arc<SegmentMeta>, JournalError> {
        let view = self.sealed_snapshot();
        if let Some(Ok(meta)) = view.segments.get(u32_to_usize(number)) {
            return Ok(Arc::clone(meta));
        }
        // The original error names the segment, which a listing error would not.
        let listing = self.files.list_segments().map_err(|_| error.clone())?;
        let result = listing.segment_meta(&self.files, number);
        if result.as_ref().is_err_and(|latest| discriminant(latest) == discriminant(error)) {
            return result;
        }
        let mut reloaded = vec![(number, result.clone())];
        if result.is_ok() {
            for (other, entry) in (0u32..).zip(&view.segments) {
                if other != number && entry.as_ref().is_err_and(may_be_transient) {
                    reloaded.push((other, listing.segment_meta(&self.files, other)));
                }
            }
        }
        self.publish_snapshot(|sealed| {
            for (number, meta) in reloaded {
                if let Some(entry) = sealed.segments.get_mut(u32_to_usize(number))
                    && entry.is_err()
                {
                    *entry = meta;
                }
            }
        });
        result
    }
}
