//! `fen gl close`: closes a month, a quarter or a year.

use super::ChartArguments;
use super::period::{self, ReportPeriod};
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::order::print_outcome;
use crate::print::{self, Table, count, format_total};
use clap::Args;
use fen_accounting::business_year::BusinessYear;
use fen_accounting::close::{self, YearEndClosePlan, YearEndClosingEntry};
use fen_accounting::days::ensure_day_closed;
use fen_accounting::omissions::{self, PeriodEndOmission};
use fen_accounting::rates::ExchangeRates;
use fen_accounting::{AccountingError, Chart, PostingSide, exchange};
use fen_connection::{Connection, ConnectionError};
use fen_terms::Day;
use serde_json::json;
use std::fmt::Write as _;
use std::path::PathBuf;

/// Close a month, quarter or year to backdated entries. A year's result goes to retained earnings.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen gl close 2026-11 --data ./books
  fen gl close 2026-Q4 --data ./books
  fen gl close 2026 --data ./books --preview
  fen gl close 2026 --data ./books
  fen gl close 2026-04..2027-03 --data ./books
  fen gl close 2026 --rates rates.csv --endpoint 127.0.0.1:7001 --certificates fen-dev

The period's last day must be closed (`fen day-end run`). `fen gl reopen` allows backdated and late entries (`fen gl adjust`) again.

A business year begins in January, or in the month that the chart states as `year_begins`; 2026 is the one that begins in 2026. Named by its
first and last month it may be of any length. Income and expense are transferred to retained earnings, booked on the present business date.
Safe to repeat: late entries since the last time are closed then. Income in foreign currencies joins the bank's currency positions, and its
value at --rates, each day's at its own rate, goes to retained earnings.

A bank with currency positions needs --rates: a revaluation that is missing on the last day is posted first. Balances on the wrong side are listed.
Exit codes: 0 closed, 1 cannot be closed.")]
pub(super) struct Arguments {
    /// The period, such as 2026-11, 2026-Q4, 2026 or 2026-04..2027-03.
    #[arg(value_name = "PERIOD", value_parser = ReportPeriod::parse)]
    period: ReportPeriod,
    #[command(flatten)]
    charted: ChartArguments,
    /// Exchange rates of the year's days: a CSV with the columns currency and rate, and date.
    #[arg(long, value_name = "FILE")]
    rates: Option<PathBuf>,
    /// Show what would be posted, and post nothing.
    #[arg(long)]
    preview: bool,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    if let ReportPeriod::MonthOrQuarter { first, last } = arguments.period {
        return close_months(arguments, first, last, json);
    }
    let chart = arguments.charted.read()?;
    let (first, last) = arguments.period.first_and_last_day(chart.fiscal_year_start_month)?;
    let year = BusinessYear { first_day: first, last_day: last };
    let rates =
        arguments.rates.as_deref().map(|path| arguments.charted.read_rates(&chart, path)).transpose()?;
    let books = arguments.charted.books.open()?;
    let mut closing = close::plan_year_end_close(books.as_ref(), &chart, year, rates.as_ref())?;
    let mut omissions = omissions::check_period_end(books.as_ref(), &chart, rates.as_ref(), year)?;
    let mut revalued = String::new();
    let posted_counts = if arguments.preview {
        None
    } else {
        revalued =
            revalue(books.as_ref(), rates.as_ref().map(|rates| (&chart, rates)), year, &mut omissions)?;
        if !revalued.is_empty() {
            closing = close::plan_year_end_close(books.as_ref(), &chart, year, rates.as_ref())?;
        }
        let posted_counts = closing.execute(books.as_ref())?;
        period::close(books.as_ref(), last)?;
        Some(posted_counts)
    };
    print_text(&if json {
        closing_report_json(&chart, &closing, posted_counts, &omissions)
    } else {
        revalued
            + &format_closing_report(&chart, &closing, posted_counts)
            + &format_missed_period_end_steps(&omissions)
    })
}

