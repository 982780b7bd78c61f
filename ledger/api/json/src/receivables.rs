//! JSON encoding of receivables: their commands in the change feed and their current state.

use crate::command_fields::CommandFields;
use crate::responses::{MinorUnits, responses};
use fen_book::AccountId;
use fen_book::operations::WriteOperation;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::receivables::view::{AssignmentView, ReceivableHolding, ReceivableView};
use fen_terms::Percent;

/// Returns the annual penalty rate, if one was agreed.
fn annual_penalty_rate(late: LatePaymentTerms) -> Option<Percent> {
    Percent::new(u64::from(late.penalty_rate), 10_000).filter(|rate| !rate.is_zero())
}

/// Formats the late-payment terms as JSON fields to append after other fields. Empty if no such terms were
/// agreed.
fn write_late_payment_fields(out: &mut CommandFields, late: LatePaymentTerms) {
    if let Some(rate) = annual_penalty_rate(late) {
        out.text("penalty_rate", rate);
    }
    if late.product_id != 0 {
        out.text("overdue_product_id", late.product_id);
    }
}

/// Writes a command's `op` name, followed by its fields.
pub(crate) fn write_receivable_command(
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

responses! {
    /// One holder's share of a receivable.
    struct HoldingResponse of |holding: &ReceivableHolding| {
        account_id: String as id,
        amount: MinorUnits<u128>,
        /// The accounts that are liable if the debtor does not pay, in order of recourse.
        recourse_to: Vec<String> as id,
        under_way: bool = holding.is_under_way,
    }

    /// An assignment of part of a receivable to another holder.
    struct AssignmentResponse of |assignment: &AssignmentView| {
        id: String as id,
        how: String as AssignmentKind,
        from_account_id: String as id = assignment.from.to_string(),
        to_account_id: String as id = assignment.to.to_string(),
        amount: MinorUnits<u128>,
        price: MinorUnits<u128>,
        on: String as date,
        recourse: bool = assignment.with_recourse,
        /// `done`, `under_way` or `failed`.
        status: String as AssignmentStatus = assignment_status_name(assignment).to_owned(),
    }

    /// A receivable as of the business date.
    struct ReceivableResponse of |receivable: &ReceivableView| {
        id: String as id,
        debtor_account_id: String as id = receivable.debtor.to_string(),
        ledger: u32,
        amount: MinorUnits<u128>,
        outstanding: MinorUnits<u128>,
        confirmed_on: String as date,
        due_on: String as date,
        /// The rate charged on overdue amounts, in percent per year.
        penalty_rate: Option<String> as decimal [skip_serializing_if = "Option::is_none"] = annual_penalty_rate(receivable.late).map(|rate| rate.to_string()),
        /// The loan product that takes over overdue amounts.
        overdue_product_id: Option<String> as id [skip_serializing_if = "Option::is_none"]
            = (receivable.late.product_id != 0).then(|| receivable.late.product_id.to_string()),
        days_past_due: u32,
        class: String as LoanClass = receivable.class.name().to_owned(),
        holdings: Vec<HoldingResponse>,
        handovers: Vec<AssignmentResponse>,
    }
}

fn assignment_status_name(assignment: &AssignmentView) -> &'static str {
    match (assignment.is_under_way, assignment.has_failed) {
        (true, _) => "under_way",
        (false, true) => "failed",
        (false, false) => "done",
    }
}
