//! A customer, as far as the books have to know: no name, paper or address, but what he may do.
//!
//! A customer is the upper half of his accounts' ids. His record says whether he may pay, how well he is identified and what that
//! limits: what all of his accounts may hold together, pay on a day and in a year, and owe together with his loans. A reference
//! joins the bank's own systems, which know who he is.
//!
//! **Invariants.** An account of a customer with a record is marked, and only such accounts cost a payment a look-up. Between a
//! customer's own accounts nothing is limited. What the bank itself posts is not judged, and does not count.

use crate::account::Account;
use crate::accounts::Accounts;
use crate::codec::{Reader, Writer};
use crate::home::{Home, home};
use crate::loan::loans::Loans;
use crate::loan::money::Money;
use crate::loan::register::{Borrower, customer};
use crate::quantity::{AccountId, AccountSlot, Amount, LedgerCode, Timestamp};
use crate::spending_change::SpendingChange;
use fen_terms::{Day, named};
use std::collections::{BTreeMap, BTreeSet};

named! {
    /// What a customer may do.
    CustomerState {
        /// Everything.
        Active = 1, "active";
        /// Pays nothing; what comes in is taken.
        Blocked = 2, "blocked";
        /// The same, until the heirs are known.
        Deceased = 3, "deceased";
        /// Neither pays nor is paid.
        Closed = 4, "closed";
    }
}

/// What is agreed with a customer, or asked of one by law.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CustomerRecord {
    /// What he may do.
    pub state: CustomerState,
    /// How well he is identified, in the bank's own numbers.
    pub level: u8,
    /// The currency of the limits; they look at accounts in no other.
    pub ledger: LedgerCode,
    /// The most that all accounts pay to others on one business date,
    pub day_max: Option<Amount>,
    /// in a calendar year,
    pub year_max: Option<Amount>,
    /// and hold together.
    pub balance_max: Option<Amount>,
    /// The most that he owes on accounts and loans together.
    pub owed_max: Option<Amount>,
    /// Whether facts about him may be shared with others.
    pub shares_facts: bool,
    /// Who he is, in the bank's own systems.
    pub reference: u128,
}

/// A customer with a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Customer {
    /// What is agreed.
    pub record: CustomerRecord,
    pub(crate) accounts: BTreeSet<AccountSlot>,
    /// What was paid to others in the currency of the limits.
    pub(crate) paid: Spending,
    /// And in others, should the limits be of another one later.
    pub(crate) paid_in_other_currencies: BTreeMap<LedgerCode, Spending>,
    /// The last transfer before an account came under the record: nothing counts of what was reserved on it until then.
    pub(crate) since: BTreeMap<AccountSlot, Timestamp>,
}

/// What was paid on a day, and in its year up to then.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Spending {
    day_total: u128,
    year_total: u128,
    day: Option<Day>,
}

impl Customer {
    pub(crate) fn new(record: &CustomerRecord) -> Self {
        Self {
            record: record.clone(),
            accounts: BTreeSet::new(),
            paid: Spending::default(),
            paid_in_other_currencies: BTreeMap::new(),
            since: BTreeMap::new(),
        }
    }

    /// What was paid to others on a day, and in its year up to then, in the currency of the limits.
    pub fn spent_on(&self, today: Day) -> (u128, u128) {
        self.paid.on(today)
    }

    /// Other limits hold from now on. What was paid in their currency counts as it did.
    pub(crate) fn set_record(&mut self, record: &CustomerRecord) {
        if record.ledger != self.record.ledger {
            let paid = self.paid_in_other_currencies.remove(&record.ledger).unwrap_or_default();
            let before = core::mem::replace(&mut self.paid, paid);
            if before != Spending::default() {
                self.paid_in_other_currencies.insert(self.record.ledger, before);
            }
        }
        self.record = record.clone();
    }

    /// Counts what he pays to others, or has back.
    pub(crate) fn record_change(&mut self, change: &SpendingChange) {
        // An account under a rule of its own is judged before it is named in a record.
        let since = if self.accounts.contains(&change.slot) {
            self.since.get(&change.slot).copied()
        } else {
            self.since.values().min().copied()
        };
        let since = since.unwrap_or_default();
        let returned = if change.counted_at > since { change.returned } else { 0 };
        let paid = if change.ledger == self.record.ledger {
            &mut self.paid
        } else {
            self.paid_in_other_currencies.entry(change.ledger).or_default()
        };
        paid.record_spending(change.today, (change.paid.unwrap_or(0), returned), Some(change.counted_on));
    }
}

