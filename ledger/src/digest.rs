//! A digest of the entire ledger. Equal digests mean equal state, on every replica.
//!
//! The digest is SHA-256 over the accounts, their limits, the open pending transfers, the loans, the payment
//! file registry and the journal (the hash of every sealed segment, then the records of the open chunk). It
//! excludes the clock and details of the storage layout.

use crate::shard::{Shard, touched_ids};
use fen_book::accounts::account_without_internal_fields;
use fen_book::{AccountSlot, Book, Chunk};
use fen_store::segment::{self, SegmentHash};
use sha2::{Digest, Sha256};
use zerocopy::IntoBytes;

/// Computes the digest of a book. `sealed` holds the hashes of the segments that the book no longer holds, in
/// order.
pub(crate) fn compute_book_digest(book: &Book, sealed: &[[u8; 32]]) -> [u8; 32] {
    let mut hasher = Sha256::new();
    hasher.update(b"fen books 1");
    for number in 0..book.accounts().len() {
        let slot = AccountSlot::new(u32::try_from(number).unwrap_or(u32::MAX));
        hasher.update(account_without_internal_fields(&book.accounts().get_copy(slot)).as_bytes());
        let limit = book.accounts().limit(slot);
        if !limit.is_zero() {
            hasher.update(limit.as_bytes());
        }
    }
    for pending in book.pendings().by_age() {
        hasher.update(pending.transfer.as_bytes());
    }
    for hash in sealed {
        hasher.update(hash);
    }
    for chunk in book.journal_tail().full_chunks() {
        hasher.update(segment_hash_of_chunk(chunk));
    }
    for record in &book.journal_tail().open_chunk().records {
        hasher.update(record.as_bytes());
    }
    book.loans().visit_state_bytes(&mut |bytes| hasher.update(bytes));
    book.deposits().visit_state_bytes(&mut |bytes| hasher.update(bytes));
    book.account_restrictions().visit_state_bytes(&mut |bytes| hasher.update(bytes));
    book.decisions().write_digest_input(book.behaviour(), &mut |bytes| hasher.update(bytes));
    book.collections().register().visit_state_bytes(&mut |bytes| hasher.update(bytes));
    book.receivables().write_digest_input(book.behaviour(), &mut |bytes| hasher.update(bytes));
    book.microfinance().visit_state_bytes(&mut |bytes| hasher.update(bytes));
    book.payment_files().visit_state_bytes(&mut |bytes| hasher.update(bytes));
    hasher.finalize().into()
}

impl Shard {
    /// Returns the digest of the entire state. Equal states have equal digests, on every replica.
    pub fn digest(&self) -> [u8; 32] {
        compute_book_digest(self.book(), &segment_hashes_before_tail(self))
    }
}

/// Returns the hashes of the segments that the book no longer holds, in order.
fn segment_hashes_before_tail(shard: &Shard) -> Vec<[u8; 32]> {
    let tail_start = shard.book().journal_tail().chunks().next().map_or(0, |chunk| chunk.number);
    let hashes = shard.journal().segment_hashes().into_iter();
    hashes.filter(|(number, _)| *number < tail_start).map(|(_, hash)| *hash.bytes()).collect()
}

/// Returns the hash that a chunk's segment has or will have.
fn segment_hash_of_chunk(chunk: &Chunk) -> [u8; 32] {
    *SegmentHash::compute(&segment::encode(chunk, &touched_ids(chunk))).bytes()
}
