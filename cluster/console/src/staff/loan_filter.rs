//! The filter by product, officer and branch that the work list and the portfolio reports share.

use super::forms::{FormFieldKind, FormInput};
use super::products;
use super::show;
use crate::error::Error;
use crate::layout;
use crate::parameters::percent_encode;
use crate::session::Session;
use fen_access::role::Permission;
use fen_book::collections::LoanFilter;
use fen_ledger::ProductNumber;
use maud::{Html, ToHtml, html};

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

/// Links the figures of a report to the loans behind them, with the report's filter.
pub(super) struct LoanLinks {
    /// The parameters that select the report's loans.
    filter: String,
    /// Only the overdue and written-off loans of today can be listed, and only by a user who may read customers.
    may_list: bool,
}

impl LoanLinks {
    pub(super) fn of_page(session: &Session) -> Self {
        let may_list =
            session.has_permission(Permission::ReadCustomers) && session.parameter("as_of").is_empty();
        let all = Self { filter: String::new(), may_list };
        ["product", "officer", "branch"]
            .into_iter()
            .fold(all, |links, name| links.with(name, session.parameter(name)))
    }

    /// Narrows the filter to a product, an officer or a branch.
    pub(super) fn with(&self, name: &str, value: &str) -> Self {
        let parameter =
            if value.is_empty() { String::new() } else { format!("&{name}={}", percent_encode(value)) };
        Self { filter: self.filter.clone() + &parameter, ..*self }
    }

    /// Links a figure to the loans of an ageing bucket, such as `31-60` or `over 90`, or to those that are `written-off`.
    pub(super) fn to_loans(&self, bucket: &str, figure: impl ToHtml) -> Html {
        let list = if bucket == "written-off" { "view" } else { "range" };
        let is_listed = self.may_list && (list == "view" || parse_days_range(bucket).is_some());
        let name = if let Some((first, None)) = parse_days_range(bucket) {
            format!("{first}%2B")
        } else {
            bucket.to_owned()
        };
        let address = format!("/console/collections?{list}={name}{}", self.filter);
        html! { @if is_listed { a href=(address) { (figure) } } @else { (figure) } }
    }
}

/// Parses a range of days past due, such as `31-60`, `91+` or `over 90`, into its first and last day.
pub(super) fn parse_days_range(text: &str) -> Option<(u32, Option<u32>)> {
    if let Some((first, last)) = text.split_once('-') {
        return Some((first.parse().ok()?, Some(last.parse().ok()?)));
    }
    let over = || text.strip_prefix("over ")?.parse::<u32>().ok()?.checked_add(1);
    Some((text.strip_suffix('+').map_or_else(over, |first| first.parse().ok())?, None))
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
