//! Brings an index that was stored earlier up to date with the entries that it must have now.
//!
//! Slots are compared in ranges, by a checksum that does not depend on the order of the entries. The entries of a
//! range whose checksums differ are replaced. **The result therefore has the required entries whatever the stored
//! index contained**, and a stale index, or one from another ledger, only takes longer to update.

use super::bulk::{BulkLoader, DuplicateHashPolicy, LoadedIndex};
use super::{SlotIndex, entry_hash, entry_slot, folded_multiply, pack_entry};
use std::borrow::Cow;

/// The base-2 logarithm of the number of slots that share a checksum.
const CHECKSUM_RANGE_BITS: u32 = 12;
/// The index is built again if more than one in this many entries must be removed or inserted.
const REBUILD_THRESHOLD_DIVISOR: usize = 16;

/// An id index in the form in which it is stored.
pub struct StoredIndex<'a> {
    /// The buckets of the hash table. Their positions are trusted, so the storage must detect corruption.
    pub buckets: Cow<'a, [u64]>,
    /// The entries that were left out because the table has their hash.
    pub duplicate_hash_entries: Vec<u64>,
}

impl SlotIndex {
    /// Returns the index in its stored form.
    pub(crate) fn as_stored(&self) -> StoredIndex<'_> {
        StoredIndex { buckets: self.entries.to_slice(), duplicate_hash_entries: Vec::new() }
    }

    /// Iterates over the hashes and slots, in no particular order.
    pub(crate) fn hashes_and_slots(&self) -> impl Iterator<Item = (u32, u32)> {
        self.entries.iter().filter(|entry| **entry != 0).map(|entry| (entry_hash(*entry), entry_slot(*entry)))
    }
}

impl LoadedIndex {
    /// Returns the index in its stored form.
    pub(crate) fn into_stored(self) -> StoredIndex<'static> {
        let duplicate_hash_entries =
            self.duplicate_hash_entries.into_iter().map(|(hash, slot)| pack_entry(hash, slot)).collect();
        StoredIndex { buckets: Cow::Owned(self.index.entries.into_vec()), duplicate_hash_entries }
    }
}

fn checksum_range_of(slot: u32) -> usize {
    usize::try_from(slot >> CHECKSUM_RANGE_BITS).unwrap_or(0)
}

/// Returns an entry's contribution to the checksum of its range, which is zero for an empty bucket.
#[inline]
fn checksum_of(entry: u64) -> u64 {
    let mixed = folded_multiply(entry, 0x9e37_79b9_7f4a_7c15);
    folded_multiply(mixed, 0xa076_1d64_78bd_642f)
}

/// A stored index that is being compared with the required entries. See the module documentation.
pub(crate) struct IndexReconciler {
    stored_index: LoadedIndex,
    /// The checksum of each range's stored entries, or zero once they are known to be correct.
    unverified_checksums: Vec<u64>,
    /// The required entries of ranges that differ, followed by those of the current range.
    entries_to_reconcile: Vec<(u32, u32)>,
    /// The current range, the position of its entries in `entries_to_reconcile`, and their checksum.
    current_range: usize,
    range_start: usize,
    checksum: u64,
}

impl IndexReconciler {
    /// Returns `None` if the buckets cannot be those of an index.
    pub(crate) fn from_stored(stored_index: StoredIndex<'_>) -> Option<Self> {
        let entries = stored_index.buckets.into_owned();
        let bucket_count_log2 = Some(entries.len()).filter(|len| len.is_power_of_two())?.ilog2();
        let (mut unverified_checksums, mut len) =
            (vec![0_u64; checksum_range_of(u32::MAX).saturating_add(1)], 0_usize);
        // Empty buckets add zero to the last range, which saves an unpredictable branch.
        for entry in entries.iter().chain(&stored_index.duplicate_hash_entries) {
            let checksum = &mut unverified_checksums[checksum_range_of(entry_slot(*entry))];
            *checksum = checksum.wrapping_add(checksum_of(*entry));
            len = len.wrapping_add(usize::from(*entry != 0));
        }
        let len = len.checked_sub(stored_index.duplicate_hash_entries.len())?;
        if !(4..=32).contains(&bucket_count_log2) || len > (entries.len() / 4).saturating_mul(3) {
            return None;
        }
        let duplicate_hash_entries = stored_index
            .duplicate_hash_entries
            .iter()
            .map(|entry| (entry_hash(*entry), entry_slot(*entry)))
            .collect();
        let stored_index = LoadedIndex {
            index: SlotIndex { entries: entries.into(), bucket_count_log2, len },
            duplicate_hash_entries,
        };
        Some(Self {
            stored_index,
            unverified_checksums,
            entries_to_reconcile: Vec::new(),
            current_range: 0,
            range_start: 0,
            checksum: 0,
        })
    }

    /// Adds required entries. The entries of a range must be consecutive.
    pub(crate) fn extend(&mut self, entries: &[(u32, u32)]) {
        for entries in
            entries.chunk_by(|(_, one), (_, other)| checksum_range_of(*one) == checksum_range_of(*other))
        {
            let range = checksum_range_of(entries[0].1);
            if range != self.current_range {
                self.finish_checksum_range();
                self.current_range = range;
            }
            let checksums = entries.iter().map(|(hash, slot)| checksum_of(pack_entry(*hash, *slot)));
            self.checksum = checksums.fold(self.checksum, u64::wrapping_add);
            self.entries_to_reconcile.extend_from_slice(entries);
        }
    }

