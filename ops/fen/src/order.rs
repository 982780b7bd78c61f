//! Helpers for the simple commands: build a ledger command from user input, send it, and print
//! its outcome.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::print;
use fen_book::agreement::command::AgreementAction;
use fen_book::{Account, AccountId};
use fen_connection::Connection;
use fen_workflows::formatting;
pub(crate) use fen_workflows::order::{CommandOutcome, new_id};
use fen_workflows::order::{candidate_numbers_in_slot, short_number_from_id};
use serde::Serialize;
use serde_json::json;

/// Changes an account's agreements on the business date. Returns a failure if the command was rejected.
pub(crate) fn submit_account_action(
    connection: &dyn Connection,
    account: u128,
    action: AgreementAction,
) -> Result<CommandOutcome, Failure> {
    require_success(fen_workflows::order::change_agreement(connection, account, None, action)?)
}

/// Returns a successful outcome unchanged, and converts a rejection to a failure with a remedy.
pub(crate) fn require_success(outcome: CommandOutcome) -> Result<CommandOutcome, Failure> {
    if outcome.is_success() {
        return Ok(outcome);
    }
    let status = &outcome.status;
    let rejection = i18n::rejection_message(status).map_or_else(|| status.replace('_', " "), str::to_owned);
    let failure =
        Failure::rejected(translate!("cli-common-rejected-rejection", rejection)).with_status(status);
    let help = i18n::remedy_for_status(status);
    Err(match help {
        Some(help) => failure.with_help(help),
        None => failure,
    })
}

/// Serializes a value as one line of JSON.
pub(crate) fn to_json_line(value: &impl Serialize) -> Result<String, Failure> {
    let text = serde_json::to_string(value);
    text.map(|text| text + "\n").map_err(|error| Failure::unreachable(error.to_string()))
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
        print_stdout(&(object.to_string() + "\n"))?;
    } else {
        let duplicate_note = if outcome.is_duplicate() {
            translate_line!("cli-common-this-was-already-done")
        } else {
            String::new()
        };
        print_stdout(&format!("{duplicate_note}{message}\n"))?;
    }
    Ok(Exit::Success)
}

/// Formats the next step as a command that can be pasted.
pub(crate) fn next_step(purpose: &str, command: &str, books: &LedgerArguments) -> String {
    translate!("cli-common-next-step", purpose, command, books = books.to_shell_arguments())
}

/// Looks up an account that must exist.
pub(crate) fn require_account(connection: &dyn Connection, id: u128) -> Result<Account, Failure> {
    connection.account(AccountId::new(id))?.ok_or_else(|| {
        Failure::not_found(translate!("cli-common-account-does-not-exist", account = print::format_id(id)))
            .with_help(text!("cli-common-fen-search-accounts-lists-accounts"))
    })
}

/// Parses an amount in major units of a ledger's currency, such as `1234.50`, and returns it in minor units.
pub(crate) fn parse_amount(text: &str, ledger: u32) -> Result<u128, Failure> {
    formatting::parse_amount(text, ledger).ok_or_else(|| {
        let example = formatting::example_amount(ledger);
        Failure::usage(translate!("cli-common-invalid-amount-in", text, currency = print::currency(ledger)))
            .with_help(translate!("cli-common-use-format-digits-and-decimal-point-without", example))
    })
}

/// Formats an amount with its currency, such as `1,234.50 CNY`.
pub(crate) fn format_money(ledger: u32, minor: u128) -> String {
    format!("{} {}", print::unsigned_money(ledger, minor), print::currency(ledger))
}

/// Generates an unused short id for an account.
pub(crate) fn new_account_id(
    mut is_taken: impl FnMut(u128) -> Result<bool, Failure>,
) -> Result<u128, Failure> {
    loop {
        let number = short_number_from_id(new_id());
        if !is_taken(number)? {
            return Ok(number);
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

#[cfg(test)]
mod tests {
    use super::*;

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
        let first = new_account_id(|_| Ok(false)).unwrap();
        let second = new_account_id(|number| Ok(number == first)).unwrap();
        assert!(
            first / 100 <= second / 100 && first != second && second < 10_u128.pow(15),
            "{first} {second}"
        );
    }
}
