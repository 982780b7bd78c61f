//! Payment and loan files: streamed, validated in full, then executed item by item, each exactly once.
//!
//! Processing steps: [`open`] detects the format. [`check`] reads the whole file and decides whether to
//! accept it. The file is then recorded in the ledger's registry, and [`run`] sends its items to the ledger
//! in full batches and stores their outcomes in [`item_outcomes`]. [`report`] builds the bank's response files from
//! the file and the spool.
//!
//! **Invariants.** An item's id is derived from the file's initiator and message id and the item's own id, so
//! a resent item returns `exists`. Nothing is executed twice, and a lost spool is rebuilt by resending the
//! file. Memory use is independent of a file's content and length. **Deliberately not implemented.** Parquet,
//! currency exchange.

pub mod booking_dates;
pub mod check;
pub mod csv;
mod duplicates;
mod earlier_files;
pub mod encrypted;
mod extract;
pub mod file_store;
mod format;
mod frame;
pub mod ids;
pub mod iso;
pub mod item;
mod item_hash;
pub mod item_outcomes;
pub mod ledger;
pub mod legacy_accounts;
pub mod ndjson;
mod normalize_id;
pub mod open;
pub mod outcome;
mod paced_write;
mod payment_index;
mod plan;
pub mod preview;
pub mod reason;
pub mod repeats;
pub mod report;
pub mod rows;
pub mod rules;
pub mod run;
mod shared_ids;
pub mod standing;
pub mod submission;
pub mod suspense;
pub mod texts;
mod throttle;
pub mod uploads;
pub mod values;

pub use throttle::run_at_low_priority;
