//! Builds a [`SlotIndex`] from many entries at once.
//!
//! Inserting them one by one would miss the CPU cache and mispredict a branch for most entries. Here, each entry is
//! first appended to the partition of the table that contains its home bucket. Each partition is then rearranged
//! while it is in the cache: counting the entries of each home bucket gives every position in advance. The table is
//! the only large allocation, because first touching newly allocated memory takes longer than all of this work.

#![allow(
    clippy::arithmetic_side_effects,
    reason = "counts and positions are bounded by the size of the table"
)]

use super::{SlotIndex, entry_hash, entry_slot, pack_entry};
use std::panic::resume_unwind;
use std::thread;

/// The number of partitions. With ten million entries, each is 128 KiB of the table.
const PARTITION_COUNT: usize = 1_024;
/// The number of hash bits below those that select a partition.
const LOW_HASH_BITS: u32 = u32::BITS - PARTITION_COUNT.ilog2();
/// The entries that are collected for a partition before they are written to it, which saves most TLB misses.
const PARTITION_BUFFER_ENTRIES: usize = 16;
/// The number of entries from which a second thread arranges half of the table.
const THREADED_ENTRIES_MIN: usize = 1 << 18;

/// The treatment of an entry whose hash is already in the index.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum DuplicateHashPolicy {
    /// An entry with a duplicate hash is inserted, because the keys are known to be unique.
    #[default]
    Insert,
    /// An entry with a duplicate hash is returned to the caller, which compares the keys.
    ReturnToCaller,
}

/// An index that was built from many entries at once.
#[derive(Default)]
pub(crate) struct LoadedIndex {
    pub(crate) index: SlotIndex,
    /// The hashes and slots that were left out. The index has each of these hashes.
    pub(crate) duplicate_hash_entries: Vec<(u32, u32)>,
}

impl LoadedIndex {
    /// Adds one entry.
    pub(super) fn add(&mut self, hash: u32, slot: u32, repeated_hashes: DuplicateHashPolicy) {
        if repeated_hashes == DuplicateHashPolicy::ReturnToCaller && self.index.candidate(hash).is_some() {
            self.duplicate_hash_entries.push((hash, slot));
        } else {
            self.index.insert(hash, slot);
        }
    }
}

/// Collects the entries of an index. See the module documentation.
pub(crate) struct BulkLoader {
    /// The index being built. Each partition starts with its entries, in the order in which they were added.
    index: SlotIndex,
    /// The buckets of each partition, or zero if the table is too small to have partitions.
    buckets_per_partition: usize,
    /// The number of entries in each partition, including the staged ones.
    partition_lengths: Vec<usize>,
    partition_buffers: Vec<[u64; PARTITION_BUFFER_ENTRIES]>,
    /// Entries that did not fit their partition. A large table has none, because hashes are evenly distributed.
    overflow: Vec<u64>,
}

/// The entries that were left out when partitions were arranged.
#[derive(Default)]
struct UnplacedEntries {
    duplicate_hash_entries: Vec<u64>,
    /// The entries that would run over the end of their partition.
    overflow_entries: Vec<u64>,
}

impl BulkLoader {
    /// Creates a loader for about `count` entries.
    pub(crate) fn with_capacity(count: usize) -> Self {
        let index = SlotIndex::with_capacity(count);
        let buckets = Some(index.entries.len() / PARTITION_COUNT)
            .filter(|buckets| *buckets >= PARTITION_BUFFER_ENTRIES);
        let partitions = buckets.map_or(0, |_| PARTITION_COUNT);
        let (partition_lengths, partition_buffers) =
            (vec![0; partitions], vec![[0; PARTITION_BUFFER_ENTRIES]; partitions]);
        Self {
            index,
            buckets_per_partition: buckets.unwrap_or(0),
            partition_lengths,
            partition_buffers,
            overflow: Vec::new(),
        }
    }

    /// Adds hashes with their slots.
    pub(crate) fn extend(&mut self, entries: impl IntoIterator<Item = (u32, u32)>) {
        for (hash, slot) in entries {
            self.push(hash, slot);
        }
    }

