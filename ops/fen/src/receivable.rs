//! `fen receivable`: confirms, assigns and sells what a buyer owes its suppliers, which is paid on the due
//! date.

use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids::{parse_day, parse_id_or_iban};
use crate::order::{
    format_money, new_id, new_short_id_in_account_slot, next_step, parse_amount, print_outcome,
    require_account, require_response_for_id, submit_account_action,
};
use crate::print::{self, Column};
use clap::{Args, Subcommand};
use fen_book::agreement::command::AgreementAction;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::{AccountId, Amount};
use fen_connection::{Connection, report_query};
use fen_json::receivables::ReceivableResponse;
use fen_json::responses::MinorUnits;
use fen_terms::{Day, Percent};
use fen_workflows::input;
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
    #[command(after_help = "Example:
  fen receivable assign 8001 3001 4001 400000.00 --data ./books")]
    Assign(AssignReceivableArguments),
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
    List {
        /// The account.
        #[arg(value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
        account: u128,
        #[command(flatten)]
        books: LedgerArguments,
    },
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
    #[arg(value_name = "AMOUNT")]
    amount: String,
    /// The due date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    due: Day,
    /// Penalty interest on late payment, in per cent per year of 360 days.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent)]
    penalty_rate: Option<Percent>,
    /// The loan product into which the bank's part is converted if the buyer does not pay by the due date.
    #[arg(long, value_name = "PRODUCT", value_parser = parse_id_or_iban)]
    overdue_product: Option<u128>,
    /// The receivable's id [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Transfer part of a receivable to another account, as payment.
