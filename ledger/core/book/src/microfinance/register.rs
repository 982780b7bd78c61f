//! The state of takings loans and security, with its indexes. The indexes are rebuilt on restore.

use super::action::{MicrofinanceAction, ProvisionCoverPolicy};
use super::remote::{CrossShardLoanSecurity, SecurityLink, SecurityProviderRole};
use super::security::{Collateral, CollateralKey, JointLiabilityGroup, LoanSecurity, pro_rata};
use super::takings::TakingsLoan;
use super::takings_account::TakingsAccount;
use crate::accounts::slot_to_index;
use crate::cow::{CowMap, CowSet, CowVec};
use crate::home::customer_id_of;
use crate::quantity::{AccountId, AccountSlot, Timestamp};
use crate::{LoanNumber, ProductNumber};
use fen_loans::control::{Position, Role};
use fen_loans::event::EventId;
use fen_loans::money::Money;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// The location of a takings loan: its account and its index there.
pub(crate) type TakingsLoanKey = (AccountSlot, usize);

/// The accounts with takings loans, indexed by slot, because a sale reads its account several times.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct TakingsAccounts(CowVec<Option<Box<TakingsAccount>>>);

impl TakingsAccounts {
    #[inline]
    fn get(&self, slot: AccountSlot) -> Option<&TakingsAccount> {
        self.0.get(slot_to_index(slot))?.as_deref()
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: AccountSlot) -> Option<&mut TakingsAccount> {
        self.0.get_mut(slot_to_index(slot))?.as_deref_mut()
    }

    /// Iterates over the accounts with their slot numbers, in order.
    pub(crate) fn iter_with_slots(&self) -> impl Iterator<Item = (u32, &TakingsAccount)> {
        (0..=u32::MAX).zip(self.0.iter()).filter_map(|(slot, account)| Some((slot, account.as_deref()?)))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &TakingsAccount> {
        self.iter_with_slots().map(|(_, account)| account)
    }
}

/// The takings loans and the security of a book.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct MicrofinanceRegister {
    pub(crate) takings_accounts: TakingsAccounts,
    pub(crate) security_by_loan: CowMap<LoanNumber, LoanSecurity>,
    pub(crate) collateral: CowMap<CollateralKey, Collateral>,
    /// The joint-liability groups, by their leader's account.
    pub(crate) joint_liability_groups: CowMap<AccountId, JointLiabilityGroup>,
    pub(crate) provision_cover_policies: BTreeMap<ProductNumber, ProvisionCoverPolicy>,
    /// The payments that were requested on each loan, by id, and whether they were applied.
    pub(crate) requested_payments: CowMap<(LoanNumber, u128), (MicrofinanceAction, bool)>,
    /// The loans for which day-end must recalculate the provision relief, or retry a rejected refund, at the
    /// start of a day.
    pub(crate) relief_recalculations: BTreeSet<(Day, LoanNumber)>,
    /// The paying party and the amount of each loan event that a guarantee or group call caused, by event
    /// id. Used if the event is reversed.
    pub(crate) security_call_repayments: CowMap<u128, (SecurityLink, Money)>,
    pub(crate) cross_shard_security: CrossShardLoanSecurity,
    /// The loans of either kind, by customer, whose write-off or charge-off bars new loans while it is owed.
    pub(crate) barring_write_offs: CowSet<(u128, LoanNumber)>,
    /// The last timestamp at which a cash deposit counted as a sale. Reversing such a deposit still refunds its share.
    pub(crate) cash_was_sale_until: Timestamp,

    /// One bit for each account slot with a takings loan, so that other transfers need no search.
    takings_account_bitmap: Vec<u64>,
    pub(crate) takings_loans_by_id: CowMap<LoanNumber, TakingsLoanKey>,
    pub(crate) takings_loans_by_event: CowMap<EventId, TakingsLoanKey>,
    /// The accounts with takings loans, by customer.
    pub(crate) takings_slots_by_customer: CowSet<(u128, AccountSlot)>,
    /// The takings loans by the day at whose start day-end processes them.
    pub(crate) day_end_schedule: CowSet<(Day, TakingsLoanKey)>,
    /// Each member of a group, with its leader. Concurrent changes on two shards can put a member in two groups.
    pub(crate) group_leaders_by_member: CowSet<(AccountId, AccountId)>,
    /// The loans that each account guarantees.
    pub(crate) loans_by_guarantor: CowSet<(AccountId, LoanNumber)>,
}

impl MicrofinanceRegister {
    /// Returns whether any account has or had a takings loan. Transfers then need more timestamps; see
    /// [`Book::timestamp_count`](crate::Book::timestamp_count).
    #[inline]
    pub fn has_takings_loans(&self) -> bool {
        !self.takings_account_bitmap.is_empty()
    }

    /// Returns whether a takings loan was disbursed before a timestamp. An account's first repayment interval
    /// starts with its first disbursement.
    pub(crate) fn had_takings_loans_at(&self, timestamp: Timestamp) -> bool {
        let accounts =
            self.takings_loans_by_id.values().filter_map(|(slot, _)| self.takings_accounts.get(*slot));
        accounts
            .filter_map(|account| account.repayment_intervals.first())
            .any(|first| first.starts_after < timestamp)
    }

    /// Returns the takings loans of an account.
    #[inline]
    pub(crate) fn find_takings_account(&self, slot: AccountSlot) -> Option<&TakingsAccount> {
        let index = slot_to_index(slot);
        let is_flagged = (self.takings_account_bitmap.get(index / 64)? >> (index % 64)) & 1 == 1;
        if is_flagged { self.takings_accounts.get(slot) } else { None }
    }

