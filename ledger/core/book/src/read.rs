//! Queries that the book can serve without storage: accounts and the in-memory tail of the journal.
//!
//! Storage runs these first and then continues in the sealed segments, up to the first record of the tail.

pub use crate::remote_security::differences as security_differences;

use crate::Book;
use crate::account::{Account, Balances};
use crate::accounts::{account_without_internal_fields, slot_to_index};
use crate::command::{AccountFilter, BalancesAfterEntry, OpenPending, QueryFilter};
use crate::customer::Customer;
use crate::decision::performance::ModelPerformance;
use crate::journal::Chunk;
use crate::journal::movement::{AccountSide, Movement};
use crate::loan::portfolio::Portfolio;
use crate::quantity::{AccountId, AccountSlot, Amount, RecordNumber, TIMESTAMP_MAX, Timestamp};
use crate::restriction::register::AccountRestrictions;
use crate::transfer::Transfer;
use core::ops::{ControlFlow, Range};
use std::collections::BTreeMap;

/// An inclusive range of timestamps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampRange {
    /// The earliest timestamp in the range.
    pub min: Timestamp,
    /// The latest timestamp in the range.
    pub max: Timestamp,
}

impl TimestampRange {
    /// Returns the range of a filter, in which zero means unbounded. Returns `None` if nothing can match: a
    /// timestamp is out of range, or `min` exceeds `max`.
    pub fn from_filter(min: Timestamp, max: Timestamp) -> Option<Self> {
        let is_valid = |timestamp: Timestamp| timestamp.is_zero() || timestamp.is_in_range();
        if !is_valid(min) || !is_valid(max) {
            return None;
        }
        let max = if max.is_zero() { TIMESTAMP_MAX } else { max };
        (min <= max).then_some(Self { min, max })
    }

    /// Returns whether the range contains a timestamp.
    pub fn holds(self, timestamp: Timestamp) -> bool {
        self.min <= timestamp && timestamp <= self.max
    }
}

/// Returns whether a value matches a filter field. A zero field matches everything.
fn field_matches<T: PartialEq + Default + Copy>(expected: T, actual: T) -> bool {
    expected == T::default() || expected == actual
}

impl AccountFilter {
    /// Returns the requested timestamp range, or `None` if the filter cannot match anything.
    pub fn range(&self) -> Option<TimestampRange> {
        let can_match = !self.account_id.is_zero() && !self.account_id.is_max() && self.limit > 0;
        if !can_match || !(self.debits || self.credits) {
            return None;
        }
        TimestampRange::from_filter(self.timestamp_min, self.timestamp_max)
    }

    /// Returns whether a journal record is a transfer that matches the filter, ignoring its timestamp.
    pub fn matches(&self, record: &Transfer) -> bool {
        let side = (self.debits && record.debit_account_id == self.account_id)
            || (self.credits && record.credit_account_id == self.account_id);
        side && record.is_money_transfer()
            && field_matches(self.user_data_128, record.user_data_128)
            && field_matches(self.user_data_64, record.user_data_64)
            && field_matches(self.user_data_32, record.user_data_32)
            && field_matches(self.code, record.code.get())
    }
}

impl QueryFilter {
    /// Returns the requested timestamp range, or `None` if the filter cannot match anything.
    pub fn range(&self) -> Option<TimestampRange> {
        if self.limit == 0 {
            return None;
        }
        TimestampRange::from_filter(self.timestamp_min, self.timestamp_max)
    }

    /// Returns whether an account matches the filter, ignoring its timestamp.
    pub fn matches_account(&self, account: &Account) -> bool {
        field_matches(self.user_data_128, account.user_data_128)
            && field_matches(self.user_data_64, account.user_data_64)
            && field_matches(self.user_data_32, account.user_data_32)
            && field_matches(self.ledger, account.ledger.get())
            && field_matches(self.code, account.code.get())
    }

