//! What the book keeps beside accounts that earn: a record for each, and the closing balances of its open period.
//!
//! **Invariants.** Steps of one deposit are a list in order of days; the present balance stands since `since` and is in the account
//! itself. Every index follows from the tables, so a checkpoint holds tables alone.

use super::accruals::Accruals;
use super::details::DepositDetails;
use super::noted::Noted;
use super::paid_interest::PaidInterest;
use super::product::DepositProduct;
use super::sweep::Sweeps;
use super::value_days::{PackedTable, ValueDays};
use crate::account::Account;
use crate::codec::{Reader, Writer};
use crate::pages::{PageCopy, PagedTable, per_page};
use crate::quantity::{AccountSlot, Amount, TransferId};
use crate::tables::{Table, TablePage};
use fen_deposits::Term;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A deposit that is open.
pub(crate) const OPEN: u32 = 1;
/// Begins anew when it matures.
pub(crate) const RENEWS: u32 = 2;
/// Pays nothing before its customer has shown up.
pub(crate) const DORMANT: u32 = 4;
/// The month of its opening was charged before; of one that is closed, the month of its last day was.
pub(crate) const MONTH_CHARGED: u32 = 8;

/// No day-end has anything to post.
pub(crate) const NEVER: i32 = i32::MAX;

/// A deposit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct DepositRecord {
    /// Interest that was posted since it was opened, less what was taken back.
    pub(crate) interest: i128,
    /// Tax that was kept back of it.
    pub(crate) tax: i128,
    /// What of the account's balance earns nothing: interest that does not earn interest yet.
    pub(crate) idle: i128,
    /// Whose.
    pub(crate) account: AccountSlot,
    /// The place of its product's version among all.
    pub(crate) version: u32,
    /// Its first day.
    pub(crate) opened_on: i32,
    /// The first day of the open period.
    pub(crate) from: i32,
    /// Since when the present balance stands.
    pub(crate) since: i32,
    /// The day at whose beginning something is to be posted for the days before.
    pub(crate) wakes_on: i32,
    /// The number, plus one, of the oldest closing balance that is still needed.
    pub(crate) first_step: u32,
    /// The same of the newest.
    pub(crate) last_step: u32,
    /// [`OPEN`], [`RENEWS`], [`DORMANT`], [`MONTH_CHARGED`] in the first byte. From behaviour 5 on the second has the last month with
    /// a payment to others, as far as it fits, and the upper half how many there were in it.
    pub(crate) state: u32,
    /// Payments to others that were not charged for yet; from behaviour 5 on those that are not free, less those that were charged for
    /// and taken back since, with a sign.
    pub(crate) payments: u32,
    /// The last day on which somebody else than the bank moved it; zero where nobody has.
    pub(crate) moved_on: i32,
    /// The day on which it is looked at whether it is dormant, or since when it is; zero where that is never.
    pub(crate) dormant_on: i32,
}

impl DepositRecord {
    pub(crate) fn is_open(&self) -> bool {
        self.state & OPEN != 0
    }

    pub(crate) fn renews(&self) -> bool {
        self.state & RENEWS != 0
    }
}

/// What stood from a day on, until the next step's.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct Step {
    balance: i128,
    on: i32,
    /// The number of the next one, plus one.
    next: u32,
    reserved: u64,
}

/// The records of deposits, by their place.
pub(crate) type Records = PagedTable<DepositRecord, { per_page::<DepositRecord>() }>;
/// Closing balances.
pub(crate) type Steps = PagedTable<Step, { per_page::<Step>() }>;

/// See the module.
#[derive(Default)]
pub struct Deposits {
    /// Every version of every product, in the order in which they came into force.
    versions: Vec<DepositProduct>,
    pub(crate) records: Records,
    steps: Steps,
    /// The number, plus one, of a step that is free; its `next` is another.
    free: u32,
    /// By account: the place of its record, plus one.
    of_account: Vec<u32>,
    wakes: BTreeSet<(i32, u32)>,
    /// When deposits that are not dormant are looked at whether they are.
    looks: BTreeSet<(i32, u32)>,
    /// What goes from one to another at the end of a day.
    pub(crate) sweeps: Sweeps,
    /// What few of them have beside their records.
    pub(crate) details: DepositDetails,
    /// What counted from each day, of those whose interest earns nothing itself.
    pub(crate) value_days: ValueDays,
    /// What was earned and is not posted.
    pub(crate) accruals: Accruals,
    noted: Noted,
    /// From which day a transfer of a deposit counts, where that was said.
    valued: BTreeMap<(u32, u128), i32>,
}

