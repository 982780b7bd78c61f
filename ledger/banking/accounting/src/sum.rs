//! Debit and credit totals, kept per side, and their net balance.

use fen_book::Amount;
use fen_ledger::Total;

/// A side of an account.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum PostingSide {
    /// Debits exceed or equal credits.
    Debit,
    /// Credits exceed debits.
    Credit,
}

/// Cumulative debits and credits. Neither ever decreases, so a movement is the difference between two values.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DebitsAndCredits {
    /// Total debits.
    pub debits: Total,
    /// Total credits.
    pub credits: Total,
}

impl DebitsAndCredits {
    /// Creates totals from two amounts.
    pub fn from_amounts(debits: Amount, credits: Amount) -> Self {
        let mut sum = Self::default();
        sum.debits.add(debits);
        sum.credits.add(credits);
        sum
    }

    /// Creates totals with an amount on one side.
    pub(crate) fn on_side(side: PostingSide, amount: u128) -> Self {
        let debit = Self::from_amounts(Amount::new(amount), Amount::ZERO);
        if side == PostingSide::Debit { debit } else { debit.reversed() }
    }

    /// Returns the net balance on its side, and zero on the other.
    pub(crate) fn netted(&self) -> Self {
        let (side, debits) = self.net_balance();
        let debit = Self { debits, ..Self::default() };
        if side == PostingSide::Debit { debit } else { debit.reversed() }
    }

    /// Adds `other` to these totals.
    pub fn add_totals(&mut self, other: &Self) {
        self.debits.include(other.debits);
        self.credits.include(other.credits);
    }

    /// Returns the totals with their sides swapped. Adding the result reverses a balance.
    #[must_use]
    pub fn reversed(self) -> Self {
        Self { debits: self.credits, credits: self.debits }
    }

    /// Returns the movement since `earlier`, or `None` if `earlier` is larger on either side.
    pub fn movement_since(mut self, earlier: &Self) -> Option<Self> {
        (self.debits.exclude(earlier.debits) && self.credits.exclude(earlier.credits)).then_some(self)
    }

    /// Returns the side and amount of the net balance.
    pub fn net_balance(&self) -> (PostingSide, Total) {
        let (mut debits, mut credits) = (self.debits, self.credits);
        if debits.exclude(credits) {
            (PostingSide::Debit, debits)
        } else {
            // Debits are smaller than credits, so the subtraction succeeds.
            credits.exclude(debits);
            (PostingSide::Credit, credits)
        }
    }

    /// Returns whether debits equal credits.
    pub fn is_balanced(&self) -> bool {
        self.debits == self.credits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn totals_can_exceed_128_bits() {
        let max = Amount::new(u128::MAX);
        let mut sum = DebitsAndCredits::from_amounts(max, Amount::ZERO);
        sum.add_totals(&DebitsAndCredits::from_amounts(max, max));
        assert_eq!(
            sum.net_balance(),
            (PostingSide::Debit, DebitsAndCredits::from_amounts(max, Amount::ZERO).debits)
        );
        assert_eq!(sum.reversed().net_balance().0, PostingSide::Credit);
        assert_eq!(
            sum.movement_since(&DebitsAndCredits::from_amounts(max, max)),
            Some(DebitsAndCredits::from_amounts(max, Amount::ZERO))
        );
        assert_eq!(DebitsAndCredits::default().movement_since(&sum), None);
        assert!(
            DebitsAndCredits::default().is_balanced()
                && DebitsAndCredits::from_amounts(max, max).is_balanced()
        );
    }
}
