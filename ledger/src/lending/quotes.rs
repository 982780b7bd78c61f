//! Queries about one loan.

use super::requests::LendingError;
use crate::LoanNumber;
use crate::past::HistorySource as _;
use crate::{Ledger, LedgerResult};
use fen_book::loan::order::Reschedule;
use fen_book::loan::quote::{LoanPricing, PayoffQuote};
use fen_book::loan::view::LoanView;
use fen_terms::Day;

impl Ledger {
    /// Returns a loan with its instalments as of the business date, or `None` if it does not exist.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_loan(&self, loan: LoanNumber) -> LedgerResult<Option<LoanView>> {
        Ok(self.lookup_loans(&[loan])?.pop().flatten())
    }

    /// Quotes the amount that settles a loan on a date, if nothing is paid or charged before then.
    ///
    /// # Errors
    /// Returns [`LendingError::Rejected`] if the loan does not exist, was not drawn or was written off, or if
    /// the date precedes the business date.
    pub fn quote_payoff(&self, loan: LoanNumber, on: Day) -> Result<PayoffQuote, LendingError> {
        self.look(move |book| book.quote_payoff(loan, Some(on)))?.map_err(LendingError::Rejected)
    }

    /// Returns a loan as a rescheduling would leave it. The effective date defaults to the business date.
    ///
    /// # Errors
    /// Returns [`LendingError::Rejected`] with the status that the rescheduling would get.
    pub fn preview_reschedule(
        &self,
        loan: LoanNumber,
        change: Reschedule,
        effective_on: Option<Day>,
    ) -> Result<LoanView, LendingError> {
        self.look(move |book| book.preview_reschedule(loan, change, effective_on))?
            .map_err(LendingError::Rejected)
    }

    /// Returns a loan's reference rate and margin, unearned fees and sale price, or `None` if it does not exist.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`](crate::LedgerError::Stopped) if the ledger has stopped.
    pub fn lookup_loan_pricing(&self, loan: LoanNumber) -> LedgerResult<Option<LoanPricing>> {
        self.look(move |book| {
            book.loans().pricing(loan, book.accounts()).or_else(|| Some(book.takings_loan(loan)?.pricing))
        })
    }
}
