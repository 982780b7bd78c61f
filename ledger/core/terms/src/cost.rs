//! The annual cost of a loan: the internal rate of return of all disbursements and repayments, which lenders
//! must disclose.
//!
//! The rate X solves `sum of payment x (1 + X)^(-days / 365) = 0`, with actual days from the first payment
//! and compound interest. This equals a spreadsheet's `XIRR`, and the European Union's annual percentage rate
//! except that the latter uses equal months.
//!
//! **Method.** The daily discount factor is bracketed by the secant method and found by bisection, on fixed-point integers with 62 fractional
//! bits, so the result is the same on every machine. Its error before rounding is less than a billionth of a
//! per cent. **Not supported, by design.** Floats, and a rate for a borrower who repays less than they
//! received.

use crate::day::Day;
use core::fmt;

/// The value 1 in fixed point, with [`FRACTION_BITS`] fractional bits.
const FIXED_POINT_ONE: u128 = 1 << FRACTION_BITS;
const FRACTION_BITS: u32 = 62;

/// Payments are scaled so that their absolute sum fits in this many bits.
const SCALED_PAYMENT_BITS: u32 = 60;

/// The lower bound of the daily discount factor. It corresponds to an annual cost of about a million times
/// the principal.
const DISCOUNT_FACTOR_MIN: u128 = FIXED_POINT_ONE / 10_000 * 9_627;

/// The interval width at which the bisection stops.
const BISECTION_TOLERANCE: u128 = 1 << 10;

/// The interval width below which both bounds are likely to round to the same cost.
const ROUNDING_WIDTH: u128 = FIXED_POINT_ONE >> 24;

const SECANT_STEPS_MAX: u32 = 8;

const DAYS_PER_YEAR: u32 = 365;

/// An annual cost in hundredths of a per cent, rounded half up: 12.68 % is 1268.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AnnualCost(u64);

impl AnnualCost {
    /// Creates an annual cost from hundredths of a per cent.
    pub const fn new(hundredths: u64) -> Self {
        Self(hundredths)
    }

    /// Returns the cost in hundredths of a per cent.
    pub const fn hundredths(self) -> u64 {
        self.0
    }

    /// Calculates the annual cost from dated cash flows in minor units, in any order: negative for amounts
    /// that the borrower receives, positive for payments. Returns `None` if nothing was lent, if less is
    /// repaid than was lent, or if the cost exceeds a million times the principal a year.
    pub fn of(payments: &[(Day, i128)]) -> Option<Self> {
        let mut payments = payments.to_vec();
        payments.retain(|(_, amount)| *amount != 0);
        payments.sort_by_key(|(on, _)| *on);
        let sum = payments.iter().try_fold(0_i128, |sum, (_, amount)| sum.checked_add(*amount))?;
        let turnover =
            payments.iter().try_fold(0_u128, |sum, (_, amount)| sum.checked_add(amount.unsigned_abs()))?;
        if sum < 0 || payments.first().is_none_or(|(_, amount)| *amount > 0) {
            return None;
        }
        for (_, amount) in &mut payments {
            *amount = scale_amount(*amount, turnover);
        }
        if present_value(&payments, DISCOUNT_FACTOR_MIN) >= 0 {
            return None;
        }
        let (mut low, mut high) = narrow_bounds(&payments).unwrap_or((DISCOUNT_FACTOR_MIN, FIXED_POINT_ONE));
        // The cost falls as the factor rises, so it is known once both bounds round to it.
        while high - low > BISECTION_TOLERANCE
            && (high - low > ROUNDING_WIDTH || cost_in_hundredths(high) != cost_in_hundredths(low))
        {
            let middle = low.midpoint(high);
            if present_value(&payments, middle) >= 0 {
                high = middle;
            } else {
                low = middle;
            }
        }
        u64::try_from(cost_in_hundredths(high)).ok().map(Self)
    }
}

impl fmt::Display for AnnualCost {
    /// Formats the cost as a percentage with two decimals.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:02}", self.0 / 100, self.0 % 100)
    }
}