impl Customer {
    /// Whether he may owe so much more in a currency, on accounts and loans together.
    pub(crate) fn may_owe(
        &self,
        (accounts, loans): (&Accounts, &Loans),
        account_at: &dyn Fn(AccountSlot) -> Account,
        (account, ledger, increase): (AccountId, LedgerCode, i128),
    ) -> bool {
        let Some(limit) = self.record.owed_max.filter(|_| self.record.ledger == ledger) else { return true };
        let owned = self.accounts.iter().map(|slot| account_at(*slot)).filter(|owned| owned.ledger == ledger);
        let overdrawn = owned.map(|owned| available_balance(&owned).min(0)).fold(0, i128::saturating_sub);
        let lent = lent_to(account, ledger, (accounts, loans));
        overdrawn.saturating_add(lent).saturating_add(increase) <= signed(limit)
    }
}

/// What a customer owes on loans in a currency.
pub(crate) fn lent_to(
    account: AccountId,
    ledger: LedgerCode,
    (accounts, loans): (&Accounts, &Loans),
) -> i128 {
    let products = loans.products.iter().filter(|(_, versions)| versions.current().ledger == ledger);
    let lent = products.filter_map(|(product_id, _)| {
        let borrower = Borrower { product_id: *product_id, customer: customer(account) };
        loans.register.owed_by(borrower, accounts)
    });
    lent.map(Money::get).fold(0, i128::saturating_add)
}

impl Spending {
    fn on(&self, today: Day) -> (u128, u128) {
        let is_day = self.day == Some(today);
        let is_year = self.day.is_some_and(|day| day.ymd().0 == today.ymd().0);
        (if is_day { self.day_total } else { 0 }, if is_year { self.year_total } else { 0 })
    }

    /// Counts what is paid, or comes back of what was reserved on a day.
    fn record_spending(&mut self, today: Day, (increase, decrease): (u128, u128), reserved_on: Option<Day>) {
        let (mut day_total, mut year_total) = self.on(today);
        let (is_same_day, is_same_year) =
            (reserved_on == Some(today), reserved_on.is_some_and(|day| day.ymd().0 == today.ymd().0));
        day_total = day_total.saturating_add(increase).saturating_sub(if is_same_day { decrease } else { 0 });
        year_total = year_total.saturating_add(increase).saturating_sub(if is_same_year { decrease } else { 0 });
        *self = Self { day_total, year_total, day: Some(today) };
    }
}

/// Customers with a record, by their number.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Customers {
    pub(crate) by_number: BTreeMap<u128, Customer>,
    /// Those who may not do everything. It follows from their records.
    restricted: BTreeSet<u128>,
}

pub(crate) fn signed(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}

/// What an account holds for its customer, reservations counted against him; below zero is owed.
pub(crate) fn available_balance(account: &Account) -> i128 {
    let debits = signed(account.debits_posted).saturating_add(signed(account.debits_pending));
    signed(account.credits_posted).saturating_sub(debits)
}

impl Customers {
    /// Whose account this is, if he has a record.
    pub fn whose(&self, account: AccountId) -> Option<&Customer> {
        self.by_number.get(&customer(account))
    }

    /// Whether anybody may not do everything.
    #[inline]
    pub(crate) fn has_restricted(&self) -> bool {
        !self.restricted.is_empty()
    }

    /// The state of this account's customer, where he may not do everything. It is his, whichever of his accounts are under his record.
    pub(crate) fn restriction(&self, account: AccountId) -> Option<CustomerState> {
        let number = customer(account);
        let is_restricted = self.restricted.contains(&number) && home(account) != Home::Everywhere;
        is_restricted.then(|| self.by_number.get(&number).map(|entry| entry.record.state)).flatten()
    }

    /// A customer's record was set.
    pub(crate) fn update_restricted(&mut self, account: AccountId) {
        let number = customer(account);
        if self.may_pay(account) {
            self.restricted.remove(&number);
        } else {
            self.restricted.insert(number);
        }
    }

    /// Whether this account's customer is gone: nothing begins for him any more.
    pub(crate) fn is_closed(&self, account: AccountId) -> bool {
        self.whose(account).is_some_and(|entry| entry.record.state == CustomerState::Closed)
    }

    /// Whether this account's customer may pay at all, as far as his record says.
    pub(crate) fn may_pay(&self, account: AccountId) -> bool {
        self.whose(account).is_none_or(|entry| entry.record.state == CustomerState::Active)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_number.is_empty()
    }

    /// An account was opened. Says whether it is a customer's with a record.
    pub(crate) fn register_account(&mut self, account: AccountId, slot: AccountSlot) -> bool {
        let entry = self.by_number.get_mut(&customer(account)).filter(|_| home(account) != Home::Everywhere);
        entry.map(|entry| entry.accounts.insert(slot)).is_some()
    }

