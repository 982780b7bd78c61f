//! Runs (the entries of adjacent units, sorted by hash and divided into buckets) and the run list.
//!
//! A bucket's pages are sled values of at most [`PAGE_ENTRIES`] entries each, far below the size at which
//! sled uses a separate file. Each page starts with a crc32c over its key and content, followed by the number
//! of pages in its bucket.

use crate::{IndexEntry, RUN_UNITS_MAX, UNIT_POSITIONS, cold};
use bincode::{Decode, Encode};
use std::ops::Range;

/// Number of entries per page, chosen so that a sled leaf of sixteen pages stays below 64 KiB.
const PAGE_ENTRIES: usize = 512;
/// The approximate number of entries per bucket, if the keys are distinct.
const BUCKET_ENTRIES: usize = 128;
/// Four bytes of hash and three of position.
const ENTRY_BYTES: usize = 7;
/// The checksum and the page count.
const HEADER_BYTES: usize = 8;

/// A stored entry: the key's hash and the position relative to the start of its run.
pub(crate) type HashedEntry = (u32, u32);

const fn multiply_mix(value: u64) -> u64 {
    let mixed = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Hashes a key. This function is part of the on-disk format.
pub(crate) fn hash(key: u128) -> u32 {
    let [low, high] = [key & u128::from(u64::MAX), key >> 64].map(|half| u64::try_from(half).unwrap_or(0));
    let mixed = multiply_mix(multiply_mix(low.wrapping_add(0x9e37_79b9_7f4a_7c15)) ^ high);
    u32::try_from(mixed >> 32).unwrap_or(0)
}

/// A run: the units from `first` to `last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Encode, Decode)]
pub(crate) struct IndexRun {
    pub(crate) first: u32,
    pub(crate) last: u32,
    /// The base-2 logarithm of the number of buckets; `None` if the run has no entries.
    pub(crate) bits: Option<u8>,
    /// SHA-256 over the fingerprints of its units.
    pub(crate) source: [u8; 32],
}

impl IndexRun {
    pub(crate) fn units(&self) -> u32 {
        self.last - self.first + 1
    }

    /// Converts an offset within the run to a global position.
    pub(crate) fn position(&self, offset: u32) -> u64 {
        u64::from(self.first) * u64::from(UNIT_POSITIONS) + u64::from(offset)
    }

    /// Returns the range of positions that the run covers.
    pub(crate) fn positions(&self) -> Range<u64> {
        self.position(0)..u64::from(self.last + 1) * u64::from(UNIT_POSITIONS)
    }

    /// Returns the bucket of a hash.
    pub(crate) fn bucket_of(&self, hash: u32) -> Option<u32> {
        self.bits.map(|bits| hash.checked_shr(32 - u32::from(bits)).unwrap_or(0))
    }

    /// Returns the number of buckets.
    pub(crate) fn buckets(&self) -> u32 {
        self.bits.map_or(0, |bits| 1 << bits)
    }
}

/// Returns the number of bucket bits for a run with this many entries.
pub(crate) fn bits_for(entries: usize) -> Option<u8> {
    let buckets = entries.div_ceil(BUCKET_ENTRIES);
    (entries > 0).then(|| u8::try_from(buckets.next_power_of_two().trailing_zeros()).unwrap_or(16).min(16))
}

/// Hashes the entries of a unit that is `unit_offset` units after the first unit of its run.
pub(crate) fn hashed(entries: &[IndexEntry], unit_offset: u32) -> impl Iterator<Item = HashedEntry> + '_ {
    entries.iter().map(move |(key, position)| (hash(*key), unit_offset * UNIT_POSITIONS + position))
}

/// Sorts entries. Hashes are uniform, so one pass by their top bits leaves groups of a few entries each.
pub(crate) fn sort_entries(entries: &mut Vec<HashedEntry>) {
    let bits = (entries.len() / 4).max(2).ilog2().min(18);
    let group_of = |entry: &HashedEntry| usize::try_from(entry.0 >> (32 - bits)).unwrap_or(0);
    let mut ends = vec![0_usize; 1 << bits];
    for entry in &*entries {
        ends[group_of(entry)] += 1;
    }
    let mut total = 0;
    for end in &mut ends {
        total += std::mem::replace(end, total);
    }
    let mut sorted = vec![(0, 0); entries.len()];
    for entry in &*entries {
        let end = &mut ends[group_of(entry)];
        sorted[*end] = *entry;
        *end += 1;
    }
    let mut start = 0;
    for end in ends {
        sorted[start..end].sort_unstable();
        start = end;
    }
    *entries = sorted;
}

