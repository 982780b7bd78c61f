//! Deposit products as presented for selection, by rate and term.

use crate::bank_settings::BankSettings;
use crate::i18n::{MessageCatalog, fill};
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use fen_connection::{Connection, ConnectionError, report_query};
use fen_json::agreement_reply::DepositProductResponse;
use fen_terms::shown::{currency, decimal};
use serde_json::Value;

/// The maximum number of products in a selection list. With more, the user enters the id.
const PRODUCT_CHOICES_MAX: usize = 50;

pub(super) fn load_deposit_products(
    connection: &dyn Connection,
) -> Result<Vec<DepositProductResponse>, ConnectionError> {
    Ok(connection.run_report(report_query::DepositProducts(()))?.into_iter().flatten().collect())
}

/// Returns all deposit products. Empty while the lookup is still running.
pub(super) async fn cached_deposit_products(session: &Session) -> Vec<DepositProductResponse> {
    let found =
        session.cached_aggregate("deposit products", FreshnessPolicy::UntilChanged, load_deposit_products);
    found.await.ok().and_then(|found| found.value().cloned()).unwrap_or_default()
}

/// Formats the rate, such as `0.35 %`, or the lowest and highest of several rates.
fn format_rate_range(terms: &Value) -> String {
    let single_rate = terms["annual_rate"].as_str().map(str::to_owned);
    let tiers = terms["tiers"].as_array().into_iter().flatten();
    let tiers: Vec<&str> = tiers.filter_map(|tier| tier["annual_rate"].as_str()).collect();
    let rate_range = || match &tiers[..] {
        [first, .., last] => Some(format!("{} – {}", decimal(first), decimal(last))),
        _ => None,
    };
    single_rate
        .map(|rate| decimal(&rate))
        .or_else(rate_range)
        .map_or_else(String::new, |rates| format!("{rates} %"))
}

/// Formats the product's fixed term, or returns `None` for an instant-access product.
pub(super) fn format_fixed_term(product: &DepositProductResponse) -> Option<String> {
    let (term, strings) = (&product.terms["term"], &MessageCatalog::current().customer_pages);
    let months = term["months"].as_u64().map(|months| fill!(strings.for_months, months));
    months.or_else(|| term["matures_on"].as_str().map(|day| fill!(strings.until_day, day)))
}

/// Returns the products in one currency or in all as (id, label) pairs. Empty if there are none or too many.
pub(super) fn deposit_product_choices(
    products: &[DepositProductResponse],
    ledger: Option<u32>,
    empty_label: &str,
) -> Vec<(String, String)> {
    let offered: Vec<&DepositProductResponse> =
        products.iter().filter(|product| ledger.is_none_or(|ledger| product.ledger == ledger)).collect();
    if !(1..=PRODUCT_CHOICES_MAX).contains(&offered.len()) {
        return Vec::new();
    }
    let settings = BankSettings::current();
    let line = |product: &&DepositProductResponse| {
        let term = format_fixed_term(product)
            .unwrap_or_else(|| MessageCatalog::current().customer_pages.any_time.to_owned());
        let parts = [currency(product.ledger), format_rate_range(&product.terms), term];
        let name = settings.deposit_product_name(&product.product_id).unwrap_or(&product.product_id);
        (product.product_id.clone(), format!("{name}: {}", parts.join(", ")))
    };
    std::iter::once((String::new(), empty_label.to_owned())).chain(offered.iter().map(line)).collect()
}
