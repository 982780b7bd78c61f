//! Loan repayments as users request them: a fixed amount, the amount due, or the full balance.
//!
//! **Invariant.** A retry with the same id is idempotent, even if the first attempt settled the loan and
//! nothing is owed any more.

use crate::order::{CommandOutcome, OrderError, execute};
use fen_connection::Connection;
use fen_terms::Day;
use serde_json::{Value, json};

/// The amount to repay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepaymentAmount {
    /// The amount due on the day.
    Due,
    /// The full balance, which settles the loan.
    All,
    /// A fixed amount in minor units.
    Minor(u128),
}

/// A loan repayment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Repayment {
    /// The idempotency key.
    pub id: u128,
    /// The loan.
    pub loan: u128,
    /// The amount to repay.
    pub sum: RepaymentAmount,
    /// The account to debit. Defaults to the loan's own account.
    pub from: Option<u128>,
    /// The effective date. Defaults to the business date.
    pub on: Option<Day>,
}

impl Repayment {
    /// Sends the repayment. `payoff` is today's payoff amount in minor units. Paying that much settles the
    /// loan, with no interest for future days.
    ///
    /// # Errors
    /// Same as [`execute`].
    pub fn send(&self, books: &dyn Connection, payoff: i128) -> Result<CommandOutcome, OrderError> {
        let payoff = u128::try_from(payoff).unwrap_or(0);
        let (settles, amount) = match self.sum {
            RepaymentAmount::Due => return execute(books, &self.command("repay", "due")),
            RepaymentAmount::All => (true, self.previously_repaid(books)?.unwrap_or(payoff)),
            RepaymentAmount::Minor(minor) => (payoff > 0 && minor >= payoff, minor),
        };
        let (first, other) = if settles { ("prepay", "repay") } else { ("repay", "prepay") };
        let amount = amount.to_string();
        let outcome = execute(books, &self.command(first, &amount))?;
        if outcome.status == "exists_with_different_op" {
            // A retry sees the loan as the first attempt left it, and so picks the other operation.
            return execute(books, &self.command(other, &amount));
        }
        Ok(outcome)
    }

    /// Returns the amount of this repayment if it has already been executed.
    fn previously_repaid(&self, books: &dyn Connection) -> Result<Option<u128>, OrderError> {
        Ok(books.moved(self.loan, vec![self.id])?.amounts.first().copied().flatten())
    }

    fn command(&self, op: &str, amount: &str) -> Value {
        json!({"op": op, "id": self.id.to_string(), "loan_id": self.loan.to_string(), "amount": amount,
            "account_id": self.from.map(|account| account.to_string()),
            "effective_on": self.on.map(|day| day.to_string())})
    }
}
