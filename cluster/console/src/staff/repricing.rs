//! Reprices the open loans of a product, by registering a new version of it.

use super::forms::{Done, FormFieldKind, FormInput, PageResult, rejected_page, run_setting_form};
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::PostedForm;
use crate::session::Session;
use axum::extract::Path;
use fen_access::Operation;
use fen_connection::Connection;
use fen_ledger::ProductNumber;
use fen_workflows::repricing::{self, NewRate, RepricingError};
use maud::{Html, html};
use serde_json::Value;

/// The basis of a new reference rate. A fixed rate has the basis `year` or `day`.
const REFERENCE_RATE_BASIS: &str = "reference";

/// Renders the form as an action on a product's page, if the user may submit it.
pub(super) fn render_form_if_permitted(session: &Session, product: &Value) -> Html {
    let basis = if product["floating"].is_object() {
        REFERENCE_RATE_BASIS
    } else if product["daily_rate"].is_string() || product["rate_per"] == "day" {
        "day"
    } else {
        "year"
    };
    let id = product["id"].as_str().unwrap_or_default();
    html! { @if session.has_permission(Operation::PutProduct.permission()) {
        (layout::render_action(session.messages().loan_servicing.reprice, &render_repricing_form(session, id, basis, FormInput::default())))
    } }
}

fn render_repricing_form(session: &Session, product: &str, basis: &str, input: FormInput<'_>) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);

    let fields = html! {
        @if basis == REFERENCE_RATE_BASIS {
            p.quiet { (strings.reprice_floating_help) }
            input type="hidden" name="rate_per" value=(REFERENCE_RATE_BASIS);
            (input.render_required_field(strings.new_reference_rate, "rate", FormFieldKind::Text, ""))
        } @else {
            p.quiet { (strings.reprice_fixed_help) }
            (input.render_rate_fields(basis, true))
        }
        (input.render_required_field(staff.from_day, "from", FormFieldKind::Date, ""))
        (input.render_optional_field(staff.reason, "reason", FormFieldKind::Text, ""))
        button { (strings.reprice) }
    };
    layout::render_post_form(session, &format!("/console/products/{product}/reprice"), &fields)
}

/// Registers the product's next version, from the form's rate, basis and date.
fn reprice_product(books: &dyn Connection, form: &PostedForm, id: u128) -> Result<Done, Error> {
    let messages = MessageCatalog::current();
    let day = form.date("from")?;
    let kind_changed = || Error::for_field("", messages.loan_servicing.rate_kind_changed);
    let rate = match form.field_text("rate_per") {
        REFERENCE_RATE_BASIS => NewRate::parse_reference("rate", form.field_text("rate"))?,
        "year" | "day" => NewRate::Fixed(form.rate("rate")?),
        _ => return Err(kind_changed()),
    };
    let outcome =
        repricing::reprice_product(books, ProductNumber(id), rate, day)?.map_err(|error| match error {
            RepricingError::ProductNotFound | RepricingError::UnknownTerms => {
                Error::for_field("", fill!(messages.staff_pages.no_product, product = id))
            }
            RepricingError::RateIsFixed | RepricingError::RateFloats => kind_changed(),
        })?;
    Done::of(outcome, format!("/console/products/{id}"), &fill!(messages.loan_servicing.repriced, day))
}

pub(super) async fn submit(Path(product): Path<String>, posted: PostedForm) -> PageResult {
    let (session, id) = (&posted.session, parse_path_id(&product)?);
    let (back, number) = (format!("/console/products/{id}"), id.to_string());
    let title = format!("{}: {}", session.messages().loan_servicing.reprice, show::product_name(&number));
    let result = run_setting_form(&posted, &back, move |books, form| reprice_product(books, form, id)).await;
    result.or_else(|error| {
        rejected_page(&posted, &title, &back, error, |input| {
            render_repricing_form(session, &number, posted.field_text("rate_per"), input)
        })
    })
}
