//! Records the changes in a loan's standing that an application must learn of: see [`LoanNotice`].
//!
//! **Invariant.** A loan gets at most one notice of each kind for a due date or an event, however long it stays overdue.

use crate::history::non_money::{LoanNotice, LoanNoticeKind, NonMoneyRecord};
use crate::loan::order::{LoanAction, LoanOperation};
use crate::loan::register::LoanSlot;
use crate::microfinance::register::TakingsLoanKey;
use crate::microfinance::takings::TakingsLoan;
use crate::quantity::{AccountSlot, BusinessDate, Code, Timestamp};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::money::Money;
use fen_terms::Day;

impl Book {
    /// Returns the due date of the oldest unpaid instalment of an open loan.
    pub(crate) fn oldest_unpaid_date_of(&self, loan: LoanNumber) -> Option<Day> {
        self.loans.oldest_unpaid_due_date(self.loans.register.slot_of(loan)?)
    }

    /// Records that an event has settled its loan or put it into arrears. `before` is the result of
    /// [`Book::oldest_unpaid_date_of`] before the event.
    pub(crate) fn record_notice_of_event(
        &mut self,
        event: &LoanOperation,
        before: Option<Day>,
        timestamp: Timestamp,
    ) {
        let slot = self.loans.register.slot_of(event.loan_id);
        let Some(slot) = slot.filter(|_| self.behaviour().records_loan_notices()) else { return };
        let today = self.loans.today();
        let is_past = |due: Option<Day>| due.is_some_and(|due| due < today);
        let after = self.loans.oldest_unpaid_due_date(slot);
        if is_past(after) && !is_past(before) {
            let amount = self.unpaid_amount_due_through(slot, today.plus_days(-1).unwrap_or(today));
            self.record_loan_notice(slot, LoanNoticeKind::Overdue, amount, timestamp);
        }
        // A loan whose disbursement is reversed owes nothing either.
        let is_reversal = matches!(event.act, LoanAction::Reverse { .. });
        if before.is_some() && after.is_none() && !is_reversal && self.is_paid_off(slot) {
            self.record_loan_notice(slot, LoanNoticeKind::Settled, Money::ZERO, timestamp);
        }
    }

    /// Records that an instalment is unpaid at the start of `day`, which follows its due date.
    pub(crate) fn record_missed_instalment(&mut self, slot: LoanSlot, day: Day, timestamp: Timestamp) {
        let Some(due_on) = day.plus_days(-1).filter(|_| self.behaviour().records_loan_notices()) else {
            return;
        };
        let Some(oldest) = self.loans.oldest_unpaid_due_date(slot).filter(|oldest| *oldest <= due_on) else {
            return;
        };
        let agreement = self.loans.register.agreement(slot);
        let collects =
            self.loans.product_at_version(agreement.product_id, agreement.product_version).collects;
        let is_new = oldest == due_on;
        let has_failed = collects && (is_new || self.has_instalment_on(slot, due_on, day));
        for (applies, kind) in
            [(has_failed, LoanNoticeKind::CollectionFailed), (is_new, LoanNoticeKind::Overdue)]
        {
            if applies {
                self.record_loan_notice(slot, kind, self.unpaid_amount_due_through(slot, due_on), timestamp);
            }
        }
    }

    fn has_instalment_on(&self, slot: LoanSlot, due_on: Day, next_day: Day) -> bool {
        if let Some(mut loan) = self.loans.register.compact_loan(slot) {
            return loan.scheduled_amount_between_dates(due_on, next_day).is_positive();
        }
        let loan = self.loans.loan_at(slot, &self.accounts);
        self.loans.lifecycle(&loan).rows.iter().any(|row| row.due_on == due_on && !row.is_settled())
    }

    /// Returns whether a loan has left the portfolio because nothing is owed, and not by a write-off or a sale.
    fn is_paid_off(&self, slot: LoanSlot) -> bool {
        if self.loans.register.record(slot).is_compact() {
            return true;
        }
        let loan = self.loans.loan_at(slot, &self.accounts);
        let state = self.loans.lifecycle(&loan);
        state.written_off_on.is_none() && state.sold.is_none() && !state.outstanding().total().is_positive()
    }

    /// Records what a change has done to the standing of a takings loan, given its [`TakingsLoan::open_arrears`] before.
    #[inline]
    pub(crate) fn record_takings_notices(
        &mut self,
        key: TakingsLoanKey,
        before: Option<(Day, Money)>,
        timestamp: Timestamp,
    ) {
        let loan: &TakingsLoan = self.microfinance.loan(key);
        let (ids, has_left) =
            ((loan.id, loan.product_id, key.0), loan.is_derecognised() || loan.amendments.is_cancelled);
        match loan.open_arrears() {
            Some((day, overdue)) if overdue.is_positive() => {
                let closed = day.plus_days(-1).filter(|_| before.is_some_and(|(earlier, _)| earlier < day));
                if closed.is_some_and(|closed| {
                    loan.next_due_date_and_amount(closed).is_some_and(|(on, _)| on == closed)
                }) {
                    self.record_notice(ids, LoanNoticeKind::CollectionFailed, overdue, timestamp);
                }
                if before.is_none_or(|(_, earlier)| earlier.is_zero()) {
                    self.record_notice(ids, LoanNoticeKind::Overdue, overdue, timestamp);
                }
            }
            None if before.is_some() && !has_left => {
                self.record_notice(ids, LoanNoticeKind::Settled, Money::ZERO, timestamp);
            }
            Some(_) | None => {}
        }
    }

    fn record_loan_notice(
        &mut self,
        slot: LoanSlot,
        kind: LoanNoticeKind,
        amount: Money,
        timestamp: Timestamp,
    ) {
        let register = &self.loans.register;
        let loan =
            (register.record(slot).id, register.agreement(slot).product_id, register.account_slot(slot));
        self.record_notice(loan, kind, amount, timestamp);
    }

    fn record_notice(
        &mut self,
        (loan, product_id, borrower): (LoanNumber, ProductNumber, AccountSlot),
        kind: LoanNoticeKind,
        amount: Money,
        timestamp: Timestamp,
    ) {
        if !self.behaviour().records_loan_notices() {
            return;
        }
        let account = self.accounts.get_copy(borrower);
        let record = NonMoneyRecord {
            code: Code::new(kind.number()),
            ledger: account.ledger,
            about: loan.get(),
            product_id,
            day: BusinessDate::from(self.loans.today()),
            stamp: timestamp,
            body: LoanNotice { kind, account_id: account.id, amount: amount.to_amount() }.encode(),
        };
        self.write_non_money_record(&record);
    }
}
