//! Cache prefetching: requests the memory that later transfers of a batch need while earlier ones are applied.
//!
//! Ids are uniformly distributed, so almost every access to an index or an account is a cache miss. A transfer's
//! index entries are requested [`INDEX_PREFETCH_DISTANCE`] events ahead. When they have arrived,
//! [`RECORD_PREFETCH_DISTANCE`] events ahead, they are read to request the accounts. Nothing is decided here:
//! planning repeats every lookup and finds the data in cache.
//!
//! The decision on a cross-shard payment names only its reservation, so it takes one more stage: the index entry,
//! the reservation, and then the payer's account.

use crate::Book;
use crate::quantity::TransferId;
use crate::slots::hash_of;
use crate::transfer::{Transfer, TransferFlags};

/// The number of transfers that one call covers. More requests at once would overflow the CPU's queue of misses.
const TRANSFERS_PER_PREFETCH: usize = 2;
pub(crate) const INDEX_PREFETCH_DISTANCE: usize = 16;
pub(crate) const RECORD_PREFETCH_DISTANCE: usize = 8;
const PAYER_PREFETCH_DISTANCE: usize = 4;

/// Returns whether an event posts or voids a payment to another shard.
#[inline]
fn is_cross_shard_resolution(transfer: &Transfer) -> bool {
    let resolves = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    transfer.flags.contains(TransferFlags::TO_OTHER_SHARD) && transfer.flags.intersects(resolves)
}

/// Returns the events that one call covers at this distance from `next`. The first call covers all up to there.
#[inline]
fn events_ahead<T>(events: &[T], next: usize, distance: usize) -> &[T] {
    let start = next.saturating_add(distance);
    let end = start.saturating_add(TRANSFERS_PER_PREFETCH).min(events.len());
    events.get(if next == 0 { 0 } else { start }..end).unwrap_or_default()
}

impl Book {
    /// Prefetches for the transfers after the one at `next`, which is about to be planned. Returns the number of
    /// transfers to apply before the next call. With `allows_steps`, they may be steps of cross-shard payments.
    #[inline(always)]
    pub(crate) fn prefetch_transfers(
        &self,
        transfers: &[Transfer],
        next: usize,
        allows_steps: bool,
    ) -> usize {
        // Decisions are never mixed with other events.
        if allows_steps && transfers.get(next).is_some_and(is_cross_shard_resolution) {
            self.prefetch_cross_shard_resolutions(transfers, next);
            return TRANSFERS_PER_PREFETCH;
        }
        for transfer in events_ahead(transfers, next, INDEX_PREFETCH_DISTANCE) {
            self.prefetch_index_entries(transfer, allows_steps);
        }
        for transfer in events_ahead(transfers, next, RECORD_PREFETCH_DISTANCE) {
            self.prefetch_transfer_state(transfer);
        }
        TRANSFERS_PER_PREFETCH
    }

    /// Prefetches for a payment after the one at `next`, given the ids of accepted cross-shard payments and the positions of their reservations.
    #[inline]
    pub(crate) fn prefetch_accepted_payment(&self, ids: &[TransferId], positions: &[usize], next: usize) {
        let ahead = next.saturating_add(RECORD_PREFETCH_DISTANCE);
        let Some((id, position)) = ids.get(ahead).zip(positions.get(ahead)) else { return };
        let payer = self.pendings.payer_at(*position);
        self.accounts.prefetch(payer);
        self.deposits.prefetch_up_to_date(payer);
        self.pendings.table.prefetch(*position);
        self.pendings.prefetch_index_entry(hash_of(id.get()));
        self.journal_tail.prefetch_insertion(*id);
    }

    fn prefetch_cross_shard_resolutions(&self, decisions: &[Transfer], next: usize) {
        let ids_ahead = |distance| events_ahead(decisions, next, distance).iter().map(|decision| decision.id);
        for id in ids_ahead(INDEX_PREFETCH_DISTANCE) {
            self.pendings.prefetch_index_entry(hash_of(id.get()));
            self.journal_tail.prefetch_insertion(id);
        }
        for id in ids_ahead(RECORD_PREFETCH_DISTANCE) {
            self.pendings.prefetch(hash_of(id.get()));
        }
        for reservation in ids_ahead(PAYER_PREFETCH_DISTANCE).filter_map(|id| self.pendings.get(id)) {
            self.accounts.prefetch(reservation.debit);
            self.deposits.prefetch_up_to_date(reservation.debit);
        }
    }

    #[inline(always)]
    pub(crate) fn prefetch_index_entries(&self, transfer: &Transfer, allows_steps: bool) {
        self.accounts.prefetch_index_entry(hash_of(transfer.debit_account_id.get()));
        self.accounts.prefetch_index_entry(hash_of(transfer.credit_account_id.get()));
        self.journal_tail.prefetch_index_entries(transfer.id);
        if allows_steps {
            self.pendings.prefetch_index_entry(hash_of(transfer.id.get()));
        }
    }

    #[inline(always)]
    pub(crate) fn prefetch_transfer_state(&self, transfer: &Transfer) {
        for account in [transfer.debit_account_id, transfer.credit_account_id] {
            let Some(slot) = self.accounts.likely_slot_for_hash(hash_of(account.get())) else { continue };
            self.accounts.prefetch(slot);
            self.deposits.prefetch_up_to_date(slot);
        }
    }
}
