//! All tests in this directory as one binary, because each additional binary takes seconds to link. To run
//! one file: `cargo test --workspace --test book FILE::`.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod admission;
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
mod early_settlement;
mod funders;
#[cfg(feature = "fault-injection")]
mod lists;
mod loan_corrected;
mod loan_daily_interest;
mod loan_invariants;
mod loan_limits;
#[path = "loan_model/main.rs"]
mod loan_model;
mod loan_pricing;
mod loan_products;
mod loan_rates;
mod loan_rules;
mod loan_upgrade;
mod loans;
#[path = "microfinance/main.rs"]
mod microfinance;
mod openings;
mod payment_restrictions;
mod payment_steps;
mod published_scenarios;
#[path = "random_bank/main.rs"]
mod random_bank;
mod receivables;
mod restriction;
mod split_memory;
mod world;
