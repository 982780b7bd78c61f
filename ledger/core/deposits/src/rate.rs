//! Annual rates, which may be negative, and the rounding unit for interest, which may be smaller than a cent.

use core::fmt;
use fen_terms::{Money, Percent, RoundingMode};
use num_bigint::{BigInt, BigUint, Sign};

/// Parts per percentage point. The smallest rate is a millionth of a billionth of one percent.
pub(crate) const RATE_UNITS_PER_PERCENT: u64 = Percent::DENOMINATOR_MAX;

/// A signed annual rate, in the same fractions of a percent as [`Percent`].
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AnnualRate(i128);

impl AnnualRate {
    /// No interest.
    pub const ZERO: AnnualRate = AnnualRate(0);

    /// Creates an annual rate. Returns `None` if the percentage is not a finite decimal.
    pub fn new(percent: Percent) -> Option<AnnualRate> {
        let parts = RATE_UNITS_PER_PERCENT.checked_div(percent.denominator())?;
        let is_decimal = RATE_UNITS_PER_PERCENT.is_multiple_of(percent.denominator());
        is_decimal.then(|| AnnualRate(i128::from(percent.numerator()) * i128::from(parts)))
    }

    /// Parses a decimal such as `"3.7"` or `"-0.5"`. The minimum is -100 %.
    pub fn parse(text: &str) -> Option<AnnualRate> {
        let (digits, is_negative) = text.strip_prefix('-').map_or((text, false), |digits| (digits, true));
        let percent = Percent::parse(digits)?;
        if is_negative && percent.exceeds_hundred() {
            return None;
        }
        let rate = Self::new(percent)?;
        Some(if is_negative { AnnualRate(-rate.0) } else { rate })
    }

    /// Returns the stored representation, in parts of a percent.
    pub const fn parts(self) -> i128 {
        self.0
    }

    /// Creates a rate from parts of a percent. Returns `None` if it is out of range.
    pub fn from_parts(parts: i128) -> Option<AnnualRate> {
        let to_parts = |percent: i128| percent * i128::from(RATE_UNITS_PER_PERCENT);
        (-to_parts(100)..=to_parts(10_000)).contains(&parts).then_some(AnnualRate(parts))
    }

    /// Reduces the rate by `points`, with a floor of zero. A zero or negative rate is unchanged.
    #[must_use]
    pub fn cut(self, points: AnnualRate) -> AnnualRate {
        if self.0 <= 0 { self } else { AnnualRate(self.0.saturating_sub(points.0).max(0)) }
    }
}

/// The common denominator for rates in parts and ticks of the year, shared by all rates of a deposit.
#[derive(Clone, Debug)]
pub(crate) struct InterestDenominator {
    /// The greatest common divisor of all the deposit's rates, as fixed-point integers.
    rate_gcd: i128,
    /// The divisor in the formula for the interest on one unit: `rate / rate_gcd x ticks / denominator`.
    pub(crate) denominator: BigInt,
}

impl InterestDenominator {
    pub(crate) fn from_rates(
        rates: impl Iterator<Item = AnnualRate>,
        ticks_per_year: u32,
    ) -> InterestDenominator {
        let rate_gcd =
            rates.fold(i128::from(RATE_UNITS_PER_PERCENT), |rate_gcd, rate| gcd(rate_gcd, rate.0.abs()));
        let denominator = BigInt::from(i128::from(RATE_UNITS_PER_PERCENT) / rate_gcd) * 100 * ticks_per_year;
        InterestDenominator { rate_gcd, denominator }
    }

    /// Returns the numerator of the interest on one unit over `ticks` ticks.
    pub(crate) fn interest_numerator(&self, rate: AnnualRate, ticks: i64) -> BigInt {
        BigInt::from(rate.0 / self.rate_gcd) * ticks
    }
}

fn gcd(mut a: i128, mut b: i128) -> i128 {
    while b > 0 {
        (a, b) = (b, a % b);
    }
    a
}

/// The unit to which interest is rounded: a fraction or a multiple of the currency's minor unit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RoundingUnit {
    /// The numerator, in minor units.
    minor_units: u128,
    /// The denominator.
    denominator: u128,
}

/// Maximum decimals of the major unit in a rounding unit.
const ROUNDING_DECIMALS_MAX: u8 = 9;

impl RoundingUnit {
    /// The currency's minor unit.
    pub const MINOR: RoundingUnit = RoundingUnit { minor_units: 1, denominator: 1 };

