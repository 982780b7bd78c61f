//! Decides whether a version of a deposit product can be registered. See [`catalog`](crate::catalog).

use super::PRODUCTS_MAX;
use super::product::DepositProduct;
use crate::Behaviour;
use crate::status::agreement::AgreementStatus;
use fen_deposits::DepositStatus;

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
            Some(_) | None if self.version_count >= PRODUCTS_MAX => AgreementStatus::TooManyProducts,
            Some(_) | None => AgreementStatus::Created,
        }
    }
}
