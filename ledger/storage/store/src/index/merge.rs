//! Merges eight adjacent runs of equal length into one. The grouping depends only on segment numbers. Runs
//! awaiting a merge share a filter in the meantime.

use super::filter::RunBloomFilter;
use super::run::{JournalIndexRun, RunEntry, RunMetadata, RunWriter};
use crate::segment::JournalError;
use fen_book::CHUNK_RECORDS;
use std::hint::select_unpredictable;
use std::sync::Arc;

/// The number of runs merged into one.
pub(crate) const MERGE_FAN_IN: u32 = 8;

/// Returns the first group of eight runs that is ready to merge, with all segments before `settled`.
pub(crate) fn next_merge_group(
    runs: &[Arc<JournalIndexRun>],
    settled: u32,
) -> Option<&[Arc<JournalIndexRun>]> {
    merge_groups(&runs[..runs.partition_point(|run| *run.segment_range().end() < settled)]).next()
}

/// Builds a shared filter for the first group of eight single-segment runs that lacks one, so that an absent
/// id costs one probe instead of eight. The filter exists only in memory and is dropped with the runs.
/// Returns whether there was such a group. Runs of time-ordered ids get no filter, since it would never be
/// probed.
pub(crate) fn build_shared_filter(runs: &[Arc<JournalIndexRun>]) -> Result<bool, JournalError> {
    let needs_filter = |group: &&[Arc<JournalIndexRun>]| {
        group.iter().any(|run| run.segment_count() == 1 && run.shared_filter().is_none())
            && group.first().zip(group.last()).is_some_and(|(first, last)| first.has_overlapping_ids(last))
    };
    let Some(group) = merge_groups(runs).find(needs_filter) else { return Ok(false) };
    let mut filter = RunBloomFilter::sized_for_keys(group.iter().map(|run| run.entry_count()).sum());
    for run in group {
        for number in 0..run.block_count() {
            let block = run.read_block(number)?;
            (0..block.count()).for_each(|row| filter.insert(block.entry(row).0));
        }
    }
    let filter = Arc::new(filter);
    for run in group {
        run.set_shared_filter(&filter);
    }
    Ok(true)
}

/// Iterates over the mergeable groups in segment order: eight adjacent runs of equal length that start at a
/// multiple of their combined length.
fn merge_groups(runs: &[Arc<JournalIndexRun>]) -> impl Iterator<Item = &[Arc<JournalIndexRun>]> {
    runs.windows(crate::segment::u32_to_usize(MERGE_FAN_IN)).filter(|window| {
        let length = window[0].segment_count();
        let first = *window[0].segment_range().start();
        let are_adjacent = window.windows(2).all(|pair| {
            u64::from(*pair[0].segment_range().end()) + 1 == u64::from(*pair[1].segment_range().start())
        });
        let merged_length = u64::from(length) * u64::from(MERGE_FAN_IN);
        are_adjacent
            && window.iter().all(|run| run.segment_count() == length)
            && u64::from(first) % merged_length == 0
    })
}

/// A sequential, block-by-block reader of one run.
struct RunReader<'a> {
    run: &'a JournalIndexRun,
    /// The entries of the current block, with record numbers relative to the start of the merged run.
    entries: Vec<RunEntry>,
    next_entry_index: usize,
    next_block: u32,
    /// The offset of this run's first record within the merged run.
    first_record_offset: u64,
    /// The offset of the next run's first record.
    end_record_offset: u64,
}

impl<'a> RunReader<'a> {
    fn open(run: &'a JournalIndexRun, first: u32) -> Result<Self, JournalError> {
        let records = |segments: u32| u64::from(segments) * CHUNK_RECORDS as u64;
        let first_record_offset = records(run.segment_range().start() - first);
        let end_record_offset = first_record_offset + records(run.segment_count());
        let mut reader = Self {
            run,
            entries: Vec::new(),
            next_entry_index: 0,
            next_block: 0,
            first_record_offset,
            end_record_offset,
        };
        reader.read_block()?;
        Ok(reader)
    }

    /// Returns the smallest remaining entry, or `None` at the end.
    fn peek_entry(&self) -> Option<RunEntry> {
        self.entries.get(self.next_entry_index).copied()
    }

    #[inline]
    fn advance(&mut self) -> Result<(), JournalError> {
        self.next_entry_index += 1;
        if self.next_entry_index < self.entries.len() { Ok(()) } else { self.read_block() }
    }

    /// Reads the next non-empty block. After the last block, `entries` is empty.
    fn read_block(&mut self) -> Result<(), JournalError> {
        let previous = self.entries.last().copied();
        self.entries.clear();
        self.next_entry_index = 0;
        while self.entries.is_empty() && self.next_block < self.run.block_count() {
            self.run
                .read_block(self.next_block)?
                .append_entries_to(self.first_record_offset, &mut self.entries);
            self.next_block += 1;
        }
        let is_out_of_order = self.entries.first().is_some_and(|first| Some(*first) < previous);
        let exceeds_run = self.entries.iter().any(|(_, number)| *number >= self.end_record_offset);
        if is_out_of_order || exceeds_run || !self.entries.is_sorted() {
            return Err(self.run.out_of_order_error(self.next_block - 1));
        }
        Ok(())
    }
}

/// Returns the index of the smallest of the readers' next entries. Fingerprints are uniform, so a branch on them
/// would be mispredicted.
#[inline]
fn index_of_smallest(heads: &[RunEntry]) -> usize {
    let (mut lowest, mut lowest_index) = (u64::MAX, 0);
    // Record numbers ascend from run to run, so the first of equal fingerprints is the smallest entry.
    for (index, (fingerprint, _)) in heads.iter().enumerate() {
        lowest_index = select_unpredictable(*fingerprint < lowest, index, lowest_index);
        lowest = lowest.min(*fingerprint);
    }
    lowest_index
}

/// Merges adjacent runs, given in order, and passes the bytes of the result to `write`.
pub(crate) fn merge(
    runs: &[Arc<JournalIndexRun>],
    write: impl FnMut(&[u8]) -> Result<(), JournalError>,
) -> Result<(), JournalError> {
    let Some(outline) = RunMetadata::for_merged_runs(runs) else { return Ok(()) };
    let first = *outline.segments.start();
    let mut writer = RunWriter::new(outline, write);
    let mut readers =
        runs.iter().map(|run| RunReader::open(run, first)).collect::<Result<Vec<_>, JournalError>>()?;
    readers.retain(|reader| reader.peek_entry().is_some());
    let mut heads: Vec<RunEntry> = readers.iter().filter_map(RunReader::peek_entry).collect();
    while !heads.is_empty() {
        let index = index_of_smallest(&heads);
        writer.add_entry(heads[index])?;
        readers[index].advance()?;
        if let Some(head) = readers[index].peek_entry() {
            heads[index] = head;
        } else {
            readers.remove(index);
            heads.remove(index);
        }
    }
    writer.finish()
}
