//! What the register keeps of a loan that has no compact state: the results of its last fold. Its contract and events
//! are read from the tables when they are needed.
//!
//! A loan is unsettled if it has no outstanding principal, but either party still owes charges, interest or an overpayment.
//!
//! **Invariant.** `residual_balance_loans` contains exactly the unsettled expanded loans. All of this is derived from the
//! events, and is not stored in checkpoints.

use super::{LoanRegister, LoanSlot};
use crate::home::customer_id_of;
use crate::index::to_usize;
use crate::quantity::AccountId;
use fen_loans::control::{Position, Role};
use fen_loans::money::Money;
use fen_loans::record::Loan;
use fen_loans::unbilled::UnbilledAccrual;
use fen_terms::Day;

/// The balances other than principal that the bank and a borrower may owe each other.
const NON_PRINCIPAL_ROLES: [Role; 4] =
    [Role::InterestReceivable, Role::FeeReceivable, Role::PenaltyReceivable, Role::Overpaid];

/// The fields of a [`Loan`] that its last fold has set.
#[derive(Clone)]
pub(crate) struct FoldResults {
    /// The balances of the posted position that are not zero, which are few.
    balances: Box<[(Role, Money)]>,
    pub(crate) unbilled_interest: UnbilledAccrual,
    pub(crate) oldest_unpaid_due_date: Option<Day>,
    pub(crate) subsidy_cap_used: Money,
}

impl FoldResults {
    pub(crate) fn posted_position(&self) -> Position {
        let mut position = Position::default();
        for (role, balance) in &self.balances {
            position[*role] = *balance;
        }
        position
    }
}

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
        let Loan { posted_position, unbilled_interest, oldest_unpaid_due_date, subsidy_cap_used, .. } = loan;
        let balances = Role::ALL.iter().map(|role| (*role, posted_position[*role]));
        let balances = balances.filter(|(_, balance)| !balance.is_zero()).collect();
        let results = FoldResults { balances, unbilled_interest, oldest_unpaid_due_date, subsidy_cap_used };
        self.expanded_loans.insert(slot, Box::new(results));
    }

    /// Removes the expanded form of a loan that has returned to the compact state.
    pub(crate) fn remove_expanded_loan(&mut self, slot: LoanSlot, account: AccountId) {
        if self.expanded_loans.remove(&slot).is_some() {
            self.residual_balance_loans.remove(&(customer_id_of(account), slot));
        }
    }

    /// Returns whether a customer has an unsettled loan.
    pub(crate) fn has_unsettled_loan(&self, customer: u128) -> bool {
        self.residual_balance_loans.range((customer, 0)..=(customer, LoanSlot::MAX)).next().is_some()
    }
}
