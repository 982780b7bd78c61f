//! Reads complete open transfers from the table and the book's reservations.

use super::payments::CrossShardPaymentRow;
use super::{CrossShardTable, CrossShardTransfer, PAGE_HEADER_BYTES, TRANSFERS_PER_PAGE};
use crate::cross_shard_transfer::ranges::AcceptedRange;
use crate::cross_shard_transfer::steps::LegDecision;
use fen_book::home::{Slot, home};
use fen_book::pendings::PendingCursor;
use fen_book::{AccountId, Book, CreateTransferStatus, LedgerCode, TransferId};
use fen_ledger::Total;
use fen_store::checkpoint::PAGE_BYTES;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::IntoBytes;

/// The open cross-shard transfers of a source shard. Dereferences to their table.
#[derive(Clone, Copy)]
pub struct OpenTransfers<'a> {
    table: &'a CrossShardTable,
    book: &'a Book,
}

impl std::ops::Deref for OpenTransfers<'_> {
    type Target = CrossShardTable;

    fn deref(&self) -> &CrossShardTable {
        self.table
    }
}

impl<'a> OpenTransfers<'a> {
    /// Combines a table with the book that holds its reservations.
    pub fn new(table: &'a CrossShardTable, book: &'a Book) -> Self {
        Self { table, book }
    }

    /// Returns whether the book has the reservation of every undecided payment. The other methods require it.
    pub fn has_all_reservations(self) -> bool {
        self.table.undecided_payments.after(0).all(|row| {
            let reservation = self.book.pendings().get(row.id);
            reservation
                .is_some_and(|pending| !pending.is_recorded() && pending.transfer.timestamp == row.timestamp)
        })
    }

    #[inline]
    fn complete_payment(self, row: &CrossShardPaymentRow) -> CrossShardTransfer {
        self.complete_next_payment(row, &mut PendingCursor::default())
    }

    #[inline]
    fn complete_next_payment(
        self,
        row: &CrossShardPaymentRow,
        cursor: &mut PendingCursor,
    ) -> CrossShardTransfer {
        let reservation = self.book.pendings().get_next(row.id, cursor);
        row.with_reservation(&reservation.expect("an undecided payment is reserved").transfer)
    }

    /// Returns the open transfer with this id.
    pub fn get(self, id: TransferId) -> Option<CrossShardTransfer> {
        let reservation = self.book.pendings().get(id).filter(|pending| !pending.is_recorded());
        let payment = reservation.and_then(|pending| {
            Some(
                self.table
                    .undecided_payments
                    .get(pending.transfer.timestamp)?
                    .with_reservation(&pending.transfer),
            )
        });
        payment.or_else(|| Some(self.table.row(self.table.find_row_number(id)?)?.transfer))
    }

    fn unordered(self) -> impl Iterator<Item = CrossShardTransfer> {
        let payments = self.table.undecided_payments.after(0).map(move |row| self.complete_payment(row));
        self.table.rows.iter().flatten().map(|row| row.transfer).chain(payments)
    }

    /// Iterates over all open transfers in id order.
    pub fn by_id(self) -> std::vec::IntoIter<CrossShardTransfer> {
        self.matching_transfers(|_| true)
    }

    /// Iterates over the open transfers that match a predicate, in id order.
    pub fn matching_transfers(
        self,
        is_match: impl FnMut(&CrossShardTransfer) -> bool,
    ) -> std::vec::IntoIter<CrossShardTransfer> {
        let mut all: Vec<CrossShardTransfer> = self.unordered().filter(is_match).collect();
        all.sort_unstable_by_key(|entry| entry.transfer.id);
        all.into_iter()
    }

    /// Iterates over the reservations for a payee, in id order.
    pub fn reservations_for(self, payee: AccountId) -> impl Iterator<Item = CrossShardTransfer> {
        let table = self.table;
        let ids = table.reservations_by_payee.range((payee, TransferId::ZERO)..=(payee, TransferId::MAX));
        ids.filter_map(|(_, id)| Some(table.row(table.find_row_number(*id)?)?.transfer))
    }

