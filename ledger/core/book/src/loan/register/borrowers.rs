//! Tracks each borrower's exposure to a product. A borrower's open loans of a product form one linked list,
//! so that per-borrower limits and borrower counts do not need a map with ten million entries.
//!
//! **Invariants.** A loan is on a list if and only if it has outstanding principal. A borrower without such
//! loans has no list. The lists are derived from the loan records and are not stored in checkpoints.

use super::LoanSlot;
use crate::quantity::AccountId;
use crate::restored_index::HashedSlots;
use crate::slots::{SlotIndex, hash_of};

const NONE: LoanSlot = LoanSlot::MAX;

/// Returns the customer of an account: the upper half of its id, or the entire id if that half is zero.
pub(crate) fn customer(account: AccountId) -> u128 {
    let upper = account.get() >> 64;
    if upper == 0 { account.get() } else { upper }
}

/// A borrower of a product, identified by the product id and the customer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Borrower {
    pub(crate) product_id: u128,
    pub(crate) customer: u128,
}

impl Borrower {
    fn hash(self) -> u32 {
        hash_of(self.product_id.rotate_left(61) ^ self.customer)
    }
}

/// The per-borrower lists of open loans. See the module documentation.
pub(crate) struct Borrowers {
    /// The first loan of each borrower's list.
    first: SlotIndex,
    /// The next loan on the same list, by slot. Unset for the last loan and for loans on no list.
    next: Vec<LoanSlot>,
}

impl Default for Borrowers {
    fn default() -> Self {
        Self { first: SlotIndex::with_capacity(0), next: Vec::new() }
    }
}

fn to_usize(slot: LoanSlot) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

impl Borrowers {
    /// Rebuilds the lists from the open loans, given in slot order, out of `loans` in total. Also returns the
    /// loans that are not their borrower's first.
    pub(crate) fn restore(
        loans: usize,
        open: impl Iterator<Item = LoanSlot>,
        borrower_of: impl Fn(LoanSlot) -> Borrower,
    ) -> (Self, Vec<LoanSlot>) {
        let mut borrowers = Self { first: SlotIndex::with_capacity(loans), next: vec![NONE; loans] };
        let (mut additional, mut hashed) = (Vec::new(), HashedSlots::with_capacity(loans));
        open.for_each(|slot| hashed.push(borrower_of(slot).hash(), slot));
        for (hash, slot) in hashed.entries() {
            if !borrowers.add_hashed(hash, slot, &borrower_of) {
                additional.push(slot);
            }
        }
        (borrowers, additional)
    }

    /// Shrinks the index to fit the remaining borrowers.
    pub(crate) fn shrink(&mut self) {
        self.first.extract(&|_| false);
    }

    /// Prefetches the index entry in a borrower's home bucket.
    pub(crate) fn peek(&self, borrower: Borrower) -> u64 {
        self.first.peek(borrower.hash())
    }

    /// Returns a borrower's open loans. `borrower_of` maps a loan to its borrower.
    pub(crate) fn loans(
        &self,
        borrower: Borrower,
        borrower_of: impl Fn(LoanSlot) -> Borrower,
    ) -> impl Iterator<Item = LoanSlot> + '_ {
        let mut cursor =
            self.first.find(borrower.hash(), |slot| borrower_of(slot) == borrower).unwrap_or(NONE);
        core::iter::from_fn(move || {
            let slot = cursor;
            cursor = self.next.get(to_usize(slot)).copied().unwrap_or(NONE);
            (slot != NONE).then_some(slot)
        })
    }

    /// Adds a loan to its borrower's list. Returns true if it is the first loan on the list.
    pub(crate) fn add(&mut self, slot: LoanSlot, borrower_of: impl Fn(LoanSlot) -> Borrower) -> bool {
        if self.next.len() <= to_usize(slot) {
            self.next.resize(to_usize(slot).saturating_add(1), NONE);
        }
        self.add_hashed(borrower_of(slot).hash(), slot, borrower_of)
    }

    fn add_hashed(&mut self, hash: u32, slot: LoanSlot, borrower_of: impl Fn(LoanSlot) -> Borrower) -> bool {
        let first = self.first.find(hash, |first| borrower_of(first) == borrower_of(slot));
        if let Some(first) = first {
            self.next[to_usize(slot)] = core::mem::replace(&mut self.next[to_usize(first)], slot);
        } else {
            self.first.insert(hash, slot);
        }
        first.is_none()
    }

    /// Removes a loan from its borrower's list. Returns true if it was the last loan on the list.
    pub(crate) fn remove(&mut self, slot: LoanSlot, borrower_of: impl Fn(LoanSlot) -> Borrower) -> bool {
        let borrower = borrower_of(slot);
        let hash = borrower.hash();
        let first = self.first.find(hash, |first| borrower_of(first) == borrower);
        let first = first.expect("an open loan is on its borrower's list");
        let after = self.next[to_usize(slot)];
        self.next[to_usize(slot)] = NONE;
        if first == slot {
            self.first.remove(hash, slot);
            if after != NONE {
                self.first.insert(hash, after);
            }
            return after == NONE;
        }
        let mut before = first;
        while self.next[to_usize(before)] != slot {
            before = self.next[to_usize(before)];
            assert!(before != NONE, "an open loan is on its borrower's list");
        }
        self.next[to_usize(before)] = after;
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_track_added_and_removed_loans() {
        let borrower_of = |slot: LoanSlot| Borrower { product_id: 7, customer: u128::from(slot % 3) };
        let mut borrowers = Borrowers::default();
        let firsts: Vec<bool> = (0..9).map(|slot| borrowers.add(slot, borrower_of)).collect();
        assert_eq!(firsts, [true, true, true, false, false, false, false, false, false]);
        let (restored, mut additional) = Borrowers::restore(9, 0..9, borrower_of);
        additional.sort_unstable();
        assert_eq!(additional, [3, 4, 5, 6, 7, 8]);
        let loans = |borrowers: &Borrowers, customer| {
            let mut loans: Vec<LoanSlot> =
                borrowers.loans(Borrower { product_id: 7, customer }, borrower_of).collect();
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
