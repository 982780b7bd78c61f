//! Effects of changes to a product, term by term, and to grants.

use super::format_amount;
use crate::Gateway;
use fen_access::access::AccessCommand;
use fen_access::request::ProposalEffect;
use fen_access::{AccessControl, Principal, Role, Scope};
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::product::Product;
use fen_json::product_reply::ProductResponse;
use fen_node::directory::Directory;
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

impl Gateway {
    /// Returns the terms of a product version that differ from the current version, or all terms of a new
    /// product.
    pub(crate) fn product_effects(&self, product: &Product) -> Vec<ProposalEffect> {
        let current = self.lookup_products(&[product.id]).pop().flatten();
        let (is_new, ledger) = (current.is_none(), product.ledger.get());
        let before = current.as_ref().map(product_terms_by_name).unwrap_or_default();
        let after = product_terms_by_name(&ProductResponse { product: product.clone(), version: 0 });
        let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        let changed = names.into_iter().filter(|name| before.get(*name) != after.get(*name));
        let effect = |name: &String| ProposalEffect {
            subject: format!("product {}: {}", product.id, name.replace('_', " ")),
            value_before: if is_new {
                "no product".to_owned()
            } else {
                format_term(name, before.get(name), ledger)
            },
            value_after: format_term(name, after.get(name), ledger),
        };
        changed.map(effect).collect()
    }
}

/// Returns the effect of a deposit product, which is shown as a whole rather than by term.
pub(super) fn deposit_product_effects(
    directory: &Directory,
    product: &DepositProduct,
) -> Vec<ProposalEffect> {
    let is_known = directory.products.iter().any(|known| known.id == product.id.to_string());
    let before = if is_known { "the current version" } else { "no product" };
    let subject = format!("deposit product {}", product.id);
    vec![ProposalEffect { subject, value_before: before.to_owned(), value_after: "this version".to_owned() }]
}

/// Returns a principal's roles before and after a grant or revocation.
pub(crate) fn effects_of_grant(access: &AccessControl, command: &AccessCommand) -> Vec<ProposalEffect> {
    let (AccessCommand::Grant { principal, .. } | AccessCommand::Revoke { principal, .. }) = command;
    let held: Vec<(Role, &Scope)> = active_roles(access, principal);
    let describe = |roles: &[(Role, &Scope)]| {
        let descriptions: Vec<String> = roles.iter().map(|(role, scope)| scope.describe(*role)).collect();
        if descriptions.is_empty() { "no role".to_owned() } else { descriptions.join("; ") }
    };
    let mut after = held.clone();
    match command {
        AccessCommand::Grant { role, scope, .. } => {
            after.retain(|(known, _)| known != role);
            after.push((*role, scope));
        }
        AccessCommand::Revoke { role, .. } => {
            after.retain(|(known, _)| role.is_some_and(|role| role != *known));
        }
    }
    vec![ProposalEffect {
        subject: format!("roles of {principal}"),
        value_before: describe(&held),
        value_after: describe(&after),
    }]
}

fn active_roles<'a>(access: &'a AccessControl, principal: &Principal) -> Vec<(Role, &'a Scope)> {
    let held =
        access.grants().iter().filter(|grant| grant.revoked_at.is_none() && grant.principal == *principal);
    held.map(|grant| (grant.role, &grant.scope)).collect()
}
