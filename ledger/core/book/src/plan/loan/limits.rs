//! The limits of a product, at the moment of disbursement: how much, where, until when, to how many and to whom.

use super::Planner;
use crate::bank_ids::Originator;
use crate::behaviour::Behaviour;
use crate::customer::CustomerState;
use crate::loan::money::Money;
use crate::loan::order::{LoanAction, LoanOrder};
use crate::loan::product::{Product, ProductId};
use crate::loan::register::{Borrower, customer};
use crate::loan::status::LoanStatus as Status;
use crate::quantity::AccountId;
use fen_terms::Day;

/// A draw, as limits look at it.
pub(super) struct Draw {
    pub(super) on: Day,
    /// The whole loan with it, or of a line this draw.
    pub(super) amount: Money,
    pub(super) account_id: AccountId,
    pub(super) region: u32,
    /// By how much the principal outstanding grows.
    pub(super) exposure_increase: Money,
    pub(super) exceeds_line: bool,
    /// How many draws of the loan there are with it.
    pub(super) count: usize,
}

impl Planner<'_> {
    /// Whether the bank itself makes a loan of what is owed to it already: no limit hinders that.
    pub(super) fn converts_existing_debt(&self) -> bool {
        self.initiator == Originator::Bank && self.loans.behaviour >= Behaviour::FIFTH
    }

    /// For a customer who is closed nothing begins anew: he neither owes more nor is paid. What he gave up may still come in. A line is
    /// opened for whom a loan could be paid out to.
    pub(super) fn check_customer(&self, operation: &LoanOrder) -> Result<(), Status> {
        if self.loans.behaviour < Behaviour::FIFTH {
            return Ok(());
        }
        let customers = &self.purposes.customers;
        let specified_account = match &operation.act {
            LoanAction::OpenLine(opening) if customers.may_pay(opening.account_id) => return Ok(()),
            LoanAction::OpenLine(_) => return Err(Status::CustomerMayNotBorrow),
            LoanAction::Repay { account_id, .. }
            | LoanAction::Prepay { account_id, .. }
            | LoanAction::Chargeback { account_id, .. }
            | LoanAction::Refund { account_id, .. } => *account_id,
            LoanAction::Charge { .. } => AccountId::ZERO,
            // These have rules of their own, or move nothing.
            LoanAction::Disburse(_)
            | LoanAction::Reverse { .. }
            | LoanAction::Waive { .. }
            | LoanAction::Reschedule(_)
            | LoanAction::ChargeOff
            | LoanAction::WriteOff
            | LoanAction::Recover { .. }
            | LoanAction::Sell { .. } => return Ok(()),
        };
        let borrower = self.loans.register.slot_of(operation.loan_id);
        let borrower = borrower.map(|slot| self.accounts.get(self.loans.register.account(slot)).id);
        let is_closed = borrower.into_iter().chain([specified_account]).any(|account| customers.is_closed(account));
        if is_closed { Err(Status::CustomerMayNotBorrow) } else { Ok(()) }
    }

    /// The limits that hold at the moment of disbursement.
    pub(super) fn check_limits(&self, product_id: ProductId, draw: &Draw) -> Result<(), Status> {
        if self.converts_existing_debt() {
            return Ok(());
        }
        let versions = self.loans.products.get(&product_id).ok_or(Status::ProductNotFound)?;
        let product = versions.current();
        check_amount(product, draw.amount)?;
        let limits = &product.limits;
        if !limits.regions.is_empty() && !limits.regions.contains(&draw.region) {
            return Err(Status::RegionNotServed);
        }
        if limits.ends_on.is_some_and(|last| draw.on > last) {
            return Err(Status::ProductEnded);
        }
        let owed = if limits.borrowers.is_some() || limits.exposure_per_borrower.is_some() {
            let borrower = Borrower { product_id, customer: customer(draw.account_id) };
            self.loans.register.owed_by(borrower, self.accounts)
        } else {
            None
        };
        if owed.is_none() && limits.borrowers.is_some_and(|limit| versions.borrowers >= limit) {
            return Err(Status::ExceedsBorrowers);
        }
        if limits.exposure.is_some_and(|limit| versions.exposure + draw.exposure_increase > limit) {
            return Err(Status::ExceedsExposure);
        }
        if limits.exposure_per_borrower.is_some_and(|limit| owed.unwrap_or_default() + draw.exposure_increase > limit) {
            return Err(Status::ExceedsExposurePerBorrower);
        }
        let customers = &self.purposes.customers;
        if !customers.is_empty() {
            let entry = customers.whose(draw.account_id);
            if entry.is_some_and(|entry| entry.record.state != CustomerState::Active) {
                return Err(Status::CustomerMayNotBorrow);
            }
            let (parties, exposure_increase) = ((self.accounts, self.loans), draw.exposure_increase.get());
            if !customers.may_owe(parties, draw.account_id, product.ledger, exposure_increase) {
                return Err(Status::ExceedsCustomerOwedMax);
            }
        }
        if draw.exceeds_line {
            return Err(Status::ExceedsLine);
        }
        if product.draws_max.is_some_and(|limit| draw.count > usize::from(limit)) {
            return Err(Status::ExceedsDraws);
        }
        Ok(())
    }
}

/// Whether a loan, or a draw of a line, is as large as the product allows.
pub(super) fn check_amount(product: &Product, amount: Money) -> Result<(), Status> {
    if product.amount.is_below(amount) {
        return Err(Status::AmountBelowProductMinimum);
    }
    if product.amount.is_above(amount) {
        return Err(Status::AmountAboveProductMaximum);
    }
    Ok(())
}
