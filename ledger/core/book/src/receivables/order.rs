//! Operations on receivables: their fields, their rows in the table of [`operations`](crate::operations) and their
//! log encoding.

use crate::ProductNumber;
use crate::layout;
use crate::quantity::{AccountId, Amount};
use fen_terms::Day;

/// An operation on one receivable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivableOperation {
    /// The id of the receivable.
    pub receivable_id: u128,
    /// The action to perform.
    pub act: ReceivableAction,
}

/// The action of a [`ReceivableOperation`].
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
        late: LatePaymentTerms,
    },
    /// A holder assigns a part of the receivable.
    Pass(ReceivableAssignment),
    /// A holder sells a part of the receivable. The new holder pays the price in the same step.
    Sell {
        /// The part being sold.
        passing: ReceivableAssignment,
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

/// The rows of operations on receivables.
#[doc(hidden)]
#[macro_export]
macro_rules! with_receivable_rows {
    ($callback:ident) => { $crate::with_agreement_rows! { $callback

    /// Confirms that one account owes another an amount by a due date.
    ConfirmReceivable "confirm_receivable" Lend AboveAmount {
        action: receivable!(ReceivableAction::Confirm { amount, .. }) => amount.get(),
        area: Receivables, routing: Account,
        example: r#""id":200,"debtor_account_id":1,"supplier_account_id":2,"amount":"9000","due_on":"2026-06-30""#,
    }
    /// Assigns part of a receivable.
    PassReceivable "pass_receivable" Pay AboveAmount {
        action: receivable!(ReceivableAction::Pass(assignment)) => assignment.amount.get(),
        area: Receivables, routing: Receivable,
        example: r#""id":201,"receivable_id":200,"from_account_id":2,"to_account_id":3,"amount":"1000""#,
    }
    /// Sells a part of a receivable.
    SellReceivable "sell_receivable" Lend AboveAmount {
        // `Settle` is the second step of a sale across shards. Only the cluster itself submits it.
        action: receivable!(step @ (ReceivableAction::Sell { .. } | ReceivableAction::Settle { .. }))
            => step.assignment().map_or(0, |assignment| assignment.amount.get()),
        area: Receivables, routing: Receivable,
        example: r#""id":202,"receivable_id":200,"from_account_id":2,"to_account_id":3,"amount":"1000","price":"990""#,
    }

    } };
}

/// The terms agreed for amounts that the debtor does not pay when due.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LatePaymentTerms {
    /// The penalty interest paid to holders, in millionths per 360-day year.
    pub penalty_rate: u32,
    /// The loan product under which the unpaid parts that the bank holds become a loan to the debtor. Zero means
    /// none.
    pub product_id: ProductNumber,
}

impl LatePaymentTerms {
    /// The denominator of penalty interest: one million times 360 days.
    pub(crate) const PENALTY_RATE_DENOMINATOR: u128 = 360_000_000;
    /// The maximum penalty rate: 1,000 percent per year.
    pub const PENALTY_RATE_MAX: u32 = 10_000_000;

    /// Returns the penalty interest on an amount paid `days` days late, rounded half up to the minor unit.
    pub fn penalty(self, amount: u128, days: u32) -> u128 {
        let numerator = amount.saturating_mul(self.penalty_rate_numerator(days));
        numerator.saturating_add(Self::PENALTY_RATE_DENOMINATOR / 2) / Self::PENALTY_RATE_DENOMINATOR
    }

    /// Returns the penalty rate for `days` days, as a numerator over [`Self::PENALTY_RATE_DENOMINATOR`].
    pub(crate) fn penalty_rate_numerator(self, days: u32) -> u128 {
        u128::from(self.penalty_rate).saturating_mul(u128::from(days))
    }
}

/// An assignment of part of a receivable from one holder to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReceivableAssignment {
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
    pub fn sale_id(&self) -> Option<u128> {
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

    /// Returns the account that will hold a part.
    pub const fn new_holder(&self) -> Option<AccountId> {
        match self {
            Self::Confirm { supplier, .. } => Some(*supplier),
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => Some(assignment.to),
            Self::Settle { .. } => None,
        }
    }

    /// Records whether the new holder's account was found on another shard.
    pub const fn mark_remote_holder(&mut self, is_found: bool) {
        match self {
            Self::Confirm { is_elsewhere, .. } => *is_elsewhere = is_found,
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => {
                assignment.is_elsewhere = is_found;
            }
            Self::Settle { .. } => {}
        }
    }

    /// Returns the assignment, if the operation has one.
    pub fn assignment(&self) -> Option<&ReceivableAssignment> {
        match self {
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => Some(assignment),
            Self::Confirm { .. } | Self::Settle { .. } => None,
        }
    }
}

impl LatePaymentTerms {
    /// The terms of a claim that states none.
    const NONE: Self = Self { penalty_rate: 0, product_id: ProductNumber::ZERO };
}

layout!(ReceivableOperation { receivable_id, act });
layout!(enum ReceivableAction: u8 {
    1 => Confirm { supplier, amount, due_on, is_elsewhere; late: LatePaymentTerms::NONE },
    2 => Pass(assignment),
    3 => Sell { passing, price },
    4 => Settle { id, is_paid },
    5 => Confirm { supplier, amount, due_on, is_elsewhere, late },
});
layout!(LatePaymentTerms { penalty_rate, product_id });
layout!(ReceivableAssignment { id, from, to, amount, with_recourse, is_elsewhere });