    /// Returns whether a journal record is a transfer that matches the filter, ignoring its timestamp. A
    /// cross-shard payment is returned by only one of its shards.
    pub fn matches_transfer(&self, record: &Transfer) -> bool {
        record.is_money_transfer()
            && !record.is_reported_by_other_shard()
            && field_matches(self.user_data_128, record.user_data_128)
            && field_matches(self.user_data_64, record.user_data_64)
            && field_matches(self.user_data_32, record.user_data_32)
            && field_matches(self.ledger, record.ledger.get())
            && field_matches(self.code, record.code.get())
    }
}

/// One entry of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AccountJournalEntry {
    /// The record's position in the journal.
    pub number: RecordNumber,
    /// The entry's transfer record.
    pub record: Transfer,
    /// The account's balances after the transfer.
    pub balances: Balances,
}

/// A consistent snapshot of an account and its reservations.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccountWithReservations {
    /// The account.
    pub account: Account,
    /// The amount by which the account may exceed the balance constraint of its flags.
    pub limit: Amount,
    /// The account's open pending transfers, oldest first.
    pub pendings: Vec<OpenPending>,
}

impl Book {
    /// Returns the current loan portfolio. Reads every loan's record and replays the events of those without a
    /// compact state.
    pub fn portfolio(&self) -> Portfolio {
        self.add_microfinance_totals(self.loans.compute_portfolio(&self.accounts))
    }

    /// Returns every model with its decisions and loans, in order of first use.
    pub fn credit_model_performance(&self) -> Vec<ModelPerformance> {
        self.credit_decisions.performance_by_model(&self.loans, &self.accounts)
    }

    /// Returns an account's spending rule and holds, and its customer's record.
    pub fn restrictions_and_customer(
        &self,
        account_id: AccountId,
    ) -> Option<(AccountRestrictions, Option<Customer>)> {
        let slot = self.accounts.slot_of(account_id)?;
        let (restrictions, customer) =
            (self.account_restrictions.get(slot), self.account_restrictions.customers.owner_of(account_id));
        (restrictions.is_some() || customer.is_some())
            .then(|| (restrictions.cloned().unwrap_or_default(), customer.cloned()))
    }

    /// Returns the account with this id, as a client sees it.
    pub fn account(&self, id: AccountId) -> Option<Account> {
        self.accounts.slot_of(id).map(|slot| account_without_internal_fields(self.accounts.get(slot)))
    }

    /// Returns the account with this id and all its reservations, in one read.
    pub fn account_with_reservations(&self, id: AccountId) -> Option<AccountWithReservations> {
        let slot = self.accounts.slot_of(id)?;
        let open = |pending: &crate::payment::pendings::Pending| OpenPending {
            id: pending.transfer.id,
            amount: pending.transfer.amount,
            expires_at: pending.expires_at().unwrap_or(Timestamp::ZERO),
        };
        Some(AccountWithReservations {
            account: account_without_internal_fields(self.accounts.get(slot)),
            limit: self.accounts.limit(slot),
            pendings: self
                .pendings
                .of_account(slot)
                .chain(self.pendings.in_flight_payments_of(slot, self.accounts.get(slot).balances()))
                .map(open)
                .collect(),
        })
    }

    /// Returns the accounts that match the filter, ordered by timestamp.
    pub fn query_accounts(&self, filter: &QueryFilter) -> Vec<Account> {
        let Some(range) = filter.range() else { return Vec::new() };
        let slots = self.accounts.first_slot_at_or_after(range.min)
            ..self.accounts.first_slot_at_or_after(range.max.plus(1));
        let limit = usize::try_from(filter.limit).unwrap_or(usize::MAX);
        let account = |slot: usize| self.accounts.table.read(slot);
        let is_match =
            |slot: &usize| filter.matches_account(&account(*slot)) && self.accounts.serves(account(*slot).id);
        if filter.reversed {
            slots
                .rev()
                .filter(is_match)
                .take(limit)
                .map(|slot| account_without_internal_fields(&account(slot)))
                .collect()
        } else {
            slots
                .filter(is_match)
                .take(limit)
                .map(|slot| account_without_internal_fields(&account(slot)))
                .collect()
        }
    }

