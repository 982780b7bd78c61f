//! The book's register of interest-bearing accounts: one record per deposit, and the closing balances of its
//! open period.
//!
//! **Invariants.** The closing balances of a deposit (its `ClosingBalanceEntry`s) form a linked list in date order. The current
//! balance has applied since `since` and is stored in the account itself. Every index is derived from the tables,
//! so a checkpoint holds only the tables.

mod checkpoint;

use super::accruals::DepositAccruals;
use super::details::DepositDetails;
use super::product::DepositProduct;
use super::sweep::Sweeps;
use super::up_to_date_cache::UpToDateDepositCache;
use super::value_days::NonEarningInterestStore;
use crate::account::Account;
use crate::cow::{CowMap, CowSet, CowVec};
use crate::index::{to_u32, to_usize};
use crate::pages::{PagedTable, per_page};
use crate::quantity::{AccountSlot, Amount, TransferId};
use fen_deposits::Term;
use fen_terms::Day;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The deposit is open.
pub(crate) const FLAG_OPEN: u32 = 1;
/// The deposit renews at maturity.
pub(crate) const FLAG_RENEWS_AT_MATURITY: u32 = 2;
/// The deposit makes no payments until its customer reactivates it.
pub(crate) const FLAG_DORMANT: u32 = 4;
/// The monthly fee for the opening month has already been charged. On a closed deposit, the flag refers to the
/// month of its last day instead.
pub(crate) const FLAG_MONTHLY_FEE_CHARGED: u32 = 8;

/// The value of `next_processing_day` for a deposit that has no posting scheduled.
pub(crate) const NO_PROCESSING_DAY: i32 = i32::MAX;

/// The stored record of a deposit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct DepositRecord {
    /// The interest posted since opening, less reversals.
    pub(crate) interest_posted: i128,
    /// The tax withheld from `interest_posted`.
    pub(crate) tax_withheld: i128,
    /// The non-earning part of the account's balance: interest that does not earn interest yet.
    pub(crate) non_earning_interest: i128,
    /// The deposit's account.
    pub(crate) account: AccountSlot,
    /// The index of the deposit's product version among all versions.
    pub(crate) product_version_index: u32,
    /// The deposit's opening day.
    pub(crate) opened_on: i32,
    /// The first day of the open period.
    pub(crate) period_start: i32,
    /// The day from which the current balance applies.
    pub(crate) balance_since: i32,
    /// The day at the start of which a posting for the preceding days is due.
    pub(crate) next_processing_day: i32,
    /// The index, plus one, of the oldest closing balance that is still needed.
    pub(crate) first_balance_link: u32,
    /// The index, plus one, of the newest closing balance.
    pub(crate) last_balance_link: u32,
    /// The deposit's flags. The first byte holds [`FLAG_OPEN`], [`FLAG_RENEWS_AT_MATURITY`], [`FLAG_DORMANT`] and
    /// [`FLAG_MONTHLY_FEE_CHARGED`]. From behaviour version 5, the second byte holds the truncated number of the last
    /// month with an outgoing payment, and the upper half holds that month's payment count.
    pub(crate) flags: u32,
    /// Outgoing payments that have not been charged for yet. From behaviour version 5 this is signed:
    /// chargeable payments, minus those that were charged for and later reversed.
    pub(crate) uncharged_payment_count: u32,
    /// The last day with activity not initiated by the bank, or zero if there has been none.
    pub(crate) last_activity_on: i32,
    /// The day of the next dormancy check, or the day on which the deposit became dormant. Zero means never.
    pub(crate) dormant_on: i32,
}

impl DepositRecord {
    pub(crate) fn is_open(&self) -> bool {
        self.flags & FLAG_OPEN != 0
    }

    pub(crate) fn renews_at_maturity(&self) -> bool {
        self.flags & FLAG_RENEWS_AT_MATURITY != 0
    }
}

/// A balance that applies from a day until the day of the next entry.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct ClosingBalanceEntry {
    balance: i128,
    effective_on: i32,
    /// The index, plus one, of the next closing balance entry in the list.
    next_step_link: u32,
    padding: u64,
}

