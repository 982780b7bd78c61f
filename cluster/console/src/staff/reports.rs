//! Reports for management: the dashboard, portfolio quality, roll rates and vintage curves.
//!
//! Each report covers one currency at a time, and is calculated in the background like other totals.

mod dashboard;
mod quality;
mod roll_rates;
mod vintages;

use super::forms::PageResult;
use super::{loan_filter, show};
use crate::components::render_tabs;
use crate::error::Error;
use crate::i18n::MessageCatalog;
use crate::layout;
use crate::session::{ConsoleState, Session};
use axum::Router;
use axum::routing::get;
use fen_book::collections::GroupBy;
use fen_json::collections::PortfolioQuery;
use fen_terms::Day;
use fen_terms::shown::{currency, decimal};
use fen_workflows::collections;
use maud::{Html, html};
use std::collections::BTreeMap;

const REPORTS_URL_PATH: &str = "/console/reports";

/// The number of month-ends in a chart over time.
const CHART_MONTHS: u32 = 12;

/// The number of past month-ends that can be selected.
const SELECTABLE_MONTHS: usize = 60;

pub(super) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console/dashboard", get(dashboard::dashboard_page))
        .route(REPORTS_URL_PATH, get(reports_page))
}

/// The reports that share the page and its filter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RiskReport {
    PortfolioQuality,
    RollRates,
    Vintages,
}

async fn reports_page(session: Session) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().reports);
    let all = [
        (RiskReport::PortfolioQuality, "", strings.quality),
        (RiskReport::RollRates, "roll-rates", strings.roll_rates),
        (RiskReport::Vintages, "vintages", strings.vintage_curves),
    ];
    let found = all.into_iter().find(|(_, name, _)| *name == session.parameter("report"));
    let (report, name, _) = found.ok_or_else(Error::page_not_found)?;
    let by = GroupBy::ALL.into_iter().find(|by| by.name() == session.parameter("by")).unwrap_or_default();
    let as_of = session.date_parameter("as_of")?;
    let request =
        PortfolioQuery { filter: loan_filter::parse(&session)?, group_by: by, as_of, earlier_month_count: 0 };
    let content = render(&session, report, request).await?;
    let today = show::fetch_business_date(&session).await?;
    let mut dates = vec![(String::new(), strings.now.to_owned())];
    let month_ends =
        std::iter::successors(today.and_then(show::previous_month_end), |day| show::previous_month_end(*day));
    dates.extend(month_ends.take(SELECTABLE_MONTHS).map(|day| (day.to_string(), day.to_string())));
    let groups = GroupBy::ALL.map(|by| (by.name().to_owned(), group_heading(by).to_owned()));
    let filter = loan_filter::render_filter_fields(&session).await;
    let links =
        all.map(|(other, name, title)| (session.address(&[("report", name)]), title, other == report));
    let body = html! {
        (render_tabs(strings.portfolio_reports, &links))
        form method="get" action=(REPORTS_URL_PATH) {
            input type="hidden" name="report" value=(name);
            (layout::render_select(staff.as_of, "as_of", &dates, session.parameter("as_of")))
            (layout::render_select(strings.group_by, "by", &groups, by.name()))
            (filter)
            button { (staff.show) }
        }
        (content)
    };
    Ok(layout::page(&session, strings.portfolio_reports, &body))
}

/// Runs and renders a report.
async fn render(session: &Session, report: RiskReport, request: PortfolioQuery) -> Result<Html, Error> {
    let key = format!("{report:?} {request:?}");
    let by = request.group_by;
    Ok(match report {
        RiskReport::PortfolioQuality => {
            let found = session.cached_totals(key, move |books| {
                let history = PortfolioQuery {
                    group_by: GroupBy::Total,
                    earlier_month_count: CHART_MONTHS,
                    ..request.clone()
                };
                Ok((
                    collections::portfolio_quality(books, request.clone())?,
                    collections::portfolio_quality(books, history)?,
                ))
            });
            show::render_cached_aggregate("report", &found.await?, |(groups, history)| {
                quality::render(by, groups, history, &loan_filter::LoanLinks::of_page(session))
            })
        }
        RiskReport::RollRates => {
            let found =
                session.cached_totals(key, move |books| collections::roll_rates(books, request.clone()));
            show::render_cached_aggregate("report", &found.await?, |rates| roll_rates::render(by, rates))
        }
        RiskReport::Vintages => {
            let found =
                session.cached_totals(key, move |books| collections::vintage_curves(books, request.clone()));
            show::render_cached_aggregate("report", &found.await?, |curves| vintages::render(by, curves))
        }
    })
}

fn group_heading(by: GroupBy) -> &'static str {
    let messages = MessageCatalog::current();
    match by {
        GroupBy::Total => messages.reports.whole_portfolio,
        GroupBy::Product => messages.staff_pages.product,
        GroupBy::Officer => messages.debt_collection.officer,
        GroupBy::Branch => messages.debt_collection.branch,
    }
}

/// Returns the display name of a report's group.
fn group_name(by: GroupBy, group: &str) -> String {
    match by {
        GroupBy::Total => group_heading(by).to_owned(),
        GroupBy::Product => show::product_name(group),
        GroupBy::Officer | GroupBy::Branch if group.is_empty() => {
            MessageCatalog::current().reports.unassigned.to_owned()
        }
        GroupBy::Officer | GroupBy::Branch => group.to_owned(),
    }
}

/// Returns the display name of an ageing bucket, or of the way in which a loan left the portfolio.
fn ageing_bucket_label(name: &str) -> String {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let text = match name {
        "current" => strings.bucket_current,
        "over 180" => "181+",
        "repaid" => strings.bucket_repaid,
        "sold" => strings.bucket_sold,
        "written_off" => staff.written_off,
        days => days,
    };
    text.to_owned()
}

/// Renders one section for each currency and group of a report's rows.
fn render_report_sections<Row>(
    by: GroupBy,
    rows: &[Row],
    key: fn(&Row) -> (u32, &str),
    render: fn(u32, &[&Row]) -> Html,
) -> Html {
    let mut groups: BTreeMap<(u32, &str), Vec<&Row>> = BTreeMap::new();
    for row in rows {
        groups.entry(key(row)).or_default().push(row);
    }
    html! {
        @if groups.is_empty() { p.quiet { (MessageCatalog::current().reports.no_data) } }
        @for ((ledger, group), rows) in &groups {
            h2 { (group_name(by, group)) " · " (currency(*ledger)) }
            (render(*ledger, rows))
        }
    }
}

/// Formats a percentage of the API. A ratio without a denominator is shown as a dash.
fn format_optional_percent(value: Option<&str>) -> String {
    value.map_or_else(|| "–".to_owned(), |value| format!("{} %", decimal(value)))
}

/// Converts a percentage of the API, such as `12.34`, to hundredths for a chart.
fn parse_percent_hundredths(value: Option<&str>) -> i128 {
    let value = value.unwrap_or_default();
    let (whole, fraction) = value.split_once('.').unwrap_or((value, ""));
    format!("{whole}{fraction:0<2.2}").parse().unwrap_or(0)
}

fn format_basis_points_as_percent(value: i128) -> String {
    format!("{}.{:02} %", value / 100, (value % 100).abs())
}

/// Returns the date of a row: its month-end, or else the business date.
fn report_row_date(month_end: Option<Day>, today: Option<Day>) -> String {
    month_end.or(today).map_or_default(|day| day.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentages_become_hundredths() {
        assert_eq!(
            [Some("12.34"), Some("7"), Some("0.5"), None].map(parse_percent_hundredths),
            [1_234, 700, 50, 0]
        );
    }
}