    /// Parses major units such as `"0.01"` or `"0.00001"` for a currency with `decimals` decimals. Returns
    /// `None` if the text is not an amount, is zero, is finer than a billionth, or exceeds the maximum
    /// principal.
    pub fn parse(text: &str, decimals: u8) -> Option<RoundingUnit> {
        let billionths = Money::parse(text, ROUNDING_DECIMALS_MAX)?.get();
        let denominator = 10_u128.checked_pow(u32::from(ROUNDING_DECIMALS_MAX.checked_sub(decimals)?))?;
        let is_in_range = billionths > 0 && billionths / denominator <= Money::PRINCIPAL_MAX.get();
        if !is_in_range {
            return None;
        }
        let common = gcd(i128::try_from(billionths).ok()?, i128::try_from(denominator).ok()?).unsigned_abs();
        Some(RoundingUnit { minor_units: billionths / common, denominator: denominator / common })
    }

    /// Returns the stored representation: the numerator in minor units, and the denominator.
    pub const fn fraction(self) -> (u128, u128) {
        (self.minor_units, self.denominator)
    }

    /// Creates a unit from a fraction. Returns `None` if it is out of range.
    pub fn from_fraction(minor_units: u128, denominator: u128) -> Option<RoundingUnit> {
        let is_in_range = minor_units > 0
            && denominator > 0
            && denominator <= 1_000_000_000
            && minor_units / denominator <= Money::PRINCIPAL_MAX.get();
        is_in_range.then_some(RoundingUnit { minor_units, denominator })
    }

    /// Returns the number of subdivisions of a minor unit.
    pub(crate) const fn denominator(self) -> u128 {
        self.denominator
    }

    /// Rounds `numerator / denominator` minor units to a multiple of this unit. The result is in minor units
    /// divided by [`Self::denominator`]. Returns `None` on 128-bit overflow.
    pub(crate) fn round(self, mode: RoundingMode, numerator: &BigInt, denominator: &BigUint) -> Option<i128> {
        let parts = numerator.magnitude() * self.denominator;
        let rounded = i128::try_from(
            mode.divide_big_integers(&parts, denominator, Money::new(self.minor_units))?.get(),
        )
        .ok()?;
        Some(if numerator.sign() == Sign::Minus { -rounded } else { rounded })
    }

    /// Rounds to this unit and then to whole minor units, for posting.
    pub(crate) fn round_to_minor(
        self,
        mode: RoundingMode,
        numerator: &BigInt,
        denominator: &BigUint,
    ) -> Option<i128> {
        let parts = self.round(mode, numerator, denominator)?;
        let minor = mode.divide(parts.unsigned_abs(), self.denominator, Money::new(1))?.get();
        let minor = i128::try_from(minor).ok()?;
        Some(if parts < 0 { -minor } else { minor })
    }
}

impl fmt::Display for AnnualRate {
    /// Formats the rate as the shortest decimal.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let (integer, decimals) = (
            self.0.unsigned_abs() / u128::from(RATE_UNITS_PER_PERCENT),
            self.0.unsigned_abs() % u128::from(RATE_UNITS_PER_PERCENT),
        );
        let decimals = format!("{decimals:015}");
        let decimals = decimals.trim_end_matches('0');
        if decimals.is_empty() {
            write!(f, "{sign}{integer}")
        } else {
            write!(f, "{sign}{integer}.{decimals}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_round_trip() {
        for text in ["3.7", "0", "-0.5", "10000", "0.000000000000001", "-100"] {
            assert_eq!(AnnualRate::parse(text).unwrap().to_string(), text);
        }
        for text in ["", "-", "--1", "+1", "1e3", "10001", "-101", "1,5"] {
            assert_eq!(AnnualRate::parse(text), None, "{text}");
        }
        assert_eq!(AnnualRate::new(Percent::new(1, 3).unwrap()), None);
    }

    #[test]
    fn rate_reduction_stops_at_zero() {
        let rate = |text| AnnualRate::parse(text).unwrap();
        assert_eq!(rate("7").cut(rate("1")), rate("6"));
        assert_eq!(rate("0.5").cut(rate("1")), AnnualRate::ZERO);
        assert_eq!(rate("-0.5").cut(rate("1")), rate("-0.5"));
    }

    #[test]
    fn units_finer_than_a_cent_are_rounded_twice() {
        let round = |unit: &str, numerator: i64, denominator: u32| {
            let unit = RoundingUnit::parse(unit, 2).unwrap();
            unit.round_to_minor(RoundingMode::HalfUp, &numerator.into(), &denominator.into()).unwrap()
        };
        assert_eq!(round("0.01", 1_449, 1_000), 1);
        assert_eq!(round("0.001", 1_449, 1_000), 1);
        assert_eq!(round("0.001", 1_450, 1_000), 2, "1.45 cents rounds to 0.015 first, then to 0.02");
        assert_eq!(round("0.01", -1_500, 1_000), -2);
        assert_eq!(round("1", 14_950, 100), 100);
        assert_eq!(round("0.05", 3, 1), 5);
        assert_eq!(RoundingUnit::parse("0", 2), None);
        assert_eq!(RoundingUnit::parse("0.0000000001", 2), None);
    }
}
