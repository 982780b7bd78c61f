//! `fen init`: sets up a starter bank on an empty ledger.

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::ids::parse_currency;
use clap::Args;
use fen_json::report::format_business_date;
use fen_terms::Currency;
use fen_workflows::calendar::business_date_or_today;
use fen_workflows::starter::{self, StarterError};
use serde_json::json;
use std::path::Path;

/// Set up a starter bank: a chart of accounts, the bank's accounts, sample products and the business date.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen init --currency CNY --data ./books
  fen init --currency EUR --endpoint 127.0.0.1:7001 --certificates fen-dev

The ledger must have no accounts. The business date becomes today, unless there is one. The chart and the names of the
products go to batches in the data directory, or with --endpoint to ./batches. Repeating the command adds only what is missing.
Exit codes: 0 set up, 1 the ledger is not empty, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    /// The bank's currency, such as CNY.
    #[arg(long, value_name = "CODE", value_parser = parse_currency)]
    currency: Currency,
    #[command(flatten)]
    books: LedgerArguments,
}

impl From<StarterError> for Failure {
    fn from(error: StarterError) -> Self {
        match error {
            StarterError::Command(error) => error.into(),
            StarterError::File(..) => Self::unreachable(error.to_string()),
            StarterError::NotEmpty | StarterError::Rejected(_) => Self::rejected(error),
        }
    }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let (books, currency) = (arguments.books.open_or_create()?, arguments.currency);
    let directory = arguments.books.data_directory().unwrap_or(Path::new("")).join("batches");
    let (today, chart) = (business_date_or_today(&*books)?, directory.join(starter::CHART_FILE));
    starter::set_up_bank(&*books, currency, today, &[directory])?;
    let (today, cash) = (format_business_date(today), starter::CASH_ACCOUNT.to_string());
    let text = format!(
        "The bank is set up in {currency}. Its business date is {today}.\n  \
         chart of accounts: {}\n  cash account: {cash}\n  loan products: 1 to 4\n  deposit product: {}\n\
         Serve the first customer: fen console{}\n",
        chart.display(),
        starter::SAVINGS_PRODUCT,
        arguments.books.to_shell_arguments()
    );
    let result = json!({"currency": currency.to_string(), "business_date": today, "chart": chart, "cash_account_id": cash});
    print_result(json, &result, &text)
}
