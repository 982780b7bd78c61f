//! Portfolio quality: portfolio at risk and the collection rate, by group and over time.

use super::{
    format_basis_points_as_percent, format_optional_percent, group_heading, group_name,
    parse_percent_hundredths, report_row_date,
};
use crate::charts::{self, Chart, Series};
use crate::i18n::MessageCatalog;
use crate::staff::loan_filter::LoanLinks;
use crate::table::{Cell, render_table};
use fen_book::collections::GroupBy;
use fen_json::collections::{PortfolioQuality, QualityRow};
use fen_terms::shown::{count, currency, money};
use maud::{Html, html};
use std::collections::BTreeSet;

pub(super) fn render(
    by: GroupBy,
    groups: &PortfolioQuality,
    history: &PortfolioQuality,
    links: &LoanLinks,
) -> Html {
    let strings = &MessageCatalog::current().reports;
    html! {
        @if groups.rows.is_empty() { p.quiet { (strings.no_data) } }
        @for ledger in report_ledger_codes(groups) {
            h2 { (currency(ledger)) }
            (render_quality_by_group(by, groups, ledger, links))
            p.quiet { (strings.quality_help) }
            (render_trend_charts(history, ledger))
        }
    }
}

/// Returns the currencies of a report.
pub(super) fn report_ledger_codes(report: &PortfolioQuality) -> BTreeSet<u32> {
    report.rows.iter().map(|row| row.ledger).collect()
}

/// Returns the rows of one currency, oldest first.
pub(super) fn rows_by_date(report: &PortfolioQuality, ledger: u32) -> Vec<&QualityRow> {
    let mut rows: Vec<&QualityRow> = report.rows.iter().filter(|row| row.ledger == ledger).collect();
    rows.sort_by_key(|row| (row.month_end.is_none(), row.month_end.map(|date| date.0)));
    rows
}

pub(super) fn render_quality_by_group(
    by: GroupBy,
    report: &PortfolioQuality,
    ledger: u32,
    links: &LoanLinks,
) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let row = |row: &QualityRow| {
        let links = links.with(by.name(), &row.group);
        // No filter selects the loans without an officer or a branch.
        let at_risk = |range, percent: &Option<String>| {
            let range = if by == GroupBy::Total || !row.group.is_empty() { range } else { "" };
            links.to_loans(range, format_optional_percent(percent.as_deref()))
        };
        let principal = Cell::amount(staff.principal_outstanding, money(ledger, row.principal.0));
        [
            Cell::text(
                if by == GroupBy::Total { staff.portfolio } else { group_heading(by) },
                group_name(by, &row.group),
            ),
            Cell::amount(staff.open_loans, count(row.loans.unsigned_abs())),
            if by == GroupBy::Product {
                principal.link(&format!("/console/portfolio?product={}", row.group))
            } else {
                principal
            },
            Cell::number(strings.par_30, at_risk("31+", &row.par_30_percent)),
            Cell::number(strings.par_90, at_risk("91+", &row.par_90_percent)),
            Cell::number(strings.collection_rate, format_optional_percent(row.collection_percent.as_deref())),
            Cell::amount(strings.disbursed_in_month, money(ledger, row.disbursed.0)),
            Cell::amount(strings.written_off_in_month, money(ledger, row.written_off.0)),
        ]
    };
    render_table(rows_by_date(report, ledger).into_iter().map(row))
}

/// Renders the portfolio's size, risk, disbursements and collections over time.
pub(super) fn render_trend_charts(history: &PortfolioQuality, ledger: u32) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let (rows, today) = (rows_by_date(history, ledger), history.business_date.map(|date| date.0));
    let days: Vec<String> =
        rows.iter().map(|row| report_row_date(row.month_end.map(|date| date.0), today)).collect();
    // Flows are totals of a month, so their bars are labelled with the month and not with its last day.
    let months: Vec<String> = days.iter().map(|day| day.get(..7).unwrap_or(day).to_owned()).collect();
    let series = |name: &str, of: fn(&QualityRow) -> i128| Series {
        name: name.to_owned(),
        values: rows.iter().map(|row| of(row)).collect(),
    };
    let size = [series(staff.principal_outstanding, |row| row.principal.0)];
    let risk = [
        series(strings.par_30, |row| parse_percent_hundredths(row.par_30_percent.as_deref())),
        series(strings.par_90, |row| parse_percent_hundredths(row.par_90_percent.as_deref())),
    ];
    let disbursed = [series(staff.disbursements, |row| row.disbursed.0)];
    let collected = [series(strings.due, |row| row.due.0), series(strings.collected, |row| row.collected.0)];
    let amount = |value: i128| money(ledger, value);
    let size = Chart {
        title: staff.principal_outstanding,
        x_axis_labels: &days,
        series: &size,
        format_value: &amount,
        page_shows_values: false,
    };
    html! { div.charts {
        (charts::render_line_chart(&size))
        (charts::render_line_chart(&Chart { title: strings.portfolio_at_risk, series: &risk, format_value: &format_basis_points_as_percent, ..size }))
        (charts::render_bar_chart(&Chart { title: strings.monthly_disbursements, x_axis_labels: &months, series: &disbursed, ..size }))
        (charts::render_bar_chart(&Chart { title: strings.monthly_collections, x_axis_labels: &months, series: &collected, ..size }))
    } }
}
