//! The effective annual cost of a takings loan: the internal rate of return of its cash flows.
//!
//! The repayments of a period count as two equal payments with the same average date and spread, so a loan need
//! not store each of them. The amount still owed is projected at a daily pace until the final date, on which the
//! rest is paid.

use super::takings::{PeriodRepayments, TakingsLoan};
use fen_loans::money::Money;
use fen_terms::{AnnualCost, Day};

/// The number of projected days that are combined like a period.
const PROJECTION_STEP_DAYS: i32 = 30;

/// Cash flows by days since disbursement.
struct CashFlows(Vec<(i128, i128)>);

impl CashFlows {
    fn from_disbursement(loan: &TakingsLoan) -> Self {
        Self(vec![(0, (-Money::from_minor(loan.terms.amount.get())).get())])
    }

    /// Adds half of the repayments one standard deviation before their average date, and half after it.
    fn add_repayments(&mut self, paid: PeriodRepayments) {
        let amount = paid.amount.get();
        let average =
            |sum: Money, scale: i128| sum.get().saturating_mul(scale).checked_div(amount).unwrap_or(0);
        // Both are in thousandths of a day.
        let mean = average(paid.amount_days, 1_000);
        let variance = average(paid.amount_days_squared, 1_000_000).saturating_sub(mean.saturating_mul(mean));
        let deviation = variance.max(0).isqrt().min(mean);
        let half = amount / 2;
        self.split_payment_between_days(half, mean.saturating_sub(deviation));
        self.split_payment_between_days(amount.saturating_sub(half), mean.saturating_add(deviation));
    }

    /// Divides a payment between the two days around a time in thousandths of a day.
    fn split_payment_between_days(&mut self, amount: i128, time: i128) {
        let (day, later) = (time / 1_000, amount.saturating_mul(time % 1_000) / 1_000);
        self.0.extend([(day, amount.saturating_sub(later)), (day.saturating_add(1), later)]);
    }

    /// Adds daily payments of `pace` after day `first` until `owed` is repaid, and any rest on day `last`.
    fn add_projected_payments(&mut self, mut owed: Money, pace: Money, first: i32, last: i32) {
        let mut month = PeriodRepayments::default();
        for day in first.saturating_add(1)..=last {
            let amount = pace.min(owed);
            owed -= amount;
            month.add(amount, day);
            if day % PROJECTION_STEP_DAYS == 0 {
                self.add_repayments(core::mem::take(&mut month));
            }
        }
        self.add_repayments(month);
        self.0.push((i128::from(last.max(first)), owed.get()));
    }

    fn into_dated(mut self, disbursed_on: Day) -> Vec<(Day, Money)> {
        // The disbursement must precede any repayment on its day.
        self.0.sort_unstable();
        let dated =
            |(day, amount)| Some((disbursed_on.plus_days(i64::try_from(day).ok()?)?, Money::new(amount)));
        self.0.into_iter().map(dated).collect::<Option<Vec<_>>>().unwrap_or_default()
    }
}

fn annual_cost(flows: &[(Day, Money)]) -> Option<AnnualCost> {
    AnnualCost::of(&flows.iter().map(|(day, amount)| (*day, amount.get())).collect::<Vec<_>>())
}

impl TakingsLoan {
    /// Returns the cash flows of the contract if the takings are as expected.
    pub(crate) fn expected_cash_flows(&self) -> Vec<(Day, Money)> {
        let mut flows = CashFlows::from_disbursement(self);
        let pace = Money::from_minor(self.amortisation.daily_payment);
        let term_days = self.disbursed_on.days_until(self.terms.final_due_date);
        flows.add_projected_payments(self.terms.total_repayable(), pace, 0, term_days);
        flows.into_dated(self.disbursed_on)
    }

    pub(crate) fn expected_annual_cost(&self) -> Option<AnnualCost> {
        annual_cost(&self.expected_cash_flows())
    }

    /// Returns the cost of the repayments so far, continued at their daily average. There is none before the
    /// first repayment, on the day of disbursement, or after a write-off.
    pub(crate) fn annual_cost_at_actual_pace(&self, today: Day) -> Option<AnnualCost> {
        let elapsed = self.disbursed_on.days_until(today);
        let pace = Money::new(self.repaid.get().checked_div(i128::from(elapsed))?);
        if self.repaid.is_zero() || self.repaid_at_write_off.is_some() {
            return None;
        }
        let mut flows = CashFlows::from_disbursement(self);
        for paid in &self.repayments_by_period {
            flows.add_repayments(*paid);
        }
        flows.add_projected_payments(
            self.amount_owed(),
            pace,
            elapsed,
            self.disbursed_on.days_until(self.final_due_date()),
        );
        annual_cost(&flows.into_dated(self.disbursed_on))
    }
}
