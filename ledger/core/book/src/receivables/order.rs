//! Commands for receivables.

use crate::loan::product::ProductId;
use crate::quantity::{AccountId, Amount};
use fen_terms::Day;

/// An operation on one receivable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivableOrder {
    /// The id of the receivable.
    pub receivable_id: u128,
    /// The action to perform.
    pub act: ReceivableAction,
}

/// The action of a [`ReceivableOrder`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReceivableAction {
    /// The debtor confirms a debt.
    Confirm {
        /// The supplier to whom the debt is owed.
        supplier: AccountId,
        /// The amount owed.
        amount: Amount,
        /// The last day for payment.
        due_on: Day,
        /// Whether the supplier's account is on another shard and has been verified there.
        is_elsewhere: bool,
        /// The terms for any amount that is unpaid after the due date.
        late: LateTerms,
    },
    /// A holder assigns a part of the receivable.
    Pass(Passing),
    /// A holder sells a part of the receivable. The new holder pays the price in the same step.
    Sell {
        /// The part being sold.
        passing: Passing,
        /// The price that the buyer pays.
        price: Amount,
    },
    /// The outcome of a cross-shard payment. Clients cannot submit this operation.
    Settle {
        /// The id of the payment.
        id: u128,
        /// Whether the money has arrived.
        is_paid: bool,
    },
}

/// The terms agreed for amounts that the debtor does not pay when due.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LateTerms {
    /// The penalty interest paid to holders, in millionths per 360-day year.
    pub penalty_rate: u32,
    /// The loan product under which the debtor then owes the bank's share. Zero means none.
    pub product_id: ProductId,
}

impl LateTerms {
    /// The denominator of penalty interest: one million times 360 days.
    pub(crate) const RATE_DENOMINATOR: u128 = 360_000_000;
    /// The maximum penalty rate: 1,000 percent per year.
    pub const PENALTY_RATE_MAX: u32 = 10_000_000;

    /// Returns the penalty interest on an amount paid `days` days late, rounded half up to the minor unit.
    pub fn penalty(self, amount: u128, days: u32) -> u128 {
        let numerator = amount.saturating_mul(self.rate_for(days));
        numerator.saturating_add(Self::RATE_DENOMINATOR / 2) / Self::RATE_DENOMINATOR
    }

    /// Returns the penalty rate for `days` days, as a numerator over [`Self::RATE_DENOMINATOR`].
    pub(crate) fn rate_for(self, days: u32) -> u128 {
        u128::from(self.penalty_rate).saturating_mul(u128::from(days))
    }
}

/// An assignment of part of a receivable from one holder to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Passing {
    /// The idempotency key: a retry with the same id is executed only once. The payment of a sale has the
    /// same id.
    pub id: u128,
    /// The current holder of the part.
    pub from: AccountId,
    /// The new holder.
    pub to: AccountId,
    /// The amount of the receivable that is assigned.
    pub amount: Amount,
    /// Whether `from` is liable if the debtor does not pay.
    pub with_recourse: bool,
    /// Whether the account of `to` is on another shard and has been verified there.
    pub is_elsewhere: bool,
}

impl ReceivableAction {
    /// Returns the id of a sale, which is also the id of its payment.
    pub fn sale(&self) -> Option<u128> {
        match self {
            Self::Sell { passing: assignment, .. } => Some(assignment.id),
            Self::Confirm { .. } | Self::Pass(_) | Self::Settle { .. } => None,
        }
    }

    /// Returns the accounts that give or receive a part, other than the debtor.
    pub fn holders(&self) -> Vec<AccountId> {
        match self {
            Self::Confirm { supplier, .. } => vec![*supplier],
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => {
                vec![assignment.from, assignment.to]
            }
            Self::Settle { .. } => Vec::new(),
        }
    }

    /// Returns the assignment, if the operation has one.
    pub fn passing(&self) -> Option<&Passing> {
        match self {
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => Some(assignment),
            Self::Confirm { .. } | Self::Settle { .. } => None,
        }
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::ReceivableAction as ReceivableAct;
