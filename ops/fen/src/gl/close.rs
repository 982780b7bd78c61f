//! `fen gl close`: closes a month, a quarter or a year.

use super::ChartArguments;
use super::period::ReportPeriod;
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::order::{print_outcome, require_success};
use crate::print::{self, Table, count, format_total};
use clap::Args;
use fen_accounting::business_year::BusinessYear;
use fen_accounting::close::{YearEndClosePlan, YearEndClosingEntry};
use fen_accounting::omissions::PeriodEndOmission;
use fen_accounting::{Chart, PostingSide};
use fen_terms::Day;
use fen_workflows::period::{CloseError, ClosedPeriod, PeriodEnd, YearEnd};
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

A bank with currency positions needs rates: a revaluation that is missing on the last day is posted first. Balances on the wrong side are listed.
Exit codes: 0 closed, 1 cannot be closed.")]
pub(super) struct Arguments {
    /// The period, such as 2026-11, 2026-Q4, 2026 or 2026-04..2027-03.
    #[arg(value_name = "PERIOD", value_parser = ReportPeriod::parse)]
    period: ReportPeriod,
    #[command(flatten)]
    charted: ChartArguments,
    /// Exchange rates of the year's days: a CSV with the columns currency and rate, and date [default: those of `fen gl rates`].
    #[arg(long, value_name = "FILE")]
    rates: Option<PathBuf>,
    /// Show what would be posted, and post nothing.
    #[arg(long)]
    preview: bool,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    if let ReportPeriod::MonthOrQuarter { first, last } = arguments.period {
        return close_months(arguments, BusinessYear { first_day: first, last_day: last }, json);
    }
    let chart = arguments.charted.read()?;
    let (first_day, last_day) = arguments.period.first_and_last_day(chart.fiscal_year_start_month)?;
    let rates = arguments.charted.read_optional_rates(&chart, arguments.rates.as_deref())?;
    let books = &*arguments.charted.books.open()?;
    let rates = fen_workflows::period::closing_rates(books, Some(&chart), rates)?;
    let end = YearEnd { year: BusinessYear { first_day, last_day }, chart: &chart, rates: rates.as_ref() };
    let (plan, posted_counts, omissions, revalued) = if arguments.preview {
        (end.plan(books)?, None, end.period_end().find_omissions(books)?, String::new())
    } else {
        let closed = end.close(books).map_err(|error| close_failure(error, end.year))?;
        let revalued = describe_revaluation(&closed.period, last_day);
        require_success(closed.period.outcome)?;
        (
            closed.plan,
            Some((closed.posted_count, closed.already_posted_count)),
            closed.period.omissions,
            revalued,
        )
    };
    print_text(&if json {
        closing_report_json(&chart, &plan, posted_counts, &omissions)
    } else {
        revalued
            + &format_closing_report(&chart, &plan, posted_counts)
            + &format_missed_period_end_steps(&omissions)
    })
}

/// Closes a month or a quarter.
fn close_months(arguments: &Arguments, period: BusinessYear, json: bool) -> Result<Exit, Failure> {
    let Arguments { charted, rates, preview, .. } = arguments;
    let BusinessYear { first_day: first, last_day: last } = period;
    let books = &*charted.books.open()?;
    let chart = (charted.chart.exists() || rates.is_some()).then(|| charted.read()).transpose()?;
    let rates =
        chart.as_ref().map_or(Ok(None), |chart| charted.read_optional_rates(chart, rates.as_deref()))?;
    let rates = fen_workflows::period::closing_rates(books, chart.as_ref(), rates)?;
    let end = PeriodEnd { last_day: last, chart: chart.as_ref(), rates: rates.as_ref() };
    if *preview {
        let omissions = end.find_omissions(books)?;
        if json {
            let forgotten = omission_texts(&omissions);
            return print_json(
                &json!({"from": first.to_string(), "to": last.to_string(), "forgotten": forgotten, "preview": true}),
            );
        }
        let notes = format_missed_period_end_steps(&omissions);
        return print_text(&translate!("cli-gl-value-dates-up-to-would-no-longer", last, notes));
    }
    let closed = end.close(books).map_err(|error| close_failure(error, period))?;
    let notes = describe_revaluation(&closed, last) + &format_missed_period_end_steps(&closed.omissions);
    let mut outcome = require_success(closed.outcome)?;
    outcome.result["forgotten"] = json!(omission_texts(&closed.omissions));
    let message = translate!("cli-gl-closed-to-value-dates-up", first, last, through = last, notes);
    print_outcome(&outcome, &[], message.trim_end(), json)
}

fn close_failure(error: CloseError, period: BusinessYear) -> Failure {
    let last = period.last_day;
    match error {
        CloseError::MissingRates => Failure::rejected(translate!("cli-gl-positions-need-rates", last))
            .with_help(text!("cli-gl-pass-rates-to-revalue")),
        CloseError::RevaluationRejected(error) => Failure::from(error).with_help(translate!(
            "cli-gl-reopen-to-revalue",
            last,
            period = period_name(period)
        )),
        CloseError::Accounting(error) => error.into(),
        CloseError::Command(error) => Failure::from(error).after_sending(None),
    }
}

/// Returns a line if a missing revaluation was posted.
fn describe_revaluation(closed: &ClosedPeriod, last: Day) -> String {
    if closed.is_revalued { translate_line!("cli-gl-positions-were-revalued", last) } else { String::new() }
}

fn omission_texts(omissions: &[PeriodEndOmission]) -> Vec<String> {
    omissions.iter().map(ToString::to_string).collect()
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
        .map_or_default(|(_, account)| account.title());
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
    let omissions = omission_texts(omissions);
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
