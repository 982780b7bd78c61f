//! Tracks the item that a day-end is processing, and quarantines a failing item.
//!
//! A day-end is never skipped as a whole, because the business day must end. If it fails an assertion, the
//! log owner queries which loan, deposit, claim or rule it was processing, and applies the same command again
//! with that item quarantined. The item is left unchanged and unscheduled until its next event. All other
//! interest is thus posted, and only one case is left for operators.

use crate::book::Book;
use crate::day_end_item::DayEndItem;
use crate::quantity::AccountSlot;

impl Book {
    /// Returns the item that a day-end is processing, or `None` between commands. The log owner calls this
    /// after a command has failed an assertion.
    pub fn day_end_item(&self) -> Option<DayEndItem> {
        self.day_end_item
    }

    /// Returns the client-visible id of an item: the id of the loan, claim or account.
    pub fn id_of(&self, item: DayEndItem) -> u128 {
        let slot = match item {
            DayEndItem::Loan(slot) => return self.loans.register.record(slot).id,
            DayEndItem::Receivable(index) => return self.receivables.claim(index).id,
            DayEndItem::Deposit(index) => self.deposits.record(index).account,
            DayEndItem::Rule(slot) | DayEndItem::Borrower(slot) => AccountSlot::new(slot),
        };
        self.accounts.get(slot).id.get()
    }

    /// Unschedules an item until its next event.
    pub fn set_aside_in_day_end(&mut self, item: DayEndItem) {
        match item {
            DayEndItem::Loan(slot) => self.loans.unschedule(slot),
            DayEndItem::Deposit(index) => {
                self.deposits.wake_on(index, None);
                self.deposits.set_dormancy_check(index, None);
                self.deposits.sweeps.remove(index);
            }
            DayEndItem::Receivable(index) => self.receivables.wake_on(index, None),
            DayEndItem::Borrower(slot) => self.quarantine_borrower(AccountSlot::new(slot)),
            DayEndItem::Rule(slot) => {
                self.purposes.change(AccountSlot::new(slot), |state| {
                    if let Some(rule) = &mut state.rule {
                        rule.rest_to = None;
                    }
                });
            }
        }
    }
}
