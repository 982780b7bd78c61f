//! Security whose parties are on other shards: its state and the messages between the books.
//!
//! The borrower's book decides what each party owes. For a party on another shard, it keeps a *link* and sends
//! numbered requests that state the target: the amount to hold and the total to have paid. The party's book
//! keeps a *commitment*, applies each request once, and reports the result.
//!
//! ```text
//! borrower's shard                                   party's shard
//! call of 100    --- request 7: paid 100 -------->   guarantor -> product's clearing account
//! clearing -> loan   <-- report 7: paid 100 -------
//!                --- request 8: hold 100 less ---->
//! ```
//!
//! A link also refunds a payment that an account made before a split separated it from the borrower. The loan
//! credits the clearing account, and the request states the total to have been refunded.
//!
//! A group belongs to its leader's book, which sends numbered copies to the shards of its members.
//!
//! **Invariants.** A link has at most one unacknowledged request, which does not change. Messages can be
//! repeated, delayed and reordered without effect. Money that the loan no longer needs is refunded by the next
//! request, so the parts of the clearing account sum to zero once every request is acknowledged, except for
//! refunds that are waiting for a closed account to be reopened.
//!
//! **Limits.** Links and commitments are never removed, because their sequence numbers are needed to reject late
//! messages.

mod codec;

use crate::cow::CowMap;
use crate::quantity::{AccountId, LedgerCode};
use crate::status::microfinance::MicrofinanceStatus;
use crate::{LoanNumber, ProductNumber};
use fen_loans::money::Money;
use std::collections::BTreeSet;

/// The way in which a party secures a loan.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum SecurityProviderRole {
    Guarantor,
    /// A member of the borrower's group.
    GroupMember,
    /// The owner of this item of collateral.
    CollateralOwner(u128),
    /// An account that secures nothing but is owed refunds. The totals of its link count refunds, not payments.
    RefundPayee,
}

/// Identifies one party's security for one loan.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct SecurityLink {
    pub(crate) loan_id: LoanNumber,
    pub(crate) provider_account: AccountId,
    pub(crate) role: SecurityProviderRole,
    pub(crate) borrower: AccountId,
    pub(crate) product_id: ProductNumber,
}

/// The party, its role and the loan.
pub(crate) type SecurityCommitmentKey = (AccountId, SecurityProviderRole, LoanNumber);

impl SecurityLink {
    /// Returns the lowest possible link of a loan.
    pub(crate) const fn first_key_for_loan(loan_id: LoanNumber) -> Self {
        let (provider_account, role) = (AccountId::ZERO, SecurityProviderRole::Guarantor);
        Self { loan_id, provider_account, role, borrower: AccountId::ZERO, product_id: ProductNumber::ZERO }
    }

    pub(crate) const fn commitment_key(&self) -> SecurityCommitmentKey {
        (self.provider_account, self.role, self.loan_id)
    }
}

/// The state that the borrower's book requests for a party.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct SecurityLinkRequest {
    /// The request's sequence number within its link, starting at 1.
    pub(crate) sequence: u64,
    /// The amount that the party guarantees or pledges, or zero after a release.
    pub(crate) amount: Money,
    /// The part of the request's `amount` that is on hold in the guarantor's account, or counts against the collateral's value.
    pub(crate) amount_on_hold: Money,
    /// The total that the party should have paid for this loan once the request is applied.
    pub(crate) total_to_pay: Money,
}

/// The state of a party, as its own book reports it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SecurityLinkReport {
    /// The sequence number of the last request that the party's book applied.
    pub(crate) sequence: u64,
    /// The total that the party has paid for this loan.
    pub(crate) total_paid: Money,
    /// The amount that can be called from the party, or the cover from its pledge.
    pub(crate) available_cover: Money,
    /// Whether the cover has changed since the last applied request. The report is repeated until the next
    /// request arrives.
    pub(crate) is_revalued: bool,
}

/// The borrower's side of a [`SecurityLink`].
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct RemoteSecurityBorrowerState {
    /// The latest request to the party's book.
    pub(crate) request: SecurityLinkRequest,
    /// The total of the party's payments that has been applied to the loan.
    pub(crate) payments_applied: Money,
    /// The amount that is called from the party and not collected yet.
    pub(crate) called_uncollected: Money,
    /// The last reported [`SecurityLinkReport::available_cover`].
    pub(crate) available_cover: Option<Money>,
}

/// The security provider's side of a [`SecurityLink`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SecurityProviderCommitment {
    pub(crate) link: SecurityLink,
    /// The link's last request, as far as the party's book could fulfil it.
    pub(crate) fulfilled_request: SecurityLinkRequest,
    /// The amount called under the current guarantee. Unlike the link's total, it includes calls from before a split and
    /// excludes those of a guarantee that was released.
    pub(crate) paid_by_guarantor: Money,
}

