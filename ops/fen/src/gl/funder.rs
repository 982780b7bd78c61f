//! `fen gl funder`: a funder's monthly statement, and the servicing fee.

use super::{format_net_balance, minor_net_balance};
use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::ids::{parse_id_or_iban, parse_month};
use crate::print::{self, Table};
use clap::Args;
use fen_accounting::funders::{FunderLine, FunderStatement};
use fen_accounting::{DebitsAndCredits, PostingSide};
use fen_book::{AccountId, ProductNumber};
use fen_terms::{Day, Percent};
use serde_json::{Value, json};

/// Print a funder's statement for a month, loan by loan, and charge its servicing fee.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl funder 105 900001 2026-11 --data ./books
  fen gl funder 105 900001 2026-11 --fee 1.5 --income 41 --data ./books

Charge the fee after the month's last day-end and before `fen gl close`. A month has one fee, so this is safe to repeat.")]
pub(super) struct Arguments {
    /// The loan product.
    #[arg(value_name = "PRODUCT", value_parser = parse_id_or_iban)]
    product: u128,
    /// The funder's id in the product.
    #[arg(value_name = "FUNDER", value_parser = parse_id_or_iban)]
    funder: u128,
    /// The month, such as 2026-11.
    #[arg(value_name = "MONTH", value_parser = parse_month)]
    month: (Day, Day),
    /// Charge this percentage of what was collected for the funder in the month.
    #[arg(long, value_name = "PERCENT", value_parser = parse_share, requires = "income")]
    fee: Option<Percent>,
    /// The bank's account that is credited with the fee.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban, requires = "fee")]
    income: Option<u128>,
    #[command(flatten)]
    books: LedgerArguments,
}

fn parse_share(text: &str) -> Result<Percent, ArgumentError> {
    let share =
        Percent::parse(text).filter(|share| share.numerator() <= share.denominator().saturating_mul(100));
    share.ok_or_else(|| ArgumentError::Percent { text: text.to_owned() })
}

/// Returns a line's name in JSON and its label.
fn line_names(line: FunderLine) -> (&'static str, String) {
    match line {
        FunderLine::Opening => ("opening", translate!("cli-gl-funder-opening")),
        FunderLine::Loan(0) => ("product", translate!("cli-gl-funder-whole-product")),
        FunderLine::Loan(id) => ("loan", translate!("cli-gl-funder-loan", loan = print::format_id(id))),
        FunderLine::Payments => ("payments", translate!("cli-gl-funder-payments")),
        FunderLine::ServicingFee => ("servicing_fee", translate!("cli-gl-funder-servicing-fee")),
        FunderLine::Closing => ("closing", translate!("cli-gl-funder-closing")),
    }
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.books.open()?;
    let read = || {
        FunderStatement::read(
            books.as_ref(),
            ProductNumber(arguments.product),
            arguments.funder,
            arguments.month,
        )
    };
    if let Some((rate, income)) = arguments.fee.zip(arguments.income) {
        read()?.charge_servicing_fee(books.as_ref(), rate, AccountId::new(income))?;
    }
    let FunderStatement { account, ledger, month: (first, last), lines } = read()?;
    let to_json = |(line, [claim, debt]): (&FunderLine, &[DebitsAndCredits; 2])| {
        let loan = if let FunderLine::Loan(id @ 1..) = line { Some(id.to_string()) } else { None };
        json!({"line": line_names(*line).0, "loan_id": loan, "claim": minor_net_balance(claim, PostingSide::Debit),
            "debt": minor_net_balance(debt, PostingSide::Credit)})
    };
    let output = json!({"account_id": account.to_string(), "ledger": ledger, "lines": lines.iter().map(to_json).collect::<Vec<Value>>()});
    let table = Table::of(&lines)
        .text("", |(line, _)| line_names(*line).1)
        .number(text!("cli-gl-funder-claim"), |(_, [claim, _])| {
            format_net_balance(ledger, claim, PostingSide::Debit)
        })
        .number(text!("cli-gl-funder-debt"), |(_, [_, debt])| {
            format_net_balance(ledger, debt, PostingSide::Credit)
        });
    let (account, currency) = (print::format_id(account.get()), print::currency(ledger));
    let heading = translate_line!("cli-gl-funder-heading", account, first, last, currency);
    print_result(json, &output, &format!("{heading}\n{}", table.render()))
}
