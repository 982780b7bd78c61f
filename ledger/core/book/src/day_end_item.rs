//! A piece of a day-end's work, as it is named when a day-end fails at it. See `apply/set_aside.rs`.

use core::fmt;

/// A piece of a day-end's work, by its place in the book, which is the same on every replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DayEndItem {
    /// A loan that bills, ages or is collected.
    Loan(u32),
    /// A deposit that earns or is swept.
    Deposit(u32),
    /// A claim that is due.
    Receivable(u32),
    /// What is left under an account's spending rule.
    Rule(u32),
}

impl DayEndItem {
    /// Its kind and place, to be written down.
    pub const fn parts(self) -> (&'static str, u32) {
        match self {
            Self::Loan(index) => ("loan", index),
            Self::Deposit(index) => ("deposit", index),
            Self::Receivable(index) => ("receivable", index),
            Self::Rule(index) => ("rule", index),
        }
    }

    /// The reverse of [`DayEndItem::parts`].
    pub fn from_parts(kind: &str, index: u32) -> Option<Self> {
        let items = [Self::Loan(index), Self::Deposit(index), Self::Receivable(index), Self::Rule(index)];
        items.into_iter().find(|item| item.parts().0 == kind)
    }
}

impl fmt::Display for DayEndItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, index) = self.parts();
        write!(f, "{kind} {index}")
    }
}