pub(super) fn wide(number: u32) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

pub(super) fn narrow(place: usize) -> u32 {
    u32::try_from(place).expect("a shard holds fewer than 2^32 deposits and closing balances")
}

/// The day of a number that a record holds.
pub(crate) fn day(number: i32) -> Day {
    Day::from_number(number).unwrap_or(Day::MAX)
}

/// What an account holds for its holder: below zero is an overdraft.
pub(crate) fn balance(account: &Account) -> i128 {
    let signed = |amount: Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    signed(account.credits_posted).saturating_sub(signed(account.debits_posted))
}

impl Deposits {
    /// The version of a product that is in force, and its place among all.
    pub(crate) fn product(&self, id: u128) -> Option<(u32, &DepositProduct)> {
        let found = self.versions.iter().enumerate().rev().find(|(_, product)| product.id == id);
        found.map(|(place, product)| (narrow(place), product))
    }

    pub(crate) fn version(&self, place: u32) -> &DepositProduct {
        &self.versions[wide(place)]
    }

    /// Which version of its product, counted from 1.
    pub(crate) fn version_number(&self, place: u32) -> u32 {
        let id = self.version(place).id;
        narrow(
            self.versions.iter().take(wide(place).saturating_add(1)).filter(|other| other.id == id).count(),
        )
    }

    pub(crate) fn version_count(&self) -> usize {
        self.versions.len()
    }

    pub(crate) fn put(&mut self, product: DepositProduct) {
        self.noted.forget_all();
        self.versions.push(product);
    }

    /// The place of an account's record; the last one, where it was a deposit more than once.
    pub(crate) fn of_account(&self, slot: AccountSlot) -> Option<u32> {
        self.of_account.get(wide(slot.get())).and_then(|place| place.checked_sub(1))
    }

    pub(crate) fn record(&self, at: u32) -> &DepositRecord {
        self.records.get(wide(at))
    }

    pub(crate) fn record_mut(&mut self, at: u32) -> &mut DepositRecord {
        let record = self.records.get_mut(wide(at));
        self.noted.remove(record.account);
        record
    }

    /// Whether an account's record already has all that a posting on that day leaves in it.
    #[inline]
    pub(crate) fn has_noted(&self, slot: AccountSlot, today: Day) -> bool {
        self.noted.has(slot, today) && self.sweeps.is_empty()
    }

    /// Looks ahead: what [`Deposits::has_noted`] will read.
    #[inline]
    pub(crate) fn peek_noted(&self, slot: AccountSlot) -> u64 {
        self.noted.peek(slot)
    }

    /// Marks a record that has all that the payments of that day leave in it.
    pub(crate) fn note(&mut self, at: u32, today: Day) {
        let record = self.record(at);
        let is_all = record.since >= today.number() && record.moved_on == today.number() && record.idle <= 0;
        if is_all && !self.follows_interest(at) && !self.is_term(at) && !self.charges_for_payments(at) {
            self.noted.insert(record.account, today);
        }
    }

    /// Whether it was agreed how long a deposit stays.
    pub(crate) fn is_term(&self, at: u32) -> bool {
        self.version(self.record(at).version).terms.term.is_some()
    }

    /// The day on which a term deposit matures.
    pub(crate) fn matures_on(&self, at: u32) -> Option<Day> {
        let record = self.record(at);
        match self.version(record.version).terms.term? {
            Term::Months(months) => day(record.opened_on).plus_months(i32::from(months)),
            Term::MaturesOn(matures_on) => Some(matures_on),
        }
    }

