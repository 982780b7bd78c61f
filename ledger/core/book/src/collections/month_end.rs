//! The part of day-end that settles promises to pay and records each month-end.
//!
//! A month is recorded right after its last day is closed, by a pass over the loans in chunks. Customer
//! events run between the chunks, so a loan that the pass has not reached is measured just before its first
//! change. The totals therefore show one point in time, whatever happens during the pass.

use super::measures::{CaseRecord, LoanTally, Month, Tallies, month_number, month_start};
use super::register::{Collections, MonthEndPass, PromiseState, TotalRecord};
use crate::accounts::Accounts;
use crate::loan::loans::Loans;
use crate::loan::order::LoanId;
use crate::loan::performance::Holding;
use crate::loan::register::{LoanSlot, to_usize};
use crate::quantity::Timestamp;
use fen_terms::Day;

impl MonthEndPass {
    /// Adds a loan to the totals and returns its new record, unless it is already included or is newer than
    /// the month.
    pub(super) fn measure(
        &mut self,
        book: (&Loans, &Accounts),
        slot: LoanSlot,
        record: &CaseRecord,
    ) -> Option<CaseRecord> {
        if record.month == month_number(self.month.first) || book.0.changed_at(slot) > self.ended_at {
            return None;
        }
        self.month.measure(book, slot, record, &mut self.tallies)
    }

    /// Returns the last day of the month.
    pub(super) fn month_end(&self) -> Day {
        self.month.as_of.plus_days(-1).unwrap_or(self.month.as_of)
    }
}

impl Collections {
    /// Returns the day after the month-end that is being recorded, if there is one.
    pub(crate) fn recording(&self) -> Option<Day> {
        self.pass.as_ref().map(|pass| pass.month.as_of)
    }

    /// Includes a loan in the month-end that is being recorded, if any. Must precede every change to a loan.
    #[inline]
    pub(crate) fn record_before_change(&mut self, book: (&Loans, &Accounts), loan_id: LoanId) {
        if self.pass.is_some()
            && let Some(slot) = book.0.register.slot_of(loan_id)
        {
            self.include(book, slot);
        }
    }

    fn include(&mut self, book: (&Loans, &Accounts), slot: LoanSlot) {
        let before = self.record(slot);
        let Some(now) = self.pass.as_mut().and_then(|pass| pass.measure(book, slot, &before)) else { return };
        self.store(slot, now);
        let loan_id = book.0.register.record(slot).id;
        let last_promise = self.promises.get(&loan_id).and_then(|promises| promises.last());
        if now.has_ended() && last_promise.is_some_and(|promise| promise.state != PromiseState::Open) {
            self.promises.remove(&loan_id);
        }
    }

    /// Settles the promises and records the months that ended before `day`, at the time `now`. Every loan must
    /// have been rolled forward to `day`. Returns `false` if the budget of loans ran out first.
    pub(crate) fn close_before(
        &mut self,
        book: (&Loans, &Accounts),
        (day, now): (Day, Timestamp),
        budget: &mut usize,
    ) -> bool {
        let loans = book.0;
        if self.next_month.is_none() && !loans.is_empty() {
            self.next_month = month_start(loans.today()).plus_months(1);
        }
        self.settle_promises(book, day);
        loop {
            if !self.continue_pass(book, budget) {
                return false;
            }
            let Some(as_of) = self.next_month.filter(|next| *next <= day) else { return true };
            let first = as_of.plus_months(-1).unwrap_or(Day::MIN);
            let month = Month { first, as_of, began_at: self.last_ended_at };
            self.pass = Some(MonthEndPass { month, ended_at: now, next_slot: 0, tallies: Tallies::new() });
            (self.next_month, self.last_ended_at) = (as_of.plus_months(1), Some(now));
        }
    }

    /// Continues the month-end that is being recorded, if any. Returns `false` if the budget ran out first.
    pub(crate) fn continue_pass(&mut self, book: (&Loans, &Accounts), budget: &mut usize) -> bool {
        let register = &book.0.register;
        while let Some(pass) = self.pass.as_mut().filter(|pass| to_usize(pass.next_slot) < register.len()) {
            let Some(remaining) = budget.checked_sub(1) else { return false };
            let slot = pass.next_slot;
            (*budget, pass.next_slot) = (remaining, slot.saturating_add(1));
            if !register.has_moved_away(slot) {
                self.include(book, slot);
            }
        }
        let Some(pass) = self.pass.take() else { return true };
        let month_end = pass.month_end().number();
        for ((product, team, measure, detail), tally) in pass.tallies {
            if tally != LoanTally::default() {
                let (LoanTally { loans, amount }, measure, reserved) = (tally, measure.number(), [0; 12]);
                self.totals.push(TotalRecord {
                    product,
                    amount,
                    loans,
                    month_end,
                    detail,
                    team,
                    measure,
                    reserved,
                });
            }
        }
        true
    }

    /// Marks the promises that were due before `day` as kept or broken.
    fn settle_promises(&mut self, (loans, accounts): (&Loans, &Accounts), day: Day) {
        while let Some(&(due_on, loan_id)) = self.open_promises.first().filter(|(due_on, _)| *due_on < day) {
            self.open_promises.remove(&(due_on, loan_id));
            let Some(slot) = loans.register.slot_of(loan_id) else {
                self.promises.remove(&loan_id);
                continue;
            };
            let loan = loans.performance(slot, (day, day), accounts);
            let promise = self.promises.get_mut(&loan_id).and_then(|promises| promises.last_mut());
            if let (Some(promise), Some(loan)) = (promise, loan) {
                promise.count_payments(loan.paid);
                let is_kept = promise.paid >= promise.amount || loan.holding == Holding::Repaid;
                promise.state = if is_kept { PromiseState::Kept } else { PromiseState::Broken };
            }
            // No later month-end visits a loan that has already left the portfolio.
            if self.record(slot).has_ended() && loans.first_unpaid_on(slot).is_none() {
                self.promises.remove(&loan_id);
            }
        }
    }
}
