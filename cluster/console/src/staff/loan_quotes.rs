//! The payoff quote: the amount that settles a loan on a future date.

use super::forms::{FormFieldKind, FormInput, PageResult};
use super::loan_view::load_loan;
use super::show::{self, parse_path_id};
use crate::components::render_labelled_values;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill, status_message};
use crate::layout::{self, render_error, render_key_metrics};
use crate::session::Session;
use axum::extract::Path;
use fen_connection::report_query;
use fen_json::loan_queries::{LoanQuoteResponse, PayoffQuoteRequest};
use fen_ledger::LoanNumber;
use fen_terms::shown::money;
use fen_workflows::formatting::format_id;
use maud::{Html, html};

/// Renders the form that requests a payoff quote.
pub(super) fn render_payoff_quote_form(loan: LoanNumber, on: &str) -> Html {
    let strings = &MessageCatalog::current().loan_servicing;
    html! {
        form method="get" action=(format!("/console/loans/{}/quote", format_id(loan.get()))) {
            (FormInput::default().render_required_field(strings.payoff_date, "on", FormFieldKind::Date, on))
            button { (strings.calculate_quote) }
        }
    }
}

pub(super) async fn payoff_quote_page(session: Session, Path(loan_param): Path<String>) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let (loan_id, settlement_date) = (parse_path_id(&loan_param)?, session.date_parameter("on")?);
    let found = session.query_ledger(move |books| {
        let Some(view) = load_loan(books, loan_id)? else { return Ok(None) };
        let quote = books
            .run_report(report_query::LoanQuote(PayoffQuoteRequest {
                loan_id: LoanNumber(loan_id),
                settlement_date,
            }))?
            .pop()
            .flatten();
        Ok(quote.map(|quote| (view.ledger, quote)))
    });
    let (ledger, quote) =
        found.await?.ok_or_else(|| Error::not_found(fill!(staff.no_loan, loan = loan_param)))?;
    let body = html! {
        p { (staff.loan) " " (show::loan_link(LoanNumber(loan_id))) " · " (show::product_name(&quote.product_id)) }
        (render_payoff_quote_form(LoanNumber(loan_id), &quote.on))
        @if quote.status == "created" {
            (render_payoff_amounts(ledger, &quote))
        } @else {
            (render_error(status_message(&quote.status)))
        }
    };
    Ok(layout::page(&session, strings.payoff_quote, &body))
}

fn render_payoff_amounts(ledger: u32, quote: &LoanQuoteResponse) -> Html {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    let parts = [
        (staff.principal, quote.owed.principal.0),
        (staff.interest, quote.owed.interest.0),
        (staff.fees, quote.owed.fees.0),
        (staff.penalties, quote.owed.penalties.0),
        (strings.paid_in_advance, -quote.interest_paid_in_advance.0),
        (staff.overpaid, -quote.overpaid.0),
    ];
    let parts = parts.map(|(name, minor)| (name, html! { @if minor != 0 { (money(ledger, minor)) } }));
    let label = fill!(strings.payoff_on, day = quote.on);
    html! {
        (render_key_metrics(&[(label.as_str(), show::render_amount(ledger, quote.payoff.0))]))
        (render_labelled_values(&parts))
        p.quiet { (strings.quote_help) }
    }
}
