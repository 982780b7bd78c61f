//! `fen gl`: the bank's general ledger, based on its own chart of accounts.
//!
//! Queries and postings are implemented in `fen-accounting`; this module handles arguments and output. Tested
//! in `ops/fen/tests/gl.rs`.

mod adjust;
mod chart;
mod close;
mod day;
mod exchange;
mod funder;
mod period;
mod rates;
mod reconcile;
mod statements;
mod voucher;

use crate::books::LedgerArguments;
use crate::encoding::{parse_encoding, with_encoding_remedy};
use crate::exit::{Exit, Failure};
use crate::i18n;
use clap::{Args, Subcommand};
use fen_accounting::rates::ExchangeRates;
use fen_accounting::{AccountKind, AccountingError, Chart, DebitsAndCredits, PostingSide};
use fen_connection::Connection;
use fen_ledger::Total;
use fen_tabular::{EncodingError, TextEncoding, TextReader};
use std::path::{Path, PathBuf};

/// The general ledger: daily journal, balance sheet, income statement, period close, currencies, reconciliation.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl chart chart.toml --data ./books
  fen gl day 2026-12-31 --data ./books > journal.csv
  fen gl balance-sheet 2026-12-31 --data ./books
  fen gl income 2026-01-01 2026-12-31 --data ./books
  fen gl close 2026-11 --data ./books
  fen gl close 2026 --data ./books

The chart of accounts is the file chart.toml in the current directory, unless --chart names another. ops/examples/gl has two examples.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: GeneralLedgerCommand,
}

#[derive(Subcommand, Debug)]
enum GeneralLedgerCommand {
    Chart(chart::Arguments),
    Day(day::Arguments),
    BalanceSheet(statements::BalanceSheetArguments),
    Income(statements::IncomeStatementArguments),
    Close(close::Arguments),
    Adjust(adjust::AdjustArguments),
    Post(voucher::PostVoucherArguments),
    Vouchers(voucher::ListVouchersArguments),
    Funder(funder::Arguments),
    Reopen(period::ReopenPeriodArguments),
    Rates(rates::Arguments),
    Positions(exchange::PositionsArguments),
    Revalue(exchange::RevalueArguments),
    Exchange(exchange::CurrencyExchangeArguments),
    Reconcile(reconcile::Arguments),
}

/// A ledger and its chart of accounts.
#[derive(Args, Debug)]
struct ChartArguments {
    /// The chart of accounts, in TOML or CSV.
    #[arg(long, value_name = "FILE", default_value = "chart.toml")]
    chart: PathBuf,
    /// The encoding of a CSV chart and of the rates, such as gb18030 [default: UTF-8, unless the file says otherwise].
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    encoding: Option<TextEncoding>,
    #[command(flatten)]
    books: LedgerArguments,
}

impl ChartArguments {
    fn read(&self) -> Result<Chart, Failure> {
        // `fen init` puts the chart where the console reads it.
        let shared = self.books.data_directory().unwrap_or(Path::new("")).join("batches").join(&self.chart);
        read_chart(if !self.chart.exists() && shared.exists() { &shared } else { &self.chart }, self.encoding)
    }

    fn read_rates(&self, chart: &Chart, path: &Path) -> Result<ExchangeRates, Failure> {
        let bytes = std::fs::read(path).map_err(|error| rejected_file(path, &[error]))?;
        ExchangeRates::parse(chart.currency, decode(path, &bytes, self.encoding)?.as_bytes())
            .map_err(|errors| rejected_file(path, &errors))
    }

    fn read_optional_rates(
        &self,
        chart: &Chart,
        path: Option<&Path>,
    ) -> Result<Option<ExchangeRates>, Failure> {
        path.map(|path| self.read_rates(chart, path)).transpose()
    }

    /// Returns the rates in a file, or else those in the ledger.
    fn require_rates(
        &self,
        chart: &Chart,
        path: Option<&Path>,
        books: &dyn Connection,
    ) -> Result<ExchangeRates, Failure> {
        match path {
            Some(path) => self.read_rates(chart, path),
            None => ExchangeRates::from_ledger(books, chart.currency)?
                .ok_or_else(|| Failure::rejected(translate!("cli-gl-no-rates"))),
        }
    }

    /// Returns the chart and ledger arguments, for commands printed for copy and paste.
    fn to_command_line(&self) -> String {
        let chart = crate::print::shell_quote(&self.chart.display().to_string());
        let chart = if chart == "chart.toml" { String::new() } else { format!(" --chart {chart}") };
        let encoding = self.encoding.map(|encoding| format!(" --encoding {encoding}"));
        chart + &encoding.unwrap_or_default() + &self.books.to_shell_arguments()
    }
}

