//! Accepted loan commands, indexed by id. Each takes 48 bytes, and those that do not fit use a blob store.
//!
//! The ids of old commands are in the table's stored indexes, one for client-chosen ids and one for
//! bank-generated ids. The in-memory index has the rest. It stores slots modulo 2^32 - 1, which exceeds the
//! number of entries that it can hold.

use super::super::order::{LoanAction, LoanOperation};
use super::blobs::BlobStore;
use super::record::{EventRecord, EventSlot, EventTable};
use crate::bank_ids::{HighestIds, is_bank_generated_id};
use crate::codec::{FieldReader, FieldWriter};
use crate::packed::{PackedIndex, SpillArea};
use crate::quantity::{AccountId, Amount};
use crate::slots::{SlotIndex, hash_of};
use fen_loans::allocation::InAdvance;
use fen_loans::event::EventId;
use std::borrow::Cow;
use std::sync::Arc;

/// The table of accepted loan commands. See the module documentation.
#[derive(Clone)]
pub(crate) struct LoanEventStore {
    pub(crate) table: EventTable,
    pub(crate) blobs: BlobStore,
    index: SlotIndex,
    packed_index: PackedIndex,
    highest_ids: HighestIds,
}

impl Default for LoanEventStore {
    fn default() -> Self {
        Self {
            table: EventTable::new(),
            blobs: BlobStore::default(),
            index: SlotIndex::with_capacity(0),
            packed_index: PackedIndex::default(),
            highest_ids: HighestIds::default(),
        }
    }
}

/// Converts an index of the event table to a slot.
pub(super) fn to_event_slot(index: usize) -> EventSlot {
    u64::try_from(index).unwrap_or(u64::MAX)
}

/// The modulus by which the in-memory index reduces slots to 32 bits.
const INDEX_VALUE_COUNT: u64 = 0xffff_ffff;

/// Returns the value that represents a slot in the index in memory.
#[inline]
pub(super) fn slot_to_index_value(slot: EventSlot) -> u32 {
    u32::try_from(slot % INDEX_VALUE_COUNT).unwrap_or(0)
}

/// Returns the first slot from `first` on that an index value represents.
#[inline]
fn index_value_to_slot(first: EventSlot, value: u32) -> EventSlot {
    let distance =
        u64::from(value).saturating_add(INDEX_VALUE_COUNT).saturating_sub(first % INDEX_VALUE_COUNT);
    first.saturating_add(distance % INDEX_VALUE_COUNT)
}

/// Converts the amount of a loan event, which is bounded by [`MONEY_MAX`](fen_loans::money::MONEY_MAX).
pub(super) fn amount_to_u64(amount: Amount) -> u64 {
    u64::try_from(amount.get()).expect("an amount of a loan event is bounded")
}

/// Returns the index of an advance payment rule plus one, or zero for none.
pub(super) fn encode_advance_allocation(in_advance: Option<InAdvance>) -> u8 {
    let index = in_advance.and_then(|choice| InAdvance::ALL.iter().position(|other| *other == choice));
    index.and_then(|index| u8::try_from(index.saturating_add(1)).ok()).unwrap_or(0)
}

/// Reconstructs a repayment that is stored entirely in its record.
pub(super) fn repayment_from_record(event: &EventRecord, loan_account: AccountId) -> LoanAction {
    let choice = usize::from(event.advance_payment_rule).checked_sub(1);
    LoanAction::Repay {
        account_id: if event.specifies_account() { loan_account } else { AccountId::ZERO },
        amount: Amount::new(u128::from(event.amount)),
        in_advance: choice.and_then(|index| InAdvance::ALL.get(index).copied()),
    }
}

impl LoanEventStore {
    /// Restores the table from a checkpoint's records, their index, their highest id and the blob store.
    pub(super) fn restore(
        table: EventTable,
        index: SlotIndex,
        highest_ids: HighestIds,
        blobs: BlobStore,
    ) -> Self {
        Self { table, blobs, index, packed_index: PackedIndex::default(), highest_ids }
    }

    /// Returns the index of the ids that are neither packed nor retired.
    pub(crate) fn id_index(&self) -> &SlotIndex {
        &self.index
    }

    /// Returns the slot of a command.
    pub(crate) fn find_slot(&self, id: EventId) -> Option<EventSlot> {
        let stored = || {
            self.table.stored_id_indexes[usize::from(is_bank_generated_id(id))]
                .find_slots(id)
                .first()
                .copied()
        };
        self.find_slot_in_memory(id).or_else(stored)
    }

