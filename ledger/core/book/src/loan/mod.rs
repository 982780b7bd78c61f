//! Loans: the agreed terms, the events, and the state derived from both.
//!
//! [`LoanLifecycle::fold`](lifecycle::LoanLifecycle::fold) is the reference definition. From a
//! [`Contract`](contract::Contract) and its [`Event`](event::Event)s it computes every instalment as of a
//! date. Everything else in the book (postings, classification, day-end) is derived from that state and
//! tested against it. `compact` computes the same results for ordinary loans from a fixed-size record.
//! `register` stores loans and operations in pages.
//!
//! | Term | Meaning |
//! |---|---|
//! | fold | To compute a loan's state by replaying its events in order of effective date. |
//! | compact, expanded | A loan whose state fits in its fixed-size record; a loan that must be folded. |
//! | row | An entry of a loan's schedule: an instalment, or another amount due, such as a down payment. |
//! | level | The amount of an instalment that stays constant when its interest changes: its total or its principal. |
//! | interest on the balance | Interest on the actual outstanding principal, instead of on the scheduled principal. |
//! | position | A loan's balances in its product's control accounts. |
//! | next processing day | The next day on which day-end must process a loan. |
//! | watch period | The observation (probation) period after a restructuring or another concession. |

mod accrual;
mod advance;
pub mod allocation;
mod amendment;
mod apply;
mod audit;
pub mod bank_days;
mod bullet;
mod charges;
pub mod classes;
pub mod codes;
pub mod command;
pub(crate) mod compact;
mod concession;
pub mod contract;
pub mod control;
mod conversion;
mod cost;
pub mod day_end;
mod deferred_fee;
mod draw;
pub mod event;
pub(crate) mod event_behaviours;
pub mod fees;
pub mod findings;
mod grace;
pub mod holidays;
mod levels;
pub mod lifecycle;
pub mod loans;
mod losses;
pub mod money;
pub mod order;
mod overpayment;
mod owed;
mod pay;
pub(crate) mod performance;
mod plan;
pub mod portfolio;
pub mod position;
pub mod pricing;
pub mod product;
mod product_codec;
pub mod product_status;
pub mod quote;
mod rate_reversal;
mod rational;
mod recognition;
pub(crate) mod record;
pub(crate) mod register;
mod reprice;
mod repricing;
mod reschedule;
mod restructure;
pub mod row;
pub mod sale;
mod settlement;
pub mod share;
pub mod status;
pub mod subsidy;
mod suspense;
pub(crate) mod timestamps;
pub(crate) mod unbilled;
pub mod view;

pub(crate) use register::{LoanTableRecordCounts, LoanTables};