    #[inline]
    fn push(&mut self, hash: u32, slot: u32) {
        let (partition, entry) =
            (usize::try_from(hash >> LOW_HASH_BITS).unwrap_or(0), pack_entry(hash, slot));
        let Some(len) =
            self.partition_lengths.get_mut(partition).filter(|len| **len < self.buckets_per_partition)
        else {
            return self.overflow.push(entry);
        };
        let staged = &mut self.partition_buffers[partition];
        staged[*len % PARTITION_BUFFER_ENTRIES] = entry;
        *len += 1;
        if len.is_multiple_of(PARTITION_BUFFER_ENTRIES) {
            let end = partition * self.buckets_per_partition + *len;
            self.index.entries.make_mut()[end - PARTITION_BUFFER_ENTRIES..end].copy_from_slice(staged);
        }
    }

    /// Returns the index, in which slots with the same hash keep their order. With `DuplicateHashPolicy::ReturnToCaller`, the
    /// index is shrunk if it got far fewer entries than expected.
    pub(crate) fn finish(mut self, repeated_hashes: DuplicateHashPolicy) -> LoadedIndex {
        let UnplacedEntries { duplicate_hash_entries, overflow_entries } =
            self.build_hash_table(repeated_hashes);
        self.index.len = self.partition_lengths.iter().sum::<usize>()
            - duplicate_hash_entries.len()
            - overflow_entries.len();
        let duplicate_hash_entries =
            duplicate_hash_entries.into_iter().map(|entry| (entry_hash(entry), entry_slot(entry))).collect();
        let mut loaded = LoadedIndex { index: self.index, duplicate_hash_entries };
        for entry in overflow_entries.into_iter().chain(self.overflow) {
            loaded.add(entry_hash(entry), entry_slot(entry), repeated_hashes);
        }
        let bits = SlotIndex::bucket_count_log2_for(loaded.index.len + loaded.duplicate_hash_entries.len());
        if repeated_hashes == DuplicateHashPolicy::ReturnToCaller && bits < loaded.index.bucket_count_log2 {
            loaded.index.extract_matching(&|_| false);
        }
        loaded
    }

    fn build_hash_table(&mut self, repeated_hashes: DuplicateHashPolicy) -> UnplacedEntries {
        if self.buckets_per_partition == 0 {
            return UnplacedEntries::default();
        }
        let (buckets, shift) = (self.buckets_per_partition, u32::BITS - self.index.bucket_count_log2);
        let partitions = self.index.entries.make_mut().chunks_exact_mut(buckets).zip(&self.partition_lengths);
        for ((partition, len), staged) in partitions.zip(&self.partition_buffers) {
            let count = len % PARTITION_BUFFER_ENTRIES;
            partition[len - count..*len].copy_from_slice(&staged[..count]);
        }
        let arrange =
            |table: &mut [u64], lengths: &[usize]| arrange_partitions(table, lengths, shift, repeated_hashes);
        if self.partition_lengths.iter().sum::<usize>() < THREADED_ENTRIES_MIN {
            return arrange(self.index.entries.make_mut(), &self.partition_lengths);
        }
        let (lower, upper) = self.index.entries.make_mut().split_at_mut(buckets * PARTITION_COUNT / 2);
        let (lower_lens, upper_lens) = self.partition_lengths.split_at(PARTITION_COUNT / 2);
        thread::scope(|scope| {
            let upper = scope.spawn(|| arrange(upper, upper_lens));
            let mut unplaced = arrange(lower, lower_lens);
            let upper = upper.join().unwrap_or_else(|panic| resume_unwind(panic));
            unplaced.duplicate_hash_entries.extend(upper.duplicate_hash_entries);
            unplaced.overflow_entries.extend(upper.overflow_entries);
            unplaced
        })
    }
}

