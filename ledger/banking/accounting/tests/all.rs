//! Integration tests of the general ledger's public API.

#![allow(clippy::unwrap_used, reason = "a panic in a test is its report")]

mod bank;
mod charts;
mod currencies;
mod december;
mod statement_formats;
mod reconciliation;