/// Returns the key of a page of a run's bucket. Pages sort by run, bucket and page number.
pub(crate) fn page_key(run: &IndexRun, bucket: u32, page: u32) -> [u8; 17] {
    let mut key = [1; 17];
    for (slot, part) in key[1..].chunks_exact_mut(4).zip([run.first, run.last, bucket, page]) {
        slot.copy_from_slice(&part.to_be_bytes());
    }
    key
}

fn checksum(key: &[u8], body: &[u8]) -> [u8; 4] {
    crc32c::crc32c_append(crc32c::crc32c(key), body).to_le_bytes()
}

/// Encodes a page.
fn page_value(key: &[u8], pages: u32, entries: &[HashedEntry]) -> Vec<u8> {
    let mut value = vec![0; 4];
    value.extend_from_slice(&pages.to_le_bytes());
    for (hash, offset) in entries {
        value.extend_from_slice(&hash.to_le_bytes());
        value.extend_from_slice(&offset.to_le_bytes()[..3]);
    }
    let crc = checksum(key, &value[4..]);
    value[..4].copy_from_slice(&crc);
    value
}

/// Returns the pages of a bucket with their keys; there is at least one. `entries` must be sorted.
pub(crate) fn pages<'a>(
    run: &'a IndexRun,
    bucket: u32,
    entries: &'a [HashedEntry],
) -> impl Iterator<Item = ([u8; 17], Vec<u8>)> + 'a {
    let count = u32::try_from(entries.len().div_ceil(PAGE_ENTRIES).max(1)).unwrap_or(u32::MAX);
    (0..count).zip((0usize..).step_by(PAGE_ENTRIES)).map(move |(page, start)| {
        let key = page_key(run, bucket, page);
        let part = &entries[start..entries.len().min(start + PAGE_ENTRIES)];
        let value = page_value(&key, count, part);
        (key, value)
    })
}

/// Decodes a page into its bucket's page count and its entries. Returns `None` if it is corrupt.
pub(crate) fn read_page<'a>(
    key: &[u8],
    value: &'a [u8],
) -> Option<(u32, impl Iterator<Item = HashedEntry> + use<'a>)> {
    let (stored_checksum, body) = value.split_first_chunk::<4>()?;
    if *stored_checksum != checksum(key, body) || value.len() < HEADER_BYTES {
        return None;
    }
    let (count, entries) = body.split_first_chunk::<4>()?;
    let entries = entries.chunks_exact(ENTRY_BYTES).map(|entry| {
        let byte = |index: usize| entry.get(index).copied().unwrap_or(0);
        let hash = u32::from_le_bytes([byte(0), byte(1), byte(2), byte(3)]);
        (hash, u32::from_le_bytes([byte(4), byte(5), byte(6), 0]))
    });
    Some((u32::from_le_bytes(*count), entries))
}

/// The key of the run list.
pub(crate) const LIST_KEY: [u8; 1] = [0];
/// Incremented with every change to [`IndexRun`]. Version 1 was written field by field by release 0.1.0.
const LIST_VERSION: u8 = 2;

/// Encodes the run list.
pub(crate) fn list_value(runs: &[IndexRun]) -> Vec<u8> {
    cold::pack(LIST_VERSION, &runs, |bytes| checksum(&LIST_KEY, bytes))
}

/// Decodes the run list, if it is intact and the runs are contiguous from the first unit.
pub(crate) fn read_list(value: &[u8]) -> Option<Vec<IndexRun>> {
    let runs: Vec<IndexRun> = cold::unpack(LIST_VERSION, value, |bytes| checksum(&LIST_KEY, bytes))?;
    let mut next = 0;
    for run in &runs {
        let is_valid = run.first == next
            && run.last >= run.first
            && run.last < u32::MAX
            && run.units() <= RUN_UNITS_MAX
            && run.bits.is_none_or(|bits| bits <= 16);
        if !is_valid {
            return None;
        }
        next = run.last + 1;
    }
    Some(runs)
}

/// Returns the adjacent runs that are due to be merged: eight of the same size, below the maximum.
pub(crate) fn runs_to_merge(runs: &[IndexRun]) -> Option<Range<usize>> {
    const FAN_IN: usize = 8;
    let last = runs.last()?;
    let same_size_count = runs.iter().rev().take_while(|run| run.units() == last.units()).count();
    let should_merge = same_size_count >= FAN_IN && last.units() < RUN_UNITS_MAX;
    should_merge.then(|| runs.len() - FAN_IN..runs.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_sorted_like_a_comparison_sort() {
        for (count, keys) in [(0, 1), (1, 1), (9, 9), (3_000, 3), (3_000, 3_000)] {
            let entry = |position: u32| (hash(u128::from(position % keys)), position);
            let mut entries: Vec<HashedEntry> = (0..count).rev().map(entry).collect();
            let mut expected = entries.clone();
            expected.sort_unstable();
            sort_entries(&mut entries);
            assert_eq!(entries, expected);
        }
    }
}
