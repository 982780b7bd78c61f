//! The records that receivables are kept in.

use super::order::LateTerms;
use crate::pages::{PagedTable, per_page};
use crate::quantity::{AccountId, LedgerCode};
use fen_terms::named;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Nothing is to be paid at any day-end.
pub(crate) const NEVER: i32 = i32::MAX;

/// Who passed the part on answers for it.
pub(crate) const WITH_RECOURSE: u16 = 1;
/// Its payment is on its way to another shard.
pub(crate) const IN_FLIGHT: u16 = 2;
/// Its payment was refused: nothing changed hands.
pub(crate) const FAILED: u16 = 4;
/// The bank bought it: what it paid less is income over the part's time.
pub(crate) const BOUGHT_BY_BANK: u16 = 8;

named! {
    /// How a part came into other hands.
    Hand {
        /// The debtor confirmed it.
        Confirmed = 1, "confirmed";
        /// It was passed on.
        Passed = 2, "passed";
        /// It was sold.
        Sold = 3, "sold";
        /// The debtor paid it.
        Paid = 4, "paid";
        /// Who answers for it paid its holder and has it back.
        Returned = 5, "returned";
    }
}

/// A claim.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Claim {
    pub(crate) id: u128,
    /// What was confirmed.
    pub(crate) amount: u128,
    /// What of it the debtor has not paid.
    pub(crate) outstanding: u128,
    pub(crate) debtor: AccountId,
    /// By which loan product the debtor owes what the bank holds and is not paid.
    pub(crate) product: u128,
    pub(crate) ledger: LedgerCode,
    pub(crate) due_on: i32,
    pub(crate) confirmed_on: i32,
    /// The day at whose beginning it is to be paid.
    pub(crate) wakes_on: i32,
    /// The number, plus one, of its first part.
    pub(crate) first_part: u32,
    pub(crate) parts: u32,
    /// The number, plus one, of its first handover, and of its last.
    pub(crate) first_assignment: u32,
    pub(crate) last_assignment: u32,
    /// In millionths a year.
    pub(crate) penalty_rate: u32,
    /// What was held of the debtor's money when it was confirmed, in two halves: the lower one first.
    pub(crate) held: [u32; 2],
    pub(crate) reserved: u32,
}

impl Claim {
    /// What was held of the debtor's money by then.
    pub(crate) fn held(&self) -> u64 {
        u64::from(self.held[1]) << 32 | u64::from(self.held[0])
    }

    /// The same claim, where so much was held.
    pub(crate) fn with_held(self, held: u128) -> Self {
        let held = u64::try_from(held).unwrap_or(u64::MAX);
        let half = |half: u64| u32::try_from(half & u64::from(u32::MAX)).unwrap_or(u32::MAX);
        Self { held: [half(held), half(held >> 32)], ..self }
    }

    pub(crate) fn late(&self) -> LateTerms {
        LateTerms { penalty_rate: self.penalty_rate, product_id: self.product }
    }
}

/// What one account holds of a claim.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Part {
    pub(crate) holder: AccountId,
    pub(crate) amount: u128,
    /// The number, plus one, of who answers for it.
    pub(crate) guarantor: u32,
    /// The number, plus one, of the next part.
    pub(crate) next: u32,
    /// The number, plus one, of the handover for which it is set aside.
    pub(crate) reserved_for: u32,
    pub(crate) reserved: u32,
}

/// A part changed hands: from whom, to whom; the money went the other way.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Assignment {
    pub(crate) id: u128,
    pub(crate) from: AccountId,
    pub(crate) to: AccountId,
    pub(crate) amount: u128,
    /// What was paid for it.
    pub(crate) price: u128,
    pub(crate) claim: u32,
    /// The number, plus one, of the claim's next one.
    pub(crate) next: u32,
    pub(crate) on: i32,
    pub(crate) kind: u16,
    /// [`WITH_RECOURSE`], [`UNDER_WAY`], [`FAILED`], [`IS_THE_BANKS`].
    pub(crate) state: u16,
}

impl Assignment {
    pub(crate) fn has(&self, state: u16) -> bool {
        self.state & state != 0
    }

    pub(crate) fn kind(&self) -> Option<Hand> {
        u8::try_from(self.kind).ok().and_then(Hand::from_number)
    }
}

/// Somebody who answers for parts that he passed on, and who answered for them before.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub(crate) struct Guarantor {
    pub(crate) account: AccountId,
    /// The number, plus one, of the one before.
    pub(crate) previous: u32,
    pub(crate) reserved: [u32; 3],
}

/// Claims in the order in which they were confirmed.
pub(crate) type Claims = PagedTable<Claim, { per_page::<Claim>() }>;
/// Parts, free places among them.
pub(crate) type Parts = PagedTable<Part, { per_page::<Part>() }>;
/// Handovers in their order.
pub(crate) type Assignments = PagedTable<Assignment, { per_page::<Assignment>() }>;
/// Who answers.
pub(crate) type Guarantors = PagedTable<Guarantor, { per_page::<Guarantor>() }>;
