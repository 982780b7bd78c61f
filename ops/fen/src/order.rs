//! Helpers for the simple commands: build a ledger command from user input, send it, and print
//! its outcome.
//!
//! **Invariant.** A failure never hides a write that may have taken effect, because the user would repeat the
//! command under a new id. A command that generates an id passes the result of its write to
//! [`require_response`], and reads the ledger afterwards only in [`print_outcome_with_details`].

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids::parse_id_or_iban;
use crate::print;
use clap::Args;
use fen_book::agreement::command::AgreementAction;
use fen_book::home::{Home, home};
use fen_book::{Account, AccountId};
use fen_connection::Connection;
use fen_workflows::formatting;
pub(crate) use fen_workflows::formatting::format_money;
pub(crate) use fen_workflows::order::{CommandOutcome, new_id, new_id_for};
use fen_workflows::order::{candidate_numbers_in_slot, short_number_from_id};
use serde_json::json;

// An account and its ledger. A doc comment would replace the summary of each command that uses it.
#[derive(Args, Debug)]
pub(crate) struct AccountArguments {
    /// The account.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    pub(crate) account: u128,
    #[command(flatten)]
    pub(crate) books: LedgerArguments,
}

/// Returns the outcome of a successful write that takes no id.
pub(crate) fn accept(sent: Result<CommandOutcome, impl Into<Failure>>) -> Result<CommandOutcome, Failure> {
    require_success(require_response(sent, None)?)
}

/// Returns the outcome of a successful write whose idempotency key is `--id`.
pub(crate) fn accept_with_id(
    sent: Result<CommandOutcome, impl Into<Failure>>,
    id: u128,
) -> Result<CommandOutcome, Failure> {
    require_success(require_response_for_id(sent, id)?)
}

/// Changes an account's agreements on the business date. Returns a failure if the command was rejected.
pub(crate) fn submit_account_action(
    connection: &dyn Connection,
    account: u128,
    action: AgreementAction,
) -> Result<CommandOutcome, Failure> {
    accept(fen_workflows::order::change_agreement(connection, account, None, action))
}

/// Returns the response to a write. A failure that leaves the outcome unknown says so, and names the arguments
/// that make a retry idempotent. They are `None` for a command that takes no id.
pub(crate) fn require_response<T>(
    sent: Result<T, impl Into<Failure>>,
    retry_arguments: Option<&str>,
) -> Result<T, Failure> {
    sent.map_err(|error| Into::<Failure>::into(error).after_sending(retry_arguments))
}

/// Like [`require_response`], for a command whose idempotency key is `--id`.
pub(crate) fn require_response_for_id<T>(
    sent: Result<T, impl Into<Failure>>,
    id: u128,
) -> Result<T, Failure> {
    require_response(sent, Some(&format!("--id {}", print::format_id(id))))
}

/// Returns a successful outcome unchanged, and converts a rejection to a failure with a remedy.
pub(crate) fn require_success(outcome: CommandOutcome) -> Result<CommandOutcome, Failure> {
    if outcome.is_success() { Ok(outcome) } else { Err(rejection_failure(&outcome.status)) }
}

/// Returns the failure for a status with which the ledger rejected an event.
pub(crate) fn rejection_failure(status: &str) -> Failure {
    let rejection = i18n::rejection_message(status).map_or_else(|| status.replace('_', " "), str::to_owned);
    let failure =
        Failure::rejected(translate!("cli-common-rejected-rejection", rejection)).with_status(status);
    match i18n::remedy_for_status(status) {
        Some(help) => failure.with_help(help),
        None => failure,
    }
}

/// Prints an outcome: the message, or the ids and result as JSON.
pub(crate) fn print_outcome(
    outcome: &CommandOutcome,
    ids: &[(&str, u128)],
    message: &str,
    json: bool,
) -> Result<Exit, Failure> {
    if json {
        let mut object = outcome.result.clone();
        if let Some(fields) = object.as_object_mut() {
            fields.extend(ids.iter().map(|(name, id)| ((*name).to_owned(), json!(id.to_string()))));
        }
        print_confirmation(&(object.to_string() + "\n"), ids)?;
    } else {
        let duplicate_note = if outcome.is_duplicate() {
            translate_line!("cli-common-this-was-already-done")
        } else {
            String::new()
        };
        print_confirmation(&format!("{duplicate_note}{message}\n"), ids)?;
    }
    Ok(Exit::Success)
}

