//! Effects of a new version of a loan product, term by term.

use super::{Effect, format_amount};
use crate::product_reply::ProductResponse;
use fen_book::loan::product::Product;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The terms that are monetary amounts.
const MONETARY_TERMS: [&str; 3] = ["amount_min", "amount_max", "exposure"];

/// Fields that are metadata rather than terms.
const METADATA_FIELDS: [&str; 5] = ["id", "ledger", "product_version", "defaults", "left_to_loans"];

/// Formats a term's value for display.
fn format_term(name: &str, value: Option<&Value>, ledger: u32) -> String {
    match value {
        None | Some(Value::Null) => "not specified".to_owned(),
        Some(Value::String(text)) => {
            let minor = text.parse().ok().filter(|_| MONETARY_TERMS.contains(&name));
            let rate = if name.starts_with("rate_m") || name.ends_with("_rate") { " %" } else { "" };
            minor.map_or_else(|| text.replace('_', " ") + rate, |minor| format_amount(ledger, minor))
        }
        Some(value) => value.to_string().replace(['"', '{', '}'], "").replace('_', " "),
    }
}

fn product_terms_by_name(view: &ProductResponse) -> BTreeMap<String, Value> {
    let Value::Object(terms) = view.to_json_object() else { return BTreeMap::new() };
    terms.into_iter().filter(|(name, _)| !METADATA_FIELDS.contains(&name.as_str())).collect()
}

/// Returns the terms of a product version that differ from the current version, or all terms of a new
/// product.
pub fn product_effects(current: Option<&ProductResponse>, product: &Product) -> Vec<Effect> {
    let (is_new, ledger) = (current.is_none(), product.ledger.get());
    let before = current.map_or_default(product_terms_by_name);
    let after = product_terms_by_name(&ProductResponse { product: product.clone(), version: 0 });
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let changed = names.into_iter().filter(|name| before.get(*name) != after.get(*name));
    let effect = |name: &String| {
        let old = if is_new { "no product".to_owned() } else { format_term(name, before.get(name), ledger) };
        let subject = format!("product {}: {}", product.id, name.replace('_', " "));
        Effect::new(subject, old, format_term(name, after.get(name), ledger))
    };
    changed.map(effect).collect()
}
