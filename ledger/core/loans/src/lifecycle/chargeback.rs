//! Interest on principal that a chargeback has added to a future row.
//!
//! Interest on the schedule does not cover that principal, because it is no part of the plan. Until it is due, it
//! therefore bears the loan's rate in the form of penalty interest, which the current instalment bills. From then on
//! it is overdue like any other principal.

use super::LoanLifecycle;
use crate::accrual;
use crate::contract::{InterestOn, Prepayment};
use crate::money::Money;
use crate::rational::money_to_rational;
use crate::row::{RowKind, ScheduleRow};
use fen_terms::{Day, InterestMethod};

impl LoanLifecycle<'_> {
    /// Returns the charged-back principal that is due after a day and on which no instalment charges interest.
    pub(crate) fn uncharged_chargeback_principal(&self, day: Day) -> Money {
        // Flat interest stays fixed on the amount lent, unless a settlement or a prepayment has lowered it.
        let is_in_flat_base = self.terms.interest == InterestMethod::Flat
            && !self.is_settled_early
            && self.contract.prepayment != Prepayment::SmallerInstalments;
        if self.first_chargeback_on.is_none()
            || self.contract.interest_on == InterestOn::Balance
            || is_in_flat_base
        {
            return Money::ZERO;
        }
        let uncharged = |row: &ScheduleRow| {
            // The schedule still charges principal that was paid in advance.
            let in_advance = if self.is_settled_early {
                Money::ZERO
            } else {
                row.principal_scheduled_paid() - self.principal_settled_before_draw(row)
            };
            row.unpaid_credited_principal().min(row.outstanding_principal()) - in_advance
        };
        self.rows.iter().filter(|row| row.due_on > day).map(uncharged).sum::<Money>().clamp_to_non_negative()
    }

    /// Accrues the interest on that principal up to a day, period by period.
    pub(crate) fn accrue_chargeback_interest(&mut self, to: Day) {
        let Some(first) = self.first_chargeback_on else { return };
        let mut from = first.max(self.penalties_accrued_to);
        while from < to {
            let is_current = |row: &ScheduleRow| {
                matches!(row.kind, RowKind::Instalment | RowKind::Extra) && row.due_on > from
            };
            let Some(index) = self.rows.iter().position(is_current) else { return };
            let is_free = self.is_interest_free_row(index);
            let principal = if is_free { Money::ZERO } else { self.uncharged_chargeback_principal(from) };
            let (contract, rate) = (self.contract, self.rate_on(from));
            let Some(row) = self.rows.get_mut(index) else { return };
            let until = row.due_on.min(to);
            let factor = match row.span.filter(|span| span.from <= from && until <= span.due) {
                Some(span) => accrual::interest_factor(contract, rate, &span, from, until),
                None => accrual::overdue_interest_factor(contract, &rate, from, until),
            };
            row.add_penalty_interest(contract, money_to_rational(principal) * factor);
            from = until;
        }
    }
}
