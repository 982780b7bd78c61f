//! Detects dormant accounts at day-end and reactivates them; see `deposit/dormant.rs`.

use crate::Book;
use crate::day_end_task::DayEndTask;
use crate::deposit::register::FLAG_DORMANT;
use crate::quantity::AccountId;
use crate::status::agreement::AgreementStatus as Status;
use fen_terms::Day;

impl Book {
    /// Checks a limited number of deposits that may be dormant at the start of a day, and returns how many
    /// were checked.
    pub(super) fn run_dormancy_checks(&mut self, next_day: Day, budget: usize) -> usize {
        let mut count = 0_usize;
        while count < budget {
            let Some(index) = self.deposits.pop_due_dormancy_check(next_day) else { break };
            self.current_day_end_task = Some(DayEndTask::Deposit(index));
            count = count.saturating_add(1);
            let dormancy_date = self.deposits.projected_dormancy_date(index);
            if dormancy_date.is_some_and(|date| date <= next_day) {
                let record = self.deposits.record_mut(index);
                (record.flags, record.dormant_on) = (record.flags | FLAG_DORMANT, next_day.number());
                let slot = record.account;
                self.update_account_restrictions(slot, |_state| ());
            } else {
                self.deposits.set_dormancy_check(index, dormancy_date);
            }
        }
        count
    }

    /// Reactivates a dormant account after its customer has made contact.
    pub(crate) fn reactivate_dormant_account(&mut self, account_id: AccountId) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let is_open = |index: &u32| self.deposits.record(*index).is_open();
        let Some(index) = self.deposits.index_of_account(slot).filter(is_open) else {
            return Status::DepositNotFound;
        };
        if !self.deposits.is_dormant(slot) {
            return Status::Exists;
        }
        let today = self.loans.today().number();
        let record = self.deposits.record_mut(index);
        (record.flags, record.dormant_on, record.last_activity_on) = (record.flags & !FLAG_DORMANT, 0, today);
        self.deposits.schedule_dormancy_check(index);
        self.update_account_restrictions(slot, |_state| ());
        Status::Created
    }
}
