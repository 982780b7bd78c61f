//! The response that describes a receivable.

use crate::responses::{MinorUnits, responses};
use fen_book::receivables::order::LatePaymentTerms;
use fen_book::receivables::view::{AssignmentView, ReceivableHolding, ReceivableView};
use fen_ledger::ProductNumber;
use fen_terms::Percent;

/// Returns the annual penalty rate, if one was agreed.
pub(crate) fn annual_penalty_rate(late: LatePaymentTerms) -> Option<Percent> {
    Percent::new(u64::from(late.penalty_rate), 10_000).filter(|rate| !rate.is_zero())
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
            = (receivable.late.product_id != ProductNumber::ZERO).then(|| receivable.late.product_id.to_string()),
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
