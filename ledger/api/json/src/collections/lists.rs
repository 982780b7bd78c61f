//! Work lists and collection cases.

use super::queries::{LoansDueSoonQuery, WorkListQuery, page_size_or_default};
use crate::responses::{Date, Id, MinorUnits, responses};
use fen_book::collections::{
    CollectionCasePage, ListCursor, LoanCollectionCase, OverdueLoanSelection, PromiseToPay, WorkListSortOrder,
};
use fen_book::{Book, LoanNumber};
use fen_terms::Day;

/// The `sort` of a list of dues.
const SORT_BY_DUE_DATE: &str = "due_on";

responses! {
    /// A borrower's promise to pay.
    struct PaymentPromise of |promise: &PromiseToPay| {
        id: Id,
        made_on: Date = Date(promise.made_on),
        /// The last day for the payment
        due_on: Date = Date(promise.due_on),
        amount: MinorUnits,
        /// The amount paid since the promise, while it was open
        paid: MinorUnits,
        /// open, kept, broken or replaced
        state: String = promise.state.name().to_owned(),
    }

    /// A loan as a collector sees it.
    struct CollectionCase of |case: &LoanCollectionCase| {
        loan_id: Id,
        account_id: Id,
        product_id: Id,
        ledger: u32,
        /// The name, or empty if none is assigned to the loan
        officer: String,
        /// The name, or empty if none is assigned to the loan
        branch: String,
        /// The due date of the oldest past-due instalment
        overdue_since: Option<Date> = case.overdue_since.map(Date),
        days_past_due: u32,
        /// The past-due amount, with fees and penalties; after a write-off or charge-off, all that is still owed
        overdue: MinorUnits,
        /// The outstanding principal
        principal: MinorUnits,
        /// The date of the next instalment that is not past due
        next_due_on: Option<Date> = case.next_due.map(|(day, _)| Date(day)),
        /// The unpaid amount of that instalment
        next_due: MinorUnits = MinorUnits(case.next_due.map_or(0, |(_, amount)| amount.get())),
        /// The date of the last reminder
        reminded_on: Option<Date> = case.reminded_on.map(Date),
        reminders: u32 = case.reminder_count,
        /// The most recent promises to pay, oldest first
        promises: Vec<PaymentPromise>,
    }

    /// One page of a list of loans.
    struct WorkList {
        business_date: Option<Date>,
        /// `days`, `amount` or `due_on`
        sort: String,
        /// The size of a full page
        limit: u32,
        /// The number of loans on all pages
        total: u64,
        loans: Vec<CollectionCase>,
        /// The cursor of the next page, unless this is the last
        next: Option<String>,
    }
}

impl CollectionCase {
    /// Returns the loan's position in a list with this order.
    fn pagination_cursor(&self, sort: &str) -> ListCursor {
        if sort == WorkListSortOrder::Amount.name() {
            return ListCursor::by_amount(self.principal.0, LoanNumber(self.loan_id.0));
        }
        let date = if sort == SORT_BY_DUE_DATE { self.next_due_on } else { self.overdue_since };
        ListCursor::by_date(date.map_or(Day::MAX, |date| date.0), LoanNumber(self.loan_id.0))
    }
}

fn to_usize(limit: u32) -> usize {
    usize::try_from(limit).unwrap_or(usize::MAX)
}

impl WorkList {
    fn new(book: &Book, sort: &str, limit: u32, page: &CollectionCasePage) -> Self {
        Self {
            business_date: book.loans().business_date().and_then(Date::from_business_date),
            sort: sort.to_owned(),
            limit,
            total: page.total,
            loans: page.cases.iter().map(CollectionCase::from).collect(),
            next: page.next.map(|cursor| cursor.to_string()),
        }
    }

    /// Returns a page of a book's overdue loans.
    pub fn overdue_loans_page(book: &Book, query: &WorkListQuery) -> Self {
        let WorkListQuery { days_past_due_min, principal_min, sort, .. } = *query;
        let overdue = OverdueLoanSelection {
            days_past_due_min,
            days_past_due_max: query.days_past_due_max.unwrap_or(u32::MAX),
            principal_min,
            is_written_off: query.is_written_off,
            sort,
        };
        let limit = page_size_or_default(query.limit);
        let page = book.collections().overdue_work_list(
            &query.filter,
            overdue,
            (query.after_cursor, to_usize(limit)),
        );
        Self::new(book, sort.name(), limit, &page)
    }

    /// Returns a page of a book's loans that have an instalment due soon.
    pub fn due_soon_loans_page(book: &Book, query: &LoansDueSoonQuery) -> Self {
        let limit = page_size_or_default(query.limit);
        let page = book.collections().list_loans_falling_due(
            &query.filter,
            query.days_ahead,
            (query.after_cursor, to_usize(limit)),
        );
        Self::new(book, SORT_BY_DUE_DATE, limit, &page)
    }

    /// Merges another shard's response to the same query, keeping one page in sort order.
    pub(crate) fn merge_shard_page(mut self, other: Self) -> Self {
        self.loans.extend(other.loans);
        self.loans.sort_by_key(|case| case.pagination_cursor(&self.sort));
        let has_more = self.next.is_some() || other.next.is_some() || self.loans.len() > to_usize(self.limit);
        self.loans.truncate(to_usize(self.limit));
        self.next =
            self.loans.last().filter(|_| has_more).map(|case| case.pagination_cursor(&self.sort).to_string());
        self.total = self.total.saturating_add(other.total);
        self.business_date = earlier_business_date(self.business_date, other.business_date);
        self
    }
}

/// Returns the earlier business date of two shards.
pub(super) fn earlier_business_date(one: Option<Date>, other: Option<Date>) -> Option<Date> {
    one.into_iter().chain(other).min_by_key(|date| date.0)
}
