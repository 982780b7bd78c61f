//! Identifies the task at which a day-end failed. See `quarantine.rs`.

mod quarantine;

/// One unit of a day-end's work, which can be quarantined on its own. It is identified by an index in the book, which is the
/// same on every replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DayEndTask {
    /// A loan to bill, age or collect.
    Loan(u32),
    /// A deposit to accrue or sweep.
    Deposit(u32),
    /// A claim that is due.
    Receivable(u32),
    /// The remaining funds under an account's spending rule.
    Rule(u32),
    /// The takings loans and the provision relief of the borrower's account in this slot.
    Borrower(u32),
}

impl DayEndTask {
    /// Returns the name of the task's kind and the task's index, for persisting the task.
    pub const fn parts(self) -> (&'static str, u32) {
        match self {
            Self::Loan(index) => ("loan", index),
            Self::Deposit(index) => ("deposit", index),
            Self::Receivable(index) => ("receivable", index),
            Self::Rule(index) => ("rule", index),
            Self::Borrower(index) => ("borrower", index),
        }
    }

    /// The inverse of [`DayEndTask::parts`].
    pub fn from_parts(kind: &str, index: u32) -> Option<Self> {
        let kinds = [Self::Loan, Self::Deposit, Self::Receivable, Self::Rule, Self::Borrower];
        kinds.into_iter().map(|task| task(index)).find(|task| task.parts().0 == kind)
    }
}

impl core::fmt::Display for DayEndTask {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let (kind, index) = self.parts();
        write!(f, "{kind} {index}")
    }
}
