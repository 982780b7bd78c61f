//! The exact calculation of the interest for one [`RoundingPeriod`]. The result is rounded once.
//!
//! Every value is an integer numerator over [`InterestTotals::scaled_minor_unit`], which represents one minor unit and grows by a
//! constant factor each time interest is compounded. No fraction ever needs reducing, however often that
//! happens.

use crate::breakdown_line::BreakdownLine;
use crate::flow::{BalanceTimeline, entries_strictly_between, incomplete_month_window_start};
use crate::rate::{AnnualRate, InterestDenominator};
use crate::terms::{
    BalanceRule, ChangeRule, ChargedOverdraft, Compounding, DepositTerms, MinimumBy, RoundedEach, Tier,
    TierRule,
};
use fen_terms::{Day, Money};
use num_bigint::{BigInt, Sign};

/// A range of days at the end of which interest is rounded.
pub(crate) struct RoundingPeriod<'a> {
    pub(crate) terms: &'a DepositTerms,
    pub(crate) interest_denominator: &'a InterestDenominator,
    pub(crate) balance_timeline: &'a BalanceTimeline,
    /// The deposit's opening date, from which averages start.
    pub(crate) opened_on: Day,
    pub(crate) from: Day,
    /// The rounding period's exclusive end date, which is the first day of the next period.
    pub(crate) to: Day,
    /// The compounding dates within the period, followed by `to`.
    pub(crate) compounding_dates: Vec<Day>,
    /// The date whose rates apply to the whole period under [`ChangeRule::RateOfPostingDay`]. Otherwise unused.
    pub(crate) rate_date: Day,
    /// Posted interest that earns interest, in minor units.
    pub(crate) capitalised_interest: i128,
}

/// The interest of a period, in minor units.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct EarnedPeriodInterest {
    /// Interest on the credit balance. It is negative at a negative rate.
    pub(crate) credit_interest: i128,
    /// Interest on the overdrawn balance. It is never positive.
    pub(crate) overdraft_interest: i128,
}

/// The running interest totals of a period.
struct InterestTotals {
    /// One minor unit of the currency, in the scale of these totals.
    scaled_minor_unit: BigInt,
    /// One minor unit divided by the number of days in the average.
    scaled_minor_unit_per_day: BigInt,
    /// This period's interest that has been compounded so far, by the tier that earned it, over `scaled_minor_unit`.
    compounded_by_tier: Vec<BigInt>,
    /// The compounded overdraft interest, over `scaled_minor_unit`.
    compounded_overdraft: BigInt,
    /// The interest by tier, over `scaled_minor_unit` times the [`InterestDenominator`].
    interest_by_tier: Vec<BigInt>,
    /// The overdraft interest, over the same denominator.
    overdraft_interest: BigInt,
    /// The calculation breakdown, if requested.
    breakdown: Option<BreakdownWriter>,
}

/// Collects the lines of a [`InterestBreakdown`](crate::InterestBreakdown).
struct BreakdownWriter {
    /// The exclusive end date of the current line.
    line_end_date: Day,
    /// The number of days in the current line, by the day count of the terms.
    line_day_count: i64,
    lines: Vec<BreakdownLine>,
}

impl InterestTotals {
    /// Compounds all interest accrued so far.
    fn compound(&mut self, scale: &InterestDenominator) {
        self.compounded_by_tier.clone_from(&self.interest_by_tier);
        self.compounded_overdraft.clone_from(&self.overdraft_interest);
        let numerators =
            [&mut self.scaled_minor_unit, &mut self.scaled_minor_unit_per_day, &mut self.overdraft_interest];
        for numerator in numerators.into_iter().chain(&mut self.interest_by_tier) {
            *numerator *= &scale.denominator;
        }
    }

