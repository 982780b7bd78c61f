//! A repayment, as people ask for one: a sum, what is due, or all that is owed.
//!
//! **Invariant.** Sent again under the same id it is done once, also where it has settled the loan and nothing is owed any more.

use crate::order::{OrderError, CommandOutcome, execute};
use fen_connection::Connection;
use fen_terms::Day;
use serde_json::{Value, json};

/// How much is repaid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepaymentAmount {
    /// What is due on the day.
    Due,
    /// All that is owed: it settles the loan.
    All,
    /// So much, in minor units.
    Minor(u128),
}

/// A repayment of a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Repayment {
    /// Names it, so that it is done once.
    pub id: u128,
    /// The loan.
    pub loan: u128,
    /// How much.
    pub sum: RepaymentAmount,
    /// The account that pays; the loan's own where none is named.
    pub from: Option<u128>,
    /// The day it counts from; the business date where none is named.
    pub on: Option<Day>,
}

impl Repayment {
    /// Repays. `payoff` is what settles the loan today, in minor units: who pays that much settles it, and pays no interest of days
    /// to come.
    ///
    /// # Errors
    /// As [`ask`].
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
            // Sent again, it finds the loan as it left it, and is the other order.
            return execute(books, &self.command(other, &amount));
        }
        Ok(outcome)
    }

    /// What this very repayment came to, if it was made before.
    fn previously_repaid(&self, books: &dyn Connection) -> Result<Option<u128>, OrderError> {
        Ok(books.moved(self.loan, vec![self.id])?.amounts.first().copied().flatten())
    }

    fn command(&self, op: &str, amount: &str) -> Value {
        json!({"op": op, "id": self.id.to_string(), "loan_id": self.loan.to_string(), "amount": amount,
            "account_id": self.from.map(|account| account.to_string()),
            "effective_on": self.on.map(|day| day.to_string())})
    }
}
