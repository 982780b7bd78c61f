//! Cache prefetching, as for transfers: the memory that the next loans need is requested before any of them
//! is processed.
//!
//! Loans and accounts are too large to stay in the CPU cache. The first pass requests the index entries of a
//! whole group, the second the records that they point to, and the third the accounts of those records.
//! Nothing here affects the result.

use super::precalculation::PrecalculatedLoan;
use crate::Book;
use crate::bank_ids::bank_generated_transfer_id;
use crate::home::customer_id_of;
use crate::loan::order::{LoanAction, LoanOperation, Opening};
use crate::loan::register::{BorrowerKey, LoanSlot};
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::quantity::{Timestamp, TransferId};
use crate::slots::hash_of;

/// The number of loans prefetched together.
pub(super) const LOANS_PER_PREFETCH: usize = 32;

impl Book {
    /// Prefetches the data that the next loan operations will read.
    pub(super) fn prefetch_loan_operations(&self, operations: &[LoanOperation]) {
        let Self { loans, accounts, journal_tail, .. } = self;
        let register = &loans.register;
        let operations = operations.get(..LOANS_PER_PREFETCH).unwrap_or(operations);
        for operation in operations {
            register.prefetch_index_entry(hash_of(operation.loan_id.get()));
            register.events.prefetch_index_entry(operation.id);
            journal_tail.prefetch_index_entries(TransferId::new(operation.id));
            if let LoanAction::Disburse(opening) = &operation.act {
                let Opening { product_id, account_id, .. } = **opening;
                register
                    .open_loans_by_borrower
                    .prefetch_index_entry(BorrowerKey { product_id, customer: customer_id_of(account_id) });
                accounts.prefetch_index_entry(hash_of(account_id.get()));
            }
        }
        let mut existing = [None; LOANS_PER_PREFETCH];
        for (operation, loan) in operations.iter().zip(&mut existing) {
            if let LoanAction::Disburse(opening) = &operation.act {
                if let Some(slot) = accounts.likely_slot_for_hash(hash_of(opening.account_id.get())) {
                    accounts.prefetch(slot);
                }
            } else {
                *loan = register.likely_slot_for_hash(hash_of(operation.loan_id.get()));
            }
        }
        self.prefetch_loans(&existing.into_iter().flatten());
    }

    /// Prefetches for the loans of a day-end batch that follow the one at `index`, which is processed next. The
    /// requests are spread over the loans, because the CPU stalls if many of them miss the TLB at once.
    pub(super) fn prefetch_for_day_end(
        &self,
        slots: &[LoanSlot],
        batch: &[Option<PrecalculatedLoan>],
        index: usize,
    ) {
        let register = &self.loans.register;
        let ahead = |distance: usize| {
            let last = index.saturating_add(distance);
            let indexes = if index == 0 { 0 } else { last }..=last;
            indexes.filter_map(|index| Some((*slots.get(index)?, batch.get(index).and_then(Option::as_ref))))
        };
        for (slot, known) in ahead(4) {
            register.prefetch(slot);
            known.inspect(|known| known.prefetch());
        }
        for (slot, _) in ahead(2).filter(|(_, known)| !known.is_some_and(PrecalculatedLoan::collects_nothing))
        {
            self.accounts.prefetch(register.record(slot).account);
        }
    }

    /// Prefetches the index entries for the ids that the next collection will use: the id shared by the event
    /// and its first transfer, and the ids of its last two transfers. Assumes that the current collection ends
    /// at timestamp `last` and that no other event intervenes.
    pub(super) fn prefetch_next_auto_debit_ids(&self, last: Timestamp) {
        let id = |offset| bank_generated_transfer_id(last.plus(offset));
        self.loans.register.events.prefetch_index_entry(id(1).get());
        for offset in [1, TIMESTAMPS_PER_EVENT - 1, TIMESTAMPS_PER_EVENT] {
            self.journal_tail.prefetch_index_entries(id(offset));
        }
    }

    /// If this operation, which ends at timestamp `last`, is a repayment, assumes that the next one is too and prefetches
    /// the index entries for the ids of its last two transfers.
    pub(super) fn prefetch_next_repayment_ids(&self, operation: &LoanOperation, last: Timestamp) {
        if matches!(operation.act, LoanAction::Repay { .. }) {
            for offset in [TIMESTAMPS_PER_EVENT - 1, TIMESTAMPS_PER_EVENT] {
                let timestamp = last.plus(offset);
                self.journal_tail.prefetch_index_entries(bank_generated_transfer_id(timestamp));
            }
        }
    }

    /// Prefetches the records and accounts of loans.
    fn prefetch_loans(&self, loans: &(impl Iterator<Item = LoanSlot> + Clone)) {
        let register = &self.loans.register;
        loans.clone().for_each(|loan| register.prefetch(loan));
        loans.clone().for_each(|loan| self.accounts.prefetch(register.record(loan).account));
    }
}
