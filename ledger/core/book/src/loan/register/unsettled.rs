//! Loans with no outstanding principal on which either party still owes something else: charges, interest or
//! an overpayment. Their borrower has not yet settled with the bank.
//!
//! **Invariant.** The list contains exactly those of these loans that have no compact state. It is derived
//! from the loans and is not stored in checkpoints.

use super::{LoanRegister, LoanSlot};
use crate::home::customer_id_of;
use crate::index::to_usize;
use fen_loans::control::Role;
use fen_loans::record::Loan;

/// The balances other than principal that the bank and a borrower may owe each other.
const NON_PRINCIPAL_ROLES: [Role; 4] =
    [Role::InterestReceivable, Role::FeeReceivable, Role::PenaltyReceivable, Role::Overpaid];

impl LoanRegister {
    /// Stores a loan that has no compact state. Its record must already show the outstanding principal.
    pub(crate) fn insert_expanded_loan(&mut self, slot: LoanSlot, loan: Loan) {
        let owes_principal = !self.records.get(to_usize(slot)).principal_towards_limits().is_zero();
        let borrower = (customer_id_of(loan.account_id), slot);
        if !owes_principal && NON_PRINCIPAL_ROLES.iter().any(|role| !loan.posted_position[*role].is_zero()) {
            self.residual_balance_loans.insert(borrower);
        } else {
            self.residual_balance_loans.remove(&borrower);
        }
        self.expanded_loans.insert(slot, loan);
    }

    /// Removes the expanded form of a loan that has returned to the compact state.
    pub(crate) fn remove_expanded_loan(&mut self, slot: LoanSlot) {
        if let Some(loan) = self.expanded_loans.remove(&slot) {
            self.residual_balance_loans.remove(&(customer_id_of(loan.account_id), slot));
        }
    }

    /// Returns whether a customer has an unsettled loan.
    pub(crate) fn has_unsettled_loan(&self, customer: u128) -> bool {
        self.residual_balance_loans.range((customer, 0)..=(customer, LoanSlot::MAX)).next().is_some()
    }
}
