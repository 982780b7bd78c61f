//! The form that opens an account.

use super::forms::{FieldKind, FormInput};
use super::{deposit_products, details};
use crate::layout;
use crate::session::Session;
use fen_access::role::Permission;
use fen_customers::CustomerDetails;
use maud::{Markup, html};

/// Renders the form that opens an account for an existing or a new customer.
pub(super) async fn open_form(session: &Session, customer: Option<u64>, input: FormInput<'_>) -> Markup {
    let (strings, people) = (&session.messages().staff, &session.messages().people);
    if !session.may(Permission::OpenAccounts) {
        return html! {};
    }
    let products = deposit_products::cached(session).await;
    let products = deposit_products::choices(&products, None, people.no_interest);
    let customer = customer.map(|customer| customer.to_string());
    let fields = html! {
        @if customer.is_none() && session.customers.is_some() {
            (details::fields(people, &CustomerDetails::default(), input))
        }
        input type="hidden" name="customer" value=(input.text("customer", customer.as_deref().unwrap_or_default()));
        (input.field(strings.currency, "currency", FieldKind::Text, "CNY"))
        @if !products.is_empty() { (input.choice(people.deposit_product, "product_id", &products, "")) }
        // Only users who may set limits can grant an overdraft.
        @if session.may(Permission::Lend) { (input.optional(strings.overdraft, "limit", FieldKind::Sum, "")) }
        button.plain[customer.is_some()] { (strings.open_account) }
    };
    html! {
        h2 { (if customer.is_some() { strings.open_account } else { strings.open_for_new }) }
        (layout::form(session, "/console/accounts", &fields))
    }
}
