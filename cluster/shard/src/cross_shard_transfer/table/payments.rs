//! The undecided payments that have one record on each side.
//!
//! The book's reservation is the only copy of such a payment. A [`CrossShardPaymentRow`] adds what the book does not know.
//! There is no index by id: the reservation has the timestamp, and rows are sorted by it.

use super::{CrossShardTransfer, STALE_ENTRIES_MIN};
use crate::cross_shard_transfer::ranges::AcceptedRange;
use crate::cross_shard_transfer::steps::{LEDGER_INITIATED_FLAG, mark_ledger_initiated};
use fen_book::clearing::to_submitted_transfer;
use fen_book::home::{Slot, home};
use fen_book::{Timestamp, Transfer, TransferId};

/// Marks a payer that all shards share. No slot has this number.
const NO_PAYER_SLOT: u16 = u16::MAX;
/// The number of rows after the previous range in which the next range is looked for before all rows are searched.
const NEARBY_ROWS: usize = 32;

/// The fields of a [`CrossShardTransfer`] that its reservation does not have.
#[derive(Clone, Copy)]
pub(crate) struct CrossShardPaymentRow {
    pub(crate) id: TransferId,
    /// The timestamp of the reservation.
    pub(crate) timestamp: Timestamp,
    /// The position in the queue of transfers awaiting a step. Not part of the replicated state.
    pub(super) step_queue_sequence: u64,
    pub(crate) initiator_name_index: u32,
    pub(super) target_shard: u32,
    source_shard: [u8; 2],
    /// The number of the payer's slot, or [`NO_PAYER_SLOT`]. With it, a decision need not read the reservation.
    payer_slot: u16,
    pub(super) has_id_conflict: u8,
    is_ledger_initiated: bool,
    has_target_decided: bool,
}

const _: () = assert!(size_of::<CrossShardPaymentRow>() == 48);

impl CrossShardPaymentRow {
    /// Creates the row of a payment that started on this shard. The caller assigns its sequence number.
    #[inline]
    pub(super) fn new(
        payment: &Transfer,
        timestamp: Timestamp,
        (target_shard, initiator): (u32, u32),
    ) -> Self {
        Self {
            id: payment.id,
            timestamp,
            step_queue_sequence: 0,
            initiator_name_index: initiator,
            target_shard,
            source_shard: [0; 2],
            payer_slot: home(payment.debit_account_id).slot().map_or(NO_PAYER_SLOT, Slot::number),
            has_id_conflict: 0,
            is_ledger_initiated: payment.flags.contains(LEDGER_INITIATED_FLAG),
            has_target_decided: false,
        }
    }

    pub(super) fn from_transfer(open: &CrossShardTransfer) -> Self {
        let row =
            Self::new(&open.transfer, open.transfer.timestamp, (open.target_shard, open.initiator_index()));
        Self { source_shard: open.source_shard, has_id_conflict: open.has_id_conflict, ..row }
    }

    pub(crate) fn payer_slot(&self) -> Option<Slot> {
        Slot::from_number(self.payer_slot)
    }

    /// Combines the row with the payment's reservation in the book.
    #[inline]
    pub(super) fn with_reservation(&self, reservation: &Transfer) -> CrossShardTransfer {
        let submitted = to_submitted_transfer(reservation);
        let transfer = if self.is_ledger_initiated { mark_ledger_initiated(&submitted) } else { submitted };
        let payment =
            CrossShardTransfer::new_single_record(transfer, self.target_shard, self.initiator_name_index);
        CrossShardTransfer {
            source_shard: self.source_shard,
            has_id_conflict: self.has_id_conflict,
            ..payment
        }
    }
}

/// The rows, in ascending order of both timestamp and sequence number. Those of decided payments are dropped in bulk.
#[derive(Default)]
pub(super) struct PaymentRows {
    rows: Vec<CrossShardPaymentRow>,
    undecided_count: usize,
    /// Whether a row was added out of order, as happens when a checkpoint is restored.
    needs_sorting: bool,
    /// The position after the last decided range. It only speeds up the next search, and may be stale.
    last_range_end: usize,
}

impl PaymentRows {
    /// Returns the number of undecided payments.
    pub(super) fn len(&self) -> usize {
        self.undecided_count
    }

    #[inline]
    pub(super) fn push(&mut self, row: CrossShardPaymentRow) {
        self.needs_sorting |= self.rows.last().is_some_and(|last| last.timestamp > row.timestamp);
        self.rows.push(row);
        self.undecided_count += 1;
    }

