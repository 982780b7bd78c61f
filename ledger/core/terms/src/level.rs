//! The level instalment, solved exactly.
//!
//! Let period i accrue f(i) per unit of the outstanding balance. A level instalment A changes the balance
//! from w to w x (1 + f) - A. Setting the balance after the last instalment to zero and solving for A gives:
//!
//! A = w(k) x (1 + f(k+1)) ... (1 + f(n)) / sum over m from k to n of (1 + f(m+1)) ... (1 + f(n))
//!
//! where w(k) is the balance at the end of period k, including its interest. With every f = g / d over a
//! common denominator d, the numerator and denominator are integers, so nothing is rounded before A itself.

use crate::factor::{Factor, gcd};
use crate::money::Money;
use crate::rounding::Rounding;
use num_bigint::BigUint;
use num_rational::BigRational;

/// Returns the level instalment that repays the balance at the end of a period, including its interest, given
/// the factors of the later periods. It is solved exactly and rounded once. Returns `None` on overflow of 128
/// bits.
pub fn level(owed: &BigRational, later: &[Factor], rounding: &Rounding) -> Option<Money> {
    let common = CommonDenominator::from_factors(later.iter().copied());
    let later = later.iter().map(|factor| common.numerator(*factor));
    let numerators: Vec<BigUint> = core::iter::once(BigUint::ZERO).chain(later).collect();
    let levels = LevelInstalmentWeights::new(&numerators, &common.denominator);
    let scaled_balance = owed.numer().magnitude() * &common.denominator;
    let ExactFraction { numerator, denominator } = levels.instalment_to_repay(0, &scaled_balance)?;
    rounding.mode.divide_big_integers(
        &numerator,
        &(denominator * owed.denom().magnitude()),
        rounding.instalment_unit(),
    )
}

/// The common denominator of a set of factors.
pub(crate) struct CommonDenominator {
    /// The common denominator.
    pub(crate) denominator: BigUint,
}

impl CommonDenominator {
    /// Returns the least common denominator of the factors.
    pub(crate) fn from_factors(factors: impl Iterator<Item = Factor>) -> CommonDenominator {
        let mut denominator = BigUint::from(1_u8);
        for factor in factors {
            // The remainder of a division by a 128-bit number fits in 128 bits.
            let rest = u128::try_from(&denominator % factor.denominator()).unwrap_or(0);
            denominator *= factor.denominator() / gcd(factor.denominator(), rest);
        }
        CommonDenominator { denominator }
    }

    /// Returns a factor's numerator over the common denominator.
    pub(crate) fn numerator(&self, factor: Factor) -> BigUint {
        &self.denominator / factor.denominator() * factor.numerator()
    }
}

/// The multiplier and divisor of each period's level instalment, calculated backwards from the last period.
pub(crate) struct LevelInstalmentWeights {
    /// The multiplier and divisor of the level instalment from each period k on. With each period's factor
    /// written as g / d (see the module documentation), the multiplier is the product of (d + g) over the
    /// periods after k, and the divisor is d times the weighted sum of such products from k on.
    weights: Vec<(BigUint, BigUint)>,
}

/// An exact fraction, `numerator / denominator`.
pub(crate) struct ExactFraction {
    pub(crate) numerator: BigUint,
    pub(crate) denominator: BigUint,
}

impl LevelInstalmentWeights {
    /// Precomputes the weights of all periods from their factors' numerators over `denominator`.
    pub(crate) fn new(numerators: &[BigUint], denominator: &BigUint) -> LevelInstalmentWeights {
        let mut product = BigUint::from(1_u8);
        let mut sum = BigUint::ZERO;
        let mut weights = Vec::with_capacity(numerators.len());
        for numerator in numerators.iter().rev() {
            sum = &product + sum * denominator;
            weights.push((product.clone(), &sum * denominator));
            product *= denominator + numerator;
        }
        weights.reverse();
        LevelInstalmentWeights { weights }
    }

    /// Returns the level instalment, from period `index` on, that repays `owed`: the balance at the end of
    /// that period, including interest, as a numerator over the common denominator. Returns `None` past the
    /// last period.
    pub(crate) fn instalment_to_repay(&self, index: usize, owed: &BigUint) -> Option<ExactFraction> {
        let (product, sum) = self.weights.get(index)?;
        Some(ExactFraction { numerator: owed * product, denominator: sum.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn level_instalment_repays_the_balance() {
        // 100 at 10 % and 20 %: A = 110 x 1.2 / (1.2 + 1) = 60.
        let factors = [Factor::new(1, 10).unwrap(), Factor::new(1, 5).unwrap()];
        let common = CommonDenominator::from_factors(factors.into_iter());
        assert_eq!(common.denominator, BigUint::from(10_u8));
        let numerators = factors.map(|factor| common.numerator(factor));
        let levels = LevelInstalmentWeights::new(&numerators, &common.denominator);
        let owed = BigUint::from(100_u8) * (&common.denominator + &numerators[0]);
        let level = levels.instalment_to_repay(0, &owed).unwrap();
        assert_eq!(level.numerator, level.denominator * 60_u8);
        assert!(levels.instalment_to_repay(2, &owed).is_none());
    }

    #[test]
    fn common_denominator_is_the_least() {
        let factors = [(37, 12_000), (1, 365), (1, 366), (0, 1)].map(|(n, d)| Factor::new(n, d).unwrap());
        let common = CommonDenominator::from_factors(factors.into_iter());
        assert_eq!(common.denominator, BigUint::from(12_000_u64 * 73 * 61));
        assert_eq!(common.numerator(factors[0]), BigUint::from(37_u64 * 73 * 61));
    }
}
