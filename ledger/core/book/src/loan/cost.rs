//! What a loan costs its borrower a year, as agreed: all that was lent, and all that falls due for it.
//!
//! The figure is that of a borrower who pays each instalment on its day: what lateness costs, or early repayment saves, is
//! no part of what was agreed. A change of the schedule is, and so is a fee that was charged and not forgiven.

use super::event::{ChargeKind, Event, EventId, EventKind};
use super::lifecycle::{LoanLifecycle, from_terms};
use super::loans::Loan;
use super::money::Money;
use super::row::Row;
use fen_terms::Day;

/// What the borrower gets (negative) and pays, each on its day: nothing without a draw, but of a line that nothing was
/// drawn of yet, as it would be were it drawn in full on the day it was opened.
pub(super) fn contractual_cash_flows(loan: &Loan) -> Vec<(Day, Money)> {
    let events = match loan.line {
        Some(amount) if loan.events.is_empty() => {
            let kind = EventKind::Disburse { amount };
            vec![Event { id: 0, effective_on: loan.opened_on, sequence: 0, kind }]
        }
        Some(_) | None => loan.events.clone(),
    };
    let lifecycle = paid_on_time(loan, &events);
    let disbursements = lifecycle.draws.iter().map(|draw| (draw.on, -from_terms(draw.amount)));
    disbursements.chain(lifecycle.rows.iter().map(|row| (row.due_on, owed_by_borrower(row)))).collect()
}

/// What a row asks of the borrower, but for lateness.
fn owed_by_borrower(row: &Row) -> Money {
    row.due.principal + row.due.interest + row.due.fees - row.subsidised
}

/// The loan had each instalment been paid on its day.
fn paid_on_time<'a>(loan: &'a Loan, events: &[Event]) -> LoanLifecycle<'a> {
    let mut contractual: Vec<&Event> = events.iter().filter(|event| is_contractual(event, events)).collect();
    contractual.sort_by_key(|event| (event.takes_effect_on(), event.sequence));
    let mut lifecycle = LoanLifecycle::new(&loan.contract);
    for event in contractual {
        let mut next = lifecycle.clone();
        // What was spread anew of a late loan may leave nothing to spread of a punctual one.
        if pay_until(&mut next, event.takes_effect_on()).and_then(|()| next.apply(event).ok()).is_some() {
            lifecycle = next;
        }
    }
    lifecycle
}

/// Pays what falls due up to a day, each on its own; `None` where that does not settle it.
fn pay_until(lifecycle: &mut LoanLifecycle<'_>, until: Day) -> Option<()> {
    for _ in 0..=lifecycle.rows.len() {
        let due = lifecycle.rows.iter().filter(|row| !row.is_settled()).map(|row| row.due_on).min();
        let Some(on) = due.filter(|on| *on <= until) else { return Some(()) };
        let due_that_day = lifecycle.rows.iter().filter(|row| row.due_on == on);
        let amount = due_that_day.map(|row| row.outstanding().total().or_zero()).sum();
        let kind = EventKind::Repay { amount, in_advance: None };
        lifecycle.apply(&Event { id: 0, effective_on: on, sequence: 0, kind }).ok()?;
    }
    None
}

/// Whether an event changes what was agreed.
fn is_contractual(event: &Event, events: &[Event]) -> bool {
    let is_waived = |id: EventId| {
        events.iter().any(|event| matches!(event.kind, EventKind::Waive { charge } if charge == id))
    };
    match event.kind {
        EventKind::Disburse { .. }
        | EventKind::ShiftDueDate { .. }
        | EventKind::ChangeRate { .. }
        | EventKind::ChangePeriods { .. }
        | EventKind::Restructure { .. }
        | EventKind::Reamortise => true,
        EventKind::Charge { kind: ChargeKind::Fee, .. } => !is_waived(event.id),
        EventKind::Charge { kind: ChargeKind::Penalty, .. }
        | EventKind::Repay { .. }
        | EventKind::Prepay { .. }
        | EventKind::Waive { .. }
        | EventKind::Forgive { .. }
        | EventKind::Chargeback { .. }
        | EventKind::Refund { .. }
        | EventKind::ChargeOff
        | EventKind::WriteOff
        | EventKind::Recover { .. }
        | EventKind::Sell { .. } => false,
    }
}
