//! `fen gl day`: exports a day's journal for the bank's accounting system.

use super::{ChartArguments, format_money_ungrouped};
use crate::exit::{Exit, Failure, file_failure, print_text};
use crate::ids;
use clap::Args;
use fen_accounting::Chart;
use fen_accounting::journal::{self, DayJournal, JournalLine};
use fen_payments::values::currency_code;
use fen_terms::Day;
use serde_json::json;
use std::path::PathBuf;

/// Write a closed day's journal for the bank's accounting system, as CSV or JSON.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl day 2026-12-31 --data ./books --out 2026-12-31.csv
  fen gl day 2026-12-31 --data ./books --json
  fen gl day 2026-12-31 --chart ops/examples/gl/small-bank.toml --endpoint 127.0.0.1:7001 --certificates fen-dev

Lines with the same `entry` number balance. `date` is the day on which an entry counts: that of the journal, or an earlier one for late entries
(`fen gl adjust`). Amounts are in major units in CSV, in minor units in JSON. The journal is checked against the trial
balances before and after the day, and is the same each time it is written.
Exit codes: 0 written, 1 the day is not closed, something is missing in the chart, or the check failed.")]
pub(super) struct Arguments {
    /// The business date; it must be closed.
    #[arg(value_name = "DATE", value_parser = ids::parse_day)]
    date: Day,
    #[command(flatten)]
    charted: ChartArguments,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let chart = arguments.charted.read()?;
    let books = arguments.charted.books.open()?;
    let journal = journal::build_day_journal(books.as_ref(), &chart, arguments.date)?;
    let text = if json { journal_to_json(&chart, &journal) } else { journal_to_csv(&chart, &journal)? };
    let Some(path) = &arguments.out else {
        return print_text(&text);
    };
    // The file is renamed into place only once it is complete.
    let temp_path = fen_export::temp_path(path);
    std::fs::write(&temp_path, text)
        .and_then(|()| std::fs::rename(&temp_path, path))
        .map_err(file_failure(path))?;
    Ok(Exit::Success)
}

fn journal_to_csv(chart: &Chart, journal: &DayJournal) -> Result<String, Failure> {
    let to_failure = |error: &dyn std::fmt::Display| {
        Failure::unreachable(translate!("cli-gl-journal-cannot-be-written", error))
    };
    let mut writer = csv::Writer::from_writer(Vec::new());
    let header = ["date", "entry", "branch", "currency", "account", "name", "debit", "credit", "transfers"];
    writer.write_record(header).map_err(|error| to_failure(&error))?;
    for line in journal.lines(chart) {
        let amount = |total| {
            if total == fen_ledger::Total::default() {
                String::new()
            } else {
                format_money_ungrouped(line.ledger, total)
            }
        };
        let row = [
            line.effective_date.to_string(),
            line.entry_number.to_string(),
            line.branch.to_owned(),
            currency_label(line.ledger),
            line.account_number.to_owned(),
            fen_tabular::escape_formula_cell(line.account_name).into_owned(),
            amount(line.debit),
            amount(line.credit),
            line.transfer_count.to_string(),
        ];
        writer.write_record(&row).map_err(|error| to_failure(&error))?;
    }
    let bytes = writer.into_inner().map_err(|error| to_failure(&error))?;
    String::from_utf8(bytes).map_err(|error| to_failure(&error))
}

/// Returns a ledger's currency code, or its number if it is not a currency.
fn currency_label(ledger: u32) -> String {
    let code = currency_code(ledger);
    if code == "XXX" { ledger.to_string() } else { code.to_owned() }
}

fn journal_to_json(chart: &Chart, journal: &DayJournal) -> String {
    let line = |line: &JournalLine<'_>| {
        json!({"entry": line.entry_number, "branch": line.branch, "currency": currency_label(line.ledger), "ledger": line.ledger,
            "account": line.account_number, "name": line.account_name, "debit": line.debit.to_string(), "credit": line.credit.to_string(),
            "transfers": line.transfer_count, "date": line.effective_date.to_string()})
    };
    let lines: Vec<_> = journal.lines(chart).iter().map(line).collect();
    json!({"date": journal.day.to_string(), "chart": chart.name, "lines": lines}).to_string() + "\n"
}
