//! The loan portfolio page: ageing, classes and provisions. It covers one product, or all products by currency.

use super::forms::PageResult;
use super::loan_filter::LoanLinks;
use super::show;
use crate::components::{StatusColour, render_badge, render_share_bar, render_toolbar};
use crate::error::Error;
use crate::i18n::{MessageCatalog, Staff};
use crate::layout::{self, render_key_metrics};
use crate::session::Session;
use crate::table::{Cell, render_table};
use fen_access::role::Permission;
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::loan::classes::Class;
use fen_book::loan::money::Money;
use fen_book::{LoanNumber, ProductNumber, Transfer};
use fen_ledger::reports::{AGEING_BUCKETS, LoanGroupTotals, Portfolio, ProductPortfolio};
use fen_terms::shown::{count, currency, money};
use fen_workflows::customer;
use fen_workflows::formatting::format_percentage;
use fen_workflows::portfolio::{LoanTotalsInCurrency, totals_by_currency};
use futures_util::future::try_join;
use maud::{Html, html};

/// The number of recent disbursements that are listed.
const RECENT_DISBURSEMENTS_MAX: u32 = 10;

pub(super) async fn portfolio_page(session: Session) -> PageResult {
    let strings = &session.messages().staff_pages;
    let selected = session.parameter("product").to_owned();
    let product = if selected.is_empty() { None } else { Some(show::parse_path_id(&selected)?) };
    let shows_loans = session.has_permission(Permission::ReadCustomers) && product.is_none();
    let portfolio = session.cached_totals("portfolio", |connection| connection.portfolio());
    let recent = async {
        if !shows_loans {
            return Ok(None);
        }
        let found = session.cached_totals("lately", |connection| {
            customer::recent_disbursements(connection, RECENT_DISBURSEMENTS_MAX)
        });
        found.await.map(Some)
    };
    let (portfolio, recent) = try_join(portfolio, recent).await?;
    let body = html! {
        @if !selected.is_empty() {
            p.quiet { (show::product_name(&selected)) " · " (show::render_link("/console/portfolio", strings.all_products)) }
        }
        (show::render_cached_aggregate("sums", &portfolio, |portfolio| render_portfolio(strings, portfolio, product, &LoanLinks::of_page(&session))))
        (render_toolbar(&[(format!("/console/reports?report=vintages&product={selected}"), session.messages().reports.vintage_curves)]))
        @if let Some(recent) = &recent {
            (show::render_cached_aggregate("lately", recent, |recent| html! {
                @if !recent.is_empty() { h2 { (strings.recent_disbursements) } (disbursements_table(strings, recent)) }
            }))
        }
    };
    Ok(layout::page(&session, strings.portfolio, &body))
}

/// Renders the ageing of each currency that has overdue loans.
pub(super) async fn render_overdue_counts(session: &Session) -> Result<Html, Error> {
    let strings = &session.messages().staff_pages;
    let sum = session.cached_totals("portfolio", |connection| connection.portfolio()).await?;
    Ok(show::render_cached_aggregate("late", &sum, |portfolio| {
        let mut all = totals_by_currency(&portfolio.products);
        all.retain(|totals| totals.by_days_past_due.iter().skip(1).any(|slice| slice.loans > 0));
        html! {
            @if all.is_empty() { p { (session.messages().customer_pages.none_overdue) } }
            @for totals in &all { (render_ageing(strings, &currency(totals.ledger), totals, &LoanLinks::of_page(session))) }
        }
    }))
}

fn render_ageing(strings: &Staff, title: &str, totals: &LoanTotalsInCurrency, links: &LoanLinks) -> Html {
    let ageing = AGEING_BUCKETS.map(|(name, days)| (name, StatusColour::of_days_past_due(days)));
    let headings = (title, strings.days_past_due_column);
    render_portfolio_breakdown(links, totals.ledger, headings, &ageing, &totals.by_days_past_due)
}

/// Renders the portfolio of one product or of all products.
fn render_portfolio(
    strings: &Staff,
    portfolio: &Portfolio,
    selected: Option<u128>,
    links: &LoanLinks,
) -> Html {
    let is_selected = |product: &&ProductPortfolio| {
        selected.is_none_or(|selected| product.product_id == ProductNumber(selected))
    };
    let by_currency = totals_by_currency(portfolio.products.iter().filter(is_selected));
    html! {
        p.quiet { (strings.as_of) " " (portfolio.as_of.map_or_default(show::format_business_date)) }
        @if by_currency.is_empty() { p { (strings.no_loans) } }
        @for totals in &by_currency { (render_totals(strings, totals, links)) }
        @if selected.is_none() && !portfolio.products.is_empty() {
            h2 { (strings.products) }
            (render_products_table(strings, &portfolio.products))
        }
    }
}

