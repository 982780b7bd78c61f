//! A rate change that is reversed on the same day.
//!
//! Solving the instalments again at the original rate would round them differently from the original plan. The
//! plan is therefore saved before a change of rate, and restored if the next events only return to that rate.

use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::row::ConstantAmount;
use fen_terms::{Day, Rate};

/// The instalments as they were planned before a day's first change of rate.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PlanBeforeRateChange {
    rate_changed_on: Day,
    rate: Rate,
    rows: Vec<SavedPlanRow>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct SavedPlanRow {
    row_key: u32,
    constant_amount: ConstantAmount,
    interest: Money,
    period_start: Day,
}

impl LoanLifecycle<'_> {
    /// Saves the plan, unless the previous event changed the rate on the same day.
    pub(crate) fn save_plan_before_rate_change(&mut self, rate_changed_on: Day) {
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
    pub(crate) fn restore_plan_if_rate_is_reversed(&mut self) -> bool {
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
