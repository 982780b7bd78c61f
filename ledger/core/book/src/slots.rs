//! Maps a 128-bit id to the slot of its record, using open addressing over 64-bit entries.
//!
//! An entry holds 32 bits of the id's hash and the slot plus one (zero means empty). The id itself is
//! compared in the record, which stores it anyway. Eight bytes per entry instead of twenty keep the table in
//! cache, and memory traffic determines how fast transfers are posted. An entry's home bucket is the top bits
//! of the same 32-bit hash, so a table doubles in one sequential pass without reading any record.
//!
//! **Invariants.** The table is at most three quarters full. The hash function never changes, because all
//! replicas must agree. Removal shifts entries back to close the gap, so there are no tombstones.

mod bulk;
mod reuse;

use crate::cow::CowVec;
pub(crate) use bulk::{BulkLoader, DuplicateHashPolicy, LoadedIndex};
use core::ops::{Index, IndexMut};
pub(crate) use reuse::IndexReconciler;
pub use reuse::StoredIndex;

/// Hashes an id with two rounds of folded 64 x 64 -> 128 bit multiplication.
#[inline]
pub fn hash_of(id: u128) -> u32 {
    let low = u64::try_from(id & u128::from(u64::MAX)).unwrap_or(0);
    let high = u64::try_from(id >> 64).unwrap_or(0);
    let first = folded_multiply(low ^ 0x9e37_79b9_7f4a_7c15, high ^ 0xd1b5_4a32_d192_ed03);
    let second = folded_multiply(first ^ low, 0xa076_1d64_78bd_642f);
    u32::try_from(second >> 32).unwrap_or(0)
}

#[inline]
/// Returns the XOR of the two halves of the 128-bit product.
fn folded_multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a).wrapping_mul(u128::from(b));
    let low = u64::try_from(product & u128::from(u64::MAX)).unwrap_or(0);
    let high = u64::try_from(product >> 64).unwrap_or(0);
    low ^ high
}

/// A hash table from ids to slots.
#[derive(Clone)]
pub struct SlotIndex {
    entries: CowVec<u64>,
    bucket_count_log2: u32,
    len: usize,
}

const HASH_MASK: u64 = 0xffff_ffff_0000_0000;

impl Default for SlotIndex {
    fn default() -> Self {
        Self::with_capacity(0)
    }
}

impl SlotIndex {
    /// Creates a table that holds `count` entries without growing.
    pub fn with_capacity(count: usize) -> Self {
        let bucket_count_log2 = Self::bucket_count_log2_for(count);
        Self { entries: vec![0; 1usize << bucket_count_log2].into(), bucket_count_log2, len: 0 }
    }

    /// Returns the base-2 logarithm of the number of buckets for `count` entries.
    fn bucket_count_log2_for(count: usize) -> u32 {
        let buckets_min = count.saturating_add(count / 3).saturating_add(16);
        buckets_min.next_power_of_two().trailing_zeros().clamp(4, 32)
    }

