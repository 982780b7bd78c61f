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
use crate::quantity::{AccountId, AccountSlot, Amount, LedgerCode, Stamp};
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
    pub(crate) paid: PaidOut,
    /// And in others, should the limits be of another one later.
    pub(crate) paid_in_others: BTreeMap<LedgerCode, PaidOut>,
    /// The last transfer before an account came under the record: nothing counts of what was reserved on it until then.
    pub(crate) since: BTreeMap<AccountSlot, Stamp>,
}

/// What was paid on a day, and in its year up to then.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct PaidOut {
    of_day: u128,
    of_year: u128,
    day: Option<Day>,
}

impl Customer {
    pub(crate) fn new(record: &CustomerRecord) -> Self {
        Self {
            record: record.clone(),
            accounts: BTreeSet::new(),
            paid: PaidOut::default(),
            paid_in_others: BTreeMap::new(),
            since: BTreeMap::new(),
        }
    }

    /// What was paid to others on a day, and in its year up to then, in the currency of the limits.
    pub fn spent_on(&self, today: Day) -> (u128, u128) {
        self.paid.on(today)
    }

    /// Other limits hold from now on. What was paid in their currency counts as it did.
    pub(crate) fn agree(&mut self, record: &CustomerRecord) {
        if record.ledger != self.record.ledger {
            let paid = self.paid_in_others.remove(&record.ledger).unwrap_or_default();
            let before = core::mem::replace(&mut self.paid, paid);
            if before != PaidOut::default() {
                self.paid_in_others.insert(self.record.ledger, before);
            }
        }
        self.record = record.clone();
    }

    /// Counts what he pays to others, or has back.
    pub(crate) fn note_change(&mut self, change: &SpendingChange) {
        // An account under a rule of its own is judged before it is named in a record.
        let since = if self.accounts.contains(&change.slot) {
            self.since.get(&change.slot).copied()
        } else {
            self.since.values().min().copied()
        };
        let since = since.unwrap_or_default();
        let back = if change.counted_at > since { change.back } else { 0 };
        let paid = if change.ledger == self.record.ledger {
            &mut self.paid
        } else {
            self.paid_in_others.entry(change.ledger).or_default()
        };
        paid.note(change.today, (change.pays.unwrap_or(0), back), Some(change.counted_on));
    }
}

impl Customer {
    /// Whether he may owe so much more in a currency, on accounts and loans together.
    pub(crate) fn may_owe(
        &self,
        (accounts, loans): (&Accounts, &Loans),
        account_at: &dyn Fn(AccountSlot) -> Account,
        (account, ledger, more): (AccountId, LedgerCode, i128),
    ) -> bool {
        let Some(most) = self.record.owed_max.filter(|_| self.record.ledger == ledger) else { return true };
        let own = self.accounts.iter().map(|slot| account_at(*slot)).filter(|own| own.ledger == ledger);
        let overdrawn = own.map(|own| free(&own).min(0)).fold(0, i128::saturating_sub);
        let lent = lent_to(account, ledger, (accounts, loans));
        overdrawn.saturating_add(lent).saturating_add(more) <= signed(most)
    }
}

/// What a customer owes on loans in a currency.
pub(crate) fn lent_to(
    account: AccountId,
    ledger: LedgerCode,
    (accounts, loans): (&Accounts, &Loans),
) -> i128 {
    let products = loans.products.iter().filter(|(_, shelf)| shelf.current().ledger == ledger);
    let lent = products.filter_map(|(product_id, _)| {
        let borrower = Borrower { product_id: *product_id, customer: customer(account) };
        loans.register.owed_by(borrower, accounts)
    });
    lent.map(Money::get).fold(0, i128::saturating_add)
}

impl PaidOut {
    fn on(&self, today: Day) -> (u128, u128) {
        let is_day = self.day == Some(today);
        let is_year = self.day.is_some_and(|day| day.ymd().0 == today.ymd().0);
        (if is_day { self.of_day } else { 0 }, if is_year { self.of_year } else { 0 })
    }

    /// Counts what is paid, or comes back of what was reserved on a day.
    fn note(&mut self, today: Day, (more, less): (u128, u128), reserved_on: Option<Day>) {
        let (mut of_day, mut of_year) = self.on(today);
        let (is_of_today, is_of_year) =
            (reserved_on == Some(today), reserved_on.is_some_and(|day| day.ymd().0 == today.ymd().0));
        of_day = of_day.saturating_add(more).saturating_sub(if is_of_today { less } else { 0 });
        of_year = of_year.saturating_add(more).saturating_sub(if is_of_year { less } else { 0 });
        *self = Self { of_day, of_year, day: Some(today) };
    }
}

/// Customers with a record, by their number.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Customers {
    pub(crate) of: BTreeMap<u128, Customer>,
    /// Those who may not do everything. It follows from their records.
    restricted: BTreeSet<u128>,
}

pub(crate) fn signed(amount: Amount) -> i128 {
    i128::try_from(amount.get()).unwrap_or(i128::MAX)
}

/// What an account holds for its customer, reservations counted against him; below zero is owed.
pub(crate) fn free(account: &Account) -> i128 {
    let debits = signed(account.debits_posted).saturating_add(signed(account.debits_pending));
    signed(account.credits_posted).saturating_sub(debits)
}

impl Customers {
    /// Whose account this is, if he has a record.
    pub fn whose(&self, account: AccountId) -> Option<&Customer> {
        self.of.get(&customer(account))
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
        is_restricted.then(|| self.of.get(&number).map(|found| found.record.state)).flatten()
    }