/// The deposit records, by index.
pub(crate) type DepositTable = PagedTable<DepositRecord, { per_page::<DepositRecord>() }>;
/// Closing balances.
pub(crate) type ClosingBalanceTable = PagedTable<ClosingBalanceEntry, { per_page::<ClosingBalanceEntry>() }>;

/// The register of deposits. See the module documentation.
#[derive(Clone, Default)]
pub struct Deposits {
    /// Every version of every product, in the order in which they took effect.
    product_versions: Vec<DepositProduct>,
    pub(crate) records: DepositTable,
    closing_balances: ClosingBalanceTable,
    /// The index, plus one, of the head of the free list of closing balance entries, which is linked through `next_step_link`.
    free_list_head: u32,
    /// The index, plus one, of each account's deposit record.
    record_link_by_account: CowVec<u32>,
    /// The schedule of postings, as pairs of `next_processing_day` and deposit index.
    day_end_schedule: CowSet<(i32, u32)>,
    /// The schedule of dormancy checks for deposits that are not dormant.
    dormancy_checks: CowSet<(i32, u32)>,
    /// The end-of-day sweeps between accounts.
    pub(crate) sweeps: Sweeps,
    /// Sparse data that only a few deposits have.
    pub(crate) sparse_details: DepositDetails,
    /// Movements by value date, for deposits whose interest does not itself earn interest.
    pub(crate) value_date_movements: NonEarningInterestStore,
    /// The aggregated interest of all deposits that has accrued but has not been posted.
    pub(crate) accruals: DepositAccruals,
    up_to_date_cache: UpToDateDepositCache,
    /// The explicitly specified value dates of deposit transfers.
    specified_value_date: CowMap<(u32, u128), i32>,
}

/// Converts a day number stored in a record to a day.
pub(crate) fn day_from_number(number: i32) -> Day {
    Day::from_number(number).unwrap_or(Day::MAX)
}

/// Returns an account's balance from the holder's point of view. A negative balance is an overdraft.
pub(crate) fn holder_balance(account: &Account) -> i128 {
    let signed = |amount: Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    signed(account.credits_posted).saturating_sub(signed(account.debits_posted))
}

impl Deposits {
    /// Returns the current version of a product and its index among all versions.
    pub(crate) fn current_product_version(&self, id: u128) -> Option<(u32, &DepositProduct)> {
        let found = self.product_versions.iter().enumerate().rev().find(|(_, product)| product.id == id);
        found.map(|(position, product)| (to_u32(position), product))
    }

    pub(crate) fn product_version_by_index(&self, position: u32) -> &DepositProduct {
        &self.product_versions[to_usize(position)]
    }

    /// Returns the 1-based version number within the version's product.
    pub(crate) fn version_number(&self, position: u32) -> u32 {
        let id = self.product_version_by_index(position).id;
        to_u32(
            self.product_versions
                .iter()
                .take(to_usize(position).saturating_add(1))
                .filter(|other| other.id == id)
                .count(),
        )
    }

    pub(crate) fn version_count(&self) -> usize {
        self.product_versions.len()
    }

    pub(crate) fn add_product_version(&mut self, product: DepositProduct) {
        self.up_to_date_cache.invalidate_all();
        self.product_versions.push(product);
    }

    /// Returns the index of an account's deposit record, or of the latest one if the account has had several.
    pub(crate) fn index_of_account(&self, slot: AccountSlot) -> Option<u32> {
        self.record_link_by_account.get(to_usize(slot.get())).and_then(|position| position.checked_sub(1))
    }

    pub(crate) fn record(&self, index: u32) -> &DepositRecord {
        self.records.get(to_usize(index))
    }

    pub(crate) fn record_mut(&mut self, index: u32) -> &mut DepositRecord {
        let record = self.records.get_mut(to_usize(index));
        self.up_to_date_cache.remove(record.account);
        record
    }

    /// Returns whether an account's record already reflects everything that a posting on `today` would write
    /// to it.
    #[inline]
    pub(crate) fn is_up_to_date(&self, slot: AccountSlot, today: Day) -> bool {
        self.up_to_date_cache.is_up_to_date(slot, today) && self.sweeps.is_empty()
    }

    /// Prefetches the cache entry that [`Deposits::is_up_to_date`] will read.
    #[inline]
    pub(crate) fn prefetch_up_to_date(&self, slot: AccountSlot) {
        self.up_to_date_cache.prefetch(slot);
    }

