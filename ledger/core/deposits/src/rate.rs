//! Yearly rates that may be negative, and the unit that interest is rounded to, which may be finer than a cent.

use core::fmt;
use fen_terms::{Money, Percent, RoundingMode};
use num_bigint::{BigInt, BigUint, Sign};

/// Parts of a per cent: the finest rate is a millionth of a billionth of one.
pub(crate) const PARTS: u64 = Percent::DENOMINATOR_MAX;

/// A rate a year, above or below zero, in the parts of a per cent that [`Percent`] has.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AnnualRate(i128);

impl AnnualRate {
    /// No interest.
    pub const ZERO: AnnualRate = AnnualRate(0);

    /// So many per cent a year, or `None` where that is no decimal.
    pub fn new(percent: Percent) -> Option<AnnualRate> {
        let parts = PARTS.checked_div(percent.denominator())?;
        let is_decimal = PARTS.is_multiple_of(percent.denominator());
        is_decimal.then(|| AnnualRate(i128::from(percent.numerator()) * i128::from(parts)))
    }

    /// Reads a decimal such as `"3.7"` or `"-0.5"`; below zero at most a hundred per cent.
    pub fn parse(text: &str) -> Option<AnnualRate> {
        let (digits, is_negative) = text.strip_prefix('-').map_or((text, false), |digits| (digits, true));
        let percent = Percent::parse(digits)?;
        if is_negative && percent.exceeds_hundred() {
            return None;
        }
        let rate = Self::new(percent)?;
        Some(if is_negative { AnnualRate(-rate.0) } else { rate })
    }

    /// The parts of a per cent: what is stored.
    pub const fn parts(self) -> i128 {
        self.0
    }

    /// The rate of so many parts of a per cent; `None` beyond what can be stated.
    pub fn from_parts(parts: i128) -> Option<AnnualRate> {
        let to_parts = |percent: i128| percent * i128::from(PARTS);
        (-to_parts(100)..=to_parts(10_000)).contains(&parts).then_some(AnnualRate(parts))
    }

    /// This rate less so many points, not below zero; a rate that is not above zero stays.
    #[must_use]
    pub fn cut(self, points: AnnualRate) -> AnnualRate {
        if self.0 <= 0 { self } else { AnnualRate(self.0.saturating_sub(points.0).max(0)) }
    }
}

/// What a rate in parts and a tick of the year are counted over, shared by every rate of a deposit.
#[derive(Clone, Debug)]
pub(crate) struct Scale {
    /// What the parts of every rate can be divided by.
    common: i128,
    /// Interest on one unit is `rate / common x ticks / denominator`.
    pub(crate) denominator: BigInt,
}

impl Scale {
    pub(crate) fn of(rates: impl Iterator<Item = AnnualRate>, ticks_per_year: u32) -> Scale {
        let common = rates.fold(i128::from(PARTS), |common, rate| gcd(common, rate.0.abs()));
        let denominator = BigInt::from(i128::from(PARTS) / common) * 100 * ticks_per_year;
        Scale { common, denominator }
    }

    /// The numerator of what a unit bears over so many ticks.
    pub(crate) fn factor(&self, rate: AnnualRate, ticks: i64) -> BigInt {
        BigInt::from(rate.0 / self.common) * ticks
    }
}

fn gcd(mut a: i128, mut b: i128) -> i128 {
    while b > 0 {
        (a, b) = (b, a % b);
    }
    a
}

/// What interest is rounded to: a part of the currency's minor unit, or several of it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct RoundingUnit {
    /// Minor units, ...
    minor: u128,
    /// ... over this.
    divisor: u128,
}

/// Decimals of the major unit that a rounding unit can have.
const DECIMALS: u8 = 9;

impl RoundingUnit {
    /// The currency's minor unit.
    pub const MINOR: RoundingUnit = RoundingUnit { minor: 1, divisor: 1 };

    /// Reads major units such as `"0.01"` or `"0.00001"`, of a currency with so many decimals; `None` where that is no
    /// amount, nothing, finer than a billionth or above the largest principal.
    pub fn parse(text: &str, decimals: u8) -> Option<RoundingUnit> {
        let billionths = Money::parse(text, DECIMALS)?.get();
        let divisor = 10_u128.checked_pow(u32::from(DECIMALS.checked_sub(decimals)?))?;
        let is_in_range = billionths > 0 && billionths / divisor <= Money::PRINCIPAL_MAX.get();
        if !is_in_range {
            return None;
        }
        let common = gcd(i128::try_from(billionths).ok()?, i128::try_from(divisor).ok()?).unsigned_abs();
        Some(RoundingUnit { minor: billionths / common, divisor: divisor / common })
    }

    /// Minor units, and what they are divided by: what is stored.
    pub const fn fraction(self) -> (u128, u128) {
        (self.minor, self.divisor)
    }

    /// The unit of such a fraction; `None` where none can be stated so.
    pub fn from_fraction(minor: u128, divisor: u128) -> Option<RoundingUnit> {
        let is_in_range =
            minor > 0 && divisor > 0 && divisor <= 1_000_000_000 && minor / divisor <= Money::PRINCIPAL_MAX.get();
        is_in_range.then_some(RoundingUnit { minor, divisor })
    }

    /// The parts of a minor unit that it is counted in.
    pub(crate) const fn divisor(self) -> u128 {
        self.divisor
    }

    /// `numerator / denominator` minor units, rounded to whole units of this, in minor units over [`Self::over`]; `None`
    /// beyond 128 bits.
    pub(crate) fn round(self, mode: RoundingMode, numerator: &BigInt, denominator: &BigUint) -> Option<i128> {
        let parts = numerator.magnitude() * self.divisor;
        let rounded =
            i128::try_from(mode.divide_any(&parts, denominator, Money::new(self.minor))?.get()).ok()?;
        Some(if numerator.sign() == Sign::Minus { -rounded } else { rounded })
    }

    /// The same in whole minor units: what is posted.
    pub(crate) fn round_to_minor(
        self,
        mode: RoundingMode,
        numerator: &BigInt,
        denominator: &BigUint,
    ) -> Option<i128> {
        let parts = self.round(mode, numerator, denominator)?;
        let minor = mode.divide(parts.unsigned_abs(), self.divisor, Money::new(1))?.get();
        let minor = i128::try_from(minor).ok()?;
        Some(if parts < 0 { -minor } else { minor })
    }
}

impl fmt::Display for AnnualRate {
    /// A decimal, as short as it can be.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        let (integer, decimals) =
            (self.0.unsigned_abs() / u128::from(PARTS), self.0.unsigned_abs() % u128::from(PARTS));
        let decimals = format!("{decimals:015}");
        let decimals = decimals.trim_end_matches('0');
        if decimals.is_empty() { write!(f, "{sign}{integer}") } else { write!(f, "{sign}{integer}.{decimals}") }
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
        assert_eq!(round("0.001", 1_450, 1_000), 2, "1.45 cents are 0.015 first, then 0.02");
        assert_eq!(round("0.01", -1_500, 1_000), -2);
        assert_eq!(round("1", 14_950, 100), 100);
        assert_eq!(round("0.05", 3, 1), 5);
        assert_eq!(RoundingUnit::parse("0", 2), None);
        assert_eq!(RoundingUnit::parse("0.0000000001", 2), None);
    }
}
