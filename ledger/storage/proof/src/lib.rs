//! Proofs about a ledger's history that a third party checks alone: with the bank's public key and this crate (or
//! fifty lines of any other language), without the ledger and without trust in the bank's machine.
//!
//! The journal's records are the leaves of one Merkle tree as RFC 6962 and RFC 9162 describe it ([`tree`]). Its head
//! is written into a *digest*, a signed text ([`note`], [`digest`]); the holder of a day's digest can later be
//! shown that a record was part of it ([`Inclusion`]), with all records before it that say who asked ([`Excerpt`]), and that a later
//! digest only adds to it ([`Consistency`]).
//! `ledger/storage/proof/FORMAT.md` describes every byte; `ledger/storage/proof/check` holds a second implementation in Python.
//!
//! **Invariants.** One tree, one text: every accepted file is the only text that says what it says, so a file with
//! any one bit changed is refused. Nothing here reads a clock, a disk or a book.
//!
//! Limits: a digest lists up to [`digest::TOTALS_MAX`] ledgers, a note bears up to [`note::SIGNATURES_MAX`]
//! signatures, a tree has fewer than 2^63 leaves.
//!
//! Deliberately absent: where digests are kept and who compares them; witnesses' co-signatures are passed over, not
//! checked. Tested in `tests/`, which flips every bit of every kind of file.

#[cfg(feature = "ring")]
pub mod digest;
#[cfg(feature = "ring")]
pub mod excerpt;
mod error;
#[cfg(feature = "ring")]
mod file;
mod hash;
#[cfg(feature = "ring")]
pub mod note;
mod released;
#[cfg_attr(not(feature = "ring"), allow(dead_code, reason = "signed files alone read all of it"))]
mod text;
pub mod tree;

#[cfg(feature = "ring")]
pub use digest::{DecimalSum, Digest, DigestTotals};
#[cfg(feature = "ring")]
pub use excerpt::Excerpt;
pub use error::ProofError;
#[cfg(feature = "ring")]
pub use file::{Checked, Consistency, Inclusion, RECORD_BYTES, check};
#[cfg(feature = "ring")]
pub use note::{PublicKey, SigningKey};
#[cfg(feature = "ring")]
#[allow(deprecated, reason = "programs written for release 0.2.0 know them by these names")]
pub use released::{LedgerTotals, Sum};
pub use tree::TreeHash;

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{ProofError as ProofFault};
