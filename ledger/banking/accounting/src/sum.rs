//! Debits and credits, summed: each side by itself, and what one has more than the other.

use fen_book::Amount;
use fen_ledger::Total;

/// A side of an account.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum PostingSide {
    /// Debits are more, or neither.
    Debit,
    /// Credits are more.
    Credit,
}

/// What was debited and credited. Neither ever falls, so a movement is the difference of two of them.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DebitsAndCredits {
    /// All debits.
    pub debits: Total,
    /// All credits.
    pub credits: Total,
}

impl DebitsAndCredits {
    /// Of two amounts.
    pub fn of(debits: Amount, credits: Amount) -> Self {
        let mut sum = Self::default();
        sum.debits.add(debits);
        sum.credits.add(credits);
        sum
    }

    /// Adds another.
    pub fn include(&mut self, other: &Self) {
        self.debits.include(other.debits);
        self.credits.include(other.credits);
    }

    /// This one with its sides changed: added, it takes a balance back.
    #[must_use]
    pub fn reversed(self) -> Self {
        Self { debits: self.credits, credits: self.debits }
    }

    /// What has been added since an earlier one; `None` where that one has more.
    pub fn since(mut self, earlier: &Self) -> Option<Self> {
        (self.debits.exclude(earlier.debits) && self.credits.exclude(earlier.credits)).then_some(self)
    }

    /// The side that has more, and how much more.
    pub fn net(&self) -> (PostingSide, Total) {
        let (mut debits, mut credits) = (self.debits, self.credits);
        if debits.exclude(credits) {
            (PostingSide::Debit, debits)
        } else {
            // It is less than the other side, so this can be taken off.
            credits.exclude(debits);
            (PostingSide::Credit, credits)
        }
    }

    /// Whether both sides are the same.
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
        let mut sum = DebitsAndCredits::of(max, Amount::ZERO);
        sum.include(&DebitsAndCredits::of(max, max));
        assert_eq!(sum.net(), (PostingSide::Debit, DebitsAndCredits::of(max, Amount::ZERO).debits));
        assert_eq!(sum.reversed().net().0, PostingSide::Credit);
        assert_eq!(
            sum.since(&DebitsAndCredits::of(max, max)),
            Some(DebitsAndCredits::of(max, Amount::ZERO))
        );
        assert_eq!(DebitsAndCredits::default().since(&sum), None);
        assert!(DebitsAndCredits::default().is_balanced() && DebitsAndCredits::of(max, max).is_balanced());
    }
}
