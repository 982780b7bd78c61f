//! A line of a [`InterestBreakdown`](crate::InterestBreakdown): the amount that earned interest, the days and
//! the rate. Amounts are exact to a millionth of a minor unit, so the lines sum to the posting except for its
//! rounding.

use crate::rate::AnnualRate;
use fen_terms::Day;

/// The scale of amounts in a [`BreakdownLine`]: units per minor unit.
pub const BREAKDOWN_SCALE: i128 = 1_000_000;

/// A part of a balance over a range of days with the same amount and rate.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct BreakdownLine {
    /// The first day of the range.
    pub from: Day,
    /// The first day after the range.
    pub to: Day,
    /// The number of days in the line's range, under the terms' day count.
    pub days: i64,
    /// The interest-bearing amount, in millionths of a minor unit. Negative for an overdraft.
    pub amount: i128,
    /// The annual rate applied to the line's amount. Zero if no interest accrued.
    pub annual_rate: AnnualRate,
    /// The line's interest, in millionths of a minor unit.
    pub interest: i128,
}
