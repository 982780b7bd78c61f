//! Rescheduling of the outstanding debt: re-ageing, restructuring and re-amortisation.
//!
//! On the event date, all future instalments and the unpaid parts of past instalments are removed. The
//! principal is spread over new instalments starting at the first new due date. Past-due interest, fees and
//! penalties, and the interest accrued to date, go into a separate row that is due with the first new
//! instalment. Nothing is thus forgiven or capitalised, and nothing remains past due. Amounts paid in advance
//! stay paid, in a separate row. A re-amortisation uses the existing future due dates; otherwise the event
//! specifies new ones. Moving the due date of an overdue instalment works in the same way, but leaves earlier
//! instalments overdue.

use super::LoanLifecycle;
use crate::accrual;
use crate::contract::{InterestOn, SettlementDay};
use crate::conversion::from_schedule_money;
use crate::money::{Money, Parts};
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_terms::{Amortisation, Day, Grace, Percent, Period, Rate, Terms, Timing, spans};

/// The instalments that replace the outstanding debt.
struct NewSchedule {
    due_dates: Vec<Day>,
    period: Option<Period>,
    /// The new rate, if it changes.
    new_rate: Option<Percent>,
    /// The first due date that is moved, if earlier rows stay as they are.
    first_moved_due_date: Option<Day>,
    /// The number of new instalments without principal.
    principal_grace_periods: u16,
}

impl NewSchedule {
    fn from_due_dates(due_dates: Vec<Day>, period: Option<Period>) -> Self {
        Self { due_dates, period, new_rate: None, first_moved_due_date: None, principal_grace_periods: 0 }
    }
}

