//! The checks that precede an operation with parties on other shards. They change nothing.

use super::message_delivery_operation;
use crate::agreement::command::AgreementOperation;
use crate::microfinance::remote::{
    SecurityLink, SecurityLinkRequest, SecurityMessagePayload as Payload, SecurityProviderRole,
};
use crate::microfinance::{MicrofinanceAction as Action, MicrofinanceStatus as Status};
use crate::quantity::{AccountId, Amount};
use crate::{Book, LoanNumber};
use fen_loans::money::Money;

/// The inquiries for an operation, each with the party that it concerns.
type SecurityInquiries = Option<Vec<(AccountId, Payload)>>;

impl Book {
    /// Returns the inquiries for the parties that are not in this book. There are none if this book alone
    /// rejects the operation or has already applied it.
    pub(super) fn security_inquiries(
        &self,
        account: AccountId,
        action: &Action,
    ) -> Option<Vec<AgreementOperation>> {
        let inquiries = match action {
            Action::AddGuarantee { loan_id, guarantor, amount } => self.guarantee_or_pledge_inquiries(
                account,
                *loan_id,
                *guarantor,
                SecurityProviderRole::Guarantor,
                *amount,
            ),
            Action::PledgeCollateral { loan_id, owner, collateral_id, amount } => self
                .guarantee_or_pledge_inquiries(
                    account,
                    *loan_id,
                    *owner,
                    SecurityProviderRole::CollateralOwner(*collateral_id),
                    *amount,
                ),
            Action::CallGuarantee { loan_id, guarantor, .. } => {
                self.microfinance.security_by_loan.get(loan_id)?.guarantees.get(guarantor)?;
                self.funds_inquiries(account, *loan_id, &[*guarantor], SecurityProviderRole::Guarantor)
            }
            Action::CallGroup { loan_id, .. } => {
                let members = self
                    .microfinance
                    .group_members_of(self.microfinance.security_by_loan.get(loan_id)?.liable_group_leader?);
                self.funds_inquiries(account, *loan_id, members, SecurityProviderRole::GroupMember)
            }
            Action::SecureByGroup { loan_id } => self.arrears_inquiries(account, *loan_id),
            Action::SetGroup { members } => self.group_inquiries(account, members),
            Action::Disburse { .. }
            | Action::Repay { .. }
            | Action::WriteOff { .. }
            | Action::AllowNewLoans { .. }
            | Action::ReleaseGuarantee { .. }
            | Action::PutCollateral { .. }
            | Action::ReleaseCollateral { .. }
            | Action::SetCoverPolicy { .. }
            | Action::Message(_) => None,
        };
        let remote = inquiries?.into_iter().filter(|(party, _)| !self.is_local_account(*party));
        Some(remote.map(|(party, payload)| message_delivery_operation(account, party, payload)).collect())
    }

    fn guarantee_or_pledge_inquiries(
        &self,
        account: AccountId,
        loan_id: LoanNumber,
        party: AccountId,
        role: SecurityProviderRole,
        amount: Amount,
    ) -> SecurityInquiries {
        let loan = self.find_securable_loan(account, loan_id).ok().filter(|loan| loan.debt.is_positive())?;
        let amount = Money::from_amount(amount).filter(|amount| amount.is_positive())?;
        let link = loan.security_link(party, role);
        self.security_link_amounts(&link)
            .is_none()
            .then(|| vec![(party, Payload::CoverInquiry(link, amount))])
    }

    /// Returns the inquiries for the funds that a call can collect from each party. Each is a request with sequence
    /// number 0, which the party never applies and only responds to with a report.
    fn funds_inquiries(
        &self,
        account: AccountId,
        loan_id: LoanNumber,
        parties: &[AccountId],
        role: SecurityProviderRole,
    ) -> SecurityInquiries {
        let loan =
            self.find_securable_loan(account, loan_id).ok().filter(|loan| loan.overdue.is_positive())?;
        let inquiry = |party: &AccountId| {
            (*party, Payload::LinkRequest(loan.security_link(*party, role), SecurityLinkRequest::default()))
        };
        Some(parties.iter().map(inquiry).collect())
    }

    fn arrears_inquiries(&self, account: AccountId, loan_id: LoanNumber) -> SecurityInquiries {
        let loan = self.find_securable_loan(account, loan_id).ok().filter(|loan| loan.debt.is_positive())?;
        let leader = self.microfinance.group_leader_of(loan.account_id)?;
        let group = self
            .microfinance
            .joint_liability_groups
            .get(&leader)
            .filter(|group| !group.loans.contains(&loan.id))?;
        Some(group.members.iter().map(|member| (*member, Payload::ArrearsInquiry(leader))).collect())
    }

    fn group_inquiries(&self, leader: AccountId, others: &[AccountId]) -> SecurityInquiries {
        let ledger = self.accounts.get(self.eligible_customer_account_slot(leader).ok()?).ledger;
        let previous = self.microfinance.group_members_of(leader).get(1..).unwrap_or_default();
        let leavers: Vec<&AccountId> = previous.iter().filter(|member| !others.contains(member)).collect();
        let has_leavers = !leavers.is_empty();
        let inquiry = |member: &AccountId| {
            (*member, Payload::GroupInquiry { ledger, is_member: others.contains(member), has_leavers })
        };
        (previous != others).then(|| others.iter().chain(leavers).map(inquiry).collect())
    }

    /// Checks that a party in this book can guarantee or pledge an amount for a loan on another shard.
    pub(super) fn check_security_party(&self, link: &SecurityLink, amount: Money) -> Result<(), Status> {
        let ledger = self.loans.product(link.product_id).map_or_default(|product| product.ledger);
        if let SecurityProviderRole::CollateralOwner(id) = link.role {
            self.check_collateral_item((link.provider_account, id), ledger, amount)
        } else {
            self.check_guarantor(link, ledger, amount)
        }
    }
}
