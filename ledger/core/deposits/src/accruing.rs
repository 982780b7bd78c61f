//! What deposits earn between two postings, by sums that add up over accounts.
//!
//! A general ledger shows interest that is earned and not posted. It is simple interest on what stood at the end of each day, by
//! the rates of that day: so balances with the same terms can be added up first, and a day of all of them is one multiplication
//! for each tier. A new rate costs nothing as long as the tiers begin where they did.
//!
//! **Invariant.** Exact and linear: the sum of what accounts earned is what their sum earned, on any day and in any order.
//!
//! **Deliberately absent.** Compounding within a period, averages, a month's lowest balance, rates of an account's first months: their
//! difference to this comes with the posting.

use crate::count::Counting;
use crate::exact::ExactInterest;
use crate::rate::PARTS;
use crate::terms::{Booked, ChargedOverdraft, DepositTerms, MinimumBy, Tier, TierRule};
use fen_terms::{Day, DayCount};
use num_bigint::{BigInt, BigUint, Sign};
use smallvec::{SmallVec, smallvec};

/// Balances of any number of accounts, by the tier whose rate they bear.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Shares {
    tiers: SmallVec<[i128; 2]>,
    /// Never above zero.
    overdrawn: i128,
}

impl Shares {
    /// Adds other balances, or takes them away.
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

    /// Whether nothing is there that could earn.
    pub fn is_nothing(&self) -> bool {
        self.overdrawn == 0 && self.tiers.iter().all(|sum| *sum == 0)
    }
}

/// Interest that was earned and is not posted, exactly.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Accrued {
    on_credit: ExactInterest,
    on_overdraft: ExactInterest,
}

impl Accrued {
    /// Adds other interest, or takes it away.
    pub fn add(&mut self, other: &Self, is_addition: bool) {
        self.on_credit.add_sum(&other.on_credit, is_addition);
        self.on_overdraft.add_sum(&other.on_overdraft, is_addition);
    }
}

/// How balances with the same terms accrue.
#[derive(Debug)]
pub struct Accruing<'a> {
    /// What was agreed.
    pub terms: &'a DepositTerms,
}

