//! Loans of which no principal is owed any more, and something else still is, by either side: charges, interest, what was paid too much.
//! Their borrower is not through with the bank.
//!
//! **Invariant.** Exactly such loans without a compact state are on the list. It follows from the loans: nothing of it is in a checkpoint.

use super::{LoanSlot, Register, customer, to_usize};
use crate::loan::control::Role;
use crate::loan::loans::Loan;

/// What the bank and a borrower owe each other beside principal.
const NON_PRINCIPAL_ROLES: [Role; 4] =
    [Role::InterestReceivable, Role::FeeReceivable, Role::PenaltyReceivable, Role::Overpaid];

impl Register {
    /// Keeps a loan that has no compact state. Its record tells by now what principal is owed.
    pub(crate) fn insert_folded(&mut self, slot: LoanSlot, loan: Loan) {
        let owes_principal = !self.records.get(to_usize(slot)).owed().is_zero();
        let borrower = (customer(loan.account_id), slot);
        if !owes_principal && NON_PRINCIPAL_ROLES.iter().any(|role| !loan.posted[*role].is_zero()) {
            self.unsettled.insert(borrower);
        } else {
            self.unsettled.remove(&borrower);
        }
        self.folded.insert(slot, loan);
    }

    /// A loan has its compact state again.
    pub(crate) fn remove_folded(&mut self, slot: LoanSlot) {
        if let Some(loan) = self.folded.remove(&slot) {
            self.unsettled.remove(&(customer(loan.account_id), slot));
        }
    }

    /// Whether a customer has such a loan.
    pub(crate) fn has_unsettled(&self, customer: u128) -> bool {
        self.unsettled.range((customer, 0)..=(customer, LoanSlot::MAX)).next().is_some()
    }
}
