//! Finding dormant accounts at day-end, and letting them pay again; see `deposit/dormant.rs`.

use crate::agreement::status::AgreementStatus as Status;
use crate::book::Book;
use crate::day_end_item::DayEndItem;
use crate::deposit::register::DORMANT;
use crate::quantity::AccountId;
use fen_terms::Day;

impl Book {
    /// Looks at no more than `room` deposits that may be dormant when a day begins, and says at how many.
    pub(super) fn find_dormant(&mut self, begins: Day, room: usize) -> usize {
        let mut count = 0_usize;
        while count < room {
            let Some(at) = self.deposits.next_look(begins) else { break };
            self.day_end_item = Some(DayEndItem::Deposit(at));
            count = count.saturating_add(1);
            let would_be = self.deposits.would_be_dormant_on(at);
            if would_be.is_some_and(|on| on <= begins) {
                let record = self.deposits.record_mut(at);
                (record.state, record.dormant_on) = (record.state | DORMANT, begins.number());
                let slot = record.account;
                self.agree(slot, |_standing| ());
            } else {
                self.deposits.look_on(at, would_be);
            }
        }
        count
    }

    /// The customer of a dormant account has shown up.
    pub(crate) fn reactivate(&mut self, account_id: AccountId) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let is_open = |at: &u32| self.deposits.record(*at).is_open();
        let Some(at) = self.deposits.of_account(slot).filter(is_open) else { return Status::DepositNotFound };
        if !self.deposits.is_dormant(slot) {
            return Status::Exists;
        }
        let today = self.loans.today().number();
        let record = self.deposits.record_mut(at);
        (record.state, record.dormant_on, record.moved_on) = (record.state & !DORMANT, 0, today);
        self.deposits.watch(at);
        self.agree(slot, |_standing| ());
        Status::Created
    }
}
