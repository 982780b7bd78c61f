//! What a day-end is working on, and how one piece of its work is set aside.
//!
//! A day-end is never passed over as a whole: the bank's day must end. Where it fails an assertion, who keeps the log asks which loan,
//! deposit, claim or rule it was at, and applies the same command again with that one set aside: it sleeps as it is, and the next event on it
//! wakes it. So everybody else's interest is posted, and one case is left to people.

use crate::book::Book;
use crate::day_end_item::DayEndItem;
use crate::quantity::AccountSlot;

impl Book {
    /// What a day-end is at; nothing between commands. For who keeps the log, after a command has failed an assertion.
    pub fn day_end_item(&self) -> Option<DayEndItem> {
        self.day_end_item
    }

    /// The client's name for a piece of work: the id of the loan or claim, or of the account.
    pub fn id_of(&self, item: DayEndItem) -> u128 {
        let slot = match item {
            DayEndItem::Loan(slot) => return self.loans.register.record(slot).id,
            DayEndItem::Receivable(index) => return self.receivables.claim(index).id,
            DayEndItem::Deposit(index) => self.deposits.record(index).account,
            DayEndItem::Rule(slot) => AccountSlot::new(slot),
        };
        self.accounts.get(slot).id.get()
    }

    /// Lets a piece of work sleep until the next event on it.
    pub fn set_aside_in_day_end(&mut self, item: DayEndItem) {
        match item {
            DayEndItem::Loan(slot) => self.loans.unschedule(slot),
            DayEndItem::Deposit(index) => {
                self.deposits.wake_on(index, None);
                self.deposits.set_dormancy_check(index, None);
                self.deposits.sweeps.remove(index);
            }
            DayEndItem::Receivable(index) => self.receivables.wake_on(index, None),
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
