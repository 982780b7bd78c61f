//! Helpers for the simple commands: build a ledger command from user input, send it, and print
//! its outcome.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n::{self, translate};
use crate::print;
use fen_book::agreement::command::AgreementAction;
use fen_book::{Account, AccountId};
use fen_connection::Connection;
use fen_workflows::formatting;
use fen_workflows::order::short_number;
pub(crate) use fen_workflows::order::{CommandOutcome, new_id};
use serde::Serialize;
use serde_json::json;

/// Remedies for the most common rejection statuses.
pub(crate) const HELP: &[(&str, &str)] = &[
    ("periods_outside_product", "`fen product show` lists how many instalments the product allows"),
    (
        "rate_outside_product",
        "`fen product show` lists the rates that the product allows, and whether they are annual or daily",
    ),
    ("amount_below_product_minimum", "`fen product show` lists the minimum loan amount"),
    ("amount_above_product_maximum", "`fen product show` lists the maximum loan amount"),
    (
        "exceeds_credits",
        "the paying account has insufficient funds: `fen account` shows its balance and reservations",
    ),
    ("exceeds_debits", "the receiving account would exceed its limit: `fen account` shows its balance"),
    ("id_already_failed", "this id was permanently rejected: omit --id or use another one"),
    ("accounts_must_be_different", "specify a different account"),
    ("accounts_must_have_the_same_ledger", "the accounts are in different currencies"),
    ("debit_account_already_closed", "the paying account is closed"),
    ("credit_account_already_closed", "the receiving account is closed"),
    ("account_already_closed", "the account is closed"),
    ("pending_transfer_not_pending", "this is a payment, not a reservation: `fen reverse` reverses payments"),
    (
        "pending_transfer_already_posted",
        "the reservation is already posted: `fen reverse` reverses the payment",
    ),
    ("pending_transfer_already_voided", "the reservation is already voided"),
    ("pending_transfer_expired", "the reservation has expired: make a new payment"),
    ("exceeds_pending_transfer_amount", "post at most the reserved amount, or pay the rest with `fen pay`"),
    ("loan_not_found", "`fen customer` lists a customer's loans"),
    ("loan_closed", "the loan is fully repaid"),
    ("loan_written_off", "the loan was written off: `fen loan recover` books later payments"),
    ("loan_not_written_off", "the loan was not written off: `fen loan repay` books repayments"),
    (
        "term_missing",
        "the product leaves terms to each loan: state --periods, and --annual-rate or --daily-rate; `fen product show` lists them",
    ),
    ("loan_sold", "the loan was sold to another owner"),
    ("event_already_reversed", "the event is already reversed"),
    ("event_not_reversible", "a reversal cannot be reversed: make a new payment or repayment"),
    (
        "only_full_settlement",
        "the product allows only full early repayment: `fen loan` shows today's payoff amount",
    ),
    (
        "effective_on_must_not_follow_business_date",
        "`fen day-end status` shows the business date: specify that date or an earlier one",
    ),
    ("product_not_found", "register the product first: `fen product`, `fen deposit product`"),
    (
        "account_is_a_deposit",
        "the account is already a deposit with another product or start date: `fen deposit close` ends it",
    ),
    ("deposit_not_found", "the account earns no interest: `fen deposit open` makes it a deposit"),
    (
        "effective_on_must_be_the_business_date",
        "`fen day-end status` shows the business date; if there is none yet, specify --on",
    ),
    (
        "interest_refused",
        "the interest due cannot be posted to the account: `fen account` shows whether it is closed \
         or at its limit",
    ),
    ("amount_must_not_be_zero", "specify an amount greater than zero"),
    (
        "period_is_closed",
        "specify a later date, or reopen the period with a second person's approval: `fen gl reopen`",
    ),
    (
        "transfer_not_found",
        "`fen statement` lists the account's transfers; a reservation counts once it is posted",
    ),
    (
        "interest_is_posted",
        "specify the correction to the posted interest and tax: `fen deposit value` calculates it",
    ),
    (
        "debit_account_is_dormant",
        "the account is dormant: check the customer's documents, then run `fen deposit reactivate`",
    ),
    ("deposit_is_dormant", "check the customer's documents, then run `fen deposit reactivate`"),
    ("sweep_contradicts_itself", "specify --ceiling, --floor, or both with the floor not above the ceiling"),
    (
        "sweep_account_not_allowed",
        "a sweep needs two interest-bearing accounts in the same currency and without a term; \
         neither may sweep to a third account",
    ),
    ("sweep_not_found", "this account has no sweep"),
    ("period_is_not_over", "close the period's last day first with `fen day-end run`"),
    ("period_is_not_closed", "the period is already open for value dates"),
    ("customer_may_not_pay", "`fen customer` shows why: the customer is blocked, deceased or closed"),
    ("customer_is_closed", "the customer is closed: `fen customer` shows the record"),
    ("exceeds_customer_day_max", "`fen customer` shows the customer's daily payment limit"),
    ("exceeds_customer_year_max", "`fen customer` shows the customer's annual payment limit"),
    ("exceeds_customer_balance_max", "`fen customer` shows the limit on the customer's total balance"),
    (
        "exceeds_customer_owed_max",
        "`fen customer` shows the limit on the customer's total debt on accounts and loans",
    ),
    ("customer_has_a_balance", "bring the balances to zero, then close the customer"),
    (
        "customer_has_a_reservation",
        "`fen account` lists the reservation: `fen post` posts it, `fen void` voids it",
    ),
    ("customer_has_a_deposit", "`fen deposit close` pays its interest and ends its charges"),
    ("customer_has_a_loan", "`fen loan repay` settles it"),
    ("customer_has_a_receivable", "`fen receivable` lists the receivables that the customer owes or holds"),
    ("due_on_must_not_precede_business_date", "`fen day-end status` shows the business date"),
    ("exceeds_holding", "the account holds a smaller share: `fen receivable show` lists the holdings"),
    ("account_holds_nothing", "`fen receivable show` lists the holdings"),
    ("receivable_is_overdue", "the receivable is past its due date and will be paid to its current holders"),
    ("price_exceeds_amount", "a part is sold at a discount: specify a price no higher than its amount"),
    ("holder_account_not_found", "`fen search accounts` lists accounts"),
    ("rule_contradicts_itself", "the rule would allow no payment: check its dates and amounts"),
    ("rest_account_not_found", "specify an account in the same currency to receive the remainder"),
    ("release_needs_a_name", "the hold can only be released by a named party: specify --by"),
    ("payee_not_allowed", "`fen rule show` lists the account's allowed payees"),
    ("exceeds_holds", "`fen rule show` lists the account's holds, and `fen hold release` releases one"),
    ("outside_dates_of_rule", "`fen rule show` shows the dates between which the account may pay"),
    ("exceeds_payment_max", "`fen rule show` shows the account's limit per payment"),
    ("exceeds_day_max", "`fen rule show` shows the account's daily limit"),
    ("exceeds_total_max", "`fen rule show` shows the account's total limit"),
    ("exceeds_payments_max", "`fen rule show` shows how many payments the account may make"),
    (
        "takes_back_a_part",
        "the payment is linked to others that must be reversed with it: `fen reverse` reverses them all",
    ),
    ("takes_back_nothing", "`fen account` shows whether the payment was made: its id may have been rejected"),
    (
        "later_events_rest_on_it",
        "`fen loan` lists the later events, such as a recovery or a waiver: reverse those first",
    ),
    (
        "takes_back_the_banks_own",
        "the bank posted this under the product's terms: refund it with a separate payment; `fen \
         deposit value` corrects interest",
    ),
    (
        "transfer_is_the_banks_own",
        "the product's terms set this value date: change the value date of the underlying payment",
    ),
    (
        "exceeds_written_off",
        "`fen loan` shows the amounts written off and recovered: no more than the difference is owed",
    ),
    (
        "exists_with_different_flags",
        "this id was used for something else, such as a reservation: omit --id or choose another",
    ),
];

