//! Selects the records that a book packs after a shard split: those of the customers that it does not serve.
//! See `packed` for the representation.
//!
//! The selection affects only memory and speed. A packed record can still be read and written.

use crate::Book;
use crate::accounts::{index_to_slot, slot_to_index};
use crate::packed::{SpillArea, SpillStorage};
use crate::quantity::AccountSlot;
use std::sync::Arc;

impl Book {
    /// Sets the storage to which [`Book::pack_customers_of_other_shards`] moves the packed records. Without one, they stay
    /// in memory. Only the first call has an effect. [`Book::storage_failure`] reports a failure to read them back.
    pub fn set_spill_storage(&mut self, storage: Box<dyn SpillStorage>) {
        self.spill_area.get_or_insert_with(|| Arc::new(SpillArea::new(storage)));
    }

    /// Packs the accounts, loans, deposits, receivables and credit decisions of the customers that
    /// [`Book::set_visible_and_owned_slots`] has excluded, and shrinks their indexes. No result, digest or checkpoint changes.
    ///
    /// Takes time proportional to the size of the book, unless the served slots are those of the last call.
    pub fn pack_customers_of_other_shards(&mut self) {
        if self.accounts.served_hash_slots == self.accounts.hash_slots_at_last_packing {
            return;
        }
        let (accounts, spill) = (&self.accounts, self.spill_area.as_ref());
        let is_served = |slot: usize| accounts.serves(accounts.get_copy(index_to_slot(slot)).id);
        let is_cold: Vec<bool> = (0..accounts.len()).map(|slot| !is_served(slot)).collect();
        if is_cold.contains(&true) {
            let is_cold_account = |slot: AccountSlot| is_cold[slot_to_index(slot)];
            self.loans.register.pack_moved_loans(spill);
            self.deposits.records.pack_cold_records(&|_, deposit| is_cold_account(deposit.account), spill);
            self.credit_decisions
                .records
                .pack_cold_records(&|_, decision| !decision.is_on_this_shard(), spill);
            self.receivables.pack_moved_claims(&|debtor| !accounts.serves(debtor), spill);
            self.accounts.pack_cold_accounts(&is_cold, spill);
        }
        self.accounts.hash_slots_at_last_packing.clone_from(&self.accounts.served_hash_slots);
    }

    /// Returns the bytes allocated for accounts, loans and loan events with their id indexes, and for the
    /// records of deposits, credit decisions, claims and assignments. The rest of the book is not counted.
    pub fn allocated_record_bytes(&self) -> usize {
        let parts = [
            self.accounts.allocated_bytes(),
            self.loans.register.allocated_bytes(),
            self.deposits.records.allocated_bytes(),
            self.credit_decisions.records.allocated_bytes(),
            self.receivables.allocated_bytes(),
        ];
        parts.into_iter().sum()
    }
}
