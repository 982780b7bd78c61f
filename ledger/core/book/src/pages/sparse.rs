//! A page of which only some records are in memory.

#![allow(clippy::arithmetic_side_effects, reason = "positions and counts are bounded by the size of a page")]

const WORD_BITS: usize = 64;

/// One bit for each record of a page, set if the record is in memory.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ResidencyBitmap(pub(super) Box<[u64]>);

fn count_set_bits(word: u64) -> usize {
    usize::try_from(word.count_ones()).unwrap_or(WORD_BITS)
}

impl ResidencyBitmap {
    /// Returns the residency of a page of `records` records, of which none is in memory.
    pub(super) fn empty(records: usize) -> Self {
        Self(vec![0; records.div_ceil(WORD_BITS)].into_boxed_slice())
    }

    pub(super) fn insert(&mut self, index: usize) {
        self.0[index / WORD_BITS] |= 1 << (index % WORD_BITS);
    }

    #[inline]
    pub(super) fn contains(&self, index: usize) -> bool {
        (self.0[index / WORD_BITS] >> (index % WORD_BITS)) & 1 == 1
    }

    /// Returns the number of resident records before `index`.
    #[inline]
    fn resident_count_before(&self, index: usize) -> usize {
        let before: usize = self.0[..index / WORD_BITS].iter().map(|word| count_set_bits(*word)).sum();
        before + count_set_bits(self.0[index / WORD_BITS] & ((1 << (index % WORD_BITS)) - 1))
    }

    pub(super) fn resident_count(&self) -> usize {
        self.0.iter().map(|word| count_set_bits(*word)).sum()
    }
}

/// A partly evicted page: its resident records, without gaps, and the bitmap that locates them.
#[derive(Clone)]
pub(super) struct SparsePage<T> {
    pub(super) residency: ResidencyBitmap,
    records: Vec<T>,
}

impl<T: Copy> SparsePage<T> {
    /// Creates a sparse page from `all` the records of a page, keeping those that `residency` marks as resident.
    pub(super) fn new(residency: ResidencyBitmap, all: &[T]) -> Self {
        let mut records = Vec::with_capacity(residency.resident_count());
        let resident = all.iter().enumerate().filter(|(index, _)| residency.contains(*index));
        records.extend(resident.map(|(_, record)| *record));
        Self { residency, records }
    }

    #[inline]
    pub(super) fn get(&self, index: usize) -> Option<&T> {
        self.residency.contains(index).then(|| &self.records[self.residency.resident_count_before(index)])
    }

    #[inline]
    pub(super) fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        self.residency.contains(index).then(|| &mut self.records[self.residency.resident_count_before(index)])
    }

    /// Adds a record that is not resident.
    pub(super) fn insert(&mut self, index: usize, record: T) {
        self.records.insert(self.residency.resident_count_before(index), record);
        self.residency.insert(index);
    }

    pub(super) fn allocated_bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.residency.0) + self.records.capacity() * size_of::<T>()
    }
}
