//! Invariants of instalment fees and late fees.

use super::invariants::{Invariant, InvariantResult, LoanTransition};
use super::scenario::ObservedLoanState;
use fen_book::Behaviour;
use fen_book::loan::control::Role;
use fen_book::loan::money::Money;
use fen_book::loan::row::{RowKind, ScheduleRow};
use fen_book::loan::view::LoanView;

pub(crate) const FEE_INVARIANTS: [Invariant; 3] = [
    ("L2", rescheduling_keeps_charges),
    ("fee", late_fee_is_charged_once),
    ("L4", unpaid_fees_are_no_income),
];

/// Returns the unpaid fees of the instalments that are not due yet, in date order. They are not income yet.
pub(crate) fn future_instalment_fees(view: &LoanView) -> impl Iterator<Item = Money> {
    let future = view.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > view.as_of);
    future.map(|row| row.fee_planned.min(row.outstanding().fees))
}

/// Returns the fee of the current instalment, which a settlement charges before the general ledger has it.
pub(crate) fn current_instalment_fee(view: &LoanView) -> Money {
    future_instalment_fees(view).next().unwrap_or_default()
}

/// A rescheduling loses no fee or penalty that was charged. It adds only the fees of instalments that it
/// makes due today, or to which it allocates an advance payment.
fn rescheduling_keeps_charges(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if !step.is_one_of_events_today(&["reschedule"]) || before.given_up.is_some() || before.owner.is_some() {
        return Ok(());
    }
    let [was, is] = [before, after].map(|view| view.outstanding.penalties + view.paid.penalties);
    require!(was == is, "penalties of {was:?} became {is:?}");
    let earned =
        |state: &ObservedLoanState| state.control_balances[Role::FeeReceivable] + state.view.paid.fees;
    let due_today = |view: &LoanView| -> Money {
        view.rows.iter().filter(|row| row.due_on == view.as_of).map(|row| row.fee_planned).sum()
    };
    let change = earned(step.after) - earned(step.before);
    let change_max = due_today(after) + after.paid.fees - before.paid.fees;
    require!((-due_today(before)..=change_max).contains(&change), "the fees changed by {change:?}");
    Ok(())
}

/// Day-end adds no fee but the late fee, once, to each instalment that stays unpaid for long enough.
fn late_fee_is_charged_once(step: &LoanTransition<'_>) -> InvariantResult {
    let (before, after) = (&step.before.view, &step.after.view);
    if step.operation.is_some() || step.changes_rate_retroactively() {
        return Ok(());
    }
    for (was, row) in before.rows.iter().zip(&after.rows).filter(|(was, row)| was.key == row.key) {
        let late = step.product.fees.late.filter(|late| {
            let charged_on = row.due_on.plus_days(late.after_days.into()).unwrap();
            row.kind == RowKind::Instalment && before.as_of < charged_on && charged_on <= after.as_of
        });
        let unpaid = |row: &ScheduleRow| (row.outstanding().principal + row.outstanding().interest).get();
        let range = late.map_or(0..=0, |late| {
            let (amount, percent) = (late.rule.amount.get(), late.rule.percent);
            let of =
                |base: i128| base * i128::from(percent.numerator()) / i128::from(percent.denominator()) / 100;
            // With interest on the balance, the instalment can change until it is due.
            let [low, high] = [unpaid(was).min(unpaid(row)), unpaid(was).max(unpaid(row))];
            // Before behaviour version 6, the base was the instalment as planned at the last event.
            let low = if step.after.loan.contract.behaviour < Behaviour::V6 { low.min(1) } else { low };
            (if low > 0 { amount + of(low) } else { 0 })..=amount + of(high) + 1
        });
        let added = (row.due.fees - was.due.fees).get();
        // A settlement by collection removes the fees of later instalments.
        let is_dropped = added < 0 && after.outstanding.total().is_zero();
        require!(range.contains(&added) || is_dropped, "{}: a fee of {added}, not {range:?}", row.due_on);
    }
    Ok(())
}

/// In non-accrual, the fee income is at most what was paid or waived.
fn unpaid_fees_are_no_income(step: &LoanTransition<'_>) -> InvariantResult {
    let ObservedLoanState { view, control_balances, .. } = step.after;
    let cleared: Money = view.rows.iter().map(|row| row.paid.fees + row.waived.fees).sum();
    let income = -control_balances[Role::FeeIncome];
    let is_checked = view.standing.is_non_accrual && view.owner.is_none();
    require!(
        !is_checked || income <= cleared,
        "the fee income is {income:?}, but {cleared:?} was paid or waived"
    );
    Ok(())
}
