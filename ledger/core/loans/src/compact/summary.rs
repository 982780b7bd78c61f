//! A cheap summary of a compact state for portfolio reports, calculated from its totals and one due date
//! without building its instalments. Ten million loans are summarised in the time that it takes to expand a
//! hundred thousand row by row.
//!
//! **Invariant.** The result equals that of advancing the compact state to the same day
//! ([`CompactLoan`](super::CompactLoan)). This is tested in the book's `tests/compact.rs`, which sums portfolios from
//! the folds of all loans.

use super::{CompactLoanState, CompactLoanTerms};
use crate::accrual;
use crate::money::Money;
use crate::position::Classification;
use fen_terms::Day;

/// The status of a compact loan on a given day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CompactLoanSummary {
    /// The loan's days past due, class and stage.
    pub classification: Classification,
    /// The loan's provision.
    pub provision: Money,
    /// Whether nothing is owed.
    pub is_closed: bool,
}

impl CompactLoanState {
    /// Returns the loan's status on `today`, or on the state's as-of date if that is later.
    pub fn summary(&self, compact_terms: &CompactLoanTerms, today: Day) -> CompactLoanSummary {
        let is_closed =
            usize::from(self.settled_instalment_count) >= compact_terms.schedule_terms.row_count();
        let due = if is_closed {
            None
        } else {
            compact_terms.schedule_terms.due_on(self.disbursed_on, self.settled_instalment_count)
        };
        let days = due.map_or(0, |due| due.days_until(today.max(self.as_of)));
        let classification = compact_terms.classify_days_past_due(days.max(0).unsigned_abs());
        let rate = compact_terms.classification_rules.provision_rate(classification.class);
        CompactLoanSummary {
            classification,
            provision: accrual::calculate_provision(self.outstanding_principal, rate),
            is_closed,
        }
    }
}
