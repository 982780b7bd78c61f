//! Compact, lossless forms of the records and index entries that a shard no longer serves after a split.
//!
//! They cannot be deleted. The journal refers to accounts by slot, and the change feed, past-day reports and
//! audits of the time before the split read the accounts and loans of customers who have moved. But they are
//! rarely read and almost never written, so they are stored in a form that trades speed for size, and moved to
//! scratch storage if the book has any.
//!
//! **Invariant.** Packing changes no result, digest or checkpoint. It is not in the log, and replicas need not
//! agree on it.

mod columns;
mod index;
mod page;
mod spill;

pub(crate) use columns::PackedRows;
pub(crate) use index::PackedIndex;
pub(crate) use page::PackedPage;
pub(crate) use spill::SpillArea;
pub use spill::SpillStorage;
