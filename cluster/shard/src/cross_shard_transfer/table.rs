//! The table of open cross-shard transfers on their source shard. It is part of the shard's replicated state.
//!
//! A reservation has a complete row here. An undecided payment is stored in the book, and has only a small row
//! (`table/payments.rs`). [`OpenTransfers`] returns both in the same form, which is also that of a checkpoint.

mod payments;
mod view;

pub use view::OpenTransfers;

use crate::cross_shard_transfer::ranges::AcceptedRange;
use crate::cross_shard_transfer::requesters::RequesterNames;
use crate::cross_shard_transfer::steps::LegDecision;
use crate::error::CheckpointTableError;
use fen_book::clearing::SHARD_NUMBER_MAX;
use fen_book::slots::{SlotIndex, hash_of};
use fen_book::{
    AccountId, Amount, Book, CreateTransferStatus, LedgerCode, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_ledger::Total;
use fen_store::checkpoint::PAGE_BYTES;
use payments::{CrossShardPaymentRow, PaymentRows};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The number of transfers that may wait for a step on one target shard before new ones get `Busy`.
/// Reservations that wait for their client do not count.
pub const IN_FLIGHT_PER_TARGET_MAX: usize = 65_536;

/// The table's id in a checkpoint.
pub const CROSS_SHARD_TABLE_ID: u16 = 256;

/// The number of stale queue entries that is tolerated before the queue is compacted.
const STALE_ENTRIES_MIN: usize = 1_024;

const PAGE_HEADER_BYTES: usize = 16;
const TRANSFERS_PER_PAGE: usize = (PAGE_BYTES - PAGE_HEADER_BYTES) / size_of::<CrossShardTransfer>();

/// The stage of a cross-shard transfer, which determines its next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum CrossShardStage {
    /// Waiting for the target shard's decision.
    AwaitingTargetDecision = 1,
    /// Reserved on both sides, until the client ends it or it expires.
    ReservedOnBothShards = 2,
    /// Posted on the source; the target's leg must still be posted.
    Posting = 3,
    /// Released on the source; the target's leg must still be voided.
    Voiding = 4,
}

/// An open cross-shard transfer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct CrossShardTransfer {
    /// The requested transfer, with the reserved amount and the reservation's timestamp. A payment with one
    /// record on each side has [`TransferFlags::TO_OTHER_SHARD`] set.
    pub transfer: Transfer,
    /// The amount to post, in the posting stage. For an undecided single-record payment, the index of its
    /// [initiator](RequesterNames).
    pub posted_amount_or_initiator: Amount,
    /// The expiry time of a reservation, or zero for none.
    pub expires_at: u64,
    /// The payee's shard at the time of the request, which determines the shard pair's clearing account.
    pub target_shard: u32,
    stage: u8,
    /// Whether an incoming payment was rejected because this one holds its id. From behaviour version 6.
    has_id_conflict: u8,
    /// The payer's shard at the time of the request, if it differs from the shard that holds this entry.
    source_shard: [u8; 2],
}

const _: () = assert!(size_of::<CrossShardTransfer>() == 160);

impl CrossShardTransfer {
    /// Creates the entry for a transfer that was just reserved on its source shard.
    #[inline]
    pub fn new_reserved(transfer: Transfer, target_shard: u32) -> Self {
        let expiry = if transfer.timeout.is_zero() {
            None
        } else {
            transfer.timestamp.checked_after(transfer.timeout)
        };
        let expires_at = expiry.map_or(0, fen_book::Timestamp::get);
        let stage = CrossShardStage::AwaitingTargetDecision as u8;
        Self {
            transfer,
            posted_amount_or_initiator: Amount::ZERO,
            expires_at,
            target_shard,
            stage,
            has_id_conflict: 0,
            source_shard: [0; 2],
        }
    }

    /// Sets the shard on which the transfer started.
    #[must_use]
    pub fn with_source_shard(self, source: u32) -> Self {
        let source = u16::try_from(source).expect("a shard number fits into twelve bits");
        Self { source_shard: source.to_le_bytes(), ..self }
    }

