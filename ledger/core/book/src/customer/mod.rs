//! The customer data that the ledger needs: permissions and limits, but no name, documents or address.
//!
//! A customer is identified by the upper half of their account ids. The customer's record specifies whether
//! they may pay, their identification level and the resulting limits: the combined balance of all their
//! accounts, their payments per day and per year, and their total debt including loans. A reference links to
//! the bank's own systems, which hold the customer's identity.
//!
//! **Invariants.** The accounts of a customer with a record are flagged, and only flagged accounts cost a
//! payment a lookup. Transfers between a customer's own accounts are not limited. The bank's own postings are
//! neither checked nor counted.

mod apply;
pub(crate) mod spending_change;

use crate::account::Account;
use crate::codec::{FieldReader, FieldWriter};
use crate::cow::{CowMap, CowSet};
use crate::customer::spending_change::SpendingChange;
use crate::home::{Home, customer_id_of, home};
use crate::layout;
use crate::quantity::{AccountId, AccountSlot, Amount, LedgerCode, Timestamp};
use fen_terms::{Day, named};
use std::collections::{BTreeMap, BTreeSet};

named! {
    /// A customer's state, which determines their permissions.
    CustomerState {
        /// The customer has no restrictions.
        Active = 1, "active";
        /// The customer may not pay, but may receive payments.
        Blocked = 2, "blocked";
        /// The customer has died, and is treated as blocked until the heirs are known.
        Deceased = 3, "deceased";
        /// The customer may neither pay nor receive payments.
        Closed = 4, "closed";
    }
}

/// The contractual and regulatory settings of a customer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CustomerRecord {
    /// The customer's state.
    pub state: CustomerState,
    /// The customer's identification level, on the bank's own scale.
    pub level: u8,
    /// The currency of the limits. Accounts in other currencies are ignored.
    pub ledger: LedgerCode,
    /// The maximum that all accounts together may pay to others per business date.
    pub day_max: Option<Amount>,
    /// The maximum that all accounts together may pay to others per calendar year.
    pub year_max: Option<Amount>,
    /// The maximum combined balance of the customer's accounts.
    pub balance_max: Option<Amount>,
    /// The maximum combined debt on accounts and loans.
    pub owed_max: Option<Amount>,
    /// Whether data about the customer may be shared with third parties.
    pub shares_facts: bool,
    /// The customer's identifier in the bank's own systems.
    pub reference: u128,
}

/// A customer with a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Customer {
    /// The customer's settings.
    pub record: CustomerRecord,
    pub(crate) accounts: BTreeSet<AccountSlot>,
    /// Payments to others in the currency of the limits.
    pub(crate) spending: DayAndYearSpending,
    /// Payments in other currencies, in case the currency of the limits changes later.
    pub(crate) other_currency_spending: BTreeMap<LedgerCode, DayAndYearSpending>,
    /// The timestamp of the last transfer before each account was added to the record. Reservations made up
    /// to then do not count.
    pub(crate) spending_counted_after: BTreeMap<AccountSlot, Timestamp>,
}

/// The amounts paid on a day and in the year to that date.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct DayAndYearSpending {
    day_total: u128,
    year_total: u128,
    day: Option<Day>,
}

impl Customer {
    pub(crate) fn new(record: &CustomerRecord) -> Self {
        Self {
            record: record.clone(),
            accounts: BTreeSet::new(),
            spending: DayAndYearSpending::default(),
            other_currency_spending: BTreeMap::new(),
            spending_counted_after: BTreeMap::new(),
        }
    }

    /// Returns the amounts paid to others on a day and in the year to date, in the currency of the limits.
    pub fn spent_on(&self, today: Day) -> (u128, u128) {
        self.spending.day_and_year_totals(today)
    }

    /// Replaces the record. Earlier payments in the currency of the new limits still count.
    pub(crate) fn set_record(&mut self, record: &CustomerRecord) {
        if record.ledger != self.record.ledger {
            let paid = self.other_currency_spending.remove(&record.ledger).unwrap_or_default();
            let before = core::mem::replace(&mut self.spending, paid);
            if before != DayAndYearSpending::default() {
                self.other_currency_spending.insert(self.record.ledger, before);
            }
        }
        self.record = record.clone();
    }

