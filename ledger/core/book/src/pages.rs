//! Tables of fixed-size records in 64 KiB pages. The book keeps them in memory, and checkpoints write them to
//! disk.
//!
//! **Invariants.** A slot never moves. Between [`PagedTable::freeze`] and the last page returned by
//! [`PagedTable::take_frozen`], every page that was dirty at the freeze is copied exactly once, in its state
//! at the freeze: either by `take_frozen` or by an earlier write. A checkpoint therefore sees a single point
//! in time while commands continue.
//!
//! One command may write to ten thousand pages, and copying them all would take a second. A write to a frozen
//! page therefore saves only the old value of the record, which is restored in the page's copy. Only one
//! write in `FROZEN_WRITES_PER_PAGE_COPY` copies its whole page.
//!
//! After a shard split, the records of the other shard's customers are packed (see `packed`). Checkpoints
//! hold them in their ordinary form. The loan and decision tables can also evict records from memory (see
//! [`retirement`](crate::retirement)). A restored page may stay a [`ColumnPage`] until it is written.

mod column_page;
mod id_index;
mod sparse;
mod storage;
mod tiered;
#[cfg(test)]
mod tiered_tests;

pub use column_page::{ColumnPage, LoadedPage};
pub(crate) use storage::CachedPageSource;
pub use storage::{PageSource, PageSourceError};
pub(crate) use tiered::{AnyTieredTable, TieredTable};

use crate::cow::CowVec;
use crate::packed::{PackedPage, PackedRows, SpillArea};
use sparse::SparsePage;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// Page size in bytes.
pub const PAGE_BYTES: usize = 65_536;

/// One in this many writes to frozen pages copies its whole page; the others save only the old record. While pages
/// are waiting to be copied, this adds half a microsecond per write, and the saved records total at most an eighth
/// of the accounts.
const FROZEN_WRITES_PER_PAGE_COPY: usize = if cfg!(test) { 4 } else { 64 };

/// A page's contents at the freeze.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PageCopy {
    /// The page number within its table.
    pub page: u32,
    /// The records' bytes, zero-padded to exactly [`PAGE_BYTES`].
    pub bytes: Vec<u8>,
}

/// A page's state relative to the last checkpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum PageCheckpointState {
    /// The page is unchanged since the last checkpoint.
    Clean,
    /// The page was modified since the last checkpoint.
    Dirty,
    /// The page was modified before the running checkpoint's freeze, and is not copied yet.
    AwaitingCopy,
}

/// A record that can be stored in a page.
pub trait Record: Copy + Default + FromBytes + IntoBytes + Immutable + KnownLayout {}
impl<T: Copy + Default + FromBytes + IntoBytes + Immutable + KnownLayout> Record for T {}

/// Serializes records into a zero-padded page.
pub fn page_bytes<T: Record>(records: &[T]) -> Vec<u8> {
    let (mut bytes, records) = (vec![0; PAGE_BYTES], records.as_bytes());
    assert!(records.len() <= PAGE_BYTES, "the records fit in a page");
    bytes[..records.len()].copy_from_slice(records);
    bytes
}

/// An in-memory page. Aligned so that a 128-byte record spans two cache lines rather than three.
#[derive(Clone, FromBytes)]
#[repr(C, align(64))]
struct AlignedPage<T, const PER_PAGE: usize>([T; PER_PAGE]);

/// A page that has not been written since it was restored in the column-packed form. It is always clean.
#[derive(Clone)]
struct RestoredPage<T, const PER_PAGE: usize> {
    rows: PackedRows,
    /// The page's plain form, once a record has been borrowed.
    unpacked: OnceLock<Box<AlignedPage<T, PER_PAGE>>>,
}

impl<T: Record, const PER_PAGE: usize> RestoredPage<T, PER_PAGE> {
    fn records(&self) -> &[T; PER_PAGE] {
        let unpack = || {
            let mut page: Box<AlignedPage<T, PER_PAGE>> = empty_page();
            self.rows.read_all(page.0.as_mut_bytes());
            page
        };
        &self.unpacked.get_or_init(unpack).0
    }

