//! Steps through a deposit's lifetime from one interest posting to the next.

use crate::accrual::{EarnedPeriodInterest, RoundingPeriod, all_annual_rates};
use crate::flow::{BalanceTimeline, NonEarningInterest};
use crate::grid::{MonthlyPeriodGrid, PeriodAnchor, first_of_month, week_end_after};
use crate::rate::InterestDenominator;
use crate::status::{COMPOUNDINGS_MAX, DepositStatus};
use crate::terms::{Booked, Compounding, DepositTerms, PostingEvery, Withholding};
use fen_terms::Day;
use num_bigint::{BigInt, BigUint};
use std::borrow::Cow;

/// An interval of a deposit's lifetime during which the terms do not change.
pub(crate) struct DepositInterval<'a> {
    pub(crate) terms: &'a DepositTerms,
    pub(crate) balance_timeline: &'a BalanceTimeline,
    pub(crate) from: Day,
    /// The interval's exclusive end date: the first day that earns no interest.
    pub(crate) until: Day,
    /// Earlier interest that itself earns interest, in minor units.
    pub(crate) capitalised_interest: i128,
    /// Whether interest that is accrued but not posted by `until` is posted on that day.
    pub(crate) posts_interest_at_end: bool,
    /// Earlier interest that does not earn interest.
    pub(crate) non_earning_interest: NonEarningInterest,
}

/// An interest posting and the tax on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PostedInterestAndTax {
    pub(crate) posted_on: Day,
    pub(crate) interest: EarnedPeriodInterest,
    /// The tax withheld. Never negative.
    pub(crate) tax: i128,
}

/// A callback that receives a period and its posting.
pub(crate) type PeriodCallback<'a> =
    &'a mut dyn FnMut(&RoundingPeriod<'_>, &PostedInterestAndTax) -> Result<(), DepositStatus>;

/// The result of an interval: its postings, the paid interest that does not compound, and the balances on deposit.
#[derive(Debug)]
pub(crate) struct IntervalResult {
    pub(crate) postings: Vec<PostedInterestAndTax>,
    pub(crate) non_earning_interest: NonEarningInterest,
    pub(crate) balance_timeline: BalanceTimeline,
}

impl PostedInterestAndTax {
    /// Returns the net change to the balance.
    pub(crate) fn net_amount(&self) -> i128 {
        self.interest.credit_interest + self.interest.overdraft_interest - self.tax
    }
}

