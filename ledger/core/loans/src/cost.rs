//! The annual cost of a loan to the borrower under the contract, from all amounts lent and all amounts that
//! fall due.
//!
//! The cost assumes that every instalment is paid on its due date. Late charges and savings from early
//! repayment are not contractual and are excluded. Schedule changes are included, as are fees that were
//! charged and not waived.

use crate::conversion::from_schedule_money;
use crate::event::{Event, EventKind, changes_contractual_cash_flows};
use crate::event_behaviours::EventBehaviourVersions;
use crate::lifecycle::{LoanLifecycle, in_order_of_effect};
use crate::money::Money;
use crate::record::Loan;
use crate::row::{RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_terms::Day;
use std::borrow::Cow;

/// Dated amounts that the borrower receives (negative) and pays.
pub type CashFlows = Vec<(Day, Money)>;

/// Folds a loan, and also returns its contractual cash flows. They are empty without a draw, except that an undrawn
/// credit line is treated as fully drawn on its opening date.
///
/// # Errors
/// Returns the status of the first invalid event.
pub fn replay_with_cash_flows(loan: &Loan, as_of: Day) -> Result<(LoanLifecycle<'_>, CashFlows), LoanStatus> {
    let is_contractual = |event: &&Event| changes_contractual_cash_flows(event, &loan.events);
    let (mut actual, ordered) = (LoanLifecycle::new(&loan.contract), in_order_of_effect(&loan.events));
    let mut rest = ordered.into_iter().peekable();
    // Until anything falls due or is paid, the loan is as agreed.
    while let Some(event) = rest
        .next_if(|event| is_contractual(event) && first_due_by(&actual, event.takes_effect_on()).is_none())
    {
        actual.apply(event, &loan.event_behaviours)?;
    }
    let full_draw = loan.full_draw().filter(|_| loan.events.is_empty());
    let agreed =
        simulate_on_time_repayment(loan, &actual, rest.clone().filter(is_contractual).chain(&full_draw));
    let mut flows: CashFlows =
        agreed.draws.iter().map(|draw| (draw.on, -from_schedule_money(draw.amount))).collect();
    let payments: Vec<AgreedPayment> = agreed.rows.iter().map(AgreedPayment::of).collect();
    drop(agreed);
    for event in rest {
        actual.apply(event, &loan.event_behaviours)?;
    }
    let actual = actual.advanced_to(as_of);
    let with_waivers: Vec<&ScheduleRow> =
        actual.rows.iter().filter(|row| row.waived.fees.is_positive()).collect();
    flows.extend(payments.iter().map(|payment| (payment.due_on, payment.owed(&with_waivers))));
    Ok((actual, flows))
}

/// What the borrower has agreed to pay for a row.
struct AgreedPayment {
    kind: RowKind,
    due_on: Day,
    principal_and_interest: Money,
    fees: Money,
}

impl AgreedPayment {
    fn of(row: &ScheduleRow) -> Self {
        let principal_and_interest = row.due.principal + row.due.interest - row.subsidised;
        Self { kind: row.kind, due_on: row.due_on, principal_and_interest, fees: row.due.fees }
    }

    /// Returns the amount without the fees that were waived on the actual rows.
    fn owed(&self, with_waivers: &[&ScheduleRow]) -> Money {
        let actual = with_waivers.iter().find(|row| (row.kind, row.due_on) == (self.kind, self.due_on));
        self.principal_and_interest
            + actual.map_or(self.fees, |row| self.fees.min(row.due.fees - row.waived.fees))
    }
}

/// Returns the state after these events if every instalment had been paid on its due date.
fn simulate_on_time_repayment<'a, 'b, 'c>(
    loan: &Loan,
    start: &'b LoanLifecycle<'a>,
    events: impl Iterator<Item = &'c Event>,
) -> Cow<'b, LoanLifecycle<'a>> {
    let mut lifecycle = Cow::Borrowed(start);
    for event in events {
        let mut next = LoanLifecycle::clone(&lifecycle);
        // Re-amortising a late loan may have nothing to apply to when the loan is paid on time.
        if pay_amounts_due_through(&mut next, event.takes_effect_on())
            .and_then(|()| next.apply(event, &loan.event_behaviours).ok())
            .is_some()
        {
            lifecycle = Cow::Owned(next);
        }
    }
    lifecycle
}

/// Returns the earliest due date of an unsettled row, unless it follows a day.
fn first_due_by(lifecycle: &LoanLifecycle<'_>, until: Day) -> Option<Day> {
    lifecycle.rows.iter().filter(|row| row.due_on <= until && !row.is_settled()).map(|row| row.due_on).min()
}

/// Pays everything that falls due up to a day, each amount on its due date. Returns `None` if that does not
/// settle it.
fn pay_amounts_due_through(lifecycle: &mut LoanLifecycle<'_>, until: Day) -> Option<()> {
    for _ in 0..=lifecycle.rows.len() {
        let Some(on) = first_due_by(lifecycle, until) else { return Some(()) };
        let due_that_day = lifecycle.rows.iter().filter(|row| row.due_on == on);
        let amount = due_that_day.map(|row| row.outstanding().total().clamp_to_non_negative()).sum();
        let kind = EventKind::Repay { amount, in_advance: None };
        lifecycle
            .apply(&Event { id: 0, effective_on: on, sequence: 0, kind }, &EventBehaviourVersions::default())
            .ok()?;
    }
    None
}
