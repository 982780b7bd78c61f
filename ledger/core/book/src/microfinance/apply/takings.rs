//! Disburses, repays and writes off takings loans.

use super::posting::PostingDetails;
use super::{OperationResult, check_id, require};
use crate::account::AccountFlags;
use crate::context::CommandContext;
use crate::home::{Home, home};
use crate::loan::lending_limits::DrawLimitInputs;
use crate::loan::order::{LoanAction, Opening};
use crate::microfinance::register::TakingsLoanKey;
use crate::microfinance::takings::TakingsLoan;
use crate::microfinance::{
    MicrofinanceStatus as Status, PROVISION_CODE, TAKINGS_DISBURSEMENT_CODE, TAKINGS_REPAYMENT_CODE,
    TAKINGS_WRITE_OFF_CODE, TakingsTerms,
};
use crate::payment::plan::{PaymentToCheck, PlanningView};
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp};
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::{Position, Role, control_account};
use fen_loans::money::Money;
use fen_loans::record::OriginationData;
use fen_loans::status::LoanStatus;
use fen_terms::Day;

/// Converts the amount of an operation, which must be positive.
pub(super) fn require_positive(amount: Amount) -> Result<Money, AgreementStatus> {
    let amount = Money::from_amount(amount).filter(|amount| amount.is_positive());
    amount.ok_or(AgreementStatus::Microfinance(Status::AmountOutOfRange))
}

impl Book {
    /// Returns the slot of an open customer account that can hold a credit balance.
    pub(crate) fn eligible_customer_account_slot(
        &self,
        id: AccountId,
    ) -> Result<AccountSlot, AgreementStatus> {
        let slot = self.accounts.slot_of(id).ok_or(AgreementStatus::AccountNotFound)?;
        let flags = self.accounts.get(slot).flags;
        let is_closed =
            flags.contains(AccountFlags::CLOSED) || self.account_restrictions.customers.is_closed(id);
        require(!is_closed, AgreementStatus::AccountAlreadyClosed)?;
        let is_eligible = home(id) != Home::Everywhere
            && !flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
            && self.has_overflow_safe_totals(slot);
        require(is_eligible, Status::AccountNotEligible).map(|()| slot)
    }

