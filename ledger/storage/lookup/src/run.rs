//! Runs: the entries of some neighbouring units by hash, cut into buckets, and the list of runs.
//!
//! A bucket's pages are values of sled, at most [`PAGE_ENTRIES`] entries each, far below the sizes that sled keeps in
//! files of their own. Each begins with a crc32c over its key and what follows, and says how many pages its bucket has.

use crate::{IndexEntry, RUN_UNITS_MAX, UNIT_POSITIONS, cold};
use bincode::{Decode, Encode};
use std::ops::Range;

/// Entries of a page: sixteen pages to a leaf of sled stay below 64 KiB.
const PAGE_ENTRIES: usize = 512;
/// A bucket has about so many entries, if keys differ.
const BUCKET_ENTRIES: usize = 128;
/// Four of hash, three of place.
const ENTRY_BYTES: usize = 7;
/// Checksum and count of pages.
const HEADER_BYTES: usize = 8;

/// An entry as it is kept: the key's hash, and the place, counted from the first of its run.
pub(crate) type HashedEntry = (u32, u32);

const fn multiply_mix(value: u64) -> u64 {
    let mixed = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// The hash of a key. It is part of the format.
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
    /// Two to this power are its buckets; `None` where it has no entry.
    pub(crate) bits: Option<u8>,
    /// SHA-256 over the names of its units.
    pub(crate) source: [u8; 32],
}

impl IndexRun {
    pub(crate) fn units(&self) -> u32 {
        self.last - self.first + 1
    }

    /// The place of an entry, counted over all units.
    pub(crate) fn position(&self, offset: u32) -> u64 {
        u64::from(self.first) * u64::from(UNIT_POSITIONS) + u64::from(offset)
    }

    /// Its places.
    pub(crate) fn positions(&self) -> Range<u64> {
        self.position(0)..u64::from(self.last + 1) * u64::from(UNIT_POSITIONS)
    }

    /// The bucket of a hash.
    pub(crate) fn bucket_of(&self, hash: u32) -> Option<u32> {
        self.bits.map(|bits| hash.checked_shr(32 - u32::from(bits)).unwrap_or(0))
    }

    /// How many buckets it has.
    pub(crate) fn buckets(&self) -> u32 {
        self.bits.map_or(0, |bits| 1 << bits)
    }
}

/// The bits for so many entries.
pub(crate) fn bits_for(entries: usize) -> Option<u8> {
    let buckets = entries.div_ceil(BUCKET_ENTRIES);
    (entries > 0).then(|| u8::try_from(buckets.next_power_of_two().trailing_zeros()).unwrap_or(16).min(16))
}

/// The hashed entries of a unit that is `unit_offset` units behind the first of its run.
pub(crate) fn hashed(entries: &[IndexEntry], unit_offset: u32) -> impl Iterator<Item = HashedEntry> + '_ {
    entries.iter().map(move |(key, position)| (hash(*key), unit_offset * UNIT_POSITIONS + position))
}

/// The key of a page of a run's bucket. Pages sort by run, bucket and number.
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

/// A page's value.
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

/// The pages of a bucket, with their keys; at least one. `entries` are sorted.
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

/// How many pages a page's bucket has, and the page's entries; `None` where it does not hold.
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

/// The key of the list of runs.
pub(crate) const LIST_KEY: [u8; 1] = [0];
/// It rises with any change of [`IndexRun`]. The first was written by release 0.1.0, field by field.
const LIST_VERSION: u8 = 2;

/// The list of runs as a value.
pub(crate) fn list_value(runs: &[IndexRun]) -> Vec<u8> {
    cold::pack(LIST_VERSION, &runs, |bytes| checksum(&LIST_KEY, bytes))
}

/// The list of runs, if the value holds and they lie in a row from the first unit on.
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

/// The neighbouring runs that are to become one: eight of one size, not yet of the largest.
pub(crate) fn runs_to_merge(runs: &[IndexRun]) -> Option<Range<usize>> {
    const FAN_IN: usize = 8;
    let last = runs.last()?;
    let same_size_count = runs.iter().rev().take_while(|run| run.units() == last.units()).count();
    let should_merge = same_size_count >= FAN_IN && last.units() < RUN_UNITS_MAX;
    should_merge.then(|| runs.len() - FAN_IN..runs.len())
}
