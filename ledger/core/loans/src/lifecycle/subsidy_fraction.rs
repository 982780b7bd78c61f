//! Calculates which fraction of an instalment's interest is subsidised if its days bear different rates.
//!
//! An instalment's interest has up to three parts: interest that earlier periods deferred to it, interest that
//! an event froze in `interest_settled` (frozen interest), and interest that accrues from its first accrual
//! day. A row does not store the days of the second part, so **an event that freezes interest records its
//! subsidised fraction first**.

use crate::accrual::interest_factor;
use crate::contract::SettlementDay;
use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::rational::money_to_rational;
use crate::row::ScheduleRow;
use crate::subsidy::{ChargedDays, Subsidy};
use fen_terms::{Day, Rate};
use num_rational::BigRational;
use num_traits::{Signed, Zero};

/// Exact interest and the subsidy on it.
#[derive(Default)]
struct SubsidisedInterest {
    interest: BigRational,
    subsidy: BigRational,
}

impl SubsidisedInterest {
    fn add(&mut self, interest: BigRational, fraction: &BigRational) {
        self.subsidy += &interest * fraction;
        self.interest += interest;
    }

    fn average_subsidy_fraction(self) -> Option<BigRational> {
        self.interest.is_positive().then(|| self.subsidy / self.interest)
    }
}