    pub(crate) fn account_mut(&mut self, slot: AccountSlot) -> &mut TakingsAccount {
        self.takings_accounts.get_mut(slot).expect("the account of a takings loan is in the register")
    }

    pub(crate) fn loan(&self, (slot, index): TakingsLoanKey) -> &TakingsLoan {
        &self.takings_accounts.get(slot).expect("the account of a takings loan is in the register").loans
            [index]
    }

    /// Returns whether the borrower owes anything on a takings loan of this account.
    pub(crate) fn has_outstanding_takings_loan(&self, slot: AccountSlot) -> bool {
        self.find_takings_account(slot).is_some_and(|account| account.active_loan_index().is_some())
    }

    /// Adds a takings loan and returns its location.
    pub(crate) fn add_loan(
        &mut self,
        slot: AccountSlot,
        account: AccountId,
        loan: TakingsLoan,
    ) -> TakingsLoanKey {
        self.takings_slots_by_customer.insert((customer_id_of(account), slot));
        let index = slot_to_index(slot);
        if self.takings_account_bitmap.len() <= index / 64 {
            self.takings_account_bitmap.resize((index / 64).saturating_add(1), 0);
        }
        self.takings_account_bitmap[index / 64] |= 1 << (index % 64);
        if self.takings_accounts.0.len() <= index {
            self.takings_accounts.0.resize(index.saturating_add(1), None);
        }
        let loans = &mut self.takings_accounts.0[index].get_or_insert_default().loans;
        let key = (slot, loans.len());
        self.takings_loans_by_id.insert(loan.id, key);
        self.day_end_schedule.extend(loan.next_processing_day.map(|day| (day, key)));
        // Most accounts only ever have one loan, and a loan is large.
        loans.reserve_exact(1);
        loans.push(loan);
        key
    }

    /// Moves a takings loan in the day-end calendar after its next processing day has changed.
    #[inline]
    pub(crate) fn move_in_day_end_schedule(
        &mut self,
        key: TakingsLoanKey,
        from: Option<Day>,
        to: Option<Day>,
    ) {
        if from != to {
            if let Some(day) = from {
                self.day_end_schedule.remove(&(day, key));
            }
            self.day_end_schedule.extend(to.map(|day| (day, key)));
        }
    }

    /// Removes a takings loan from the day-end calendar until its next change.
    pub(crate) fn unschedule_day_end(&mut self, key: TakingsLoanKey) {
        if let Some(day) = self.account_mut(key.0).loans[key.1].next_processing_day.take() {
            self.day_end_schedule.remove(&(day, key));
        }
    }

    /// Returns the first day at whose start day-end has work here.
    pub(crate) fn first_day_end_work_date(&self) -> Option<Day> {
        let loans = self.day_end_schedule.first().map(|(day, _)| *day);
        loans.into_iter().chain(self.relief_recalculations.first().map(|(day, _)| *day)).min()
    }

    /// If `change` releases a fraction of a loan's provision, reduces that release by the same fraction of the
    /// loan's provision relief, so that the relief never exceeds the provision. Returns the reduction.
    pub(crate) fn reduce_provision_release_by_relief(
        &self,
        id: LoanNumber,
        change: &mut Position,
        provision: &dyn Fn() -> Money,
    ) -> Money {
        let relief = self.security_by_loan.get(&id).map_or(Money::ZERO, |security| security.provision_relief);
        if relief.is_zero() || !change[Role::Provision].is_positive() {
            return Money::ZERO;
        }
        let reduction = pro_rata(relief, change[Role::Provision], provision());
        change[Role::Provision] -= reduction;
        change[Role::ProvisionExpense] += reduction;
        reduction
    }

    pub(crate) fn reduce_provision_relief(&mut self, id: LoanNumber, reduction: Money) {
        if let Some(security) = self.security_by_loan.get_mut(&id) {
            security.provision_relief -= reduction;
        }
    }

    /// Returns the leader of an account's group.
    pub(crate) fn group_leader_of(&self, account: AccountId) -> Option<AccountId> {
        let first = self.group_leaders_by_member.range((account, AccountId::ZERO)..).next();
        first.filter(|(member, _)| *member == account).map(|(_, leader)| *leader)
    }

    /// Returns the members of the group that an account leads, the leader first.
    pub(crate) fn group_members_of(&self, leader: AccountId) -> &[AccountId] {
        self.joint_liability_groups.get(&leader).map_or(&[], |group| group.members.as_slice())
    }

    /// Returns the amount pledged from an item for loans that are still owed.
    pub(crate) fn pledged_amount(&self, key: CollateralKey) -> Money {
        let loans = self.collateral.get(&key).into_iter().flat_map(|item| &item.loans);
        let owed = loans
            .filter_map(|id| self.security_by_loan.get(id))
            .filter(|security| security.has_outstanding_debt);
        let remote = self
            .cross_shard_security
            .commitments_of(key.0, SecurityProviderRole::CollateralOwner(key.1))
            .map(|one| one.fulfilled_request.amount_on_hold);
        owed.filter_map(|security| security.pledges.get(&key).copied()).chain(remote).sum()
    }

    /// Returns the cover from a pledge. If the item is worth less than its pledges, they share the loss.
    pub(crate) fn pledge_cover(&self, key: CollateralKey, amount: Money) -> Money {
        let value = self.collateral.get(&key).map_or(Money::ZERO, Collateral::latest_valuation);
        pro_rata(amount, value, self.pledged_amount(key))
    }
}
