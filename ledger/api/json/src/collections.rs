//! Collections and portfolio reports in JSON: the parameters of the queries, and their
//! responses with the rules for merging those of several shards.

pub(crate) mod lists;
pub(crate) mod portfolio;
mod queries;

pub use fen_book::collections::{
    DAYS_PAST_DUE_BUCKETS, GroupBy, ListCursor, LoanFilter, ROLL_RATE_STATES, WorkListSortOrder,
};
pub use lists::{CollectionCase, PaymentPromise, WorkList};
pub use portfolio::{PortfolioQuality, QualityRow, RollRates, RollRow, VintageCurves, VintagePoint};
pub use queries::{
    DUE_SOON_DAYS_MAX, LOANS_PER_PAGE_MAX, LoansDueSoonQuery, PortfolioQuery, REPORT_MONTHS_MAX,
    WorkListQuery,
};
