//! The record types that store receivables.

use super::order::LatePaymentTerms;
use crate::ProductNumber;
use crate::pages::{PagedTable, TieredTable, per_page};
use crate::quantity::{AccountId, LedgerCode};
use fen_terms::named;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The value of `next_processing_day` for a claim that has no payment scheduled.
pub(crate) const NO_PROCESSING_DAY: i32 = i32::MAX;

/// The positions of the two stored indexes of claims. Assignments have only the index by id.
pub(super) const INDEX_BY_ID: usize = 0;
pub(super) const INDEX_BY_ACCOUNT: usize = 1;

/// The assignor is liable for the part.
pub(crate) const FLAG_WITH_RECOURSE: u16 = 1;
/// The assignment's payment is in flight to another shard.
pub(crate) const FLAG_PAYMENT_IN_FLIGHT: u16 = 2;
/// The assignment's payment was rejected, so nothing was assigned.
pub(crate) const FLAG_PAYMENT_REJECTED: u16 = 4;
/// The bank bought the part. The discount is income over the part's remaining term.
pub(crate) const FLAG_BOUGHT_BY_BANK: u16 = 8;
/// The cross-shard payment carries the assignment's day as its value date.
pub(crate) const FLAG_VALUE_DATED: u16 = 16;
/// The assignment reverses a sale to the bank, and cancels that sale's discount.
pub(crate) const FLAG_CANCELS_DISCOUNT: u16 = 32;
/// The cross-shard payment follows a rejected one, and withholds no funds. It is ordered again every day, so a holder with a
/// closed account would otherwise block the payer's other creditors for good.
pub(crate) const FLAG_FOLLOWS_REJECTION: u16 = 64;

named! {
    /// The way in which a part changed holders.
    AssignmentKind {
        /// The debtor confirmed the claim.
        Confirmed = 1, "confirmed";
        /// The part was assigned.
        Passed = 2, "passed";
        /// The part was sold.
        Sold = 3, "sold";
        /// The debtor paid the part.
        Paid = 4, "paid";
        /// A guarantor paid the holder and got the part back.
        Returned = 5, "returned";
    }
}

/// The stored record of a claim.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Claim {
    pub(crate) id: u128,
    /// The claim's confirmed amount.
    pub(crate) amount: u128,
    /// The amount that the debtor has not paid.
    pub(crate) outstanding: u128,
    pub(crate) debtor: AccountId,
    /// The loan product under which the unpaid parts that the bank holds become a loan to the debtor.
    pub(crate) overdue_loan_product_id: ProductNumber,
    pub(crate) ledger: LedgerCode,
    pub(crate) due_on: i32,
    pub(crate) confirmed_on: i32,
    /// The day at the start of which the claim is due for payment.
    pub(crate) next_processing_day: i32,
    /// The index, plus one, of the claim's first part.
    pub(crate) first_part_link: u32,
    pub(crate) part_count: u32,
    /// The indices, plus one, of the claim's first and last assignment.
    pub(crate) first_assignment_link: u32,
    pub(crate) last_assignment_link: u32,
    /// The claim's penalty rate in millionths per year.
    pub(crate) penalty_rate_millionths: u32,
    /// The amount of the debtor's funds on hold at the claim's confirmation: a `u64` as two `u32` halves, the lower first.
    pub(crate) debtor_funds_on_hold: [u32; 2],
    pub(crate) padding: u32,
}

impl Claim {
    /// Returns the amount of the debtor's funds on hold at confirmation.
    pub(crate) fn amount_on_hold(&self) -> u64 {
        u64::from(self.debtor_funds_on_hold[1]) << 32 | u64::from(self.debtor_funds_on_hold[0])
    }

    /// Returns the claim with the given amount on hold.
    pub(crate) fn with_amount_on_hold(self, held: u128) -> Self {
        let held = u64::try_from(held).unwrap_or(u64::MAX);
        let half = |half: u64| u32::try_from(half & u64::from(u32::MAX)).unwrap_or(u32::MAX);
        Self { debtor_funds_on_hold: [half(held), half(held >> 32)], ..self }
    }

    pub(crate) fn late_terms(&self) -> LatePaymentTerms {
        LatePaymentTerms {
            penalty_rate: self.penalty_rate_millionths,
            product_id: self.overdue_loan_product_id,
        }
    }
}

/// One account's share of a claim.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct ClaimPart {
    pub(crate) holder: AccountId,
    pub(crate) amount: u128,
    /// The index, plus one, of the part's guarantor.
    pub(crate) guarantor_link: u32,
    /// The index, plus one, of the next part.
    pub(crate) next_part_link: u32,
    /// The index, plus one, of the assignment for which the part is reserved.
    pub(crate) reserving_assignment_link: u32,
    pub(crate) padding: u32,
}

/// An assignment of a part from one holder to another. Any payment goes in the opposite direction.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Assignment {
    pub(crate) id: u128,
    pub(crate) from: AccountId,
    pub(crate) to: AccountId,
    pub(crate) amount: u128,
    /// The price paid for the part.
    pub(crate) price: u128,
    pub(crate) claim_index: u32,
    /// The index, plus one, of the claim's next assignment.
    pub(crate) next_assignment_link: u32,
    pub(crate) assigned_on: i32,
    /// The kind of assignment, as the number of an [`AssignmentKind`].
    pub(crate) kind: u16,
    /// The assignment's flags: a bit set of [`FLAG_WITH_RECOURSE`], [`FLAG_PAYMENT_IN_FLIGHT`], [`FLAG_PAYMENT_REJECTED`],
    /// [`FLAG_BOUGHT_BY_BANK`], [`FLAG_VALUE_DATED`], [`FLAG_CANCELS_DISCOUNT`], [`FLAG_FOLLOWS_REJECTION`].
    pub(crate) flags: u16,
}

impl Assignment {
    pub(crate) fn has_state_flag(&self, state: u16) -> bool {
        self.flags & state != 0
    }

    pub(crate) fn kind(&self) -> Option<AssignmentKind> {
        u8::try_from(self.kind).ok().and_then(AssignmentKind::from_number)
    }
}

/// An assignor who is liable for the parts that they assigned, linked to the previous guarantor.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct LiableAssignor {
    pub(crate) account: AccountId,
    /// The index, plus one, of the previous guarantor.
    pub(crate) previous_assignor_link: u32,
    pub(crate) padding: [u32; 3],
}

/// Claims in order of confirmation.
pub(crate) type ClaimTable = TieredTable<Claim, { per_page::<Claim>() }>;
/// Parts, including free slots.
pub(crate) type ClaimPartTable = PagedTable<ClaimPart, { per_page::<ClaimPart>() }>;
/// Assignments in chronological order.
pub(crate) type AssignmentTable = TieredTable<Assignment, { per_page::<Assignment>() }>;
/// Guarantors.
pub(crate) type LiableAssignorTable = PagedTable<LiableAssignor, { per_page::<LiableAssignor>() }>;
