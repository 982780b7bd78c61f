//! Helpers for the simple commands: build a ledger command from user input, send it as `fen exec` does, and
//! print its outcome.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::print;
use crate::i18n::{self, translate};
use fen_book::{Account, AccountId};
use fen_connection::Connection;
use fen_workflows::formatting;
use fen_workflows::order::short_number;
pub(crate) use fen_workflows::order::{CommandOutcome, new_id};
use serde::Serialize;
use serde_json::{Value, json};

/// Remedies for the most common rejection statuses.
pub(crate) const HELP: &[(&str, &str)] = &[
    ("periods_outside_product", "`fen product show` lists how many instalments the product allows"),
    (
        "rate_outside_product",
        "`fen product show` lists which rates the product allows, and whether by the year or by the day",
    ),
    ("amount_below_product_minimum", "`fen product show` lists how small a loan may be"),
    ("amount_above_product_maximum", "`fen product show` lists how large a loan may be"),
    (
        "exceeds_credits",
        "the paying account has not so much: `fen account` shows what it has and what is reserved",
    ),
    ("exceeds_debits", "the receiving account may not go so far: `fen account` shows its balance"),
    ("id_already_failed", "this id was refused for good: leave out --id, or give another one"),
    ("accounts_must_be_different", "name another account"),
    ("accounts_must_have_the_same_ledger", "the accounts are in different currencies"),
    ("debit_account_already_closed", "the paying account is closed"),
    ("credit_account_already_closed", "the receiving account is closed"),
    ("account_already_closed", "the account is closed"),
    (
        "pending_transfer_not_pending",
        "this is a payment and no reservation: `fen reverse` takes payments back",
    ),
    ("pending_transfer_already_posted", "what was reserved is paid: `fen reverse` takes the payment back"),
    ("pending_transfer_already_voided", "the reservation was released before"),
    ("pending_transfer_expired", "the reservation has run out: pay anew"),
    ("exceeds_pending_transfer_amount", "pay no more than was reserved, or pay the rest by `fen pay`"),
    ("loan_not_found", "`fen customer` lists a customer's loans"),
    ("loan_closed", "everything is paid"),
    ("loan_written_off", "it was given up: `fen loan recover` takes what still comes in"),
    ("loan_not_written_off", "it was not given up: `fen loan repay` takes repayments"),
    (
        "term_missing",
        "the product leaves terms to each loan: state --periods, and --annual-rate or --daily-rate; `fen product show` lists them",
    ),
    ("loan_sold", "it belongs to somebody else"),
    ("event_already_reversed", "it was taken back before"),
    ("event_not_reversible", "a reversal is not taken back: pay or repay anew"),
    (
        "only_full_settlement",
        "the product takes only the whole loan early: `fen loan` shows what settles it today",
    ),
    (
        "effective_on_must_not_follow_business_date",
        "`fen day-end status` tells the business date: state that day or an earlier one",
    ),
    ("product_not_found", "put the product in force first: `fen product`, `fen deposit product`"),
    (
        "account_is_a_deposit",
        "it earns by another product, or since another day: `fen deposit close` ends that",
    ),
    ("deposit_not_found", "the account earns nothing: `fen deposit open` changes that"),
    (
        "effective_on_must_be_the_business_date",
        "`fen day-end status` tells the business date; a bank without one states --on",
    ),
    (
        "interest_refused",
        "the account does not take what is due: `fen account` shows whether it is closed or at its limit",
    ),
    ("amount_must_not_be_zero", "state an amount above nothing"),
    ("period_is_closed", "state a later day, or have a second person open the period again: `fen gl reopen`"),
    (
        "transfer_not_found",
        "`fen statement` lists the account's transfers; a reservation counts once it is posted",
    ),
    (
        "interest_is_posted",
        "state interest, and tax, by which what is posted changes: `fen deposit value` calculates it",
    ),
    (
        "debit_account_is_dormant",
        "nobody has moved it for long: see its customer's papers, then `fen deposit reactivate`",
    ),
    ("deposit_is_dormant", "see its customer's papers, then `fen deposit reactivate`"),
    ("sweep_contradicts_itself", "state --ceiling, --floor, or both with the floor not above the ceiling"),
    (
        "sweep_account_not_allowed",
        "money is swept between two accounts that earn, in one currency, without a term; neither may give to a third",
    ),
    ("sweep_not_found", "nothing is swept from this account"),
    ("period_is_not_over", "`fen day-end run` closes its last day first"),
    ("period_is_not_closed", "its value dates are taken as it is"),
    ("customer_may_not_pay", "`fen customer` shows why: he is blocked, deceased or gone"),
    ("customer_is_closed", "he is no customer any more: `fen customer` shows his record"),
    ("exceeds_customer_day_max", "`fen customer` shows what his accounts may pay a day"),
    ("exceeds_customer_year_max", "`fen customer` shows what his accounts may pay a year"),
    ("exceeds_customer_balance_max", "`fen customer` shows what his accounts may hold together"),
    ("exceeds_customer_owed_max", "`fen customer` shows what he may owe on accounts and loans together"),
    ("customer_has_a_balance", "pay out what is there, or have it paid in, and close the customer then"),
    ("customer_has_a_reservation", "`fen account` lists it: `fen post` pays it, `fen void` releases it"),
    ("customer_has_a_deposit", "`fen deposit close` pays its interest and ends its charges"),
    ("customer_has_a_loan", "`fen loan repay` settles it"),
    ("customer_has_a_receivable", "`fen receivable` lists what he owes or holds"),
    ("due_on_must_not_precede_business_date", "`fen day-end status` tells the business date"),
    ("exceeds_holding", "the account holds less of it: `fen receivable show` lists who holds what"),
    ("account_holds_nothing", "`fen receivable show` lists who holds what"),
    ("receivable_is_overdue", "its due day is over: it is paid to who holds it now"),
    ("price_exceeds_amount", "a part is sold at a discount: state a price up to its amount"),
    ("holder_account_not_found", "`fen search accounts` lists accounts"),
    ("rule_contradicts_itself", "no payment could pass by it: look at its dates and amounts"),
    ("rest_account_not_found", "name an account in the same currency that the rest can go to"),
    ("release_needs_a_name", "the hold names whose word it takes: state --by"),
    ("payee_not_allowed", "`fen rule show` lists who may be paid from the account"),
    ("exceeds_holds", "`fen rule show` lists what of the account is held, and `fen hold release` ends it"),
    ("outside_dates_of_rule", "`fen rule show` tells from when to when the account pays"),
    ("exceeds_payment_max", "`fen rule show` tells how much the account may pay at once"),
    ("exceeds_day_max", "`fen rule show` tells how much the account may pay a day"),
    ("exceeds_total_max", "`fen rule show` tells how much the account may pay in all"),
    ("exceeds_payments_max", "`fen rule show` tells how many payments the account may make"),
    (
        "takes_back_a_part",
        "the payment belongs to others, which go back with it: `fen reverse` takes back all",
    ),
    ("takes_back_nothing", "`fen account` shows whether the payment was made: its id may have been refused"),
    (
        "later_events_rest_on_it",
        "`fen loan` lists what came after it, such as a recovery or a waiver: take that back first",
    ),
    (
        "takes_back_the_banks_own",
        "this follows from terms, and a payment of its own gives a sum back; `fen deposit value` corrects interest",
    ),
    (
        "transfer_is_the_banks_own",
        "this counts as the terms say: give the payment on which it rests another day",
    ),
    ("exceeds_written_off", "`fen loan` shows what was given up, and what came back of it: more is not owed"),
    (
        "exists_with_different_flags",
        "this id was used for something else, such as a reservation: leave out --id, or choose another",
    ),
];

