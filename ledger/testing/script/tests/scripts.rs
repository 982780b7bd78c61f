//! Runs every script on every ledger implementation, and checks that some script reaches each status.

mod portfolio_reports;

use fen_book::loan::status::LoanStatus;
use fen_book::{CreateAccountStatus, CreateTransferStatus, SetLimitStatus};
use fen_model::ModelLedger;
use fen_script::BookSubject;
use fen_script::golden::{self, MismatchAction};
use std::collections::BTreeSet;

#[test]
fn model_matches_golden_output() {
    for path in golden::transfer_script_paths().unwrap() {
        let run = golden::run_script(&path, MismatchAction::from_environment(), |start| {
            Box::new(ModelLedger::new(start))
        });
        run.unwrap_or_else(|error| panic!("{error}"));
    }
}

#[test]
fn book_matches_golden_output() {
    for path in golden::transfer_script_paths().unwrap() {
        let run =
            golden::run_script(&path, MismatchAction::ReportError, |start| Box::new(BookSubject::new(start)));
        run.unwrap_or_else(|error| panic!("{error}"));
    }
}

#[test]
fn book_matches_golden_output_for_loans_agreements_and_deposits() {
    for path in [
        golden::loan_script_paths().unwrap(),
        golden::agreement_script_paths().unwrap(),
        golden::deposit_script_paths().unwrap(),
    ]
    .concat()
    {
        let run = golden::run_script(&path, MismatchAction::from_environment(), |start| {
            Box::new(BookSubject::new(start))
        });
        run.unwrap_or_else(|error| panic!("{error}"));
    }
}

/// Statuses that no script can reach: loan events are never linked, a well-formed date is never out of range,
/// and no scripted balance overflows 128 bits. The book's own tests cover customer records, closed
/// periods, credit decisions and the override of a write-off.
const UNREACHABLE_STATUSES: [&str; 14] = [
    // A script pays its standing orders before it closes their day.
    "standing_instructions_due",
    "linked_event_failed",
    "date_out_of_range",
    "overflows",
    "due_date_out_of_range",
    "period_is_closed",
    "customer_may_not_borrow",
    "borrower_has_a_write_off",
    "exceeds_approved_limit",
    "exceeds_customer_owed_max",
    // Scripts cannot migrate loans. The tests of `fen_import::loans` reach these two.
    "migration_account_must_be_internal",
    "balances_do_not_fit_schedule",
    // Scripts have no merchants. `cluster/tests/sharding/loan_payments.rs` reaches this one.
    "invalid_merchant_fee",
    // `agreements/takings-loan.fen` reaches this one.
    "not_for_takings_loans",
];

#[test]
fn every_loan_status_is_reached_by_some_script() {
    let mut reached = BTreeSet::new();
    for path in golden::loan_script_paths().unwrap() {
        let run =
            golden::run_script(&path, MismatchAction::ReportError, |start| Box::new(BookSubject::new(start)));
        reached.extend(run.unwrap_or_else(|error| panic!("{error}")).loan_statuses);
    }
    let all = LoanStatus::ALL.iter().map(|status| status.name());
    let missing: Vec<&str> =
        all.filter(|name| !reached.contains(name) && !UNREACHABLE_STATUSES.contains(name)).collect();
    assert_eq!(missing, Vec::<&str>::new());
}

#[test]
fn every_status_is_reached_by_some_script() {
    let mut accounts = BTreeSet::new();
    let mut transfers = BTreeSet::new();
    let mut limits = BTreeSet::new();
    for path in golden::transfer_script_paths().unwrap() {
        let run =
            golden::run_script(&path, MismatchAction::ReportError, |start| Box::new(ModelLedger::new(start)));
        let run = run.unwrap_or_else(|error| panic!("{error}"));
        accounts.extend(run.account_statuses);
        transfers.extend(run.transfer_statuses);
        limits.extend(run.limit_statuses);
    }
    assert_eq!(missing(CreateAccountStatus::ALL, &accounts), []);
    // The model has no spending rules; the book's own tests cover each of their rejections.
    let covered_elsewhere =
        [CreateTransferStatus::MULTI_SHARD_REJECTIONS, CreateTransferStatus::RESTRICTION_REJECTIONS].concat();
    assert_eq!(missing(CreateTransferStatus::ALL, &transfers), covered_elsewhere);
    assert_eq!(missing(SetLimitStatus::ALL, &limits), []);
}

fn missing<S: Copy + Ord>(all: &[S], reached: &BTreeSet<S>) -> Vec<S> {
    all.iter().filter(|status| !reached.contains(status)).copied().collect()
}