    /// Returns at most `filter.limit` matching transfers from the tail, ordered by timestamp.
    pub fn query_tail_transfers(&self, filter: &QueryFilter) -> Vec<Transfer> {
        let Some(range) = filter.range() else { return Vec::new() };
        self.collect_tail_transfers(filter.reversed, filter.limit, |record| {
            range.holds(record.timestamp) && filter.matches_transfer(record)
        })
    }

    /// Returns at most `filter.limit` matching transfers of one account from the tail, ordered by timestamp.
    pub fn tail_account_transfers(&self, filter: &AccountFilter) -> Vec<Transfer> {
        let Some(range) = filter.range() else { return Vec::new() };
        self.collect_tail_transfers(filter.reversed, filter.limit, |record| {
            range.holds(record.timestamp) && filter.matches(record)
        })
    }

    fn collect_tail_transfers(
        &self,
        reversed: bool,
        limit: u32,
        predicate: impl Fn(&Transfer) -> bool,
    ) -> Vec<Transfer> {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        if reversed {
            let newest_first = self.journal_tail.chunks().rev().flat_map(|chunk| chunk.records.iter().rev());
            newest_first.filter(|record| predicate(record)).take(limit).copied().collect()
        } else {
            let oldest_first = self.journal_tail.chunks().flat_map(|chunk| chunk.records.iter());
            oldest_first.filter(|record| predicate(record)).take(limit).copied().collect()
        }
    }

    /// Returns one account's balances after each matching transfer in the tail.
    pub fn tail_account_balances(&self, filter: &AccountFilter) -> Vec<BalancesAfterEntry> {
        let line = |entry: AccountJournalEntry| BalancesAfterEntry {
            timestamp: entry.record.timestamp,
            balances: entry.balances,
        };
        let numbers = RecordNumber::ZERO..RecordNumber::MAX;
        self.tail_entries(filter, &numbers, |_| true).into_iter().map(line).collect()
    }

