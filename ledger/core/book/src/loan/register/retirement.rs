//! Decides which loans are evicted from memory (retired), and reads them back. See [`retirement`](crate::retirement).
//!
//! **Invariants.** A retired loan is on no list that a restart derives from the loans: it has no next processing day,
//! owes no principal, is not unsettled and holds no subsidy. Its id and account are in the stored indexes. An event
//! leaves memory only after its loan.

#![allow(clippy::arithmetic_side_effects, reason = "slots and page numbers are bounded by a table's length")]

use super::record::STORAGE_FORM_BLOB;
use super::{EventRecord, LoanRecord, LoanRegister, LoanSlot, RecentLoansByAccount};
use crate::LoanNumber;
use crate::accounts::Accounts;
use crate::home::customer_id_of;
use crate::index::to_usize;
use crate::loan::loans::Loans;
use crate::pages::{AnyTieredTable, per_page};
use crate::quantity::{AccountSlot, Timestamp};
use crate::slots::hash_of;
use crate::tables::Table;
use fen_loans::record::Loan;
use fen_terms::Day;

/// The positions of the loan table's two stored indexes. The index by account uses the account's slot as its key.
const INDEX_BY_ID: usize = 0;
const INDEX_BY_ACCOUNT: usize = 1;

/// The number of event pages whose ids are stored in one step.
const PAGES_INDEXED_PER_STEP: usize = 16;

/// Converts an index of the loan table to a slot.
pub(super) fn to_slot(index: usize) -> LoanSlot {
    LoanSlot::try_from(index).expect("a shard holds fewer than 2^32 loans")
}

fn to_loan_slots(slots: Vec<u64>) -> impl Iterator<Item = LoanSlot> {
    slots.into_iter().filter_map(|slot| LoanSlot::try_from(slot).ok())
}

impl LoanRegister {
    pub(crate) fn tiered_tables(&mut self) -> [(Table, &mut dyn AnyTieredTable); 4] {
        [
            (Table::LoanRecords, &mut self.records),
            (Table::LoanFacts, &mut self.origination_records),
            (Table::LoanEvents, &mut self.events.table),
            (Table::LoanOrders, &mut self.events.blobs.blocks),
        ]
    }

    /// Returns the slots that the stored index has for a loan id.
    #[inline]
    pub(super) fn stored_slots_for_loan_id(&self, id: LoanNumber) -> impl Iterator<Item = LoanSlot> {
        to_loan_slots(self.records.stored_id_indexes[INDEX_BY_ID].find_slots(id.get()))
    }

    /// Returns an account's loans that have not moved to another shard, in order of creation.
    pub(crate) fn slots_of_account(&self, account: AccountSlot) -> impl Iterator<Item = LoanSlot> {
        let stored = to_loan_slots(
            self.records.stored_id_indexes[INDEX_BY_ACCOUNT].find_slots(u128::from(account.get())),
        );
        let first = self.records.indexed_slot_count;
        let accounts = (first..self.len()).map(|index| self.records.read(index).account);
        let recent = self.recent_loans_by_account.find(account, to_slot(first), accounts);
        stored.chain(recent).filter(move |slot| {
            let record = self.records.read(to_usize(*slot));
            record.account == account && !record.has_moved_to_other_shard()
        })
    }

    /// Returns the loans that are neither retired nor moved to another shard. These include every open loan of
    /// this shard, but not necessarily those that are sold or charged off.
    pub(crate) fn active_slots(&self) -> impl Iterator<Item = LoanSlot> {
        self.records
            .resident_records()
            .filter(|(_, record)| !record.has_moved_to_other_shard())
            .map(|(slot, _)| to_slot(slot))
    }

