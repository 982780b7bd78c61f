//! Postings on an interest-bearing account.

use fen_terms::{Day, named};

named! {
    /// The type of a posting.
    PostingKind {
        /// Interest. Positive is paid to the holder, and negative is charged.
        Interest = 1, "interest";
        /// Withholding tax. Negative for a refund.
        Tax = 2, "tax";
        /// A penalty for early withdrawal.
        Penalty = 3, "penalty";
        /// A clawback of previously posted interest.
        TakenBack = 4, "taken_back";
    }
}

/// One posting on a deposit account.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct InterestPosting {
    /// The booking date.
    pub on: Day,
    /// The posting type.
    pub what: PostingKind,
    /// The amount in minor units.
    pub amount: i128,
}

impl InterestPosting {
    /// Returns the signed change to the balance.
    pub const fn signed(&self) -> i128 {
        match self.what {
            PostingKind::Interest => self.amount,
            PostingKind::Tax | PostingKind::Penalty | PostingKind::TakenBack => -self.amount,
        }
    }
}
