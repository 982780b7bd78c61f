//! All tests of this folder as one program: each program more is linked for seconds. One file alone: `cargo test -p fen-terms --test all FILE::`.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

mod common;
mod contract;
mod plain;
mod published;
mod rejections;
mod rules;
mod arbitrary;
