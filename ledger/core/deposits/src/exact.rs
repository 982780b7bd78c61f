//! An exact sum that does not allocate while it fits in a machine integer.

use num_bigint::BigInt;

#[derive(Clone, Default, Debug)]
pub(crate) struct ExactInterest {
    machine_integer_part: i128,
    /// The part of the sum that overflowed the machine integer.
    overflow: BigInt,
}

impl ExactInterest {
    pub(crate) fn add(&mut self, amount: i128) {
        self.machine_integer_part = self.machine_integer_part.checked_add(amount).unwrap_or_else(|| {
            self.overflow += self.machine_integer_part;
            amount
        });
    }

    pub(crate) fn add_bigint(&mut self, amount: BigInt) {
        self.overflow += amount;
    }

    /// Adds or subtracts another sum.
    pub(crate) fn add_or_subtract_sum(&mut self, other: &Self, is_addition: bool) {
        match other.machine_integer_part.checked_neg() {
            _ if is_addition => self.add(other.machine_integer_part),
            Some(negated) => self.add(negated),
            None => self.overflow -= other.machine_integer_part,
        }
        if other.overflow == BigInt::ZERO {
            return;
        }
        if is_addition { self.overflow += &other.overflow } else { self.overflow -= &other.overflow }
    }

    pub(crate) fn total(&self) -> BigInt {
        &self.overflow + self.machine_integer_part
    }
}

impl PartialEq for ExactInterest {
    fn eq(&self, other: &Self) -> bool {
        self.total() == other.total()
    }
}

impl Eq for ExactInterest {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sum_is_exact_beyond_machine_integers() {
        let mut sum = ExactInterest::default();
        for _ in 0..3 {
            sum.add(i128::MAX);
        }
        assert_eq!(sum.total(), BigInt::from(i128::MAX) * 3);
        let mut lowest = ExactInterest::default();
        lowest.add(i128::MIN);
        let mut adjusted = sum.clone();
        adjusted.add_or_subtract_sum(&lowest, false);
        assert_eq!(adjusted.total(), BigInt::from(i128::MAX) * 3 - i128::MIN);
        adjusted.add_or_subtract_sum(&lowest, true);
        assert_eq!(adjusted, sum, "equal sums compare equal regardless of representation");
        adjusted.add_or_subtract_sum(&sum, false);
        assert_eq!(adjusted, ExactInterest::default());
        adjusted.add_bigint(BigInt::from(7));
        adjusted.add(-7);
        assert_eq!(adjusted, ExactInterest::default());
    }
}
