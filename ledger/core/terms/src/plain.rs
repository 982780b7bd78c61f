//! The fast path for plain terms: the same schedule as [`crate::exact_schedule()`], calculated in machine
//! integers without allocating.
//!
//! Plain terms have one draw, no down payment, no grace period, no fees and declining-balance interest. That
//! covers almost every loan, and a disbursement has a budget of one microsecond per loan. A period accrues
//! `owed x g / d`, with one denominator `d` for the entire loan and checked 128-bit arithmetic. Terms that
//! are not plain or that overflow yield `None`, and the caller falls back to the exact calculation, as
//! [`crate::schedule()`] does. The two never differ; `tests/plain.rs` compares them.
//!
//! The level instalment is P / (v(1) + ... + v(n)), where v(k) = d / (d + g(1)) x ... x d / (d + g(k)) is the
//! discount factor for k periods. The v are calculated with 63 fractional bits and truncated, so the sum has
//! known lower and upper bounds. If both bounds give the same rounded instalment, that is the result.
//! Otherwise (a tie, or a value within a millionth of a fen of one) the result is again `None`.

mod walk;

pub use walk::InstalmentCursor;

use crate::day::{Day, DueDays, Period, PeriodUnit};
use crate::day_count::{DayCount, by_calendar_year};
use crate::factor::gcd;
use crate::instalment::{Instalment, RowKind};
use crate::money::Money;
use crate::rate::RateBasis;
use crate::rounding::Rounding;
use crate::terms::{Accrual, Amortisation, Grace, InterestMethod, PERIODS_MAX, Terms, Timing};
use crate::ticks::{ACT_ACT_TICKS_PER_YEAR, Clock, TickRate};

/// Number of fractional bits of a discount factor.
const FRACTION_BITS: u32 = 63;
/// Upper bound on numerators and denominators, so that no product of two of them overflows 128 bits.
const OPERAND_MAX: u128 = 1 << 63;

/// The unit in which a period's interest is counted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum AccrualUnit {
    /// The same in every period: `per_period`, or whole months of 30 days.
    PerPeriod,
    /// Actual days.
    Days,
    /// Actual days of common and leap years, over 365 x 366.
    ActualActualDays,
}

/// Plain terms, precomputed for use with any principal and disbursement date.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Plain {
    amortisation: Amortisation,
    rounding: Rounding,
    periods: u16,
    period: Period,
    accrual_unit: AccrualUnit,
    /// The numerator of the interest per unit of principal and accrual unit.
    numerator: u128,
    /// The denominator of that fraction.
    denominator: u128,
}

impl Plain {
    /// Precomputes plain terms, or returns `None` if the terms are not plain. The principal and
    /// `disbursed_on` are ignored: [`Self::rows`] takes those of the individual loan.
    pub fn of(terms: &Terms) -> Option<Plain> {
        let plain = terms.disbursements.is_empty()
            && terms.fees.is_empty()
            && terms.down_payment.is_none()
            && terms.grace == Grace::default()
            && terms.interest == InterestMethod::Declining;
        let is_rate_too_high = terms.rate.basis == RateBasis::Daily && terms.rate.percent.exceeds_hundred();
        let Timing::Regular { periods, period, first_due_on: None } = terms.timing else {
            return None;
        };
        if !plain || is_rate_too_high || periods == 0 || periods > PERIODS_MAX || period.every == 0 {
            return None;
        }
        if terms.check_rounding().is_err() {
            return None;
        }
        let (accrual_unit, unit_numerator, unit_denominator) = accrual_units(terms, period);
        let percent = terms.rate.percent;
        let numerator = u128::from(percent.numerator()).checked_mul(unit_numerator)?;
        let denominator =
            u128::from(percent.denominator()).checked_mul(100)?.checked_mul(unit_denominator)?;
        let divisor = gcd(denominator, numerator);
        let plain = Plain {
            amortisation: terms.amortisation,
            rounding: terms.rounding,
            periods,
            period,
            accrual_unit,
            numerator: numerator / divisor,
            denominator: denominator / divisor,
        };
        (plain.numerator < OPERAND_MAX && plain.denominator < OPERAND_MAX).then_some(plain)
    }

    /// Returns the number of rows in a schedule.
    pub fn row_count(&self) -> usize {
        match self.amortisation {
            Amortisation::Bullet => 1,
            Amortisation::EqualInstalment | Amortisation::EqualPrincipal | Amortisation::InterestOnly => {
                usize::from(self.periods)
            }
        }
    }

    /// Returns the due date of the 0-based `row`, for a loan that has a schedule.
    pub fn due_on(&self, disbursed_on: Day, row: u16) -> Option<Day> {
        let periods = match self.amortisation {
            Amortisation::Bullet => self.periods,
            Amortisation::EqualInstalment | Amortisation::EqualPrincipal | Amortisation::InterestOnly => {
                row.checked_add(1)?
            }
        };
        disbursed_on.plus_periods(self.period, u32::from(periods))
    }

    /// Writes one loan's schedule to the start of `rows` and returns the number of rows. Returns `None` if
    /// the slice is too short, the terms cannot be met or a value overflows; [`crate::schedule()`] then
    /// returns the schedule or the status.
    pub fn rows(&self, principal: Money, disbursed_on: Day, rows: &mut [Instalment]) -> Option<usize> {
        let mut walk = self.walk(principal, disbursed_on)?;
        let rows = rows.get_mut(..self.row_count())?;
        for row in &mut *rows {
            *row = walk.step()?;
        }
        Some(rows.len())
    }

