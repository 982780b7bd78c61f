//! `fen gl rates`: stores a table of exchange rates in the ledger, and lists the latest ones.

use super::ChartArguments;
use super::exchange::parse_margin;
use crate::exit::{Exit, Failure, print_result};
use crate::order::require_success;
use crate::print::{self, Table};
use clap::Args;
use fen_book::agreement::command::{
    AGREEMENT_OPERATIONS_MAX, AgreementAction, AgreementCommand, AgreementOperation,
};
use fen_book::exchange::ExchangeRate;
use fen_book::{AccountId, BusinessDate};
use fen_connection::{Connection, report_query};
use fen_workflows::order::CommandOutcome;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Store exchange rates in the ledger, and list the latest rate of each currency.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl rates rates.csv --margin 0.5 --data ./books
  fen gl rates --data ./books

Payments, revaluations and closes use these rates. A row replaces the rate of its currency and date, unless that period is closed. Safe to repeat.
Exit codes: 0 done, 1 rejected.")]
pub(super) struct Arguments {
    /// A CSV with the columns currency, rate and date.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// The bank's margin on exchanges at these rates, in per cent.
    #[arg(long, value_name = "PERCENT", default_value = "0", value_parser = parse_margin, requires = "file")]
    margin: u32,
    #[command(flatten)]
    charted: ChartArguments,
}

fn store(arguments: &Arguments, file: &Path, books: &dyn Connection) -> Result<(), Failure> {
    let table = arguments.charted.read_rates(&arguments.charted.read()?, file)?;
    let operation = |row: &fen_accounting::rates::DatedRate| {
        let (from, rate) = (row.date?, ExchangeRate { margin_ppm: arguments.margin, ..row.rate });
        let act = AgreementAction::SetExchangeRate { from, rate };
        Some(AgreementOperation { account_id: AccountId::ZERO, effective_on: BusinessDate::default(), act })
    };
    // Published tables often list the base currency too.
    let foreign = table.rows().iter().filter(|row| row.rate.ledger != row.rate.base_ledger);
    let operations: Vec<_> = foreign
        .map(operation)
        .collect::<Option<_>>()
        .ok_or_else(|| super::rejected_file(file, &[text!("cli-gl-rate-needs-date")]))?;
    for part in operations.chunks(AGREEMENT_OPERATIONS_MAX) {
        for outcome in books.agreements(&AgreementCommand::Orders(part.to_vec()))? {
            require_success(CommandOutcome::from(&outcome))?;
        }
    }
    Ok(())
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let books = arguments.charted.books.open()?;
    if let Some(file) = &arguments.file {
        store(arguments, file, books.as_ref())?;
    }
    let all = books.run_report(report_query::ExchangeRates(()))?.into_iter().flatten();
    let latest: Vec<_> =
        all.map(|rate| (rate.ledger, rate)).collect::<BTreeMap<_, _>>().into_values().collect();
    let table = Table::of(&latest)
        .text(text!("cli-common-currency"), |rate| print::currency(rate.ledger))
        .text(text!("cli-gl-rate-from"), |rate| rate.from.0.to_string())
        .number(text!("cli-gl-rate"), |rate| format!("{} {}", rate.rate, print::currency(rate.base_ledger)))
        .number(text!("cli-gl-rate-per"), |rate| rate.per.clone())
        .number(text!("cli-gl-rate-margin"), |rate| format!("{} %", rate.margin));
    let text = if latest.is_empty() { translate_line!("cli-gl-no-rates") } else { table.render() };
    print_result(json, &json!({ "rates": latest }), &text)
}
