//! The loan invariants of `docs/loans.md` for takings loans, as functions of the public views and the control
//! accounts before and after a step. None of them calculates a loan.
//!
//! L3 applies to the fixed fee, because no interest accrues. L8 is checked at disbursement. The model of
//! `random.rs` checks the arrears (L9), the guarantors' holds (L11) and every collection (L12).

use super::bank::{Bank, PRODUCT};
use fen_book::ProductNumber;
use fen_book::loan::control::Role;
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::row::ScheduleRow;
use fen_book::microfinance::view::TakingsLoanSummary;

/// The kind of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StepKind {
    DayEnd,
    Reversal,
    /// The reversal of a loan event.
    Undo,
    Other,
}

/// Returns the fee that was agreed.
fn fee(loan: &TakingsLoanSummary) -> Money {
    loan.owed + loan.repaid + loan.waived.total() - loan.amount
}

/// Returns the repayments that did not reduce the principal or recover a loss.
fn fee_earned(loan: &TakingsLoanSummary) -> Money {
    loan.lost_principal.unwrap_or(loan.principal) + loan.repaid - loan.recovered + loan.waived.principal
        - loan.amount
}

/// Checks all loans after a step, given the loans before it.
pub(super) fn check_step(bank: &Bank, before: &[TakingsLoanSummary], step: StepKind) {
    let after: Vec<TakingsLoanSummary> = bank.book.takings_loans().collect();
    check_views_agree_with_ledger(bank, &after);
    for loan in &after {
        fee_is_charged_once(loan);
        check_common_view(bank, loan);
        match before.iter().find(|earlier| earlier.id == loan.id) {
            Some(_) if step == StepKind::Undo => {}
            Some(earlier) => {
                assert_eq!((loan.amount, fee(loan)), (earlier.amount, fee(earlier)), "L3: {loan:?}");
                check_only_reversals_undo_repayments(earlier, loan, step);
                check_income_is_backed_by_repayments(earlier, loan);
                check_only_repayment_cures_arrears(earlier, loan, step);
                check_write_off_equals_amount_owed(bank, earlier, loan);
            }
            None => check_new_loan_was_eligible(bank, before, loan),
        }
    }
}

fn check_views_agree_with_ledger(bank: &Bank, loans: &[TakingsLoanSummary]) {
    let (mut shown, mut funders) = ([0; 5], [0; 3]);
    for loan in loans {
        let lost = loan.lost_principal.unwrap_or_default();
        let amounts = [
            (loan.principal, 1),
            (fee_earned(loan), -1),
            (lost, 1),
            (loan.recovered, -1),
            (loan.waived.principal, 1),
        ];
        for (total, (amount, sign)) in shown.iter_mut().zip(amounts) {
            *total += sign * amount.get();
            for (funder, share) in funders.iter_mut().zip(bank.funders_shares(amount)) {
                (*funder, *total) = (*funder + sign * share, *total - sign * share);
            }
        }
    }
    let balance = |role| bank.control_account_balance(role);
    let roles = [Role::Principal, Role::InterestIncome, Role::WrittenOff, Role::Recovery, Role::Waived];
    assert_eq!(shown, roles.map(balance), "L1: {loans:?}");
    assert_eq!(funders, [Role::Funder0, Role::Funder1, Role::Funder2].map(balance), "L1: {loans:?}");
}

/// Checks the view that loans of every kind have.
fn check_common_view(bank: &Bank, loan: &TakingsLoanSummary) {
    let view = bank.book.loan_view(loan.id).unwrap();
    let sum = |part: fn(&ScheduleRow) -> Parts| view.rows.iter().map(part).sum::<Parts>();
    let agreed = Parts { principal: loan.amount, interest: fee(loan), ..Parts::ZERO };
    assert_eq!(sum(|row| row.due), agreed, "L9: {view:?}");
    assert!(view.rows.iter().all(|row| row.due.principal.min(row.due.interest) >= Money::ZERO), "{view:?}");
    assert_eq!(
        (sum(ScheduleRow::outstanding), view.outstanding.principal),
        (view.outstanding, loan.principal),
        "L1"
    );
    assert_eq!(
        (view.paid.total(), sum(|row| row.waived)),
        (loan.repaid - loan.recovered, loan.waived),
        "L10"
    );
    assert_eq!(bank.book.quote_payoff(loan.id, None).unwrap().payoff, loan.owed, "L7: {loan:?}");
    if loan.lost_principal.is_none() {
        assert_eq!((view.payoff, view.overdue.total()), (loan.owed, loan.overdue), "L1: {view:?}");
    }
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

fn check_only_repayment_cures_arrears(
    before: &TakingsLoanSummary,
    after: &TakingsLoanSummary,
    step: StepKind,
) {
    let may_end_watch = step == StepKind::DayEnd && before.days_past_due == 0;
    if after.repaid <= before.repaid && after.owed.is_positive() && !may_end_watch {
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
