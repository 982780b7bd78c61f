//! The logistic function in integer arithmetic, which converts the sum of boosted trees to a probability.
//!
//! **Limits.** For exact input, the error is less than 10^-10. Beyond a magnitude of 40 the result is 0 or 1.

use crate::value::Points;

/// The number of fractional bits in the fixed-point values below.
const FRACTION_BITS: u32 = 62;
const FIXED_POINT_ONE: u128 = 1 << FRACTION_BITS;
/// ln 2 in that fixed-point scale.
const LN_2: u128 = 3_196_577_161_300_663_915;
/// The number of series terms. The last is below 2^-62.
const SERIES_TERM_COUNT: u128 = 20;

/// Computes `1 / (1 + exp(-steepness * points))`.
pub(crate) fn logistic(points: Points, steepness: Points) -> Points {
    let one = u128::from(Points::ONE.get().unsigned_abs());
    let product = u128::from(points.get().unsigned_abs()) * u128::from(steepness.get().unsigned_abs());
    let is_negative = (points.get() < 0) != (steepness.get() < 0);
    // The product is in units of 10^-20, which is 2^-20 * 5^-20.
    let is_saturated = product / one / one >= 40;
    let exp_term = if is_saturated { 0 } else { exp_neg((product << (FRACTION_BITS - 20)) / 5_u128.pow(20)) };
    let numerator = if is_negative { exp_term } else { FIXED_POINT_ONE };
    let probability =
        (numerator * one + u128::midpoint(FIXED_POINT_ONE, exp_term)) / (FIXED_POINT_ONE + exp_term);
    Points::new(i64::try_from(probability).unwrap_or(Points::ONE.get()))
}

/// Computes `exp(-x)` for an `x` of at most 40.
fn exp_neg(x: u128) -> u128 {
    let (halvings, rest) = (x / LN_2, x % LN_2);
    let series = (1..=SERIES_TERM_COUNT)
        .rev()
        .fold(FIXED_POINT_ONE, |sum, n| FIXED_POINT_ONE - ((rest * sum) >> FRACTION_BITS) / n);
    series >> halvings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares against the floating-point function, which is accurate to far more than ten decimal places.
    #[test]
    fn matches_floating_point_logistic() {
        for steepness in [1.0, 0.5, 2.0, -1.0] {
            for step in -4_500_i32..=4_500 {
                let x = f64::from(step) / 100.0;
                let expected = 1.0 / (1.0 + (-steepness * x).exp());
                let actual = logistic(Points::from_f64(x).unwrap(), Points::from_f64(steepness).unwrap());
                let actual: f64 = actual.to_string().parse().unwrap();
                assert!((actual - expected).abs() <= 1.01e-10, "{steepness} * {x}: {actual}, not {expected}");
            }
        }
        assert_eq!(logistic(Points::ZERO, Points::ONE), Points::from_f64(0.5).unwrap());
        assert_eq!(logistic(Points::new(i64::MAX), Points::CONTRIBUTION_MAX), Points::ONE);
        assert_eq!(logistic(Points::new(i64::MIN), Points::CONTRIBUTION_MAX), Points::ZERO);
    }
}