    /// Returns the payer's shard at the start of the transfer. `local_shard` is the shard that holds this
    /// entry.
    #[inline]
    pub fn source_shard(&self, local_shard: u32) -> u32 {
        let source = u32::from(u16::from_le_bytes(self.source_shard));
        if source == 0 { local_shard } else { source }
    }

    /// Marks the transfer as reserved on both sides at `timestamp`.
    #[must_use]
    pub fn into_reserved(self, timestamp: Timestamp) -> Self {
        let source_shard = self.source_shard;
        let reserved = Self::new_reserved(Transfer { timestamp, ..self.transfer }, self.target_shard);
        Self { stage: CrossShardStage::ReservedOnBothShards as u8, source_shard, ..reserved }
    }

    /// Returns the current stage.
    #[inline]
    pub fn stage(&self) -> CrossShardStage {
        match self.stage {
            1 => CrossShardStage::AwaitingTargetDecision,
            2 => CrossShardStage::ReservedOnBothShards,
            3 => CrossShardStage::Posting,
            _voiding => CrossShardStage::Voiding,
        }
    }

    /// Creates the entry for a payment with one record on each side, given the index of its initiator.
    #[inline]
    pub fn new_single_record(transfer: Transfer, target: u32, initiator: u32) -> Self {
        let transfer = Transfer { flags: transfer.flags.with(TransferFlags::TO_OTHER_SHARD), ..transfer };
        Self {
            posted_amount_or_initiator: Amount::new(u128::from(initiator)),
            ..Self::new_reserved(transfer, target)
        }
    }

    /// Returns whether this is a payment with one record on each side.
    #[inline]
    pub fn has_one_record(&self) -> bool {
        self.transfer.flags.contains(TransferFlags::TO_OTHER_SHARD)
    }

    /// Returns the initiator's index of a single-record payment.
    #[inline]
    pub fn initiator_index(&self) -> u32 {
        u32::try_from(self.posted_amount_or_initiator.get()).unwrap_or_default()
    }

    /// Returns the timestamp by which a range can name this decision, or `None` if it needs its own record.
    #[inline]
    pub fn timestamp_if_accepted(&self, decision: &LegDecision) -> Option<Timestamp> {
        let in_full = LegDecision::new(self.transfer.id, CreateTransferStatus::Created, self.transfer.amount);
        (self.has_one_record() && *decision == in_full).then_some(self.transfer.timestamp)
    }

    /// Returns whether the transfer only reserves funds on both sides.
    pub fn is_reservation(&self) -> bool {
        self.transfer.flags.contains(TransferFlags::PENDING)
    }
}

struct CrossShardRow {
    transfer: CrossShardTransfer,
    /// The sequence number in the queue of transfers awaiting a step, or zero if it is not queued. Not part
    /// of the replicated state.
    step_queue_sequence: u64,
}

/// The open cross-shard transfers of a source shard.
#[derive(Default)]
pub struct CrossShardTable {
    rows: Vec<Option<CrossShardRow>>,
    row_index_by_id: SlotIndex,
    free_rows: Vec<u32>,
    expiries: BTreeSet<(u64, TransferId)>,
    /// The reservations among `rows`, by payee.
    reservations_by_payee: BTreeSet<(AccountId, TransferId)>,
    /// The number and the total amount of `rows` in each ledger that has any.
    row_totals_by_ledger: BTreeMap<LedgerCode, (usize, Total)>,
    undecided_payments: PaymentRows,
    /// The queue of transfers awaiting a step, as ascending sequence numbers with their rows. Some entries
    /// are stale.
    step_queue: VecDeque<(u64, u32)>,
    /// The number of queue entries that are not stale.
    step_queue_live_count: usize,
    /// The same plus the undecided payments, for each target shard, indexed by shard number.
    backlog_by_target_shard: Vec<usize>,
    last_step_queue_sequence: u64,
    initiator_names: RequesterNames,
}

fn row_index(slot: u32) -> usize {
    usize::try_from(slot).unwrap_or(usize::MAX)
}

