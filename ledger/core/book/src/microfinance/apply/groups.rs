//! Applies joint-liability groups: each member is liable for the overdue amounts of the loans that the group
//! secures. A book knows only its own members' accounts and loans; the other shards check theirs beforehand.

use super::lookups::SecuredLoanSummary;
use super::{OperationResult, require};
use crate::home::customer_id_of;
use crate::microfinance::MicrofinanceStatus as Status;
use crate::microfinance::security::JointLiabilityGroup;
use crate::quantity::{AccountId, LedgerCode};
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber};
use std::collections::BTreeSet;

impl Book {
    /// Iterates over the unpaid loans in this book that a group secures. Repaid ones may be retired.
    fn unpaid_group_loans(&self, leader: AccountId) -> impl Iterator<Item = SecuredLoanSummary> + '_ {
        let loans =
            self.microfinance.joint_liability_groups.get(&leader).into_iter().flat_map(|group| &group.loans);
        let owed = loans.filter(move |id| {
            self.microfinance.security_by_loan.get(*id).is_some_and(|one| one.has_outstanding_debt)
        });
        owed.filter_map(move |id| {
            self.secured_loan_summary(*id).filter(|loan| self.is_local_account(loan.account_id))
        })
    }

    /// Checks that an account in this book can be in a leader's group.
    pub(crate) fn check_group_member(
        &self,
        leader: AccountId,
        member: AccountId,
        ledger: LedgerCode,
    ) -> Result<(), Status> {
        let slot = self.eligible_customer_account_slot(member).ok();
        slot.filter(|slot| self.accounts.get(*slot).ledger == ledger).ok_or(Status::MemberNotFound)?;
        let is_free = self.microfinance.group_leader_of(member).is_none_or(|other| other == leader);
        if is_free { Ok(()) } else { Err(Status::MemberIsInAGroup) }
    }

    pub(crate) fn check_group_is_repaid(&self, leader: AccountId) -> Result<(), Status> {
        let is_owed = self.unpaid_group_loans(leader).any(|loan| loan.debt.is_positive());
        if is_owed { Err(Status::GroupHasLoans) } else { Ok(()) }
    }

    pub(crate) fn check_no_group_loan_overdue(&self, leader: AccountId) -> Result<(), Status> {
        let is_overdue = self.unpaid_group_loans(leader).any(|loan| loan.overdue.is_positive());
        if is_overdue { Err(Status::GroupInArrears) } else { Ok(()) }
    }

    pub(super) fn set_group(&mut self, leader: AccountId, others: &[AccountId]) -> OperationResult {
        let ledger = self.accounts.get(self.eligible_customer_account_slot(leader)?).ledger;
        let members: Vec<AccountId> =
            if others.is_empty() { Vec::new() } else { [leader].iter().chain(others).copied().collect() };
        let previous = self.microfinance.group_members_of(leader).to_vec();
        require(previous != members, AgreementStatus::Exists)?;
        let mut customers = BTreeSet::new();
        for member in &members {
            if !self.is_confirmed_remote_account(*member) {
                self.check_group_member(leader, *member, ledger)?;
            }
            require(customers.insert(customer_id_of(*member)), Status::MemberIsInAGroup)?;
        }
        if previous.iter().any(|member| !members.contains(member)) {
            self.check_group_is_repaid(leader)?;
        }
        self.publish_group_change(leader, &[previous.as_slice(), members.as_slice()].concat());
        self.store_group(leader, members);
        Ok(())
    }

    /// Replaces a group's members, the leader first. Without members, the group is dissolved.
    pub(crate) fn store_group(&mut self, leader: AccountId, members: Vec<AccountId>) {
        let owed = self.unpaid_group_loans(leader).filter(|loan| loan.debt.is_positive());
        let owed: BTreeSet<LoanNumber> = owed.map(|loan| loan.id).filter(|_| !members.is_empty()).collect();
        let state = &mut self.microfinance;
        let JointLiabilityGroup { members: previous, mut loans } =
            state.joint_liability_groups.remove(&leader).unwrap_or_default();
        if previous.iter().any(|member| !members.contains(member)) {
            // A repaid loan can be owed again after a reversal. Its group's membership has now changed, so the
            // group no longer secures it.
            for id in loans.difference(&owed) {
                if let Some(security) = state.security_by_loan.get_mut(id) {
                    security.liable_group_leader = None;
                }
            }
            loans = owed;
        }
        for member in previous {
            state.group_leaders_by_member.remove(&(member, leader));
        }
        state.group_leaders_by_member.extend(members.iter().map(|member| (*member, leader)));
        if !members.is_empty() {
            state.joint_liability_groups.insert(leader, JointLiabilityGroup { members, loans });
        }
    }

    pub(super) fn secure_by_group(&mut self, account: AccountId, loan_id: LoanNumber) -> OperationResult {
        let loan = self.find_securable_loan(account, loan_id)?;
        let leader = self.microfinance.group_leader_of(loan.account_id).ok_or(Status::GroupNotFound)?;
        let is_secured = self
            .microfinance
            .security_by_loan
            .get(&loan.id)
            .is_some_and(|one| one.liable_group_leader.is_some());
        require(!is_secured, AgreementStatus::Exists)?;
        require(loan.debt.is_positive(), Status::NothingOwed)?;
        require(!loan.overdue.is_positive(), Status::GroupInArrears)?;
        self.check_no_group_loan_overdue(leader)?;
        self.security_mut(&loan).liable_group_leader = Some(leader);
        if let Some(group) = self.microfinance.joint_liability_groups.get_mut(&leader) {
            group.loans.insert(loan.id);
        }
        self.update_security(loan.id);
        Ok(())
    }
}
