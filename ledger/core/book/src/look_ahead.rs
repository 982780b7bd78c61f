//! Looking ahead: the memory that the next transfers need is asked for before they are planned.
//!
//! Ids are spread evenly, so nearly every account stands in memory that no cache holds; one after the other, each
//! would cost its full latency. A first pass reads the index entries of a whole group, a second the accounts that
//! they name; within a pass no read waits for another, so the processor overlaps them. Nothing is decided here:
//! planning looks everything up again, and finds it near.

use crate::accounts::Accounts;
use crate::deposit::register::Deposits;
use crate::pendings::Pendings;
use crate::slots::hash_of;
use crate::tail::Tail;
use crate::transfer::{Transfer, TransferFlags};

/// How many transfers are looked at together: enough to overlap, few enough to stay in the first cache.
pub(crate) const GROUP: usize = 32;

/// Brings near what planning `transfers` will read.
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

/// Whether a transfer is only reserved for now: its id gets its place in the index with its record.
fn is_outgoing_reservation(transfer: &Transfer) -> bool {
    let resolving_flags = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    transfer.flags.contains(TransferFlags::TO_ELSEWHERE) && !transfer.flags.intersects(resolving_flags)
}

/// The same for decisions about payments to other shards: what is reserved for each lies wherever there was room.
#[cold]
pub(crate) fn look_ahead_for_decisions(pendings: &Pendings, transfers: &[Transfer]) {
    let is_decision = |transfer: &&Transfer| transfer.flags.contains(TransferFlags::TO_ELSEWHERE);
    let hashes = || transfers.iter().filter(is_decision).map(|transfer| hash_of(transfer.id.get()));
    core::hint::black_box(hashes().fold(0, |sink, hash| sink ^ pendings.peek(hash)));
    core::hint::black_box(hashes().fold(0, |sink, hash| sink ^ pendings.peek_pending(hash)));
}
