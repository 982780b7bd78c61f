//! The forms that make a payment, and that create, post or release a reservation.

use super::forms::{FieldKind, FormInput};
use crate::layout;
use crate::session::Session;
use fen_access::role::Permission;
use maud::{Markup, html};

/// Renders the form for paying from an account.
pub(super) fn pay_form(session: &Session, account: &str, ledger: u32, input: FormInput<'_>) -> Markup {
    let strings = &session.messages().staff;
    let fields = html! {
        (payment_fields(session, ledger, input, session.customers.is_some()))
        button { (strings.pay) }
    };
    layout::form(session, &format!("/console/accounts/{account}/pay"), &fields)
}

/// Renders the form for reserving funds on an account.
pub(super) fn reserve_form(session: &Session, account: &str, ledger: u32, input: FormInput<'_>) -> Markup {
    let strings = &session.messages().staff;
    let fields = html! {
        (payment_fields(session, ledger, input, false))
        (input.optional(strings.hours, "hours", FieldKind::Count, ""))
        button { (strings.reserve) }
    };
    layout::form(session, &format!("/console/accounts/{account}/reserve"), &fields)
}

fn payment_fields(session: &Session, ledger: u32, input: FormInput<'_>, has_purpose: bool) -> Markup {
    let (strings, people) = (&session.messages().staff, &session.messages().people);
    html! {
        input type="hidden" name="ledger" value=(ledger);
        (input.field(people.payee, "to", FieldKind::Text, ""))
        (input.field(strings.amount, "amount", FieldKind::Amount(ledger), ""))
        @if has_purpose { (input.optional(people.purpose, "purpose", FieldKind::Text, "")) }
        (input.optional(strings.reference, "reference", FieldKind::Id, ""))
    }
}

/// Renders the forms that post or release a reservation.
pub(super) fn reservation_forms(session: &Session, reservation: &str) -> Markup {
    let labels = &session.messages().staff;
    if !session.may(Permission::Pay) {
        return html! {};
    }
    let pay = html! {
        (FormInput::default().optional(labels.amount_or_all, "amount", FieldKind::Sum, ""))
        button { (labels.pay) }
    };
    html! {
        (layout::form(session, &format!("/console/transfers/{reservation}/post"), &pay))
        (layout::form(session, &format!("/console/transfers/{reservation}/release"),
            &html! { button.plain { (labels.release) } }))
    }
}
