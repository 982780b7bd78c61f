//! Exact daily interest: the factor by which principal is multiplied for a range of days within a period.

use crate::contract::Contract;
use crate::money::Money;
use crate::rational::{integer_to_rational, money_to_rational, ratio};
use fen_terms::{Accruing, Day, DayCount, Factor, Percent, Rate, RateBasis, Span};
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{ToPrimitive, Zero};

/// Returns the interest per unit of principal for days within a period.
pub(crate) fn interest_factor(
    contract: &Contract,
    rate: Rate,
    span: &Span,
    from: Day,
    to: Day,
) -> BigRational {
    accrual_parameters(contract, rate).factor(span, from, to).to_rational()
}

/// An exact interest amount with no intermediate rounding. Uses machine integers as long as the value fits.
#[derive(Clone, Debug)]
pub(crate) struct ExactInterest {
    numerator: u128,
    denominator: u128,
    /// The part of the value that does not fit in `numerator / denominator`. It is added to that fraction.
    overflow: Option<BigRational>,
}

impl Default for ExactInterest {
    fn default() -> Self {
        Self { numerator: 0, denominator: 1, overflow: None }
    }
}

impl From<BigRational> for ExactInterest {
    fn from(value: BigRational) -> Self {
        match value.numer().to_u128().zip(value.denom().to_u128()) {
            Some((numerator, denominator)) => Self { numerator, denominator, overflow: None },
            None => Self { overflow: Some(value), ..Self::default() },
        }
    }
}

impl From<Money> for ExactInterest {
    fn from(money: Money) -> Self {
        match u128::try_from(money.get()) {
            Ok(numerator) => Self { numerator, ..Self::default() },
            Err(_) => Self::from(money_to_rational(money)),
        }
    }
}

impl ExactInterest {
    /// Adds another exact amount.
    pub(crate) fn add_exact(&mut self, other: Self) {
        self.add_fraction(other.numerator, other.denominator);
        if let Some(overflow) = other.overflow {
            self.add_to_big_rational_part(overflow);
        }
    }

    /// Subtracts an amount, down to zero.
    pub(crate) fn saturating_sub(self, amount: Money) -> Self {
        if amount.is_zero() {
            return self;
        }
        Self::from((self.to_rational() - money_to_rational(amount)).max(BigRational::zero()))
    }

    /// Adds the interest on a positive amount.
    pub(crate) fn add_interest_on(&mut self, sum: Money, factor: Factor) {
        match sum.to_amount().get().checked_mul(factor.numerator()) {
            Some(numerator) => self.add_fraction(numerator, factor.denominator()),
            None => self.add_to_big_rational_part(money_to_rational(sum) * factor.to_rational()),
        }
    }

    fn add_fraction(&mut self, numerator: u128, denominator: u128) {
        let sum = if denominator == self.denominator {
            self.numerator.checked_add(numerator).map(|sum| (sum, denominator))
        } else {
            let ours = self.numerator.checked_mul(denominator);
            let theirs = numerator.checked_mul(self.denominator);
            let sum = ours.zip(theirs).and_then(|(ours, theirs)| ours.checked_add(theirs));
            sum.zip(self.denominator.checked_mul(denominator))
        };
        match sum {
            Some(sum) => (self.numerator, self.denominator) = sum,
            None => self.add_to_big_rational_part(BigRational::new(numerator.into(), denominator.into())),
        }
    }

    fn add_to_big_rational_part(&mut self, value: BigRational) {
        self.overflow = Some(self.overflow.take().unwrap_or_else(BigRational::zero) + value);
    }

    /// Converts to a big rational.
    pub(crate) fn to_rational(&self) -> BigRational {
        let fraction = BigRational::new(self.numerator.into(), self.denominator.into());
        self.overflow.iter().fold(fraction, |sum, overflow| sum + overflow)
    }