    /// Of payments that were counted by the older rule, which looks at all months of a period together, what is free goes.
    pub(crate) fn count_payments_by_month(&mut self) {
        for at in 0..narrow(self.records.len()) {
            let payments = self.record(at).payments;
            if payments > 0 {
                let free = u32::from(self.free_payments(at));
                self.record_mut(at).payments = payments.saturating_sub(free);
            }
        }
    }

    pub(crate) fn open(&mut self, record: DepositRecord) {
        let at = narrow(self.records.push(record));
        self.index(at);
    }

    fn index(&mut self, at: u32) {
        let record = *self.record(at);
        let slot = wide(record.account.get());
        if self.of_account.len() <= slot {
            self.of_account.resize(slot.saturating_add(1), 0);
        }
        self.of_account[slot] = at.saturating_add(1);
        self.noted.remove(record.account);
        self.accruals.enter(at);
        if record.wakes_on != NEVER {
            self.wakes.insert((record.wakes_on, at));
        }
        if record.dormant_on != 0 && record.state & DORMANT == 0 {
            self.looks.insert((record.dormant_on, at));
        }
    }

    /// The first day at whose beginning something is to be swept or posted, or an account may be dormant.
    pub(crate) fn first_wake(&self) -> Option<Day> {
        let first = |of: &BTreeSet<(i32, u32)>| of.first().map(|(on, _)| day(*on));
        [first(&self.wakes), first(&self.looks), self.sweeps.first_look()].into_iter().flatten().min()
    }

    /// The first deposit that may be dormant by a day; it is not looked at again before [`Deposits::look_on`] says when.
    pub(crate) fn next_look(&mut self, by: Day) -> Option<u32> {
        let (_, at) = *self.looks.first().filter(|(on, _)| *on <= by.number())?;
        self.look_on(at, None);
        Some(at)
    }

    /// When a deposit that is not dormant is to be looked at whether it is.
    pub(crate) fn look_on(&mut self, at: u32, on: Option<Day>) {
        let (before, on) = (self.record(at).dormant_on, on.map_or(0, Day::number));
        if before == on {
            return;
        }
        self.looks.remove(&(before, at));
        self.record_mut(at).dormant_on = on;
        if on != 0 {
            self.looks.insert((on, at));
        }
    }

    /// The first deposit that wakes by a day; it sleeps until [`Deposits::wake_on`] says when next.
    pub(crate) fn wake(&mut self, by: Day) -> Option<u32> {
        self.wakes.first().filter(|(on, _)| *on <= by.number())?;
        let (_, at) = self.wakes.pop_first()?;
        self.record_mut(at).wakes_on = NEVER;
        Some(at)
    }

    /// Looks ahead: those that wake next, by a day.
    pub(crate) fn next_to_wake(&self, by: Day) -> impl Iterator<Item = u32> {
        self.wakes.iter().take_while(move |(on, _)| *on <= by.number()).map(|(_, at)| *at)
    }

    pub(crate) fn wake_on(&mut self, at: u32, on: Option<Day>) {
        let before = self.record(at).wakes_on;
        if before != NEVER {
            self.wakes.remove(&(before, at));
        }
        let on = on.map_or(NEVER, Day::number);
        self.record_mut(at).wakes_on = on;
        if on != NEVER {
            self.wakes.insert((on, at));
        }
    }

    /// Notes what stood since [`DepositRecord::since`], before it changes on a later day.
    pub(crate) fn note_closing(&mut self, at: u32, balance: i128, today: Day) {
        self.begin_value_day(at, balance, today);
        let (since, idle) = (self.record(at).since, self.not_earning(at));
        if !self.sweeps.is_empty() {
            self.sweeps.note(at, today);
        }
        if since >= today.number() {
            return;
        }
        self.accruals.note_move(at);
        self.push_step(at, since, balance.saturating_sub(idle));
        self.record_mut(at).since = today.number();
    }

    /// What of a deposit's balance earns nothing today.
    pub(crate) fn not_earning(&self, at: u32) -> i128 {
        self.record(at).idle.saturating_add(self.details.awaited(at))
    }

