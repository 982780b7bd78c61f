//! Merging: eight neighbouring runs of one length become one. Which eight depends on the numbers only. Those that have
//! to wait for it share a filter meanwhile.

use super::filter::Filter;
use super::run::{Entry, RunMetadata, Run, RunWriter};
use crate::segment::JournalError;
use fen_book::CHUNK_RECORDS;
use std::sync::Arc;

/// How many runs become one.
pub(crate) const FAN_IN: u32 = 8;

/// The first eight neighbours that are due: all before segment `settled`.
pub(crate) fn next_merge_group(runs: &[Arc<Run>], settled: u32) -> Option<&[Arc<Run>]> {
    merge_groups(&runs[..runs.partition_point(|run| *run.segments().end() < settled)]).next()
}

/// Gives the first eight segments' runs that have none a filter for all eight: an id that none of them holds then costs one
/// probe instead of eight. It is in memory only, and goes with the runs. Answers whether there were any. Where ids rise with time
/// nobody would ask it, and there is none.
pub(crate) fn share_filter(runs: &[Arc<Run>]) -> Result<bool, JournalError> {
    let needs_filter = |group: &&[Arc<Run>]| {
        group.iter().any(|run| run.length() == 1 && run.shared_filter().is_none())
            && group.first().zip(group.last()).is_some_and(|(first, last)| first.overlaps(last))
    };
    let Some(group) = merge_groups(runs).find(needs_filter) else { return Ok(false) };
    let mut filter = Filter::for_keys(group.iter().map(|run| run.entries()).sum());
    for run in group {
        for number in 0..run.block_count() {
            let block = run.block(number)?;
            (0..block.count()).for_each(|row| filter.insert(block.entry(row).0));
        }
    }
    let filter = Arc::new(filter);
    for run in group {
        run.set_shared_filter(&filter);
    }
    Ok(true)
}

/// Eight neighbours each, in order of their segments, that become one: of one length, beginning at a multiple of the length
/// they will have.
fn merge_groups(runs: &[Arc<Run>]) -> impl Iterator<Item = &[Arc<Run>]> {
    runs.windows(crate::segment::wide(FAN_IN)).filter(|window| {
        let length = window[0].length();
        let first = *window[0].segments().start();
        let are_adjacent = window
            .windows(2)
            .all(|pair| u64::from(*pair[0].segments().end()) + 1 == u64::from(*pair[1].segments().start()));
        let merged_length = u64::from(length) * u64::from(FAN_IN);
        are_adjacent && window.iter().all(|run| run.length() == length) && u64::from(first) % merged_length == 0
    })
}

/// One run as it is read through, block by block.
struct Reader<'a> {
    run: &'a Run,
    /// The entries of the block at hand; record numbers are counted from the merged run's first.
    entries: Vec<Entry>,
    row: usize,
    next_block: u32,
    /// What the run's own record numbers are counted from, as seen from there.
    base: u64,
}

impl<'a> Reader<'a> {
    fn open(run: &'a Run, first: u32) -> Result<Self, JournalError> {
        let segments = u64::from(run.segments().start() - first);
        let base = segments * u64::from(crate::segment::narrow(CHUNK_RECORDS));
        let mut reader = Self { run, entries: Vec::new(), row: 0, next_block: 0, base };
        reader.read_block()?;
        Ok(reader)
    }

    /// The lowest entry left, or `None` at the end.
    fn head(&self) -> Option<Entry> {
        self.entries.get(self.row).copied()
    }

    fn advance(&mut self) -> Result<(), JournalError> {
        self.row += 1;
        if self.row < self.entries.len() { Ok(()) } else { self.read_block() }
    }

    /// Reads the next block that has entries; there are none at hand behind the last.
    fn read_block(&mut self) -> Result<(), JournalError> {
        let previous = self.entries.last().copied();
        self.entries.clear();
        self.row = 0;
        while self.entries.is_empty() && self.next_block < self.run.block_count() {
            self.run.block(self.next_block)?.read_all(self.base, &mut self.entries);
            self.next_block += 1;
        }
        let is_out_of_order = self.entries.first().is_some_and(|first| Some(*first) < previous);
        if is_out_of_order || !self.entries.is_sorted() {
            return Err(self.run.out_of_order_error(self.next_block - 1));
        }
        Ok(())
    }
}

/// Which reader has the lowest entry, and the lowest that another one has.
fn lowest(readers: &[Reader<'_>]) -> Option<(usize, Option<Entry>)> {
    let (mut first, mut second): (Option<(usize, Entry)>, Option<Entry>) = (None, None);
    for (index, reader) in readers.iter().enumerate() {
        let Some(head) = reader.head() else { continue };
        match first {
            Some((_, lowest)) if lowest <= head => {
                second = Some(second.map_or(head, |second| second.min(head)));
            }
            _ => {
                second = first.map(|(_, lowest)| lowest);
                first = Some((index, head));
            }
        }
    }
    first.map(|(index, _)| (index, second))
}

/// Reads the runs, which are neighbours in order, and hands the bytes of the merged one to `write`.
pub(crate) fn merge(
    runs: &[Arc<Run>],
    write: impl FnMut(&[u8]) -> Result<(), JournalError>,
) -> Result<(), JournalError> {
    let Some(outline) = RunMetadata::of(runs) else { return Ok(()) };
    let first = *outline.segments.start();
    let mut writer = RunWriter::new(outline, write);
    let mut readers =
        runs.iter().map(|run| Reader::open(run, first)).collect::<Result<Vec<_>, JournalError>>()?;
    // One reader gives all up to what another one has: whole runs where ids rise with time.
    while let Some((index, limit)) = lowest(&readers) {
        let reader = &mut readers[index];
        while let Some(head) = reader.head().filter(|head| limit.is_none_or(|limit| *head <= limit)) {
            writer.add(head)?;
            reader.advance()?;
        }
    }
    writer.finish()
}
