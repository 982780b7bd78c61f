//! An index from ids to slots that is stored in checkpoint pages: a levelled log-structured merge tree.
//!
//! ```text
//! level 0   [ a..f ][ g..m ]                      at most 8 leaves; new entries are merged in here
//! level 1   [ a..b ][ c..d ][ e..h ] ...          at most 64 leaves, and so on
//! ```
//!
//! A leaf is one page of sorted entries. The leaves of a level are disjoint, and only their bounds are in memory:
//! 80 bytes for 2,730 ids. A compaction step moves one leaf down a level and merges it with the leaves that it
//! overlaps there. Ascending ids overlap nothing, so they are written once, and a new id is recognised with one
//! comparison. Other ids cost one filter probe per level, or one page read if that filter is not in the cache.
//!
//! **Invariants.** The index changes only between a durable checkpoint and the next freeze. A page that the last
//! checkpoint references is not overwritten by the next one, so a book that was restored from the older of two
//! checkpoints can continue from the newer one's pages.
//!
//! Not implemented, by design: deletion. An id never changes its slot.

#![allow(clippy::arithmetic_side_effects, reason = "counts are bounded by the number of pages in a table")]

use super::PAGE_BYTES;
use super::storage::{CachedPageSource, SharedPage};
use crate::codec::{FieldReader, FieldWriter};
use crate::slots::hash_of;
use crate::tables::{Table, TablePage};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::{Arc, Mutex, PoisonError};

/// An id and its slot. An id may have several slots. Adding an entry twice has no effect.
pub(crate) type IdSlotEntry = (u128, u64);

const ENTRY_BYTES: usize = 24;
const LEAF_ENTRIES_MAX: usize = if cfg!(test) { 16 } else { PAGE_BYTES / ENTRY_BYTES };
/// The number of leaves in level 0, and the factor by which each further level is larger.
const FAN_OUT: usize = 8;
/// The most leaves of the lower level that one compaction step rewrites.
const COMPACTION_LEAVES_MAX: usize = 16;
/// The number of cached filters: 64 MiB, for 44 million ids.
const CACHED_BLOOM_FILTERS_MAX: u32 = if cfg!(test) { 8 } else { 16_384 };
/// The size of a leaf's Bloom filter: 12 bits per id.
const BLOOM_FILTER_WORDS: usize = 512;
/// All indexes share one table. The low bits of a page number identify the index.
const INDEX_TAG_BITS: u32 = 8;

#[derive(Clone, Copy)]
struct Leaf {
    last_entry: IdSlotEntry,
    page: u32,
    len: u16,
}

#[derive(Clone, Default)]
struct LeafLevel {
    /// The level's leaves, by their first entry.
    leaves: BTreeMap<IdSlotEntry, Leaf>,
    /// The first entry of the leaf that was compacted last. Leaves are compacted in round-robin order.
    compaction_cursor: IdSlotEntry,
}

/// The Bloom filter of one leaf.
struct BloomFilter {
    page: u32,
    words: Vec<u64>,
}

/// An index from ids to slots that is stored in checkpoint pages. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct IdIndex {
    levels: Vec<LeafLevel>,
    highest_id: u128,
    /// The number of pages ever used, and those among them that may be overwritten.
    allocated_page_count: u32,
    free_pages: Vec<u32>,
    /// The pages that no durable checkpoint has yet.
    uncheckpointed_pages: BTreeMap<u32, SharedPage>,
    /// The pages in `uncheckpointed_pages` that the running checkpoint has yet to take.
    pages_to_checkpoint: Vec<u32>,
    /// A direct-mapped cache of the leaves' Bloom filters. Clones share it, so only one of them may add entries
    /// to the index. No command does.
    bloom_filter_cache: Arc<Mutex<BTreeMap<u32, BloomFilter>>>,
    checkpoint_pages: Option<Arc<CachedPageSource>>,
    page_number_tag: u32,
}

fn entry_at(bytes: &[u8], position: usize) -> IdSlotEntry {
    let entry = read_entry(&mut FieldReader::new(&bytes[position * ENTRY_BYTES..]));
    entry.expect("a leaf's entries fit in its page")
}

/// Returns the words and bits that represent an id in a filter.
fn bloom_filter_bits(id: u128) -> [(usize, u64); 4] {
    let (first, second) = (hash_of(id), hash_of(!id));
    [first, first >> 16, second, second >> 16]
        .map(|hash| (usize::try_from(hash >> 6).unwrap_or(0) % BLOOM_FILTER_WORDS, 1_u64 << (hash & 63)))
}

impl IdIndex {
    /// Returns the slots of an id, in ascending order.
    #[inline]
    pub(crate) fn find_slots(&self, id: u128) -> Vec<u64> {
        if id > self.highest_id { Vec::new() } else { self.search_levels(id) }
    }

