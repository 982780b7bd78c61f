//! `fen receivable`: confirms, assigns and sells what a buyer owes its suppliers, which is paid on the due
//! date.

use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::i18n;
use crate::ids::{parse_day, parse_id_or_iban, parse_typed_id};
use crate::order::{
    AccountArguments, format_money, new_id_for, new_short_id_in_account_slot, parse_amount, print_outcome,
    require_account, require_response_for_id, submit_account_action, view_hint,
};
use crate::print::{self, Table, display_id};
use clap::{Args, Subcommand};
use fen_book::agreement::command::AgreementAction;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::{AccountId, Amount, BusinessDate, ProductNumber};
use fen_connection::{Connection, report_query};
use fen_json::receivables::ReceivableResponse;
use fen_json::responses::MinorUnits;
use fen_terms::{Day, Percent};
use fen_workflows::input;
use fen_workflows::receivable::discounted_price;
use serde_json::json;

/// Receivables: confirm what a buyer owes a supplier, transfer it, sell it, track it.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen receivable confirm 2001 3001 1000000.00 --due 2026-06-30 --id 8001 --data ./books
  fen receivable assign 8001 3001 4001 400000.00 --data ./books
  fen receivable sell 8001 4001 1 400000.00 --rate 3.6 --data ./books
  fen receivable show 8001 --data ./books
  fen receivable list 4001 --data ./books

When `fen day-end run` closes the due date, the buyer's account pays everyone who holds a part; see docs/receivables.md.
Exit codes: 0 done, 1 rejected or not found, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: ReceivableCommand,
}

#[derive(Subcommand, Debug)]
enum ReceivableCommand {
    #[command(after_help = "Example:
  fen receivable confirm 2001 3001 1000000.00 --due 2026-06-30 --id 8001 --data ./books")]
    Confirm(ConfirmReceivableArguments),
    /// Transfer part of a receivable to another account, as payment.
    #[command(after_help = "Example:
  fen receivable assign 8001 3001 4001 400000.00 --data ./books")]
    Assign(ReceivablePartArguments),
    #[command(after_help = "Example:
  fen receivable sell 8001 4001 1 400000.00 --rate 3.6 --data ./books")]
    Sell(SellReceivableArgs),
    /// Show who holds a receivable, and how it changed hands.
    #[command(after_help = "Example:
  fen receivable show 8001 --data ./books")]
    Show {
        /// The receivable's id.
        #[arg(value_name = "RECEIVABLE", value_parser = parse_id_or_iban)]
        receivable: u128,
        #[command(flatten)]
        books: LedgerArguments,
    },
    /// List the receivables that an account owes, holds or has held.
    #[command(after_help = "Example:
  fen receivable list 4001 --data ./books")]
    List(AccountArguments),
}

