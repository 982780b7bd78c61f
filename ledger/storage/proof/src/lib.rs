//! Proofs about a ledger's history that a third party can verify independently, with only the bank's public
//! key and this crate (or fifty lines in any other language). Verification needs neither the ledger nor trust
//! in the bank's machine.
//!
//! The journal's records are the leaves of one Merkle tree, as described in RFC 6962 and RFC 9162 ([`tree`]).
//! The tree head is written into a *digest*, a signed text ([`note`], [`digest`]). The holder of a day's
//! digest can later be given proof that a record is included in it ([`Inclusion`]), together with the
//! preceding records that identify the caller ([`Excerpt`]), and that a later digest only appends to it
//! ([`Consistency`]). `ledger/storage/proof/FORMAT.md` specifies every byte, and `ledger/storage/proof/check`
//! contains a second implementation in Python.
//!
//! **Invariants.** The encoding is canonical: each statement has exactly one accepted text, so a file with
//! any single bit flipped is rejected. This crate never reads a clock, a disk or a book.
//!
//! Limits: a digest lists up to [`digest::TOTALS_MAX`] ledgers, a note has up to [`note::SIGNATURES_MAX`]
//! signatures, and a tree has fewer than 2^63 leaves.
//!
//! Out of scope: storing and comparing digests. Witness co-signatures are skipped, not verified. Tested in
//! `tests/`, which flips every bit of every kind of file.

#[cfg(feature = "ring")]
pub mod digest;
mod error;
#[cfg(feature = "ring")]
pub mod excerpt;
#[cfg(feature = "ring")]
mod file;
mod hash;
#[cfg(feature = "ring")]
pub mod note;
mod sha256;
#[cfg_attr(
    not(feature = "ring"),
    allow(dead_code, reason = "only the signed file formats use all of this module")
)]
mod text;
pub mod tree;

#[cfg(feature = "ring")]
pub use digest::{DecimalSum, Digest, DigestTotals};
pub use error::ProofError;
#[cfg(feature = "ring")]
pub use excerpt::Excerpt;
#[cfg(feature = "ring")]
pub use file::{Consistency, Inclusion, RECORD_BYTES, VerifiedClaim, check};
#[cfg(feature = "ring")]
pub use note::{PublicKey, SigningKey};
pub use sha256::{Sha256Hasher, sha256};
pub use tree::TreeHash;
