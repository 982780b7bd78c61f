//! The in-memory tail of the journal: the open chunk, and full chunks until storage has sealed them.
//!
//! **Invariants.** Records are append-only. A chunk is closed exactly when it holds [`CHUNK_RECORDS`] and
//! another record is to be appended. Every record is always either here or in a sealed segment.

use crate::account::Balances;
use crate::accounts::{index_to_slot, slot_to_index};
use crate::bank_ids::HighestIds;
use crate::journal::{CHUNK_RECORDS, Chunk, OpeningBalance, PartialPost};
use crate::quantity::{AccountSlot, Amount, RecordNumber, Timestamp, TransferId};
use crate::slots::{SlotIndex, hash_of};
use crate::transfer::{Transfer, TransferFlags};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// The in-memory indexes over one chunk of the tail.
#[derive(Clone)]
struct ChunkIndex {
    ids: SlotIndex,
    highest_ids: HighestIds,
    resolution_by_pending_id: BTreeMap<TransferId, u32>,
}

impl ChunkIndex {
    fn new() -> Self {
        let ids = SlotIndex::with_capacity(CHUNK_RECORDS);
        Self { ids, highest_ids: HighestIds::default(), resolution_by_pending_id: BTreeMap::new() }
    }

    #[inline(always)]
    fn find<'a>(&self, chunk: &'a Chunk, id: TransferId) -> Option<&'a Transfer> {
        if self.highest_ids.is_above_recorded_ids(id.get()) {
            return None;
        }
        let record_at = |position| &chunk.records[slot_to_index(AccountSlot::new(position))];
        self.ids.find(hash_of(id.get()), |position| record_at(position).id == id).map(record_at)
    }

    fn resolving_transfer<'a>(&self, chunk: &'a Chunk, pending_id: TransferId) -> Option<&'a Transfer> {
        let position = self.resolution_by_pending_id.get(&pending_id)?;
        chunk.records.get(slot_to_index(AccountSlot::new(*position)))
    }

    #[inline(always)]
    fn insert(&mut self, record: &Transfer, position: u32) {
        if !record.id.is_zero() {
            self.ids.insert(hash_of(record.id.get()), position);
            self.highest_ids.record(record.id.get());
        }
        if !record.ended_pending_id().is_zero() {
            self.resolution_by_pending_id.insert(record.pending_id, position);
        }
    }
}

fn empty_chunk(number: u32) -> Chunk {
    Chunk {
        number,
        records: Vec::with_capacity(CHUNK_RECORDS),
        touches: Vec::new(),
        slots: Vec::with_capacity(CHUNK_RECORDS),
        part_posts: Vec::new(),
    }
}

/// Writes to the unused part of a buffer with one element per record, so that the kernel maps its pages.
fn prefault_buffer<T: Clone + Default>(buffer: &mut Vec<T>) {
    let len = buffer.len();
    buffer.reserve_exact(CHUNK_RECORDS.saturating_sub(len));
    buffer.resize(CHUNK_RECORDS.max(len), T::default());
    core::hint::black_box(&mut *buffer).truncate(len);
}

/// The tail of the journal. See the module documentation.
pub struct Tail {
    open_chunk: Chunk,
    open_chunk_index: ChunkIndex,
    full_chunks: VecDeque<(Arc<Chunk>, ChunkIndex)>,
    /// An upper bound of the ids in the full chunks, so that a time-ordered id need not be compared with each.
    highest_ids_in_full_chunks: HighestIds,
    /// An empty chunk whose memory is already mapped, usually that of an evicted one. Using it avoids page faults.
    spare_chunk: Option<(Chunk, ChunkIndex)>,
    last_transfer_timestamp: Timestamp,
}

impl Clone for Tail {
    /// A preview appends to its clone, so the buffers keep their capacity. It needs no spare chunk.
    fn clone(&self) -> Self {
        let Chunk { number, records, touches, slots, part_posts } = &self.open_chunk;
        Self {
            open_chunk: Chunk {
                number: *number,
                records: clone_with_capacity(records),
                touches: clone_with_capacity(touches),
                slots: clone_with_capacity(slots),
                part_posts: part_posts.clone(),
            },
            open_chunk_index: self.open_chunk_index.clone(),
            full_chunks: self.full_chunks.clone(),
            spare_chunk: None,
            ..*self
        }
    }
}

fn clone_with_capacity<T: Clone>(buffer: &Vec<T>) -> Vec<T> {
    let mut clone = Vec::with_capacity(buffer.capacity());
    clone.extend_from_slice(buffer);
    clone
}