/// Estimates the discount factor by the secant method, and returns close bounds if it lies between them.
fn narrow_bounds(payments: &[(Day, i128)]) -> Option<(u128, u128)> {
    let point = |factor: u128| {
        (DISCOUNT_FACTOR_MIN..=FIXED_POINT_ONE)
            .contains(&factor)
            .then(|| (factor.cast_signed(), present_value(payments, factor)))
    };
    let (mut previous, mut last) =
        (point(FIXED_POINT_ONE)?, point(FIXED_POINT_ONE - FIXED_POINT_ONE / 2_048)?);
    for _ in 0..SECANT_STEPS_MAX {
        let step = (last.1 * (last.0 - previous.0)).checked_div(last.1 - previous.1)?;
        let factor = u128::try_from(last.0 - step).ok()?;
        if step.unsigned_abs() < ROUNDING_WIDTH {
            let (low, high) = (factor.checked_sub(ROUNDING_WIDTH / 64)?, factor + ROUNDING_WIDTH / 64);
            return (point(low)?.1 < 0 && point(high)?.1 >= 0).then_some((low, high));
        }
        (previous, last) = (last, point(factor)?);
    }
    None
}

/// Converts a daily discount factor to an annual cost in hundredths of a per cent.
fn cost_in_hundredths(daily_discount: u128) -> u128 {
    // The reciprocal of the annual discount factor is the annual growth factor.
    let annual_discount = fixed_point_power(daily_discount, DAYS_PER_YEAR);
    let growth = (FIXED_POINT_ONE * FIXED_POINT_ONE / annual_discount).saturating_sub(FIXED_POINT_ONE);
    (growth * 10_000 + FIXED_POINT_ONE / 2) / FIXED_POINT_ONE
}

/// Scales an amount to the finest unit in which the sum of all amounts still fits.
fn scale_amount(amount: i128, turnover: u128) -> i128 {
    let bits = turnover.bit_width();
    if bits > SCALED_PAYMENT_BITS {
        amount >> (bits - SCALED_PAYMENT_BITS)
    } else {
        amount << (SCALED_PAYMENT_BITS - bits)
    }
}

/// Returns the net present value of the payments on the first day, given the daily discount factor.
fn present_value(payments: &[(Day, i128)], daily_discount: u128) -> i128 {
    let mut sum = 0_i128;
    let mut later: Option<Day> = None;
    // The discounts for recent period lengths. Months have only four.
    let mut discounts = [(0, FIXED_POINT_ONE); 4];
    for (on, amount) in payments.iter().rev() {
        if let Some(later) = later {
            let days = u32::try_from(on.days_until(later)).unwrap_or(0);
            let known = &mut discounts[usize::try_from(days % 4).unwrap_or(0)];
            if known.0 != days {
                *known = (days, fixed_point_power(daily_discount, days));
            }
            sum = (i128::from(i64::try_from(sum).unwrap_or(i64::MAX)) * narrow(known.1).cast_signed())
                >> FRACTION_BITS;
        }
        sum += amount;
        later = Some(*on);
    }
    sum
}

/// Returns a value of at most one unchanged. The compiler then multiplies it as one word instead of two.
fn narrow(value: u128) -> u128 {
    value & u128::from(u64::MAX >> 1)
}

