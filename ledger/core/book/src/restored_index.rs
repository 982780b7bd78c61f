//! Rebuilds id indexes on restart. Tens of millions of ids are indexed while the restore waits for the disk.

use crate::slots::{PARTITION_COUNT, SlotIndex, hash_of};
use std::panic::resume_unwind;
use std::thread::{self, JoinHandle};

/// The number of hash bits below those that select a partition.
const LOW_HASH_BITS: u32 = u32::BITS - PARTITION_COUNT.ilog2();

/// The maximum initial capacity.
const INITIAL_CAPACITY_MAX: usize = 1 << 27;

/// Hashes with their slots, grouped by the table partition that they belong to. Entries with the same hash
/// keep their order.
struct HashedSlots {
    /// All partitions in one allocation. The operating system commits only the pages that are used.
    entries: Vec<(u32, u32)>,
    /// The capacity of each partition.
    partition_capacity: usize,
    lens: Vec<usize>,
    /// Entries that did not fit their partition. There are few, because hashes are evenly distributed.
    overflow: Vec<(u32, u32)>,
}

impl HashedSlots {
    /// Creates a buffer with capacity for about `count` entries.
    fn with_capacity(count: usize) -> Self {
        let count = count.min(INITIAL_CAPACITY_MAX);
        let partition_capacity =
            (count / PARTITION_COUNT).saturating_add(count / PARTITION_COUNT / 16).saturating_add(16);
        let entries = vec![(0, 0); PARTITION_COUNT.saturating_mul(partition_capacity)];
        Self { entries, partition_capacity, lens: vec![0; PARTITION_COUNT], overflow: Vec::new() }
    }

    #[inline]
    fn push(&mut self, hash: u32, slot: u32) {
        let partition = usize::try_from(hash >> LOW_HASH_BITS).unwrap_or(0);
        let len = &mut self.lens[partition];
        if *len < self.partition_capacity {
            let position = partition.saturating_mul(self.partition_capacity).saturating_add(*len);
            self.entries[position] = (hash, slot);
            // The CPU's own prefetcher cannot follow this many streams.
            self.entries.get(position.saturating_add(8)).inspect(|later| crate::cpu_cache::prefetch(*later));
            *len = len.saturating_add(1);
        } else {
            self.overflow.push((hash, slot));
        }
    }

    /// Removes the entries whose hash an earlier entry of their partition has, and returns them.
    fn take_repeated_hashes(&mut self) -> Vec<(u32, u32)> {
        let (mut seen, mut repeated) = (vec![0_u64; (1 << LOW_HASH_BITS) / 64], Vec::new());
        let word = |hash: u32| usize::try_from(hash % (1 << LOW_HASH_BITS) / 64).unwrap_or(0);
        for (partition, len) in self.entries.chunks_mut(self.partition_capacity).zip(&mut self.lens) {
            let mut kept = 0;
            for index in 0..*len {
                let (hash, slot) = partition[index];
                if seen[word(hash)] & (1 << (hash % 64)) == 0 {
                    seen[word(hash)] |= 1 << (hash % 64);
                    partition[kept] = (hash, slot);
                    kept = kept.saturating_add(1);
                } else {
                    repeated.push((hash, slot));
                }
            }
            *len = kept;
            for (hash, _) in &partition[..kept] {
                seen[word(*hash)] = 0;
            }
        }
        repeated
    }

    fn into_index(mut self, repeated_hashes: RepeatedHashes) -> RestoredIndex {
        let returns_repeated = matches!(repeated_hashes, RepeatedHashes::Return);
        let mut repeated = if returns_repeated { self.take_repeated_hashes() } else { Vec::new() };
        let partitions = self.entries.chunks(self.partition_capacity).zip(&self.lens);
        let mut index = SlotIndex::from_partitions(
            &partitions.map(|(partition, len)| &partition[..*len]).collect::<Vec<_>>(),
        );
        for (hash, slot) in self.overflow {
            if returns_repeated && index.candidate(hash).is_some() {
                repeated.push((hash, slot));
            } else {
                index.insert(hash, slot);
            }
        }
        RestoredIndex { index, repeated }
    }
}

/// The minimum number of entries for which an index is built on its own thread.
const THREADED_IDS_MIN: usize = 1 << 18;

/// The treatment of an entry whose hash is already in the index.
#[derive(Clone, Copy, Default)]
pub(crate) enum RepeatedHashes {
    /// It is inserted, because the keys are known to be unique.
    #[default]
    Insert,
    /// It is returned to the caller, which compares the keys.
    Return,
}