    /// Returns the accrual rate per tick of an instalment's period and the amount that it applies to: the
    /// principal outstanding before the instalment or, if interest is fixed at the outset, the interest
    /// itself, spread over the days of the period.
    pub fn accrual_rate_and_base(&self, row: &Instalment) -> (TickRate, Money) {
        let days = u64::try_from(row.from.days_until(row.due)).unwrap_or(0).max(1);
        if self.amortisation == Amortisation::Bullet {
            return (TickRate::of_days(days), row.interest);
        }
        let owed = row.outstanding.checked_add(row.principal).unwrap_or(row.outstanding);
        let (ticks, clock) = match self.accrual_unit {
            AccrualUnit::PerPeriod => (u128::from(days), Clock::Days),
            AccrualUnit::Days => (1, Clock::Days),
            AccrualUnit::ActualActualDays => (1, Clock::DaysOfYears),
        };
        (TickRate::per_tick(self.numerator, self.denominator, ticks, clock), owed)
    }

    /// Returns the numerator of the interest per unit of principal from one due date to the next.
    fn period_factor(&self, from: Day, due: Day) -> Option<u128> {
        let count = match self.accrual_unit {
            AccrualUnit::PerPeriod => 1,
            AccrualUnit::Days => u128::try_from(from.days_until(due)).ok()?,
            AccrualUnit::ActualActualDays => {
                // On the common denominator, each day of a fraction over 365 counts 366, and vice versa.
                let share = by_calendar_year(from, due);
                let scale = ACT_ACT_TICKS_PER_YEAR / u128::from(share.denominator);
                u128::from(share.numerator).checked_mul(scale)?
            }
        };
        self.numerator.checked_mul(count).filter(|numerator| *numerator < OPERAND_MAX)
    }

    fn period_interest(&self, owed: Money, period_factor: u128) -> Option<Money> {
        self.rounding.mode.divide(owed.get().checked_mul(period_factor)?, self.denominator, self.rounding.to)
    }

    fn bullet_instalment(&self, principal: Money, disbursed_on: Day) -> Option<Instalment> {
        let (mut from, mut period_factor) = (disbursed_on, 0_u128);
        let mut due_days = DueDays::after(disbursed_on, self.period);
        for _ in 0..self.periods {
            let due = due_days.next()?;
            period_factor = period_factor.checked_add(self.period_factor(from, due)?)?;
            from = due;
        }
        let interest = self.period_interest(principal, period_factor)?;
        build_instalment(1, (disbursed_on, from), principal, interest, Money::ZERO)
    }

    /// Returns the level instalment if its lower and upper bounds agree.
    fn level_instalment(&self, principal: Money, disbursed_on: Day) -> Option<Money> {
        let mut discount = 1_u128 << FRACTION_BITS;
        let (mut sum, mut from) = (0_u128, disbursed_on);
        let mut due_days = DueDays::after(disbursed_on, self.period);
        for _ in 0..self.periods {
            let due = due_days.next()?;
            let growth = self.denominator.checked_add(self.period_factor(from, due)?)?;
            discount = discount.checked_mul(self.denominator)? / growth;
            sum = sum.checked_add(discount)?;
            from = due;
        }
        // Each truncation loses less than one, and later factors only shrink earlier errors, so v(k) is less
        // than k below the true value.
        let periods = u128::from(self.periods);
        let error_bound = periods.checked_mul(periods.checked_add(1)?)? / 2;
        let scaled = principal.get().checked_mul(1 << FRACTION_BITS)?;
        let unit = self.rounding.instalment_unit();
        let high = self.rounding.mode.divide(scaled, sum, unit)?;
        let low = self.rounding.mode.divide(scaled, sum.checked_add(error_bound)?, unit)?;
        (low == high).then_some(high)
    }
}

fn build_instalment(
    n: u32,
    (from, due): (Day, Day),
    principal: Money,
    interest: Money,
    outstanding: Money,
) -> Option<Instalment> {
    let total = principal.checked_add(interest)?;
    let (kind, fees) = (RowKind::Instalment, Money::ZERO);
    Some(Instalment { n, kind, from, due, principal, interest, fees, total, outstanding })
}

/// Returns the accrual unit, and the size of one unit as a fraction of the rate's period (a year or a day).
fn accrual_units(terms: &Terms, period: Period) -> (AccrualUnit, u128, u128) {
    let every = u128::from(period.every);
    let year_days = u128::from(terms.day_count.year_days());
    let year_multiplier = match terms.rate.basis {
        RateBasis::Annual => 1,
        RateBasis::Daily => year_days,
    };
    let year_divisor = match terms.rate.basis {
        RateBasis::Annual => year_days,
        RateBasis::Daily => 1,
    };
    match (terms.accrual, period.unit) {
        (Accrual::PerPeriod, PeriodUnit::Month) => (AccrualUnit::PerPeriod, every * year_multiplier, 12),
        (Accrual::PerPeriod, PeriodUnit::Week) => (AccrualUnit::PerPeriod, every * year_multiplier, 52),
        (Accrual::PerPeriod, PeriodUnit::Day) => (AccrualUnit::PerPeriod, every * year_multiplier, 365),
        (Accrual::Daily, PeriodUnit::Month) if terms.day_count.counts_months() => {
            (AccrualUnit::PerPeriod, every * 30, year_divisor)
        }
        (Accrual::Daily, PeriodUnit::Day | PeriodUnit::Week | PeriodUnit::Month) => {
            if terms.day_count == DayCount::ActualActual && terms.rate.basis == RateBasis::Annual {
                (AccrualUnit::ActualActualDays, 1, ACT_ACT_TICKS_PER_YEAR)
            } else {
                (AccrualUnit::Days, 1, year_divisor)
            }
        }
    }
}
