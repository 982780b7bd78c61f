//! A repayment, as people ask for one: a sum, what is due, or all that is owed.
//!
//! **Invariant.** Sent again under the same id it is done once, also where it has settled the loan and nothing is owed any more.

use crate::order::{OrderFault, OrderOutcome, ask};
use fen_connection::Connection;
use fen_terms::Day;
use serde_json::{Value, json};

/// How much is repaid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepaymentSum {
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
    pub sum: RepaymentSum,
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
    pub fn send(&self, books: &dyn Connection, payoff: i128) -> Result<OrderOutcome, OrderFault> {
        let payoff = u128::try_from(payoff).unwrap_or(0);
        let (settles, amount) = match self.sum {
            RepaymentSum::Due => return ask(books, &self.order("repay", "due")),
            RepaymentSum::All => (true, self.repaid_before(books)?.unwrap_or(payoff)),
            RepaymentSum::Minor(minor) => (payoff > 0 && minor >= payoff, minor),
        };
        let (first, other) = if settles { ("prepay", "repay") } else { ("repay", "prepay") };
        let amount = amount.to_string();
        let outcome = ask(books, &self.order(first, &amount))?;
        if outcome.status == "exists_with_different_op" {
            // Sent again, it finds the loan as it left it, and is the other order.
            return ask(books, &self.order(other, &amount));
        }
        Ok(outcome)
    }

    /// What this very repayment came to, if it was made before.
    fn repaid_before(&self, books: &dyn Connection) -> Result<Option<u128>, OrderFault> {
        Ok(books.moved(self.loan, vec![self.id])?.amounts.first().copied().flatten())
    }

    fn order(&self, op: &str, amount: &str) -> Value {
        json!({"op": op, "id": self.id.to_string(), "loan_id": self.loan.to_string(), "amount": amount,
            "account_id": self.from.map(|account| account.to_string()),
            "effective_on": self.on.map(|day| day.to_string())})
    }
}
