//! The requests of operations on receivables.

use super::accounts::OnAccount;
use super::{Operation, Request};
use crate::FieldError;
use crate::read::NoFields;
use crate::values::{Date, Id, Money, ValueError, parse_percent, text_field};
use fen_book::agreement::command::AgreementAction;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use schemars::JsonSchema;
use serde::Deserialize;

fn operation(debtor: Id, receivable: Id, act: ReceivableAction) -> Operation {
    let act = AgreementAction::Receivable(ReceivableOperation { receivable_id: receivable.0, act });
    OnAccount { account_id: debtor, effective_on: None }.with(act)
}

/// A rate in millionths, which is written in percent.
struct PenaltyRate(u32);
text_field!(PenaltyRate, "decimal", "a string such as \"7.2\"", |text| {
    let rate = parse_percent(text)?;
    let millionths = u128::from(rate.numerator()) * 10_000;
    let quotient = millionths.checked_div(u128::from(rate.denominator()));
    let exact = quotient.filter(|quotient| quotient * u128::from(rate.denominator()) == millionths);
    exact.and_then(|quotient| u32::try_from(quotient).ok()).ok_or(ValueError::PenaltyRateTooPrecise(rate))
});

#[derive(Deserialize, JsonSchema)]
pub(super) struct ConfirmReceivable {
    /// The receivable's id, which is also the idempotency key.
    id: Id,
    /// The debtor.
    debtor_account_id: Id,
    /// The first holder.
    supplier_account_id: Id,
    amount: Money,
    due_on: Date,
    /// The rate on overdue amounts, in percent per year.
    penalty_rate: Option<PenaltyRate>,
    /// The loan product that takes over overdue amounts.
    overdue_product_id: Option<Id>,
}

impl Request<NoFields> for ConfirmReceivable {
    fn build(self, _: NoFields) -> Result<Operation, FieldError> {
        let action = ReceivableAction::Confirm {
            supplier: self.supplier_account_id.into(),
            amount: self.amount.0,
            due_on: self.due_on.0,
            is_elsewhere: false,
            late: LatePaymentTerms {
                penalty_rate: self.penalty_rate.map_or(0, |rate| rate.0),
                product_id: self.overdue_product_id.unwrap_or_default().0,
            },
        };
        Ok(operation(self.debtor_account_id, self.id, action))
    }
}

/// The fields of every operation that gives a part of a receivable a new holder.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Assignment {
    /// The idempotency key: a retry with the same id is never applied twice.
    id: Id,
    /// The receivable.
    receivable_id: Id,
    /// The debtor.
    debtor_account_id: Option<Id>,
    /// The current holder.
    from_account_id: Id,
    /// The new holder.
    to_account_id: Id,
    amount: Money,
    /// Whether the current holder stays liable if the debtor does not pay.
    recourse: Option<bool>,
}

impl Assignment {
    fn with(self, action: impl FnOnce(ReceivableAssignment) -> ReceivableAction) -> Operation {
        let assignment = ReceivableAssignment {
            id: self.id.0,
            from: self.from_account_id.into(),
            to: self.to_account_id.into(),
            amount: self.amount.0,
            with_recourse: self.recourse.unwrap_or_default(),
            is_elsewhere: false,
        };
        operation(self.debtor_account_id.unwrap_or_default(), self.receivable_id, action(assignment))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct PassReceivable {}

impl Request<Assignment> for PassReceivable {
    fn build(self, assignment: Assignment) -> Result<Operation, FieldError> {
        Ok(assignment.with(ReceivableAction::Pass))
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct SellReceivable {
    /// The amount that the buyer pays.
    price: Money,
}

impl Request<Assignment> for SellReceivable {
    fn build(self, assignment: Assignment) -> Result<Operation, FieldError> {
        Ok(assignment.with(|passing| ReceivableAction::Sell { passing, price: self.price.0 }))
    }
}