fn disbursements_table(strings: &Staff, transfers: &[Transfer]) -> Html {
    let row = |transfer: &Transfer| {
        let day = explicit_value_date(transfer).map_or_else(String::new, |day| day.to_string());
        [
            Cell::date(strings.day, day),
            Cell::text(strings.loan, show::loan_link(LoanNumber(transfer.user_data_128))),
            Cell::text(strings.account, show::account_with_holder(transfer.credit_account_id)),
            Cell::amount(strings.amount, show::money(transfer.ledger.get(), transfer.amount.get())),
        ]
    };
    render_table(transfers.iter().map(row))
}

fn render_totals(strings: &Staff, totals: &LoanTotalsInCurrency, links: &LoanLinks) -> Html {
    let ledger = totals.ledger;
    let money = |sum: Money| html! { (money(ledger, sum.get())) };
    let in_ledger = |sum| html! { a href="/console/trial-balance" { (money(sum)) } };
    let metrics = [
        (strings.principal_outstanding, in_ledger(totals.open_loans.principal)),
        (strings.open_loans, html! { (count(totals.open_loans.loans)) }),
        (strings.borrowers, html! { (count(totals.borrower_count)) }),
        (
            strings.non_performing,
            html! {
                (format_percentage(totals.non_performing.get(), totals.open_loans.principal.get())) " " small { (money(totals.non_performing)) }
            },
        ),
        (strings.provisions, in_ledger(totals.open_loans.provision)),
        (strings.written_off_total, links.to_loans("written-off", money(totals.written_off.principal))),
        (strings.recovered, in_ledger(totals.recovered)),
        (strings.drawn, money(totals.disbursed_amount)),
    ];
    let classes = Class::ALL.map(|class| (class.name(), StatusColour::from_status_name(class.name())));
    html! {
        h2 { (currency(ledger)) }
        (render_key_metrics(&metrics))
        div.pair {
            (render_ageing(strings, strings.ageing, totals, links))
            (render_portfolio_breakdown(links, ledger, (strings.classes, strings.class), &classes, &totals.by_risk_class))
        }

    }
}

/// Renders loans by age or class, with each group's share of the principal as a bar in the group's colour.
fn render_portfolio_breakdown(
    links: &LoanLinks,
    ledger: u32,
    (title, head): (&str, &str),
    groups: &[(&str, StatusColour)],
    slices: &[LoanGroupTotals],
) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let total: i128 = slices.iter().map(|slice| slice.principal.get()).sum();
    let rows = groups.iter().zip(slices).map(|((name, tone), slice)| {
        [
Cell::text(head, render_badge(*tone, &show::localized_ledger_term(name))),
Cell::amount(strings.loans, count(slice.loans)),
Cell::amount(strings.principal, links.to_loans(name, money(ledger, slice.principal.get()))),
Cell::number(strings.share, html! { (format_percentage(slice.principal.get(), total)) (render_share_bar(*tone, slice.principal.get(), total)) }),
Cell::amount(strings.provisions, money(ledger, slice.provision.get())),
]
    });
    html! { div { h3 { (title) } (render_table(rows)) } }
}

fn render_products_table(strings: &Staff, products: &[ProductPortfolio]) -> Html {
    let row = |product: &ProductPortfolio| {
        let (id, ledger) = (product.product_id.to_string(), product.ledger.get());
        let open = &product.open;
        [
            Cell::text(
                strings.product,
                html! { (show::render_link(&format!("/console/portfolio?product={id}"), &show::product_name(&id))) " " small.quiet { (currency(ledger)) } },
            ),
            Cell::number(strings.open_loans, count(open.loans)),
            Cell::number(strings.principal_outstanding, money(ledger, open.principal.get())),
            Cell::number(
                strings.non_performing,
                format_percentage(product.non_performing().get(), open.principal.get()),
            ),
            Cell::number(strings.provisions, money(ledger, open.provision.get())),
        ]
    };
    render_table(products.iter().map(row))
}
