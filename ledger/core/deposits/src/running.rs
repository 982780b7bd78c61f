//! Period-by-period interest on an open deposit, for ledgers that track its balances themselves.
//!
//! **Invariant.** The periods together earn the same as [`interest()`](crate::interest()) calculates for the
//! whole lifetime. Tested here.

use crate::accrual::{EarnedPeriodInterest, all_annual_rates};
use crate::fast_path;
use crate::flow::{BalanceTimeline, HalfMonthBalance, NonEarningInterest};
use crate::grid::first_of_month;
use crate::interval::{DepositInterval, is_safe_from_overflow};
use crate::rate::InterestDenominator;
use crate::status::DepositStatus;
use crate::terms::DepositTerms;
use fen_terms::Day;
use std::borrow::Cow;

/// A savings or current account with its terms.
#[derive(Clone, Copy, Debug)]
pub struct RunningDeposit<'a> {
    /// The agreed terms.
    pub terms: &'a DepositTerms,
    /// The opening date.
    pub opened_on: Day,
    /// Whether a half month earns on its lowest balance, as in the ledger's original behaviour, where money
    /// that entered and left within it did not reduce interest.
    pub has_lowest_half_months: bool,
}

/// The end date of one interest posting period, with the booking date of its interest and whether that interest compounds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PostingPeriodBoundary {
    /// The posting period's exclusive end date, which is the first day of the next period.
    pub to: Day,
    /// The booking date of the interest.
    pub booked_on: Day,
    /// Whether the period's interest compounds from the end of the period on.
    pub compounds: bool,
}

/// A period's interest in minor units, with credit and overdraft interest kept separate.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct EarnedInPeriod {
    /// Interest on the credit balance. Negative at a negative rate.
    pub on_credit: i128,
    /// Interest on the overdraft. Never positive.
    pub on_overdraft: i128,
    /// Tax withheld.
    pub tax: i128,
}

/// The result of [`RunningDeposit::earned`]: a period's net interest and the tax withheld, in minor units.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct PreTaxInterestAndTax {
    /// The period's credit interest net of overdraft interest. Negative if the holder owes it.
    pub interest: i128,
    /// Tax withheld.
    pub tax: i128,
}

