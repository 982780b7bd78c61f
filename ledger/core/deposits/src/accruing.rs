//! Interest accrued on deposits between postings, computed from sums that are additive across accounts.
//!
//! The general ledger shows interest that is accrued but not posted. It is simple interest on each end-of-day
//! balance at that day's rates. Balances with the same terms can therefore be summed first, and one day for
//! all of them takes one multiplication per tier. A rate change costs nothing as long as the tier thresholds
//! stay the same.
//!
//! **Invariant.** The calculation is exact and linear: the sum of the accounts' interest equals the interest
//! on their sum, on any day and in any order.
//!
//! **Not implemented, by design.** Compounding within a period, average balances, a month's lowest balance,
//! and introductory rates. The difference that they make is recognised at posting.

use crate::count::DepositDayCount;
use crate::exact::ExactInterest;
use crate::rate::RATE_UNITS_PER_PERCENT;
use crate::terms::{Booked, ChargedOverdraft, DepositTerms, MinimumBy, Tier, TierRule};
use fen_terms::{Day, DayCount};
use num_bigint::{BigInt, BigUint, Sign};
use smallvec::SmallVec;

/// The total balances of any number of accounts, by the tier whose rate applies.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct BalancesByTier {
    tiers: SmallVec<i128, 2>,
    /// The overdrawn total. It is never positive.
    overdrawn: i128,
}

impl BalancesByTier {
    /// Adds or subtracts other balances.
    pub fn add(&mut self, other: &Self, is_addition: bool) {
        if self.tiers.len() < other.tiers.len() {
            self.tiers.resize(other.tiers.len(), 0);
        }
        let changed = |sum: i128, part: i128| {
            if is_addition { sum.saturating_add(part) } else { sum.saturating_sub(part) }
        };
        for (sum, part) in self.tiers.iter_mut().zip(&other.tiers) {
            *sum = changed(*sum, *part);
        }
        self.overdrawn = changed(self.overdrawn, other.overdrawn);
    }

    /// Returns whether all balances are zero.
    pub fn is_zero(&self) -> bool {
        self.overdrawn == 0 && self.tiers.iter().all(|sum| *sum == 0)
    }
}

/// Exact interest that has accrued but is not posted.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Accrued {
    credit_interest: ExactInterest,
    overdraft_interest: ExactInterest,
}

impl Accrued {
    /// Adds or subtracts other accrued interest.
    pub fn add(&mut self, other: &Self, is_addition: bool) {
        self.credit_interest.add_or_subtract_sum(&other.credit_interest, is_addition);
        self.overdraft_interest.add_or_subtract_sum(&other.overdraft_interest, is_addition);
    }
}

/// The accrual calculator for balances with the same terms.
#[derive(Debug)]
pub struct AccrualCalculator<'a> {
    /// The deposit terms.
    pub terms: &'a DepositTerms,
}