impl CrossShardTable {
    /// Returns the number of open transfers.
    pub fn len(&self) -> usize {
        self.row_index_by_id.len() + self.undecided_payments.len()
    }

    /// Returns whether no transfer is open.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns how many times a transfer was queued for a step since the state machine started.
    pub fn last_sequence(&self) -> u64 {
        self.last_step_queue_sequence
    }

    /// Returns the initiators of the open transfers.
    pub fn initiators(&self) -> &RequesterNames {
        &self.initiator_names
    }

    /// Restores the initiator names from a checkpoint.
    pub fn restore_initiators(&mut self, names: Vec<String>) {
        self.initiator_names = RequesterNames::restore(names);
    }

    /// Returns the initiators mutably.
    pub fn initiators_mut(&mut self) -> &mut RequesterNames {
        &mut self.initiator_names
    }

    #[inline]
    fn find_row_number(&self, id: TransferId) -> Option<u32> {
        let is_match = |slot| self.row(slot).is_some_and(|row| row.transfer.transfer.id == id);
        self.row_index_by_id.find(hash_of(id.get()), is_match)
    }

    #[inline]
    fn row(&self, slot: u32) -> Option<&CrossShardRow> {
        self.rows.get(row_index(slot))?.as_ref()
    }

    /// Returns the number of transfers awaiting a step.
    pub fn due_len(&self) -> usize {
        self.step_queue_live_count + self.undecided_payments.len()
    }

    /// Returns the target shards for which at least [`IN_FLIGHT_PER_TARGET_MAX`] transfers await a step.
    pub fn congested_targets(&self) -> impl Iterator<Item = u32> {
        (0..)
            .zip(&self.backlog_by_target_shard)
            .filter(|(_, due)| **due >= IN_FLIGHT_PER_TARGET_MAX)
            .map(|(target, _)| target)
    }

    /// Opens a cross-shard transfer.
    #[inline]
    pub fn insert(&mut self, entry: CrossShardTransfer) {
        if entry.has_one_record() {
            self.push_payment_row(CrossShardPaymentRow::from_transfer(&entry));
        } else {
            self.add_target_shard(entry.target_shard);
            self.insert_complete_row(entry);
        }
    }

    /// Opens a payment that was reserved on this shard at `timestamp`, given its target shard and the index of its initiator.
    #[inline]
    pub(crate) fn insert_payment(
        &mut self,
        payment: &Transfer,
        timestamp: Timestamp,
        (target, initiator): (u32, u32),
    ) {
        self.push_payment_row(CrossShardPaymentRow::new(payment, timestamp, (target, initiator)));
    }

    #[inline]
    fn push_payment_row(&mut self, mut row: CrossShardPaymentRow) {
        self.add_target_shard(row.target_shard);
        self.backlog_by_target_shard[row_index(row.target_shard)] += 1;
        self.last_step_queue_sequence += 1;
        row.step_queue_sequence = self.last_step_queue_sequence;
        self.undecided_payments.push(row);
    }

    #[inline]
    fn add_target_shard(&mut self, shard: u32) {
        if self.backlog_by_target_shard.len() <= row_index(shard) {
            self.backlog_by_target_shard.resize(row_index(shard) + 1, 0);
        }
    }

    fn insert_complete_row(&mut self, transfer: CrossShardTransfer) {
        let id = transfer.transfer.id;
        assert!(self.find_row_number(id).is_none(), "a cross-shard transfer is opened only once");
        let slot = self.free_rows.pop().unwrap_or_else(|| {
            self.rows.push(None);
            u32::try_from(self.rows.len() - 1)
                .expect("a shard has fewer than 2^32 open cross-shard transfers")
        });
        self.rows[row_index(slot)] = Some(CrossShardRow { transfer, step_queue_sequence: 0 });
        self.row_index_by_id.insert(hash_of(id.get()), slot);
        self.add_to_summaries(&transfer);
        self.enqueue_by_stage(slot);
    }

