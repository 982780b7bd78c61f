//! Secondary indexes: from a client's key (an external reference, a customer) to the places that bear it.
//!
//! What is indexed comes in units of [`UNIT_PLACES`] places, each complete and never changed: sealed segments of the
//! journal, full stretches of the list of accounts. A unit's keys become a *run*, sorted by hash and cut into buckets;
//! eight neighbouring runs become one, up to [`RUN_UNITS_MAX`] units. sled keeps the buckets (`index_folder.rs`).
//!
//! **Invariants.** An index is a hint and never the only copy of anything: a search checks each place against the
//! key. It is never silently short: the list of runs says which units are covered, each bucket bears a checksum over
//! its name and its bytes, and a bucket that is not there, does not hold or cannot be read is a [`BrokenIndex`], never
//! "none". A run names what it was made from; where the books have other units now, the index is made again.
//!
//! A broken index is made again in a fresh folder, and searches read all of history meanwhile. Nothing here is durable when
//! it returns: after a crash the index begins where its list ends.
//!
//! Limits: about 10 bytes on disk for each place with a key, before sled's own overhead; feeding holds the entries of
//! one merged run in memory, 64 MiB at most. Deliberately absent: threads, and what the places mean.
//!
//! Tested in `tests.rs` (against a plain map; every page of the files damaged; cut off at any moment).

#[cfg(not(feature = "sled"))]
mod absent;
#[cfg(feature = "sled")]
pub mod cold;
#[cfg(feature = "sled")]
mod index_dir;
#[cfg(feature = "sled")]
mod run;
#[cfg(all(test, feature = "sled"))]
mod tests;

#[cfg(not(feature = "sled"))]
pub use absent::{KeyPositions, Lookup};
#[cfg(feature = "sled")]
pub use index_dir::{KeyPositions, Lookup};

use std::fmt;
use std::sync::Arc;

/// Places in a unit.
pub const UNIT_POSITIONS: u32 = 65_536;
/// Units in the largest run.
pub const RUN_UNITS_MAX: u32 = 64;

/// Which index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum IndexKind {
    /// From an external reference to records of the journal.
    Reference,
    /// From a customer to accounts.
    Customer,
}

#[cfg(feature = "sled")]
impl IndexKind {
    const fn tree(self) -> &'static str {
        match self {
            Self::Reference => "references",
            Self::Customer => "customers",
        }
    }
}

/// What a unit is known by: equal names mean equal entries.
pub type UnitFingerprint = [u8; 32];

/// A key, and the place in its unit that bears it.
pub type IndexEntry = (u128, u32);

/// What an index is made from.
pub trait IndexSource {
    /// Why a unit cannot be told.
    type Error: fmt::Display;

    /// How many complete units there are.
    ///
    /// # Errors
    /// Where the source is gone.
    fn units(&self) -> Result<u32, Self::Error>;

    /// What a unit is known by; `None` where that cannot be told now.
    ///
    /// # Errors
    /// Where the source is gone.
    fn name(&self, unit: u32) -> Result<Option<UnitFingerprint>, Self::Error>;

    /// A unit's entries, in any order.
    ///
    /// # Errors
    /// Where the unit cannot be read.
    fn entries(&self, unit: u32) -> Result<Vec<IndexEntry>, Self::Error>;
}

/// The index cannot answer; it is made again.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the secondary index is being made again: {0}")]
pub struct BrokenIndex(pub Arc<str>);

/// Why feeding stopped.
#[derive(Debug, thiserror::Error)]
pub enum FeedError {
    /// The index broke; the next feeding begins with an empty one.
    #[error(transparent)]
    Broken(#[from] BrokenIndex),
    /// The source could not tell a unit; what comes before it is indexed.
    #[error("{0}")]
    Source(Arc<str>),
}
