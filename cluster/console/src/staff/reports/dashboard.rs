//! The management dashboard: the size, growth and quality of the loan portfolio on one page. It needs no access
//! to customers.

use super::quality::{render_quality_by_group, render_trend_charts, report_ledger_codes, rows_by_date};
use super::{
    CHART_MONTHS, format_basis_points_as_percent, format_optional_percent, parse_percent_hundredths,
};
use crate::components::{StatusColour, render_badge, render_share_bar, render_toolbar};
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_key_metrics};
use crate::session::Session;
use crate::staff::forms::PageResult;
use crate::staff::loan_filter::LoanLinks;
use crate::staff::show::{self, render_link};
use crate::table::{Cell, render_table};
use fen_book::collections::{DAYS_PAST_DUE_BUCKETS, GroupBy};
use fen_connection::{Connection, ConnectionError};
use fen_json::collections::{PortfolioQuality, PortfolioQuery, QualityRow};
use fen_ledger::reports::Portfolio;
use fen_terms::shown::{count, currency, money};
use fen_workflows::collections;
use fen_workflows::formatting::format_percentage;
use maud::{Html, html};

/// The tone of each of the [`DAYS_PAST_DUE_BUCKETS`].
const AGEING_BUCKET_COLOURS: [StatusColour; 6] = [
    StatusColour::Good,
    StatusColour::Warning,
    StatusColour::Severe,
    StatusColour::Severe,
    StatusColour::Bad,
    StatusColour::Bad,
];

struct DashboardReports {
    monthly_quality_history: PortfolioQuality,
    quality_by_product: PortfolioQuality,
    quality_by_branch: PortfolioQuality,
    portfolio: Portfolio,
}

fn load(books: &dyn Connection) -> Result<DashboardReports, ConnectionError> {
    let quality = |group_by, earlier_month_count| {
        collections::portfolio_quality(
            books,
            PortfolioQuery { group_by, earlier_month_count, ..PortfolioQuery::default() },
        )
    };
    Ok(DashboardReports {
        monthly_quality_history: quality(GroupBy::Total, CHART_MONTHS)?,
        quality_by_product: quality(GroupBy::Product, 0)?,
        quality_by_branch: quality(GroupBy::Branch, 0)?,
        portfolio: books.portfolio()?,
    })
}

pub(super) async fn dashboard_page(session: Session) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().reports);
    let found = session.cached_totals("dashboard", load).await?;
    let body = show::render_cached_aggregate("dashboard", &found, |dashboard| {
        html! {
            @if dashboard.monthly_quality_history.rows.is_empty() { p { (staff.no_loans) } }
            @for ledger in report_ledger_codes(&dashboard.monthly_quality_history) { (currency_section(dashboard, ledger, &LoanLinks::of_page(&session))) }
        }
    });
    let links = [("/console/reports".to_owned(), strings.more_reports)];
    Ok(layout::page(&session, strings.dashboard, &html! { (body) (render_toolbar(&links)) }))
}

fn currency_section(dashboard: &DashboardReports, ledger: u32, links: &LoanLinks) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let rows = rows_by_date(&dashboard.monthly_quality_history, ledger);
    let Some((now, earlier)) = rows.split_last() else { return html! {} };
    let has_branches =
        dashboard.quality_by_branch.rows.iter().any(|row| row.ledger == ledger && !row.group.is_empty());
    html! {
        p.quiet {
            (currency(ledger))
            @if let Some(today) = dashboard.monthly_quality_history.business_date { " · " (staff.business_date) " " (today.0) }
        }
        (key_figures(&dashboard.portfolio, now, earlier.last().copied(), links))
        (render_trend_charts(&dashboard.monthly_quality_history, ledger))
        h2 { (staff.ageing) }
        (render_ageing_table(now, links))
        h2 { (strings.by_product) }
        (render_quality_by_group(GroupBy::Product, &dashboard.quality_by_product, ledger, links))
        @if has_branches { h2 { (strings.by_branch) } (render_quality_by_group(GroupBy::Branch, &dashboard.quality_by_branch, ledger, links)) }
    }
}

