//! Tables of fixed records in 64 KiB pages: what the book keeps in memory and a checkpoint writes to disk.
//!
//! **Invariants.** A slot never moves. Between [`PagedTable::freeze`] and the last page that
//! [`PagedTable::take_frozen`] hands out, every page that was changed before the freeze is copied exactly once,
//! as it was at the freeze: by `take_frozen`, or before it by a write. So a checkpoint sees one moment while commands go on.
//!
//! One command may write to ten thousand pages, whose copies would take a second. So a write to a page that is to be copied keeps the
//! record that it changes, which the copy has back, and only one in `WRITES_PER_COPY` copies its page.

use zerocopy::{FromBytes, FromZeros, Immutable, IntoBytes, KnownLayout};

/// Bytes in a page.
pub const PAGE_BYTES: usize = 65_536;

/// While pages wait to be copied, a write takes half a microsecond longer for that, and of the accounts an eighth is kept at most.
const WRITES_PER_COPY: usize = if cfg!(test) { 4 } else { 64 };

/// A page as it was at the freeze.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PageCopy {
    /// Which page of its table.
    pub page: u32,
    /// Its records' bytes, zeros behind them: exactly [`PAGE_BYTES`].
    pub bytes: Vec<u8>,
}

/// What became of a page since the last checkpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mark {
    /// As the last checkpoint has it.
    Clean,
    /// Changed since.
    Changed,
    /// Changed before the running checkpoint's freeze, not yet copied.
    Frozen,
}

/// A record that a page can hold.
pub trait Record: Copy + Default + FromBytes + IntoBytes + Immutable + KnownLayout {}
impl<T: Copy + Default + FromBytes + IntoBytes + Immutable + KnownLayout> Record for T {}

/// The bytes of a page that holds these records.
pub fn page_bytes<T: Record>(records: &[T]) -> Vec<u8> {
    let (mut bytes, records) = (vec![0; PAGE_BYTES], records.as_bytes());
    assert!(records.len() <= PAGE_BYTES, "a page's records fit a page");
    bytes[..records.len()].copy_from_slice(records);
    bytes
}

/// A page in memory: aligned to cache lines, so that a record of 128 bytes lies on two of them, not on three.
#[derive(FromBytes)]
#[repr(C, align(64))]
struct Page<T, const PER_PAGE: usize>([T; PER_PAGE]);

/// A record of a frozen page, before a write changed it.
struct SavedRecord<T> {
    record: T,
    place: u16,
    /// The one that was kept before it of the same page, counted from 1; 0 is none.
    before: u32,
}

/// A growing table of records, `PER_PAGE` to a page: as many as fit.
pub struct PagedTable<T, const PER_PAGE: usize> {
    pages: Vec<Box<Page<T, PER_PAGE>>>,
    marks: Vec<Mark>,
    len: usize,
    copies: Vec<PageCopy>,
    kept: Vec<SavedRecord<T>>,
    /// For each page the last record of it that is kept, as in [`SavedRecord::before`].
    last_kept: Vec<u32>,
    next_frozen: usize,
}

#[allow(
    clippy::unnecessary_box_returns,
    reason = "a page is made where it stays: on the heap, never on the stack"
)]
fn empty_page<T: Record, const PER_PAGE: usize>() -> Box<Page<T, PER_PAGE>> {
    Page::new_box_zeroed().expect("there is memory for one more page")
}

/// How many records fit a page.
#[allow(
    clippy::arithmetic_side_effects,
    reason = "evaluated by the compiler: a record of no size does not build"
)]
pub const fn per_page<T>() -> usize {
    PAGE_BYTES / size_of::<T>()
}

impl<T: Record, const PER_PAGE: usize> Default for PagedTable<T, PER_PAGE> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Record, const PER_PAGE: usize> PagedTable<T, PER_PAGE> {
    /// An empty table.
    pub fn new() -> Self {
        const { assert!(PER_PAGE == per_page::<T>(), "a page holds as many records as fit") };
        let (pages, marks, copies) = (Vec::new(), Vec::new(), Vec::new());
        Self { pages, marks, len: 0, copies, kept: Vec::new(), last_kept: Vec::new(), next_frozen: 0 }
    }

