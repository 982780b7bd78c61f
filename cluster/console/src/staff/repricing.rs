//! Reprices the open loans of a product, by registering a new version of it.

use super::access::attach_reason_to_proposal;
use super::forms::{
    self, ActionError, FormError, FormFieldKind, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
};
use super::show::{self, parse_path_id};
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use fen_access::Operation;
use fen_book::TimestampedStatus;
use fen_book::loan::pricing::{FloatingRate, Repricing};
use fen_connection::Connection;
use fen_terms::Rate;
use fen_workflows::input;
use fen_workflows::order::CommandOutcome;
use maud::{Markup, html};
use serde_json::Value;

/// The basis of a new reference rate. A fixed rate has the basis `year` or `day`.
const REFERENCE_RATE_BASIS: &str = "reference";

/// Renders the form as an action on a product's page, if the user may submit it.
pub(super) fn render_form_if_permitted(session: &Session, product: &Value) -> Markup {
    let basis = if product["floating"].is_object() {
        REFERENCE_RATE_BASIS
    } else if product["daily_rate"].is_string() || product["rate_per"] == "day" {
        "day"
    } else {
        "year"
    };
    let id = product["id"].as_str().unwrap_or_default();
    html! { @if session.has_permission(Operation::PutProduct.permission()) {
        details name="act" { summary { (session.messages().loan_servicing.reprice) } (render_repricing_form(session, id, basis, FormInput::default())) }
    } }
}

fn render_repricing_form(session: &Session, product: &str, basis: &str, input: FormInput<'_>) -> Markup {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let bases = [("year", staff.a_year), ("day", staff.a_day)];
    let bases = bases.map(|(name, label)| (name.to_owned(), label.to_owned()));
    let fields = html! {
        @if basis == REFERENCE_RATE_BASIS {
            p.quiet { (strings.reprice_floating_help) }
            input type="hidden" name="basis" value=(REFERENCE_RATE_BASIS);
            (input.render_required_field(strings.new_reference_rate, "rate", FormFieldKind::Decimal, ""))
        } @else {
            p.quiet { (strings.reprice_fixed_help) }
            (input.render_required_field(staff.rate_percent, "rate", FormFieldKind::Decimal, ""))
            (input.render_select(staff.rate_per, "basis", &bases, basis))
        }
        (input.render_required_field(staff.from_day, "from", FormFieldKind::Date, ""))
        (input.render_optional_field(staff.reason, "reason", FormFieldKind::Text, ""))
        button { (strings.reprice) }
    };
    layout::render_post_form(session, &format!("/console/products/{product}/reprice"), &fields)
}

/// Registers the product's next version, from the form's rate, basis and date. Returns the confirmation.
fn reprice_product(
    books: &dyn Connection,
    id: u128,
    [rate, basis, from]: &[String; 3],
) -> Result<String, ActionError> {
    let messages = MessageCatalog::current();
    let (percent, day) =
        (input::parse_percent_field("rate", rate)?, forms::parse_required_date(from, "from")?);
    let stored = books.products(vec![id])?.pop().flatten().and_then(|stored| stored.product);
    let mut product = stored
        .ok_or_else(|| FormError::for_field("", fill!(messages.staff_pages.no_product, product = id)))?;
    let pricing = &mut product.pricing;
    match (basis.as_str(), pricing.floating_rate) {
        (REFERENCE_RATE_BASIS, Some(floating)) => {
            pricing.floating_rate = Some(FloatingRate { reference: percent, from: day, ..floating });
        }
        ("year", None) => pricing.repricing = Some(Repricing { rate: Rate::annual(percent), from: day }),
        ("day", None) => pricing.repricing = Some(Repricing { rate: Rate::daily(percent), from: day }),
        _ => return Err(FormError::for_field("", messages.loan_servicing.rate_kind_changed).into()),
    }
    let TimestampedStatus { timestamp, status } = books.put_product(product)?;
    let outcome =
        check_outcome(CommandOutcome::from(&TimestampedStatus { timestamp, status: status.name() }))?;
    Ok(confirmation_message(&outcome, &fill!(messages.loan_servicing.repriced, day)))
}

pub(super) async fn submit(Path(product): Path<String>, posted: PostedForm) -> PageResult {
    let (session, id) = (&posted.session, parse_path_id(&product)?);
    let back = format!("/console/products/{id}");
    // A product version has no idempotency key, so an old form would undo a later repricing.
    if let Some(page) = posted.response_if_already_processed(&back)? {
        return Ok(page);
    }
    let fields = ["rate", "basis", "from"].map(|name| posted.field_text(name).to_owned());
    let result = run_action(session, move |books| reprice_product(books, id, &fields)).await;
    if let Err(error) = &result
        && let Some(pending_approval) =
            attach_reason_to_proposal(session, error, posted.field_text("reason")).await
    {
        return Ok(pending_approval);
    }
    Ok(match result? {
        Ok(message) => {
            posted.mark_processed();
            redirect_with_flash(session, &back, &message)
        }
        Err(error) => {
            let (number, input) = (id.to_string(), FormInput::from_rejected_form(&posted, &error));
            let title =
                format!("{}: {}", session.messages().loan_servicing.reprice, show::product_name(&number));
            render_rejected_form_page(
                session,
                &title,
                &back,
                &error,
                &render_repricing_form(session, &number, posted.field_text("basis"), input),
            )
        }
    })
}
