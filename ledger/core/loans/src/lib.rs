//! Loans: the agreed terms, the events, and the state derived from both.
//!
//! [`LoanLifecycle::fold`](lifecycle::LoanLifecycle::fold) is the reference definition. From a
//! [`Contract`](contract::Contract) and its [`Event`](event::Event)s it computes every instalment as of a
//! date. Everything else (postings, classification, day-end) is derived from that state and
//! tested against it. [`compact`] computes the same results for ordinary loans from a fixed-size record.
//!
//! The crate knows no accounts, journal or storage. `fen-book` stores the loans and posts their changes.
//!
//! **Invariant.** Every result is a pure function of its arguments, in integer or rational arithmetic.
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

#![deny(clippy::arithmetic_side_effects, clippy::as_conversions, clippy::float_arithmetic)]

mod accrual;
pub mod allocation;
pub mod classes;
mod codec;
pub mod codes;
pub mod compact;
pub mod contract;
pub mod control;
mod conversion;
pub mod cost;
pub mod event_behaviours;
pub mod fees;
pub mod holidays;
pub mod legacy;
pub mod lifecycle;
pub mod migration;
pub mod money;
pub mod performance;
pub mod position;
pub mod pricing;
pub mod product;
pub mod product_status;
mod rational;
pub mod record;
pub mod row;
pub mod sale;
pub mod share;
pub mod status;
pub mod subsidy;
pub mod unbilled;

pub use lifecycle::event;
