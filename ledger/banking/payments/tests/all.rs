//! All tests in this directory, built as one binary because each additional binary takes seconds to link. To
//! run one file: `cargo test --workspace --test payment_files FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod dates;
mod entered;
mod files;
mod forms;
mod golden;
mod order;
mod overlap;
