//! The forwarding records of one shard: for each id whose home slot the shard serves and whose object is on
//! another shard, the object's owner. `node/router/id_claims.rs` describes the protocol that writes them.
//!
//! **Invariant.** Every write gives the record a generation that no record of this id has had before, so a
//! change that names a generation has no effect if anything was written in between.
//!
//! **Checkpoints.** A record's generation determines its page. New records therefore fill the last page, and a
//! checkpoint writes only that and the pages that lost a record. Page 0 has the latest generation and the stage.
//!
//! **Limit.** The records stay in memory.

use crate::error::CheckpointTableError;
use crate::id_entries::{
    self, BackfillStage, ForwardingRecordChange, ID_ENTRY_BYTES, IdEntry, SingleByteEncoding,
};
use crate::new_ids::{IdKind, IdWithOwner, OwningCustomer, home_slot_of_id};
use bytes::BufMut;
use fen_book::home::Slots;
use fen_store::checkpoint::{PAGE_BYTES, PageId};
use std::collections::{BTreeMap, BTreeSet};

/// The table number of the records in a checkpoint.
pub(crate) const FORWARDING_RECORDS_TABLE_ID: u16 = 270;

/// A page starts with the latest generation (`u64`), its number of records (`u16`) and the stage.
const FORWARDING_PAGE_HEADER_BYTES: usize = 11;
const RECORDS_PER_PAGE: usize = (PAGE_BYTES - FORWARDING_PAGE_HEADER_BYTES) / ID_ENTRY_BYTES;

/// The table's pages in a new checkpoint. Those that are neither written nor unchanged are removed.
#[derive(Default)]
pub(crate) struct ForwardingPageChanges {
    pub(crate) pages_to_write: Vec<(PageId, Vec<u8>)>,
    pub(crate) unchanged_pages: BTreeSet<u32>,
}

/// Returns the page of the record with this generation.
fn page_of_generation(generation: u64) -> u32 {
    u32::try_from(1 + generation / RECORDS_PER_PAGE as u64).unwrap_or(u32::MAX)
}

/// Encodes a page. Only page 0 has a generation and a stage.
fn encode_page(generation: u64, stage: BackfillStage, records: &[u8]) -> Vec<u8> {
    let mut page = Vec::with_capacity(PAGE_BYTES);
    page.put_u64_le(generation);
    page.put_u16_le(u16::try_from(records.len() / ID_ENTRY_BYTES).expect("a page has few records"));
    page.put_u8(stage.number());
    page.put_slice(records);
    page.resize(PAGE_BYTES, 0);
    page
}

/// The forwarding records. See the module documentation.
#[derive(Default)]
pub struct ForwardingRecords {
    /// The owner and generation of each id.
    records: BTreeMap<(IdKind, u128), (OwningCustomer, u64)>,
    latest_generation: u64,
    backfill_stage: BackfillStage,
    /// The keys on each page, in order of generation. Ids are stored as bytes, which need no padding.
    ids_by_checkpoint_page: BTreeMap<u32, Vec<(IdKind, [u8; 16])>>,
    /// The pages that have changed since the last checkpoint. After a restart, those are all.
    dirty_pages: BTreeSet<u32>,
}

impl ForwardingRecords {
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub fn stage(&self) -> BackfillStage {
        self.backfill_stage
    }

    pub(crate) fn advance_backfill_stage(&mut self, stage: BackfillStage) {
        self.backfill_stage = self.backfill_stage.max(stage);
    }

    pub(crate) fn get(&self, kind: IdKind, id: u128) -> Option<IdEntry<()>> {
        let (owner, forwarding_generation) = *self.records.get(&(kind, id))?;
        Some(IdEntry {
            id_with_owner: IdWithOwner { kind, id, owner },
            forwarding_generation,
            action_or_status: (),
        })
    }

    /// Returns whether the id's record names a slot other than this owner's.
    pub fn conflicts_with(&self, object: &IdWithOwner) -> bool {
        self.get(object.kind, object.id)
            .is_some_and(|record| !record.id_with_owner.owner.shares_slot(object.owner))
    }

    pub(crate) fn apply(&mut self, change: &IdEntry<ForwardingRecordChange>) {
        let IdWithOwner { kind, id, .. } = change.id_with_owner;
        let is_expected = self
            .get(kind, id)
            .is_some_and(|record| record.forwarding_generation == change.forwarding_generation);
        match change.action_or_status {
            ForwardingRecordChange::Claim if !is_expected && self.conflicts_with(&change.id_with_owner) => {}
            ForwardingRecordChange::Claim | ForwardingRecordChange::RegisterExistingObject => {
                self.latest_generation += 1;
                self.insert(change.id_with_owner, self.latest_generation);
            }
            ForwardingRecordChange::Release => {
                if is_expected {
                    self.remove(kind, id);
                }
            }
        }
    }

    fn insert(&mut self, IdWithOwner { kind, id, owner }: IdWithOwner, generation: u64) {
        self.remove(kind, id);
        self.records.insert((kind, id), (owner, generation));
        self.ids_by_checkpoint_page
            .entry(page_of_generation(generation))
            .or_default()
            .push((kind, id.to_le_bytes()));
        self.dirty_pages.insert(page_of_generation(generation));
    }

    fn remove(&mut self, kind: IdKind, id: u128) {
        let Some((_, generation)) = self.records.remove(&(kind, id)) else { return };
        let page = page_of_generation(generation);
        self.ids_by_checkpoint_page.entry(page).or_default().retain(|key| *key != (kind, id.to_le_bytes()));
        self.dirty_pages.insert(page);
    }