    /// Every version of a product, the newest first, each with its place among all.
    pub(crate) fn versions_of(&self, id: u128) -> impl Iterator<Item = (u32, &DepositProduct)> {
        let versions = self.versions.iter().enumerate().rev().filter(move |(_, product)| product.id == id);
        versions.map(|(place, product)| (narrow(place), product))
    }

    /// Savings that are open under a product.
    pub(crate) fn savings_under(&self, id: u128) -> Vec<u32> {
        let is_one = |at: &u32| {
            let product = self.version(self.record(*at).version);
            self.record(*at).is_open() && product.id == id && product.terms.term.is_none()
        };
        (0..narrow(self.records.len())).filter(is_one).collect()
    }

    /// Adds the youngest closing balance.
    fn push_step(&mut self, at: u32, on: i32, balance: i128) {
        let last_step = self.record(at).last_step;
        let step = Step { balance, on, next: 0, reserved: 0 };
        let number = if let Some(free) = self.free.checked_sub(1) {
            let place = self.steps.get_mut(wide(free));
            self.free = place.next;
            *place = step;
            free
        } else {
            narrow(self.steps.push(step))
        };
        let name = number.saturating_add(1);
        match last_step.checked_sub(1) {
            Some(last) => self.steps.get_mut(wide(last)).next = name,
            None => self.record_mut(at).first_step = name,
        }
        self.record_mut(at).last_step = name;
    }

    /// From which day a transfer counts, where that was said.
    pub(crate) fn valued(&self, at: u32, transfer: TransferId) -> Option<Day> {
        self.valued.get(&(at, transfer.get())).map(|on| day(*on))
    }

    /// All that was said so of a deposit.
    pub(crate) fn value_dates(&self, at: u32) -> Vec<(TransferId, Day)> {
        let own = self.valued.range((at, 0)..=(at, u128::MAX));
        own.map(|((_, transfer), on)| (TransferId::new(*transfer), day(*on))).collect()
    }

    /// The same of all deposits, with the place of each.
    pub(crate) fn all_value_dates(&self) -> impl Iterator<Item = (u32, TransferId, Day)> {
        self.valued.iter().map(|((at, transfer), on)| (*at, TransferId::new(*transfer), day(*on)))
    }

    pub(crate) fn value(&mut self, at: u32, transfer: TransferId, on: Day) {
        self.valued.insert((at, transfer.get()), on.number());
    }

    /// Adds an amount to what stood at the end of some days that are over.
    pub(crate) fn shift(&mut self, at: u32, (from, to): (Day, Day), amount: i128) {
        if from >= to || amount == 0 {
            return;
        }
        let since = day(self.record(at).since);
        let mut known = self.balances(at, 0);
        known.pop();
        let ends = known.iter().skip(1).map(|(on, _)| *on).chain([since]);
        let mut shifted: Vec<(Day, i128)> = Vec::with_capacity(known.len().saturating_add(2));
        for ((on, balance), end) in known.iter().zip(ends) {
            let (first, last) = (from.clamp(*on, end), to.clamp(*on, end));
            for (begins, ends, more) in [(*on, first, 0), (first, last, amount), (last, end, 0)] {
                if begins < ends {
                    shifted.push((begins, balance.saturating_add(more)));
                }
            }
        }
        self.forget_before(at, Day::MAX);
        for (on, balance) in shifted {
            self.push_step(at, on.number(), balance);
        }
    }

    /// What earned before the balance last changed.
    pub(crate) fn last_closing(&self, at: u32) -> i128 {
        let last = self.record(at).last_step.checked_sub(1);
        last.map_or(0, |last| self.steps.get(wide(last)).balance)
    }

    /// Whether there are deposits, open or not.
    pub(crate) fn has_any(&self) -> bool {
        !self.records.is_empty()
    }

    /// The place of a product's first version for savings.
    pub(crate) fn savings_of(&self, id: u128) -> u32 {
        let is_it = |product: &DepositProduct| product.id == id && product.terms.term.is_none();
        narrow(self.versions.iter().position(is_it).unwrap_or_default())
    }

    /// Has all deposits enter the sums of what is earned anew.
    pub(crate) fn count_anew(&mut self) {
        self.accruals = Accruals::default();
        (0..narrow(self.records.len())).for_each(|at| self.accruals.enter(at));
    }

