//! Exchanges messages about security with other shards. `microfinance/remote.rs` describes the protocol.

mod borrower;
pub mod differences;
mod inquiries;
mod party;
mod recovery;

use crate::agreement::command::{AgreementAction, AgreementOperation};
use crate::context::CommandContext;
use crate::microfinance::remote::{
    SecurityCommitmentKey, SecurityLink, SecurityLinkRequest, SecurityMessagePayload as Payload,
    SecurityProviderRole,
};
use crate::microfinance::{MicrofinanceAction as Action, MicrofinanceStatus, SecurityMessage};
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::{Book, LoanNumber};
use std::ops::Range;

/// Builds the operation that delivers a message.
fn message_delivery_operation(from: AccountId, to: AccountId, payload: Payload) -> AgreementOperation {
    let act = AgreementAction::Microfinance(Action::Message(Box::new(SecurityMessage { from, payload })));
    AgreementOperation { account_id: to, effective_on: BusinessDate::default(), act }
}

fn request_operation(link: &SecurityLink, request: SecurityLinkRequest) -> AgreementOperation {
    message_delivery_operation(link.borrower, link.provider_account, Payload::LinkRequest(*link, request))
}

fn inquiry_result_to_payload(result: Result<(), MicrofinanceStatus>) -> Payload {
    result.map_or_else(Payload::Rejected, |()| Payload::InquiryPassed)
}

impl Book {
    /// Returns whether this book has and serves an account.
    pub(crate) fn is_local_account(&self, account: AccountId) -> bool {
        self.accounts.slot_of(account).is_some()
    }

    /// Returns whether another shard has confirmed that it has the account of a guarantor, collateral owner or group member.
    pub(crate) fn is_confirmed_remote_account(&self, account: AccountId) -> bool {
        !self.is_local_account(account)
            && self.microfinance.cross_shard_security.verified_remote_accounts.contains(&account)
    }

    /// Applies a message that is addressed to an account. One that is outdated or misdirected has no effect.
    pub(crate) fn receive_security_message(
        &mut self,
        to: AccountId,
        SecurityMessage { from, payload }: &SecurityMessage,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) {
        if !self.accounts.serves(to) || self.is_local_account(*from) {
            return;
        }
        match payload {
            Payload::InquiryPassed => {
                self.microfinance.cross_shard_security.verified_remote_accounts.insert(*from);
            }
            Payload::LinkRequest(link, request) if (link.borrower, link.provider_account) == (*from, to) => {
                self.apply_security_request(*link, *request, after);
            }
            Payload::LinkReport(link, report) if (link.provider_account, link.borrower) == (*from, to) => {
                self.receive_security_report(*link, *report, after, context);
            }
            Payload::GroupUpdate(version, members) if members.first().is_none_or(|leader| leader == from) => {
                self.store_group_if_newer(*from, *version, members);
            }
            Payload::GroupStored(version) if *version >= self.group_version(to) => {
                self.microfinance.cross_shard_security.outdated_members.remove(&(to, *from));
            }
            Payload::GroupRecovered(version, members)
                if members.first().is_none_or(|leader| *leader == to) =>
            {
                self.recover_group(to, *version, members);
            }
            Payload::ListUndelivered(_)
            | Payload::GroupRecovered(..)
            | Payload::CoverInquiry(..)
            | Payload::ArrearsInquiry(_)
            | Payload::GroupInquiry { .. }
            | Payload::Rejected(_)
            | Payload::LinkRequest(..)
            | Payload::LinkReport(..)
            | Payload::GroupUpdate(..)
            | Payload::GroupStored(_) => {}
        }
    }

    /// Returns the replies to a message. For a client's operation, returns the inquiries that other shards must
    /// confirm before it is submitted. Returns `None` if the operation's account has moved to another shard.
    pub fn security_replies(&self, operation: &AgreementOperation) -> Option<Vec<AgreementOperation>> {
        let to = Some(operation.account_id).filter(|account| self.accounts.serves(*account))?;
        let Some(action) = operation.act.as_microfinance() else { return Some(Vec::new()) };
        let Some(SecurityMessage { from, payload }) = action.message() else {
            return Some(self.security_inquiries(to, action).unwrap_or_default());
        };
        let reply = match payload {
            Payload::ListUndelivered(loan_id) => return Some(self.outbox_for_account_and_loan(to, *loan_id)),
            Payload::CoverInquiry(link, amount) => {
                inquiry_result_to_payload(self.check_security_party(link, *amount))
            }
            Payload::ArrearsInquiry(leader) => {
                inquiry_result_to_payload(self.check_no_group_loan_overdue(*leader))
            }
            Payload::GroupInquiry { ledger, is_member, has_leavers } => {
                let may_join = if *is_member { self.check_group_member(*from, to, *ledger) } else { Ok(()) };
                inquiry_result_to_payload(may_join.and(if *has_leavers {
                    self.check_group_is_repaid(*from)
                } else {
                    Ok(())
                }))
            }
            Payload::LinkRequest(link, _) => Payload::LinkReport(*link, self.build_security_report(link)),
            Payload::GroupUpdate(..) => Payload::GroupStored(self.group_version(*from)),
            Payload::InquiryPassed
            | Payload::Rejected(_)
            | Payload::LinkReport(..)
            | Payload::GroupRecovered(..)
            | Payload::GroupStored(_) => {
                return Some(Vec::new());
            }
        };
        Some(vec![message_delivery_operation(to, *from, reply)])
    }

    /// Returns all messages that other shards have not acknowledged. Each is an operation for the shard of its
    /// account.
    pub fn security_outbox(&self) -> Vec<AgreementOperation> {
        self.undelivered_security_messages().collect()
    }

