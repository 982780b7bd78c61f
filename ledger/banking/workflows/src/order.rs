//! Sends a single command on behalf of a user and returns its outcome.

use crate::input;
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::home::{Home, home, id_at_home};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::{
    Account, AccountId, AccountOpening, Amount, LimitChange, LoanNumber, Reply, TimestampedStatus, Transfer,
};
use fen_connection::{Connection, ConnectionError};
use fen_json::FieldError;
use fen_json::payments::PaymentResult;
use fen_ledger::Body;
use fen_ledger::payment::PaymentOutcome;
use fen_terms::Day;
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

impl<S: Display> From<&TimestampedStatus<S>> for CommandOutcome {
    fn from(outcome: &TimestampedStatus<S>) -> Self {
        let status = outcome.status.to_string();
        Self { result: json!({"timestamp": outcome.timestamp.get(), "status": status}), status }
    }
}

impl From<PaymentOutcome> for CommandOutcome {
    fn from(outcome: PaymentOutcome) -> Self {
        Self { status: outcome.status.name().to_owned(), result: json!(PaymentResult::from(&outcome)) }
    }
}

impl CommandOutcome {
    /// Returns whether the command succeeded, now or on an earlier attempt. A limit is `set` however often it is repeated.
    pub fn is_success(&self) -> bool {
        matches!(&*self.status, "created" | "set") || self.is_duplicate()
    }

    /// Returns whether the command had already been executed, so that this attempt had no effect. An account
    /// that exists with a different limit counts as open, and the user is shown its actual limit.
    pub fn is_duplicate(&self) -> bool {
        matches!(&*self.status, "exists" | "exists_with_different_limit")
    }
}

/// An error that left a command without an outcome.
#[derive(Clone, Debug, Error)]
pub enum CommandError {
    /// The command has an invalid field.
    #[error("{field}: {reason}")]
    InvalidField {
        /// The field's name in `fen exec`.
        field: String,
        /// The reason why the field's value is invalid.
        reason: String,
    },
    /// The ledger request failed, or the command as a whole was rejected.
    #[error(transparent)]
    Ledger(#[from] ConnectionError),
    /// The response cannot be parsed.
    #[error("cannot parse the response: {0}")]
    InvalidResponse(String),
}

impl From<FieldError> for CommandError {
    fn from(FieldError { field, reason }: FieldError) -> Self {
        Self::InvalidField { field, reason }
    }
}

/// Posts transfers and returns the first one's outcome, whatever the status.
///
/// # Errors
/// Returns an error if there is no outcome. A retry with the same ids is idempotent.
pub fn post_transfers(
    books: &dyn Connection,
    transfers: &[Transfer],
) -> Result<CommandOutcome, CommandError> {
    first_outcome(&books.submit_transfers(transfers)?)
}

/// Posts a transfer unless its preview is rejected, because a real rejection could use up an id that is still needed.
pub(crate) fn post_unless_rejected(
    books: &dyn Connection,
    transfer: Transfer,
) -> Result<CommandOutcome, ConnectionError> {
    if let Reply::Transfers(outcomes) = books.preview(Body::Transfers(vec![transfer]))?.reply
        && let Some(rejection) =
            outcomes.iter().map(CommandOutcome::from).find(|outcome| !outcome.is_success())
    {
        return Ok(rejection);
    }
    Ok(CommandOutcome::from(&books.submit_transfers(&[transfer])?[0]))
}

/// Opens an account, with an overdraft limit in minor units if one is specified.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn open_account(
    books: &dyn Connection,
    account: Account,
    limit: Option<u128>,
) -> Result<CommandOutcome, CommandError> {
    let Some(limit) = limit else { return first_outcome(&books.create_accounts(&[account])?) };
    let opening = AccountOpening { account, limit: Amount::new(limit), ..AccountOpening::default() };
    let TimestampedStatus { timestamp, status } =
        books.open_accounts(&[opening])?.pop().ok_or_else(unexpected_response_error)?;
    Ok(CommandOutcome::from(&TimestampedStatus { timestamp, status: status.account }))
}

/// Sets an account's overdraft limit, in minor units.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn set_overdraft_limit(
    books: &dyn Connection,
    account: u128,
    limit: u128,
) -> Result<CommandOutcome, CommandError> {
    let change = LimitChange { account_id: AccountId::new(account), limit: Amount::new(limit) };
    first_outcome(&books.set_limits(&[change])?)
}

