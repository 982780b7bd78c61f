//! How much of a day-end is done in one step, and the answer to it.

use super::command::TIMESTAMPS_PER_EVENT;
use super::control::ROLES;
use super::product::PRODUCTS_MAX;
use super::status::LoanStatus;
use crate::outcome::Outcome;
use crate::quantity::BusinessDate;

/// The most loans in a chunk: units of its room, which are also spent on what is posted for all loans of a product.
pub const CHUNK_LOANS: usize = 16_384;

/// The most stamps that a unit takes: of a loan, its collection, its write-off by rule, and the transfers of its
/// product when no other loan of that is in the chunk.
const TIMESTAMPS_PER_UNIT: usize = 128;

/// [`STAMPS_PER_EVENT`] as a count.
const EVENT_TIMESTAMPS: usize = 32;

const _: () = assert!(TIMESTAMPS_PER_EVENT == 32, "the same number");

const _: () = assert!(2 * EVENT_TIMESTAMPS + ROLES <= TIMESTAMPS_PER_UNIT, "a loan keeps within its unit");

/// How many products' accruals take as much of a chunk as a loan does: a stamp for each.
pub(crate) const PRODUCTS_PER_UNIT: usize = 64;

const _: () =
    assert!(2 * PRODUCTS_PER_UNIT <= TIMESTAMPS_PER_UNIT, "a part of a unit is not counted, and has room");

/// How many stamps a chunk takes: those of its units, and of the last day's accruals, which may go beyond them.
pub const TIMESTAMPS_PER_CHUNK: usize = CHUNK_LOANS * TIMESTAMPS_PER_UNIT + PRODUCTS_MAX;

/// The most days that one day-end closes: each is closed in turn, but a day so far ahead is a slip of the pen.
pub const DAYS_AT_ONCE_MAX: i64 = 3_660;

/// The answer to one chunk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DayEndReply {
    /// Whether the day is closed, or why it cannot be.
    pub outcome: Outcome<LoanStatus>,
    /// Whether all that was asked is done; else the same command goes on with it.
    pub is_done: bool,
    /// The bank's day after the chunk.
    pub business_date: BusinessDate,
    /// How many loans the chunk touched.
    pub loans: u32,
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{TIMESTAMPS_PER_CHUNK as STAMPS_PER_CHUNK};
