//! What the book can answer by itself: accounts, and the in-memory tail of the journal.
//!
//! The storage asks these first and then goes on in the sealed segments, bounded by the first record of the tail.

mod deposits;
mod receivables;

use crate::account::{Account, Balances};
use crate::accounts::{shown, slot_to_index};
use crate::book::Book;
use crate::command::{AccountFilter, BalanceLine, OpenPending, QueryFilter};
use crate::customer::Customer;
use crate::decision::performance::ModelPerformance;
use crate::journal::Chunk;
use crate::loan::portfolio::Portfolio;
use crate::movement::{AccountSide, Movement};
use crate::purpose::register::AccountRestrictions;
use crate::quantity::{AccountId, AccountSlot, Amount, RecordNumber, TIMESTAMP_MAX, Timestamp};
use crate::transfer::{Transfer, TransferFlags};
use core::ops::{ControlFlow, Range};
use std::collections::BTreeMap;

/// An inclusive range of stamps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampRange {
    /// The first.
    pub min: Timestamp,
    /// The last.
    pub max: Timestamp,
}

impl TimestampRange {
    /// The range that a filter asks for; `None` where it can hold nothing: a stamp out of range, or `min` above
    /// `max`. Zero is no bound.
    pub fn asked(min: Timestamp, max: Timestamp) -> Option<Self> {
        let is_valid = |timestamp: Timestamp| timestamp.is_zero() || timestamp.is_in_range();
        if !is_valid(min) || !is_valid(max) {
            return None;
        }
        let max = if max.is_zero() { TIMESTAMP_MAX } else { max };
        (min <= max).then_some(Self { min, max })
    }

    /// Whether a stamp lies in it.
    pub fn holds(self, timestamp: Timestamp) -> bool {
        self.min <= timestamp && timestamp <= self.max
    }
}

/// Zero in a filter is no test.
fn field_matches<T: PartialEq + Default + Copy>(expected: T, actual: T) -> bool {
    expected == T::default() || expected == actual
}

impl AccountFilter {
    /// The stamps asked for; `None` where the filter can find nothing.
    pub fn range(&self) -> Option<TimestampRange> {
        let can_match = !self.account_id.is_zero() && !self.account_id.is_max() && self.limit > 0;
        if !can_match || !(self.debits || self.credits) {
            return None;
        }
        TimestampRange::asked(self.timestamp_min, self.timestamp_max)
    }

    /// Whether a journal record is a transfer that is asked for, its stamp apart.
    pub fn matches(&self, record: &Transfer) -> bool {
        let side = (self.debits && record.debit_account_id == self.account_id)
            || (self.credits && record.credit_account_id == self.account_id);
        side && record.is_transfer()
            && field_matches(self.user_data_128, record.user_data_128)
            && field_matches(self.user_data_64, record.user_data_64)
            && field_matches(self.user_data_32, record.user_data_32)
            && field_matches(self.code, record.code.get())
    }
}

impl QueryFilter {
    /// The stamps asked for; `None` where the filter can find nothing.
    pub fn range(&self) -> Option<TimestampRange> {
        if self.limit == 0 {
            return None;
        }
        TimestampRange::asked(self.timestamp_min, self.timestamp_max)
    }

    /// Whether an account is asked for, its stamp apart.
    pub fn matches_account(&self, account: &Account) -> bool {
        field_matches(self.user_data_128, account.user_data_128)
            && field_matches(self.user_data_64, account.user_data_64)
            && field_matches(self.user_data_32, account.user_data_32)
            && field_matches(self.ledger, account.ledger.get())
            && field_matches(self.code, account.code.get())
    }

    /// Whether a journal record is a transfer that is asked for, its stamp apart. A payment between shards is told by its payer's.
    pub fn matches_transfer(&self, record: &Transfer) -> bool {
        record.is_transfer()
            && !record.flags.contains(TransferFlags::FROM_ELSEWHERE)
            && field_matches(self.user_data_128, record.user_data_128)
            && field_matches(self.user_data_64, record.user_data_64)
            && field_matches(self.user_data_32, record.user_data_32)
            && field_matches(self.ledger, record.ledger.get())
            && field_matches(self.code, record.code.get())
    }
}

