//! A compact state at a glance: what a portfolio asks of it, from its figures and one due day, without its instalments. Ten
//! million loans are read so in the time that a hundred thousand take to be told row by row.
//!
//! **Invariant.** The same as the compact state carried on to the day ([`Run`](super::Run)); held against it in
//! `tests/compact.rs`, where portfolios are added up from the folds of all loans.

use super::{CompactState, CompactTerms};
use crate::loan::accrual;
use crate::loan::money::Money;
use crate::loan::position::Classification;
use fen_terms::Day;

/// How a loan in the compact state stands on a day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CompactSummary {
    /// Days past due, class and stage.
    pub(crate) status: Classification,
    /// What is provided for it.
    pub(crate) provision: Money,
    /// Whether nothing is owed.
    pub(crate) is_closed: bool,
}

impl CompactState {
    /// How it stands on a day, not before the one that it is as of.
    pub(crate) fn summary(&self, ordinary: &CompactTerms, today: Day) -> CompactSummary {
        let is_closed = usize::from(self.settled) >= ordinary.plain.row_count();
        let due = if is_closed { None } else { ordinary.plain.due_on(self.disbursed_on, self.settled) };
        let days = due.map_or(0, |due| due.days_until(today.max(self.as_of)));
        let status = ordinary.risk_status(days.max(0).unsigned_abs());
        let rate = ordinary.classes.provision_of(status.class);
        CompactSummary { status, provision: accrual::provision(self.owed, rate), is_closed }
    }
}
