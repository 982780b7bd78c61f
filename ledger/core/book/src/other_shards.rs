//! The `Book` methods through which a cluster supplies facts about other shards with a command, so that the book returns the
//! status that a single ledger would. The facts are derived from the log and are never part of a snapshot.
//!
//! Shards share a model's sandbox limits in the same way as a loan product's limits. The
//! [sandbox id](crate::decision::CreditDecision::sandbox_id) takes the place of the product id, and the quantities are the
//! amount and the number of approvals.

use crate::Book;
use crate::quantity::{AccountId, TransferId};
use fen_loans::product::ProductId;
use std::collections::BTreeSet;

/// The quantities that a loan product limits across all borrowers: the outstanding principal in minor units, and
/// the number of borrowers.
pub type ProductUsage = [i128; 2];

/// The account named by the copies of a consent withdrawal that a cluster sends to all shards. No account can have this id.
pub const CONSENT_COPY_ACCOUNT: AccountId = AccountId::MAX;

impl Book {
    /// Declares the next command's posts of cross-shard reservations whose payee's account is closed.
    pub fn declare_posts_to_closed_payees(&mut self, posts: BTreeSet<TransferId>) {
        self.posts_to_closed_payees = posts;
    }

    /// Sets the part of a product's or a sandbox's limits that other shards hold. It applies until it is set again.
    pub fn set_remote_product_usage(&mut self, product: ProductId, usage: ProductUsage) {
        self.credit_decisions.set_remote_sandbox_usage(product, usage);
        if let Some(versions) = self.loans.products.get_mut(&product) {
            versions.other_shards_limit_usage = usage;
        }
    }

    /// Returns what this book has lent under a product, or approved in a sandbox.
    pub fn product_usage(&self, product: ProductId) -> ProductUsage {
        let versions = self.loans.products.get(&product);
        versions.map_or_else(
            || self.credit_decisions.sandbox_usage(product),
            |versions| [versions.exposure.get(), i128::from(versions.borrower_count)],
        )
    }

    /// Returns a product's limits on the quantities of [`ProductUsage`].
    pub fn product_limits(&self, product: ProductId) -> [Option<i128>; 2] {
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
    pub fn limited_products(&self) -> impl Iterator<Item = ProductId> {
        self.loans.limited_products.iter().copied()
    }
}
