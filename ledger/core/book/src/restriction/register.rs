//! Spending rules and holds by account, with the amount spent under each rule.

use super::rule::SpendingRule;
use crate::codec::{AtMost, Field, FieldReader, FieldWriter, Format};
use crate::cow::{CowMap, CowSet};
use crate::customer::Customers;
use crate::customer::spending_change::SpendingChange;
use crate::error::RestoreError;
use crate::exchange::ExchangeRate;
use crate::layout;
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp, TransferId};
use fen_terms::Day;
use std::collections::BTreeMap;

/// Maximum number of holds on one account.
pub const HOLDS_MAX: usize = 100;
/// Maximum number of parties that must approve the release of a hold.
pub const PARTIES_MAX: usize = 16;

/// A hold: funds that must stay in an account.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct AccountHold {
    /// The amount held. [`Amount::MAX`] means the entire balance.
    pub amount: Amount,
    /// The parties whose approval is needed to release any of the held amount. If empty, a single release operation
    /// suffices.
    pub released_by: Vec<AccountId>,
    /// The approvals received so far, each with the amount that may remain held.
    pub(crate) approvals: BTreeMap<AccountId, Amount>,
}

impl AccountHold {
    /// Returns the parties whose approval is still missing.
    pub fn missing_approvers(&self) -> impl Iterator<Item = AccountId> + '_ {
        self.released_by.iter().copied().filter(|party| !self.approvals.contains_key(party))
    }
}

/// An account's spending rule and holds.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct AccountRestrictions {
    /// The spending rule, if any.
    pub rule: Option<SpendingRule>,
    /// The account's holds, by reference.
    pub holds: BTreeMap<u128, AccountHold>,
    /// The total spent under the rule.
    pub spent: u128,
    /// Number of payments made under the rule.
    pub payments: u32,
    /// The amount spent on the business date in `day`.
    pub spent_today: u128,
    /// The last business date on which something was spent. After the rule has ended, the last date at whose
    /// start the remainder could not be transferred in full.
    pub day: Option<Day>,
    /// The timestamp of the last transfer before the rule was set. Reservations up to then do not count.
    pub(crate) spending_counted_after: Timestamp,
}

/// The balance that remained when a spending rule ended and is owed to an account on another shard. The cluster
/// makes the payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SpendingRuleRemainderPayment {
    pub(crate) from: AccountSlot,
    pub(crate) to: AccountId,
    pub(crate) amount: Amount,
    /// The day at whose end the payment was queued. `None` before behaviour version 6.
    pub(crate) value_on: Option<Day>,
}

impl AccountRestrictions {
    /// Returns the amount spent on a day.
    pub(crate) fn amount_spent_on(&self, day: Day) -> u128 {
        if self.day == Some(day) { self.spent_today } else { 0 }
    }

