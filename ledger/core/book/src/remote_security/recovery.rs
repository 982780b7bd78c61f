//! Makes the loan security of a book that has lost its last commands agree with the books of the other shards.
//!
//! | The recovered book has | Result |
//! |---|---|
//! | the party | It repeats the holds, payments and refunds that it had acknowledged. |
//! | the borrower | Its next request undoes the holds and payments of its lost commands. |
//! | a group's leader or member | It adopts the latest version of the group that survives. |
//!
//! **Limits.** A party pays only from the funds that were recovered, and a party whose account was lost is skipped.
//! `differences.rs` detects both.

use super::{message_delivery_operation, request_operation};
use crate::Book;
use crate::agreement::command::AgreementOperation;
use crate::microfinance::remote::{SecurityLink, SecurityMessagePayload as Payload, SecurityProviderRole};
use crate::quantity::AccountId;

impl Book {
    /// Returns the messages that this recovered book must apply to agree with another shard's. `is_on_this_shard` must also
    /// recognise the accounts whose opening was lost.
    pub fn security_recovery_messages(
        &self,
        survivor: &Self,
        is_on_this_shard: &dyn Fn(AccountId) -> bool,
    ) -> Vec<AgreementOperation> {
        let (own, other) =
            (&self.microfinance.cross_shard_security, &survivor.microfinance.cross_shard_security);
        // Groups come first, because only a member pays for a group's loan.
        let groups =
            other.group_versions.keys().filter_map(|leader| self.lost_group_update(survivor, *leader));
        let requests = other.borrower_side_links.keys().filter_map(|link| self.lost_request(survivor, link));
        let ahead = other.provider_commitments.iter().filter(|(_, commitment)| {
            is_on_this_shard(commitment.link.borrower)
                && commitment.fulfilled_request.sequence
                    > own.security_link_state(&commitment.link).request.sequence
        });
        groups
            .chain(requests)
            .chain(ahead.filter_map(|(key, _)| survivor.security_report_message(key)))
            .collect()
    }

    /// Returns one request that has the effect of all of a link's lost requests.
    fn lost_request(&self, survivor: &Self, link: &SecurityLink) -> Option<AgreementOperation> {
        if !self.is_local_account(link.provider_account) || !survivor.is_local_account(link.borrower) {
            return None;
        }
        let applied = self.last_applied_request(link);
        let mut request = survivor.microfinance.cross_shard_security.acknowledged_request(link);
        if link.role == SecurityProviderRole::Guarantor {
            // The payments are taken from the hold, and the request's hold is already net of them.
            request.amount_on_hold += (request.total_to_pay - applied.total_to_pay).clamp_to_non_negative();
        }
        (request.sequence > applied.sequence).then(|| request_operation(link, request))
    }

    fn lost_group_update(&self, survivor: &Self, leader: AccountId) -> Option<AgreementOperation> {
        let version =
            Some(survivor.group_version(leader)).filter(|version| *version > self.group_version(leader))?;
        let members = survivor.microfinance.group_members_of(leader).to_vec();
        if self.is_local_account(leader) {
            return Some(message_delivery_operation(
                AccountId::ZERO,
                leader,
                Payload::GroupRecovered(version, members),
            ));
        }
        let former_members = self.microfinance.group_members_of(leader);
        let member = *members.iter().chain(former_members).find(|member| self.is_local_account(**member))?;
        Some(message_delivery_operation(leader, member, Payload::GroupUpdate(version, members)))
    }

    /// Adopts another shard's copy of a local leader's group if it is newer. The shards of all members then receive the group
    /// again, because some may have missed the lost change.
    pub(super) fn recover_group(&mut self, leader: AccountId, version: u64, members: &[AccountId]) {
        let all_members = members.iter().chain(self.microfinance.group_members_of(leader));
        let outdated: Vec<_> = all_members
            .filter(|member| !self.is_local_account(**member))
            .map(|member| (leader, *member))
            .collect();
        self.microfinance.cross_shard_security.outdated_members.extend(outdated);
        self.store_group_if_newer(leader, version, members);
    }
}
