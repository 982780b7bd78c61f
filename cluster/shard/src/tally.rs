//! Running totals of the money settled between shards. They are computed by `reads/clearing.rs`.
//!
//! Each side has a checksum: the sum, over all cross-shard transfers, of a hash of the id under which the
//! transfer arrived and its amount. The source computes it from the payments that it sent and the
//! reservations that it posted, the target from what arrived. The checksums match if every transfer settled
//! on one side has exactly one leg of the same amount on the other, and vice versa. Checksums of several
//! shards can be added, since customers who have moved settle their open transfers on their new shard.

use fen_book::clearing::{Step, step_id};
use fen_book::{AccountId, Amount, Timestamp, Transfer, TransferFlags, TransferId};
use fen_ledger::Cursor;
use parking_lot::{Mutex, MutexGuard};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the source and target shards of a clearing account.
pub fn clearing_account_shards(account: u128) -> (u32, u32) {
    let part = |shift: u32| u32::try_from(account >> shift & 0xfff).unwrap_or(0);
    (part(20), part(8))
}

/// The count of settled transfers and the sum of their hashes, in two wrapping halves.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct SettledTransferChecksum {
    /// The number of settled transfers.
    pub count: u64,
    hash_sum_halves: [u128; 2],
}

impl SettledTransferChecksum {
    /// Adds the totals reported by another shard.
    pub fn add_reported_totals(&mut self, count: u64, checksum: &[u8]) {
        self.count += count;
        for (sum, half) in self.hash_sum_halves.iter_mut().zip(checksum.as_chunks::<16>().0) {
            *sum = sum.wrapping_add(u128::from_le_bytes(*half));
        }
    }

    /// Adds one transfer.
    pub fn add_transfer(&mut self, leg: TransferId, amount: Amount) {
        let mut hasher = Sha256::new();
        hasher.update(leg.get().to_le_bytes());
        hasher.update(amount.get().to_le_bytes());
        let hash: [u8; 32] = hasher.finalize().into();
        for (sum, half) in self.hash_sum_halves.iter_mut().zip(hash.as_chunks::<16>().0) {
            *sum = sum.wrapping_add(u128::from_le_bytes(*half));
        }
        self.count += 1;
    }

    /// Adds a clearing account's record if it settles a transfer. On both sides, that is a payment under its
    /// own id. For reservations, it is a post on the source, and a leg or the post of a pending leg on the
    /// target.
    pub(crate) fn add_record_if_settled(&mut self, record: &Transfer, is_source: bool) {
        if record.flags.intersects(TransferFlags::CROSS_SHARD) {
            return self.add_transfer(record.id, record.amount);
        }
        let posts = record.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let non_settling = TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER);
        match (is_source, posts) {
            (true, true) => self.add_transfer(step_id(record.pending_id, Step::Leg), record.amount),
            (false, true) => self.add_transfer(record.pending_id, record.amount),
            (false, false) if !record.flags.intersects(non_settling) => {
                self.add_transfer(record.id, record.amount);
            }
            (true | false, false) => {}
        }
    }

    pub(crate) fn checksum(&self) -> Vec<u8> {
        self.hash_sum_halves.iter().flat_map(|half| half.to_le_bytes()).collect()
    }
}

/// The totals of a clearing account's entries up to a cursor.
#[derive(Clone, Copy, Default)]
pub(crate) struct ClearingAccountTotals {
    pub(crate) sent_checksum: SettledTransferChecksum,
    pub(crate) received_checksum: SettledTransferChecksum,
    /// The last entry included.
    pub(crate) last_included_entry: Option<Cursor>,
}

/// The totals of each account since the start of its history.
type ClearingTotalsByAccount = BTreeMap<(AccountId, Timestamp), ClearingAccountTotals>;

/// Caches how far each clearing account has been totalled, keyed by the timestamp at which its history
/// starts. Records are immutable, so the next caller processes only new ones. Detecting corruption in older
/// records is left to the audit.
#[derive(Clone, Default)]
pub(crate) struct ClearingTally(Arc<Mutex<ClearingTotalsByAccount>>);

impl ClearingTally {
    /// Locks the totals. A concurrent caller waits and then finds the work already done.
    pub(crate) fn lock_sums(&self) -> MutexGuard<'_, ClearingTotalsByAccount> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::LedgerCode;
    use fen_book::clearing::clearing_account;

    #[test]
    fn both_sides_of_a_transfer_have_the_same_checksum() {
        let account = clearing_account(3, 7, LedgerCode::new(156)).unwrap();
        assert_eq!(clearing_account_shards(account.get()), (3, 7));
        let (first, second) = (TransferId::new(11), TransferId::new(12));
        let record = |id, pending_id, amount, flags| Transfer {
            id,
            pending_id,
            amount: Amount::new(amount),
            flags,
            ..Transfer::default()
        };
        let (pending, post) = (TransferFlags::PENDING, TransferFlags::POST_PENDING_TRANSFER);
        let (mut source, mut target) =
            (SettledTransferChecksum::default(), SettledTransferChecksum::default());
        for id in [first, second] {
            source.add_record_if_settled(&record(id, TransferId::ZERO, 5, pending), true);
        }
        source.add_record_if_settled(&record(step_id(first, Step::Settle), first, 5, post), true);
        assert_eq!(source.count, 1);
        // One transfer that was posted immediately, and one that was reserved and partially posted.
        source.add_record_if_settled(&record(TransferId::new(99), second, 2, post), true);
        let (leg, reserved) = (step_id(first, Step::Leg), step_id(second, Step::Leg));
        target.add_record_if_settled(&record(reserved, TransferId::ZERO, 5, pending), false);
        target.add_record_if_settled(&record(step_id(second, Step::LegEnd), reserved, 2, post), false);
        assert_ne!(target.checksum(), source.checksum());
        target.add_record_if_settled(&record(leg, TransferId::ZERO, 5, TransferFlags::NONE), false);
        assert_eq!(target, source, "the order does not matter");
        target.add_record_if_settled(&record(leg, TransferId::ZERO, 5, TransferFlags::NONE), false);
        assert_ne!(target.checksum(), source.checksum(), "a duplicate changes the checksum");
    }
}
