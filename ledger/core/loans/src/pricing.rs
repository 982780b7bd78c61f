//! A product's pricing rules: a floating rate, the repricing of its open loans, and the amortisation of fees.

use fen_terms::{Day, Percent, Rate};

/// A percentage that can be negative.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SignedPercent {
    pub(crate) magnitude: Percent,
    /// Never set for zero.
    pub(crate) is_negative: bool,
}

impl SignedPercent {
    /// Parses a decimal such as `-0.5`.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.strip_prefix('-');
        let magnitude = Percent::parse(digits.unwrap_or(text))?;
        Some(Self { magnitude, is_negative: digits.is_some() && !magnitude.is_zero() })
    }

    /// Returns the percentage, or zero if it is negative.
    pub const fn clamp_to_non_negative(self) -> Percent {
        if self.is_negative { Percent::ZERO } else { self.magnitude }
    }

    /// Converts to percentage points.
    pub fn points(self) -> PercentagePoints {
        let points = PercentagePoints::from_percent(self.magnitude);
        if self.is_negative { PercentagePoints(points.0.saturating_neg()) } else { points }
    }
}

impl From<Percent> for SignedPercent {
    fn from(magnitude: Percent) -> Self {
        Self { magnitude, is_negative: false }
    }
}

impl core::fmt::Display for SignedPercent {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "{}{}", if self.is_negative { "-" } else { "" }, self.magnitude)
    }
}

/// A rate that follows a reference rate. Each loan keeps its margin over the reference.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FloatingRate {
    /// The reference rate, in percent a year.
    pub reference: SignedPercent,
    /// The first day of this reference. It applies until the next date that any version of the product has stated.
    pub from: Day,
    /// The margin of a loan for which no rate is specified, in percentage points a year.
    pub margin: Option<Percent>,
}

/// A new rate for the open fixed-rate loans of earlier product versions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Repricing {
    /// The new interest rate. It is converted to each loan's basis, annual or daily.
    pub rate: Rate,
    /// The first day on which the new rate applies.
    pub from: Day,
}

/// The pricing rules of a product. The default is a fixed rate, with fees earned when they are charged.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ProductPricingRules {
    /// The floating rate, if the product has one.
    pub floating_rate: Option<FloatingRate>,
    /// The latest repricing of fixed-rate loans, if any.
    pub repricing: Option<Repricing>,
    /// Whether the disbursement fee is earned over the loan's term.
    pub amortises_fee: bool,
}

/// The number of units in one percent. Sums of rates are exact to twelve decimals.
const UNITS_PER_PERCENT: u64 = 1_000_000_000_000;

/// A sum or difference of rates, in units of 10^-12 percentage points.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PercentagePoints(i128);

impl PercentagePoints {
    /// Converts a percentage.
    pub fn from_percent(percent: Percent) -> Self {
        let scaled = i128::from(percent.numerator()).saturating_mul(i128::from(UNITS_PER_PERCENT));
        Self(scaled.checked_div(i128::from(percent.denominator())).unwrap_or(0))
    }

    /// Returns the sum.
    pub const fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }

    /// Returns the difference.
    pub const fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }

    /// Converts to a rate, which is never negative. Returns `None` if it is too large.
    pub fn to_percent(self) -> Option<Percent> {
        Percent::new(u64::try_from(self.0.max(0)).ok()?, UNITS_PER_PERCENT)
    }
}

impl core::fmt::Display for PercentagePoints {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let sign = if self.0 < 0 { "-" } else { "" };
        write!(f, "{sign}{}", Self(self.0.saturating_abs()).to_percent().unwrap_or(Percent::ZERO))
    }
}

impl FloatingRate {
    /// Returns the reference plus the product's margin, if it has one.
    pub fn rate(&self) -> Option<Rate> {
        self.reference
            .points()
            .plus(PercentagePoints::from_percent(self.margin?))
            .to_percent()
            .map(Rate::annual)
    }
}