/// Like [`print_outcome`], for a message that reads the ledger again. The write has succeeded, so a failed read
/// is only a warning.
pub(crate) fn print_outcome_with_details(
    outcome: &CommandOutcome,
    ids: &[(&str, u128)],
    read_message: impl FnOnce() -> Result<String, Failure>,
    json: bool,
) -> Result<Exit, Failure> {
    if json {
        return print_outcome(outcome, ids, "", json);
    }
    let message = read_message().unwrap_or_else(|failure| {
        eprintln!("fen: {}", translate!("cli-common-cannot-read-details", reason = failure.to_string()));
        describe_success(ids)
    });
    print_outcome(outcome, ids, &message, json)
}

/// Prints the confirmation of a successful write. If that fails, the failure reports the success and its ids.
pub(crate) fn print_confirmation(text: &str, ids: &[(&str, u128)]) -> Result<(), Failure> {
    print_stdout(text).map_err(|failure| failure.after_success().with_help(describe_success(ids)))
}

/// Returns a minimal confirmation, with each id under its JSON name.
fn describe_success(ids: &[(&str, u128)]) -> String {
    let mut lines = vec![translate!("cli-common-operation-succeeded")];
    let ids = ids.iter().filter(|(name, _)| name.ends_with("id"));
    lines.extend(ids.map(|(name, id)| format!("  {name} {}", print::format_id(*id))));
    lines.join("\n")
}

/// Formats the next step as a command that can be pasted.
pub(crate) fn next_step(purpose: &str, command: &str, books: &LedgerArguments) -> String {
    translate!("cli-common-next-step", purpose, command, books = books.to_shell_arguments())
}

/// Formats the command that shows what was written.
pub(crate) fn view_hint(command: &str, books: &LedgerArguments) -> String {
    next_step(text!("cli-common-to-view-it"), command, books)
}

/// Formats the command that reverses a payment or a loan event.
pub(crate) fn reverse_hint(id: u128, books: &LedgerArguments) -> String {
    next_step(text!("cli-common-to-reverse-it"), &format!("reverse {}", print::format_id(id)), books)
}

/// Looks up an account that must exist.
pub(crate) fn require_account(connection: &dyn Connection, id: u128) -> Result<Account, Failure> {
    connection.account(AccountId::new(id))?.ok_or_else(|| {
        Failure::not_found(translate!("cli-common-account-does-not-exist", account = print::format_id(id)))
            .with_help(text!("cli-common-fen-search-accounts-lists-accounts"))
    })
}

/// Returns the ledger of an account that must exist. One of the bank's own accounts needs only one available shard.
pub(crate) fn require_account_ledger(connection: &dyn Connection, id: u128) -> Result<u32, Failure> {
    if home(AccountId::new(id)) == Home::Everywhere
        && let Some(Some(part)) = connection.available_accounts(&[AccountId::new(id)])?.pop()
    {
        return Ok(part.ledger.get());
    }
    Ok(require_account(connection, id)?.ledger.get())
}

/// Parses an amount in major units of a ledger's currency, such as `1234.50`, and returns it in minor units.
pub(crate) fn parse_amount(text: &str, ledger: u32) -> Result<u128, Failure> {
    formatting::parse_amount(text, ledger).ok_or_else(|| invalid_amount_failure(text, ledger))
}

/// Returns the failure for a text that is not an amount in a ledger's currency.
pub(crate) fn invalid_amount_failure(text: &str, ledger: u32) -> Failure {
    let example = formatting::example_amount(ledger);
    Failure::usage(translate!("cli-common-invalid-amount-in", text, currency = print::currency(ledger)))
        .with_help(translate!("cli-common-use-format-digits-and-decimal-point-without", example))
}

/// Generates an unused short id for an account. `find_unused` chooses among several candidates.
pub(crate) fn new_account_id(
    mut find_unused: impl FnMut(&[AccountId]) -> Result<Option<AccountId>, Failure>,
) -> Result<u128, Failure> {
    /// Enough to include an id on an available shard, even if half of the shards are down.
    const CANDIDATES: usize = 32;
    loop {
        let candidates: Vec<_> =
            (short_number_from_id(new_id())..).take(CANDIDATES).map(AccountId::new).collect();
        if let Some(id) = find_unused(&candidates)? {
            return Ok(id.get());
        }
    }
}

/// Generates an unused short id for a loan or a receivable, in the slot of its borrower or debtor.
pub(crate) fn new_short_id_in_account_slot(
    account: u128,
    mut is_taken: impl FnMut(u128) -> Result<bool, Failure>,
) -> Result<u128, Failure> {
    loop {
        if let Some(number) = candidate_numbers_in_slot(AccountId::new(account), new_id()).next()
            && !is_taken(number)?
        {
            return Ok(number);
        }
    }
}

