//! What is ordered about receivables.

use crate::loan::product::ProductId;
use crate::quantity::{AccountId, Amount};
use fen_terms::Day;

/// An order about one claim.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceivableOrder {
    /// Which claim.
    pub receivable_id: u128,
    /// What.
    pub act: ReceivableAction,
}

/// See [`ReceivableOrder`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReceivableAction {
    /// The debtor confirms what it owes.
    Confirm {
        /// Whom.
        supplier: AccountId,
        /// How much.
        amount: Amount,
        /// The day that is the last to pay.
        due_on: Day,
        /// The supplier's account is on another shard, and was found there.
        is_elsewhere: bool,
        /// What becomes of what is not paid by then.
        late: LateTerms,
    },
    /// A holder passes a part on.
    Pass(Passing),
    /// A holder sells a part: the new holder pays the price in the same step.
    Sell {
        /// The part.
        passing: Passing,
        /// What it pays.
        price: Amount,
    },
    /// What became of a payment over shards. No client may order it.
    Settle {
        /// Of the payment.
        id: u128,
        /// Whether the money has arrived.
        is_paid: bool,
    },
}

/// What is agreed for what the debtor does not pay when it is due.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LateTerms {
    /// The penalty interest that holders get, in millionths a year, a year being 360 days.
    pub penalty_rate: u32,
    /// The loan product by which the debtor owes from then on what the bank holds; zero is none.
    pub product_id: ProductId,
}

impl LateTerms {
    /// Millionths of 360 days.
    pub(crate) const RATE_DENOMINATOR: u128 = 360_000_000;
    /// The highest penalty interest: a thousand per cent a year.
    pub const PENALTY_RATE_MAX: u32 = 10_000_000;

    /// The penalty interest on an amount that is paid so many days late, rounded half up to the minor unit.
    pub fn penalty(self, amount: u128, days: u32) -> u128 {
        let numerator = amount.saturating_mul(self.rate_for(days));
        numerator.saturating_add(Self::RATE_DENOMINATOR / 2) / Self::RATE_DENOMINATOR
    }

    /// The penalty interest for so many days, in parts of [`Self::WHOLE`].
    pub(crate) fn rate_for(self, days: u32) -> u128 {
        u128::from(self.penalty_rate).saturating_mul(u128::from(days))
    }
}

/// A part that goes from one holder to another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Passing {
    /// Names it: asked for again, it is done once. The payment of a sale has the same id.
    pub id: u128,
    /// Who holds the part.
    pub from: AccountId,
    /// Who is to hold it.
    pub to: AccountId,
    /// How much of the claim.
    pub amount: Amount,
    /// Whether `from` pays if the debtor does not.
    pub with_recourse: bool,
    /// The account of `to` is on another shard, and was found there.
    pub is_elsewhere: bool,
}

impl ReceivableAction {
    /// The id of a sale, and of its payment.
    pub fn sale(&self) -> Option<u128> {
        match self {
            Self::Sell { passing: assignment, .. } => Some(assignment.id),
            Self::Confirm { .. } | Self::Pass(_) | Self::Settle { .. } => None,
        }
    }

    /// Who gives a part, and who gets one, beside the debtor.
    pub fn holders(&self) -> Vec<AccountId> {
        match self {
            Self::Confirm { supplier, .. } => vec![*supplier],
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => vec![assignment.from, assignment.to],
            Self::Settle { .. } => Vec::new(),
        }
    }

    /// The part that changes hands.
    pub fn passing(&self) -> Option<&Passing> {
        match self {
            Self::Pass(assignment) | Self::Sell { passing: assignment, .. } => Some(assignment),
            Self::Confirm { .. } | Self::Settle { .. } => None,
        }
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{ReceivableAction as ReceivableAct};
