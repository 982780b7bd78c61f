//! Secondary indexes from a client's key (an external reference or a customer) to the positions that hold it.
//!
//! The indexed data comes in complete, immutable units of [`POSITIONS_PER_UNIT`] positions: sealed journal
//! segments, or full ranges of the account list. A unit's keys become a *run*, sorted by hash and divided
//! into buckets. Eight adjacent runs are merged into one, up to [`UNITS_PER_RUN_MAX`] units. Each run is a
//! file (`run_file.rs`), and sled holds the list of runs (`index_dir.rs`).
//!
//! **Invariants.** An index is a hint and never the only copy of any data: a search checks each position
//! against the key. It never silently omits a result. The run list records which units are covered, each
//! bucket has a checksum over its identity and content, and a bucket that is missing, corrupt or unreadable yields
//! a [`BrokenIndex`], never an empty result. Each run records what it was built from, and the index is
//! rebuilt if the ledger's units differ.
//!
//! A broken index is rebuilt in a new directory, and searches scan all of history in the meantime. No call
//! guarantees durability on return: after a crash, indexing resumes at the end of the run list.
//!
//! Limits: about 7 bytes on disk per position with a key. An update holds the entries
//! of one merged run in memory twice, at most 128 MiB. Out of scope: threads, and the meaning of positions.
//!
//! Tested in `tests.rs`: against a plain map, with every page of the files corrupted, and with a crash at any
//! point.

#[cfg(not(feature = "sled"))]
mod absent;
#[cfg(feature = "sled")]
pub mod cold;
#[cfg(feature = "sled")]
mod index_dir;
#[cfg(feature = "sled")]
mod merge;
#[cfg(feature = "sled")]
mod run;
#[cfg(feature = "sled")]
mod run_file;
#[cfg(all(test, feature = "sled"))]
mod tests;

#[cfg(not(feature = "sled"))]
pub use absent::{KeyPositions, Lookup};
#[cfg(feature = "sled")]
pub use index_dir::{KeyPositions, Lookup};

use std::fmt;
use std::sync::Arc;

/// Number of positions in a unit.
pub const POSITIONS_PER_UNIT: u32 = 65_536;
/// Number of units in the largest run.
pub const UNITS_PER_RUN_MAX: u32 = 64;

/// The kind of index.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum IndexKind {
    /// From an external reference to journal records.
    ExternalReference,
    /// From a customer to accounts.
    Customer,
}

#[cfg(feature = "sled")]
impl IndexKind {
    const fn sled_tree_name(self) -> &'static str {
        match self {
            Self::ExternalReference => "references",
            Self::Customer => "customers",
        }
    }
}

/// The fingerprint of a unit. Equal fingerprints imply equal entries.
pub type UnitFingerprint = [u8; 32];

/// A key and the position within its unit that holds it.
pub type IndexEntry = (u128, u32);

/// The data from which an index is built.
pub trait IndexSource {
    /// The error returned when a unit cannot be read.
    type Error: fmt::Display;

    /// Returns the number of complete units.
    ///
    /// # Errors
    /// Returns an error if the source is no longer available.
    fn unit_count(&self) -> Result<u32, Self::Error>;

    /// Returns a unit's fingerprint, or `None` if it is not available right now.
    ///
    /// # Errors
    /// Returns an error if the source is no longer available.
    fn unit_fingerprint(&self, unit: u32) -> Result<Option<UnitFingerprint>, Self::Error>;

    /// Returns a unit's entries, in any order.
    ///
    /// # Errors
    /// Returns an error if the unit cannot be read.
    fn entries(&self, unit: u32) -> Result<Vec<IndexEntry>, Self::Error>;

    /// Called about once for each millisecond of a merge's work, with the number of units that wait to be indexed.
    /// It may sleep, to spread that work.
    fn pause_merge(&self, _waiting_unit_count: usize) {}

    /// Like [`IndexSource::pause_merge`], but called between reading, sorting and writing the entries of a new unit.
    fn pause_indexing(&self, _waiting_unit_count: usize) {}
}

/// The index cannot serve queries and is being rebuilt.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the secondary index is being rebuilt: {0}")]
pub struct BrokenIndex(pub Arc<str>);

/// The error that stopped an index update.
#[derive(Debug, thiserror::Error)]
pub enum IndexUpdateError {
    /// The index is broken. The next update starts with an empty one.
    #[error(transparent)]
    Broken(#[from] BrokenIndex),
    /// The source could not supply a unit. The earlier units are indexed.
    #[error("{0}")]
    SourceReadFailed(Arc<str>),
}
