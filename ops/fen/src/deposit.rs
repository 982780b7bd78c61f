//! `fen deposit`: interest-bearing accounts and their products.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_stdout};
use crate::ids::parse_id_or_iban;
use crate::order::{
    AccountArguments, CommandOutcome, accept, format_money, next_step, parse_amount, print_outcome,
    require_account, require_success, run_account_action, view_hint,
};
use crate::print;
use clap::{Args, Subcommand};
use fen_book::agreement::command::AgreementAction;
use fen_book::deposit::sweep;
use fen_book::{AccountId, Amount, TransferId};
use fen_connection::Connection;
use fen_json::agreement_reply::SweepView;
use fen_json::agreements::deposit_product_from_file;
use fen_json::product_values::read_deposit_product;
use fen_json::responses::MinorUnits;
use fen_workflows::{agreement, input};
use serde_json::Value;
use std::path::PathBuf;

/// Interest-bearing accounts: savings, current accounts, term deposits.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen deposit product savings.toml --data ./books
  fen deposit open 1001 --product 201 --data ./books
  fen deposit show 1001 --data ./books
  fen deposit interest 1001 --daily --data ./books
  fen deposit sweep 1001 --to 1002 --ceiling 5000.00 --floor 1000.00 --data ./books
  fen deposit value 1001 7001 --on 2026-11-03 --data ./books
  fen deposit reactivate 1001 --data ./books
  fen deposit close 1001 --data ./books

`fen day-end run` posts interest on the days that the product states. A product file has the fields of `fen interest`, an id and a ledger, and
amounts with a decimal point; see docs/deposit-terms.md.
Exit codes: 0 done, 1 rejected or not found, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: DepositCommand,
}

#[derive(Subcommand, Debug)]
enum DepositCommand {
    /// Create deposit products, or new versions of them.
    #[command(after_help = "Example:
  fen deposit product savings.toml --data ./books")]
    Product {
        /// The product files, in TOML.
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        #[command(flatten)]
        books: LedgerArguments,
    },
    /// Start paying interest on an account, from today.
    #[command(after_help = "Example:
  fen deposit open 1001 --product 201 --data ./books")]
    Open {
        /// The account.
        #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
        account: u128,
        /// The deposit product's id.
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        product: u128,
        /// Renew a term deposit when it matures.
        #[arg(long)]
        renew: bool,
        /// The business date. Only for a bank that has none yet [default: today].
        #[arg(long, value_name = "DATE")]
        on: Option<String>,
        #[command(flatten)]
        books: LedgerArguments,
    },
    /// Post the interest earned so far, and stop paying interest on an account.
    #[command(after_help = "Example:
  fen deposit close 1001 --data ./books")]
    Close(AccountArguments),
    /// Change a transfer's value date. Interest is corrected.
    #[command(after_help = "Example:
  fen deposit value 1001 7001 --on 2026-11-03 --data ./books")]
    Value {
        /// The account.
        #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
        account: u128,
        /// The transfer's id, as `fen statement` shows it.
        #[arg(value_name = "TRANSFER", value_parser = parse_id_or_iban)]
        transfer: u128,
        /// The new value date.
        #[arg(long, value_name = "DATE", value_parser = crate::ids::parse_day)]
        on: fen_terms::Day,
        #[command(flatten)]
        books: LedgerArguments,
    },
    /// Sweep an account at the end of each day: money above a ceiling goes to savings, and comes back below a floor.
    #[command(after_help = "Example:
  fen deposit sweep 1001 --to 1002 --ceiling 5000.00 --floor 1000.00 --data ./books")]
    Sweep(SweepArguments),
    /// Reactivate a dormant account, so that it can pay again.
    #[command(after_help = "Example:
  fen deposit reactivate 1001 --data ./books")]
    Reactivate(AccountArguments),
    /// Show how an account's interest was calculated: balances, days and rates.
    Interest(crate::interest_breakdown::InterestArguments),
    /// Show an account's deposit terms and interest.
    #[command(after_help = "Example:
  fen deposit show 1001 --data ./books")]
    Show(AccountArguments),
}

