//! The annual cost of a loan to the borrower under the contract, from all amounts lent and all amounts that
//! fall due.
//!
//! The cost assumes that every instalment is paid on its due date. Late charges and savings from early
//! repayment are not contractual and are excluded. Schedule changes are included, as are fees that were
//! charged and not waived.

use crate::conversion::from_schedule_money;
use crate::event::{Event, EventKind, changes_contractual_cash_flows};
use crate::event_behaviours::EventBehaviourVersions;
use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::record::Loan;
use crate::row::ScheduleRow;
use fen_terms::Day;

/// Returns the borrower's dated cash flows: amounts received (negative) and paid. Empty without a draw,
/// except that an undrawn credit line is treated as fully drawn on its opening date.
pub fn contractual_cash_flows(loan: &Loan, actual_rows: &[ScheduleRow]) -> Vec<(Day, Money)> {
    let events = match loan.line {
        Some(amount) if loan.events.is_empty() => {
            let kind = EventKind::Disburse { amount };
            vec![Event { id: 0, effective_on: loan.opened_on, sequence: 0, kind }]
        }
        Some(_) | None => loan.events.clone(),
    };
    let lifecycle = simulate_on_time_repayment(loan, &events);
    let disbursements = lifecycle.draws.iter().map(|draw| (draw.on, -from_schedule_money(draw.amount)));
    let payments = lifecycle.rows.iter().map(|row| (row.due_on, owed_by_borrower(row, actual_rows)));
    disbursements.chain(payments).collect()
}

/// Returns the amount that the borrower owes for a row, excluding penalties and waived fees.
fn owed_by_borrower(row: &ScheduleRow, actual_rows: &[ScheduleRow]) -> Money {
    let has_waiver = |actual: &&ScheduleRow| {
        actual.waived.fees.is_positive() && (actual.kind, actual.due_on) == (row.kind, row.due_on)
    };
    let remaining = actual_rows.iter().find(has_waiver).map(|actual| actual.due.fees - actual.waived.fees);
    let fees = remaining.map_or(row.due.fees, |remaining| remaining.min(row.due.fees));
    row.due.principal + row.due.interest + fees - row.subsidised
}

/// Returns the loan's state if every instalment had been paid on its due date.
fn simulate_on_time_repayment<'a>(loan: &'a Loan, events: &[Event]) -> LoanLifecycle<'a> {
    let mut contractual: Vec<&Event> =
        events.iter().filter(|event| changes_contractual_cash_flows(event, events)).collect();
    contractual.sort_by_key(|event| (event.takes_effect_on(), event.sequence));
    let mut lifecycle = LoanLifecycle::new(&loan.contract);
    for event in contractual {
        let mut next = lifecycle.clone();
        // Re-amortising a late loan may have nothing to apply to when the loan is paid on time.
        if pay_amounts_due_through(&mut next, event.takes_effect_on())
            .and_then(|()| next.apply(event, &loan.event_behaviours).ok())
            .is_some()
        {
            lifecycle = next;
        }
    }
    lifecycle
}

/// Pays everything that falls due up to a day, each amount on its due date. Returns `None` if that does not
/// settle it.
fn pay_amounts_due_through(lifecycle: &mut LoanLifecycle<'_>, until: Day) -> Option<()> {
    for _ in 0..=lifecycle.rows.len() {
        let due = lifecycle.rows.iter().filter(|row| !row.is_settled()).map(|row| row.due_on).min();
        let Some(on) = due.filter(|on| *on <= until) else { return Some(()) };
        let due_that_day = lifecycle.rows.iter().filter(|row| row.due_on == on);
        let amount = due_that_day.map(|row| row.outstanding().total().clamp_to_non_negative()).sum();
        let kind = EventKind::Repay { amount, in_advance: None };
        lifecycle
            .apply(&Event { id: 0, effective_on: on, sequence: 0, kind }, &EventBehaviourVersions::default())
            .ok()?;
    }
    None
}
