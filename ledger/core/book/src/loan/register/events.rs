//! Accepted loan commands, indexed by id. Each takes 48 bytes, and those that do not fit use a blob store.

use super::super::allocation::InAdvance;
use super::super::event::EventId;
use super::super::order::{LoanAction, LoanOrder};
use super::blobs::BlobStore;
use super::record::{EventRecord, EventTable};
use crate::bank_ids::HighestIds;
use crate::codec::{Reader, Writer};
use crate::packed::PackedIndex;
use crate::quantity::{AccountId, Amount};
use crate::slots::{SlotIndex, hash_of};

/// The table of accepted loan commands. See the module documentation.
pub(crate) struct Events {
    pub(crate) table: EventTable,
    pub(crate) blobs: BlobStore,
    index: SlotIndex,
    packed_index: PackedIndex,
    highest: HighestIds,
}

impl Default for Events {
    fn default() -> Self {
        Self {
            table: EventTable::new(),
            blobs: BlobStore::default(),
            index: SlotIndex::with_capacity(0),
            packed_index: PackedIndex::default(),
            highest: HighestIds::default(),
        }
    }
}

fn to_usize(slot: u32) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

/// Converts the amount of a loan event, which is bounded by [`MONEY_MAX`](super::super::money::MONEY_MAX).
pub(super) fn to_u64(amount: Amount) -> u64 {
    u64::try_from(amount.get()).expect("an amount of a loan event is bounded")
}

/// Returns the index of the choice plus one, or zero for none.
pub(super) fn encode_in_advance(in_advance: Option<InAdvance>) -> u8 {
    let index = in_advance.and_then(|choice| InAdvance::ALL.iter().position(|other| *other == choice));
    index.and_then(|index| u8::try_from(index.saturating_add(1)).ok()).unwrap_or(0)
}

/// Reconstructs a repayment that is stored entirely in its record.
pub(super) fn repayment(event: &EventRecord, loan_account: AccountId) -> LoanAction {
    let choice = usize::from(event.in_advance).checked_sub(1);
    LoanAction::Repay {
        account_id: if event.names_account() { loan_account } else { AccountId::ZERO },
        amount: Amount::new(u128::from(event.amount)),
        in_advance: choice.and_then(|index| InAdvance::ALL.get(index).copied()),
    }
}

impl Events {
    /// Restores the table from a checkpoint's records, their index, their highest id and the blob store.
    pub(super) fn restore(
        table: EventTable,
        index: SlotIndex,
        highest: HighestIds,
        blobs: BlobStore,
    ) -> Self {
        Self { table, blobs, index, packed_index: PackedIndex::default(), highest }
    }

    /// Returns the slot of a command.
    pub(crate) fn find(&self, id: EventId) -> Option<u32> {
        if self.highest.is_below(id) {
            return None;
        }
        let hash = hash_of(id);
        let found = self.index.find(hash, |slot| self.table.get(to_usize(slot)).id == id);
        found.or_else(|| self.packed_index.find(hash, |slot| self.table.read(to_usize(slot)).id == id))
    }

    /// Packs the commands of the loans that `is_cold` selects by slot.
    pub(super) fn pack(&mut self, is_cold: &dyn Fn(u32) -> bool) {
        let flags: Vec<bool> = self.table.values().map(|event| is_cold(event.loan)).collect();
        self.table.pack(&|slot, _| flags[slot]);
        self.packed_index.take_from(&mut self.index, &|slot| flags[to_usize(slot)]);
    }

    /// Returns the bytes allocated for the records and their id index.
    pub(super) fn allocated_bytes(&self) -> usize {
        let index = self.index.allocated_bytes().saturating_add(self.packed_index.allocated_bytes());
        self.table.allocated_bytes().saturating_add(index)
    }

    /// Prefetches the index entry in a command's home bucket, which a lookup or insert will access.
    pub(crate) fn peek(&self, id: EventId) -> u64 {
        self.index.peek(hash_of(id))
    }

    /// Returns the record of a command.
    pub(crate) fn record(&self, slot: u32) -> &EventRecord {
        self.table.get(to_usize(slot))
    }

    /// Reads a command whose fields are in the blob store.
    pub(super) fn read_from_blobs(&self, event: &EventRecord) -> LoanOrder {
        let read = u32::try_from(event.amount).ok().and_then(|index| self.blobs.read(index));
        let order = read.and_then(|(bytes, _)| Reader::new(&bytes).order());
        order.expect("the event blob store must contain only valid loan commands")
    }

    /// Writes a command to the blob store.
    pub(super) fn write(&mut self, order: &LoanOrder) -> u32 {
        let mut writer = Writer::default();
        writer.order(order);
        self.blobs.write(&writer.bytes)
    }

    /// Adds a record.
    pub(super) fn add(&mut self, event: EventRecord) -> u32 {
        let slot =
            u32::try_from(self.table.push(event)).expect("a shard holds fewer than 2^32 loan commands");
        self.index.insert(hash_of(event.id), slot);
        self.highest.record(event.id);
        slot
    }

    /// Marks a command as reversed.
    pub(crate) fn reverse(&mut self, slot: u32) {
        self.table.get_mut(to_usize(slot)).is_reversed = 1;
    }
}