/// Confirm a receivable: what a buyer owes a supplier, and by which day.
#[derive(Args, Debug)]
struct ConfirmReceivableArguments {
    /// The buyer's account, which pays (the debtor).
    #[arg(value_name = "DEBTOR", value_parser = parse_id_or_iban)]
    debtor: u128,
    /// The supplier's account, which holds the receivable first.
    #[arg(value_name = "SUPPLIER", value_parser = parse_id_or_iban)]
    supplier: u128,
    /// The amount, such as 1000000.00.
    amount: String,
    /// The due date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    due: Day,
    /// Penalty interest on late payment, in per cent per year of 360 days.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    penalty_rate: Option<Percent>,
    /// The loan product into which the bank's part is converted if the buyer does not pay by the due date.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    overdue_product: Option<ProductNumber>,
    /// The receivable's id [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Sell part of a receivable, such as to the bank: payment and transfer are one step.
#[derive(Args, Debug)]
#[command(group = clap::ArgGroup::new("discount").required(true).args(["price", "rate"]))]
struct SellReceivableArgs {
    #[command(flatten)]
    part: ReceivablePartArguments,
    /// The price.
    #[arg(long, value_name = "AMOUNT")]
    price: Option<String>,
    /// The discount rate instead of a price, in per cent per year of 360 days until the due date.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    rate: Option<Percent>,
}

/// The part of a receivable that is assigned.
#[derive(Args, Debug)]
struct ReceivablePartArguments {
    /// The receivable's id.
    #[arg(value_name = "RECEIVABLE", value_parser = parse_id_or_iban)]
    receivable: u128,
    /// The account that holds the part.
    #[arg(value_name = "FROM", value_parser = parse_id_or_iban)]
    from: u128,
    /// The receiving account.
    #[arg(value_name = "TO", value_parser = parse_id_or_iban)]
    to: u128,
    /// The amount of the receivable that changes hands.
    amount: String,
    /// With recourse: FROM pays if the debtor does not.
    #[arg(long)]
    recourse: bool,
    /// An id for this order, which makes it safe to repeat [default: a new one].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

fn parse_percent(text: &str) -> Result<Percent, ArgumentError> {
    Percent::parse(text).ok_or_else(|| ArgumentError::Rate { text: text.to_owned() })
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        ReceivableCommand::Confirm(options) => confirm_receivable(options, json),
        ReceivableCommand::Assign(part) => hand_over_part(part, None, json),
        ReceivableCommand::Sell(sale) => hand_over_part(&sale.part, Some(sale), json),
        ReceivableCommand::Show { receivable, books } => {
            show_receivable(*receivable, books.open()?.as_ref(), json)
        }
        ReceivableCommand::List(AccountArguments { account, books }) => {
            list_receivables(*account, books.open()?.as_ref(), json)
        }
    }
}

fn confirm_receivable(options: &ConfirmReceivableArguments, json: bool) -> Result<Exit, Failure> {
    let ConfirmReceivableArguments { debtor, supplier, due, books, .. } = options;
    let connection = books.open()?;
    let ledger = require_account(connection.as_ref(), *debtor)?.ledger.get();
    let amount = parse_amount(&options.amount, ledger)?;
    let id = match options.id {
        Some(id) => id,
        None => new_short_id_in_account_slot(*debtor, |id| {
            Ok(look_up_receivable(connection.as_ref(), id)?.is_some())
        })?,
    };
    let act = ReceivableAction::Confirm {
        supplier: AccountId::new(*supplier),
        amount: Amount::new(amount),
        due_on: *due,
        is_elsewhere: false,
        late: LatePaymentTerms {
            penalty_rate: options.penalty_rate.map_or(Ok(0), input::penalty_rate)?,
            product_id: options.overdue_product.unwrap_or(ProductNumber::ZERO),
        },
    };
    let sent = submit_account_action(connection.as_ref(), *debtor, build_receivable_action(id, act));
    let outcome = require_response_for_id(sent, id)?;
    let name = print::format_id(id);
    let message = translate!(
        "cli-receivable-receivable-owes-to-due-on",
        receivable = name,
        debtor = print::format_id(*debtor),
        amount = format_money(ledger, amount),
        supplier = print::format_id(*supplier),
        due,
        next_step = view_hint(&format!("receivable show {name}"), books)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}

fn look_up_receivable(
    connection: &dyn Connection,
    receivable: u128,
) -> Result<Option<ReceivableResponse>, Failure> {
    Ok(connection.run_report(report_query::Receivables(vec![receivable]))?.pop().flatten())
}

fn require_receivable(connection: &dyn Connection, receivable: u128) -> Result<ReceivableResponse, Failure> {
    look_up_receivable(connection, receivable)?.ok_or_else(|| {
        Failure::not_found(translate!(
            "cli-receivable-receivable-does-not-exist",
            receivable = print::format_id(receivable)
        ))
        .with_help(text!("cli-receivable-fen-receivable-list-account-lists-what-account"))
    })
}

/// Builds an action on a receivable.
pub(crate) fn build_receivable_action(receivable_id: u128, act: ReceivableAction) -> AgreementAction {
    AgreementAction::Receivable(ReceivableOperation { receivable_id, act })
}

/// Returns the given id, or a new one whose home is the debtor's shard, on which the assignment runs.
fn assignment_id(part: &ReceivablePartArguments, receivable: &ReceivableResponse) -> u128 {
    part.id.unwrap_or_else(|| new_id_for(parse_id_or_iban(&receivable.debtor_account_id).ok().as_slice()))
}

/// Assigns a part of a receivable to another holder, who pays for it if this is a `sale`.
fn hand_over_part(
    part: &ReceivablePartArguments,
    sale: Option<&SellReceivableArgs>,
    json: bool,
) -> Result<Exit, Failure> {
    let connection = &*part.books.open()?;
    let document = require_receivable(connection, part.receivable)?;
    let (ledger, id) = (document.ledger, assignment_id(part, &document));
    let amount = parse_amount(&part.amount, ledger)?;
    let price = match sale.map(|sale| (&sale.price, sale.rate)) {
        Some((Some(price), _)) => Some(parse_amount(price, ledger)?),
        Some((None, Some(rate))) => Some(price_at_discount(connection, &document, amount, rate)?),
        Some((None, None)) | None => None,
    };
    let passing = ReceivableAssignment {
        id,
        from: AccountId::new(part.from),
        to: AccountId::new(part.to),
        amount: Amount::new(amount),
        with_recourse: part.recourse,
        is_elsewhere: false,
    };
    let act = match price {
        Some(price) => ReceivableAction::Sell { passing, price: Amount::new(price) },
        None => ReceivableAction::Pass(passing),
    };
    let sent = submit_account_action(connection, 0, build_receivable_action(part.receivable, act));
    let outcome = require_response_for_id(sent, id)?;
    let [receivable, from, to] = [part.receivable, part.from, part.to].map(print::format_id);
    let amount = format_money(ledger, amount);
    let Some(price) = price else {
        let message = translate!("cli-receivable-holds-of-receivable-now", part = to, amount, receivable);
        return print_outcome(&outcome, &[("id", id)], &message, json);
    };
    let message = translate!(
        "cli-receivable-paid-to-for-of-receivable",
        part = to,
        price = format_money(ledger, price),
        id = from,
        amount,
        receivable
    );
    print_outcome(&outcome, &[("id", id), ("price", price)], &message, json)
}

/// Returns the price of a part of a receivable, discounted from the business date to its due date.
fn price_at_discount(
    connection: &dyn Connection,
    document: &ReceivableResponse,
    amount: u128,
    rate: Percent,
) -> Result<u128, Failure> {
    let today = connection.day_end_status()?.business_date;
    let today = today.and_then(BusinessDate::day).ok_or_else(|| {
        Failure::rejected(text!("cli-receivable-ledger-has-no-business-date-yet"))
            .with_help(text!("cli-receivable-specify-price-or-close-day"))
    })?;
    discounted_price(amount, rate, today, Day::parse(&document.due_on).unwrap_or(today)).ok_or_else(|| {
        Failure::rejected(text!("cli-receivable-discount-leaves-nothing-to-pay"))
            .with_help(text!("cli-receivable-specify-lower-rate"))
    })
}

fn show_receivable(receivable: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    let document = require_receivable(connection, receivable)?;
    if json {
        return print_json(&json!(document));
    }
    let ledger = document.ledger;
    let money = |minor: MinorUnits<u128>| print::unsigned_money(ledger, minor.0);
    let penalty = document.penalty_rate.as_ref();
    let penalty = penalty.map_or_default(|rate| translate!("cli-receivable-year-on-late-payments", rate));
    let headline = translate_line!(
        "cli-receivable-receivable-owes-due-on",
        receivable = print::format_id(receivable),
        debtor_account_id = display_id(&document.debtor_account_id),
        amount = money(document.amount),
        currency = print::currency(ledger),
        due_on = document.due_on,
        penalty,
        document = describe_status(&document)
    ) + "\n";
    let holdings = Table::of(&document.holdings)
        .text(text!("cli-receivable-holder"), |holding| display_id(&holding.account_id))
        .number(text!("cli-common-amount"), |holding| money(holding.amount))
        .text(text!("cli-receivable-recourse-to"), |holding| {
            holding.recourse_to.iter().map(|id| display_id(id)).collect::<Vec<_>>().join(", ")
        })
        .text("", |holding| if holding.under_way { text!("cli-receivable-payment-in-flight") } else { "" });
    let held = if document.holdings.is_empty() { String::new() } else { holdings.render() + "\n" };
    let unless_done = |status: &str| match status {
        "done" => String::new(),
        _ => text!("cli-common-list-separator").to_owned() + &i18n::display_name(status),
    };
    let assignments = Table::of(&document.handovers)
        .text(text!("cli-common-on"), |row| &row.on)
        .text(text!("cli-receivable-how"), |row| {
            i18n::translate_name(&row.how).to_owned() + &unless_done(&row.status)
        })
        .text(text!("cli-common-from"), |row| display_id(&row.from_account_id))
        .text(text!("cli-common-to"), |row| display_id(&row.to_account_id))
        .number(text!("cli-common-amount"), |row| money(row.amount))
        .number(text!("cli-receivable-paid"), |row| {
            if row.price.0 == 0 { String::new() } else { money(row.price) }
        });
    print_text(&(headline + &held + &assignments.render()))
}

/// Describes a receivable's payment status.
fn describe_status(document: &ReceivableResponse) -> String {
    let outstanding = print::unsigned_money(document.ledger, document.outstanding.0);
    match (document.outstanding.0, u64::from(document.days_past_due)) {
        (0, _) => translate!("cli-receivable-paid"),
        (_, 0) => translate!("cli-receivable-to-be-paid", outstanding),
        (_, days) => {
            translate!(
                "cli-receivable-outstanding-overdue-days-class",
                outstanding,
                days,
                class = i18n::display_name(&document.class)
            )
        }
    }
}

fn list_receivables(account: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    crate::order::require_account(connection, account)?;
    let documents = connection.run_report(report_query::AccountReceivables(AccountId::new(account)))?;
    if json {
        return print_json(&json!(documents));
    }
    let account_id = account.to_string();
    let unless_zero =
        |ledger, minor| if minor == 0 { String::new() } else { print::unsigned_money(ledger, minor) };
    let table = Table::of(documents.iter().flatten())
        .text(text!("cli-receivable-receivable"), |row| display_id(&row.id))
        .text(text!("cli-receivable-debtor"), |row| display_id(&row.debtor_account_id))
        .text(text!("cli-receivable-due-on"), |row| &row.due_on)
        .number(text!("cli-receivable-owes"), |row| {
            unless_zero(row.ledger, if row.debtor_account_id == account_id { row.outstanding.0 } else { 0 })
        })
        .number(text!("cli-receivable-holds"), |row| {
            let held = row.holdings.iter().filter(|holding| holding.account_id == account_id);
            unless_zero(row.ledger, held.map(|holding| holding.amount.0).sum())
        })
        .text("", describe_status);
    let account = print::format_id(account);
    print_text(
        &table.render_or(&translate_line!(
            "cli-receivable-account-neither-owes-nor-holds-any-receivable",
            account
        )),
    )
}
