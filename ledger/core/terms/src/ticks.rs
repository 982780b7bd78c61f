//! Daily interest within a period, expressed as the interest on one unit of principal per tick of a clock.
//!
//! Within a period every day accrues the same interest, except under act/act, where days in leap years accrue
//! slightly less. Days are therefore counted by one of two clocks, and the interest over any interval is
//! `rate x (ticks at its end - ticks at its start)`. The sums of `principal` and of
//! `principal x ticks at the start` then give the exact interest of any number of loans on any day, without
//! visiting any loan.
//!
//! **Invariant.** Between any two days of a period, ticks times the rate equals [`Accruing::factor`]. This is
//! tested in `tests/rules.rs`.

use crate::day::{Day, is_leap_year};
use crate::day_count::DayCount;
use crate::factor::{Accruing, Factor, gcd};
use crate::periods::Span;
use crate::rate::RateBasis;
use crate::terms::Accrual;

named! {
    /// The way in which days are counted as ticks.
    Clock {
        /// Each day is one tick.
        Days = 1, "days";
        /// A day is 366 ticks in a common year and 365 in a leap year. Divided by 365 x 366, this gives the
        /// day's share of its year.
        DaysOfYears = 2, "days_of_years";
    }
}

/// The common denominator for days of common years and leap years.
pub(crate) const ACT_ACT_TICKS_PER_YEAR: u128 = 365 * 366;

impl Clock {
    /// Returns the tick count at the start of a day.
    pub fn at(self, day: Day) -> i64 {
        let days = i64::from(day.number());
        match self {
            Clock::Days => days,
            Clock::DaysOfYears => {
                let (year, _, _) = day.ymd();
                let elapsed_days =
                    Day::from_ymd(year, 1, 1).map_or(0, |first| i64::from(first.days_until(day)));
                let leap_days = if is_leap_year(year) { elapsed_days } else { 0 };
                days * 366 - (366 * leap_years_before(year) + leap_days)
            }
        }
    }
}

/// Returns the number of leap years before `year`, counting from year 1.
fn leap_years_before(year: i32) -> i64 {
    let past = i64::from(year) - 1;
    past.div_euclid(4) - past.div_euclid(100) + past.div_euclid(400)
}

/// The interest on one unit of principal per tick: `numerator / denominator`. It is in lowest terms, so that
/// equal rates compare equal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TickRate {
    /// The numerator.
    pub numerator: u128,
    /// The denominator, which is at least 1.
    pub denominator: u128,
    /// The clock that counts the ticks.
    pub clock: Clock,
}

impl TickRate {
    /// Divides a fraction in lowest terms by a number of ticks.
    pub(crate) fn per_tick(numerator: u128, denominator: u128, ticks: u128, clock: Clock) -> TickRate {
        let common = gcd(ticks, numerator);
        // Denominators are below 2^110, and a period has fewer than 2^17 ticks.
        TickRate {
            numerator: numerator / common,
            denominator: denominator.saturating_mul(ticks / common),
            clock,
        }
    }

    /// Returns the rate for spreading interest that is fixed in advance over `days` days.
    pub fn of_days(days: u64) -> TickRate {
        TickRate { numerator: 1, denominator: u128::from(days.max(1)), clock: Clock::Days }
    }
}

impl Accruing {
    /// Returns the interest rate per tick within a period.
    pub fn tick_rate(&self, span: &Span) -> TickRate {
        let is_charged_per_period = self.accrual == Accrual::PerPeriod && span.charged.is_some();
        if self.day_count == DayCount::ActualActual
            && self.rate.basis == RateBasis::Annual
            && !is_charged_per_period
        {
            let (numerator, denominator) = (self.rate.percent.numerator(), self.rate.percent.denominator());
            let rate = Factor::new(numerator.into(), u128::from(denominator) * 100 * ACT_ACT_TICKS_PER_YEAR);
            let rate = rate.unwrap_or(Factor::ZERO);
            return TickRate::per_tick(rate.numerator(), rate.denominator(), 1, Clock::DaysOfYears);
        }
        let factor = self.factor(span, span.from, span.due);
        let days = u128::from(span.days().max(1));
        TickRate::per_tick(factor.numerator(), factor.denominator(), days, Clock::Days)
    }
}
