//! Compression (packing) of the loans that have moved to another shard, with their origination data, events and index
//! entries.

use super::{LoanRegister, LoanSlot};
use crate::index::to_usize;
use crate::packed::SpillArea;
use std::sync::Arc;

impl LoanRegister {
    /// Returns whether a loan has moved to another shard. Scans use this, because it does not unpack a page.
    #[inline]
    pub(crate) fn has_moved_to_other_shard(&self, slot: LoanSlot) -> bool {
        self.records.read(to_usize(slot)).has_moved_to_other_shard()
    }

    /// Returns the slots of the loans that have not moved to another shard.
    pub(crate) fn served_slots(&self) -> impl Iterator<Item = LoanSlot> {
        self.slots().filter(|slot| !self.has_moved_to_other_shard(*slot))
    }

    pub(crate) fn pack_moved_loans(&mut self, spill: Option<&Arc<SpillArea>>) {
        let mut has_moved = vec![false; self.len()];
        for (slot, record) in self.records.resident_records() {
            has_moved[slot] = record.has_moved_to_other_shard();
        }
        let is_cold = |slot: LoanSlot| has_moved[to_usize(slot)];
        self.records.pack_cold_records(&|slot, _| has_moved[slot], spill);
        self.origination_records.pack_cold_records(&|slot, _| has_moved[slot], spill);
        self.events.pack_cold_events(&is_cold, spill);
        self.packed_index.take_cold_entries_from(&mut self.index, &is_cold);
        self.open_loans_by_borrower.shrink_to_fit();
    }

    pub(crate) fn free_unpacked_records(&mut self) {
        self.records.free_unpacked_records();
        self.origination_records.free_unpacked_records();
        self.events.table.free_unpacked_records();
    }

    /// Returns the bytes allocated for the loans and their events, with their id indexes.
    pub(crate) fn allocated_bytes(&self) -> usize {
        let parts = [
            self.records.allocated_bytes(),
            self.origination_records.allocated_bytes(),
            self.events.allocated_bytes(),
            self.index.allocated_bytes(),
            self.packed_index.allocated_bytes(),
        ];
        parts.into_iter().sum()
    }
}