    /// Adds a breakdown line, if requested. The amount is over `scaled_minor_unit`, and its interest is
    /// over `scaled_minor_unit` times `scale.denominator`.
    fn record_breakdown_line(
        &mut self,
        from: Day,
        annual_rate: AnnualRate,
        amount: &BigInt,
        interest: &BigInt,
        scale: &InterestDenominator,
    ) {
        let Some(breakdown) = &mut self.breakdown else { return };
        breakdown.lines.push(BreakdownLine {
            from,
            to: breakdown.line_end_date,
            days: breakdown.line_day_count,
            amount: fraction_to_millionths(amount, &self.scaled_minor_unit),
            annual_rate,
            interest: fraction_to_millionths(interest, &(&self.scaled_minor_unit * &scale.denominator)),
        });
    }
}

impl InterestTotals {
    /// Adds a day's rounding difference to its last line.
    fn add_rounding_to_last_line(&mut self, rounding_difference: &BigInt, scale: &InterestDenominator) {
        let one = &self.scaled_minor_unit * &scale.denominator;
        if let Some(line) = self.breakdown.as_mut().and_then(|breakdown| breakdown.lines.last_mut()) {
            line.interest = line.interest.saturating_add(fraction_to_millionths(rounding_difference, &one));
        }
    }
}

/// Converts a fraction to millionths, rounding half away from zero. Saturates at a value that no deposit
/// reaches.
fn fraction_to_millionths(numerator: &BigInt, denominator: &BigInt) -> i128 {
    let half = if numerator.sign() == Sign::Minus { -denominator } else { denominator.clone() };
    let rounded = (numerator * 2_000_000 + half) / (denominator * 2);
    i128::try_from(rounded).unwrap_or(i128::MAX)
}

