//! `fen account open`: opens a customer account or one of the bank's own.

use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure};
use crate::ids::{parse_currency, parse_id_or_iban};
use crate::order::{
    format_money, new_account_id, parse_amount, print_outcome_with_details, require_response,
    require_success, view_hint,
};
use crate::print;
use clap::Args;
use fen_book::home::{Home, home};
use fen_book::{Account, AccountFlags, AccountId, Code, LedgerCode};
use fen_terms::Currency;
use fen_workflows::order::{new_id, open_account, short_number_from_id};

/// Open an account. Customers' accounts cannot be overdrawn unless --overdraft allows it.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen account open --currency CNY --data ./books
  fen account open 1001 --currency CNY --overdraft 500.00 --data ./books
  fen account open 1 --currency CNY --bank --code 1001 --data ./books    the bank's own cash: no limit

Safe to repeat with the same id and options. Exit codes: 0 the account is open, 1 rejected.")]
pub(crate) struct Arguments {
    /// The account's id [default: a new one, which is printed].
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: Option<u128>,
    /// The currency's ISO 4217 code, such as CNY.
    #[arg(long, value_name = "CODE", value_parser = parse_current_currency)]
    currency: Currency,
    /// The bank's own code for this kind of account.
    #[arg(long, value_name = "CODE", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    code: u16,
    /// The overdraft limit, such as 500.00.
    #[arg(long, value_name = "AMOUNT", conflicts_with = "bank")]
    overdraft: Option<String>,
    /// Open one of the bank's own accounts, such as cash: its balance has no limit on either side.
    #[arg(long)]
    bank: bool,
    #[command(flatten)]
    books: LedgerArguments,
}

fn parse_current_currency(code: &str) -> Result<Currency, ArgumentError> {
    let currency = parse_currency(code)?;
    match currency.replaced_by() {
        Some(successor) => Err(ArgumentError::ReplacedCurrency { currency, successor }),
        None => Ok(currency),
    }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let ledger = arguments.currency.number();
    let overdraft = arguments.overdraft.as_deref().map(|text| parse_amount(text, ledger)).transpose()?;
    let connection = arguments.books.open_or_create()?;
    let id = match arguments.account {
        Some(id) => id,
        // Every shard has a part of such an account, so it can pay any loan. No built-in account ends in this byte.
        None if arguments.bank => u128::MAX << 64 | short_number_from_id(new_id()) << 8 | 0xaa,
        None => new_account_id(|candidates| Ok(connection.find_unused_account_id(candidates)?))?,
    };
    let account = Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(ledger),
        code: Code::new(arguments.code),
        flags: if arguments.bank { AccountFlags::NONE } else { AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS },
        ..Account::default()
    };
    let name = print::format_id(id);
    let sent = open_account(connection.as_ref(), account, overdraft);
    let outcome =
        require_success(require_response(sent, arguments.account.is_none().then_some(name.as_str()))?)?;
    if !arguments.bank && home(AccountId::new(id)) == Home::Everywhere {
        eprintln!("fen: {}", text!("cli-account-limit-applies-to-each-shard"));
    }
    let read_message = || -> Result<String, Failure> {
        let limit = match overdraft {
            None => String::new(),
            // The limit may have been changed since the account was opened.
            Some(_) if outcome.is_duplicate() => {
                let position = connection.account_position(AccountId::new(id))?;
                let current_limit = format_money(ledger, position.map_or(0, |position| position.limit.get()));
                translate!("cli-account-may-be-overdrawn-by-change-this", current_limit)
            }
            Some(overdraft) => {
                translate!("cli-account-may-be-overdrawn-by", overdraft = format_money(ledger, overdraft))
            }
        };
        Ok(translate!(
            "cli-account-opened-account-in",
            account = name,
            currency = arguments.currency,
            limit,
            next_step = view_hint(&format!("account {name}"), &arguments.books)
        ))
    };
    print_outcome_with_details(&outcome, &[("id", id)], read_message, json)
}
