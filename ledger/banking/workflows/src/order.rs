//! Builds a command from user input, sends it as `fen exec` does, and returns its outcome.

use fen_book::agreement::command::{AgreementCommand, AgreementOrder};
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::LoanOrder;
use fen_book::{Outcome, Reply, Transfer};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::Body;
use serde_json::{Value, json};
use std::fmt::Display;
use thiserror::Error;
use uuid::Uuid;

/// The outcome of a command.
#[derive(Clone, PartialEq, Debug)]
pub struct CommandOutcome {
    /// The status name: success, or the reason for rejection.
    pub status: String,
    /// The full result, in machine-readable form.
    pub result: Value,
}

impl CommandOutcome {
    /// Returns whether the command succeeded, now or on an earlier attempt.
    pub fn is_done(&self) -> bool {
        self.status == "created" || self.is_duplicate()
    }

    /// Returns whether the command had already been executed, so that this attempt had no effect. An account
    /// that exists with a different limit counts as open, and the user is shown its actual limit.
    pub fn is_duplicate(&self) -> bool {
        matches!(&*self.status, "exists" | "exists_with_different_limit")
    }
}

/// An error that left a command without an outcome.
#[derive(Clone, Debug, Error)]
pub enum OrderError {
    /// The command has an invalid field.
    #[error("{field}: {reason}")]
    Field {
        /// The field's name in `fen exec`.
        field: String,
        /// Description of the problem.
        reason: String,
    },
    /// The ledger request failed, or the command as a whole was rejected.
    #[error(transparent)]
    Books(#[from] ConnectionError),
    /// The response cannot be parsed.
    #[error("cannot parse the response: {0}")]
    InvalidResponse(String),
}

/// Sends a command and returns its first result, whatever the status.
///
/// # Errors
/// Returns an error if there is no outcome. A retry with the same ids is idempotent.
pub fn execute(books: &dyn Connection, order: &Value) -> Result<CommandOutcome, OrderError> {
    let line = order.to_string();
    let field_error = |field, reason| OrderError::Field { field, reason };
    // Validated here, so that an invalid field gives the same error for local and remote ledgers.
    let json = fen_json::parse(&line).map_err(|error| field_error(String::new(), error.to_string()))?;
    let order =
        fen_json::command::parse_command(&json).map_err(|error| field_error(error.field, error.reason))?;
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

/// Posts transfers and returns the first one's result. The transfers are sent directly, without JSON
/// encoding.
///
/// # Errors
/// Same as [`execute`].
pub fn pay(books: &dyn Connection, transfers: &[Transfer]) -> Result<CommandOutcome, OrderError> {
    first_outcome(&books.create_transfers(transfers)?)
}

/// Sends a loan event directly and returns its result.
///
/// # Errors
/// Same as [`execute`].
pub fn execute_loan_command(books: &dyn Connection, order: LoanOrder) -> Result<CommandOutcome, OrderError> {
    match books.execute_loan_command(&LoanCommand::Orders(vec![order]))? {
        LoanReply::Orders(outcomes) => first_outcome(&outcomes),
        LoanReply::Product(_) | LoanReply::DayEnd(_) => Err(unexpected_response()),
    }
}

/// Sends an account agreement command directly and returns its result.
///
/// # Errors
/// Same as [`execute`].
pub fn execute_agreement_command(
    books: &dyn Connection,
    order: AgreementOrder,
) -> Result<CommandOutcome, OrderError> {
    let command = AgreementCommand::Orders(vec![order]).encode();
    let Reply::Agreements(outcomes) = books.execute(Body::Agreements(command))? else {
        return Err(unexpected_response());
    };
    first_outcome(&outcomes)
}

fn unexpected_response() -> OrderError {
    OrderError::InvalidResponse("it belongs to a different command".to_owned())
}

fn first_outcome<S: Display>(outcomes: &[Outcome<S>]) -> Result<CommandOutcome, OrderError> {
    let Outcome { timestamp, status } = outcomes.first().ok_or_else(unexpected_response)?;
    let status = status.to_string();
    Ok(CommandOutcome { result: json!({"timestamp": timestamp.get(), "status": status}), status })
}

/// Generates a unique, time-ordered id for callers that do not supply one.
pub fn new_id() -> u128 {
    Uuid::now_v7().as_u128()
}

/// Derives a short account or loan number that can be read aloud and survives spreadsheets: 15 digits, made
/// of the milliseconds since 1970 and two random digits. It is a function of an id from [`new_id`], so a form
/// submitted twice yields the same number. It is not guaranteed to be unique.
pub fn short_number(id: u128) -> u128 {
    (id >> 80) * 100 + (id & u128::from(u32::MAX)) % 100
}

/// Returns the number for the loan that an event opens, which is always the same for a given event. Numbers
/// used by other loans are skipped.
///
/// # Errors
/// Same as [`Connection::read`].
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
