//! Collects the keys of one segment's records and encodes them as its run.

use super::key::{FINGERPRINT_BITS, IndexKey, KeyKind};
use super::ranges::{BLOCKS_PER_ID_RANGE_MAX, IdRange, IdRanges};
use super::run::{JournalIndexRun, RunMetadata, RunWriter};
use super::spans::IdSpansByRole;
use crate::hash_sort::sort_hashes;
use crate::segment::{RECORDS_PER_BLOCK, usize_to_u32};
use fen_book::{CHUNK_RECORDS, Transfer, TransferId};
use std::sync::Arc;

/// The number of bits below the fingerprint in a collected entry.
const POSITION_BITS: u32 = u64::BITS - FINGERPRINT_BITS;

const _: () = assert!(CHUNK_RECORDS <= 1 << POSITION_BITS, "a position in a chunk fits below a fingerprint");

/// The content of one segment's run.
pub(crate) struct SegmentEntries {
    segment: u32,
    entries: Vec<u64>,
    id_bounds_by_role: IdSpansByRole,
    ascending_id_ranges: IdRanges,
    /// The range that the next block may extend. It is not in `ascending_id_ranges` yet.
    open_range: Option<IdRange>,
}

impl SegmentEntries {
    pub(crate) fn for_segment(segment: u32) -> Self {
        let (id_bounds_by_role, ascending_id_ranges) = Default::default();
        Self {
            segment,
            entries: Vec::with_capacity(CHUNK_RECORDS),
            id_bounds_by_role,
            ascending_id_ranges,
            open_range: None,
        }
    }

    /// Adds the keys of the record at a position.
    #[inline]
    pub(crate) fn add_record_keys(&mut self, position: u32, id: TransferId, pending_id: TransferId) {
        for (kind, id) in [(KeyKind::Id, id), (KeyKind::PendingId, pending_id)] {
            if !id.is_zero() {
                self.id_bounds_by_role.add(kind, id);
                self.entries
                    .push(IndexKey::new(kind, id).fingerprint() << POSITION_BITS | u64::from(position));
            }
        }
    }

    /// Adds the keys of the next block, which starts at position `first`. If `other_runs` is given, it must be all runs
    /// of the journal, and ascending ids are then listed as a range.
    pub(crate) fn add_block(
        &mut self,
        first: u32,
        records: &[Transfer],
        other_runs: Option<&[Arc<JournalIndexRun>]>,
    ) {
        let block = first / usize_to_u32(RECORDS_PER_BLOCK);
        let is_in_range = other_runs.is_some_and(|runs| self.try_add_range(block, records, runs));
        for (position, record) in (first..).zip(records) {
            let id = if is_in_range { TransferId::ZERO } else { record.id };
            self.add_record_keys(position, id, record.ended_pending_id());
        }
    }

    fn try_add_range(&mut self, block: u32, records: &[Transfer], runs: &[Arc<JournalIndexRun>]) -> bool {
        let Some((first, last)) = records.first().zip(records.last()).map(|(one, other)| (one.id, other.id))
        else {
            return false;
        };
        if first.is_zero() || !records.is_sorted_by(|one, next| one.id < next.id) {
            return false;
        }
        let is_free = |own: &IdRanges, first| {
            let others = runs.iter().map(|run| run.id_ranges());
            others.chain([own]).all(|ranges| ranges.overlapping(first, last).is_none())
        };
        let extends = |open: &&mut IdRange| {
            open.blocks().end == block
                && open.block_count < BLOCKS_PER_ID_RANGE_MAX
                && open.last < first
                && is_free(&self.ascending_id_ranges, open.last)
        };
        if let Some(open) = self.open_range.as_mut().filter(extends) {
            (open.last, open.block_count) = (last, open.block_count + 1);
        } else {
            self.close_range();
            if !is_free(&self.ascending_id_ranges, first) {
                return false;
            }
            let segment = self.segment;
            self.open_range = Some(IdRange { first, last, segment, first_block: block, block_count: 1 });
        }
        self.id_bounds_by_role.add_ids_between(first, last);
        true
    }

    fn close_range(&mut self) {
        if let Some(range) = self.open_range.take() {
            self.ascending_id_ranges.insert(range);
        }
    }

    /// Encodes the run.
    pub(crate) fn encode(mut self) -> Vec<u8> {
        self.close_range();
        sort_hashes(&mut self.entries);
        let metadata = RunMetadata {
            segments: self.segment..=self.segment,
            entry_count: self.entries.len() as u64,
            id_bounds_by_role: self.id_bounds_by_role,
            ascending_id_ranges: self.ascending_id_ranges,
        };
        let mut bytes = Vec::with_capacity(size_of_val(&*self.entries));
        let mut writer = RunWriter::new(metadata, |chunk: &[u8]| {
            bytes.extend_from_slice(chunk);
            Ok::<(), std::convert::Infallible>(())
        });
        for entry in self.entries {
            let Ok(()) = writer.add_entry((entry >> POSITION_BITS, entry & ((1 << POSITION_BITS) - 1)));
        }
        let Ok(()) = writer.finish();
        bytes
    }
}