    /// Marks a record as up to date if further payments on `today` would not change it.
    pub(crate) fn mark_up_to_date(&mut self, index: u32, today: Day) {
        let record = self.record(index);
        let is_current = record.balance_since >= today.number()
            && record.last_activity_on == today.number()
            && record.non_earning_interest <= 0;
        if is_current
            && !self.tracks_non_earning_interest(index)
            && !self.is_term_deposit(index)
            && !self.has_payment_charge(index)
        {
            self.up_to_date_cache.insert(record.account, today);
        }
    }

    /// Returns whether a deposit has a fixed term.
    pub(crate) fn is_term_deposit(&self, index: u32) -> bool {
        self.product_version_by_index(self.record(index).product_version_index).terms.term.is_some()
    }

    /// Returns the maturity date of a term deposit.
    pub(crate) fn maturity_date(&self, index: u32) -> Option<Day> {
        let record = self.record(index);
        match self.product_version_by_index(record.product_version_index).terms.term? {
            Term::Months(months) => day_from_number(record.opened_on).plus_months(i32::from(months)),
            Term::MaturesOn(matures_on) => Some(matures_on),
        }
    }

    /// Migrates payment counts from the older rule, which pools all months of a period, by subtracting the
    /// free allowance.
    pub(crate) fn migrate_pooled_payment_counts(&mut self) {
        for index in 0..to_u32(self.records.len()) {
            let payments = self.record(index).uncharged_payment_count;
            if payments > 0 {
                let free = u32::from(self.free_payments_per_month(index));
                self.record_mut(index).uncharged_payment_count = payments.saturating_sub(free);
            }
        }
    }

    pub(crate) fn open(&mut self, record: DepositRecord) {
        let index = to_u32(self.records.push(record));
        self.add_to_indexes(index);
    }

    fn add_to_indexes(&mut self, index: u32) {
        let record = *self.record(index);
        let slot = to_usize(record.account.get());
        if self.record_link_by_account.len() <= slot {
            self.record_link_by_account.resize(slot.saturating_add(1), 0);
        }
        self.record_link_by_account[slot] = index.saturating_add(1);
        self.up_to_date_cache.remove(record.account);
        self.accruals.enqueue(index);
        if record.next_processing_day != NO_PROCESSING_DAY {
            self.day_end_schedule.insert((record.next_processing_day, index));
        }
        if record.dormant_on != 0 && record.flags & FLAG_DORMANT == 0 {
            self.dormancy_checks.insert((record.dormant_on, index));
        }
    }

    /// Returns the first day at the start of which a sweep, a posting or a dormancy check is due.
    pub(crate) fn earliest_processing_day(&self) -> Option<Day> {
        let first = |of: &CowSet<(i32, u32)>| of.first().map(|(on, _)| day_from_number(*on));
        [first(&self.day_end_schedule), first(&self.dormancy_checks), self.sweeps.next_check_on()]
            .into_iter()
            .flatten()
            .min()
    }

    /// Takes the first deposit whose dormancy check is due by the given day. It is not checked again until
    /// [`Deposits::set_dormancy_check`] reschedules it.
    pub(crate) fn pop_due_dormancy_check(&mut self, by: Day) -> Option<u32> {
        let (_, index) = *self.dormancy_checks.first().filter(|(on, _)| *on <= by.number())?;
        self.set_dormancy_check(index, None);
        Some(index)
    }

    /// Schedules or cancels the dormancy check of a deposit that is not dormant.
    pub(crate) fn set_dormancy_check(&mut self, index: u32, on: Option<Day>) {
        let (before, on) = (self.record(index).dormant_on, on.map_or(0, Day::number));
        if before == on {
            return;
        }
        self.dormancy_checks.remove(&(before, index));
        self.record_mut(index).dormant_on = on;
        if on != 0 {
            self.dormancy_checks.insert((on, index));
        }
    }

    /// Removes from the schedule and returns the first deposit with a posting due by the given day. It is not
    /// returned again until [`Deposits::schedule_processing_day`] reschedules it.
    pub(crate) fn pop_due_deposit(&mut self, by: Day) -> Option<u32> {
        self.day_end_schedule.first().filter(|(on, _)| *on <= by.number())?;
        let (_, index) = self.day_end_schedule.pop_first()?;
        self.record_mut(index).next_processing_day = NO_PROCESSING_DAY;
        Some(index)
    }

