//! The operations on takings loans and security. Each belongs to an account: the borrower's, unless its
//! documentation names another.

use super::remote::SecurityMessage;
use super::terms::TakingsTerms;
use crate::quantity::{AccountId, Amount};
use crate::{LoanNumber, ProductNumber};
use fen_terms::{Percent, named};

/// The maximum number of members of a group, including its leader.
pub const GROUP_MEMBERS_MAX: usize = 30;

named! {
    /// The kind of an item of collateral.
    CollateralKind {
        /// Land or buildings.
        Property = 1, "property";
        /// A vehicle.
        Vehicle = 2, "vehicle";
        /// Machines or tools.
        Equipment = 3, "equipment";
        /// Goods for sale, crops or livestock.
        Inventory = 4, "inventory";
        /// Any other asset.
        Other = 5, "other";
    }
}

/// The percentage of each kind of cover that a product deducts from the principal before provisioning.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProvisionCoverPolicy {
    /// The weight of the savings held from guarantors.
    pub guarantee_weight: Percent,
    /// The weight of pledged collateral.
    pub collateral: Percent,
    /// The weight of the principal for which a group is liable.
    pub group: Percent,
}

/// An operation on a takings loan, or on the security of any loan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MicrofinanceAction {
    /// Disburses a takings loan to the account whose sales repay it.
    Disburse {
        /// The new loan's id, which is also the idempotency key.
        loan_id: LoanNumber,
        /// The loan product, which provides the control accounts, limits, classes and provision rates.
        product_id: ProductNumber,
        /// The terms.
        terms: TakingsTerms,
    },
    /// Repays a takings loan from the borrower's balance.
    Repay {
        /// The repayment's idempotency key, which is unique per loan.
        id: u128,
        /// The loan.
        loan_id: LoanNumber,
        /// The amount.
        amount: Amount,
    },
    /// Writes off a takings loan. Later repayments are recoveries.
    WriteOff {
        /// The loan.
        loan_id: LoanNumber,
    },
    /// Adds a guarantor and places a hold on their savings.
    AddGuarantee {
        /// The loan.
        loan_id: LoanNumber,
        /// The guarantor's account.
        guarantor: AccountId,
        /// The amount guaranteed.
        amount: Amount,
    },
    /// Ends a guarantee and its hold.
    ReleaseGuarantee {
        /// The loan.
        loan_id: LoanNumber,
        /// The guarantor's account.
        guarantor: AccountId,
    },
    /// Repays the overdue amount from a guarantor's held savings.
    CallGuarantee {
        /// The guarantee call's idempotency key, which is unique per loan.
        id: u128,
        /// The loan.
        loan_id: LoanNumber,
        /// The guarantor's account.
        guarantor: AccountId,
    },
    /// Registers an item of collateral under its owner's account, or records a new valuation.
    PutCollateral {
        /// The collateral item's id, which is unique per owner's account.
        collateral_id: u128,
        /// The kind of item.
        kind: CollateralKind,
        /// The collateral item's valuation on the business date.
        value: Amount,
    },
    /// Pledges a part of an item's value for a loan.
    PledgeCollateral {
        /// The loan.
        loan_id: LoanNumber,
        /// The owner's account.
        owner: AccountId,
        /// The item.
        collateral_id: u128,
        /// The amount pledged.
        amount: Amount,
    },
    /// Ends a pledge.
    ReleaseCollateral {
        /// The loan.
        loan_id: LoanNumber,
        /// The owner's account.
        owner: AccountId,
        /// The item.
        collateral_id: u128,
    },
    /// Sets the members of the joint-liability group that the account leads.
    SetGroup {
        /// The group's members other than the leader. An empty list dissolves the group.
        members: Vec<AccountId>,
    },
    /// Makes the borrower's group liable for a loan.
    SecureByGroup {
        /// The loan.
        loan_id: LoanNumber,
    },
    /// Repays the overdue amount from the other members' balances, in equal parts as far as they suffice.
    CallGroup {
        /// The group call's idempotency key, which is unique per loan.
        id: u128,
        /// The loan.
        loan_id: LoanNumber,
    },
    /// Sets how cover lowers the provisions of a product. It applies to the entire bank and has no account.
    SetCoverPolicy {
        /// The loan product.
        product_id: ProductNumber,
        /// The weights.
        policy: ProvisionCoverPolicy,
    },
    /// Lets the borrower take new loans although this one was written off or charged off and is still owed.
    AllowNewLoans {
        /// The loan that was written off or charged off.
        loan_id: LoanNumber,
    },
    /// Delivers a message from another shard to the account. A cluster rejects it from its clients.
    Message(Box<SecurityMessage>),
}

impl MicrofinanceAction {
    /// Returns the loan that the action concerns.
    pub const fn loan_id(&self) -> Option<LoanNumber> {
        match self {
            Self::Disburse { loan_id, .. }
            | Self::Repay { loan_id, .. }
            | Self::WriteOff { loan_id }
            | Self::AllowNewLoans { loan_id }
            | Self::AddGuarantee { loan_id, .. }
            | Self::ReleaseGuarantee { loan_id, .. }
            | Self::CallGuarantee { loan_id, .. }
            | Self::PledgeCollateral { loan_id, .. }
            | Self::ReleaseCollateral { loan_id, .. }
            | Self::SecureByGroup { loan_id }
            | Self::CallGroup { loan_id, .. } => Some(*loan_id),
            Self::PutCollateral { .. }
            | Self::SetGroup { .. }
            | Self::SetCoverPolicy { .. }
            | Self::Message(_) => None,
        }
    }

    /// Returns the id of the loan that the action creates.
    pub const fn new_loan_id(&self) -> Option<LoanNumber> {
        if let Self::Disburse { loan_id, .. } = self { Some(*loan_id) } else { None }
    }

    /// Returns the product that the action names.
    pub const fn product_id(&self) -> Option<ProductNumber> {
        if let Self::Disburse { product_id, .. } | Self::SetCoverPolicy { product_id, .. } = self {
            Some(*product_id)
        } else {
            None
        }
    }

    /// Returns the idempotency key of a payment on an existing loan.
    pub const fn payment_id(&self) -> Option<u128> {
        if let Self::Repay { id, .. } | Self::CallGuarantee { id, .. } | Self::CallGroup { id, .. } = self {
            Some(*id)
        } else {
            None
        }
    }

    /// Returns the message, if the action delivers one.
    pub fn message(&self) -> Option<&SecurityMessage> {
        if let Self::Message(message) = self { Some(message) } else { None }
    }

    /// Returns whether the action can concern further accounts, which may be on other shards.
    pub const fn may_involve_other_accounts(&self) -> bool {
        match self {
            Self::AddGuarantee { .. }
            | Self::ReleaseGuarantee { .. }
            | Self::CallGuarantee { .. }
            | Self::PutCollateral { .. }
            | Self::PledgeCollateral { .. }
            | Self::ReleaseCollateral { .. }
            | Self::SetGroup { .. }
            | Self::SecureByGroup { .. }
            | Self::CallGroup { .. } => true,
            Self::Disburse { .. }
            | Self::Repay { .. }
            | Self::WriteOff { .. }
            | Self::AllowNewLoans { .. }
            | Self::SetCoverPolicy { .. }
            | Self::Message(_) => false,
        }
    }
}
