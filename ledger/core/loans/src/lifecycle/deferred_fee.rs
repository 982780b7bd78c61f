//! Amortisation of disbursement fees.
//!
//! The fee of a draw is held in suspense and becomes income at each month-end, in proportion to the
//! principal-days of the schedule at the time of the draw. It therefore raises the loan's yield evenly. Later
//! changes to the schedule do not change the amortisation.
//!
//! | event | the unearned part |
//! |---|---|
//! | full repayment, negotiated settlement, sale | becomes income |
//! | non-accrual | is earned no faster than the principal is repaid |
//! | charge-off, write-off | reduces the loss |

use crate::control::{Position, Role};
use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::product::Product;
use crate::rational::{integer_to_rational, money_to_rational, round_down};
use crate::row::RowKind;
use fen_terms::Day;
use num_rational::BigRational;
use num_traits::Zero;

/// The fee of one draw, and the scheduled principal over which it is earned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FeeAmortisation {
    fee: Money,
    drawn_on: Day,
    /// The principal of each instalment after the draw, with its due date.
    instalments: Vec<(Day, Money)>,
}

impl FeeAmortisation {
    /// Returns the part of the fee that is not earned by the start of a day.
    fn unearned_fee_on(&self, day: Day) -> Money {
        let principal_days = |from: Day| -> BigRational {
            let weight = |(due_on, principal): &(Day, Money)| {
                money_to_rational(*principal) * integer_to_rational(from.days_until(*due_on).max(0))
            };
            self.instalments.iter().map(weight).sum()
        };
        let total = principal_days(self.drawn_on);
        if total.is_zero() {
            return Money::ZERO;
        }
        round_down(&(money_to_rational(self.fee) * principal_days(day.max(self.drawn_on)) / total))
    }
}

fn first_of_month(day: Day) -> Day {
    let (year, month, _) = day.ymd();
    Day::from_ymd(year, month, 1).unwrap_or(day)
}

impl LoanLifecycle<'_> {
    /// Records the schedule over which the fee of the latest draw is earned.
    pub(crate) fn schedule_fee_amortisation(&mut self, fee: Money, on: Day) {
        if fee.is_positive() {
            let future = self.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > on);
            let instalments =
                future.map(|row| (row.due_on, row.outstanding_principal().clamp_to_non_negative())).collect();
            self.fee_amortisations.push(FeeAmortisation { fee, drawn_on: on, instalments });
        }
    }

    /// Returns the date and the principal of the loan's charge-off or write-off.
    fn loss_date_and_principal(&self) -> Option<(Day, Money)> {
        let charged_off = self.charged_off.map(|snapshot| (snapshot.on, snapshot.outstanding.principal));
        let written_off = |on| (on, self.rows.iter().map(|row| row.written_off.principal).sum::<Money>());
        charged_off.or_else(|| self.written_off_on.map(written_off))
    }

    /// Returns the loan's highest days past due so far. A restructuring does not reset it, and so releases no fee that
    /// non-accrual has deferred.
    fn days_past_due_max(&self, day: Day) -> u32 {
        self.interest_days_past_due_max.values().copied().fold(self.days_past_due(day), u32::max)
    }

    /// Fixes the earned part of the fees, before the loan's first charge-off or write-off.
    pub(crate) fn end_fee_amortisation(&mut self, on: Day) {
        if self.loss_date_and_principal().is_none() && self.event_behaviour.keeps_earned_fee_at_loss() {
            self.days_past_due_max_at_loss = Some(self.days_past_due_max(on));
        }
    }

    /// Returns the disbursement fees that are not income as of a day.
    fn unearned_disbursement_fees(&self, product: &Product, as_of: Day) -> Money {
        if !product.pricing.amortises_fee {
            return Money::ZERO;
        }
        let loss = self.loss_date_and_principal();
        let (day, principal) = loss.unwrap_or_else(|| (as_of, self.outstanding_principal()));
        if !principal.is_positive() || (self.sold.is_some() && loss.is_none()) {
            return Money::ZERO;
        }
        let scheduled: Money =
            self.fee_amortisations.iter().map(|fee| fee.unearned_fee_on(first_of_month(day))).sum();
        let days_max =
            if loss.is_some() { self.days_past_due_max_at_loss } else { Some(self.days_past_due_max(day)) };
        if days_max.is_some_and(|days| !product.classes.is_non_accrual(days)) {
            return scheduled;
        }
        let fees: Money = self.fee_amortisations.iter().map(|schedule| schedule.fee).sum();
        let drawn = self.drawn();
        scheduled.max(round_down(
            &(money_to_rational(fees) * money_to_rational(principal.min(drawn)) / money_to_rational(drawn)),
        ))
    }

    /// Returns the disbursement fees that are in suspense as of a day.
    pub fn unearned_fee(&self, product: &Product, as_of: Day) -> Money {
        if self.loss_date_and_principal().is_some() {
            Money::ZERO
        } else {
            self.unearned_disbursement_fees(product, as_of)
        }
    }

    /// Takes the unearned fees out of a position's income.
    pub(crate) fn defer_fees(&self, position: &mut Position, product: &Product, as_of: Day) {
        let unearned = self.unearned_disbursement_fees(product, as_of);
        if unearned.is_positive() {
            position[Role::FeeIncome] += unearned;
            position
                [if self.loss_date_and_principal().is_some() { Role::WrittenOff } else { Role::Suspense }] -=
                unearned;
        }
    }

    /// Returns the next day on which more of the fees can be earned.
    pub(crate) fn next_fee_recognition_date(&self, product: &Product, as_of: Day) -> Option<Day> {
        first_of_month(as_of).plus_months(1).filter(|_| self.unearned_fee(product, as_of).is_positive())
    }
}
