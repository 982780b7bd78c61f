//! An exact sum that needs no memory of its own as long as it fits a machine's integers.

use num_bigint::BigInt;

#[derive(Clone, Default, Debug)]
pub(crate) struct ExactInterest {
    near: i128,
    /// What did not fit.
    far: BigInt,
}

impl ExactInterest {
    pub(crate) fn add(&mut self, amount: i128) {
        self.near = self.near.checked_add(amount).unwrap_or_else(|| {
            self.far += self.near;
            amount
        });
    }

    pub(crate) fn add_far(&mut self, amount: BigInt) {
        self.far += amount;
    }

    /// Adds another sum, or takes it away.
    pub(crate) fn add_sum(&mut self, other: &Self, is_more: bool) {
        match other.near.checked_neg() {
            _ if is_more => self.add(other.near),
            Some(less) => self.add(less),
            None => self.far -= other.near,
        }
        if other.far == BigInt::ZERO {
            return;
        }
        if is_more { self.far += &other.far } else { self.far -= &other.far }
    }

    pub(crate) fn total(&self) -> BigInt {
        &self.far + self.near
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
    fn it_is_exact_beyond_machine_integers() {
        let mut sum = ExactInterest::default();
        for _ in 0..3 {
            sum.add(i128::MAX);
        }
        assert_eq!(sum.total(), BigInt::from(i128::MAX) * 3);
        let mut lowest = ExactInterest::default();
        lowest.add(i128::MIN);
        let mut parted = sum.clone();
        parted.add_sum(&lowest, false);
        assert_eq!(parted.total(), BigInt::from(i128::MAX) * 3 - i128::MIN);
        parted.add_sum(&lowest, true);
        assert_eq!(parted, sum, "the same sum, whatever way it went");
        parted.add_sum(&sum, false);
        assert_eq!(parted, ExactInterest::default());
        parted.add_far(BigInt::from(7));
        parted.add(-7);
        assert_eq!(parted, ExactInterest::default());
    }
}
