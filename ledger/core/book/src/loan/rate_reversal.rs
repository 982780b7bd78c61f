//! A rate change that is reversed on the same day.
//!
//! Solving the instalments again at the original rate would round them differently from the original plan. The
//! plan is therefore saved before a change of rate, and restored if the next events only return to that rate.

mod lifecycle;

use super::money::Money;
use super::row::ConstantAmount;
use fen_terms::{Day, Rate};

/// The instalments as they were planned before a day's first change of rate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct PlanBeforeRateChange {
    rate_changed_on: Day,
    rate: Rate,
    rows: Vec<SavedPlanRow>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct SavedPlanRow {
    row_key: u32,
    constant_amount: ConstantAmount,
    interest: Money,
    period_start: Day,
}
