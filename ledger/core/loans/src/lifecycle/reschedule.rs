//! Changes to an existing schedule: shifted due dates, a new rate, more or fewer instalments, and principal
//! repaid outside the schedule.
//!
//! Each change solves new levels for the instalments from a given index onwards, based on the interest that
//! their periods actually accrue (see `levels`), and then recalculates them.

use super::LoanLifecycle;
use super::reprice::planned_constant_amount;
use crate::accrual;
use crate::contract::{InterestOn, Prepayment};
use crate::conversion::{from_schedule_money, to_schedule_money};
use crate::money::{Money, Parts};
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use crate::subsidy::ChargedDays;
use fen_terms::{
    Accrual, Amortisation, Day, FlatBase, Instalment, InterestMethod, Percent, Period, Rate, Terms, Timing,
    spans,
};
use num_rational::BigRational;

impl LoanLifecycle<'_> {
    /// Returns the index of the first instalment due after a day.
    pub(crate) fn first_instalment_due_after(&self, on: Day) -> usize {
        self.instalment_row_indices()
            .filter(|index| self.rows.get(*index).is_some_and(|row| row.due_on <= on))
            .count()
    }

    /// Returns the index of the first instalment still to be paid as scheduled. One due on that day counts if
    /// it is unpaid.
    fn first_open_instalment_on(&self, on: Day) -> usize {
        let is_past = |(ordinal, row): &(usize, &ScheduleRow)| {
            let open = row.outstanding();
            let is_billed = self.event_behaviour.keeps_closed_periods_closed()
                && ((open.principal + open.interest).is_zero() || Some(on) < self.instalments_final_before);
            let is_closed = is_billed || self.is_period_closed(*ordinal, row);
            row.due_on < on || (row.due_on == on && (row.is_settled() || row.has_waived_debt() || is_closed))
        };
        self.instalment_row_indices()
            .filter_map(|index| self.rows.get(index))
            .enumerate()
            .filter(is_past)
            .count()
    }

    /// Returns whether an instalment accrues no more, because a later schedule has taken over from it or the next
    /// instalment has already charged the days after it.
    fn is_period_closed(&self, ordinal: usize, row: &ScheduleRow) -> bool {
        let next = self
            .instalment_row_indices()
            .nth(ordinal.saturating_add(1))
            .and_then(|index| self.rows.get(index));
        let is_next_charged =
            next.is_some_and(|next| next.from > row.due_on && next.interest_settled.is_positive());
        self.event_behaviour.keeps_closed_periods_closed()
            && (row.span.is_none()
                || ordinal < self.schedule_start().prior_instalment_count
                || is_next_charged)
    }

    /// Moves the instalment due on `from` to `to`. Later instalments follow at whole periods from the new
    /// date.
    pub(crate) fn shift_due_date(&mut self, from: Day, to: Day, on: Day) -> Result<(), LoanStatus> {
        let old = self.due_dates();
        let first = old.iter().position(|day| *day == from).ok_or(LoanStatus::NoInstalmentDueThatDay)?;
        let before = first.checked_sub(1).and_then(|ordinal| old.get(ordinal)).copied();
        let before = before.unwrap_or(self.draws.first().map_or(Day::MIN, |draw| draw.on));
        if to <= before {
            return Err(LoanStatus::DueDatesMustRise);
        }
        if to == from && self.event_behaviour.ignores_unchanged_terms() {
            return Ok(());
        }
        let moved = old
            .iter()
            .skip(first)
            .enumerate()
            .map(|(count, day)| self.due_date_after_move(to, *day, from, count));
        let moved: Vec<Day> = moved.collect::<Option<_>>().ok_or(LoanStatus::DueDateOutOfRange)?;
        let mut start = before;
        let keeps_past = self.event_behaviour.keeps_past_days_when_moving_due_dates();
        let row = self.instalment_row_indices().nth(first).and_then(|index| self.rows.get(index));
        // An amount that was paid on its due date stays paid on that date, as on an overdue instalment.
        let is_billed = |row: &ScheduleRow| {
            row.paid.principal.is_positive()
                || row.paid.interest > row.paid_early.interest
                || row.has_waived_debt()
                || self.outstanding_principal().is_zero()
                || self.is_period_closed(first, row)
                || self.has_days_past_due_fallen(row, on)
                || self.has_new_fixed_rate_from(on)
        };
        let is_past = from < on || (from == on && row.is_some_and(is_billed));
        if keeps_past {
            if from <= on && row.is_some_and(ScheduleRow::is_settled) {
                return Err(LoanStatus::NoInstalmentDueThatDay);
            }
            // An overdue instalment needs at least one day in which to accrue again.
            let too_early = if is_past { on } else { on.plus_days(-1).unwrap_or(on) };
            if to <= too_early {
                return Err(LoanStatus::DueDateMustNotBePast);
            }
            start = start.max(too_early);
        }
        let moved = self.rolled_due_dates(moved.into_iter(), start);
        if keeps_past && is_past {
            // A schedule has only one bullet instalment, so an earlier schedule's bullet cannot move into the
            // current one.
            if self.terms.amortisation == Amortisation::Bullet && moved.len() > 1 {
                return Err(LoanStatus::NoInstalmentDueThatDay);
            }
            return self.defer_overdue_instalments(first, from, moved, on);
        }
        self.freeze_interest_of_repaid_loan(on);
        if self.is_settled_early && self.event_behaviour.keeps_settlement_final() {
            self.freeze_early_settlement_interest(on);
        } else if keeps_past && (from == on || moved.first() == Some(&on)) {
            self.freeze_interest_to_date(first, on);
        }
        self.move_instalment_due_dates(first, &old, &moved)
    }

    /// Returns whether fixed interest has a new rate from this day. A period that ends on it keeps the old rate, so
    /// prorating that period would charge further days at the old rate too.
    fn has_new_fixed_rate_from(&self, on: Day) -> bool {
        self.is_interest_fixed()
            && on.plus_days(-1).is_some_and(|yesterday| self.rate_on(yesterday) != self.rate_on(on))
    }

    /// Freezes the interest up to today of an instalment whose due date moves from or to today. If principal was paid
    /// in advance, an instalment that is due bills those days on the scheduled principal, while a settlement charges a
    /// future instalment on the lower actual principal. The move must not switch between these two bases.
    fn freeze_interest_to_date(&mut self, ordinal: usize, on: Day) {
        let Some(index) = self.instalment_row_indices().nth(ordinal) else { return };
        let [scheduled, actual] =
            [None, Some(on)].map(|as_of| self.exact_interest_until(index, on, as_of).round(self.contract));
        let follows_schedule = self.actual_balance_cutoff().is_none();
        if follows_schedule && actual < scheduled {
            let is_billed = self.rows.get(index).is_some_and(|row| row.due_on == on);
            self.freeze_interest_before(index, on, if is_billed { scheduled } else { actual });
        }
    }

    /// Freezes the interest and subsidy that an early settlement charged for the current period, which would
    /// otherwise be prorated again.
    fn freeze_early_settlement_interest(&mut self, on: Day) {
        let Some(index) = self.current_instalment_index(on) else { return };
        let Some(row) = self.rows.get_mut(index) else { return };
        // Deferred interest can have raised the instalment above its level.
        if let ConstantAmount::Total(total) = row.level {
            row.level = ConstantAmount::Total(total.max(row.principal_scheduled() + row.due.interest));
        }
        let (charged, is_started) = (row.due.interest - row.interest_carried, row.from < on);
        self.fixed_subsidies.insert(row.key, row.subsidised);
        if is_started && self.actual_balance_cutoff().is_none() && !self.is_interest_fixed() {
            self.freeze_interest_before(index, on, charged);
        }
    }

    /// With interest on the balance, freezes the current period's interest of a loan that is fully repaid,
    /// which a new rate or period would otherwise change.
    fn freeze_interest_of_repaid_loan(&mut self, on: Day) {
        let is_repaid = self.contract.interest_on == InterestOn::Balance
            && !self.is_settled_early
            && !self.is_interest_fixed()
            && self.outstanding_principal().is_zero();
        let current = self
            .current_instalment_index(on)
            .filter(|_| is_repaid && self.event_behaviour.keeps_settlement_final());
        let Some(index) = current else { return };
        // Today accrues only if it is the day of the last repayment, and the product charges that day.
        let until = self.principal_movements.iter().map(|(day, _)| *day).fold(on, Day::max);
        if self.rows.get(index).is_some_and(|row| row.from < until) {
            let accrued = (self.instalment_interest_to(index, on)
                - self.interest_from_earlier_periods(index))
            .clamp_to_non_negative();
            self.freeze_interest_before(index, until, accrued);
        }
    }

    /// Freezes the interest of an instalment's days before `until`, the day on which accrual restarts.
    pub(crate) fn freeze_interest_before(&mut self, index: usize, until: Day, interest: Money) {
        let is_due = self.rows.get(index).is_some_and(|row| row.due_on <= self.penalties_accrued_to);
        self.record_period_subsidy_fraction(
            index,
            if is_due { ChargedDays::All } else { ChargedDays::Before(until) },
        );
        let Some(row) = self.rows.get_mut(index) else { return };
        (row.from, row.interest_settled) = (until.min(row.due_on), interest);
    }

    /// Gives the instalments from index `first` new due dates, and recalculates their interest.
    fn move_instalment_due_dates(
        &mut self,
        first: usize,
        old: &[Day],
        moved: &[Day],
    ) -> Result<(), LoanStatus> {
        let prorates = self.event_behaviour.prorates_rescheduled_periods();
        let (kept, replaced) = old.split_at(first.min(old.len()));
        let row = self.instalment_row_indices().nth(first).and_then(|index| self.rows.get(index));
        let Some((key, from, days_before)) = row.map(|row| (row.key, row.due_on, row.planned_days())) else {
            return Ok(());
        };
        self.record_period_ending_on(from);
        if prorates {
            if !self.is_settled_early {
                self.fixed_subsidies.remove(&key);
            }
            // Arrears are due together with their instalment.
            for row in self.rows.iter_mut().filter(|row| row.kind == RowKind::Arrears) {
                let dates = replaced.iter().zip(moved).find(|(before, _)| **before == row.due_on);
                row.due_on = dates.map_or(row.due_on, |(_, after)| *after);
            }
        }
        let later = self
            .instalment_row_indices()
            .skip(first.saturating_add(1))
            .filter_map(|index| self.rows.get(index));
        // Holidays make periods of very different lengths, each charged by its days.
        let follows_holidays = self.contract.holidays.is_some() && self.terms.accrual == Accrual::Daily;
        let irregular: Vec<(u32, u64)> = later
            .filter(|row| follows_holidays || has_irregular_period(row))
            .map(|row| (row.key, row.planned_days()))
            .collect();
        self.set_due_dates([kept, moved].concat(), first)?;
        self.switch_bullet_to_daily();
        if prorates {
            self.prorate_period(first)?;
            // Later periods that an earlier move or a holiday made irregular have new lengths too.
            for (key, days_before) in irregular.into_iter().chain([(key, days_before)]) {
                self.prorate_fixed_interest(key, days_before);
            }
            self.defer_next_period_accrual_start(first);
        }
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        Ok(())
    }

    /// If an instalment is now due on a day that an earlier event has already charged, the next period starts
    /// after that day.
    fn defer_next_period_accrual_start(&mut self, ordinal: usize) {
        let index = self.instalment_row_indices().nth(ordinal);
        let row = index.and_then(|index| self.rows.get_mut(index));
        if let Some(row) = row.filter(|row| row.from > row.due_on) {
            let start = core::mem::replace(&mut row.from, row.due_on);
            self.set_accrual_start(ordinal.saturating_add(1), start);
        }
    }

    /// Scales a row's fixed interest to the new length of its period, so that the interest per day is unchanged.
    fn prorate_fixed_interest(&mut self, key: u32, days_before: u64) {
        if !self.is_interest_fixed() {
            return;
        }
        let Some(row) = self.rows.iter_mut().find(|row| row.key == key) else { return };
        let scale = crate::rational::ratio(row.planned_days(), days_before);
        let exact = crate::rational::money_to_rational(row.interest_planned.clamp_to_non_negative()) * scale;
        row.replan_interest(accrual::round_interest(self.contract, &exact));
    }

    fn due_date_after_move(&self, to: Day, old: Day, old_first: Day, count: usize) -> Option<Day> {
        match self.repayment_frequency() {
            Some(period) => to.plus_periods(period, u32::try_from(count).ok()?),
            None => to.plus_days(i64::from(old_first.days_until(old))),
        }
    }

    /// Returns the interval between due dates, if it is regular.
    pub fn repayment_frequency(&self) -> Option<Period> {
        match &self.terms.timing {
            Timing::Regular { period, .. } => Some(*period),
            Timing::Dates { period, .. } => *period,
        }
    }

    /// Assigns new due dates, and hence new periods, to the instalments from index `first`.
    fn set_due_dates(&mut self, mut due_dates: Vec<Day>, first: usize) -> Result<(), LoanStatus> {
        let is_instalment = |row: &&mut ScheduleRow| row.kind == RowKind::Instalment;
        for (row, due_on) in self.rows.iter_mut().filter(is_instalment).zip(&due_dates).skip(first) {
            row.due_on = *due_on;
        }
        let due_dates =
            due_dates.split_off(self.schedule_start().prior_instalment_count.min(due_dates.len()));
        self.terms.timing = Timing::Dates { due_dates, period: self.repayment_frequency() };
        self.sort_rows();
        self.assign_interest_periods(first)
    }

    /// Changes the rate from a given day. Equal instalments due after that day are solved again.
    pub(crate) fn change_rate(&mut self, percent: Percent, on: Day) -> Result<(), LoanStatus> {
        let rate = Rate { basis: self.terms.rate.basis, percent };
        if rate == self.terms.rate && self.event_behaviour.ignores_unchanged_terms() {
            return Ok(());
        }
        self.freeze_billed_subsidies(on);
        self.freeze_interest_of_repaid_loan(on);
        let is_flat = self.terms.interest == InterestMethod::Flat;
        if is_flat && !self.is_settled_early && self.event_behaviour.changes_flat_rate_from_its_date() {
            self.freeze_accrued_fixed_interest(on);
        }
        self.save_plan_before_rate_change(on);
        self.rates.push((on, rate));
        self.terms.rate = rate;
        if self.is_settled_early && self.event_behaviour.keeps_settlement_final() {
            // Only a further draw accrues at the new rate.
            let current = self.current_instalment_index(on).and_then(|index| self.rows.get(index));
            self.fixed_subsidies.extend(current.map(|row| (row.key, row.subsidised)));
            return Ok(());
        }
        self.switch_bullet_to_daily();
        let first = self.first_instalment_due_after(on);
        if !self.restore_plan_if_rate_is_reversed() {
            if is_flat && self.terms.amortisation != Amortisation::Bullet {
                self.recalculate_flat_interest(first);
            } else {
                self.solve_equal_instalment_amounts(first, rate)?;
            }
        }
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        Ok(())
    }

    /// Returns the principal that bears flat interest on a day: the amount lent or, once an event has fixed the
    /// interest again, the principal that remained then and the later draws.
    fn flat_principal_on(&self, day: Day) -> Money {
        let settled = if self.event_behaviour.keeps_settlement_final() { self.settled_draw_count } else { 0 };
        let first_draw = self.schedule_start().prior_draw_count.max(settled);
        let changed = &self.changed_periods;
        let is_fixed_again =
            changed.included_draw_count > first_draw && self.event_behaviour.keeps_flat_interest_base();
        let (remaining, first_draw) = if is_fixed_again {
            (changed.rescheduled_principal, changed.included_draw_count)
        } else {
            (Money::ZERO, first_draw)
        };
        let draws = self.draws.iter().skip(first_draw).filter(|draw| draw.on <= day);
        remaining + draws.map(|draw| from_schedule_money(self.flat_interest_base(draw.amount))).sum::<Money>()
    }

    /// Recalculates flat interest for the instalments from index `first`, at the new rate from their first accrual
    /// days. Their principal is unchanged.
    fn recalculate_flat_interest(&mut self, first: usize) {
        let schedule_start = self.schedule_start();
        let first_accruing =
            schedule_start.prior_instalment_count.saturating_add(usize::from(self.terms.grace.interest_free));
        let indices = self.instalment_indices_from(first.max(first_accruing));
        for index in indices {
            let Some(row) = self.rows.get(index) else { continue };
            let Some(span) = &row.span else { continue };
            let intervals = self.constant_balance_intervals(row.from, row.due_on, None).into_iter();
            let exact: BigRational = intervals
                .map(|(from, to)| {
                    let factor = accrual::interest_factor(self.contract, self.terms.rate, span, from, to);
                    crate::rational::money_to_rational(self.flat_principal_on(from)) * factor
                })
                .sum();
            let interest = accrual::round_interest(self.contract, &exact);
            let Some(row) = self.rows.get_mut(index) else { continue };
            (row.due.interest, row.interest_planned, row.planned_from) = (interest, interest, row.from);
            if self.event_behaviour.changes_flat_rate_from_its_date() {
                row.due.interest += row.interest_settled;
            }
            row.level = planned_constant_amount(row, matches!(row.level, ConstantAmount::Total(_)));
        }
    }

    /// Corrects the flat interest that a plan of the current schedule charges on a further draw.
    pub(crate) fn prorate_flat_interest_of_draw(
        &self,
        drawn: fen_terms::Money,
        on: Day,
        plan: &mut [Instalment],
    ) -> Result<(), LoanStatus> {
        let terms = Terms { disbursed_on: self.schedule_start_date(), ..self.terms.clone() };
        self.prorate_flat_interest(&terms, from_schedule_money(self.flat_interest_base(drawn)), on, plan)
    }

    /// Corrects the flat interest that the plan for `terms` charges on an amount from a day. The plan charges every
    /// listed period in full, but a rescheduling can have made a period shorter or longer.
    pub(crate) fn prorate_flat_interest(
        &self,
        terms: &Terms,
        base: Money,
        on: Day,
        plan: &mut [Instalment],
    ) -> Result<(), LoanStatus> {
        let is_flat =
            self.terms.interest == InterestMethod::Flat && self.terms.amortisation != Amortisation::Bullet;
        if !is_flat || self.changed_periods.spans.is_empty() {
            return Ok(());
        }
        let listed = spans(terms).map_err(LoanStatus::Terms)?.into_iter().enumerate();
        let accruing = listed.skip(usize::from(terms.grace.interest_free)).filter(|(_, span)| span.due > on);
        let base = crate::rational::money_to_rational(base);
        for (ordinal, span) in accruing {
            let [planned, charged] = [span, self.recorded_interest_span(span)].map(|span| {
                let factor =
                    accrual::interest_factor(self.contract, terms.rate, &span, span.from.max(on), span.due);
                accrual::round_interest(self.contract, &(&base * factor))
            });
            let mut instalments = plan.iter_mut().filter(|row| row.kind == fen_terms::RowKind::Instalment);
            if let Some(billing) = instalments.nth(ordinal.max(usize::from(terms.grace.interest))) {
                billing.interest = to_schedule_money(
                    (from_schedule_money(billing.interest) + charged - planned).clamp_to_non_negative(),
                );
            }
        }
        Ok(())
    }

    /// Returns the base on which flat interest is calculated for a draw.
    fn flat_interest_base(&self, drawn: fen_terms::Money) -> fen_terms::Money {
        match self.terms.flat_base {
            FlatBase::Financed => drawn.saturating_sub(self.terms.down_payment_of(drawn).unwrap_or_default()),
            FlatBase::Drawn => drawn,
        }
    }

    /// Extends or shortens the loan to `periods` instalments or, for a bullet loan with its single
    /// instalment, to that many periods. Under earlier behaviour versions, further instalments are added
    /// after the bullet instead.
    pub(crate) fn change_period_count(&mut self, periods: u16, on: Day) -> Result<(), LoanStatus> {
        if self.terms.amortisation == Amortisation::Bullet
            && self.contract.behaviour.changes_bullet_term_from_origination()
        {
            return self.change_bullet_term(periods, on);
        }
        let first = self.first_open_instalment_on(on);
        let target_count = self.schedule_start().prior_instalment_count.saturating_add(usize::from(periods));
        if target_count <= first {
            return Err(LoanStatus::PeriodsMustExceedPast);
        }
        let indices = self.instalment_indices_from(0);
        if target_count == indices.len() && self.event_behaviour.ignores_unchanged_terms() {
            return Ok(());
        }
        if first == indices.len() && self.event_behaviour.rejects_term_changes_after_maturity() {
            return Err(LoanStatus::PeriodsMustExceedPast);
        }
        let was_settled = self.settled_draw_count > self.schedule_start().prior_draw_count;
        if (self.is_settled_early || (was_settled && self.is_interest_fixed()))
            && self.event_behaviour.rejects_term_changes_after_settlement()
        {
            return Err(LoanStatus::InstalmentsPaidInAdvance);
        }
        let mut due_dates = self.due_dates();
        let period = self.repayment_frequency().ok_or(LoanStatus::PeriodMustBeKnown)?;
        let (anchor_index, anchor) =
            self.anchor_due_date(&due_dates, period).ok_or(LoanStatus::EventMustNotPrecedeDisbursement)?;
        while due_dates.len() < target_count {
            let count = u32::try_from(due_dates.len().saturating_sub(anchor_index)).unwrap_or(u32::MAX);
            let due_on = anchor.plus_periods(period, count).ok_or(LoanStatus::DueDateOutOfRange)?;
            due_dates.push(self.rolled_due_date_after(due_on, due_dates.last().copied().unwrap_or(anchor)));
        }
        due_dates.truncate(target_count);
        self.resize_instalment_rows(&indices, &due_dates)?;
        let billed = self.fixed_interest_due_on(first, on);
        self.set_due_dates(due_dates, first)?;
        self.solve_equal_instalment_amounts(first, self.terms.rate)?;
        let index = self.instalment_row_indices().nth(first);
        if let Some((row, (from, interest))) = index.and_then(|index| self.rows.get_mut(index)).zip(billed) {
            row.planned_from = from;
            row.replan_interest(interest);
        }
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        self.apply_instalment_fees(on);
        Ok(())
    }

    /// Returns the first day and the amount of an instalment's fixed interest, if its period ends on this day. A
    /// new term changes only the principal of that instalment.
    fn fixed_interest_due_on(&self, ordinal: usize, on: Day) -> Option<(Day, Money)> {
        let row = self.instalment_row_indices().nth(ordinal).and_then(|index| self.rows.get(index))?;
        let is_billed = row.due_on == on
            && self.is_interest_fixed()
            && self.event_behaviour.keeps_closed_periods_closed();
        is_billed.then_some((row.planned_from, row.interest_planned))
    }

    /// Changes a bullet loan's term, counted from disbursement. The loan falls due and accrues interest as if
    /// that term had been agreed at origination. After a prepayment or rescheduling, interest accrues from
    /// the day of that event.
    fn change_bullet_term(&mut self, periods: u16, on: Day) -> Result<(), LoanStatus> {
        let period = self.repayment_frequency().ok_or(LoanStatus::PeriodMustBeKnown)?;
        let start_date = self.schedule_start_date();
        // Reject the new term after an early settlement: the schedule would bill the settled amount's interest a second time.
        if self.early_settlements.iter().any(|settlement| settlement.settled_on >= start_date) {
            return Err(LoanStatus::InstalmentsPaidInAdvance);
        }
        let first_due_on = match &self.contract.terms.timing {
            Timing::Regular { first_due_on, .. } if self.later_schedules.is_empty() => *first_due_on,
            Timing::Regular { .. } | Timing::Dates { .. } => None,
        };
        self.terms.timing = Timing::Regular { periods, period, first_due_on };
        self.roll_due_dates(start_date)?;
        let terms = Terms { disbursed_on: start_date, ..self.terms.clone() };
        let due_on = spans(&terms).map_err(LoanStatus::Terms)?.last().map(|span| span.due);
        let due_on = due_on.ok_or(LoanStatus::PeriodsMustExceedPast)?;
        let indices = self.instalment_indices_from(self.schedule_start().prior_instalment_count);
        let first_draw = self.schedule_start().prior_draw_count;
        let first = self.instalment_row_indices().count().saturating_sub(1);
        let old_due_on = self.due_dates().last().copied().unwrap_or(due_on);
        if (old_due_on == on) != (due_on == on)
            && self.event_behaviour.keeps_past_days_when_moving_due_dates()
        {
            self.freeze_interest_to_date(first, on);
        }
        let last = indices.last().and_then(|index| self.rows.get_mut(*index));
        let last = last.ok_or(LoanStatus::EventMustNotPrecedeDisbursement)?;
        // A waiver or a repayment on the due date closes the instalment, whose principal would otherwise accrue again.
        let is_repaid_when_due = last.due_on == on
            && (last.is_settled() || last.paid.principal > last.paid_early.principal)
            && self.event_behaviour.keeps_closed_periods_closed();
        if last.due_on < on || due_on < on || last.has_waived_debt() || is_repaid_when_due {
            return Err(LoanStatus::PeriodsMustExceedPast);
        }
        last.due_on = due_on;
        let drawn: Money =
            self.draws.iter().skip(first_draw).map(|draw| from_schedule_money(draw.amount)).sum();
        let has_earlier_principal =
            last.principal_scheduled() > drawn && self.event_behaviour.charges_new_term_on_all_principal();
        let is_original_schedule = indices.len() == 1 && last.from == start_date && !has_earlier_principal;
        let is_prepaid = self.rows.iter().any(|row| row.kind == RowKind::Prepayment);
        if is_original_schedule && !is_prepaid {
            self.sort_rows();
            self.assign_interest_periods(first)?;
            let interest: Money =
                self.planned_instalments()?.iter().map(|row| from_schedule_money(row.interest)).sum();
            let last = self.instalment_row_indices().last().and_then(|index| self.rows.get_mut(index));
            if let Some(row) = last {
                (row.interest_planned, row.planned_from) = (interest, row.from);
            }
        } else {
            let due_dates = indices.iter().filter_map(|index| self.rows.get(*index)).map(|row| row.due_on);
            self.terms.timing = Timing::Dates { due_dates: due_dates.collect(), period: Some(period) };
            self.sort_rows();
            self.assign_interest_periods(first)?;
            self.solve_equal_instalment_amounts(first, self.terms.rate)?;
        }
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        self.apply_instalment_fees(on);
        Ok(())
    }

    /// Returns the index and date of the due date from which all later ones follow at whole periods. This is
    /// the first due date unless some were shifted.
    fn anchor_due_date(&self, due_dates: &[Day], period: Period) -> Option<(usize, Day)> {
        let due_dates = || due_dates.iter().enumerate();
        let mut anchors = due_dates()
            .map(|(ordinal, day)| (ordinal, *day))
            .skip(self.schedule_start().prior_instalment_count);
        anchors.find(|(ordinal, anchor)| {
            due_dates().skip(*ordinal).zip(0..).all(|((_, due_on), count)| {
                anchor.plus_periods(period, count).map(|day| self.rolled_to_business_day(day))
                    == Some(*due_on)
            })
        })
    }

    /// Removes the instalments beyond the new last one, or adds the missing ones.
    fn resize_instalment_rows(&mut self, indices: &[usize], due_dates: &[Day]) -> Result<(), LoanStatus> {
        let dropped: Vec<u32> = indices
            .iter()
            .skip(due_dates.len())
            .filter_map(|index| self.rows.get(*index))
            .map(|row| row.key)
            .collect();
        let has_payments = |row: &ScheduleRow| !row.paid.total().is_zero() || !row.credited.is_zero();
        if self.rows.iter().any(|row| dropped.contains(&row.key) && has_payments(row)) {
            return Err(LoanStatus::InstalmentsPaidInAdvance);
        }
        if let Some(last) = indices.get(due_dates.len().saturating_sub(1))
            && self.event_behaviour.keeps_charges_of_removed_instalments()
        {
            self.move_charges_to_row(&dropped, *last);
        }
        self.rows.retain(|row| !dropped.contains(&row.key));
        let mut previous = due_dates.get(indices.len().saturating_sub(1)).copied();
        for due_on in due_dates.iter().skip(indices.len()) {
            let row = ScheduleRow::new(
                self.allocate_row_key(),
                RowKind::Instalment,
                previous.unwrap_or(*due_on),
                *due_on,
            );
            self.rows.push(row);
            previous = Some(*due_on);
        }
        self.sort_rows();
        Ok(())
    }

    /// Adjusts the schedule after a prepayment of principal, to either fewer or smaller instalments.
    pub(crate) fn adjust_after_prepayment(&mut self, on: Day) -> Result<(), LoanStatus> {
        let first = self.first_instalment_due_after(on);
        match self.contract.prepayment {
            // A bullet loan's interest is fixed for its principal, so fix it again for the remaining
            // principal.
            Prepayment::ShortenTerm if self.terms.amortisation == Amortisation::Bullet => {
                self.solve_equal_instalment_amounts(first, self.rate_on(on))?;
            }
            Prepayment::SmallerInstalments => self.solve_equal_instalment_amounts(first, self.rate_on(on))?,
            Prepayment::ShortenTerm | Prepayment::KeepInstalments | Prepayment::FullSettlementOnly => {}
        }
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        let in_grace = self.rows_in_grace();
        let is_removable = |row: &ScheduleRow| {
            row.kind == RowKind::Instalment && row.due_on > on && !in_grace.contains(&row.key)
        };
        let is_empty_instalment = |row: &ScheduleRow| is_removable(row) && row.has_no_principal_or_interest();
        for row in self.rows.iter_mut().filter(|row| is_empty_instalment(row)) {
            row.drop_planned_fee();
        }
        let is_needed = |row: &ScheduleRow| {
            !is_removable(row) || row.due != Parts::ZERO || row.paid != Parts::ZERO || !row.credited.is_zero()
        };
        let last_needed = self.rows.iter().rfind(|row| row.kind == RowKind::Instalment && is_needed(row));
        let keeps_until =
            last_needed.map(|row| row.due_on).filter(|_| self.event_behaviour.keeps_periods_contiguous());
        self.rows.retain(|row| is_needed(row) || Some(row.due_on) < keeps_until);
        self.end_interest_grace_before_last_instalment();
        Ok(())
    }
}

/// Returns whether an instalment's period is longer or shorter than a whole period.
fn has_irregular_period(row: &ScheduleRow) -> bool {
    row.span.is_some_and(|span| span.charged.is_none())
}
