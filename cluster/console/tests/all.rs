//! Tests the console pages against an in-process ledger with browser-style requests. All tests are built as
//! one binary.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]
#![allow(unreachable_pub, reason = "the bank module is shared with an example")]

#[path = "../examples/small_bank/bank.rs"]
mod bank;
mod browser;
mod counter;
mod lending;
mod payments;
mod review;
mod security;
mod slow;
mod staff;
mod tables;
