//! The party's side of a link: holds, pays and refunds as the borrower's shard requests.

use crate::Book;
use crate::microfinance::apply::posting::PostingDetails;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkReport, SecurityLinkRequest, SecurityProviderCommitment, SecurityProviderRole,
};
use crate::microfinance::security::Guarantee;
use crate::microfinance::{CROSS_SHARD_GUARANTEE_PAYMENT_CODE, CROSS_SHARD_REFUND_CODE};
use crate::quantity::{AccountSlot, Timestamp};
use fen_loans::control::{Position, Role};
use fen_loans::money::{MONEY_MAX, Money};

impl Book {
    /// Returns the last request that was applied for a link. If there is none yet, returns the state that a shard
    /// split left here when it moved the loan away, or an empty request.
    pub(super) fn last_applied_request(&self, link: &SecurityLink) -> SecurityLinkRequest {
        if let Some(commitment) =
            self.microfinance.cross_shard_security.provider_commitments.get(&link.commitment_key())
        {
            return commitment.fulfilled_request;
        }
        SecurityLinkRequest {
            amount_on_hold: self.guarantee_left_by_split(link).map_or(Money::ZERO, |one| one.amount_on_hold),
            ..SecurityLinkRequest::default()
        }
    }

    fn guarantee_left_by_split(&self, link: &SecurityLink) -> Option<&Guarantee> {
        let security = self.microfinance.security_by_loan.get(&link.loan_id)?;
        security
            .guarantees
            .get(&link.provider_account)
            .filter(|_| link.role == SecurityProviderRole::Guarantor)
    }

    /// Returns the amount called under a link's current guarantee.
    fn amount_called_from_guarantor(&self, link: &SecurityLink) -> Money {
        let commitment =
            self.microfinance.cross_shard_security.provider_commitments.get(&link.commitment_key());
        let before_split = || self.guarantee_left_by_split(link).map(|one| one.paid_by_guarantor);
        commitment.map(|one| one.paid_by_guarantor).or_else(before_split).unwrap_or_default()
    }

    /// Removes a party from the copy of a loan's security that a split left behind.
    fn remove_stale_security_copy(&mut self, link: &SecurityLink) {
        let state = &mut self.microfinance;
        let Some(security) = state.security_by_loan.get_mut(&link.loan_id) else { return };
        match link.role {
            SecurityProviderRole::Guarantor => {
                security.guarantees.remove(&link.provider_account);
                state.loans_by_guarantor.remove(&(link.provider_account, link.loan_id));
            }
            SecurityProviderRole::CollateralOwner(id) => {
                security.pledges.remove(&(link.provider_account, id));
                if let Some(item) = state.collateral.get_mut(&(link.provider_account, id)) {
                    item.loans.remove(&link.loan_id);
                }
            }
            SecurityProviderRole::GroupMember | SecurityProviderRole::RefundPayee => {}
        }
    }

    /// Returns the party's account, if it is open and in the loan's currency.
    fn eligible_party_slot(&self, link: &SecurityLink) -> Option<AccountSlot> {
        let ledger = self.loans.product(link.product_id)?.ledger;
        self.eligible_customer_account_slot(link.provider_account)
            .ok()
            .filter(|slot| self.accounts.get(*slot).ledger == ledger)
    }

    /// Returns the amount that a party can pay, or the cover from its pledge.
    fn amount_available_from_party(&self, link: &SecurityLink, held: Money) -> Money {
        match link.role {
            SecurityProviderRole::Guarantor => {
                self.local_funded_guarantee_amount(link.provider_account, link.loan_id, held)
            }
            SecurityProviderRole::CollateralOwner(id) => {
                self.microfinance.pledge_cover((link.provider_account, id), held)
            }
            SecurityProviderRole::GroupMember => {
                let leader = self.microfinance.group_leader_of(link.provider_account);
                let is_liable = leader.is_some_and(|leader| {
                    self.microfinance.group_members_of(leader).contains(&link.borrower)
                });
                let slot = self.eligible_party_slot(link).filter(|_| is_liable);
                let funds = slot.map_or(Money::ZERO, |slot| self.unencumbered_balance(slot, Money::ZERO));
                funds.min(Money::from_minor(MONEY_MAX))
            }
            SecurityProviderRole::RefundPayee => Money::ZERO,
        }
    }