    /// Removes all entries and keeps the allocation.
    pub fn clear(&mut self) {
        self.entries.make_mut().fill(0);
        self.len = 0;
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the table has no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    #[inline]
    /// Returns the position at which probing for a hash starts.
    fn home_position(&self, hash: u32) -> usize {
        usize::try_from(u64::from(hash) >> 32u32.saturating_sub(self.bucket_count_log2)).unwrap_or(0)
    }

    /// Returns the number of buckets, which an overlay never changes.
    #[inline]
    fn bucket_count(&self) -> usize {
        self.entries.without_overlay().len()
    }

    #[inline]
    fn position_mask(&self) -> usize {
        self.bucket_count().wrapping_sub(1)
    }

    /// Starts loading a hash's home bucket into the CPU cache.
    #[inline]
    pub(crate) fn prefetch(&self, hash: u32) {
        crate::cpu_cache::prefetch(&self.entries.without_overlay()[self.home_position(hash)]);
    }

    /// Returns the first slot with this hash, without comparing ids.
    #[inline]
    pub fn candidate(&self, hash: u32) -> Option<u32> {
        self.find(hash, |_| true)
    }

    /// Like [`Self::candidate`], but ignores an overlay, so the result is only good for prefetching.
    #[inline]
    pub(crate) fn likely_slot(&self, hash: u32) -> Option<u32> {
        self.probe(self.entries.without_overlay(), hash, |_| true)
    }

    /// Returns the slot whose hash is `hash` and that satisfies the predicate.
    #[inline]
    pub fn find(&self, hash: u32, is_match: impl FnMut(u32) -> bool) -> Option<u32> {
        self.probe(&self.entries, hash, is_match)
    }

    #[inline(always)]
    fn probe(
        &self,
        entries: &(impl Index<usize, Output = u64> + ?Sized),
        hash: u32,
        mut is_match: impl FnMut(u32) -> bool,
    ) -> Option<u32> {
        let mask = self.position_mask();
        let mut position = self.home_position(hash);
        loop {
            let entry = entries[position];
            if entry == 0 {
                return None;
            }
            if entry >> 32 == u64::from(hash) {
                let slot = entry_slot(entry);
                if is_match(slot) {
                    return Some(slot);
                }
            }
            position = position.wrapping_add(1) & mask;
        }
    }

    /// Inserts a slot, which must not be present yet.
    #[inline(always)]
    pub fn insert(&mut self, hash: u32, slot: u32) {
        if self.len.saturating_mul(4) >= self.bucket_count().saturating_mul(3) {
            self.double_capacity();
        }
        self.insert_entry(pack_entry(hash, slot));
        self.len = self.len.saturating_add(1);
    }

    #[inline(always)]
    fn insert_entry(&mut self, entry: u64) {
        let (home, mask) = (self.home_position(entry_hash(entry)), self.position_mask());
        match self.entries.as_mut_slice() {
            Some(entries) => fill_first_empty_bucket(entries, home, mask, entry),
            None => self.insert_entry_after_clone(home, entry),
        }
    }

    #[cold]
    #[inline(never)]
    fn insert_entry_after_clone(&mut self, home: usize, entry: u64) {
        let mask = self.position_mask();
        fill_first_empty_bucket(&mut self.entries, home, mask, entry);
    }

    #[cold]
    fn double_capacity(&mut self) {
        assert!(self.bucket_count_log2 < 32, "an index holds at most three billion ids; add a shard");
        let old = core::mem::take(&mut self.entries);
        self.bucket_count_log2 = self.bucket_count_log2.saturating_add(1);
        self.entries = vec![0; 1usize << self.bucket_count_log2].into();
        for &entry in old.to_slice().iter() {
            if entry != 0 {
                self.insert_entry(entry);
            }
        }
    }

    /// Removes the slots that satisfy the predicate, returns them with their hashes, and shrinks the table.
    pub(crate) fn extract_matching(&mut self, is_extracted: &dyn Fn(u32) -> bool) -> Vec<(u32, u32)> {
        let entries = || self.entries.iter().filter(|entry| **entry != 0);
        let count = entries().filter(|entry| is_extracted(entry_slot(**entry))).count();
        let mut extracted = Vec::with_capacity(count);
        let mut rest = Self::with_capacity(self.len.saturating_sub(count));
        for (hash, slot) in entries().map(|entry| (entry_hash(*entry), entry_slot(*entry))) {
            if is_extracted(slot) { extracted.push((hash, slot)) } else { rest.insert(hash, slot) }
        }
        *self = rest;
        extracted
    }

    /// Returns the number of bytes allocated.
    pub(crate) fn allocated_bytes(&self) -> usize {
        self.entries.len().saturating_mul(size_of::<u64>())
    }

    /// Removes a slot if it is present.
    pub(crate) fn remove_if_present(&mut self, hash: u32, slot: u32) {
        if self.find(hash, |other| other == slot).is_some() {
            self.remove(hash, slot);
        }
    }

    /// Removes a slot, which must be present.
    pub fn remove(&mut self, hash: u32, slot: u32) {
        let mask = self.position_mask();
        let target = pack_entry(hash, slot);
        let mut hole = self.home_position(hash);
        while self.entries[hole] != target {
            assert!(self.entries[hole] != 0, "the id to remove must be in the index");
            hole = hole.wrapping_add(1) & mask;
        }
        let mut next = hole.wrapping_add(1) & mask;
        while self.entries[next] != 0 {
            let home = self.home_position(entry_hash(self.entries[next]));
            let distance_from_home = next.wrapping_sub(home) & mask;
            let distance_from_hole = next.wrapping_sub(hole) & mask;
            if distance_from_home >= distance_from_hole {
                self.entries[hole] = self.entries[next];
                hole = next;
            }
            next = next.wrapping_add(1) & mask;
        }
        self.entries[hole] = 0;
        self.len = self.len.saturating_sub(1);
    }
}

#[inline(always)]
fn fill_first_empty_bucket(
    entries: &mut (impl IndexMut<usize, Output = u64> + ?Sized),
    mut position: usize,
    mask: usize,
    entry: u64,
) {
    while entries[position] != 0 {
        position = position.wrapping_add(1) & mask;
    }
    entries[position] = entry;
}

#[inline]
fn pack_entry(hash: u32, slot: u32) -> u64 {
    (u64::from(hash) << 32)
        | u64::from(slot.checked_add(1).expect("the largest slot number is reserved for none"))
}

#[inline]
fn entry_slot(entry: u64) -> u32 {
    u32::try_from(entry & !HASH_MASK).unwrap_or(0).wrapping_sub(1)
}

#[inline]
fn entry_hash(entry: u64) -> u32 {
    u32::try_from(entry >> 32).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values come from an independent program. All replicas must agree on them.
    #[test]
    fn hash_values_are_stable() {
        let hashes = [0, 1, 7 << 64 | 1, u128::MAX].map(hash_of);
        assert_eq!(hashes, [0x5bd3_5cdb, 0x922a_b738, 0xd49a_11fc, 0xcbc0_1e2e]);
    }

    /// Ids that collide in a bucket are all found, and can be removed in any order without losing the others.
    #[test]
    fn entries_survive_the_removal_of_their_neighbours() {
        let ids: Vec<u128> = (0..5_000u128).map(|n| n.wrapping_mul(0x1_0000_0001)).collect();
        let mut index = SlotIndex::with_capacity(4);
        for (slot, id) in ids.iter().enumerate() {
            index.insert(hash_of(*id), u32::try_from(slot).unwrap());
        }
        for (removed, id) in ids.iter().enumerate().step_by(3) {
            index.remove(hash_of(*id), u32::try_from(removed).unwrap());
        }
        for (slot, id) in ids.iter().enumerate() {
            let found = index.find(hash_of(*id), |position| ids[usize::try_from(position).unwrap()] == *id);
            let expected = (slot % 3 != 0).then(|| u32::try_from(slot).unwrap());
            assert_eq!(found, expected, "id {id}");
        }
        assert_eq!(index.len(), ids.len() - ids.len().div_ceil(3));
    }
}