    /// Iterates over the messages of [`Self::security_outbox`].
    pub fn undelivered_security_messages(&self) -> impl Iterator<Item = AgreementOperation> {
        let remote = &self.microfinance.cross_shard_security;
        let requests =
            remote.unacknowledged_links.iter().filter_map(|link| self.security_request_message(link));
        let groups =
            remote.outdated_members.iter().filter_map(|accounts| self.group_membership_message(*accounts));
        requests
            .chain(groups)
            .chain(remote.revalued_commitments.iter().filter_map(|key| self.security_report_message(key)))
    }

    /// Returns the state that the parties on other shards have acknowledged, for a range of this book's links, and whether
    /// more links follow. Links with a request in flight are omitted. The operations are only for [`Self::security_replies`].
    pub fn acknowledged_security_requests(&self, positions: Range<usize>) -> (Vec<AgreementOperation>, bool) {
        let remote = &self.microfinance.cross_shard_security;
        let links = remote.borrower_side_links.keys().take(positions.end).skip(positions.start);
        let requests = links
            .filter(|link| {
                self.is_local_account(link.borrower) && !remote.unacknowledged_links.contains(link)
            })
            .map(|link| request_operation(link, remote.acknowledged_request(link)));
        (requests.collect(), remote.borrower_side_links.len() > positions.end)
    }

    /// Returns whether a day-end can send a request to a party on another shard: the party secures a debt, or a request or
    /// refund is outstanding. If there is no such party, this reads every link.
    pub fn has_active_security_links(&self) -> bool {
        let remote = &self.microfinance.cross_shard_security;
        let has_debt = |loan_id| {
            self.microfinance
                .security_by_loan
                .get(loan_id)
                .is_some_and(|security| security.has_outstanding_debt)
        };
        // Loan ids usually increase, so the open loans are last.
        remote.borrower_side_links.iter().rev().any(|(link, state)| {
            let is_active = state.payments_applied != state.request.total_to_pay
                || remote.unacknowledged_links.contains(link)
                || (state.request.amount.is_positive() && has_debt(&link.loan_id));
            is_active && self.is_local_account(link.borrower)
        })
    }

    /// Returns `false` only if [`Self::security_outbox`] is empty. It takes constant time.
    pub fn may_have_security_messages(&self) -> bool {
        let remote = &self.microfinance.cross_shard_security;
        !(remote.unacknowledged_links.is_empty()
            && remote.outdated_members.is_empty()
            && remote.revalued_commitments.is_empty())
    }

    /// Returns the part of the outbox that an operation on an account and a loan can have added.
    fn outbox_for_account_and_loan(
        &self,
        account: AccountId,
        loan_id: LoanNumber,
    ) -> Vec<AgreementOperation> {
        let remote = &self.microfinance.cross_shard_security;
        let links = remote.unacknowledged_links.range(SecurityLink::first_key_for_loan(loan_id)..);
        let links = links.take_while(|link| link.loan_id == loan_id);
        let members = remote.outdated_members.range((account, AccountId::ZERO)..);
        let members = members.take_while(|(leader, _)| *leader == account);
        let pledges =
            remote.revalued_commitments.range((account, SecurityProviderRole::Guarantor, LoanNumber::ZERO)..);
        let pledges = pledges.take_while(|(owner, ..)| *owner == account);
        (links.filter_map(|link| self.security_request_message(link)))
            .chain(members.filter_map(|accounts| self.group_membership_message(*accounts)))
            .chain(pledges.filter_map(|key| self.security_report_message(key)))
            .collect()
    }

    // After a split, both books have a copy of the outbox. Each sends only the messages of its own customers.

    fn security_request_message(&self, link: &SecurityLink) -> Option<AgreementOperation> {
        let request = self.microfinance.cross_shard_security.security_link_state(link).request;
        self.is_local_account(link.borrower).then(|| request_operation(link, request))
    }

    fn group_membership_message(
        &self,
        (leader, member): (AccountId, AccountId),
    ) -> Option<AgreementOperation> {
        let payload = Payload::GroupUpdate(
            self.group_version(leader),
            self.microfinance.group_members_of(leader).to_vec(),
        );
        self.is_local_account(leader).then(|| message_delivery_operation(leader, member, payload))
    }

    fn security_report_message(&self, key: &SecurityCommitmentKey) -> Option<AgreementOperation> {
        let link = self.microfinance.cross_shard_security.provider_commitments.get(key)?.link;
        let payload = Payload::LinkReport(link, self.build_security_report(&link));
        self.is_local_account(link.provider_account)
            .then(|| message_delivery_operation(link.provider_account, link.borrower, payload))
    }

    fn group_version(&self, leader: AccountId) -> u64 {
        self.microfinance.cross_shard_security.group_versions.get(&leader).copied().unwrap_or(0)
    }

    fn store_group_if_newer(&mut self, leader: AccountId, version: u64, members: &[AccountId]) {
        let known = self.microfinance.cross_shard_security.group_versions.entry(leader).or_default();
        if version > *known {
            *known = version;
            self.store_group(leader, members.to_vec());
        }
    }

    /// Sends a changed group to those of its former and current members who are on other shards.
    pub(crate) fn publish_group_change(&mut self, leader: AccountId, members: &[AccountId]) {
        let outdated: Vec<AccountId> =
            members.iter().copied().filter(|one| !self.is_local_account(*one)).collect();
        let version = self.group_version(leader).saturating_add(1);
        let remote = &mut self.microfinance.cross_shard_security;
        if !outdated.is_empty() || version > 1 {
            remote.group_versions.insert(leader, version);
            remote.outdated_members.extend(outdated.into_iter().map(|member| (leader, member)));
        }
    }
}
