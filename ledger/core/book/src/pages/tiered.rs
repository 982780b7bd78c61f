//! A paged table whose old records can be evicted from memory. They remain in the pages of the checkpoint, are
//! read from there on demand, and return to memory when they are written.
//!
//! **Invariants.** An evicted record equals its copy in the attached checkpoint and in every later one: it is
//! compared with that copy before it is dropped, nothing is evicted while a checkpoint is being written, and a
//! write makes it resident first. Only full pages are evicted. Eviction changes no value and no page content.

#![allow(
    clippy::arithmetic_side_effects,
    reason = "slots and page numbers are bounded by the table's length"
)]

use super::id_index::IdIndex;
use super::sparse::{ResidencyBitmap, SparsePage};
use super::storage::CachedPageSource;
use super::{LoadedPage, PageRepresentation, PagedTable, Record, page_bytes};
use crate::codec::{FieldReader, FieldWriter};
use crate::packed::SpillArea;
use crate::tables::{Table, TablePage};
use sha2::{Digest, Sha256};
use std::borrow::Cow;
use std::sync::Arc;

/// Which records of a page were in memory when a checkpoint was taken.
#[derive(Clone, PartialEq, Eq, Debug)]
enum PageResidency {
    Resident,
    Absent,
    Sparse(ResidencyBitmap),
}

/// A paged table whose old records can be evicted from memory. See the module documentation.
#[derive(Clone)]
pub(crate) struct TieredTable<T: Record, const PER_PAGE: usize> {
    table: PagedTable<T, PER_PAGE>,
    /// Two stored indexes, whose keys the table's owner chooses.
    pub(crate) stored_id_indexes: [IdIndex; 2],
    /// The number of slots, from the first, that the stored indexes cover.
    pub(crate) indexed_slot_count: usize,
    /// The layout of each page, while the table is being restored.
    page_residencies: Vec<PageResidency>,
}

/// The operations of a [`TieredTable`] that do not depend on its record type.
pub(crate) trait AnyTieredTable {
    /// Switches to the durable checkpoint of the last freeze.
    fn attach(&mut self, storage: &Arc<CachedPageSource>, table: Table);
    /// Writes which records are in memory, and the bounds of the stored indexes.
    fn encode_layout(&self, writer: &mut FieldWriter);
    /// Prepares an empty table for a restore. Returns for each page whether it must be skipped.
    fn decode_layout(&mut self, reader: &mut FieldReader<'_>) -> Option<Vec<bool>>;
    /// Returns the number of slots that the stored indexes cover.
    fn indexed(&self) -> usize;
    /// Returns the stored indexes.
    fn stored_indexes(&mut self) -> &mut [IdIndex; 2];
}

/// The maximum number of pages in one run of a checkpoint's layout; see `encode_layout`.
const LAYOUT_RUN_PAGES_MAX: usize = 1 << 15;

fn page_number(page: usize) -> u32 {
    u32::try_from(page).expect("a table has fewer than 2^32 pages")
}

impl<T: Record, const PER_PAGE: usize> PagedTable<T, PER_PAGE> {
    fn page_source_and_table(&self) -> (&CachedPageSource, u16) {
        let (storage, table) =
            self.evicted_page_source.as_ref().expect("a table with evicted records has a checkpoint");
        (storage, *table)
    }

    fn read_record_from_page(bytes: &[u8], index_in_page: usize) -> T {
        let read = T::read_from_prefix(&bytes[index_in_page * size_of::<T>()..]);
        read.ok().map(|(record, _)| record).expect("a page holds all of its records")
    }

    /// Reads a record from the checkpoint.
    #[cold]
    pub(super) fn read_evicted(&self, page: usize, index_in_page: usize) -> T {
        let (storage, table) = self.page_source_and_table();
        Self::read_record_from_page(&storage.read_cached(table, page_number(page)), index_in_page)
    }

