//! Predicts which operation would set a ledger's first business date. Operations are planned but not posted.
//!
//! A cluster must give all shards their first date before it logs the first loan or deposit, and the date cannot be
//! undone. It uses this prediction so that a rejected operation sets none, as on a single ledger.
//!
//! **Limits.** Each operation is planned against the current state, without the effects of the earlier ones. Rejections
//! that only posting detects, such as a used transfer id, are not predicted.

use crate::Book;
use crate::agreement::command::{AgreementAction, AgreementOperation};
use crate::loan::order::LoanOperation;
use fen_loans::status::LoanStatus;

impl Book {
    /// Returns whether a loan event with an explicit date is expected to be accepted.
    pub fn is_loan_event_acceptable(&self, operation: &LoanOperation) -> bool {
        // A shard obtains more of a product's limits before it logs the loan.
        self.loan_event_rejection(operation).is_none_or(|status| {
            [LoanStatus::ExceedsBorrowers, LoanStatus::ExceedsExposure].contains(&status)
        })
    }

    /// Returns whether an operation opens a deposit and is expected to be accepted.
    pub fn is_deposit_opening_acceptable(&self, operation: &AgreementOperation) -> bool {
        let AgreementAction::OpenDeposit { product_id, renews } = operation.act else { return false };
        self.plan_deposit_opening(operation.account_id, operation.effective_on, product_id, renews).is_ok()
    }
}