/// One entry of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Its place in the journal.
    pub number: RecordNumber,
    /// The transfer.
    pub record: Transfer,
    /// The account's balances after it.
    pub balances: Balances,
}

/// An account and what is reserved on it, at one moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Position {
    /// The account.
    pub account: Account,
    /// How far it may go beyond its flag's rule.
    pub limit: Amount,
    /// Its open pending transfers, oldest first.
    pub pendings: Vec<OpenPending>,
}

impl Book {
    /// The loan book as it stands. Reads every loan's record, and folds those that have no compact state.
    pub fn portfolio(&self) -> Portfolio {
        self.loans.portfolio(&self.accounts)
    }

    /// Every model with its decisions and loans, in the order in which they came.
    pub fn model_performance(&self) -> Vec<ModelPerformance> {
        self.decisions.performance(&self.loans, &self.accounts)
    }

    /// What stands beside an account's balance: its rule and holds, and its customer's record.
    pub fn agreed_on(&self, account_id: AccountId) -> Option<(AccountRestrictions, Option<Customer>)> {
        let slot = self.accounts.slot_of(account_id)?;
        let (restrictions, customer) = (self.purposes.get(slot), self.purposes.customers.whose(account_id));
        (restrictions.is_some() || customer.is_some())
            .then(|| (restrictions.cloned().unwrap_or_default(), customer.cloned()))
    }

    /// The account with this id, as a client sees it.
    pub fn account(&self, id: AccountId) -> Option<Account> {
        self.accounts.slot_of(id).map(|slot| shown(self.accounts.get(slot)))
    }

    /// The account with this id and all that is reserved on it, in one read.
    pub fn position(&self, id: AccountId) -> Option<Position> {
        let slot = self.accounts.slot_of(id)?;
        let open = |pending: &crate::pendings::Pending| OpenPending {
            id: pending.transfer.id,
            amount: pending.transfer.amount,
            expires_at: pending.expires_at().unwrap_or(Timestamp::ZERO),
        };
        Some(Position {
            account: shown(self.accounts.get(slot)),
            limit: self.accounts.limit(slot),
            pendings: self
                .pendings
                .of_account(slot)
                .chain(self.pendings.unrecorded_of(slot, self.accounts.get(slot).balances()))
                .map(open)
                .collect(),
        })
    }

    /// Accounts that pass the filter, by stamp.
    pub fn query_accounts(&self, filter: &QueryFilter) -> Vec<Account> {
        let Some(range) = filter.range() else { return Vec::new() };
        let slots = self.accounts.slot_at_stamp(range.min)
            ..self.accounts.slot_at_stamp(Timestamp::new(range.max.get().saturating_add(1)));
        let limit = usize::try_from(filter.limit).unwrap_or(usize::MAX);
        let account = |slot: usize| self.accounts.table.get(slot);
        let is_match =
            |slot: &usize| filter.matches_account(account(*slot)) && self.accounts.serves(account(*slot).id);
        if filter.reversed {
            slots.rev().filter(is_match).take(limit).map(|slot| shown(account(slot))).collect()
        } else {
            slots.filter(is_match).take(limit).map(|slot| shown(account(slot))).collect()
        }
    }

    /// Transfers of the tail that pass the filter, by stamp, at most `filter.limit`.
    pub fn query_tail_transfers(&self, filter: &QueryFilter) -> Vec<Transfer> {
        let Some(range) = filter.range() else { return Vec::new() };
        self.collect_tail(filter.reversed, filter.limit, |record| {
            range.holds(record.timestamp) && filter.matches_transfer(record)
        })
    }

    /// Transfers of the tail of one account that pass the filter, by stamp, at most `filter.limit`.
    pub fn tail_account_transfers(&self, filter: &AccountFilter) -> Vec<Transfer> {
        let Some(range) = filter.range() else { return Vec::new() };
        self.collect_tail(filter.reversed, filter.limit, |record| {
            range.holds(record.timestamp) && filter.matches(record)
        })
    }