    /// Records an amount spent, or returned, under the rule.
    pub(crate) fn record_spending(&mut self, change: &SpendingChange) {
        if self.rule.is_none() {
            return;
        }
        if let Some(amount) = change.paid {
            self.spent = self.spent.saturating_add(amount);
            self.spent_today = self.amount_spent_on(change.today).saturating_add(amount);
            (self.day, self.payments) = (Some(change.today), self.payments.saturating_add(1));
        }
        if change.counted_at <= self.spending_counted_after {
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

    /// Returns the total amount on hold.
    pub(crate) fn total_held(&self) -> u128 {
        self.holds.values().fold(0, |sum, hold| sum.saturating_add(hold.amount.get()))
    }

    fn is_empty(&self) -> bool {
        self.rule.is_none() && self.holds.is_empty()
    }
}

/// The spending rules and holds of all accounts. See the module documentation.
#[derive(Clone, Default)]
pub struct AccountRestrictionRegister {
    by_account: CowMap<AccountSlot, AccountRestrictions>,
    /// The day after each rule's last day, for rules with a remainder to transfer.
    remainder_payout_dates: CowSet<(Day, AccountSlot)>,
    /// The customer records, which govern all of a customer's accounts.
    pub(crate) customers: Customers,
    /// Value dates up to this day are not accepted.
    pub(crate) periods_closed_through: Option<Day>,
    /// Open reservations that count as spent at a timestamp other than their own; zero means never.
    pub(crate) spending_timestamps: CowMap<TransferId, Timestamp>,
    /// The remaining balances of ended spending rules that are to be paid to other shards.
    pub(crate) cross_shard_remainders: BTreeMap<TransferId, SpendingRuleRemainderPayment>,
    /// The account and the reference of each hold that was released in full.
    pub(crate) released_holds: CowSet<(AccountSlot, u128)>,
    /// The exchange rates, by the number of their currency and their first day.
    pub(crate) exchange_rates: CowMap<(u32, Day), ExchangeRate>,
}

impl AccountRestrictionRegister {
    /// Returns whether any account has a rule or a hold.
    pub fn has_any(&self) -> bool {
        !self.by_account.is_empty()
    }

    /// Returns an account's rule and holds, or `None` if it has neither.
    pub fn get(&self, slot: AccountSlot) -> Option<&AccountRestrictions> {
        self.by_account.get(&slot)
    }

    /// Returns the last day of the last closed period. Value dates up to that day are not accepted.
    pub fn closed_period_end(&self) -> Option<Day> {
        self.periods_closed_through
    }

    /// Updates an account's restrictions and returns whether any remain.
    pub(crate) fn update_restrictions(
        &mut self,
        slot: AccountSlot,
        change: impl FnOnce(&mut AccountRestrictions),
    ) -> bool {
        let restrictions = self.by_account.entry(slot).or_default();
        if let Some(end) = remainder_payment_date(restrictions) {
            self.remainder_payout_dates.remove(&(end, slot));
        }
        change(restrictions);
        if let Some(end) = remainder_payment_date(restrictions) {
            self.remainder_payout_dates.insert((end, slot));
        }
        let has_restrictions = !restrictions.is_empty();
        if !has_restrictions {
            self.by_account.remove(&slot);
        }
        has_restrictions
    }

    /// Returns the first day at whose start an account's remainder is to be transferred.
    pub(crate) fn earliest_rule_remainder_date(&self) -> Option<Day> {
        self.remainder_payout_dates.first().map(|(day, _)| *day)
    }

    /// Returns the first account whose remainder is to be transferred by a day.
    pub(crate) fn next_account_with_rule_remainder(&self, by: Day) -> Option<AccountSlot> {
        self.remainder_payout_dates.first().filter(|(day, _)| *day <= by).map(|(_, slot)| *slot)
    }

    /// Serialises the state. The result is empty for a book without rules and holds.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = FieldWriter::default();
        let has_none =
            self.by_account.is_empty() && self.customers.is_empty() && self.periods_closed_through.is_none();
        if has_none && !self.has_tables_added_later() {
            return writer.bytes;
        }
        writer.put(&self.periods_closed_through);
        self.customers.write(&mut writer);
        writer.put(&self.by_account);
        self.write_fields_added_later(&mut writer);
        writer.bytes
    }

    fn has_tables_added_later(&self) -> bool {
        !self.spending_timestamps.is_empty()
            || !self.cross_shard_remainders.is_empty()
            || !self.released_holds.is_empty()
            || !self.exchange_rates.is_empty()
    }

    /// Writes the state that later releases added. Writes nothing if there is none, which matches the first
    /// releases' format.
    fn write_fields_added_later(&self, writer: &mut FieldWriter) {
        let has_rules_since = self
            .by_account
            .values()
            .any(|restrictions| restrictions.spending_counted_after != Timestamp::ZERO);
        if !self.has_tables_added_later() && !has_rules_since && !self.customers.has_extensions() {
            return;
        }
        writer.put(&true);
        self.by_account
            .values()
            .for_each(|restrictions| writer.u64(restrictions.spending_counted_after.get()));
        self.customers.write_extensions(writer);
        writer.put(&self.spending_timestamps);
        writer.put(&self.cross_shard_remainders);
        let has_later_tables = !self.released_holds.is_empty() || !self.exchange_rates.is_empty();
        if has_later_tables
            || self.cross_shard_remainders.values().any(|remainder| remainder.value_on.is_some())
        {
            for remainder in self.cross_shard_remainders.values() {
                writer.put(&remainder.value_on);
            }
        }
        if has_later_tables {
            writer.put(&self.released_holds);
        }
        if !self.exchange_rates.is_empty() {
            writer.put(&self.exchange_rates);
        }
    }

    fn read_fields_added_later(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        if reader.has_only_zeros() || !reader.get::<bool>()? {
            return Some(());
        }
        for restrictions in self.by_account.make_mut().values_mut() {
            restrictions.spending_counted_after = Timestamp::new(reader.u64()?);
        }
        self.customers.read_extensions(reader)?;
        self.spending_timestamps = reader.get()?;
        self.cross_shard_remainders = reader.get()?;
        if !reader.has_only_zeros() {
            for remainder in self.cross_shard_remainders.values_mut() {
                remainder.value_on = reader.get()?;
            }
        }
        if !reader.has_only_zeros() {
            self.released_holds = reader.get()?;
        }
        if !reader.has_only_zeros() {
            self.exchange_rates = reader.get()?;
        }
        Some(())
    }

    /// Restores the state from the zero-padded bytes of a checkpoint.
    ///
    /// # Errors
    /// Returns an error message if the bytes are malformed.
    pub(crate) fn restore(bytes: &[u8]) -> Result<Self, RestoreError> {
        let mut reader = FieldReader::new(bytes);
        let read = |reader: &mut FieldReader<'_>| {
            let mut purposes = Self::default();
            if reader.is_at_end() {
                return Some(purposes);
            }
            purposes.periods_closed_through = reader.get()?;
            purposes.customers = Customers::read(reader)?;
            for _ in 0..reader.u32()? {
                let (slot, restrictions) = reader.get()?;
                purposes.update_restrictions(slot, |empty| *empty = restrictions);
            }
            purposes.read_fields_added_later(reader)?;
            reader.has_only_zeros().then_some(purposes)
        };
        read(&mut reader).ok_or(RestoreError::CorruptSpendingRules)
    }