impl AccrualCalculator<'_> {
    /// Returns the rates in effect on a day.
    fn tiers_on(&self, day: Day) -> &[Tier] {
        let effective = self.terms.changes.iter().rev().find(|change| change.on <= day);
        effective.map_or(&self.terms.tiers, |change| &change.tiers)
    }

    /// Splits an end-of-day balance into its interest-bearing parts by tier.
    pub fn split_by_tier(&self, balance: i128, day: Day) -> BalancesByTier {
        let signed = |money: fen_terms::Money| i128::try_from(money.get()).unwrap_or(i128::MAX);
        if balance <= 0 {
            let free = self.terms.overdraft.map_or(i128::MAX, |overdraft| signed(overdraft.free));
            let beyond = balance.saturating_add(free).min(0);
            let charges_all = self.terms.charged_overdraft == ChargedOverdraft::AllBeyondFree;
            let overdrawn = if charges_all && beyond < 0 { balance } else { beyond };
            return BalancesByTier { tiers: SmallVec::new(), overdrawn };
        }
        let is_below_minimum = self
            .terms
            .minimum
            .is_some_and(|minimum| minimum.by == MinimumBy::Day && balance < signed(minimum.amount));
        let unit = self.terms.whole_units.map_or(1, signed).max(1);
        let balance = if is_below_minimum { 0 } else { balance - balance % unit };
        let rates = self.tiers_on(day);
        let Some(reached) = rates.iter().rposition(|tier| balance > signed(tier.above)) else {
            return BalancesByTier::default();
        };
        let mut tiers: SmallVec<i128, 2> = std::iter::repeat_n(0, reached.saturating_add(1)).collect();
        match self.terms.tier_rule {
            TierRule::WholeBalance => tiers[reached] = balance,
            TierRule::ByParts => {
                let mut rest = balance;
                for (part, tier) in tiers.iter_mut().zip(rates).rev() {
                    let above = signed(tier.above).min(rest);
                    *part = rest - above;
                    rest = above;
                }
            }
        }
        BalancesByTier { tiers, overdrawn: 0 }
    }

    /// Returns the interest on these balances between two dates. The tier thresholds must not change in that
    /// range.
    pub fn earned(&self, shares: &BalancesByTier, from: Day, to: Day) -> Accrued {
        let mut accrued = Accrued::default();
        if from >= to || shares.is_zero() {
            return accrued;
        }
        let changes = self.terms.changes.iter().map(|change| change.on).filter(|on| *on > from && *on < to);
        let starts = core::iter::once(from).chain(changes.clone());
        for (start, end) in starts.zip(changes.chain([to])) {
            let ticks = self.day_count_ticks_at(end) - self.day_count_ticks_at(start);
            let add = |to: &mut ExactInterest, sum: i128, rate: i128| match sum
                .checked_mul(rate)
                .and_then(|interest| interest.checked_mul(ticks.into()))
            {
                Some(interest) => to.add(interest),
                None => to.add_bigint(BigInt::from(sum) * rate * ticks),
            };
            for (sum, tier) in shares.tiers.iter().zip(self.tiers_on(start)) {
                add(&mut accrued.credit_interest, *sum, tier.annual_rate.parts());
            }
            if let Some(overdraft) = self.terms.overdraft {
                add(&mut accrued.overdraft_interest, shares.overdrawn, overdraft.annual_rate.parts());
            }
        }
        accrued
    }

    /// Returns one account's interest between two dates, given its balances in order, each with its start
    /// date.
    pub fn earned_by_account(&self, balances: &[(Day, i128)], from: Day, to: Day) -> Accrued {
        let mut accrued = Accrued::default();
        let ends = balances.iter().skip(1).map(|(day, _)| *day).chain([to]);
        for ((starts_on, balance), ends) in balances.iter().zip(ends) {
            let (mut start, end) = ((*starts_on).max(from), ends.min(to));
            while start < end {
                // A change of tier thresholds requires splitting the balance again.
                let change_dates = self.terms.changes.iter().map(|change| change.on);
                let next = change_dates.filter(|on| *on > start && *on < end).min().unwrap_or(end);
                accrued.add(&self.earned(&self.split_by_tier(*balance, start), start, next), true);
                start = next;
            }
        }
        accrued
    }

    /// Converts credit and overdraft interest to minor units, rounding towards zero.
    pub fn in_minor_units(&self, accrued: &Accrued) -> (i128, i128) {
        let one = BigUint::from(RATE_UNITS_PER_PERCENT)
            * 100_u8
            * self.terms.effective_day_count().ticks_per_year();
        let truncate = |exact: &ExactInterest| {
            let exact = exact.total();
            let magnitude = i128::try_from(exact.magnitude() / &one).unwrap_or(i128::MAX);
            if exact.sign() == Sign::Minus { -magnitude } else { magnitude }
        };
        (truncate(&accrued.credit_interest), truncate(&accrued.overdraft_interest))
    }

    /// Returns whether two days have the same tier thresholds.
    pub fn has_same_tiers(&self, one: Day, other: Day) -> bool {
        let thresholds = |day| self.tiers_on(day).iter().map(|tier| tier.above);
        thresholds(one).eq(thresholds(other))
    }

    /// Returns whether newer terms leave all interest before `today` unchanged, because they differ only in
    /// rates from that day on.
    pub fn is_unaffected_by(&self, later: &DepositTerms, today: Day) -> bool {
        let existing_count = self.terms.changes.len();
        let Some(new) = later.changes.get(existing_count..) else { return false };
        let is_the_same =
            DepositTerms { changes: self.terms.changes.clone(), ..later.clone() } == *self.terms;
        is_the_same
            && later.changes.starts_with(&self.terms.changes)
            && new.iter().all(|change| change.on >= today)
    }

    /// Returns a day's position in ticks, which are additive over any range. Months have 30 days if the terms
    /// count months.
    fn day_count_ticks_at(&self, day: Day) -> i64 {
        let count = match self.terms.effective_day_count() {
            DepositDayCount::Months | DepositDayCount::Days(DayCount::BondBasis) => {
                DepositDayCount::Days(DayCount::Thirty360)
            }
            other @ DepositDayCount::Days(_) => other,
        };
        count.year_fraction_numerator(Day::MIN, day, day, Day::MIN)
    }

    /// Returns the first day with unposted interest after a posting on `posted_on`.
    pub fn first_unposted_day(&self, posted_on: Day) -> Day {
        let default_booking = self.terms.posting.last_day.map_or(Booked::NextDay, |_| Booked::LastDay);
        match self.terms.posting.booked.unwrap_or(default_booking) {
            Booked::NextDay => posted_on,
            Booked::LastDay => posted_on.plus_days(1).unwrap_or(posted_on),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AnnualRate, Overdraft, RateChange};
    use fen_terms::Money;

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    fn sample_tier(above: u128, annual_rate: &str) -> Tier {
        Tier { above: Money::new(above), annual_rate: AnnualRate::parse(annual_rate).unwrap() }
    }

    #[test]
    fn accrual_is_additive_over_accounts() {
        let terms = DepositTerms {
            tiers: vec![sample_tier(0, "1"), sample_tier(100_000, "3.65")],
            tier_rule: TierRule::ByParts,
            changes: vec![RateChange {
                on: parse_day("2026-01-11"),
                tiers: vec![sample_tier(0, "2"), sample_tier(100_000, "7.3")],
            }],
            overdraft: Some(Overdraft {
                annual_rate: AnnualRate::parse("18.25").unwrap(),
                free: Money::new(10_000),
            }),
            ..DepositTerms::simple(AnnualRate::ZERO)
        };
        let calculator = AccrualCalculator { terms: &terms };
        let (from, to) = (parse_day("2026-01-01"), parse_day("2026-01-21"));
        let (mut sum, mut one_by_one) = (BalancesByTier::default(), Accrued::default());
        for balance in [50_000, 1_100_000, -30_000, -5_000] {
            sum.add(&calculator.split_by_tier(balance, from), true);
            one_by_one.add(&calculator.earned_by_account(&[(from, balance)], from, to), true);
        }
        assert_eq!(calculator.earned(&sum, from, to), one_by_one);
        // 1,500.00 at 1 and 2 % and 10,000.00 at 3.65 and 7.3 %, for ten days each, and 200.00 overdrawn for
        // twenty days.
        assert_eq!(calculator.in_minor_units(&one_by_one), (123 + 3_000, -200));
        sum.add(&sum.clone(), false);
        assert!(sum.is_zero());
    }

    #[test]
    fn new_rate_preserves_past_accruals() {
        let terms = DepositTerms::simple(AnnualRate::parse("1").unwrap());
        let change = |on: &str, above| RateChange { on: parse_day(on), tiers: vec![sample_tier(above, "2")] };
        let later = DepositTerms { changes: vec![change("2026-02-01", 0)], ..terms.clone() };
        let calculator = AccrualCalculator { terms: &terms };
        assert!(calculator.is_unaffected_by(&later, parse_day("2026-02-01")));
        assert!(
            !calculator.is_unaffected_by(&later, parse_day("2026-02-02")),
            "the change affects a past day"
        );
        assert!(
            !calculator.is_unaffected_by(&DepositTerms::simple(AnnualRate::ZERO), parse_day("2026-02-01"))
        );
        let moved = DepositTerms { changes: vec![change("2026-02-01", 5)], ..terms };
        let calculator = AccrualCalculator { terms: &moved };
        assert!(!calculator.has_same_tiers(parse_day("2026-01-31"), parse_day("2026-02-01")));
    }
}
