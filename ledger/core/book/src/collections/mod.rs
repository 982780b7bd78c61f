//! Collections and portfolio reporting: who is responsible for a loan, promises to pay, reminders, and the
//! portfolio at each month-end.
//!
//! | module | contents |
//! |---|---|
//! | `order` | the operations and their log encoding |
//! | `lending` | one view of scheduled loans and takings loans |
//! | `promises` | what counts towards a promise to pay |
//! | `register` | the state, and its checkpoint form |
//! | `measures` | what one loan contributes to a month's totals |
//! | `month_end` | the day-end pass that records those totals |
//! | `view` | the queries |
//!
//! **Invariants.** A recorded month-end never changes, and reading it needs no loan: a backdated event counts
//! in the month in which it is booked, as in the general ledger. All totals are sums, so the totals of shards
//! add up to those of one book. After a split, the parent keeps the recorded months.
//!
//! **Not included, by design.** Contact details and notes are personal data, and live in the customer file.

mod apply;
mod lending;
mod measures;
mod month_end;
mod order;
mod promises;
mod register;
mod retirement;
mod view;

pub(crate) use lending::AllLoans;
pub(crate) use measures::CollectionCaseRecord;
pub use measures::{CountAndAmountTally, DAYS_PAST_DUE_BUCKETS, Measure, ROLL_RATE_STATES, month_number};
pub use order::{CollectionAction, CollectionCaseOperation, LABEL_BYTES_MAX, is_valid_label};
pub(crate) use register::CollectionTables;
pub use register::{CollectionCaseRegister, PromiseState, PromiseToPay};
pub use view::{
    CollectionCasePage, CollectionsReportTotal, CollectionsView, GroupBy, ListCursor, LoanCollectionCase,
    LoanFilter, OverdueLoanSelection, ParseCursorError, WorkListSortOrder,
};
