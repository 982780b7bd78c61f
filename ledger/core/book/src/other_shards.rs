//! The queries with which a cluster divides a product's limits among its shards. Each command then carries the other
//! shards' part in [`CrossShardFacts::remote_usage`](crate::CrossShardFacts::remote_usage).
//!
//! Shards share a model's sandbox limits in the same way as a loan product's limits. The
//! [sandbox id](crate::decision::CreditDecision::sandbox_id) takes the place of the product id, and the quantities are the
//! amount and the number of approvals.

use crate::context::ProductUsage;
use crate::quantity::AccountId;
use crate::{Book, ProductNumber};

/// The account named by the copies of a consent withdrawal that a cluster sends to all shards. No account can have this id.
pub const CONSENT_COPY_ACCOUNT: AccountId = AccountId::MAX;

impl Book {
    /// Returns what this book has lent under a product, or approved in a sandbox.
    pub fn product_usage(&self, product: ProductNumber) -> ProductUsage {
        self.loan_product_usage(product, self.behaviour().counts_takings_loans_in_limits())
            .unwrap_or_else(|| self.credit_decisions.sandbox_usage(product.get()))
    }

    /// Returns a product's limits on the quantities of [`ProductUsage`].
    pub fn product_limits(&self, product: ProductNumber) -> [Option<i128>; 2] {
        self.loans.product(product).map_or([None; 2], |product| {
            let limits = &product.limits;
            [limits.exposure.map(fen_loans::money::Money::get), limits.borrowers.map(i128::from)]
        })
    }

    /// Returns whether any product has such a limit.
    pub fn has_product_limits(&self) -> bool {
        !self.loans.limited_products.is_empty()
    }

    /// Returns the products that have such a limit, in id order.
    pub fn limited_products(&self) -> impl Iterator<Item = ProductNumber> {
        self.loans.limited_products.iter().copied()
    }
}
