//! Debt forgiveness: waivers of interest and principal, and negotiated settlements.
//!
//! A waived amount is an expense, except that interest which was never income (it is in suspense, or the loan
//! is in non-accrual) is cancelled without income or expense. A waiver for an overdue borrower starts the watch
//! period.
//!
//! **Invariant.** A negotiated settlement is the loan's last event. It can only be reversed.
//!
//! **Limits.** Only billed interest can be waived. Future interest is lowered by a new rate.

mod lifecycle;

use super::classes::Classes;
use super::money::Money;

/// Interest that was waived on a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct WaivedInterest {
    row_key: u32,
    /// The loan's highest days past due while this interest was unpaid. See `suspense.rs`.
    days_past_due_max: u32,
    amount: Money,
}

/// The debt that was forgiven on a loan, beyond what its rows record.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(super) struct ForgivenDebt {
    interest: Vec<WaivedInterest>,
    /// The principal that was waived while the loan was an asset.
    pub(super) principal_expensed: Money,
    /// Whether a negotiated settlement closed the loan.
    pub(super) is_negotiated_settlement: bool,
    /// The highest days past due at a waiver since the last repayment. A waiver does not end non-accrual.
    pub(super) days_past_due_at_waiver: u32,
}

impl ForgivenDebt {
    /// Returns the interest of a row that was waived without ever having been income.
    pub(super) fn cancelled_interest(&self, row_key: u32, classes: &Classes) -> Money {
        let is_cancelled = |waived: &&WaivedInterest| {
            waived.row_key == row_key && classes.is_non_accrual(waived.days_past_due_max)
        };
        self.interest.iter().filter(is_cancelled).map(|waived| waived.amount).sum()
    }
}
