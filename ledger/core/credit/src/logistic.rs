//! The logistic function in integers: what boosted trees add up to, as a probability.
//!
//! **Limits.** The answer is off by less than 10^-10 wherever the input is exact; beyond 40 it is 0 or 1.

use crate::value::Points;

/// Bits behind the point in what follows.
const SCALE: u32 = 62;
const ONE: u128 = 1 << SCALE;
/// ln 2 in that scale.
const LN_2: u128 = 3_196_577_161_300_663_915;
/// Terms of the series: the last is below 2^-62.
const TERMS: u128 = 20;

/// `1 / (1 + exp(-steepness * points))`.
pub(crate) fn logistic(points: Points, steepness: Points) -> Points {
    let one = u128::from(Points::ONE.get().unsigned_abs());
    let product = u128::from(points.get().unsigned_abs()) * u128::from(steepness.get().unsigned_abs());
    let is_negative = (points.get() < 0) != (steepness.get() < 0);
    // The product is in units of 10^-20, which is 2^-20 * 5^-20.
    let far = product / one / one >= 40;
    let small = if far { 0 } else { exp_of_minus((product << (SCALE - 20)) / 5_u128.pow(20)) };
    let part = if is_negative { small } else { ONE };
    let share = (part * one + u128::midpoint(ONE, small)) / (ONE + small);
    Points::new(i64::try_from(share).unwrap_or(Points::ONE.get()))
}

/// `exp(-x)` for an `x` of at most 40.
fn exp_of_minus(x: u128) -> u128 {
    let (halvings, rest) = (x / LN_2, x % LN_2);
    let series = (1..=TERMS).rev().fold(ONE, |sum, n| ONE - ((rest * sum) >> SCALE) / n);
    series >> halvings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Held against the float function, which is exact to far more than ten decimals.
    #[test]
    fn it_is_the_logistic_function() {
        for steepness in [1.0, 0.5, 2.0, -1.0] {
            for step in -4_500_i32..=4_500 {
                let x = f64::from(step) / 100.0;
                let wanted = 1.0 / (1.0 + (-steepness * x).exp());
                let found = logistic(Points::of(x).unwrap(), Points::of(steepness).unwrap());
                let found: f64 = found.to_string().parse().unwrap();
                assert!((found - wanted).abs() <= 1.01e-10, "{steepness} * {x}: {found}, not {wanted}");
            }
        }
        assert_eq!(logistic(Points::ZERO, Points::ONE), Points::of(0.5).unwrap());
        assert_eq!(logistic(Points::new(i64::MAX), Points::PART_MAX), Points::ONE);
        assert_eq!(logistic(Points::new(i64::MIN), Points::PART_MAX), Points::ZERO);
    }
}