/// Reads a chart of accounts and reports all its errors.
fn read_chart(path: &Path, encoding: Option<TextEncoding>) -> Result<Chart, Failure> {
    let name = path.display();
    let is_csv = path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("csv"));
    let read_failure = |error: std::io::Error| {
        Failure::unreachable(format!("{name}: {error}"))
            .with_help(text!("cli-gl-specify-chart-of-accounts-with-chart-file"))
    };
    let chart = if is_csv {
        let text = decode(path, &std::fs::read(path).map_err(read_failure)?, encoding)?;
        Chart::parse_csv(&name.to_string(), text.as_bytes())
    } else {
        Chart::parse(&fen_tabular::read_document_file(path).map_err(read_failure)?)
    };
    chart.map_err(|errors| rejected_file(path, &errors))
}

fn decode(path: &Path, bytes: &[u8], encoding: Option<TextEncoding>) -> Result<String, Failure> {
    std::io::read_to_string(TextReader::new(bytes, encoding)).map_err(|error| {
        let reason = EncodingError::from_io_error(&error).map_or(error.to_string(), with_encoding_remedy);
        rejected_file(path, &[reason])
    })
}

fn rejected_file(path: &Path, errors: &[impl std::fmt::Display]) -> Failure {
    let errors: Vec<String> = errors.iter().map(|error| format!("{}: {error}", path.display())).collect();
    Failure::rejected(errors.join("\n"))
}

impl From<AccountingError> for Failure {
    fn from(error: AccountingError) -> Self {
        match error {
            AccountingError::Ledger(error) => error.into(),
            AccountingError::Rejected { message, help } => {
                let failure = Self::rejected(i18n::render(&message)).with_help(i18n::render(&help));
                // The argument is the status name, spelled with spaces.
                match message.argument("status") {
                    Some(status) => failure.with_status(&status.replace(' ', "_")),
                    None => failure,
                }
            }
            AccountingError::Corrupt(_) => {
                Self::rejected(error.to_string()).with_help(error.help().unwrap_or_default())
            }
        }
    }
}

/// Formats an amount for machine-readable output, without thousands separators.
fn format_money_ungrouped(ledger: u32, total: Total) -> String {
    total.get().map_or_else(|| total.to_string(), |minor| fen_payments::values::format_money(minor, ledger))
}

/// Formats a net balance in minor units, with a minus unless it is on `normal_side`.
fn minor_net_balance(sum: &DebitsAndCredits, normal_side: PostingSide) -> String {
    let (side, amount) = sum.net_balance();
    if side == normal_side || sum.is_balanced() { amount.to_string() } else { format!("-{amount}") }
}

/// Formats a net balance in major units, with a minus unless it is on `normal_side`.
fn format_net_balance(ledger: u32, sum: &DebitsAndCredits, normal_side: PostingSide) -> String {
    let (side, amount) = sum.net_balance();
    let amount = crate::print::format_total(ledger, amount);
    if side == normal_side || sum.is_balanced() { amount } else { format!("-{amount}") }
}

/// Returns the side on which an account of this kind normally has its balance.
fn normal_side(kind: AccountKind) -> PostingSide {
    if kind.is_debit() { PostingSide::Debit } else { PostingSide::Credit }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        GeneralLedgerCommand::Chart(arguments) => chart::run(arguments, json),
        GeneralLedgerCommand::Day(arguments) => day::run(arguments, json),
        GeneralLedgerCommand::BalanceSheet(arguments) => statements::balance_sheet(arguments, json),
        GeneralLedgerCommand::Income(arguments) => statements::show_income_statement(arguments, json),
        GeneralLedgerCommand::Close(arguments) => close::run(arguments, json),
        GeneralLedgerCommand::Adjust(arguments) => adjust::post_adjustment(arguments, json),
        GeneralLedgerCommand::Post(arguments) => voucher::post_voucher(arguments, json),
        GeneralLedgerCommand::Vouchers(arguments) => voucher::list_vouchers(arguments, json),
        GeneralLedgerCommand::Funder(arguments) => funder::run(arguments, json),
        GeneralLedgerCommand::Reopen(arguments) => period::reopen_period(arguments, json),
        GeneralLedgerCommand::Rates(arguments) => rates::run(arguments, json),
        GeneralLedgerCommand::Positions(arguments) => exchange::show_currency_positions(arguments, json),
        GeneralLedgerCommand::Revalue(arguments) => exchange::revalue_positions(arguments, json),
        GeneralLedgerCommand::Exchange(arguments) => exchange::run_currency_exchange(arguments, json),
        GeneralLedgerCommand::Reconcile(arguments) => reconcile::run(arguments, json),
    }
}