    /// Returns whether the customer's combined debt on accounts and loans in a currency may increase by this
    /// amount. The accounts and loans are read only if the customer has a limit.
    pub(crate) fn may_increase_debt(
        &self,
        ledger: LedgerCode,
        increase: i128,
        account_at: impl Fn(AccountSlot) -> Account,
        loan_debt: impl FnOnce() -> i128,
    ) -> bool {
        let Some(limit) = self.record.owed_max.filter(|_| self.record.ledger == ledger) else { return true };
        let owned = self.accounts.iter().map(|slot| account_at(*slot)).filter(|owned| owned.ledger == ledger);
        let overdrawn = owned.map(|owned| available_balance(&owned).min(0)).fold(0, i128::saturating_sub);
        overdrawn.saturating_add(loan_debt()).saturating_add(increase) <= saturating_signed_amount(limit)
    }

    /// Counts a payment to others, or an amount returned to the customer.
    pub(crate) fn record_spending_change(&mut self, change: &SpendingChange) {
        // An account with its own spending rule gets here even if it has not been added to the customer's record.
        // It then uses the earliest timestamp of the record's accounts.
        let since = if self.accounts.contains(&change.account_slot) {
            self.spending_counted_after.get(&change.account_slot).copied()
        } else {
            self.spending_counted_after.values().min().copied()
        };
        let since = since.unwrap_or_default();
        let returned = if change.counted_at > since { change.returned } else { 0 };
        let paid = if change.ledger == self.record.ledger {
            &mut self.spending
        } else {
            self.other_currency_spending.entry(change.ledger).or_default()
        };
        paid.record_spending(change.today, (change.paid.unwrap_or(0), returned), Some(change.counted_on));
    }
}

impl DayAndYearSpending {
    /// Returns the amounts spent on this day and in its calendar year.
    fn day_and_year_totals(&self, today: Day) -> (u128, u128) {
        let is_day = self.day == Some(today);
        let is_year = self.day.is_some_and(|day| day.ymd().0 == today.ymd().0);
        (if is_day { self.day_total } else { 0 }, if is_year { self.year_total } else { 0 })
    }

    /// Counts a payment, or the release of an amount that was reserved on a given day.
    fn record_spending(&mut self, today: Day, (increase, decrease): (u128, u128), reserved_on: Option<Day>) {
        let (mut day_total, mut year_total) = self.day_and_year_totals(today);
        let (is_same_day, is_same_year) =
            (reserved_on == Some(today), reserved_on.is_some_and(|day| day.ymd().0 == today.ymd().0));
        day_total = day_total.saturating_add(increase).saturating_sub(if is_same_day { decrease } else { 0 });
        year_total =
            year_total.saturating_add(increase).saturating_sub(if is_same_year { decrease } else { 0 });
        *self = Self { day_total, year_total, day: Some(today) };
    }
}

/// The customers that have a record, by customer number.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Customers {
    pub(crate) by_number: CowMap<u128, Customer>,
    /// The customers with restrictions. Derived from their records.
    restricted: CowSet<u128>,
}

pub(crate) fn saturating_signed_amount(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}

/// Returns an account's balance less pending debits. A negative value is owed by the customer.
pub(crate) fn available_balance(account: &Account) -> i128 {
    let debits = saturating_signed_amount(account.debits_posted)
        .saturating_add(saturating_signed_amount(account.debits_pending));
    saturating_signed_amount(account.credits_posted).saturating_sub(debits)
}

impl Customers {
    /// Returns the account's customer, if they have a record.
    pub fn owner_of(&self, account: AccountId) -> Option<&Customer> {
        self.by_number.get(&customer_id_of(account))
    }

    /// Returns whether any customer is restricted.
    #[inline]
    pub(crate) fn has_restricted_customers(&self) -> bool {
        !self.restricted.is_empty()
    }

