//! The borrower's side of a link: sends requests, and repays the loan from the payments that are reported.

use crate::context::CommandContext;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkReport, SecurityLinkRequest, SecurityProviderRole,
};
use crate::quantity::{AccountId, Timestamp};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::Role;
use fen_loans::money::Money;

impl Book {
    /// Returns the amount that a party has guaranteed or pledged, and the part of it that counts now.
    pub(super) fn security_link_amounts(&self, link: &SecurityLink) -> Option<(Money, Money)> {
        let security = self.microfinance.security_by_loan.get(&link.loan_id)?;
        match link.role {
            SecurityProviderRole::Guarantor => {
                security.guarantees.get(&link.provider_account).map(|one| (one.amount, one.amount_on_hold))
            }
            SecurityProviderRole::CollateralOwner(id) => {
                let amount = *security.pledges.get(&(link.provider_account, id))?;
                Some((amount, if security.has_outstanding_debt { amount } else { Money::ZERO }))
            }
            SecurityProviderRole::GroupMember | SecurityProviderRole::RefundPayee => None,
        }
    }

    /// Sends the next request to a party on another shard, if anything has changed since the last one.
    pub(crate) fn sync_remote_security_link(&mut self, link: SecurityLink) {
        if !self.is_local_account(link.provider_account) {
            // After a split moves a party away from the borrower, the party's hold already exists but no request
            // was ever sent. Send the first one even if nothing has changed.
            let is_new = link.role != SecurityProviderRole::GroupMember
                && self.microfinance.cross_shard_security.security_link_state(&link).request.sequence == 0;
            self.queue_security_request(link, is_new);
        }
    }

    /// Sends the first request to every party that a split has just separated from its borrower. Until then, the party's book
    /// would not report a new valuation or a released hold.
    pub fn link_separated_security(&mut self) {
        let served = self
            .microfinance
            .security_by_loan
            .iter()
            .filter(|(_, security)| self.is_local_account(security.borrower));
        let links: Vec<SecurityLink> = served.flat_map(|(id, security)| security.links(*id)).collect();
        for link in links {
            self.sync_remote_security_link(link);
        }
    }

    /// Requests a new report from a loan's guarantors on other shards. Their books do not report when the bank collects
    /// other debts from the held funds.
    pub(crate) fn refresh_remote_guarantees(&mut self, loan_id: LoanNumber) {
        let Some(security) = self.microfinance.security_by_loan.get(&loan_id) else { return };
        for link in security.links(loan_id) {
            if link.role == SecurityProviderRole::Guarantor && !self.is_local_account(link.provider_account) {
                self.queue_security_request(link, true);
            }
        }
    }

    /// Requests a payment of `amount` from a party on another shard.
    pub(crate) fn request_remote_party_payment(&mut self, link: SecurityLink, amount: Money) {
        self.microfinance
            .cross_shard_security
            .borrower_side_links
            .entry(link)
            .or_default()
            .called_uncollected += amount;
        self.sync_remote_security_link(link);
    }

    /// Queues the refund of an amount that a loan event has credited to the clearing account.
    pub(crate) fn queue_remote_refund(
        &mut self,
        product_id: ProductNumber,
        loan_id: LoanNumber,
        payee: AccountId,
        amount: Money,
    ) {
        let borrower = self.borrower_of(loan_id).expect("a posted event's loan exists");
        let role = SecurityProviderRole::RefundPayee;
        let link = SecurityLink { loan_id, provider_account: payee, role, borrower, product_id };
        let versions = self.loans.products.get_mut(&product_id).expect("a loan's product is in the catalog");
        versions.third_party_settlements[Role::Clearing] -= amount;
        let links = &mut self.microfinance.cross_shard_security.borrower_side_links;
        links.entry(link).or_default().payments_applied += amount;
        self.queue_security_request(link, false);
    }

    /// Requests a loan's outstanding refunds again.
    pub(crate) fn retry_remote_refunds(&mut self, loan_id: LoanNumber) {
        let links = &self.microfinance.cross_shard_security.borrower_side_links;
        let outstanding: Vec<SecurityLink> = links
            .range(SecurityLink::first_key_for_loan(loan_id)..)
            .take_while(|(link, _)| link.loan_id == loan_id)
            .filter(|(link, state)| {
                let is_owed = if link.role == SecurityProviderRole::RefundPayee {
                    state.payments_applied > state.request.total_to_pay
                } else {
                    state.payments_applied < state.request.total_to_pay
                };
                is_owed && self.is_local_account(link.borrower)
            })
            .map(|(link, _)| *link)
            .collect();
        for link in outstanding {
            self.queue_security_request(link, false);
        }
    }