/// The result of a [`RestoreIndexBuilder`].
#[derive(Default)]
pub(crate) struct RestoredIndex {
    pub(crate) index: SlotIndex,
    /// The hashes and slots that were left out. Those with the same hash are in the order in which they were added.
    pub(crate) repeated: Vec<(u32, u32)>,
}

/// The index of a table that is being restored. It is built concurrently with restoring the pages that follow
/// the table.
#[derive(Default)]
pub(crate) struct RestoreIndexBuilder {
    hashed: Option<HashedSlots>,
    repeated_hashes: RepeatedHashes,
    count: usize,
    added: usize,
    builder: Option<JoinHandle<RestoredIndex>>,
}

impl RestoreIndexBuilder {
    /// Creates an index for `count` ids.
    pub(crate) fn for_id_count(count: u64) -> Self {
        Self::for_record_count(count, RepeatedHashes::Insert)
    }

    /// Creates an index for `count` records, each of which has at most one entry.
    pub(crate) fn for_record_count(count: u64, repeated_hashes: RepeatedHashes) -> Self {
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        Self { hashed: Some(HashedSlots::with_capacity(count)), repeated_hashes, count, ..Self::default() }
    }

    /// Returns the number of records added so far.
    pub(crate) fn added_count(&self) -> usize {
        self.added
    }

    /// Adds the ids of a page. Entries after the table's last id are ignored.
    pub(crate) fn add_page(&mut self, ids: impl Iterator<Item = u128>) {
        ids.zip(u32::try_from(self.added).unwrap_or(u32::MAX)..=u32::MAX)
            .for_each(|(id, slot)| self.add(id, slot));
    }

    /// Adds an id with its slot, unless the expected number of ids has been added.
    #[inline]
    pub(crate) fn add(&mut self, id: u128, slot: u32) {
        self.add_record(Some(hash_of(id)), slot);
    }

    /// Adds a record with its hash, if it has an entry, unless the expected number of records has been added.
    #[inline]
    pub(crate) fn add_record(&mut self, hash: Option<u32>, slot: u32) {
        let Some(hashed) = self.hashed.as_mut().filter(|_| self.added < self.count) else { return };
        if let Some(hash) = hash {
            hashed.push(hash, slot);
        }
        self.added = self.added.saturating_add(1);
        if self.added == self.count && self.count >= THREADED_IDS_MIN {
            self.start_builder();
        }
    }

    #[cold]
    fn start_builder(&mut self) {
        let (repeated_hashes, hashed) = (self.repeated_hashes, self.hashed.take());
        let fill = move || hashed.map(|hashed| hashed.into_index(repeated_hashes)).unwrap_or_default();
        self.builder = Some(thread::spawn(fill));
    }

    /// Returns the index once all pages have been added.
    pub(crate) fn finish(self) -> RestoredIndex {
        match (self.builder, self.hashed) {
            (Some(builder), _) => builder.join().unwrap_or_else(|panic| resume_unwind(panic)),
            (None, hashed) => {
                hashed.map(|hashed| hashed.into_index(self.repeated_hashes)).unwrap_or_default()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_all_found(count: u32) {
        let ids: Vec<u128> = (0..u128::from(count)).map(|n| n.wrapping_mul(0x1_0000_0001)).collect();
        let mut index = RestoreIndexBuilder::for_id_count(u64::from(count));
        // The last page is only partly filled.
        let pages = ids.iter().copied().chain([0; 77]).collect::<Vec<_>>();
        pages.chunks(1_000).for_each(|page| index.add_page(page.iter().copied()));
        let index = index.finish().index;
        assert_eq!(index.len(), ids.len());
        for (slot, id) in (0..).zip(&ids) {
            let found = index.find(hash_of(*id), |position| ids[usize::try_from(position).unwrap()] == *id);
            assert_eq!(found, Some(slot), "id {id}");
        }
    }

    #[test]
    fn every_id_is_found_in_its_slot() {
        assert_all_found(0);
        assert_all_found(5_000);
        assert_all_found(u32::try_from(THREADED_IDS_MIN).unwrap());
    }

    #[test]
    fn slots_with_equal_hashes_keep_order_on_overflow() {
        let mut hashed = HashedSlots::with_capacity(0);
        (0..1_000).for_each(|slot| hashed.push(slot % 7, slot));
        let RestoredIndex { index, mut repeated } = hashed.into_index(RepeatedHashes::Return);
        assert!((0..7).all(|hash| index.candidate(hash) == Some(hash)) && index.len() == 7);
        repeated.sort_by_key(|(hash, _)| *hash);
        let mut expected: Vec<_> = (7..1_000).map(|slot| (slot % 7, slot)).collect();
        expected.sort_unstable();
        assert_eq!(repeated, expected);
    }
}