    /// What earned from each day on, up to the present balance of the account.
    pub(crate) fn balances(&self, at: u32, present: i128) -> Vec<(Day, i128)> {
        let record = self.record(at);
        let mut balances = Vec::new();
        let mut next = record.first_step;
        while let Some(number) = next.checked_sub(1) {
            let step = self.steps.get(wide(number));
            balances.push((day(step.on), step.balance));
            next = step.next;
        }
        let earns_nothing = self.idle(at, present).saturating_add(self.details.awaited(at));
        balances.push((day(record.since), present.saturating_sub(earns_nothing)));
        balances
    }

    /// Forgets closing balances that no day from `from` on needs.
    pub(crate) fn forget_before(&mut self, at: u32, from: Day) {
        while let Some(first) = self.record(at).first_step.checked_sub(1) {
            let next = self.steps.get(wide(first)).next;
            let ends =
                next.checked_sub(1).map_or(self.record(at).since, |next| self.steps.get(wide(next)).on);
            if ends > from.number() {
                return;
            }
            *self.steps.get_mut(wide(first)) = Step { next: self.free, ..Step::default() };
            self.free = first.saturating_add(1);
            let record = self.record_mut(at);
            record.first_step = next;
            if next == 0 {
                record.last_step = 0;
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }

    pub(crate) fn freeze(&mut self) {
        self.records.freeze();
        self.steps.freeze();
        self.value_days.table.freeze();
    }

    pub(crate) fn take_frozen(&mut self, pages_max: usize, pages: &mut Vec<TablePage>) {
        let named = |table| move |copy: PageCopy| TablePage { table, page: copy.page, bytes: copy.bytes };
        let rest = pages_max.saturating_sub(pages.len());
        pages.extend(self.records.take_frozen(rest).into_iter().map(named(Table::DepositRecords)));
        let rest = pages_max.saturating_sub(pages.len());
        pages.extend(self.steps.take_frozen(rest).into_iter().map(named(Table::DepositSteps)));
        let rest = pages_max.saturating_sub(pages.len());
        pages.extend(self.value_days.table.take_frozen(rest).into_iter().map(named(Table::ValueDays)));
    }

    pub(crate) fn has_frozen(&self) -> bool {
        self.records.has_frozen() || self.steps.has_frozen() || self.value_days.table.has_frozen()
    }

    /// Products and the lengths of the tables as bytes that tell their own end; none for a book without deposits.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut writer = Writer::default();
        if self.is_empty() {
            return writer.bytes;
        }
        writer.u32(narrow(self.versions.len()));
        self.versions.iter().for_each(|product| writer.deposit_product(product));
        writer.u32(narrow(self.records.len()));
        writer.u32(narrow(self.steps.len()));
        writer.u32(self.free);
        writer.u32(narrow(self.accruals.posted.len()));
        for (group, (payable, receivable)) in &self.accruals.posted {
            writer.u32(*group);
            writer.u128(payable.cast_unsigned());
            writer.u128(receivable.cast_unsigned());
        }
        writer.u32(narrow(self.valued.len()));
        for ((at, transfer), on) in &self.valued {
            writer.u32(*at);
            writer.u128(*transfer);
            writer.day(day(*on));
        }
        self.write_later(&mut writer);
        writer.bytes
    }

    /// What the first books with deposits did not know; nothing where there is none of it.
    fn write_later(&self, writer: &mut Writer) {
        let later = self.versions.iter().enumerate().filter(|(_, product)| product.has_later_fields());
        let later: Vec<(usize, &DepositProduct)> = later.collect();
        let value_days = self.value_days.table.len();
        let has_details = value_days > 0
            || !self.details.is_empty()
            || self.versions.iter().any(|product| product.terms.has_later_fields());
        if later.is_empty() && self.sweeps.is_empty() && !has_details {
            return;
        }
        writer.u8(if has_details { 3 } else { 1 });
        writer.list(&later, |writer, (place, product)| {
            writer.u32(narrow(*place));
            writer.later_fields(product);
        });
        self.sweeps.write(writer);
        if has_details {
            self.details.write(writer, &self.versions);
            self.details.write_taken_back(writer);
            writer.u32(narrow(value_days));
        }
    }

    fn read_later(&mut self, reader: &mut Reader<'_>, mut value_days: PackedTable) -> Option<()> {
        if reader.has_only_zeros() {
            return value_days.restore_len(0).then_some(());
        }
        let form = reader.u8().filter(|form| [1, 2, 3].contains(form))?;
        let versions = &mut self.versions;
        reader.list(super::PRODUCTS_MAX, |reader| {
            let place = wide(reader.u32()?);
            let product = reader.later_fields(versions.get(place)?.clone())?;
            versions[place] = product;
            Some(())
        })?;
        self.sweeps = Sweeps::read(reader)?;
        if form > 1 {
            self.details = DepositDetails::read(reader, &mut self.versions)?;
        }
        let mut len = 0;
        if form == 3 {
            self.details.read_taken_back(reader)?;
            len = reader.u32()?;
        }
        if !value_days.restore_len(wide(len)) {
            return None;
        }
        self.value_days = ValueDays::restore(value_days)?;
        if form == 2 {
            // What each deposit's days were stood here before they had pages of their own.
            let paid = reader.map(|reader| Some((reader.u32()?, PaidInterest::read(reader)?)))?;
            for (at, paid) in &paid {
                self.value_days.put(*at, paid);
            }
        }
        let deposits = self.records.len();
        let fits =
            self.sweeps.fits(deposits) && self.details.fits(deposits) && self.value_days.fits(deposits);
        fits.then_some(())
    }

    /// The deposits of a checkpoint.
    ///
    /// # Errors
    /// In words, where bytes and tables are not those of one book.
    pub(crate) fn restore(
        bytes: &[u8],
        records: Records,
        steps: Steps,
        value_days: PackedTable,
    ) -> Result<Self, String> {
        Self::read(bytes, records, steps, value_days)
            .ok_or_else(|| "the deposits of the checkpoint make no sense".to_owned())
    }

    fn read(bytes: &[u8], records: Records, steps: Steps, value_days: PackedTable) -> Option<Self> {
        let mut deposits = Self { records, steps, ..Self::default() };
        let mut reader = Reader::new(bytes);
        if !reader.is_at_end() {
            for _ in 0..reader.u32()? {
                deposits.versions.push(reader.deposit_product()?);
            }
            let (records, steps) = (reader.u32()?, reader.u32()?);
            deposits.free = reader.u32()?;
            for _ in 0..reader.u32()? {
                let (group, posted) = (reader.u32()?, (reader.u128()?, reader.u128()?));
                deposits.accruals.posted.insert(group, (posted.0.cast_signed(), posted.1.cast_signed()));
            }
            if !deposits.records.restore_len(wide(records)) || !deposits.steps.restore_len(wide(steps)) {
                return None;
            }
        }
        if !deposits.versions.is_empty() {
            for _ in 0..reader.u32()? {
                let (at, transfer, on) = (reader.u32()?, reader.u128()?, reader.day()?);
                deposits.valued.insert((at, transfer), on.number());
            }
            deposits.read_later(&mut reader, value_days)?;
        }
        let versions = deposits.versions.len();
        if deposits.accruals.posted.keys().any(|group| wide(*group) >= versions) {
            return None;
        }
        let makes_sense = |record: &DepositRecord| {
            wide(record.version) < versions && wide(record.last_step) <= deposits.steps.len()
        };
        if !deposits.records.iter().all(makes_sense) || !reader.has_only_zeros() {
            return None;
        }
        (0..narrow(deposits.records.len())).for_each(|at| deposits.index(at));
        Some(deposits)
    }

    /// Hands out all that deposits are, as bytes: equal for equal books.
    pub fn feed(&self, take: &mut dyn FnMut(&[u8])) {
        if self.is_empty() {
            return;
        }
        take(&self.to_bytes());
        self.records.iter().for_each(|record| take(record.as_bytes()));
        self.steps.iter().for_each(|step| take(step.as_bytes()));
        self.value_days.table.iter().for_each(|record| take(record.as_bytes()));
    }
}
