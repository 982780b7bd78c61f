//! Rebuilds id indexes on restart. Tens of millions of ids are indexed while the restore waits for the disk.

use crate::slots::{SlotIndex, hash_of};
use std::panic::resume_unwind;
use std::thread::{self, JoinHandle};

/// The number of partitions in which a table is filled, by the top eight bits of the hash. With ten million
/// entries, each takes half a mebibyte.
const HASH_PARTITION_COUNT: usize = 256;

/// The maximum initial capacity.
const INITIAL_CAPACITY_MAX: usize = 1 << 27;

/// Hashes with their slots, grouped by the table partition that they belong to. Entries with the same hash
/// keep their order.
///
/// A restart inserts tens of millions of entries. Filling one partition at a time, while it is in cache,
/// takes a fifth of the time.
pub(crate) struct HashedSlots {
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
    pub(crate) fn with_capacity(count: usize) -> Self {
        let count = count.min(INITIAL_CAPACITY_MAX);
        let partition_capacity = (count / HASH_PARTITION_COUNT)
            .saturating_add(count / HASH_PARTITION_COUNT / 16)
            .saturating_add(64);
        let entries = vec![(0, 0); HASH_PARTITION_COUNT.saturating_mul(partition_capacity)];
        Self { entries, partition_capacity, lens: vec![0; HASH_PARTITION_COUNT], overflow: Vec::new() }
    }

    #[inline]
    pub(crate) fn push(&mut self, hash: u32, slot: u32) {
        let partition = usize::try_from(hash >> 24).unwrap_or(0);
        let len = &mut self.lens[partition];
        if *len < self.partition_capacity {
            self.entries[partition.saturating_mul(self.partition_capacity).saturating_add(*len)] =
                (hash, slot);
            *len = len.saturating_add(1);
        } else {
            self.overflow.push((hash, slot));
        }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (u32, u32)> {
        let partitions = self.entries.chunks(self.partition_capacity).zip(&self.lens);
        partitions.flat_map(|(partition, len)| &partition[..*len]).chain(&self.overflow).copied()
    }

    /// Builds the index of all `count` entries.
    fn into_index(self, count: usize) -> SlotIndex {
        let mut index = SlotIndex::with_capacity(count);
        self.entries().for_each(|(hash, slot)| index.insert(hash, slot));
        index
    }
}

/// The minimum number of ids for which an index is built on its own thread.
const THREADED_IDS_MIN: usize = 1 << 18;

/// The index of a table that is being restored. It is built concurrently with restoring the pages that follow
/// the table.
#[derive(Default)]
pub(crate) struct RestoreIndexBuilder {
    hashed: Option<HashedSlots>,
    count: usize,
    added: usize,
    builder: Option<JoinHandle<SlotIndex>>,
}

impl RestoreIndexBuilder {
    /// Creates an index for `count` ids.
    pub(crate) fn for_id_count(count: u64) -> Self {
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        Self { hashed: Some(HashedSlots::with_capacity(count)), count, ..Self::default() }
    }

    /// Adds the ids of a page. Entries after the table's last id are ignored.
    pub(crate) fn add_page(&mut self, ids: impl Iterator<Item = u128>) {
        ids.zip(u32::try_from(self.added).unwrap_or(u32::MAX)..=u32::MAX)
            .for_each(|(id, slot)| self.add(id, slot));
    }

    /// Adds an id with its slot, unless the expected number of ids has been added.
    #[inline]
    pub(crate) fn add(&mut self, id: u128, slot: u32) {
        let Some(hashed) = self.hashed.as_mut().filter(|_| self.added < self.count) else { return };
        hashed.push(hash_of(id), slot);
        self.added = self.added.saturating_add(1);
        if self.added == self.count && self.count >= THREADED_IDS_MIN {
            self.start_builder();
        }
    }

    #[cold]
    fn start_builder(&mut self) {
        let (count, hashed) = (self.count, self.hashed.take());
        let fill = move || hashed.map(|hashed| hashed.into_index(count)).unwrap_or_default();
        self.builder = Some(thread::spawn(fill));
    }

    /// Returns the index once all pages have been added.
    pub(crate) fn finish(self) -> SlotIndex {
        match (self.builder, self.hashed) {
            (Some(builder), _) => builder.join().unwrap_or_else(|panic| resume_unwind(panic)),
            (None, hashed) => hashed.map(|hashed| hashed.into_index(self.added)).unwrap_or_default(),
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
        let index = index.finish();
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
        let mut entries: Vec<_> = hashed.entries().collect();
        entries.sort_by_key(|(hash, _)| *hash);
        let mut expected: Vec<_> = (0..1_000).map(|slot| (slot % 7, slot)).collect();
        expected.sort_unstable();
        assert_eq!(entries, expected);
    }
}