    fn add_to_summaries(&mut self, open: &CrossShardTransfer) {
        let Transfer { id, credit_account_id, amount, ledger, .. } = open.transfer;
        if open.is_reservation() {
            self.reservations_by_payee.insert((credit_account_id, id));
        }
        let (count, total) = self.row_totals_by_ledger.entry(ledger).or_default();
        *count += 1;
        total.add(amount);
    }

    fn remove_from_summaries(&mut self, open: &CrossShardTransfer) {
        let Transfer { id, credit_account_id, amount, ledger, .. } = open.transfer;
        self.reservations_by_payee.remove(&(credit_account_id, id));
        let Entry::Occupied(mut entry) = self.row_totals_by_ledger.entry(ledger) else { return };
        let ((count, total), mut removed) = (entry.get_mut(), Total::default());
        removed.add(amount);
        total.exclude(removed);
        *count -= 1;
        if *count == 0 {
            entry.remove();
        }
    }

    /// Passes the undecided payments in a range to `decide`, oldest first, and removes those for which it returns
    /// `true`.
    pub(crate) fn remove_payments(
        &mut self,
        range: AcceptedRange,
        mut decide: impl FnMut(&CrossShardPaymentRow) -> bool,
    ) {
        self.undecided_payments.remove_within(range, |row| {
            let is_decided = decide(row);
            self.backlog_by_target_shard[row_index(row.target_shard)] -= usize::from(is_decided);
            is_decided
        });
    }

    /// Moves a transfer to another stage.
    pub fn advance_stage(&mut self, id: TransferId, stage: CrossShardStage, posted: Amount) {
        let slot = self.find_row_number(id).expect("only an open cross-shard transfer is advanced");
        let row = self.rows[row_index(slot)].as_mut().expect("an indexed transfer has a row");
        (row.transfer.stage, row.transfer.posted_amount_or_initiator) = (stage as u8, posted);
        self.enqueue_by_stage(slot);
    }

    /// Records that an incoming payment was rejected because the undecided payment that was reserved at `timestamp`
    /// holds its id.
    pub fn mark_contested(&mut self, timestamp: Timestamp) {
        if let Some(row) = self.undecided_payments.get_mut(timestamp) {
            row.has_id_conflict = 1;
        }
    }

    /// Removes a transfer that has a complete row.
    pub fn remove(&mut self, id: TransferId) {
        let Some(slot) = self.find_row_number(id) else { return };
        self.row_index_by_id.remove(hash_of(id.get()), slot);
        self.free_rows.push(slot);
        let Some(row) = self.rows[row_index(slot)].take() else { return };
        self.remove_from_summaries(&row.transfer);
        self.step_queue_live_count -= usize::from(row.step_queue_sequence != 0);
        self.backlog_by_target_shard[row_index(row.transfer.target_shard)] -=
            usize::from(row.step_queue_sequence != 0);
        if row.transfer.expires_at != 0 {
            self.expiries.remove(&(row.transfer.expires_at, id));
        }
        if self.row_index_by_id.is_empty() {
            // The next batch then gets adjacent rows, instead of those freed in the order of the decisions.
            self.rows.clear();
            self.free_rows.clear();
            self.step_queue.clear();
        }
    }

    /// Replaces each transfer with the result of `keep`. Removes those for which it returns `None`, and
    /// returns their ids.
    pub fn update_or_remove(
        &mut self,
        book: &Book,
        keep: impl Fn(&CrossShardTransfer) -> Option<CrossShardTransfer>,
    ) -> Vec<TransferId> {
        let mut removed = Vec::new();
        let mut retained = Vec::new();
        for entry in OpenTransfers::new(self, book).by_id() {
            match keep(&entry) {
                Some(entry) => retained.push(entry),
                None => removed.push(entry.transfer.id),
            }
        }
        let initiator_names = std::mem::take(&mut self.initiator_names);
        *self = Self {
            last_step_queue_sequence: self.last_step_queue_sequence,
            initiator_names,
            ..Self::default()
        };
        for entry in retained {
            self.insert(entry);
        }
        self.undecided_payments.compact();
        removed
    }

