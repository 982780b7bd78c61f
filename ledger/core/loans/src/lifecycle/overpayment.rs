//! The overpaid balance, and money that returns to the borrower as a refund or a chargeback.

use super::{LoanEventEffect, LoanLifecycle};
use crate::money::{Component, Money, Parts};
use crate::row::{RowKind, ScheduleRow};
use fen_terms::Day;

impl LoanLifecycle<'_> {
    pub(crate) fn add_overpayment(&mut self, rest: Money, on: Day) {
        if rest.is_positive() {
            self.overpaid += rest;
            // The current event's effect is pushed later and will have this index.
            self.overpayment_sources.push((self.effects.len(), on, rest));
        }
    }

    /// Uses the overpaid balance to pay newly owed amounts on a day.
    pub(crate) fn apply_overpaid_balance(&mut self, on: Day) -> Parts {
        let mut used = LoanEventEffect { event: 0, on, parts: Parts::ZERO, overpaid: Money::ZERO };
        if self.overpaid.is_positive() {
            self.overpaid = self.repay(self.overpaid, on, self.contract.in_advance, &mut used);
        }
        used.parts
    }

    /// Uses the overpaid balance to pay newly owed amounts, dating each part on the day it was originally
    /// paid.
    pub(crate) fn apply_overpayments_by_paid_date(&mut self) {
        let origins = core::mem::take(&mut self.overpayment_sources);
        for (index, on, amount) in origins {
            let available = amount.min(self.overpaid);
            let mut used = LoanEventEffect { event: 0, on, parts: Parts::ZERO, overpaid: Money::ZERO };
            let rest = self.allocate_payment(available, on, self.contract.in_advance, &mut used);
            self.overpaid -= available - rest;
            if let Some(effect) = self.effects.get_mut(index) {
                effect.parts += used.parts;
                effect.overpaid -= available - rest;
            }
            if rest.is_positive() {
                self.overpayment_sources.push((index, on, rest));
            }
        }
    }

    /// Returns money to the borrower, first from the overpaid balance and then as principal of that day's
    /// instalment. Returns the amount that became principal.
    pub(crate) fn refund_to_borrower(&mut self, amount: Money, on: Day) -> Money {
        let repaid = amount.min(self.overpaid);
        self.overpaid -= repaid;
        let new_principal = amount - repaid;
        if !new_principal.is_positive() {
            return Money::ZERO;
        }
        let index = self.row_for_credited_principal(on);
        if let Some(row) = self.rows.get_mut(index) {
            row.due.principal += amount;
            row.credited += amount;
            // If the row that receives the refund is already overpaid, it absorbs less than the amount taken from the overpaid
            // balance. The rest returns to that balance.
            self.overpaid += repaid - row.pay(Component::Principal, repaid, on);
        }
        self.principal_movements.push((on, -new_principal));
        new_principal
    }

    /// Returns the index of the row that receives principal credited by a refund or chargeback: the first instalment due
    /// after the day, or the last instalment if it is due on that day, or else the extra row.
    fn row_for_credited_principal(&mut self, on: Day) -> usize {
        let instalment = |row: &ScheduleRow| row.kind == RowKind::Instalment;
        if let Some(index) = self.rows.iter().position(|row| instalment(row) && row.due_on > on) {
            return index;
        }
        let has_extra = self.rows.iter().any(|row| row.kind == RowKind::Extra);
        match self.rows.iter().rposition(|row| instalment(row) && row.due_on == on) {
            Some(index) if !has_extra => index,
            Some(_) | None => self.ensure_extra_row(on),
        }
    }
}