#[derive(Args, Debug)]
struct AssignReceivableArguments {
    #[command(flatten)]
    part: ReceivablePartArguments,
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
    #[arg(value_name = "AMOUNT")]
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
        ReceivableCommand::Assign(options) => assign_receivable_part(&options.part, json),
        ReceivableCommand::Sell(options) => sell_receivable(options, json),
        ReceivableCommand::Show { receivable, books } => {
            show_receivable(*receivable, books.open()?.as_ref(), json)
        }
        ReceivableCommand::List { account, books } => {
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
            product_id: options.overdue_product.unwrap_or(0),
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
        next_step = next_step(text!("cli-common-to-view-it"), &format!("receivable show {name}"), books)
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

/// Builds the assignment of a part, which is also the basis of a sale.
fn build_assignment(part: &ReceivablePartArguments, id: u128, amount: u128) -> ReceivableAssignment {
    ReceivableAssignment {
        id,
        from: AccountId::new(part.from),
        to: AccountId::new(part.to),
        amount: Amount::new(amount),
        with_recourse: part.recourse,
        is_elsewhere: false,
    }
}

fn assign_receivable_part(part: &ReceivablePartArguments, json: bool) -> Result<Exit, Failure> {
    let connection = part.books.open()?;
    let ledger = require_receivable(connection.as_ref(), part.receivable)?.ledger;
    let amount = parse_amount(&part.amount, ledger)?;
    let id = part.id.unwrap_or_else(new_id);
    let act = ReceivableAction::Pass(build_assignment(part, id, amount));
    let sent = submit_account_action(connection.as_ref(), 0, build_receivable_action(part.receivable, act));
    let outcome = require_response_for_id(sent, id)?;
    let message = translate!(
        "cli-receivable-holds-of-receivable-now",
        part = print::format_id(part.to),
        amount = format_money(ledger, amount),
        receivable = print::format_id(part.receivable)
    );
    print_outcome(&outcome, &[("id", id)], &message, json)
}

fn sell_receivable(options: &SellReceivableArgs, json: bool) -> Result<Exit, Failure> {
    let part = &options.part;
    let connection = part.books.open()?;
    let document = require_receivable(connection.as_ref(), part.receivable)?;
    let ledger = document.ledger;
    let amount = parse_amount(&part.amount, ledger)?;
    let price = match (&options.price, options.rate) {
        (Some(price), _) => crate::order::parse_amount(price, ledger)?,
        (None, Some(rate)) => {
            discounted_amount(amount, rate, days_until_due(connection.as_ref(), &document)?)?
        }
        (None, None) => amount,
    };
    let id = part.id.unwrap_or_else(new_id);
    let act =
        ReceivableAction::Sell { passing: build_assignment(part, id, amount), price: Amount::new(price) };
    let sent = submit_account_action(connection.as_ref(), 0, build_receivable_action(part.receivable, act));
    let outcome = require_response_for_id(sent, id)?;
    let message = translate!(
        "cli-receivable-paid-to-for-of-receivable",
        part = print::format_id(part.to),
        price = format_money(ledger, price),
        id = print::format_id(part.from),
        amount = format_money(ledger, amount),
        receivable = print::format_id(part.receivable)
    );
    print_outcome(&outcome, &[("id", id), ("price", price)], &message, json)
}

/// Returns the number of days from the business date to a receivable's due date.
fn days_until_due(connection: &dyn Connection, document: &ReceivableResponse) -> Result<u128, Failure> {
    let today = connection.day_end_status()?.business_date;
    let today = today.and_then(|date| Day::from_number(date.get())).ok_or_else(|| {
        Failure::rejected(text!("cli-receivable-ledger-has-no-business-date-yet"))
            .with_help(text!("cli-receivable-specify-price-or-close-day"))
    })?;
    let due = Day::parse(&document.due_on).unwrap_or(today);
    Ok(u128::try_from(today.days_until(due)).unwrap_or(0))
}

/// Returns an amount less its discount for the given number of days. The discount is rounded half up to the
/// minor unit.
fn discounted_amount(amount: u128, rate: Percent, days: u128) -> Result<u128, Failure> {
    let denominator = u128::from(rate.denominator()) * 100 * 360;
    let discount = amount
        .checked_mul(u128::from(rate.numerator()))
        .and_then(|numerator| numerator.checked_mul(days))
        .and_then(|numerator| numerator.checked_add(denominator / 2))
        .map(|numerator| numerator / denominator);
    discount.and_then(|discount| amount.checked_sub(discount)).filter(|price| *price > 0).ok_or_else(|| {
        Failure::rejected(text!("cli-receivable-discount-leaves-nothing-to-pay"))
            .with_help(text!("cli-receivable-specify-lower-rate"))
    })
}

/// Formats an id from a response for display.
fn display_id(id: &str) -> String {
    id.parse().map_or_else(|_| id.to_owned(), print::format_id)
}

fn show_receivable(receivable: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    let document = require_receivable(connection, receivable)?;
    if json {
        print_stdout(&format!("{}\n", json!(document)))?;
        return Ok(Exit::Success);
    }
    let ledger = document.ledger;
    let money = |minor: MinorUnits<u128>| print::unsigned_money(ledger, minor.0);
    let penalty = document.penalty_rate.as_ref();
    let penalty =
        penalty.map_or(String::new(), |rate| translate!("cli-receivable-year-on-late-payments", rate));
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
    let holdings = document.holdings.iter().map(|holding| {
        let recourse: Vec<String> = holding.recourse_to.iter().map(|id| display_id(id)).collect();
        vec![
            display_id(&holding.account_id),
            money(holding.amount),
            recourse.join(", "),
            (if holding.under_way { text!("cli-receivable-payment-in-flight") } else { "" }).to_owned(),
        ]
    });
    let held = if document.holdings.is_empty() {
        String::new()
    } else {
        let columns = [
            Column::Text(text!("cli-receivable-holder")),
            Column::Number(text!("cli-common-amount")),
            Column::Text(text!("cli-receivable-recourse-to")),
            Column::Text(""),
        ];
        print::render_table(&columns, holdings) + "\n"
    };
    let assignments = document.handovers.iter().map(|assignment| {
        let status = assignment.status.replace('_', " ");
        let status = if status == "done" {
            String::new()
        } else {
            format!("{}{}", text!("cli-common-list-separator"), i18n::translate_name(&status))
        };
        vec![
            assignment.on.clone(),
            i18n::translate_name(&assignment.how).to_owned() + &status,
            display_id(&assignment.from_account_id),
            display_id(&assignment.to_account_id),
            money(assignment.amount),
            if assignment.price.0 == 0 { String::new() } else { money(assignment.price) },
        ]
    });
    let columns = [
        Column::Text(text!("cli-common-on")),
        Column::Text(text!("cli-receivable-how")),
        Column::Text(text!("cli-common-from")),
        Column::Text(text!("cli-common-to")),
        Column::Number(text!("cli-common-amount")),
        Column::Number(text!("cli-receivable-paid")),
    ];
    print_stdout(&(headline + &held + &print::render_table(&columns, assignments)))?;
    Ok(Exit::Success)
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
        print_stdout(&format!("{}\n", json!(documents)))?;
        return Ok(Exit::Success);
    }
    if documents.is_empty() {
        print_stdout(&translate_line!(
            "cli-receivable-account-neither-owes-nor-holds-any-receivable",
            account = print::format_id(account)
        ))?;
        return Ok(Exit::Success);
    }
    let account_id = account.to_string();
    let rows = documents.iter().flatten().map(|documents| {
        let held = documents.holdings.iter().filter(|holding| holding.account_id == account_id);
        let held: u128 = held.map(|holding| holding.amount.0).sum();
        let owes = if documents.debtor_account_id == account_id { documents.outstanding.0 } else { 0 };
        let sum = |minor: u128| {
            if minor == 0 { String::new() } else { print::unsigned_money(documents.ledger, minor) }
        };
        vec![
            display_id(&documents.id),
            display_id(&documents.debtor_account_id),
            documents.due_on.clone(),
            sum(owes),
            sum(held),
            describe_status(documents),
        ]
    });
    let columns = [
        Column::Text(text!("cli-receivable-receivable")),
        Column::Text(text!("cli-receivable-debtor")),
        Column::Text(text!("cli-receivable-due-on")),
        Column::Number(text!("cli-receivable-owes")),
        Column::Number(text!("cli-receivable-holds")),
        Column::Text(""),
    ];
    print_stdout(&print::render_table(&columns, rows))?;
    Ok(Exit::Success)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discount_accrues_until_the_due_date() {
        let rate = |text| Percent::parse(text).unwrap();
        // 400,000.00 at 3.6 % for 90 of 360 days: 3,600.00.
        assert_eq!(discounted_amount(40_000_000, rate("3.6"), 90).ok(), Some(39_640_000));
        assert_eq!(discounted_amount(40_000_000, rate("3.6"), 0).ok(), Some(40_000_000));
        assert_eq!(discounted_amount(1, rate("3.6"), 90).ok(), Some(1));
        assert!(discounted_amount(100, rate("100"), 360).is_err());
    }
}