    /// Returns one account's transfers in the tail that match the filter, have a number in `numbers` and
    /// satisfy the predicate, each with the account's balances after it.
    pub fn tail_entries(
        &self,
        filter: &AccountFilter,
        numbers: &Range<RecordNumber>,
        predicate: impl Fn(&Transfer) -> bool,
    ) -> Vec<AccountJournalEntry> {
        let (Some(range), Some(slot)) = (filter.range(), self.accounts.slot_of(filter.account_id)) else {
            return Vec::new();
        };
        let limit = usize::try_from(filter.limit).unwrap_or(usize::MAX);
        let mut entries = Vec::new();
        if limit == 0 {
            return entries;
        }
        let mut collect = |number, record: &Transfer, balances| {
            let is_in_range = numbers.contains(&number) && range.holds(record.timestamp);
            if is_in_range && filter.matches(record) && predicate(record) {
                entries.push(AccountJournalEntry { number, record: *record, balances });
            }
            if entries.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        if filter.reversed {
            // Walk back from the current balances, so that a page costs only the records after its last
            // entry.
            let mut closing = self.journal_balances(slot);
            for chunk in self.journal_tail.chunks().rev() {
                match (AccountEntryScan { chunk, slot }).for_each_entry_rev(closing, &mut collect) {
                    ControlFlow::Continue(opening) => closing = opening,
                    ControlFlow::Break(()) => break,
                }
            }
        } else {
            for chunk in self.journal_tail.chunks() {
                if (AccountEntryScan { chunk, slot }).for_each_entry(&mut collect).is_break() {
                    break;
                }
            }
        }
        entries
    }

    /// Returns the number of the tail's first record, or of the next record if the tail is empty.
    pub fn tail_start(&self) -> RecordNumber {
        self.journal_tail.chunks().next().map_or(self.journal_tail.next_number(), Chunk::first_record_number)
    }

    /// Returns an account's balances before a record, or `None` if the record is older than the tail.
    pub fn tail_balances_before(&self, slot: AccountSlot, number: RecordNumber) -> Option<Balances> {
        if number < self.tail_start() {
            return None;
        }
        for chunk in self.journal_tail.chunks() {
            let records = u64::try_from(chunk.records.len()).unwrap_or(u64::MAX);
            let end = chunk.first_record_number().get().saturating_add(records);
            if end <= number.get() {
                continue;
            }
            let Some(touch) = chunk.touches.iter().find(|touch| touch.slot == slot) else { continue };
            let mut before = touch.opening;
            if chunk.first_record_number() < number {
                // Whether or not the walk stops early, `before` ends up with the balances after the last
                // earlier entry.
                let _flow = (AccountEntryScan { chunk, slot }).for_each_entry(
                    &mut |record_number, _: &Transfer, balances| {
                        if record_number >= number {
                            return ControlFlow::Break(());
                        }
                        before = balances;
                        ControlFlow::Continue(())
                    },
                );
            }
            return Some(before);
        }
        Some(self.journal_balances(slot))
    }

    /// Calls the callback with the balances before record `number` of each account that has an entry in the
    /// tail from that record on. An account may be reported several times; the first report is the valid one.
    pub fn visit_balances_before(&self, number: RecordNumber, mut visit: impl FnMut(AccountSlot, Balances)) {
        for chunk in self.journal_tail.chunks() {
            let preceding = usize::try_from(number.get().saturating_sub(chunk.first_record_number().get()))
                .unwrap_or(usize::MAX);
            if preceding >= chunk.records.len() {
                continue;
            }
            let mut balances_by_slot: BTreeMap<AccountSlot, Balances> =
                chunk.touches.iter().map(|touch| (touch.slot, touch.opening)).collect();
            let mut part_posts = chunk.part_posts.iter().peekable();
            for (position, (record, slots)) in
                chunk.records.iter().zip(&chunk.slots).enumerate().take(preceding)
            {
                let part =
                    part_posts.next_if(|part| slot_to_index(AccountSlot::new(part.position)) == position);
                let released = part.map_or(record.amount, |part| part.pending_amount);
                for (index, slot) in slots.iter().enumerate() {
                    if let Some(balances) = balances_by_slot.get_mut(slot) {
                        apply_record_to_balances(balances, account_side_at(index), record, released);
                    }
                }
            }
            for (slot, balances) in balances_by_slot {
                visit(slot, balances);
            }
        }
    }

    /// Returns the tail's record with this number.
    pub fn tail_record(&self, number: RecordNumber) -> Option<&Transfer> {
        let chunk = self.journal_tail.chunks().rev().find(|chunk| chunk.first_record_number() <= number)?;
        let position = number.get().saturating_sub(chunk.first_record_number().get());
        chunk.records.get(usize::try_from(position).ok()?)
    }

    /// Returns the number of the first record with a timestamp at or after the given one, or `None` if that
    /// record may be older than the tail.
    pub fn tail_number_at_timestamp(&self, timestamp: Timestamp) -> Option<RecordNumber> {
        let is_below = |record: &Transfer| record.timestamp < timestamp;
        let mut found = None;
        for chunk in self.journal_tail.chunks() {
            let position = chunk.records.partition_point(is_below);
            if position > 0 {
                let position = u64::try_from(position).unwrap_or(u64::MAX);
                found = Some(RecordNumber::new(chunk.first_record_number().get().saturating_add(position)));
            }
        }
        found
    }

    /// Returns one plus the number of the newest sealed chunk with an entry of the account, or zero if there
    /// is none.
    pub fn newest_sealed_chunk_of(&self, slot: AccountSlot) -> u32 {
        for chunk in self.journal_tail.chunks() {
            if let Some(touch) = chunk.touches.iter().find(|touch| touch.slot == slot) {
                return touch.previous;
            }
        }
        self.accounts.get(slot).reserved
    }
}

const REPLAY_INVARIANT: &str = "replaying a record changes balances as posting it did";

/// Returns the side of the account at this index among a record's two accounts.
fn account_side_at(index: usize) -> AccountSide {
    if index == 0 { AccountSide::Debit } else { AccountSide::Credit }
}

/// Applies a record to the balances of the account on the given side. If the record resolves a reservation,
/// `released` is the amount released.
fn apply_record_to_balances(balances: &mut Balances, side: AccountSide, record: &Transfer, released: Amount) {
    assert!(
        Movement::from_flags_and_amounts(record.flags, record.amount, released).post(balances, side),
        "{REPLAY_INVARIANT}"
    );
}

/// The inverse of [`apply_record_to_balances`].
fn revert_record_from_balances(
    balances: &mut Balances,
    side: AccountSide,
    record: &Transfer,
    released: Amount,
) {
    assert!(
        Movement::from_flags_and_amounts(record.flags, record.amount, released).revert(balances, side),
        "{REPLAY_INVARIANT}"
    );
}

/// A walk over one account's entries in one chunk.
struct AccountEntryScan<'a> {
    chunk: &'a Chunk,
    slot: AccountSlot,
}

