//! Sets up sweeps, executes them at day-end and ends them. See [`sweep`](crate::deposit::sweep).

use crate::Book;
use crate::account::AccountFlags;
use crate::bank_ids::bank_generated_transfer_id;
use crate::context::CommandContext;
use crate::customer::{CustomerState, available_balance, saturating_signed_amount};
use crate::day_end_task::DayEndTask;
use crate::deposit::sweep::{SWEEP_CODE, Sweep, SweepEntry};
use crate::home::{Home, home};
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Timestamp};
use crate::status::CreateTransferStatus;
use crate::status::agreement::AgreementStatus as Status;
use crate::transfer::Transfer;
use fen_terms::Day;

impl Book {
    pub(crate) fn set_sweep(&mut self, account_id: AccountId, sweep: Sweep) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let is_open = |deposit_index: &u32| self.deposits.record(*deposit_index).is_open();
        let Some(deposit_index) = self.deposits.index_of_account(slot).filter(is_open) else {
            return Status::DepositNotFound;
        };
        if sweep.is_invalid() {
            return Status::SweepContradictsItself;
        }
        let ledger = self.accounts.get(slot).ledger;
        let other =
            self.accounts.slot_of(sweep.to).filter(|other| self.accounts.get(*other).ledger == ledger);
        let other = other
            .and_then(|other| self.deposits.sweepable_deposit(other))
            .filter(|other| *other != deposit_index);
        let sweeps = &self.deposits.sweeps;
        let is_source_only = self.deposits.sweepable_deposit(slot).is_some()
            && !sweeps.sweep_count_by_target.contains_key(&deposit_index);
        let Some(target_deposit_index) = other.filter(|other| is_source_only && sweeps.get(*other).is_none())
        else {
            return Status::SweepAccountNotAllowed;
        };
        if sweeps.get(deposit_index) == Some(&sweep) {
            return Status::Exists;
        }
        let today = self.loans.today();
        self.deposits
            .sweeps
            .insert(deposit_index, SweepEntry { sweep, target_deposit_index, next_check_on: None });
        self.deposits.sweeps.mark_changed(deposit_index, today);
        Status::Created
    }

    pub(crate) fn end_sweep(&mut self, account_id: AccountId) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let swept_deposit = self
            .deposits
            .index_of_account(slot)
            .filter(|deposit_index| self.deposits.sweeps.get(*deposit_index).is_some());
        let Some(deposit_index) = swept_deposit else { return Status::SweepNotFound };
        self.deposits.sweeps.remove(deposit_index);
        Status::Created
    }

    /// Removes the sweep of a deposit that no longer earns interest.
    pub(super) fn remove_sweep(&mut self, deposit_index: u32) {
        self.deposits.sweeps.remove(deposit_index);
    }

    /// Discards the sweeps whose source account `is_elsewhere`. Ending such a sweep does not reach this shard,
    /// so the copy would prevent its target from ever having a sweep of its own.
    ///
    /// A sweep to one of the bank's own accounts stays: if its source is also one, it keeps that source from
    /// becoming a target on any shard.
    pub(crate) fn discard_sweeps_of_other_shards(&mut self, is_elsewhere: impl Fn(&Self, AccountId) -> bool) {
        for index in (0_u32..).take(self.deposits.records.len()) {
            if self.deposits.sweeps.get(index).is_some_and(|sweep| home(sweep.to) != Home::Everywhere)
                && is_elsewhere(self, self.accounts.get_copy(self.deposits.record(index).account).id)
            {
                self.deposits.sweeps.remove(index);
            }
        }
    }

    /// Sweeps accounts before a day starts, up to the given budget. Returns the number of accounts examined.
    pub(super) fn execute_due_balance_sweeps(
        &mut self,
        starting_day: Day,
        budget: usize,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let mut count = 0_usize;
        while count < budget {
            let Some((deposit_index, agreement)) = self.deposits.sweeps.pop_due(starting_day) else {
                if !self.deposits.sweeps.is_empty() {
                    self.deposits.sweeps.last_run_on = Some(starting_day);
                }
                break;
            };
            count = count.saturating_add(1);
            self.current_day_end_task = Some(DayEndTask::Deposit(deposit_index));
            self.loans.business_date =
                starting_day.plus_days(-1).map(|yesterday| yesterday.max(self.loans.today()));
            if !self.deposits.record(agreement.target_deposit_index).is_open() {
                self.deposits.sweeps.remove(deposit_index);
            } else if self.sweep_account(deposit_index, &agreement, starting_day, timestamp, context) {
                self.deposits.sweeps.mark_changed(deposit_index, starting_day);
            }
        }
        count
    }

    /// Returns the part of an account's balance that may be swept.
    fn sweepable_amount(&self, slot: AccountSlot) -> i128 {
        let account = self.accounts.get(slot);
        let restrictions = self.account_restrictions.get(slot);
        let customer = self.account_restrictions.customers.owner_of(account.id);
        let is_dormant =
            self.deposits.is_dormant(slot) && self.behaviour().protects_dormant_accounts_from_sweeps();
        let is_blocked = is_dormant
            || account.flags.contains(AccountFlags::CLOSED)
            || restrictions.is_some_and(|restrictions| restrictions.rule.is_some())
            || customer.is_some_and(|customer| customer.record.state != CustomerState::Active);
        if is_blocked {
            return 0;
        }
        let holds = restrictions.into_iter().flat_map(|restrictions| restrictions.holds.values());
        let held = holds.map(|held| saturating_signed_amount(held.amount)).fold(0, i128::saturating_add);
        available_balance(account).saturating_sub(held).max(0)
    }

    /// Returns what an account's loans collect from it by the end of a day, or `None` if it has no open loan.
    fn loan_dues(&self, slot: AccountSlot, day: Day) -> Option<i128> {
        let account = self.accounts.get(slot);
        let own = self.open_loans_of(account.id, account.ledger);
        let own = own.filter(|loan| self.loans.register.account_slot(*loan) == slot);
        let takings = self.microfinance.find_takings_account(slot).into_iter().flat_map(|one| &one.loans);
        let takings = takings.filter(|loan| loan.carrying_principal().is_positive());
        let ordinary = own.map(|loan| self.unpaid_amount_due_through(loan, day).get());
        ordinary.chain(takings.map(|loan| loan.arrears(day).0.get())).reduce(i128::saturating_add)
    }

    /// Sweeps one account. Returns whether it must be checked again tomorrow: it is still below its floor, or it has a
    /// loan, whose next instalment may fall due.
    fn sweep_account(
        &mut self,
        deposit_index: u32,
        agreement: &SweepEntry,
        starting_day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> bool {
        let slots = [deposit_index, agreement.target_deposit_index]
            .map(|deposit_index| self.deposits.record(deposit_index).account);
        let [source, other] = slots.map(|slot| *self.accounts.get(slot));
        // The sweep is suspended, or its deposit is on another shard.
        if !self.serves_deposit_of(source.id) || !self.accounts.serves(other.id) {
            return false;
        }
        let dues = self
            .behaviour()
            .leaves_loan_dues_unswept()
            .then(|| self.loan_dues(slots[0], starting_day))
            .flatten();
        let due = dues.unwrap_or(0);
        let available = available_balance(&source).saturating_sub(due);
        // Without a floor, the savings cover what is due, but not an overdraft.
        let uncovered = available.saturating_neg().min(due);
        let excess = agreement
            .sweep
            .ceiling
            .map_or(0, |ceiling| available.saturating_sub(saturating_signed_amount(ceiling)));
        let shortfall = agreement
            .sweep
            .floor
            .map_or(uncovered, |floor| saturating_signed_amount(floor).saturating_sub(available));
        let (debit, credit, amount) = if excess > 0 {
            (source.id, other.id, excess.min(self.sweepable_amount(slots[0])))
        } else {
            (other.id, source.id, shortfall.min(self.sweepable_amount(slots[1])))
        };
        if amount <= 0 {
            return dues.is_some() || shortfall > 0;
        }
        *timestamp = timestamp.plus(1);
        let transfer = Transfer {
            id: bank_generated_transfer_id(*timestamp),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(amount.unsigned_abs()),
            ledger: source.ledger,
            code: Code::new(SWEEP_CODE),
            ..Transfer::default()
        };
        let outcomes = self.post_bank_transfers(&[transfer], *timestamp, context);
        let is_swept = outcomes.iter().all(|outcome| outcome.status == CreateTransferStatus::Created);
        // Activity on either account counts as activity on both.
        let last_activity_on = [deposit_index, agreement.target_deposit_index]
            .map(|deposit_index| self.deposits.record(deposit_index).last_activity_on)
            .into_iter()
            .max();
        for deposit_index in [deposit_index, agreement.target_deposit_index] {
            self.deposits.record_mut(deposit_index).last_activity_on = last_activity_on.unwrap_or_default();
        }
        dues.is_some() || shortfall > 0 && (!is_swept || amount < shortfall)
    }

    /// Returns the end-of-day sweep configured for an account.
    pub fn sweep_of(&self, account_id: AccountId) -> Option<Sweep> {
        let deposit_index = self.deposits.index_of_account(self.accounts.slot_of(account_id)?)?;
        self.deposits.sweeps.get(deposit_index).copied()
    }

    /// Returns whether an account has a sweep that moves no money, because a split has put its target on
    /// another shard.
    pub fn is_sweep_suspended(&self, account_id: AccountId) -> bool {
        self.sweep_of(account_id).is_some_and(|sweep| !self.accounts.serves(sweep.to))
    }
}
