//! `fen collections quality`, `roll-rates` and `vintages`.

use super::selection::{LoanSelection, format_report};
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::ids::parse_day;
use crate::print::{self, Column};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use fen_json::collections::{GroupBy, PortfolioQuery, QualityRow, RollRow, VintagePoint};
use fen_json::responses::Date;
use fen_terms::Day;
use fen_workflows::collections;

#[derive(Args, Debug)]
pub(super) struct PortfolioBreakdownArguments {
    /// The breakdown.
    #[arg(long, value_name = "BY", default_value = "total", value_parser = group_by_parser())]
    by: GroupBy,
    /// A closed month-end, such as 2026-03-31 [default: now].
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    as_of: Option<Day>,
    #[command(flatten)]
    selection: LoanSelection,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Args, Debug)]
pub(super) struct ReportArguments {
    /// Also show this many earlier month-ends.
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u32).range(..=600))]
    months: u32,
    #[command(flatten)]
    breakdown: PortfolioBreakdownArguments,
}

fn group_by_parser() -> impl TypedValueParser<Value = GroupBy> {
    PossibleValuesParser::new(GroupBy::ALL.map(GroupBy::name))
        .map(|name| GroupBy::ALL.into_iter().find(|by| by.name() == name).unwrap_or_default())
}

impl PortfolioBreakdownArguments {
    fn to_portfolio_query(&self, earlier_month_count: u32) -> PortfolioQuery {
        PortfolioQuery {
            filter: self.selection.to_loan_filter(),
            group_by: self.by,
            as_of: self.as_of,
            earlier_month_count,
        }
    }

    /// Returns the first cell of a row: its group and currency.
    fn format_group_label(&self, ledger: u32, group: &str) -> String {
        let is_unassigned = group.is_empty() && self.by != GroupBy::Total;
        let group = if is_unassigned { text!("cli-collections-unassigned") } else { group };
        format!("{group} {}", print::currency(ledger)).trim_start().to_owned()
    }
}

fn format_month_end(month_end: Option<Date>) -> String {
    month_end.map_or_else(|| translate!("cli-collections-now"), |day| day.0.to_string())
}

fn format_percent(percent: Option<&String>) -> String {
    percent.map_or_else(|| "-".to_owned(), |percent| format!("{percent} %"))
}

fn render_report_table(columns: &[Column], rows: Vec<Vec<String>>) -> String {
    if rows.is_empty() {
        translate_line!("cli-collections-no-figures")
    } else {
        print::render_table(columns, rows)
    }
}

/// Runs `fen collections quality`.
pub(super) fn run_quality_report(arguments: &ReportArguments, json: bool) -> Result<Exit, Failure> {
    let breakdown = &arguments.breakdown;
    let report = collections::portfolio_quality(
        breakdown.books.open()?.as_ref(),
        breakdown.to_portfolio_query(arguments.months),
    )?;
    let columns = [
        Column::Text(""),
        Column::Text(text!("cli-collections-month-end")),
        Column::Number(text!("cli-collections-loans")),
        Column::Number(text!("cli-collections-principal")),
        Column::Number(text!("cli-collections-par-30")),
        Column::Number(text!("cli-collections-par-90")),
        Column::Number(text!("cli-collections-restructured")),
        Column::Number(text!("cli-collections-due")),
        Column::Number(text!("cli-collections-collected")),
        Column::Number(text!("cli-collections-collection-rate")),
        Column::Number(text!("cli-collections-disbursed")),
        Column::Number(text!("cli-collections-written-off")),
    ];
    let row = |row: &QualityRow| {
        vec![
            breakdown.format_group_label(row.ledger, &row.group),
            format_month_end(row.month_end),
            row.loans.to_string(),
            print::money(row.ledger, row.principal.0),
            format_percent(row.par_30_percent.as_ref()),
            format_percent(row.par_90_percent.as_ref()),
            print::money(row.ledger, row.restructured.0),
            print::money(row.ledger, row.due.0),
            print::money(row.ledger, row.collected.0),
            format_percent(row.collection_percent.as_ref()),
            print::money(row.ledger, row.disbursed.0),
            print::money(row.ledger, row.written_off.0),
        ]
    };
    print_stdout(&format_report(&report, json, || {
        render_report_table(&columns, report.rows.iter().map(row).collect())
    })?)?;
    Ok(Exit::Success)
}

/// Runs `fen collections roll-rates`.
pub(super) fn roll_rates(arguments: &ReportArguments, json: bool) -> Result<Exit, Failure> {
    let breakdown = &arguments.breakdown;
    let report = collections::roll_rates(
        breakdown.books.open()?.as_ref(),
        breakdown.to_portfolio_query(arguments.months),
    )?;
    let columns = [
        Column::Text(""),
        Column::Text(text!("cli-collections-month-end")),
        Column::Text(text!("cli-collections-from")),
        Column::Text(text!("cli-collections-to")),
        Column::Number(text!("cli-collections-loans")),
        Column::Number(text!("cli-collections-principal")),
        Column::Number(text!("cli-collections-roll-rate")),
    ];
    let row = |row: &RollRow| {
        vec![
            breakdown.format_group_label(row.ledger, &row.group),
            format_month_end(row.month_end),
            i18n::display_name(&row.from),
            i18n::display_name(&row.to),
            row.loans.to_string(),
            print::money(row.ledger, row.principal.0),
            format_percent(row.percent.as_ref()),
        ]
    };
    print_stdout(&format_report(&report, json, || {
        render_report_table(&columns, report.rows.iter().map(row).collect())
    })?)?;
    Ok(Exit::Success)
}

/// Runs `fen collections vintages`.
pub(super) fn show_vintage_curves(
    breakdown: &PortfolioBreakdownArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let report =
        collections::vintage_curves(breakdown.books.open()?.as_ref(), breakdown.to_portfolio_query(0))?;
    let columns = [
        Column::Text(""),
        Column::Text(text!("cli-collections-vintage")),
        Column::Number(text!("cli-collections-months-on-book")),
        Column::Number(text!("cli-collections-disbursed")),
        Column::Number(text!("cli-collections-principal")),
        Column::Number(text!("cli-collections-written-off")),
        Column::Number(text!("cli-collections-bad-30")),
        Column::Number(text!("cli-collections-bad-90")),
    ];
    let row = |point: &VintagePoint| {
        vec![
            breakdown.format_group_label(point.ledger, &point.group),
            point.vintage.clone(),
            point.months_on_book.to_string(),
            print::money(point.ledger, point.disbursed.0),
            print::money(point.ledger, point.principal.0),
            print::money(point.ledger, point.written_off.0),
            format_percent(point.bad_30_percent.as_ref()),
            format_percent(point.bad_90_percent.as_ref()),
        ]
    };
    print_stdout(&format_report(&report, json, || {
        render_report_table(&columns, report.rows.iter().map(row).collect())
    })?)?;
    Ok(Exit::Success)
}
