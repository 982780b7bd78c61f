//! Adds a draw to a loan's schedule.
//!
//! The first draw creates the instalments. A further draw adds the difference between the plans without and with it, so
//! earlier payments and reschedulings stay in effect. It accrues interest only from its own date.

use super::reprice::{planned_constant_amount, prorated_planned_interest};
use super::{LoanLifecycle, ScheduleStart};
use crate::accrual;
use crate::accrual::ExactInterest;
use crate::contract::InterestOn;
use crate::conversion::{from_schedule_money, to_schedule_money};
use crate::money::Money;
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use crate::subsidy::ChargedDays;
use fen_terms::{Amortisation, Day, Draw, Instalment, LaterDraws, Terms, Timing, schedule};

impl LoanLifecycle<'_> {
    /// Adds a draw to the schedule: each row receives the difference between the plans without and with the
    /// draw. A draw on or after the last due date starts its own schedule, after the earlier instalments.
    pub(crate) fn add_draw_to_schedule(&mut self, amount: Money, on: Day) -> Result<(), LoanStatus> {
        self.record_settled_payments();
        self.reopen_settled_period(on);
        self.is_settled_early = false;
        let is_first = self.draws.is_empty();
        let has_no_period = !is_first && self.current_instalment_index(on).is_none();
        let starts_schedule = is_first || self.can_begin_new_schedule(on);
        self.cap_past_instalment_amounts(on, starts_schedule);
        if starts_schedule && !is_first {
            self.freeze_subsidies_for_grace_change(on);
            self.begin_schedule();
            self.finalise_instalments_before(on.plus_days(1).unwrap_or(on));
        }
        if starts_schedule {
            self.roll_due_dates(on)?;
        } else {
            self.switch_bullet_to_daily();
            self.freeze_accrued_fixed_interest(on);
        }
        let before = if starts_schedule { Vec::new() } else { self.planned_instalments()? };
        self.draws.push(Draw { on, amount: to_schedule_money(amount) });
        let mut after = self.planned_instalments()?;
        if !starts_schedule {
            self.prorate_flat_interest_of_draw(to_schedule_money(amount), on, &mut after)?;
        }
        let is_instalment = |row: &&Instalment| row.kind == fen_terms::RowKind::Instalment;
        let old: Vec<&Instalment> = before.iter().filter(is_instalment).collect();
        let spreads_over_past = !starts_schedule && self.terms.later_draws == LaterDraws::WholeTerm;
        let keeps_past = spreads_over_past && self.contract.behaviour.keeps_past_instalments_on_draw();
        let past = if keeps_past { self.first_instalment_for_draw(on) } else { 0 };
        let first_affected = past.saturating_sub(self.schedule_start().prior_instalment_count);
        let offset = self.instalments_before_bullet();
        let current = self.first_instalment_due_after(on);
        let deferred_before = self.planned_interest_of_billing_row(current);
        self.rows.reserve(after.len().saturating_sub(before.len()));
        let existing = self.instalment_indices_from(self.schedule_start().prior_instalment_count);
        for (index, planned) in after.iter().filter(is_instalment).enumerate() {
            let ordinal = index.saturating_add(offset);
            if ordinal >= first_affected {
                let row_index = existing.get(ordinal).copied().unwrap_or(self.rows.len());
                self.apply_planned_instalment(ordinal, row_index, old.get(index).copied(), planned);
            }
        }
        self.preserve_paid_principal();
        self.raise_last_instalment_amount();
        self.add_down_payments(&before, &after);
        self.sort_rows();
        self.assign_interest_periods(self.first_instalment_due_after(on))?;
        if has_no_period {
            self.set_period_start_after_redraw(on);
        }
        self.spread_deferred_interest(
            current,
            self.planned_interest_of_billing_row(current) - deferred_before,
        );
        self.principal_movements.push((on, -amount));
        self.charge_draw_day_interest(amount, on);
        if keeps_past {
            // The share of the draw that would have fallen on past instalments goes to the last instalment.
            self.recalculate_instalments(past, self.actual_balance_cutoff());
        } else if !starts_schedule && !self.changed_periods.spans.is_empty() && !self.is_interest_fixed() {
            // The plan charges every period in full, so recalculate to prorate the rescheduled ones.
            self.recalculate_instalments(self.first_instalment_due_after(on), self.actual_balance_cutoff());
        }
        self.apply_instalment_fees(on);
        if self.contract.interest_on == InterestOn::Balance {
            self.recalculate_instalments(0, Some(on));
        }
        Ok(())
    }

    /// Adds the interest for a draw's first day to the current instalment's `interest_settled`, if an earlier
    /// event on that day has moved the start of the current period to the next day.
    fn charge_draw_day_interest(&mut self, amount: Money, on: Day) {
        let applies = self.event_behaviour.draw_keeps_past_interest() && !self.is_interest_fixed();
        let current =
            self.current_instalment_index(on).filter(|index| applies && !self.is_interest_free_row(*index));
        let Some(index) = current else { return };
        let row = self.rows.get(index).filter(|row| on.plus_days(1) == Some(row.from));
        let Some((span, tomorrow)) = row.and_then(|row| Some((row.span?, row.from))) else { return };
        let mut exact = ExactInterest::default();
        exact.add_interest_on(
            amount,
            accrual::accrual_parameters(self.contract, self.rate_on(on)).factor(&span, on, tomorrow),
        );
        let interest = exact.round(self.contract);
        self.record_combined_subsidy_fraction(index, interest);
        if let Some(row) = self.rows.get_mut(index) {
            row.interest_settled += interest;
        }
    }

    /// Sets the start of the current period after a draw on a loan whose instalments a prepayment had removed.
    /// That prepayment has already charged interest for the earlier days. If it has charged for today too, the
    /// prepaid principal is still in today's balance, so the period starts tomorrow.
    fn set_period_start_after_redraw(&mut self, on: Day) {
        let accrues_on_balance =
            self.contract.interest_on == InterestOn::Balance && !self.is_interest_fixed();
        let is_prepaid_today =
            self.rows.iter().any(|row| row.kind == RowKind::Prepayment && row.due_on == on);
        let latest_movement = self.principal_movements.iter().map(|(day, _)| *day).fold(on, Day::max);
        let start = if accrues_on_balance && is_prepaid_today { latest_movement } else { on };
        let current = self.current_instalment_index(on).and_then(|index| self.rows.get_mut(index));
        if let Some(row) = current.filter(|_| self.event_behaviour.draw_keeps_past_interest()) {
            (row.from, row.planned_from) = (row.from.max(start), row.planned_from.max(on));
        }
    }

    /// Prepares the current period of a settled loan for a draw. The days before the draw keep the interest
    /// that the settlement charged, which can be less than the schedule's.
    fn reopen_settled_period(&mut self, on: Day) {
        if !self.is_settled_early || !self.event_behaviour.keeps_settlement_final() {
            return;
        }
        let follows_schedule = self.contract.interest_on == InterestOn::Schedule && !self.is_interest_fixed();
        let Some(index) = self.current_instalment_index(on) else { return };
        let Some(row) = self.rows.get(index) else { return };
        self.fixed_subsidies.remove(&row.key);
        if follows_schedule && row.from < on {
            self.freeze_interest_before(index, on, row.due.interest - row.interest_carried);
        }
    }

    /// Lowers the level (the constant amount) of each past instalment to the amount that it billed. An instalment that
    /// billed less, because little principal was left, would otherwise be assigned principal of a new draw.
    fn cap_past_instalment_amounts(&mut self, on: Day, starts_schedule: bool) {
        if !self.event_behaviour.draw_keeps_past_interest() {
            return;
        }
        let is_past =
            |row: &&mut ScheduleRow| row.kind == RowKind::Instalment && (row.due_on < on || starts_schedule);
        for row in self.rows.iter_mut().filter(is_past) {
            row.level = match row.level {
                ConstantAmount::Total(total) => {
                    ConstantAmount::Total(total.min(row.principal_scheduled() + row.due.interest))
                }
                ConstantAmount::Principal(principal) => {
                    ConstantAmount::Principal(principal.min(row.principal_scheduled()))
                }
            };
        }
    }

    /// Returns the number of rows that restructurings left before a bullet loan's current instalment. The
    /// plan has only that instalment.
    fn instalments_before_bullet(&self) -> usize {
        if self.terms.amortisation != Amortisation::Bullet || !self.event_behaviour.draw_keeps_past_interest()
        {
            return 0;
        }
        self.instalment_row_indices()
            .skip(self.schedule_start().prior_instalment_count)
            .count()
            .saturating_sub(1)
    }

    /// Freezes the fixed interest that the current period has accrued by a day, so that interest added to the
    /// period accrues only over its remaining days.
    pub(crate) fn freeze_accrued_fixed_interest(&mut self, on: Day) {
        if !self.is_interest_fixed() || !self.event_behaviour.draw_keeps_past_interest() {
            return;
        }
        let Some(index) = self.current_instalment_index(on) else { return };
        self.record_period_subsidy_fraction(index, ChargedDays::Before(on));
        if let Some(row) = self.rows.get_mut(index).filter(|row| row.from < on) {
            let [accrued, total] = [on, row.due_on]
                .map(|until| accrual::round_interest(self.contract, &prorated_planned_interest(row, until)));
            row.interest_settled += accrued;
            (row.interest_planned, row.from, row.planned_from) = (total - accrued, on, on);
        }
    }

    /// Returns the index of the first instalment that takes a share of a draw spread over the whole term. An
    /// instalment due on the day of the draw is included.
    fn first_instalment_for_draw(&self, on: Day) -> usize {
        if !self.contract.behaviour.bills_draw_on_same_day_instalment() {
            return self.first_instalment_due_after(on);
        }
        self.instalment_row_indices()
            .filter(|index| self.rows.get(*index).is_some_and(|row| row.due_on < on))
            .count()
    }

    /// Returns whether all instalments were due by this day and the terms define how to generate further
    /// ones.
    fn can_begin_new_schedule(&self, on: Day) -> bool {
        let last_due = self
            .instalment_row_indices()
            .filter_map(|index| self.rows.get(index))
            .map(|row| row.due_on)
            .max();
        matches!(self.contract.terms.timing, Timing::Regular { .. })
            // A prepayment of all principal can have removed every instalment.
            && last_due.map_or(self.event_behaviour.draw_keeps_past_interest(), |last| last <= on)
    }

    /// Starts a new schedule from the next draw, on the contractual terms and at the current rate.
    fn begin_schedule(&mut self) {
        self.later_schedules.push(ScheduleStart {
            prior_instalment_count: self.instalment_row_indices().count(),
            prior_draw_count: self.draws.len(),
        });
        self.terms.grace = self.contract.terms.grace;
        self.terms.timing = self.contract.terms.timing.clone();
        if let Timing::Regular { first_due_on, .. } = &mut self.terms.timing {
            *first_due_on = None;
        }
    }

    /// Returns the plan for all draws so far under the current terms.
    pub(crate) fn planned_instalments(&self) -> Result<Vec<Instalment>, LoanStatus> {
        let mut terms = self.terms.clone();
        terms.disbursements =
            self.draws.iter().skip(self.schedule_start().prior_draw_count).copied().collect();
        terms.principal =
            to_schedule_money(terms.disbursements.iter().map(|draw| from_schedule_money(draw.amount)).sum());
        terms.disbursed_on = self.schedule_start_date();
        // An empty list means the same, and allows machine integers.
        if matches!(terms.disbursements[..], [only] if only.on == terms.disbursed_on) {
            terms.disbursements.clear();
        }
        let mut planned = schedule(&terms).map_err(LoanStatus::Terms)?.instalments;
        let includes_due_day_draws = self.terms.later_draws == LaterDraws::WholeTerm
            && self.contract.behaviour.bills_draw_on_same_day_instalment();
        if includes_due_day_draws {
            Self::plan_draws_on_due_dates(&terms, &mut planned)?;
        }
        Ok(planned)
    }

    /// A further draw on a due date accrues interest from that date, but is included in the principal of that
    /// day's instalment as if it had been drawn the day before.
    fn plan_draws_on_due_dates(terms: &Terms, planned: &mut [Instalment]) -> Result<(), LoanStatus> {
        let is_instalment = |row: &Instalment| row.kind == fen_terms::RowKind::Instalment;
        let is_due = |on: Day| planned.iter().any(|row| is_instalment(row) && row.due == on);
        let mut before = terms.clone();
        let mut has_moved = false;
        for draw in before.disbursements.iter_mut().skip(1).filter(|draw| is_due(draw.on)) {
            draw.on = draw.on.plus_days(-1).unwrap_or(draw.on);
            has_moved = true;
        }
        if has_moved {
            let earlier = schedule(&before).map_err(LoanStatus::Terms)?.instalments;
            let earlier = earlier.iter().filter(|row| is_instalment(row));
            for (row, earlier) in planned.iter_mut().filter(|row| is_instalment(row)).zip(earlier) {
                row.principal = earlier.principal;
            }
        }
        Ok(())
    }

    fn apply_planned_instalment(
        &mut self,
        ordinal: usize,
        index: usize,
        before: Option<&Instalment>,
        after: &Instalment,
    ) {
        let principal = from_schedule_money(after.principal)
            - before.map_or(Money::ZERO, |row| from_schedule_money(row.principal));
        let interest = from_schedule_money(after.interest)
            - before.map_or(Money::ZERO, |row| from_schedule_money(row.interest));
        let is_in_grace = ordinal < usize::from(self.terms.grace.principal);
        let is_level = self.terms.amortisation == Amortisation::EqualInstalment && !is_in_grace;
        if index == self.rows.len() {
            let row = ScheduleRow::new(self.allocate_row_key(), RowKind::Instalment, after.from, after.due);
            self.rows.push(row);
        }
        let Some(row) = self.rows.get_mut(index) else { return };
        row.due.principal += principal;
        row.due.interest += interest;
        row.interest_planned += interest;
        row.level = match row.level {
            ConstantAmount::Total(total) if is_level => ConstantAmount::Total(total + principal + interest),
            ConstantAmount::Total(_) | ConstantAmount::Principal(_) => planned_constant_amount(row, is_level),
        };
    }

    /// Raises the level (the constant amount) of the last equal instalment to that of the previous one, if it
    /// is planned smaller. The last instalment repays the remaining principal in any case.
    fn raise_last_instalment_amount(&mut self) {
        let indices = self.instalment_indices_from(0);
        let [.., before, last] = indices.as_slice() else { return };
        let before = self.rows.get(*before).map(|row| row.level);
        if let (Some(ConstantAmount::Total(before)), Some(row)) = (before, self.rows.get_mut(*last)) {
            row.level = ConstantAmount::Total(before.max(row.principal_scheduled() + row.due.interest));
        }
    }

    fn add_down_payments(&mut self, before: &[Instalment], after: &[Instalment]) {
        let is_down_payment = |row: &&Instalment| row.kind == fen_terms::RowKind::DownPayment;
        let known = before.iter().filter(is_down_payment).count();
        for planned in after.iter().filter(is_down_payment).skip(known) {
            let mut row =
                ScheduleRow::new(self.allocate_row_key(), RowKind::DownPayment, planned.due, planned.due);
            row.due.principal = from_schedule_money(planned.principal);
            row.level = ConstantAmount::Principal(row.due.principal);
            self.rows.push(row);
        }
    }
}
