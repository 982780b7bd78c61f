//! Chooses the id of the loan into which day-end converts an unpaid receivable.
//!
//! The loan has the receivable's id unless another loan has it. A shard cannot know that by itself, so a cluster declares
//! with each day-end chunk which ids it has reserved.

use crate::context::CrossShardFacts;
use crate::home::customer_id_of;
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::receivables::tables::Claim;
use crate::{Book, LoanNumber, ProductNumber};

impl Book {
    /// Returns the id and the debtor of each receivable that a day-end through this date may convert, in processing order.
    pub fn convertible_receivables(
        &self,
        through: BusinessDate,
    ) -> impl Iterator<Item = (LoanNumber, AccountId)> {
        self.receivables
            .claims_due_by(through.get().saturating_add(1))
            .map(|index| self.receivables.claim_at(index))
            .filter(|claim| self.is_convertible(claim))
            .map(|claim| (LoanNumber(claim.id), claim.debtor))
    }

    fn is_convertible(&self, claim: &Claim) -> bool {
        claim.overdue_loan_product_id != ProductNumber::ZERO && self.serves_claims_of(claim.debtor)
    }

    /// Returns whether a receivable must wait for a chunk that lists it.
    pub(super) fn lacks_conversion_loan_id(&self, claim: &Claim, facts: &CrossShardFacts) -> bool {
        facts.conversion_loan_ids.as_ref().is_some_and(|ids| !ids.contains_key(&LoanNumber(claim.id)))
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
    ) -> Option<LoanNumber> {
        let is_unused = |id: &LoanNumber| {
            if self.behaviour().converts_despite_takings_loan_with_same_id() {
                self.borrower_of(*id).is_none()
            } else {
                !self.loans.holds(*id)
            }
        };
        let own_id = LoanNumber(claim.id);
        let Some(declared) = &facts.conversion_loan_ids else {
            return Some(if is_unused(&own_id) { own_id } else { LoanNumber(event_id) });
        };
        // This id is in the debtor's slot, so the cluster finds the loan without a forwarding record.
        let generated = customer_id_of(claim.debtor) << 64 | u128::from(timestamp.get());
        let reserved = (declared.get(&own_id) == Some(&true)).then_some(own_id);
        reserved.into_iter().chain([LoanNumber(generated)]).find(is_unused)
    }
}
