//! This module defines the types that identify the item at which a day-end failed. See `apply/quarantine.rs`.

use core::fmt;

/// An item processed by a day-end, identified by its index in the book, which is the same on every replica.
///
/// Programs match this enum exhaustively, so further kinds are variants of [`DayEndTask`].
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
}

impl DayEndItem {
    /// Returns the name of the item's kind and the item's index, for persisting the item.
    pub const fn parts(self) -> (&'static str, u32) {
        match self {
            Self::Loan(index) => ("loan", index),
            Self::Deposit(index) => ("deposit", index),
            Self::Receivable(index) => ("receivable", index),
            Self::Rule(index) => ("rule", index),
        }
    }

    /// The inverse of [`DayEndItem::parts`].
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

/// One unit of a day-end's work, which can be quarantined on its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum DayEndTask {
    /// The task that processes one [`DayEndItem`]: a loan, deposit, claim or spending rule.
    Item(DayEndItem),
    /// The takings loans and the provision relief of the borrower's account in this slot.
    Borrower(u32),
}

impl DayEndTask {
    /// Returns the name of the task's kind and the task's index, for persisting the task.
    pub const fn parts(self) -> (&'static str, u32) {
        match self {
            Self::Item(item) => item.parts(),
            Self::Borrower(slot) => ("borrower", slot),
        }
    }

    /// The inverse of [`DayEndTask::parts`].
    pub fn from_parts(kind: &str, index: u32) -> Option<Self> {
        match kind {
            "borrower" => Some(Self::Borrower(index)),
            _ => DayEndItem::from_parts(kind, index).map(Self::Item),
        }
    }

    /// Returns the item, if the task is of a kind that [`DayEndItem`] has.
    pub const fn item(self) -> Option<DayEndItem> {
        if let Self::Item(item) = self { Some(item) } else { None }
    }
}

impl From<DayEndItem> for DayEndTask {
    fn from(item: DayEndItem) -> Self {
        Self::Item(item)
    }
}

impl fmt::Display for DayEndTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, index) = self.parts();
        write!(f, "{kind} {index}")
    }
}
