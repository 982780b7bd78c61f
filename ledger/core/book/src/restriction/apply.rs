//! Applies spending rules, holds and closed periods to the book, and transfers the remaining balance when a
//! rule ends.

use crate::Book;
use crate::account::{Account, AccountFlags};
use crate::bank_ids::bank_generated_transfer_id;
use crate::context::CommandContext;
use crate::customer::spending_change::SpendingChange;
use crate::day_end_task::DayEndTask;
use crate::exchange::position_account;
use crate::home::{Home, Slots, customer_id_of, home};
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Timestamp, TransferId};
use crate::restriction::RULE_REMAINDER_TRANSFER_CODE;
use crate::restriction::register::{
    AccountHold, AccountRestrictions, HOLDS_MAX, SpendingRuleRemainderPayment,
};
use crate::restriction::rule::SpendingRule;
use crate::status::agreement::AgreementStatus as Status;
use crate::transfer::Transfer;
use crate::voucher::PositionValuation;
use fen_terms::Day;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use zerocopy::IntoBytes;

/// Returns the id of the payment that moves the remaining balance to another shard at the start of a day. It
/// is deterministic, so every node makes the same payment. `part` distinguishes the shards' parts of one of the
/// bank's own accounts, each of which has its own remainder.
fn remainder_payment_id(account: AccountId, part: Option<&Slots>, starting_day: Day) -> TransferId {
    let mut hasher = Sha256::new();
    hasher.update(b"fen rest");
    hasher.update(account.get().to_le_bytes());
    hasher.update(starting_day.number().to_le_bytes());
    if let Some(slots) = part {
        hasher.update(slots.as_bytes());
    }
    let digest: [u8; 32] = hasher.finalize().into();
    let mut id_bytes = [0; 16];
    id_bytes.iter_mut().zip(digest).for_each(|(target, byte)| *target = byte);
    // Keep the id out of the bank's reserved range.
    TransferId::new(u128::from_le_bytes(id_bytes) >> 1 | 1)
}

