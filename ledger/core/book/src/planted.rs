//! Assertions that fail on demand, so that tests can try what comes after one, and lists that an audit must find wrong. This file, and
//! every place that asks it, is only in builds with the feature `planted`.
//!
//! A transfer, or an order of a loan, fails that has the planted id; or the day-end, at the loan with this id.

use crate::book::Book;
use crate::command::Command;
use crate::loan::register::{Borrower, Borrowers};
use crate::quantity::TransferId;
use crate::transfer::{Transfer, TransferFlags};
use std::sync::{Mutex, PoisonError};

/// What fails, in this process.
static FAILING_IDS: Mutex<Vec<u128>> = Mutex::new(Vec::new());

/// From here on what has this id fails an assertion.
pub fn plant(id: u128) {
    FAILING_IDS.lock().unwrap_or_else(PoisonError::into_inner).push(id);
}

/// The payments of which only the payee's shard fails, in this process.
static FAILING_ARRIVAL_IDS: Mutex<Vec<u128>> = Mutex::new(Vec::new());

/// From here on a payment with this id fails an assertion where it comes in from another shard.
pub fn plant_arrival(id: u128) {
    FAILING_ARRIVAL_IDS.lock().unwrap_or_else(PoisonError::into_inner).push(id);
}

fn fails_on_arrival(event: &Transfer) -> bool {
    let failing_ids = FAILING_ARRIVAL_IDS.lock().unwrap_or_else(PoisonError::into_inner);
    event.flags.contains(TransferFlags::FROM_ELSEWHERE) && failing_ids.contains(&event.id.get())
}

fn is_injected(id: u128) -> bool {
    FAILING_IDS.lock().unwrap_or_else(PoisonError::into_inner).contains(&id)
}

pub(crate) fn fail_if_injected(command: &Command<'_>) {
    let ids: Vec<TransferId> = if let Command::CreateTransfers(events) = command {
        assert!(!events.iter().any(fails_on_arrival), "a planted failure of a payment from another shard");
        events.iter().map(|event| event.id).collect()
    } else if let Command::Loans(body) = command {
        crate::loan::command::LoanCommand::transfer_ids(body)
    } else {
        return;
    };
    let failing_id = ids.into_iter().find(|id| is_injected(id.get()));
    assert!(failing_id.is_none(), "a planted failure of {failing_id:?}");
}

pub(crate) fn fail_at_loan(id: u128) {
    assert!(!is_injected(id), "a planted failure of loan {id}");
}

/// Has only these loans, by their place in the book, on a list of their borrower; each on one of its own where `apart`.
pub fn plant_lists(book: &mut Book, listed: &[u32], separately: bool) {
    let register = &book.loans.register;
    let borrower_of = |slot| {
        let borrower = register.borrower(slot, &book.accounts);
        let offset = if separately { u128::from(slot) } else { 0 };
        Borrower { customer: borrower.customer.saturating_add(offset), ..borrower }
    };
    let (borrowers, _) = Borrowers::restore(register.len(), listed.iter().copied(), borrower_of);
    book.loans.register.borrowers = borrowers;
}