/// Raises a fixed-point value of at most one to an integer power.
fn fixed_point_power(mut base: u128, mut exponent: u32) -> u128 {
    let mut result = FIXED_POINT_ONE;
    while exponent > 0 {
        if exponent % 2 == 1 {
            result = (narrow(result) * narrow(base)) >> FRACTION_BITS;
        }
        base = (narrow(base) * narrow(base)) >> FRACTION_BITS;
        exponent /= 2;
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Money, Terms, Timing, schedule};
    use num_bigint::BigInt;
    use num_rational::BigRational;
    use proptest::prelude::*;

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    fn annual_cost_text(payments: &[(&str, i128)]) -> Option<String> {
        let payments: Vec<(Day, i128)> =
            payments.iter().map(|(on, amount)| (parse_day(on), *amount)).collect();
        AnnualCost::of(&payments).map(|cost| cost.to_string())
    }

    #[test]
    fn cost_of_a_single_repayment() {
        assert_eq!(annual_cost_text(&[("2026-01-01", -100_000), ("2027-01-01", 112_000)]).unwrap(), "12.00");
        assert_eq!(annual_cost_text(&[("2026-01-01", -100_000), ("2028-01-01", 125_440)]).unwrap(), "12.00");
        // 1.2 to the power of 365 / 547.
        assert_eq!(annual_cost_text(&[("2026-01-01", -100_000), ("2027-07-02", 120_000)]).unwrap(), "12.94");
        // A fee withheld on the disbursement date counts as cost, and the order of the payments does not
        // matter.
        assert_eq!(
            annual_cost_text(&[("2027-01-01", 100_000), ("2026-01-01", -100_000), ("2026-01-01", 2_000)])
                .unwrap(),
            "2.04"
        );
        assert_eq!(annual_cost_text(&[("2026-01-01", -5), ("2026-06-01", 5)]).unwrap(), "0.00");
        assert_eq!(
            annual_cost_text(&[("2026-01-01", -5), ("2026-06-01", 4)]),
            None,
            "less is repaid than was lent"
        );
        assert_eq!(
            annual_cost_text(&[("2026-01-01", -1), ("2026-01-02", 5)]),
            None,
            "the cost exceeds the maximum"
        );
        assert_eq!(annual_cost_text(&[]), None);
    }

    proptest! {
        /// Payments at whole years form a polynomial, whose sign can be evaluated exactly with rationals.
        #[test]
        fn rate_is_accurate_to_half_a_basis_point(
            lent in 1_000_i128..1_000_000_000_000,
            shares in proptest::collection::vec(1_i128..1_000, 1..12),
            repaid_percent in 100_i128..250,
        ) {
            let total_shares: i128 = shares.iter().sum();
            let start = parse_day("2026-01-01");
            let mut payments = vec![(start, -lent)];
            for (years, share) in (1_i64..).zip(&shares) {
                payments.push((start.plus_days(365 * years).unwrap(), lent * repaid_percent * share / (100 * total_shares) + 1));
            }
            let cost = AnnualCost::of(&payments).unwrap().hundredths();
            let present_value = |half_hundredths: u64| -> BigRational {
                let growth = BigRational::new(BigInt::from(20_000 + half_hundredths), BigInt::from(20_000));
                payments.iter().enumerate().map(|(years, (_, amount))| {
                    let years = i32::try_from(years).unwrap();
                    BigRational::from_integer(BigInt::from(*amount)) / growth.pow(years)
                }).sum()
            };
            let zero = BigRational::from_integer(0.into());
            prop_assert!(present_value(2 * cost + 1) <= zero, "{cost} is too low");
            prop_assert!(cost == 0 || present_value(2 * cost - 1) >= zero, "{cost} is too high");
        }
    }

    #[test]
    fn twelve_month_schedule_matches_spreadsheet_xirr() {
        let terms = Terms {
            principal: Money::new(1_200_000),
            rate: crate::Rate::annual(crate::Percent::parse("12").unwrap()),
            timing: Timing::Regular {
                periods: 12,
                period: crate::Period { unit: crate::PeriodUnit::Month, every: 1 },
                first_due_on: None,
            },
            amortisation: crate::Amortisation::EqualInstalment,
            interest: crate::InterestMethod::Declining,
            accrual: crate::Accrual::PerPeriod,
            day_count: crate::DayCount::Thirty360,
            disbursed_on: parse_day("2026-01-31"),
            rounding: crate::Rounding::BANKERS,
            down_payment: None,
            flat_base: crate::FlatBase::Financed,
            grace: crate::Grace::default(),
            disbursements: Vec::new(),
            later_draws: crate::LaterDraws::RemainingTerm,
            fees: Vec::new(),
        };
        let instalments = schedule(&terms).unwrap().instalments;
        let mut payments = vec![(terms.disbursed_on, -1_200_000)];
        payments.extend(instalments.iter().map(|row| (row.due, i128::try_from(row.total.get()).unwrap())));
        assert_eq!(AnnualCost::of(&payments).unwrap().to_string(), "12.78");
    }
}
