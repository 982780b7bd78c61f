//! Applies commands to a shard's customer records, and restricts the records to the slots that it serves.

use super::ShardLedger;
use crate::customer_records::{CustomerRecords, CustomerRecordsCommand, DescribedBody};
use bytes::Bytes;
use fen_api::records::{self, RECORD_BYTES};
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::home::{Slot, Slots};
use fen_book::{CreateTransferStatus, Transfer};
use std::io;
use zerocopy::FromBytes as _;

/// A shard's customer records at one log position.
#[derive(Clone, Default)]
pub struct CustomerRecordsView {
    /// The shard's customer records.
    pub records: CustomerRecords,
    /// The slots that the shard serves, if it was ever part of a split.
    served_slots: Option<Box<Slots>>,
}

impl CustomerRecordsView {
    /// Returns whether the shard serves the customers of a slot.
    pub fn serves_slot(&self, slot: Slot) -> bool {
        self.served_slots.as_ref().is_none_or(|served| served.has(slot))
    }
}

impl ShardLedger {
    /// Sets the records that a checkpoint contains.
    #[must_use]
    pub(crate) fn with_customer_records(self, customer_records: CustomerRecords) -> Self {
        Self { customer_records, ..self }
    }

    pub(crate) fn customer_records_mut(&mut self) -> &mut CustomerRecords {
        &mut self.customer_records
    }

    /// Returns the customer records as they are now.
    pub fn customer_records_view(&self) -> CustomerRecordsView {
        CustomerRecordsView {
            records: self.customer_records.clone(),
            served_slots: self.served_slots().map(Box::new),
        }
    }

    /// Returns the resident records, unless they and the shard's slots are those of `known`.
    pub(crate) fn changed_customer_details(
        &self,
        known: &CustomerRecordsView,
    ) -> Option<CustomerRecordsView> {
        let served_slots = self.served_slots();
        let is_known = self.customer_records.shares_resident_records(&known.records)
            && served_slots.as_ref() == known.served_slots.as_deref();
        (!is_known).then(|| CustomerRecordsView {
            records: self.customer_records.without_paged_texts(),
            served_slots: served_slots.map(Box::new),
        })
    }

    fn served_slots(&self) -> Option<Slots> {
        let ownership = self.slot_ownership.as_ref()?;
        Some(if ownership.shard == self.shard_number { ownership.served_slots } else { Slots::NONE })
    }

    /// Returns `Busy` for a command that expected other versions, or whose request already has a result.
    pub(super) fn apply_customer_command(
        &mut self,
        proposed_time_ns: u64,
        command: CustomerRecordsCommand,
    ) -> io::Result<CommandOutcome> {
        let owns_all = self.slot_ownership.as_ref().is_none_or(|ownership| {
            ownership.shard == self.shard_number
                && command.expected_versions().all(|(id, _)| ownership.accepts_writes_in_slot(id.slot()))
        });
        if !owns_all || !self.storage.book().behaviour().logs_customer_records() {
            return Ok(Err(ServeError::Busy));
        }
        let is_applied = self.customer_records.apply(command, proposed_time_ns)?;
        Ok(if is_applied { Ok(Bytes::new()) } else { Err(ServeError::Busy) })
    }

    /// Applies transfers, and stores the descriptions of those that are created or reserved for another shard's decision.
    pub(super) fn apply_described_transfers(
        &mut self,
        proposed_time_ns: u64,
        command: &DescribedBody<'_>,
    ) -> io::Result<CommandOutcome> {
        if command.descriptions.values().any(|text| self.customer_records.is_key_outdated(text)) {
            return Ok(Err(ServeError::Busy));
        }
        let outcome = self.apply(proposed_time_ns, command.kind, command.body)?;
        let results = outcome.as_ref().ok().and_then(|response| records::unpack_results(response));
        for (record, result) in command.body.chunks(RECORD_BYTES).zip(results.unwrap_or_default()) {
            if result.status == CreateTransferStatus::Created.number()
                && let Ok(transfer) = Transfer::read_from_bytes(record)
                && let Some(description) = command.descriptions.get(&transfer.id)
            {
                self.customer_records.store_description(description, proposed_time_ns)?;
            }
        }
        Ok(outcome)
    }

    /// Drops the records of the other shard once a split can no longer be aborted.
    pub(super) fn drop_unserved_customer_records(&mut self) {
        if let Some(ownership) = &self.slot_ownership
            && ownership.shard == self.shard_number
            && ownership.departing_customers.is_none()
        {
            self.customer_records.retain_slots(|slot| ownership.served_slots.has(slot));
        }
    }
}