    /// Returns the amounts in flight or reserved, by ledger.
    pub fn in_flight_totals(self) -> BTreeMap<LedgerCode, Total> {
        let row_totals = self.table.row_totals_by_ledger.iter();
        let mut sums: BTreeMap<LedgerCode, Total> =
            row_totals.map(|(ledger, (_, total))| (*ledger, *total)).collect();
        for open in self.table.undecided_payments.after(0).map(|row| self.complete_payment(row)) {
            sums.entry(open.transfer.ledger).or_default().add(open.transfer.amount);
        }
        sums
    }

    /// Iterates over the transfers that await a step and have a sequence number above `sequence`, oldest first,
    /// with their sequence numbers.
    pub fn due_after(self, sequence: u64) -> impl Iterator<Item = (u64, CrossShardTransfer)> {
        self.due_after_where(sequence, |_| true)
    }

    /// Iterates over the transfers of these payers that await a step, oldest first.
    pub fn due_from_payers(self, payers: &BTreeSet<AccountId>) -> impl Iterator<Item = CrossShardTransfer> {
        let slots: BTreeSet<Option<Slot>> = payers.iter().map(|payer| home(*payer).slot()).collect();
        let due = self.due_after_where(0, move |row| slots.contains(&row.payer_slot()));
        due.map(|(_, open)| open).filter(|open| payers.contains(&open.transfer.debit_account_id))
    }

    /// Like [`Self::due_after`], but skips the undecided payments that `is_wanted` rejects, without reading their
    /// reservations.
    fn due_after_where(
        self,
        sequence: u64,
        is_wanted: impl Fn(&CrossShardPaymentRow) -> bool,
    ) -> impl Iterator<Item = (u64, CrossShardTransfer)> {
        let table = self.table;
        let queued =
            table.step_queue.range(table.step_queue.partition_point(|(queued, _)| *queued <= sequence)..);
        let rows = queued.filter_map(|(sequence, slot)| {
            table.row(*slot).filter(|row| row.step_queue_sequence == *sequence)
        });
        let payments = table.undecided_payments.after(sequence).filter(move |row| is_wanted(row));
        let (mut rows, mut payments) = (rows.peekable(), payments.peekable());
        let mut cursor = PendingCursor::default();
        std::iter::from_fn(move || {
            let next_row = rows.peek().map_or(u64::MAX, |row| row.step_queue_sequence);
            let payment = payments.next_if(|payment| payment.step_queue_sequence < next_row);
            let payment = payment.map(|payment| {
                (payment.step_queue_sequence, self.complete_next_payment(payment, &mut cursor))
            });
            payment.or_else(|| rows.next().map(|row| (row.step_queue_sequence, row.transfer)))
        })
    }

    /// Returns the decisions that ranges stand for. Payments that are already decided are left out.
    pub fn expand_ranges(self, ranges: &[AcceptedRange]) -> Vec<LegDecision> {
        let rows = ranges.iter().flat_map(|range| self.table.undecided_payments.within(*range));
        let payments = rows.map(|row| self.complete_payment(row).transfer);
        payments
            .map(|payment| LegDecision::new(payment.id, CreateTransferStatus::Created, payment.amount))
            .collect()
    }

    /// Returns the ids that were [marked](CrossShardTable::mark_contested), in ascending order.
    pub fn contested_ids(self) -> Vec<TransferId> {
        self.matching_transfers(|entry| entry.has_id_conflict != 0).map(|entry| entry.transfer.id).collect()
    }

    /// Serialises the transfers as checkpoint pages.
    pub fn to_checkpoint_pages(self) -> Vec<Vec<u8>> {
        let page = |chunk: &[CrossShardTransfer]| {
            let mut bytes = Vec::with_capacity(PAGE_BYTES);
            bytes.extend_from_slice(&(chunk.len() as u64).to_le_bytes());
            bytes.resize(PAGE_HEADER_BYTES, 0);
            bytes.extend_from_slice(chunk.as_bytes());
            bytes.resize(PAGE_BYTES, 0);
            bytes
        };
        self.by_id().as_slice().chunks(TRANSFERS_PER_PAGE).map(page).collect()
    }
}
