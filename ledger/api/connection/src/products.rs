//! Loan products as a ledger returns them.

use fen_book::loan::product::Product;
use fen_json::product_reply::{ProductResponse, parse_product};
use fen_ledger::past::HistorySource as _;
use fen_ledger::{Ledger, LedgerError, ProductNumber};
use serde_json::{Value, json};

/// The current version of a loan product.
#[derive(Clone, PartialEq, Debug)]
pub struct StoredProduct {
    /// The product, or `None` if a cluster returned terms that this release does not support.
    pub product: Option<Product>,
    /// The loan product's version and terms as JSON, with the field names of `lookup_products`.
    pub version_and_terms_json: Value,
}

impl StoredProduct {
    /// Returns the request that looks up products on a cluster, which serves this query only as a line of `fen
    /// exec` input.
    pub fn build_lookup_request(ids: &[ProductNumber]) -> String {
        let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
        json!({"op": "lookup_products", "ids": ids}).to_string()
    }

    /// Parses a cluster's response to [`Self::build_lookup_request`]. Returns `None` if it is malformed.
    pub fn parse_response(line: &str) -> Option<Vec<Option<Self>>> {
        let response: Value = serde_json::from_str(line).ok()?;
        let stored = |fields: &Value| {
            (!fields.is_null())
                .then(|| Self { product: parse_product(fields), version_and_terms_json: fields.clone() })
        };
        Some(response.get("results")?.as_array()?.iter().map(stored).collect())
    }
}

impl From<ProductResponse> for StoredProduct {
    fn from(response: ProductResponse) -> Self {
        Self { version_and_terms_json: response.to_json_object(), product: Some(response.product) }
    }
}

/// Returns the current version of each product, or `None` for an unknown id.
pub(crate) fn lookup_products(
    ledger: &Ledger,
    ids: Vec<ProductNumber>,
) -> Result<Vec<Option<ProductResponse>>, LedgerError> {
    ledger.look(move |book| {
        let loans = book.loans();
        let lookup = |id: &ProductNumber| {
            let (product, version) = (loans.product(*id)?.clone(), loans.product_version(*id)?);
            Some(ProductResponse { product, version })
        };
        ids.iter().map(lookup).collect()
    })
}
