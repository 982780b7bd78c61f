//! The loan invariants of `docs/loans.md` for takings loans, as functions of the public views and the control
//! accounts before and after a step. None of them calculates a loan.
//!
//! L3 applies to the fixed fee, because no interest accrues. L8 is checked at disbursement.

use super::bank::{Bank, PRODUCT};
use fen_book::ProductNumber;
use fen_book::loan::control::Role;
use fen_book::loan::money::Money;
use fen_book::microfinance::view::TakingsLoanSummary;

/// The kind of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StepKind {
    DayEnd,
    Reversal,
    Other,
}

/// Returns the fee that was agreed.
fn fee(loan: &TakingsLoanSummary) -> Money {
    loan.owed + loan.repaid - loan.amount
}

/// Returns the repayments that did not reduce the principal or recover a loss.
fn fee_earned(loan: &TakingsLoanSummary) -> Money {
    loan.lost_principal.unwrap_or(loan.principal) + loan.repaid - loan.recovered - loan.amount
}

/// Checks all loans after a step, given the loans before it.
pub(super) fn check_step(bank: &Bank, before: &[TakingsLoanSummary], step: StepKind) {
    let after: Vec<TakingsLoanSummary> = bank.book.takings_loans().collect();
    check_views_agree_with_ledger(bank, &after);
    for loan in &after {
        fee_is_charged_once(loan);
        match before.iter().find(|earlier| earlier.id == loan.id) {
            Some(earlier) => {
                assert_eq!((loan.amount, fee(loan)), (earlier.amount, fee(earlier)), "L3: {loan:?}");
                check_only_reversals_undo_repayments(earlier, loan, step);
                check_income_is_backed_by_repayments(earlier, loan);
                check_only_repayment_cures_arrears(earlier, loan);
                check_write_off_equals_amount_owed(bank, earlier, loan);
            }
            None => check_new_loan_was_eligible(bank, before, loan),
        }
    }
}

fn check_views_agree_with_ledger(bank: &Bank, loans: &[TakingsLoanSummary]) {
    let sum = |amount: fn(&TakingsLoanSummary) -> Money| loans.iter().map(amount).sum::<Money>().get();
    let shown = [
        sum(|loan| loan.principal),
        -sum(fee_earned),
        sum(|loan| loan.lost_principal.unwrap_or_default()),
        -sum(|loan| loan.recovered),
    ];
    let roles = [Role::Principal, Role::InterestIncome, Role::WrittenOff, Role::Recovery];
    assert_eq!(shown, roles.map(|role| bank.control_account_balance(role)), "L1: {loans:?}");
}

/// Checks that only a reversal undoes a repayment, so that a settled loan stays settled, and that only the passage
/// of time creates arrears.
fn check_only_reversals_undo_repayments(
    before: &TakingsLoanSummary,
    after: &TakingsLoanSummary,
    step: StepKind,
) {
    if step != StepKind::Reversal {
        assert!(after.owed <= before.owed, "L1: {before:?} became {after:?}");
        assert!(fee_earned(after) >= fee_earned(before), "L2: {before:?} became {after:?}");
    }
    if step == StepKind::Other {
        assert!(after.days_past_due <= before.days_past_due, "L2: {before:?} became {after:?}");
    }
}

fn fee_is_charged_once(loan: &TakingsLoanSummary) {
    assert!((Money::ZERO..=fee(loan)).contains(&fee_earned(loan)), "L3: {loan:?}");
    if loan.owed.is_zero() {
        assert!(loan.principal.is_zero() && loan.overdue.is_zero(), "L3: {loan:?}");
    }
}

fn check_income_is_backed_by_repayments(before: &TakingsLoanSummary, after: &TakingsLoanSummary) {
    let paid = if before.lost_principal.is_some() { Money::ZERO } else { after.repaid - before.repaid };
    assert!(
        fee_earned(after) - fee_earned(before) <= paid.clamp_to_non_negative(),
        "L4: {before:?} became {after:?}"
    );
}

fn check_only_repayment_cures_arrears(before: &TakingsLoanSummary, after: &TakingsLoanSummary) {
    if after.repaid <= before.repaid {
        assert!(
            after.class >= before.class && after.stage >= before.stage,
            "L5: {before:?} became {after:?}"
        );
    }
}

fn check_new_loan_was_eligible(bank: &Bank, before: &[TakingsLoanSummary], loan: &TakingsLoanSummary) {
    let is_refinanced =
        |earlier: &TakingsLoanSummary| earlier.account_id == loan.account_id && earlier.owed.is_positive();
    assert!(!before.iter().any(is_refinanced), "L5: {loan:?}");
    let band = bank.book.loans().product(ProductNumber(PRODUCT)).unwrap().amount;
    assert!(!band.is_value_below(loan.amount) && !band.is_value_above(loan.amount), "L6: {loan:?}");
}

fn check_write_off_equals_amount_owed(bank: &Bank, before: &TakingsLoanSummary, after: &TakingsLoanSummary) {
    if before.lost_principal.is_some() || after.lost_principal.is_none() {
        return;
    }
    // The day-end may have collected something before it wrote the loan off.
    let owed = before.owed - (after.repaid - before.repaid);
    let written_off = bank.book.takings_loan(after.id).unwrap().written_off;
    assert_eq!((written_off, after.owed), (owed, owed), "L7: {before:?} became {after:?}");
    assert!(after.principal.is_zero(), "L7: {after:?}");
}
