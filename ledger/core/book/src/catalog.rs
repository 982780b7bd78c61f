//! Decides whether a version of a product can be registered.
//!
//! The rules need only a few facts about the products that are registered already. A book takes them from its state. A
//! cluster takes them from its directory, which must not store a product that its shards would reject.

use crate::Behaviour;
use crate::agreement::status::AgreementStatus;
use crate::deposit::product::DepositProduct;
use crate::loan::product::Product;
use crate::loan::product_status::ProductStatus;
use fen_deposits::DepositStatus;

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
            None if self.product_count >= crate::loan::product::PRODUCTS_MAX => {
                ProductStatus::TooManyProducts
            }
            None if self.has_control_account => ProductStatus::ControlAccountExists,
            Some(_) | None => ProductStatus::Created,
        }
    }
}

/// What a catalogue of deposit products has that bears on one product.
#[derive(Clone, Copy, Debug)]
pub struct DepositCatalog<'a> {
    /// The product's current version.
    pub current: Option<&'a DepositProduct>,
    /// The number of registered versions, of all products.
    pub version_count: usize,
    /// Whether one of the product's control accounts exists.
    pub has_control_account: bool,
}

impl DepositCatalog<'_> {
    /// Returns the result of registering a version of the product.
    pub fn status_of(&self, product: &DepositProduct, behaviour: Behaviour) -> AgreementStatus {
        if let Some(status) = product.first_validation_error() {
            return status;
        }
        let (terms, checks_end_terms) = (&product.terms, behaviour.validates_deposit_end_terms());
        if checks_end_terms && let Err(status) = terms.check_withdrawal_and_maturity_terms() {
            return AgreementStatus::Terms(status);
        }
        match self.current {
            Some(current) if current == product => AgreementStatus::Exists,
            Some(current) if current.ledger != product.ledger => AgreementStatus::LedgerMustNotChange,
            // The ledger has no way of knowing which savings withdrawals were made with notice.
            None if checks_end_terms && terms.early.is_some() && terms.term.is_none() => {
                AgreementStatus::Terms(DepositStatus::TermMissing)
            }
            None if self.has_control_account => AgreementStatus::ControlAccountExists,
            Some(_) | None if self.version_count >= crate::deposit::PRODUCTS_MAX => {
                AgreementStatus::TooManyProducts
            }
            Some(_) | None => AgreementStatus::Created,
        }
    }
}
