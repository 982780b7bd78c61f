//! Earns a takings loan's fee by the effective-interest method, in integers.
//!
//! At disbursement, the expected daily payments determine the daily rate at which their present value equals
//! the amount. The balance after `k` payments is the present value of the others, and the fee earned is
//! whatever the payments did not take off the balance. Actual repayments move the loan along that schedule by
//! amount, not by date, and linearly within one expected payment.
//!
//! **Invariant.** The fee earned is zero before the first repayment and the entire fee after the last.

use super::terms::{TakingsTerms, divide_rounded};
use fen_loans::money::Money;
use fen_terms::Day;

/// The number of fractional bits. A sum of 30,000 discount factors times one factor fits in 128 bits.
const FRACTION_BITS: u32 = 54;
const FIXED_POINT_ONE: u128 = 1 << FRACTION_BITS;

/// The expected repayment of a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ExpectedAmortisation {
    amount: u128,
    fee: u128,
    /// The expected daily payment. The last payment is the remainder.
    pub(crate) daily_payment: u128,
    pub(crate) payment_count: u32,
    /// The discount factor for one day, in fixed point.
    pub(crate) daily_discount_factor: u64,
}

/// Multiplies in fixed point. The product always fits, and checking that would slow down every sale.
#[inline]
fn fixed_point_mul(one: u128, other: u128) -> u128 {
    one.wrapping_mul(other).wrapping_add(FIXED_POINT_ONE / 2) >> FRACTION_BITS
}

/// Returns `v^days` and `v + v^2 + ... + v^days`. Doubling needs no division, so it is precise for low rates.
fn discount_and_annuity_factors(discount: u128, days: u32) -> (u128, u128) {
    let (mut power, mut sum) = (FIXED_POINT_ONE, 0_u128);
    for bit in (0..u32::BITS.saturating_sub(days.leading_zeros())).rev() {
        sum = fixed_point_mul(sum, FIXED_POINT_ONE.saturating_add(power));
        power = fixed_point_mul(power, power);
        if (days >> bit) & 1 == 1 {
            power = fixed_point_mul(power, discount);
            sum = sum.saturating_add(power);
        }
    }
    (power, sum)
}

impl ExpectedAmortisation {
    /// Finds the effective rate of valid terms by bisection.
    pub(crate) fn solve_effective_rate(terms: &TakingsTerms, disbursed_on: Day) -> Self {
        let with = |discount: u64| Self::with_discount_factor(terms, disbursed_on, discount);
        let (mut low, mut high) = (0_u64, 1_u64 << FRACTION_BITS);
        let amount = terms.amount.get().saturating_mul(FIXED_POINT_ONE);
        while !terms.fee.is_zero() && high.saturating_sub(low) > 1 {
            let middle = low.midpoint(high);
            if with(middle).present_value(0) < amount {
                low = middle;
            } else {
                high = middle;
            }
        }
        with(high)
    }

    /// Restores an amortisation whose discount factor is known.
    pub(crate) fn with_discount_factor(
        terms: &TakingsTerms,
        disbursed_on: Day,
        daily_discount_factor: u64,
    ) -> Self {
        let (amount, fee) = (terms.amount.get(), terms.fee.get());
        let daily_payment = terms.expected_daily_payment(disbursed_on).max(1);
        let payment_count =
            u32::try_from(amount.saturating_add(fee).div_ceil(daily_payment)).unwrap_or(u32::MAX);
        Self { amount, fee, daily_payment, payment_count, daily_discount_factor }
    }

    /// Returns the sum of the first `count` payments.
    fn sum_of_first_payments(&self, count: u32) -> u128 {
        self.daily_payment.saturating_mul(u128::from(count)).min(self.amount.saturating_add(self.fee))
    }

    /// Returns the present value of the payments after the first `count`, in fixed point.
    fn present_value(&self, count: u32) -> u128 {
        let before_last = self.payment_count.saturating_sub(1);
        let Some(level) = before_last.checked_sub(count) else { return 0 };
        let last = self
            .sum_of_first_payments(self.payment_count)
            .saturating_sub(self.sum_of_first_payments(before_last));
        let discount = u128::from(self.daily_discount_factor);
        let (power, sum) = discount_and_annuity_factors(discount, level);
        self.daily_payment
            .saturating_mul(sum)
            .saturating_add(last.saturating_mul(fixed_point_mul(power, discount)))
    }

    fn fee_earned_after_payments(&self, count: u32) -> u128 {
        if count == 0 {
            return 0;
        }
        let balance = divide_rounded(self.present_value(count), FIXED_POINT_ONE);
        balance.saturating_add(self.sum_of_first_payments(count)).saturating_sub(self.amount).min(self.fee)
    }

    /// Returns the part of the fee that a total repayment has earned.
    pub(crate) fn fee_earned(&self, repaid: Money) -> Money {
        let repaid = repaid.to_amount().get();
        let count = u32::try_from(repaid.checked_div(self.daily_payment).unwrap_or(0)).unwrap_or(u32::MAX);
        let next = count.saturating_add(1);
        let (before, paid_before) =
            (self.fee_earned_after_payments(count), self.sum_of_first_payments(count));
        let interest = self.fee_earned_after_payments(next).saturating_sub(before);
        let part = interest.saturating_mul(repaid.saturating_sub(paid_before));
        let earned = before.saturating_add(divide_rounded(
            part,
            self.sum_of_first_payments(next).saturating_sub(paid_before),
        ));
        // Clamp the earned fee, so that the repaid principal stays between zero and the amount lent, whatever the rounding.
        Money::from_minor(earned.min(repaid).max(repaid.saturating_sub(self.amount)))
    }

    /// Returns the daily rate in units of 10^-8.
    pub(crate) fn daily_rate(&self) -> u64 {
        let discount = u128::from(self.daily_discount_factor);
        let rate =
            divide_rounded(FIXED_POINT_ONE.saturating_sub(discount).saturating_mul(100_000_000), discount);
        u64::try_from(rate).unwrap_or(u64::MAX)
    }
}
