//! `fen payment`: payments with several legs, and their captures, voids and refunds.
//!
//! Tested by `ops/fen/tests/payments.rs`.

use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::customer::{CUSTOMER_FILE_DIR, open_customer_file};
use crate::exit::{Exit, Failure, print_result};
use crate::ids::parse_id_or_iban;
use crate::order::{
    accept_with_id, format_money, new_id_for, parse_amount, print_outcome_with_details,
    require_account_ledger, require_success,
};
use crate::print::{Table, format_id, labelled_texts};
use clap::{Args, Subcommand};
use fen_book::{AccountId, Amount, TransferId};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_customers::CustomerStore;
use fen_json::command::{ExecCommand, parse_command};
use fen_json::labels::LabelResponse;
use fen_json::payments::PaymentResponse;
use fen_ledger::payment::label::Subject;
use fen_ledger::payment::{NewStep, Portion, QuoteRequest, StepKind, payment_id_of};
use fen_workflows::files::to_single_line;
use fen_workflows::language::localize_term;
use fen_workflows::order::CommandOutcome;
use fen_workflows::payment_texts;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Pay several accounts at once, and capture, void or refund such a payment.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen payment create --leg 1001:1002:27.00 --leg 1001:9:3.00 --id 500 --data ./books
  fen payment refund 500 10.00 --data ./books

Exit codes: 0 done, 1 rejected.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// Pay or reserve all legs, or none
    #[command(after_help = "Example:
  fen payment create --amount 30.00 --leg 1001:1002:90% --leg 1001:9:10% --reserve --reference order-17 --data ./books")]
    Create(CreateArguments),
    /// Pay all or a part of what is reserved; the rest stays reserved
    #[command(after_help = "Example:
  fen payment capture 500 20.00 --data ./books")]
    Capture(PartArguments),
    /// Release all that is still reserved
    #[command(after_help = "Example:
  fen payment void 500 --data ./books")]
    Void(StepArguments),
    /// Return all or a part of what was paid
    #[command(after_help = "Example:
  fen payment refund 500 --legs 9.00,0 --data ./books")]
    Refund(PartArguments),
    /// Show what an amount buys of the payee's currency today
    #[command(after_help = "Example:
  fen payment quote 1001 1002 710.54 --data ./books")]
    Quote(QuoteArguments),
    /// Show a payment, or those with a reference
    #[command(after_help = "Example:
  fen payment show --reference order-17 --data ./books")]
    Show {
        /// The payment's id.
        #[arg(value_name = "PAYMENT", value_parser = parse_id_or_iban, required_unless_present = "reference")]
        payment: Option<u128>,
        /// The reference, exactly as it was given.
        #[arg(long, value_name = "TEXT", conflicts_with = "payment", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        reference: Option<String>,
        #[command(flatten)]
        books: LedgerArguments,
    },
}

#[derive(Args, Debug)]
struct CreateArguments {
    /// A payer, a payee, and an amount or a share, such as 1001:1002:27.00 or 1001:9:10%. Repeat it for each leg.
    /// An exchange ends with the quoted amount in the payee's currency: 1001:1002:710.54:99.00.
    #[arg(long, value_name = "FROM:TO:AMOUNT", required = true, value_parser = parse_leg)]
    leg: Vec<LegArgument>,
    /// The total, which the shares divide after the other legs.
    #[arg(long, value_name = "AMOUNT")]
    amount: Option<String>,
    /// Only reserve the amount.
    #[arg(long)]
    reserve: bool,
    /// Release the reservation after this many hours [default: never].
    #[arg(long, value_name = "HOURS", requires = "reserve", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    hours: Option<u32>,
    /// Your own text, such as an order number, by which the payment can be found.
    #[arg(long, value_name = "TEXT")]
    reference: Option<String>,
    /// What the payment is for.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Your own data. Repeat it for each name.
    #[arg(long, value_name = "NAME=TEXT", value_parser = parse_metadata)]
    metadata: Vec<(String, String)>,
    /// Pay only if the first payer's account, or `account_id`, has this `version`, `balance_min`, `balance_max`,
    /// `available_min` or `available_max`, as in `available_min=50.00`. Repeat it for each name.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_metadata)]
    condition: Vec<(String, String)>,
    /// An id, which makes the command safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Clone, Debug)]
struct LegArgument {
    payer: u128,
    payee: u128,
    amount: String,
    received: Option<String>,
}

#[derive(Args, Debug)]
struct QuoteArguments {
    /// The account that pays.
    #[arg(value_name = "FROM", value_parser = parse_id_or_iban)]
    from: u128,
    /// The account that is paid, in the other currency.
    #[arg(value_name = "TO", value_parser = parse_id_or_iban)]
    to: u128,
    /// The amount in the paying account's currency, such as 250.00.
    amount: String,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Args, Debug)]
