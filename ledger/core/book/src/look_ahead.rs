//! Cache prefetching: touches the memory that the next transfers need before they are planned.
//!
//! Ids are uniformly distributed, so almost every account access is a cache miss, and sequential accesses
//! would each pay the full memory latency. A first pass reads the index entries of a whole group, and a
//! second pass reads the accounts that they point to. Reads within a pass are independent, so the CPU
//! overlaps them. Nothing is decided here: planning repeats every lookup and finds the data in cache.

use crate::accounts::Accounts;
use crate::deposit::register::Deposits;
use crate::pendings::Pendings;
use crate::slots::hash_of;
use crate::tail::Tail;
use crate::transfer::{Transfer, TransferFlags};

/// Transfers per prefetch group: enough to overlap the reads, few enough to fit in the L1 cache.
pub(crate) const GROUP: usize = 32;

/// Prefetches the data that planning `transfers` will read.
pub(crate) fn look_ahead(accounts: &Accounts, deposits: &Deposits, tail: &Tail, transfers: &[Transfer]) {
    let mut sink = 0u64;
    let mut hashes = [[0u32; 2]; GROUP];
    for (transfer, pair) in transfers.iter().zip(&mut hashes) {
        *pair = [hash_of(transfer.debit_account_id.get()), hash_of(transfer.credit_account_id.get())];
        sink ^= accounts.peek(pair[0]) ^ accounts.peek(pair[1]);
        if !is_outgoing_reservation(transfer) {
            sink ^= tail.peek(transfer.id);
        }
    }
    core::hint::black_box(sink);
    for (_, pair) in transfers.iter().zip(&hashes) {
        let [debit, credit] = pair.map(|hash| accounts.candidate(hash));
        sink ^= accounts.peek_account(debit) ^ accounts.peek_account(credit);
        if deposits.has_any() {
            sink ^= deposits.prefetch_up_to_date(debit) ^ deposits.prefetch_up_to_date(credit);
        }
    }
    core::hint::black_box(sink);
}

/// Returns whether a transfer is an outgoing cross-shard reservation. Its id enters the index only when its
/// record is written.
fn is_outgoing_reservation(transfer: &Transfer) -> bool {
    let resolving_flags = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    transfer.flags.contains(TransferFlags::TO_OTHER_SHARD) && !transfer.flags.intersects(resolving_flags)
}

/// Prefetches for decisions on cross-shard payments, whose pending entries are scattered over whichever slots
/// were free.
#[cold]
pub(crate) fn look_ahead_for_decisions(pendings: &Pendings, transfers: &[Transfer]) {
    let is_decision = |transfer: &&Transfer| transfer.flags.contains(TransferFlags::TO_OTHER_SHARD);
    let hashes = || transfers.iter().filter(is_decision).map(|transfer| hash_of(transfer.id.get()));
    core::hint::black_box(hashes().fold(0, |sink, hash| sink ^ pendings.peek(hash)));
    core::hint::black_box(hashes().fold(0, |sink, hash| sink ^ pendings.peek_pending(hash)));
}
