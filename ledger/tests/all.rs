//! All tests in this directory, built as one binary because each additional binary takes seconds to link. To
//! run one file: `cargo test --workspace --test ledger FILE::`.
//!
//! `durable.rs` is a separate binary, because the processes that it starts would briefly inherit other tests' file locks.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod calls;
mod events;
mod export;
mod faults;
mod history;
mod old_logs;
mod proof;
mod skipped_commands;
