//! Commands for receivables, and their log encoding.

use crate::codec::{FieldReader, FieldWriter};
use crate::loan::product::ProductId;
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

/// The terms agreed for amounts that the debtor does not pay when due.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LatePaymentTerms {
    /// The penalty interest paid to holders, in millionths per 360-day year.
    pub penalty_rate: u32,
    /// The loan product under which the unpaid parts that the bank holds become a loan to the debtor. Zero means
    /// none.
    pub product_id: ProductId,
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

// The tags of the actions in the log.
const TAG_CONFIRM_CLAIM: u8 = 1;
const TAG_ASSIGN_CLAIM: u8 = 2;
const TAG_SELL_CLAIM: u8 = 3;
const TAG_SETTLE_ASSIGNMENT: u8 = 4;
const TAG_CONFIRM_WITH_TERMS: u8 = 5;

impl FieldWriter {
    fn write_assignment(&mut self, assignment: &ReceivableAssignment) {
        self.u128(assignment.id);
        self.u128(assignment.from.get());
        self.u128(assignment.to.get());
        self.amount(assignment.amount);
        self.flag(assignment.with_recourse);
        self.flag(assignment.is_elsewhere);
    }

    pub(crate) fn write_receivable_operation(&mut self, operation: &ReceivableOperation) {
        self.u128(operation.receivable_id);
        match &operation.act {
            ReceivableAction::Confirm { supplier, amount, due_on, is_elsewhere, late } => {
                let has_terms = *late != LatePaymentTerms::default();
                self.u8(if has_terms { TAG_CONFIRM_WITH_TERMS } else { TAG_CONFIRM_CLAIM });
                self.u128(supplier.get());
                self.amount(*amount);
                self.day(*due_on);
                self.flag(*is_elsewhere);
                if has_terms {
                    self.u32(late.penalty_rate);
                    self.u128(late.product_id);
                }
            }
            ReceivableAction::Pass(assignment) => {
                self.u8(TAG_ASSIGN_CLAIM);
                self.write_assignment(assignment);
            }
            ReceivableAction::Sell { passing: assignment, price } => {
                self.u8(TAG_SELL_CLAIM);
                self.write_assignment(assignment);
                self.amount(*price);
            }
            ReceivableAction::Settle { id, is_paid } => {
                self.u8(TAG_SETTLE_ASSIGNMENT);
                self.u128(*id);
                self.flag(*is_paid);
            }
        }
    }
}

impl FieldReader<'_> {
    fn read_assignment(&mut self) -> Option<ReceivableAssignment> {
        Some(ReceivableAssignment {
            id: self.u128()?,
            from: AccountId::new(self.u128()?),
            to: AccountId::new(self.u128()?),
            amount: self.amount()?,
            with_recourse: self.flag()?,
            is_elsewhere: self.flag()?,
        })
    }

    pub(crate) fn read_receivable_operation(&mut self) -> Option<ReceivableOperation> {
        let receivable_id = self.u128()?;
        let action = match self.u8()? {
            kind @ (TAG_CONFIRM_CLAIM | TAG_CONFIRM_WITH_TERMS) => ReceivableAction::Confirm {
                supplier: AccountId::new(self.u128()?),
                amount: self.amount()?,
                due_on: self.day()?,
                is_elsewhere: self.flag()?,
                late: if kind == TAG_CONFIRM_CLAIM {
                    LatePaymentTerms::default()
                } else {
                    LatePaymentTerms { penalty_rate: self.u32()?, product_id: self.u128()? }
                },
            },
            TAG_ASSIGN_CLAIM => ReceivableAction::Pass(self.read_assignment()?),
            TAG_SELL_CLAIM => {
                ReceivableAction::Sell { passing: self.read_assignment()?, price: self.amount()? }
            }
            TAG_SETTLE_ASSIGNMENT => ReceivableAction::Settle { id: self.u128()?, is_paid: self.flag()? },
            _ => return None,
        };
        Some(ReceivableOperation { receivable_id, act: action })
    }
}
