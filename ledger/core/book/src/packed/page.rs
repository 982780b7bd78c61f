//! A page whose cold records are packed. The others are stored as they are, without gaps.
//!
//! A reference to a cold record unpacks all cold records of the page into a temporary copy, which lasts until
//! [`PackedPage::free_unpacked_records`]. While the copy exists, it is authoritative.

#![allow(clippy::arithmetic_side_effects, reason = "positions and counts are bounded by the size of a page")]

use super::columns::{COLUMN_BYTES, PackedRows};
use super::spill::{ColdRows, SpillArea};
use std::sync::{Arc, OnceLock};
use zerocopy::{FromBytes, Immutable, IntoBytes};

const RECORDS_PER_GROUP: usize = 32;

/// The layout of [`RECORDS_PER_GROUP`] consecutive records.
#[derive(Clone, Copy)]
struct RecordGroupLayout {
    /// A bit for each record, set if it is cold.
    cold_record_bitmap: u32,
    /// The number of cold records in earlier groups.
    preceding_cold_count: u32,
}

/// A record's position among the hot or the cold records of its page.
enum HotOrColdPosition {
    Hot(usize),
    Cold(usize),
}

/// A page whose cold records are packed. See the module documentation.
#[derive(Clone)]
pub(crate) struct PackedPage<T> {
    group_layouts: Box<[RecordGroupLayout]>,
    hot_records: Box<[T]>,
    packed_cold_records: ColdRows,
    cold_len: usize,
    unpacked_cold_records: OnceLock<Box<[T]>>,
    /// Whether `unpacked_cold_records` may differ from `packed_cold_records`.
    is_modified: bool,
}

impl<T: Copy + FromBytes + IntoBytes + Immutable> PackedPage<T> {
    /// Creates a page of these records. `is_cold` has a flag for each of them.
    pub(crate) fn new(records: &[T], is_cold: &[bool], spill: Option<&Arc<SpillArea>>) -> Self {
        assert!(records.len() == is_cold.len(), "every record is either hot or cold");
        assert!(size_of::<T>().is_multiple_of(COLUMN_BYTES), "a record consists of whole columns");
        let mut preceding_cold_count = 0;
        let group = |flags: &[bool]| {
            let cold = flags.iter().rev().fold(0_u32, |bits, is_cold| (bits << 1) | u32::from(*is_cold));
            let group = RecordGroupLayout { cold_record_bitmap: cold, preceding_cold_count };
            preceding_cold_count += cold.count_ones();
            group
        };
        let group_layouts = is_cold.chunks(RECORDS_PER_GROUP).map(group).collect();
        let cold_len = is_cold.iter().filter(|is_cold| **is_cold).count();
        let (mut hot_records, mut cold) =
            (Vec::with_capacity(records.len() - cold_len), Vec::with_capacity(cold_len));
        for (record, is_cold) in records.iter().zip(is_cold) {
            if *is_cold { cold.push(*record) } else { hot_records.push(*record) }
        }
        let (hot_records, cold) =
            (hot_records.into_boxed_slice(), PackedRows::pack(cold.as_bytes(), size_of::<T>()));
        Self {
            group_layouts,
            hot_records,
            packed_cold_records: ColdRows::new(cold, cold_len, spill),
            cold_len,
            unpacked_cold_records: OnceLock::new(),
            is_modified: false,
        }
    }

    #[inline]
    fn locate(&self, index: usize) -> HotOrColdPosition {
        let (group, bit) =
            (self.group_layouts[index / RECORDS_PER_GROUP], 1_u32 << (index % RECORDS_PER_GROUP));
        let cold_before = group.preceding_cold_count + (group.cold_record_bitmap & (bit - 1)).count_ones();
        let cold_before = usize::try_from(cold_before).unwrap_or(usize::MAX);
        if group.cold_record_bitmap & bit == 0 {
            HotOrColdPosition::Hot(index - cold_before)
        } else {
            HotOrColdPosition::Cold(cold_before)
        }
    }

    fn unpack_record(&self, position: usize) -> T {
        let mut record = T::new_zeroed();
        self.packed_cold_records.with_rows(|rows| rows.read(position, record.as_mut_bytes()));
        record
    }

    #[cold]
    fn unpacked_cold_records(&self) -> &[T] {
        self.unpacked_cold_records.get_or_init(|| self.unpack_all_cold_records())
    }

    fn unpack_all_cold_records(&self) -> Box<[T]> {
        let mut records = vec![T::new_zeroed(); self.cold_len];
        self.packed_cold_records.with_rows(|rows| rows.read_all(records.as_mut_bytes()));
        records.into_boxed_slice()
    }

    /// Returns copies of all records, without keeping the cold ones unpacked.
    pub(crate) fn read_all(&self) -> Vec<T> {
        let cold =
            self.unpacked_cold_records.get().cloned().unwrap_or_else(|| self.unpack_all_cold_records());
        let record = |index| match self.locate(index) {
            HotOrColdPosition::Hot(position) => self.hot_records[position],
            HotOrColdPosition::Cold(position) => cold[position],
        };
        (0..self.hot_records.len() + self.cold_len).map(record).collect()
    }

    /// Returns a record. If it is cold, calls `on_unpack`.
    pub(crate) fn get(&self, index: usize, on_unpack: impl FnOnce()) -> &T {
        match self.locate(index) {
            HotOrColdPosition::Hot(position) => &self.hot_records[position],
            HotOrColdPosition::Cold(position) => {
                on_unpack();
                &self.unpacked_cold_records()[position]
            }
        }
    }

    /// Mutable version of [`PackedPage::get`].
    pub(crate) fn get_mut(&mut self, index: usize, on_unpack: impl FnOnce()) -> &mut T {
        match self.locate(index) {
            HotOrColdPosition::Hot(position) => &mut self.hot_records[position],
            HotOrColdPosition::Cold(position) => {
                on_unpack();
                self.unpacked_cold_records();
                self.is_modified = true;
                &mut self.unpacked_cold_records.get_mut().expect("the page was just unpacked")[position]
            }
        }
    }

    /// Returns a copy of a record, without unpacking the others.
    pub(crate) fn read(&self, index: usize) -> T {
        match self.locate(index) {
            HotOrColdPosition::Hot(position) => self.hot_records[position],
            HotOrColdPosition::Cold(position) => self
                .unpacked_cold_records
                .get()
                .map_or_else(|| self.unpack_record(position), |unpacked| unpacked[position]),
        }
    }

    /// Frees the temporary copy of the cold records, after packing any changes to it.
    pub(crate) fn free_unpacked_records(&mut self) {
        let is_modified = core::mem::take(&mut self.is_modified);
        if let Some(unpacked) = self.unpacked_cold_records.take().filter(|_| is_modified) {
            self.packed_cold_records =
                ColdRows::InMemory(PackedRows::pack(unpacked.as_bytes(), size_of::<T>()));
        }
    }

    /// Returns the number of bytes allocated, including this value.
    pub(crate) fn allocated_bytes(&self) -> usize {
        let unpacked = self.unpacked_cold_records.get().map_or(0, |unpacked| size_of_val(&**unpacked));
        let records = size_of_val(&*self.hot_records) + self.packed_cold_records.allocated_bytes() + unpacked;
        size_of::<Self>() + size_of_val(&*self.group_layouts) + records
    }
}
