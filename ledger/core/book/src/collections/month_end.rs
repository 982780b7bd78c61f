//! The part of day-end that settles promises to pay and records each month-end.
//!
//! A month is recorded right after its last day is closed, by a pass over the loans in chunks. Customer
//! events run between the chunks, so a loan that the pass has not reached is measured just before its first
//! change. The totals therefore show one point in time, whatever happens during the pass.

use super::lending::{AllLoans, LoanLocation};
use super::measures::{
    CollectionCaseRecord, CountAndAmountTally, LoanFigures, MonthlyLoanTotals, ReportingMonth, month_number,
    month_start,
};
use super::register::{CollectionCaseRegister, MonthEndPass, MonthEndTotalRecord, PromiseState};
use crate::LoanNumber;
use crate::loan::register::LoanSlot;
use crate::quantity::Timestamp;
use fen_loans::performance::LoanPortfolioStatus;
use fen_terms::Day;

impl MonthEndPass {
    /// Adds a loan to the totals and returns its new figures, unless it is already included or is newer than
    /// the month.
    pub(super) fn add_loan_to_totals(
        &mut self,
        book: AllLoans<'_>,
        slot: LoanSlot,
        before: &LoanFigures,
    ) -> Option<LoanFigures> {
        if before.case.reported_month == month_number(self.month.first_day)
            || book.loans.last_command_timestamp(slot) > self.ended_at
        {
            return None;
        }
        self.month.add_scheduled_loan_to_totals(book, slot, before, &mut self.tallies)
    }

    /// Returns the last day of the month.
    pub(super) fn month_end(&self) -> Day {
        self.month.end_day_exclusive.plus_days(-1).unwrap_or(self.month.end_day_exclusive)
    }
}

impl CollectionCaseRegister {
    /// Returns the day after the month-end that is being recorded, if there is one.
    pub(crate) fn day_after_pending_month_end(&self) -> Option<Day> {
        self.month_end_in_progress.as_ref().map(|pass| pass.month.end_day_exclusive)
    }

    /// Includes a loan in the month-end that is being recorded, if any. Must precede every change to a
    /// scheduled loan or its case.
    #[inline]
    pub(crate) fn record_month_end_if_pending(&mut self, book: AllLoans<'_>, loan_id: LoanNumber) {
        if self.month_end_in_progress.is_some()
            && let Some(slot) = book.loans.register.slot_of(loan_id)
        {
            self.record_loan_month_end(book, slot);
        }
    }

    fn record_loan_month_end(&mut self, book: AllLoans<'_>, slot: LoanSlot) {
        let before = self.figures(slot);
        let Some(now) =
            self.month_end_in_progress.as_mut().and_then(|pass| pass.add_loan_to_totals(book, slot, &before))
        else {
            return;
        };
        self.store_figures(slot, now);
        self.drop_closed_loan_promises(book, LoanLocation::InstalmentLoan(slot), &now.case);
    }

    /// Drops the promises of a loan that has left the portfolio, unless one is still open or the debt is recoverable.
    fn drop_closed_loan_promises(
        &mut self,
        book: AllLoans<'_>,
        loan: LoanLocation,
        now: &CollectionCaseRecord,
    ) {
        let (loan_id, _) = book.id_and_principal(loan);
        let last_promise = self.promises.get(&loan_id).and_then(|promises| promises.last());
        if now.needs_no_month_end_reporting()
            && last_promise.is_some_and(|promise| promise.state != PromiseState::Open)
            && !book.is_recoverable(loan)
        {
            self.promises.remove(&loan_id);
        }
    }

