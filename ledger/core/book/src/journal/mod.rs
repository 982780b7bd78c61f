//! The in-memory tail of the journal: applied transfers that are not yet sealed into a segment.
//!
//! The journal is a single sequence of 128-byte records in apply order. It contains transfers, markers for
//! burned and [registered](crate::id_homes) ids ([`TransferFlags::BURNED`](crate::TransferFlags::BURNED): no accounts
//! or amount, and the book's clock in `user_data_64`), expiries ([`TransferFlags::EXPIRY`](crate::TransferFlags::EXPIRY):
//! `pending_id` set to the pending transfer's id, that transfer's accounts, amount, ledger, code and user data, and `id`
//! zero), and [non-money records](crate::non_money) for commands that move no money. Before behaviour version 7, burned
//! ids lack the clock and expiries the user data. Timestamps never decrease, and transfer timestamps strictly increase.
//!
//! The journal is split into chunks of exactly [`CHUNK_RECORDS`], so all replicas have identical boundaries.
//! A full chunk is passed to storage unchanged, along with the [`OpeningBalance`] of each account in it,
//! which lets a reader follow one account without reading the rest.

pub mod movement;
pub mod tail;

use crate::account::Balances;
use crate::quantity::{AccountSlot, Amount, RecordNumber};
use crate::transfer::Transfer;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Number of records in a chunk, and therefore in a sealed segment.
pub const CHUNK_RECORDS: usize = 1 << CHUNK_BITS;

const CHUNK_BITS: u32 = 16;

/// An account's balances before its first entry in a chunk, and a link to its earlier history.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct OpeningBalance {
    /// The account's balances before the chunk's first record.
    pub opening: Balances,
    /// The account's slot.
    pub slot: AccountSlot,
    /// One plus the number of the most recent earlier chunk with an entry for this account, or zero if there
    /// is none.
    pub previous: u32,
    /// Pads the record to a multiple of its alignment.
    pub reserved: u64,
}

const _: () = assert!(size_of::<OpeningBalance>() == 80);

/// A post for less than the pending amount. The journal record has only the posted amount, but a reader that
/// tracks an account's balances also needs the released amount, which this provides.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct PartialPost {
    /// The pending transfer's amount, all of which the post released.
    pub pending_amount: Amount,
    /// The post's position in its chunk.
    pub position: u32,
    /// Pads the record to a multiple of its alignment.
    pub reserved: [u32; 3],
}

const _: () = assert!(size_of::<PartialPost>() == 32);

/// A full, immutable chunk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Chunk {
    /// The zero-based chunk number. Chunk `n` starts at record `n * CHUNK_RECORDS`.
    pub number: u32,
    /// The chunk's transfers: exactly [`CHUNK_RECORDS`] records.
    pub records: Vec<Transfer>,
    /// The opening balance of each account that the records affect, in order of first appearance.
    pub touches: Vec<OpeningBalance>,
    /// The book-wide `AccountSlot`s of each record's debit and credit accounts ([`NO_SLOT`] for a burned id).
    pub slots: Vec<[AccountSlot; 2]>,
    /// One entry per partial post, in ascending position. Every other post, void and expiry released exactly
    /// the amount in its record.
    pub part_posts: Vec<PartialPost>,
}

/// Means "no account" in [`Chunk::slots`].
pub const NO_SLOT: AccountSlot = AccountSlot::MAX;

impl Chunk {
    /// Returns the number of the chunk's first record.
    pub fn first_record_number(&self) -> RecordNumber {
        RecordNumber::new(u64::from(self.number) << CHUNK_BITS)
    }
}