/// Between two interest-bearing accounts, in one currency and without a term.
#[derive(Args, Debug)]
struct SweepArguments {
    /// The account to sweep, such as a current account.
    #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    account: u128,
    /// The other account, such as savings.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban, required_unless_present = "end")]
    to: Option<u128>,
    /// Move what is above this balance to the other account.
    #[arg(long, value_name = "AMOUNT")]
    ceiling: Option<String>,
    /// Bring the balance back up to this from the other account, as far as it has money.
    #[arg(long, value_name = "AMOUNT")]
    floor: Option<String>,
    /// Stop sweeping.
    #[arg(long, conflicts_with_all = ["to", "ceiling", "floor"])]
    end: bool,
    #[command(flatten)]
    books: LedgerArguments,
}

fn set_or_end_sweep(request: &SweepArguments, json: bool) -> Result<Exit, Failure> {
    let connection = request.books.open()?;
    let name = print::format_id(request.account);
    let Some(to) = request.to else {
        let message = translate!("cli-deposit-account-is-no-longer-swept", account = name);
        return run_account_action(&*connection, request.account, AgreementAction::EndSweep, &message, json);
    };
    let ledger = require_account(connection.as_ref(), request.account)?.ledger.get();
    let parse = |text: Option<&str>| text.map(|text| parse_amount(text, ledger).map(Amount::new)).transpose();
    let (ceiling, floor) = (parse(request.ceiling.as_deref())?, parse(request.floor.as_deref())?);
    let action = AgreementAction::SetSweep(sweep::Sweep { to: AccountId::new(to), ceiling, floor });
    let (sum, to) = (|amount: Amount| format_money(ledger, amount.get()), print::format_id(to));
    let message_parts = [
        ceiling.map(|ceiling| {
            translate!("cli-deposit-balance-above-is-moved-to-account", ceiling = sum(ceiling), account = to)
        }),
        floor.map(|floor| {
            translate!(
                "cli-deposit-balance-below-is-topped-up-from-account",
                floor = sum(floor),
                account = to
            )
        }),
    ];
    let message_parts: Vec<String> = message_parts.into_iter().flatten().collect();
    let message_parts = translate!(
        "cli-deposit-at-end-of-each-day",
        account = name,
        message_parts = message_parts.join(text!("cli-common-list-separator"))
    );
    run_account_action(&*connection, request.account, action, &message_parts, json)
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        DepositCommand::Product { files, books } => register_deposit_products(files, books, json),
        DepositCommand::Open { account, product, renew, on, books } => {
            let connection = books.open()?;
            let on = on.as_deref().map(|text| input::parse_date("effective_on", text)).transpose()?;
            let outcome = accept(agreement::open_deposit(&*connection, *account, *product, *renew, on))?;
            let name = print::format_id(*account);
            let next = view_hint(&format!("deposit show {name}"), books);
            print_outcome(
                &outcome,
                &[("account_id", *account)],
                &translate!("cli-deposit-account-earns-interest-from-today", account = name, next),
                json,
            )
        }
        DepositCommand::Close(AccountArguments { account, books }) => {
            let name = print::format_id(*account);
            let next =
                next_step(text!("cli-deposit-to-see-what-was-posted"), &format!("statement {name}"), books);
            let message = translate!("cli-deposit-account-no-longer-earns-interest", account = name, next);
            run_account_action(&*books.open()?, *account, AgreementAction::CloseDeposit, &message, json)
        }
        DepositCommand::Value { account, transfer, on, books } => {
            let outcome = accept(agreement::set_value_date(
                &*books.open()?,
                AccountId::new(*account),
                TransferId::new(*transfer),
                *on,
            ))?;
            let message =
                translate!("cli-deposit-now-has-value-date", transfer = print::format_id(*transfer), on);
            print_outcome(&outcome, &[("account_id", *account), ("transfer_id", *transfer)], &message, json)
        }
        DepositCommand::Sweep(request) => set_or_end_sweep(request, json),
        DepositCommand::Reactivate(AccountArguments { account, books }) => {
            let message =
                translate!("cli-deposit-account-is-active-again", account = print::format_id(*account));
            run_account_action(&*books.open()?, *account, AgreementAction::Reactivate, &message, json)
        }
        DepositCommand::Interest(request) => request.run(json),
        DepositCommand::Show(AccountArguments { account, books }) => {
            show_deposit(*account, books.open()?.as_ref(), json)
        }
    }
}