impl RunningDeposit<'_> {
    /// Returns the first day of the first period. It may precede the opening date, because a month's lowest
    /// balance applies to the whole month.
    pub fn first_day(&self) -> Day {
        if self.terms.balance.depends_on_day_of_month() {
            first_of_month(self.opened_on)
        } else {
            self.opened_on
        }
    }

    /// Returns the end of the period that starts on `from`, or `None` if interest is posted only at the end.
    pub fn end_after(&self, from: Day) -> Option<PostingPeriodBoundary> {
        let flow = BalanceTimeline::from_movements([]);
        let interval = self.open_ended_interval(&flow);
        let to = interval.posting_end_after(from)?;
        Some(PostingPeriodBoundary {
            to,
            booked_on: interval.booking_date(to, true),
            compounds: interval.compounds_by_period_end(from, to),
        })
    }

    /// Returns the interest from `from` to `to`. `balances` lists the interest-bearing balances with their
    /// start days in date order, including compounded interest. `is_full_period` indicates whether `to` is a
    /// regular period end.
    ///
    /// # Errors
    /// Returns [`DepositStatus::AmountTooLarge`] if a balance exceeds 96 bits.
    pub fn earned(
        &self,
        from: Day,
        to: Day,
        is_full_period: bool,
        balances: &[(Day, i128)],
    ) -> Result<PreTaxInterestAndTax, DepositStatus> {
        if from >= to {
            return Ok(PreTaxInterestAndTax::default());
        }
        if !balances.iter().all(|(_, balance)| is_safe_from_overflow(balance)) {
            return Err(DepositStatus::AmountTooLarge);
        }
        let EarnedInPeriod { on_credit, on_overdraft, tax } =
            self.credit_and_overdraft_interest(from, to, is_full_period, balances)?;
        Ok(PreTaxInterestAndTax { interest: on_credit.saturating_add(on_overdraft), tax })
    }

    /// Returns credit and overdraft interest separately, for any balances that a ledger can hold.
    ///
    /// # Errors
    /// Returns [`DepositStatus::AmountTooLarge`] if the interest itself exceeds 128 bits.
    pub fn credit_and_overdraft_interest(
        &self,
        from: Day,
        to: Day,
        is_full_period: bool,
        balances: &[(Day, i128)],
    ) -> Result<EarnedInPeriod, DepositStatus> {
        if from >= to {
            return Ok(EarnedInPeriod::default());
        }
        let terms = self.terms.with_dated_introductory_rates(self.opened_on);
        if let Cow::Owned(terms) = &terms {
            let Self { opened_on, has_lowest_half_months, .. } = *self;
            let adjusted = RunningDeposit { terms, opened_on, has_lowest_half_months };
            return adjusted.credit_and_overdraft_interest(from, to, is_full_period, balances);
        }
        if let Some(on_credit) = fast_path::interest_between(self.terms, (from, to), balances) {
            return Ok(EarnedInPeriod { on_credit, ..EarnedInPeriod::default() });
        }
        let half_month = if self.has_lowest_half_months {
            HalfMonthBalance::Lowest
        } else {
            HalfMonthBalance::ByValueDate
        };
        let flow = BalanceTimeline::from_balances(balances.iter().copied(), half_month);
        let scale = InterestDenominator::from_rates(
            all_annual_rates(self.terms),
            self.terms.effective_day_count().ticks_per_year(),
        );
        let interval = self.open_ended_interval(&flow);
        let posted = interval.calculate_posting(
            &interval.prepare_rounding_period(&scale, &flow, (from, to), is_full_period, 0)?,
            is_full_period,
        )?;
        let EarnedPeriodInterest { credit_interest: on_credit, overdraft_interest: on_overdraft } =
            posted.interest;
        Ok(EarnedInPeriod { on_credit, on_overdraft, tax: posted.tax })
    }

    fn open_ended_interval<'f>(&'f self, balance_timeline: &'f BalanceTimeline) -> DepositInterval<'f> {
        let Self { terms, opened_on, .. } = *self;
        let non_earning_interest = NonEarningInterest::default();
        DepositInterval {
            terms,
            balance_timeline,
            from: opened_on,
            until: Day::MAX,
            capitalised_interest: 0,
            posts_interest_at_end: false,
            non_earning_interest,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        AnnualRate, Compounding, Deposit, InterestPostingSchedule, Movement, PostingEvery, interest,
    };

    /// Calculates a deposit's postings period by period, as the ledger does.
    fn postings_period_by_period(
        terms: &DepositTerms,
        movements: &[(Day, i128)],
        opened_on: Day,
        until: Day,
    ) -> Vec<(Day, i128)> {
        let running = RunningDeposit { terms, opened_on, has_lowest_half_months: false };
        let (mut from, mut posted, mut idle) = (running.first_day(), Vec::new(), 0);
        let mut all_movements: Vec<(Day, i128)> = movements.to_vec();
        while let Some(end) = running.end_after(from).filter(|end| end.to <= until) {
            all_movements.sort_by_key(|(on, _)| *on);
            // Withdrawals come from non-earning interest first.
            let may_take = |on: &Day, amount: i128| {
                terms.compounding == Compounding::None && amount < 0 && (from..end.to).contains(on)
            };
            for (_, amount) in all_movements.iter_mut().filter(|(on, amount)| may_take(on, *amount)) {
                let taken = idle.min(-*amount);
                *amount += taken;
                idle -= taken;
            }
            let mut balance = 0;
            let balances = all_movements.iter().map(|(on, amount)| {
                balance += amount;
                (*on, balance)
            });
            let balances: Vec<(Day, i128)> = balances.collect();
            let earned = running.earned(from, end.to, true, &balances).unwrap();
            posted.push((end.booked_on, earned.interest));
            idle += earned.interest;
            if end.compounds {
                all_movements.push((end.to, std::mem::take(&mut idle)));
            }
            from = end.to;
        }
        posted
    }

    #[test]
    fn per_period_interest_matches_the_lifetime_calculation() {
        let day = |text| Day::parse(text).unwrap();
        let (opened_on, until) = (day("2026-01-15"), day("2028-01-01"));
        let movements = [(opened_on, 1_234_567), (day("2026-02-28"), -34_567), (day("2026-09-30"), 900_001)];
        for every in [PostingEvery::Month, PostingEvery::Quarter, PostingEvery::Year] {
            for compounding in
                [Compounding::WhenPosted, Compounding::None, Compounding::Daily, Compounding::Yearly]
            {
                let terms = DepositTerms {
                    posting: InterestPostingSchedule { every, last_day: None, booked: None },
                    compounding,
                    ..DepositTerms::simple(AnnualRate::parse("3.65").unwrap())
                };
                let actual = postings_period_by_period(&terms, &movements, opened_on, until);
                let movements =
                    movements.map(|(on, amount)| Movement { on, amount, booked_on: None }).to_vec();
                let deposit = Deposit { opened_on, through: until, closed_on: None, movements, terms };
                let expected: Vec<(Day, i128)> =
                    interest(&deposit).unwrap().postings.iter().map(|line| (line.on, line.amount)).collect();
                assert_eq!(actual, expected, "{every} {compounding}");
                assert!(actual.len() >= 2 && actual[0].1 > 0);
            }
        }
    }
}
