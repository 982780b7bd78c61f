//! Ranges of ascending ids, which a run lists instead of one entry for each id.
//!
//! Clients usually send time-ordered ids, so the ids of most blocks ascend. Such blocks are their own index: a run
//! stores only their first and last id, and nothing is hashed, sorted or merged.
//!
//! **Invariant.** The ranges of a journal are disjoint, so an id is searched in at most one. A block whose range
//! would overlap another gets ordinary entries.

use super::filter::RunBloomFilter;
use super::key::{IndexKey, KeyKind};
use crate::segment::{
    BLOCKS_PER_SEGMENT, ByteCursor, MalformedError, RECORDS_PER_BLOCK, first_record, put_varint, usize_to_u32,
};
use fen_book::{RecordNumber, TransferId};
use std::collections::{BTreeMap, VecDeque};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// The most blocks in a range. A lookup reads all of them.
pub(super) const BLOCKS_PER_ID_RANGE_MAX: u32 = 4;

/// The most filters in a [`IdRangeFilterCache`]: 192 MiB.
const CACHED_FILTERS_MAX: usize = 1 << 17;

/// Adjacent blocks of one segment whose ids strictly ascend from `first` to `last`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct IdRange {
    pub(super) first: TransferId,
    pub(super) last: TransferId,
    pub(crate) segment: u32,
    pub(super) first_block: u32,
    pub(super) block_count: u32,
}

impl IdRange {
    pub(crate) fn blocks(&self) -> Range<u32> {
        self.first_block..self.first_block + self.block_count
    }

    pub(crate) fn first_record_number(&self) -> RecordNumber {
        let position = self.first_block * usize_to_u32(RECORDS_PER_BLOCK);
        RecordNumber::new(first_record(self.segment).get() + u64::from(position))
    }
}

/// Disjoint ranges in ascending order of their ids.
#[derive(Clone, Default, Debug)]
pub(crate) struct IdRanges(Vec<IdRange>);

impl IdRanges {
    pub(super) fn merged<'a>(parts: impl Iterator<Item = &'a Self>) -> Self {
        let mut ranges: Vec<IdRange> = parts.flat_map(|part| &part.0).copied().collect();
        ranges.sort_unstable();
        Self(ranges)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a range that overlaps the ids from `first` to `last`.
    pub(super) fn overlapping(&self, first: TransferId, last: TransferId) -> Option<&IdRange> {
        self.0.get(self.0.partition_point(|range| range.last < first)).filter(|range| range.first <= last)
    }

    pub(super) fn insert(&mut self, range: IdRange) {
        assert!(self.overlapping(range.first, range.last).is_none(), "id ranges are disjoint");
        self.0.insert(self.0.partition_point(|other| other.last < range.first), range);
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        for range in &self.0 {
            put_varint(range.first.get(), out);
            put_varint(range.last.get() - range.first.get(), out);
            for number in [range.segment, range.first_block, range.block_count] {
                put_varint(u128::from(number), out);
            }
        }
    }

    /// Reads ranges up to the end of the cursor. They must lie in `segments`.
    pub(super) fn decode(
        cursor: &mut ByteCursor<'_>,
        segments: &RangeInclusive<u32>,
    ) -> Result<Self, MalformedError> {
        let mut ranges: Vec<IdRange> = Vec::new();
        while !cursor.is_at_end() {
            let malformed = cursor.malformed_error();
            let first = cursor.read_varint_u128()?;
            let last = first.checked_add(cursor.read_varint_u128()?).ok_or(malformed)?;
            let range = IdRange {
                first: TransferId::new(first),
                last: TransferId::new(last),
                segment: u32::try_from(cursor.read_varint()?).map_err(|_| malformed)?,
                first_block: usize_to_u32(cursor.read_bounded_count(BLOCKS_PER_SEGMENT)?),
                block_count: usize_to_u32(cursor.read_bounded_count(BLOCKS_PER_SEGMENT)?),
            };
            let is_valid = segments.contains(&range.segment)
                && range.blocks().end <= usize_to_u32(BLOCKS_PER_SEGMENT)
                && ranges.last().is_none_or(|previous| previous.last < range.first);
            if !is_valid {
                return Err(malformed);
            }
            ranges.push(range);
        }
        Ok(Self(ranges))
    }
}

/// The filters of the ranges in which an absent id was searched, oldest evicted first. Without them, a client that
/// later uses the ids between those of a sorted batch would cause block reads for every new id.
#[derive(Default)]
pub(crate) struct IdRangeFilterCache {
    filters: BTreeMap<IdRange, Arc<IdRangeFilter>>,
    eviction_order: VecDeque<IdRange>,
}

/// A filter of the ids in one range.
pub(crate) struct IdRangeFilter(RunBloomFilter);

impl IdRangeFilter {
    pub(crate) fn from_ids(ids: &[TransferId]) -> Self {
        let mut filter = RunBloomFilter::sized_for_keys(ids.len() as u64);
        for id in ids {
            filter.insert(IndexKey::new(KeyKind::Id, *id).fingerprint());
        }
        Self(filter)
    }

    pub(crate) fn may_contain(&self, id: TransferId) -> bool {
        self.0.may_contain(IndexKey::new(KeyKind::Id, id).fingerprint())
    }
}

impl IdRangeFilterCache {
    pub(crate) fn get(&self, range: &IdRange) -> Option<Arc<IdRangeFilter>> {
        self.filters.get(range).cloned()
    }

    pub(crate) fn insert(&mut self, range: IdRange, filter: IdRangeFilter) {
        if self.filters.insert(range, Arc::new(filter)).is_none() {
            self.eviction_order.push_back(range);
        }
        if self.eviction_order.len() > CACHED_FILTERS_MAX
            && let Some(oldest) = self.eviction_order.pop_front()
        {
            self.filters.remove(&oldest);
        }
    }
}
