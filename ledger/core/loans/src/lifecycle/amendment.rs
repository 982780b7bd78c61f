//! Rules shared by all changes to a schedule: advance payments are reallocated to the new schedule, a concession to an
//! overdue borrower starts the watch period, a period of irregular length is prorated, and due dates stay distinct.

use super::{LoanEventEffect, LoanLifecycle};
use crate::product::percent_exceeds;
use crate::row::RowKind;
use crate::status::LoanStatus;
use fen_terms::{Day, Span, Terms, Timing, spans};

impl LoanLifecycle<'_> {
    /// Applies a change of due dates, rate or number of instalments.
    pub(crate) fn amend_schedule(
        &mut self,
        effect: &mut LoanEventEffect,
        change: impl FnOnce(&mut Self) -> Result<(), LoanStatus>,
    ) -> Result<(), LoanStatus> {
        let on = effect.on;
        let (days_past_due, rate, before) = (self.days_past_due(on), self.terms.rate, self.due_dates());
        if !before.contains(&on) && self.event_behaviour.keeps_closed_periods_closed() {
            // An instalment that the change makes due today is not final yet.
            self.instalments_final_before = self.instalments_final_before.min(Some(on));
        }
        self.settle_if_fully_repaid(on);
        let advance = self.unallocate_advance_payments(on);
        change(self)?;
        self.keep_paid_deferred_interest(on);
        if !advance.paid_instalment_keys().all(|key| self.rows.iter().any(|row| row.key == key)) {
            return Err(LoanStatus::InstalmentsPaidInAdvance);
        }
        let rest =
            self.reallocate_advance_payments(&advance, effect) + self.settle_if_covered_by_advance(effect);
        self.add_overpayment(rest, on);
        let after = self.due_dates();
        let is_deferred = after > before || after.last() > before.last();
        let is_cheaper = percent_exceeds(rate.percent, self.terms.rate.percent);
        if is_deferred || is_cheaper || self.days_past_due(on) < days_past_due {
            self.start_probation_after_concession(on, days_past_due);
        }
        Ok(())
    }

    /// Starts the watch period if the borrower was overdue.
    pub(crate) fn start_probation_after_concession(&mut self, on: Day, days_past_due: u32) {
        if days_past_due > 0 && self.event_behaviour.watches_after_any_concession() {
            self.start_probation(on, days_past_due);
        }
    }

    /// Returns the due dates of all instalments.
    pub fn due_dates(&self) -> Vec<Day> {
        let mut dates = Vec::with_capacity(self.rows.len());
        dates.extend(self.rows.iter().filter(|row| row.kind == RowKind::Instalment).map(|row| row.due_on));
        dates
    }

    /// Rolls a due date to a business day after the previous due date or the disbursement. If the holiday
    /// convention does not give such a day, uses the first business day after `previous`.
    pub(crate) fn rolled_due_date_after(&self, day: Day, previous: Day) -> Day {
        let rolled = self.rolled_to_business_day(day);
        match &self.contract.holidays {
            Some(holidays) if rolled <= previous && self.event_behaviour.separates_rolled_due_dates() => {
                holidays.business_day_after(previous)
            }
            Some(_) | None => rolled,
        }
    }

    /// Rolls consecutive due dates, the first of which follows `start`.
    pub(crate) fn rolled_due_dates(&self, days: impl Iterator<Item = Day>, start: Day) -> Vec<Day> {
        let roll = |previous: &mut Day, day| {
            *previous = self.rolled_due_date_after(day, *previous);
            Some(*previous)
        };
        days.scan(start, roll).collect()
    }

    /// Records how the period that ends on a due date is charged, before that date changes. If a later change
    /// restores the period's dates, it is charged as before.
    pub(crate) fn record_period_ending_on(&mut self, due_on: Day) {
        let row = self.rows.iter().find(|row| row.kind == RowKind::Instalment && row.due_on == due_on);
        if let Some(span) = row.and_then(|row| row.span) {
            self.record_rescheduled_period(span);
        }
    }

    /// Charges the instalment with this index like the first period of a new loan: in full if it is exactly
    /// one period long, and otherwise pro rata.
    pub(crate) fn prorate_period(&mut self, ordinal: usize) -> Result<(), LoanStatus> {
        let row = self.instalment_row_indices().nth(ordinal).and_then(|index| self.rows.get(index));
        let Some(span) = row.and_then(|row| row.span) else { return Ok(()) };
        let timing = Timing::Dates { due_dates: vec![span.due], period: self.repayment_frequency() };
        let terms = Terms { timing, disbursed_on: span.from, ..self.terms.clone() };
        for span in spans(&terms).map_err(LoanStatus::Terms)? {
            self.record_rescheduled_period(span);
        }
        self.assign_interest_periods(ordinal)
    }

    fn record_rescheduled_period(&mut self, span: Span) {
        let is_new = !self.changed_periods.spans.iter().any(|known| has_same_dates(known, &span));
        if is_new && self.event_behaviour.prorates_rescheduled_periods() {
            self.changed_periods.spans.push(span);
        }
    }

    /// Returns the span recorded for a period's dates by an earlier rescheduling, or `span` itself if there is none.
    pub(crate) fn recorded_interest_span(&self, span: Span) -> Span {
        self.changed_periods.spans.iter().copied().find(|known| has_same_dates(known, &span)).unwrap_or(span)
    }
}

fn has_same_dates(one: &Span, other: &Span) -> bool {
    (one.from, one.due) == (other.from, other.due)
}