/// Changes an account's agreements on the business date. Returns a failure if the command was rejected.
pub(crate) fn agree(
    connection: &dyn Connection,
    account: u128,
    action: AgreementAction,
) -> Result<CommandOutcome, Failure> {
    require_success(fen_workflows::order::agree(connection, account, None, action)?)
}

/// Returns a successful outcome unchanged, and converts a rejection to a failure with a remedy.
pub(crate) fn require_success(outcome: CommandOutcome) -> Result<CommandOutcome, Failure> {
    if outcome.is_done() {
        return Ok(outcome);
    }
    let status = &outcome.status;
    let rejection = i18n::rejection(status).map_or_else(|| status.replace('_', " "), str::to_owned);
    let failure = Failure::rejected(translate!("rejected: {}", rejection));
    let help = HELP.iter().find(|(name, _)| *name == outcome.status);
    Err(match help {
        Some((_, help)) => failure.help(*help),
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
            translate!("This was already done; nothing was repeated.\n")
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
        Failure::rejected(translate!("account {} does not exist", print::id(id)))
            .help("`fen search accounts` lists accounts; `fen account open` opens one")
    })
}

/// Parses an amount in major units of a ledger's currency, such as `1234.50`, and returns it in minor units.
pub(crate) fn amount(text: &str, ledger: u32) -> Result<u128, Failure> {
    formatting::amount(text, ledger).ok_or_else(|| {
        let example = formatting::example(ledger);
        Failure::usage(translate!("invalid amount '{}' in {}", text, print::currency(ledger))).help(
            translate!(
                "use the format {}: digits and a decimal point, without thousands separators",
                example
            ),
        )
    })
}

/// Formats an amount with its currency, such as `1,234.50 CNY`.
pub(crate) fn money(ledger: u32, minor: u128) -> String {
    format!("{} {}", print::unsigned_money(ledger, minor), print::currency(ledger))
}

/// Generates an unused short id for an account or a loan.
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
