//! The borrower's side of a link: sends requests, and repays the loan from the payments that are reported.

use crate::book::Book;
use crate::loan::money::Money;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkReport, SecurityLinkRequest, SecurityProviderRole,
};
use crate::prefetch::Prefetch;
use crate::quantity::Timestamp;

impl Book {
    /// Returns the amount that a party has guaranteed or pledged, and the part of it that counts now.
    pub(super) fn security_link_amounts(&self, link: &SecurityLink) -> Option<(Money, Money)> {
        let security = self.microfinance.secured.get(&link.loan_id)?;
        match link.role {
            SecurityProviderRole::Guarantor => {
                security.guarantees.get(&link.party).map(|one| (one.amount, one.held))
            }
            SecurityProviderRole::Owner(id) => {
                let amount = *security.pledges.get(&(link.party, id))?;
                Some((amount, if security.is_owed { amount } else { Money::ZERO }))
            }
            SecurityProviderRole::Member => None,
        }
    }

    /// Sends the next request to a party on another shard, if anything has changed since the last one.
    pub(in crate::apply::microfinance) fn sync_remote_security_link(&mut self, link: SecurityLink) {
        if !self.is_local_account(link.party) {
            // After a split moves a party away from the borrower, the party's hold already exists but no request
            // was ever sent. Send the first one even if nothing has changed.
            let is_new = link.role != SecurityProviderRole::Member
                && self.microfinance.remote.security_link_state(&link).request.sequence == 0;
            self.queue_security_request(link, is_new);
        }
    }

    /// Requests a payment of `amount` from a party on another shard.
    pub(in crate::apply::microfinance) fn request_remote_party_payment(
        &mut self,
        link: SecurityLink,
        amount: Money,
    ) {
        self.microfinance.remote.links.entry(link).or_default().called += amount;
        self.sync_remote_security_link(link);
    }

    fn queue_security_request(&mut self, link: SecurityLink, is_forced: bool) {
        let (amount, held) = self.security_link_amounts(&link).unwrap_or_default();
        let remote = &mut self.microfinance.remote;
        if remote.unacknowledged.contains(&link) {
            return;
        }
        let state = remote.links.entry(link).or_default();
        let (sequence, paid) = (state.request.sequence, state.applied + state.called);
        let request = SecurityLinkRequest { sequence, amount, held, paid };
        if is_forced || state.called.is_positive() || request != state.request {
            state.request = SecurityLinkRequest { sequence: sequence.saturating_add(1), ..request };
            remote.unacknowledged.insert(link);
        }
    }

    pub(super) fn receive_security_report(
        &mut self,
        link: SecurityLink,
        report: SecurityLinkReport,
        context: (Timestamp, &Prefetch),
    ) {
        let remote = &mut self.microfinance.remote;
        let state = remote.links.entry(link).or_default();
        if report.sequence < state.request.sequence {
            return;
        }
        // The party's sequence number is higher if this shard was restored to an earlier point. The party has then
        // ignored the request, so a new one must be sent.
        let is_party_ahead = report.sequence > state.request.sequence;
        state.request.sequence = report.sequence;
        let has_cover_changed = state.available.replace(report.available) != Some(report.available);
        if remote.unacknowledged.contains(&link) {
            let requested = (state.request.paid - state.applied).or_zero().min(state.called);
            let received = (report.paid - state.applied).or_zero().min(requested);
            state.called -= requested;
            // The borrower may have paid since the call. The next request then refunds the surplus.
            let loan = received.is_positive().then(|| self.secured_loan_summary(link.loan_id)).flatten();
            let loan = loan.filter(|loan| loan.security_link(link.party, link.role) == link);
            let amount = loan.map_or(Money::ZERO, |loan| received.min(loan.overdue));
            if let Some(loan) = loan.filter(|_| amount.is_positive()) {
                // If the loan rejects the payment, it is refunded in the same way.
                let _rejection = self.repay_from_security_provider(&loan, (link, amount), context);
            }
            // Mark the request as acknowledged only after the repayment, so that the repayment causes one new
            // request instead of several.
            self.microfinance.remote.unacknowledged.remove(&link);
        }
        if has_cover_changed {
            self.schedule_provision_relief(link.loan_id, self.next_business_date());
        }
        self.queue_security_request(link, is_party_ahead || report.is_revalued);
    }
}