    fn read(&self, index_in_page: usize) -> T {
        let mut record = T::new_zeroed();
        self.rows.read(index_in_page, record.as_mut_bytes());
        record
    }
}

/// The representation of a page in memory.
#[derive(Clone)]
enum PageRepresentation<T, const PER_PAGE: usize> {
    Plain(Box<AlignedPage<T, PER_PAGE>>),
    RestoredPacked(Box<RestoredPage<T, PER_PAGE>>),
    Packed(Box<PackedPage<T>>),
    /// Some of the page's records are only in the checkpoint.
    PartlyEvicted(Box<SparsePage<T>>),
    /// All of the page's records are only in the checkpoint.
    Evicted,
}

/// The panic message for borrowing an evicted record. Only a [`TieredTable`] evicts records, and it never borrows
/// an evicted one.
const RESIDENCY_INVARIANT: &str = "a borrowed record is in memory";

/// The value of a record in a frozen page before a write changed it.
struct CopyOnWriteRecord<T> {
    record: T,
    index_in_page: u16,
    /// The 1-based index of the previous saved record of the same page, or 0 for none.
    previous_record_link: u32,
}

/// A growable table of records. `PER_PAGE` is the number of records that fit in a page.
pub struct PagedTable<T, const PER_PAGE: usize> {
    pages: CowVec<PageRepresentation<T, PER_PAGE>>,
    /// Whether a packed page holds a temporary copy of its cold records. Clones share it, like the pages.
    has_unpacked_pages: Arc<AtomicBool>,
    checkpoint_states: Vec<PageCheckpointState>,
    len: usize,
    frozen_page_copies: Vec<PageCopy>,
    copy_on_write_records: Vec<CopyOnWriteRecord<T>>,
    /// The most recently saved record of each page, encoded as in [`CopyOnWriteRecord::previous_record_link`].
    last_saved_record_links: Vec<u32>,
    next_frozen_page: usize,
    /// The checkpoint that holds the evicted records, and this table's number in it.
    evicted_page_source: Option<(Arc<CachedPageSource>, u16)>,
}

#[allow(
    clippy::unnecessary_box_returns,
    reason = "a page is allocated directly on the heap, never on the stack"
)]
fn empty_page<T: Record, const PER_PAGE: usize>() -> Box<AlignedPage<T, PER_PAGE>> {
    AlignedPage::new_box_zeroed().expect("allocating a page succeeds")
}

/// Returns the number of records that fit in a page.
#[allow(
    clippy::arithmetic_side_effects,
    reason = "evaluated at compile time: a zero-sized record fails to build"
)]
pub const fn per_page<T>() -> usize {
    PAGE_BYTES / size_of::<T>()
}

impl<T: Record, const PER_PAGE: usize> Default for PagedTable<T, PER_PAGE> {
    fn default() -> Self {
        Self::new()
    }
}

/// The clone shares the pages until it writes them. It takes no part in a running checkpoint.
impl<T: Record, const PER_PAGE: usize> Clone for PagedTable<T, PER_PAGE> {
    fn clone(&self) -> Self {
        let unfrozen = |state: &PageCheckpointState| match state {
            PageCheckpointState::Clean => PageCheckpointState::Clean,
            PageCheckpointState::Dirty | PageCheckpointState::AwaitingCopy => PageCheckpointState::Dirty,
        };
        Self {
            pages: self.pages.clone(),
            has_unpacked_pages: Arc::clone(&self.has_unpacked_pages),
            checkpoint_states: self.checkpoint_states.iter().map(unfrozen).collect(),
            len: self.len,
            last_saved_record_links: vec![0; self.pages.len()],
            evicted_page_source: self.evicted_page_source.clone(),
            ..Self::new()
        }
    }
}

