//! The id index. It maps a transfer id to its record, and a pending transfer's id to the record that resolved
//! it.
//!
//! A *run* is an immutable, sorted file of entries (40-bit key fingerprint, record number) for a contiguous
//! range of segments. Every sealed segment gets its own run, and eight adjacent runs of equal size are merged
//! into one, so a journal of `n` segments has about `7 log8 n` runs. The index only yields candidates. Each
//! is compared with the record itself, so results are exact despite fingerprint collisions. Blocks whose ids
//! ascend need no entries: a run lists them as ranges (`index/ranges.rs`).
//!
//! Two mechanisms avoid disk reads: the ranges of each run's ids, which rule out time-ordered ids with a few
//! comparisons, and a lazily loaded filter of 12 bits per key that costs one cache line per probe. Eight runs
//! awaiting a merge also share a common filter if their ids overlap. Only the newest runs keep their filters in
//! memory, up to [`BLOOM_FILTER_BYTES_MAX`]. In an older run, each id within its ranges costs one block read.
//!
//! **Invariants.** A run is derived from the segments in its name and can be rebuilt from them at any time. A
//! run within the range of a longer one is left over from a merge. The key hash never changes.
//!
//! Not implemented, by design: deletion (the journal is append-only) and a manifest (file names are
//! sufficient).

mod filter;
mod key;
mod merge;
mod ranges;
mod run;
mod segment_entries;
mod spans;
#[cfg(test)]
mod tests;

pub(crate) use key::{IndexKey, KeyKind};
pub(crate) use merge::{build_shared_filter, merge, next_merge_group};
pub(crate) use ranges::{IdRange, IdRangeFilter, IdRangeFilterCache};
pub(crate) use run::{JournalIndexRun, parse_run_name, run_name};
pub(crate) use segment_entries::SegmentEntries;

use crate::segment::JournalError;
use fen_book::{RecordNumber, TransferId};
use filter::RunBloomFilter;
use spans::IdSpans;
use std::sync::Arc;

/// The memory for the filters of one journal: enough for 350 million ids.
const BLOOM_FILTER_BYTES_MAX: u64 = 512 << 20;

/// Searches every run, newest first, for records that may contain one of the ids in the given role. The
/// callback receives the id's index in `ids` and a candidate record. An id may have several candidates, but
/// usually has the right one or none.
pub(crate) fn for_each_candidate(
    runs: &[Arc<JournalIndexRun>],
    kind: KeyKind,
    ids: &[TransferId],
    below: RecordNumber,
    on_candidate: impl FnMut(usize, RecordNumber),
) -> Result<(), JournalError> {
    candidates_with_filter_budget(BLOOM_FILTER_BYTES_MAX, runs, kind, ids, below, on_candidate)
}

/// Returns `false` if the runs' bounds show that no record before `below` has one of the ids. Reads only memory.
pub(crate) fn may_contain_any(
    runs: &[Arc<JournalIndexRun>],
    ids: &[TransferId],
    below: RecordNumber,
) -> bool {
    let spans = IdSpans::from_ids(ids);
    runs.iter().any(|run| run.first_record_number() < below && run.may_contain_ids(KeyKind::Id, &spans))
        || !candidate_ranges(runs, ids, below).is_empty()
}

/// Returns the ranges of ascending ids that may contain one of `ids`, each with that id's index, grouped by range.
pub(crate) fn candidate_ranges<'a>(
    runs: &'a [Arc<JournalIndexRun>],
    ids: &[TransferId],
    below: RecordNumber,
) -> Vec<(&'a IdRange, usize)> {
    let Some((lowest, highest)) = ids.iter().min().zip(ids.iter().max()) else { return Vec::new() };
    let mut candidates = Vec::new();
    for ranges in runs.iter().map(|run| run.id_ranges()) {
        if ranges.overlapping(*lowest, *highest).is_some() {
            let found = ids.iter().map(|id| ranges.overlapping(*id, *id)).enumerate();
            candidates.extend(found.filter_map(|(index, range)| Some((range?, index))));
        }
    }
    candidates.retain(|(range, _)| range.first_record_number() < below);
    candidates.sort_unstable_by_key(|(range, index)| (range.first_record_number(), *index));
    candidates
}

fn candidates_with_filter_budget(
    filter_bytes_max: u64,
    runs: &[Arc<JournalIndexRun>],
    kind: KeyKind,
    ids: &[TransferId],
    below: RecordNumber,
    mut on_candidate: impl FnMut(usize, RecordNumber),
) -> Result<(), JournalError> {
    let (spans, mut filter_bytes) = (IdSpans::from_ids(ids), 0);
    let mut keys: Vec<IndexKey> = Vec::new();
    let mut indices = Vec::new();
    // The shared filter that was probed last, and the indices that passed it.
    let (mut shared, mut passed): (Option<&Arc<RunBloomFilter>>, Vec<usize>) = (None, Vec::new());
    for run in runs.iter().rev() {
        filter_bytes += run.filter_bytes();
        let has_filter = filter_bytes <= filter_bytes_max;
        if !has_filter {
            run.release_filter();
        }
        if run.first_record_number() >= below || !run.may_contain_ids(kind, &spans) {
            continue;
        }
        if keys.is_empty() {
            keys.extend(ids.iter().map(|id| IndexKey::new(kind, *id)));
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
        if has_filter {
            run.load_filter()?.retain_candidates(&keys, &mut indices);
        }
        for index in &indices {
            run.for_each_candidate(keys[*index], |number| {
                if number < below {
                    on_candidate(*index, number);
                }
            })?;
        }
    }
    Ok(())
}
