//! The index entries of cold records: a sorted array without the free buckets of a hash table.

use crate::index::to_usize;
use crate::slots::SlotIndex;
use std::sync::Arc;

/// The average number of entries that a lookup scans.
const ENTRIES_PER_BUCKET: usize = 16;

/// A read-only map from hashes to slots. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct PackedIndex {
    /// Hashes with their slots, sorted.
    entries: Arc<[(u32, u32)]>,
    /// The position of each bucket's first entry. Buckets divide the range of hashes evenly.
    bucket_starts: Arc<[u32]>,
}

fn bucket_of(hash: u32, buckets: usize) -> usize {
    let scaled = u64::from(hash).saturating_mul(u64::try_from(buckets).unwrap_or(u64::MAX));
    usize::try_from(scaled >> 32).unwrap_or(usize::MAX)
}

impl PackedIndex {
    /// Moves the entries of cold slots here from a hash table, which shrinks.
    pub(crate) fn take_cold_entries_from(&mut self, index: &mut SlotIndex, is_cold: &dyn Fn(u32) -> bool) {
        let mut entries = index.extract_matching(is_cold);
        if entries.is_empty() {
            return;
        }
        entries.extend_from_slice(&self.entries);
        entries.sort_unstable();
        let buckets = entries.len().div_ceil(ENTRIES_PER_BUCKET);
        let mut starts = Vec::with_capacity(buckets);
        for (position, (hash, _)) in (0..).zip(&entries) {
            starts.resize(bucket_of(*hash, buckets).saturating_add(1), position);
        }
        *self = Self { entries: entries.into(), bucket_starts: starts.into() };
    }

    /// Returns the lowest slot whose hash is `hash` and that satisfies the predicate.
    #[inline]
    pub(crate) fn find(&self, hash: u32, is_match: impl Fn(u32) -> bool) -> Option<u32> {
        let start =
            self.bucket_starts.get(bucket_of(hash, self.entries.len().div_ceil(ENTRIES_PER_BUCKET)))?;
        let candidates = self.entries[to_usize(*start)..].iter().take_while(|(other, _)| *other <= hash);
        candidates.filter(|(other, _)| *other == hash).map(|(_, slot)| *slot).find(|slot| is_match(*slot))
    }

    /// Returns the number of bytes allocated.
    pub(crate) fn allocated_bytes(&self) -> usize {
        size_of_val(&*self.entries).saturating_add(size_of_val(&*self.bucket_starts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slots::hash_of;

    #[test]
    fn every_slot_is_in_exactly_one_index_after_two_moves() {
        // Pairs of slots share a hash, and the extreme hashes occur.
        let hash = |slot: u32| match slot / 2 {
            0 => 0,
            1 => u32::MAX,
            pair => hash_of(u128::from(pair)),
        };
        let (mut index, mut packed) = (SlotIndex::default(), PackedIndex::default());
        (0..3_000).for_each(|slot| index.insert(hash(slot), slot));
        packed.take_cold_entries_from(&mut index, &|slot| slot % 3 == 0);
        packed.take_cold_entries_from(&mut index, &|slot| slot % 3 == 1);
        assert_eq!(index.len(), 1_000);
        for slot in 0..3_100 {
            let expected =
                |is_cold: bool| Some(slot).filter(|slot| *slot < 3_000 && (slot % 3 < 2) == is_cold);
            assert_eq!(packed.find(hash(slot), |other| other == slot), expected(true));
            assert_eq!(index.find(hash(slot), |other| other == slot), expected(false));
        }
    }
}
