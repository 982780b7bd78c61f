//! All tests in this directory, built as one binary because each additional binary takes seconds to link. To
//! run one file: `cargo test --workspace --test deposits FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod against_days;
mod common;
mod model;
mod products;
mod published;
mod rejections;
mod rules;
