//! A line of a [`Reckoning`](crate::Reckoning): what earned interest on which days, at which rate. Amounts are exact to a millionth of a
//! minor unit, so that lines add up to what is posted but for its rounding.

use crate::rate::AnnualRate;
use fen_terms::Day;

/// What amounts of a [`ReckonedLine`] are counted in: so many of them are a minor unit.
pub const MILLION: i128 = 1_000_000;

/// A part of a balance on days on which it bore alike.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct BreakdownLine {
    /// The first of these days.
    pub from: Day,
    /// The first day after them.
    pub to: Day,
    /// How many they are, as the terms count days.
    pub days: i64,
    /// What bore, in millionths of a minor unit; below zero what was overdrawn.
    pub amount: i128,
    /// At which rate; none where nothing was borne.
    pub annual_rate: AnnualRate,
    /// What it bore, in millionths of a minor unit.
    pub interest: i128,
}
