//! Tracks the item that a day-end is processing, and quarantines a failing item.
//!
//! A day-end is never skipped as a whole, because the business day must end. If it fails an assertion, the
//! log owner queries which loan, deposit, claim or rule it was processing, and applies the same command again
//! with that item quarantined. The item is left unchanged and unscheduled until its next event. All other
//! interest is thus posted, and only one case is left for operators.

use crate::Book;
use crate::day_end_task::DayEndTask;
use crate::quantity::AccountSlot;

impl Book {
    /// Returns the task that a day-end is processing, or `None` between commands. The log owner calls this
    /// after a command has failed an assertion.
    pub fn day_end_task(&self) -> Option<DayEndTask> {
        self.current_day_end_task
    }

    /// Returns the client-visible id of a task's loan, claim or account.
    pub fn day_end_task_id(&self, task: DayEndTask) -> u128 {
        let slot = match task {
            DayEndTask::Loan(slot) => return self.loans.register.record(slot).id.get(),
            DayEndTask::Receivable(index) => return self.receivables.claim_at(index).id,
            DayEndTask::Deposit(index) => self.deposits.record(index).account,
            DayEndTask::Rule(slot) | DayEndTask::Borrower(slot) => AccountSlot::new(slot),
        };
        self.accounts.get(slot).id.get()
    }

    /// Removes a task from the day-end until the next event of its loan, claim or account.
    pub fn quarantine_day_end_task(&mut self, task: DayEndTask) {
        match task {
            DayEndTask::Borrower(slot) => self.quarantine_borrower(AccountSlot::new(slot)),
            DayEndTask::Loan(slot) => self.loans.unschedule_day_end(slot),
            DayEndTask::Deposit(index) => {
                self.deposits.schedule_processing_day(index, None);
                self.deposits.set_dormancy_check(index, None);
                self.deposits.sweeps.remove(index);
            }
            DayEndTask::Receivable(index) => self.receivables.schedule_processing_day(index, None),
            DayEndTask::Rule(slot) => {
                self.account_restrictions.update_restrictions(AccountSlot::new(slot), |state| {
                    if let Some(rule) = &mut state.rule {
                        rule.rest_to = None;
                    }
                });
            }
        }
    }
}