impl DepositInterval<'_> {
    /// Returns all postings in date order.
    pub(crate) fn calculate_postings(&self) -> Result<IntervalResult, DepositStatus> {
        self.calculate_postings_with(&mut |_period, _posted| Ok(()))
    }

    /// Returns all postings, and passes each period with its posting to a callback.
    pub(crate) fn calculate_postings_with(
        &self,
        on_period: PeriodCallback<'_>,
    ) -> Result<IntervalResult, DepositStatus> {
        let scale = InterestDenominator::from_rates(
            all_annual_rates(self.terms),
            self.terms.effective_day_count().ticks_per_year(),
        );
        let mut posted = Vec::new();
        // Non-earning interest is withdrawn before interest-bearing funds.
        let has_idle_interest =
            self.terms.compounding == Compounding::None && self.balance_timeline.may_withdraw_paid_interest();
        let (mut flow, mut non_earning_interest) =
            (Cow::Borrowed(self.balance_timeline), self.non_earning_interest.clone());
        // A month's lowest balance applies to the whole month.
        let depends_on_day_of_month = self.terms.balance.depends_on_day_of_month();
        let mut from = if depends_on_day_of_month { first_of_month(self.from) } else { self.from };
        let (mut earning, mut sum) = (self.capitalised_interest, 0_i128);
        while from < self.until {
            let regular = self.posting_end_after(from);
            let is_regular = regular.is_some_and(|end| end <= self.until);
            if !is_regular && !self.posts_interest_at_end {
                break;
            }
            let to = regular.map_or(self.until, |end| end.min(self.until));
            if has_idle_interest {
                flow.to_mut().restore_withdrawn_interest(&mut non_earning_interest, to);
            }
            let period = self.prepare_rounding_period(&scale, &flow, (from, to), is_regular, earning)?;
            let posting = self.calculate_posting(&period, is_regular)?;
            on_period(&period, &posting)?;
            sum = sum
                .checked_add(posting.net_amount())
                .filter(is_safe_from_overflow)
                .ok_or(DepositStatus::AmountTooLarge)?;
            if self.compounds_by_period_end(from, to) {
                earning = self.capitalised_interest + sum;
            }
            // For savings, interest booked on the first day of the next period comes after that day's
            // movements.
            let is_later = posting.posted_on == to && to < self.until && self.terms.term.is_none();
            let last = if is_later { to } else { to.plus_days(-1).unwrap_or(to) };
            if has_idle_interest {
                non_earning_interest.book_net_interest(posting.posted_on, posting.net_amount());
                flow.to_mut()
                    .restore_withdrawn_interest(&mut non_earning_interest, last.plus_days(1).unwrap_or(last));
            }
            let closing = flow.balance_on(last);
            if has_idle_interest {
                let net_interest =
                    self.capitalised_interest + sum - non_earning_interest.withdrawn_interest_total();
                if self
                    .must_cap_non_earning_interest(non_earning_interest.remaining(), closing + net_interest)
                {
                    earning = net_interest - non_earning_interest.cap_at_balance(closing + net_interest);
                }
            } else if self.terms.term.is_none() && !self.compounds_by_period_end(from, to) {
                // Apply the same cap to interest that will compound later.
                let net_interest = self.capitalised_interest + sum;
                let (idle, balance) = (net_interest - earning, closing + net_interest);
                if self.must_cap_non_earning_interest(idle, balance) {
                    earning = net_interest - idle.clamp(0, balance.max(0));
                }
            }
            posted.push(posting);
            from = to;
        }
        Ok(IntervalResult { postings: posted, non_earning_interest, balance_timeline: flow.into_owned() })
    }

    /// Returns whether non-earning interest must be capped at the balance. Interest that covered an overdraft
    /// is no longer in the account, and charges for an agreed overdraft do not compound. An account without
    /// an agreed overdraft may still have a limit.
    fn must_cap_non_earning_interest(&self, idle: i128, balance: i128) -> bool {
        let may_be_overdrawn =
            self.terms.term.is_none() && self.balance_timeline.may_withdraw_paid_interest();
        self.terms.overdraft.is_some() || may_be_overdrawn && idle > balance.max(0)
    }

    /// Builds the rounding period from `from` to `to`, with its compounding dates and rate date.
    pub(crate) fn prepare_rounding_period<'p>(
        &'p self,
        interest_denominator: &'p InterestDenominator,
        balance_timeline: &'p BalanceTimeline,
        (from, to): (Day, Day),
        is_regular: bool,
        capitalised_interest: i128,
    ) -> Result<RoundingPeriod<'p>, DepositStatus> {
        let compounding_dates = self.compounding_dates(from, to);
        if compounding_dates.len() > COMPOUNDINGS_MAX {
            return Err(DepositStatus::CompoundedTooOften);
        }
        Ok(RoundingPeriod {
            terms: self.terms,
            interest_denominator,
            balance_timeline,
            opened_on: self.from,
            from,
            to,
            compounding_dates,
            rate_date: if is_regular { to.plus_days(-1).unwrap_or(to) } else { to },
            capitalised_interest,
        })
    }

    /// Calculates a period's interest and its booking date.
    pub(crate) fn calculate_posting(
        &self,
        period: &RoundingPeriod<'_>,
        is_regular: bool,
    ) -> Result<PostedInterestAndTax, DepositStatus> {
        let interest = period.earned_interest().ok_or(DepositStatus::AmountTooLarge)?;
        let tax = total_withholding_tax(self.terms, interest.credit_interest.max(0))
            .ok_or(DepositStatus::AmountTooLarge)?;
        Ok(PostedInterestAndTax { posted_on: self.booking_date(period.to, is_regular), interest, tax })
    }

    /// Returns the anchor for periods. Savings follow the calendar. Term deposits, and deposits that post
    /// only at the end, count from their opening date.
    fn period_anchor(&self) -> PeriodAnchor {
        let is_savings = self.terms.term.is_none() && self.terms.posting.every != PostingEvery::End;
        match self.terms.posting.last_day {
            Some(last_day) => PeriodAnchor::Calendar { last_day },
            None if is_savings || self.terms.balance.depends_on_day_of_month() => {
                PeriodAnchor::Calendar { last_day: 31 }
            }
            None => PeriodAnchor::Opening(self.from),
        }
    }

    /// Returns the grid of periods of `months` months.
    fn period_grid(&self, months: u8) -> MonthlyPeriodGrid {
        MonthlyPeriodGrid {
            months,
            anchor: self.period_anchor(),
            year_ends_in: self.terms.year_ends_in.unwrap_or(12),
        }
    }

    /// Returns the end of the posting period that contains `day`, which is the first day of the next period.
    /// Returns `None` if interest is posted only at the end.
    pub(crate) fn posting_end_after(&self, day: Day) -> Option<Day> {
        match self.terms.posting.every {
            PostingEvery::End => None,
            PostingEvery::Day => day.plus_days(1),
            PostingEvery::Week => week_end_after(self.period_anchor(), day),
            every @ (PostingEvery::Month
            | PostingEvery::Quarter
            | PostingEvery::HalfYear
            | PostingEvery::Year) => self.period_grid(every.months_per_period()?).end_after(day),
        }
    }

    /// Returns the compounding dates after `from`. The last one is always `to`.
    fn compounding_dates(&self, from: Day, to: Day) -> Vec<Day> {
        let next = |day: Day| match self.terms.compounding {
            Compounding::None | Compounding::WhenPosted => None,
            Compounding::Daily => day.plus_days(1),
            compounding @ (Compounding::Monthly
            | Compounding::Quarterly
            | Compounding::HalfYearly
            | Compounding::Yearly) => self.period_grid(compounding.months()?).end_after(day),
        };
        let within = core::iter::successors(next(from), |day| next(*day)).take_while(|day| *day < to);
        within.chain([to]).collect()
    }

    /// Returns whether a period's posted interest earns interest from the end of the period.
    pub(crate) fn compounds_by_period_end(&self, from: Day, to: Day) -> bool {
        self.compounds_at(to) || self.compounding_dates(from, to).len() > 1
    }

    fn compounds_at(&self, end: Day) -> bool {
        match self.terms.compounding {
            Compounding::None => false,
            Compounding::Daily | Compounding::WhenPosted => true,
            compounding @ (Compounding::Monthly
            | Compounding::Quarterly
            | Compounding::HalfYearly
            | Compounding::Yearly) => {
                let grid = compounding.months().map(|months| self.period_grid(months));
                let before = end.plus_days(-1);
                grid.zip(before).and_then(|(grid, before)| grid.end_after(before)) == Some(end)
            }
        }
    }

    /// Returns the booking date of a period's interest. A final settlement is booked on the end date itself.
    pub(crate) fn booking_date(&self, end: Day, is_regular: bool) -> Day {
        let usual = match self.period_anchor() {
            PeriodAnchor::Opening(_) => Booked::NextDay,
            PeriodAnchor::Calendar { .. } => Booked::LastDay,
        };
        match self.terms.posting.booked.unwrap_or(usual) {
            Booked::LastDay if is_regular => end.plus_days(-1).unwrap_or(end),
            Booked::LastDay | Booked::NextDay => end,
        }
    }
}

/// Returns whether an amount is far enough below 128 bits that sums of postings and movements cannot
/// overflow.
pub(crate) fn is_safe_from_overflow(sum: &i128) -> bool {
    sum.unsigned_abs() < 1 << 96
}

/// Returns the signed total of the taxes on interest, each rounded separately.
pub(crate) fn total_withholding_tax(terms: &DepositTerms, interest: i128) -> Option<i128> {
    let single_tax = |tax: &Withholding| {
        let (numerator, denominator) = (tax.percent.numerator(), tax.percent.denominator());
        tax.to.round_to_minor(
            tax.mode,
            &(BigInt::from(interest) * numerator),
            &(BigUint::from(denominator) * 100_u8),
        )
    };
    terms.withholding_taxes().try_fold(0_i128, |sum, tax| sum.checked_add(single_tax(tax)?))
}
