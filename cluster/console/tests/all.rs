//! Tests the console pages against an in-process ledger with browser-style requests. All tests are built as
//! one binary.

#![allow(clippy::unwrap_used, reason = "a panic is a test's report")]
#![allow(unreachable_pub, reason = "the bank is an example's, too")]

#[path = "../examples/small_bank/bank.rs"]
mod bank;
mod browser;
mod security;
mod slow;
mod staff;