    /// Records the total that the payee has received. A refund that a closed account rejected stays in the
    /// clearing account, and the next day-end requests it again.
    fn receive_refund_report(&mut self, link: SecurityLink, report: SecurityLinkReport) {
        let remote = &mut self.microfinance.cross_shard_security;
        let request = &mut remote.borrower_side_links.entry(link).or_default().request;
        if report.sequence < request.sequence {
            return;
        }
        let is_rejected = report.sequence == request.sequence && report.total_paid < request.total_to_pay;
        (request.sequence, request.total_to_pay) = (report.sequence, report.total_paid);
        remote.unacknowledged_links.remove(&link);
        if is_rejected {
            let retry_on = self.next_business_date();
            self.microfinance.relief_recalculations.insert((retry_on, link.loan_id));
        } else {
            self.retry_remote_refunds(link.loan_id);
        }
    }

    fn queue_security_request(&mut self, link: SecurityLink, is_forced: bool) {
        let (amount, amount_on_hold) = self.security_link_amounts(&link).unwrap_or_default();
        let remote = &mut self.microfinance.cross_shard_security;
        if remote.unacknowledged_links.contains(&link) {
            return;
        }
        let state = remote.borrower_side_links.entry(link).or_default();
        let (sequence, total_to_pay) =
            (state.request.sequence, state.payments_applied + state.called_uncollected);
        let request = SecurityLinkRequest { sequence, amount, amount_on_hold, total_to_pay };
        if is_forced || state.called_uncollected.is_positive() || request != state.request {
            state.request = SecurityLinkRequest { sequence: sequence.saturating_add(1), ..request };
            remote.unacknowledged_links.insert(link);
        }
    }

    pub(super) fn receive_security_report(
        &mut self,
        link: SecurityLink,
        report: SecurityLinkReport,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) {
        if link.role == SecurityProviderRole::RefundPayee {
            return self.receive_refund_report(link, report);
        }
        let remote = &mut self.microfinance.cross_shard_security;
        let state = remote.borrower_side_links.entry(link).or_default();
        if report.sequence < state.request.sequence {
            return;
        }
        // The party's sequence number is higher if this shard was restored to an earlier point. The party has then
        // ignored the request, so a new one must be sent.
        let is_party_ahead = report.sequence > state.request.sequence;
        state.request.sequence = report.sequence;
        let has_cover_changed =
            state.available_cover.replace(report.available_cover) != Some(report.available_cover);
        if remote.unacknowledged_links.contains(&link) {
            let requested = (state.request.total_to_pay - state.payments_applied)
                .clamp_to_non_negative()
                .min(state.called_uncollected);
            let received =
                (report.total_paid - state.payments_applied).clamp_to_non_negative().min(requested);
            state.called_uncollected -= requested;
            // The borrower may have paid since the call. The next request then refunds the surplus.
            let loan = received.is_positive().then(|| self.secured_loan_summary(link.loan_id)).flatten();
            let loan = loan.filter(|loan| loan.security_link(link.provider_account, link.role) == link);
            let amount = loan.map_or(Money::ZERO, |loan| received.min(loan.overdue));
            if let Some(loan) = loan.filter(|_| amount.is_positive()) {
                // If the loan rejects the payment, it is refunded in the same way.
                let _rejection = self.repay_from_security_provider(&loan, link, amount, after, context);
            }
            // Mark the request as acknowledged only after the repayment, so that the repayment causes one new
            // request instead of several.
            self.microfinance.cross_shard_security.unacknowledged_links.remove(&link);
        }
        if has_cover_changed {
            self.schedule_provision_relief(link.loan_id, self.next_business_date());
        }
        self.queue_security_request(link, is_party_ahead || report.is_revalued);
        self.schedule_retry_if_refund_rejected(link, report);
    }

    /// Handles a guarantor or group member whose account is closed, and who has therefore not received a refund. The money
    /// stays in the clearing account, and the next day-end requests the refund again.
    fn schedule_retry_if_refund_rejected(&mut self, link: SecurityLink, report: SecurityLinkReport) {
        let remote = &mut self.microfinance.cross_shard_security;
        let request = &mut remote.borrower_side_links.entry(link).or_default().request;
        if report.total_paid > request.total_to_pay && !remote.unacknowledged_links.contains(&link) {
            request.total_to_pay = report.total_paid;
            let retry_on = self.next_business_date();
            self.microfinance.relief_recalculations.insert((retry_on, link.loan_id));
        }
    }
}