impl RoundingPeriod<'_> {
    /// Returns the period's interest, or `None` if it overflows 128 bits.
    pub(crate) fn earned_interest(&self) -> Option<EarnedPeriodInterest> {
        self.round_interest(&self.sum_interest(None)?)
    }

    /// Returns the breakdown: one line per balance part and per run of days with the same interest, or per
    /// day.
    pub(crate) fn breakdown_lines(&self, each_day: bool) -> Option<Vec<BreakdownLine>> {
        self.sum_interest(Some(each_day))?.breakdown.map(|breakdown| breakdown.lines)
    }

    /// Sums the period's interest exactly. If `breakdown` is set, also collects lines, and its value selects
    /// one line per day.
    fn sum_interest(&self, breakdown: Option<bool>) -> Option<InterestTotals> {
        let days_in_average = match self.terms.balance {
            BalanceRule::Average => self.days_in_average(),
            BalanceRule::EndOfDay | BalanceRule::LowestFrom10th | BalanceRule::HalfMonths => 1,
        };
        let earns_until = incomplete_month_window_start(self.terms.balance, self.to);
        let mut sums = self.zeroed_totals(days_in_average);
        sums.breakdown = breakdown.map(|_| BreakdownWriter {
            line_end_date: self.to,
            line_day_count: 0,
            lines: Vec::new(),
        });
        let each_day = breakdown == Some(true) || self.terms.rounding.each == RoundedEach::Day;
        let interest_bearing_balances = self.interest_bearing_balances(days_in_average);
        let meets_minimum_balance = self.meets_minimum_balance();
        let mut from = self.from;
        for to in &self.compounding_dates {
            for (start, end) in
                self.constant_interest_intervals(&interest_bearing_balances, from, *to, each_day)
            {
                let ticks_end = if self.terms.compounding == Compounding::Daily { self.to } else { *to };
                let ticks = self.terms.effective_day_count().year_fraction_numerator(
                    start,
                    end,
                    ticks_end,
                    self.opened_on,
                );
                let lines = sums.breakdown.as_mut().map_or(0, |breakdown| {
                    (breakdown.line_end_date, breakdown.line_day_count) =
                        (end, self.terms.effective_day_count().ticks_to_days(start, end, ticks));
                    breakdown.lines.len()
                });
                if meets_minimum_balance && start < earns_until {
                    self.add_credit_interest(
                        &mut sums,
                        &balance_on(&interest_bearing_balances, start),
                        start,
                        ticks,
                    )?;
                }
                self.add_overdraft_interest(&mut sums, start, ticks)?;
                if sums.breakdown.as_ref().is_some_and(|breakdown| breakdown.lines.len() == lines) {
                    let amount = balance_on(&interest_bearing_balances, start)
                        * &sums.scaled_minor_unit_per_day
                        + self.capitalised_interest * &sums.scaled_minor_unit;
                    sums.record_breakdown_line(
                        start,
                        AnnualRate::ZERO,
                        &amount,
                        &BigInt::ZERO,
                        self.interest_denominator,
                    );
                }
            }
            from = *to;
            if from < self.to {
                sums.compound(self.interest_denominator);
            }
        }
        Some(sums)
    }

    /// Returns zeroed totals, scaled so that an average over `days_in_average` is an integer.
    fn zeroed_totals(&self, days_in_average: i128) -> InterestTotals {
        let unit_denominator = BigInt::from(self.terms.rounding.to.denominator());
        let changed = self.terms.changes.iter().map(|change| change.tiers.len());
        let tiers = changed.chain([self.terms.tiers.len()]).max().unwrap_or(1);
        InterestTotals {
            scaled_minor_unit: &unit_denominator * days_in_average,
            scaled_minor_unit_per_day: unit_denominator,
            compounded_by_tier: vec![BigInt::ZERO; tiers],
            compounded_overdraft: BigInt::ZERO,
            interest_by_tier: vec![BigInt::ZERO; tiers],
            overdraft_interest: BigInt::ZERO,
            breakdown: None,
        }
    }

    /// Returns the number of days over which the balance is averaged.
    fn days_in_average(&self) -> i128 {
        i128::from(self.from.max(self.opened_on).days_until(self.to).max(1))
    }

    /// Returns the interest-bearing balance from each date on. An average is given as the sum over its days.
    fn interest_bearing_balances(&self, days_in_average: i128) -> Vec<(Day, BigInt)> {
        match self.terms.balance {
            BalanceRule::Average => {
                let sum = self.balance_timeline.balance_days(self.from, self.to, self.capitalised_interest);
                vec![(self.from, sum - BigInt::from(self.capitalised_interest) * days_in_average)]
            }
            rule @ (BalanceRule::EndOfDay | BalanceRule::LowestFrom10th | BalanceRule::HalfMonths) => {
                let interest_bearing_balances =
                    self.balance_timeline.qualifying_balances(rule, self.from, self.to);
                interest_bearing_balances
                    .into_iter()
                    .map(|(day, amount)| (day, BigInt::from(amount)))
                    .collect()
            }
        }
    }

    /// Returns whether the average balance reaches the minimum, if the terms require that.
    fn meets_minimum_balance(&self) -> bool {
        match self.terms.minimum {
            Some(minimum) if minimum.by == MinimumBy::Average => {
                let sum = self.balance_timeline.balance_days(self.from, self.to, self.capitalised_interest);
                sum >= BigInt::from(minimum.amount.get()) * self.days_in_average()
            }
            Some(_) | None => true,
        }
    }

    /// Splits a range into runs of days with the same interest, or into single days.
    fn constant_interest_intervals(
        &self,
        interest_bearing_balances: &[(Day, BigInt)],
        from: Day,
        to: Day,
        each_day: bool,
    ) -> Vec<(Day, Day)> {
        let mut starts = vec![from];
        starts.extend(
            entries_strictly_between(interest_bearing_balances, |(day, _)| *day, from, to)
                .iter()
                .map(|(day, _)| *day),
        );
        starts.extend(self.balance_timeline.changes_within(from, to).map(|(day, _)| day));
        if self.terms.change_rule == ChangeRule::ByDays {
            starts.extend(
                entries_strictly_between(&self.terms.changes, |change| change.on, from, to)
                    .iter()
                    .map(|change| change.on),
            );
        }
        if each_day {
            starts.extend((1..).map_while(|later| from.plus_days(later)).take_while(|day| *day < to));
        }
        starts.sort_unstable();
        starts.dedup();
        let ends = starts.iter().skip(1).copied().chain([to]);
        starts.iter().copied().zip(ends).collect()
    }

    /// Returns the rates that apply on a day.
    fn tiers_on(&self, day: Day) -> &[Tier] {
        let day = match self.terms.change_rule {
            ChangeRule::ByDays => day,
            ChangeRule::RateOfPostingDay => self.rate_date,
        };
        let effective = self.terms.changes.iter().rev().find(|change| change.on <= day);
        effective.map_or(&self.terms.tiers, |change| &change.tiers)
    }

    /// Adds the interest on an amount and on its compounded interest. Unposted interest is not part of the
    /// balance: it counts towards no tier or minimum, and earns the rate of the tier that produced it.
    fn add_credit_interest(
        &self,
        sums: &mut InterestTotals,
        amount: &BigInt,
        day: Day,
        ticks: i64,
    ) -> Option<()> {
        let units = |money: Money| BigInt::from(money.get()) * &sums.scaled_minor_unit;
        let mut balance =
            amount * &sums.scaled_minor_unit_per_day + self.capitalised_interest * &sums.scaled_minor_unit;
        let is_below_minimum = self
            .terms
            .minimum
            .is_some_and(|minimum| minimum.by == MinimumBy::Day && balance < units(minimum.amount));
        if balance.sign() != Sign::Plus || is_below_minimum {
            return Some(());
        }
        if let Some(unit) = self.terms.whole_units {
            let unit = units(unit);
            balance = balance / &unit * unit;
        }
        let rates = self.tiers_on(day);
        let Some(reached) = rates.iter().rposition(|tier| balance > units(tier.above)) else {
            return Some(());
        };
        let parts = match self.terms.tier_rule {
            TierRule::WholeBalance => {
                vec![(reached, balance + sums.compounded_by_tier.iter().sum::<BigInt>())]
            }
            TierRule::ByParts => {
                let part = |(index, compounded): (usize, &BigInt)| {
                    let above = rates.get(index).map_or_else(|| balance.clone(), |tier| units(tier.above));
                    let next = rates.get(index + 1).map_or_else(|| balance.clone(), |tier| units(tier.above));
                    let within = (next.min(balance.clone()) - above).max(BigInt::ZERO);
                    (index, within + compounded)
                };
                sums.compounded_by_tier.iter().enumerate().map(part).collect()
            }
        };
        let tier_interest = parts.into_iter().map(|(index, part)| {
            // If the current rates have fewer tiers, interest from the higher tiers earns the rate of the
            // last one.
            let rate = rates.get(index).or(rates.last()).map_or(AnnualRate::ZERO, |tier| tier.annual_rate);
            let interest = &part * self.interest_denominator.interest_numerator(rate, ticks);
            if part.sign() != Sign::NoSign {
                sums.record_breakdown_line(day, rate, &part, &interest, self.interest_denominator);
            }
            (index, interest)
        });
        let tier_interest: Vec<(usize, BigInt)> = tier_interest.collect();
        if self.terms.rounding.each == RoundedEach::Day {
            let exact = tier_interest.iter().map(|(_, interest)| interest).sum();
            let rounding_difference = self.round_daily_interest(sums, &exact)? - exact;
            sums.add_rounding_to_last_line(&rounding_difference, self.interest_denominator);
            *sums.interest_by_tier.get_mut(reached)? += rounding_difference;
        }
        for (index, interest) in tier_interest {
            *sums.interest_by_tier.get_mut(index)? += interest;
        }
        Some(())
    }

    fn add_overdraft_interest(&self, sums: &mut InterestTotals, day: Day, ticks: i64) -> Option<()> {
        let Some(overdraft) = self.terms.overdraft else { return Some(()) };
        let free = BigInt::from(overdraft.free.get());
        let charged = (&free + self.balance_timeline.balance_on(day) + self.capitalised_interest)
            * &sums.scaled_minor_unit
            + &sums.compounded_overdraft;
        if charged.sign() == Sign::Minus {
            let charged = match self.terms.charged_overdraft {
                ChargedOverdraft::BeyondFree => charged,
                ChargedOverdraft::AllBeyondFree => charged - free * &sums.scaled_minor_unit,
            };
            let interest =
                &charged * self.interest_denominator.interest_numerator(overdraft.annual_rate, ticks);
            let is_rounded = self.terms.rounding.each == RoundedEach::Day;
            let interest = if is_rounded { self.round_daily_interest(sums, &interest)? } else { interest };
            sums.record_breakdown_line(
                day,
                overdraft.annual_rate,
                &charged,
                &interest,
                self.interest_denominator,
            );
            sums.overdraft_interest += interest;
        }
        Some(())
    }

    /// Rounds one day's interest, keeping the same denominator.
    fn round_daily_interest(&self, sums: &InterestTotals, interest: &BigInt) -> Option<BigInt> {
        let rounding = self.terms.rounding;
        let denominator = &sums.scaled_minor_unit * &self.interest_denominator.denominator;
        let parts = rounding.to.round(rounding.mode, interest, denominator.magnitude())?;
        Some(denominator / rounding.to.denominator() * parts)
    }

    fn round_interest(&self, sums: &InterestTotals) -> Option<EarnedPeriodInterest> {
        let rounding = self.terms.rounding;
        let denominator = &sums.scaled_minor_unit * &self.interest_denominator.denominator;
        let denominator = denominator.magnitude();
        let credit_interest = match rounding.each {
            RoundedEach::Posting | RoundedEach::Day => {
                let all = sums.interest_by_tier.iter().sum::<BigInt>();
                rounding.to.round_to_minor(rounding.mode, &all, denominator)?
            }
            RoundedEach::Tier => sums.interest_by_tier.iter().try_fold(0_i128, |sum, tier| {
                sum.checked_add(rounding.to.round_to_minor(rounding.mode, tier, denominator)?)
            })?,
        };
        let overdraft_interest =
            rounding.to.round_to_minor(rounding.mode, &sums.overdraft_interest, denominator)?;
        Some(EarnedPeriodInterest { credit_interest, overdraft_interest })
    }
}