    /// Puts a transfer into the step queue or the expiry index, according to its stage.
    fn enqueue_by_stage(&mut self, slot: u32) {
        let row = self.rows[row_index(slot)].as_mut().expect("an open cross-shard transfer has a row");
        let target = row_index(row.transfer.target_shard);
        self.step_queue_live_count -= usize::from(row.step_queue_sequence != 0);
        self.backlog_by_target_shard[target] -= usize::from(row.step_queue_sequence != 0);
        row.step_queue_sequence = 0;
        let expiry_key = (row.transfer.expires_at, row.transfer.transfer.id);
        match row.transfer.stage() {
            CrossShardStage::ReservedOnBothShards => {
                if expiry_key.0 != 0 {
                    self.expiries.insert(expiry_key);
                }
            }
            CrossShardStage::AwaitingTargetDecision | CrossShardStage::Posting | CrossShardStage::Voiding => {
                self.last_step_queue_sequence += 1;
                row.step_queue_sequence = self.last_step_queue_sequence;
                self.step_queue.push_back((self.last_step_queue_sequence, slot));
                self.step_queue_live_count += 1;
                self.backlog_by_target_shard[target] += 1;
                if expiry_key.0 != 0 {
                    self.expiries.remove(&expiry_key);
                }
            }
        }
        // Compact the queue, so that one long-waiting transfer does not retain the stale entries behind it.
        if self.step_queue.len() > 2 * self.step_queue_live_count + STALE_ENTRIES_MIN {
            let rows = &self.rows;
            let is_queued = |(sequence, slot): &(u64, u32)| {
                rows[row_index(*slot)].as_ref().is_some_and(|row| row.step_queue_sequence == *sequence)
            };
            self.step_queue.retain(is_queued);
        }
    }

    /// Drops the initiator names and rows that no open transfer needs. Called after a restore and after each command.
    pub fn compact(&mut self) {
        if self.is_empty() {
            self.initiator_names.clear();
        }
        self.undecided_payments.compact();
    }

    /// Returns the reservations that have expired in the book but are still open here. One whose payer is
    /// about to move to another shard stays open past its expiry.
    pub fn expired_reservations(&self, book: &Book) -> impl Iterator<Item = TransferId> {
        let due = self.expiries.range(..=(book.clock().get(), TransferId::MAX));
        due.map(|(_, id)| *id).filter(|id| book.pendings().get(*id).is_none())
    }

    /// Moves expired reservations to the voiding stage, so that their legs are voided.
    pub fn void_expired(&mut self, book: &Book) {
        if self.expiries.is_empty() {
            return;
        }
        for id in self.expired_reservations(book).collect::<Vec<_>>() {
            self.advance_stage(id, CrossShardStage::Voiding, Amount::ZERO);
        }
    }

    /// Restores one checkpoint page. Call [`Self::compact`] after the last.
    pub fn restore(&mut self, page: &[u8]) -> Result<(), CheckpointTableError> {
        let corrupt = || CheckpointTableError::CorruptCrossShardTransfers;
        let (count, _) = page.split_first_chunk::<8>().ok_or_else(corrupt)?;
        let count = usize::try_from(u64::from_le_bytes(*count)).unwrap_or(usize::MAX);
        if page.len() != PAGE_BYTES || count > TRANSFERS_PER_PAGE {
            return Err(corrupt());
        }
        for record in
            page[PAGE_HEADER_BYTES..].as_chunks::<{ size_of::<CrossShardTransfer>() }>().0.iter().take(count)
        {
            let entry = CrossShardTransfer::read_from_bytes(record).map_err(|_| corrupt())?;
            let last_stage = if entry.has_one_record() {
                CrossShardStage::AwaitingTargetDecision
            } else {
                CrossShardStage::Voiding
            };
            let is_valid =
                (1..=last_stage as u8).contains(&entry.stage) && entry.target_shard <= SHARD_NUMBER_MAX;
            if !is_valid || self.find_row_number(entry.transfer.id).is_some() {
                return Err(corrupt());
            }
            self.insert(entry);
        }
        Ok(())
    }
}
