//! What is booked on an account that earns.

use fen_terms::{Day, named};

named! {
    /// What a posting is.
    PostingKind {
        /// Interest: above zero what the holder gets, below zero what is charged.
        Interest = 1, "interest";
        /// Tax that is kept back; below zero where it is given back.
        Tax = 2, "tax";
        /// What is taken for breaking a term.
        Penalty = 3, "penalty";
        /// Interest that was posted before and is taken back.
        TakenBack = 4, "taken_back";
    }
}

/// One line of a deposit's account.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Posting {
    /// The day that it is booked on.
    pub on: Day,
    /// What it is.
    pub what: PostingKind,
    /// Minor units.
    pub amount: i128,
}

impl Posting {
    /// What the balance grows by.
    pub const fn signed(&self) -> i128 {
        match self.what {
            PostingKind::Interest => self.amount,
            PostingKind::Tax | PostingKind::Penalty | PostingKind::TakenBack => -self.amount,
        }
    }
}
