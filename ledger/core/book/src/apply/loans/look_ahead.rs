//! Cache prefetching, as for transfers: the memory that the next loans need is requested before any of them
//! is processed.
//!
//! Loans and accounts are too large to stay in the CPU cache. The first pass reads the index entries of a
//! whole group, the second the records that they point to, and the third the accounts of those records. Reads
//! within a pass are independent of each other. Nothing here affects the result.

use crate::accounts::Accounts;
use crate::book::Book;
use crate::loan::order::{LoanAction, LoanOrder, Opening};
use crate::loan::register::{Borrower, LoanSlot, customer};
use crate::quantity::{AccountSlot, TransferId};
use crate::slots::hash_of;

/// The number of loans prefetched together.
pub(super) const PREFETCH_GROUP: usize = 32;

impl Book {
    /// Prefetches the data that the next loan operations will read.
    pub(super) fn prefetch_operations(&self, operations: &[LoanOrder]) {
        let Self { loans, accounts, tail, .. } = self;
        let register = &loans.register;
        let mut hashes = [(0_u32, 0_u32); PREFETCH_GROUP];
        let mut sink = 0_u64;
        for (operation, hashes) in operations.iter().zip(&mut hashes) {
            hashes.0 = hash_of(operation.loan_id);
            sink ^= register.peek(hashes.0)
                ^ register.events.peek(operation.id)
                ^ tail.peek(TransferId::new(operation.id));
            if let LoanAction::Disburse(opening) = &operation.act {
                let Opening { product_id, account_id, .. } = **opening;
                sink ^= register.borrowers.peek(Borrower { product_id, customer: customer(account_id) });
                hashes.1 = hash_of(account_id.get());
                sink ^= accounts.peek(hashes.1);
            }
        }
        core::hint::black_box(sink);
        let mut slots = [AccountSlot::ZERO; PREFETCH_GROUP];
        for ((operation, hashes), slot) in operations.iter().zip(&hashes).zip(&mut slots) {
            if matches!(operation.act, LoanAction::Disburse(_)) {
                sink ^= accounts.peek_account(accounts.candidate(hashes.1));
            } else if let Some(loan) = register.peek_record(hashes.0) {
                *slot = loan;
            }
        }
        prefetch_accounts(accounts, sink, &slots);
    }

    /// Prefetches the data that the next loans in a day-end will read.
    pub(super) fn prefetch_loans(&self, loans: &[LoanSlot]) {
        let mut slots = [AccountSlot::ZERO; PREFETCH_GROUP];
        for (loan, slot) in loans.iter().zip(&mut slots) {
            *slot = self.loans.register.record(*loan).account;
        }
        prefetch_accounts(&self.accounts, 0, &slots);
    }
}

fn prefetch_accounts(accounts: &Accounts, mut sink: u64, slots: &[AccountSlot]) {
    for slot in slots.iter().filter(|slot| !slot.is_zero()) {
        let account = accounts.get(*slot);
        sink ^= u64::from(account.reserved) ^ u64::from(account.debits_posted.is_zero());
    }
    core::hint::black_box(sink);
}
