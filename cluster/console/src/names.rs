//! Adds customer names next to customer numbers on every page.
//!
//! Pages are rendered with numbers and a placeholder where each name belongs. Before a page is sent, all of
//! its names are fetched in one query with the viewer's permissions. Pages therefore need no knowledge of
//! names, and users who may not see names see only numbers.
//!
//! **Invariants.** A placeholder is an HTML comment that only this module can emit, because templates escape
//! text. If a customer has no name or the query fails, the placeholder renders as nothing.

use crate::session::Session;
use fen_access::role::Permission;
use maud::{Html, html};
use std::collections::{BTreeSet, HashMap};

const PLACEHOLDER_START: &str = "<!--customer ";
const PLACEHOLDER_END: &str = "-->";

/// Returns the placeholder for a customer's name.
pub(crate) fn customer_name_placeholder(customer: u64) -> Html {
    Html::from_already_escaped(format!("{PLACEHOLDER_START}{customer}{PLACEHOLDER_END}"))
}

/// Returns the customer numbers in a page's placeholders.
fn customer_ids_in_placeholders(page: &str) -> BTreeSet<u64> {
    let placeholders =
        page.split(PLACEHOLDER_START).skip(1).filter_map(|rest| rest.split_once(PLACEHOLDER_END));
    placeholders.filter_map(|(number, _)| number.parse().ok()).collect()
}

/// Replaces a page's placeholders with these names.
fn replace_placeholders(page: &str, names: &HashMap<u64, String>) -> String {
    let mut parts = page.split(PLACEHOLDER_START);
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (number, rest) = part.split_once(PLACEHOLDER_END).unwrap_or(("", part));
        if let Some(name) = number.parse().ok().and_then(|number: u64| names.get(&number)) {
            out.push_str(&html! { " " span.person { (name) } }.into_string());
        }
        out.push_str(rest);
    }
    out
}

/// Inserts customer names into a page.
pub(crate) async fn insert_customer_names(session: &Session, page: &str) -> String {
    let customers = Vec::from_iter(customer_ids_in_placeholders(page));
    if customers.is_empty() || !session.has_permission(Permission::ReadCustomers) {
        return page.to_owned();
    }
    let names = session.query_customer_file(move |file| file.lookup_available_names(&customers)).await;
    replace_placeholders(page, &names.ok().flatten().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_replace_placeholders_and_are_escaped() {
        let page = html! { p { "1" (customer_name_placeholder(1)) ", 2" (customer_name_placeholder(2)) " <!--customer 3-->" } }
            .into_string();
        assert_eq!(
            customer_ids_in_placeholders(&page),
            [1, 2].into(),
            "user input must not be treated as a placeholder"
        );
        let names = HashMap::from([(1, "<b>Anna".to_owned())]);
        assert_eq!(
            replace_placeholders(&page, &names),
            "<p>1 <span class=\"person\">&lt;b&gt;Anna</span>, 2 &lt;!--customer 3--&gt;</p>"
        );
    }
}
