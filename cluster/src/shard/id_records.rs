//! The forwarding records of one shard: for each id whose home slot the shard serves and whose object is on
//! another shard, the object's owner. `node/router/id_claims.rs` describes the protocol that writes them.
//!
//! **Invariant.** Every write gives the record a generation that no record of this id has had before, so a
//! change that names a generation has no effect if anything was written in between.
//!
//! **Limit.** The records stay in memory, and every checkpoint writes all of them.

use crate::shard::id_entries::{self, BackfillStage, ByteCode, ENTRY_BYTES, IdEntry, RecordChange};
use crate::shard::new_ids::{IdKind, OwnedId, Owner, home_slot};
use bytes::BufMut;
use fen_book::home::Slots;
use fen_store::checkpoint::PAGE_BYTES;
use std::collections::BTreeMap;

/// The table number of the records in a checkpoint.
pub(crate) const TABLE: u16 = 270;

/// A page starts with the latest generation (`u64`), its number of records (`u16`) and the stage.
const HEADER_BYTES: usize = 11;
const RECORDS_PER_PAGE: usize = (PAGE_BYTES - HEADER_BYTES) / ENTRY_BYTES;

/// The forwarding records. See the module documentation.
#[derive(Default)]
pub(crate) struct IdRecords {
    /// The owner and generation of each id.
    records: BTreeMap<(IdKind, u128), (Owner, u64)>,
    generation: u64,
    stage: BackfillStage,
}

impl IdRecords {
    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub(crate) fn stage(&self) -> BackfillStage {
        self.stage
    }

    pub(crate) fn advance_to(&mut self, stage: BackfillStage) {
        self.stage = self.stage.max(stage);
    }

    pub(crate) fn get(&self, kind: IdKind, id: u128) -> Option<IdEntry<()>> {
        let (owner, generation) = *self.records.get(&(kind, id))?;
        Some(IdEntry { object: OwnedId { kind, id, owner }, generation, code: () })
    }

    /// Returns whether the id's record names a slot other than this owner's.
    pub(crate) fn conflicts_with(&self, object: &OwnedId) -> bool {
        self.get(object.kind, object.id).is_some_and(|record| !record.object.owner.shares_slot(object.owner))
    }

    pub(crate) fn apply(&mut self, change: &IdEntry<RecordChange>) {
        let OwnedId { kind, id, owner } = change.object;
        let is_expected = self.get(kind, id).is_some_and(|record| record.generation == change.generation);
        match change.code {
            RecordChange::Claim if !is_expected && self.conflicts_with(&change.object) => {}
            RecordChange::Claim | RecordChange::Register => {
                self.generation += 1;
                self.records.insert((kind, id), (owner, self.generation));
            }
            RecordChange::Release => {
                if is_expected {
                    self.records.remove(&(kind, id));
                }
            }
        }
    }

    /// Drops the records whose home slot is not one of these.
    pub(crate) fn retain(&mut self, served: &Slots) {
        self.records.retain(|(_, id), _| served.has(home_slot(*id)));
    }

    /// Encodes all records, in order.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.records.len() * ENTRY_BYTES);
        for (&(kind, id), &(owner, generation)) in &self.records {
            IdEntry { object: OwnedId { kind, id, owner }, generation, code: () }.put(&mut bytes);
        }
        bytes
    }

    /// Encodes the table as checkpoint pages. An unused table has none, so that earlier releases can read the
    /// checkpoint.
    pub(crate) fn pages(&self) -> Vec<Vec<u8>> {
        let page = |records: &[u8]| {
            let mut page = Vec::with_capacity(PAGE_BYTES);
            page.put_u64_le(self.generation);
            page.put_u16_le(u16::try_from(records.len() / ENTRY_BYTES).expect("a page has few records"));
            page.put_u8(self.stage.number());
            page.put_slice(records);
            page.resize(PAGE_BYTES, 0);
            page
        };
        if self.is_empty() && (self.generation > 0 || self.stage != BackfillStage::Pending) {
            return vec![page(&[])];
        }
        self.bytes().chunks(RECORDS_PER_PAGE * ENTRY_BYTES).map(page).collect()
    }

    /// Restores one checkpoint page, or returns why it is invalid.
    pub(crate) fn restore(&mut self, page: &[u8]) -> Result<(), String> {
        self.restore_page(page).ok_or_else(|| "a page of forwarding records is malformed".to_owned())
    }

    fn restore_page(&mut self, page: &[u8]) -> Option<()> {
        let (generation, rest) = page.split_first_chunk::<8>()?;
        let (count, rest) = rest.split_first_chunk::<2>()?;
        let (stage, rest) = rest.split_first()?;
        (self.generation, self.stage) =
            (u64::from_le_bytes(*generation), BackfillStage::from_number(*stage)?);
        let records = rest.get(..usize::from(u16::from_le_bytes(*count)) * ENTRY_BYTES)?;
        for IdEntry { object, generation, .. } in id_entries::decode::<()>(records)? {
            self.records.insert((object.kind, object.id), (object.owner, generation));
        }
        Some(())
    }
}