impl<T: Record, const PER_PAGE: usize> PagedTable<T, PER_PAGE> {
    /// Creates an empty table.
    pub fn new() -> Self {
        const { assert!(PER_PAGE == per_page::<T>(), "a page holds as many records as fit") };
        Self {
            pages: CowVec::default(),
            has_unpacked_pages: Arc::default(),
            checkpoint_states: Vec::new(),
            len: 0,
            frozen_page_copies: Vec::new(),
            copy_on_write_records: Vec::new(),
            last_saved_record_links: Vec::new(),
            next_frozen_page: 0,
            evicted_page_source: None,
        }
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the table is empty.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns a slot's page and its index within that page.
    #[inline]
    #[allow(
        clippy::arithmetic_side_effects,
        reason = "a page holds at least one record, so the divisor is never zero"
    )]
    fn page_and_index(slot: usize) -> (usize, usize) {
        (slot / PER_PAGE, slot % PER_PAGE)
    }

    /// Returns the record in `slot`, which must exist.
    #[inline(always)]
    pub fn get(&self, slot: usize) -> &T {
        let (page, index_in_page) = Self::page_and_index(slot);
        if let PageRepresentation::Plain(page) = &self.pages[page] {
            return &page.0[index_in_page];
        }
        self.get_from_compacted_page(page, index_in_page)
    }

    /// Handles the rare cases of [`PagedTable::get`]. It is a separate function so that the common case can be
    /// inlined.
    #[cold]
    #[inline(never)]
    fn get_from_compacted_page(&self, page: usize, index_in_page: usize) -> &T {
        match &self.pages[page] {
            PageRepresentation::Plain(page) => &page.0[index_in_page],
            PageRepresentation::RestoredPacked(page) => &page.records()[index_in_page],
            PageRepresentation::Packed(page) => {
                page.get(index_in_page, || self.has_unpacked_pages.store(true, Ordering::Relaxed))
            }
            PageRepresentation::PartlyEvicted(page) => page.get(index_in_page).expect(RESIDENCY_INVARIANT),
            PageRepresentation::Evicted => unreachable!("{RESIDENCY_INVARIANT}"),
        }
    }

    /// Starts loading the record in `slot` into the CPU cache, unless a split or retirement has compacted its page.
    #[inline]
    pub(crate) fn prefetch(&self, slot: usize) {
        let (page, index_in_page) = Self::page_and_index(slot);
        let page = self.pages.without_overlay().get(page);
        if let Some(PageRepresentation::Plain(page)) = page {
            crate::cpu_cache::prefetch(&page.0[index_in_page]);
        } else if let Some(PageRepresentation::RestoredPacked(page)) = page {
            page.rows.prefetch(index_in_page);
        }
    }

    /// Returns a copy of the record in `slot`, which must exist. Unlike [`PagedTable::get`], it never unpacks
    /// a page, so scans use it.
    #[inline]
    pub(crate) fn read(&self, slot: usize) -> T {
        let (page, index_in_page) = Self::page_and_index(slot);
        self.read_in_page(page, index_in_page)
    }

    /// Like [`PagedTable::read`], but copies only the field that `select` returns.
    #[inline]
    pub(crate) fn read_field<F>(&self, slot: usize, select: impl FnOnce(&T) -> F) -> F {
        let (page, index_in_page) = Self::page_and_index(slot);
        if let PageRepresentation::Plain(page) = &self.pages[page] {
            return select(&page.0[index_in_page]);
        }
        select(&self.read_from_compacted_page(page, index_in_page))
    }

    #[inline]
    fn read_in_page(&self, page: usize, index_in_page: usize) -> T {
        if let PageRepresentation::Plain(page) = &self.pages[page] {
            return page.0[index_in_page];
        }
        self.read_from_compacted_page(page, index_in_page)
    }

    /// Handles the rare cases of [`PagedTable::read`]. It is a separate function so that the common case can be
    /// inlined.
    #[inline(never)]
    fn read_from_compacted_page(&self, page: usize, index_in_page: usize) -> T {
        match &self.pages[page] {
            PageRepresentation::Plain(page) => page.0[index_in_page],
            PageRepresentation::RestoredPacked(page) => page.read(index_in_page),
            PageRepresentation::Packed(page) => page.read(index_in_page),
            PageRepresentation::PartlyEvicted(sparse) => {
                sparse.get(index_in_page).copied().unwrap_or_else(|| self.read_evicted(page, index_in_page))
            }
            PageRepresentation::Evicted => self.read_evicted(page, index_in_page),
        }
    }

    /// Returns a mutable reference to the record in `slot`, which must exist.
    #[inline(always)]
    pub fn get_mut(&mut self, slot: usize) -> &mut T {
        let (page, index_in_page) = Self::page_and_index(slot);
        if self.checkpoint_states[page] != PageCheckpointState::Dirty {
            self.mark_dirty(page, index_in_page);
        }
        match &mut self.pages[page] {
            PageRepresentation::Plain(page) => &mut page.0[index_in_page],
            page @ (PageRepresentation::RestoredPacked(_)
            | PageRepresentation::Packed(_)
            | PageRepresentation::PartlyEvicted(_)
            | PageRepresentation::Evicted) => {
                Self::get_mut_from_compacted_page(page, index_in_page, &self.has_unpacked_pages)
            }
        }
    }

    /// Handles the rare cases of [`PagedTable::get_mut`], so that the common case can be inlined.
    #[cold]
    #[inline(never)]
    fn get_mut_from_compacted_page<'a>(
        page: &'a mut PageRepresentation<T, PER_PAGE>,
        index_in_page: usize,
        has_unpacked_pages: &AtomicBool,
    ) -> &'a mut T {
        match page {
            PageRepresentation::Plain(page) => &mut page.0[index_in_page],
            PageRepresentation::RestoredPacked(_) => unreachable!("a page is unpacked when it becomes dirty"),
            PageRepresentation::Packed(page) => {
                page.get_mut(index_in_page, || has_unpacked_pages.store(true, Ordering::Relaxed))
            }
            PageRepresentation::PartlyEvicted(page) => {
                page.get_mut(index_in_page).expect(RESIDENCY_INVARIANT)
            }
            PageRepresentation::Evicted => unreachable!("{RESIDENCY_INVARIANT}"),
        }
    }

    /// Appends a record and returns its slot.
    pub fn push(&mut self, record: T) -> usize {
        let slot = self.len;
        if slot.is_multiple_of(PER_PAGE) {
            self.pages.push(PageRepresentation::Plain(empty_page()));
            self.checkpoint_states.push(PageCheckpointState::Dirty);
            self.last_saved_record_links.push(0);
        }
        self.len = slot.checked_add(1).expect("a table fits in memory");
        *self.get_mut(slot) = record;
        slot
    }

    /// Returns all records in slot order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        (0..self.len).map(|slot| self.get(slot))
    }

    /// Returns copies of all records in slot order, without unpacking a page.
    pub(crate) fn values(&self) -> impl DoubleEndedIterator<Item = T> {
        (0..self.len).map(|slot| self.read(slot))
    }

    /// Like [`PagedTable::values`], but faster for a scan of the whole table.
    pub(crate) fn scan(&self) -> impl Iterator<Item = T> {
        (0..self.pages.len()).flat_map(|page| self.page_records(page)).take(self.len)
    }

    fn page_records(&self, page: usize) -> Vec<T> {
        match &self.pages[page] {
            PageRepresentation::Plain(plain) => plain.0.to_vec(),
            PageRepresentation::RestoredPacked(restored) => {
                let mut records = T::new_vec_zeroed(PER_PAGE).expect("allocating a page succeeds");
                restored.rows.read_all(records.as_mut_bytes());
                records
            }
            PageRepresentation::Packed(packed) => packed.read_all(),
            PageRepresentation::PartlyEvicted(sparse) => {
                let stored = self.read_checkpoint_records(page).into_iter().enumerate();
                stored.map(|(index, record)| sparse.get(index).copied().unwrap_or(record)).collect()
            }
            PageRepresentation::Evicted => self.read_checkpoint_records(page),
        }
    }

    /// Packs the records that `is_cold` selects by slot and value, and moves them to `spill`.
    pub(crate) fn pack_cold_records(
        &mut self,
        is_cold: &dyn Fn(usize, &T) -> bool,
        spill: Option<&Arc<SpillArea>>,
    ) {
        for page in 0..self.pages.len() {
            if matches!(self.pages[page], PageRepresentation::PartlyEvicted(_) | PageRepresentation::Evicted)
            {
                continue;
            }
            let records = self.page_records(page);
            let slots = page.saturating_mul(PER_PAGE)..;
            let flag = |(slot, record): (usize, &T)| slot < self.len && is_cold(slot, record);
            let flags: Vec<bool> = slots.zip(&records).map(flag).collect();
            if flags.contains(&true) {
                self.pages[page] =
                    PageRepresentation::Packed(Box::new(PackedPage::new(&records, &flags, spill)));
            }
        }
    }

    /// Frees the temporary copies that references to packed records have created.
    pub(crate) fn free_unpacked_records(&mut self) {
        if self.pages.is_shared() || !self.has_unpacked_pages.swap(false, Ordering::Relaxed) {
            return;
        }
        for page in self.pages.make_mut() {
            if let PageRepresentation::Packed(page) = page {
                page.free_unpacked_records();
            }
        }
    }

    /// Returns the number of bytes allocated for pages.
    pub(crate) fn allocated_bytes(&self) -> usize {
        let bytes = |page: &PageRepresentation<T, PER_PAGE>| match page {
            PageRepresentation::Plain(page) => size_of_val(&**page),
            PageRepresentation::RestoredPacked(page) => {
                let unpacked = page.unpacked.get().map_or(0, |unpacked| size_of_val(&**unpacked));
                page.rows.allocated_bytes().saturating_add(unpacked)
            }
            PageRepresentation::Packed(page) => page.allocated_bytes(),
            PageRepresentation::PartlyEvicted(page) => page.allocated_bytes(),
            PageRepresentation::Evicted => 0,
        };
        self.pages.iter().map(bytes).sum()
    }

    #[cold]
    fn mark_dirty(&mut self, page: usize, index_in_page: usize) {
        if let PageRepresentation::RestoredPacked(restored) = &mut self.pages[page] {
            restored.records();
            self.pages[page] =
                PageRepresentation::Plain(restored.unpacked.take().expect("the page was just unpacked"));
        }
        if self.checkpoint_states[page] == PageCheckpointState::AwaitingCopy {
            self.save_frozen_record(page, index_in_page);
            if !self.copy_on_write_records.len().is_multiple_of(FROZEN_WRITES_PER_PAGE_COPY) {
                return;
            }
            let copy = self.copy_frozen_page(page);
            self.frozen_page_copies.push(copy);
        }
        self.checkpoint_states[page] = PageCheckpointState::Dirty;
    }

    fn save_frozen_record(&mut self, page: usize, index_in_page: usize) {
        let (record, previous_record_link) =
            (self.read_in_page(page, index_in_page), self.last_saved_record_links[page]);
        let index_in_page = u16::try_from(index_in_page).expect("a page has at most 2^16 records");
        self.copy_on_write_records.push(CopyOnWriteRecord { record, index_in_page, previous_record_link });
        self.last_saved_record_links[page] = u32::try_from(self.copy_on_write_records.len())
            .expect("64 saved records per page total less than 2^32");
    }

    /// Copies a page in its state at the freeze.
    fn copy_frozen_page(&mut self, page: usize) -> PageCopy {
        let mut bytes = match &self.pages[page] {
            PageRepresentation::Plain(page) => page_bytes(&page.0),
            PageRepresentation::RestoredPacked(_)
            | PageRepresentation::Packed(_)
            | PageRepresentation::PartlyEvicted(_)
            | PageRepresentation::Evicted => page_bytes(&self.page_records(page)),
        };
        // Apply saved records from newest to oldest: the oldest one for each index has the value at the
        // freeze.
        let mut next = core::mem::take(&mut self.last_saved_record_links[page]);
        let index = |number: u32| usize::try_from(number.checked_sub(1)?).ok();
        while let Some(saved_record) = index(next).map(|index| &self.copy_on_write_records[index]) {
            let offset = usize::from(saved_record.index_in_page).saturating_mul(size_of::<T>());
            bytes[offset..][..size_of::<T>()].copy_from_slice(saved_record.record.as_bytes());
            next = saved_record.previous_record_link;
        }
        PageCopy { page: u32::try_from(page).expect("a table has fewer than 2^32 pages"), bytes }
    }

    /// Freezes the dirty pages in their current state for a checkpoint, and returns their number.
    ///
    /// # Panics
    /// Panics if pages of an earlier freeze have not been taken yet. Checkpoints never overlap.
    pub fn freeze(&mut self) -> usize {
        assert!(!self.has_frozen(), "a checkpoint ends before the next one begins");
        (self.next_frozen_page, self.copy_on_write_records) = (0, Vec::new());
        let mut count = 0usize;
        for state in &mut self.checkpoint_states {
            match state {
                PageCheckpointState::Clean => {}
                PageCheckpointState::Dirty | PageCheckpointState::AwaitingCopy => {
                    *state = PageCheckpointState::AwaitingCopy;
                    count = count.saturating_add(1);
                }
            }
        }
        count
    }

    /// Returns whether pages of the last freeze remain to be taken.
    pub fn has_frozen(&self) -> bool {
        !self.frozen_page_copies.is_empty()
            || self.checkpoint_states[self.next_frozen_page.min(self.checkpoint_states.len())..]
                .contains(&PageCheckpointState::AwaitingCopy)
    }

    /// Returns up to `pages_max` pages of the last freeze, plus all pages that writes have copied in the
    /// meantime. Empty when none remain.
    pub fn take_frozen(&mut self, pages_max: usize) -> Vec<PageCopy> {
        let mut pages = core::mem::take(&mut self.frozen_page_copies);
        while pages.len() < pages_max && self.next_frozen_page < self.checkpoint_states.len() {
            let page = self.next_frozen_page;
            if self.checkpoint_states[page] == PageCheckpointState::AwaitingCopy {
                self.checkpoint_states[page] = if self.last_saved_record_links[page] == 0 {
                    PageCheckpointState::Clean
                } else {
                    PageCheckpointState::Dirty
                };
                pages.push(self.copy_frozen_page(page));
            }
            self.next_frozen_page = page.saturating_add(1);
        }
        if self.next_frozen_page == self.checkpoint_states.len() {
            self.copy_on_write_records = Vec::new();
        }
        pages
    }

    /// Appends a checkpoint page while the table is being restored.
    pub(crate) fn restore_page(&mut self, bytes: &[u8]) {
        let mut page: Box<AlignedPage<T, PER_PAGE>> = empty_page();
        let records = page.0.as_mut_bytes();
        records.copy_from_slice(&bytes[..records.len()]);
        self.push_clean_page(PageRepresentation::Plain(page));
    }

    /// Like [`PagedTable::restore_page`], but keeps a column-packed page as it is.
    pub(crate) fn restore_loaded_page(&mut self, page: LoadedPage<'_>) {
        match page {
            LoadedPage::Plain(bytes) => self.restore_page(bytes),
            LoadedPage::Columns(ColumnPage(rows)) if rows.row_bytes() == size_of::<T>() => {
                let page = RestoredPage { rows, unpacked: OnceLock::new() };
                self.push_clean_page(PageRepresentation::RestoredPacked(Box::new(page)));
            }
            LoadedPage::Columns(page) => self.restore_page(&page.to_bytes()),
        }
    }

    fn push_clean_page(&mut self, page: PageRepresentation<T, PER_PAGE>) {
        self.pages.push(page);
        self.checkpoint_states.push(PageCheckpointState::Clean);
        self.last_saved_record_links.push(0);
    }

    /// Returns the first field of each record in the most recently restored page, including the empty records past the
    /// end of the table.
    pub(crate) fn first_fields_of_last_restored_page<F: Record>(&self) -> Vec<F> {
        let (page, mut fields) = (self.pages.len().saturating_sub(1), vec![F::default(); PER_PAGE]);
        if let PageRepresentation::RestoredPacked(restored) = &self.pages[page] {
            restored.rows.read_prefixes(fields.as_mut_bytes(), size_of::<F>());
        } else {
            for (field, record) in fields.iter_mut().zip(self.page_records(page)) {
                field.as_mut_bytes().copy_from_slice(&record.as_bytes()[..size_of::<F>()]);
            }
        }
        fields
    }

    /// Finishes restoring by setting the record count. Returns `false` if the number of pages does not match
    /// it.
    #[must_use]
    pub(crate) fn restore_len(&mut self, len: usize) -> bool {
        self.len = len;
        self.pages.len() == len.div_ceil(PER_PAGE)
    }
}

