//! `fen account limit`: sets an account's overdraft limit.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure};
use crate::ids::parse_id_or_iban;
use crate::order::{accept, format_money, parse_amount, print_outcome, require_account, view_hint};
use crate::print;
use clap::Args;
use fen_workflows::order::set_overdraft_limit;

/// Set how far an account may be overdrawn.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen account limit 1001 500.00 --data ./books
  fen account limit 1001 0 --data ./books          no overdraft

An existing overdraft is not affected. Exit codes: 0 set, 1 rejected.")]
pub(crate) struct Arguments {
    /// The account's id.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: u128,
    /// The overdraft limit, such as 500.00.
    amount: String,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let ledger = require_account(connection.as_ref(), arguments.account)?.ledger.get();
    let minor_units = parse_amount(&arguments.amount, ledger)?;
    let outcome = accept(set_overdraft_limit(connection.as_ref(), arguments.account, minor_units))?;
    let name = print::format_id(arguments.account);
    let message = translate!(
        "cli-account-account-may-be-overdrawn-by",
        account = name,
        amount = format_money(ledger, minor_units),
        next_step = view_hint(&format!("account {name}"), &arguments.books)
    );
    print_outcome(&outcome, &[("account_id", arguments.account)], &message, json)
}
