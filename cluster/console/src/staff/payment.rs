//! The page of a payment with legs, which each of its transfers leads to, and its captures, void and refunds.

use super::forms::{Done, FormFieldKind, FormInput, PageResult, run_form};
use super::show::{self, format_timestamp, parse_path_id, transfer_url};
use crate::components::render_labelled_values;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_key_metrics};
use crate::posted::PostedForm;
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::{AccountId, TransferId};
use fen_json::payments::{PaymentLeg, PaymentResponse};
use fen_ledger::payment::{NewStep, Payment, Portion, StepKind};
use fen_workflows::formatting::format_id;
use fen_workflows::payment_texts::lookup_payment;
use maud::{Html, html};

fn not_found(id: TransferId) -> Error {
    Error::not_found(fill!(MessageCatalog::current().staff_pages.no_payment, payment = format_id(id.get())))
}

fn step_title(kind: StepKind) -> &'static str {
    let messages = MessageCatalog::current();
    match kind {
        StepKind::Capture => messages.staff_pages.capture,
        StepKind::Void => messages.staff_pages.release,
        StepKind::Refund => messages.loan_servicing.refund,
    }
}

/// Renders the page. `requester` is the line that names who made the payment.
pub(super) async fn payment_page(session: &Session, id: TransferId, requester: Html) -> PageResult {
    let (labels, file) = (&session.messages().staff_pages, session.customer_file.clone());
    let found = session.query_ledger(move |books| lookup_payment(books, file.as_deref(), id)).await?;
    let payment = found.ok_or_else(|| not_found(id))?;
    let money = |amount: u128| html! { (show::money(payment.ledger, amount)) };
    let metrics = [
        (labels.state, show::status_badge(&payment.state)),
        (labels.amount, money(payment.amount.0)),
        (labels.reserved, money(payment.reserved.0)),
        (labels.captured, money(payment.captured.0)),
        (labels.refunded, money(payment.refunded.0)),
    ];
    let expiry = payment.expires_at.filter(|_| payment.reserved.0 > 0).map_or_default(format_timestamp);
    let texts = [
        (labels.when, &format_timestamp(payment.timestamp)),
        (labels.reserved_until, &expiry),
        (labels.reference, &payment.reference),
        (labels.what, &payment.description),
    ];
    let texts = texts.into_iter().chain(payment.metadata.iter().map(|(name, text)| (name.as_str(), text)));
    let facts: Vec<_> =
        texts.filter(|(_, text)| !text.is_empty()).map(|(name, text)| (name, html! { (text) })).collect();
    let leg_row = |leg: &PaymentLeg| {
        [
            Cell::text(labels.from, show::account_with_holder(AccountId::new(leg.debit_account_id.0))),
            Cell::text(labels.to, show::account_with_holder(AccountId::new(leg.credit_account_id.0))),
            Cell::number(labels.amount, money(leg.amount.0)),
            Cell::number(labels.captured, money(leg.captured.0)),
            Cell::number(labels.refunded, money(leg.refunded.0)),
        ]
    };
    let captures = payment.captures.iter().map(|part| (StepKind::Capture, part));
    let mut steps: Vec<_> =
        captures.chain(payment.refunds.iter().map(|part| (StepKind::Refund, part))).collect();
    steps.sort_by_key(|(_, part)| part.timestamp);
    let step_rows = steps.iter().map(|(kind, part)| {
        [
            Cell::text(labels.when, format_timestamp(part.timestamp)),
            Cell::text(labels.what, step_title(*kind)),
            Cell::number(labels.amount, money(part.amount.0)),
        ]
    });
    let body = html! {
        (render_key_metrics(&metrics))
        (render_labelled_values(&facts))
        (render_table(payment.legs.iter().map(leg_row)))
        @if !steps.is_empty() { (render_table(step_rows)) }
        p.quiet { (labels.id) " " (format_id(id.get())) }
        (requester)
        @if session.has_permission(Permission::Pay) { (render_step_forms(session, &payment)) }
    };
    Ok(layout::page(session, labels.payment, &body))
}

/// Renders a form for each step that is still possible.
fn render_step_forms(session: &Session, payment: &PaymentResponse) -> Html {
    let form = |kind: StepKind| {
        let label = session.messages().staff_pages.amount_or_all;
        let fields = html! {
            @if kind != StepKind::Void {
                (FormInput::default().render_optional_field(label, "amount", FormFieldKind::Amount(payment.ledger), ""))
            }
            button.plain[kind != StepKind::Capture] { (step_title(kind)) }
        };
        let action = format!("/console/payments/{}/{}", format_id(payment.id.0), kind.name());
        layout::render_post_form(session, &action, &fields)
    };
    html! {
        @if payment.reserved.0 > 0 { (form(StepKind::Capture)) (form(StepKind::Void)) }
        @if payment.captured.0 > payment.refunded.0 { (form(StepKind::Refund)) }
    }
}

pub(super) async fn submit_step(
    Path((raw_id, verb)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let id = TransferId::new(parse_path_id(&raw_id)?);
    let kind = StepKind::from_name(&verb).ok_or_else(|| not_found(id))?;
    run_form(&posted, &transfer_url(id.get()), move |books, form| {
        let step_id = TransferId::new(form.id()?);
        let ledger = books.transfer(id)?.ok_or_else(|| not_found(id))?.ledger.get();
        let portion = form.optional_amount("amount", ledger)?.map_or(Portion::All, Portion::Amount);
        let outcome = books.execute_payment(&NewStep::command(step_id, id, kind, portion))?;
        let step = |payment: Payment| payment.steps.into_iter().find(|step| step.id == step_id);
        let amount = books.lookup_payment(id)?.and_then(step).map_or(0, |step| step.amount().get());
        let template = MessageCatalog::current().staff_pages.step_posted;
        let message = fill!(template, step = step_title(kind), amount = show::money(ledger, amount));
        Done::of(outcome.into(), transfer_url(id.get()), &message)
    })
    .await
}
