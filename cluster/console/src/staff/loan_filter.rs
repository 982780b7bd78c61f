//! The filter by product, officer and branch that the work list and the portfolio reports share.

use super::forms::{FormFieldKind, FormInput};
use super::products;
use super::show::{self, PageQuery, query_param};
use crate::error::Error;
use crate::layout;
use crate::session::Session;
use fen_book::collections::LoanFilter;
use fen_ledger::ProductNumber;
use maud::{Markup, html};
use std::fmt::Write as _;

/// Parses the filter. An empty field selects all loans.
pub(super) fn parse(query: &PageQuery) -> Result<LoanFilter, Error> {
    let text = |name: &str| Some(query_param(query, name).to_owned()).filter(|text| !text.is_empty());
    let product = text("product").map(|product| show::parse_path_id(&product)).transpose()?;
    Ok(LoanFilter {
        product_ids: product.map(|id| vec![ProductNumber(id)]),
        officer: text("officer"),
        branch: text("branch"),
    })
}

/// Renders the filter's fields.
pub(super) async fn render_filter_fields(session: &Session, query: &PageQuery) -> Markup {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    let selected = query_param(query, "product");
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
        (input.render_optional_field(strings.officer, "officer", FormFieldKind::Text, query_param(query, "officer")))
        (input.render_optional_field(strings.branch, "branch", FormFieldKind::Text, query_param(query, "branch")))
    }
}

/// Returns the address of a page with the current query, in which `changes` replace or add parameters. Empty
/// parameters are left out.
pub(super) fn url_with_query_changes(path: &str, query: &PageQuery, changes: &[(&str, &str)]) -> String {
    let kept = query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let kept = kept.filter(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
    let parameters = kept.chain(changes.iter().copied()).filter(|(_, value)| !value.is_empty());
    let parameters: Vec<String> = parameters
        .map(|(name, value)| format!("{}={}", percent_encode(name), percent_encode(value)))
        .collect();
    if parameters.is_empty() { path.to_owned() } else { format!("{path}?{}", parameters.join("&")) }
}

/// Percent-encodes a query parameter.
fn percent_encode(text: &str) -> String {
    let mut out = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._".contains(&byte) {
            out.push(char::from(byte));
        } else {
            write!(out, "%{byte:02X}").expect("writing to a string cannot fail");
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_preserve_and_encode_the_loan_filter() {
        let pairs = [("after", "1"), ("branch", "北 &"), ("officer", "")];
        let query =
            axum::extract::Query(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
        assert_eq!(
            url_with_query_changes("/list", &query, &[("after", "2")]),
            "/list?branch=%E5%8C%97%20%26&after=2"
        );
    }
}
