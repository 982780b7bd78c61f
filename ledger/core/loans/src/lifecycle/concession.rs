//! Debt forgiveness: waivers of interest and principal, and negotiated settlements.
//!
//! A waived amount is an expense, except that interest which was never income (it is in suspense, or the loan
//! is in non-accrual) is cancelled without income or expense. A waiver for an overdue borrower starts the watch
//! period.
//!
//! **Invariant.** A negotiated settlement is the loan's last event. It can only be reversed.
//!
//! **Limits.** Only billed interest can be waived. Future interest is lowered by a new rate.

use crate::classes::Classes;
use crate::contract::SettlementDay;
use crate::event::WaivedDebtKind;
use crate::lifecycle::{LoanEventEffect, LoanLifecycle};
use crate::money::{Component, Money, Parts};
use crate::row::{ConstantAmount, RowKind, ScheduleRow};
use crate::status::LoanStatus;
use fen_terms::Day;

/// Interest that was waived on a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct WaivedInterest {
    row_key: u32,
    /// The loan's highest days past due while this interest was unpaid. See `suspense.rs`.
    days_past_due_max: u32,
    amount: Money,
}

/// The debt that was forgiven on a loan, beyond what its rows record.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct ForgivenDebt {
    interest: Vec<WaivedInterest>,
    /// The principal that was waived while the loan was an asset.
    pub(crate) principal_expensed: Money,
    /// Whether a negotiated settlement closed the loan.
    pub(crate) is_negotiated_settlement: bool,
    /// The highest days past due at a waiver since the last repayment. A waiver does not end non-accrual.
    pub(crate) days_past_due_at_waiver: u32,
}

impl ForgivenDebt {
    /// Returns the interest of a row that was waived without ever having been income.
    pub(crate) fn cancelled_interest(&self, row_key: u32, classes: &Classes) -> Money {
        let is_cancelled = |waived: &&WaivedInterest| {
            waived.row_key == row_key && classes.is_non_accrual(waived.days_past_due_max)
        };
        self.interest.iter().filter(is_cancelled).map(|waived| waived.amount).sum()
    }
}

/// The order in which a negotiated settlement forgives debt, so that the payment goes to principal first.
const FORGIVENESS_ORDER: [Component; 4] =
    [Component::Penalty, Component::Fee, Component::Interest, Component::Principal];

