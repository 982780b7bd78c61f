//! Dormant accounts: those that nobody but the bank has moved for as many months as their product says.
//!
//! A dormant account earns and takes money, and pays none before its customer has shown up. Each account is looked at on the day on
//! which it would be dormant, had it not moved since it was looked at last: so a day-end finds them in a calendar, a payment only
//! notes its day, and an account that is in use costs a look every so many months.

use super::register::{DORMANT, Deposits, day};
use crate::quantity::AccountSlot;
use fen_terms::Day;

impl Deposits {
    /// Whether an account pays nothing before its customer has shown up.
    pub(crate) fn is_dormant(&self, slot: AccountSlot) -> bool {
        self.of_account(slot).is_some_and(|index| self.record(index).state & DORMANT != 0)
    }

    /// Since when a deposit is dormant.
    pub(crate) fn dormant_since(&self, index: u32) -> Option<Day> {
        let record = self.record(index);
        (record.state & DORMANT != 0).then(|| day(record.dormant_on))
    }

    /// The day on which a deposit is dormant if it does not move any more.
    pub(crate) fn would_be_dormant_on(&self, index: u32) -> Option<Day> {
        let record = self.record(index);
        let product = self.version(record.version);
        let can_become_dormant = product.dormant_after > 0 && product.terms.term.is_none() && record.is_open();
        let last_activity_on = day(record.last_activity_on.max(record.opened_on));
        last_activity_on.plus_months(i32::from(product.dormant_after)).filter(|_| can_become_dormant)
    }

    /// Notes when a deposit is to be looked at.
    pub(crate) fn schedule_dormancy_check(&mut self, index: u32) {
        if self.record(index).state & DORMANT == 0 {
            let on = self.would_be_dormant_on(index);
            self.set_dormancy_check(index, on);
        }
    }
}