    /// Reads all records of a page from the checkpoint, without filling the cache.
    pub(super) fn read_checkpoint_records(&self, page: usize) -> Vec<T> {
        let (storage, table) = self.page_source_and_table();
        let bytes = storage.read(table, page_number(page));
        (0..PER_PAGE).map(|index_in_page| Self::read_record_from_page(&bytes, index_in_page)).collect()
    }
}

impl<T: Record, const PER_PAGE: usize> Default for TieredTable<T, PER_PAGE> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Record, const PER_PAGE: usize> TieredTable<T, PER_PAGE> {
    pub(crate) fn new() -> Self {
        Self {
            table: PagedTable::new(),
            stored_id_indexes: Default::default(),
            indexed_slot_count: 0,
            page_residencies: Vec::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.table.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Returns whether the record in `slot` is in memory.
    #[inline]
    pub(crate) fn is_resident(&self, slot: usize) -> bool {
        match &self.table.pages[slot / PER_PAGE] {
            PageRepresentation::Plain(_)
            | PageRepresentation::RestoredPacked(_)
            | PageRepresentation::Packed(_) => true,
            PageRepresentation::PartlyEvicted(page) => page.residency.contains(slot % PER_PAGE),
            PageRepresentation::Evicted => false,
        }
    }

    /// Returns the record in `slot`, which must exist. It is borrowed if its page is in the plain form.
    #[inline]
    pub(crate) fn get(&self, slot: usize) -> Cow<'_, T> {
        let (page, index_in_page) = (slot / PER_PAGE, slot % PER_PAGE);
        if let PageRepresentation::Plain(page) = &self.table.pages[page] {
            return Cow::Borrowed(&page.0[index_in_page]);
        }
        Cow::Owned(self.table.read_from_compacted_page(page, index_in_page))
    }

    /// See [`PagedTable::prefetch`].
    #[inline]
    pub(crate) fn prefetch(&self, slot: usize) {
        self.table.prefetch(slot);
    }

    /// See [`PagedTable::read`].
    #[inline]
    pub(crate) fn read(&self, slot: usize) -> T {
        self.table.read(slot)
    }

    /// Returns a mutable reference to the record in `slot`, which must exist, and makes it resident.
    #[inline]
    pub(crate) fn get_mut(&mut self, slot: usize) -> &mut T {
        if !self.is_resident(slot) {
            self.load_evicted_record(slot / PER_PAGE, slot % PER_PAGE);
        }
        self.table.get_mut(slot)
    }

    #[cold]
    fn load_evicted_record(&mut self, page: usize, index_in_page: usize) {
        let record = self.table.read_evicted(page, index_in_page);
        let stored = &mut self.table.pages[page];
        if matches!(stored, PageRepresentation::Evicted) {
            *stored = PageRepresentation::PartlyEvicted(Box::new(SparsePage::new(
                ResidencyBitmap::empty(PER_PAGE),
                &[],
            )));
        }
        if let PageRepresentation::PartlyEvicted(sparse) = stored {
            sparse.insert(index_in_page, record);
        }
    }

    pub(crate) fn push(&mut self, record: T) -> usize {
        self.table.push(record)
    }

    /// Returns copies of all records in slot order, including evicted ones.
    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = T> {
        self.table.values()
    }

    /// Returns the resident records of a page with their slots, including the empty ones after the table's end.
    fn resident_records_in_page(&self, page: usize) -> impl Iterator<Item = (usize, T)> {
        // Reports scan all records, so the usual page is iterated as a slice.
        let (plain, other_count): (Cow<'_, [T]>, usize) = match &self.table.pages[page] {
            PageRepresentation::Plain(plain) => (Cow::Borrowed(&plain.0), 0),
            PageRepresentation::RestoredPacked(_) => (Cow::Owned(self.table.page_records(page)), 0),
            PageRepresentation::Packed(_) | PageRepresentation::PartlyEvicted(_) => {
                (Cow::default(), PER_PAGE)
            }
            PageRepresentation::Evicted => (Cow::default(), 0),
        };
        let first = page * PER_PAGE;
        let others = (first..first + other_count).filter(|slot| self.is_resident(*slot));
        (0..plain.len())
            .map(move |index| (first + index, plain[index]))
            .chain(others.map(|slot| (slot, self.read(slot))))
    }

    /// Returns the records that are in memory, with their slots.
    pub(crate) fn resident_records(&self) -> impl Iterator<Item = (usize, T)> {
        let records = (0..self.table.pages.len()).flat_map(|page| self.resident_records_in_page(page));
        records.filter(|(slot, _)| *slot < self.len())
    }

    /// Returns the number of records that are not in memory.
    pub(crate) fn evicted_count(&self) -> usize {
        let evicted = |page: &PageRepresentation<T, PER_PAGE>| match page {
            PageRepresentation::Plain(_)
            | PageRepresentation::RestoredPacked(_)
            | PageRepresentation::Packed(_) => 0,
            PageRepresentation::PartlyEvicted(page) => PER_PAGE - page.residency.resident_count(),
            PageRepresentation::Evicted => PER_PAGE,
        };
        self.table.pages.iter().map(evicted).sum()
    }

    /// Returns the first slot from `slot` on that is in memory or past the table's end, or `end` if that is lower.
    pub(crate) fn next_resident_slot(&self, mut slot: usize, end: usize) -> usize {
        while slot < end.min(self.len()) && !self.is_resident(slot) {
            let is_absent = matches!(self.table.pages[slot / PER_PAGE], PageRepresentation::Evicted);
            slot = if is_absent { (slot / PER_PAGE + 1) * PER_PAGE } else { slot + 1 };
        }
        slot.min(end)
    }

    /// Returns the first page at or after `page` that has resident records and lies entirely below slot `end`.
    pub(crate) fn next_resident_page(&self, page: usize, end: usize) -> Option<usize> {
        let mut pages = page..end.min(self.len()) / PER_PAGE;
        pages.find(|page| !matches!(self.table.pages[*page], PageRepresentation::Evicted))
    }

    /// Returns the resident records of a page that `is_cold` selects, if they are at least a quarter of all
    /// resident ones. Fewer are not worth reading the page for.
    pub(crate) fn select_cold_slots(&self, page: usize, is_cold: &dyn Fn(usize, &T) -> bool) -> Vec<usize> {
        let (mut resident, mut cold) = (0, Vec::new());
        for (slot, record) in self.resident_records_in_page(page) {
            resident += 1;
            if is_cold(slot, &record) {
                cold.push(slot);
            }
        }
        if cold.len() * 4 < resident { Vec::new() } else { cold }
    }

    /// Evicts those of the ascending slots that the checkpoint holds unchanged, and returns their records. The
    /// checkpoint of the last freeze must be attached.
    pub(crate) fn evict(&mut self, slots: &[usize]) -> Vec<(usize, T)> {
        let mut evicted = Vec::new();
        for slots in slots.chunk_by(|one, other| one / PER_PAGE == other / PER_PAGE) {
            let page = slots[0] / PER_PAGE;
            // The page was filled after the last freeze if the checkpoint does not have it.
            let (storage, table) = self.table.page_source_and_table();
            if (page + 1) * PER_PAGE > self.len() || storage.source.hash(table, page_number(page)).is_none() {
                continue;
            }
            let (mut records, mut residency) =
                (self.table.read_checkpoint_records(page), ResidencyBitmap::empty(PER_PAGE));
            for (slot, record) in self.resident_records_in_page(page) {
                let stored = &mut records[slot % PER_PAGE];
                if slots.binary_search(&slot).is_ok() && stored.as_bytes() == record.as_bytes() {
                    evicted.push((slot, record));
                } else {
                    residency.insert(slot % PER_PAGE);
                    *stored = record;
                }
            }
            match residency.resident_count() {
                0 => self.table.pages[page] = PageRepresentation::Evicted,
                count if count == PER_PAGE => {}
                _ => {
                    self.table.pages[page] =
                        PageRepresentation::PartlyEvicted(Box::new(SparsePage::new(residency, &records)));
                }
            }
        }
        evicted
    }

    /// Passes the table's content to a callback. Each full page from `hashed_from` on is represented by its hash,
    /// which the checkpoint knows for a page that is evicted entirely.
    pub(crate) fn visit_content_bytes(&self, hashed_from: usize, sink: &mut dyn FnMut(&[u8])) {
        for (page, stored) in self.table.pages.iter().enumerate() {
            let count = PER_PAGE.min(self.len() - page * PER_PAGE);
            if page < hashed_from || count < PER_PAGE {
                self.table.page_records(page)[..count].iter().for_each(|record| sink(record.as_bytes()));
                continue;
            }
            let known =
                matches!(stored, PageRepresentation::Evicted).then(|| self.table.page_source_and_table());
            match known.and_then(|(storage, table)| storage.source.hash(table, page_number(page))) {
                Some(hash) => sink(&hash),
                None => sink(&Sha256::digest(page_bytes(&self.table.page_records(page)))[..16]),
            }
        }
    }

    /// See [`PagedTable::pack_cold_records`].
    pub(crate) fn pack_cold_records(
        &mut self,
        is_cold: &dyn Fn(usize, &T) -> bool,
        spill: Option<&Arc<SpillArea>>,
    ) {
        self.table.pack_cold_records(is_cold, spill);
    }

    pub(crate) fn free_unpacked_records(&mut self) {
        self.table.free_unpacked_records();
    }

    pub(crate) fn allocated_bytes(&self) -> usize {
        self.table.allocated_bytes()
    }

    pub(crate) fn freeze(&mut self) {
        self.table.freeze();
        self.stored_id_indexes.iter_mut().for_each(IdIndex::freeze);
    }

    pub(crate) fn has_frozen_pages(&self) -> bool {
        self.stored_id_indexes.iter().any(IdIndex::has_frozen_pages) || self.table.has_frozen()
    }

    /// Appends pages of the last freeze until there are about `pages_max`.
    pub(crate) fn take_frozen_pages(&mut self, table: Table, pages_max: usize, pages: &mut Vec<TablePage>) {
        let copies = self.table.take_frozen(pages_max.saturating_sub(pages.len()));
        pages.extend(copies.into_iter().map(|copy| TablePage { table, page: copy.page, bytes: copy.bytes }));
        for index in &mut self.stored_id_indexes {
            index.take_frozen_pages(pages_max, pages);
        }
    }

    /// Returns the number of records that a restore will leave on disk.
    pub(crate) fn count_left_on_disk_by_restore(&self) -> usize {
        let evicted = |layout: &PageResidency| match layout {
            PageResidency::Resident => 0,
            PageResidency::Sparse(residency) => PER_PAGE.saturating_sub(residency.resident_count()),
            PageResidency::Absent => PER_PAGE,
        };
        self.page_residencies.iter().map(evicted).sum()
    }

    fn restore_absent_pages(&mut self) {
        while self.page_residencies.get(self.table.pages.len()) == Some(&PageResidency::Absent) {
            self.table.push_clean_page(PageRepresentation::Evicted);
        }
    }

    /// Appends the next checkpoint page that is not skipped.
    pub(crate) fn restore_page(&mut self, bytes: &[u8]) {
        self.restore_loaded_page(LoadedPage::Plain(bytes));
    }

    /// See [`PagedTable::restore_loaded_page`].
    pub(crate) fn restore_loaded_page(&mut self, loaded: LoadedPage<'_>) {
        self.restore_absent_pages();
        let page = self.table.pages.len();
        self.table.restore_loaded_page(loaded);
        if let Some(PageResidency::Sparse(residency)) = self.page_residencies.get(page) {
            let sparse = SparsePage::new(residency.clone(), &self.table.page_records(page));
            self.table.pages[page] = PageRepresentation::PartlyEvicted(Box::new(sparse));
        }
    }

    /// Visits the resident records of the most recently restored page. Those past the table's end are empty.
    #[inline]
    pub(crate) fn visit_last_restored_page(&self, mut visit: impl FnMut(usize, &T)) {
        let page = self.table.pages.len() - 1;
        let (records, is_sparse) = match &self.table.pages[page] {
            PageRepresentation::Plain(plain) => (Cow::Borrowed(&plain.0[..]), false),
            PageRepresentation::PartlyEvicted(sparse) => {
                let records = (0..PER_PAGE).map(|index| sparse.get(index).copied().unwrap_or_default());
                (records.collect(), true)
            }
            PageRepresentation::RestoredPacked(_)
            | PageRepresentation::Packed(_)
            | PageRepresentation::Evicted => (Cow::Owned(self.table.page_records(page)), false),
        };
        for (slot, record) in (page * PER_PAGE..).zip(records.iter()) {
            if !is_sparse || self.is_resident(slot) {
                visit(slot, record);
            }
        }
    }

    /// See [`PagedTable::restore_len`].
    #[must_use]
    pub(crate) fn restore_len(&mut self, len: usize) -> bool {
        self.restore_absent_pages();
        let layouts = core::mem::take(&mut self.page_residencies);
        let evicts_only_full_pages =
            layouts.iter().skip(len / PER_PAGE).all(|layout| *layout == PageResidency::Resident);
        self.table.restore_len(len) && evicts_only_full_pages && self.indexed_slot_count <= len
    }
}

impl<T: Record, const PER_PAGE: usize> AnyTieredTable for TieredTable<T, PER_PAGE> {
    fn attach(&mut self, storage: &Arc<CachedPageSource>, table: Table) {
        self.table.evicted_page_source = Some((Arc::clone(storage), table.number()));
        for (index, which) in self.stored_id_indexes.iter_mut().zip([0, 1]) {
            index.switch_to_checkpoint(storage, u32::from(table.number()) * 2 + which);
        }
    }