    /// Drops the records whose home slot is not one of these.
    pub(crate) fn retain_served_slots(&mut self, served: &Slots) {
        self.records.retain(|(_, id), _| served.has(home_slot_of_id(*id)));
        for (page, keys) in &mut self.ids_by_checkpoint_page {
            keys.retain(|(_, id)| served.has(home_slot_of_id(u128::from_le_bytes(*id))));
            keys.shrink_to_fit();
            self.dirty_pages.insert(*page);
        }
    }

    /// Encodes all records, in order.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.records.len() * ID_ENTRY_BYTES);
        for (&(kind, id), &(owner, forwarding_generation)) in &self.records {
            IdEntry {
                id_with_owner: IdWithOwner { kind, id, owner },
                forwarding_generation,
                action_or_status: (),
            }
            .encode_into(&mut bytes);
        }
        bytes
    }

    /// Returns the changes since the previous call. An unused table has no pages, so that earlier releases can
    /// read the checkpoint.
    pub(crate) fn take_page_changes(&mut self) -> ForwardingPageChanges {
        let (mut changes, dirty) = (ForwardingPageChanges::default(), std::mem::take(&mut self.dirty_pages));
        let id = |page| PageId { table: FORWARDING_RECORDS_TABLE_ID, page };
        if self.latest_generation > 0 || self.backfill_stage != BackfillStage::Pending {
            changes
                .pages_to_write
                .push((id(0), encode_page(self.latest_generation, self.backfill_stage, &[])));
        }
        self.ids_by_checkpoint_page.retain(|_, keys| !keys.is_empty());
        for (page, keys) in &self.ids_by_checkpoint_page {
            if !dirty.contains(page) {
                changes.unchanged_pages.insert(*page);
                continue;
            }
            let mut records = Vec::with_capacity(keys.len() * ID_ENTRY_BYTES);
            for record in keys.iter().filter_map(|(kind, id)| self.get(*kind, u128::from_le_bytes(*id))) {
                record.encode_into(&mut records);
            }
            changes.pages_to_write.push((id(*page), encode_page(0, BackfillStage::Pending, &records)));
        }
        changes
    }

    /// Restores one checkpoint page, or returns why it is invalid.
    pub(crate) fn restore(&mut self, page: &[u8]) -> Result<(), CheckpointTableError> {
        self.restore_page(page).ok_or(CheckpointTableError::MalformedForwardingRecords)
    }

    fn restore_page(&mut self, page: &[u8]) -> Option<()> {
        let (forwarding_generation, rest) = page.split_first_chunk::<8>()?;
        let (count, rest) = rest.split_first_chunk::<2>()?;
        let (stage, rest) = rest.split_first()?;
        self.latest_generation = self.latest_generation.max(u64::from_le_bytes(*forwarding_generation));
        self.advance_backfill_stage(BackfillStage::from_number(*stage)?);
        let records = rest.get(..usize::from(u16::from_le_bytes(*count)) * ID_ENTRY_BYTES)?;
        for IdEntry { id_with_owner, forwarding_generation, .. } in id_entries::decode::<()>(records)? {
            self.insert(id_with_owner, forwarding_generation);
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes a checkpoint, checks that it restores the records, and returns the number of pages written.
    fn write_and_verify_checkpoint(
        records: &mut ForwardingRecords,
        disk: &mut BTreeMap<u32, Vec<u8>>,
    ) -> usize {
        let changes = records.take_page_changes();
        let written = changes.pages_to_write.len();
        disk.retain(|page, _| changes.unchanged_pages.contains(page));
        disk.extend(changes.pages_to_write.into_iter().map(|(id, bytes)| (id.page, bytes)));
        let mut restored = ForwardingRecords::default();
        for page in disk.values() {
            restored.restore(page).unwrap();
        }
        assert_eq!(
            (restored.latest_generation, restored.to_bytes()),
            (records.latest_generation, records.to_bytes())
        );
        written
    }

    #[test]
    fn checkpoint_writes_only_changed_pages() {
        let change = |id, generation, action_or_status| IdEntry {
            id_with_owner: IdWithOwner { kind: IdKind::Loan, id, owner: OwningCustomer(7) },
            forwarding_generation: generation,
            action_or_status,
        };
        let (mut records, mut disk) = (ForwardingRecords::default(), BTreeMap::new());
        assert_eq!(write_and_verify_checkpoint(&mut records, &mut disk), 0);
        for id in 1..=6_000 {
            records.apply(&change(id, 0, ForwardingRecordChange::Claim));
        }
        assert_eq!(write_and_verify_checkpoint(&mut records, &mut disk), 1 + 4);
        assert_eq!(write_and_verify_checkpoint(&mut records, &mut disk), 1);
        records.apply(&change(5, 5, ForwardingRecordChange::Release));
        assert_eq!(write_and_verify_checkpoint(&mut records, &mut disk), 1 + 1);
        records.apply(&change(2_000, 0, ForwardingRecordChange::RegisterExistingObject));
        assert_eq!(write_and_verify_checkpoint(&mut records, &mut disk), 1 + 2);
        records.retain_served_slots(&Slots::NONE);
        assert_eq!((write_and_verify_checkpoint(&mut records, &mut disk), disk.len()), (1, 1));
    }
}
