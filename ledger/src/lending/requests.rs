//! The ids, arguments and error of the typed lending methods.

use crate::LedgerError;
use fen_book::loan::order::{LoanAction, LoanOperation, Merchant, Opening, OriginationData};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, BusinessDate, LoanNumber, ProductNumber, TransferId};
use fen_terms::Day;

/// Identifies one operation on a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LoanRequest {
    id: TransferId,
    loan: LoanNumber,
    effective_on: Option<Day>,
}

impl LoanRequest {
    /// Creates a request that takes effect on the business date. `id` is its idempotency key, and shares a
    /// namespace with the ids of transfers.
    pub const fn new(id: TransferId, loan: LoanNumber) -> Self {
        Self { id, loan, effective_on: None }
    }

    /// Sets the effective date. It must not follow the business date, which a ledger's first loan sets.
    pub const fn on(self, day: Day) -> Self {
        Self { effective_on: Some(day), ..self }
    }

    /// Returns the operation that this request makes with an action, for a batch or a preview.
    pub fn operation(self, act: LoanAction) -> LoanOperation {
        let effective_on = BusinessDate::new(self.effective_on.map_or(0, Day::number));
        LoanOperation { id: self.id.get(), loan_id: self.loan, effective_on, act }
    }
}

/// A new loan, draw or credit line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewLoan(Opening);

impl NewLoan {
    /// Creates a loan of `amount` minor units, to be disbursed to `account`.
    pub fn new(product: ProductNumber, account: AccountId, amount: Amount) -> Self {
        Self(Opening { product_id: product, account_id: account, amount, ..Opening::default() })
    }

    /// Sets the terms that the product leaves open, such as the rate and the number of instalments.
    pub fn with_terms(self, terms: SpecifiedTerms) -> Self {
        Self(Opening { terms, ..self.0 })
    }

    /// Sets the origination data to store with the loan.
    pub fn with_facts(self, facts: OriginationData) -> Self {
        Self(Opening { facts, ..self.0 })
    }

    /// Pays the disbursement to a merchant instead of the borrower. A credit line has none; each of its draws can.
    pub fn paid_to(self, merchant: Merchant) -> Self {
        Self(Opening { merchant: Some(merchant), ..self.0 })
    }

    /// Returns the argument of [`LoanAction::Disburse`] or [`LoanAction::OpenLine`].
    pub fn into_opening(self) -> Box<Opening> {
        Box::new(self.0)
    }
}

/// The reason why a lending method failed. `E` is the error type of the handle.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LendingError<E = LedgerError> {
    /// The ledger rejected the operation, which had no effect.
    #[error("the loan operation was rejected: {}", .0.name())]
    Rejected(LoanStatus),
    /// The ledger rejected the product.
    #[error("the product was rejected: {}: {}", .0.name(), .0.help())]
    InvalidProduct(ProductStatus),
    /// The outcome is unknown. [`LedgerError::remedy`] indicates whether a retry with the same id can help.
    #[error(transparent)]
    Ledger(#[from] E),
}
