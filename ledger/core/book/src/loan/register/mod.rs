//! The register that stores a book's loans. Every loan and every accepted command has a record, and
//! variable-size data is in a blob store. All of it is paged, so that a checkpoint copies only what changed.
//!
//! A loan in the compact state ([`compact`](fen_loans::compact)) consists only of its record. An expanded loan,
//! whose state is computed by replaying its events, also has the results of its last replay. Either can be
//! materialized as a [`Loan`](fen_loans::record::Loan), because its events are linked from newest to oldest. The indexes (ids,
//! calendar, borrowers) are derived from the records and rebuilt on restart.
//!
//! **Invariants.** A slot is never reused. A loan is in `expanded_loans` if its record has no compact state, unless it
//! has been retired (see `retirement`). `borrowers` and `calendar` agree with the records' `owed` and `next_processing_day`.

mod account_loans;
mod agreements;
mod blobs;
mod borrowers;
mod calendar;
mod events;
mod expanded;
#[cfg(feature = "fault-injection")]
pub(crate) mod fault_injection;
mod packing;
mod record;
mod restored_loans;
mod retirement;
mod snapshot;

pub(crate) use agreements::{InternedLoanAgreements, LoanAgreement};
pub(crate) use blobs::BlobStore;
pub(crate) use borrowers::{BorrowerKey, OpenLoansByBorrower};
pub(crate) use calendar::LoanDayEndSchedule;
pub(crate) use events::LoanEventStore;
pub(crate) use record::{
    EventRecord, EventSlot, EventTable, LoanRecord, LoanTable, OriginationRecord, OriginationTable,
};
pub(crate) use snapshot::{LoanTableRecordCounts, LoanTables};

use super::order::{LoanAction, LoanOperation, Opening, event_kind};
use crate::LoanNumber;
use crate::accounts::Accounts;
use crate::behaviour::Behaviour;
use crate::cow::{CowMap, CowSet};
use crate::home::customer_id_of;
use crate::index::to_usize;
use crate::packed::PackedIndex;
use crate::quantity::{AccountSlot, Amount, BusinessDate, Timestamp};
use crate::slots::{SlotIndex, hash_of};
use account_loans::RecentLoansByAccount;
use expanded::FoldResults;
use fen_loans::compact::{CompactLoan, CompactLoanState, CompactLoanSummary};
use fen_loans::event::Event;
use fen_loans::event_behaviours::EventBehaviourVersions;
use fen_loans::money::Money;
use fen_terms::{Day, Percent};
use std::borrow::Cow;

/// The index of a loan's record. Slots are dense and in order of creation.
pub(crate) type LoanSlot = u32;

/// The storage of all loans in a book. See the module documentation.
#[derive(Clone)]
pub(crate) struct LoanRegister {
    pub(crate) records: LoanTable,
    pub(crate) origination_records: OriginationTable,
    pub(crate) events: LoanEventStore,
    pub(crate) agreements: InternedLoanAgreements,
    pub(crate) day_end_schedule: LoanDayEndSchedule,
    pub(crate) open_loans_by_borrower: OpenLoansByBorrower,
    /// The loans without a compact state. The values are boxed, because ascending keys leave a map's nodes half empty.
    pub(crate) expanded_loans: CowMap<LoanSlot, Box<FoldResults>>,
    /// Unsettled loans by borrower. See [`expanded`].
    residual_balance_loans: CowSet<(u128, LoanSlot)>,
    /// The slot of the current day-end loan. `find_slot` checks it first, to avoid a cache miss in the id index.
    pub(crate) current_day_end_slot: Option<LoanSlot>,
    recent_loans_by_account: RecentLoansByAccount,
    index: SlotIndex,
    packed_index: PackedIndex,
}

impl Default for LoanRegister {
    fn default() -> Self {
        Self {
            records: LoanTable::new(),
            origination_records: OriginationTable::new(),
            events: LoanEventStore::default(),
            agreements: InternedLoanAgreements::default(),
            day_end_schedule: LoanDayEndSchedule::default(),
            open_loans_by_borrower: OpenLoansByBorrower::default(),
            expanded_loans: CowMap::default(),
            residual_balance_loans: CowSet::default(),
            current_day_end_slot: None,
            recent_loans_by_account: RecentLoansByAccount::default(),
            index: SlotIndex::with_capacity(0),
            packed_index: PackedIndex::default(),
        }
    }
}

