//! Calculates and posts the unearned part of a loan's disbursement fees.

use super::FeeAmortisation;
use crate::loan::control::{Position, Role};
use crate::loan::lifecycle::LoanLifecycle;
use crate::loan::money::Money;
use crate::loan::product::Product;
use crate::loan::rational::{money_to_rational, round_down};
use crate::loan::row::RowKind;
use fen_terms::Day;

fn first_of_month(day: Day) -> Day {
    let (year, month, _) = day.ymd();
    Day::from_ymd(year, month, 1).unwrap_or(day)
}

impl LoanLifecycle<'_> {
    /// Records the schedule over which the fee of the latest draw is earned.
    pub(in crate::loan) fn schedule_fee_amortisation(&mut self, fee: Money, on: Day) {
        if fee.is_positive() {
            let future = self.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > on);
            let instalments =
                future.map(|row| (row.due_on, row.outstanding().principal.clamp_to_non_negative())).collect();
            self.fee_amortisations.push(FeeAmortisation { fee, drawn_on: on, instalments });
        }
    }

    /// Returns the date and the principal of the loan's charge-off or write-off.
    fn loss_date_and_principal(&self) -> Option<(Day, Money)> {
        let charged_off = self.charged_off.map(|snapshot| (snapshot.on, snapshot.outstanding.principal));
        let written_off = |on| (on, self.rows.iter().map(|row| row.written_off.principal).sum::<Money>());
        charged_off.or_else(|| self.written_off_on.map(written_off))
    }

    /// Returns the disbursement fees that are not income as of a day.
    fn unearned_disbursement_fees(&self, product: &Product, as_of: Day) -> Money {
        if !product.pricing.amortises_fee {
            return Money::ZERO;
        }
        let loss = self.loss_date_and_principal();
        let (day, principal) = loss.unwrap_or_else(|| (as_of, self.outstanding().principal));
        if !principal.is_positive() || (self.sold.is_some() && loss.is_none()) {
            return Money::ZERO;
        }
        let scheduled: Money =
            self.fee_amortisations.iter().map(|fee| fee.unearned_fee_on(first_of_month(day))).sum();
        // A restructuring does not reset `interest_days_past_due_max`, so it releases no fee that non-accrual
        // has deferred.
        let days_max =
            self.interest_days_past_due_max.values().copied().fold(self.days_past_due(day), u32::max);
        if loss.is_none() && !product.classes.is_non_accrual(days_max) {
            return scheduled;
        }
        let fees: Money = self.fee_amortisations.iter().map(|schedule| schedule.fee).sum();
        let drawn = self.drawn();
        scheduled.max(round_down(
            &(money_to_rational(fees) * money_to_rational(principal.min(drawn)) / money_to_rational(drawn)),
        ))
    }

    /// Returns the disbursement fees that are in suspense as of a day.
    pub(in crate::loan) fn unearned_fee(&self, product: &Product, as_of: Day) -> Money {
        if self.loss_date_and_principal().is_some() {
            Money::ZERO
        } else {
            self.unearned_disbursement_fees(product, as_of)
        }
    }

    /// Takes the unearned fees out of a position's income.
    pub(in crate::loan) fn defer_fees(&self, position: &mut Position, product: &Product, as_of: Day) {
        let unearned = self.unearned_disbursement_fees(product, as_of);
        if unearned.is_positive() {
            position[Role::FeeIncome] += unearned;
            position
                [if self.loss_date_and_principal().is_some() { Role::WrittenOff } else { Role::Suspense }] -=
                unearned;
        }
    }

    /// Returns the next day on which more of the fees can be earned.
    pub(in crate::loan) fn next_fee_recognition_date(&self, product: &Product, as_of: Day) -> Option<Day> {
        first_of_month(as_of).plus_months(1).filter(|_| self.unearned_fee(product, as_of).is_positive())
    }
}
