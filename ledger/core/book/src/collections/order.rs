//! The operations of collections and their log encoding.

use crate::codec::{FieldReader, FieldWriter};
use crate::loan::order::LoanId;
use crate::quantity::Amount;
use fen_terms::Day;

/// The maximum length of the name of an officer or a branch, in bytes.
pub const LABEL_BYTES_MAX: usize = 64;

// The tags of the actions in the log.
const TAG_ASSIGN_CASE: u8 = 1;
const TAG_PROMISE_TO_PAY: u8 = 2;
const TAG_RECORD_REMINDER: u8 = 3;

/// An operation on the collection case of a loan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CollectionCaseOperation {
    /// The loan, which must belong to the operation's account.
    pub loan_id: LoanId,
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

impl FieldWriter {
    pub(super) fn write_collection_label(&mut self, label: &str) {
        self.list(label.as_bytes(), |writer, byte| writer.u8(*byte));
    }

    pub(crate) fn write_collection_operation(&mut self, order: &CollectionCaseOperation) {
        self.u128(order.loan_id);
        match &order.act {
            CollectionAction::Assign { officer, branch } => {
                self.u8(TAG_ASSIGN_CASE);
                self.optional(officer.as_deref(), Self::write_collection_label);
                self.optional(branch.as_deref(), Self::write_collection_label);
            }
            CollectionAction::Promise { id, amount, due_on } => {
                self.u8(TAG_PROMISE_TO_PAY);
                self.u128(*id);
                self.amount(*amount);
                self.day(*due_on);
            }
            CollectionAction::Remind => self.u8(TAG_RECORD_REMINDER),
        }
    }
}

impl FieldReader<'_> {
    pub(super) fn read_collection_label(&mut self) -> Option<String> {
        String::from_utf8(self.list(LABEL_BYTES_MAX, Self::u8)?).ok()
    }

    pub(crate) fn read_collection_operation(&mut self) -> Option<CollectionCaseOperation> {
        let loan_id = self.u128()?;
        let act = match self.u8()? {
            TAG_ASSIGN_CASE => CollectionAction::Assign {
                officer: self.optional(Self::read_collection_label)?,
                branch: self.optional(Self::read_collection_label)?,
            },
            TAG_PROMISE_TO_PAY => {
                CollectionAction::Promise { id: self.u128()?, amount: self.amount()?, due_on: self.day()? }
            }
            TAG_RECORD_REMINDER => CollectionAction::Remind,
            _ => return None,
        };
        Some(CollectionCaseOperation { loan_id, act })
    }
}
