//! All tests in this directory as one binary, because each additional binary takes seconds to link. To run
//! one file: `cargo test -p fen-book --test all FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

#[path = "against_model/main.rs"]
mod against_model;
mod bank_days;
mod batch_orders;
mod callers;
mod checkpoint;
mod common;
mod compact;
mod decisions;
mod deposits;
mod admission;
mod funders;
mod loan_invariants;
#[cfg(feature = "planted")]
mod lists;
mod published_scenarios;
mod loan_daily_interest;
mod loan_corrected;
mod loan_limits;
#[path = "loan_model/main.rs"]
mod loan_model;
mod loan_products;
mod loan_rules;
mod loans;
mod openings;
mod payment_restrictions;
mod purpose;
#[path = "random_bank/main.rs"]
mod random_bank;
mod receivables;
mod early_settlement;
mod world;
