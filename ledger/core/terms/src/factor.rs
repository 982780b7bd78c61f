//! The exact interest per unit of principal over an interval: the rate multiplied by the day count fraction.

use crate::day::{Day, PeriodUnit};
use crate::day_count::{DayCount, Share, actual_days, by_calendar_year};
use crate::money::Money;
use crate::periods::Span;
use crate::rate::{Rate, RateBasis};
use crate::rounding::RoundingMode;
use crate::terms::{Accrual, Terms};
use num_bigint::BigUint;
use num_rational::BigRational;

/// Interest per unit of principal, as an exact fraction in lowest terms.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Factor {
    numerator: u128,
    denominator: u128,
}

/// Returns the greatest common divisor.
pub(crate) const fn gcd(mut a: u128, mut b: u128) -> u128 {
    while b > 0 {
        (a, b) = (b, a % b);
    }
    a
}

impl Factor {
    /// No interest.
    pub const ZERO: Factor = Factor { numerator: 0, denominator: 1 };

    /// Creates `numerator / denominator` in lowest terms. Returns `None` if the denominator is zero.
    pub const fn new(numerator: u128, denominator: u128) -> Option<Factor> {
        if denominator == 0 {
            return None;
        }
        let divisor = gcd(denominator, numerator);
        Some(Factor { numerator: numerator / divisor, denominator: denominator / divisor })
    }

    /// Returns the numerator, in lowest terms.
    pub const fn numerator(self) -> u128 {
        self.numerator
    }
    /// Returns the denominator, in lowest terms and at least one.
    pub const fn denominator(self) -> u128 {
        self.denominator
    }
    /// Converts the factor to a big rational.
    pub fn to_rational(self) -> BigRational {
        BigRational::new_raw(self.numerator.into(), self.denominator.into())
    }
}

/// A loan's accrual parameters: its rate, its day count, and whether interest is charged per day or per
/// period.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Accruing {
    /// The rate.
    pub rate: Rate,
    /// The day count convention.
    pub day_count: DayCount,
    /// Whether interest accrues per day or per period.
    pub accrual: Accrual,
}

impl Terms {
    /// Returns the loan's accrual parameters.
    pub const fn accruing(&self) -> Accruing {
        Accruing { rate: self.rate, day_count: self.day_count, accrual: self.accrual }
    }
}

impl Accruing {
    /// Returns the interest per unit of principal from `from` to `to`, both within `span`; zero if `to` is
    /// not after `from`.
    ///
    /// If a period is counted as a unit (a 30-day month, or per-period accrual), a part of it accrues its
    /// share by actual days, so that the parts always add up to the total.
    pub fn factor(&self, span: &Span, from: Day, to: Day) -> Factor {
        let part = Share { numerator: actual_days(from, to), denominator: span.days().max(1) };
        let percent = self.rate.percent;
        let (years, rate_days) = match (self.accrual, span.charged) {
            (Accrual::PerPeriod, Some(period)) => {
                let every = u64::from(period.every);
                let year = match period.unit {
                    PeriodUnit::Day => Share { numerator: every, denominator: 365 },
                    PeriodUnit::Week => Share { numerator: every, denominator: 52 },
                    PeriodUnit::Month => Share { numerator: every, denominator: 12 },
                };
                (multiply_fractions(year, part), self.day_count.year_days())
            }
            (Accrual::PerPeriod, None) | (Accrual::Daily, Some(_) | None) => {
                self.year_fraction_by_days(span, from, to, part)
            }
        };
        let days = match self.rate.basis {
            RateBasis::Annual => 1,
            RateBasis::Daily => rate_days,
        };
        // The numerator has at most 64 + 9 + 54 bits and the denominator 50 + 7 + 47; see the limits on rates
        // and days.
        let numerator = u128::from(percent.numerator()) * u128::from(days) * u128::from(years.numerator);
        let denominator = u128::from(percent.denominator()) * 100 * u128::from(years.denominator);
        Factor::new(numerator, denominator).unwrap_or(Factor::ZERO)
    }

    /// Returns the year fraction under the day count, and the days per year that apply to a daily rate.
    fn year_fraction_by_days(&self, span: &Span, from: Day, to: Day, part: Share) -> (Share, u64) {
        let year_days = self.day_count.year_days();
        let days = if self.day_count.counts_months() {
            multiply_fractions(self.day_count.days_of_months(span.from, span.due, span.thirty_days), part)
        } else {
            Share { numerator: actual_days(from, to), denominator: 1 }
        };
        let by_year = Share { numerator: days.numerator, denominator: days.denominator * year_days };
        match (self.day_count, self.rate.basis) {
            (DayCount::ActualActual, RateBasis::Annual) => (by_calendar_year(from, to), year_days),
            (
                DayCount::ActualActual
                | DayCount::Actual365
                | DayCount::Actual360
                | DayCount::Actual364
                | DayCount::Thirty360
                | DayCount::Thirty365
                | DayCount::BondBasis
                | DayCount::EurobondBasis,
                RateBasis::Annual | RateBasis::Daily,
            ) => (by_year, year_days),
        }
    }
}

/// Multiplies two fractions. Three hundred years have fewer than 2^17 days, so neither numerator nor
/// denominator exceeds 2^60.
fn multiply_fractions(a: Share, b: Share) -> Share {
    Share { numerator: a.numerator * b.numerator, denominator: a.denominator * b.denominator }
}

/// Returns the interest on several balances, each over its own interval, rounded once. Returns `None` on
/// overflow of 128 bits.
///
/// Use this to calculate interest between due dates: store each balance with its interval, never a rounded
/// sum.
pub fn interest(parts: &[(Money, Factor)], mode: RoundingMode, unit: Money) -> Option<Money> {
    let (mut numerator, mut denominator) = (BigUint::ZERO, BigUint::from(1_u8));
    for (balance, factor) in parts {
        numerator =
            numerator * factor.denominator + BigUint::from(balance.get()) * factor.numerator * &denominator;
        denominator *= factor.denominator;
    }
    mode.divide_big_integers(&numerator, &denominator, unit)
}
