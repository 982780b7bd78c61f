//! An order made of what people type, sent as `fen exec` sends it, and what became of it.

use fen_book::agreement::command::{AgreementCommand, AgreementOrder};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::LoanOrder;
use fen_book::{Outcome, Reply, Transfer};
use fen_connection::{ConnectionError, Connection};
use fen_ledger::Body;
use serde_json::{Value, json};
use std::fmt::Display;
use thiserror::Error;
use uuid::Uuid;

/// What became of an order.
#[derive(Clone, PartialEq, Debug)]
pub struct CommandOutcome {
    /// Its status by name: done, or why not.
    pub status: String,
    /// The whole result, for machines.
    pub result: Value,
}

impl CommandOutcome {
    /// Whether it was done, now or by the same order before.
    pub fn is_done(&self) -> bool {
        self.status == "created" || self.is_duplicate()
    }

    /// Whether the same order was done before, and nothing was done again. An account that was opened with another limit is open all the
    /// same: people are told which limit it has.
    pub fn is_duplicate(&self) -> bool {
        matches!(&*self.status, "exists" | "exists_with_different_limit")
    }
}

/// Why an order has no outcome.
#[derive(Clone, Debug, Error)]
pub enum OrderError {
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
    Books(#[from] ConnectionError),
    /// The answer cannot be read.
    #[error("the answer cannot be read: {0}")]
    InvalidResponse(String),
}

/// Sends an order and gives its first result, whatever it is.
///
/// # Errors
/// Where it has no outcome; sent again under the same ids, it is done once.
pub fn execute(books: &dyn Connection, order: &Value) -> Result<CommandOutcome, OrderError> {
    let line = order.to_string();
    let field_error = |field, reason| OrderError::Field { field, reason };
    // Looked at here, so that a wrong field is told alike wherever the books are.
    let json = fen_json::parse(&line).map_err(|error| field_error(String::new(), error.to_string()))?;
    let order = fen_json::command::parse_command(&json).map_err(|error| field_error(error.field, error.reason))?;
    let reply = books.execute_parsed(&line, order)?;
    let reply: Value =
        serde_json::from_str(&reply).map_err(|error| OrderError::InvalidResponse(error.to_string()))?;
    if let Some(error) = reply.get("error") {
        let text = |field: &str| error[field].as_str().unwrap_or_default().to_owned();
        return Err(OrderError::Field { field: text("field"), reason: text("reason") });
    }
    let result = reply["results"][0].clone();
    let status = result["status"].as_str().unwrap_or_default().to_owned();
    Ok(CommandOutcome { status, result })
}

/// Posts transfers and gives the first one's result. The orders themselves travel: there is no JSON of them on the way.
///
/// # Errors
/// As [`ask`].
pub fn pay(books: &dyn Connection, transfers: &[Transfer]) -> Result<CommandOutcome, OrderError> {
    first_outcome(&books.create_transfers(transfers)?)
}

/// The same with an event of a loan.
///
/// # Errors
/// As [`ask`].
pub fn execute_loan_command(books: &dyn Connection, order: LoanOrder) -> Result<CommandOutcome, OrderError> {
    match books.execute_loan_command(&LoanCommand::Orders(vec![order]))? {
        LoanReply::Orders(outcomes) => first_outcome(&outcomes),
        LoanReply::Product(_) | LoanReply::DayEnd(_) => Err(unexpected_response()),
    }
}

/// The same with what is agreed on an account.
///
/// # Errors
/// As [`ask`].
pub fn execute_agreement_command(books: &dyn Connection, order: AgreementOrder) -> Result<CommandOutcome, OrderError> {
    let command = AgreementCommand::Orders(vec![order]).encode();
    let Reply::Agreements(outcomes) = books.execute(Body::Agreements(command))? else {
        return Err(unexpected_response());
    };
    first_outcome(&outcomes)
}

fn unexpected_response() -> OrderError {
    OrderError::InvalidResponse("it is one to another order".to_owned())
}

fn first_outcome<S: Display>(outcomes: &[Outcome<S>]) -> Result<CommandOutcome, OrderError> {
    let Outcome { timestamp, status } = outcomes.first().ok_or_else(unexpected_response)?;
    let status = status.to_string();
    Ok(CommandOutcome { result: json!({"timestamp": timestamp.get(), "status": status}), status })
}

/// An id for who gives none: it rises with time and is nobody else's.
pub fn new_id() -> u128 {
    Uuid::now_v7().as_u128()
}

/// A short id, for accounts and loans, that people read out and spreadsheets keep: 15 digits, milliseconds since 1970 and two of
/// chance. It follows from an id of [`new_id`], so that a form which is sent twice names one thing. Another one may have it.
pub fn short_number(id: u128) -> u128 {
    (id >> 80) * 100 + (id & u128::from(u32::MAX)) % 100
}

/// The number of the loan that an event begins: the same one for the same event. One that another loan has is passed by.
///
/// # Errors
/// As [`Connection::read`].
pub fn loan_number_for(books: &dyn Connection, event: u128) -> Result<u128, ConnectionError> {
    let mut number = short_number(event);
    loop {
        let existing = books.moved(number, vec![event])?;
        let belongs_to_event = existing.amounts.first().is_some_and(Option::is_some);
        if existing.account.is_none() || belongs_to_event {
            return Ok(number);
        }
        number += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_numbers_are_deterministic() {
        let id = new_id();
        assert_eq!(short_number(id), short_number(id));
        assert!(short_number(id) < 10_u128.pow(15), "{}", short_number(id));
    }
}
