//! The requests of operations on receivables, and their fields in the change feed.

use super::{OnAccount, Operation, Request};
use crate::FieldError;
use crate::command_fields::CommandFields;
use crate::read::NoFields;
use crate::receivables::annual_penalty_rate;
use crate::values::{Date, Id, Money, ValueError, parse_percent, text_field};
use fen_book::agreement::command::AgreementAction;
use fen_book::operations::WriteOperation;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::{AccountId, ProductNumber};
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
                product_id: ProductNumber(self.overdue_product_id.unwrap_or_default().0),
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

/// Formats the late-payment terms as JSON fields to append after other fields. Empty if no such terms were
/// agreed.
fn write_late_payment_fields(out: &mut CommandFields, late: LatePaymentTerms) {
    if let Some(rate) = annual_penalty_rate(late) {
        out.text("penalty_rate", rate);
    }
    if late.product_id != ProductNumber::ZERO {
        out.text("overdue_product_id", late.product_id);
    }
}

/// Writes a command's `op` name, followed by its fields.
pub(super) fn write_receivable_command(
    out: &mut CommandFields,
    op: WriteOperation,
    debtor: AccountId,
    order: &ReceivableOperation,
) {
    let (op, id) = (op.name(), order.receivable_id);
    match &order.act {
        ReceivableAction::Confirm { supplier, amount, due_on, late, .. } => {
            out.text("op", op).text("id", id).text("debtor_account_id", debtor);
            out.text("supplier_account_id", supplier).text("amount", amount).text("due_on", due_on);
            write_late_payment_fields(out, *late);
        }
        ReceivableAction::Pass(assignment) => {
            write_assignment_fields(out.text("op", op), id, debtor, assignment);
        }
        ReceivableAction::Sell { passing: assignment, price } => {
            write_assignment_fields(out.text("op", op), id, debtor, assignment);
            out.text("price", price);
        }
        ReceivableAction::Settle { id: payment, is_paid } => {
            out.text("op", "settle_receivable")
                .text("id", payment)
                .text("receivable_id", id)
                .value("paid", *is_paid);
        }
    }
}

fn write_assignment_fields(
    out: &mut CommandFields,
    receivable: u128,
    debtor: AccountId,
    assignment: &ReceivableAssignment,
) {
    let ReceivableAssignment { id, from, to, amount, with_recourse, .. } = assignment;
    out.text("id", id).text("receivable_id", receivable).text("debtor_account_id", debtor);
    out.text("from_account_id", from).text("to_account_id", to);
    out.text("amount", amount).value("recourse", *with_recourse);
}
