//! Integration tests of the general ledger's public API.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod bank;
mod charts;
mod currencies;
mod december;
mod reconciliation;
mod statement_formats;