/// Sends a command and returns its first result, or a failure if it was rejected.
pub(crate) fn send(connection: &dyn Connection, command: &Value) -> Result<CommandOutcome, Failure> {
    execute(connection, command).and_then(require_success)
}

/// Returns a successful outcome unchanged, and converts a rejection to a failure with a remedy.
pub(crate) fn require_success(outcome: CommandOutcome) -> Result<CommandOutcome, Failure> {
    if outcome.is_done() {
        return Ok(outcome);
    }
    let status = &outcome.status;
    let rejection = i18n::rejection(status).map_or_else(|| status.replace('_', " "), str::to_owned);
    let failure = Failure::rejected(translate!("refused: {}", rejection));
    let help = HELP.iter().find(|(name, _)| *name == outcome.status);
    Err(match help {
        Some((_, help)) => failure.help(*help),
        None => failure,
    })
}

/// Sends a command and returns its first result, whether or not it succeeded.
pub(crate) fn execute(connection: &dyn Connection, command: &Value) -> Result<CommandOutcome, Failure> {
    Ok(fen_workflows::order::execute(connection, command)?)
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
            translate!("This was done before; nothing was done again.\n")
        } else {
            String::new()
        };
        print_stdout(&format!("{duplicate_note}{message}\n"))?;
    }
    Ok(Exit::Done)
}

/// Formats the next step as a command that can be pasted.
pub(crate) fn next_step(purpose: &str, command: &str, books: &LedgerArguments) -> String {
    translate!("  {}: fen {}{}", translate(purpose), command, books.arguments())
}

/// Looks up an account that must exist.
pub(crate) fn account(connection: &dyn Connection, id: u128) -> Result<Account, Failure> {
    connection.account(AccountId::new(id))?.ok_or_else(|| {
        Failure::rejected(translate!("there is no account {}", print::id(id)))
            .help("`fen search accounts` lists accounts; `fen account open` opens one")
    })
}

/// Parses an amount in major units of a ledger's currency, such as `1234.50`, and returns it in minor units.
pub(crate) fn amount(text: &str, ledger: u32) -> Result<u128, Failure> {
    formatting::amount(text, ledger).ok_or_else(|| {
        let example = formatting::example(ledger);
        Failure::usage(translate!("invalid amount '{}' of {}", text, print::currency(ledger)))
            .help(translate!("write it like {}: digits and a point, no thousands signs", example))
    })
}

/// Formats an amount with its currency, such as `1,234.50 CNY`.
pub(crate) fn money(ledger: u32, minor: u128) -> String {
    format!("{} {}", print::unsigned_money(ledger, minor), print::currency(ledger))
}

/// Generates an unused [short id](number_of) for an account or a loan.
pub(crate) fn new_number(mut is_taken: impl FnMut(u128) -> Result<bool, Failure>) -> Result<u128, Failure> {
    loop {
        let number = short_number(new_id());
        if !is_taken(number)? {
            return Ok(number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_parse_only_as_plain_major_units() {
        assert_eq!(amount("1234.5", 156).ok(), Some(123_450));
        assert_eq!(amount("7", 392).ok(), Some(7));
        for text in ["1,234.50", "1.234,50", "1.005", "-5", "", "5 CNY", "2.000"] {
            let failure = amount(text, 156).expect_err(text).to_string();
            assert!(failure.contains("1234.50"), "{text}: {failure}");
        }
    }

    #[test]
    fn generated_numbers_are_short_and_increasing() {
        let first = new_number(|_| Ok(false)).unwrap();
        let second = new_number(|number| Ok(number == first)).unwrap();
        assert!(
            first / 100 <= second / 100 && first != second && second < 10_u128.pow(15),
            "{first} {second}"
        );
    }
}