    pub(super) fn disburse_takings_loan(
        &mut self,
        account_id: AccountId,
        loan_id: LoanNumber,
        product_id: ProductNumber,
        terms: &TakingsTerms,
        (preceding_timestamp, context): (Timestamp, &CommandContext<'_>),
    ) -> OperationResult {
        check_id(loan_id.get())?;
        if let Some(key) = self.microfinance.takings_loans_by_id.get(&loan_id) {
            let loan = self.microfinance.loan(*key);
            let is_same = (self.accounts.get(key.0).id, loan.product_id, loan.terms)
                == (account_id, product_id, *terms);
            require(is_same, AgreementStatus::Loan(LoanStatus::LoanExists))?;
            return Err(AgreementStatus::Exists);
        }
        require(self.borrower_of(loan_id).is_none(), AgreementStatus::Loan(LoanStatus::LoanExists))?;
        if let Some(status) = terms.first_validation_error() {
            return Err(status.into());
        }
        let product = self.loans.product(product_id).ok_or(AgreementStatus::ProductNotFound)?;
        let slot = self.eligible_customer_account_slot(account_id)?;
        let has_same_ledger = self.accounts.get(slot).ledger == product.ledger;
        require(has_same_ledger, AgreementStatus::AccountMustHaveTheProductsLedger)?;
        let today = self.loans.business_date.ok_or(Status::NoBusinessDate)?;
        require(terms.can_start_on(today), Status::FinalOnOutOfRange)?;
        let is_shared = !product.funders.is_empty() || product.compensation.is_some();
        require(!is_shared || self.behaviour().funds_takings_loans(), Status::ProductNotForTakings)?;
        // The loan has no rate to subsidise, and states no region.
        require(
            product.subsidy.is_none() && product.limits.regions.is_empty(),
            Status::ProductNotForTakings,
        )?;
        require(!self.microfinance.has_outstanding_takings_loan(slot), Status::AccountHasATakingsLoan)?;
        let amount = require_positive(terms.amount)?;
        require(!product.is_stopped, AgreementStatus::Loan(LoanStatus::ProductStopped))?;
        let draw = DrawLimitInputs {
            draw_date: today,
            amount,
            account_id,
            facts: OriginationData::default(),
            exposure_increase: amount,
            exceeds_credit_line: false,
            draw_count: 0,
        };
        self.check_limits(product_id, &draw, context.cross_shard, true).map_err(AgreementStatus::Loan)?;
        let version = self.loans.product_version(product_id).unwrap_or(0);
        let key = self.microfinance.add_loan(
            slot,
            account_id,
            TakingsLoan::new(loan_id, (product_id, version), *terms, today),
        );
        let external_account_change = Some((slot, -amount));
        let details = PostingDetails {
            external_account_change,
            counted_spending: 0,
            transfer_code: TAKINGS_DISBURSEMENT_CODE,
            evaluation_date: today,
            preceding_timestamp,
        };
        self.post_takings_loan(key, &Position::default(), details, &|_| {});
        let opening = Opening { product_id, account_id, amount: terms.amount, ..Opening::default() };
        let (act, before) =
            (LoanAction::Disburse(Box::new(opening)), self.microfinance.loan(key).before_event());
        self.record_posting_as_event(key, (act, today), &before, preceding_timestamp);
        Ok(())
    }

    /// Finds a takings loan of an account.
    fn find_takings_loan_key(
        &self,
        account: AccountId,
        loan_id: LoanNumber,
    ) -> Result<TakingsLoanKey, AgreementStatus> {
        let key = self.microfinance.takings_loans_by_id.get(&loan_id).copied();
        let key = key.filter(|key| self.accounts.slot_of(account) == Some(key.0));
        key.ok_or(AgreementStatus::Loan(LoanStatus::LoanNotFound))
    }

    /// Applies a borrower's voluntary repayment of a takings loan. The part that is not overdue is a payment like any other,
    /// so the account's spending rule and the customer's limits apply to it.
    pub(super) fn repay_takings_loan(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        amount: Amount,
        after: Timestamp,
        context: &CommandContext<'_>,
    ) -> OperationResult {
        let key = self.find_takings_loan_key(account, loan_id)?;
        let (loan, amount, today) =
            (self.microfinance.loan(key), require_positive(amount)?, self.loans.today());
        require(amount <= loan.amount_owed(), Status::ExceedsOwed)?;
        require(amount <= self.unencumbered_balance(key.0, Money::ZERO), Status::ExceedsFreeFunds)?;
        let voluntary = (amount - loan.arrears(today).0).clamp_to_non_negative().to_amount();
        let (payee, payer) = (control_account(loan.product_id, Role::Principal), self.accounts.get(key.0));
        let mut counted_spending = 0;
        if !voluntary.is_zero() && payer.flags.contains(AccountFlags::RESTRICTED) {
            let check = PaymentToCheck {
                payer: (key.0, payer),
                payee: (payee, None),
                amount: voluntary,
                today,
                repays_own_debt: true,
            };
            if let Some(status) = (PlanningView { book: self, context, planned_chain_changes: None })
                .first_violated_restriction(&check)
            {
                return Err(AgreementStatus::Payment(status));
            }
            self.count_operation_as_spending(key.0, payee, voluntary, after.plus(1));
            if self.behaviour().applies_loan_events_to_takings_loans() {
                counted_spending = u64::try_from(voluntary.get()).unwrap_or(u64::MAX);
            }
        }
        self.collect_for_takings_loan(key, (key.0, amount), counted_spending, (today, today), after);
        Ok(())
    }

    /// Posts a repayment with a value date, and the loan's position as of another day. The amount may be zero.
    pub(super) fn collect_for_takings_loan(
        &mut self,
        key: TakingsLoanKey,
        (payer, amount): (AccountSlot, Money),
        counted_spending: u64,
        (value_date, evaluation_date): (Day, Day),
        preceding_timestamp: Timestamp,
    ) -> Timestamp {
        let details = PostingDetails {
            external_account_change: Some((payer, amount)),
            counted_spending,
            transfer_code: if amount.is_zero() { PROVISION_CODE } else { TAKINGS_REPAYMENT_CODE },
            evaluation_date,
            preceding_timestamp,
        };
        if amount.is_zero() {
            return self.update_and_post_takings_loan(key, details, &|_| {});
        }
        let (loan, account_id) = (self.microfinance.loan(key), self.accounts.get(payer).id);
        let (before, act) = (
            loan.before_event(),
            LoanAction::collection(account_id, amount, loan.repaid_at_write_off.is_some()),
        );
        let last = self.update_and_post_takings_loan(key, details, &|loan| loan.repay(amount, value_date));
        self.record_posting_as_event(key, (act, value_date), &before, preceding_timestamp);
        last
    }

    pub(super) fn write_off_takings_loan(
        &mut self,
        account: AccountId,
        loan_id: LoanNumber,
        after: Timestamp,
    ) -> OperationResult {
        let key = self.find_takings_loan_key(account, loan_id)?;
        let loan = self.microfinance.loan(key);
        require(loan.repaid_at_write_off.is_none(), AgreementStatus::Exists)?;
        require(loan.amount_owed().is_positive(), Status::NothingOwed)?;
        require(loan.amendments.sale.is_none(), AgreementStatus::Loan(LoanStatus::LoanSold))?;
        self.post_takings_write_off(key, self.loans.today(), after);
        Ok(())
    }

    pub(super) fn post_takings_write_off(
        &mut self,
        key: TakingsLoanKey,
        evaluation_date: Day,
        preceding_timestamp: Timestamp,
    ) -> Timestamp {
        self.bar_borrower_of(self.microfinance.loan(key).id);
        let details = PostingDetails {
            external_account_change: None,
            counted_spending: 0,
            transfer_code: TAKINGS_WRITE_OFF_CODE,
            evaluation_date,
            preceding_timestamp,
        };
        let before = self.microfinance.loan(key).before_event();
        let last = self
            .update_and_post_takings_loan(key, details, &|loan| loan.repaid_at_write_off = Some(loan.repaid));
        let event = (LoanAction::WriteOff, evaluation_date);
        let id = self.record_posting_as_event(key, event, &before, preceding_timestamp);
        if self.behaviour().applies_loan_events_to_takings_loans() {
            self.microfinance.account_mut(key.0).loans[key.1].amendments.last =
                Some((id.unwrap_or(0), evaluation_date));
        }
        last
    }
}
