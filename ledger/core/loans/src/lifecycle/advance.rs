//! Payments in advance on a loan whose interest follows the schedule.
//!
//! Such a payment is money held against future instalments. It does not fix their amounts. Before the
//! schedule changes, the money is withdrawn from those instalments, and afterwards it is allocated to the new
//! ones. The result is the same whether the payment was made before or after the change.

use super::{LoanEventEffect, LoanLifecycle};
use crate::allocation::{Age, InAdvance};
use crate::contract::{InterestOn, SettlementDay};
use crate::money::{Component, Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use fen_terms::Day;

/// Money withdrawn from future instalments.
#[derive(Default)]
pub(crate) struct UnallocatedAdvancePayments {
    /// The principal and interest paid in advance on each instalment, by row key.
    paid_by_row_key: Vec<(u32, Parts)>,
    /// `NextInstalments` if the instalments were paid in order from the next one, `LastInstalments` if in order
    /// from the last one, and otherwise `None`.
    instalment_order: Option<InAdvance>,
}

impl UnallocatedAdvancePayments {
    /// Returns the keys of the instalments that were paid.
    pub(crate) fn paid_instalment_keys(&self) -> impl Iterator<Item = u32> {
        self.paid_by_row_key.iter().map(|(key, _)| *key)
    }
}

impl LoanLifecycle<'_> {
    /// Records what an early settlement paid, before a further draw reopens the instalments. Those payments
    /// are final.
    pub(crate) fn record_settled_payments(&mut self) {
        if self.is_settled_early {
            self.paid_by_settlement = self.rows.iter().map(|row| (row.key, row.paid)).collect();
        }
    }

    /// Returns the principal and interest that were paid on a row since the last early settlement.
    fn paid_on_row_since_settlement(&self, row: &ScheduleRow) -> Parts {
        let paid = row.paid - self.paid_by_settlement.get(&row.key).copied().unwrap_or(Parts::ZERO);
        Parts {
            principal: paid.principal.clamp_to_non_negative(),
            interest: paid.interest.clamp_to_non_negative(),
            ..Parts::ZERO
        }
    }

    /// Returns whether advance payments were made in the order of `rows`: every row after the first unsettled one is unpaid.
    fn is_paid_in_order<'r>(&self, rows: impl Iterator<Item = &'r ScheduleRow>) -> bool {
        rows.skip_while(|row| row.is_settled())
            .skip(1)
            .all(|row| self.paid_on_row_since_settlement(row) == Parts::ZERO)
    }

    /// Withdraws the principal and interest paid on instalments that are due after a day.
    pub(crate) fn unallocate_advance_payments(&mut self, on: Day) -> UnallocatedAdvancePayments {
        if !self.event_behaviour.reallocates_advance_payments()
            || self.contract.interest_on != InterestOn::Schedule
            || self.is_settled_early
        {
            return UnallocatedAdvancePayments::default();
        }
        let future = || self.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > on);
        let instalment_order = if self.is_paid_in_order(future()) {
            Some(InAdvance::NextInstalments)
        } else {
            self.is_paid_in_order(future().rev()).then_some(InAdvance::LastInstalments)
        };
        let paid_by_row_key = future().map(|row| (row.key, self.paid_on_row_since_settlement(row)));
        let paid_by_row_key: Vec<(u32, Parts)> =
            paid_by_row_key.filter(|(_, parts)| *parts != Parts::ZERO).collect();
        for (key, parts) in &paid_by_row_key {
            let Some(row) = self.rows.iter_mut().find(|row| row.key == *key) else { continue };
            row.paid = row.paid - *parts;
            row.paid_early =
                Parts { principal: row.paid.principal, interest: row.paid.interest, ..row.paid_early };
        }
        let principal: Money = paid_by_row_key.iter().map(|(_, parts)| parts.principal).sum();
        if principal.is_positive() {
            let is_day_charged = self.contract.settlement_day == SettlementDay::BearsInterest;
            let counts_from = on.plus_days(1).filter(|_| is_day_charged).unwrap_or(on);
            self.principal_movements.push((counts_from, -principal));
        }
        UnallocatedAdvancePayments { paid_by_row_key, instalment_order }
    }

    /// Allocates withdrawn money to the current schedule. Returns the excess over the amount owed.
    pub(crate) fn reallocate_advance_payments(
        &mut self,
        advance: &UnallocatedAdvancePayments,
        effect: &mut LoanEventEffect,
    ) -> Money {
        if advance.paid_by_row_key.is_empty() {
            return Money::ZERO;
        }
        self.assign_subsidy_to_rows();
        let on = effect.on;
        let withdrawn: Parts = advance.paid_by_row_key.iter().map(|(_, parts)| *parts).sum();
        effect.parts = effect.parts - withdrawn;
        let mut rest = withdrawn.total();
        for (key, parts) in &advance.paid_by_row_key {
            let is_due =
                self.rows.iter().any(|row| row.key == *key && row.due_status_on(on) != Age::InAdvance);
            if is_due || advance.instalment_order.is_none() {
                for component in [Component::Interest, Component::Principal] {
                    let paid = self.pay_row(*key, component, parts[component], on);
                    effect.parts[component] += paid;
                    rest -= paid;
                }
            }
        }
        rest =
            self.pay_in_advance(rest, advance.instalment_order.unwrap_or(self.contract.in_advance), effect);
        self.allocate_payment(rest, on, InAdvance::NextInstalments, effect)
    }

    /// Applies interest that was paid for future days to the principal, and then to the other amounts due, because
    /// those days will never be billed.
    fn apply_unearned_interest(&mut self, on: Day) {
        if !self.event_behaviour.writes_off_amount_owed() {
            return;
        }
        let due = self.rows.iter().filter(|row| row.due_on <= on);
        let due_keys: Vec<u32> = due.clone().map(|row| row.key).collect();
        let charges: Money = due.map(|row| row.outstanding().total() - row.outstanding_principal()).sum();
        let mut unallocated = self.outstanding_principal() + charges;
        let mut rest = Money::ZERO;
        for (key, unearned) in self.unearned_interest_by_row(on) {
            if let Some(row) = self.rows.iter_mut().find(|row| row.key == key) {
                let part = unearned.min(unallocated).clamp_to_non_negative();
                row.paid.interest -= part;
                row.paid_early.interest = (row.paid_early.interest - part).clamp_to_non_negative();
                unallocated -= part;
                rest += part;
            }
        }
        let keys: Vec<u32> = self.rows.iter().rev().map(|row| row.key).collect();
        for key in keys {
            rest -= self.pay_row(key, Component::Principal, rest, on);
        }
        for component in [Component::Interest, Component::Fee, Component::Penalty] {
            for key in &due_keys {
                rest -= self.pay_row(*key, component, rest, on);
            }
        }
        self.assign_subsidy_to_rows();
    }

    /// Applies interest that was paid for future days to the debt, and returns the amounts that are still owed. Any of
    /// that interest that cannot be allocated to rows reduces the interest, fees and penalties not yet billed.
    pub fn net_debt_for_write_off(&mut self, on: Day) -> Parts {
        self.apply_unearned_interest(on);
        let mut owed = self.owed_on_settlement(on);
        if !self.event_behaviour.writes_off_amount_owed() {
            return owed;
        }
        let mut rest = self.unearned_interest_paid(on);
        for component in [Component::Interest, Component::Fee, Component::Penalty] {
            let part = rest.min(owed[component]).clamp_to_non_negative();
            owed[component] -= part;
            rest -= part;
        }
        owed
    }
}
