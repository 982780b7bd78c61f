//! The view of a receivable that queries return.

use super::order::LatePaymentTerms;
use super::register::day_from_number;
use super::tables::{Assignment, FLAG_PAYMENT_IN_FLIGHT, FLAG_PAYMENT_REJECTED, FLAG_WITH_RECOURSE};
use crate::quantity::{AccountId, Amount, LedgerCode};
use fen_loans::classes::Class;
use fen_terms::Day;

pub use super::tables::AssignmentKind;

/// The current state of a receivable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivableView {
    /// The receivable's id.
    pub id: u128,
    /// The debtor's account.
    pub debtor: AccountId,
    /// The receivable's currency.
    pub ledger: LedgerCode,
    /// The receivable's confirmed amount.
    pub amount: Amount,
    /// The receivable's unpaid amount.
    pub outstanding: Amount,
    /// The date on which the receivable was confirmed.
    pub confirmed_on: Day,
    /// The last day for paying the receivable.
    pub due_on: Day,
    /// The terms for any amount that is unpaid after the due date.
    pub late: LatePaymentTerms,
    /// The number of days that the receivable is past due, as of the business date.
    pub days_past_due: u32,
    /// The receivable's risk class, using the days-past-due thresholds of loans.
    pub class: Class,
    /// The receivable's current holders.
    pub holdings: Vec<ReceivableHolding>,
    /// The assignment history, oldest first.
    pub handovers: Vec<AssignmentView>,
}

/// One holder's share of a receivable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivableHolding {
    /// The holder's account.
    pub account_id: AccountId,
    /// The amount of the receivable that the holder holds.
    pub amount: Amount,
    /// The accounts that are liable if the debtor does not pay, in order of recourse.
    pub recourse_to: Vec<AccountId>,
    /// Whether the payment for this share is in flight.
    pub is_under_way: bool,
}

/// An assignment of part of a receivable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AssignmentView {
    /// The assignment's id. For a payment, this is the transfer's id.
    pub id: u128,
    /// The kind of assignment.
    pub how: AssignmentKind,
    /// The previous holder.
    pub from: AccountId,
    /// The new holder, or the debtor if the part was paid.
    pub to: AccountId,
    /// The amount of the receivable that was assigned.
    pub amount: Amount,
    /// The price paid for the assigned part.
    pub price: Amount,
    /// The business date of the assignment.
    pub on: Day,
    /// Whether `from` is liable for the part.
    pub with_recourse: bool,
    /// Whether the assignment's payment is in flight.
    pub is_under_way: bool,
    /// Whether the payment was rejected, so that nothing was assigned.
    pub has_failed: bool,
}

pub(crate) fn assignment_view(assignment: &Assignment) -> AssignmentView {
    AssignmentView {
        id: assignment.id,
        how: assignment.kind().unwrap_or(AssignmentKind::Passed),
        from: assignment.from,
        to: assignment.to,
        amount: Amount::new(assignment.amount),
        price: Amount::new(assignment.price),
        on: day_from_number(assignment.assigned_on),
        with_recourse: assignment.has_state_flag(FLAG_WITH_RECOURSE),
        is_under_way: assignment.has_state_flag(FLAG_PAYMENT_IN_FLIGHT),
        has_failed: assignment.has_state_flag(FLAG_PAYMENT_REJECTED),
    }
}
