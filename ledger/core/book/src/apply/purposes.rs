//! Spending rules and holds on the book, closed periods, and where the rest goes when a rule ends.

use crate::account::{Account, AccountFlags};
use crate::agreement::status::AgreementStatus as Status;
use crate::bank_ids::bank_id;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::command_batch::{PostingBatch, run};
use crate::day_end_item::DayEndItem;
use crate::loan::register::customer;
use crate::prefetch::Prefetch;
use crate::purpose::REST_CODE;
use crate::purpose::register::{HOLDS_MAX, Held, RestPayment, Standing};
use crate::purpose::rule::SpendingRule;
use crate::quantity::{AccountId, AccountSlot, Amount, Code, Stamp, TransferId};
use crate::spending_change::SpendingChange;
use crate::transfer::Transfer;
use fen_terms::Day;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The id of the payment that takes what is left to another shard when a day begins: there is one, from any node.
fn rest_id(account: AccountId, begins: Day) -> TransferId {
    let mut hasher = Sha256::new();
    hasher.update(b"fen rest");
    hasher.update(account.get().to_le_bytes());
    hasher.update(begins.number().to_le_bytes());
    let digest: [u8; 32] = hasher.finalize().into();
    let mut own = [0; 16];
    own.iter_mut().zip(digest).for_each(|(place, byte)| *place = byte);
    // Never among the bank's own ids.
    TransferId::new(u128::from_le_bytes(own) >> 1 | 1)
}