    /// Returns the state of the account's customer if they are restricted. The state applies whether or not
    /// the record lists this account.
    pub(crate) fn restricted_state(&self, account: AccountId) -> Option<CustomerState> {
        let number = customer_id_of(account);
        let is_restricted = self.restricted.contains(&number) && home(account) != Home::Everywhere;
        is_restricted.then(|| self.by_number.get(&number).map(|entry| entry.record.state)).flatten()
    }

    /// Updates the set of restricted customers after a record was set.
    pub(crate) fn update_restricted_set(&mut self, account: AccountId) {
        let number = customer_id_of(account);
        if self.may_pay(account) {
            self.restricted.remove(&number);
        } else {
            self.restricted.insert(number);
        }
    }

    /// Returns whether the account's customer is closed, so that nothing new can start for them.
    pub(crate) fn is_closed(&self, account: AccountId) -> bool {
        self.owner_of(account).is_some_and(|entry| entry.record.state == CustomerState::Closed)
    }

    /// Returns whether the record of the account's customer allows payments at all.
    pub(crate) fn may_pay(&self, account: AccountId) -> bool {
        self.owner_of(account).is_none_or(|entry| entry.record.state == CustomerState::Active)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_number.is_empty()
    }

    /// Registers a newly opened account. Returns whether its customer has a record.
    pub(crate) fn register_account(&mut self, account: AccountId, slot: AccountSlot) -> bool {
        let entry =
            self.by_number.get_mut(&customer_id_of(account)).filter(|_| home(account) != Home::Everywhere);
        entry.map(|entry| entry.accounts.insert(slot)).is_some()
    }

    pub(crate) fn record_spending(
        &mut self,
        account: AccountId,
        today: Day,
        change: (u128, u128),
        reserved_on: Option<Day>,
    ) {
        if let Some(entry) = self.by_number.get_mut(&customer_id_of(account)) {
            entry.spending.record_spending(today, change, reserved_on);
        }
    }

    pub(crate) fn record_customer_spending_change(&mut self, change: &SpendingChange) {
        if let Some(entry) = self.by_number.get_mut(&customer_id_of(change.account)) {
            entry.record_spending_change(change);
        }
    }

    pub(crate) fn write(&self, writer: &mut FieldWriter) {
        writer.put(&self.by_number);
    }

    /// Returns whether there is data for the fields added by later releases.
    pub(crate) fn has_extensions(&self) -> bool {
        self.by_number.values().any(|entry| {
            !entry.other_currency_spending.is_empty() || !entry.spending_counted_after.is_empty()
        })
    }

    /// Writes the customer fields added by later releases, after all the original fields.
    pub(crate) fn write_extensions(&self, writer: &mut FieldWriter) {
        for entry in self.by_number.values() {
            writer.put(&entry.other_currency_spending);
            writer.put(&entry.spending_counted_after);
        }
    }

    pub(crate) fn read_extensions(&mut self, reader: &mut FieldReader<'_>) -> Option<()> {
        for entry in self.by_number.make_mut().values_mut() {
            (entry.other_currency_spending, entry.spending_counted_after) = reader.get()?;
        }
        Some(())
    }

    pub(crate) fn read(reader: &mut FieldReader<'_>) -> Option<Self> {
        let by_number: CowMap<u128, Customer> = reader.get()?;
        let is_restricted = |entry: &Customer| entry.record.state != CustomerState::Active;
        let restricted =
            by_number.iter().filter(|(_, entry)| is_restricted(entry)).map(|(number, _)| *number);
        Some(Self { restricted: restricted.collect(), by_number })
    }
}

layout!(numbered CustomerState);
layout!(CustomerRecord {
    state,
    level,
    ledger,
    day_max,
    year_max,
    balance_max,
    owed_max,
    shares_facts,
    reference
});
layout!(DayAndYearSpending { day_total, year_total, day });
layout!(Customer {
    record, accounts, spending;
    other_currency_spending: BTreeMap::new(), spending_counted_after: BTreeMap::new()
});