    fn collect_tail(&self, reversed: bool, limit: u32, predicate: impl Fn(&Transfer) -> bool) -> Vec<Transfer> {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        if reversed {
            let newest_first = self.tail.chunks().rev().flat_map(|chunk| chunk.records.iter().rev());
            newest_first.filter(|record| predicate(record)).take(limit).copied().collect()
        } else {
            let oldest_first = self.tail.chunks().flat_map(|chunk| chunk.records.iter());
            oldest_first.filter(|record| predicate(record)).take(limit).copied().collect()
        }
    }

    /// The balances after each transfer of the tail of one account that passes the filter.
    pub fn tail_account_balances(&self, filter: &AccountFilter) -> Vec<BalanceLine> {
        let line = |entry: Entry| BalanceLine { timestamp: entry.record.timestamp, balances: entry.balances };
        let numbers = RecordNumber::ZERO..RecordNumber::MAX;
        self.tail_entries(filter, &numbers, |_| true).into_iter().map(line).collect()
    }

    /// The transfers of the tail of one account that pass the filter, have one of these numbers and are `wanted`, each with
    /// the account's balances after it.
    pub fn tail_entries(
        &self,
        filter: &AccountFilter,
        numbers: &Range<RecordNumber>,
        predicate: impl Fn(&Transfer) -> bool,
    ) -> Vec<Entry> {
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
                entries.push(Entry { number, record: *record, balances });
            }
            if entries.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        if filter.reversed {
            // Back from what the account has now: a page costs the records behind its last entry.
            let mut closing = self.recorded_balances(slot);
            for chunk in self.tail.chunks().rev() {
                match (AccountWalk { chunk, slot }).for_each_entry_rev(closing, &mut collect) {
                    ControlFlow::Continue(opening) => closing = opening,
                    ControlFlow::Break(()) => break,
                }
            }
        } else {
            for chunk in self.tail.chunks() {
                if (AccountWalk { chunk, slot }).for_each_entry(&mut collect).is_break() {
                    break;
                }
            }
        }
        entries
    }

    /// The number of the first record of the tail; that of the next record, where there is none.
    pub fn tail_start(&self) -> RecordNumber {
        self.tail.chunks().next().map_or(self.tail.next_number(), Chunk::first)
    }

    /// What an account had before a record, as far as records of the tail tell: `None` for an older one.
    pub fn tail_balances_before(&self, slot: AccountSlot, number: RecordNumber) -> Option<Balances> {
        if number < self.tail_start() {
            return None;
        }
        for chunk in self.tail.chunks() {
            let records = u64::try_from(chunk.records.len()).unwrap_or(u64::MAX);
            let end = chunk.first().get().saturating_add(records);
            if end <= number.get() {
                continue;
            }
            let Some(touch) = chunk.touches.iter().find(|touch| touch.slot == slot) else { continue };
            let mut before = touch.opening;
            if chunk.first() < number {
                // Broken off or not, it is what it had at the last entry before.
                let _flow = (AccountWalk { chunk, slot }).for_each_entry(&mut |record_number, _: &Transfer, balances| {
                    if record_number >= number {
                        return ControlFlow::Break(());
                    }
                    before = balances;
                    ControlFlow::Continue(())
                });
            }
            return Some(before);
        }
        Some(self.recorded_balances(slot))
    }

    /// Calls `note` with what each account had before a record, of those with an entry in the records of the tail from it
    /// on; one account may come several times, the first counts.
    pub fn tail_standing(&self, number: RecordNumber, mut visit: impl FnMut(AccountSlot, Balances)) {
        for chunk in self.tail.chunks() {
            let preceding =
                usize::try_from(number.get().saturating_sub(chunk.first().get())).unwrap_or(usize::MAX);
            if preceding >= chunk.records.len() {
                continue;
            }
            let mut balances_by_slot: BTreeMap<AccountSlot, Balances> =
                chunk.touches.iter().map(|touch| (touch.slot, touch.opening)).collect();
            let mut part_posts = chunk.part_posts.iter().peekable();
            for (position, (record, slots)) in chunk.records.iter().zip(&chunk.slots).enumerate().take(preceding)
            {
                let part = part_posts.next_if(|part| slot_to_index(AccountSlot::new(part.position)) == position);
                let released = part.map_or(record.amount, |part| part.pending_amount);
                for (index, slot) in slots.iter().enumerate() {
                    if let Some(balances) = balances_by_slot.get_mut(slot) {
                        post(balances, side(index), record, released);
                    }
                }
            }
            for (slot, balances) in balances_by_slot {
                visit(slot, balances);
            }
        }
    }

    /// The record of the tail with that number.
    pub fn tail_record(&self, number: RecordNumber) -> Option<&Transfer> {
        let chunk = self.tail.chunks().rev().find(|chunk| chunk.first() <= number)?;
        let position = number.get().saturating_sub(chunk.first().get());
        chunk.records.get(usize::try_from(position).ok()?)
    }

    /// The number of the first record with a stamp at or above the given one, as far as records of the tail tell: `None`
    /// where an older one may have it.
    pub fn tail_number_at_stamp(&self, timestamp: Timestamp) -> Option<RecordNumber> {
        let is_below = |record: &Transfer| record.timestamp < timestamp;
        let mut found = None;
        for chunk in self.tail.chunks() {
            let position = chunk.records.partition_point(is_below);
            if position > 0 {
                let position = u64::try_from(position).unwrap_or(u64::MAX);
                found = Some(RecordNumber::new(chunk.first().get().saturating_add(position)));
            }
        }
        found
    }

    /// The number, plus one, of the newest sealed chunk with an entry of the account; zero where there is none.
    pub fn newest_sealed_chunk_of(&self, slot: AccountSlot) -> u32 {
        for chunk in self.tail.chunks() {
            if let Some(touch) = chunk.touches.iter().find(|touch| touch.slot == slot) {
                return touch.previous;
            }
        }
        self.accounts.get(slot).reserved
    }
}

