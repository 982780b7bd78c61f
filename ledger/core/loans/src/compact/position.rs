//! The control account balances of a compact loan. Day-end passes two positions per loan between threads, so
//! this type omits the control accounts that a compact loan never uses.

use crate::control::{Position, Role};
use crate::money::Money;

/// A [`Position`] with the roles of a compact loan. Debits are positive and credits negative.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CompactLoanPosition {
    pub(super) principal: Money,
    pub(super) interest_receivable: Money,
    pub(super) interest_income: Money,
    pub(super) penalty_receivable: Money,
    pub(super) penalty_income: Money,
    pub(super) interest_in_suspense: Money,
    /// The provision expense, which equals the loss allowance.
    pub(super) provision: Money,
}

impl CompactLoanPosition {
    /// Returns the change from an earlier position to this one.
    pub(super) fn since(&self, earlier: &Self) -> Self {
        Self {
            principal: self.principal - earlier.principal,
            interest_receivable: self.interest_receivable - earlier.interest_receivable,
            interest_income: self.interest_income - earlier.interest_income,
            penalty_receivable: self.penalty_receivable - earlier.penalty_receivable,
            penalty_income: self.penalty_income - earlier.penalty_income,
            interest_in_suspense: self.interest_in_suspense - earlier.interest_in_suspense,
            provision: self.provision - earlier.provision,
        }
    }

    /// Returns the position with all roles.
    #[inline]
    pub fn to_position(self) -> Position {
        let mut position = Position::default();
        position[Role::Principal] = self.principal;
        position[Role::InterestReceivable] = self.interest_receivable;
        position[Role::InterestIncome] = self.interest_income;
        position[Role::PenaltyReceivable] = self.penalty_receivable;
        position[Role::PenaltyIncome] = self.penalty_income;
        position[Role::Suspense] = self.interest_in_suspense;
        position[Role::ProvisionExpense] = self.provision;
        position[Role::Provision] = -self.provision;
        position
    }
}