#[cfg(test)]
#[allow(clippy::arithmetic_side_effects, reason = "tests only use small numbers")]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    /// A record of which eight fit in a page.
    type LargeRecord = [[u64; 32]; 32];
    const PER_PAGE: usize = per_page::<LargeRecord>();

    #[derive(Clone, Debug)]
    enum TableOperation {
        Push,
        Write(usize, u64),
        Freeze,
        TakeFrozenPages(usize),
    }

    fn operation_strategy() -> impl Strategy<Value = TableOperation> {
        prop_oneof![
            2 => Just(TableOperation::Push),
            // Favour a few slots so that they are written repeatedly.
            12 => (prop_oneof![0..3_usize, any::<usize>()], any::<u64>()).prop_map(|(index, value)| TableOperation::Write(index, value)),
            1 => Just(TableOperation::Freeze),
            2 => (1..4_usize).prop_map(TableOperation::TakeFrozenPages),
        ]
    }

    /// Both tables receive the same writes and checkpoints, but only one is packed.
    #[test]
    fn packing_changes_no_record_and_no_checkpoint() {
        type Table = PagedTable<[u128; 32], { per_page::<[u128; 32]>() }>;
        let (mut plain, mut packed) = (Table::new(), Table::new());
        for slot in 0..400 {
            plain.push([slot; 32]);
            packed.push([slot; 32]);
        }
        for step in 0..600_u32 {
            let random = crate::slots::hash_of(u128::from(step));
            let value = u128::from(random) << (step % 96);
            let slot = usize::try_from(random >> 8).unwrap() % plain.len();
            match random % 32 {
                0 => packed.pack_cold_records(&|other, _| other % 7 <= slot % 7, None),
                1..=3 => packed.free_unpacked_records(),
                4..=6 if !plain.has_frozen() => assert_eq!(packed.freeze(), plain.freeze()),
                7..=9 => assert!(packed.take_frozen(1) == plain.take_frozen(1), "step {step}"),
                10..=15 => assert_eq!(packed.push([value; 32]), plain.push([value; 32])),
                16..=19 => assert_eq!(packed.get(slot), plain.get(slot)),
                _ => (packed.get_mut(slot)[slot % 32], plain.get_mut(slot)[slot % 32]) = (value, value),
            }
            assert_eq!(packed.read(slot), *plain.get(slot));
        }
        assert!(packed.pages.iter().any(|page| matches!(page, PageRepresentation::Packed(_))));
        packed.free_unpacked_records();
        assert!(packed.values().eq(plain.iter().copied()));
    }

    /// Both tables are restored from the same pages, one from their plain form and one from their column-packed form.
    #[test]
    fn column_pages_change_no_record_and_no_checkpoint() {
        type Table = PagedTable<[u128; 30], { per_page::<[u128; 30]>() }>;
        let records: Vec<[u128; 30]> = (0..6_000).map(|slot| [slot; 30]).collect();
        let (mut plain, mut restored) = (Table::new(), Table::new());
        for bytes in records.chunks(per_page::<[u128; 30]>()).map(page_bytes) {
            plain.restore_page(&bytes);
            let page = ColumnPage::decode(&ColumnPage::encode(&bytes, 480).unwrap()).unwrap();
            restored.restore_loaded_page(LoadedPage::Columns(page));
        }
        assert!(plain.restore_len(records.len()) && restored.restore_len(records.len()));
        assert!(restored.values().eq(records));
        assert!(restored.allocated_bytes() < plain.allocated_bytes() / 10, "reading unpacks no page");
        for step in 0..300_u32 {
            let random = crate::slots::hash_of(u128::from(step));
            let (value, slot) = (u128::from(random), usize::try_from(random >> 8).unwrap() % plain.len());
            match random % 16 {
                0..=2 if !plain.has_frozen() => assert_eq!(restored.freeze(), plain.freeze()),
                0..=5 => assert!(restored.take_frozen(1) == plain.take_frozen(1), "step {step}"),
                6..=7 => assert_eq!(restored.push([value; 30]), plain.push([value; 30])),
                8..=12 => assert_eq!(restored.get(slot), plain.get(slot)),
                _ => (restored.get_mut(slot)[slot % 30], plain.get_mut(slot)[slot % 30]) = (value, value),
            }
            assert_eq!(restored.read_field(slot, |record| *record), *plain.get(slot));
        }
        assert!(restored.pages.iter().any(|page| matches!(page, PageRepresentation::RestoredPacked(_))));
        assert!(restored.values().eq(plain.iter().copied()));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(200))]
        #[test]
        fn checkpoints_are_consistent_under_concurrent_writes(steps in vec(operation_strategy(), 1..400)) {
            let mut table = PagedTable::<LargeRecord, PER_PAGE>::new();
            let (mut model, mut at_freeze): (Vec<u64>, Vec<u64>) = (Vec::new(), Vec::new());
            let (mut disk, mut seen_pages) = (BTreeMap::new(), Vec::new());
            for step in steps.into_iter().chain([TableOperation::TakeFrozenPages(1_000), TableOperation::TakeFrozenPages(1_000), TableOperation::Freeze, TableOperation::TakeFrozenPages(1_000)]) {
                match step {
                    TableOperation::Push => {
                        table.push([[7; 32]; 32]);
                        model.push(7);
                    }
                    TableOperation::Write(index, value) if !model.is_empty() => {
                        let slot = index % model.len();
                        table.get_mut(slot)[31][31] = value;
                        model[slot] = value;
                    }
                    TableOperation::Freeze if !table.has_frozen() => {
                        table.freeze();
                        at_freeze.clone_from(&model);
                        seen_pages.clear();
                    }
                    TableOperation::TakeFrozenPages(pages_max) => {
                        let was_running = table.has_frozen();
                        for copy in table.take_frozen(pages_max) {
                            prop_assert!(!seen_pages.contains(&copy.page), "page {} was returned twice", copy.page);
                            seen_pages.push(copy.page);
                            disk.insert(copy.page, copy.bytes);
                        }
                        if was_running && !table.has_frozen() {
                            for (slot, value) in at_freeze.iter().enumerate() {
                                let (page, index_in_page) = (slot / PER_PAGE, slot % PER_PAGE);
                                let end = (index_in_page + 1) * size_of::<LargeRecord>();
                                let stored = &disk[&u32::try_from(page).unwrap()][end - 8..end];
                                prop_assert_eq!(stored, value.to_ne_bytes(), "slot {}", slot);
                            }
                        }
                    }
                    TableOperation::Write(..) | TableOperation::Freeze => {}
                }
            }
            prop_assert!(!table.has_frozen());
        }
    }
}