    fn find_slot_in_memory(&self, id: EventId) -> Option<EventSlot> {
        if self.highest_ids.is_above_recorded_ids(id) {
            return None;
        }
        let (hash, first) = (hash_of(id), to_event_slot(self.table.indexed_slot_count));
        // The packed index still has entries for ids that have since moved to the stored indexes.
        let is_match = |value| {
            let slot = event_index(index_value_to_slot(first, value));
            slot < self.table.len() && self.table.read(slot).id == id
        };
        let found = self.index.find(hash, is_match).or_else(|| self.packed_index.find(hash, is_match));
        found.map(|value| index_value_to_slot(first, value))
    }

    /// Moves the ids of the commands below a slot from memory to the stored indexes.
    pub(super) fn move_ids_to_stored_index_below(&mut self, end: usize) {
        let mut batches = [Vec::new(), Vec::new()];
        for index in self.table.indexed_slot_count..end {
            let (id, slot) = (self.table.read(index).id, to_event_slot(index));
            self.index.remove_if_present(hash_of(id), slot_to_index_value(slot));
            batches[usize::from(is_bank_generated_id(id))].push((id, slot));
        }
        for (stored, batch) in self.table.stored_id_indexes.iter_mut().zip(batches) {
            stored.insert(batch);
        }
        self.table.indexed_slot_count = end;
    }

    /// Packs the commands of the loans that `is_cold` selects by slot.
    pub(super) fn pack_cold_events(&mut self, is_cold: &dyn Fn(u32) -> bool, spill: Option<&Arc<SpillArea>>) {
        let recent = self.table.indexed_slot_count..self.table.len();
        let flags: Vec<bool> = recent.map(|slot| is_cold(self.table.read(slot).loan_slot)).collect();
        self.table.pack_cold_records(&|_, event| is_cold(event.loan_slot), spill);
        let first = to_event_slot(self.table.indexed_slot_count);
        let is_cold_value =
            |value| flags[event_index(index_value_to_slot(first, value).saturating_sub(first))];
        self.packed_index.take_cold_entries_from(&mut self.index, &is_cold_value);
    }

    /// Returns the bytes allocated for the records and their id index.
    pub(super) fn allocated_bytes(&self) -> usize {
        let index = self.index.allocated_bytes().saturating_add(self.packed_index.allocated_bytes());
        self.table.allocated_bytes().saturating_add(index)
    }

    /// Prefetches the index entry in a command's home bucket, which a lookup or insert will access.
    pub(crate) fn prefetch_index_entry(&self, id: EventId) {
        self.index.prefetch(hash_of(id));
    }

    /// Returns the record of a command.
    #[inline]
    pub(crate) fn record(&self, slot: EventSlot) -> Cow<'_, EventRecord> {
        self.table.get(event_index(slot))
    }

    /// Reads a command whose fields are in the blob store.
    pub(super) fn read_from_blobs(&self, event: &EventRecord) -> LoanOperation {
        let read = self.blobs.read(event.amount);
        let order = read.and_then(|(bytes, _)| FieldReader::new(&bytes).get());
        order.expect("the event blob store must contain only valid loan commands")
    }

    /// Writes a command to the blob store.
    pub(super) fn write_command_blob(&mut self, order: &LoanOperation) -> u64 {
        let mut writer = FieldWriter::default();
        writer.put(order);
        self.blobs.write(&writer.bytes)
    }

    /// Adds the record of an accepted loan command.
    pub(super) fn add(&mut self, event: EventRecord) -> EventSlot {
        let slot = to_event_slot(self.table.push(event));
        self.index.insert(hash_of(event.id), slot_to_index_value(slot));
        self.highest_ids.record(event.id);
        slot
    }

    /// Marks a command as reversed.
    pub(crate) fn mark_reversed(&mut self, slot: EventSlot) {
        self.table.get_mut(event_index(slot)).is_reversed = 1;
    }
}

fn event_index(slot: EventSlot) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_values_identify_event_slots_after_wraparound() {
        for first in [0, 5, INDEX_VALUE_COUNT - 2, INDEX_VALUE_COUNT, 1 << 37] {
            for slot in [0, 1, 2, 3, 3_000_000_000].map(|distance| first + distance) {
                assert_ne!(slot_to_index_value(slot), u32::MAX);
                assert_eq!(index_value_to_slot(first, slot_to_index_value(slot)), slot);
            }
        }
    }
}
