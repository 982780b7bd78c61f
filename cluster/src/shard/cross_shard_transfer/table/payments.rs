//! The undecided payments that have one record on each side.
//!
//! The book's reservation is the only copy of such a payment. A [`PaymentRow`] adds what the book does not know.
//! There is no index by id: the reservation has the timestamp, and rows are sorted by it.

use super::{CrossShardTransfer, STALE_ENTRIES_MIN};
use crate::shard::cross_shard_transfer::ranges::AcceptedRange;
use crate::shard::cross_shard_transfer::steps::{LEDGER_INITIATED_FLAG, mark_ledger_initiated};
use fen_book::clearing::to_submitted_transfer;
use fen_book::home::{Slot, home};
use fen_book::{Timestamp, Transfer, TransferId};

/// Marks a payer that all shards share. No slot has this number.
const NO_PAYER_SLOT: u16 = u16::MAX;

/// The fields of a [`CrossShardTransfer`] that its reservation does not have.
#[derive(Clone, Copy)]
pub(crate) struct PaymentRow {
    pub(crate) id: TransferId,
    /// The timestamp of the reservation.
    pub(crate) timestamp: Timestamp,
    /// The position in the queue of transfers awaiting a step. Not part of the replicated state.
    pub(super) sequence: u64,
    pub(crate) initiator: u32,
    pub(super) target: u32,
    source: [u8; 2],
    /// The number of the payer's slot, or [`NO_PAYER_SLOT`]. With it, a decision need not read the reservation.
    payer_slot: u16,
    pub(super) contested: u8,
    is_ledger_initiated: bool,
    is_decided: bool,
}

const _: () = assert!(size_of::<PaymentRow>() == 48);

impl PaymentRow {
    #[inline]
    pub(super) fn new(payment: &CrossShardTransfer, sequence: u64) -> Self {
        Self {
            id: payment.transfer.id,
            timestamp: payment.transfer.timestamp,
            sequence,
            initiator: payment.initiator_index(),
            target: payment.target,
            source: payment.source,
            payer_slot: home(payment.transfer.debit_account_id).slot().map_or(NO_PAYER_SLOT, Slot::number),
            contested: payment.contested,
            is_ledger_initiated: payment.transfer.flags.contains(LEDGER_INITIATED_FLAG),
            is_decided: false,
        }
    }

    pub(crate) fn payer_slot(&self) -> Option<Slot> {
        Slot::from_number(self.payer_slot)
    }

    /// Combines the row with the payment's reservation in the book.
    #[inline]
    pub(super) fn with_reservation(&self, reservation: &Transfer) -> CrossShardTransfer {
        let submitted = to_submitted_transfer(reservation);
        let transfer = if self.is_ledger_initiated { mark_ledger_initiated(&submitted) } else { submitted };
        let payment = CrossShardTransfer::new_single_record(transfer, self.target, self.initiator);
        CrossShardTransfer { source: self.source, contested: self.contested, ..payment }
    }
}

/// The rows, in ascending order of both timestamp and sequence number. Those of decided payments are dropped in bulk.
#[derive(Default)]
pub(super) struct PaymentRows {
    rows: Vec<PaymentRow>,
    undecided: usize,
    /// Whether a row was added out of order, as happens when a checkpoint is restored.
    needs_sorting: bool,
}

impl PaymentRows {
    /// Returns the number of undecided payments.
    pub(super) fn len(&self) -> usize {
        self.undecided
    }

    #[inline]
    pub(super) fn push(&mut self, row: PaymentRow) {
        self.needs_sorting |= self.rows.last().is_some_and(|last| last.timestamp > row.timestamp);
        self.rows.push(row);
        self.undecided += 1;
    }

    /// Restores the order, and drops the rows of decided payments if they are the majority.
    pub(super) fn compact(&mut self) {
        if self.undecided == 0 {
            self.rows.clear();
        } else if self.rows.len() > 2 * self.undecided + STALE_ENTRIES_MIN {
            self.rows.retain(|row| !row.is_decided);
        }
        if std::mem::take(&mut self.needs_sorting) {
            let sequences: Vec<u64> = self.rows.iter().map(|row| row.sequence).collect();
            self.rows.sort_unstable_by_key(|row| row.timestamp);
            self.rows.iter_mut().zip(sequences).for_each(|(row, sequence)| row.sequence = sequence);
        }
    }

    /// Returns the number of rows before a timestamp.
    fn position(&self, timestamp: Timestamp) -> usize {
        assert!(!self.needs_sorting, "restored payments are sorted before they are searched");
        self.rows.partition_point(|row| row.timestamp < timestamp)
    }

    /// Returns the undecided payment that was reserved at a timestamp.
    pub(super) fn get(&self, timestamp: Timestamp) -> Option<&PaymentRow> {
        self.rows.get(self.position(timestamp)).filter(|row| row.timestamp == timestamp && !row.is_decided)
    }

    pub(super) fn get_mut(&mut self, timestamp: Timestamp) -> Option<&mut PaymentRow> {
        let position = self.position(timestamp);
        self.rows.get_mut(position).filter(|row| row.timestamp == timestamp && !row.is_decided)
    }

    /// Iterates over the undecided payments with a sequence number above `sequence`, oldest first.
    pub(super) fn after(&self, sequence: u64) -> impl Iterator<Item = &PaymentRow> {
        self.rows[self.rows.partition_point(|row| row.sequence <= sequence)..]
            .iter()
            .filter(|row| !row.is_decided)
    }

    /// Iterates over the undecided payments in a range, oldest first.
    pub(super) fn within(&self, range: AcceptedRange) -> impl Iterator<Item = &PaymentRow> {
        self.rows[self.position(range.first)..self.position(range.end())].iter().filter(|row| !row.is_decided)
    }

    /// Passes the undecided payments in a range to `decide`, oldest first, and removes those for which it returns
    /// `true`.
    pub(super) fn remove_within(
        &mut self,
        range: AcceptedRange,
        mut decide: impl FnMut(&PaymentRow) -> bool,
    ) {
        let positions = self.position(range.first)..self.position(range.end());
        for row in self.rows[positions].iter_mut().filter(|row| !row.is_decided) {
            row.is_decided = decide(row);
            self.undecided -= usize::from(row.is_decided);
        }
    }
}
