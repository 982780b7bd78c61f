//! Exact rational arithmetic on amounts.

use crate::money::Money;
use fen_terms::Percent;
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::ToPrimitive;

/// Rounds an exact, non-negative share of an amount down to money.
pub(crate) fn round_down(exact: &BigRational) -> Money {
    Money::new(exact.floor().to_integer().to_i128().expect("a share of an amount does not exceed the amount"))
}

/// Converts money to an exact rational.
pub(crate) fn money_to_rational(money: Money) -> BigRational {
    BigRational::from_integer(BigInt::from(money.get()))
}

/// Returns `numerator / denominator` as an exact rational.
pub(crate) fn ratio(numerator: u64, denominator: u64) -> BigRational {
    BigRational::new(BigInt::from(numerator), BigInt::from(denominator))
}

pub(crate) fn integer_to_rational(number: i32) -> BigRational {
    BigRational::from_integer(BigInt::from(number))
}

/// Returns a share of a total, rounded down to the fen.
pub fn share_of(total: Money, share: Percent) -> Money {
    let fraction = ratio(share.numerator(), share.denominator()) / ratio(100, 1);
    round_down(&(money_to_rational(total) * fraction))
}