/// Renders today's figures, each compared with the last month-end if there is one.
fn key_figures(
    portfolio: &Portfolio,
    now: &QualityRow,
    before: Option<&QualityRow>,
    links: &LoanLinks,
) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let ledger = now.ledger;
    let products = || portfolio.products.iter().filter(|product| product.ledger.get() == ledger);
    let non_performing: i128 = products().map(|product| product.non_performing().get()).sum();
    let provisions: i128 = products().map(|product| product.open.provision.get()).sum();
    let by_product = |figure: &str| render_link("/console/reports?by=product", figure);
    let by_class = |figure: &str| render_link("/console/portfolio", figure);
    let noted = |value: Html, note: Option<Html>| html! { (value) @if let Some(note) = note { " " small.note { (note) } } };
    let change = |tone: StatusColour, difference: i128, size: &str| {
        let sign = if difference < 0 { "−" } else { "+" };
        html! { (render_badge(if difference == 0 { StatusColour::Neutral } else { tone }, &format!("{sign}{size}"))) " " (strings.since_month_end) }
    };
    let risk = |range, of: fn(&QualityRow) -> Option<&str>| {
        let note = before.map(|before| {
            let difference = parse_percent_hundredths(of(now)) - parse_percent_hundredths(of(before));
            let size = fill!(
                strings.points,
                points = format_basis_points_as_percent(difference.abs()).trim_end_matches(" %")
            );
            change(if difference > 0 { StatusColour::Bad } else { StatusColour::Good }, difference, &size)
        });
        noted(links.to_loans(range, format_optional_percent(of(now))), note)
    };
    let growth = before.filter(|before| before.principal.0 > 0).map(|before| {
        let difference = now.principal.0 - before.principal.0;
        change(StatusColour::Neutral, difference, &format_percentage(difference.abs(), before.principal.0))
    });
    let last_month = |value: String| html! { (fill!(strings.last_month, value)) };
    let last_rate =
        before.map(|before| last_month(format_optional_percent(before.collection_percent.as_deref())));
    let last_disbursed = before.map(|before| last_month(money(ledger, before.disbursed.0)));
    let coverage = (non_performing > 0)
        .then(|| html! { (fill!(strings.coverage, share = format_percentage(provisions, non_performing))) });
    render_key_metrics(&[
        (staff.principal_outstanding, noted(by_product(&money(ledger, now.principal.0)), growth)),
        (strings.par_30, risk("31+", |row| row.par_30_percent.as_deref())),
        (strings.par_90, risk("91+", |row| row.par_90_percent.as_deref())),
        (
            strings.collection_rate,
            noted(by_product(&format_optional_percent(now.collection_percent.as_deref())), last_rate),
        ),
        (staff.open_loans, by_product(&count(now.loans.unsigned_abs()))),
        (strings.disbursed_in_month, noted(by_product(&money(ledger, now.disbursed.0)), last_disbursed)),
        (
            staff.non_performing,
            noted(
                by_class(&format_percentage(non_performing, now.principal.0)),
                Some(html! { (money(ledger, non_performing)) }),
            ),
        ),
        (staff.provisions, noted(by_class(&money(ledger, provisions)), coverage)),
    ])
}

fn render_ageing_table(now: &QualityRow, links: &LoanLinks) -> Html {
    let staff = &MessageCatalog::current().staff_pages;
    let rows = DAYS_PAST_DUE_BUCKETS.iter().zip(AGEING_BUCKET_COLOURS).zip(&now.ageing).map(|((name, tone), principal)| {
        [
Cell::text(staff.days_past_due_column, render_badge(tone, &super::ageing_bucket_label(name))),
Cell::amount(staff.principal, links.to_loans(name, money(now.ledger, principal.0))),
Cell::number(staff.share, html! { (format_percentage(principal.0, now.principal.0)) (render_share_bar(tone, principal.0, now.principal.0)) }),
]
    });
    render_table(rows)
}
