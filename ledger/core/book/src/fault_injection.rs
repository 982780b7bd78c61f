//! Fault injection: assertions that fail on demand, so that tests can check what happens after one, and
//! corrupt lists that an audit must detect. This file and all its callers are compiled only with the
//! `fault-injection` feature.
//!
//! A transfer or loan command fails if it has an injected id. A day-end fails when it reaches the loan with
//! that id.

pub use crate::loan::register::fault_injection::inject_corrupt_borrower_lists;

use crate::quantity::TransferId;
use crate::transfer::{Transfer, TransferFlags};
use std::sync::{Mutex, PoisonError};

/// The ids that fail in this process.
static FAILING_IDS: Mutex<Vec<u128>> = Mutex::new(Vec::new());

/// Makes every later operation with this id fail an assertion.
pub fn inject_assertion_failure(id: u128) {
    FAILING_IDS.lock().unwrap_or_else(PoisonError::into_inner).push(id);
}

/// The ids of payments that fail only on the payee's shard, in this process.
static FAILING_ARRIVAL_IDS: Mutex<Vec<u128>> = Mutex::new(Vec::new());

/// Makes a payment with this id fail an assertion when it arrives from another shard.
pub fn inject_failure_on_arrival(id: u128) {
    FAILING_ARRIVAL_IDS.lock().unwrap_or_else(PoisonError::into_inner).push(id);
}

fn fails_on_arrival(event: &Transfer) -> bool {
    let failing_ids = FAILING_ARRIVAL_IDS.lock().unwrap_or_else(PoisonError::into_inner);
    event.flags.contains(TransferFlags::FROM_OTHER_SHARD) && failing_ids.contains(&event.id.get())
}

fn has_injected_failure(id: u128) -> bool {
    FAILING_IDS.lock().unwrap_or_else(PoisonError::into_inner).contains(&id)
}

pub(crate) fn fail_transfers_if_injected(events: &[Transfer]) {
    assert!(!events.iter().any(fails_on_arrival), "an injected failure of a payment from another shard");
    fail_if_any_injected(&events.iter().map(|event| event.id).collect::<Vec<_>>());
}

pub(crate) fn fail_if_any_injected(ids: &[TransferId]) {
    let failing_id = ids.iter().find(|id| has_injected_failure(id.get()));
    assert!(failing_id.is_none(), "an injected failure of {failing_id:?}");
}

pub(crate) fn fail_loan_if_injected(id: u128) {
    assert!(!has_injected_failure(id), "an injected failure of loan {id}");
}
