//! `fen collections quality`, `roll-rates` and `vintages`.

use super::selection::LoanSelection;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::i18n;
use crate::ids::parse_day;
use crate::print::{self, Table, money};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use fen_json::collections::{GroupBy, PortfolioQuery};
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

/// Runs `fen collections quality`.
pub(super) fn run_quality_report(arguments: &ReportArguments, json: bool) -> Result<Exit, Failure> {
    let ReportArguments { months, breakdown } = arguments;
    let report =
        collections::portfolio_quality(&*breakdown.books.open()?, breakdown.to_portfolio_query(*months))?;
    let table = Table::of(&report.rows)
        .text("", |row| breakdown.format_group_label(row.ledger, &row.group))
        .text(text!("cli-collections-month-end"), |row| format_month_end(row.month_end))
        .number(text!("cli-collections-loans"), |row| row.loans)
        .number(text!("cli-collections-principal"), |row| money(row.ledger, row.principal.0))
        .number(text!("cli-collections-par-30"), |row| format_percent(row.par_30_percent.as_ref()))
        .number(text!("cli-collections-par-90"), |row| format_percent(row.par_90_percent.as_ref()))
        .number(text!("cli-collections-restructured"), |row| money(row.ledger, row.restructured.0))
        .number(text!("cli-collections-due"), |row| money(row.ledger, row.due.0))
        .number(text!("cli-collections-collected"), |row| money(row.ledger, row.collected.0))
        .number(text!("cli-collections-collection-rate"), |row| {
            format_percent(row.collection_percent.as_ref())
        })
        .number(text!("cli-collections-disbursed"), |row| money(row.ledger, row.disbursed.0))
        .number(text!("cli-collections-written-off"), |row| money(row.ledger, row.written_off.0));
    print_result(json, &report, &table.render_or(&translate_line!("cli-collections-no-figures")))
}

/// Runs `fen collections roll-rates`.
pub(super) fn roll_rates(arguments: &ReportArguments, json: bool) -> Result<Exit, Failure> {
    let ReportArguments { months, breakdown } = arguments;
    let report = collections::roll_rates(&*breakdown.books.open()?, breakdown.to_portfolio_query(*months))?;
    let table = Table::of(&report.rows)
        .text("", |row| breakdown.format_group_label(row.ledger, &row.group))
        .text(text!("cli-collections-month-end"), |row| format_month_end(row.month_end))
        .text(text!("cli-collections-from"), |row| i18n::display_name(&row.from))
        .text(text!("cli-collections-to"), |row| i18n::display_name(&row.to))
        .number(text!("cli-collections-loans"), |row| row.loans)
        .number(text!("cli-collections-principal"), |row| money(row.ledger, row.principal.0))
        .number(text!("cli-collections-roll-rate"), |row| format_percent(row.percent.as_ref()));
    print_result(json, &report, &table.render_or(&translate_line!("cli-collections-no-figures")))
}

/// Runs `fen collections vintages`.
pub(super) fn show_vintage_curves(
    breakdown: &PortfolioBreakdownArguments,
    json: bool,
) -> Result<Exit, Failure> {
    let report = collections::vintage_curves(&*breakdown.books.open()?, breakdown.to_portfolio_query(0))?;
    let table = Table::of(&report.rows)
        .text("", |row| breakdown.format_group_label(row.ledger, &row.group))
        .text(text!("cli-collections-vintage"), |row| &row.vintage)
        .number(text!("cli-collections-months-on-book"), |row| row.months_on_book)
        .number(text!("cli-collections-disbursed"), |row| money(row.ledger, row.disbursed.0))
        .number(text!("cli-collections-principal"), |row| money(row.ledger, row.principal.0))
        .number(text!("cli-collections-written-off"), |row| money(row.ledger, row.written_off.0))
        .number(text!("cli-collections-bad-30"), |row| format_percent(row.bad_30_percent.as_ref()))
        .number(text!("cli-collections-bad-90"), |row| format_percent(row.bad_90_percent.as_ref()));
    print_result(json, &report, &table.render_or(&translate_line!("cli-collections-no-figures")))
}
