//! Tracks each borrower's exposure to a product. A borrower's open loans of a product form one linked list,
//! so that per-borrower limits and borrower counts do not need a map with ten million entries.
//!
//! **Invariants.** A loan is on a list if and only if it has outstanding principal. A borrower without such
//! loans has no list. The lists are derived from the loan records and are not stored in checkpoints.

use super::LoanSlot;
use crate::ProductNumber;
use crate::slots::{BulkLoader, DuplicateHashPolicy, LoadedIndex, SlotIndex, StoredIndex, hash_of};

const END_OF_LIST: LoanSlot = LoanSlot::MAX;

/// A borrower of a product, identified by the product id and the customer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BorrowerKey {
    pub(crate) product_id: ProductNumber,
    pub(crate) customer: u128,
}

impl BorrowerKey {
    /// The hash omits the product, because a restore knows a loan's product only after it has read all loans.
    fn hash(self) -> u32 {
        hash_of(self.customer)
    }
}

/// The per-borrower lists of open loans. See the module documentation.
#[derive(Clone)]
pub(crate) struct OpenLoansByBorrower {
    /// The first loan of each borrower's list.
    first_loan_by_borrower: SlotIndex,
    /// The next loan on the same list, under the [`hash_of_loan_slot`] of each loan that has one.
    next_loan_by_loan: SlotIndex,
}

impl Default for OpenLoansByBorrower {
    fn default() -> Self {
        Self { first_loan_by_borrower: SlotIndex::with_capacity(0), next_loan_by_loan: SlotIndex::default() }
    }
}

/// Spreads slots over the range of hashes. The factor is odd, so no two slots have the same key.
fn hash_of_loan_slot(slot: LoanSlot) -> u32 {
    slot.wrapping_mul(0x9e37_79b1)
}

impl OpenLoansByBorrower {
    fn next(&self, slot: LoanSlot) -> LoanSlot {
        self.next_loan_by_loan.candidate(hash_of_loan_slot(slot)).unwrap_or(END_OF_LIST)
    }

    /// Sets a loan's successor and returns the previous one.
    fn replace_next(&mut self, slot: LoanSlot, next: LoanSlot) -> LoanSlot {
        let previous = self.next(slot);
        if previous != END_OF_LIST {
            self.next_loan_by_loan.remove(hash_of_loan_slot(slot), previous);
        }
        if next != END_OF_LIST {
            self.next_loan_by_loan.insert(hash_of_loan_slot(slot), next);
        }
        previous
    }

    /// Rebuilds the lists from an index of the open loans by the hash of their customer. Also returns the loans that
    /// are not their borrower's first.
    pub(crate) fn restore(
        LoadedIndex { index, duplicate_hash_entries }: LoadedIndex,
        borrower_of: impl Fn(LoanSlot) -> BorrowerKey,
    ) -> (Self, Vec<LoanSlot>) {
        let mut borrowers = Self { first_loan_by_borrower: index, next_loan_by_loan: SlotIndex::default() };
        let additional = duplicate_hash_entries
            .into_iter()
            .filter(|(hash, slot)| !borrowers.add_with_borrower_hash(*hash, *slot, &borrower_of));
        let additional = additional.map(|(_, slot)| slot).collect();
        (borrowers, additional)
    }

