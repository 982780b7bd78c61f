//! Applies joint-liability groups: each member is liable for the overdue amounts of the loans that the group
//! secures.

use super::{Applied, require};
use crate::agreement::status::AgreementStatus;
use crate::book::Book;
use crate::loan::money::Money;
use crate::loan::order::LoanId;
use crate::loan::register::customer;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::microfinance::MicrofinanceStatus as Status;
use crate::microfinance::security::Group;
use crate::prefetch::Prefetch;
use crate::quantity::{AccountId, AccountSlot, Timestamp};
use std::collections::BTreeSet;

/// Divides an amount equally. The part that a member cannot pay is divided among those with more funds.
fn divide(mut amount: Money, mut funds: Vec<(Money, AccountSlot)>) -> Vec<(AccountSlot, Money)> {
    funds.sort_by_key(|(available, _)| *available);
    let mut remaining = i128::try_from(funds.len()).unwrap_or(i128::MAX);
    let mut parts = Vec::new();
    for (available, slot) in funds {
        let part = Money::new(amount.get().checked_div(remaining).unwrap_or(0)).min(available);
        amount -= part;
        remaining = remaining.saturating_sub(1);
        parts.extend(part.is_positive().then_some((slot, part)));
    }
    parts
}

impl Book {
    pub(super) fn set_group(&mut self, leader: AccountId, others: &[AccountId]) -> Applied {
        let ledger = self.accounts.get(self.eligible_account(leader)?).ledger;
        let members: Vec<AccountId> =
            if others.is_empty() { Vec::new() } else { [leader].iter().chain(others).copied().collect() };
        let existing = self.microfinance.groups.get(&leader).cloned().unwrap_or_default();
        require(existing.members != members, AgreementStatus::Exists)?;
        let mut customers = BTreeSet::new();
        for member in &members {
            let slot = self.eligible_account(*member).ok();
            require(
                slot.is_some_and(|slot| self.accounts.get(slot).ledger == ledger),
                Status::MemberNotFound,
            )?;
            let is_free = self.microfinance.leaders.get(member).is_none_or(|other| *other == leader);
            require(is_free && customers.insert(customer(*member)), Status::MemberIsInAGroup)?;
        }
        let Group { members: previous, mut loans } = existing;
        if previous.iter().any(|member| !members.contains(member)) {
            let is_owed = |id| self.microfinance.secured.get(id).is_some_and(|security| security.is_owed);
            require(!loans.iter().any(is_owed), Status::GroupHasLoans)?;
            // A repaid loan can be owed again after a reversal, but not by members who have changed since.
            for id in core::mem::take(&mut loans) {
                if let Some(security) = self.microfinance.secured.get_mut(&id) {
                    security.group = None;
                }
            }
        }
        for member in &previous {
            self.microfinance.leaders.remove(member);
        }
        self.microfinance.leaders.extend(members.iter().map(|member| (*member, leader)));
        if members.is_empty() {
            self.microfinance.groups.remove(&leader);
        } else {
            self.microfinance.groups.insert(leader, Group { members, loans });
        }
        Ok(())
    }

    pub(super) fn secure_by_group(&mut self, ids: (AccountId, LoanId)) -> Applied {
        let loan = self.loan_to_secure(ids)?;
        let leader = *self.microfinance.leaders.get(&loan.account_id).ok_or(Status::GroupNotFound)?;
        let group = self.microfinance.groups.get(&leader).ok_or(Status::GroupNotFound)?;
        require(!group.loans.contains(&loan.id), AgreementStatus::Exists)?;
        require(loan.debt.is_positive(), Status::NothingOwed)?;
        require(
            group.members.iter().all(|member| self.accounts.serves(*member)),
            Status::PartyOnAnotherShard,
        )?;
        let is_overdue = |id: &LoanId| self.exposure(*id).is_some_and(|other| other.overdue.is_positive());
        require(!group.loans.iter().chain([&loan.id]).any(is_overdue), Status::GroupInArrears)?;
        self.security_mut(&loan).group = Some(leader);
        if let Some(group) = self.microfinance.groups.get_mut(&leader) {
            group.loans.insert(loan.id);
        }
        self.update_security(loan.id);
        Ok(())
    }

    pub(super) fn call_group(
        &mut self,
        ids: (AccountId, LoanId),
        (mut after, prefetch): (Timestamp, &Prefetch),
    ) -> Applied {
        let loan = self.loan_to_secure(ids)?;
        let leader = self.microfinance.secured.get(&loan.id).and_then(|security| security.group);
        let group =
            leader.and_then(|leader| self.microfinance.groups.get(&leader)).ok_or(Status::GroupNotFound)?;
        require(loan.overdue.is_positive(), Status::NothingOverdue)?;
        let others = group.members.iter().filter(|member| **member != loan.account_id);
        let slots = others.filter_map(|member| self.accounts.slot_of(*member));
        let funds = slots.map(|slot| (self.free_funds(slot, Money::ZERO), slot)).collect();
        let mut result = Err(Status::NothingToCall.into());
        for (slot, amount) in divide(loan.overdue, funds) {
            let collected = self.collect_from_party(&loan, (slot, amount), (after, prefetch));
            after = Timestamp::new(after.get().saturating_add(TIMESTAMPS_PER_EVENT));
            if collected.is_ok() {
                self.security_mut(&loan).group_called += amount;
            }
            // The call has succeeded once any member has paid.
            result = result.or(collected);
        }
        result
    }
}