impl LoanLifecycle<'_> {
    /// Reschedules the outstanding debt over `periods` instalments, the first due on `first_due_on`.
    pub(crate) fn restructure(
        &mut self,
        first_due_on: Day,
        periods: u16,
        period: Option<Period>,
        new_rate: Option<Percent>,
        on: Day,
    ) -> Result<(), LoanStatus> {
        let period = period.or_else(|| self.repayment_frequency()).ok_or(LoanStatus::PeriodMustBeKnown)?;
        let due_dates = self.new_due_dates(first_due_on, periods, period, on)?;
        self.reschedule_debt(
            NewSchedule { new_rate, ..NewSchedule::from_due_dates(due_dates, Some(period)) },
            on,
        )
    }

    /// Reschedules the outstanding debt over the future instalments, keeping their due dates.
    pub(crate) fn reamortise(&mut self, on: Day) -> Result<(), LoanStatus> {
        let is_future = |row: &&ScheduleRow| row.kind == RowKind::Instalment && row.due_on > on;
        let due_dates: Vec<Day> = self.rows.iter().filter(is_future).map(|row| row.due_on).collect();
        if due_dates.is_empty() {
            return Err(LoanStatus::PeriodsMustExceedPast);
        }
        self.reschedule_debt(NewSchedule::from_due_dates(due_dates, self.repayment_frequency()), on)
    }

    /// Moves an overdue instalment, given by its index and due date, and all later ones to new due dates.
    pub(crate) fn defer_overdue_instalments(
        &mut self,
        first: usize,
        from: Day,
        due_dates: Vec<Day>,
        on: Day,
    ) -> Result<(), LoanStatus> {
        let kept = u16::try_from(first.saturating_sub(self.schedule_start().prior_instalment_count))
            .unwrap_or(u16::MAX);
        let principal_grace_periods = self.grace_in_instalments().principal.saturating_sub(kept);
        let schedule = NewSchedule::from_due_dates(due_dates, self.repayment_frequency());
        self.reschedule_debt(
            NewSchedule { first_moved_due_date: Some(from), principal_grace_periods, ..schedule },
            on,
        )
    }

    fn reschedule_debt(&mut self, schedule: NewSchedule, on: Day) -> Result<(), LoanStatus> {
        let NewSchedule {
            mut due_dates,
            period,
            new_rate: percent,
            first_moved_due_date,
            principal_grace_periods,
        } = schedule;
        if !self.outstanding_principal().is_positive() {
            return Err(LoanStatus::NothingOwed);
        }
        if self.has_interest_in_advance(on) {
            return Err(LoanStatus::InstalmentsPaidInAdvance);
        }
        if let Some(first_due_on) = due_dates.first() {
            self.record_period_ending_on(*first_due_on);
        }
        self.end_interest_deferral(on);
        let mark = self.peak_days_past_due().max(self.days_past_due_for_non_accrual(on));
        let accrued_subsidy = self.finalise_subsidies(on);
        let (arrears, credited) = self.take_unpaid_amounts(on, first_moved_due_date.unwrap_or(Day::MIN));
        self.finalise_instalments_before(on.plus_days(1).unwrap_or(on));
        self.raise_arrears_rows_peak_delinquency(mark, on);
        self.fixed_subsidies.extend(accrued_subsidy.map(|subsidy| (self.arrears_row_key, subsidy)));
        if let Some(from) = first_moved_due_date {
            // A moved instalment on which nothing was paid leaves no row on its old date.
            let start = self.schedule_start_date();
            let is_moved = |row: &ScheduleRow| {
                row.kind == RowKind::Instalment && row.due_on >= from && row.due_on > start
            };
            self.rows.retain(|row| !is_moved(row) || row.due != Parts::ZERO || row.paid != Parts::ZERO);
        }
        let past_due_dates: Vec<Day> =
            self.rows.iter().filter(|row| row.kind == RowKind::Instalment).map(|row| row.due_on).collect();
        let first = past_due_dates.len();
        let past_due_dates = past_due_dates.into_iter().skip(self.schedule_start().prior_instalment_count);
        let past = |grace: u16| grace.min(u16::try_from(past_due_dates.len()).unwrap_or(u16::MAX));
        let Grace { principal, interest, interest_free } = self.terms.grace;
        self.terms.grace = Grace {
            principal: if principal_grace_periods > 0 {
                past(u16::MAX).saturating_add(principal_grace_periods)
            } else {
                past(principal)
            },
            interest: past(interest),
            interest_free: past(interest_free),
        };
        for due_on in &due_dates {
            let row = ScheduleRow::new(self.allocate_row_key(), RowKind::Instalment, on, *due_on);
            self.rows.push(row);
        }
        due_dates.splice(0..0, past_due_dates);
        self.terms.timing = Timing::Dates { due_dates, period };
        if let Some(percent) = percent {
            let rate = Rate { basis: self.terms.rate.basis, percent };
            self.rates.push((on, rate));
            self.terms.rate = rate;
        }
        self.sort_rows();
        self.assign_interest_periods(first)?;
        self.prorate_period(first)?;
        let accrual_start = self.first_accrual_day(on);
        let first_due = self
            .instalment_row_indices()
            .nth(first)
            .and_then(|index| self.rows.get(index))
            .map(|row| row.due_on);
        // A plan must span at least one day. If the first instalment is due tomorrow, it still accrues
        // nothing.
        self.set_accrual_start(first, if Some(accrual_start) < first_due { accrual_start } else { on });
        self.solve_equal_instalment_amounts(first, self.terms.rate)?;
        self.set_accrual_start(first, accrual_start);
        self.add_arrears_to_new_schedule(first, arrears, credited, on);
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        self.apply_instalment_fees(on);
        Ok(())
    }

    /// Freezes the subsidy of billed rows and removes that of the instalments that are about to be replaced. Returns
    /// the subsidy on the interest accrued to date, or `None` if the arrears are subsidised like any other interest.
    fn finalise_subsidies(&mut self, on: Day) -> Option<Money> {
        if self.contract.subsidy.is_none() || !self.event_behaviour.keeps_past_subsidy() {
            return None;
        }
        self.freeze_billed_subsidies(on);
        let accrued = self
            .current_instalment_index(on)
            .map(|index| self.subsidy_on_interest(self.instalment_interest_to(index, on), index, on));
        for row in self.rows.iter_mut().filter(|row| row.kind == RowKind::Instalment && row.due_on > on) {
            row.due.interest -= core::mem::take(&mut row.subsidised);
        }
        Some(accrued.unwrap_or_default())
    }

    /// Returns the first accrual day of the new instalments. If the settlement day accrues interest, that
    /// interest belongs to the arrears. Earlier behaviour versions accrue it twice.
    fn first_accrual_day(&self, on: Day) -> Day {
        let has_accrued = self.contract.settlement_day == SettlementDay::BearsInterest
            && self.contract.behaviour.accrues_once_on_restructuring_day();
        if has_accrued { on.plus_days(1).unwrap_or(on) } else { on }
    }

    /// Returns whether interest was paid that has not accrued yet. The new instalments would charge it again.
    fn has_interest_in_advance(&self, on: Day) -> bool {
        let current = self.current_instalment_index(on);
        let is_net_of_subsidy = self.contract.interest_on == InterestOn::Schedule
            && self.event_behaviour.counts_advance_interest_net_of_subsidy();
        self.rows.iter().enumerate().any(|(index, row)| {
            let mut accrued =
                if Some(index) == current { self.instalment_interest_to(index, on) } else { Money::ZERO };
            if is_net_of_subsidy {
                accrued -= self.subsidy_on_interest(accrued, index, on);
            }
            row.kind == RowKind::Instalment && row.due_on > on && row.paid.interest > accrued
        })
    }

    /// Returns the due dates of the new instalments. A bullet loan has only the last one.
    fn new_due_dates(
        &self,
        first_due_on: Day,
        periods: u16,
        period: Period,
        on: Day,
    ) -> Result<Vec<Day>, LoanStatus> {
        let timing = Timing::Regular { periods, period, first_due_on: Some(first_due_on) };
        let terms = Terms { timing, disbursed_on: on, ..self.terms.clone() };
        let spans = spans(&terms).map_err(LoanStatus::Terms)?;
        let due_dates = self.rolled_due_dates(spans.iter().map(|span| span.due), on);
        match (self.terms.amortisation, due_dates.last()) {
            (Amortisation::Bullet, Some(last)) => Ok(vec![*last]),
            _ => Ok(due_dates),
        }
    }

    /// Removes the unpaid amounts from the rows up to a day, and removes the later instalments; amounts paid
    /// in advance on those remain as a prepayment. Returns the past-due or accrued interest, fees and
    /// penalties, and the principal that had been credited back. Rows due before `from` are unchanged.
    fn take_unpaid_amounts(&mut self, on: Day, from: Day) -> (Parts, Money) {
        let is_later = |row: &ScheduleRow| row.kind == RowKind::Instalment && row.due_on > on;
        let interest = self.accrued(on) + self.one_day_overdue_interest(on, from);
        let mut arrears = Parts { interest, ..Parts::ZERO };
        let uses_corrected_rules = self.contract.behaviour.bills_deferred_interest_once();
        // Interest that prepaid instalments carried over to later ones is now either in the arrears or paid.
        let has_carried =
            uses_corrected_rules && self.rows.iter().any(|row| row.interest_carried.is_positive());
        let mut credited = Money::ZERO;
        let is_kept = |key| self.rows.iter().any(|row| row.key == key && row.due_on < from);
        let unpaid: Vec<Option<Money>> = (self.charges.iter())
            .map(|charge| self.charge_unpaid(charge.event).filter(|_| !is_kept(charge.row_key)))
            .collect();
        let key = self.allocate_row_key();
        for row in self.rows.iter_mut().filter(|row| row.due_on >= from) {
            let mut open = row.outstanding();
            if is_later(row) {
                arrears.fees += (open.fees - row.fee_planned).clamp_to_non_negative();
                arrears.penalties += open.penalties;
                credited += row.unpaid_credited_principal();
                if row.paid != Parts::ZERO {
                    (row.kind, row.span, row.due_on) = (RowKind::Prepayment, None, on);
                    row.credited -= row.unpaid_credited_principal();
                    row.due = row.due - open;
                    row.fee_planned = row.fee_planned.min(row.due.fees);
                    row.level = ConstantAmount::Principal(row.principal_scheduled());
                }
                continue;
            }
            let credited_part = open.principal.min(row.credited).clamp_to_non_negative();
            row.credited -= credited_part;
            credited += credited_part;
            row.due = row.due - open;
            row.fee_planned = row.fee_planned.min(row.due.fees);
            let is_carrying = has_carried && row.kind == RowKind::Instalment;
            if !open.principal.is_zero() || !open.interest.is_zero() || is_carrying {
                // The row's period accrues nothing further here; its interest is in the arrears.
                (row.span, row.level) = (None, ConstantAmount::Principal(row.principal_scheduled()));
                row.interest_planned = row.due.interest;
                if uses_corrected_rules {
                    row.interest_settled = Money::ZERO;
                }
            }
            open.principal = Money::ZERO;
            arrears += open;
        }
        let is_empty_arrears = |row: &ScheduleRow| {
            row.kind == RowKind::Arrears && row.due == Parts::ZERO && row.paid == Parts::ZERO
        };
        self.rows.retain(|row| !is_later(row) && !is_empty_arrears(row));
        for (charge, unpaid) in self.charges.iter_mut().zip(unpaid) {
            if let Some(unpaid) = unpaid.filter(|unpaid| unpaid.is_positive()) {
                charge.amount = charge.waived + unpaid;
                charge.row_key = key;
            }
        }
        self.arrears_row_key = key;
        (arrears, credited)
    }

    /// If the new instalments accrue from tomorrow, returns today's interest on principal that is due and not
    /// covered by any instalment's interest.
    fn one_day_overdue_interest(&self, on: Day, from: Day) -> Money {
        let tomorrow = self.first_accrual_day(on);
        if tomorrow == on || on < self.overdue_accrues_until() {
            return Money::ZERO;
        }
        let overdue: Money = self
            .rows
            .iter()
            .filter(|row| (from..=on).contains(&row.due_on))
            .map(ScheduleRow::outstanding_principal)
            .sum();
        let factor = accrual::overdue_interest_factor(self.contract, &self.rate_on(on), on, tomorrow);
        accrual::round_interest(
            self.contract,
            &(crate::rational::money_to_rational(overdue.clamp_to_non_negative()) * factor),
        )
    }

    /// Sets the first accrual day of the instalment with index `first` to `on`.
    pub(crate) fn set_accrual_start(&mut self, first: usize, on: Day) {
        let index = self.instalment_row_indices().nth(first);
        if let Some(row) = index.and_then(|index| self.rows.get_mut(index)) {
            row.from = on;
        }
    }

    /// Distributes credited-back principal evenly over the new instalments, and adds the arrears row
    /// alongside the first.
    fn add_arrears_to_new_schedule(&mut self, first: usize, arrears: Parts, credited: Money, on: Day) {
        let indices = self.instalment_indices_from(first);
        let mode = self.contract.terms.rounding.mode;
        let count = u128::try_from(indices.len()).unwrap_or(u128::MAX).max(1);
        let share = mode.divide(credited.to_amount().get(), count, fen_terms::Money::new(1));
        let share = share.map_or(credited, from_schedule_money);
        let mut remainder = credited;
        for (ordinal, index) in indices.iter().enumerate() {
            let is_last = ordinal.saturating_add(1) == indices.len();
            let Some(row) = self.rows.get_mut(*index) else { continue };
            let part = if is_last { remainder } else { share.min(remainder) };
            row.credited += part;
            row.due.principal += part;
            remainder -= part;
        }
        let Some(due_on) = indices.first().and_then(|index| self.rows.get(*index)).map(|row| row.due_on)
        else {
            return;
        };
        if !arrears.total().is_zero() {
            let mut row = ScheduleRow::new(self.arrears_row_key, RowKind::Arrears, on, due_on);
            row.due = arrears;
            self.rows.push(row);
            self.sort_rows();
        }
    }
}
