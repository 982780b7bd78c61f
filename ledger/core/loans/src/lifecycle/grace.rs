//! Grace on interest: initial periods that are free of interest, and those whose interest is deferred to the
//! first instalment after them.
//!
//! Deferred interest accrues like any other, and only its billing waits. It is not stored: it is the interest
//! of the earlier periods less what their rows billed. An event that replaces the schedule or settles the loan
//! ends the deferral, and moves that interest into the current instalment.

use super::LoanLifecycle;
use crate::accrual;
use crate::accrual::ExactInterest;
use crate::contract::InterestOn;
use crate::money::Money;
use crate::rational::{money_to_rational, ratio};
use crate::row::{ConstantAmount, RowKind};
use fen_terms::Day;

impl LoanLifecycle<'_> {
    /// Returns the position of an instalment within its schedule, given its position among all instalments.
    fn position_in_schedule(&self, ordinal: usize) -> usize {
        ordinal.saturating_sub(self.schedule_start_for(ordinal).prior_instalment_count)
    }

    /// Returns the position among the instalments of the row with this index.
    fn instalment_ordinal(&self, index: usize) -> usize {
        self.instalment_row_indices().take_while(|earlier| *earlier < index).count()
    }

    /// Returns whether the period of an instalment is free of interest.
    pub(crate) fn is_interest_free_instalment(&self, ordinal: usize) -> bool {
        self.position_in_schedule(ordinal) < usize::from(self.grace_in_instalments().interest_free)
    }

    /// Returns whether a later instalment bills the interest of this one.
    pub(crate) fn instalment_defers_interest(&self, ordinal: usize) -> bool {
        self.position_in_schedule(ordinal) < usize::from(self.grace_in_instalments().interest)
            && !(self.event_behaviour.honours_interest_grace()
                && self.instalment_row_indices().nth(ordinal.saturating_add(1)).is_none())
    }

    /// Returns whether the row with this index accrues interest that a later instalment bills.
    pub(crate) fn row_defers_interest(&self, index: usize) -> bool {
        self.event_behaviour.honours_interest_grace()
            && self.instalment_defers_interest(self.instalment_ordinal(index))
    }

    /// Returns whether the row with this index accrues nothing between its due dates.
    pub(crate) fn is_interest_free_row(&self, index: usize) -> bool {
        self.terms.grace.interest_free > 0
            && self.event_behaviour.honours_interest_grace()
            && self.is_interest_free_instalment(self.instalment_ordinal(index))
    }

    /// Returns the indices of the earlier rows whose interest is still deferred when an instalment starts.
    pub(crate) fn rows_deferring_interest_to(&self, index: usize) -> Vec<usize> {
        let grace = usize::from(self.grace_in_instalments().interest);
        if grace == 0 || !self.event_behaviour.honours_interest_grace() {
            return Vec::new();
        }
        let ordinal = self.instalment_ordinal(index);
        let place = self.position_in_schedule(ordinal);
        let count = if place <= grace { place } else { 0 };
        self.instalment_row_indices().skip(ordinal.saturating_sub(count)).take(count).collect()
    }

    /// Returns the exact interest that earlier periods have deferred to the instalment with this index.
    pub(crate) fn exact_deferred_interest(&self, index: usize, as_of: Option<Day>) -> ExactInterest {
        let mut deferred = ExactInterest::default();
        for earlier in self.rows_deferring_interest_to(index) {
            let Some(row) = self.rows.get(earlier) else { continue };
            deferred.add_exact(self.exact_interest_until(earlier, row.due_on, as_of));
            deferred = deferred.saturating_sub(row.due.interest);
        }
        deferred
    }

    /// Returns the interest that earlier periods have deferred to the instalment with this index, rounded.
    pub(crate) fn deferred_interest(&self, index: usize) -> Money {
        self.exact_deferred_interest(index, self.actual_balance_cutoff()).round(self.contract)
    }

    /// Returns the interest of earlier periods that an instalment has taken over, whether deferred or carried.
    pub(crate) fn interest_from_earlier_periods(&self, index: usize) -> Money {
        self.rows.get(index).map_or(Money::ZERO, |row| row.interest_carried) + self.deferred_interest(index)
    }

    /// Ends the deferral of interest. The current instalment takes over what was deferred, and the earlier
    /// ones are closed as billed.
    pub(crate) fn end_interest_deferral(&mut self, on: Day) {
        if self.grace_in_instalments().interest == 0 || !self.event_behaviour.honours_interest_grace() {
            return;
        }
        self.freeze_subsidies_for_grace_change(on);
        if let Some(index) = self.current_instalment_index(on) {
            let deferred = self.deferred_interest(index);
            self.record_deferred_subsidy_fraction(index);
            if let Some(row) = self.rows.get_mut(index) {
                row.interest_settled += deferred;
            }
            if self.instalment_defers_interest(self.instalment_ordinal(index)) {
                self.move_paid_interest_to_current(index);
            }
        }
        let affected = usize::from(self.terms.grace.interest).saturating_add(1);
        let indices: Vec<usize> = self
            .instalment_row_indices()
            .skip(self.schedule_start().prior_instalment_count)
            .take(affected)
            .collect();
        for index in indices {
            if let Some(row) = self.rows.get_mut(index).filter(|row| row.due_on <= on) {
                row.span = None;
            }
        }
        self.terms.grace.interest = 0;
        self.finalise_instalments_before(on.plus_days(1).unwrap_or(on));
        self.recalculate_interest_on_balance(on);
    }

    /// Freezes the billed subsidies before the grace period changes. After a rate change, a row's subsidy
    /// depends on which periods deferred interest to that row.
    pub(crate) fn freeze_subsidies_for_grace_change(&mut self, on: Day) {
        if self.subsidises_by_day && self.contract.terms.grace.interest > 0 {
            self.freeze_billed_subsidies(on);
        }
    }

    /// Moves the interest paid on future instalments to the current instalment, which is about to bill that
    /// interest. Applies only with interest on the balance, where an advance payment records the interest
    /// accrued so far on the first instalment that bills any interest.
    pub(crate) fn move_paid_interest_to_current(&mut self, current: usize) {
        if self.contract.interest_on != InterestOn::Balance {
            return;
        }
        let mut paid = Money::ZERO;
        for row in self.rows.iter_mut().skip(current).filter(|row| row.kind == RowKind::Instalment) {
            paid += core::mem::take(&mut row.paid.interest);
            row.paid_early.interest = Money::ZERO;
        }
        if let Some(row) = self.rows.get_mut(current) {
            (row.paid.interest, row.paid_early.interest) = (paid, paid);
            row.due.interest = row.due.interest.max(paid);
        }
    }

    /// Raises the fixed interest of each deferring instalment to what an advance payment has billed on it, after a
    /// change has lowered that interest. Like any other instalment, it keeps the interest that was paid.
    pub(crate) fn keep_paid_deferred_interest(&mut self, on: Day) {
        if !self.is_interest_fixed() || self.contract.interest_on != InterestOn::Balance {
            return;
        }
        let future = self.instalment_row_indices().skip(self.first_instalment_due_after(on));
        let deferring: Vec<usize> = future.take_while(|index| self.row_defers_interest(*index)).collect();
        for index in deferring {
            let interest = self.whole_period_interest(index);
            if let Some(row) = self.rows.get_mut(index) {
                row.interest_planned += (row.paid.interest - interest).clamp_to_non_negative();
            }
        }
    }

    /// Returns the index of the instalment that bills the deferred interest, unless it precedes instalment
    /// `first`.
    pub(crate) fn deferred_interest_billing_row(&self, first: usize) -> Option<usize> {
        let grace = usize::from(self.grace_in_instalments().interest);
        let ordinal = self.schedule_start().prior_instalment_count.saturating_add(grace);
        let is_pending = grace > 0 && first <= ordinal && self.event_behaviour.honours_interest_grace();
        is_pending.then(|| self.instalment_row_indices().nth(ordinal)).flatten()
    }

    /// Returns the planned interest of the instalment that bills the deferred interest.
    pub(crate) fn planned_interest_of_billing_row(&self, first: usize) -> Money {
        let row = self.deferred_interest_billing_row(first).and_then(|index| self.rows.get(index));
        row.map_or(Money::ZERO, |row| row.interest_planned)
    }

    /// If the interest is fixed, spreads `amount` of deferred interest over the periods from `first` in which
    /// it accrues, in proportion to their days. A plan initially assigns all deferred interest to the
    /// instalment that bills it.
    pub(crate) fn spread_deferred_interest(&mut self, first: usize, amount: Money) {
        let Some(billing) = self.deferred_interest_billing_row(first).filter(|_| self.is_interest_fixed())
        else {
            return;
        };
        let days_of = |index: usize| self.rows.get(index).map(|row| (index, row.planned_days()));
        let accruing = self.instalment_row_indices().skip(first).filter(|index| *index <= billing);
        let days: Vec<(usize, u64)> =
            accruing.filter(|index| !self.is_interest_free_row(*index)).filter_map(days_of).collect();
        let total = days.iter().fold(0_u64, |sum, (_, days)| sum.saturating_add(*days));
        let mut moved = Money::ZERO;
        for (index, days) in days.into_iter().filter(|(index, _)| *index < billing) {
            let part = accrual::round_interest(
                self.contract,
                &(money_to_rational(amount.clamp_to_non_negative()) * ratio(days, total)),
            );
            let part = part.min(amount - moved).clamp_to_non_negative();
            if let Some(row) = self.rows.get_mut(index) {
                row.interest_planned += part;
                moved += part;
            }
        }
        if let Some(row) = self.rows.get_mut(billing) {
            row.interest_planned -= moved;
        }
    }

    /// Adds the interest that earlier periods deferred to a new plan for the instalments from `first`, which
    /// does not include it. That interest is due in addition to the equal instalment amount.
    pub(crate) fn plan_deferred_interest(&mut self, first: usize) {
        let Some((billing, start)) =
            self.deferred_interest_billing_row(first).zip(self.instalment_row_indices().nth(first))
        else {
            return;
        };
        self.spread_deferred_interest(first, self.planned_interest_of_billing_row(first));
        let deferred = self.deferred_interest(start);
        if let Some(ConstantAmount::Total(total)) = self.rows.get_mut(billing).map(|row| &mut row.level) {
            *total += deferred;
        }
    }

    /// Shortens the deferral of interest if a prepayment has removed the instalment that was to bill it. A schedule
    /// whose last instalment defers its interest cannot be planned again.
    pub(crate) fn end_interest_grace_before_last_instalment(&mut self) {
        if self.event_behaviour.honours_interest_grace() && self.grace_in_instalments().interest > 0 {
            let count =
                self.instalment_row_indices().skip(self.schedule_start().prior_instalment_count).count();
            let grace_max = u16::try_from(count.saturating_sub(1)).unwrap_or(u16::MAX);
            self.terms.grace.interest = self.terms.grace.interest.min(grace_max);
        }
    }

    /// Returns the keys of the instalments that must not be removed even if nothing is due on them, because the
    /// grace period is measured in instalments.
    pub(crate) fn rows_in_grace(&self) -> Vec<u32> {
        let grace = self.grace_in_instalments();
        let count = usize::from(grace.interest.max(grace.interest_free));
        let count = if self.event_behaviour.honours_interest_grace() { count } else { 0 };
        let indices =
            self.instalment_row_indices().skip(self.schedule_start().prior_instalment_count).take(count);
        indices.filter_map(|index| self.rows.get(index)).map(|row| row.key).collect()
    }
}
