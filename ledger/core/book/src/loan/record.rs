//! A loan as the register holds it.

use super::contract::Contract;
use super::control::Position;
use super::event::{Event, EventKind};
use super::money::Money;
use super::order::{Facts, LoanAction, LoanId, Reschedule};
use super::product::ProductId;
use super::unbilled::Unbilled;
use crate::behaviour::Behaviour;
use crate::quantity::{AccountId, BusinessDate};
use fen_terms::Day;

/// A loan with its events, which is the input to a fold. A loan in compact state is expanded to this form
/// only on demand.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Loan {
    /// The loan's id.
    pub id: LoanId,
    /// The loan's product.
    pub product_id: ProductId,
    /// The product version at origination. Later versions apply only to later loans.
    pub product_version: u32,
    /// The borrower's account.
    pub account_id: AccountId,
    /// The agreed terms.
    pub contract: Contract,
    /// The origination data stored with the loan.
    pub facts: Facts,
    /// The credit limit, if this is a credit line.
    pub line: Option<Money>,
    /// Whether this was a credit line whose opening was reversed.
    pub is_cancelled: bool,
    /// The date on which the line was opened or the loan was first drawn.
    pub opened_on: Day,
    /// The loan's events in order of arrival, excluding reversed ones.
    pub events: Vec<Event>,
    /// The loan's posted position.
    pub(crate) posted: Position,
    /// The loan's unbilled interest, as included in its product's totals.
    pub(crate) unbilled: Unbilled,
    /// The part of the borrower's subsidy cap that the loan uses, as included in its product's totals.
    pub(crate) subsidy_held: Money,
    /// The behaviour version under which these values were posted.
    pub(crate) behaviour: Behaviour,
}

/// Returns the event that an operation produces, if any.
pub(crate) fn event_kind(action: &LoanAction, amount: Money) -> Option<EventKind> {
    let day = |date: BusinessDate| Day::from_number(date.get());
    Some(match action {
        LoanAction::Disburse(_) => EventKind::Disburse { amount },
        LoanAction::Repay { in_advance, .. } => EventKind::Repay { amount, in_advance: *in_advance },
        LoanAction::Prepay { .. } => EventKind::Prepay { amount },
        LoanAction::Charge { kind, due_on, .. } => {
            EventKind::Charge { kind: *kind, amount, due_on: day(*due_on)? }
        }
        LoanAction::Waive { forgive: Some((kind, _)), .. } => EventKind::Forgive { kind: *kind, amount },
        LoanAction::Waive { event_id, forgive: None } => EventKind::Waive { charge: *event_id },
        LoanAction::Chargeback { .. } => EventKind::Chargeback { amount },
        LoanAction::Refund { .. } => EventKind::Refund { amount },
        LoanAction::Reschedule(change) => reschedule_event(change)?,
        LoanAction::ChargeOff => EventKind::ChargeOff,
        LoanAction::WriteOff => EventKind::WriteOff,
        LoanAction::Recover { .. } => EventKind::Recover { amount },
        LoanAction::Sell { owner } => EventKind::Sell { owner: *owner },
        LoanAction::OpenLine(_) | LoanAction::Reverse { .. } => return None,
    })
}

/// Returns the event that a reschedule produces, or `None` if it specifies no change.
fn reschedule_event(change: &Reschedule) -> Option<EventKind> {
    let day = |date: BusinessDate| Day::from_number(date.get());
    let Reschedule { shift, rate, periods, first_due_on, period, is_reamortisation } = *change;
    Some(if is_reamortisation {
        EventKind::Reamortise
    } else if let Some(first_due_on) = first_due_on {
        EventKind::Restructure { first_due_on: day(first_due_on)?, periods: periods?, rate, period }
    } else if let Some((from, to)) = shift {
        EventKind::ShiftDueDate { from: day(from)?, to: day(to)? }
    } else if let Some(rate) = rate {
        EventKind::ChangeRate { rate }
    } else {
        EventKind::ChangePeriods { periods: periods? }
    })
}