    /// Passes the serialised state to the callback. Equal books produce equal bytes.
    pub fn visit_state_bytes(&self, sink: &mut dyn FnMut(&[u8])) {
        sink(&self.to_bytes());
    }
}

fn remainder_payment_date(restrictions: &AccountRestrictions) -> Option<Day> {
    let rule = restrictions.rule.as_ref().filter(|rule| rule.rest_to.is_some())?;
    let end = rule.until?.plus_days(1)?;
    // Nothing is spent after the rule ends, so a later date is that of the last transfer attempt.
    match restrictions.day {
        Some(last_attempt) if last_attempt >= end => last_attempt.plus_days(1),
        Some(_) | None => Some(end),
    }
}

layout!(AccountRestrictions {
    rule, holds as ShortMap<{ usize::MAX }>, spent, payments, spent_today, day;
    spending_counted_after: Timestamp::ZERO
});
layout!(AccountHold { amount, released_by as AtMost<PARTIES_MAX>, approvals as ShortMap<PARTIES_MAX> });
layout!(SpendingRuleRemainderPayment { from, to, amount; value_on: None });

/// A map that is stored as a list of at most `MAX` entries.
struct ShortMap<const MAX: usize>;

impl<K: Field + Ord, V: Field, const MAX: usize> Format<BTreeMap<K, V>> for ShortMap<MAX> {
    fn write(map: &BTreeMap<K, V>, writer: &mut FieldWriter) {
        writer.list(&map.iter().collect::<Vec<_>>(), |writer, (key, value)| {
            writer.put(*key);
            writer.put(*value);
        });
    }

    fn read(reader: &mut FieldReader<'_>) -> Option<BTreeMap<K, V>> {
        Some(reader.list(MAX, FieldReader::get::<(K, V)>)?.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queued_remainders_are_restored_with_their_value_dates() {
        let day = Day::parse("2026-05-20");
        for value_dates in [[None, None], [None, day], [day, None]] {
            let mut register = AccountRestrictionRegister::default();
            for (id, value_on) in [1, 2].into_iter().zip(value_dates) {
                let (from, to, amount) = (AccountSlot::new(3), AccountId::new(4), Amount::new(5));
                let payment = SpendingRuleRemainderPayment { from, to, amount, value_on };
                register.cross_shard_remainders.insert(TransferId::new(id), payment);
            }
            let restored = AccountRestrictionRegister::restore(&register.to_bytes()).unwrap();
            assert_eq!(restored.cross_shard_remainders, register.cross_shard_remainders);

            register.released_holds.insert((AccountSlot::new(3), 6));
            let restored = AccountRestrictionRegister::restore(&register.to_bytes()).unwrap();
            assert_eq!(restored.cross_shard_remainders, register.cross_shard_remainders);
            assert_eq!(restored.released_holds, register.released_holds);
        }
    }
}
