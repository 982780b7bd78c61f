//! Loan disbursements as users request them.
//!
//! **Invariant.** A retry with the same event id disburses once, even if it generates another loan number.

use crate::input::disbursement_action;
use crate::order::{CommandError, CommandOutcome, candidate_numbers_in_slot, submit_loan_event};
use fen_book::{AccountId, LoanNumber, ProductNumber};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_terms::{Day, Rate};

/// The number of the loan that a disbursement opens or draws on.
#[derive(Clone, Copy, Debug)]
pub struct DisbursementLoanId {
    /// The number.
    pub value: u128,
    /// The id from which the number was generated, unless the user chose it.
    seed: Option<u128>,
}

impl DisbursementLoanId {
    /// Returns a number that the user chose.
    pub fn chosen(value: u128) -> Self {
        Self { value, seed: None }
    }

    /// Generates a short number in the borrower's slot that is unused, or belongs to the loan that the event `seed` opened.
    pub fn generate(books: &dyn Connection, borrower: u128, seed: u128) -> Result<Self, ConnectionError> {
        for value in candidate_numbers_in_slot(AccountId::new(borrower), seed) {
            let existing = books.moved(LoanNumber(value), vec![seed])?;
            if existing.account.is_none() || existing.amounts.iter().any(Option::is_some) {
                return Ok(Self { value, seed: Some(seed) });
            }
        }
        Err(ConnectionError::invalid_request("no loan number is free"))
    }
}

/// A new loan, or a further draw on one. The product supplies the terms that are `None`.
#[derive(Clone, Copy, Debug)]
pub struct Disbursement {
    /// The event's id, which is the idempotency key.
    pub id: u128,
    /// The loan.
    pub loan: DisbursementLoanId,
    /// The loan product.
    pub product: ProductNumber,
    /// The borrower's account.
    pub account: u128,
    /// The amount in minor units.
    pub amount: u128,
    /// The interest rate.
    pub rate: Option<Rate>,
    /// The number of instalments.
    pub periods: Option<u16>,
    /// The effective date. Defaults to the business date.
    pub value_date: Option<Day>,
}

impl Disbursement {
    /// Sends the disbursement. A retry with a generated number sets [`Self::loan`] to that of the first attempt.
    pub fn send(&mut self, books: &dyn Connection) -> Result<CommandOutcome, CommandError> {
        let has_other_number = |outcome: &CommandOutcome| outcome.status == "exists_with_different_loan_id";
        let mut outcome = self.send_once(books)?;
        let Some(seed) = self.loan.seed.filter(|_| has_other_number(&outcome)) else { return Ok(outcome) };
        // A loan does not list a reversed event, so the numbers that were skipped as taken are also tried.
        let generated = self.loan.value;
        let skipped = candidate_numbers_in_slot(AccountId::new(self.account), seed)
            .take_while(|number| *number < generated);
        for number in self.find_loan_of_event(books)?.into_iter().chain(skipped) {
            self.loan.value = number;
            outcome = self.send_once(books)?;
            if !has_other_number(&outcome) {
                break;
            }
        }
        Ok(outcome)
    }

    fn send_once(&self, books: &dyn Connection) -> Result<CommandOutcome, CommandError> {
        let action =
            disbursement_action(self.product.get(), self.account, self.amount, self.rate, self.periods);
        submit_loan_event(books, self.id, LoanNumber(self.loan.value), self.value_date, action)
    }

    /// Returns the borrower's loan to which this event was applied.
    fn find_loan_of_event(&self, books: &dyn Connection) -> Result<Option<u128>, ConnectionError> {
        let loans = books.run_report(report_query::AccountLoans(AccountId::new(self.account)))?;
        for loan in loans.into_iter().flatten().filter_map(|loan| loan.id.parse().ok()) {
            if books.moved(loan, vec![self.id])?.amounts.iter().any(Option::is_some) {
                return Ok(Some(loan.get()));
            }
        }
        Ok(None)
    }
}
