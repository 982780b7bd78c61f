//! The party's side of a link: holds, pays and refunds as the borrower's shard requests.

use crate::apply::microfinance::posting::PostingDetails;
use crate::book::Book;
use crate::loan::control::{Position, Role};
use crate::loan::money::{MONEY_MAX, Money};
use crate::microfinance::CROSS_SHARD_GUARANTEE_PAYMENT_CODE;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkReport, SecurityLinkRequest, SecurityProviderCommitment, SecurityProviderRole,
};
use crate::quantity::{AccountSlot, Timestamp};

impl Book {
    /// Returns the last request that was applied for a link. If there is none yet, returns the state that a shard
    /// split left here when it moved the loan away, or an empty request.
    fn last_applied_request(&self, link: &SecurityLink) -> SecurityLinkRequest {
        if let Some(commitment) = self.microfinance.remote.commitments.get(&link.commitment_key()) {
            return commitment.applied;
        }
        let security = self.microfinance.secured.get(&link.loan_id);
        let guarantee = security.and_then(|security| security.guarantees.get(&link.party));
        let guarantee = guarantee.filter(|_| link.role == SecurityProviderRole::Guarantor);
        SecurityLinkRequest {
            held: guarantee.map_or(Money::ZERO, |one| one.held),
            ..SecurityLinkRequest::default()
        }
    }

    /// Removes a party from the copy of a loan's security that a split left behind.
    fn remove_stale_security_copy(&mut self, link: &SecurityLink) {
        let state = &mut self.microfinance;
        let Some(security) = state.secured.get_mut(&link.loan_id) else { return };
        match link.role {
            SecurityProviderRole::Guarantor => {
                security.guarantees.remove(&link.party);
                state.guaranteed.remove(&(link.party, link.loan_id));
            }
            SecurityProviderRole::Owner(id) => {
                security.pledges.remove(&(link.party, id));
                if let Some(item) = state.collateral.get_mut(&(link.party, id)) {
                    item.loans.remove(&link.loan_id);
                }
            }
            SecurityProviderRole::Member => {}
        }
    }

    /// Returns the party's account, if it is open and in the loan's currency.
    fn eligible_party_slot(&self, link: &SecurityLink) -> Option<AccountSlot> {
        let ledger = self.loans.product(link.product_id)?.ledger;
        self.eligible_account_slot(link.party).ok().filter(|slot| self.accounts.get(*slot).ledger == ledger)
    }

    /// Returns the amount that a party can pay, or the cover from its pledge.
    fn amount_available_from_party(&self, link: &SecurityLink, held: Money) -> Money {
        match link.role {
            SecurityProviderRole::Guarantor => self.local_callable_amount(link.party, link.loan_id, held),
            SecurityProviderRole::Owner(id) => self.microfinance.pledge_cover((link.party, id), held),
            SecurityProviderRole::Member => {
                let leader = self.microfinance.group_leader_of(link.party);
                let is_liable = leader.is_some_and(|leader| {
                    self.microfinance.group_members_of(leader).contains(&link.borrower)
                });
                let slot = self.eligible_party_slot(link).filter(|_| is_liable);
                let funds = slot.map_or(Money::ZERO, |slot| self.free_funds(slot, Money::ZERO));
                funds.min(Money::from_minor(MONEY_MAX))
            }
        }
    }

    pub(super) fn build_security_report(&self, link: &SecurityLink) -> SecurityLinkReport {
        let SecurityLinkRequest { sequence, held, paid, .. } = self.last_applied_request(link);
        let is_revalued = self.microfinance.remote.revalued.contains(&link.commitment_key());
        SecurityLinkReport {
            sequence,
            paid,
            available: self.amount_available_from_party(link, held),
            is_revalued,
        }
    }

    /// Applies a request once. It collects as much as the party has, and is never rejected.
    pub(super) fn apply_security_request(
        &mut self,
        link: SecurityLink,
        request: SecurityLinkRequest,
        after: Timestamp,
    ) {
        let before = self.last_applied_request(&link);
        if request.sequence <= before.sequence {
            return;
        }
        self.remove_stale_security_copy(&link);
        let mut applied = SecurityLinkRequest { paid: before.paid, ..request };
        match link.role {
            SecurityProviderRole::Guarantor => {
                self.adjust_guarantee_hold(link.party, link.loan_id, request.held - before.held);
                let paid = self.post_party_payment(&link, request.paid - before.paid, request.held, after);
                self.adjust_guarantee_hold(link.party, link.loan_id, -paid.or_zero());
                applied.held -= paid.or_zero();
                applied.paid += paid;
            }
            SecurityProviderRole::Member => {
                applied.paid +=
                    self.post_party_payment(&link, request.paid - before.paid, Money::ZERO, after);
            }
            SecurityProviderRole::Owner(_) => {}
        }
        self.microfinance
            .remote
            .commitments
            .insert(link.commitment_key(), SecurityProviderCommitment { link, applied });
        if let SecurityProviderRole::Owner(id) = link.role
            && applied.held != before.held
        {
            self.schedule_relief_for_collateral((link.party, id));
        }
        self.microfinance.remote.revalued.remove(&link.commitment_key());
    }

    /// Moves up to `due` from a party to the product's clearing account, or back if it is negative. Returns the
    /// amount moved.
    fn post_party_payment(
        &mut self,
        link: &SecurityLink,
        due: Money,
        held: Money,
        after: Timestamp,
    ) -> Money {
        let Some(slot) = self.eligible_party_slot(link) else { return Money::ZERO };
        let amount = due.min(self.amount_available_from_party(link, held));
        if !amount.is_zero() {
            let mut change = Position::default();
            change[Role::Clearing] = -amount;
            let (external, day) = (Some((slot, amount)), self.loans.today());
            let details = PostingDetails { external, code: CROSS_SHARD_GUARANTEE_PAYMENT_CODE, day, after };
            self.post_to_control_accounts((link.product_id, link.loan_id), &change, details);
        }
        amount
    }
}
