//! Rules and holds by account, and what was spent under each rule.

use super::rule::SpendingRule;
use crate::codec::{Reader, Writer};
use crate::customer::Customers;
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp, TransferId};
use crate::spending_change::SpendingChange;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};

/// The most holds on one account.
pub const HOLDS_MAX: usize = 100;
/// The most parties whose word a hold takes.
pub const PARTIES_MAX: usize = 16;

/// Money that stays on an account.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Held {
    /// How much; [`Amount::MAX`] is all.
    pub amount: Amount,
    /// Whose word it takes to release any of it; where nobody is named, one order does.
    pub released_by: Vec<AccountId>,
    /// Who has said so far how much may stay held.
    pub(crate) approvals: BTreeMap<AccountId, Amount>,
}

impl Held {
    /// Those whose word is missing.
    pub fn waits_for(&self) -> impl Iterator<Item = AccountId> + '_ {
        self.released_by.iter().copied().filter(|party| !self.approvals.contains_key(party))
    }
}

/// What stands beside an account's balance.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct AccountRestrictions {
    /// What its money may be spent on.
    pub rule: Option<SpendingRule>,
    /// What is held of it, by reference.
    pub holds: BTreeMap<u128, Held>,
    /// What was spent under the rule.
    pub spent: u128,
    /// In so many payments.
    pub payments: u32,
    /// What of it on the day after `day`.
    pub spent_today: u128,
    /// The last business date on which something was spent; once the rule is over, the last one at whose beginning the rest was looked
    /// at and could not all go.
    pub day: Option<Day>,
    /// The last transfer before the rule: nothing counts of what was reserved until then.
    pub(crate) since: Timestamp,
}

/// What is left when a rule ends and goes to an account on another shard, once the cluster makes the payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RemainderPayment {
    pub(crate) from: AccountSlot,
    pub(crate) to: AccountId,
    pub(crate) amount: Amount,
}

impl AccountRestrictions {
    /// What was spent on a day.
    pub(crate) fn spent_on(&self, day: Day) -> u128 {
        if self.day == Some(day) { self.spent_today } else { 0 }
    }

    /// Counts what is spent under the rule, or comes back.
    pub(crate) fn record(&mut self, change: &SpendingChange) {
        if self.rule.is_none() {
            return;
        }
        if let Some(amount) = change.paid {
            self.spent = self.spent.saturating_add(amount);
            self.spent_today = self.spent_on(change.today).saturating_add(amount);
            (self.day, self.payments) = (Some(change.today), self.payments.saturating_add(1));
        }
        if change.counted_at <= self.since {
            return;
        }
        self.spent = self.spent.saturating_sub(change.returned);
        if self.day == Some(change.counted_on) {
            self.spent_today = self.spent_today.saturating_sub(change.returned);
        }
        if change.is_fully_returned {
            self.payments = self.payments.saturating_sub(1);
        }
    }

    /// What of the account must stay there.
    pub(crate) fn total_held(&self) -> u128 {
        self.holds.values().fold(0, |sum, total_held| sum.saturating_add(total_held.amount.get()))
    }

    fn is_empty(&self) -> bool {
        self.rule.is_none() && self.holds.is_empty()
    }
}

/// See the module.
#[derive(Default)]
pub struct Purposes {
    by_account: BTreeMap<AccountSlot, AccountRestrictions>,
    /// The day after each rule's last, where something is left to do then.
    remainder_dates: BTreeSet<(Day, AccountSlot)>,
    /// What customers may do with all of their accounts.
    pub(crate) customers: Customers,
    /// No event bears a value date up to this day.
    pub(crate) closed_through: Option<Day>,
    /// Open reservations that count as spent from another moment than their own; zero is never.
    pub(crate) spending_timestamps: BTreeMap<TransferId, Timestamp>,
    /// What is to go to other shards.
    pub(crate) remainders: BTreeMap<TransferId, RemainderPayment>,
}

impl Purposes {
    /// Whether something stands beside any account's balance.
    pub fn has_any(&self) -> bool {
        !self.by_account.is_empty()
    }

    /// What stands beside an account's balance; `None` where that is nothing.
    pub fn get(&self, slot: AccountSlot) -> Option<&AccountRestrictions> {
        self.by_account.get(&slot)
    }

    /// The last day of the last period that was closed: no event bears a value date up to it.
    pub fn closed_through(&self) -> Option<Day> {
        self.closed_through
    }

    /// Changes it, and says whether anything is left.
    pub(crate) fn change(&mut self, slot: AccountSlot, change: impl FnOnce(&mut AccountRestrictions)) -> bool {
        let restrictions = self.by_account.entry(slot).or_default();
        if let Some(end) = remainder_date(restrictions) {
            self.remainder_dates.remove(&(end, slot));
        }
        change(restrictions);
        if let Some(end) = remainder_date(restrictions) {
            self.remainder_dates.insert((end, slot));
        }
        let has_restrictions = !restrictions.is_empty();
        if !has_restrictions {
            self.by_account.remove(&slot);
        }
        has_restrictions
    }

    /// The first day at whose beginning the rest of an account is to go.
    pub(crate) fn first_remainder_date(&self) -> Option<Day> {
        self.remainder_dates.first().map(|(day, _)| *day)
    }

    /// The first such account, by a day.
    pub(crate) fn next_remainder_account(&self, by: Day) -> Option<AccountSlot> {
        self.remainder_dates.first().filter(|(day, _)| *day <= by).map(|(_, slot)| *slot)
    }

