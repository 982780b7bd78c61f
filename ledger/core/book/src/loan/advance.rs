//! Payments in advance on a loan whose interest follows the schedule.
//!
//! Such a payment is money held against future instalments. It does not fix their amounts. Before the
//! schedule changes, the money is withdrawn from those instalments, and afterwards it is allocated to the new
//! ones. The result is the same whether the payment was made before or after the change.

use super::allocation::{Age, InAdvance};
use super::contract::{InterestOn, SettlementDay};
use super::lifecycle::{Effect, LoanLifecycle};
use super::money::{Component, Money, Parts};
use super::row::{Row, RowKind};
use fen_terms::Day;

/// Money withdrawn from future instalments.
#[derive(Default)]
pub(super) struct Advance {
    /// The principal and interest of each instalment, by row key.
    paid: Vec<(u32, Parts)>,
    /// The end of the schedule from which the instalments were paid without a gap, if any.
    order: Option<InAdvance>,
}

impl Advance {
    /// Returns the keys of the instalments that were paid.
    pub(super) fn keys(&self) -> impl Iterator<Item = u32> {
        self.paid.iter().map(|(key, _)| *key)
    }
}

fn paid_in_advance(row: &Row) -> Parts {
    Parts { principal: row.paid.principal, interest: row.paid.interest, ..Parts::ZERO }
}

/// Returns whether every row after the first unsettled one is unpaid.
fn is_paid_in_order<'a>(rows: impl Iterator<Item = &'a Row>) -> bool {
    rows.skip_while(|row| row.is_settled()).skip(1).all(|row| paid_in_advance(row) == Parts::ZERO)
}

impl LoanLifecycle<'_> {
    /// Withdraws the principal and interest paid on instalments that are due after a day.
    pub(super) fn withdraw_advance(&mut self, on: Day) -> Advance {
        // An early settlement also pays future instalments, but it is final.
        let was_settled = self.settlements.iter().any(|(day, _)| *day >= self.schedule_start_date());
        if !self.event_behaviour.reallocates_advance_payments()
            || self.contract.interest_on != InterestOn::Schedule
            || was_settled
        {
            return Advance::default();
        }
        let is_future =
            |row: &Row| row.kind == RowKind::Instalment && row.due_on > on && row.credited.is_zero();
        let future = || self.rows.iter().filter(|row| is_future(row));
        let order = if is_paid_in_order(future()) {
            Some(InAdvance::NextInstalments)
        } else {
            is_paid_in_order(future().rev()).then_some(InAdvance::LastInstalments)
        };
        let mut paid = Vec::new();
        for row in self.rows.iter_mut().filter(|row| is_future(row)) {
            let parts = paid_in_advance(row);
            if parts != Parts::ZERO {
                row.paid = row.paid - parts;
                row.paid_early = Parts { principal: Money::ZERO, interest: Money::ZERO, ..row.paid_early };
                paid.push((row.key, parts));
            }
        }
        let principal: Money = paid.iter().map(|(_, parts)| parts.principal).sum();
        if principal.is_positive() {
            let is_day_charged = self.contract.settlement_day == SettlementDay::BearsInterest;
            let counts_from = on.plus_days(1).filter(|_| is_day_charged).unwrap_or(on);
            self.movements.push((counts_from, -principal));
        }
        Advance { paid, order }
    }

    /// Allocates withdrawn money to the current schedule. Returns the excess over the amount owed.
    pub(super) fn restore_advance(&mut self, advance: &Advance, effect: &mut Effect) -> Money {
        if advance.paid.is_empty() {
            return Money::ZERO;
        }
        self.subsidise();
        let on = effect.on;
        let withdrawn: Parts = advance.paid.iter().map(|(_, parts)| *parts).sum();
        effect.parts = effect.parts - withdrawn;
        let mut rest = withdrawn.total();
        for (key, parts) in &advance.paid {
            let is_due = self.rows.iter().any(|row| row.key == *key && row.age(on) != Age::InAdvance);
            if is_due || advance.order.is_none() {
                for component in [Component::Interest, Component::Principal] {
                    let paid = self.pay_row(*key, component, parts[component], on);
                    effect.parts[component] += paid;
                    rest -= paid;
                }
            }
        }
        rest = self.pay_in_advance(rest, advance.order.unwrap_or(self.contract.in_advance), effect);
        self.pay(rest, on, InAdvance::NextInstalments, effect)
    }

    /// Applies interest that was paid for future days to the principal, because those days will never be
    /// billed.
    pub(super) fn apply_unearned_interest(&mut self, on: Day) {
        if !self.event_behaviour.writes_off_amount_owed() || self.contract.interest_on != InterestOn::Schedule
        {
            return;
        }
        let mut unallocated = self.outstanding().principal;
        let mut rest = Money::ZERO;
        for (key, unearned) in self.unearned_interest_by_row(on) {
            if let Some(row) = self.rows.iter_mut().find(|row| row.key == key) {
                let part = unearned.min(unallocated).or_zero();
                row.paid.interest -= part;
                row.paid_early.interest = (row.paid_early.interest - part).or_zero();
                unallocated -= part;
                rest += part;
            }
        }
        let keys: Vec<u32> = self.rows.iter().rev().map(|row| row.key).collect();
        for key in keys {
            rest -= self.pay_row(key, Component::Principal, rest, on);
        }
        self.subsidise();
    }
}
