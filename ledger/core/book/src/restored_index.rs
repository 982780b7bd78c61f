//! Rebuilds id indexes on restart. The restore only hashes the ids; a thread for each large table indexes them
//! concurrently, or compares them with the index that was stored when the ledger was closed.

use crate::slots::{BulkLoader, DuplicateHashPolicy, IndexReconciler, LoadedIndex, StoredIndex, hash_of};
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};

/// The maximum initial capacity.
const INITIAL_CAPACITY_MAX: usize = 1 << 27;
/// The minimum number of entries for which an index is built on its own thread, and is worth storing.
pub(crate) const THREADED_INDEX_ENTRIES_MIN: usize = 1 << 18;
/// The number of entries that are sent to that thread together.
const BLOCK_ENTRIES: usize = 1 << 13;
/// The number of blocks by which that thread may lag behind.
const QUEUED_BLOCKS_MAX: usize = 1_024;

fen_terms::named! {
    /// An index that a restart needs before it can apply a command.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum IdIndexKind {
        /// Accounts by id.
        Accounts = "accounts",
        /// The loans in memory, by id.
        Loans = "loans",
        /// Recent loan events by id.
        LoanEvents = "loan-events",
        /// Open loans by customer.
        Borrowers = "borrowers",
    }
}

/// Supplies the indexes that were stored earlier.
pub trait StoredIndexSource: Send + Sync {
    /// Returns an intact index of this kind, of any age, or `None` if there is none.
    fn load(&self, kind: IdIndexKind) -> Option<StoredIndex<'static>>;
}

/// Hashes with their slots.
type IndexEntryBlock = Vec<(u32, u32)>;

/// The index of a table that is being restored.
#[derive(Default)]
pub(crate) struct RestoreIndexBuilder {
    /// The entries that have not been sent to the thread. A small table has no thread.
    unsent_entries: IndexEntryBlock,
    duplicate_hash_policy: DuplicateHashPolicy,
    expected_entry_count: usize,
    added_entry_count: usize,
    stored_index_source: Option<(Arc<dyn StoredIndexSource>, IdIndexKind)>,
    /// The channel to the indexing thread, and the thread's handle. An empty block tells it that the table is complete.
    thread: Option<(SyncSender<IndexEntryBlock>, JoinHandle<LoadedIndex>)>,
}

/// Builds an index of about `count` entries. Returns `None` if the restore is abandoned.
fn build_index_from_blocks(
    blocks: &Receiver<IndexEntryBlock>,
    stored: Option<StoredIndex<'_>>,
    count: usize,
    repeated_hashes: DuplicateHashPolicy,
) -> Option<LoadedIndex> {
    let next_block = || blocks.recv().ok().map(|block| Some(block).filter(|block| !block.is_empty()));
    if let Some(mut reconciler) = stored.and_then(IndexReconciler::from_stored) {
        while let Some(block) = next_block()? {
            reconciler.extend(&block);
        }
        return Some(reconciler.finish(repeated_hashes));
    }
    let mut loader = BulkLoader::with_capacity(count.min(INITIAL_CAPACITY_MAX));
    while let Some(block) = next_block()? {
        loader.extend(block);
    }
    Some(loader.finish(repeated_hashes))
}

impl RestoreIndexBuilder {
    /// Creates an index for `count` ids.
    pub(crate) fn for_id_count(count: u64) -> Self {
        Self::for_record_count(count, DuplicateHashPolicy::Insert)
    }

    /// Creates an index for `count` records, each of which has at most one entry.
    pub(crate) fn for_record_count(count: u64, duplicate_hash_policy: DuplicateHashPolicy) -> Self {
        Self {
            duplicate_hash_policy,
            expected_entry_count: usize::try_from(count).unwrap_or(usize::MAX),
            ..Self::default()
        }
    }

    /// Starts from a stored index, if the table is large and the source has one.
    pub(crate) fn use_stored_index(&mut self, source: &Arc<dyn StoredIndexSource>, kind: IdIndexKind) {
        self.stored_index_source = Some((Arc::clone(source), kind));
    }

    /// Returns the number of records added so far.
    pub(crate) fn added_count(&self) -> usize {
        self.added_entry_count
    }

    /// Adds the ids of a page. Entries after the table's last id are ignored.
    pub(crate) fn add_page(&mut self, ids: impl Iterator<Item = u128>) {
        ids.zip(u32::try_from(self.added_entry_count).unwrap_or(u32::MAX)..=u32::MAX)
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
        if self.added_entry_count == self.expected_entry_count {
            return;
        }
        if let Some(hash) = hash {
            self.unsent_entries.push((hash, slot));
        }
        self.added_entry_count = self.added_entry_count.saturating_add(1);
        if (self.added_entry_count.is_multiple_of(BLOCK_ENTRIES)
            || self.added_entry_count == self.expected_entry_count)
            && self.expected_entry_count >= THREADED_INDEX_ENTRIES_MIN
        {
            self.send_block(self.added_entry_count == self.expected_entry_count);
        }
    }

    #[cold]
    fn send_block(&mut self, is_last: bool) {
        let (count, repeated_hashes) = (self.expected_entry_count, self.duplicate_hash_policy);
        let (sender, _) = self.thread.get_or_insert_with(|| {
            let (sender, blocks) = sync_channel(QUEUED_BLOCKS_MAX);
            let stored = self.stored_index_source.take();
            let load = move || {
                let stored = stored.and_then(|(source, kind)| source.load(kind));
                build_index_from_blocks(&blocks, stored, count, repeated_hashes).unwrap_or_default()
            };
            (sender, thread::spawn(load))
        });
        let block = std::mem::replace(&mut self.unsent_entries, Vec::with_capacity(BLOCK_ENTRIES));
        for block in Some(block).filter(|block| !block.is_empty()).into_iter().chain(is_last.then(Vec::new)) {
            // This fails only if the thread has panicked, which `finish` reports.
            let _panicked = sender.send(block);
        }
    }

    /// Returns the index once all pages have been added.
    pub(crate) fn finish(mut self) -> LoadedIndex {
        if self.thread.is_some() && self.added_entry_count < self.expected_entry_count {
            self.send_block(true);
        }
        if let Some((_sender, thread)) = self.thread {
            return thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
        let mut loader = BulkLoader::with_capacity(self.unsent_entries.len());
        loader.extend(self.unsent_entries);
        loader.finish(self.duplicate_hash_policy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_all_ids_are_indexed(count: u32) {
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
        assert_all_ids_are_indexed(0);
        assert_all_ids_are_indexed(5_000);
        assert_all_ids_are_indexed(50_000);
        assert_all_ids_are_indexed(u32::try_from(THREADED_INDEX_ENTRIES_MIN).unwrap() + 1);
    }

    /// Some blocks contain only records without an entry, and the table ends before the expected count.
    #[test]
    fn records_without_an_entry_are_skipped() {
        let count = u32::try_from(THREADED_INDEX_ENTRIES_MIN).unwrap();
        let mut builder =
            RestoreIndexBuilder::for_record_count(count.into(), DuplicateHashPolicy::ReturnToCaller);
        let hash = |slot: u32| slot.is_multiple_of(20_000).then(|| hash_of(slot.into()));
        (0..count - 1).for_each(|slot| builder.add_record(hash(slot), slot));
        let index = builder.finish().index;
        assert_eq!(index.len(), 14);
        assert!((0..count).all(|slot| hash(slot).is_none_or(|hash| index.candidate(hash) == Some(slot))));
    }
}
