//! Payment and loan files: read as streams, checked whole, then carried out item by item, each exactly once.
//!
//! A file's way: [`open`] finds its format; [`check`] reads it to its end and says whether it is taken at all; then it
//! is entered in the registry of the books and [`run`] sends its items to them in full commands, and keeps their
//! outcomes in a [`spool`]. [`report`] makes the bank's answers of file and spool.
//!
//! **Invariants.** An item's id follows from the file's initiator and message id and the item's own, so an item that is
//! sent again answers `exists`: nothing is done twice, and a lost spool is made again by sending the file again. Memory
//! grows neither with what stands in a file nor with how long it is.
//! **Deliberately absent.** Parquet, exchange of currencies.

pub mod ledger;
pub mod check;
pub mod csv;
pub mod booking_dates;
mod duplicates;
mod earlier_files;
pub mod encrypted;
mod extract;
pub mod values;
pub mod file_store;
mod format;
pub mod legacy_accounts;
mod frame;
pub mod ids;
pub mod iso;
pub mod item;
mod item_hash;
pub mod item_outcomes;
pub mod ndjson;
pub mod open;
pub mod outcome;
mod throttle;
mod paced_write;
mod parser_bounds;
mod payment_index;
mod normalize_id;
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
pub mod texts;
pub mod uploads;

pub use throttle::run_at_low_priority;