fn register_deposit_products(
    files: &[PathBuf],
    books: &LedgerArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let read = |file: &PathBuf| -> Result<Value, Failure> {
        let written = crate::product::read(file)?;
        match find_bare_amount(&written, &deposit_product_from_file(written.clone())) {
            Some((field, amount)) => Err(Failure::rejected(translate!(
                "cli-product-bare-deposit-amount",
                file = file.display(),
                field,
                amount
            ))),
            None => Ok(written),
        }
    };
    let products: Vec<Value> = files.iter().map(read).collect::<Result<_, _>>()?;
    let connection = books.open_or_create()?;
    for (file, product) in files.iter().zip(products) {
        let outcome = connection.put_deposit_product(read_deposit_product(&product)?)?;
        let outcome = require_success(CommandOutcome::from(&outcome))?;
        print_outcome(&outcome, &[], &translate!("cli-deposit-file-is-active", file = file.display()), json)?;
    }
    Ok(Exit::Success)
}

/// Returns the first amount other than zero that `written` has without a decimal point: its field, and its text in
/// `explicit`. Everywhere else such an amount is in minor units, and in a deposit's terms in major units.
fn find_bare_amount<'a>(written: &Value, explicit: &'a Value) -> Option<(&'a str, &'a str)> {
    if let Some(items) = explicit.as_array() {
        return items.iter().enumerate().find_map(|(index, item)| find_bare_amount(&written[index], item));
    }
    explicit.as_object()?.iter().find_map(|(name, value)| {
        let Some(amount) = value.as_str() else { return find_bare_amount(&written[name], value) };
        let is_zero = amount.bytes().all(|byte| matches!(byte, b'0' | b'.'));
        (written[name] != *value && !is_zero).then_some((name.as_str(), amount))
    })
}

fn show_deposit(account: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    let id = AccountId::new(account);
    let Some(deposit) = agreement::latest_deposit(connection, id)? else {
        return Err(Failure::not_found(translate!(
            "cli-deposit-account-is-not-deposit-account",
            account = print::format_id(account)
        ))
        .with_help(text!("cli-common-fen-deposit-open-makes-it-deposit-account")));
    };
    if json {
        return print_json(&deposit);
    }
    let ledger = connection.account(id)?.map_or(0, |account| account.ledger.get());
    let money = |minor: MinorUnits| Some(print::money(ledger, minor.0));
    let sweep_row = |end: fn(&SweepView) -> Option<MinorUnits<u128>>, direction: &str| {
        let sweep = deposit.sweep.as_ref()?;
        let (minor, to) = (end(sweep)?.0, sweep.to.parse().ok()?);
        Some(format!(
            "{}{}{} {}",
            print::unsigned_money(ledger, minor),
            text!("cli-common-list-separator"),
            direction,
            print::format_id(to)
        ))
    };
    let head = translate_line!(
        "cli-deposit-account-in-product-version",
        account = print::format_id(account),
        currency = print::currency(ledger),
        product = deposit.product_id,
        version = deposit.product_version
    ) + "\n";
    let fields = [
        (text!("cli-deposit-opened-on"), Some(deposit.opened_on.clone())),
        (text!("cli-common-matures-on"), deposit.matures_on.clone()),
        (text!("cli-deposit-closed-on"), deposit.closed_on.clone()),
        (text!("cli-common-interest-bearing-balance"), money(deposit.earning)),
        (text!("cli-common-interest-posted"), money(deposit.interest)),
        (text!("cli-deposit-tax-withheld"), money(deposit.tax)),
        (text!("cli-common-accrued-interest"), money(deposit.accrued)),
        (text!("cli-deposit-next-posting-on"), deposit.next_posting_on.clone()),
        (text!("cli-deposit-dormant-since"), deposit.dormant_since.clone()),
        (text!("cli-deposit-above"), sweep_row(|sweep| sweep.ceiling, text!("cli-deposit-swept-to"))),
        (text!("cli-deposit-topped-up-to"), sweep_row(|sweep| sweep.floor, text!("cli-deposit-funded-from"))),
    ];
    print_stdout(&(head + &print::labelled_numbers(fields)))?;
    if deposit.sweep_suspended {
        print_stdout(&translate_line!(
            "cli-deposit-sweep-is-suspended",
            account = print::format_id(account)
        ))?;
    }
    Ok(Exit::Success)
}
