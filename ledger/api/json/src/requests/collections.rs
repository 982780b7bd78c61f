//! The requests of operations on a loan's collection case, and their fields in the change feed.

use super::{OnAccount, Operation, Request};
use crate::FieldError;
use crate::command_fields::CommandFields;
use crate::values::{Date, ExactMoney, Id, Label};
use fen_book::agreement::command::AgreementAction;
use fen_book::collections::{CollectionAction, CollectionCaseOperation};
use fen_ledger::LoanNumber;
use schemars::JsonSchema;
use serde::Deserialize;

/// The fields of every operation on a collection case.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Case {
    /// The borrower's account.
    account_id: Id,
    /// The loan.
    loan_id: Id,
}

impl Case {
    fn with(self, act: CollectionAction) -> Operation {
        let act = AgreementAction::Collections(CollectionCaseOperation {
            loan_id: LoanNumber(self.loan_id.0),
            act,
        });
        OnAccount { account_id: self.account_id, effective_on: None }.with(act)
    }
}

/// An omitted field keeps its value, and an empty one removes it.
#[derive(Deserialize, JsonSchema)]
pub(super) struct AssignLoan {
    /// The loan officer, at most 64 bytes; empty for none.
    officer: Option<Label>,
    /// The branch, at most 64 bytes; empty for none.
    branch: Option<Label>,
}

impl Request<Case> for AssignLoan {
    fn build(self, case: Case) -> Result<Operation, FieldError> {
        let [officer, branch] = [self.officer, self.branch].map(|label| label.map(|label| label.0));
        Ok(case.with(CollectionAction::Assign { officer, branch }))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PromiseToPay {
    /// The idempotency key: a retry with the same id is never applied twice.
    id: Id,
    amount: ExactMoney,
    /// The last day for the payment.
    due_on: Date,
}

impl Request<Case> for PromiseToPay {
    fn build(self, case: Case) -> Result<Operation, FieldError> {
        Ok(case.with(CollectionAction::Promise {
            id: self.id.0,
            amount: self.amount.0,
            due_on: self.due_on.0,
        }))
    }
}

/// At most once per loan and business day.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Remind {}

impl Request<Case> for Remind {
    fn build(self, case: Case) -> Result<Operation, FieldError> {
        Ok(case.with(CollectionAction::Remind))
    }
}

/// Appends the fields of an applied operation for the change feed.
pub(super) fn write_collection_command(out: &mut CommandFields, order: &CollectionCaseOperation) {
    out.text("loan_id", order.loan_id);
    match &order.act {
        CollectionAction::Assign { officer, branch } => {
            for (name, label) in [("officer", officer), ("branch", branch)] {
                if let Some(label) = label {
                    out.text(name, label);
                }
            }
        }
        CollectionAction::Promise { id, amount, due_on } => {
            out.text("id", id).text("amount", amount).text("due_on", due_on);
        }
        CollectionAction::Remind => {}
    }
}