/// The content of a message. The inquiries and [`Self::ListUndelivered`] are only sent as queries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum SecurityMessagePayload {
    /// Lists the undelivered messages of a loan and of the recipient's account.
    ListUndelivered(LoanNumber),
    /// Checks whether the recipient can guarantee or pledge an amount.
    CoverInquiry(SecurityLink, Money),
    /// Checks that no loan of this leader's group is overdue.
    ArrearsInquiry(AccountId),
    /// Checks a change to the sender's group.
    GroupInquiry {
        ledger: LedgerCode,
        is_member: bool,
        has_leavers: bool,
    },
    /// The sender's account has passed an inquiry.
    InquiryPassed,
    Rejected(MicrofinanceStatus),
    LinkRequest(SecurityLink, SecurityLinkRequest),
    LinkReport(SecurityLink, SecurityLinkReport),
    /// A version of the sender's group.
    GroupUpdate(u64, Vec<AccountId>),
    /// The sender's shard has this version of the recipient's group.
    GroupStored(u64),
    /// A version of the recipient's group that its shard has lost, from another shard's copy.
    GroupRecovered(u64, Vec<AccountId>),
}

/// A message about security from one shard to another. Only a book creates one, and only a cluster delivers it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SecurityMessage {
    pub(crate) from: AccountId,
    pub(crate) payload: SecurityMessagePayload,
}

impl SecurityMessage {
    /// Returns the query for the undelivered messages of the recipient's account and of one of its loans.
    pub const fn outbox_query(loan_id: LoanNumber) -> Self {
        Self { from: AccountId::ZERO, payload: SecurityMessagePayload::ListUndelivered(loan_id) }
    }

    /// Returns the reason, if the message rejects an inquiry.
    pub const fn rejection(&self) -> Option<MicrofinanceStatus> {
        if let SecurityMessagePayload::Rejected(status) = &self.payload { Some(*status) } else { None }
    }
}

/// The state of a book that concerns parties and borrowers on other shards.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct CrossShardLoanSecurity {
    /// The accounts of other shards that have passed a security inquiry. Checkpoints store this set.
    pub(crate) verified_remote_accounts: BTreeSet<AccountId>,
    pub(crate) borrower_side_links: CowMap<SecurityLink, RemoteSecurityBorrowerState>,
    /// The links whose latest request has no report yet.
    pub(crate) unacknowledged_links: BTreeSet<SecurityLink>,
    pub(crate) provider_commitments: CowMap<SecurityCommitmentKey, SecurityProviderCommitment>,
    /// The pledges and guarantees whose cover may have changed since their last request.
    pub(crate) revalued_commitments: BTreeSet<SecurityCommitmentKey>,
    /// The version of each group that has had members on several shards, by leader.
    pub(crate) group_versions: CowMap<AccountId, u64>,
    /// The group leaders, each with a member whose shard lacks the group's latest version.
    pub(crate) outdated_members: BTreeSet<(AccountId, AccountId)>,
}

impl CrossShardLoanSecurity {
    /// Returns a link's state, which is empty if nothing has been exchanged yet.
    pub(crate) fn security_link_state(&self, link: &SecurityLink) -> RemoteSecurityBorrowerState {
        self.borrower_side_links.get(link).copied().unwrap_or_default()
    }

    /// Returns the state that a party must have reached: the last acknowledged sequence number, and the payments that the
    /// loan has booked.
    pub(crate) fn acknowledged_request(&self, link: &SecurityLink) -> SecurityLinkRequest {
        let RemoteSecurityBorrowerState { request, payments_applied, .. } = self.security_link_state(link);
        let sequence = request.sequence.saturating_sub(u64::from(self.unacknowledged_links.contains(link)));
        SecurityLinkRequest { sequence, total_to_pay: payments_applied, ..request }
    }

    /// Returns the total of a loan's calls that are not collected yet.
    pub(crate) fn uncollected_calls_total(&self, loan_id: LoanNumber) -> Money {
        let links = self.borrower_side_links.range(SecurityLink::first_key_for_loan(loan_id)..);
        links.take_while(|(link, _)| link.loan_id == loan_id).map(|(_, state)| state.called_uncollected).sum()
    }

    /// Iterates over a party's commitments in one role that have not been released.
    pub(crate) fn commitments_of(
        &self,
        party: AccountId,
        role: SecurityProviderRole,
    ) -> impl Iterator<Item = &SecurityProviderCommitment> {
        let commitments =
            self.provider_commitments.range((party, role, LoanNumber::ZERO)..=(party, role, LoanNumber::MAX));
        commitments.map(|(_, commitment)| commitment).filter(|one| one.fulfilled_request.amount.is_positive())
    }

    /// Queues a report of a guarantee's cover, if the hold with this reference secures a loan on another shard.
    pub(crate) fn queue_guarantee_cover_report(&mut self, guarantor: AccountId, reference: LoanNumber) {
        let key = (guarantor, SecurityProviderRole::Guarantor, reference);
        if self.provider_commitments.contains_key(&key) {
            self.revalued_commitments.insert(key);
        }
    }

    /// Queues reports of a party's cover in one role, for the borrowers on other shards whose loans it secures.
    pub(crate) fn queue_cover_reports(&mut self, party: AccountId, role: SecurityProviderRole) {
        let owed =
            self.commitments_of(party, role).filter(|one| one.fulfilled_request.amount_on_hold.is_positive());
        let keys: Vec<SecurityCommitmentKey> = owed.map(|one| one.link.commitment_key()).collect();
        self.revalued_commitments.extend(keys);
    }
}
