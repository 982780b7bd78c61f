//! The bank's income on parts of claims that it bought at a discount.
//!
//! The discount on a part is recognised as income on a straight-line basis, daily from the sale to the due
//! date. Each day-end posts the change since the previous day, from the holder's account to income, in one
//! transfer per bank account. When the debtor pays, the account that bought the part is therefore back at
//! zero.
//!
//! Discounts with the same two dates are merged into one accrual entry, so the cost of a day-end is
//! proportional to the number of distinct date pairs among the parts held. When a part leaves, its entry is removed
//! and the proceeds above its carrying amount are recognised immediately: the rest of the discount, penalty
//! interest, or a loss if it was sold for less.
//!
//! **Invariant.** A holder's entries are those of the parts that it bought and still holds, according to the claims'
//! assignments ([`Receivables::discounts_on_held_parts`]). **Limit.** A part bought by an account on a different
//! shard from the debtor's earns nothing here, unless a split separated the two.

mod register;

use crate::layout;
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{ToPrimitive, Zero};
use std::collections::BTreeMap;

/// The first day of a discount's accrual and the day by which it is fully earned.
type AccrualPeriod = (i32, i32);

/// Discounts in minor units, by accrual period. See the module documentation.
pub(crate) type DiscountsByAccrualPeriod = BTreeMap<AccrualPeriod, i128>;

/// The discount income of one of the bank's accounts.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct EarnedDiscounts {
    pub(crate) by_accrual_period: DiscountsByAccrualPeriod,
    /// The income from the accrual entries in `by_accrual_period` that is already posted to the general ledger.
    pub(crate) posted_income: i128,
    /// The account's income that is earned but not posted yet, other than that from the accrual entries.
    pub(crate) unposted_income: i128,
}

impl EarnedDiscounts {
    /// Returns the discount earned by the start of a day, rounded half to even to the minor unit.
    pub(crate) fn discount_earned_by(&self, day: i32) -> i128 {
        total_discount_earned_by(&self.by_accrual_period, day)
    }

    /// Returns the amount to post at the start of a day.
    pub(crate) fn amount_to_post(&self, day: i32) -> i128 {
        self.discount_earned_by(day).saturating_sub(self.posted_income).saturating_add(self.unposted_income)
    }

    /// Replaces the accrual entries `before` with the entries `after`.
    pub(crate) fn replace_discount_accruals(
        &mut self,
        before: &DiscountsByAccrualPeriod,
        after: &DiscountsByAccrualPeriod,
    ) {
        let before = before.iter().map(|(days, discount)| (*days, discount.saturating_neg()));
        for (days, discount) in before.chain(after.iter().map(|(days, discount)| (*days, *discount))) {
            let line = self.by_accrual_period.entry(days).or_default();
            *line = line.saturating_add(discount);
            if *line == 0 {
                self.by_accrual_period.remove(&days);
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.by_accrual_period.is_empty() && self.posted_income == 0 && self.unposted_income == 0
    }
}

/// Returns the discount earned on the accrual entries in `lines` by the start of a day.
pub(crate) fn total_discount_earned_by(lines: &DiscountsByAccrualPeriod, day: i32) -> i128 {
    let rational = |number: i128| BigRational::from_integer(BigInt::from(number));
    let mut exact = BigRational::zero();
    for ((from, to), discount) in lines {
        let days = i128::from(to.saturating_sub(*from)).max(1);
        let elapsed = i128::from(day.saturating_sub(*from)).clamp(0, days);
        exact += rational(*discount) * rational(elapsed) / rational(days);
    }
    let floor = exact.floor();
    let twice_fraction = (&exact - &floor) * rational(2);
    let floor = floor.to_integer();
    let rounds_up = twice_fraction > rational(1) || (twice_fraction == rational(1) && floor.bit(0));
    floor.to_i128().unwrap_or(0).saturating_add(i128::from(rounds_up))
}

layout!(EarnedDiscounts { posted_income, unposted_income, by_accrual_period });