    /// Returns the next deposits with a posting due by the given day, for prefetching.
    pub(crate) fn deposits_due_by(&self, by: Day) -> impl Iterator<Item = u32> {
        self.day_end_schedule.iter().take_while(move |(on, _)| *on <= by.number()).map(|(_, index)| *index)
    }

    pub(crate) fn schedule_processing_day(&mut self, index: u32, on: Option<Day>) {
        let before = self.record(index).next_processing_day;
        if before != NO_PROCESSING_DAY {
            self.day_end_schedule.remove(&(before, index));
        }
        let on = on.map_or(NO_PROCESSING_DAY, Day::number);
        self.record_mut(index).next_processing_day = on;
        if on != NO_PROCESSING_DAY {
            self.day_end_schedule.insert((on, index));
        }
    }

    /// Records the balance that has applied since [`DepositRecord::balance_since`], before it changes on a later day.
    pub(crate) fn record_closing_balance(&mut self, index: u32, balance: i128, today: Day) {
        self.prepare_for_balance_change(index, balance, today);
        let (since, non_earning_interest) =
            (self.record(index).balance_since, self.non_earning_balance(index));
        if !self.sweeps.is_empty() {
            self.sweeps.mark_changed(index, today);
        }
        if since >= today.number() {
            return;
        }
        self.accruals.mark_changed(index);
        self.push_closing_balance(index, since, balance.saturating_sub(non_earning_interest));
        self.record_mut(index).balance_since = today.number();
    }

    /// Returns the part of a deposit's balance that earns no interest today: non-earning interest plus future-dated amounts.
    pub(crate) fn non_earning_balance(&self, index: u32) -> i128 {
        self.record(index).non_earning_interest.saturating_add(self.sparse_details.future_dated_amount(index))
    }

    /// Returns every version of a product, newest first, each with its index among all versions.
    pub(crate) fn product_versions(&self, id: u128) -> impl Iterator<Item = (u32, &DepositProduct)> {
        let versions =
            self.product_versions.iter().enumerate().rev().filter(move |(_, product)| product.id == id);
        versions.map(|(position, product)| (to_u32(position), product))
    }

    /// Returns the open savings accounts of a product.
    pub(crate) fn open_savings_accounts_of(&self, id: u128) -> Vec<u32> {
        let is_match = |index: &u32| {
            let product = self.product_version_by_index(self.record(*index).product_version_index);
            self.record(*index).is_open() && product.id == id && product.terms.term.is_none()
        };
        (0..to_u32(self.records.len())).filter(is_match).collect()
    }

    /// Appends the newest closing balance.
    fn push_closing_balance(&mut self, index: u32, effective_on: i32, balance: i128) {
        let last_balance_link = self.record(index).last_balance_link;
        let step = ClosingBalanceEntry { balance, effective_on, next_step_link: 0, padding: 0 };
        let number = if let Some(free) = self.free_list_head.checked_sub(1) {
            let slot = self.closing_balances.get_mut(to_usize(free));
            self.free_list_head = slot.next_step_link;
            *slot = step;
            free
        } else {
            to_u32(self.closing_balances.push(step))
        };
        let link = number.saturating_add(1);
        match last_balance_link.checked_sub(1) {
            Some(last) => self.closing_balances.get_mut(to_usize(last)).next_step_link = link,
            None => self.record_mut(index).first_balance_link = link,
        }
        self.record_mut(index).last_balance_link = link;
    }

    /// Returns a transfer's value date, if one was specified.
    pub(crate) fn specified_value_date(&self, index: u32, transfer: TransferId) -> Option<Day> {
        self.specified_value_date.get(&(index, transfer.get())).map(|on| day_from_number(*on))
    }

    /// Returns all specified value dates of a deposit.
    pub(crate) fn value_dates(&self, index: u32) -> Vec<(TransferId, Day)> {
        let entries = self.specified_value_date.range((index, 0)..=(index, u128::MAX));
        entries.map(|((_, transfer), on)| (TransferId::new(*transfer), day_from_number(*on))).collect()
    }