impl LoanLifecycle<'_> {
    /// Waives billed interest, or principal, oldest first. Principal beyond what is due makes the remaining
    /// instalments smaller.
    pub(crate) fn waive_debt(
        &mut self,
        kind: WaivedDebtKind,
        amount: Money,
        effect: &mut LoanEventEffect,
    ) -> Result<(), LoanStatus> {
        if self.sold.is_some() {
            return Err(LoanStatus::LoanSold);
        }
        let (on, component) = (effect.on, kind.component());
        // Reject a waiver above the amount owed, which can be less than is billed if interest was paid in advance.
        if amount > self.payoff(on) + self.overpaid {
            return Err(LoanStatus::ExceedsOwed);
        }
        let days_past_due = self.days_past_due(on);
        self.freeze_billed_subsidies(on);
        let mut rest = amount;
        for index in 0..self.rows.len() {
            let is_billed = |row: &&ScheduleRow| row.due_on <= on || row.kind == RowKind::Arrears;
            let Some(row) = self.rows.get(index).filter(is_billed) else { continue };
            let part = row.outstanding_of(component).clamp_to_non_negative().min(rest);
            self.waive_on_row(index, Parts::of(component, part), 0);
            rest -= part;
        }
        if kind == WaivedDebtKind::Principal {
            self.principal_movements.push((on, amount - rest));
        }
        self.finalise_instalments_before(on.plus_days(1).unwrap_or(on));
        if rest.is_positive() {
            if kind == WaivedDebtKind::Interest || rest > self.outstanding_principal() {
                return Err(LoanStatus::ExceedsOwed);
            }
            // Reject the waiver if advance payments cover the remaining debt: they would pay interest that is never earned.
            if rest >= self.payoff(on) {
                return Err(LoanStatus::WaiverMustLeavePrincipal);
            }
            self.amend_schedule(effect, |state| state.waive_future_principal(rest, on))?;
        }
        effect.parts[component] += amount;
        self.start_probation_after_concession(on, days_past_due);
        self.forgiven_debt.days_past_due_at_waiver =
            self.forgiven_debt.days_past_due_at_waiver.max(days_past_due);
        Ok(())
    }

    /// Returns the days past due that determine whether the loan is in non-accrual. Arrears that were waived
    /// count until the next repayment.
    pub fn days_past_due_for_non_accrual(&self, as_of: Day) -> u32 {
        let (days, waived) = (self.days_past_due(as_of), self.forgiven_debt.days_past_due_at_waiver);
        if waived > days && self.outstanding().total().is_positive() { waived } else { days }
    }

    /// Waives principal that is not due yet, in a row of its own, and recalculates the instalments.
    fn waive_future_principal(&mut self, amount: Money, on: Day) -> Result<(), LoanStatus> {
        let owed = self.prepayable_principal(on);
        let Some(current) = self.current_instalment_index(on).filter(|_| amount <= owed) else {
            return Err(LoanStatus::ExceedsOwed);
        };
        if amount == owed {
            return Err(LoanStatus::WaiverMustLeavePrincipal);
        }
        let is_day_charged = self.contract.settlement_day == SettlementDay::BearsInterest;
        let counts_from = on.plus_days(1).filter(|_| is_day_charged).unwrap_or(on);
        let accrued = (self.instalment_interest_to(current, on)
            - self.interest_from_earlier_periods(current))
        .clamp_to_non_negative();
        self.freeze_interest_before(current, counts_from, accrued);
        self.principal_movements.push((counts_from, amount));
        let mut row = ScheduleRow::new(self.allocate_row_key(), RowKind::Prepayment, on, on);
        row.due.principal = amount;
        row.level = ConstantAmount::Principal(amount);
        self.rows.push(row);
        self.waive_on_row(self.rows.len().saturating_sub(1), Parts::of(Component::Principal, amount), 0);
        self.sort_rows();
        self.switch_bullet_to_daily();
        let first = self.first_instalment_due_after(on);
        self.solve_equal_instalment_amounts(first, self.rate_on(on))?;
        self.recalculate_instalments(first, self.actual_balance_cutoff());
        Ok(())
    }

    /// Closes the loan for a payment of at most the payoff amount, and waives the difference.
    pub(crate) fn settle_by_agreement(
        &mut self,
        payment: Money,
        effect: &mut LoanEventEffect,
    ) -> Result<(), LoanStatus> {
        if self.sold.is_some() {
            return Err(LoanStatus::LoanSold);
        }
        let on = effect.on;
        let (payoff, days_past_due) = (self.payoff(on), self.days_past_due_for_non_accrual(on));
        if payment > payoff {
            return Err(LoanStatus::ExceedsOwed);
        }
        let before = self.rows.clone();
        // Settle the loan as if the full payoff amount had been paid, then waive the part that was not paid.
        let unused = self.settle_early(payoff, on, effect);
        self.recalculate_interest_on_balance(on);
        self.assign_subsidy_to_rows();
        let mut shortfall = payoff - unused - payment;
        for component in FORGIVENESS_ORDER {
            for index in 0..self.rows.len() {
                let Some(row) = self.rows.get_mut(index) else { continue };
                let earlier = before.iter().find(|earlier| earlier.key == row.key);
                let newly_paid = row.paid[component] - earlier.map_or(Money::ZERO, |row| row.paid[component]);
                let part = newly_paid.min(shortfall).clamp_to_non_negative();
                row.undo_payment(component, part, on);
                effect.parts[component] -= part;
                shortfall -= part;
            }
        }
        for index in 0..self.rows.len() {
            let unpaid = self.rows.get(index).map_or(Parts::ZERO, ScheduleRow::outstanding);
            self.waive_on_row(index, unpaid, days_past_due);
        }
        self.add_overpayment(-shortfall, on);
        self.forgiven_debt.is_negotiated_settlement = true;
        Ok(())
    }

    /// Waives amounts of a row. Its interest counts as having been at least `days_past_due` days overdue.
    fn waive_on_row(&mut self, index: usize, parts: Parts, days_past_due: u32) {
        let Some(row) = self.rows.get_mut(index).filter(|_| parts != Parts::ZERO) else { return };
        row.waived += parts;
        let row_key = row.key;
        if parts.interest.is_positive() {
            let days_past_due_max =
                self.interest_days_past_due_max.get(&row_key).copied().unwrap_or(0).max(days_past_due);
            self.forgiven_debt.interest.push(WaivedInterest {
                row_key,
                days_past_due_max,
                amount: parts.interest,
            });
        }
        if self.charged_off.is_none() {
            self.forgiven_debt.principal_expensed += parts.principal;
        }
        self.record_waived_charges(row_key, parts);
    }
}
