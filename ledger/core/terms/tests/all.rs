//! All tests in this directory, built as one binary because each additional binary takes seconds to link. To
//! run one file: `cargo test --workspace --test terms FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod arbitrary;
mod common;
mod contract;
mod plain;
mod published;
mod rejections;
mod rules;
