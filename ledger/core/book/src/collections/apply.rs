//! Connects collections to the book: their operations, their part of day-end, and their queries.

use crate::collections::{AllLoans, CollectionCaseOperation, CollectionCaseRegister, CollectionsView};
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber};
use fen_terms::Day;

impl Book {
    /// Returns the work lists, collection cases and portfolio figures.
    pub fn collections(&self) -> CollectionsView<'_> {
        let Self { collections, loans, microfinance, accounts, .. } = self;
        CollectionsView { register: collections, loans: AllLoans { loans, microfinance, accounts } }
    }

    #[inline]
    fn collections_mut(&mut self) -> (&mut CollectionCaseRegister, AllLoans<'_>) {
        let book =
            AllLoans { loans: &self.loans, microfinance: &self.microfinance, accounts: &self.accounts };
        (&mut self.collections, book)
    }

    pub(crate) fn apply_collection_case_operation(
        &mut self,
        account_id: AccountId,
        order: &CollectionCaseOperation,
    ) -> AgreementStatus {
        if !self.behaviour().supports_collections() {
            return AgreementStatus::CollectionsNeedAnUpgrade;
        }
        self.record_month_end_before_change(order.loan_id);
        let (collections, book) = self.collections_mut();
        collections.apply(book, account_id, order)
    }

    /// Includes a loan in a month-end that is still being recorded. Must precede every change to a loan.
    #[inline]
    pub(crate) fn record_month_end_before_change(&mut self, loan_id: LoanNumber) {
        let (collections, book) = self.collections_mut();
        collections.record_month_end_if_pending(book, loan_id);
    }

    /// Returns whether closing the days up to `through` would skip standing instructions. They cannot run before the
    /// book has a business date.
    pub(crate) fn has_standing_instructions_due(&self, through: BusinessDate) -> bool {
        self.behaviour().enforces_standing_instructions()
            && self.loans.business_date.is_some()
            && self.payment_files().standing_instructions().next_due_date().is_some_and(|day| day <= through)
    }

    /// Continues a month-end that an earlier chunk of day-end began. Returns whether it is complete.
    pub(crate) fn resume_month_end(&mut self, budget: &mut usize) -> bool {
        let (collections, book) = self.collections_mut();
        collections.continue_month_end_pass(book, budget)
    }

    /// Settles the promises and records the months that ended before `day`. Returns `false` if another chunk
    /// is needed. The next month has then begun, so that events between the chunks belong to it.
    pub(crate) fn run_collections_day_end(&mut self, day: Day, now: Timestamp, budget: &mut usize) -> bool {
        let (collections, book) = self.collections_mut();
        if !book.loans.behaviour.supports_collections()
            || collections.close_periods_before(book, day, now, budget)
        {
            return true;
        }
        if let Some(first) =
            self.collections.day_after_pending_month_end().filter(|first| *first > self.loans.today())
        {
            self.loans.business_date = Some(first);
            self.begin_business_date(first, now);
        }
        false
    }

    /// Adjusts the collections to a shard split, after the loans have been separated.
    pub(crate) fn adjust_collections_after_split(&mut self, is_parent: bool) {
        let (collections, book) = self.collections_mut();
        collections.drop_promises_of_moved_loans(book, is_parent);
    }
}