/// Closes a month or a quarter, which posts nothing but a missing revaluation.
fn close_months(arguments: &Arguments, first_day: Day, last_day: Day, json: bool) -> Result<Exit, Failure> {
    let Arguments { charted: chart_arguments, rates, preview, .. } = arguments;
    let books = chart_arguments.books.open()?;
    let chart =
        (chart_arguments.chart.exists() || rates.is_some()).then(|| chart_arguments.read()).transpose()?;
    let rates = chart
        .as_ref()
        .zip(rates.as_deref())
        .map(|(chart, path)| chart_arguments.read_rates(chart, path))
        .transpose()?;
    let period = BusinessYear { first_day, last_day };
    let checked = match &chart {
        Some(chart) => omissions::check_period_end(books.as_ref(), chart, rates.as_ref(), period),
        None => omissions::find_open_positions(books.as_ref(), last_day).map(Vec::from_iter),
    };
    let mut omissions = match checked {
        // Operators also close months, but may not read totals.
        Err(AccountingError::Ledger(ConnectionError::Rejected(_))) if rates.is_none() => Vec::new(),
        result => result?,
    };
    let revalued = if *preview {
        String::new()
    } else {
        revalue(books.as_ref(), chart.as_ref().zip(rates.as_ref()), period, &mut omissions)?
    };
    let notes = revalued + &format_missed_period_end_steps(&omissions);
    let forgotten: Vec<String> = omissions.iter().map(ToString::to_string).collect();
    if *preview && json {
        let plan = json!({"from": first_day.to_string(), "to": last_day.to_string(), "forgotten": forgotten, "preview": true});
        return print_json(&plan);
    }
    if *preview {
        return print_text(&translate!("cli-gl-value-dates-up-to-would-no-longer", last = last_day, notes));
    }
    let mut outcome = period::close(books.as_ref(), last_day)?;
    if let Some(fields) = outcome.result.as_object_mut() {
        fields.insert("forgotten".to_owned(), json!(forgotten));
    }
    let message = translate!(
        "cli-gl-closed-to-value-dates-up",
        first = first_day,
        last = last_day,
        through = last_day,
        notes
    );
    print_outcome(&outcome, &[], message.trim_end(), json)
}

/// Posts the revaluations that `omissions` lists and removes them from it, or rejects the close if that needs rates.
/// Returns a line for the user if anything was posted.
fn revalue(
    books: &dyn Connection,
    valuation: Option<(&Chart, &ExchangeRates)>,
    period: BusinessYear,
    omissions: &mut Vec<PeriodEndOmission>,
) -> Result<String, Failure> {
    let is_note =
        |omission: &PeriodEndOmission| matches!(omission, PeriodEndOmission::AbnormalBalance { .. });
    if omissions.iter().all(is_note) {
        return Ok(String::new());
    }
    let last = period.last_day;
    let Some((chart, rates)) = valuation else {
        return Err(Failure::rejected(translate!("cli-gl-positions-need-rates", last))
            .with_help(text!("cli-gl-pass-rates-to-revalue")));
    };
    ensure_day_closed(books, last)?;
    let revalued = exchange::plan_revaluation(books, chart, rates, last)?;
    exchange::post_revaluation(books, chart.currency, &revalued).map_err(|error| {
        let is_rejection = matches!(error, AccountingError::Rejected { .. });
        let failure = Failure::from(error);
        if is_rejection {
            failure.with_help(translate!("cli-gl-reopen-to-revalue", last, period = period_name(period)))
        } else {
            failure
        }
    })?;
    omissions.retain(is_note);
    Ok(translate_line!("cli-gl-positions-were-revalued", last))
}

/// Formats the steps that appear to have been missed.
fn format_missed_period_end_steps(omissions: &[PeriodEndOmission]) -> String {
    if omissions.is_empty() {
        return String::new();
    }
    let mut out = translate_paragraph!("cli-gl-possibly-missed");
    for omission in omissions {
        writeln!(out, "  {omission}").expect("writing to a string cannot fail");
    }
    out
}

