//! Loan repayments as users request them: a fixed amount, the amount due, or the full balance.
//!
//! **Invariant.** A retry with the same id is idempotent, even if the first attempt settled the loan and
//! nothing is owed any more.

use crate::input::{field_error, payer_account_id};
use crate::order::{CommandError, CommandOutcome, submit_loan_event};
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation};
use fen_book::{Amount, BusinessDate};
use fen_connection::{Connection, ConnectionError, ErrorCause};
use fen_ledger::statement::LINES_MAX;
use fen_ledger::{Direction, LoanNumber};
use fen_terms::Day;

/// The amount to repay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepaymentAmount {
    /// The amount due on the day.
    Due,
    /// The full balance, which settles the loan.
    FullBalance,
    /// A fixed amount in minor units.
    Fixed(u128),
}

/// A loan repayment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Repayment {
    /// The idempotency key.
    pub id: u128,
    /// The id of the loan to repay.
    pub loan: LoanNumber,
    /// The amount to repay.
    pub amount: RepaymentAmount,
    /// The account to debit. Defaults to the loan's own account.
    pub debit_account_id: Option<u128>,
    /// The effective date. Defaults to the business date.
    pub value_date: Option<Day>,
}

impl Repayment {
    /// Sends the repayment. `payoff` is today's settlement amount in minor units. Paying that much settles the
    /// loan, with no interest for future days.
    ///
    /// # Errors
    /// Same as [`submit_loan_event`].
    pub fn send(&self, books: &dyn Connection, payoff: i128) -> Result<CommandOutcome, CommandError> {
        let payoff = u128::try_from(payoff).unwrap_or(0);
        let account_id = payer_account_id(self.debit_account_id);
        let send = |action| submit_loan_event(books, self.id, self.loan, self.value_date, action);
        let repay = |amount| LoanAction::Repay { account_id, amount, in_advance: None };
        let (settles, minor) = match self.amount {
            RepaymentAmount::Due => return send(repay(ALL_AMOUNTS_DUE)),
            RepaymentAmount::FullBalance => match self.amount_if_already_executed(books)? {
                Some(minor) => (true, minor),
                None => (true, self.payoff_on_value_date(books, payoff)?),
            },
            RepaymentAmount::Fixed(minor) => (payoff > 0 && minor >= payoff, minor),
        };
        let amount = Amount::new(minor);
        let prepay = LoanAction::Prepay { account_id, amount };
        let (first, other) = if settles { (prepay, repay(amount)) } else { (repay(amount), prepay) };
        let outcome = send(first)?;
        if outcome.status == "exists_with_different_op" {
            // This is a retry. The first attempt changed the balance, and with it the choice between a
            // repayment and a prepayment, so send the operation that it used.
            return send(other);
        }
        Ok(outcome)
    }

    /// Returns the settlement amount on the value date. For a past date, that is today's less what it would overpay.
    fn payoff_on_value_date(&self, books: &dyn Connection, payoff: u128) -> Result<u128, CommandError> {
        let Some(effective_on) = self.value_date.map(BusinessDate::from) else { return Ok(payoff) };
        if books.day_end_status()?.business_date.is_none_or(|today| effective_on >= today) {
            return Ok(payoff);
        }
        let act = LoanAction::Prepay {
            account_id: payer_account_id(self.debit_account_id),
            amount: Amount::new(payoff),
        };
        match books.preview(LoanOperation { id: self.id, loan_id: self.loan, effective_on, act }.into()) {
            Ok(preview) => {
                Ok(payoff
                    .saturating_sub(preview.loans.first().map_or(0, |loan| loan.overpaid.0.unsigned_abs())))
            }
            Err(error) if error.cause() == Some(&ErrorCause::SpansShards) => Err(field_error(
                "amount",
                "cannot be determined for a past date without a preview: specify it",
            )
            .into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the amount of this repayment if it has already been executed.
    fn amount_if_already_executed(&self, books: &dyn Connection) -> Result<Option<u128>, CommandError> {
        Ok(books.moved(self.loan, vec![self.id])?.amounts.first().copied().flatten())
    }
}

/// Returns the amount that refunds a loan's whole overpayment of `overpaid` minor units. If the event `id` already did
/// that, the overpayment has changed, so a retry gets the amount of the first attempt.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn full_refund_amount(
    books: &dyn Connection,
    loan: LoanNumber,
    id: Option<u128>,
    overpaid: u128,
) -> Result<u128, ConnectionError> {
    let Some(id) = id else { return Ok(overpaid) };
    let postings = books.loan_postings(loan, Direction::NewestFirst, LINES_MAX)?;
    Ok(postings
        .iter()
        .find(|posting| posting.id.get() == id)
        .map_or(overpaid, |posting| posting.amount.get()))
}