/// Whether a loan is a credit line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CreditLineState {
    /// The loan is not a credit line.
    None,
    /// An open credit line with this limit.
    Open(Money),
    /// A credit line whose opening was reversed.
    Cancelled,
}

/// Returns the borrower of a loan.
fn borrower_of(record: &LoanRecord, agreements: &InternedLoanAgreements, accounts: &Accounts) -> BorrowerKey {
    let product_id = agreements.get(record.agreement_number).product_id;
    BorrowerKey { product_id, customer: customer_id_of(accounts.id_of(record.account)) }
}

impl LoanRegister {
    /// Returns the number of loans.
    pub(crate) fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns the slots of all loans.
    pub(crate) fn slots(&self) -> impl Iterator<Item = LoanSlot> + use<> {
        0..u32::try_from(self.len()).unwrap_or(u32::MAX)
    }

    /// Returns a loan's slot, or `None` once the loan has moved to another shard.
    pub(crate) fn slot_of(&self, id: LoanNumber) -> Option<LoanSlot> {
        self.find_slot(id, false)
    }

    /// Returns the slot that a loan has, or had before it moved to another shard.
    pub(crate) fn find_slot(&self, id: LoanNumber, has_moved_to_other_shard: bool) -> Option<LoanSlot> {
        let is_match = |record: &LoanRecord| {
            record.id == id && record.has_moved_to_other_shard() == has_moved_to_other_shard
        };
        let hash = hash_of(id.get());
        let is_match_at = |slot| is_match(&self.records.read(to_usize(slot)));
        let current = self.current_day_end_slot.filter(|slot| is_match(&self.record(*slot)));
        let found = current.or_else(|| self.index.find(hash, |slot| is_match(&self.record(slot))));
        let found = found.or_else(|| self.packed_index.find(hash, is_match_at));
        found.or_else(|| self.stored_slots_for_loan_id(id).find(|slot| is_match_at(*slot)))
    }

    /// Returns the in-memory index of loan ids, which omits packed and retired loans.
    pub(crate) fn id_index(&self) -> &SlotIndex {
        &self.index
    }

    /// Prefetches the index entry in a loan's home bucket.
    pub(crate) fn prefetch_index_entry(&self, hash: u32) {
        self.index.prefetch(hash);
    }

    /// Returns the most likely slot for a loan id, for prefetching.
    pub(crate) fn likely_slot_for_hash(&self, hash: u32) -> Option<LoanSlot> {
        self.index.candidate(hash)
    }

    /// Prefetches a loan's record.
    pub(crate) fn prefetch(&self, slot: LoanSlot) {
        self.records.prefetch(to_usize(slot));
    }

