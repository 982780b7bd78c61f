//! The id index: which record bears a transfer id, and which record ended a pending transfer.
//!
//! A *run* is an immutable file of entries (40-bit fingerprint of a key, record number), sorted, for a contiguous
//! range of segments. Every sealed segment gets a run of its own; eight neighbours of one size are merged into one,
//! so a journal of `n` segments has about `7 log8 n` runs. The index narrows down, the record decides: candidates
//! are compared with the record itself, so answers are exact whatever the fingerprints do.
//!
//! Two things keep look-ups from the disk: the smallest and largest id of each run (ids that rise with time cost a
//! comparison), and a filter of one cache line a probe, loaded when first needed. Eight runs that wait to be merged have one
//! more in common, if their ids overlap. Filters are all the memory that an index takes: 12 bits a key, and twice that for those eight.
//!
//! **Invariants.** A run says what the segments say, and can be made again from them at any time; its name says
//! which ones. A run inside the range of a longer one is a left-over of a merge. Keys are hashed alike for ever.
//!
//! Deliberately absent: deletion (the journal only grows), and a manifest (names suffice).

mod filter;
mod key;
mod merge;
mod run;
#[cfg(test)]
mod tests;

pub(crate) use key::{Key, KeyKind};
pub(crate) use merge::{next_merge_group, merge, share_filter};
pub(crate) use run::{Run, SegmentEntries, parse_run_name, run_name};

use crate::segment::JournalError;
use fen_book::{RecordNumber, TransferId};
use filter::Filter;
use std::sync::Arc;

/// Asks every run, newest first, for the records that may hold one of the ids in that role. `found` is called with
/// the id's place in `ids` and a candidate; an id may get several, and most often gets the right one or none.
pub(crate) fn candidates(
    runs: &[Arc<Run>],
    kind: KeyKind,
    ids: &[TransferId],
    below: RecordNumber,
    mut on_candidate: impl FnMut(usize, RecordNumber),
) -> Result<(), JournalError> {
    let Some((lowest, highest)) = key::range(ids) else { return Ok(()) };
    let mut keys: Vec<Key> = Vec::new();
    let mut indices = Vec::new();
    // The shared filter that was asked last, and the places that it lets through.
    let (mut shared, mut passed): (Option<&Arc<Filter>>, Vec<usize>) = (None, Vec::new());
    let is_relevant = |run: &&Arc<Run>| run.first() < below && run.intersects(kind, lowest, highest);
    for run in runs.iter().rev().filter(is_relevant) {
        if keys.is_empty() {
            keys.extend(ids.iter().map(|id| Key::new(kind, *id)));
            passed.extend(0..keys.len());
        }
        let filter = run.shared_filter();
        if filter.map(Arc::as_ptr) != shared.map(Arc::as_ptr) {
            passed.clear();
            passed.extend(0..keys.len());
            if let Some(filter) = filter {
                filter.retain_candidates(&keys, &mut passed);
            }
            shared = filter;
        }
        indices.clear();
        indices.extend(passed.iter().copied().filter(|index| run.may_contain(keys[*index])));
        if indices.is_empty() {
            continue;
        }
        run.filter()?.retain_candidates(&keys, &mut indices);
        for index in &indices {
            run.candidates(keys[*index], |number| {
                if number < below {
                    on_candidate(*index, number);
                }
            })?;
        }
    }
    Ok(())
}
