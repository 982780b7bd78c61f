//! Connects collections to the book: their operations, their part of day-end, and their queries.

use crate::agreement::status::AgreementStatus;
use crate::book::Book;
use crate::collections::{CollectionOrder, CollectionsView};
use crate::loan::order::LoanId;
use crate::quantity::{AccountId, Timestamp};
use fen_terms::Day;

impl Book {
    /// Returns the work lists, collection cases and portfolio figures.
    pub fn collections(&self) -> CollectionsView<'_> {
        CollectionsView { register: &self.collections, loans: &self.loans, accounts: &self.accounts }
    }

    pub(crate) fn apply_collection_order(
        &mut self,
        account_id: AccountId,
        order: &CollectionOrder,
    ) -> AgreementStatus {
        if !self.behaviour().supports_collections() {
            return AgreementStatus::CollectionsNeedAnUpgrade;
        }
        self.collections.apply((&self.loans, &self.accounts), account_id, order)
    }

    /// Includes a loan in a month-end that is still being recorded. Must precede every change to a loan.
    #[inline]
    pub(crate) fn record_month_end_of(&mut self, loan_id: LoanId) {
        self.collections.record_before_change((&self.loans, &self.accounts), loan_id);
    }

    /// Continues a month-end that an earlier chunk of day-end began. Returns whether it is complete.
    pub(crate) fn resume_month_end(&mut self, budget: &mut usize) -> bool {
        self.collections.continue_pass((&self.loans, &self.accounts), budget)
    }

    /// Settles the promises and records the months that ended before `day`. Returns `false` if another chunk
    /// is needed. The next month has then begun, so that events between the chunks belong to it.
    pub(crate) fn close_collections_before(&mut self, day: Day, now: Timestamp, budget: &mut usize) -> bool {
        if !self.behaviour().supports_collections()
            || self.collections.close_before((&self.loans, &self.accounts), (day, now), budget)
        {
            return true;
        }
        if let Some(first) = self.collections.recording().filter(|first| *first > self.loans.today()) {
            self.loans.business_date = Some(first);
            self.begin_day(first, now);
        }
        false
    }
}
