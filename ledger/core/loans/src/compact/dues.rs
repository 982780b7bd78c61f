//! The due dates and amounts of a compact loan, for collections and portfolio reports.

use super::{CompactLoan, CompactLoanState, CompactLoanTerms};
use crate::money::Money;
use fen_terms::Day;

impl CompactLoanState {
    /// Returns the due date of the oldest unsettled instalment, without calculating any instalment.
    #[inline]
    pub fn oldest_unpaid_due_date(&self, terms: &CompactLoanTerms) -> Option<Day> {
        if usize::from(self.settled_instalment_count) >= terms.schedule_terms.row_count() {
            return None;
        }
        terms.schedule_terms.due_on(self.disbursed_on, self.settled_instalment_count)
    }
}

impl CompactLoan<'_> {
    /// Returns the scheduled principal and interest of the instalments due from the date `first` up to, but excluding, `end`.
    #[inline]
    pub fn scheduled_amount_between_dates(&mut self, first: Day, end: Day) -> Money {
        self.instalments.calculate_through(0, end);
        let rows = self.instalments.iter().filter(|row| (first..end).contains(&row.due_on));
        rows.map(|row| row.principal + row.interest).sum()
    }

    /// Returns the date and unpaid amount of the first unsettled instalment due on or after `day`.
    #[inline]
    pub fn next_due_date_and_amount(&mut self, day: Day) -> Option<(Day, Money)> {
        self.instalments.calculate_through(0, day);
        let due_on = self.unsettled_instalments().map(|row| row.due_on).find(|due_on| *due_on >= day)?;
        let earlier = self.amount_due_through(due_on.plus_days(-1)?);
        Some((due_on, self.amount_due_through(due_on) - earlier))
    }
}