/// Sends a loan event.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn execute_loan_command(
    books: &dyn Connection,
    order: LoanOperation,
) -> Result<CommandOutcome, CommandError> {
    first_outcome(&books.apply_loan_events(&[order])?)
}

/// Sends the loan event `id`, effective on a date or else on the business date.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn submit_loan_event(
    books: &dyn Connection,
    id: u128,
    loan_id: LoanNumber,
    on: Option<Day>,
    act: LoanAction,
) -> Result<CommandOutcome, CommandError> {
    execute_loan_command(
        books,
        LoanOperation { id, loan_id, effective_on: input::to_effective_date(on)?, act },
    )
}

/// Validates and sends an account agreement command.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn execute_agreement_command(
    books: &dyn Connection,
    order: AgreementOperation,
) -> Result<CommandOutcome, CommandError> {
    input::validate_agreement_action(&order.act)?;
    first_outcome(&books.execute_agreement_command(&AgreementCommand::Orders(vec![order]))?)
}

/// Changes an account's agreements, effective on a date or else on the business date. The account is 0 for
/// the bank's own actions, and for an assignment of a receivable, whose debtor the ledger looks up.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn change_agreement(
    books: &dyn Connection,
    account: u128,
    on: Option<Day>,
    act: AgreementAction,
) -> Result<CommandOutcome, CommandError> {
    let (account_id, effective_on) = (AccountId::new(account), input::to_effective_date(on)?);
    execute_agreement_command(books, AgreementOperation { account_id, effective_on, act })
}

fn unexpected_response_error() -> CommandError {
    CommandError::InvalidResponse("its type does not match the command".to_owned())
}

fn first_outcome<S: Display>(outcomes: &[TimestampedStatus<S>]) -> Result<CommandOutcome, CommandError> {
    outcomes.first().map(CommandOutcome::from).ok_or_else(unexpected_response_error)
}

/// Generates a unique, time-ordered id for callers that do not supply one.
pub fn new_id() -> u128 {
    Uuid::now_v7().as_u128()
}

/// Like [`new_id`], for a transfer or an event that runs on the shard of the first customer among these accounts, such as a
/// payer and a payee. A cluster then needs no other shard for the id.
pub fn new_id_for(accounts: &[u128]) -> u128 {
    accounts.iter().rfold(new_id(), |id, account| id_at_home(id, AccountId::new(*account)))
}

/// Derives a short account or loan number that can be read aloud and survives spreadsheets: 15 digits, made
/// of the milliseconds since 1970 and two random digits. It is a function of an id from [`new_id`], so a form
/// submitted twice yields the same number. It is not guaranteed to be unique.
pub fn short_number_from_id(id: u128) -> u128 {
    (id >> 80) * 100 + (id & u128::from(u32::MAX)) % 100
}

/// Returns the candidates for the number of a customer's new loan or receivable, derived from an id from
/// [`new_id`]. They resemble a [`short_number_from_id`] and share the account's slot, so that a cluster needs no other
/// shard to create or find the object.
pub fn candidate_numbers_in_slot(account: AccountId, id: u128) -> impl Iterator<Item = u128> {
    let slot = home(account);
    // One number in 4,096 matches, so the random offset selects one of about 256 candidates.
    let first = short_number_from_id(id) + id % (1 << 20);
    (first..u128::from(u64::MAX))
        .filter(move |number| !matches!(slot, Home::Slot(_)) || home(AccountId::new(*number)) == slot)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_numbers_are_deterministic() {
        let id = new_id();
        assert_eq!(short_number_from_id(id), short_number_from_id(id));
        assert!(short_number_from_id(id) < 10_u128.pow(15), "{}", short_number_from_id(id));
    }

    #[test]
    fn generated_loan_numbers_are_short_and_in_the_borrowers_slot() {
        let id = new_id();
        for account in [AccountId::new(7), AccountId::new(9 << 64 | 3)] {
            let numbers: Vec<u128> = candidate_numbers_in_slot(account, id).take(3).collect();
            assert_eq!(candidate_numbers_in_slot(account, id).next(), Some(numbers[0]));
            for number in numbers {
                assert_eq!(home(AccountId::new(number)), home(account));
                assert!(number < 10_u128.pow(15), "{number}");
            }
        }
    }
}