impl AccountEntryScan<'_> {
    /// Calls the callback with every record that affects the account and the balances after it, until the
    /// callback breaks.
    fn for_each_entry(
        &self,
        visit: &mut impl FnMut(RecordNumber, &Transfer, Balances) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let Some(touch) = self.chunk.touches.iter().find(|touch| touch.slot == self.slot) else {
            return ControlFlow::Continue(());
        };
        let mut part_posts = self.chunk.part_posts.iter().peekable();
        let mut balances = touch.opening;
        for (position, (record, slots)) in self.chunk.records.iter().zip(&self.chunk.slots).enumerate() {
            let part = part_posts.next_if(|part| slot_to_index(AccountSlot::new(part.position)) == position);
            if !slots.contains(&self.slot) {
                continue;
            }
            let released = part.map_or(record.amount, |part| part.pending_amount);
            let side = account_side_at(usize::from(slots[0] != self.slot));
            apply_record_to_balances(&mut balances, side, record, released);
            visit(self.record_number_at(position), record, balances)?;
        }
        ControlFlow::Continue(())
    }

    /// Walks the account's records from newest to oldest. `closing` is the account's balances after the
    /// chunk; returns the balances before it.
    fn for_each_entry_rev(
        &self,
        closing: Balances,
        visit: &mut impl FnMut(RecordNumber, &Transfer, Balances) -> ControlFlow<()>,
    ) -> ControlFlow<(), Balances> {
        let mut part_posts = self.chunk.part_posts.iter().rev().peekable();
        let mut balances = closing;
        let records = self.chunk.records.iter().zip(&self.chunk.slots).enumerate();
        for (position, (record, slots)) in records.rev() {
            let part = part_posts.next_if(|part| slot_to_index(AccountSlot::new(part.position)) == position);
            if !slots.contains(&self.slot) {
                continue;
            }
            visit(self.record_number_at(position), record, balances)?;
            let released = part.map_or(record.amount, |part| part.pending_amount);
            let side = account_side_at(usize::from(slots[0] != self.slot));
            revert_record_from_balances(&mut balances, side, record, released);
        }
        ControlFlow::Continue(balances)
    }

    fn record_number_at(&self, position: usize) -> RecordNumber {
        let position = u64::try_from(position).unwrap_or(u64::MAX);
        RecordNumber::new(self.chunk.first_record_number().get().saturating_add(position))
    }
}