    /// Returns the specified value dates of all deposits, each with its deposit index.
    pub(crate) fn all_value_dates(&self) -> impl Iterator<Item = (u32, TransferId, Day)> {
        self.specified_value_date
            .iter()
            .map(|((index, transfer), on)| (*index, TransferId::new(*transfer), day_from_number(*on)))
    }

    pub(crate) fn set_value_date(&mut self, index: u32, transfer: TransferId, on: Day) {
        self.specified_value_date.insert((index, transfer.get()), on.number());
    }

    /// Adds an amount to the closing balances of a range of past days.
    pub(crate) fn adjust_past_balances(&mut self, index: u32, (from, to): (Day, Day), amount: i128) {
        if from >= to || amount == 0 {
            return;
        }
        let since = day_from_number(self.record(index).balance_since);
        let mut steps = self.earning_balances_by_day(index, 0);
        steps.pop();
        let ends = steps.iter().skip(1).map(|(on, _)| *on).chain([since]);
        let mut shifted: Vec<(Day, i128)> = Vec::with_capacity(steps.len().saturating_add(2));
        for ((on, balance), end) in steps.iter().zip(ends) {
            let (first, last) = (from.clamp(*on, end), to.clamp(*on, end));
            for (begins, ends, adjustment) in [(*on, first, 0), (first, last, amount), (last, end, 0)] {
                if begins < ends {
                    shifted.push((begins, balance.saturating_add(adjustment)));
                }
            }
        }
        self.prune_balance_history_before(index, Day::MAX);
        for (on, balance) in shifted {
            self.push_closing_balance(index, on.number(), balance);
        }
    }

    /// Returns the interest-earning balance before the last change.
    pub(crate) fn previous_earning_balance(&self, index: u32) -> i128 {
        let last = self.record(index).last_balance_link.checked_sub(1);
        last.map_or(0, |last| self.closing_balances.get(to_usize(last)).balance)
    }

    /// Returns whether any deposits exist, open or closed.
    pub(crate) fn has_deposits(&self) -> bool {
        !self.records.is_empty()
    }

    /// Returns the index of a product's first savings version.
    pub(crate) fn first_savings_version(&self, id: u128) -> u32 {
        let is_match = |product: &DepositProduct| product.id == id && product.terms.term.is_none();
        to_u32(self.product_versions.iter().position(is_match).unwrap_or_default())
    }

    /// Resets the accrual totals and requeues all deposits.
    pub(crate) fn reset_accruals(&mut self) {
        self.accruals = DepositAccruals::default();
        (0..to_u32(self.records.len())).for_each(|index| self.accruals.enqueue(index));
    }

    /// Returns the interest-earning balance from each day onwards, ending with the account's current balance.
    pub(crate) fn earning_balances_by_day(&self, index: u32, present: i128) -> Vec<(Day, i128)> {
        let record = self.record(index);
        let mut balances = Vec::new();
        let mut next = record.first_balance_link;
        while let Some(number) = next.checked_sub(1) {
            let step = self.closing_balances.get(to_usize(number));
            balances.push((day_from_number(step.effective_on), step.balance));
            next = step.next_step_link;
        }
        let non_earning = self
            .non_earning_interest(index, present)
            .saturating_add(self.sparse_details.future_dated_amount(index));
        balances.push((day_from_number(record.balance_since), present.saturating_sub(non_earning)));
        balances
    }

    /// Frees the closing balances that are not needed for `from` or any later day.
    pub(crate) fn prune_balance_history_before(&mut self, index: u32, from: Day) {
        while let Some(first) = self.record(index).first_balance_link.checked_sub(1) {
            let next = self.closing_balances.get(to_usize(first)).next_step_link;
            let ends = next.checked_sub(1).map_or(self.record(index).balance_since, |next| {
                self.closing_balances.get(to_usize(next)).effective_on
            });
            if ends > from.number() {
                return;
            }
            *self.closing_balances.get_mut(to_usize(first)) =
                ClosingBalanceEntry { next_step_link: self.free_list_head, ..ClosingBalanceEntry::default() };
            self.free_list_head = first.saturating_add(1);
            let record = self.record_mut(index);
            record.first_balance_link = next;
            if next == 0 {
                record.last_balance_link = 0;
            }
        }
    }
}
