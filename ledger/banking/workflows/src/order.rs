//! An order made of what people type, sent as `fen exec` sends it, and what became of it.

use fen_book::agreement::command::{AgreementCommand, AgreementOrder};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::LoanOrder;
use fen_book::{Outcome, Reply, Transfer};
use fen_connection::{BooksFault, Connection};
use fen_ledger::Body;
use serde_json::{Value, json};
use std::fmt::Display;
use thiserror::Error;
use uuid::Uuid;

/// What became of an order.
#[derive(Clone, PartialEq, Debug)]
pub struct OrderOutcome {
    /// Its status by name: done, or why not.
    pub status: String,
    /// The whole result, for machines.
    pub result: Value,
}

impl OrderOutcome {
    /// Whether it was done, now or by the same order before.
    pub fn is_done(&self) -> bool {
        self.status == "created" || self.is_repeated()
    }

    /// Whether the same order was done before, and nothing was done again. An account that was opened with another limit is open all the
    /// same: people are told which limit it has.
    pub fn is_repeated(&self) -> bool {
        matches!(&*self.status, "exists" | "exists_with_different_limit")
    }
}

/// Why an order has no outcome.
#[derive(Clone, Debug, Error)]
pub enum OrderFault {
    /// It is no order: a field is wrong.
    #[error("{field}: {reason}")]
    Field {
        /// By the name of `fen exec`.
        field: String,
        /// In words.
        reason: String,
    },
    /// The books gave no answer, or the order itself is refused.
    #[error(transparent)]
    Books(#[from] BooksFault),
    /// The answer cannot be read.
    #[error("the answer cannot be read: {0}")]
    Unreadable(String),
}

/// Sends an order and gives its first result, whatever it is.
///
/// # Errors
/// Where it has no outcome; sent again under the same ids, it is done once.
pub fn ask(books: &dyn Connection, order: &Value) -> Result<OrderOutcome, OrderFault> {
    let line = order.to_string();
    let wrong = |field, reason| OrderFault::Field { field, reason };
    // Looked at here, so that a wrong field is told alike wherever the books are.
    let json = fen_json::parse(&line).map_err(|fault| wrong(String::new(), fault.to_string()))?;
    let order = fen_json::order::order(&json).map_err(|fault| wrong(fault.field, fault.reason))?;
    let reply = books.execute_order(&line, order)?;
    let reply: Value =
        serde_json::from_str(&reply).map_err(|error| OrderFault::Unreadable(error.to_string()))?;
    if let Some(error) = reply.get("error") {
        let text = |field: &str| error[field].as_str().unwrap_or_default().to_owned();
        return Err(OrderFault::Field { field: text("field"), reason: text("reason") });
    }
    let result = reply["results"][0].clone();
    let status = result["status"].as_str().unwrap_or_default().to_owned();
    Ok(OrderOutcome { status, result })
}

/// Posts transfers and gives the first one's result. The orders themselves travel: there is no JSON of them on the way.
///
/// # Errors
/// As [`ask`].
pub fn pay(books: &dyn Connection, transfers: &[Transfer]) -> Result<OrderOutcome, OrderFault> {
    first(&books.create_transfers(transfers)?)
}

/// The same with an event of a loan.
///
/// # Errors
/// As [`ask`].
pub fn order_of_loan(books: &dyn Connection, order: LoanOrder) -> Result<OrderOutcome, OrderFault> {
    match books.lend(&LoanCommand::Orders(vec![order]))? {
        LoanReply::Orders(outcomes) => first(&outcomes),
        LoanReply::Product(_) | LoanReply::DayEnd(_) => Err(other_answer()),
    }
}

/// The same with what is agreed on an account.
///
/// # Errors
/// As [`ask`].
pub fn agree(books: &dyn Connection, order: AgreementOrder) -> Result<OrderOutcome, OrderFault> {
    let command = AgreementCommand::Orders(vec![order]).encode();
    let Reply::Agreements(outcomes) = books.execute(Body::Agreements(command))? else {
        return Err(other_answer());
    };
    first(&outcomes)
}

fn other_answer() -> OrderFault {
    OrderFault::Unreadable("it is one to another order".to_owned())
}

fn first<S: Display>(outcomes: &[Outcome<S>]) -> Result<OrderOutcome, OrderFault> {
    let Outcome { timestamp, status } = outcomes.first().ok_or_else(other_answer)?;
    let status = status.to_string();
    Ok(OrderOutcome { result: json!({"timestamp": timestamp.get(), "status": status}), status })
}

/// An id for who gives none: it rises with time and is nobody else's.
pub fn new_id() -> u128 {
    Uuid::now_v7().as_u128()
}

/// A short id, for accounts and loans, that people read out and spreadsheets keep: 15 digits, milliseconds since 1970 and two of
/// chance. It follows from an id of [`new_id`], so that a form which is sent twice names one thing. Another one may have it.
pub fn number_of(id: u128) -> u128 {
    (id >> 80) * 100 + (id & u128::from(u32::MAX)) % 100
}

/// The number of the loan that an event begins: the same one for the same event. One that another loan has is passed by.
///
/// # Errors
/// As [`Connection::read`].
pub fn loan_of(books: &dyn Connection, event: u128) -> Result<u128, BooksFault> {
    let mut number = number_of(event);
    loop {
        let there = books.moved(number, vec![event])?;
        let is_its_own = there.amounts.first().is_some_and(Option::is_some);
        if there.account.is_none() || is_its_own {
            return Ok(number);
        }
        number += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short_and_follow_from_their_ids() {
        let id = new_id();
        assert_eq!(number_of(id), number_of(id));
        assert!(number_of(id) < 10_u128.pow(15), "{}", number_of(id));
    }
}
