//! Numbers represented as integers: a feature's [`FeatureValue`], and the [`Points`] that are summed.
//!
//! **Invariants.** There is no floating-point arithmetic. A double is parsed from text, rounding to nearest
//! like any JSON parser, and is then handled only as bits. Comparing two values compares the doubles exactly.

use core::fmt;

/// A feature's value: either a double, stored as an integer with the same ordering, or missing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FeatureValue(i64);

/// `LightGBM` treats any magnitude up to its `1e-35f` as zero.
const ZERO_THRESHOLD: i64 = 1.000_000_018_002_509_5e-35_f64.to_bits().cast_signed();

/// The mask for all bits of a double except the sign.
const MAGNITUDE_MASK: u64 = u64::MAX >> 1;

/// The reason why a text is not a valid feature value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotANumber {
    /// The text is not a decimal number.
    Malformed,
    /// The number exceeds the range of a double.
    TooLarge,
}

impl FeatureValue {
    /// The missing value, which sorts below every number.
    pub const MISSING: FeatureValue = FeatureValue(i64::MIN);
    /// Zero, of either sign.
    pub const ZERO: FeatureValue = FeatureValue(0);

    /// Converts a double. NaN becomes the missing value.
    pub fn new(double: f64) -> FeatureValue {
        let value = Self::from_threshold(double);
        if value.0.unsigned_abs() <= ZERO_THRESHOLD.unsigned_abs() { Self::ZERO } else { value }
    }

    /// Converts a double for use as a threshold, without rounding small values to zero.
    pub(crate) fn from_threshold(double: f64) -> FeatureValue {
        if double.is_nan() {
            return Self::MISSING;
        }
        let magnitude = (double.to_bits() & MAGNITUDE_MASK).cast_signed();
        FeatureValue(if double.is_sign_negative() { -magnitude } else { magnitude })
    }

    /// Parses a decimal number such as `-12.5` or `3e4`.
    pub fn parse(text: &str) -> Result<FeatureValue, NotANumber> {
        Ok(Self::new(parse_finite_double(text)?))
    }

    /// Converts an integer.
    pub fn from_integer(number: u32) -> FeatureValue {
        Self::new(f64::from(number))
    }

    /// Returns whether the value is missing.
    pub const fn is_missing(self) -> bool {
        self.0 == i64::MIN
    }

    /// Returns the integer used for comparisons.
    pub(crate) const fn comparison_key(self) -> i64 {
        self.0
    }

    /// Returns the canonical bits of the double. Zero has no sign, and the missing value is the standard NaN.
    pub const fn canonical_bits(self) -> u64 {
        if self.is_missing() {
            return 0x7ff8_0000_0000_0000;
        }
        let sign = if self.0 < 0 { !MAGNITUDE_MASK } else { 0 };
        self.0.unsigned_abs() | sign
    }

    /// Returns the value as a category code if it is a non-negative integer that fits in 31 bits.
    pub fn category_code(self) -> Option<u32> {
        let double = f64::from_bits(self.canonical_bits());
        let code = Points::scale_to_integer(double, 0)?;
        let code = u32::try_from(code).ok().filter(|code| *code <= u32::MAX >> 1)?;
        (Self::from_integer(code) == self).then_some(code)
    }
}

/// Parses a finite double. Rejects the special names that Rust accepts (`inf`, `nan`).
pub(crate) fn parse_finite_double(text: &str) -> Result<f64, NotANumber> {
    let is_decimal = |byte: u8| byte.is_ascii_digit() || matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E');
    if !text.bytes().all(is_decimal) {
        return Err(NotANumber::Malformed);
    }
    let double: f64 = text.parse().map_err(|_| NotANumber::Malformed)?;
    if double.is_finite() { Ok(double) } else { Err(NotANumber::TooLarge) }
}

impl fmt::Display for FeatureValue {
    /// Writes the shortest decimal that parses to the same value.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_missing() {
            f.pad("missing")
        } else {
            write!(f, "{}", f64::from_bits(self.canonical_bits()))
        }
    }
}

impl fmt::Debug for FeatureValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Value({self})")
    }
}

/// A score or a component of one, in units of 10^-10.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Points(i64);

/// The number of decimal places in [`Points`].
const POINTS_DECIMAL_PLACES: usize = 10;

impl Points {
    /// Zero.
    pub const ZERO: Points = Points(0);
    /// One.
    pub const ONE: Points = Points(10_000_000_000);
    /// The maximum contribution of one tree or characteristic. A thousand of them can be summed without
    /// overflow.
    pub const CONTRIBUTION_MAX: Points = Points(900_000 * Self::ONE.0);

    /// Creates points from units of 10^-10.
    pub const fn new(units: i64) -> Points {
        Points(units)
    }

    /// Returns the value in units of 10^-10.
    pub const fn get(self) -> i64 {
        self.0
    }

