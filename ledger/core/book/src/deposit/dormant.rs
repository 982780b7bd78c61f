//! Dormant accounts: accounts with no activity, other than the bank's own postings, for the number of months
//! set by their product.
//!
//! A dormant account earns interest and accepts credits, but makes no payments until its customer reactivates
//! it. Each account is checked on the day on which it would become dormant if it had no activity since its
//! last check. Day-end therefore finds the accounts in a calendar, a payment only records its date, and an
//! active account costs one check per dormancy period.

use super::register::{Deposits, FLAG_DORMANT, day_from_number};
use crate::quantity::AccountSlot;
use fen_terms::Day;

impl Deposits {
    /// Returns whether an account is blocked from paying until its customer reactivates it.
    pub(crate) fn is_dormant(&self, slot: AccountSlot) -> bool {
        self.index_of_account(slot).is_some_and(|index| self.record(index).flags & FLAG_DORMANT != 0)
    }

    /// Returns the day on which a deposit became dormant.
    pub(crate) fn dormant_since(&self, index: u32) -> Option<Day> {
        let record = self.record(index);
        (record.flags & FLAG_DORMANT != 0).then(|| day_from_number(record.dormant_on))
    }

    /// Returns the day on which a deposit becomes dormant if it has no further activity.
    pub(crate) fn projected_dormancy_date(&self, index: u32) -> Option<Day> {
        let record = self.record(index);
        let product = self.product_version_by_index(record.product_version_index);
        let can_become_dormant =
            product.dormant_after > 0 && product.terms.term.is_none() && record.is_open();
        let last_activity_on = day_from_number(record.last_activity_on.max(record.opened_on));
        last_activity_on.plus_months(i32::from(product.dormant_after)).filter(|_| can_become_dormant)
    }

    /// Schedules a deposit's next dormancy check.
    pub(crate) fn schedule_dormancy_check(&mut self, index: u32) {
        if self.record(index).flags & FLAG_DORMANT == 0 {
            let on = self.projected_dormancy_date(index);
            self.set_dormancy_check(index, on);
        }
    }
}
