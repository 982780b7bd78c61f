//! Saves and restores the plan around a change of rate.

use super::{PlanBeforeRateChange, SavedPlanRow};
use crate::loan::lifecycle::LoanLifecycle;
use fen_terms::Day;

impl LoanLifecycle<'_> {
    /// Saves the plan, unless the previous event changed the rate on the same day.
    pub(in crate::loan) fn save_plan_before_rate_change(&mut self, rate_changed_on: Day) {
        let is_saved =
            self.plan_before_rate_change.as_ref().is_some_and(|plan| plan.rate_changed_on == rate_changed_on);
        if is_saved || !self.event_behaviour.ignores_unchanged_terms() {
            return;
        }
        let rows = self.rows.iter().filter(|row| row.due_on > rate_changed_on).map(|row| SavedPlanRow {
            row_key: row.key,
            constant_amount: row.level,
            interest: row.interest_planned,
            period_start: row.planned_from,
        });
        self.plan_before_rate_change =
            Some(PlanBeforeRateChange { rate_changed_on, rate: self.terms.rate, rows: rows.collect() });
    }

    /// Restores the saved plan if the loan has returned to its rate, and returns whether it did.
    pub(in crate::loan) fn restore_plan_if_rate_is_reversed(&mut self) -> bool {
        let rate = self.terms.rate;
        let Some(plan) = self.plan_before_rate_change.take_if(|plan| plan.rate == rate) else { return false };
        for planned in plan.rows {
            if let Some(row) = self.rows.iter_mut().find(|row| row.key == planned.row_key) {
                (row.level, row.interest_planned, row.planned_from) =
                    (planned.constant_amount, planned.interest, planned.period_start);
            }
        }
        true
    }
}
