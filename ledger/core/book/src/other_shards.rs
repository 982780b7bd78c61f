//! The `Book` methods through which a cluster supplies facts about other shards with a command, so that the book returns the
//! status that a single ledger would. The facts are derived from the log and are never part of a snapshot.

use crate::book::Book;
use crate::loan::product::ProductId;
use crate::quantity::TransferId;
use std::collections::BTreeSet;

/// The quantities that a loan product limits across all borrowers: the outstanding principal in minor units, and
/// the number of borrowers.
pub type ProductUsage = [i128; 2];

impl Book {
    /// Declares the next command's posts of cross-shard reservations whose payee's account is closed.
    pub fn declare_posts_to_closed_payees(&mut self, posts: BTreeSet<TransferId>) {
        self.posts_to_closed_payees = posts;
    }

    /// Sets the part of a product's limits that other shards hold. It applies until it is set again.
    pub fn set_remote_product_usage(&mut self, product: ProductId, usage: ProductUsage) {
        if let Some(versions) = self.loans.products.get_mut(&product) {
            versions.other_shards_limit_usage = usage;
        }
    }

    /// Returns what this book has lent under a product.
    pub fn product_usage(&self, product: ProductId) -> ProductUsage {
        let versions = self.loans.products.get(&product);
        versions.map_or([0; 2], |versions| [versions.exposure.get(), i128::from(versions.borrower_count)])
    }

    /// Returns a product's limits on the quantities of [`ProductUsage`].
    pub fn product_limits(&self, product: ProductId) -> [Option<i128>; 2] {
        self.loans.product(product).map_or([None; 2], |product| {
            let limits = &product.limits;
            [limits.exposure.map(crate::loan::money::Money::get), limits.borrowers.map(i128::from)]
        })
    }

    /// Returns whether any product has such a limit.
    pub fn has_product_limits(&self) -> bool {
        self.loans.products.values().any(|versions| {
            let limits = &versions.current().limits;
            limits.exposure.is_some() || limits.borrowers.is_some()
        })
    }
}
