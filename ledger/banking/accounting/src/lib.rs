//! The bank's general ledger over Fen's books.
//!
//! The books know account codes, loan products and control roles; accountants know a chart of accounts. A [`Chart`] gives each
//! of the former one place in the latter, and everything else here is read through it.
//!
//! | question | answered by |
//! |---|---|
//! | is everything in the books on the chart, once? | [`Chart::parse`], [`Chart::missing`] |
//! | what goes to the accounting system for a day? | [`journal::day`] |
//! | balance sheet, income statement, and what is behind a figure | [`statements`] |
//! | how does a year end? | [`close`] |
//! | what was booked late, for a day that is closed? | [`late`] |
//! | what was earned in other currencies, at the rate of its day? | [`abroad`] |
//! | positions in foreign currencies, their value, exchange | [`rates`], [`exchange`] |
//! | does another bank's statement agree with ours? | [`bank_statement`], [`reconcile`] |
//!
//! **Invariants.** Money is integers; sums may pass 128 bits. Nothing here keeps state: all follows from the books
//! ([`fen_connection::Connection`], in a directory or on a cluster alike), the chart and what is stated. What is posted are ordinary
//! transfers whose ids follow from what they are for, so that asked again nothing happens twice.
//!
//! **Deliberately absent.** Refusing value dates in a month or a quarter that is closed: the book does that
//! (`AgreementAct::ClosePeriod`).

pub mod foreign_currency;
pub mod bank_statement;
pub mod business_year;
pub mod chart;
pub mod close;
pub mod days;
pub mod exchange;
mod error;
pub mod omissions;
pub mod balances;
pub mod journal;
pub mod late;
pub mod internal;
pub mod rates;
pub mod reconcile;
pub mod statements;
pub mod sum;

pub use chart::{AccountKind, Chart, ChartAccount};
pub use error::AccountingError;
pub use balances::{BalanceSource, SourceBalance};
pub use sum::{DebitsAndCredits, PostingSide};
