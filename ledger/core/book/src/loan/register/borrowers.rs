//! Who owes how much of a product: each borrower's open loans of a product are one linked list, so that limits per
//! borrower and counts of borrowers cost no map of ten million entries.
//!
//! **Invariants.** Exactly the loans with principal owed are on a list; a borrower without such loans has none. All of
//! it follows from the loans' records: nothing is in a checkpoint.

use super::LoanSlot;
use crate::quantity::AccountId;
use crate::restored_index::HashedSlots;
use crate::slots::{SlotIndex, hash_of};

const NONE: LoanSlot = LoanSlot::MAX;

/// Who borrows through an account: its upper half, or the whole id where that is zero.
pub(crate) fn customer(account: AccountId) -> u128 {
    let upper = account.get() >> 64;
    if upper == 0 { account.get() } else { upper }
}

/// A borrower of a product, named by the product's id and the customer.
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

/// See the module's words.
pub(crate) struct Borrowers {
    /// The first loan of each borrower's list.
    first: SlotIndex,
    /// By slot, the next loan of the same list; none for the last one, and for loans on no list.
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
    /// The lists of all open loans, given in order of their slots, out of `loans`; and those whose borrower had one before.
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

    /// Looks ahead: the entry at a borrower's home in the index.
    pub(crate) fn peek(&self, borrower: Borrower) -> u64 {
        self.first.peek(borrower.hash())
    }

    /// The open loans of a borrower. `of` says whose a loan is.
    pub(crate) fn loans(
        &self,
        borrower: Borrower,
        borrower_of: impl Fn(LoanSlot) -> Borrower,
    ) -> impl Iterator<Item = LoanSlot> + '_ {
        let mut cursor = self.first.find(borrower.hash(), |slot| borrower_of(slot) == borrower).unwrap_or(NONE);
        core::iter::from_fn(move || {
            let slot = cursor;
            cursor = self.next.get(to_usize(slot)).copied().unwrap_or(NONE);
            (slot != NONE).then_some(slot)
        })
    }

    /// Puts a loan on its borrower's list; true where it is the first one there.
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

    /// Takes a loan off its borrower's list; true where it was the last one there.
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