impl Book {
    pub(crate) fn set_rule(&mut self, account_id: AccountId, rule: &SpendingRule) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        if rule.contradicts_itself() {
            return Status::RuleContradictsItself;
        }
        let ledger = self.accounts.get(slot).ledger;
        let counts_anew = self.behaviour() >= Behaviour::FIFTH;
        let takes_rest = |account| {
            // One that another shard serves since a split is paid there.
            let here = self.accounts.slot_of(account);
            let rest = if counts_anew { self.accounts.any_slot_of(account) } else { here };
            account != account_id && rest.is_some_and(|rest| self.accounts.get(rest).ledger == ledger)
        };
        if !rule.rest_to.is_none_or(takes_rest) {
            return Status::RestAccountNotFound;
        }
        if self.purposes.get(slot).is_some_and(|standing| standing.rule.as_ref() == Some(rule)) {
            return Status::Exists;
        }
        let is_over = rule.until.is_some_and(|until| until < self.loans.today());
        if is_over && self.behaviour() >= Behaviour::FOURTH {
            return Status::RuleContradictsItself;
        }
        let since = if counts_anew { self.tail.last_transfer_stamp() } else { Stamp::ZERO };
        self.agree(slot, |standing| {
            let holds = core::mem::take(&mut standing.holds);
            *standing = Standing { rule: Some(rule.clone()), holds, since, ..Standing::default() };
        });
        Status::Created
    }

    pub(crate) fn end_rule(&mut self, account_id: AccountId) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        if self.purposes.get(slot).is_none_or(|standing| standing.rule.is_none()) {
            return Status::RuleNotFound;
        }
        self.agree(slot, |standing| {
            let holds = core::mem::take(&mut standing.holds);
            *standing = Standing { holds, ..Standing::default() };
        });
        Status::Created
    }

    pub(crate) fn hold(
        &mut self,
        account_id: AccountId,
        reference: u128,
        amount: Amount,
        released_by: &[AccountId],
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let known = self.purposes.get(slot).map(|standing| &standing.holds);
        match known.and_then(|holds| holds.get(&reference)) {
            Some(held) if held.amount != amount => return Status::ExistsWithDifferentAmount,
            Some(held) if held.released_by != released_by => return Status::ExistsWithDifferentParties,
            Some(_) => return Status::Exists,
            None if known.is_some_and(|holds| holds.len() >= HOLDS_MAX) => return Status::TooManyHolds,
            None => {}
        }
        self.agree(slot, |standing| {
            let released_by = released_by.to_vec();
            standing.holds.insert(reference, Held { amount, released_by, said: BTreeMap::new() });
        });
        Status::Created
    }

    /// Releases a hold but for what is left, once all whose word it takes have said the same. What is to stay is stated, so that an
    /// order which is sent again releases nothing more.
    pub(crate) fn release(
        &mut self,
        account_id: AccountId,
        reference: u128,
        left: Amount,
        by: Option<AccountId>,
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let held = self.purposes.get(slot).and_then(|standing| standing.holds.get(&reference));
        let Some(held) = held else { return Status::HoldNotFound };
        if left > held.amount {
            return Status::ExceedsHold;
        }
        if left == held.amount {
            return Status::Exists;
        }
        let mut said = held.said.clone();
        let is_new = match by {
            Some(party) if !held.released_by.contains(&party) => return Status::NotForThisPartyToRelease,
            Some(party) => said.insert(party, left) != Some(left),
            None if !held.released_by.is_empty() => return Status::ReleaseNeedsAName,
            None => true,
        };
        if !is_new {
            return Status::Exists;
        }
        let is_agreed = held.released_by.iter().all(|party| said.get(party) == Some(&left));
        self.agree(slot, |standing| {
            if is_agreed && left.is_zero() {
                standing.holds.remove(&reference);
            } else if let Some(held) = standing.holds.get_mut(&reference) {
                held.said = if is_agreed { BTreeMap::new() } else { said };
                held.amount = if is_agreed { left } else { held.amount };
            }
        });
        Status::Created
    }

    /// From here on no event bears a value date up to a day.
    pub(crate) fn close_period(&mut self, through: Day) -> Status {
        if self.loans.business_date.is_none_or(|today| through >= today) {
            return Status::PeriodIsNotOver;
        }
        if self.purposes.closed_through >= Some(through) {
            return Status::Exists;
        }
        self.purposes.closed_through = Some(through);
        Status::Created
    }

    /// Value dates from a day on are taken again.
    pub(crate) fn reopen_period(&mut self, from: Day) -> Status {
        if self.purposes.closed_through < Some(from) {
            return Status::PeriodIsNotClosed;
        }
        self.purposes.closed_through = from.plus_days(-1);
        Status::Created
    }

    /// Changes what stands beside an account, and marks the account for the plans of payments.
    pub(crate) fn agree(&mut self, slot: AccountSlot, change: impl FnOnce(&mut Standing)) {
        let is_left = self.purposes.change(slot, change) || self.deposits.is_dormant(slot);
        let account = self.accounts.get_mut(slot);
        let is_left = is_left || self.purposes.customers.whose(account.id).is_some();
        account.flags = if is_left {
            account.flags.with(AccountFlags::AGREED)
        } else {
            account.flags.without(AccountFlags::AGREED)
        };
    }

    /// Counts what is spent or comes back, by the account's rule and its customer's limits.
    pub(crate) fn count_spending(&mut self, change: &SpendingChange) {
        if change.is_to_others {
            self.purposes.customers.note_change(change);
        }
        if self.purposes.get(change.slot).is_some() {
            self.purposes.change(change.slot, |standing| standing.note(change));
        }
    }

    /// Counts a payment that an order about a loan makes, or one about a receivable promises.
    pub(crate) fn count_payment_by_order(
        &mut self,
        (payer, payee): (AccountSlot, AccountId),
        amount: Amount,
        stamp: Stamp,
    ) {
        let Account { id, ledger, .. } = *self.accounts.get(payer);
        let today = self.spending_day(stamp);
        self.count_spending(&SpendingChange {
            account: id,
            slot: payer,
            ledger,
            is_to_others: customer(id) != customer(payee),
            today,
            pays: Some(amount.get()),
            back: 0,
            ends: false,
            counted_at: Stamp::ZERO,
            counted_on: today,
        });
    }

    /// Sends on what is left on accounts whose rule's last day is over, at most `room` of them; says how many. What is held or reserved
    /// stays, and is looked at again at the end of each day until it may go.
    pub(crate) fn send_rests(
        &mut self,
        begins: Day,
        room: usize,
        stamp: &mut Stamp,
        prefetch: &Prefetch,
    ) -> usize {
        let mut count = 0_usize;
        while count < room {
            let Some(slot) = self.purposes.next_end(begins) else { break };
            self.day_end_item = Some(DayEndItem::Rule(slot.get()));
            count = count.saturating_add(1);
            let account = *self.accounts.get(slot);
            let debits = account.debits_posted.get().saturating_add(account.debits_pending.get());
            let mut rest = account.credits_posted.get().saturating_sub(debits);
            let (mut to, mut waits) = (None, false);
            if self.behaviour() >= Behaviour::FOURTH && self.accounts.serves(account.id) {
                let held = self.purposes.get(slot).map_or(0, Standing::held).min(rest);
                waits = held > 0 || !account.debits_pending.is_zero();
                rest = rest.saturating_sub(held);
            }
            // Whether it goes or not, that was asked for once: an account that takes nothing keeps nobody's day open.
            self.purposes.change(slot, |standing| {
                let Some(rule) = &mut standing.rule else { return };
                if waits {
                    to = rule.rest_to;
                    (standing.day, standing.spent_today) = (Some(begins), 0);
                } else {
                    to = rule.rest_to.take();
                }
            });
            let (Some(to), true) = (to.filter(|_| rest > 0), self.accounts.serves(account.id)) else {
                continue;
            };
            if self.behaviour() >= Behaviour::FIFTH && self.accounts.slot_of(to).is_none() {
                let payment = RestPayment { from: slot, to, amount: Amount::new(rest) };
                self.purposes.rests.insert(rest_id(account.id, begins), payment);
                continue;
            }
            *stamp = Stamp::new(stamp.get().saturating_add(1));
            let transfer = Transfer {
                id: bank_id(*stamp),
                debit_account_id: account.id,
                credit_account_id: to,
                amount: Amount::new(rest),
                ledger: account.ledger,
                code: Code::new(REST_CODE),
                ..Transfer::default()
            };
            run::<PostingBatch>(self, &[transfer], *stamp, prefetch);
        }
        count
    }
}