    /// Returns a loan's record.
    #[inline]
    pub(crate) fn record(&self, slot: LoanSlot) -> Cow<'_, LoanRecord> {
        self.records.get(to_usize(slot))
    }

    /// Returns a loan's agreement.
    #[inline]
    pub(crate) fn agreement(&self, slot: LoanSlot) -> &LoanAgreement {
        self.agreements.get(self.record(slot).agreement_number)
    }

    /// Gives a loan new provision rates. The caller posts the change in its position.
    pub(crate) fn set_provision_rates(&mut self, slot: LoanSlot, rates: [Percent; 5]) {
        let record = self.records.get_mut(to_usize(slot));
        record.agreement_number = self.agreements.intern_with_provision_rates(record.agreement_number, rates);
    }

    /// Adds a record for a new loan.
    pub(crate) fn add(&mut self, record: LoanRecord, facts: OriginationRecord) -> LoanSlot {
        let slot = u32::try_from(self.records.push(record)).expect("a shard holds fewer than 2^32 loans");
        self.origination_records.push(facts);
        self.recent_loans_by_account.add(record.account);
        self.index.insert(hash_of(record.id.get()), slot);
        slot
    }

    /// Returns a loan's compact state, if it has one, in a form that can be advanced.
    pub(crate) fn compact_loan(&self, slot: LoanSlot) -> Option<CompactLoan<'_>> {
        let compact = self.record(slot).compact_state()?;
        let compact_terms = self.agreement(slot).compact_terms.as_ref();
        Some(CompactLoan::load(
            compact,
            compact_terms.expect("a compact state requires an ordinary contract"),
        ))
    }

    /// Returns a loan's compact state, if it has one, with a summary as of `today`.
    pub(crate) fn compact_summary(
        &self,
        slot: LoanSlot,
        today: Day,
    ) -> Option<(CompactLoanState, CompactLoanSummary)> {
        let compact = self.record(slot).compact_state()?;
        let compact_terms = self.agreement(slot).compact_terms.as_ref();
        let compact_summary =
            compact.summary(compact_terms.expect("a compact state requires an ordinary contract"), today);
        Some((compact, compact_summary))
    }

    /// Returns the account to which a loan is disbursed.
    pub(crate) fn account_slot(&self, slot: LoanSlot) -> AccountSlot {
        self.record(slot).account
    }

    /// Returns the borrower of a loan.
    pub(crate) fn borrower(&self, slot: LoanSlot, accounts: &Accounts) -> BorrowerKey {
        borrower_of(&self.record(slot), &self.agreements, accounts)
    }

    /// Returns the principal that a borrower owes on a product, if any.
    pub(crate) fn principal_owed_by(&self, borrower: BorrowerKey, accounts: &Accounts) -> Option<Money> {
        let loans =
            self.open_loans_by_borrower.open_loan_slots(borrower, |slot| self.borrower(slot, accounts));
        loans.map(|slot| self.record(slot).principal_towards_limits()).reduce(|sum, owed| sum + owed)
    }

    /// Returns whether a loan is the first on its borrower's list.
    pub(crate) fn is_first_in_borrower_list(&self, slot: LoanSlot, accounts: &Accounts) -> bool {
        let mut list = self
            .open_loans_by_borrower
            .open_loan_slots(self.borrower(slot, accounts), |slot| self.borrower(slot, accounts));
        list.next() == Some(slot)
    }

    /// Updates the calendar and the borrower's list after a loan has changed. Returns the change in the
    /// product's borrower count: 1, 0 or -1.
    pub(crate) fn update_indexes(&mut self, slot: LoanSlot, before: &LoanRecord, accounts: &Accounts) -> i32 {
        let after = *self.record(slot);
        if let Some(day) = after
            .next_processing_day()
            .filter(|_| before.next_processing_day() != after.next_processing_day())
        {
            self.day_end_schedule.schedule(day, slot);
        }
        let Self { records, agreements, open_loans_by_borrower, .. } = self;
        let borrower_at = |slot| borrower_of(&records.get(to_usize(slot)), agreements, accounts);
        match (
            before.principal_towards_limits().is_positive(),
            after.principal_towards_limits().is_positive(),
        ) {
            (false, true) => i32::from(open_loans_by_borrower.add(slot, borrower_at)),
            (true, false) => i32::from(open_loans_by_borrower.remove(slot, borrower_at)).saturating_neg(),
            (true, true) | (false, false) => 0,
        }
    }

    /// Returns the accepted command in a slot.
    pub(crate) fn operation_at(&self, event: EventSlot, accounts: &Accounts) -> LoanOperation {
        let event_record = *self.events.record(event);
        let slot = event_record.loan_slot;
        let record = self.record(slot);
        let account_id = accounts.id_of(record.account);
        let action = match event_record.storage_form() {
            record::STORAGE_FORM_FIRST_DRAW => {
                let agreement = self.agreements.get(record.agreement_number);
                LoanAction::Disburse(Box::new(Opening {
                    product_id: agreement.product_id,
                    account_id,
                    amount: Amount::new(u128::from(event_record.amount)),
                    terms: agreement.loan_terms.clone(),
                    facts: (*self.origination_records.get(to_usize(slot))).into(),
                    merchant: None,
                }))
            }
            record::STORAGE_FORM_REPAYMENT => events::repayment_from_record(&event_record, account_id),
            _ => return self.events.read_from_blobs(&event_record),
        };
        let effective_on = BusinessDate::new(event_record.value_date);
        LoanOperation { id: event_record.id, loan_id: record.id, effective_on, act: action }
    }

    /// Returns the slots of a loan's commands, newest first.
    pub(crate) fn event_slots(&self, slot: LoanSlot) -> impl Iterator<Item = EventSlot> {
        core::iter::successors(self.record(slot).last_event_slot(), |event| {
            self.events.record(*event).previous_slot()
        })
    }

    /// Returns a loan's events in order of arrival, excluding reversed ones.
    pub(crate) fn events_of(&self, slot: LoanSlot, accounts: &Accounts) -> Vec<Event> {
        let mut events = Vec::new();
        for event_slot in self.event_slots(slot) {
            let event_record = *self.events.record(event_slot);
            if event_record.is_reversed != 0 {
                continue;
            }
            let order = self.operation_at(event_slot, accounts);
            let amount = order.act.amount().and_then(Money::from_amount).unwrap_or_default();
            if let Some(kind) = event_kind(&order.act, amount) {
                let effective_on = Day::from_number(event_record.value_date).unwrap_or(Day::MIN);
                events.push(Event {
                    id: event_record.id,
                    effective_on,
                    sequence: event_record.timestamp.get(),
                    kind,
                });
            }
        }
        events.reverse();
        events
    }

    /// Returns the behaviour versions of a loan's events.
    pub(crate) fn event_behaviours_of(&self, slot: LoanSlot) -> EventBehaviourVersions {
        let newest_first = self.event_slots(slot).map(|event| self.events.record(event));
        let stored: Vec<(u64, Behaviour)> =
            newest_first.map_while(|event| Some((event.timestamp.get(), event.behaviour()?))).collect();
        let mut behaviours = EventBehaviourVersions::default();
        for (sequence, behaviour) in stored.into_iter().rev() {
            behaviours.record(sequence, behaviour);
        }
        behaviours
    }

    /// Returns the slot of a loan's first command.
    pub(crate) fn first_event_slot(&self, slot: LoanSlot) -> Option<EventSlot> {
        self.event_slots(slot).last()
    }

    /// Returns the loan's credit line state. A loan is a credit line if its first command opened one.
    pub(crate) fn credit_line_of(&self, slot: LoanSlot, accounts: &Accounts) -> CreditLineState {
        let Some(first) = self.first_event_slot(slot) else { return CreditLineState::None };
        let event_record = self.events.record(first);
        if event_record.storage_form() != record::STORAGE_FORM_BLOB {
            return CreditLineState::None;
        }
        let is_reversed = event_record.is_reversed != 0;
        let LoanAction::OpenLine(opening) = self.operation_at(first, accounts).act else {
            return CreditLineState::None;
        };
        if is_reversed {
            return CreditLineState::Cancelled;
        }
        Money::from_amount(opening.amount).map_or(CreditLineState::None, CreditLineState::Open)
    }

    /// Stores an accepted command as its loan's newest event.
    pub(crate) fn append_event(
        &mut self,
        slot: LoanSlot,
        order: &LoanOperation,
        timestamp: Timestamp,
        behaviour: Behaviour,
        accounts: &Accounts,
    ) {
        let record = *self.record(slot);
        let agreement = self.agreements.get(record.agreement_number);
        let account_id = accounts.id_of(record.account);
        let mut event_record = EventRecord::with_previous_event(record.last_event_slot());
        (event_record.id, event_record.timestamp) = (order.id, timestamp);
        (event_record.loan_slot, event_record.value_date) = (slot, order.effective_on.get());
        if let LoanAction::Disburse(opening) = &order.act
            && record.last_event_slot().is_none()
            && opening.account_id == account_id
            && opening.merchant.is_none()
            && opening.product_id == agreement.product_id
            && opening.terms == agreement.loan_terms
        {
            event_record.set_storage_form(record::STORAGE_FORM_FIRST_DRAW);
            event_record.amount = events::amount_to_u64(opening.amount);
        } else if let LoanAction::Repay { account_id: specified_account, amount, in_advance } = &order.act
            && (specified_account.is_zero() || *specified_account == account_id)
        {
            event_record.set_storage_form(record::STORAGE_FORM_REPAYMENT);
            event_record.amount = events::amount_to_u64(*amount);
            event_record.flags = u8::from(!specified_account.is_zero());
            event_record.advance_payment_rule = events::encode_advance_allocation(*in_advance);
        } else {
            event_record.amount = self.events.write_command_blob(order);
        }
        if behaviour.applies_corrections_to_existing_loans() && behaviour > agreement.contract.behaviour {
            event_record.set_behaviour_version(behaviour);
        }
        let event = self.events.add(event_record);
        self.records.get_mut(to_usize(slot)).set_last_event(event);
    }
}
