//! The form that opens an account.

use super::customer_changes::render_request_id_field;
use super::forms::{FormFieldKind, FormInput};
use super::{deposit_products, details};
use crate::bank_settings::BankSettings;
use crate::layout;
use crate::session::Session;
use fen_access::role::Permission;
use fen_customers::CustomerDetails;
use maud::{Html, html};

/// Renders the form that opens an account for an existing or a new customer.
pub(super) async fn render_account_opening_form(
    session: &Session,
    customer: Option<u64>,
    input: FormInput<'_>,
) -> Html {
    let (strings, people) = (&session.messages().staff_pages, &session.messages().customer_pages);
    if !session.has_permission(Permission::OpenAccounts) {
        return html! {};
    }
    let products = deposit_products::cached_deposit_products(session).await;
    let products = deposit_products::deposit_product_choices(&products, None, people.no_interest);
    let customer = customer.map(|customer| customer.to_string());
    let currency = BankSettings::current()
        .chart_of_accounts
        .as_ref()
        .map_or("CNY".to_owned(), |chart| chart.currency.to_string());
    let fields = html! {
        @if customer.is_none() && session.customer_file.is_some() {
            (render_request_id_field(session))
            (details::render_detail_fields(people, &CustomerDetails::default(), input))
        }
        input type="hidden" name="customer" value=(input.submitted_or_initial_value("customer", customer.as_deref().unwrap_or_default()));
        (input.render_required_field(strings.currency, "currency", FormFieldKind::Text, &currency))
        @if !products.is_empty() { (input.render_select(people.deposit_product, "product_id", &products, "")) }
        // Only users who may set limits can grant an overdraft.
        @if session.has_permission(Permission::Lend) { (input.render_optional_field(strings.overdraft, "limit", FormFieldKind::Decimal, "")) }
        button.plain[customer.is_some()] { (strings.open_account) }
    };
    html! {
        h2 { (if customer.is_some() { strings.open_account } else { strings.open_for_new }) }
        (layout::render_post_form(session, "/console/accounts", &fields))
    }
}