impl Tail {
    pub(crate) fn new() -> Self {
        Self::restore(empty_chunk(0), Timestamp::ZERO)
    }

    /// Restores the tail from a checkpoint's open chunk.
    pub(crate) fn restore(open_chunk: Chunk, last_transfer_timestamp: Timestamp) -> Self {
        let mut open_chunk_index = ChunkIndex::new();
        for (position, record) in open_chunk.records.iter().enumerate() {
            open_chunk_index.insert(record, index_to_slot(position).get());
        }
        let (full_chunks, highest_ids_in_full_chunks) = Default::default();
        Self {
            open_chunk,
            open_chunk_index,
            full_chunks,
            highest_ids_in_full_chunks,
            spare_chunk: None,
            last_transfer_timestamp,
        }
    }

    /// Maps the memory of the open chunk and of the next one.
    pub(crate) fn prefault(&mut self) {
        let (spare, spare_index) =
            self.spare_chunk.get_or_insert_with(|| (empty_chunk(0), ChunkIndex::new()));
        core::hint::black_box(spare_index).ids.clear();
        for chunk in [&mut self.open_chunk, spare] {
            prefault_buffer(&mut chunk.records);
            prefault_buffer(&mut chunk.slots);
        }
    }

    /// Returns the timestamp of the most recent transfer, or zero if there is none.
    pub fn last_transfer_timestamp(&self) -> Timestamp {
        self.last_transfer_timestamp
    }

    /// Returns the number of records in the journal, including sealed ones.
    pub fn next_number(&self) -> RecordNumber {
        let open_records = u64::try_from(self.open_chunk.records.len()).unwrap_or(u64::MAX);
        RecordNumber::new(self.open_chunk.first_record_number().get().saturating_add(open_records))
    }

    /// Returns the open chunk, to which records are appended.
    pub fn open_chunk(&self) -> &Chunk {
        &self.open_chunk
    }

    /// Returns the full chunks that storage has not sealed yet, oldest first.
    pub fn full_chunks(&self) -> impl DoubleEndedIterator<Item = &Arc<Chunk>> {
        self.full_chunks.iter().map(|(chunk, _)| chunk)
    }

    /// Returns all chunks of the tail, oldest first.
    pub fn chunks(&self) -> impl DoubleEndedIterator<Item = &Chunk> {
        self.full_chunks.iter().map(|(chunk, _)| &**chunk).chain(core::iter::once(&self.open_chunk))
    }

    /// Returns the record with this id: a transfer or a burned-id marker.
    #[inline]
    pub fn find(&self, id: TransferId) -> Option<&Transfer> {
        if let Some(record) = self.open_chunk_index.find(&self.open_chunk, id) {
            return Some(record);
        }
        if self.highest_ids_in_full_chunks.is_above_recorded_ids(id.get()) {
            return None;
        }
        self.full_chunks.iter().rev().find_map(|(chunk, index)| index.find(chunk, id))
    }

    /// Prefetches an id's home bucket in the indexes that will be searched for it and in the index that it
    /// will be inserted into.
    #[inline(always)]
    pub(crate) fn prefetch_index_entries(&self, id: TransferId) {
        let hash = hash_of(id.get());
        self.open_chunk_index.ids.prefetch(hash);
        if !self.highest_ids_in_full_chunks.is_above_recorded_ids(id.get()) {
            let searched = self
                .full_chunks
                .iter()
                .filter(|(_, index)| !index.highest_ids.is_above_recorded_ids(id.get()));
            searched.for_each(|(_, index)| index.ids.prefetch(hash));
        }
    }

    /// Prefetches an id's home bucket only in the index that it will be inserted into.
    #[inline]
    pub(crate) fn prefetch_insertion(&self, id: TransferId) {
        self.open_chunk_index.ids.prefetch(hash_of(id.get()));
    }

    /// Returns the post, void or expiry that ended a pending transfer.
    pub fn resolution(&self, pending_id: TransferId) -> Option<&Transfer> {
        if let Some(record) = self.open_chunk_index.resolving_transfer(&self.open_chunk, pending_id) {
            return Some(record);
        }
        self.full_chunks.iter().rev().find_map(|(chunk, index)| index.resolving_transfer(chunk, pending_id))
    }