struct StepArguments {
    /// The payment's id.
    #[arg(value_name = "PAYMENT", value_parser = parse_id_or_iban)]
    payment: u128,
    /// An id, which makes the command safe to repeat [default: a new one, which is printed].
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    id: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Args, Debug)]
struct PartArguments {
    #[command(flatten)]
    step: StepArguments,
    /// The total, which is divided in proportion to what each leg has left [default: all that is left].
    #[arg(value_name = "AMOUNT")]
    amount: Option<String>,
    /// Instead of a total: an amount for each leg.
    #[arg(long, value_name = "AMOUNTS", value_delimiter = ',', conflicts_with = "amount")]
    legs: Vec<String>,
}

fn parse_leg(text: &str) -> Result<LegArgument, ArgumentError> {
    let [from, to, amount, ref received @ ..] = text.splitn(4, ':').collect::<Vec<_>>()[..] else {
        return Err(ArgumentError::PaymentLeg);
    };
    let (amount, received) = (amount.to_owned(), received.first().map(ToString::to_string));
    Ok(LegArgument { payer: parse_id_or_iban(from)?, payee: parse_id_or_iban(to)?, amount, received })
}

fn parse_metadata(text: &str) -> Result<(String, String), ArgumentError> {
    let (name, value) = text.split_once('=').ok_or(ArgumentError::Metadata)?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Runs `fen payment`.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        Command::Create(arguments) => create(arguments, json),
        Command::Capture(part) => take_step(StepKind::Capture, &part.step, Some(part), json),
        Command::Void(step) => take_step(StepKind::Void, step, None, json),
        Command::Refund(part) => take_step(StepKind::Refund, &part.step, Some(part), json),
        Command::Quote(arguments) => quote(arguments, json),
        Command::Show { reference: Some(reference), books, .. } => find(reference, books, json),
        Command::Show { payment, books, .. } => {
            let payment = require_payment(books.open()?.as_ref(), books, payment.unwrap_or_default())?;
            print_result(json, &json!(payment), &render(&payment))
        }
    }
}

/// Prints the payments and the labels that have a reference.
fn find(reference: &str, books: &LedgerArguments, json: bool) -> Result<Exit, Failure> {
    let connection = books.open()?;
    let (file, mut payments, mut labels) = (open_customer_file(books)?, Vec::new(), Vec::new());
    for found in payment_texts::find_by_reference(connection.as_ref(), reference)? {
        if let Some(id) = payment_id_of(&found) {
            payments.extend(payment_texts::lookup_payment(connection.as_ref(), Some(&*file), id)?);
        } else if let Some(subject) = Subject::of(&found) {
            labels.extend(payment_texts::lookup_label(
                connection.as_ref(),
                Some(&*file),
                subject,
                Some(found.id),
            )?);
        }
    }
    let texts: Vec<String> = payments.iter().map(render).chain(labels.iter().map(render_label)).collect();
    let text = if texts.is_empty() { translate_line!("cli-payment-none-found") } else { texts.join("\n") };
    print_result(json, &json!({ "payments": payments, "labels": labels }), &text)
}

fn quote(arguments: &QuoteArguments, json: bool) -> Result<Exit, Failure> {
    let connection = arguments.books.open()?;
    let [from, to] = [arguments.from, arguments.to].map(|id| require_account_ledger(connection.as_ref(), id));
    let (amount, to_ledger) = (Amount::new(parse_amount(&arguments.amount, from?)?), to?.into());
    let request = QuoteRequest { account_id: AccountId::new(arguments.from), amount, to_ledger };
    let quote = connection.run_report(report_query::ExchangeQuote(request))?.pop().flatten();
    let quote = quote.ok_or_else(|| Failure::rejected(translate!("status-debit_account_not_found")))?;
    require_success(CommandOutcome { status: quote.status.clone(), result: json!(quote) })?;
    let margin =
        translate_line!("cli-gl-bank-margin", margin = format_money(quote.base_ledger, quote.margin.0));
    let (paid, received) =
        (format_money(quote.ledger, quote.amount.0), format_money(quote.to_ledger, quote.received.0));
    print_result(json, &json!(quote), &translate!("cli-gl-would-be-exchanged-for", paid, received, margin))
}

