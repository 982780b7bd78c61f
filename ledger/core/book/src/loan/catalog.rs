//! Decides whether a version of a loan product can be registered. See [`catalog`](crate::catalog).

use fen_loans::product::{PRODUCTS_MAX, Product};
use fen_loans::product_status::ProductStatus;

/// What a catalogue of loan products has that bears on one product.
#[derive(Clone, Copy, Debug)]
pub struct LoanCatalog<'a> {
    /// The product's registered versions, oldest first.
    pub versions: &'a [Product],
    /// The number of registered products.
    pub product_count: usize,
    /// Whether a registered product has the same control accounts.
    pub has_colliding_id: bool,
    /// Whether one of the product's control accounts exists.
    pub has_control_account: bool,
}

impl LoanCatalog<'_> {
    /// Returns the result of registering a version of the product.
    pub fn status_of(&self, product: &Product) -> ProductStatus {
        let current = self.versions.last();
        let changes_ledger = current.is_some_and(|current| current.ledger != product.ledger);
        let errors =
            [product.first_validation_error(), changes_ledger.then_some(ProductStatus::LedgerMustNotChange)];
        if let Some(first) = errors.into_iter().flatten().min() {
            return first;
        }
        // A funder's position selects its account.
        let reassigns_funder = |version: &Product| {
            version.funders.iter().zip(&product.funders).any(|(before, after)| before.id != after.id)
        };
        match current {
            Some(_) if self.versions.iter().any(reassigns_funder) => ProductStatus::FundersMustKeepTheirPlace,
            Some(current) if current == product => ProductStatus::Exists,
            None if self.has_colliding_id => ProductStatus::IdCollides,
            None if self.product_count >= PRODUCTS_MAX => ProductStatus::TooManyProducts,
            None if self.has_control_account => ProductStatus::ControlAccountExists,
            Some(_) | None => ProductStatus::Created,
        }
    }
}
