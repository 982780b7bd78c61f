//! The terms of a loan that is repaid from takings.

use crate::quantity::Amount;
use crate::status::microfinance::MicrofinanceStatus as Status;
use core::ops::RangeInclusive;
use fen_loans::money::{MONEY_MAX, Money};
use fen_terms::{Day, Percent};

/// The codes of the ledger's own postings, which are never sales.
pub(crate) const LEDGER_POSTING_CODES: RangeInclusive<u16> = 9_000..=9_999;

/// The maximum number of days from disbursement to the final date.
const TERM_DAYS_MAX: i32 = 3_660;

/// The maximum number of expected daily payments. It bounds the fixed-point sums of the amortisation.
const EXPECTED_DAILY_PAYMENTS_MAX: u128 = 30_000;

const MILLION: u128 = 1_000_000;

/// The terms of a takings loan. The borrower owes `amount` plus `fee`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TakingsTerms {
    /// The amount disbursed.
    pub amount: Amount,
    /// The fixed fee, which does not depend on how long repayment takes.
    pub fee: Amount,
    /// The share of each sale that repays the loan.
    pub share: Percent,
    /// The day on which the loan's remaining balance falls due.
    pub final_due_date: Day,
    /// The minimum repayment per period; zero for none.
    pub minimum: Amount,
    /// The length of a repayment period in days.
    pub period_days: u16,
    /// The expected takings per year, which determine the effective interest rate. Zero expects equal daily
    /// payments until the final date.
    pub yearly_takings: Amount,
    /// The number of days over which the yearly takings are spread: 360 or 365.
    pub year_days: u16,
    /// The transfer code of sales; zero counts every credit from another customer.
    pub sale_transfer_code: u16,
}

/// Divides and rounds half up. Returns zero for a zero divisor.
pub(crate) fn divide_rounded(dividend: u128, divisor: u128) -> u128 {
    dividend.saturating_add(divisor / 2).checked_div(divisor).unwrap_or(0)
}

impl TakingsTerms {
    /// Returns the terms with a minimum of the total owed divided by `divisor`, rounded half up.
    #[must_use]
    pub fn with_minimum_payment_divisor(self, divisor: u16) -> Self {
        Self {
            minimum: Amount::new(divide_rounded(self.total_repayable_minor_units(), u128::from(divisor))),
            ..self
        }
    }

    /// Returns the first rule that the terms violate, regardless of the ledger's state.
    pub fn first_validation_error(&self) -> Option<Status> {
        let takings = self.yearly_takings.get();
        let is_too_slow = self.expected_daily_share().saturating_mul(EXPECTED_DAILY_PAYMENTS_MAX)
            < self.total_repayable_minor_units();
        let rules = [
            (self.amount.is_zero() || self.amount.get() > MONEY_MAX, Status::AmountOutOfRange),
            (self.fee > self.amount, Status::FeeExceedsAmount),
            (!(1..=MILLION).contains(&self.share_millionths()), Status::ShareOutOfRange),
            (self.minimum.get() > self.total_repayable_minor_units(), Status::MinimumExceedsTotal),
            (!(7..=366).contains(&self.period_days), Status::PeriodDaysOutOfRange),
            (![360, 365].contains(&self.year_days), Status::YearDaysOutOfRange),
            (takings > MONEY_MAX || takings > 0 && is_too_slow, Status::YearlyTakingsOutOfRange),
            (LEDGER_POSTING_CODES.contains(&self.sale_transfer_code), Status::SaleCodeIsReserved),
        ];
        rules.into_iter().find_map(|(is_violated, status)| is_violated.then_some(status))
    }

    /// Returns whether the final date suits a loan that is disbursed on a day.
    pub(crate) fn can_start_on(&self, day: Day) -> bool {
        (1..=TERM_DAYS_MAX).contains(&day.days_until(self.final_due_date))
    }

    fn total_repayable_minor_units(&self) -> u128 {
        self.amount.get().saturating_add(self.fee.get())
    }

    /// Returns the amount plus the fee. The terms must be valid.
    pub(crate) fn total_repayable(&self) -> Money {
        Money::from_minor(self.total_repayable_minor_units())
    }

    /// Returns the share in millionths, or zero if it is more precise than that.
    pub(crate) fn share_millionths(&self) -> u128 {
        let scaled = u128::from(self.share.numerator()).saturating_mul(10_000);
        let denominator = u128::from(self.share.denominator());
        let is_exact = scaled.checked_rem(denominator) == Some(0);
        scaled.checked_div(denominator).filter(|_| is_exact).unwrap_or(0)
    }

    fn expected_daily_share(&self) -> u128 {
        let yearly = self.yearly_takings.get().saturating_mul(self.share_millionths());
        divide_rounded(yearly, MILLION.saturating_mul(u128::from(self.year_days)))
    }

    /// Returns the expected daily payment of a loan that is disbursed on a day. The terms must be valid.
    pub(crate) fn expected_daily_payment(&self, disbursed_on: Day) -> u128 {
        if self.yearly_takings.is_zero() {
            let days = disbursed_on.days_until(self.final_due_date).unsigned_abs().max(1);
            return self.total_repayable_minor_units().div_ceil(u128::from(days));
        }
        self.expected_daily_share().min(self.total_repayable_minor_units())
    }
}

/// Returns a share of a sale, rounded down.
pub(crate) fn share_of_sale(sale: Amount, millionths: u128) -> Money {
    Money::from_minor(sale.get().saturating_mul(millionths) / MILLION)
}
