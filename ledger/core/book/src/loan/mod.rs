//! Loans in the book: their register, the operations on them, day-end and queries.
//!
//! [`fen_loans`] calculates a loan from its contract and events, and defines the terms that are used here.
//!
//! | modules | responsibility |
//! |---|---|
//! | [`command`], [`order`] | the requests and their encoding |
//! | `plan`, `lending_limits`, `apply` | check an operation against the book; post it, and run day-end |
//! | [`loans`], `register`, [`bank_days`] | the state: products, loans and operations in pages, business dates |
//! | [`view`], [`quote`], [`portfolio`], [`findings`], `audit`, `scans` | queries |

mod apply;
mod audit;
pub mod bank_days;
pub(crate) mod catalog;
pub mod command;
pub mod day_end;
pub mod findings;
pub(crate) mod lending_limits;
pub mod loans;
pub mod order;
mod parallel;
mod plan;
pub mod portfolio;
pub mod quote;
pub(crate) mod register;
mod repricing;
mod scans;
pub(crate) mod timestamps;
pub mod view;

pub use apply::LoanPayment;
pub use fen_loans::{
    allocation, classes, codes, contract, control, event, fees, holidays, lifecycle, migration, money,
    position, pricing, product, product_status, row, sale, share, status, subsidy,
};
pub(crate) use register::{LoanTableRecordCounts, LoanTables};
