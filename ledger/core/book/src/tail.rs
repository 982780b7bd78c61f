//! The in-memory tail of the journal: the open chunk, and full chunks until storage has sealed them.
//!
//! **Invariants.** Records are appended, never changed. A chunk is closed exactly when a record is due and
//! [`CHUNK_RECORDS`] stand in it. A record is here or in a sealed segment, never in neither.

use crate::account::Balances;
use crate::accounts::{index_to_slot, slot_to_index};
use crate::bank_ids::HighestIds;
use crate::journal::{CHUNK_RECORDS, Chunk, OpeningBalance, PartPost};
use crate::quantity::{AccountSlot, Amount, RecordNumber, Timestamp, TransferId};
use crate::slots::{SlotIndex, hash_of};
use crate::transfer::{Transfer, TransferFlags};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// What the book must find in a chunk of the tail.
struct ChunkIndex {
    ids: SlotIndex,
    highest: HighestIds,
    resolutions: BTreeMap<TransferId, u32>,
}

impl ChunkIndex {
    fn new() -> Self {
        let ids = SlotIndex::with_capacity(CHUNK_RECORDS);
        Self { ids, highest: HighestIds::default(), resolutions: BTreeMap::new() }
    }

    #[inline]
    fn find<'a>(&self, chunk: &'a Chunk, id: TransferId) -> Option<&'a Transfer> {
        if self.highest.is_below(id.get()) {
            return None;
        }
        let record_at = |position| &chunk.records[slot_to_index(AccountSlot::new(position))];
        self.ids.find(hash_of(id.get()), |position| record_at(position).id == id).map(record_at)
    }

    fn resolution<'a>(&self, chunk: &'a Chunk, pending_id: TransferId) -> Option<&'a Transfer> {
        let position = self.resolutions.get(&pending_id)?;
        chunk.records.get(slot_to_index(AccountSlot::new(*position)))
    }

    #[inline]
    fn insert(&mut self, record: &Transfer, position: u32) {
        if !record.id.is_zero() {
            self.ids.insert(hash_of(record.id.get()), position);
            self.highest.record(record.id.get());
        }
        if !record.ended_id().is_zero() {
            self.resolutions.insert(record.pending_id, position);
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

/// See the module's words.
pub struct Tail {
    open: Chunk,
    index: ChunkIndex,
    full: VecDeque<(Arc<Chunk>, ChunkIndex)>,
    /// A forgotten chunk's memory: taken again, it costs no page fault.
    spare: Option<(Chunk, ChunkIndex)>,
    last_transfer_timestamp: Timestamp,
}

impl Tail {
    pub(crate) fn new() -> Self {
        Self::restore(empty_chunk(0), Timestamp::ZERO)
    }

    /// Puts the open chunk of a checkpoint into service.
    pub(crate) fn restore(open: Chunk, last_transfer_timestamp: Timestamp) -> Self {
        let mut index = ChunkIndex::new();
        for (position, record) in open.records.iter().enumerate() {
            index.insert(record, index_to_slot(position).get());
        }
        Self { open, index, full: VecDeque::new(), spare: None, last_transfer_timestamp }
    }

    /// The stamp of the newest transfer ever posted; zero where there is none.
    pub fn last_transfer_stamp(&self) -> Timestamp {
        self.last_transfer_timestamp
    }

    /// How many records the journal has, sealed ones included.
    pub fn next_number(&self) -> RecordNumber {
        let open_records = u64::try_from(self.open.records.len()).unwrap_or(u64::MAX);
        RecordNumber::new(self.open.first().get().saturating_add(open_records))
    }

    /// The open chunk; it grows.
    pub fn open_chunk(&self) -> &Chunk {
        &self.open
    }

    /// Full chunks that storage has not sealed yet, oldest first.
    pub fn full_chunks(&self) -> impl DoubleEndedIterator<Item = &Arc<Chunk>> {
        self.full.iter().map(|(chunk, _)| chunk)
    }

    /// All chunks of the tail, oldest first.
    pub fn chunks(&self) -> impl DoubleEndedIterator<Item = &Chunk> {
        self.full.iter().map(|(chunk, _)| &**chunk).chain(core::iter::once(&self.open))
    }

    /// The record with this id: a transfer, or the mark of a burned id.
    #[inline]
    pub fn find(&self, id: TransferId) -> Option<&Transfer> {
        if let Some(record) = self.index.find(&self.open, id) {
            return Some(record);
        }
        self.full.iter().rev().find_map(|(chunk, index)| index.find(chunk, id))
    }

    /// Looks ahead: the entries at an id's home in the indexes that it will be looked for in, and in the one that it will be entered in.
    #[inline]
    pub(crate) fn peek(&self, id: TransferId) -> u64 {
        let hash = hash_of(id.get());
        let full = self.full.iter().filter(|(_, index)| !index.highest.is_below(id.get()));
        full.fold(self.index.ids.peek(hash), |seen, (_, index)| seen ^ index.ids.peek(hash))
    }

    /// The post, void or expiry that ended a pending transfer.
    pub fn resolution(&self, pending_id: TransferId) -> Option<&Transfer> {
        if let Some(record) = self.index.resolution(&self.open, pending_id) {
            return Some(record);
        }
        self.full.iter().rev().find_map(|(chunk, index)| index.resolution(chunk, pending_id))
    }

    /// Whether a transfer of the tail bears exactly this stamp.
    pub fn has_stamp(&self, timestamp: Timestamp) -> bool {
        self.chunks().any(|chunk| {
            let first = chunk.records.partition_point(|record| record.timestamp < timestamp);
            chunk.records[first..]
                .iter()
                .take_while(|record| record.timestamp == timestamp)
                .any(Transfer::is_transfer)
        })
    }

    /// Makes room for one record, and says which chunk it will stand in, plus one: the mark that the accounts
    /// it moves must bear.
    #[inline]
    pub(crate) fn reserve_record(&mut self) -> u32 {
        if self.open.records.len() == CHUNK_RECORDS {
            self.close_chunk();
        }
        self.open.number.checked_add(1).expect("a journal has fewer than 2^32 chunks")
    }

    #[cold]
    fn close_chunk(&mut self) {
        let number = self.open.number.checked_add(1).expect("a journal has fewer than 2^32 chunks");
        let (mut next, index) = self.spare.take().unwrap_or_else(|| (empty_chunk(number), ChunkIndex::new()));
        next.number = number;
        let chunk = core::mem::replace(&mut self.open, next);
        let index = core::mem::replace(&mut self.index, index);
        self.full.push_back((Arc::new(chunk), index));
    }

    /// Notes an account's first entry in the open chunk: what its records came to before, and the mark that it bore.
    #[inline]
    pub(crate) fn touch(&mut self, slot: AccountSlot, opening: Balances, previous: u32) {
        self.open.touches.push(OpeningBalance { opening, slot, previous, reserved: 0 });
    }

    /// Appends a record for which room was made.
    #[inline]
    pub(crate) fn push(&mut self, record: &Transfer, slots: [AccountSlot; 2]) {
        assert!(record.timestamp >= self.last_transfer_timestamp, "stamps never fall along the journal");
        self.last_transfer_timestamp = record.timestamp;
        let position = index_to_slot(self.open.records.len()).get();
        self.index.insert(record, position);
        self.open.records.push(*record);
        self.open.slots.push(slots);
    }

    /// Notes that the record about to be pushed posts less than its pending transfer had reserved.
    #[inline]
    pub(crate) fn record_partial_post(&mut self, pending_amount: Amount) {
        let position = index_to_slot(self.open.records.len()).get();
        self.open.part_posts.push(PartPost { pending_amount, position, reserved: [0; 3] });
    }

    /// Drops a full chunk that storage has sealed and indexed. Out of turn or unknown: nothing happens.
    pub(crate) fn evict(&mut self, number: u32) {
        let is_next = self.full.front().is_some_and(|(chunk, _)| chunk.number == number);
        let Some((chunk, mut index)) = self.full.pop_front_if(|_| is_next) else { return };
        if let Ok(mut chunk) = Arc::try_unwrap(chunk) {
            chunk.records.clear();
            chunk.touches.clear();
            chunk.slots.clear();
            chunk.part_posts.clear();
            index.ids.clear();
            index.highest = HighestIds::default();
            index.resolutions.clear();
            self.spare = Some((chunk, index));
        }
    }
}

/// The mark of an id that was refused for good.
pub(crate) fn burned(id: TransferId, timestamp: Timestamp) -> Transfer {
    Transfer { id, flags: TransferFlags::BURNED, timestamp, ..Transfer::default() }
}
