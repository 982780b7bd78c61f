//! A shard's role as the home shard of ids: it applies changes to forwarding records, reports where an id's object
//! (a loan, receivable or credit decision) is, and keeps the records correct through a split.
//!
//! **Invariant.** An object on its id's home shard needs no record. The log therefore orders its creation
//! against claims from other shards: a claim fails if the object exists, and a creation must be retried if
//! another slot has claimed the id.
//!
//! The ids of events are too many for records in memory. They get markers in the history: see [`fen_book::id_homes`].

use super::command::LedgerCommand;
use super::split_command::SplitStep;
use super::{ShardLedger, invalid_entry_error};
use crate::command_subjects::iter_packed_records;
use crate::conversion_ids::{ConversionIdStatus, DayEndWithLoanIds};
use crate::error::ledger_io_error;
use crate::id_entries::{
    self, BackfillStage, ForwardingRecordChange, IdEntry, IdPresence, IdQueryResponse, SingleByteEncoding,
};
use crate::id_records::ForwardingRecords;
use crate::kind;
use crate::new_ids::{self, IdKind, IdWithOwner, OwningCustomer, home_slot_of_id};
use bytes::Bytes;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::home::transfer_id_home;
use fen_book::id_homes::IdRegistration;
use fen_book::{CrossShardFacts, LoanNumber};
use std::io;
use zerocopy::IntoBytes;

/// The number of objects of each kind in one page of [`ShardLedger::list_served_object_ids`].
const OBJECTS_PER_PAGE: usize = 2_048;

impl ShardLedger {
    /// Returns the forwarding records of the ids whose home is this shard.
    pub fn id_records(&self) -> &ForwardingRecords {
        &self.id_forwarding_records
    }

    pub(crate) fn id_records_mut(&mut self) -> &mut ForwardingRecords {
        &mut self.id_forwarding_records
    }

    #[must_use]
    pub(crate) fn with_forwarding_records(self, id_forwarding_records: ForwardingRecords) -> Self {
        Self { id_forwarding_records, ..self }
    }

    /// Returns whether this shard may change the record of an id, given that the cluster directory names it as
    /// the id's home.
    fn may_write_forwarding_record(&self, id: u128) -> bool {
        self.slot_ownership().is_none_or(|ownership| ownership.accepts_writes_in_slot(home_slot_of_id(id)))
    }

    /// Returns whether this shard, as the id's home, can create the object without claiming the id first.
    pub fn can_create_without_id_claim(&self, object: &IdWithOwner) -> bool {
        self.may_write_forwarding_record(object.id) && !self.id_forwarding_records.conflicts_with(object)
    }

    /// Returns the number of slots that this shard serves, or zero if it was never split.
    pub fn routing_slot_count(&self) -> u32 {
        let served = self.slot_ownership().map_or(&[][..], |ownership| ownership.served_slots.as_bytes());
        served.iter().map(|byte| byte.count_ones()).sum()
    }

    /// Returns the object if this shard serves it.
    pub(crate) fn object_if_served(&self, kind: IdKind, id: u128) -> Option<IdWithOwner> {
        let book = self.storage.book();
        let account = kind.account_of_object(book, id).filter(|account| book.accounts().serves(*account))?;
        let owner = OwningCustomer::from_account(account);
        // A split copies the bank's own objects, but only the first shard serves them.
        (owner != OwningCustomer::BANK || self.shard_number == 1).then_some(IdWithOwner { kind, id, owner })
    }

    /// Returns whether this shard has an id's object, a forwarding record for it, or neither.
    pub fn id_presence(&self, asked: IdWithOwner) -> IdEntry<IdPresence> {
        if let Some(object) = self.object_if_served(asked.kind, asked.id) {
            return IdEntry::new(object, IdPresence::HasObject);
        }
        let record = self.id_forwarding_records.get(asked.kind, asked.id);
        record.map_or(IdEntry::new(asked, IdPresence::Absent), |record| {
            record.with_code(IdPresence::HasForwardingRecord)
        })
    }

    /// Wraps entries as the response to a query.
    pub(crate) fn build_id_query_response(&self, entries: Vec<IdEntry<IdPresence>>) -> IdQueryResponse {
        IdQueryResponse {
            backfill_stage: self.id_forwarding_records.stage(),
            has_more: false,
            routing_slot_count: self.routing_slot_count(),
            entries,
        }
    }

    /// Returns one page of the objects that this shard serves.
    pub(crate) fn list_served_object_ids(&self, page: usize) -> IdQueryResponse {
        let start = page.saturating_mul(OBJECTS_PER_PAGE);
        let end = start.saturating_add(OBJECTS_PER_PAGE);
        let entries =
            self.served_object_ids(start, end).map(|object| IdEntry::new(object, IdPresence::HasObject));
        let book = self.storage.book();
        let has_more = IdKind::ALL.iter().any(|kind| kind.id_at(book, end).is_some())
            || book.takings_loan_ids().len() > end;
        IdQueryResponse { has_more, ..self.build_id_query_response(entries.collect()) }
    }

    /// Iterates over the served objects of all kinds in a range of positions. Takings loans have their own positions, in
    /// order of id. A new one shifts the later ones, so consecutive ranges can repeat a loan but never miss one.
    pub fn served_object_ids(&self, start: usize, end: usize) -> impl Iterator<Item = IdWithOwner> {
        let book = self.storage.book();
        let takings_loans = book.takings_loan_ids().take(end).skip(start).map(|id| (IdKind::Loan, id.get()));
        let others = IdKind::ALL.iter().copied().flat_map(move |kind| {
            (start..end).map_while(move |position| Some((kind, kind.id_at(book, position)?)))
        });
        others.chain(takings_loans).filter_map(|(kind, id)| self.object_if_served(kind, id))
    }