    /// Everything as bytes; none for a book without rules and holds.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = Writer::default();
        let has_none = self.by_account.is_empty() && self.customers.is_empty() && self.closed_through.is_none();
        if has_none && self.spending_timestamps.is_empty() && self.remainders.is_empty() {
            return writer.bytes;
        }
        writer.optional(self.closed_through, Writer::day);
        self.customers.write(&mut writer);
        writer.u32(u32::try_from(self.by_account.len()).unwrap_or(u32::MAX));
        for (slot, restrictions) in &self.by_account {
            writer.u32(slot.get());
            writer.optional(restrictions.rule.as_ref(), Writer::spending_rule);
            writer.u16(u16::try_from(restrictions.holds.len()).unwrap_or(u16::MAX));
            for (reference, hold) in &restrictions.holds {
                writer.u128(*reference);
                writer.u128(hold.amount.get());
                writer.list(&hold.released_by, |writer, party| writer.u128(party.get()));
                let approvals: Vec<(AccountId, Amount)> =
                    hold.approvals.iter().map(|(party, remaining)| (*party, *remaining)).collect();
                writer.list(&approvals, |writer, (party, remaining)| {
                    writer.u128(party.get());
                    writer.amount(*remaining);
                });
            }
            writer.u128(restrictions.spent);
            writer.u32(restrictions.payments);
            writer.u128(restrictions.spent_today);
            writer.optional(restrictions.day, Writer::day);
        }
        self.write_extension(&mut writer);
        writer.bytes
    }

    /// What later releases keep: nothing where none of it is there, as the first ones wrote it.
    fn write_extension(&self, writer: &mut Writer) {
        let has_rules_since = self.by_account.values().any(|restrictions| restrictions.since != Timestamp::ZERO);
        if self.spending_timestamps.is_empty() && self.remainders.is_empty() && !has_rules_since && !self.customers.has_extensions()
        {
            return;
        }
        writer.flag(true);
        self.by_account.values().for_each(|restrictions| writer.u64(restrictions.since.get()));
        self.customers.write_extensions(writer);
        writer.map(&self.spending_timestamps, |writer, (id, counted_at)| {
            writer.u128(id.get());
            writer.u64(counted_at.get());
        });
        writer.map(&self.remainders, |writer, (id, remainder)| {
            writer.u128(id.get());
            writer.u32(remainder.from.get());
            writer.u128(remainder.to.get());
            writer.amount(remainder.amount);
        });
    }

    fn read_extension(&mut self, reader: &mut Reader<'_>) -> Option<()> {
        if reader.has_only_zeros() || !reader.flag()? {
            return Some(());
        }
        for restrictions in self.by_account.values_mut() {
            restrictions.since = Timestamp::new(reader.u64()?);
        }
        self.customers.read_extensions(reader)?;
        self.spending_timestamps =
            reader.map(|reader| Some((TransferId::new(reader.u128()?), Timestamp::new(reader.u64()?))))?;
        self.remainders = reader.map(|reader| {
            let id = TransferId::new(reader.u128()?);
            let (from, to) = (AccountSlot::new(reader.u32()?), reader.account()?);
            Some((id, RemainderPayment { from, to, amount: reader.amount()? }))
        })?;
        Some(())
    }

    /// From the bytes of a checkpoint, filled up with zeros.
    ///
    /// # Errors
    /// In words, where they make no sense.
    pub(crate) fn restore(bytes: &[u8]) -> Result<Self, String> {
        let mut reader = Reader::new(bytes);
        let read = |reader: &mut Reader<'_>| {
            let mut purposes = Self::default();
            if reader.is_at_end() {
                return Some(purposes);
            }
            purposes.closed_through = reader.optional(Reader::day)?;
            purposes.customers = Customers::read(reader)?;
            for _ in 0..reader.u32()? {
                let slot = AccountSlot::new(reader.u32()?);
                let restrictions = restrictions(reader)?;
                purposes.change(slot, |empty| *empty = restrictions);
            }
            purposes.read_extension(reader)?;
            reader.has_only_zeros().then_some(purposes)
        };
        read(&mut reader).ok_or_else(|| "the spending rules of the checkpoint make no sense".to_owned())
    }

    /// Hands out everything as bytes: equal for equal books.
    pub fn feed(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.to_bytes());
    }
}

fn remainder_date(restrictions: &AccountRestrictions) -> Option<Day> {
    let rule = restrictions.rule.as_ref().filter(|rule| rule.rest_to.is_some())?;
    let end = rule.until?.plus_days(1)?;
    // Nothing is spent from then on.
    match restrictions.day {
        Some(last_attempt) if last_attempt >= end => last_attempt.plus_days(1),
        Some(_) | None => Some(end),
    }
}

fn restrictions(reader: &mut Reader<'_>) -> Option<AccountRestrictions> {
    let rule = reader.optional(Reader::spending_rule)?;
    let mut holds = BTreeMap::new();
    for _ in 0..reader.u16()? {
        let (reference, amount) = (reader.u128()?, reader.amount()?);
        let released_by = reader.list(PARTIES_MAX, |reader| reader.u128().map(AccountId::new))?;
        let approvals =
            reader.list(PARTIES_MAX, |reader| Some((AccountId::new(reader.u128()?), reader.amount()?)))?;
        holds.insert(reference, Held { amount, released_by, approvals: approvals.into_iter().collect() });
    }
    Some(AccountRestrictions {
        rule,
        holds,
        spent: reader.u128()?,
        payments: reader.u32()?,
        spent_today: reader.u128()?,
        day: reader.optional(Reader::day)?,
        since: Timestamp::ZERO,
    })
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{AccountRestrictions as Standing};