    pub(super) fn build_security_report(&self, link: &SecurityLink) -> SecurityLinkReport {
        let SecurityLinkRequest { sequence, amount_on_hold, total_to_pay: paid, .. } =
            self.last_applied_request(link);
        let is_revalued =
            self.microfinance.cross_shard_security.revalued_commitments.contains(&link.commitment_key());
        SecurityLinkReport {
            sequence,
            total_paid: paid,
            available_cover: self.amount_available_from_party(link, amount_on_hold),
            is_revalued,
        }
    }

    /// Applies a security request from the borrower's shard once. It collects as much as the party has, and
    /// is never rejected.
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
        let mut paid_by_guarantor = self.amount_called_from_guarantor(&link);
        self.remove_stale_security_copy(&link);
        let mut fulfilled_request = SecurityLinkRequest { total_to_pay: before.total_to_pay, ..request };
        match link.role {
            SecurityProviderRole::Guarantor => {
                self.adjust_guarantee_hold(
                    link.provider_account,
                    link.loan_id,
                    request.amount_on_hold - before.amount_on_hold,
                );
                let paid = self.post_party_payment(
                    &link,
                    request.total_to_pay - before.total_to_pay,
                    request.amount_on_hold,
                    after,
                );
                self.adjust_guarantee_hold(
                    link.provider_account,
                    link.loan_id,
                    -paid.clamp_to_non_negative(),
                );
                fulfilled_request.amount_on_hold -= paid.clamp_to_non_negative();
                fulfilled_request.total_to_pay += paid;
                paid_by_guarantor = (paid_by_guarantor + paid).clamp_to_non_negative().min(request.amount);
            }
            SecurityProviderRole::GroupMember => {
                fulfilled_request.total_to_pay += self.post_party_payment(
                    &link,
                    request.total_to_pay - before.total_to_pay,
                    Money::ZERO,
                    after,
                );
            }
            SecurityProviderRole::RefundPayee => {
                let owed = (request.total_to_pay - before.total_to_pay).clamp_to_non_negative();
                fulfilled_request.total_to_pay -= self.post_party_payment(&link, -owed, Money::ZERO, after);
            }
            SecurityProviderRole::CollateralOwner(_) => {}
        }
        self.microfinance.cross_shard_security.provider_commitments.insert(
            link.commitment_key(),
            SecurityProviderCommitment { link, fulfilled_request, paid_by_guarantor },
        );
        if let SecurityProviderRole::CollateralOwner(id) = link.role
            && fulfilled_request.amount_on_hold != before.amount_on_hold
        {
            self.schedule_relief_for_collateral((link.provider_account, id));
        }
        self.microfinance.cross_shard_security.revalued_commitments.remove(&link.commitment_key());
    }

    /// Moves up to `due` from a party to the product's clearing account, or back if it is negative. Returns the
    /// amount moved.
    fn post_party_payment(
        &mut self,
        link: &SecurityLink,
        due: Money,
        held: Money,
        preceding_timestamp: Timestamp,
    ) -> Money {
        let Some(slot) = self.eligible_party_slot(link) else { return Money::ZERO };
        let amount = due.min(self.amount_available_from_party(link, held));
        if !amount.is_zero() {
            let mut change = Position::default();
            change[Role::Clearing] = -amount;
            let (external_account_change, evaluation_date) = (Some((slot, amount)), self.loans.today());
            let transfer_code = if link.role == SecurityProviderRole::RefundPayee {
                CROSS_SHARD_REFUND_CODE
            } else {
                CROSS_SHARD_GUARANTEE_PAYMENT_CODE
            };
            let details = PostingDetails {
                external_account_change,
                counted_spending: 0,
                transfer_code,
                evaluation_date,
                preceding_timestamp,
            };
            self.post_to_control_accounts((link.product_id, link.loan_id), &change, details);
        }
        amount
    }
}
