//! Invariants of interest-free periods and of deferred interest, and the instalments that they cover.

use super::invariants::{Invariant, InvariantResult, LoanTransition};
use super::scenario::ObservedLoanState;
use fen_book::loan::control::Role;
use fen_book::loan::event::EventKind;
use fen_book::loan::row::{RowKind, ScheduleRow};
use fen_terms::Day;

pub(crate) const GRACE_INVARIANTS: [Invariant; 1] = [("L3", no_interest_in_interest_free_periods)];

fn instalments(state: &ObservedLoanState) -> Vec<&ScheduleRow> {
    state.view.rows.iter().filter(|row| row.kind == RowKind::Instalment).collect()
}

/// Returns whether an instalment may be among the first `count` of a schedule. A draw after the last due date
/// starts a new schedule, which the rows do not distinguish from a draw on an earlier due date.
fn may_be_in_first_instalments(state: &ObservedLoanState, row: &ScheduleRow, count: u16) -> bool {
    let rows = instalments(state);
    let draws = || {
        let draws = state.loan.events.iter().filter(|event| matches!(event.kind, EventKind::Disburse { .. }));
        draws.map(|event| event.effective_on)
    };
    let may_start = |index: usize| {
        let is_start = |on: Day| match rows[index].span {
            Some(span) => span.from == on,
            None => (rows[index - 1].due_on..rows[index].due_on).contains(&on),
        };
        index == 0 || draws().any(is_start)
    };
    let ordinal = rows.iter().position(|other| other.key == row.key).unwrap();
    (0..=ordinal).rev().take(usize::from(count)).any(may_start)
}

pub(crate) fn may_be_interest_free(state: &ObservedLoanState, row: &ScheduleRow) -> bool {
    may_be_in_first_instalments(state, row, state.loan.contract.terms.grace.interest_free)
}

pub(crate) fn may_defer_interest(state: &ObservedLoanState, row: &ScheduleRow) -> bool {
    may_be_in_first_instalments(state, row, state.loan.contract.terms.grace.interest)
}

/// Returns the end of the last period that may be free of interest.
pub(crate) fn interest_free_until(state: &ObservedLoanState) -> Option<Day> {
    instalments(state).into_iter().rfind(|row| may_be_interest_free(state, row)).map(|row| row.due_on)
}

/// Returns whether an instalment may bill the interest of days up to today that earlier ones deferred.
pub(crate) fn may_bill_deferred_interest(state: &ObservedLoanState, row: &ScheduleRow) -> bool {
    let earlier = instalments(state).into_iter().rev().filter(|earlier| earlier.due_on < row.due_on);
    let mut deferring = earlier.take_while(|earlier| may_defer_interest(state, earlier));
    deferring.any(|earlier| earlier.from <= state.view.as_of || earlier.interest_settled.is_positive())
}

/// Until the interest-free periods end, no interest is owed, paid or earned. A new schedule may end them early.
fn no_interest_in_interest_free_periods(step: &LoanTransition<'_>) -> InvariantResult {
    let ObservedLoanState { view, loan, control_balances, .. } = step.after;
    let may_have_ended = loan.events.iter().any(|event| {
        matches!(event.kind, EventKind::Restructure { .. } | EventKind::Reamortise)
            || matches!(event.kind, EventKind::ShiftDueDate { from, .. } if from <= event.effective_on)
    });
    let count = if may_have_ended { 0 } else { usize::from(loan.contract.terms.grace.interest_free) };
    for row in instalments(step.after).into_iter().take(count) {
        require!(row.due.interest.is_zero(), "the free period to {} bills {:?}", row.due_on, row.due);
        if view.as_of < row.due_on {
            let accrued = control_balances[Role::InterestAccrued];
            let mut prepaid = view.rows.iter().filter(|row| row.kind == RowKind::Prepayment);
            let is_free = view.owed_today.interest.is_zero()
                && !accrued.is_positive()
                && prepaid.all(|row| row.due.interest.is_zero());
            require!(is_free, "a free period costs interest: {:?}, ledger {accrued:?}", view.owed_today);
        }
    }
    Ok(())
}