    /// Settles the promises and records the months that ended before `day`, at the time `now`. Every loan must
    /// have been rolled forward to `day`. Returns `false` if the budget of loans ran out first.
    pub(crate) fn close_periods_before(
        &mut self,
        book: AllLoans<'_>,
        day: Day,
        now: Timestamp,
        budget: &mut usize,
    ) -> bool {
        let loans = book.loans;
        if self.next_month_start.is_none() && (!loans.is_empty() || book.microfinance.has_takings_loans()) {
            self.next_month_start = month_start(loans.today()).plus_months(1);
        }
        self.resolve_due_promises(book, day);
        loop {
            if !self.continue_month_end_pass(book, budget) {
                return false;
            }
            let Some(end_day_exclusive) = self.next_month_start.filter(|next| *next <= day) else {
                return true;
            };
            let first_day = end_day_exclusive.plus_months(-1).unwrap_or(Day::MIN);
            let month = ReportingMonth { first_day, end_day_exclusive, began_at: self.last_month_ended_at };
            let tallies = self.tally_takings_loans(book, &month);
            self.month_end_in_progress =
                Some(MonthEndPass { month, ended_at: now, next_loan_slot: 0, tallies });
            (self.next_month_start, self.last_month_ended_at) = (end_day_exclusive.plus_months(1), Some(now));
        }
    }

    /// Returns the totals of the takings loans. Any sale changes them, so they are all measured at once.
    fn tally_takings_loans(&mut self, book: AllLoans<'_>, month: &ReportingMonth) -> MonthlyLoanTotals {
        let mut tallies = MonthlyLoanTotals::new();
        for key in book.served_takings_loans() {
            let (loan, record) =
                (book.microfinance.loan(key), self.takings_loan_cases.entry(key).or_default());
            *record = month.add_takings_loan_to_totals(loan, record, &mut tallies);
            let now = record.case;
            self.drop_closed_loan_promises(book, LoanLocation::TakingsLoan(key), &now);
        }
        tallies
    }

    /// Continues the month-end that is being recorded, if any. Returns `false` if the budget ran out first.
    pub(crate) fn continue_month_end_pass(&mut self, book: AllLoans<'_>, budget: &mut usize) -> bool {
        let register = &book.loans.register;
        while let Some(pass) = &self.month_end_in_progress
            && let Some(slot) =
                self.next_loan_for_month_end(book.loans, pass.next_loan_slot, pass.month.began_at)
            && let Some(pass) = &mut self.month_end_in_progress
        {
            pass.next_loan_slot = slot;
            let Some(remaining) = budget.checked_sub(1) else { return false };
            (*budget, pass.next_loan_slot) = (remaining, slot.saturating_add(1));
            if !register.has_moved_to_other_shard(slot) {
                self.record_loan_month_end(book, slot);
            }
        }
        let Some(pass) = self.month_end_in_progress.take() else { return true };
        let month_end = pass.month_end().number();
        for ((product, team_number, measure, measure_bucket), tally) in pass.tallies {
            if tally != CountAndAmountTally::default() {
                let (CountAndAmountTally { loans, amount }, measure, padding) =
                    (tally, measure.number(), [0; 12]);
                self.month_end_totals.push(MonthEndTotalRecord {
                    product,
                    amount,
                    loan_count: loans,
                    month_end,
                    measure_bucket,
                    team_number,
                    measure,
                    padding,
                });
            }
        }
        true
    }

    /// Marks the promises that were due before `day` as kept or broken.
    fn resolve_due_promises(&mut self, book: AllLoans<'_>, day: Day) {
        while let Some(&(due_on, loan_id)) = self.open_promises.first().filter(|(due_on, _)| *due_on < day) {
            self.open_promises.remove(&(due_on, loan_id));
            let Some(found) = book.find(loan_id) else {
                self.promises.remove(&loan_id);
                continue;
            };
            let loan = book.performance(found);
            let promise = self.promises.get_mut(&loan_id).and_then(|promises| promises.last_mut());
            if let (Some(promise), Some(loan)) = (promise, loan) {
                promise.update_amount_paid(loan.total_paid);
                let is_kept =
                    promise.paid >= promise.amount || loan.portfolio_status == LoanPortfolioStatus::Repaid;
                promise.state = if is_kept { PromiseState::Kept } else { PromiseState::Broken };
            }
            // No later month-end visits a loan that has already left the portfolio.
            if self.case_record(found).needs_no_month_end_reporting()
                && book.oldest_unpaid_due_date(found).is_none()
                && !book.is_recoverable(found)
            {
                self.promises.remove(&loan_id);
            }
        }
    }
}
