//! The size of one day-end step, and its reply.

use super::timestamps::TIMESTAMPS_PER_EVENT;
use crate::outcome::TimestampedStatus;
use crate::quantity::BusinessDate;
use fen_loans::control::ROLES;
use fen_loans::product::PRODUCTS_MAX;
use fen_loans::status::LoanStatus;

/// Maximum number of loans in a day-end chunk. This is the chunk's budget in units: each loan uses one unit,
/// and postings made for all loans of a product use units too.
pub const CHUNK_LOANS: usize = 16_384;

/// Maximum number of timestamps per budget unit. They cover a loan's repricing, collection and automatic
/// write-off, and its product's transfers if the chunk has no other loan of that product.
const TIMESTAMPS_PER_WORK_UNIT_MAX: usize = 128;

/// [`TIMESTAMPS_PER_EVENT`] as a count.
const EVENT_TIMESTAMP_COUNT: usize = 32;

const _: () = assert!(TIMESTAMPS_PER_EVENT == 32, "the two constants must be equal");

const _: () = assert!(
    3 * EVENT_TIMESTAMP_COUNT + ROLES <= TIMESTAMPS_PER_WORK_UNIT_MAX,
    "a loan's timestamps must fit in one unit"
);

/// Number of product accruals, at one timestamp each, that use as much of a chunk as one loan.
pub(crate) const PRODUCT_ACCRUALS_PER_WORK_UNIT: usize = 64;

const _: () = assert!(
    2 * PRODUCT_ACCRUALS_PER_WORK_UNIT <= TIMESTAMPS_PER_WORK_UNIT_MAX,
    "a partial unit is not counted, so it needs spare timestamps"
);

/// Number of timestamps reserved for a chunk: those of its units, plus the last day's accruals, which may
/// exceed the budget.
pub const TIMESTAMPS_PER_CHUNK: usize = CHUNK_LOANS * TIMESTAMPS_PER_WORK_UNIT_MAX + PRODUCTS_MAX;

/// Maximum number of days that one day-end closes. Each day is closed in turn, but a date this far ahead is
/// taken to be an input error.
pub const DAYS_PER_DAY_END_MAX: i64 = 3_660;

/// The reply to one day-end chunk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DayEndReply {
    /// Whether the day is closed, or why it cannot be.
    pub outcome: TimestampedStatus<LoanStatus>,
    /// Whether the requested day-end is complete. If not, sending the same command again resumes it.
    pub is_done: bool,
    /// The business date after the chunk.
    pub business_date: BusinessDate,
    /// Number of loans that the chunk processed.
    pub loans: u32,
}