/// Formats a period as an argument for this command.
fn period_name(year: BusinessYear) -> String {
    let month = |day: Day| day.to_string().chars().take(7).collect::<String>();
    if month(year.first_day) == month(year.last_day) {
        return month(year.first_day);
    }
    year.calendar_year().map_or_else(
        || format!("{}..{}", month(year.first_day), month(year.last_day)),
        |calendar| calendar.to_string(),
    )
}

fn format_closing_report(
    chart: &Chart,
    closing: &YearEndClosePlan,
    posted_counts: Option<(usize, usize)>,
) -> String {
    let year = closing.year;
    if closing.closing_entries.is_empty() {
        return translate_line!("cli-gl-has-no-income-and-no-expense", year);
    }
    let amount_on = |side, line: &YearEndClosingEntry| {
        if line.side == side { print::unsigned_money(line.ledger, line.amount) } else { String::new() }
    };
    let table = Table::of(&closing.closing_entries)
        .text(text!("cli-gl-account-of-chart"), |line| &chart.accounts[line.chart_index].number)
        .text(text!("cli-common-name"), |line| &chart.accounts[line.chart_index].name)
        .text(text!("cli-gl-ledger-account"), |line| print::account_name(line.account).replace('_', " "))
        .text(text!("cli-common-currency"), |line| print::currency(line.ledger))
        // Income has a credit balance, which a debit closes.
        .number(text!("cli-common-debit"), |line| amount_on(PostingSide::Credit, line))
        .number(text!("cli-common-credit"), |line| amount_on(PostingSide::Debit, line));
    let mut out = table.render() + "\n";
    for (ledger, result) in &closing.profit_or_loss_by_ledger {
        let (side, amount) = result.net_balance();
        let label =
            if side == PostingSide::Credit { text!("cli-gl-profit") } else { text!("cli-gl-loss-of-year") };
        out += &translate_line!(
            "cli-gl-label-of-year-amount-currency",
            label,
            year,
            amount = format_total(*ledger, amount),
            currency = print::currency(*ledger)
        );
    }
    let retained = chart
        .accounts_with_number(&chart.retained_earnings_account)
        .next()
        .map(|(_, account)| account.title())
        .unwrap_or_default();
    let summary = match posted_counts {
        None => translate_line!("cli-gl-nothing-was-posted"),
        Some((0, _)) => translate_line!("cli-gl-was-already-closed", year),
        Some((posted, _)) => {
            translate_line!(
                "cli-gl-closed-year-to-retained-posted",
                year,
                retained,
                posted = count(posted as u64)
            )
        }
    };
    out + &summary
}

fn closing_report_json(
    chart: &Chart,
    closing: &YearEndClosePlan,
    posted_counts: Option<(usize, usize)>,
    omissions: &[PeriodEndOmission],
) -> String {
    let line = |line: &YearEndClosingEntry| {
        let account = &chart.accounts[line.chart_index];
        json!({"account": account.number, "name": account.name, "account_id": line.account.get().to_string(),
            "ledger": line.ledger, "side": posting_side_name(line.side), "amount": line.amount.to_string(),
            "transfer_id": line.transfer.get().to_string()})
    };
    let results = closing.profit_or_loss_by_ledger.iter().map(|(ledger, result)| {
        let (net_side, amount) = result.net_balance();
        json!({"ledger": ledger, "side": posting_side_name(net_side), "amount": amount.to_string()})
    });
    let (posted, already_posted) = posted_counts.unwrap_or_default();
    let omissions: Vec<String> = omissions.iter().map(ToString::to_string).collect();
    let BusinessYear { first_day, last_day } = closing.year;
    let object = json!({"year": first_day.ymd().0, "from": first_day.to_string(), "to": last_day.to_string(), "forgotten": omissions, "lines": closing.closing_entries.iter().map(line).collect::<Vec<_>>(),
        "results": results.collect::<Vec<_>>(), "posted": posted, "posted_before": already_posted, "preview": posted_counts.is_none()});
    object.to_string() + "\n"
}

fn posting_side_name(side: PostingSide) -> &'static str {
    match side {
        PostingSide::Debit => "debit",
        PostingSide::Credit => "credit",
    }
}
