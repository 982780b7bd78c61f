//! Sums of the money that was settled between shards, as far as they were added up; `reads/clearing.rs` adds them up.
//!
//! The mark of a side is the sum, over all transfers that crossed, of a hash of the id under which they arrived, and the amount. The source
//! makes it of what it has sent, or posted of reservations, the target of what arrived: both sides have one mark if every transfer that
//! was settled here has one leg there, of the same amount, and the other way round. Marks of several shards add up: customers
//! who have moved settle elsewhere what they began.

use fen_book::clearing::{Step, step_id};
use fen_book::{AccountId, Amount, Timestamp, Transfer, TransferFlags, TransferId};
use fen_ledger::Cursor;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Which shards an account is between.
pub(crate) fn shard_pair(account: u128) -> (u32, u32) {
    let part = |shift: u32| u32::try_from(account >> shift & 0xfff).unwrap_or(0);
    (part(20), part(8))
}

/// Transfers that were settled: how many, and a sum of hashes, in two halves that wrap.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct SettledSum {
    pub(crate) count: u64,
    halves: [u128; 2],
}

impl SettledSum {
    /// Takes in what another shard has told.
    pub(crate) fn add_reported(&mut self, count: u64, checksum: &[u8]) {
        self.count += count;
        for (sum, half) in self.halves.iter_mut().zip(checksum.chunks_exact(16)) {
            *sum = sum.wrapping_add(half.first_chunk().map_or(0, |half| u128::from_le_bytes(*half)));
        }
    }

    /// Takes in one transfer.
    pub(crate) fn add(&mut self, leg: TransferId, amount: Amount) {
        let mut hasher = Sha256::new();
        hasher.update(leg.get().to_le_bytes());
        hasher.update(amount.get().to_le_bytes());
        let hash: [u8; 32] = hasher.finalize().into();
        for (sum, half) in self.halves.iter_mut().zip(hash.chunks_exact(16)) {
            *sum = sum.wrapping_add(u128::from_le_bytes(half.try_into().expect("half of 32 bytes is 16")));
        }
        self.count += 1;
    }

    /// What a record of a clearing account settles, if it does: on both sides a payment under its own id; of what was reserved on the source
    /// a post, on the target a leg, or the post of one that reserved.
    pub(crate) fn add_record(&mut self, record: &Transfer, is_source: bool) {
        if record.flags.intersects(TransferFlags::ELSEWHERE) {
            return self.add(record.id, record.amount);
        }
        let posts = record.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let non_settling = TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER);
        match (is_source, posts) {
            (true, true) => self.add(step_id(record.pending_id, Step::Leg), record.amount),
            (false, true) => self.add(record.pending_id, record.amount),
            (false, false) if !record.flags.intersects(non_settling) => self.add(record.id, record.amount),
            (true | false, false) => {}
        }
    }

    pub(crate) fn checksum(&self) -> Vec<u8> {
        self.halves.iter().flat_map(|half| half.to_le_bytes()).collect()
    }
}

/// What a clearing account's entries come to, up to one of them.
#[derive(Clone, Copy, Default)]
pub(crate) struct AccountTotals {
    pub(crate) sent: SettledSum,
    pub(crate) arrived: SettledSum,
    /// The last of them.
    pub(crate) until: Option<Cursor>,
}

/// The sums of one account, since its history begins.
type ClearingSums = BTreeMap<(AccountId, Timestamp), AccountTotals>;

/// How far each clearing account was added up, with the stamp that its history begins at. Records do not change, so the next
/// caller waits only for those that are new; that none has rotted is for the audit to say.
#[derive(Clone, Default)]
pub(crate) struct ClearingTally(Arc<Mutex<ClearingSums>>);

impl ClearingTally {
    /// The sums so far. Who asks meanwhile waits, and finds it done.
    pub(crate) fn sums(&self) -> MutexGuard<'_, ClearingSums> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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
        assert_eq!(shard_pair(account.get()), (3, 7));
        let (first, second) = (TransferId::new(11), TransferId::new(12));
        let record = |id, pending_id, amount, flags| Transfer {
            id,
            pending_id,
            amount: Amount::new(amount),
            flags,
            ..Transfer::default()
        };
        let (pending, post) = (TransferFlags::PENDING, TransferFlags::POST_PENDING_TRANSFER);
        let (mut source, mut target) = (SettledSum::default(), SettledSum::default());
        for id in [first, second] {
            source.add_record(&record(id, TransferId::ZERO, 5, pending), true);
        }
        source.add_record(&record(step_id(first, Step::Settle), first, 5, post), true);
        assert_eq!(source.count, 1);
        // What crossed at once, and what was reserved and posted in part.
        source.add_record(&record(TransferId::new(99), second, 2, post), true);
        let (leg, reserved) = (step_id(first, Step::Leg), step_id(second, Step::Leg));
        target.add_record(&record(reserved, TransferId::ZERO, 5, pending), false);
        target.add_record(&record(step_id(second, Step::LegEnd), reserved, 2, post), false);
        assert_ne!(target.checksum(), source.checksum());
        target.add_record(&record(leg, TransferId::ZERO, 5, TransferFlags::NONE), false);
        assert_eq!(target, source, "in any order");
        target.add_record(&record(leg, TransferId::ZERO, 5, TransferFlags::NONE), false);
        assert_ne!(target.checksum(), source.checksum(), "twice is not once");
    }
}