    fn search_levels(&self, id: u128) -> Vec<u64> {
        let mut slots = Vec::new();
        for level in &self.levels {
            let leaves = level.leaves.range(..=(id, u64::MAX)).rev().map(|(_, leaf)| leaf);
            for leaf in leaves.take_while(|leaf| leaf.last_entry.0 >= id) {
                self.search_leaf(leaf, id, &mut slots);
            }
        }
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    fn search_leaf(&self, leaf: &Leaf, id: u128, slots: &mut Vec<u64>) {
        let filters = || self.bloom_filter_cache.lock().unwrap_or_else(PoisonError::into_inner);
        let passes = |filter: &BloomFilter| {
            bloom_filter_bits(id).iter().all(|(word, bit)| filter.words[*word] & bit != 0)
        };
        let passed = filters()
            .get(&(leaf.page % CACHED_BLOOM_FILTERS_MAX))
            .filter(|found| found.page == leaf.page)
            .map(passes);
        if passed == Some(false) {
            return;
        }
        let bytes = self.uncheckpointed_pages.get(&leaf.page).cloned();
        let bytes = bytes.unwrap_or_else(|| {
            self.page_source()
                .read_cached(Table::RetiredIds.number(), self.page_number_in_shared_table(leaf.page))
        });
        let len = usize::from(leaf.len);
        if passed.is_none() {
            let mut words = vec![0; BLOOM_FILTER_WORDS];
            for (word, bit) in (0..len).flat_map(|position| bloom_filter_bits(entry_at(&bytes, position).0)) {
                words[word] |= bit;
            }
            filters().insert(leaf.page % CACHED_BLOOM_FILTERS_MAX, BloomFilter { page: leaf.page, words });
        }
        let (mut low, mut high) = (0, len);
        while low < high {
            let middle = usize::midpoint(low, high);
            if entry_at(&bytes, middle).0 < id { low = middle + 1 } else { high = middle }
        }
        let entries = (low..len).map(|position| entry_at(&bytes, position));
        slots.extend(entries.take_while(|entry| entry.0 == id).map(|entry| entry.1));
    }

    fn page_source(&self) -> &CachedPageSource {
        self.checkpoint_pages.as_ref().expect("an index with leaves has a checkpoint")
    }

    /// Returns the number that one of this index's pages has in the shared table.
    fn page_number_in_shared_table(&self, page: u32) -> u32 {
        (page << INDEX_TAG_BITS) | self.page_number_tag
    }

    /// Adds entries. Call [`IdIndex::compact_step`] until it returns `false` before adding more.
    pub(crate) fn insert(&mut self, mut entries: Vec<IdSlotEntry>) {
        let Some(highest) = entries.iter().map(|entry| entry.0).max() else { return };
        self.highest_id = self.highest_id.max(highest);
        let existing: Vec<IdSlotEntry> = self.ensure_level(0).leaves.keys().copied().collect();
        for first in existing {
            entries.extend(self.take_leaf(0, first));
        }
        self.write_leaves(0, entries);
    }

    fn ensure_level(&mut self, depth: usize) -> &mut LeafLevel {
        if self.levels.len() <= depth {
            self.levels.resize_with(depth + 1, LeafLevel::default);
        }
        &mut self.levels[depth]
    }

    /// Moves one leaf out of a level that has too many. Returns `false` if there is no such level.
    pub(crate) fn compact_step(&mut self) -> bool {
        let capacities = core::iter::successors(Some(FAN_OUT), |capacity| capacity.checked_mul(FAN_OUT));
        let is_full = |(level, capacity): (&LeafLevel, usize)| level.leaves.len() > capacity;
        let Some(depth) = self.levels.iter().zip(capacities).position(is_full) else { return false };
        let level = &self.levels[depth];
        let next = level.leaves.range((Bound::Excluded(level.compaction_cursor), Bound::Unbounded)).next();
        let Some((&first, &leaf)) = next.or_else(|| level.leaves.first_key_value()) else { return false };
        self.levels[depth].compaction_cursor = first;
        let below = &self.ensure_level(depth + 1).leaves;
        let straddling = below.range(..first).next_back().filter(|(_, other)| other.last_entry >= first);
        let overlapping = straddling.into_iter().chain(below.range(first..=leaf.last_entry));
        let mut overlapping: Vec<IdSlotEntry> =
            overlapping.map(|(start, _)| *start).take(COMPACTION_LEAVES_MAX + 1).collect();
        if overlapping.is_empty() {
            self.levels[depth].leaves.remove(&first);
            self.levels[depth + 1].leaves.insert(first, leaf);
            return true;
        }
        let mut entries = self.take_leaf(depth, first);
        if overlapping.len() > COMPACTION_LEAVES_MAX
            && let Some(limit) = overlapping.pop()
        {
            let rest = entries.split_off(entries.partition_point(|entry| *entry < limit));
            self.write_leaves(depth, rest);
        }
        for start in overlapping {
            entries.extend(self.take_leaf(depth + 1, start));
        }
        self.write_leaves(depth + 1, entries);
        true
    }

    /// Removes a leaf and returns its entries.
    fn take_leaf(&mut self, depth: usize, first: IdSlotEntry) -> Vec<IdSlotEntry> {
        let leaf = self.levels[depth].leaves.remove(&first).expect("the leaf is in its level");
        let bytes = if let Some(bytes) = self.uncheckpointed_pages.remove(&leaf.page) {
            self.free_pages.push(leaf.page);
            bytes
        } else {
            Arc::new(
                self.page_source()
                    .read(Table::RetiredIds.number(), self.page_number_in_shared_table(leaf.page)),
            )
        };
        (0..usize::from(leaf.len)).map(|position| entry_at(&bytes, position)).collect()
    }

    /// Writes entries that overlap no leaf of a level as leaves of equal size.
    fn write_leaves(&mut self, depth: usize, mut entries: Vec<IdSlotEntry>) {
        // The input consists of a few sorted sequences, which a stable sort merges.
        #[allow(clippy::stable_sort_primitive, reason = "faster on concatenated sorted input")]
        entries.sort();
        entries.dedup();
        let count = entries.len().div_ceil(LEAF_ENTRIES_MAX).max(1);
        for part in entries.chunks(entries.len().div_ceil(count).max(1)) {
            let page = self.free_pages.pop().unwrap_or_else(|| {
                self.allocated_page_count += 1;
                self.allocated_page_count - 1
            });
            assert!(page < 1 << (u32::BITS - INDEX_TAG_BITS), "an index has fewer than 2^24 leaves");
            let mut writer = FieldWriter { bytes: Vec::with_capacity(PAGE_BYTES) };
            for entry in part {
                write_entry(&mut writer, *entry);
            }
            writer.bytes.resize(PAGE_BYTES, 0);
            self.uncheckpointed_pages.insert(page, Arc::new(writer.bytes));
            self.bloom_filter_cache
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .remove(&(page % CACHED_BLOOM_FILTERS_MAX));
            let len = u16::try_from(part.len()).expect("a leaf has fewer than 2^16 entries");
            self.ensure_level(depth)
                .leaves
                .insert(part[0], Leaf { last_entry: part[part.len() - 1], page, len });
        }
    }

    /// Returns the number of pages that stay in memory until the next checkpoint is durable.
    pub(crate) fn unstored_page_count(&self) -> usize {
        self.uncheckpointed_pages.len()
    }

    pub(super) fn freeze(&mut self) {
        self.pages_to_checkpoint = self.uncheckpointed_pages.keys().rev().copied().collect();
    }

    pub(super) fn has_frozen_pages(&self) -> bool {
        !self.pages_to_checkpoint.is_empty()
    }

    /// Appends pages of the last freeze until there are `pages_max`.
    pub(super) fn take_frozen_pages(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        while pages.len() < pages_max
            && let Some(page) = self.pages_to_checkpoint.pop()
        {
            let bytes = Vec::clone(&self.uncheckpointed_pages[&page]);
            pages.push(TablePage {
                table: Table::RetiredIds,
                page: self.page_number_in_shared_table(page),
                bytes,
            });
        }
    }

    /// Switches to the checkpoint of the last freeze, which has every leaf.
    pub(super) fn switch_to_checkpoint(&mut self, storage: &Arc<CachedPageSource>, tag: u32) {
        (self.checkpoint_pages, self.page_number_tag) = (Some(Arc::clone(storage)), tag);
        self.uncheckpointed_pages.clear();
        let leaves = self.levels.iter().flat_map(|level| level.leaves.values());
        let used: BTreeSet<u32> = leaves.map(|leaf| leaf.page).collect();
        self.free_pages = (0..self.allocated_page_count).rev().filter(|page| !used.contains(page)).collect();
    }

    pub(super) fn encode(&self, writer: &mut FieldWriter) {
        writer.u32(self.allocated_page_count);
        writer.list(&self.levels, |writer, level| {
            write_entry(writer, level.compaction_cursor);
            writer.map(&level.leaves, |writer, (first, leaf)| {
                write_entry(writer, *first);
                write_entry(writer, leaf.last_entry);
                writer.u32(leaf.page);
                writer.u16(leaf.len);
            });
        });
    }

    pub(super) fn decode(reader: &mut FieldReader<'_>) -> Option<Self> {
        let mut index = Self { allocated_page_count: reader.u32()?, ..Self::default() };
        if index.allocated_page_count > 1 << (u32::BITS - INDEX_TAG_BITS) {
            return None;
        }
        for _ in 0..reader.u16()? {
            let mut level = LeafLevel { compaction_cursor: read_entry(reader)?, ..LeafLevel::default() };
            for _ in 0..reader.u32()? {
                let first = read_entry(reader)?;
                let leaf = Leaf { last_entry: read_entry(reader)?, page: reader.u32()?, len: reader.u16()? };
                if first > leaf.last_entry
                    || leaf.page >= index.allocated_page_count
                    || usize::from(leaf.len) > LEAF_ENTRIES_MAX
                {
                    return None;
                }
                index.highest_id = index.highest_id.max(leaf.last_entry.0);
                level.leaves.insert(first, leaf);
            }
            index.levels.push(level);
        }
        Some(index)
    }
}

fn write_entry(writer: &mut FieldWriter, (id, slot): IdSlotEntry) {
    writer.u128(id);
    writer.u64(slot);
}

fn read_entry(reader: &mut FieldReader<'_>) -> Option<IdSlotEntry> {
    Some((reader.u128()?, reader.u64()?))
}
