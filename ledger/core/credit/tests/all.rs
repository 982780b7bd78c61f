//! All tests in this directory, built as one binary because each additional binary takes seconds to link. To
//! run one file: `cargo test --workspace --test credit FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod common;
mod lightgbm;
mod policy;
mod shared;