    /// Returns whether a transfer in the tail has exactly this timestamp.
    pub fn has_timestamp(&self, timestamp: Timestamp) -> bool {
        self.chunks().any(|chunk| {
            let first = chunk.records.partition_point(|record| record.timestamp < timestamp);
            chunk.records[first..]
                .iter()
                .take_while(|record| record.timestamp == timestamp)
                .any(Transfer::is_money_transfer)
        })
    }

    /// Makes space for one record and returns the number of its chunk plus one. The accounts that the record
    /// touches must be marked with this value.
    #[inline]
    pub(crate) fn reserve_record_space(&mut self) -> u32 {
        if self.open_chunk.records.len() == CHUNK_RECORDS {
            self.close_chunk();
        }
        self.open_chunk.number.checked_add(1).expect("a journal has fewer than 2^32 chunks")
    }

    #[cold]
    fn close_chunk(&mut self) {
        let number = self.open_chunk.number.checked_add(1).expect("a journal has fewer than 2^32 chunks");
        let (mut next, index) =
            self.spare_chunk.take().unwrap_or_else(|| (empty_chunk(number), ChunkIndex::new()));
        next.number = number;
        let chunk = core::mem::replace(&mut self.open_chunk, next);
        let index = core::mem::replace(&mut self.open_chunk_index, index);
        self.highest_ids_in_full_chunks.merge(index.highest_ids);
        self.full_chunks.push_back((Arc::new(chunk), index));
    }

    /// Records an account's first entry in the open chunk, with its prior recorded balances and `previous`: one
    /// plus the number of the last earlier chunk with an entry for the account, or zero if there is none.
    #[inline]
    pub(crate) fn record_first_account_entry(&mut self, slot: AccountSlot, opening: Balances, previous: u32) {
        self.open_chunk.touches.push(OpeningBalance { opening, slot, previous, reserved: 0 });
    }

    /// Appends a record after space was made for it.
    #[inline]
    pub(crate) fn push(&mut self, record: &Transfer, slots: [AccountSlot; 2]) {
        assert!(
            record.timestamp >= self.last_transfer_timestamp,
            "timestamps must not decrease along the journal"
        );
        self.last_transfer_timestamp = record.timestamp;
        let position = index_to_slot(self.open_chunk.records.len()).get();
        self.open_chunk_index.insert(record, position);
        self.open_chunk.records.push(*record);
        self.open_chunk.slots.push(slots);
    }

    /// Records that the next record posts less than its pending transfer reserved.
    #[inline]
    pub(crate) fn record_partial_post(&mut self, pending_amount: Amount) {
        let position = index_to_slot(self.open_chunk.records.len()).get();
        self.open_chunk.part_posts.push(PartialPost { pending_amount, position, reserved: [0; 3] });
    }

    /// Evicts a full chunk that storage has sealed and indexed. Does nothing if the chunk is unknown or not
    /// the oldest.
    pub(crate) fn evict_chunk(&mut self, number: u32) {
        let is_next = self.full_chunks.front().is_some_and(|(chunk, _)| chunk.number == number);
        let Some((chunk, mut index)) = self.full_chunks.pop_front_if(|_| is_next) else { return };
        if let Ok(mut chunk) = Arc::try_unwrap(chunk) {
            chunk.records.clear();
            chunk.touches.clear();
            chunk.slots.clear();
            chunk.part_posts.clear();
            index.ids.clear();
            index.highest_ids = HighestIds::default();
            index.resolution_by_pending_id.clear();
            self.spare_chunk = Some((chunk, index));
        }
    }
}

/// Builds the marker record for a permanently rejected id.
pub(crate) fn rejected_id_record(id: TransferId, timestamp: Timestamp) -> Transfer {
    Transfer { id, flags: TransferFlags::BURNED, timestamp, ..Transfer::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefaulting_changes_no_record() {
        let ids = (1..).take(CHUNK_RECORDS + 2).map(TransferId::new);
        let mut tail = Tail::new();
        for (position, id) in ids.clone().enumerate() {
            if [0, 7, CHUNK_RECORDS, CHUNK_RECORDS + 1].contains(&position) {
                tail.prefault();
            }
            tail.reserve_record_space();
            tail.push(&Transfer { id, ..Transfer::default() }, [AccountSlot::new(1); 2]);
        }
        let sizes = tail.chunks().map(|chunk| (chunk.number, chunk.records.len(), chunk.slots.len()));
        assert_eq!(sizes.collect::<Vec<_>>(), [(0, CHUNK_RECORDS, CHUNK_RECORDS), (1, 2, 2)]);
        for id in ids {
            assert_eq!(tail.find(id).map(|record| record.id), Some(id));
        }
    }
}
