//! The crossings that are open on their source shard: part of the shard's replicated state.

use crate::shard::cross_shard_transfer::requesters::RequesterNames;
use fen_book::slots::{SlotIndex, hash_of};
use fen_book::{Amount, Book, LedgerCode, Timestamp, Transfer, TransferFlags, TransferId};
use fen_ledger::Total;
use fen_store::checkpoint::PAGE_BYTES;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hint::black_box;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Crossings that may be open on one shard, reserved ones included. A checkpoint copies all of them at once: 10 MiB.
pub const OPEN_MAX: usize = 65_536;

/// The number of the table in a checkpoint.
pub const TABLE: u16 = 256;

/// So many places of crossings that wait no more are kept at least.
const STALE_ENTRIES_MIN: usize = 1_024;

const PAGE_HEADER_BYTES: usize = 16;
const PER_PAGE: usize = (PAGE_BYTES - PAGE_HEADER_BYTES) / size_of::<CrossShardTransfer>();

/// Which step comes next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Stage {
    /// The target has to decide.
    Out = 1,
    /// Both sides hold a reservation; the client or time ends it.
    Reserved = 2,
    /// The source has posted; the leg has to be posted.
    Posting = 3,
    /// The source has released; the leg has to be voided.
    Voiding = 4,
}

/// One open crossing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct CrossShardTransfer {
    /// What was asked for, with the amount that is reserved and the stamp of the reservation. A payment that has one record on each side
    /// bears [`TransferFlags::TO_ELSEWHERE`].
    pub transfer: Transfer,
    /// While posting: how much. While such a payment is out: the number of [who asked](AskerNames) for it.
    pub posted: Amount,
    /// When a reservation lapses; zero is never.
    pub expires_at: u64,
    /// The payee's shard when it was asked for: the clearing account is that of this pair.
    pub target: u32,
    stage: u8,
    reserved: u8,
    /// The payer's shard then, where it is not the one that has this.
    source: [u8; 2],
}

const _: () = assert!(size_of::<CrossShardTransfer>() == 160);

impl CrossShardTransfer {
    /// A transfer that has just been reserved on its source.
    pub fn out(transfer: Transfer, target: u32) -> Self {
        let expiry =
            if transfer.timeout.is_zero() { None } else { transfer.timestamp.checked_after(transfer.timeout) };
        let expires_at = expiry.map_or(0, fen_book::Timestamp::get);
        let stage = Stage::Out as u8;
        Self { transfer, posted: Amount::ZERO, expires_at, target, stage, reserved: 0, source: [0; 2] }
    }

    /// The same, begun on that shard.
    #[must_use]
    pub fn with_source(self, source: u32) -> Self {
        let source = u16::try_from(source).expect("a shard's number has twelve bits");
        Self { source: source.to_le_bytes(), ..self }
    }

    /// The payer's shard when it began, told by the one that has it.
    pub fn source(&self, local_shard: u32) -> u32 {
        let source = u32::from(u16::from_le_bytes(self.source));
        if source == 0 { local_shard } else { source }
    }

    /// The same, reserved on both sides at that moment.
    #[must_use]
    pub fn reserved_at(self, timestamp: Timestamp) -> Self {
        let source = self.source;
        let reserved = Self::out(Transfer { timestamp, ..self.transfer }, self.target);
        Self { stage: Stage::Reserved as u8, source, ..reserved }
    }

    /// Which step comes next.
    pub fn stage(&self) -> Stage {
        match self.stage {
            1 => Stage::Out,
            2 => Stage::Reserved,
            3 => Stage::Posting,
            _voiding => Stage::Voiding,
        }
    }

    /// A payment that has one record on each side, asked for by the one with this number.
    pub fn single_record(transfer: Transfer, target: u32, initiator: u32) -> Self {
        let transfer = Transfer { flags: transfer.flags.with(TransferFlags::TO_ELSEWHERE), ..transfer };
        Self { posted: Amount::new(u128::from(initiator)), ..Self::out(transfer, target) }
    }

    /// Whether it is one.
    pub fn has_one_record(&self) -> bool {
        self.transfer.flags.contains(TransferFlags::TO_ELSEWHERE)
    }

    /// The number of who asked for it, if it is one.
    pub fn initiator(&self) -> u32 {
        u32::try_from(self.posted.get()).unwrap_or_default()
    }

    /// Whether both sides only reserve.
    pub fn is_reservation(&self) -> bool {
        self.transfer.flags.contains(TransferFlags::PENDING)
    }
}

struct CrossShardRow {
    entry: CrossShardTransfer,
    /// Its place among those that wait for a step; not part of the state. Zero where it waits for none.
    sequence: u64,
}

