//! The limits on an event: the customer's state, and the product's rate and term. Those on new debt are in
//! [`lending_limits`](crate::loan::lending_limits).

use super::LoanPlanner;
use crate::ProductNumber;
use crate::bank_ids::Originator;
use crate::loan::lending_limits::DrawLimitInputs;
use crate::loan::order::{LoanAction, LoanOperation};
use crate::quantity::AccountId;
use fen_loans::event::EventKind;
use fen_loans::product::Product;
use fen_loans::record::Loan;
use fen_loans::row::RowKind;
use fen_loans::status::LoanStatus as Status;
use fen_terms::{Day, Period, PeriodUnit, Rate, Timing};

impl LoanPlanner<'_> {
    /// Returns whether the bank itself is converting an existing debt into a loan. No limit applies to that.
    pub(super) fn converts_existing_debt(&self) -> bool {
        self.initiator == Originator::Bank && self.loans.behaviour.converts_claims_regardless_of_limits()
    }

    /// Returns whether an account's customer is closed. The record that a split left behind is outdated and ignored.
    pub(super) fn is_customer_closed(&self, account: AccountId) -> bool {
        if let Some(remote) = self.remote_account(account) {
            return remote.is_customer_closed();
        }
        let is_copy =
            self.loans.behaviour.refunds_loan_payments_across_shards() && !self.accounts.serves(account);
        !is_copy && self.account_restrictions.customers.is_closed(account)
    }

    /// Rejects new activity for a closed customer, who may neither owe more nor be paid. Recoveries on
    /// written-off debt are still accepted. A credit line can be opened only for a customer who could receive a
    /// disbursement.
    pub(super) fn check_customer_status(&self, operation: &LoanOperation) -> Result<(), Status> {
        if !self.loans.behaviour.checks_customer_closure() {
            return Ok(());
        }
        let customers = &self.account_restrictions.customers;
        if let LoanAction::OpenLine(opening) = &operation.act {
            return if customers.may_pay(opening.account_id) {
                Ok(())
            } else {
                Err(Status::CustomerMayNotBorrow)
            };
        }
        // The other loan actions skip the closed-customer check: they have their own rules or move no money.
        if !operation.act.operation().spec().rejects_closed_customers {
            return Ok(());
        }
        let specified_account = operation.act.account().unwrap_or(AccountId::ZERO);
        let borrower = self.loans.register.slot_of(operation.loan_id);
        let borrower = borrower.map(|slot| self.accounts.get(self.loans.register.account_slot(slot)).id);
        let is_closed =
            borrower.into_iter().chain([specified_account]).any(|account| self.is_customer_closed(account));
        if is_closed { Err(Status::CustomerMayNotBorrow) } else { Ok(()) }
    }

    /// Checks that a new rate or term is within the limits of the loan's product version, or of the current
    /// one. Registering a version with wider limits is therefore the way to grant an exception.
    pub(super) fn check_new_terms(&self, loan: &Loan, kind: &EventKind, on: Day) -> Result<(), Status> {
        if !self.loans.behaviour.checks_product_limits_on_reschedule() {
            return Ok(());
        }
        let versions = [Some(self.loans.product_of(loan)), self.loans.product(loan.product_id)];
        let all_exclude = |excludes: &dyn Fn(&Product) -> bool| versions.into_iter().flatten().all(excludes);
        let (mut new_rate, mut is_term_outside) = (None, false);
        if let EventKind::ChangeRate { rate } = *kind {
            new_rate = Some(rate);
        } else if let EventKind::ChangePeriods { periods } = *kind {
            is_term_outside = all_exclude(&|product| {
                product.periods.is_value_below(periods) || product.periods.is_value_above(periods)
            });
        } else if let EventKind::Restructure { periods, rate, period, .. } = *kind {
            new_rate = rate;
            let rows = self.loans.lifecycle(loan).rows;
            let past = rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on <= on).count();
            let total = periods.saturating_add(u16::try_from(past).unwrap_or(u16::MAX));
            is_term_outside = all_exclude(&|product| {
                product.periods.is_value_below(total) || exceeds_product_term_limit(product, periods, period)
            });
        }
        let ends_too_late = maturity_after_event(loan, kind, on).is_some_and(|maturity| {
            all_exclude(&|product| maturity_limit(product, loan, on).is_some_and(|limit| maturity >= limit))
        });
        if is_term_outside || ends_too_late {
            return Err(Status::PeriodsOutsideProduct);
        }
        let terms = &loan.contract.terms;
        let rate = new_rate.map(|percent| Rate { basis: terms.rate.basis, percent });
        if rate.is_some_and(|rate| {
            all_exclude(&|product| product.is_rate_outside_band(rate, terms.day_count, self.loans.behaviour))
        }) {
            return Err(Status::RateOutsideProduct);
        }
        Ok(())
    }

    /// Checks the limits that apply at disbursement.
    pub(super) fn check_disbursement_limits(
        &self,
        product_id: ProductNumber,
        draw: &DrawLimitInputs,
    ) -> Result<(), Status> {
        if self.converts_existing_debt() {
            return Ok(());
        }
        self.book.check_lending_limits(product_id, draw, self.cross_shard)
    }
}

/// Returns the last due date, before holiday adjustment, if an event defers a due date or starts a new schedule.
#[allow(clippy::wildcard_enum_match_arm, reason = "the other events specify no due date")]
fn maturity_after_event(loan: &Loan, kind: &EventKind, on: Day) -> Option<Day> {
    let state = || loan.replay_events(&loan.events_through(on), on).ok();
    let (first, later, period) = match *kind {
        EventKind::ShiftDueDate { from, to } if to > from => {
            let state = state()?;
            let later = state.rows.iter().filter(|row| row.kind == RowKind::Instalment && row.due_on > from);
            (to, u32::try_from(later.count()).ok()?, state.repayment_frequency()?)
        }
        EventKind::Restructure { first_due_on, periods, period, .. } => (
            first_due_on,
            u32::from(periods.saturating_sub(1)),
            period.or_else(|| state()?.repayment_frequency())?,
        ),
        _ => return None,
    };
    Some(first.plus_periods(period, later).unwrap_or(Day::MAX))
}

/// Returns the date before which a loan that is rescheduled on a day must end: the product's longest term from
/// that day, plus one period to allow for an irregular first period.
fn maturity_limit(product: &Product, loan: &Loan, on: Day) -> Option<Day> {
    let agreed = match loan.contract.terms.timing {
        Timing::Regular { period, .. } => Some(period),
        Timing::Dates { period, .. } => period,
    };
    on.plus_periods(product.terms.period.or(agreed)?, u32::from(product.periods.max?).saturating_add(1))
}

/// Returns whether a new schedule is longer than a product allows. If its period differs from the one that
/// the product fixes, the lengths of time are compared.
fn exceeds_product_term_limit(product: &Product, periods: u16, period: Option<Period>) -> bool {
    let (Some(periods_max), Some(fixed), Some(period)) = (product.periods.max, product.terms.period, period)
    else {
        return product.periods.is_value_above(periods);
    };
    let twelfths_of_days = |count: u16, period: Period| {
        let unit: u64 = match period.unit {
            PeriodUnit::Day => 12,
            PeriodUnit::Week => 84,
            PeriodUnit::Month => 365,
        };
        unit.saturating_mul(u64::from(period.every)).saturating_mul(u64::from(count))
    };
    twelfths_of_days(periods, period) > twelfths_of_days(periods_max, fixed)
}
