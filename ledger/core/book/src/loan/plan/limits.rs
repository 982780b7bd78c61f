//! Product limits that are checked at disbursement: amount, region, end date, number of borrowers and
//! exposure per borrower. The limits on rate and term also apply to a rescheduling.

use super::LoanPlanner;
use super::state::events_through;
use crate::ProductNumber;
use crate::bank_ids::Originator;
use crate::customer::CustomerState;
use crate::home::customer_id_of;
use crate::loan::order::{LoanAction, LoanOperation};
use crate::loan::register::BorrowerKey;
use crate::quantity::AccountId;
use fen_loans::event::EventKind;
use fen_loans::money::Money;
use fen_loans::product::Product;
use fen_loans::record::Loan;
use fen_loans::row::RowKind;
use fen_loans::status::LoanStatus as Status;
use fen_terms::{Day, Period, PeriodUnit, Rate, Timing};

/// The properties of a draw that limits apply to.
pub(super) struct DrawLimitInputs {
    pub(super) draw_date: Day,
    /// The total loan amount including this draw, or for a credit line the draw alone.
    pub(super) amount: Money,
    pub(super) account_id: AccountId,
    pub(super) region: u32,
    /// The amount by which the draw increases the outstanding principal, for the limit checks.
    pub(super) exposure_increase: Money,
    pub(super) exceeds_credit_line: bool,
    /// The number of draws on the loan, including this one.
    pub(super) draw_count: usize,
}

impl LoanPlanner<'_> {
    /// Returns whether the bank itself is converting an existing debt into a loan. No limit applies to that.
    pub(super) fn converts_existing_debt(&self) -> bool {
        self.initiator == Originator::Bank && self.loans.behaviour.converts_claims_regardless_of_limits()
    }

    /// Returns whether an account's customer is closed. The record that a split left behind is outdated and ignored.
    pub(super) fn is_customer_closed(&self, account: AccountId) -> bool {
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
            all_exclude(&|product| product.is_converted_rate_outside_band(rate, terms.day_count))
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
        let versions = self.loans.products.get(&product_id).ok_or(Status::ProductNotFound)?;
        let product = versions.current();
        check_amount_in_product_range(product, draw.amount)?;
        let limits = &product.limits;
        if !limits.regions.is_empty() && !limits.regions.contains(&draw.region) {
            return Err(Status::RegionNotServed);
        }
        if limits.ends_on.is_some_and(|last| draw.draw_date > last) {
            return Err(Status::ProductEnded);
        }
        let owed = if limits.borrowers.is_some() || limits.exposure_per_borrower.is_some() {
            let borrower = BorrowerKey { product_id, customer: customer_id_of(draw.account_id) };
            self.loans.register.principal_owed_by(borrower, self.accounts)
        } else {
            None
        };
        let [remote_exposure, remote_borrowers] = self.cross_shard.remote_usage_of(product_id);
        let exposure = versions.exposure + Money::new(remote_exposure);
        let borrowers = i128::from(versions.borrower_count).saturating_add(remote_borrowers);
        if owed.is_none() && limits.borrowers.is_some_and(|limit| borrowers >= i128::from(limit)) {
            return Err(Status::ExceedsBorrowers);
        }
        if limits.exposure.is_some_and(|limit| exposure + draw.exposure_increase > limit) {
            return Err(Status::ExceedsExposure);
        }
        if limits
            .exposure_per_borrower
            .is_some_and(|limit| owed.unwrap_or_default() + draw.exposure_increase > limit)
        {
            return Err(Status::ExceedsExposurePerBorrower);
        }
        let customers = &self.account_restrictions.customers;
        if !customers.is_empty() {
            let entry = customers.owner_of(draw.account_id);
            if entry.is_some_and(|entry| entry.record.state != CustomerState::Active) {
                return Err(Status::CustomerMayNotBorrow);
            }
            let account_at = |slot| *self.accounts.get(slot);
            let loan_debt = || self.loans.customer_debt(draw.account_id, product.ledger, self.accounts);
            let increase = draw.exposure_increase.get();
            if entry.is_some_and(|entry| {
                !entry.may_increase_debt(product.ledger, increase, account_at, loan_debt)
            }) {
                return Err(Status::ExceedsCustomerOwedMax);
            }
        }
        if draw.exceeds_credit_line {
            return Err(Status::ExceedsLine);
        }
        if product.draws_max.is_some_and(|limit| draw.draw_count > usize::from(limit)) {
            return Err(Status::ExceedsDraws);
        }
        Ok(())
    }
}

/// Returns the last due date, before holiday adjustment, if an event defers a due date or starts a new schedule.
#[allow(clippy::wildcard_enum_match_arm, reason = "the other events specify no due date")]
fn maturity_after_event(loan: &Loan, kind: &EventKind, on: Day) -> Option<Day> {
    let state = || loan.replay_events(&events_through(loan, on), on).ok();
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

/// Checks that the amount of a loan or a draw is within the product's range.
pub(super) fn check_amount_in_product_range(product: &Product, amount: Money) -> Result<(), Status> {
    if product.amount.is_value_below(amount) {
        return Err(Status::AmountBelowProductMinimum);
    }
    if product.amount.is_value_above(amount) {
        return Err(Status::AmountAboveProductMaximum);
    }
    Ok(())
}
