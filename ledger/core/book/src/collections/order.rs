//! The operations of collections and their log encoding.

use crate::LoanNumber;
use crate::codec::AtMost;
use crate::layout;
use crate::quantity::Amount;
use fen_terms::Day;

/// The maximum length of the name of an officer or a branch, in bytes.
pub const LABEL_BYTES_MAX: usize = 64;

/// An operation on the collection case of a loan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CollectionCaseOperation {
    /// The loan, which must belong to the operation's account.
    pub loan_id: LoanNumber,
    /// The action to perform.
    pub act: CollectionAction,
}

/// The action of a [`CollectionCaseOperation`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CollectionAction {
    /// Sets who is responsible for the loan. `None` keeps a value, and an empty text removes it.
    Assign {
        /// The loan officer.
        officer: Option<String>,
        /// The branch that is responsible for the loan.
        branch: Option<String>,
    },
    /// Records the borrower's promise to pay. It replaces the loan's open promise, if there is one.
    Promise {
        /// The idempotency key, unique among the loan's promises.
        id: u128,
        /// The amount promised.
        amount: Amount,
        /// The last day for the promised payment.
        due_on: Day,
    },
    /// Records a reminder, which the change feed publishes. A loan has at most one per business day.
    Remind,
}

/// Returns whether a text can name an officer or a branch. The empty text means none.
pub fn is_valid_label(label: &str) -> bool {
    label.len() <= LABEL_BYTES_MAX && label.trim() == label && !label.chars().any(char::is_control)
}

/// The format of an officer's or a branch's name.
pub(super) type Label = AtMost<LABEL_BYTES_MAX>;

layout!(CollectionCaseOperation { loan_id, act });
layout!(enum CollectionAction: u8 {
    1 => Assign { officer as Option<Label>, branch as Option<Label> },
    2 => Promise { id, amount, due_on },
    3 => Remind,
});
