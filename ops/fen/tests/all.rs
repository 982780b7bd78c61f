//! All tests in this directory, built as one binary because each extra binary takes seconds to link. To run
//! one file: `cargo test -p fen --test all FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod approval_by_effect;
mod approvals;
mod backup;
mod bank;
mod batch;
mod bench;
mod cluster;
mod customer_documents;
mod daily_limits;
mod debug_bundle;
mod decisions;
mod deploy;
mod deposits;
mod documents;
mod erasure;
mod error_codes;
mod exec;
mod export;
mod feed;
mod fen;
mod gl;
mod import;
mod import_exported;
mod import_forms;
mod interest;
mod kept;
mod languages;
mod limit_bypass;
mod loan_schedules;
mod loans;
mod membership;
mod nodes;
mod overload;
mod proof;
mod rebalance;
mod recovery;
mod reports;
mod resaved_files;
mod rest;
mod rest_schemas;
mod retirement;
mod rights;
mod schedule;
mod screening;
mod search;
mod security;
mod shard_down;
mod statement;
mod teller;
mod tokens;
mod traces;
mod verify;
mod wire;