/// Applies an action to an account's agreements, and prints the outcome with `message`.
pub(crate) fn run_account_action(
    connection: &dyn Connection,
    account: u128,
    action: AgreementAction,
    message: &str,
    json: bool,
) -> Result<Exit, Failure> {
    let outcome = submit_account_action(connection, account, action)?;
    print_outcome(&outcome, &[("account_id", account)], message, json)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_api::ClientError;
    use fen_connection::ConnectionError;
    use fen_ledger::LedgerError;

    fn timeout() -> ConnectionError {
        ClientError::Unreachable {
            endpoints: "a:1".into(),
            seconds: 3,
            last: "detail".into(),
            code: fen_api::ErrorCode::Unavailable,
            cause: None,
        }
        .into()
    }

    fn failed_write(error: ConnectionError) -> Failure {
        require_response_for_id(Err::<(), _>(error), 7).unwrap_err()
    }

    #[test]
    fn unknown_outcome_names_the_id() {
        let stopped = ConnectionError::Ledger(LedgerError::Stopped(fen_ledger::StorageError::Closed));
        for error in [timeout(), ConnectionError::Unreachable("detail".into()), stopped] {
            let (plain, failure) = (Failure::from(error.clone()), failed_write(error));
            let hint = "the outcome is unknown: repeat the command with `--id 7`";
            assert!(failure.to_string().contains(hint), "{failure}");
            let mut expected = plain.to_json();
            expected["error"]["outcome"] = json!("unknown");
            expected["error"]["retry_arguments"] = json!(["--id", "7"]);
            assert_eq!((failure.exit(), failure.to_json()), (plain.exit(), expected));
        }
    }

    #[test]
    fn rejected_request_names_the_id_but_rejected_event_does_not() {
        let disk_full = ConnectionError::from(ClientError::NoRoom(fen_connection::RejectedRequest {
            code: fen_api::ErrorCode::DiskFull,
            cause: None,
            message: String::new(),
            is_outcome_unknown: false,
        }));
        for error in [ConnectionError::invalid_request("detail"), disk_full] {
            let failure = failed_write(error).to_json();
            assert_eq!(failure["error"]["retry_arguments"], json!(["--id", "7"]));
            assert!(failure["error"]["outcome"].is_null(), "{failure}");
        }
        let rejected = Failure::rejected("detail").with_status("account_not_found");
        assert_eq!(rejected.clone().after_sending(Some("--id 7")), rejected);
    }

    #[test]
    fn rejection_after_a_possible_execution_has_an_unknown_outcome() {
        let kinds: [(fn(_) -> ClientError, _); 2] = [
            (ClientError::Refused, fen_api::ErrorCode::InvalidRequest),
            (ClientError::NoRoom, fen_api::ErrorCode::DiskFull),
        ];
        for (kind, code) in kinds {
            let rejected = |is_outcome_unknown| {
                let message = "detail".to_owned();
                ConnectionError::from(kind(fen_connection::RejectedRequest {
                    code,
                    cause: None,
                    message,
                    is_outcome_unknown,
                }))
            };
            let (definite, error) = (failed_write(rejected(false)), rejected(true));
            assert_eq!(Failure::from(error.clone()).to_json()["error"]["outcome"], "unknown");
            let (failure, mut expected) = (failed_write(error), definite.to_json());
            expected["error"]["outcome"] = json!("unknown");
            assert_eq!((failure.exit(), failure.to_json()), (definite.exit(), expected));
        }
    }

    #[test]
    fn failed_read_after_a_write_is_not_a_failure() {
        let outcome = CommandOutcome { status: "created".into(), result: json!({"status": "created"}) };
        for json in [false, true] {
            let exit = print_outcome_with_details(&outcome, &[("id", 7)], || Err(timeout().into()), json);
            assert_eq!(exit, Ok(Exit::Success));
        }
    }

    #[test]
    fn amounts_parse_only_as_plain_major_units() {
        assert_eq!(parse_amount("1234.5", 156).ok(), Some(123_450));
        assert_eq!(parse_amount("7", 392).ok(), Some(7));
        for text in ["1,234.50", "1.234,50", "1.005", "-5", "", "5 CNY", "2.000"] {
            let failure = parse_amount(text, 156).expect_err(text).to_string();
            assert!(failure.contains("1234.50"), "{text}: {failure}");
        }
    }

    #[test]
    fn generated_ids_are_short_and_increasing() {
        let first = new_account_id(|ids| Ok(Some(ids[0]))).unwrap();
        let second = new_account_id(|ids| Ok(ids.iter().copied().find(|id| id.get() != first))).unwrap();
        assert!(
            first / 100 <= second / 100 && first != second && second < 10_u128.pow(15),
            "{first} {second}"
        );
    }
}
