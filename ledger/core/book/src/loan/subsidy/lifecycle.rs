//! Calculates the subsidised part of a loan's interest.

use super::Subsidy;
use crate::loan::contract::SettlementDay;
use crate::loan::conversion::from_schedule_money;
use crate::loan::lifecycle::LoanLifecycle;
use crate::loan::money::Money;
use crate::loan::owed::principal_settled_early;
use crate::loan::rational::{integer_to_rational, money_to_rational, ratio, round_down};
use crate::loan::row::{Row, RowKind};
use fen_terms::Day;
use num_rational::BigRational;
use num_traits::Zero;

impl LoanLifecycle<'_> {
    /// Assigns each row the subsidised part of its interest, in due date order, up to the loan's allowance.
    /// Interest that the borrower has already paid stays paid.
    pub(in crate::loan) fn subsidise(&mut self) {
        let Some(subsidy) = self.contract.subsidy else { return };
        let latest = subsidy.subsidised_fraction(self.terms.rate, self.contract.terms.day_count.year_days());
        let planned = |row: &Row| match self.fixed_subsidies.get(&row.key) {
            Some(fixed) => *fixed,
            None if self.has_earlier_rate(row) => subsidised_part(
                row.due.interest,
                &self.day_weighted_subsidy_fraction(&subsidy, self.first_day_of(row), row.due_on),
            ),
            None => subsidised_part(row.due.interest, &latest),
        };
        let mut planned: Vec<(usize, Money)> = self.rows.iter().map(planned).enumerate().collect();
        planned.sort_by_key(|(index, _)| {
            self.rows.get(*index).map(|row| (row.due_on, !self.uses_subsidy_cap_first(row)))
        });
        let mut remaining_cap = self.contract.subsidy_room;
        for (index, planned) in planned {
            let Some(row) = self.rows.get_mut(index) else { continue };
            if row.kind != RowKind::Prepayment {
                let unpaid_interest =
                    row.due.interest - row.paid.interest - row.waived.interest - row.written_off.interest;
                row.subsidised = planned.min(remaining_cap).min(unpaid_interest).or_zero();
            }
            remaining_cap -= row.subsidised;
        }
    }

    /// Returns whether a row uses the cap before the instalment that it is due with. Arrears do, because their
    /// days came first.
    fn uses_subsidy_cap_first(&self, row: &Row) -> bool {
        row.kind == RowKind::Arrears && self.fixed_subsidies.contains_key(&row.key)
    }

    /// Returns whether some of a row's days are subsidised at another rate than the latest.
    fn has_earlier_rate(&self, row: &Row) -> bool {
        if !self.subsidises_by_day || self.is_interest_fixed() {
            return false;
        }
        let from = self.first_day_of(row);
        self.rates.iter().any(|(on, _)| *on > from) || self.rates_of_fixed_days.contains_key(&from)
    }

    /// Returns the subsidised fraction of the interest for a range of days, weighted by each day's rate and
    /// scheduled principal.
    fn day_weighted_subsidy_fraction(&self, subsidy: &Subsidy, from: Day, to: Day) -> BigRational {
        let year_days = self.contract.terms.day_count.year_days();
        let (mut subsidised, mut total) = (BigRational::zero(), BigRational::zero());
        for (from, to) in self.constant_balance_intervals(from, to, None) {
            let fixed_rate = self.rates_of_fixed_days.get(&from).copied();
            let rate = fixed_rate.unwrap_or_else(|| self.rate_on(from));
            let drawn =
                self.draws.iter().filter(|draw| draw.on <= from).map(|draw| from_schedule_money(draw.amount));
            // A fixed day bears interest on the principal that was waived or prepaid on it.
            let accrues =
                |row: &Row| fixed_rate.is_some() && row.kind == RowKind::Prepayment && row.due_on == from;
            let repaid = self.rows.iter().filter(|row| row.due_on <= from && !accrues(row));
            let repaid = repaid.map(Row::principal_scheduled).chain([self.settled_before_redraw(from)]);
            // At least one minor unit, so that the rates decide if nothing is scheduled.
            let principal = (drawn.sum::<Money>() - repaid.sum::<Money>()).max(Money::new(1));
            let weight = ratio(rate.percent.numerator(), rate.percent.denominator())
                * integer_to_rational(from.days_until(to))
                * money_to_rational(principal);
            subsidised += &weight * subsidy.subsidised_fraction(rate, year_days);
            total += weight;
        }
        if total.is_zero() { total } else { subsidised / total }
    }

    /// Returns the principal due after a day that bears no interest on it, because it was settled before a further draw.
    fn settled_before_redraw(&self, day: Day) -> Money {
        if self.contract.settlement_day == SettlementDay::BearsToNextDueDay {
            return Money::ZERO;
        }
        let mut redrawn = self.settlements.iter().rev().skip(usize::from(self.is_settled_early));
        let Some((_, principal)) = redrawn.find(|(on, _)| *on <= day) else { return Money::ZERO };
        let later = self.rows.iter().filter(|row| row.due_on > day);
        later.map(|row| principal_settled_early(principal, row.key)).sum()
    }

    /// Fixes the subsidy of everything billed by a day, before the rate or the schedule changes.
    pub(in crate::loan) fn fix_billed_subsidies(&mut self, on: Day) {
        if self.contract.subsidy.is_none() || !self.event_behaviour.keeps_past_subsidy() {
            return;
        }
        self.subsidises_by_day = true;
        let billed = self.rows.iter().filter(|row| row.due_on <= on || row.kind == RowKind::Arrears);
        self.fixed_subsidies.extend(billed.map(|row| (row.key, row.subsidised)));
    }

    /// Records the rate of a day whose interest is already fixed, before the rate changes on that day. The day's
    /// subsidy follows the rate that it bears.
    pub(in crate::loan) fn keep_subsidy_rate_of_fixed_day(&mut self, on: Day) {
        let current = self.current_instalment_index(on).and_then(|index| self.rows.get(index));
        if self.subsidises_by_day
            && current.is_some_and(|row| row.from > on && row.interest_settled.is_positive())
        {
            let rate = self.rate_on(on);
            self.rates_of_fixed_days.entry(on).or_insert(rate);
        }
    }

    /// Fixes the subsidy of a period in which the rate changed, once an early settlement has ended it.
    pub(in crate::loan) fn fix_settled_subsidy(&mut self, on: Day) {
        let Some(index) = self.current_instalment_index(on) else { return };
        if let Some(row) = self.rows.get(index).filter(|row| self.has_earlier_rate(row)) {
            self.fixed_subsidies.insert(row.key, self.accrued_subsidy(row.due.interest, index, on));
        }
    }

    /// Returns the part of the borrower's cap that this loan reserves: its scheduled subsidy up to any
    /// write-off. Under earlier behaviour versions, a loan reserves the maximum that it could ever claim.
    pub(in crate::loan) fn subsidy_reserved(&self) -> Money {
        let is_capped = self.contract.subsidy.is_some_and(|subsidy| subsidy.borrower_max.is_some());
        if !is_capped || !self.contract.behaviour.reserves_only_scheduled_subsidy() {
            return self.contract.subsidy_room;
        }
        let until = self.written_off_on.unwrap_or(Day::MAX);
        self.rows.iter().filter(|row| row.due_on <= until).map(|row| row.subsidised).sum()
    }

    /// Returns the subsidy on a row's interest up to a day, given the subsidy already used by earlier rows.
    pub(in crate::loan) fn subsidy_on(&self, interest: Money, rows_before: usize, on: Day) -> Money {
        // The days after an early settlement bear no interest, so their rates must not change its subsidy.
        let is_fixed = |row: &&Row| self.fixed_subsidies.contains_key(&row.key) || self.has_earlier_rate(row);
        match self.rows.get(rows_before).filter(|_| self.is_settled_early).filter(is_fixed) {
            Some(row) => row.subsidised.min(interest).or_zero(),
            None => self.accrued_subsidy(interest, rows_before, on),
        }
    }

    fn accrued_subsidy(&self, interest: Money, rows_before: usize, on: Day) -> Money {
        let Some(subsidy) = self.contract.subsidy else { return Money::ZERO };
        let fraction = match self.rows.get(rows_before).filter(|row| self.has_earlier_rate(row)) {
            Some(row) => {
                let until = match self.contract.settlement_day {
                    SettlementDay::Free => on,
                    SettlementDay::BearsInterest => on.plus_days(1).unwrap_or(on),
                    SettlementDay::BearsToNextDueDay => row.due_on,
                };
                self.day_weighted_subsidy_fraction(&subsidy, self.first_day_of(row), until.max(row.from))
            }
            None => subsidy.subsidised_fraction(self.terms.rate, self.contract.terms.day_count.year_days()),
        };
        let is_earlier =
            |(index, row): &(usize, &Row)| *index < rows_before || self.uses_subsidy_cap_first(row);
        let used: Money =
            self.rows.iter().enumerate().filter(is_earlier).map(|(_, row)| row.subsidised).sum();
        subsidised_part(interest, &fraction).min(self.contract.subsidy_room - used).or_zero()
    }
}

fn subsidised_part(interest: Money, fraction: &BigRational) -> Money {
    round_down(&(money_to_rational(interest.or_zero()) * fraction))
}