    /// How many records it holds.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether it holds none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The page of a slot, and its place there.
    #[inline]
    #[allow(
        clippy::arithmetic_side_effects,
        reason = "a page holds at least one record, so never a division by zero"
    )]
    fn place(slot: usize) -> (usize, usize) {
        (slot / PER_PAGE, slot % PER_PAGE)
    }

    /// The record in `slot`, which must exist.
    #[inline]
    pub fn get(&self, slot: usize) -> &T {
        let (page, place) = Self::place(slot);
        &self.pages[page].0[place]
    }

    /// The record in `slot`, which must exist, to be changed.
    #[inline]
    pub fn get_mut(&mut self, slot: usize) -> &mut T {
        let (page, place) = Self::place(slot);
        if self.marks[page] != Mark::Changed {
            self.note_change(page, place);
        }
        &mut self.pages[page].0[place]
    }

    /// Appends a record and returns its slot.
    pub fn push(&mut self, record: T) -> usize {
        let slot = self.len;
        if slot.is_multiple_of(PER_PAGE) {
            self.pages.push(empty_page());
            self.marks.push(Mark::Changed);
            self.last_kept.push(0);
        }
        self.len = slot.checked_add(1).expect("a table fits memory");
        *self.get_mut(slot) = record;
        slot
    }

    /// All records in slot order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        (0..self.len).map(|slot| self.get(slot))
    }

    #[cold]
    fn note_change(&mut self, page: usize, place: usize) {
        if self.marks[page] == Mark::Frozen {
            self.keep(page, place);
            if !self.kept.len().is_multiple_of(WRITES_PER_COPY) {
                return;
            }
            let copy = self.copy(page);
            self.copies.push(copy);
        }
        self.marks[page] = Mark::Changed;
    }

    fn keep(&mut self, page: usize, place: usize) {
        let (record, before) = (self.pages[page].0[place], self.last_kept[page]);
        let place = u16::try_from(place).expect("a page has at most 2^16 records");
        self.kept.push(SavedRecord { record, place, before });
        self.last_kept[page] =
            u32::try_from(self.kept.len()).expect("64 records for each page are below 2^32");
    }

    /// A page as it was at the freeze.
    fn copy(&mut self, page: usize) -> PageCopy {
        let mut bytes = page_bytes(&self.pages[page].0);
        // From the last one back: the first of a place is as it was at the freeze.
        let mut next = core::mem::take(&mut self.last_kept[page]);
        let index = |number: u32| usize::try_from(number.checked_sub(1)?).ok();
        while let Some(kept) = index(next).map(|index| &self.kept[index]) {
            let begins = usize::from(kept.place).saturating_mul(size_of::<T>());
            bytes[begins..][..size_of::<T>()].copy_from_slice(kept.record.as_bytes());
            next = kept.before;
        }
        PageCopy { page: u32::try_from(page).expect("a table has fewer than 2^32 pages"), bytes }
    }

    /// Takes the changed pages as they are now for a checkpoint; returns how many there are.
    ///
    /// # Panics
    /// When an earlier freeze has not been taken to its end: two checkpoints never overlap.
    pub fn freeze(&mut self) -> usize {
        assert!(!self.has_frozen(), "a checkpoint ends before the next one begins");
        (self.next_frozen, self.kept) = (0, Vec::new());
        let mut count = 0usize;
        for mark in &mut self.marks {
            match mark {
                Mark::Clean => {}
                Mark::Changed | Mark::Frozen => {
                    *mark = Mark::Frozen;
                    count = count.saturating_add(1);
                }
            }
        }
        count
    }

    /// Whether pages of the last freeze are still to be taken.
    pub fn has_frozen(&self) -> bool {
        !self.copies.is_empty()
            || self.marks[self.next_frozen.min(self.marks.len())..].contains(&Mark::Frozen)
    }

    /// Up to `pages_max` pages of the last freeze, and all that writes have copied meanwhile; empty at the end.
    pub fn take_frozen(&mut self, pages_max: usize) -> Vec<PageCopy> {
        let mut taken = core::mem::take(&mut self.copies);
        while taken.len() < pages_max && self.next_frozen < self.marks.len() {
            let page = self.next_frozen;
            if self.marks[page] == Mark::Frozen {
                self.marks[page] = if self.last_kept[page] == 0 { Mark::Clean } else { Mark::Changed };
                taken.push(self.copy(page));
            }
            self.next_frozen = page.saturating_add(1);
        }
        if self.next_frozen == self.marks.len() {
            self.kept = Vec::new();
        }
        taken
    }

    /// Appends a page of a checkpoint while a table is being restored.
    pub(crate) fn restore_page(&mut self, bytes: &[u8]) {
        let mut page: Box<Page<T, PER_PAGE>> = empty_page();
        let records = page.0.as_mut_bytes();
        records.copy_from_slice(&bytes[..records.len()]);
        self.pages.push(page);
        self.marks.push(Mark::Clean);
        self.last_kept.push(0);
    }

    /// The records of the page that was restored last, with their slots. Behind the table's last record come empty ones.
    pub(crate) fn restored_last(&self) -> impl Iterator<Item = (u32, &T)> {
        let page = self.pages.len().saturating_sub(1);
        let first = u32::try_from(page.saturating_mul(PER_PAGE)).unwrap_or(u32::MAX);
        (first..).zip(self.pages.last().into_iter().flat_map(|page| &page.0))
    }

    /// Ends restoring: says how many records the pages hold. False where the pages are too few or too many.
    #[must_use]
    pub(crate) fn restore_len(&mut self, len: usize) -> bool {
        self.len = len;
        self.pages.len() == len.div_ceil(PER_PAGE)
    }
}