/// Returns a field of `--condition` in the form of JSON.
fn condition_value(name: &str, text: &str, ledger: u32) -> Result<Value, Failure> {
    if ["account_id", "version"].contains(&name) {
        return Ok(json!(text));
    }
    let (sign, amount) = text.strip_prefix('-').map_or(("", text), |amount| ("-", amount));
    Ok(json!(format!("{sign}{}", parse_amount(amount, ledger)?)))
}

fn create(arguments: &CreateArguments, json: bool) -> Result<Exit, Failure> {
    let CreateArguments { leg: legs, books, .. } = arguments;
    let connection = books.open()?;
    let ledger = require_account_ledger(connection.as_ref(), legs[0].payer)?;
    let id = arguments.id.unwrap_or_else(|| new_id_for(&[legs[0].payer, legs[0].payee]));
    let minor_units = |text: &str| parse_amount(text, ledger).map(|amount| json!(amount.to_string()));
    let mut line = json!({
        "op": "create_payment", "id": id.to_string(), "ledger": ledger, "legs": [], "capture": !arguments.reserve,
        "timeout": arguments.hours.unwrap_or(0) * 3_600,
        "reference": arguments.reference.as_deref().unwrap_or_default(),
        "description": arguments.description.as_deref().unwrap_or_default(),
        "metadata": arguments.metadata.iter().cloned().collect::<std::collections::BTreeMap<_, _>>(),
    });
    let to_json = |LegArgument { payer, payee, amount, received }: &LegArgument| {
        let (field, value) = match amount.strip_suffix('%') {
            Some(share) => ("share", json!(share)),
            None => ("amount", minor_units(amount)?),
        };
        let mut leg = json!({"debit_account_id": payer.to_string(), "credit_account_id": payee.to_string(), field: value});
        if let Some(received) = received {
            leg["received"] = json!(
                parse_amount(received, require_account_ledger(connection.as_ref(), *payee)?)?.to_string()
            );
        }
        Ok(leg)
    };
    line["legs"] = legs.iter().map(to_json).collect::<Result<Value, Failure>>()?;
    if let Some(total) = &arguments.amount {
        line["amount"] = minor_units(total)?;
    }
    for (name, text) in &arguments.condition {
        line["condition"][name] = condition_value(name, text, ledger)?;
    }
    let line = line.to_string();
    let parsed = parse_command(&fen_json::parse(&line).expect("the line is JSON"));
    let parsed = parsed.map_err(|error| Failure::usage(format!("{}: {}", error.field, error.reason)))?;
    let ExecCommand::Payment(command, texts) = parsed else { unreachable!("the line creates a payment") };
    let sent = match books.data_directory() {
        _ if texts.is_empty() || crate::preview::is_requested() => {
            connection.execute_payment(&command).map(Into::into)
        }
        Some(data) => {
            let file = CustomerStore::new(data.join(CUSTOMER_FILE_DIR), 0);
            payment_texts::execute_with_texts(connection.as_ref(), &file, &command, &texts).map(Into::into)
        }
        None => connection.execute_line(&line).map(|reply| {
            let result = serde_json::from_str::<Value>(&reply).unwrap_or_default()["results"][0].take();
            CommandOutcome { status: result["status"].as_str().unwrap_or_default().to_owned(), result }
        }),
    };
    print_state(connection.as_ref(), books, (id, id), sent, json)
}

