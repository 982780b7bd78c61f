//! Fills a [`SlotIndex`] from entries that are grouped by the top bits of their hash.
//!
//! Probing for a free bucket mispredicts a branch for most entries. Here, counting the entries of each home bucket
//! gives every position in advance, and each partition is filled independently while it is in the CPU cache.

#![allow(
    clippy::arithmetic_side_effects,
    reason = "counts and positions are bounded by the size of the table"
)]

use super::{SlotIndex, pack_entry};
use std::panic::resume_unwind;
use std::thread;

/// The number of partitions. With ten million entries, each fills 128 KiB of the table.
pub(crate) const PARTITION_COUNT: usize = 1_024;

/// The number of entries from which a second thread fills half of the table.
const THREADED_ENTRIES_MIN: usize = 1 << 18;

/// Hashes with their slots.
type Partition<'a> = &'a [(u32, u32)];

/// Fills consecutive partitions of a table, each of which has `buckets` buckets. Returns the entries that would
/// run over the end of their partition.
fn fill_partitions(
    table: &mut [u64],
    partitions: &[Partition<'_>],
    buckets: usize,
    shift: u32,
) -> Vec<(u32, u32)> {
    let home = |hash: u32| usize::try_from(hash >> shift).unwrap_or(0) & (buckets - 1);
    let (mut positions, mut spilled) = (vec![0_u32; buckets], Vec::new());
    for (table, entries) in table.chunks_exact_mut(buckets).zip(partitions) {
        positions.fill(0);
        for (hash, _) in *entries {
            positions[home(*hash)] += 1;
        }
        let mut first_free = 0;
        for (position, bucket) in positions.iter_mut().zip(0..) {
            let start = u32::max(first_free, bucket);
            (first_free, *position) = (start + *position, start);
        }
        for &(hash, slot) in *entries {
            let position = &mut positions[home(hash)];
            match table.get_mut(usize::try_from(*position).unwrap_or(usize::MAX)) {
                Some(bucket) => *bucket = pack_entry(hash, slot),
                None => spilled.push((hash, slot)),
            }
            *position += 1;
        }
    }
    spilled
}

impl SlotIndex {
    /// Creates an index of the entries in [`PARTITION_COUNT`] partitions, which are numbered by the top bits of the
    /// hash. Slots with the same hash are found in the order in which they are listed.
    pub(crate) fn from_partitions(partitions: &[Partition<'_>]) -> Self {
        assert!(partitions.len() == PARTITION_COUNT, "every partition is listed");
        let count = partitions.iter().map(|entries| entries.len()).sum();
        let mut index = Self::with_capacity(count);
        let (buckets, shift) = (index.entries.len() / PARTITION_COUNT, u32::BITS - index.bits);
        let spilled = if buckets == 0 {
            partitions.concat()
        } else if count < THREADED_ENTRIES_MIN {
            fill_partitions(&mut index.entries, partitions, buckets, shift)
        } else {
            let (lower, upper) = index.entries.split_at_mut(buckets * PARTITION_COUNT / 2);
            thread::scope(|scope| {
                let upper = scope
                    .spawn(|| fill_partitions(upper, &partitions[PARTITION_COUNT / 2..], buckets, shift));
                let lower = fill_partitions(lower, partitions, buckets, shift);
                [lower, upper.join().unwrap_or_else(|panic| resume_unwind(panic))].concat()
            })
        };
        index.len = count - spilled.len();
        for (hash, slot) in spilled {
            index.insert(hash, slot);
        }
        index
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn slots_with_hash(index: &SlotIndex, hash: u32) -> Vec<u32> {
        let mut slots = Vec::new();
        index.find(hash, |slot| {
            slots.push(slot);
            false
        });
        slots
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        /// Many hashes are at the end of a partition or of the table, and many are equal.
        #[test]
        fn every_entry_is_found_and_can_be_removed(
            hashes in vec(prop_oneof![4 => any::<u32>(), 1 => (0..4_u32).prop_map(|n| u32::MAX - (n << 24))], 0..1_500),
        ) {
            let mut partitions = vec![Vec::new(); PARTITION_COUNT];
            for (slot, hash) in (0..).zip(&hashes) {
                partitions[usize::try_from(hash >> (u32::BITS - PARTITION_COUNT.ilog2())).unwrap()].push((*hash, slot));
            }
            let mut index = SlotIndex::from_partitions(&partitions.iter().map(Vec::as_slice).collect::<Vec<_>>());
            prop_assert_eq!(index.len(), hashes.len());
            for (slot, hash) in (0..).zip(&hashes) {
                let remaining = (0..).zip(&hashes).filter(|(other, same)| *same == hash && *other >= slot);
                prop_assert_eq!(slots_with_hash(&index, *hash), remaining.map(|(slot, _)| slot).collect::<Vec<u32>>());
                index.remove(*hash, slot);
            }
            prop_assert!(index.is_empty());
        }
    }
}