impl Book {
    pub(crate) fn set_spending_rule(&mut self, account_id: AccountId, rule: &SpendingRule) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        if rule.is_invalid() {
            return Status::RuleContradictsItself;
        }
        let ledger = self.accounts.get(slot).ledger;
        let resets_spending = self.behaviour().resets_spending_with_new_rule();
        let accepts_remainder = |account| {
            // If a split moved the spending rule's remainder account to another shard, the remainder is paid there.
            let local_slot = self.accounts.slot_of(account);
            let remainder_slot =
                if resets_spending { self.accounts.slot_including_unserved(account) } else { local_slot };
            account != account_id
                && remainder_slot
                    .is_some_and(|remainder_slot| self.accounts.get(remainder_slot).ledger == ledger)
        };
        if !rule.rest_to.is_none_or(accepts_remainder) {
            return Status::RestAccountNotFound;
        }
        if self
            .account_restrictions
            .get(slot)
            .is_some_and(|restrictions| restrictions.rule.as_ref() == Some(rule))
        {
            return Status::Exists;
        }
        let is_expired = rule.until.is_some_and(|until| until < self.loans.today());
        if is_expired && self.behaviour().rejects_expired_spending_rules() {
            return Status::RuleContradictsItself;
        }
        let spending_counted_after =
            if resets_spending { self.journal_tail.last_transfer_timestamp() } else { Timestamp::ZERO };
        self.update_account_restrictions(slot, |restrictions| {
            let holds = core::mem::take(&mut restrictions.holds);
            *restrictions = AccountRestrictions {
                rule: Some(rule.clone()),
                holds,
                spending_counted_after,
                ..AccountRestrictions::default()
            };
        });
        Status::Created
    }

    pub(crate) fn end_spending_rule(&mut self, account_id: AccountId) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        if self.account_restrictions.get(slot).is_none_or(|restrictions| restrictions.rule.is_none()) {
            return Status::RuleNotFound;
        }
        self.update_account_restrictions(slot, |restrictions| {
            let holds = core::mem::take(&mut restrictions.holds);
            *restrictions = AccountRestrictions { holds, ..AccountRestrictions::default() };
        });
        Status::Created
    }

    pub(crate) fn place_hold(
        &mut self,
        account_id: AccountId,
        reference: u128,
        amount: Amount,
        released_by: &[AccountId],
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let existing_holds = self.account_restrictions.get(slot).map(|restrictions| &restrictions.holds);
        match existing_holds.and_then(|holds| holds.get(&reference)) {
            Some(held) if held.amount != amount => return Status::ExistsWithDifferentAmount,
            Some(held) if held.released_by != released_by => return Status::ExistsWithDifferentParties,
            Some(_) => return Status::Exists,
            None if self.account_restrictions.released_holds.contains(&(slot, reference)) => {
                return Status::HoldAlreadyReleased;
            }
            None if existing_holds.is_some_and(|holds| holds.len() >= HOLDS_MAX) => {
                return Status::TooManyHolds;
            }
            None => {}
        }
        self.update_account_restrictions(slot, |restrictions| {
            let released_by = released_by.to_vec();
            restrictions
                .holds
                .insert(reference, AccountHold { amount, released_by, approvals: BTreeMap::new() });
        });
        Status::Created
    }

    /// Releases a hold down to `left`, once all required parties have approved the same amount. The operation
    /// specifies the amount that remains, so a retry releases nothing further.
    pub(crate) fn release_hold(
        &mut self,
        account_id: AccountId,
        reference: u128,
        left: Amount,
        by: Option<AccountId>,
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let held =
            self.account_restrictions.get(slot).and_then(|restrictions| restrictions.holds.get(&reference));
        let Some(held) = held else { return Status::HoldNotFound };
        if self.is_guarantee_hold(account_id, reference) {
            return Status::HoldIsAGuarantee;
        }
        if left > held.amount {
            return Status::ExceedsHold;
        }
        if left == held.amount {
            return Status::Exists;
        }
        let mut approvals = held.approvals.clone();
        let is_new = match by {
            Some(party) if !held.released_by.contains(&party) => return Status::NotForThisPartyToRelease,
            Some(party) => approvals.insert(party, left) != Some(left),
            None if !held.released_by.is_empty() => return Status::ReleaseNeedsAName,
            None => true,
        };
        if !is_new {
            return Status::Exists;
        }
        let is_approved = held.released_by.iter().all(|party| approvals.get(party) == Some(&left));
        let is_released = is_approved && left.is_zero();
        if is_released && self.behaviour().remembers_released_holds() {
            self.account_restrictions.released_holds.insert((slot, reference));
        }
        self.update_account_restrictions(slot, |restrictions| {
            if is_released {
                restrictions.holds.remove(&reference);
            } else if let Some(held) = restrictions.holds.get_mut(&reference) {
                held.approvals = if is_approved { BTreeMap::new() } else { approvals };
                held.amount = if is_approved { left } else { held.amount };
            }
        });
        Status::Created
    }

    /// Closes the accounting period through a day. No later event may have a value date on or before it.
    pub(crate) fn close_accounting_period(&mut self, through: Day, valuation: PositionValuation) -> Status {
        if self.loans.business_date.is_none_or(|today| through >= today) {
            return Status::PeriodIsNotOver;
        }
        if self.account_restrictions.periods_closed_through >= Some(through) {
            return Status::Exists;
        }
        // The existence of an account decides, and not its balance, so that all shards agree.
        let has_position =
            |currency: u32| self.accounts.slot_of(position_account(currency.into()).id).is_some();
        if valuation == PositionValuation::Unchecked
            && self.behaviour().closes_periods_only_when_valued()
            && (1..=999).any(has_position)
        {
            return Status::PositionsNeedValuation;
        }
        self.account_restrictions.periods_closed_through = Some(through);
        Status::Created
    }

    /// Reopens the accounting period, so that value dates from this day on are accepted again.
    pub(crate) fn reopen_accounting_period(&mut self, from: Day) -> Status {
        if self.account_restrictions.periods_closed_through < Some(from) {
            return Status::PeriodIsNotClosed;
        }
        self.account_restrictions.periods_closed_through = from.plus_days(-1);
        Status::Created
    }

    /// Updates an account's restrictions and sets the flag that makes payment planning check them.
    pub(crate) fn update_account_restrictions(
        &mut self,
        slot: AccountSlot,
        change: impl FnOnce(&mut AccountRestrictions),
    ) {
        let has_restrictions =
            self.account_restrictions.update_restrictions(slot, change) || self.deposits.is_dormant(slot);
        let account = self.accounts.get_mut(slot);
        let has_restrictions =
            has_restrictions || self.account_restrictions.customers.owner_of(account.id).is_some();
        account.flags = if has_restrictions {
            account.flags.with(AccountFlags::RESTRICTED)
        } else {
            account.flags.without(AccountFlags::RESTRICTED)
        };
    }

    /// Counts spending and refunds against the account's rule and its customer's limits.
    pub(crate) fn count_spending(&mut self, change: &SpendingChange) {
        if change.is_to_other_customer {
            self.account_restrictions.customers.record_customer_spending_change(change);
        }
        if self.account_restrictions.get(change.account_slot).is_some() {
            self.account_restrictions.update_restrictions(change.account_slot, |restrictions| {
                restrictions.record_spending(change);
            });
        }
    }

    /// Counts a payment made by a loan operation or promised by a receivable operation.
    pub(crate) fn count_operation_as_spending(
        &mut self,
        payer: AccountSlot,
        payee: AccountId,
        amount: Amount,
        timestamp: Timestamp,
    ) {
        let Account { id, ledger, .. } = *self.accounts.get(payer);
        let today = self.booking_date_of(timestamp);
        self.count_spending(&SpendingChange {
            account: id,
            account_slot: payer,
            ledger,
            is_to_other_customer: customer_id_of(id) != customer_id_of(payee),
            today,
            paid: Some(amount.get()),
            returned: 0,
            is_fully_returned: false,
            counted_at: Timestamp::ZERO,
            counted_on: today,
        });
    }

    /// Returns the remainders of an account that are queued for other shards and are still part of its balance.
    pub(crate) fn queued_remainder_amount(&self, slot: AccountSlot) -> u128 {
        if !self.behaviour().counts_queued_remainders() {
            return 0;
        }
        let queued = self.account_restrictions.cross_shard_remainders.values();
        queued
            .filter(|payment| payment.from == slot)
            .fold(0, |sum: u128, payment| sum.saturating_add(payment.amount.get()))
    }

    /// Transfers the remaining balance of accounts whose rule has expired, up to the given budget, and
    /// returns the budget consumed. Held or reserved funds stay and are checked again at each day-end until they
    /// can be moved. A payment to another shard ends the chunk, so that the gateway makes it before the next one.
    pub(crate) fn transfer_expired_rule_balances(
        &mut self,
        starting_day: Day,
        budget: usize,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let counts_queued = self.behaviour().counts_queued_remainders();
        let (mut count, mut has_queued) = (0_usize, false);
        while count < budget {
            let Some(slot) = self.account_restrictions.next_account_with_rule_remainder(starting_day) else {
                break;
            };
            self.current_day_end_task = Some(DayEndTask::Rule(slot.get()));
            count = count.saturating_add(1);
            let account = *self.accounts.get(slot);
            let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
            let mut remainder = account.credits_posted.get().saturating_sub(debits);
            remainder = remainder.saturating_sub(self.queued_remainder_amount(slot));
            let (mut to, mut is_deferred) = (None, false);
            if self.behaviour().defers_held_remainders() && self.accounts.serves(account.id) {
                let held = self
                    .account_restrictions
                    .get(slot)
                    .map_or(0, AccountRestrictions::total_held)
                    .min(remainder);
                is_deferred = held > 0 || !account.debits_pending.is_zero();
                remainder = remainder.saturating_sub(held);
            }
            // The transfer is attempted only once, whatever the result, so an account that rejects it cannot
            // block day-end.
            self.account_restrictions.update_restrictions(slot, |restrictions| {
                let Some(rule) = &mut restrictions.rule else { return };
                if is_deferred {
                    to = rule.rest_to;
                    (restrictions.day, restrictions.spent_today) = (Some(starting_day), 0);
                } else {
                    to = rule.rest_to.take();
                }
            });
            let (Some(to), true) = (to.filter(|_| remainder > 0), self.accounts.serves(account.id)) else {
                continue;
            };
            if self.behaviour().pays_remainders_across_shards() && self.accounts.slot_of(to).is_none() {
                let value_on = starting_day
                    .plus_days(-1)
                    .filter(|_| self.behaviour().value_dates_cross_shard_remainders());
                let payment =
                    SpendingRuleRemainderPayment { from: slot, to, amount: Amount::new(remainder), value_on };
                let is_part = counts_queued && home(account.id) == Home::Everywhere;
                let part = self.accounts.served_hash_slots.as_deref().filter(|_| is_part);
                let id = remainder_payment_id(account.id, part, starting_day);
                self.account_restrictions.cross_shard_remainders.insert(id, payment);
                has_queued = true;
                continue;
            }
            *timestamp = timestamp.plus(1);
            let transfer = Transfer {
                id: bank_generated_transfer_id(*timestamp),
                debit_account_id: account.id,
                credit_account_id: to,
                amount: Amount::new(remainder),
                ledger: account.ledger,
                code: Code::new(RULE_REMAINDER_TRANSFER_CODE),
                ..Transfer::default()
            };
            self.post_bank_transfers(&[transfer], *timestamp, context);
        }
        if has_queued && counts_queued { budget } else { count }
    }
}
