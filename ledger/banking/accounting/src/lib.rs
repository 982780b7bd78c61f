//! The bank's general ledger, built on the Fen ledger.
//!
//! The ledger works with account codes, loan products and control roles; accountants work with a chart of
//! accounts. A [`Chart`] maps each of the former to exactly one account of the latter, and the rest of this
//! crate reads the ledger through that mapping.
//!
//! | task | API |
//! |---|---|
//! | check that everything in the ledger is mapped exactly once | [`Chart::parse`], [`Chart::unmapped_balances`] |
//! | export a day to the accounting system | [`journal::build_day_journal`] |
//! | balance sheet, income statement, and drill-down into an amount | [`statements`] |
//! | year-end close | [`close`] |
//! | those statements with the chart's account names | [`named`] |
//! | claims on funders and debts to them, their statements and servicing fees | [`funders`] |
//! | manual journal vouchers | [`voucher`] |
//! | backdated entries for a closed day | [`late`] |
//! | foreign-currency income at transaction-date rates | [`foreign_currency`] |
//! | foreign-currency positions, valuation and exchange | [`rates`], [`exchange`] |
//! | reconcile another bank's statement with our account | [`bank_statement`], [`reconcile`] |
//!
//! **Invariants.** Amounts are integers; totals may exceed 128 bits. The crate is stateless: every result is
//! derived from the ledger ([`fen_connection::Connection`], either a data directory or a cluster), the chart
//! and the arguments. Postings are ordinary transfers whose ids are derived from their purpose, so retries
//! are idempotent.
//!
//! **Out of scope.** Rejecting value dates in a closed month or quarter: the book enforces that
//! (`AgreementAction::ClosePeriod`).

pub mod balances;
pub mod bank_statement;
pub mod business_year;
pub mod chart;
pub mod close;
pub mod days;
mod error;
pub mod exchange;
pub mod foreign_currency;
pub mod funders;
pub mod internal;
pub mod journal;
pub mod late;
pub mod named;
pub mod omissions;
pub mod rates;
pub mod reconcile;
pub mod statements;
pub mod sum;
pub mod voucher;

pub use balances::{ChartMappingKey, MappingKeyBalance};
pub use chart::{AccountKind, Chart, ChartAccount};
pub use error::AccountingError;
pub use sum::{DebitsAndCredits, PostingSide};
