//! A receivable as people ask for it.

use super::order::LateTerms;
use super::register::day;
use super::tables::{FAILED, Hand, Assignment, IN_FLIGHT, WITH_RECOURSE};
use crate::loan::classes::Class;
use crate::quantity::{AccountId, Amount, LedgerCode};
use fen_terms::Day;

pub use super::tables::Hand as How;

/// A claim of today.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivableView {
    /// Its id.
    pub id: u128,
    /// Who owes it.
    pub debtor: AccountId,
    /// In which currency.
    pub ledger: LedgerCode,
    /// What was confirmed.
    pub amount: Amount,
    /// What of it is not paid.
    pub outstanding: Amount,
    /// When it was confirmed.
    pub confirmed_on: Day,
    /// The last day to pay.
    pub due_on: Day,
    /// What becomes of what is not paid by then.
    pub late: LateTerms,
    /// How many days it is past due, by the bank's day.
    pub days_past_due: u32,
    /// How sound it is, by the days past due of loans.
    pub class: Class,
    /// Who holds it.
    pub holdings: Vec<Holding>,
    /// How it came there, the first first.
    pub handovers: Vec<AssignmentView>,
}

/// What somebody holds of a claim.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Holding {
    /// Who.
    pub account_id: AccountId,
    /// How much.
    pub amount: Amount,
    /// Who pays if the debtor does not, the one who is asked first before the others.
    pub recourse_to: Vec<AccountId>,
    /// Its payment is on its way.
    pub is_under_way: bool,
}

/// A part changed hands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AssignmentView {
    /// Its id; of a payment the transfer's.
    pub id: u128,
    /// How.
    pub how: How,
    /// Who held it.
    pub from: AccountId,
    /// Who holds it then; the debtor where it is paid.
    pub to: AccountId,
    /// How much of the claim.
    pub amount: Amount,
    /// What was paid for it.
    pub price: Amount,
    /// On which business date.
    pub on: Day,
    /// Whether `from` answers for it.
    pub with_recourse: bool,
    /// Its payment is on its way.
    pub is_under_way: bool,
    /// Its payment was refused, and nothing changed hands.
    pub has_failed: bool,
}

pub(crate) fn to_view(assignment: &Assignment) -> AssignmentView {
    AssignmentView {
        id: assignment.id,
        how: assignment.kind().unwrap_or(Hand::Passed),
        from: assignment.from,
        to: assignment.to,
        amount: Amount::new(assignment.amount),
        price: Amount::new(assignment.price),
        on: day(assignment.on),
        with_recourse: assignment.has(WITH_RECOURSE),
        is_under_way: assignment.has(IN_FLIGHT),
        has_failed: assignment.has(FAILED),
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{AssignmentView as HandoverView};