const REPLAY_INVARIANT: &str = "a record moves balances as it did when it was posted";

/// The account with this place among a record's two.
fn side(index: usize) -> AccountSide {
    if index == 0 { AccountSide::Debit } else { AccountSide::Credit }
}

/// Posts a record, which takes `released` back if it ends a reservation, to the balances of the account on that side.
fn post(balances: &mut Balances, side: AccountSide, record: &Transfer, released: Amount) {
    assert!(Movement::of(record.flags, record.amount, released).post(balances, side), "{REPLAY_INVARIANT}");
}

/// The reverse of [`post`].
fn unpost(balances: &mut Balances, side: AccountSide, record: &Transfer, released: Amount) {
    assert!(Movement::of(record.flags, record.amount, released).take_back(balances, side), "{REPLAY_INVARIANT}");
}

/// One account's way through one chunk.
struct AccountWalk<'a> {
    chunk: &'a Chunk,
    slot: AccountSlot,
}

impl AccountWalk<'_> {
    /// Calls `line` with every record that moves the account, and its balances after it, until it has enough.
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
            let side = side(usize::from(slots[0] != self.slot));
            post(&mut balances, side, record, released);
            visit(self.number(position), record, balances)?;
        }
        ControlFlow::Continue(())
    }

    /// The same from the newest on; `closing` is what the account has after the chunk, and what it had before is told.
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
            visit(self.number(position), record, balances)?;
            let released = part.map_or(record.amount, |part| part.pending_amount);
            let side = side(usize::from(slots[0] != self.slot));
            unpost(&mut balances, side, record, released);
        }
        ControlFlow::Continue(balances)
    }

    fn number(&self, position: usize) -> RecordNumber {
        let position = u64::try_from(position).unwrap_or(u64::MAX);
        RecordNumber::new(self.chunk.first().get().saturating_add(position))
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{TimestampRange as StampRange};
