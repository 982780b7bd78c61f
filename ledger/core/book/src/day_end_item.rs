//! Identifies the item at which a day-end failed. See `apply/quarantine.rs`.

use core::fmt;

/// An item processed by a day-end, identified by its index in the book, which is the same on every replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DayEndItem {
    /// A loan to bill, age or collect.
    Loan(u32),
    /// A deposit to accrue or sweep.
    Deposit(u32),
    /// A claim that is due.
    Receivable(u32),
    /// The remaining funds under an account's spending rule.
    Rule(u32),
    /// The takings loans and the provision relief of a borrower's account.
    Borrower(u32),
}

impl DayEndItem {
    /// Returns the kind and index, for persisting the item.
    pub const fn parts(self) -> (&'static str, u32) {
        match self {
            Self::Loan(index) => ("loan", index),
            Self::Deposit(index) => ("deposit", index),
            Self::Receivable(index) => ("receivable", index),
            Self::Rule(index) => ("rule", index),
            Self::Borrower(index) => ("borrower", index),
        }
    }

    /// The inverse of [`DayEndItem::parts`].
    pub fn from_parts(kind: &str, index: u32) -> Option<Self> {
        let items = [
            Self::Loan(index),
            Self::Deposit(index),
            Self::Receivable(index),
            Self::Rule(index),
            Self::Borrower(index),
        ];
        items.into_iter().find(|item| item.parts().0 == kind)
    }
}

impl fmt::Display for DayEndItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, index) = self.parts();
        write!(f, "{kind} {index}")
    }
}