#[cfg(test)]
#[allow(clippy::arithmetic_side_effects, reason = "of small numbers that a test makes")]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    /// Eight to a page.
    type Large = [[u64; 32]; 32];
    const PER_PAGE: usize = per_page::<Large>();

    #[derive(Clone, Debug)]
    enum Step {
        Push,
        Write(usize, u64),
        Freeze,
        Take(usize),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            2 => Just(Step::Push),
            // Some places again and again.
            12 => (prop_oneof![0..3_usize, any::<usize>()], any::<u64>()).prop_map(|(at, value)| Step::Write(at, value)),
            1 => Just(Step::Freeze),
            2 => (1..4_usize).prop_map(Step::Take),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(200))]
        #[test]
        fn checkpoints_hold_each_moment_whole_while_writes_go_on(steps in vec(step(), 1..400)) {
            let mut table = PagedTable::<Large, PER_PAGE>::new();
            let (mut model, mut at_freeze): (Vec<u64>, Vec<u64>) = (Vec::new(), Vec::new());
            let (mut disk, mut came) = (BTreeMap::new(), Vec::new());
            for step in steps.into_iter().chain([Step::Take(1_000), Step::Take(1_000), Step::Freeze, Step::Take(1_000)]) {
                match step {
                    Step::Push => {
                        table.push([[7; 32]; 32]);
                        model.push(7);
                    }
                    Step::Write(at, value) if !model.is_empty() => {
                        let slot = at % model.len();
                        table.get_mut(slot)[31][31] = value;
                        model[slot] = value;
                    }
                    Step::Freeze if !table.has_frozen() => {
                        table.freeze();
                        at_freeze.clone_from(&model);
                        came.clear();
                    }
                    Step::Take(most) => {
                        let was_running = table.has_frozen();
                        for copy in table.take_frozen(most) {
                            prop_assert!(!came.contains(&copy.page), "page {} came twice", copy.page);
                            came.push(copy.page);
                            disk.insert(copy.page, copy.bytes);
                        }
                        if was_running && !table.has_frozen() {
                            for (slot, value) in at_freeze.iter().enumerate() {
                                let (page, place) = (slot / PER_PAGE, slot % PER_PAGE);
                                let end = (place + 1) * size_of::<Large>();
                                let stored = &disk[&u32::try_from(page).unwrap()][end - 8..end];
                                prop_assert_eq!(stored, value.to_ne_bytes(), "slot {}", slot);
                            }
                        }
                    }
                    Step::Write(..) | Step::Freeze => {}
                }
            }
            prop_assert!(!table.has_frozen());
        }
    }
}