    fn finish_checksum_range(&mut self) {
        if self.unverified_checksums[self.current_range] == std::mem::take(&mut self.checksum) {
            self.unverified_checksums[self.current_range] = 0;
            self.entries_to_reconcile.truncate(self.range_start);
        }
        self.range_start = self.entries_to_reconcile.len();
    }

    /// Returns an index of exactly the required entries.
    pub(crate) fn finish(mut self, repeated_hashes: DuplicateHashPolicy) -> LoadedIndex {
        self.finish_checksum_range();
        let Self {
            stored_index: LoadedIndex { mut index, mut duplicate_hash_entries },
            unverified_checksums,
            mut entries_to_reconcile,
            ..
        } = self;
        let is_stale = |(_, slot): &(u32, u32)| unverified_checksums[checksum_range_of(*slot)] != 0;
        let has_stale = unverified_checksums.iter().any(|checksum| *checksum != 0);
        let stale: Vec<_> =
            if has_stale { index.hashes_and_slots().filter(is_stale).collect() } else { Vec::new() };
        duplicate_hash_entries.retain(|entry| !is_stale(entry));
        entries_to_reconcile.append(&mut duplicate_hash_entries);
        if stale.len().saturating_add(entries_to_reconcile.len()) > index.len / REBUILD_THRESHOLD_DIVISOR {
            let count = index.len.saturating_sub(stale.len()).saturating_add(entries_to_reconcile.len());
            let mut loader = BulkLoader::with_capacity(count);
            loader.extend(
                index.hashes_and_slots().filter(|entry| !is_stale(entry)).chain(entries_to_reconcile),
            );
            return loader.finish(repeated_hashes);
        }
        for (hash, slot) in stale {
            index.remove(hash, slot);
        }
        let mut loaded = LoadedIndex { index, duplicate_hash_entries };
        for (hash, slot) in entries_to_reconcile {
            loaded.add(hash, slot, repeated_hashes);
        }
        loaded
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::collections::{BTreeMap, BTreeSet};

    /// Entries in 400 ranges, some with equal hashes. A change replaces, adds or removes the entry of a slot.
    fn entries(changes: &[(u32, Option<u32>)]) -> Vec<(u32, u32)> {
        let initial = (0..1_600_u32).map(|n| (n << 10, (n % 1_590).wrapping_mul(0x9e37_79b1)));
        let mut hashes: BTreeMap<u32, Option<u32>> = initial.map(|(slot, hash)| (slot, Some(hash))).collect();
        hashes.extend(changes.iter().map(|(number, hash)| (number << 9, *hash)));
        hashes.into_iter().filter_map(|(slot, hash)| Some((hash?, slot))).collect()
    }

    fn changes() -> impl Strategy<Value = Vec<(u32, Option<u32>)>> {
        let change = || (0..3_400_u32, proptest::option::of(prop_oneof![any::<u32>(), 0..3_u32]));
        prop_oneof![vec(change(), 0..6), vec(change(), 0..300)]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn reconciled_index_is_correct_for_any_stored_index(
            before in changes(),
            after in changes(),
            mode in prop_oneof![Just(false), Just(true)],
        ) {
            let mode = if mode { DuplicateHashPolicy::ReturnToCaller } else { DuplicateHashPolicy::Insert };
            let (stored, required) = (entries(&before), entries(&after));
            let mut loader = BulkLoader::with_capacity(stored.len());
            loader.extend(stored);
            let mut reconciler = IndexReconciler::from_stored(loader.finish(mode).into_stored()).unwrap();
            required.chunks(7).for_each(|entries| reconciler.extend(entries));
            let LoadedIndex { index, duplicate_hash_entries } = reconciler.finish(mode);
            prop_assert_eq!(index.len().saturating_add(duplicate_hash_entries.len()), required.len());
            prop_assert_eq!(index.hashes_and_slots().count(), index.len());
            for (hash, slot) in &required {
                let is_indexed = index.find(*hash, |other| other == *slot).is_some();
                prop_assert_ne!(is_indexed, duplicate_hash_entries.contains(&(*hash, *slot)));
            }
            let hashes: BTreeSet<u32> = required.iter().map(|(hash, _)| *hash).collect();
            prop_assert_eq!(index.len(), if mode == DuplicateHashPolicy::ReturnToCaller { hashes.len() } else { required.len() });
        }
    }

    #[test]
    fn current_index_is_used_without_a_copy() {
        let required = entries(&[]);
        let mut loader = BulkLoader::with_capacity(required.len());
        loader.extend(required.iter().copied());
        let stored = loader.finish(DuplicateHashPolicy::Insert).into_stored();
        let address = stored.buckets.as_ptr();
        let mut reconciler = IndexReconciler::from_stored(stored).unwrap();
        reconciler.extend(&required);
        assert_eq!(reconciler.finish(DuplicateHashPolicy::Insert).index.entries.to_slice().as_ptr(), address);
    }

    #[test]
    fn malformed_stored_indexes_are_rejected() {
        for buckets in [vec![], vec![0; 8], vec![0; 24], vec![1; 16]] {
            assert!(
                IndexReconciler::from_stored(StoredIndex {
                    buckets: buckets.into(),
                    duplicate_hash_entries: Vec::new()
                })
                .is_none()
            );
        }
    }
}
