//! Solves the levels (constant amounts) of a loan's remaining instalments after its terms or its principal
//! have changed.
//!
//! A level is the amount of an instalment that stays constant when its interest differs from the plan. If a loan is
//! drawn again after an early settlement, its instalments still list the principal that the settlement paid. That
//! principal accrues nothing and is not owed, so the levels are solved without it and then raised by it.

use super::LoanLifecycle;
use super::reprice::planned_constant_amount;
use crate::accrual;
use crate::contract::InterestOn;
use crate::conversion::{from_schedule_money, to_schedule_money};
use crate::money::Money;
use crate::row::{ConstantAmount, ScheduleRow};
use crate::status::LoanStatus;
use fen_terms::{Amortisation, Day, Factor, Grace, Rate, Terms, Timing, level, schedule};
use num_traits::Signed;

impl LoanLifecycle<'_> {
    /// Solves the levels (constant amounts) of the instalments from index `first` for the principal that they
    /// must repay.
    pub(crate) fn solve_equal_instalment_amounts(
        &mut self,
        first: usize,
        rate: Rate,
    ) -> Result<(), LoanStatus> {
        let indices = self.instalment_indices_from(first);
        let before: Money = (self.instalment_row_indices().take(first))
            .filter_map(|index| self.rows.get(index))
            .map(ScheduleRow::principal_scheduled)
            .sum();
        let rows = indices.iter().map(|index| &self.rows[*index]);
        let settled: Vec<Money> = rows.clone().map(|row| self.principal_settled_before_draw(row)).collect();
        let principal = self.drawn()
            - self.down_payment_and_prepayment_principal()
            - before
            - settled.iter().copied().sum::<Money>();
        let Some(start) = indices.first().and_then(|index| self.rows.get(*index)) else { return Ok(()) };
        self.changed_periods.rescheduled_principal = principal.clamp_to_non_negative();
        self.changed_periods.included_draw_count = self.draws.len();
        if !principal.is_positive() {
            return Ok(());
        }
        let past = u16::try_from(first.saturating_sub(self.schedule_start().prior_instalment_count))
            .unwrap_or(u16::MAX);
        let remaining_grace = |grace: u16| grace.saturating_sub(past);
        let Grace { principal: principal_grace, interest, interest_free } = self.terms.grace;
        let grace = Grace {
            principal: remaining_grace(principal_grace),
            interest: remaining_grace(interest),
            interest_free: remaining_grace(interest_free),
        };
        let due_dates = rows.map(|row| row.due_on);
        let terms = Terms {
            principal: to_schedule_money(principal),
            rate,
            timing: Timing::Dates { due_dates: due_dates.collect(), period: self.repayment_frequency() },
            disbursed_on: self.schedule_start_from_row(start),
            down_payment: None,
            grace,
            disbursements: Vec::new(),
            fees: Vec::new(),
            ..self.terms.clone()
        };
        let mut planned = schedule(&terms).map_err(LoanStatus::Terms)?;
        self.prorate_flat_interest(&terms, principal, terms.disbursed_on, &mut planned.instalments)?;
        let is_equal = self.terms.amortisation == Amortisation::EqualInstalment;
        let is_solved = is_equal
            && !self.is_interest_fixed()
            && grace == Grace { principal: grace.principal, ..Grace::default() };
        let levelled = indices.get(usize::from(grace.principal)..).unwrap_or_default();
        let level = if is_solved { self.solve_level_payment(levelled, principal, None) } else { None };
        // An instalment that was paid beyond the new level keeps its own level; the others are solved without
        // it.
        let level = level.and_then(|level| self.solve_level_payment(levelled, principal, Some(level)));
        for (ordinal, ((index, planned), settled)) in
            indices.iter().zip(&planned.instalments).zip(settled).enumerate()
        {
            let is_level = is_equal && ordinal >= usize::from(grace.principal);
            if level.is_some()
                && self.rows.get(*index).is_some_and(|row| self.keeps_instalment_amount(row, level))
            {
                continue;
            }
            let Some(row) = self.rows.get_mut(*index) else { continue };
            let planned_principal =
                (from_schedule_money(planned.principal) + settled).max(row.principal_scheduled_paid());
            row.due.principal = planned_principal + row.credited;
            row.due.interest = from_schedule_money(planned.interest);
            row.interest_planned = row.due.interest;
            row.planned_from = row.from;
            row.level = match level {
                Some(level) if is_level => ConstantAmount::Total(level + settled),
                Some(_) | None => planned_constant_amount(row, is_level),
            };
        }
        self.plan_deferred_interest(first);
        Ok(())
    }

    /// Returns the start date of a schedule that begins with this instalment. The schedule spans at least one
    /// day, even if a prepayment has covered the interest up to the due date; earlier behaviour versions
    /// reject that case.
    fn schedule_start_from_row(&self, first: &ScheduleRow) -> Day {
        let day_before_due = first
            .due_on
            .plus_days(-1)
            .filter(|_| self.contract.behaviour.accepts_prepayment_before_due_date());
        day_before_due.map_or(first.from, |day_before_due| first.from.min(day_before_due))
    }

    /// Returns the level that repays these instalments' principal, given the interest that their periods
    /// actually accrue: during the first period the rate may have changed or principal may have been repaid
    /// early. Instalments that stay unchanged count with their scheduled principal.
    fn solve_level_payment(
        &self,
        indices: &[usize],
        principal: Money,
        new_level: Option<Money>,
    ) -> Option<Money> {
        let as_of = self.actual_balance_cutoff();
        let rows = || indices.iter().filter_map(|index| Some((*index, self.rows.get(*index)?)));
        let is_unchanged = |(_, row): &(usize, &ScheduleRow)| self.keeps_instalment_amount(row, new_level);
        let unsettled = |(_, row): (usize, &ScheduleRow)| {
            row.principal_scheduled() - self.principal_settled_before_draw(row)
        };
        let unchanged_principal: Money = rows().filter(is_unchanged).map(unsettled).sum();
        let carried = rows().next().map_or(Money::ZERO, |(_, row)| row.interest_carried);
        let mut owed = crate::rational::money_to_rational(principal - unchanged_principal + carried);
        for (index, row) in rows().take_while(is_unchanged) {
            owed += self.exact_interest_until(index, row.due_on, as_of).to_rational()
                - crate::rational::money_to_rational(row.due.interest);
        }
        let mut open = rows().filter(|row| !is_unchanged(row));
        let (index, first) = open.next()?;
        owed += self.exact_interest_until(index, first.due_on, as_of).to_rational();
        let later: Option<Vec<Factor>> = open
            .map(|(_, row)| {
                let accruing = accrual::accrual_parameters(self.contract, self.rate_on(row.from));
                Some(accruing.factor(row.span.as_ref()?, row.from, row.due_on))
            })
            .collect();
        if !owed.is_positive() {
            return None;
        }
        level(&owed, &later?, &self.contract.terms.rounding).map(from_schedule_money)
    }

    /// Returns the principal of an instalment that an early settlement paid before the loan was drawn again.
    pub(crate) fn principal_settled_before_draw(&self, row: &ScheduleRow) -> Money {
        let is_excluded_from_levels = self.event_behaviour.keeps_settlement_final()
            && (self.contract.interest_on == InterestOn::Schedule || self.is_interest_fixed());
        let settled = self.paid_by_settlement.get(&row.key).filter(|_| is_excluded_from_levels);
        settled.map_or(Money::ZERO, |paid| paid.principal.min(row.principal_scheduled_paid()))
    }

    /// Returns whether an instalment stays unchanged when a new level is solved, because it was paid in advance,
    /// either in full or beyond that level.
    fn keeps_instalment_amount(&self, row: &ScheduleRow, new_level: Option<Money>) -> bool {
        let principal = row.paid.principal - self.principal_settled_before_draw(row);
        let exceeds_level = new_level.is_some_and(|level| principal + row.paid.interest >= level);
        principal.is_positive() && (exceeds_level || row.is_settled())
    }
}
