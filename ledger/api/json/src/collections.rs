//! Collections and portfolio reports in JSON: the operations, the parameters of the queries, and their
//! responses with the rules for merging those of several shards.

pub(crate) mod lists;
pub(crate) mod operations;
pub(crate) mod portfolio;
mod queries;

pub use fen_book::collections::{BUCKETS, GroupBy, ListCursor, LoanFilter, ROLL_STATES, WorkOrder};
pub use lists::{CollectionCase, PaymentPromise, WorkList};
pub use portfolio::{PortfolioQuality, QualityRow, RollRates, RollRow, VintageCurves, VintagePoint};
pub use queries::{DUE_DAYS_MAX, DuesQuery, MONTHS_MAX, PAGE_LOANS_MAX, PortfolioQuery, WorkListQuery};