    /// Converts a double, rounding half to even. Returns `None` beyond [`Self::CONTRIBUTION_MAX`].
    pub fn from_f64(double: f64) -> Option<Points> {
        let points = Points(Self::scale_to_integer(double, 10)?);
        (points.0.unsigned_abs() <= Self::CONTRIBUTION_MAX.0.unsigned_abs()).then_some(points)
    }

    /// Parses a decimal, rounding to the nearest unit.
    pub fn parse(text: &str) -> Option<Points> {
        Self::scale_to_integer(parse_finite_double(text).ok()?, 10).map(Points)
    }

    /// Returns the absolute difference between two values.
    pub const fn abs_diff(self, other: Points) -> u64 {
        self.0.abs_diff(other.0)
    }

    /// Computes `double` times ten to the power `decimals` in integer arithmetic, rounding half to even.
    fn scale_to_integer(double: f64, decimals: u32) -> Option<i64> {
        let bits = double.to_bits() & MAGNITUDE_MASK;
        let (exponent, fraction) = (bits >> 52, bits & ((1 << 52) - 1));
        let mantissa = if exponent == 0 { fraction } else { fraction | (1 << 52) };
        // The double is mantissa * 2^(exponent - 1075). The product needs at most 87 bits.
        let product = u128::from(mantissa) * 10_u128.pow(decimals);
        let exponent = i64::try_from(exponent.max(1)).ok()? - 1_075;
        let shift = u32::try_from(exponent.unsigned_abs()).ok()?;
        let rounded = match (exponent >= 0, shift) {
            (true, 0..=40) => product << shift,
            (true, _) => return None,
            (false, 0..=100) => {
                let (quotient, remainder) = (product >> shift, product & ((1 << shift) - 1));
                let half = 1_u128 << (shift - 1);
                quotient + u128::from(remainder > half || (remainder == half && quotient & 1 == 1))
            }
            (false, _) => 0,
        };
        let units = i64::try_from(rounded).ok()?;
        Some(if double.is_sign_negative() { -units } else { units })
    }
}

impl fmt::Display for Points {
    /// Writes a decimal without trailing zeros.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (units, one) = (self.0.unsigned_abs(), Self::ONE.0.unsigned_abs());
        let sign = if self.0 < 0 { "-" } else { "" };
        let fraction = format!("{:0POINTS_DECIMAL_PLACES$}", units % one);
        let fraction = fraction.trim_end_matches('0');
        let point = if fraction.is_empty() { "" } else { "." };
        f.pad(&format!("{sign}{}{point}{fraction}", units / one))
    }
}

impl fmt::Debug for Points {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Points({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_sort_like_their_doubles() {
        let texts = ["-1e300", "-2.5", "-1e-30", "0", "1e-30", "0.1", "0.30000000000000004", "7", "1e300"];
        let values: Vec<FeatureValue> = texts.iter().map(|text| FeatureValue::parse(text).unwrap()).collect();
        assert!(values.is_sorted() && FeatureValue::MISSING < values[0]);
        for (value, text) in values.iter().zip(texts) {
            assert_eq!(
                f64::from_bits(value.canonical_bits()).to_bits(),
                text.parse::<f64>().unwrap().to_bits()
            );
        }
        assert_eq!(FeatureValue::parse("-0.0"), Ok(FeatureValue::ZERO));
        assert_eq!(FeatureValue::parse("1e-36"), Ok(FeatureValue::ZERO));
        assert_eq!(FeatureValue::new(f64::NAN), FeatureValue::MISSING);
    }

    #[test]
    fn malformed_numbers_are_rejected() {
        for text in ["", "nan", "inf", "1,5", "0x10", " 1", "1 000", "--1", "."] {
            assert_eq!(FeatureValue::parse(text), Err(NotANumber::Malformed), "{text}");
        }
        assert_eq!(FeatureValue::parse("1e999"), Err(NotANumber::TooLarge));
    }

    #[test]
    fn category_codes_are_non_negative_integers() {
        let code = |text: &str| FeatureValue::parse(text).unwrap().category_code();
        assert_eq!(code("0"), Some(0));
        assert_eq!(code("17.0"), Some(17));
        assert_eq!(code("2147483647"), Some(2_147_483_647));
        for text in ["-1", "0.5", "2147483648", "1e300", "1e-20"] {
            assert_eq!(code(text), None, "{text}");
        }
        assert_eq!(FeatureValue::MISSING.category_code(), None);
    }

    #[test]
    fn points_round_to_nearest() {
        for (double, text) in [
            (0.1, "0.1"),
            (-0.123_456_789_012_345, "-0.123456789"),
            (1e-11, "0"),
            (5e-324, "0"),
            (600.0, "600"),
            (0.999_999_999_99, "1"),
        ] {
            assert_eq!(Points::from_f64(double).unwrap().to_string(), text);
        }
        assert_eq!(Points::from_f64(900_001.0), None);
        assert_eq!(Points::from_f64(f64::MAX), None);
        assert_eq!(Points::from_f64(f64::NAN), None);
    }
}
