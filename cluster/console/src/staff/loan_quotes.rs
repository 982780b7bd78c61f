//! What-if pages for a loan: the payoff on a future date, and the schedule after a rescheduling. Neither changes
//! the loan.

use super::forms::{ActionError, FormError, FormFieldKind, FormInput, PageResult};
use super::loan_view::{LoanWithCurrency, load_loan};
use super::show::{self, PageQuery, parse_path_id};
use crate::components::render_labelled_values;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill, rejection_field_and_message};
use crate::layout::{self, Cell, MessageSeverity, render_key_metrics, render_scrolling_table};
use crate::posted::PostedForm;
use crate::session::Session;
use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use fen_book::loan::order::Reschedule;
use fen_connection::{Connection, report_query};
use fen_json::loan_queries::{LoanQuoteResponse, PayoffQuoteRequest, ReschedulePreviewRequest};
use fen_ledger::LoanNumber;
use fen_terms::Day;
use fen_terms::shown::{currency, money};
use fen_workflows::formatting::format_id;
use fen_workflows::loan::{InstalmentView, LoanResponse, next_due_date_and_amount};
use maud::{Markup, html};

/// Renders the form that requests a payoff quote.
pub(super) fn render_payoff_quote_form(loan: LoanNumber, on: &str) -> Markup {
    let strings = &MessageCatalog::current().loan_servicing;
    html! {
        form method="get" action=(format!("/console/loans/{}/quote", format_id(loan.get()))) {
            (FormInput::default().render_required_field(strings.payoff_date, "on", FormFieldKind::Date, on))
            button { (strings.calculate_quote) }
        }
    }
}

pub(super) async fn payoff_quote_page(
    session: Session,
    Path(loan_param): Path<String>,
    query: PageQuery,
) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let (loan_id, settlement_date) =
        (parse_path_id(&loan_param)?, show::parse_date_query_param(&query, "on")?);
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
            (layout::render_message(MessageSeverity::Error, &html! { p role="alert" { (rejection_field_and_message(&quote.status).1) } }))
        }
    };
    Ok(layout::render_page(&session, strings.payoff_quote, &body).into_response())
}

fn render_payoff_amounts(ledger: u32, quote: &LoanQuoteResponse) -> Markup {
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
        (render_key_metrics(&[(label.as_str(), html! { (money(ledger, quote.payoff.0)) " " small { (currency(ledger)) } })]))
        (render_labelled_values(&parts))
        p.quiet { (strings.quote_help) }
    }
}

/// Returns the loan as it is, and as it would be after a rescheduling.
pub(super) fn preview_reschedule(
    books: &dyn Connection,
    loan_id: LoanNumber,
    effective_on: Option<Day>,
    change: Reschedule,
) -> Result<(LoanWithCurrency, LoanResponse), ActionError> {
    let missing = || {
        FormError::for_field(
            "",
            fill!(MessageCatalog::current().staff_pages.no_loan, loan = format_id(loan_id.get())),
        )
    };
    let before = load_loan(books, loan_id.get())?.ok_or_else(missing)?;
    let found = books.run_report(report_query::LoanPreview(ReschedulePreviewRequest {
        loan_id,
        effective_on,
        change,
    }))?;
    let found = found.into_iter().flatten().next().ok_or_else(missing)?;
    let (field, message) = rejection_field_and_message(&found.status);
    let after = found.loan.ok_or_else(|| FormError::for_field(field, message))?;
    Ok((before, after))
}

fn outstanding_instalments(loan: &LoanResponse) -> Vec<&InstalmentView> {
    loan.instalments.iter().filter(|row| row.outstanding.total().0 > 0).collect()
}

/// Renders the new schedule next to the current one. Confirming resubmits the form without `preview`.
pub(super) fn reschedule_preview_page(
    posted: &PostedForm,
    back: &str,
    before: &LoanWithCurrency,
    after: &LoanResponse,
) -> Response {
    let messages = posted.session.messages();
    let (staff, strings, ledger) = (&messages.staff_pages, &messages.loan_servicing, before.ledger);
    let summary = |loan: &LoanResponse| {
        let open = outstanding_instalments(loan);
        let sum = |of: fn(&InstalmentView) -> i128| money(ledger, open.iter().map(|row| of(row)).sum());
        let next = next_due_date_and_amount(loan)
            .map(|(due_on, amount)| format!("{} {}", money(ledger, amount), fill!(staff.on_day, due_on)));
        [
            show::format_loan_price(loan),
            open.len().to_string(),
            next.unwrap_or_default(),
            open.last().map(|row| row.due_on.clone()).unwrap_or_default(),
            sum(|row| row.outstanding.interest.0),
            sum(|row| row.outstanding.total().0),
        ]
    };
    let names = [
        staff.rate,
        strings.open_instalments,
        staff.next_due,
        strings.last_due_on,
        strings.interest_to_pay,
        strings.total_to_pay,
    ];
    let changes = names.into_iter().zip(summary(&before.loan)).zip(summary(after));
    let changes = changes.map(|((name, old), new)| {
        [Cell::text(staff.term, name), Cell::text(staff.before, old), Cell::text(staff.after, new)]
    });
    let rows = outstanding_instalments(after).into_iter().map(|row| {
        [
            Cell::text(staff.due_on, show::render_date_cell(&row.due_on)),
            Cell::number(staff.principal, money(ledger, row.outstanding.principal.0)),
            Cell::number(staff.interest, money(ledger, row.outstanding.interest.0)),
            Cell::number(staff.total, money(ledger, row.outstanding.total().0)),
        ]
    });
    let body = html! {
        (layout::render_message(MessageSeverity::Warning, &html! { p { (strings.preview_help) } }))
        (render_scrolling_table(changes))
        form method="post" action=(format!("{back}/reschedule")) {
            @for (name, value) in posted.raw_fields().filter(|(name, _)| *name != "preview") {
                input type="hidden" name=(name) value=(value);
            }
            button { (staff.reschedule) }
            a.button.plain href=(back) { (messages.customer_pages.cancel) }
        }
        h2 { (strings.new_schedule) }
        (render_scrolling_table(rows))
    };
    layout::render_page(&posted.session, strings.preview_title, &body).into_response()
}