    pub(super) fn apply_day_end_with_loan_ids(
        &mut self,
        proposed_time_ns: u64,
        chunk: &DayEndWithLoanIds<'_>,
    ) -> io::Result<CommandOutcome> {
        if self.is_for_other_shard(kind::LOANS, chunk.day_end)? {
            return Ok(Err(ServeError::Busy));
        }
        // Another slot may have claimed an id whose home is this shard since the leader checked.
        let ids = chunk.ids.iter().map(|entry| {
            let is_reserved = entry.action_or_status == ConversionIdStatus::Reserved;
            let loan = &entry.id_with_owner;
            (LoanNumber(loan.id), is_reserved && !self.id_forwarding_records.conflicts_with(loan))
        });
        let facts =
            CrossShardFacts { conversion_loan_ids: Some(ids.collect()), ..CrossShardFacts::default() };
        self.apply_ledger_command(proposed_time_ns, LedgerCommand::Book, kind::LOANS, chunk.day_end, facts)
    }

    pub(super) fn advance_backfill_stage(&mut self, body: &[u8]) -> io::Result<Bytes> {
        let stage = body.first().copied().and_then(BackfillStage::from_number);
        self.id_forwarding_records
            .advance_backfill_stage(stage.ok_or_else(|| invalid_entry_error("unknown stage"))?);
        Ok(Bytes::new())
    }

    pub(super) fn change_forwarding_records(&mut self, body: &[u8]) -> io::Result<CommandOutcome> {
        let changes = id_entries::decode::<ForwardingRecordChange>(body);
        let changes = changes.ok_or_else(|| invalid_entry_error("malformed forwarding record"))?;
        if !changes.iter().all(|change| self.may_write_forwarding_record(change.id_with_owner.id)) {
            return Ok(Err(ServeError::Busy));
        }
        let mut results = Vec::with_capacity(changes.len());
        for change in &changes {
            if self.object_if_served(change.id_with_owner.kind, change.id_with_owner.id).is_none() {
                self.id_forwarding_records.apply(change);
            }
            results.push(self.id_presence(change.id_with_owner));
        }
        Ok(Ok(id_entries::encode(&results)))
    }

    /// Registers the ids of events, unless a split is moving or has moved one of their homes.
    pub(super) fn register_ids(&mut self, body: &[u8]) -> io::Result<CommandOutcome> {
        let registrations: Vec<IdRegistration> = iter_packed_records(body).collect();
        let is_served = |registration: &IdRegistration| {
            let home = transfer_id_home(registration.id);
            registration.is_copy()
                || self.slot_ownership().is_none_or(|slots| slots.accepts_writes_in_slot(home))
        };
        if !registrations.iter().all(is_served) {
            return Ok(Err(ServeError::Busy));
        }
        let owners = self.storage.register_ids(&registrations).map_err(ledger_io_error)?;
        Ok(Ok(Bytes::copy_from_slice(owners.as_bytes())))
    }

    /// Returns whether a command may create its objects now. It may not if another slot has claimed one of the
    /// ids since the leader checked, or if an id's home slot is moving to another shard.
    pub(super) fn admits_new_ids(&self, number: u16, body: &[u8]) -> bool {
        let book = self.storage.book();
        let leaving = self.slot_ownership().and_then(|ownership| ownership.departing_customers.as_ref());
        let leaving = leaving.filter(|_| book.behaviour().forwards_ids_from_home_slots());
        if self.id_forwarding_records.is_empty() && leaving.is_none() {
            return true;
        }
        new_ids::ids_created_by_command(number, body).iter().all(|object| {
            let is_moving = leaving.is_some_and(|leaving| leaving.slots.has(home_slot_of_id(object.id)));
            !(is_moving || self.id_forwarding_records.conflicts_with(object))
                || object.kind.is_known_to_book(book, object.id)
        })
    }

    /// Updates the records after a split command: adds them for the objects that the split separates from their
    /// home slots, and drops those of slots that another shard now serves.
    pub(super) fn split_id_records(&mut self, step: SplitStep) {
        let Some(ownership) = self.slot_ownership().filter(|ownership| ownership.shard == self.shard_number)
        else {
            return;
        };
        let served = ownership.served_slots;
        let is_release =
            step == SplitStep::ReleaseSlots && self.storage.book().behaviour().forwards_ids_from_home_slots();
        if let Some(moving) =
            ownership.departing_customers.as_ref().filter(|_| is_release).map(|leaving| leaving.slots)
        {
            let is_separated = |object: &IdWithOwner| {
                let home = home_slot_of_id(object.id);
                served.has(home)
                    && moving.has(home) != object.owner.slot().is_some_and(|slot| moving.has(slot))
            };
            let separated: Vec<IdWithOwner> =
                self.served_object_ids(0, usize::MAX).filter(is_separated).collect();
            for object in separated {
                self.id_forwarding_records
                    .apply(&IdEntry::new(object, ForwardingRecordChange::RegisterExistingObject));
            }
        }
        self.id_forwarding_records.retain_served_slots(&served);
    }
}