    /// Moves the ids of a batch of old events into the stored indexes, and adds the loans that they opened.
    /// Returns `false` if no full page of events is old enough.
    pub(crate) fn move_old_event_ids_to_stored_index(&mut self, horizon: Day) -> bool {
        let (table, page_len) = (&self.events.table, per_page::<EventRecord>());
        // A value date only approximates an event's age. Storing an id early or late changes no result.
        let is_old = |end: &usize| {
            *end <= table.len()
                && table.read(end - 1).value_date.min(table.read(end - page_len).value_date)
                    <= horizon.number()
        };
        let ends = (1..=PAGES_INDEXED_PER_STEP).map(|pages| table.indexed_slot_count + pages * page_len);
        let Some(end) = ends.take_while(is_old).last() else { return false };
        let opened = (table.indexed_slot_count..end)
            .map(|slot| to_usize(table.read(slot).loan_slot) + 1)
            .max()
            .unwrap_or(0);
        self.events.move_ids_to_stored_index_below(end);
        let (mut by_id, mut by_account) = (Vec::new(), Vec::new());
        for index in self.records.indexed_slot_count..opened {
            let (record, slot) = (self.records.read(index), u64::from(to_slot(index)));
            by_id.push((record.id.get(), slot));
            by_account.push((u128::from(record.account.get()), slot));
        }
        self.records.stored_id_indexes[INDEX_BY_ID].insert(by_id);
        self.records.stored_id_indexes[INDEX_BY_ACCOUNT].insert(by_account);
        if opened > self.records.indexed_slot_count {
            self.records.indexed_slot_count = opened;
            self.recent_loans_by_account = RecentLoansByAccount::default();
        }
        true
    }

    /// Evicts the origination records of retired loans in the next resident page. Returns the page after it.
    pub(crate) fn retire_origination_records(&mut self, from: usize) -> Option<usize> {
        let page = self.origination_records.next_resident_page(from, self.records.indexed_slot_count)?;
        let slots =
            self.origination_records.select_cold_slots(page, &|slot, _| !self.records.is_resident(slot));
        self.origination_records.evict(&slots);
        Some(page + 1)
    }

    /// Evicts the events of retired loans in the next resident page. Returns the page after it.
    pub(crate) fn retire_events(&mut self, from: usize) -> Option<usize> {
        let table = &mut self.events.table;
        let page = table.next_resident_page(from, table.indexed_slot_count)?;
        let slots =
            table.select_cold_slots(page, &|_, event| !self.records.is_resident(to_usize(event.loan_slot)));
        let evicted = table.evict(&slots);
        let blobs = &mut self.events.blobs;
        let in_blobs = evicted.iter().filter(|(_, event)| event.storage_form() == STORAGE_FORM_BLOB);
        let lines: Vec<usize> =
            in_blobs.filter_map(|(_, event)| blobs.entry_block_range(event.amount)).flatten().collect();
        blobs.blocks.evict(&lines);
        Some(page + 1)
    }
}

impl Loans {
    /// Returns the number of loans that are not in memory. The number may differ between replicas.
    pub fn retired_count(&self) -> usize {
        self.register.records.evicted_count()
    }

    /// Returns whether a loan has been inactive since `horizon` and nothing in memory is derived from it.
    fn can_retire(&self, slot: LoanSlot, record: &LoanRecord, horizon: Day, accounts: &Accounts) -> bool {
        let is_inactive = record.next_processing_day().is_none()
            && record.principal_towards_limits().is_zero()
            && record.position_date() <= horizon;
        let has_ended = |loan: &Loan| {
            let state = self.lifecycle(loan);
            state.sold.is_some() || state.charged_off.is_some() || !state.outstanding().total().is_positive()
        };
        is_inactive
            && (record.has_moved_to_other_shard() || self.oldest_unpaid_due_date(slot).is_none())
            && self.register.expanded_loans.get(&slot).is_none_or(|_| {
                let loan = &self.loan_at(slot, accounts);
                loan.subsidy_cap_used.is_zero()
                    && !self
                        .register
                        .residual_balance_loans
                        .contains(&(customer_id_of(loan.account_id), slot))
                    && (record.has_moved_to_other_shard() || has_ended(loan))
            })
    }

    /// Retires the inactive loans in the next resident page that have not changed since `month_ends_recorded_through`.
    /// Returns the page after it.
    pub(crate) fn retire_page(
        &mut self,
        from: usize,
        horizon: Day,
        month_ends_recorded_through: Timestamp,
        accounts: &Accounts,
    ) -> Option<usize> {
        let records = &self.register.records;
        let page = records.next_resident_page(from, records.indexed_slot_count)?;
        let slots = records.select_cold_slots(page, &|slot, record| {
            self.can_retire(to_slot(slot), record, horizon, accounts)
                && self.last_command_timestamp(to_slot(slot)) <= month_ends_recorded_through
        });
        for (index, record) in self.register.records.evict(&slots) {
            let (hash, slot) = (hash_of(record.id.get()), to_slot(index));
            self.register.index.remove_if_present(hash, slot);
            self.register.expanded_loans.remove(&slot);
        }
        Some(page + 1)
    }
}
