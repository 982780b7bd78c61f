//! The exact annual percentage yield, as defined in Appendix A of US Regulation DD.

use core::cmp::Ordering;
use core::fmt;
use num_bigint::BigUint;

/// The number of days in a year under Regulation DD, including leap years.
pub(crate) const DAYS_PER_YEAR: u32 = 365;

/// An average balance, as the sum of the daily balances and the number of days.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AverageBalance {
    pub(crate) daily_balance_sum: i128,
    pub(crate) days: u32,
}

/// An annual yield in hundredths of a per cent, rounded half up: 5.39 % is 539.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AnnualYield(i64);

impl AnnualYield {
    /// Returns the yield in hundredths of a per cent.
    pub const fn hundredths(self) -> i64 {
        self.0
    }

    /// Computes `(1 + interest / balance) ^ (365 / days) - 1`. Returns `None` if the balance was zero, was
    /// entirely lost, or grows more than a millionfold a year.
    pub(crate) fn compound(interest: i128, balance: AverageBalance, days: u32) -> Option<AnnualYield> {
        let after = balance.daily_balance_sum.checked_add(interest.checked_mul(i128::from(balance.days))?)?;
        let common = gcd(DAYS_PER_YEAR, days);
        Self::from_balance_growth(balance.daily_balance_sum, after, (DAYS_PER_YEAR / common, days / common))
    }

    /// Computes `(1 + interest / balance / days x days of a period) ^ periods - 1`. This applies to a span
    /// shorter than one of the year's compounding `periods`, within which the rate does not compound. See
    /// Regulation DD, Appendix A, Part II, B.
    pub(crate) fn yield_for_partial_period(
        interest: i128,
        balance: AverageBalance,
        periods: u32,
    ) -> Option<AnnualYield> {
        let before = balance.daily_balance_sum.checked_mul(i128::from(periods))?;
        let after = before.checked_add(interest.checked_mul(i128::from(DAYS_PER_YEAR))?)?;
        Self::from_balance_growth(before, after, (periods, 1))
    }

    /// Computes `(after / before) ^ (times / days) - 1`.
    fn from_balance_growth(before: i128, after: i128, (times, days): (u32, u32)) -> Option<AnnualYield> {
        let above_zero = |sum: i128| u128::try_from(sum).ok().filter(|sum| *sum > 0).map(BigUint::from);
        let (before, after) = (above_zero(before)?, above_zero(after)?);
        let (before, after) = (before.pow(times), after.pow(times));
        // Tests whether a year's growth is at least the given number of half hundredths of a per cent.
        let reaches = |half_hundredths: i64| -> bool {
            let Ok(growth) = u64::try_from(half_hundredths.saturating_add(ONE_IN_HALF_BASIS_POINTS)) else {
                return true;
            };
            let threshold = BigUint::from(growth).pow(days) * &before;
            (&after * BigUint::from(ONE_IN_HALF_BASIS_POINTS.unsigned_abs()).pow(days)).cmp(&threshold)
                != Ordering::Less
        };
        let (mut low, mut high) = (-ONE_IN_HALF_BASIS_POINTS, ONE_IN_HALF_BASIS_POINTS);
        while reaches(high) {
            (low, high) = (high, high.checked_mul(2).filter(|high| *high <= YIELD_HALF_BASIS_POINTS_MAX)?);
        }
        while high - low > 1 {
            let middle = low.midpoint(high);
            if reaches(middle) { low = middle } else { high = middle }
        }
        Some(AnnualYield((low + 1).div_euclid(2)))
    }

    /// Computes `interest / balance x 365 / days`, the simple rate, for deposits that pay out their interest.
    pub(crate) fn simple(interest: i128, balance: AverageBalance, days: u32) -> Option<AnnualYield> {
        if balance.daily_balance_sum <= 0 {
            return None;
        }
        let numerator = interest.checked_mul(
            i128::from(ONE_IN_HALF_BASIS_POINTS) * i128::from(DAYS_PER_YEAR) * i128::from(balance.days),
        )?;
        // Compute twice the hundredths, rounded down, then halve and round up.
        let halves = numerator.div_euclid(balance.daily_balance_sum.checked_mul(i128::from(days))?);
        i64::try_from((halves + 1).div_euclid(2)).ok().map(AnnualYield)
    }
}

/// A ratio of one (100 %), in half hundredths of a per cent.
const ONE_IN_HALF_BASIS_POINTS: i64 = 20_000;
const YIELD_HALF_BASIS_POINTS_MAX: i64 = ONE_IN_HALF_BASIS_POINTS * 1_000_000;

fn gcd(mut a: u32, mut b: u32) -> u32 {
    while b > 0 {
        (a, b) = (b, a % b);
    }
    a
}

impl fmt::Display for AnnualYield {
    /// Writes a percentage with two decimals.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let hundredths = self.0.unsigned_abs();
        write!(f, "{sign}{}.{:02}", hundredths / 100, hundredths % 100)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn constant_average_balance(balance: i128, days: u32) -> AverageBalance {
        AverageBalance { daily_balance_sum: balance * i128::from(days), days }
    }

    fn compound_yield_text(interest: i128, balance: i128, days: u32) -> String {
        let result = AnnualYield::compound(interest, constant_average_balance(balance, days), days);
        result.map_or_else(|| "none".to_owned(), |result| result.to_string())
    }

    #[test]
    fn yields_of_regulation_dd() {
        // Appendix A: a year's interest on 1,000, 8,000 and 20,000.
        assert_eq!(compound_yield_text(5_390, 100_000, 365), "5.39");
        assert_eq!(compound_yield_text(45_229, 800_000, 365), "5.65");
        assert_eq!(compound_yield_text(118_361, 2_000_000, 365), "5.92");
        // CU*BASE, "Calculating APYE": 3.36 on an average of 1,436.61 in 31 days.
        assert_eq!(compound_yield_text(336, 143_661, 31), "2.79");
    }

    #[test]
    fn losses_and_edge_cases() {
        assert_eq!(compound_yield_text(-50, 10_000, 365), "-0.50");
        assert_eq!(compound_yield_text(0, 10_000, 90), "0.00");
        assert_eq!(compound_yield_text(-10_000, 10_000, 365), "none");
        assert_eq!(compound_yield_text(1, 0, 365), "none");
        assert_eq!(compound_yield_text(10_000, 10_000, 1), "none");
        assert_eq!(compound_yield_text(1, 20_000, 365), "0.01", "a half rounds up");
        assert_eq!(compound_yield_text(12_000, 100_000, 730), "5.83");
        assert_eq!(
            AnnualYield::simple(12_000, constant_average_balance(100_000, 731), 730).unwrap().to_string(),
            "6.00"
        );
        assert_eq!(
            AnnualYield::simple(-50, constant_average_balance(10_000, 365), 365).unwrap().to_string(),
            "-0.50"
        );
    }
}