fn take_step(
    kind: StepKind,
    step: &StepArguments,
    part: Option<&PartArguments>,
    json: bool,
) -> Result<Exit, Failure> {
    let (connection, payment_id) = (step.books.open()?, TransferId::new(step.payment));
    let first = connection.transfer(payment_id)?.ok_or_else(|| not_found(step.payment))?;
    let amount = |text: &String| parse_amount(text, first.ledger.get()).map(Amount::new);
    let portion = match part {
        Some(PartArguments { amount: Some(total), .. }) => Portion::Amount(amount(total)?),
        Some(PartArguments { legs, .. }) if !legs.is_empty() => {
            Portion::Legs(legs.iter().map(amount).collect::<Result<_, _>>()?)
        }
        Some(_) | None => Portion::All,
    };
    let id =
        step.id.unwrap_or_else(|| new_id_for(&[first.debit_account_id.get(), first.credit_account_id.get()]));
    let sent = connection.execute_payment(&NewStep::command(TransferId::new(id), payment_id, kind, portion));
    print_state(connection.as_ref(), &step.books, (id, step.payment), sent.map(Into::into), json)
}

/// Prints the outcome of the command with this id, and the payment as it is now.
fn print_state(
    connection: &dyn Connection,
    books: &LedgerArguments,
    (id, payment): (u128, u128),
    sent: Result<CommandOutcome, ConnectionError>,
    json: bool,
) -> Result<Exit, Failure> {
    let read = || Ok(render(&require_payment(connection, books, payment)?).trim_end().to_owned());
    print_outcome_with_details(&accept_with_id(sent, id)?, &[("id", id)], read, json)
}

fn not_found(id: u128) -> Failure {
    Failure::not_found(translate!("cli-payment-not-found", payment = format_id(id)))
}

fn require_payment(
    connection: &dyn Connection,
    books: &LedgerArguments,
    id: u128,
) -> Result<PaymentResponse, Failure> {
    let file = open_customer_file(books)?;
    payment_texts::lookup_payment(connection, Some(&*file), TransferId::new(id))?.ok_or_else(|| not_found(id))
}

/// Lists the facts that are not empty, and then an application's metadata.
fn render_facts<const N: usize>(facts: [(&str, String); N], metadata: &BTreeMap<String, String>) -> String {
    let facts = facts
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| (name.to_owned(), value));
    labelled_texts(
        facts.chain(metadata.iter().map(|(name, value)| (to_single_line(name), to_single_line(value)))),
    )
}

fn render_label(label: &LabelResponse) -> String {
    let facts = [
        (text!("cli-payment-customer"), label.customer_id.map_or_default(|id| id.0.to_string())),
        (text!("cli-payment-account"), label.account_id.map_or_default(|id| format_id(id.0))),
        (text!("cli-payment-loan"), label.loan_id.map_or_default(|id| format_id(id.0))),
        (text!("cli-payment-reference"), to_single_line(&label.reference)),
    ];
    render_facts(facts, &label.metadata)
}

fn render(payment: &PaymentResponse) -> String {
    let money = |amount: u128| format_money(payment.ledger, amount);
    let state = localize_term(crate::i18n::output_language(), &payment.state);
    let facts = [
        (text!("cli-payment-payment"), format_id(payment.id.0)),
        (text!("cli-payment-state"), state),
        (text!("cli-payment-reserved"), money(payment.reserved.0)),
        (text!("cli-payment-reference"), to_single_line(&payment.reference)),
        (text!("cli-payment-description"), to_single_line(&payment.description)),
    ];
    let legs = Table::of(&payment.legs)
        .text(text!("cli-payment-from"), |leg| format_id(leg.debit_account_id.0))
        .text(text!("cli-payment-to"), |leg| format_id(leg.credit_account_id.0))
        .number(text!("cli-payment-amount"), |leg| money(leg.amount.0))
        .number(text!("cli-payment-paid"), |leg| money(leg.captured.0))
        .number(text!("cli-payment-refunded"), |leg| money(leg.refunded.0))
        .number(text!("cli-payment-received"), |leg| {
            leg.received_ledger
                .zip(leg.received)
                .map_or_default(|(ledger, amount)| format_money(ledger, amount.0))
        })
        .only_if(payment.legs.iter().any(|leg| leg.received.is_some()));
    let captures = payment.captures.iter().map(|part| (text!("cli-payment-capture"), part));
    let parts = captures.chain(payment.refunds.iter().map(|part| (text!("cli-payment-refund"), part)));
    let parts =
        parts.map(|(kind, part)| format!("{kind} {}: {}\n", format_id(part.id.0), money(part.amount.0)));
    [render_facts(facts, &payment.metadata), legs.render(), parts.collect()].join("\n")
}
