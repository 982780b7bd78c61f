//! The limits on new debt: those of the product, of the customer and of the credit decision. They apply to loans of
//! every kind, and count loans of every kind.

use super::register::{BorrowerKey, LoanSlot};
use crate::context::{CrossShardFacts, ProductUsage};
use crate::home::customer_id_of;
use crate::index::to_usize;
use crate::quantity::{AccountId, LedgerCode};
use crate::{Book, ProductNumber};
use fen_loans::money::Money;
use fen_loans::product::Product;
use fen_loans::record::OriginationData;
use fen_loans::status::LoanStatus as Status;
use fen_terms::Day;

/// The properties of a draw that limits apply to.
pub(crate) struct DrawLimitInputs {
    pub(crate) draw_date: Day,
    /// The total loan amount including this draw, or for a credit line the draw alone.
    pub(crate) amount: Money,
    pub(crate) account_id: AccountId,
    pub(crate) facts: OriginationData,
    /// The amount by which the draw increases the outstanding principal.
    pub(crate) exposure_increase: Money,
    pub(crate) exceeds_credit_line: bool,
    /// The number of draws on the loan, including this one.
    pub(crate) draw_count: usize,
}

impl Book {
    /// Checks the limits that apply at disbursement.
    pub(crate) fn check_lending_limits(
        &self,
        product_id: ProductNumber,
        draw: &DrawLimitInputs,
        cross_shard: &CrossShardFacts,
    ) -> Result<(), Status> {
        self.check_limits(product_id, draw, cross_shard, self.behaviour().counts_takings_loans_in_limits())
    }

    /// Like [`Book::check_lending_limits`]. Before behaviour version 7, only a takings loan `counts_takings`.
    pub(crate) fn check_limits(
        &self,
        product_id: ProductNumber,
        draw: &DrawLimitInputs,
        cross_shard: &CrossShardFacts,
        counts_takings: bool,
    ) -> Result<(), Status> {
        let product = self.loans.product(product_id).ok_or(Status::ProductNotFound)?;
        check_amount_in_product_range(product, draw.amount)?;
        let (limits, account, increase) = (&product.limits, draw.account_id, draw.exposure_increase);
        let owed = (limits.borrowers.is_some() || limits.exposure_per_borrower.is_some())
            .then(|| self.principal_owed_on(product_id, account, counts_takings))
            .flatten();
        let [exposure, borrowers] = (limits.borrowers.is_some() || limits.exposure.is_some())
            .then(|| self.loan_product_usage(product_id, counts_takings))
            .flatten()
            .unwrap_or_default();
        let [remote_exposure, remote_borrowers] = cross_shard.remote_usage_of(product_id);
        let exposure = Money::new(exposure.saturating_add(remote_exposure)) + increase;
        let borrowers = borrowers.saturating_add(remote_borrowers);
        let customers = &self.account_restrictions.customers;
        let may_owe = customers.owner_of(account).is_none_or(|entry| {
            let loan_debt = || self.customer_debt(account, product.ledger, counts_takings);
            entry.may_increase_debt(
                product.ledger,
                increase.get(),
                |slot| *self.accounts.get(slot),
                loan_debt,
            )
        });
        let rules = [
            (
                !limits.regions.is_empty() && !limits.regions.contains(&draw.facts.region),
                Status::RegionNotServed,
            ),
            (limits.ends_on.is_some_and(|last| draw.draw_date > last), Status::ProductEnded),
            (
                owed.is_none() && limits.borrowers.is_some_and(|limit| borrowers >= i128::from(limit)),
                Status::ExceedsBorrowers,
            ),
            (limits.exposure.is_some_and(|limit| exposure > limit), Status::ExceedsExposure),
            (
                limits.exposure_per_borrower.is_some_and(|limit| owed.unwrap_or_default() + increase > limit),
                Status::ExceedsExposurePerBorrower,
            ),
            (!customers.may_pay(account), Status::CustomerMayNotBorrow),
            (self.is_barred_by_write_off(account), Status::BorrowerHasAWriteOff),
            (!may_owe, Status::ExceedsCustomerOwedMax),
            (self.exceeds_approved_limit(draw, product.ledger), Status::ExceedsApprovedLimit),
            (draw.exceeds_credit_line, Status::ExceedsLine),
            (
                product.draws_max.is_some_and(|limit| draw.draw_count > usize::from(limit)),
                Status::ExceedsDraws,
            ),
        ];
        rules.into_iter().find(|(is_violated, _)| *is_violated).map_or(Ok(()), |(_, status)| Err(status))
    }

    /// Returns the principal that is outstanding on a product, and the number of its borrowers.
    pub(crate) fn loan_product_usage(&self, id: ProductNumber, counts_takings: bool) -> Option<ProductUsage> {
        let versions = self.loans.products.get(&id)?;
        let (principal, borrowers) = if counts_takings { self.takings_usage(id) } else { (Money::ZERO, 0) };
        Some([
            (versions.exposure + principal).get(),
            i128::from(versions.borrower_count.saturating_add(borrowers)),
        ])
    }

    /// Returns the principal that the customer of an account owes on a product, if any.
    fn principal_owed_on(
        &self,
        product_id: ProductNumber,
        account: AccountId,
        counts_takings: bool,
    ) -> Option<Money> {
        let borrower = BorrowerKey { product_id, customer: customer_id_of(account) };
        let takings = counts_takings.then(|| self.microfinance.takings_principal_owed_by(borrower)).flatten();
        let ordinary = self.loans.register.principal_owed_by(borrower, &self.accounts);
        ordinary.into_iter().chain(takings).reduce(|sum, owed| sum + owed)
    }

    /// Returns the principal that the customer of an account owes in a currency.
    pub(crate) fn customer_debt(&self, account: AccountId, ledger: LedgerCode, counts_takings: bool) -> i128 {
        let products = self.loans.current_products().filter(|product| product.ledger == ledger);
        let lent =
            products.filter_map(|product| self.principal_owed_on(product.number(), account, counts_takings));
        lent.map(Money::get).fold(0, i128::saturating_add)
    }

    /// Iterates over the ordinary loans on which the customer of an account owes principal in a currency.
    pub(crate) fn open_loans_of(
        &self,
        account: AccountId,
        ledger: LedgerCode,
    ) -> impl Iterator<Item = LoanSlot> {
        let (register, customer) = (&self.loans.register, customer_id_of(account));
        self.loans.current_products().filter(move |product| product.ledger == ledger).flat_map(
            move |product| {
                let borrower_of = move |slot| register.borrower(slot, &self.accounts);
                register
                    .open_loans_by_borrower
                    .open_loan_slots(BorrowerKey { product_id: product.number(), customer }, borrower_of)
            },
        )
    }

    /// Returns whether a draw takes the customer's loans on credit decisions above the limit of its own decision.
    fn exceeds_approved_limit(&self, draw: &DrawLimitInputs, ledger: LedgerCode) -> bool {
        let Some(limit) = self.credit_decisions.approved_limit(draw.facts.decision) else { return false };
        let register = &self.loans.register;
        let is_decided = |slot: &LoanSlot| {
            OriginationData::from(*register.origination_records.get(to_usize(*slot))).decision != 0
        };
        let decided = self.open_loans_of(draw.account_id, ledger).filter(is_decided);
        let owed: Money = decided.map(|slot| register.record(slot).principal_towards_limits()).sum();
        (owed + draw.exposure_increase).to_amount() > limit
    }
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