/// Moves the entries of consecutive partitions to their buckets. A hash shifted right by `shift` is its home bucket.
fn arrange_partitions(
    table: &mut [u64],
    lengths: &[usize],
    shift: u32,
    repeated_hashes: DuplicateHashPolicy,
) -> UnplacedEntries {
    let buckets = table.len() / lengths.len();
    let home = |entry: u64| usize::try_from(entry_hash(entry) >> shift).unwrap_or(0) & (buckets - 1);
    let (mut positions, mut entries, mut seen) = (vec![0_u32; buckets], Vec::new(), Vec::new());
    let mut unplaced = UnplacedEntries::default();
    for (partition, len) in table.chunks_exact_mut(buckets).zip(lengths) {
        entries.clear();
        entries.extend_from_slice(&partition[..*len]);
        partition[..*len].fill(0);
        if repeated_hashes == DuplicateHashPolicy::ReturnToCaller {
            move_repeated_hashes(&mut entries, &mut seen, &mut unplaced.duplicate_hash_entries);
        }
        positions.fill(0);
        for entry in &entries {
            positions[home(*entry)] += 1;
        }
        let mut first_free = 0;
        for (position, bucket) in positions.iter_mut().zip(0..) {
            let start = u32::max(first_free, bucket);
            (first_free, *position) = (start + *position, start);
        }
        for &entry in &entries {
            let position = &mut positions[home(entry)];
            match partition.get_mut(usize::try_from(*position).unwrap_or(usize::MAX)) {
                Some(bucket) => *bucket = entry,
                None => unplaced.overflow_entries.push(entry),
            }
            *position += 1;
        }
    }
    unplaced
}

/// Moves each entry of one partition that repeats an earlier entry's hash to `repeated`. `seen` is a bitmap that is
/// all zeros between calls.
fn move_repeated_hashes(entries: &mut Vec<u64>, seen: &mut Vec<u64>, repeated: &mut Vec<u64>) {
    seen.resize((1 << LOW_HASH_BITS) / 64, 0);
    let word = |entry: u64| usize::try_from(entry_hash(entry) % (1 << LOW_HASH_BITS) / 64).unwrap_or(0);
    entries.retain(|entry| {
        let (word, bit) = (&mut seen[word(*entry)], 1 << (entry_hash(*entry) % 64));
        let is_first = *word & bit == 0;
        *word |= bit;
        if !is_first {
            repeated.push(*entry);
        }
        is_first
    });
    for entry in entries {
        seen[word(*entry)] = 0;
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

    /// Loads the hashes, with their positions as slots, into a table for `capacity` entries.
    fn load(hashes: &[u32], capacity: usize, repeated_hashes: DuplicateHashPolicy) -> LoadedIndex {
        let mut loader = BulkLoader::with_capacity(capacity);
        (0..).zip(hashes).for_each(|(slot, hash)| loader.push(*hash, slot));
        loader.finish(repeated_hashes)
    }

    /// Many hashes are at the end of a partition or of the table, and many are equal.
    fn hashes() -> impl Strategy<Value = Vec<u32>> {
        vec(prop_oneof![4 => any::<u32>(), 1 => (0..4_u32).prop_map(|n| u32::MAX - (n << 24))], 0..1_500)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn every_entry_is_found_and_can_be_removed(hashes in hashes(), spare in 0..60_000_usize) {
            let LoadedIndex { mut index, duplicate_hash_entries } = load(&hashes, hashes.len() + spare, DuplicateHashPolicy::Insert);
            prop_assert_eq!((index.len(), duplicate_hash_entries.len()), (hashes.len(), 0));
            for (slot, hash) in (0..).zip(&hashes) {
                let remaining = (0..).zip(&hashes).filter(|(other, same)| *same == hash && *other >= slot);
                prop_assert_eq!(slots_with_hash(&index, *hash), remaining.map(|(slot, _)| slot).collect::<Vec<u32>>());
                index.remove(*hash, slot);
            }
            prop_assert!(index.is_empty());
        }

        #[test]
        fn only_the_first_slot_of_a_hash_is_indexed_on_request(hashes in hashes(), capacity in 0..60_000_usize) {
            let LoadedIndex { index, duplicate_hash_entries } = load(&hashes, capacity, DuplicateHashPolicy::ReturnToCaller);
            prop_assert_eq!(index.len() + duplicate_hash_entries.len(), hashes.len());
            prop_assert!(index.bucket_count_log2 <= SlotIndex::bucket_count_log2_for(hashes.len()) + 1);
            for hash in &hashes {
                let added: Vec<u32> = (0..).zip(&hashes).filter(|(_, same)| *same == hash).map(|(slot, _)| slot).collect();
                let returned = duplicate_hash_entries.iter().filter(|(same, _)| same == hash).map(|(_, slot)| *slot);
                prop_assert_eq!(slots_with_hash(&index, *hash), &added[..1]);
                prop_assert_eq!(returned.collect::<Vec<u32>>(), &added[1..]);
            }
        }
    }
}
