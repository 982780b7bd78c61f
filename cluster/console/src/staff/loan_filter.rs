//! The filter by product, officer and branch that the work list and the portfolio reports share.

use super::forms::{FormFieldKind, FormInput};
use super::products;
use super::show;
use crate::error::Error;
use crate::layout;
use crate::session::Session;
use fen_book::collections::LoanFilter;
use fen_ledger::ProductNumber;
use maud::{Html, html};

/// Parses the filter. An empty field selects all loans.
pub(super) fn parse(session: &Session) -> Result<LoanFilter, Error> {
    let text = |name: &str| session.optional_parameter(name);
    let product = text("product").map(|product| show::parse_path_id(&product)).transpose()?;
    Ok(LoanFilter {
        product_ids: product.map(|id| vec![ProductNumber(id)]),
        officer: text("officer"),
        branch: text("branch"),
    })
}

/// Renders the filter's fields.
pub(super) async fn render_filter_fields(session: &Session) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    let selected = session.parameter("product");
    let mut ids: Vec<String> =
        products::cached_product_choices(session).await.into_iter().map(|product| product.id).collect();
    if !selected.is_empty() && !ids.iter().any(|id| id == selected) {
        ids.push(selected.to_owned());
    }
    let mut choices = vec![(String::new(), strings.all.to_owned())];
    choices.extend(ids.iter().map(|id| (id.clone(), show::product_name(id))));
    let input = FormInput::default();
    html! {
        (layout::render_select(staff.product, "product", &choices, selected))
        (input.render_optional_field(strings.officer, "officer", FormFieldKind::Text, session.parameter("officer")))
        (input.render_optional_field(strings.branch, "branch", FormFieldKind::Text, session.parameter("branch")))
    }
}