    /// A customer's record was set.
    pub(crate) fn note_state(&mut self, account: AccountId) {
        let number = customer(account);
        if self.may_pay(account) {
            self.restricted.remove(&number);
        } else {
            self.restricted.insert(number);
        }
    }

    /// Whether this account's customer is gone: nothing begins for him any more.
    pub(crate) fn is_closed(&self, account: AccountId) -> bool {
        self.whose(account).is_some_and(|found| found.record.state == CustomerState::Closed)
    }

    /// Whether this account's customer may pay at all, as far as his record says.
    pub(crate) fn may_pay(&self, account: AccountId) -> bool {
        self.whose(account).is_none_or(|found| found.record.state == CustomerState::Active)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.of.is_empty()
    }

    /// An account was opened. Says whether it is a customer's with a record.
    pub(crate) fn enter(&mut self, account: AccountId, slot: AccountSlot) -> bool {
        let found = self.of.get_mut(&customer(account)).filter(|_| home(account) != Home::Everywhere);
        found.map(|found| found.accounts.insert(slot)).is_some()
    }

    pub(crate) fn note(
        &mut self,
        account: AccountId,
        today: Day,
        change: (u128, u128),
        reserved_on: Option<Day>,
    ) {
        if let Some(found) = self.of.get_mut(&customer(account)) {
            found.paid.note(today, change, reserved_on);
        }
    }

    pub(crate) fn note_change(&mut self, change: &SpendingChange) {
        if let Some(found) = self.of.get_mut(&customer(change.account)) {
            found.note_change(change);
        }
    }

    /// Whether the customer whose account this is may owe so much more, on accounts and loans together.
    pub(crate) fn may_owe(
        &self,
        (accounts, loans): (&Accounts, &Loans),
        account: AccountId,
        ledger: LedgerCode,
        more: i128,
    ) -> bool {
        let Some(found) = self.whose(account) else { return true };
        found.may_owe((accounts, loans), &|slot| *accounts.get(slot), (account, ledger, more))
    }

    pub(crate) fn write(&self, writer: &mut Writer) {
        writer.u32(u32::try_from(self.of.len()).unwrap_or(u32::MAX));
        for (number, found) in &self.of {
            writer.u128(*number);
            writer.customer_record(&found.record);
            writer.u32(u32::try_from(found.accounts.len()).unwrap_or(u32::MAX));
            found.accounts.iter().for_each(|slot| writer.u32(slot.get()));
            writer.paid_out(found.paid);
        }
    }

    /// Whether anything is to be written of what later releases keep.
    pub(crate) fn has_later(&self) -> bool {
        self.of.values().any(|found| !found.paid_in_others.is_empty() || !found.since.is_empty())
    }

    /// What later releases keep of customers, behind all that the first ones did.
    pub(crate) fn write_later(&self, writer: &mut Writer) {
        for found in self.of.values() {
            writer.map(&found.paid_in_others, |writer, (ledger, paid)| {
                writer.u32(ledger.get());
                writer.paid_out(*paid);
            });
            writer.map(&found.since, |writer, (slot, since)| {
                writer.u32(slot.get());
                writer.u64(since.get());
            });
        }
    }

    pub(crate) fn read_later(&mut self, reader: &mut Reader<'_>) -> Option<()> {
        for found in self.of.values_mut() {
            found.paid_in_others =
                reader.map(|reader| Some((LedgerCode::new(reader.u32()?), reader.paid_out()?)))?;
            found.since =
                reader.map(|reader| Some((AccountSlot::new(reader.u32()?), Stamp::new(reader.u64()?))))?;
        }
        Some(())
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let mut of = BTreeMap::new();
        for _ in 0..reader.u32()? {
            let (number, record, count) = (reader.u128()?, reader.customer_record()?, reader.u32()?);
            let accounts = (0..count).map(|_| reader.u32().map(AccountSlot::new)).collect::<Option<_>>()?;
            let customer = Customer { accounts, paid: reader.paid_out()?, ..Customer::new(&record) };
            of.insert(number, customer);
        }
        let is_restricted = |found: &Customer| found.record.state != CustomerState::Active;
        let restricted = of.iter().filter(|(_, found)| is_restricted(found)).map(|(number, _)| *number);
        Some(Self { restricted: restricted.collect(), of })
    }
}

impl Writer {
    fn paid_out(&mut self, paid: PaidOut) {
        self.u128(paid.of_day);
        self.u128(paid.of_year);
        self.maybe(paid.day, Self::day);
    }

    pub(crate) fn customer_record(&mut self, record: &CustomerRecord) {
        self.u8(record.state.number());
        self.u8(record.level);
        self.u32(record.ledger.get());
        for limit in [record.day_max, record.year_max, record.balance_max, record.owed_max] {
            self.maybe(limit, Self::amount);
        }
        self.flag(record.shares_facts);
        self.u128(record.reference);
    }
}

impl Reader<'_> {
    fn paid_out(&mut self) -> Option<PaidOut> {
        Some(PaidOut { of_day: self.u128()?, of_year: self.u128()?, day: self.maybe(Self::day)? })
    }

    pub(crate) fn customer_record(&mut self) -> Option<CustomerRecord> {
        let limit = |reader: &mut Self| reader.maybe(|reader| reader.u128().map(Amount::new));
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
