//! Fees that a product charges automatically: at disbursement, with each instalment, and once per late
//! instalment.

use crate::money::Money;
use fen_terms::{Percent, Rounding};

/// The size of a fee: a fixed amount, a percentage of its base, or both.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FeeRule {
    /// The fee's fixed amount in minor units, independent of the base.
    pub amount: Money,
    /// The percentage of the base.
    pub percent: Percent,
}

/// A fee charged once for each instalment that is not paid on time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LateFee {
    /// The size of the fee. Its base is the instalment's unpaid principal and interest.
    pub rule: FeeRule,
    /// Number of days after the due date at which the fee is charged.
    pub after_days: u16,
}

/// The fees that are charged automatically.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Fees {
    /// The fee on each draw, withheld from the disbursement.
    pub disbursement: Option<FeeRule>,
    /// The fee on each instalment's scheduled principal and interest, billed with the instalment.
    pub instalment: Option<FeeRule>,
    /// The fee on late instalments.
    pub late: Option<LateFee>,
}

impl FeeRule {
    /// Returns the fee on a base amount. The percentage part is rounded once, by the product's rule.
    pub fn of(&self, base: Money, rounding: &Rounding) -> Money {
        let percent = crate::rational::ratio(self.percent.numerator(), self.percent.denominator());
        let share = crate::rational::money_to_rational(base.clamp_to_non_negative()) * percent
            / crate::rational::ratio(100, 1);
        let rounded = rounding
            .mode
            .round(&share, rounding.to)
            .expect("a percentage of a bounded amount does not overflow");
        self.amount + crate::conversion::from_schedule_money(rounded)
    }
}

impl Fees {
    /// Returns the fee withheld from a draw, which never exceeds the draw.
    pub fn fee_withheld_from_draw(&self, drawn: Money, rounding: &Rounding) -> Money {
        self.disbursement.map_or(Money::ZERO, |rule| rule.of(drawn, rounding).min(drawn))
    }

    /// Returns all configured fee rules.
    pub fn rules(&self) -> impl Iterator<Item = FeeRule> {
        [self.disbursement, self.instalment, self.late.map(|late| late.rule)].into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fee_is_fixed_amount_plus_percentage_rounded_once() {
        let rule = FeeRule { amount: Money::new(100), percent: Percent::new(1, 2).unwrap() };
        assert_eq!(rule.of(Money::new(1_000_100), &Rounding::BANKERS), Money::new(100 + 5_000));
        assert_eq!(rule.of(Money::new(1_000_300), &Rounding::BANKERS), Money::new(100 + 5_002));
        let fees = Fees { disbursement: Some(rule), ..Fees::default() };
        assert_eq!(
            fees.fee_withheld_from_draw(Money::new(50), &Rounding::BANKERS),
            Money::new(50),
            "the fee is capped at the amount drawn"
        );
    }
}