    /// Restores the order, and drops the rows of decided payments if they are the majority.
    pub(super) fn compact(&mut self) {
        if self.undecided_count == 0 {
            self.rows.clear();
        } else if self.rows.len() > 2 * self.undecided_count + STALE_ENTRIES_MIN {
            self.rows.retain(|row| !row.has_target_decided);
        }
        if std::mem::take(&mut self.needs_sorting) {
            let sequences: Vec<u64> = self.rows.iter().map(|row| row.step_queue_sequence).collect();
            self.rows.sort_unstable_by_key(|row| row.timestamp);
            self.rows
                .iter_mut()
                .zip(sequences)
                .for_each(|(row, sequence)| row.step_queue_sequence = sequence);
        }
    }

    /// Returns the number of rows before a timestamp.
    fn position(&self, timestamp: Timestamp) -> usize {
        assert!(!self.needs_sorting, "restored payments are sorted before they are searched");
        self.rows.partition_point(|row| row.timestamp < timestamp)
    }

    /// Like [`Self::position`], but faster if the result is shortly after `guess`.
    fn position_near(&self, timestamp: Timestamp, guess: usize) -> usize {
        let is_before = |row: &CrossShardPaymentRow| row.timestamp < timestamp;
        let previous = guess.checked_sub(1).and_then(|position| self.rows.get(position));
        if !self.needs_sorting
            && previous.is_some_and(is_before)
            && let Some(offset) = self.rows[guess..].iter().take(NEARBY_ROWS).position(|row| !is_before(row))
        {
            return guess + offset;
        }
        self.position(timestamp)
    }

    /// Returns the undecided payment that was reserved at a timestamp.
    pub(super) fn get(&self, timestamp: Timestamp) -> Option<&CrossShardPaymentRow> {
        self.rows
            .get(self.position(timestamp))
            .filter(|row| row.timestamp == timestamp && !row.has_target_decided)
    }

    pub(super) fn get_mut(&mut self, timestamp: Timestamp) -> Option<&mut CrossShardPaymentRow> {
        let position = self.position(timestamp);
        self.rows.get_mut(position).filter(|row| row.timestamp == timestamp && !row.has_target_decided)
    }

    /// Iterates over the undecided payments with a sequence number above `sequence`, oldest first.
    pub(super) fn after(&self, sequence: u64) -> impl Iterator<Item = &CrossShardPaymentRow> {
        self.rows[self.rows.partition_point(|row| row.step_queue_sequence <= sequence)..]
            .iter()
            .filter(|row| !row.has_target_decided)
    }

    /// Iterates over the undecided payments in a range, oldest first.
    pub(super) fn within(&self, range: AcceptedRange) -> impl Iterator<Item = &CrossShardPaymentRow> {
        self.rows[self.position(range.first_timestamp)..self.position(range.end())]
            .iter()
            .filter(|row| !row.has_target_decided)
    }

    /// Passes the undecided payments in a range to `decide`, oldest first, and removes those for which it returns
    /// `true`.
    pub(super) fn remove_within(
        &mut self,
        range: AcceptedRange,
        mut decide: impl FnMut(&CrossShardPaymentRow) -> bool,
    ) {
        // The ranges of a command ascend, and under load they are short.
        let start = self.position_near(range.first_timestamp, self.last_range_end);
        let end = start + self.rows[start..].iter().take_while(|row| row.timestamp < range.end()).count();
        self.last_range_end = end;
        for row in self.rows[start..end].iter_mut().filter(|row| !row.has_target_decided) {
            row.has_target_decided = decide(row);
            self.undecided_count -= usize::from(row.has_target_decided);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn ranges_in_any_order_remove_exactly_their_payments(
            mut undecided in prop::collection::btree_set(1_u64..300, 0..200),
            ranges in prop::collection::vec((1_u64..300, 0_u64..12), 0..60),
        ) {
            let mut rows = PaymentRows::default();
            for &time in &undecided {
                let transfer = Transfer { timestamp: Timestamp::new(time), ..Transfer::default() };
                let row = CrossShardPaymentRow::from_transfer(&CrossShardTransfer::new_single_record(transfer, 2, 0));
                rows.push(CrossShardPaymentRow { step_queue_sequence: time, ..row });
            }
            for (first, payment_count) in ranges {
                let mut removed = Vec::new();
                rows.remove_within(AcceptedRange { first_timestamp: Timestamp::new(first), payment_count }, |row| {
                    removed.push(row.timestamp.get());
                    true
                });
                rows.compact();
                let expected: Vec<u64> = undecided.extract_if(first..first + payment_count, |_| true).collect();
                prop_assert_eq!((removed, rows.len()), (expected, undecided.len()));
            }
        }
    }
}
