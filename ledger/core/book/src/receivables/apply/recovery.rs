//! Records the payments that a lost day-end made across shards, so that the repeated day-end does not make them again.
//!
//! **Limits.** A payment does not state its penalty interest. That is calculated back, and can differ by one minor unit if
//! several holders were paid late. A payment is not recorded if the assignment to its holder was lost too.

use super::collect::LatePenalty;
use crate::Book;
use crate::loan::bank_days::explicit_value_date;
use crate::receivables::tables::{Assignment, AssignmentKind};
use crate::receivables::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE};
use crate::transfer::Transfer;

impl Book {
    /// Marks the part of a receivable as paid for which `payment` was posted. It moves no money, and does nothing if the
    /// payment is already recorded or the receivable is on another shard.
    pub fn record_recovered_receivable_payment(&mut self, payment: &Transfer) {
        if let Some((assignment, guarantor_link)) = self.plan_recovered_payment(payment) {
            let assignment = self.receivables.append_assignment_to_history(assignment);
            self.reserve_claim_parts(assignment, Some(guarantor_link));
            self.complete_assignment(assignment, true);
            self.update_discounts(assignment);
        }
    }

    /// Returns the payment's assignment, and the guarantor link of the part that it pays.
    fn plan_recovered_payment(&self, payment: &Transfer) -> Option<(Assignment, u32)> {
        let kind = match payment.code.get() {
            CLAIM_DUE_PAYMENT_CODE => AssignmentKind::Paid,
            RECOURSE_CODE => AssignmentKind::Returned,
            _ => return None,
        };
        let claim_index = self.receivables.find_claim_index(payment.user_data_128)?;
        let claim = *self.receivables.claim_at(claim_index);
        if !self.serves_claims_of(claim.debtor)
            || self.receivables.find_assignment(payment.id.get()).is_some()
        {
            return None;
        }
        let (payer, holder, price) =
            (payment.debit_account_id, payment.credit_account_id, payment.amount.get());
        let on = explicit_value_date(payment)?;
        let principal =
            LatePenalty::for_payment_on(&claim, on).max_amount_payable_after_penalty(price, price);
        let parts = self.receivables.parts_of(claim_index).filter(|part| {
            (part.holder, part.reserving_assignment_link) == (holder, 0)
                && (kind == AssignmentKind::Paid
                    || self.receivables.guarantors_of(part.guarantor_link).next() == Some(payer))
        });
        // A holder has a part for each guarantor, and receives a payment for each. Choose the smallest one that covers it.
        let part = parts.min_by_key(|part| (principal.saturating_sub(part.amount), part.amount))?;
        let assignment = Assignment {
            id: payment.id.get(),
            from: holder,
            to: payer,
            amount: principal.min(part.amount),
            price,
            claim_index,
            assigned_on: on.number(),
            kind: u16::from(kind.number()),
            ..Assignment::default()
        };
        (assignment.amount > 0).then_some((assignment, part.guarantor_link))
    }
}