    /// Pages are listed in runs: a kind (0 for the end, 1 resident, 2 absent, 3 sparse) and a length. A run of
    /// sparse pages is followed by their bitmaps.
    fn encode_layout(&self, writer: &mut FieldWriter) {
        writer.u64(u64::try_from(self.indexed_slot_count).unwrap_or(u64::MAX));
        for index in &self.stored_id_indexes {
            index.encode(writer);
        }
        let kind = |page: &PageRepresentation<T, PER_PAGE>| match page {
            PageRepresentation::Plain(_)
            | PageRepresentation::RestoredPacked(_)
            | PageRepresentation::Packed(_) => 1_u8,
            PageRepresentation::Evicted => 2,
            PageRepresentation::PartlyEvicted(_) => 3,
        };
        let pages = self.table.pages.to_slice();
        let runs = pages.chunk_by(|one, other| kind(one) == kind(other));
        for run in runs.flat_map(|run| run.chunks(LAYOUT_RUN_PAGES_MAX)) {
            writer.u8(kind(&run[0]));
            writer.list(run, |writer, page| {
                if let PageRepresentation::PartlyEvicted(page) = page {
                    page.residency.0.iter().for_each(|word| writer.u64(*word));
                }
            });
        }
        writer.u8(0);
    }

    fn decode_layout(&mut self, reader: &mut FieldReader<'_>) -> Option<Vec<bool>> {
        self.indexed_slot_count = usize::try_from(reader.u64()?).ok()?;
        self.stored_id_indexes = [IdIndex::decode(reader)?, IdIndex::decode(reader)?];
        loop {
            let kind = reader.u8()?;
            if kind == 0 {
                return Some(
                    self.page_residencies.iter().map(|layout| *layout == PageResidency::Absent).collect(),
                );
            }
            for _ in 0..reader.u16()? {
                self.page_residencies.push(match kind {
                    1 => PageResidency::Resident,
                    2 => PageResidency::Absent,
                    3 => {
                        let mut residency = ResidencyBitmap::empty(PER_PAGE);
                        for word in &mut residency.0 {
                            *word = reader.u64()?;
                        }
                        PageResidency::Sparse(residency)
                    }
                    _ => return None,
                });
            }
        }
    }

    fn indexed(&self) -> usize {
        self.indexed_slot_count
    }

    fn stored_indexes(&mut self) -> &mut [IdIndex; 2] {
        &mut self.stored_id_indexes
    }
}
