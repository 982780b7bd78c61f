//! The pages against a ledger in this process, asked as a browser asks. All as one program.

#![allow(clippy::unwrap_used, reason = "a panic is a test's report")]
#![allow(unreachable_pub, reason = "the bank is an example's, too")]

#[path = "../examples/small_bank/bank.rs"]
mod bank;
mod browser;
mod security;
mod slow;
mod staff;