/// See the module.
#[derive(Default)]
pub struct CrossShardTable {
    rows: Vec<Option<CrossShardRow>>,
    index: SlotIndex,
    free: Vec<u32>,
    expiries: BTreeSet<(u64, TransferId)>,
    /// Those that wait for a step, by rising turn, each with its row; some of them have gone on since.
    due: VecDeque<(u64, u32)>,
    /// How many of them still wait.
    due_len: usize,
    last_sequence: u64,
    initiators: RequesterNames,
}

fn row_index(slot: u32) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

impl CrossShardTable {
    /// How many are open.
    pub fn len(&self) -> usize {
        self.index.len()
    }

    /// Whether none is open.
    pub fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// How often a crossing has come to wait for a step since the machine was started.
    pub fn last_sequence(&self) -> u64 {
        self.last_sequence
    }

    /// Who asked for them.
    pub fn initiators(&self) -> &RequesterNames {
        &self.initiators
    }

    /// Takes them back in, as a checkpoint keeps them.
    pub fn restore_initiators(&mut self, names: Vec<String>) {
        self.initiators = RequesterNames::restore(names);
    }

    /// The same, to be changed.
    pub fn initiators_mut(&mut self) -> &mut RequesterNames {
        &mut self.initiators
    }

    /// All of them, in order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &CrossShardTransfer> {
        let mut all: Vec<&CrossShardTransfer> = self.rows.iter().flatten().map(|row| &row.entry).collect();
        all.sort_unstable_by_key(|entry| entry.transfer.id);
        all.into_iter()
    }

    /// What is on its way, or reserved for it, by ledger.
    pub fn in_flight(&self) -> BTreeMap<LedgerCode, Total> {
        let mut sums: BTreeMap<LedgerCode, Total> = BTreeMap::new();
        for row in self.rows.iter().flatten() {
            sums.entry(row.entry.transfer.ledger).or_default().add(row.entry.transfer.amount);
        }
        sums
    }

    fn find(&self, id: TransferId) -> Option<u32> {
        let is_match = |slot| self.row(slot).is_some_and(|row| row.entry.transfer.id == id);
        self.index.find(hash_of(id.get()), is_match)
    }

    fn row(&self, slot: u32) -> Option<&CrossShardRow> {
        self.rows.get(row_index(slot))?.as_ref()
    }

    /// The open crossing of a transfer.
    pub fn get(&self, id: TransferId) -> Option<&CrossShardTransfer> {
        self.row(self.find(id)?).map(|row| &row.entry)
    }

    /// Those that wait for a step and came after `turn`, oldest first, with their turns.
    pub fn due_after(&self, sequence: u64) -> impl Iterator<Item = (u64, &CrossShardTransfer)> {
        let first = self.due.partition_point(|(queued, _)| *queued <= sequence);
        self.due.range(first..).filter_map(|(sequence, slot)| {
            let row = self.row(*slot).filter(|row| row.sequence == *sequence)?;
            Some((*sequence, &row.entry))
        })
    }

    /// How many wait for a step.
    pub fn due_len(&self) -> usize {
        self.due_len
    }

    /// Brings near what is known of a few payments, so that finding one does not wait for the memory of the one before.
    pub fn prefetch(&self, ids: &(impl Iterator<Item = TransferId> + Clone)) {
        let hashes = || ids.clone().map(|id| hash_of(id.get()));
        black_box(hashes().fold(0, |acc, hash| acc ^ self.index.peek(hash)));
        let rows = hashes().filter_map(|hash| self.row(self.index.candidate(hash)?));
        black_box(rows.fold(0, |acc, row| acc ^ row.sequence ^ row.entry.expires_at));
    }

    /// Opens a crossing.
    pub fn insert(&mut self, entry: CrossShardTransfer) {
        let id = entry.transfer.id;
        assert!(self.find(id).is_none(), "a crossing is opened once");
        let slot = self.free.pop().unwrap_or_else(|| {
            self.rows.push(None);
            u32::try_from(self.rows.len() - 1).expect("a shard has fewer than 2^32 open crossings")
        });
        self.rows[row_index(slot)] = Some(CrossShardRow { entry, sequence: 0 });
        self.index.insert(hash_of(id.get()), slot);
        self.enqueue(slot);
    }

    /// Moves a crossing on.
    pub fn advance(&mut self, id: TransferId, stage: Stage, posted: Amount) {
        let slot = self.find(id).expect("an open crossing is moved on");
        let row = self.rows[row_index(slot)].as_mut().expect("what is indexed has a row");
        (row.entry.stage, row.entry.posted) = (stage as u8, posted);
        self.enqueue(slot);
    }

    /// Forgets a crossing.
    pub fn remove(&mut self, id: TransferId) {
        let Some(slot) = self.find(id) else { return };
        self.index.remove(hash_of(id.get()), slot);
        self.free.push(slot);
        let Some(row) = self.rows[row_index(slot)].take() else { return };
        self.due_len -= usize::from(row.sequence != 0);
        if row.entry.expires_at != 0 {
            self.expiries.remove(&(row.entry.expires_at, id));
        }
        if self.is_empty() {
            self.due.clear();
        }
    }

    /// Keeps those that `keep` gives back, as it gives them; answers the ids of the others.
    pub fn retain(&mut self, keep: impl Fn(&CrossShardTransfer) -> Option<CrossShardTransfer>) -> Vec<TransferId> {
        let mut removed = Vec::new();
        let mut retained = Vec::new();
        for entry in self.iter() {
            match keep(entry) {
                Some(entry) => retained.push(entry),
                None => removed.push(entry.transfer.id),
            }
        }
        let initiators = std::mem::take(&mut self.initiators);
        *self = Self { last_sequence: self.last_sequence, initiators, ..Self::default() };
        for entry in retained {
            self.insert(entry);
        }
        removed
    }

    /// Puts a crossing where its stage wants it.
    fn enqueue(&mut self, slot: u32) {
        let row = self.rows[row_index(slot)].as_mut().expect("an open crossing has a row");
        self.due_len -= usize::from(row.sequence != 0);
        row.sequence = 0;
        let expiry_key = (row.entry.expires_at, row.entry.transfer.id);
        match row.entry.stage() {
            Stage::Reserved => {
                if expiry_key.0 != 0 {
                    self.expiries.insert(expiry_key);
                }
            }
            Stage::Out | Stage::Posting | Stage::Voiding => {
                self.last_sequence += 1;
                row.sequence = self.last_sequence;
                self.due.push_back((self.last_sequence, slot));
                self.due_len += 1;
                if expiry_key.0 != 0 {
                    self.expiries.remove(&expiry_key);
                }
            }
        }
        // One that waits for long does not keep the places of all that came and went behind it.
        if self.due.len() > 2 * self.due_len + STALE_ENTRIES_MIN {
            let rows = &self.rows;
            let is_queued =
                |(sequence, slot): &(u64, u32)| rows[row_index(*slot)].as_ref().is_some_and(|row| row.sequence == *sequence);
            self.due.retain(is_queued);
        }
    }

    /// After a command: where nothing is open, nobody has asked for anything.
    pub fn clear_unused_initiators(&mut self) {
        if self.is_empty() {
            self.initiators.clear();
        }
    }

    /// The reservations that the book has let lapse, and that are still open here. One whose payer is about to be another
    /// shard's stays open past its time.
    pub fn expired(&self, book: &Book) -> impl Iterator<Item = TransferId> {
        let due = self.expiries.range(..=(book.clock().get(), TransferId::MAX));
        due.map(|(_, id)| *id).filter(|id| book.pendings().get(*id).is_none())
    }

    /// From now on the legs of those have to be voided.
    pub fn void_expired(&mut self, book: &Book) {
        if self.expiries.is_empty() {
            return;
        }
        for id in self.expired(book).collect::<Vec<_>>() {
            self.advance(id, Stage::Voiding, Amount::ZERO);
        }
    }

    /// The table as pages of a checkpoint.
    pub fn pages(&self) -> Vec<Vec<u8>> {
        let all: Vec<CrossShardTransfer> = self.iter().copied().collect();
        let page = |chunk: &[CrossShardTransfer]| {
            let mut bytes = Vec::with_capacity(PAGE_BYTES);
            bytes.extend_from_slice(&(chunk.len() as u64).to_le_bytes());
            bytes.resize(PAGE_HEADER_BYTES, 0);
            bytes.extend_from_slice(chunk.as_bytes());
            bytes.resize(PAGE_BYTES, 0);
            bytes
        };
        all.chunks(PER_PAGE).map(page).collect()
    }

    /// Takes a page back in; in words, why it cannot be one.
    pub fn restore(&mut self, page: &[u8]) -> Result<(), String> {
        let corrupt = || "a page of open crossings does not hold what it says".to_owned();
        let (count, _) = page.split_first_chunk::<8>().ok_or_else(corrupt)?;
        let count = usize::try_from(u64::from_le_bytes(*count)).unwrap_or(usize::MAX);
        if page.len() != PAGE_BYTES || count > PER_PAGE {
            return Err(corrupt());
        }
        for record in page[PAGE_HEADER_BYTES..].chunks_exact(size_of::<CrossShardTransfer>()).take(count) {
            let entry = CrossShardTransfer::read_from_bytes(record).map_err(|_| corrupt())?;
            if !(1..=4).contains(&entry.stage) || self.find(entry.transfer.id).is_some() {
                return Err(corrupt());
            }
            self.insert(entry);
        }
        Ok(())
    }
}
