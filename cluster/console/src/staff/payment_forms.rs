//! The forms that make a payment, and that create, post or release a reservation.

use super::customer_changes::render_request_id_field;
use super::forms::{FormFieldKind, FormInput};
use crate::layout;
use crate::session::Session;
use fen_access::role::Permission;
use maud::{Html, html};

/// Renders the form that pays from an account, or that reserves funds on it.
pub(super) fn render_payment_form(
    session: &Session,
    account: &str,
    ledger: u32,
    is_reservation: bool,
    input: FormInput<'_>,
) -> Html {
    let (strings, people) = (&session.messages().staff_pages, &session.messages().customer_pages);
    let (verb, title) = if is_reservation { ("reserve", strings.reserve) } else { ("pay", strings.pay) };
    let fields = html! {
        input type="hidden" name="ledger" value=(ledger);
        (input.render_required_field(people.payee, "to", FormFieldKind::Text, ""))
        (input.render_required_field(strings.amount, "amount", FormFieldKind::Amount(ledger), ""))
        @if !is_reservation && session.customer_file.is_some() {
            (render_request_id_field(session))
            (input.render_optional_field(people.purpose, "purpose", FormFieldKind::Text, ""))
        }
        (input.render_optional_field(strings.reference, "reference", FormFieldKind::Text, ""))
        @if is_reservation { (input.render_optional_field(strings.hours, "hours", FormFieldKind::Integer, "")) }
        button { (title) }
    };
    layout::render_post_form(session, &format!("/console/accounts/{account}/{verb}"), &fields)
}

/// Renders the forms that post or release a reservation.
pub(super) fn render_post_and_void_forms(session: &Session, reservation: &str) -> Html {
    let labels = &session.messages().staff_pages;
    if !session.has_permission(Permission::Pay) {
        return html! {};
    }
    let pay = html! {
        (FormInput::default().render_optional_field(labels.amount_or_all, "amount", FormFieldKind::Decimal, ""))
        button { (labels.pay) }
    };
    html! {
        (layout::render_post_form(session, &format!("/console/transfers/{reservation}/post"), &pay))
        (layout::render_post_form(session, &format!("/console/transfers/{reservation}/release"),
            &html! { button.plain { (labels.release) } }))
    }
}