    /// Returns an index of all open loans by the hash of their customer, such as [`Self::restore`] takes.
    pub(crate) fn to_stored_index(&self) -> StoredIndex<'static> {
        let mut loader = BulkLoader::with_capacity(
            self.first_loan_by_borrower.len().saturating_add(self.next_loan_by_loan.len()),
        );
        for (hash, first) in self.first_loan_by_borrower.hashes_and_slots() {
            let next = |slot: &LoanSlot| Some(self.next(*slot)).filter(|next| *next != END_OF_LIST);
            loader.extend(core::iter::successors(Some(first), next).map(|slot| (hash, slot)));
        }
        loader.finish(DuplicateHashPolicy::ReturnToCaller).into_stored()
    }

    /// Shrinks the index to fit the remaining borrowers.
    pub(crate) fn shrink_to_fit(&mut self) {
        self.first_loan_by_borrower.extract_matching(&|_| false);
    }

    /// Prefetches the index entry in a borrower's home bucket.
    pub(crate) fn prefetch_index_entry(&self, borrower: BorrowerKey) {
        self.first_loan_by_borrower.prefetch(borrower.hash());
    }

    /// Returns a borrower's open loans. `borrower_of` maps a loan to its borrower.
    pub(crate) fn open_loan_slots(
        &self,
        borrower: BorrowerKey,
        borrower_of: impl Fn(LoanSlot) -> BorrowerKey,
    ) -> impl Iterator<Item = LoanSlot> + '_ {
        let mut cursor = self
            .first_loan_by_borrower
            .find(borrower.hash(), |slot| borrower_of(slot) == borrower)
            .unwrap_or(END_OF_LIST);
        core::iter::from_fn(move || {
            let slot = Some(cursor).filter(|slot| *slot != END_OF_LIST)?;
            cursor = self.next(slot);
            Some(slot)
        })
    }

    /// Adds a loan to its borrower's list. Returns true if it is the first loan on the list.
    pub(crate) fn add(&mut self, slot: LoanSlot, borrower_of: impl Fn(LoanSlot) -> BorrowerKey) -> bool {
        self.add_with_borrower_hash(borrower_of(slot).hash(), slot, borrower_of)
    }

    fn add_with_borrower_hash(
        &mut self,
        hash: u32,
        slot: LoanSlot,
        borrower_of: impl Fn(LoanSlot) -> BorrowerKey,
    ) -> bool {
        let first = self.first_loan_by_borrower.find(hash, |first| borrower_of(first) == borrower_of(slot));
        if let Some(first) = first {
            let second = self.replace_next(first, slot);
            self.replace_next(slot, second);
        } else {
            self.first_loan_by_borrower.insert(hash, slot);
        }
        first.is_none()
    }

    /// Removes a loan from its borrower's list. Returns true if it was the last loan on the list.
    pub(crate) fn remove(&mut self, slot: LoanSlot, borrower_of: impl Fn(LoanSlot) -> BorrowerKey) -> bool {
        let borrower = borrower_of(slot);
        let hash = borrower.hash();
        let first = self.first_loan_by_borrower.find(hash, |first| borrower_of(first) == borrower);
        let first = first.expect("an open loan is on its borrower's list");
        let after = self.replace_next(slot, END_OF_LIST);
        if first == slot {
            self.first_loan_by_borrower.remove(hash, slot);
            if after != END_OF_LIST {
                self.first_loan_by_borrower.insert(hash, after);
            }
            return after == END_OF_LIST;
        }
        let mut before = first;
        while self.next(before) != slot {
            before = self.next(before);
            assert!(before != END_OF_LIST, "an open loan is on its borrower's list");
        }
        self.replace_next(before, after);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProductNumber;
    use crate::restored_index::RestoreIndexBuilder;

    fn restore_loans(
        count: u32,
        borrower_of: impl Fn(LoanSlot) -> BorrowerKey,
    ) -> (OpenLoansByBorrower, Vec<LoanSlot>) {
        let mut index =
            RestoreIndexBuilder::for_record_count(count.into(), DuplicateHashPolicy::ReturnToCaller);
        (0..count).for_each(|slot| index.add(borrower_of(slot).customer, slot));
        OpenLoansByBorrower::restore(index.finish(), borrower_of)
    }

    #[test]
    fn a_customer_has_one_list_for_each_product() {
        let borrower_of = |slot: LoanSlot| BorrowerKey {
            product_id: crate::ProductNumber(u128::from(slot % 2)),
            customer: 5,
        };
        let (mut borrowers, additional) = restore_loans(5, borrower_of);
        assert_eq!(additional, [2, 3, 4]);
        assert!(borrowers.open_loan_slots(borrower_of(1), borrower_of).eq([1, 3]));
        let stored = borrowers.to_stored_index();
        let indexed = stored.buckets.iter().filter(|bucket| **bucket != 0).count();
        assert_eq!(
            (indexed, stored.duplicate_hash_entries.len()),
            (1, 4),
            "every loan is stored, and one for each hash is indexed"
        );
        assert!(!borrowers.remove(1, borrower_of) && borrowers.remove(3, borrower_of));
        assert!(borrowers.open_loan_slots(borrower_of(0), borrower_of).eq([0, 4, 2]));
    }

    #[test]
    fn borrower_lists_track_added_and_removed_loans() {
        let borrower_of =
            |slot: LoanSlot| BorrowerKey { product_id: ProductNumber(7), customer: u128::from(slot % 3) };
        let mut borrowers = OpenLoansByBorrower::default();
        let firsts: Vec<bool> = (0..9).map(|slot| borrowers.add(slot, borrower_of)).collect();
        assert_eq!(firsts, [true, true, true, false, false, false, false, false, false]);
        let (restored, mut additional) = restore_loans(9, borrower_of);
        additional.sort_unstable();
        assert_eq!(additional, [3, 4, 5, 6, 7, 8]);
        let loans = |borrowers: &OpenLoansByBorrower, customer| {
            let mut loans: Vec<LoanSlot> = borrowers
                .open_loan_slots(BorrowerKey { product_id: ProductNumber(7), customer }, borrower_of)
                .collect();
            loans.sort_unstable();
            loans
        };
        assert_eq!(loans(&borrowers, 1), [1, 4, 7]);
        assert_eq!(loans(&restored, 1), [1, 4, 7]);
        assert!(!borrowers.remove(1, borrower_of) && !borrowers.remove(7, borrower_of));
        assert_eq!(loans(&borrowers, 1), [4]);
        assert!(borrowers.remove(4, borrower_of));
        assert!(loans(&borrowers, 1).is_empty());
        assert_eq!(loans(&borrowers, 2), [2, 5, 8]);
        assert!(loans(&borrowers, 9).is_empty());
    }
}