impl Accruing<'_> {
    /// The rates in force on a day.
    fn rates(&self, day: Day) -> &[Tier] {
        let effective = self.terms.changes.iter().rev().find(|change| change.on <= day);
        effective.map_or(&self.terms.tiers, |change| &change.tiers)
    }

    /// What a balance bears at the end of a day, by tier.
    pub fn shares(&self, balance: i128, day: Day) -> Shares {
        let signed = |money: fen_terms::Money| i128::try_from(money.get()).unwrap_or(i128::MAX);
        if balance <= 0 {
            let free = self.terms.overdraft.map_or(i128::MAX, |overdraft| signed(overdraft.free));
            let beyond = balance.saturating_add(free).min(0);
            let charges_all = self.terms.charged_overdraft == ChargedOverdraft::AllBeyondFree;
            let overdrawn = if charges_all && beyond < 0 { balance } else { beyond };
            return Shares { tiers: SmallVec::new(), overdrawn };
        }
        let is_below_minimum = self
            .terms
            .minimum
            .is_some_and(|minimum| minimum.by == MinimumBy::Day && balance < signed(minimum.amount));
        let unit = self.terms.whole_units.map_or(1, signed).max(1);
        let balance = if is_below_minimum { 0 } else { balance - balance % unit };
        let rates = self.rates(day);
        let Some(reached) = rates.iter().rposition(|tier| balance > signed(tier.above)) else {
            return Shares::default();
        };
        let mut tiers = smallvec![0; reached.saturating_add(1)];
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
        Shares { tiers, overdrawn: 0 }
    }

    /// What they earn from one day to another, on which their tiers begin where they did on the first.
    pub fn earned(&self, shares: &Shares, from: Day, to: Day) -> Accrued {
        let mut accrued = Accrued::default();
        if from >= to || shares.is_nothing() {
            return accrued;
        }
        let changes = self.terms.changes.iter().map(|change| change.on).filter(|on| *on > from && *on < to);
        let starts = core::iter::once(from).chain(changes.clone());
        for (start, end) in starts.zip(changes.chain([to])) {
            let ticks = self.clock(end) - self.clock(start);
            let add = |to: &mut ExactInterest, sum: i128, rate: i128| match sum
                .checked_mul(rate)
                .and_then(|interest| interest.checked_mul(ticks.into()))
            {
                Some(interest) => to.add(interest),
                None => to.add_big(BigInt::from(sum) * rate * ticks),
            };
            for (sum, tier) in shares.tiers.iter().zip(self.rates(start)) {
                add(&mut accrued.on_credit, *sum, tier.annual_rate.parts());
            }
            if let Some(overdraft) = self.terms.overdraft {
                add(&mut accrued.on_overdraft, shares.overdrawn, overdraft.annual_rate.parts());
            }
        }
        accrued
    }

    /// What one account earned from a day to another, of balances that each begin on a day, in their order.
    pub fn earned_by(&self, balances: &[(Day, i128)], from: Day, to: Day) -> Accrued {
        let mut accrued = Accrued::default();
        let ends = balances.iter().skip(1).map(|(day, _)| *day).chain([to]);
        for ((starts_on, balance), ends) in balances.iter().zip(ends) {
            let (mut start, end) = ((*starts_on).max(from), ends.min(to));
            while start < end {
                // Tiers that begin elsewhere part a balance anew.
                let change_dates = self.terms.changes.iter().map(|change| change.on);
                let next = change_dates.filter(|on| *on > start && *on < end).min().unwrap_or(end);
                accrued.add(&self.earned(&self.shares(*balance, start), start, next), true);
                start = next;
            }
        }
        accrued
    }

    /// Interest on what is there and on what is overdrawn in whole minor units, towards zero.
    pub fn in_minor_units(&self, accrued: &Accrued) -> (i128, i128) {
        let one = BigUint::from(PARTS) * 100_u8 * self.terms.effective_day_count().ticks_per_year();
        let truncate = |exact: &ExactInterest| {
            let exact = exact.total();
            let magnitude = i128::try_from(exact.magnitude() / &one).unwrap_or(i128::MAX);
            if exact.sign() == Sign::Minus { -magnitude } else { magnitude }
        };
        (truncate(&accrued.on_credit), truncate(&accrued.on_overdraft))
    }

    /// Whether the tiers of two days begin at the same amounts.
    pub fn has_same_tiers(&self, one: Day, other: Day) -> bool {
        let thresholds = |day| self.rates(day).iter().map(|tier| tier.above);
        thresholds(one).eq(thresholds(other))
    }

    /// Whether all that was earned before a day is the same by later terms, which differ in nothing but rates from then on.
    pub fn goes_on_as(&self, later: &DepositTerms, today: Day) -> bool {
        let existing_count = self.terms.changes.len();
        let Some(new) = later.changes.get(existing_count..) else { return false };
        let is_the_same =
            DepositTerms { changes: self.terms.changes.clone(), ..later.clone() } == *self.terms;
        is_the_same
            && later.changes.starts_with(&self.terms.changes)
            && new.iter().all(|change| change.on >= today)
    }

    /// Ticks that can be added up, whatever lies between: months have 30 days where the terms count months.
    fn clock(&self, day: Day) -> i64 {
        let count = match self.terms.effective_day_count() {
            Counting::Months | Counting::Days(DayCount::BondBasis) => Counting::Days(DayCount::Thirty360),
            other @ Counting::Days(_) => other,
        };
        count.ticks(Day::MIN, day, day, Day::MIN)
    }

    /// The first day whose interest is still to be posted, after a posting on a day.
    pub fn goes_on_from(&self, posted_on: Day) -> Day {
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

    fn day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    fn tier(above: u128, annual_rate: &str) -> Tier {
        Tier { above: Money::new(above), annual_rate: AnnualRate::parse(annual_rate).unwrap() }
    }

    #[test]
    fn accrual_is_additive_over_accounts() {
        let terms = DepositTerms {
            tiers: vec![tier(0, "1"), tier(100_000, "3.65")],
            tier_rule: TierRule::ByParts,
            changes: vec![RateChange {
                on: day("2026-01-11"),
                tiers: vec![tier(0, "2"), tier(100_000, "7.3")],
            }],
            overdraft: Some(Overdraft {
                annual_rate: AnnualRate::parse("18.25").unwrap(),
                free: Money::new(10_000),
            }),
            ..DepositTerms::simple(AnnualRate::ZERO)
        };
        let calculator = Accruing { terms: &terms };
        let (from, to) = (day("2026-01-01"), day("2026-01-21"));
        let (mut sum, mut one_by_one) = (Shares::default(), Accrued::default());
        for balance in [50_000, 1_100_000, -30_000, -5_000] {
            sum.add(&calculator.shares(balance, from), true);
            one_by_one.add(&calculator.earned_by(&[(from, balance)], from, to), true);
        }
        assert_eq!(calculator.earned(&sum, from, to), one_by_one);
        // 1,500.00 at 1 and 2 % and 10,000.00 at 3.65 and 7.3 %, ten days each; 200.00 overdrawn for twenty days.
        assert_eq!(calculator.in_minor_units(&one_by_one), (123 + 3_000, -200));
        sum.add(&sum.clone(), false);
        assert!(sum.is_nothing());
    }

    #[test]
    fn new_rate_preserves_past_accruals() {
        let terms = DepositTerms::simple(AnnualRate::parse("1").unwrap());
        let change = |on: &str, above| RateChange { on: day(on), tiers: vec![tier(above, "2")] };
        let later = DepositTerms { changes: vec![change("2026-02-01", 0)], ..terms.clone() };
        let calculator = Accruing { terms: &terms };
        assert!(calculator.goes_on_as(&later, day("2026-02-01")));
        assert!(!calculator.goes_on_as(&later, day("2026-02-02")), "it changes a day that is over");
        assert!(!calculator.goes_on_as(&DepositTerms::simple(AnnualRate::ZERO), day("2026-02-01")));
        let moved = DepositTerms { changes: vec![change("2026-02-01", 5)], ..terms };
        let calculator = Accruing { terms: &moved };
        assert!(!calculator.has_same_tiers(day("2026-01-31"), day("2026-02-01")));
    }
}
