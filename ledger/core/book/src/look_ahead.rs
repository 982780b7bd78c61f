//! Cache prefetching: requests the memory that later transfers of a batch need while earlier ones are applied.
//!
//! Ids are uniformly distributed, so almost every access to an index or an account is a cache miss. A transfer's
//! index entries are requested [`INDEX_PREFETCH_DISTANCE`] events ahead. When they have arrived,
//! [`RECORD_PREFETCH_DISTANCE`] events ahead, they are read to request the accounts. Nothing is decided here:
//! planning repeats every lookup and finds the data in cache.

use crate::book::Book;
use crate::slots::hash_of;
use crate::transfer::{Transfer, TransferFlags};

/// The number of transfers that one call covers. More requests at once would overflow the CPU's queue of misses.
const TRANSFERS_PER_PREFETCH: usize = 2;
const INDEX_PREFETCH_DISTANCE: usize = 16;
const RECORD_PREFETCH_DISTANCE: usize = 8;

impl Book {
    /// Prefetches for the transfers after the one at `next`, which is about to be planned. Returns the number of
    /// transfers to apply before the next call.
    #[inline]
    pub(crate) fn prefetch_transfers(&self, transfers: &[Transfer], next: usize) -> usize {
        let ahead = |distance: usize| {
            let start = next.saturating_add(distance);
            let end = start.saturating_add(TRANSFERS_PER_PREFETCH).min(transfers.len());
            transfers.get(if next == 0 { 0 } else { start }..end).unwrap_or_default()
        };
        for transfer in ahead(INDEX_PREFETCH_DISTANCE) {
            self.prefetch_index_entries(transfer);
        }
        for transfer in ahead(RECORD_PREFETCH_DISTANCE) {
            self.prefetch_transfer_state(transfer);
        }
        TRANSFERS_PER_PREFETCH
    }

    #[inline]
    fn prefetch_index_entries(&self, transfer: &Transfer) {
        self.accounts.prefetch_index_entry(hash_of(transfer.debit_account_id.get()));
        self.accounts.prefetch_index_entry(hash_of(transfer.credit_account_id.get()));
        self.tail.prefetch_index_entries(transfer.id);
        if self.is_cross_shard {
            self.pendings.prefetch_index_entry(hash_of(transfer.id.get()));
        }
    }

    #[inline]
    fn prefetch_transfer_state(&self, transfer: &Transfer) {
        for account in [transfer.debit_account_id, transfer.credit_account_id] {
            let Some(slot) = self.accounts.likely_slot_for_hash(hash_of(account.get())) else { continue };
            self.accounts.prefetch(slot);
            self.deposits.prefetch_up_to_date(slot);
        }
        if transfer.flags.contains(TransferFlags::TO_OTHER_SHARD) {
            self.pendings.prefetch(hash_of(transfer.id.get()));
        }
    }
}
