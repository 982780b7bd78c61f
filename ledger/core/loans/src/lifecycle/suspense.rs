//! The rules that hold a loan's interest, fees and penalties in suspense until they are paid.
//!
//! While a loan is in non-accrual, everything billed and unpaid is suspended. An event can end the non-accrual
//! without paying those amounts: a partial repayment, a rescheduling, a write-off. Before each event, the fold
//! therefore records the loan's days past due in each unpaid row, which keeps the peak value. A row whose peak
//! reaches the product's non-accrual threshold is **held**: its unpaid interest and charges stay in suspense, and
//! if they are waived or written off, they leave suspense without becoming income or expense.
//!
//! The rows store days because the threshold belongs to the product, which the fold does not read.

use super::LoanLifecycle;
use super::recognition::{RecognisedInterest, recognised_interest};
use crate::classes::Classes;
use crate::money::{Component, Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use fen_primitives::behaviour::Behaviour;
use fen_terms::Day;
use std::collections::BTreeMap;

/// Returns the kinds of charges that a behaviour version holds in suspense.
fn suspended_charges(behaviour: Behaviour) -> &'static [Component] {
    if behaviour.suspends_fees_until_paid() {
        &[Component::Fee, Component::Penalty]
    } else {
        &[Component::Penalty]
    }
}

/// Returns a row's unpaid fees or penalties, without an instalment fee that is not earned by a day.
fn unpaid_charge(row: &ScheduleRow, component: Component, until: Day) -> Money {
    (row.outstanding() - Parts::of(Component::Fee, row.fees_deferred(until).0))[component]
}

fn raise_peak_days_past_due<K: Ord>(marks: &mut BTreeMap<K, u32>, key: K, days: u32) {
    let mark = marks.entry(key).or_default();
    *mark = days.max(*mark);
}

