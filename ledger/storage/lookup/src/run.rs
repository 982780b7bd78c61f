//! Runs (the entries of adjacent units, sorted by hash and divided into buckets) and the run list.

use crate::{IndexEntry, POSITIONS_PER_UNIT, UNITS_PER_RUN_MAX, cold};
use bincode::{Decode, Encode};
use fen_store::hash_sort::sort_hashes;
use std::ops::Range;

/// The approximate number of entries per bucket, if the keys are distinct.
const ENTRIES_PER_BUCKET: usize = 128;

/// A stored entry: the key's hash and the position relative to the start of its run.
pub(crate) type HashedEntry = (u32, u32);

/// The output function of the `SplitMix64` generator.
const fn splitmix64_mix(value: u64) -> u64 {
    let mixed = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Hashes a key. This function is part of the on-disk format.
#[inline]
pub(crate) fn hash_key(key: u128) -> u32 {
    let half = |half: u128| u64::try_from(half & u128::from(u64::MAX)).unwrap_or(0);
    let (low, high) = (half(key), half(key >> 64));
    let mixed = splitmix64_mix(splitmix64_mix(low.wrapping_add(0x9e37_79b9_7f4a_7c15)) ^ high);
    u32::try_from(mixed >> 32).unwrap_or(0)
}

/// A run of the index: the sorted entries of the units from `first_unit` to `last_unit`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Encode, Decode)]
pub(crate) struct IndexRun {
    pub(crate) first_unit: u32,
    pub(crate) last_unit: u32,
    /// The base-2 logarithm of the number of buckets; `None` if the run has no entries.
    pub(crate) bucket_count_log2: Option<u8>,
    /// SHA-256 over the fingerprints of its units.
    pub(crate) source_hash: [u8; 32],
}

impl IndexRun {
    pub(crate) fn unit_count(&self) -> u32 {
        self.last_unit - self.first_unit + 1
    }

    /// Converts an offset within the run to a global position.
    pub(crate) fn global_position(&self, offset: u32) -> u64 {
        u64::from(self.first_unit) * u64::from(POSITIONS_PER_UNIT) + u64::from(offset)
    }

    /// Returns the range of positions that the run covers.
    pub(crate) fn covered_range(&self) -> Range<u64> {
        self.global_position(0)..u64::from(self.last_unit + 1) * u64::from(POSITIONS_PER_UNIT)
    }

    /// Returns the bucket of a hash.
    pub(crate) fn bucket_of(&self, hash: u32) -> Option<u32> {
        self.bucket_count_log2.map(|bits| hash.checked_shr(32 - u32::from(bits)).unwrap_or(0))
    }

    /// Returns the number of buckets.
    pub(crate) fn bucket_count(&self) -> u32 {
        self.bucket_count_log2.map_or(0, |bits| 1 << bits)
    }
}

/// Returns the number of bucket bits for a run with this many entries.
pub(crate) fn bucket_bits_for(entries: usize) -> Option<u8> {
    let buckets = entries.div_ceil(ENTRIES_PER_BUCKET);
    (entries > 0).then(|| u8::try_from(buckets.next_power_of_two().trailing_zeros()).unwrap_or(16).min(16))
}

/// Hashes the keys of a unit's entries and sorts the entries by hash, as a run stores them.
pub(crate) fn sorted_by_hash(entries: &[IndexEntry]) -> Vec<HashedEntry> {
    let pack = |(key, position): &IndexEntry| u64::from(hash_key(*key)) << 32 | u64::from(*position);
    let mut packed: Vec<u64> = entries.iter().map(pack).collect();
    sort_hashes(&mut packed);
    let half = |half: u64| u32::try_from(half & u64::from(u32::MAX)).unwrap_or(0);
    packed.into_iter().map(|entry| (half(entry >> 32), half(entry))).collect()
}

fn checksum(key: &[u8], body: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(key), body).to_le_bytes()
}

/// The sled key under which the run list is stored.
pub(crate) const RUN_LIST_KEY: [u8; 1] = [0];
/// Incremented with every change to [`IndexRun`] or to a run's file. Up to version 2, the entries were in sled too.
const RUN_LIST_VERSION: u8 = 3;

/// Encodes the run list.
pub(crate) fn encode_run_list(runs: &[IndexRun]) -> Vec<u8> {
    cold::encode_checksummed(RUN_LIST_VERSION, &runs, |bytes| checksum(&RUN_LIST_KEY, bytes))
}

/// Decodes the run list, if it is intact and the runs are contiguous from the first unit.
pub(crate) fn decode_run_list(value: &[u8]) -> Option<Vec<IndexRun>> {
    let runs: Vec<IndexRun> =
        cold::decode_checksummed(RUN_LIST_VERSION, value, |bytes| checksum(&RUN_LIST_KEY, bytes))?;
    let mut next = 0;
    for run in &runs {
        let is_valid = run.first_unit == next
            && run.last_unit >= run.first_unit
            && run.last_unit < u32::MAX
            && run.unit_count() <= UNITS_PER_RUN_MAX
            && run.bucket_count_log2.is_none_or(|bits| bits <= 16);
        if !is_valid {
            return None;
        }
        next = run.last_unit + 1;
    }
    Some(runs)
}

/// Returns the adjacent runs that are due to be merged: eight of the same size, below the maximum.
pub(crate) fn runs_to_merge(runs: &[IndexRun]) -> Option<Range<usize>> {
    const MERGE_FAN_IN: usize = 8;
    let last = runs.last()?;
    let same_size_count = runs.iter().rev().take_while(|run| run.unit_count() == last.unit_count()).count();
    let should_merge = same_size_count >= MERGE_FAN_IN && last.unit_count() < UNITS_PER_RUN_MAX;
    should_merge.then(|| runs.len() - MERGE_FAN_IN..runs.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_sorted_like_a_comparison_sort() {
        for (count, keys) in [(0, 1), (1, 1), (9, 9), (3_000, 3), (3_000, 3_000)] {
            let entries: Vec<IndexEntry> =
                (0..count).rev().map(|position| (u128::from(position % keys), position)).collect();
            let mut expected: Vec<HashedEntry> =
                entries.iter().map(|(key, position)| (hash_key(*key), *position)).collect();
            expected.sort_unstable();
            assert_eq!(sorted_by_hash(&entries), expected);
        }
    }
}