    pub(crate) fn record_spending(
        &mut self,
        account: AccountId,
        today: Day,
        change: (u128, u128),
        reserved_on: Option<Day>,
    ) {
        if let Some(entry) = self.by_number.get_mut(&customer(account)) {
            entry.paid.record_spending(today, change, reserved_on);
        }
    }

    pub(crate) fn record_change(&mut self, change: &SpendingChange) {
        if let Some(entry) = self.by_number.get_mut(&customer(change.account)) {
            entry.record_change(change);
        }
    }

    /// Whether the customer whose account this is may owe so much more, on accounts and loans together.
    pub(crate) fn may_owe(
        &self,
        (accounts, loans): (&Accounts, &Loans),
        account: AccountId,
        ledger: LedgerCode,
        increase: i128,
    ) -> bool {
        let Some(entry) = self.whose(account) else { return true };
        entry.may_owe((accounts, loans), &|slot| *accounts.get(slot), (account, ledger, increase))
    }

    pub(crate) fn write(&self, writer: &mut Writer) {
        writer.u32(u32::try_from(self.by_number.len()).unwrap_or(u32::MAX));
        for (number, entry) in &self.by_number {
            writer.u128(*number);
            writer.customer_record(&entry.record);
            writer.u32(u32::try_from(entry.accounts.len()).unwrap_or(u32::MAX));
            entry.accounts.iter().for_each(|slot| writer.u32(slot.get()));
            writer.spending(entry.paid);
        }
    }

    /// Whether anything is to be written of what later releases keep.
    pub(crate) fn has_extensions(&self) -> bool {
        self.by_number.values().any(|entry| !entry.paid_in_other_currencies.is_empty() || !entry.since.is_empty())
    }

    /// What later releases keep of customers, behind all that the first ones did.
    pub(crate) fn write_extensions(&self, writer: &mut Writer) {
        for entry in self.by_number.values() {
            writer.map(&entry.paid_in_other_currencies, |writer, (ledger, paid)| {
                writer.u32(ledger.get());
                writer.spending(*paid);
            });
            writer.map(&entry.since, |writer, (slot, since)| {
                writer.u32(slot.get());
                writer.u64(since.get());
            });
        }
    }

    pub(crate) fn read_extensions(&mut self, reader: &mut Reader<'_>) -> Option<()> {
        for entry in self.by_number.values_mut() {
            entry.paid_in_other_currencies =
                reader.map(|reader| Some((LedgerCode::new(reader.u32()?), reader.spending()?)))?;
            entry.since =
                reader.map(|reader| Some((AccountSlot::new(reader.u32()?), Timestamp::new(reader.u64()?))))?;
        }
        Some(())
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let mut by_number = BTreeMap::new();
        for _ in 0..reader.u32()? {
            let (number, record, count) = (reader.u128()?, reader.customer_record()?, reader.u32()?);
            let accounts = (0..count).map(|_| reader.u32().map(AccountSlot::new)).collect::<Option<_>>()?;
            let customer = Customer { accounts, paid: reader.spending()?, ..Customer::new(&record) };
            by_number.insert(number, customer);
        }
        let is_restricted = |entry: &Customer| entry.record.state != CustomerState::Active;
        let restricted = by_number.iter().filter(|(_, entry)| is_restricted(entry)).map(|(number, _)| *number);
        Some(Self { restricted: restricted.collect(), by_number })
    }
}

impl Writer {
    fn spending(&mut self, paid: Spending) {
        self.u128(paid.day_total);
        self.u128(paid.year_total);
        self.optional(paid.day, Self::day);
    }

    pub(crate) fn customer_record(&mut self, record: &CustomerRecord) {
        self.u8(record.state.number());
        self.u8(record.level);
        self.u32(record.ledger.get());
        for limit in [record.day_max, record.year_max, record.balance_max, record.owed_max] {
            self.optional(limit, Self::amount);
        }
        self.flag(record.shares_facts);
        self.u128(record.reference);
    }
}

impl Reader<'_> {
    fn spending(&mut self) -> Option<Spending> {
        Some(Spending { day_total: self.u128()?, year_total: self.u128()?, day: self.optional(Self::day)? })
    }

    pub(crate) fn customer_record(&mut self) -> Option<CustomerRecord> {
        let limit = |reader: &mut Self| reader.optional(|reader| reader.u128().map(Amount::new));
        Some(CustomerRecord {
            state: CustomerState::from_number(self.u8()?)?,
            level: self.u8()?,
            ledger: LedgerCode::new(self.u32()?),
            day_max: limit(self)?,
            year_max: limit(self)?,
            balance_max: limit(self)?,
            owed_max: limit(self)?,
            shares_facts: self.flag()?,
            reference: self.u128()?,
        })
    }
}
