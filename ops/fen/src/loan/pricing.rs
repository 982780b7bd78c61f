//! `fen loan quote` and `fen loan reprice`: the amount that settles a loan, and new rates for a whole product.

use super::operations::OpenedLoan;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::ids::{parse_day, parse_typed_id};
use crate::order::{CommandOutcome, print_outcome, require_success};
use crate::print;
use clap::Args;
use fen_connection::report_query;
use fen_json::loan_queries::PayoffQuoteRequest;
use fen_ledger::{LoanNumber, ProductNumber};
use fen_terms::Day;
use fen_workflows::input;
use fen_workflows::repricing::{self, NewRate, RepricingError};

/// Quote the amount that settles a loan today or on a future date.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan quote 5 --data ./books
  fen loan quote 5 --on 2026-06-30 --data ./books

The quote assumes that nothing is paid before that date. Exit codes: 0 quoted, 1 rejected.")]
pub(crate) struct PayoffQuoteArguments {
    /// The loan's id.
    #[arg(value_name = "LOAN", value_parser = parse_typed_id::<LoanNumber>)]
    loan: LoanNumber,
    /// The settlement date [default: the business date].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    on: Option<Day>,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Reprice all open loans of a product: set a new reference rate, or a new fixed rate.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen loan reprice 102 --reference 3.1 --from 2026-07-01 --data ./books
  fen loan reprice 102 --annual-rate 9.5 --from 2026-07-01 --data ./books

This registers a new version of the product. The day-end of that date changes the loans. Exit codes: 0 registered, 1 rejected.")]
#[command(group = clap::ArgGroup::new("new_rate").required(true).args(["reference", "annual_rate", "daily_rate"]))]
pub(crate) struct RepriceLoanArguments {
    /// The loan product's id.
    #[arg(value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: ProductNumber,
    /// The new reference of a floating rate, in per cent per year. Each loan keeps its margin.
    #[arg(long, value_name = "PERCENT", allow_negative_numbers = true)]
    reference: Option<String>,
    /// The new fixed rate, in per cent per year.
    #[arg(long, value_name = "PERCENT")]
    annual_rate: Option<String>,
    /// The new fixed rate, in per cent per day.
    #[arg(long, value_name = "PERCENT")]
    daily_rate: Option<String>,
    /// The first day at the new rate.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Day,
    #[command(flatten)]
    books: LedgerArguments,
}

/// Fails unless a query's status is that of an accepted event.
pub(super) fn require_accepted_status(status: &str) -> Result<(), Failure> {
    require_success(CommandOutcome { status: status.to_owned(), result: serde_json::Value::Null }).map(|_| ())
}

/// Runs `fen loan quote`.
pub(crate) fn show_payoff_quote(arguments: &PayoffQuoteArguments, json: bool) -> Result<Exit, Failure> {
    let OpenedLoan { connection, ledger, .. } = OpenedLoan::open(&arguments.books, arguments.loan.get())?;
    let request = PayoffQuoteRequest { loan_id: arguments.loan, settlement_date: arguments.on };
    let quote = connection.run_report(report_query::LoanQuote(request))?.pop().flatten();
    let quote = quote.ok_or_else(|| super::not_found(arguments.loan))?;
    require_accepted_status(&quote.status)?;
    if json {
        return print_json(&quote);
    }
    let amounts = [
        (text!("cli-common-principal-owed"), quote.owed.principal.0),
        (text!("cli-loan-interest-owed"), quote.owed.interest.0),
        (text!("cli-loan-fees-owed"), quote.owed.fees.0),
        (text!("cli-loan-penalties-owed"), quote.owed.penalties.0),
        (text!("cli-loan-interest-paid-in-advance"), -quote.interest_paid_in_advance.0),
        (text!("cli-loan-owed-to-customer"), -quote.overpaid.0),
    ];
    let rows = amounts.into_iter().filter(|(_, amount)| *amount != 0);
    let rows = rows.map(|(name, amount)| (name, print::money(ledger, amount)));
    let head = translate_line!(
        "cli-loan-quote",
        amount = print::money(ledger, quote.payoff.0),
        currency = print::currency(ledger),
        loan = print::format_id(arguments.loan.get()),
        on = quote.on
    );
    print_text(&(head + &print::labelled_numbers(rows)))
}

/// Runs `fen loan reprice`.
pub(crate) fn reprice_product(arguments: &RepriceLoanArguments, json: bool) -> Result<Exit, Failure> {
    let RepriceLoanArguments { product, from, .. } = *arguments;
    let fixed =
        input::parse_interest_rate(arguments.annual_rate.as_deref(), arguments.daily_rate.as_deref())?;
    let rate = match fixed {
        Some(rate) => NewRate::Fixed(rate),
        None => NewRate::parse_reference("reference", arguments.reference.as_deref().unwrap_or_default())?,
    };
    let outcome = repricing::reprice_product(&*arguments.books.open()?, product, rate, from)?;
    let outcome = outcome.map_err(|error| match error {
        RepricingError::ProductNotFound => {
            Failure::not_found(translate!("cli-common-product-does-not-exist", product))
        }
        RepricingError::UnknownTerms => {
            Failure::unreachable(text!("cli-product-product-has-terms-that-this-version"))
        }
        RepricingError::RateIsFixed => Failure::rejected(text!("cli-loan-product-rate-is-fixed")),
        RepricingError::RateFloats => Failure::rejected(text!("cli-loan-product-rate-floats")),
    })?;
    let message = translate!("cli-loan-repriced", product, from);
    print_outcome(&require_success(outcome)?, &[("product_id", product.get())], &message, json)
}