impl LoanLifecycle<'_> {
    /// Records the loan's current days past due as the peak of each row that has billed, unpaid amounts.
    pub(crate) fn record_peak_days_past_due(&mut self, on: Day) {
        if !self.event_behaviour.suspends_income_until_paid() || self.sold.is_some() {
            return;
        }
        let days = self.days_past_due_for_non_accrual(on);
        for row in self.rows.iter().filter(|row| days > 0 && !row.is_settled()) {
            if row.due_on <= on {
                raise_peak_days_past_due(&mut self.interest_days_past_due_max, row.key, days);
            }
            for component in suspended_charges(self.event_behaviour) {
                if row.due_on <= on || row.outstanding_of(*component).is_positive() {
                    raise_peak_days_past_due(&mut self.charge_days_past_due_max, (row.key, *component), days);
                }
            }
        }
    }

    /// Returns the peak days past due of the unsettled rows. Arrears that are moved to a new row inherit it.
    pub(crate) fn peak_days_past_due(&self) -> u32 {
        let marks = self.rows.iter().map(|row| {
            let is_unpaid = row.outstanding().interest.is_positive();
            let interest = self.interest_days_past_due_max.get(&row.key).filter(|_| is_unpaid);
            let charge = |component| {
                let is_unpaid = unpaid_charge(row, component, self.penalties_accrued_to).is_positive();
                self.charge_days_past_due_max.get(&(row.key, component)).filter(|_| is_unpaid)
            };
            interest.max(charge(Component::Fee)).max(charge(Component::Penalty)).copied().unwrap_or(0)
        });
        marks.max().unwrap_or(0)
    }

    /// Records the peak days past due in the row that received the arrears of a rescheduling, and in those of earlier
    /// reschedulings, which keep their unbilled subsidy.
    pub(crate) fn raise_arrears_rows_peak_delinquency(&mut self, days: u32, on: Day) {
        if self.event_behaviour.suspends_income_until_paid() && days > 0 {
            for row in self.rows.iter().filter(|row| row.kind == RowKind::Arrears && row.due_on > on) {
                raise_peak_days_past_due(&mut self.interest_days_past_due_max, row.key, days);
            }
            raise_peak_days_past_due(&mut self.interest_days_past_due_max, self.arrears_row_key, days);
            for component in suspended_charges(self.event_behaviour) {
                let key = (self.arrears_row_key, *component);
                raise_peak_days_past_due(&mut self.charge_days_past_due_max, key, days);
            }
        }
    }

    /// Returns whether a payment has lowered the days past due below a row's recorded peak. The row's interest
    /// may still be held in suspense although the loan accrues again, so it must not become unbilled accrued
    /// interest again.
    pub(crate) fn has_days_past_due_fallen(&self, row: &ScheduleRow, on: Day) -> bool {
        self.interest_days_past_due_max
            .get(&row.key)
            .is_some_and(|days| *days > self.days_past_due_for_non_accrual(on))
    }

    /// Records that fees or penalties of a row were waived.
    pub(crate) fn record_waived_charges(&mut self, key: u32, waived: Parts) {
        if self.sold.is_some() || !self.event_behaviour.suspends_income_until_paid() {
            return;
        }
        for component in suspended_charges(self.event_behaviour) {
            let days = self.charge_days_past_due_max.get(&(key, *component));
            self.waived_charges.extend(days.map(|days| (*days, Parts::of(*component, waived[*component]))));
        }
    }

    /// Returns whether the buyer of the loan owes the borrower's full debt, so that none of it is doubtful.
    fn is_debt_owed_by_buyer(&self) -> bool {
        self.sold.is_some() && self.posting_behaviour.keeps_interest_before_sale()
    }

    fn is_held_in_suspense(&self, peak: Option<&u32>, classes: &Classes) -> bool {
        !self.is_debt_owed_by_buyer() && peak.is_some_and(|days| classes.is_non_accrual(*days))
    }

    fn is_charge_held_in_suspense(&self, row: &ScheduleRow, component: Component, classes: &Classes) -> bool {
        self.is_held_in_suspense(self.charge_days_past_due_max.get(&(row.key, component)), classes)
    }

    /// Returns whether a row's unpaid interest stays in suspense because of its peak days past due.
    pub(crate) fn is_interest_held_in_suspense(&self, row: &ScheduleRow, classes: &Classes) -> bool {
        self.is_held_in_suspense(self.interest_days_past_due_max.get(&row.key), classes)
    }

    /// Returns whether the rows' peak days past due affect the position, now or on a later day without a further event.
    pub(crate) fn depends_on_peak_days_past_due(&self, classes: &Classes, as_of: Day) -> bool {
        let is_held = |row: &ScheduleRow| {
            !row.is_settled() && self.is_charge_held_in_suspense(row, Component::Penalty, classes)
        };
        !self.suspends_all_income(classes, as_of) && self.rows.iter().any(is_held)
    }

    fn suspends_all_income(&self, classes: &Classes, as_of: Day) -> bool {
        classes.is_non_accrual(self.days_past_due_for_non_accrual(as_of)) && !self.is_debt_owed_by_buyer()
    }

    /// Returns the interest of each row that is recognised by a day.
    pub(crate) fn recognised_interest_by_row(
        &self,
        classes: &Classes,
        until: Day,
    ) -> impl Iterator<Item = RecognisedInterest> {
        self.rows.iter().map(move |row| {
            let mut interest = recognised_interest(row, until);
            let cancelled = self.forgiven_debt.cancelled_interest(row.key, classes);
            interest.earned -= cancelled;
            interest.waived -= cancelled;
            if self.is_interest_held_in_suspense(row, classes) {
                if row.kind == RowKind::Arrears && row.due_on > until {
                    // These arrears were billed before they were rescheduled, and remain a receivable.
                    interest.unpaid = row.outstanding().interest;
                    interest.earned += interest.unpaid;
                }
                interest.earned -= interest.written_off;
                interest.written_off = Money::ZERO;
            }
            interest
        })
    }

    /// Returns the interest, fees and penalties that are in suspense on a day.
    pub(crate) fn suspended_income(&self, classes: &Classes, as_of: Day) -> Parts {
        let is_all = self.suspends_all_income(classes, as_of);
        let until = self.written_off_on.map_or(as_of, |day| day.min(as_of));
        let mut suspended = Parts::ZERO;
        for (row, interest) in self.rows.iter().zip(self.recognised_interest_by_row(classes, until)) {
            if is_all || self.is_interest_held_in_suspense(row, classes) {
                suspended.interest += interest.unpaid;
            }
            for component in suspended_charges(self.posting_behaviour) {
                if is_all || self.is_charge_held_in_suspense(row, *component, classes) {
                    suspended[*component] += unpaid_charge(row, *component, until);
                }
            }
        }
        suspended
    }

    /// Returns the fees and penalties that were waived, and those that were written off, while they were in suspense.
    pub(crate) fn charges_cancelled_in_suspense(&self, classes: &Classes, until: Day) -> (Parts, Parts) {
        let waived = self.waived_charges.iter().filter(|(days, _)| classes.is_non_accrual(*days));
        let mut lost = Parts::ZERO;
        for row in &self.rows {
            if self.is_charge_held_in_suspense(row, Component::Fee, classes) {
                lost.fees += row.written_off.fees - row.fees_deferred(until).1;
            }
            if self.is_charge_held_in_suspense(row, Component::Penalty, classes) {
                lost.penalties += row.written_off.penalties;
            }
        }
        (waived.map(|(_, parts)| *parts).sum(), lost)
    }
}