/// Returns the rounded interest on an amount over `ticks` at the rates of a day, or `None` if it overflows
/// 128 bits.
pub(crate) fn simple_interest(terms: &DepositTerms, amount: i128, on: Day, ticks: i64) -> Option<i128> {
    let period = RoundingPeriod {
        terms,
        interest_denominator: &InterestDenominator::from_rates(
            all_annual_rates(terms),
            terms.effective_day_count().ticks_per_year(),
        ),
        balance_timeline: &BalanceTimeline::from_movements([]),
        opened_on: on,
        from: on,
        to: on,
        compounding_dates: Vec::new(),
        rate_date: on,
        capitalised_interest: 0,
    };
    let mut sums = period.zeroed_totals(1);
    period.add_credit_interest(&mut sums, &BigInt::from(amount), on, ticks)?;
    Some(period.round_interest(&sums)?.credit_interest)
}

/// Returns the interest-bearing balance on a day.
fn balance_on(balances: &[(Day, BigInt)], day: Day) -> BigInt {
    let passed = balances.partition_point(|(from, _)| *from <= day);
    passed
        .checked_sub(1)
        .and_then(|index| balances.get(index))
        .map_or(BigInt::ZERO, |(_, amount)| amount.clone())
}

/// Iterates over all rates in the terms.
pub(crate) fn all_annual_rates(terms: &DepositTerms) -> impl Iterator<Item = AnnualRate> {
    let tiers = terms.tiers.iter().chain(terms.changes.iter().flat_map(|change| &change.tiers));
    tiers.map(|tier| tier.annual_rate).chain(terms.overdraft.iter().map(|overdraft| overdraft.annual_rate))
}