impl LoanLifecycle<'_> {
    /// Returns the subsidised fraction of interest at the latest rate.
    pub(crate) fn latest_subsidy_fraction(&self) -> BigRational {
        self.subsidy_fraction_at(self.terms.rate)
    }

    fn subsidy_fraction_at(&self, rate: Rate) -> BigRational {
        let of =
            |subsidy: Subsidy| subsidy.subsidised_fraction(rate, self.contract.terms.day_count.year_days());
        self.contract.subsidy.map_or_else(BigRational::zero, of)
    }

    /// Returns whether some of a row's interest can be subsidised at another rate than the latest.
    pub(crate) fn has_earlier_rate(&self, index: usize) -> bool {
        if !self.subsidises_by_day {
            return false;
        }
        let has_earlier_rate = |row: &ScheduleRow| {
            self.frozen_interest_subsidy_fractions.contains_key(&row.key)
                || self.rates.iter().any(|(on, _)| *on > row.from)
        };
        let mut rows = self.rows_deferring_interest_to(index).into_iter().chain([index]);
        self.rows.get(index).is_some_and(|row| row.span.is_some())
            && rows.any(|index| self.rows.get(index).is_some_and(has_earlier_rate))
    }

    /// Returns the subsidised fraction of the interest that a row bills for these days.
    pub(crate) fn subsidy_fraction(&self, index: usize, days: ChargedDays) -> BigRational {
        if !self.has_earlier_rate(index) {
            return self.latest_subsidy_fraction();
        }
        let mut sum = self.deferred_subsidised_interest(index);
        self.add_period_interest(&mut sum, index, days, self.terms.rate);
        sum.average_subsidy_fraction().unwrap_or_else(|| self.latest_subsidy_fraction())
    }

    /// Like [`Self::subsidy_fraction`], without the interest that earlier periods deferred.
    pub(crate) fn period_subsidy_fraction(&self, index: usize, days: ChargedDays) -> BigRational {
        let mut sum = SubsidisedInterest::default();
        if self.has_earlier_rate(index) {
            self.add_period_interest(&mut sum, index, days, self.terms.rate);
        }
        sum.average_subsidy_fraction().unwrap_or_else(|| self.latest_subsidy_fraction())
    }

    /// Returns the days of a row that a settlement on a date charges.
    pub(crate) fn days_charged_by_settlement(&self, index: usize, on: Day) -> ChargedDays {
        let has_started = self.rows.get(index).is_some_and(|row| on > row.from);
        match self.contract.settlement_day {
            SettlementDay::BearsToNextDueDay if has_started => ChargedDays::All,
            SettlementDay::Free | SettlementDay::BearsToNextDueDay => ChargedDays::Before(on),
            SettlementDay::BearsInterest => ChargedDays::Before(on.plus_days(1).unwrap_or(on)),
        }
    }

    fn deferred_subsidised_interest(&self, index: usize) -> SubsidisedInterest {
        let mut sum = SubsidisedInterest::default();
        for earlier in self.rows_deferring_interest_to(index) {
            let Some(row) = self.rows.get(earlier) else { continue };
            // A new rate applies to the flat interest of every period that has not ended.
            let flat_rate = self.rate_on(row.due_on.plus_days(-1).unwrap_or(row.due_on));
            self.add_period_interest(&mut sum, earlier, ChargedDays::All, flat_rate);
        }
        sum
    }

    /// Adds the interest of a row's own period. Fixed interest has a single rate.
    fn add_period_interest(
        &self,
        sum: &mut SubsidisedInterest,
        index: usize,
        days: ChargedDays,
        fixed_rate: Rate,
    ) {
        let Some(row) = self.rows.get(index).filter(|_| !self.is_interest_free_row(index)) else { return };
        let set_aside = money_to_rational(row.interest_settled.clamp_to_non_negative());
        sum.add(set_aside.clone(), &self.frozen_interest_subsidy_fraction(row));
        let (until, as_of) = match days {
            ChargedDays::All => (row.due_on, None),
            ChargedDays::Before(day) => (day.min(row.due_on), Some(day)),
        };
        let Some(span) = row.span.as_ref().filter(|_| row.from < until) else { return };
        if self.is_interest_fixed() {
            let accrued = self.exact_interest_until(index, until, None).to_rational() - set_aside;
            sum.add(accrued, &self.subsidy_fraction_at(fixed_rate));
            return;
        }
        for (from, to) in self.constant_balance_intervals(row.from, until, as_of) {
            let (principal, rate) =
                (self.accruing_balance_on(from, as_of).clamp_to_non_negative(), self.rate_on(from));
            let accrued = money_to_rational(principal) * interest_factor(self.contract, rate, span, from, to);
            sum.add(accrued, &self.subsidy_fraction_at(rate));
        }
    }

    fn frozen_interest_subsidy_fraction(&self, row: &ScheduleRow) -> BigRational {
        let recorded = self.frozen_interest_subsidy_fractions.get(&row.key).cloned();
        recorded.unwrap_or_else(|| self.latest_subsidy_fraction())
    }

    /// Records the subsidised fraction of interest that was frozen at a single rate, before that rate changes.
    pub(crate) fn record_single_rate_subsidy_fractions(&mut self, on: Day) {
        let settled = self.current_instalment_index(on).filter(|_| self.is_settled_early);
        let latest = self.latest_subsidy_fraction();
        for (index, row) in self.rows.iter().enumerate() {
            if row.interest_settled.is_positive() || Some(index) == settled {
                self.frozen_interest_subsidy_fractions.entry(row.key).or_insert_with(|| latest.clone());
            }
        }
    }

    /// Records the subsidised fraction of a period's interest for these days, before that interest is frozen.
    pub(crate) fn record_period_subsidy_fraction(&mut self, index: usize, days: ChargedDays) {
        // After an early settlement, the subsidised fraction of the interest that it charged is already recorded.
        if self.subsidises_by_day && !self.is_settled_early {
            self.record_subsidy_fraction(index, self.period_subsidy_fraction(index, days));
        }
    }

    /// Records the combined subsidised fraction of a row's frozen interest and the deferred interest that is
    /// about to be added to it.
    pub(crate) fn record_deferred_subsidy_fraction(&mut self, index: usize) {
        if let Some(row) = self.rows.get(index).filter(|_| self.subsidises_by_day && !self.is_settled_early) {
            self.record_subsidy_fraction(index, self.subsidy_fraction(index, ChargedDays::Before(row.from)));
        }
    }

    /// Records the combined subsidised fraction of a row's frozen interest and `interest`, which accrued at
    /// the latest rate and is about to be added to it.
    pub(crate) fn record_combined_subsidy_fraction(&mut self, index: usize, interest: Money) {
        let Some(row) = self.rows.get(index).filter(|_| self.subsidises_by_day) else { return };
        let mut sum = SubsidisedInterest::default();
        sum.add(
            money_to_rational(row.interest_settled.clamp_to_non_negative()),
            &self.frozen_interest_subsidy_fraction(row),
        );
        sum.add(money_to_rational(interest), &self.latest_subsidy_fraction());
        if let Some(fraction) = sum.average_subsidy_fraction() {
            self.record_subsidy_fraction(index, fraction);
        }
    }

    fn record_subsidy_fraction(&mut self, index: usize, fraction: BigRational) {
        self.frozen_interest_subsidy_fractions.extend(self.rows.get(index).map(|row| (row.key, fraction)));
    }
}
