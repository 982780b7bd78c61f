//! Chooses the id of the loan into which day-end converts an unpaid receivable.
//!
//! The loan has the receivable's id unless another loan has it. A shard cannot know that by itself, so a cluster declares
//! with each day-end chunk which ids it has reserved.

use crate::Book;
use crate::context::CrossShardFacts;
use crate::home::customer_id_of;
use crate::loan::order::LoanId;
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::receivables::tables::Claim;

impl Book {
    /// Returns the id and the debtor of each receivable that a day-end through this date may convert, in processing order.
    pub fn convertible_receivables(
        &self,
        through: BusinessDate,
    ) -> impl Iterator<Item = (LoanId, AccountId)> {
        self.receivables
            .claims_due_by(through.get().saturating_add(1))
            .map(|index| self.receivables.claim_at(index))
            .filter(|claim| self.is_convertible(claim))
            .map(|claim| (claim.id, claim.debtor))
    }

    fn is_convertible(&self, claim: &Claim) -> bool {
        claim.overdue_loan_product_id != 0 && self.serves_claims_of(claim.debtor)
    }

    /// Returns whether a receivable must wait for a chunk that lists it.
    pub(super) fn lacks_conversion_loan_id(&self, claim: &Claim, facts: &CrossShardFacts) -> bool {
        facts.conversion_loan_ids.as_ref().is_some_and(|ids| !ids.contains_key(&claim.id))
            && self.is_convertible(claim)
    }

    /// Returns the id for a receivable's loan, or `None` if it has to wait for the next day-end. `event_id` and `timestamp`
    /// are those of the disbursement.
    pub(super) fn conversion_loan_id(
        &self,
        claim: &Claim,
        event_id: u128,
        timestamp: Timestamp,
        facts: &CrossShardFacts,
    ) -> Option<LoanId> {
        let is_unused = |id: &LoanId| {
            if self.behaviour().converts_despite_takings_loan_with_same_id() {
                self.borrower_of(*id).is_none()
            } else {
                !self.loans.holds(*id)
            }
        };
        let Some(declared) = &facts.conversion_loan_ids else {
            return Some(if is_unused(&claim.id) { claim.id } else { event_id });
        };
        // This id is in the debtor's slot, so the cluster finds the loan without a forwarding record.
        let generated = customer_id_of(claim.debtor) << 64 | u128::from(timestamp.get());
        let reserved = (declared.get(&claim.id) == Some(&true)).then_some(claim.id);
        reserved.into_iter().chain([generated]).find(is_unused)
    }
}