    /// Rounds to money using the product's rounding rule.
    pub(crate) fn round(&self, contract: &Contract) -> Money {
        let rounding = &contract.terms.rounding;
        let small = (self.overflow.is_none())
            .then(|| rounding.mode.divide(self.numerator, self.denominator, rounding.to))
            .flatten()
            .and_then(|money| i128::try_from(money.get()).ok());
        small.map_or_else(|| round_interest(contract, &self.to_rational()), Money::new)
    }
}

/// Returns a loan's accrual parameters at the given rate.
pub(crate) fn accrual_parameters(contract: &Contract, rate: Rate) -> Accruing {
    Accruing { rate, day_count: contract.terms.day_count, accrual: contract.terms.accrual }
}

/// Returns the interest per unit of overdue principal, which always accrues daily. The fraction is not reduced.
pub(crate) fn overdue_interest_factor(contract: &Contract, rate: &Rate, from: Day, to: Day) -> BigRational {
    if to <= from {
        return BigRational::zero();
    }
    let days = u64::from(from.days_until(to).unsigned_abs());
    let (elapsed, whole) = match (rate.basis, contract.terms.day_count) {
        (RateBasis::Daily, _) => (days, 1),
        (RateBasis::Annual, DayCount::Thirty360 | DayCount::BondBasis | DayCount::EurobondBasis) => {
            (days, 360)
        }
        (RateBasis::Annual, DayCount::Thirty365) => (days, 365),
        (
            RateBasis::Annual,
            day_count @ (DayCount::Actual365
            | DayCount::Actual360
            | DayCount::ActualActual
            | DayCount::Actual364),
        ) => {
            let years = day_count.year_fraction(from, to);
            (years.numerator, years.denominator)
        }
    };
    let (numerator, denominator) =
        (BigInt::from(rate.percent.numerator()), BigInt::from(rate.percent.denominator()));
    BigRational::new_raw(numerator * elapsed, denominator * whole * 100_u32)
}

/// Rounds an exact, non-negative interest amount to money using the product's rule. This is the only rounding
/// in a loan's lifecycle.
pub(crate) fn round_interest(contract: &Contract, exact: &BigRational) -> Money {
    let rounding = &contract.terms.rounding;
    let money = rounding.mode.round(exact, rounding.to).expect("interest on bounded principal is bounded");
    Money::new(i128::try_from(money.get()).expect("interest on bounded principal is bounded"))
}

/// Returns the provision for outstanding principal at a rate of at most 100%. Rounds up to the minor unit,
/// because provisions must be conservative.
pub(crate) fn calculate_provision(principal: Money, rate: Percent) -> Money {
    if rate.is_zero() || !principal.is_positive() {
        return Money::ZERO;
    }
    let (numerator, denominator) =
        (u128::from(rate.numerator()), u128::from(rate.denominator()).saturating_mul(100));
    if let Some(hundredfold) = principal.to_amount().get().checked_mul(numerator) {
        let rounded = i128::try_from(hundredfold.div_ceil(denominator));
        return Money::new(rounded.expect("a share of an amount does not exceed the amount"));
    }
    let share =
        money_to_rational(principal) * ratio(rate.numerator(), rate.denominator()) / integer_to_rational(100);
    Money::new(share.ceil().to_integer().to_i128().expect("a share of an amount does not exceed the amount"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provisions_round_up_for_any_amount() {
        let rate = |numerator, denominator| Percent::new(numerator, denominator).unwrap();
        assert_eq!(calculate_provision(Money::new(1_001), rate(25, 1)), Money::new(251));
        let nearly_all = rate(99_999_999_999_999_999, 1_000_000_000_000_000);
        assert_eq!(calculate_provision(Money::new(100_000), nearly_all), Money::new(100_000));
        // The multiplication overflows 128 bits.
        let (large, missing) = (10_i128.pow(22), 10_i128.pow(5));
        assert_eq!(calculate_provision(Money::new(large), nearly_all), Money::new(large - missing));
    }
}
