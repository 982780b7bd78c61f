//! Account statements: the paginated entries of a period, with the balance after each entry and the opening
//! and closing balances.
//!
//! The book's thread supplies the entries that are still in memory (`read_statement_tail`). The caller's
//! thread reads the rest from the journal (`build_statement`), starting at the page's first record. Periods
//! are first converted to record numbers. The timestamp at which a business date ended is replicated state
//! and the journal is immutable, so a closing balance is the same when read years later.
//!
//! **Invariants.** The cost of a page is proportional to its lines, plus at most one segment for each of the
//! two balances. Corrupt parts of history are reported in [`Statement::faults`], and the entries after them
//! are still returned. The heads of a payment's steps move nothing, and are omitted.
//!
//! Limits: [`LINES_MAX`] lines per page. Tested in `ledger/tests/history`.

mod by_value;

use crate::cursor::{Cursor, Direction};
use crate::error::{LedgerResult, dedup_messages, error_message};
use crate::past::HistorySource;
use fen_book::mark::is_head;
use fen_book::{
    Account, AccountFilter, AccountId, AccountJournalEntry, AccountSlot, Balances, BankDays, Book,
    BusinessDate, RecordNumber, Timestamp, Transfer, TransferId,
};
use fen_store::journal::{EntriesQuery, Journal};
use fen_terms::Day;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The maximum number of lines per page.
pub const LINES_MAX: u32 = 8_189;

/// Selects the entries of a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Period {
    /// All entries.
    #[default]
    All,
    /// Entries between two timestamps, inclusive. Zero means unbounded.
    Stamps {
        /// The lower bound.
        min: Timestamp,
        /// The upper bound.
        max: Timestamp,
    },
    /// Entries booked between two business dates, inclusive.
    Booked {
        /// The first date.
        first: BusinessDate,
        /// The last date.
        last: BusinessDate,
    },
    /// Entries with a value date in this range, regardless of booking date. Balances are also by value date.
    Valued {
        /// The first date.
        first: BusinessDate,
        /// The last date.
        last: BusinessDate,
    },
}

impl Period {
    /// Converts a period of value dates to the same period of booking dates.
    pub(crate) const fn by_booking_date(self) -> Self {
        if let Self::Valued { first, last } = self { Self::Booked { first, last } } else { self }
    }
}

/// A request for a page of a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementQuery {
    /// The account.
    pub account_id: AccountId,
    /// The entries to include.
    pub period: Period,
    /// The sort order.
    pub direction: Direction,
    /// The cursor from the previous page.
    pub after: Option<Cursor>,
    /// The maximum number of lines, capped at [`LINES_MAX`].
    pub limit: u32,
}

/// A line of a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementLine {
    /// The transfer's record number in the journal.
    pub number: RecordNumber,
    /// The transfer.
    pub transfer: Transfer,
    /// The business date on which it was booked.
    pub booked_on: BusinessDate,
    /// The value date.
    pub value_on: BusinessDate,
    /// The account's balances after the transfer.
    pub balances: Balances,
}

impl Cursor {
    /// Returns the cursor that points after a statement line.
    pub fn after(account_id: AccountId, direction: Direction, line: &StatementLine) -> Self {
        Self { account_id, direction, record_number: line.number, timestamp: line.transfer.timestamp }
    }
}

/// A page of a statement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Statement {
    /// The account's current state.
    pub account: Account,
    /// The balances before the period; `None` if the history needed for them is corrupt.
    pub opening: Option<Balances>,
    /// The balances at the end of the period; `None` if the history needed for them is corrupt.
    pub closing: Option<Balances>,
    /// The lines of this page.
    pub lines: Vec<StatementLine>,
    /// The cursor of the next page; `None` on the last page.
    pub next: Option<Cursor>,
    /// A message for each part of history that could not be read. Lines may be missing as a result.
    pub faults: Vec<Arc<str>>,
}

/// The start or end of a period, as a position in the journal.
#[derive(Clone, Copy)]
pub(crate) enum PeriodBound {
    /// A specific record.
    Record(RecordNumber),
    /// The first sealed record at or after this timestamp.
    Timestamp(Timestamp),
}

/// The part of a statement that is read from the book.
struct UnsealedStatementPart {
    account: Account,
    slot: AccountSlot,
    newest_sealed_chunk: Option<u32>,
    tail_start: RecordNumber,
    period_bounds: [PeriodBound; 2],
    /// The account's balances after its last sealed entry.
    balances_after_sealed: Option<Balances>,
    /// The account's balances at each bound, if the tail determines them.
    balances_at_bounds: [Option<Balances>; 2],
    tail_entries: Vec<AccountJournalEntry>,
    business_days: BankDays,
    /// Explicitly set value dates, by transfer.
    value_dates: BTreeMap<TransferId, BusinessDate>,
}

pub(crate) fn bound_at_timestamp(book: &Book, timestamp: Timestamp) -> PeriodBound {
    match book.tail_number_at_timestamp(timestamp) {
        Some(number) => PeriodBound::Record(number),
        None if timestamp.is_zero() || book.tail_start().is_zero() => PeriodBound::Record(RecordNumber::ZERO),
        None => PeriodBound::Timestamp(timestamp),
    }
}

pub(crate) fn next_timestamp(timestamp: Timestamp) -> Timestamp {
    Timestamp::new(timestamp.get().saturating_add(1))
}

fn business_date_to_day(date: BusinessDate) -> Day {
    date.day().unwrap_or(Day::MAX)
}

/// Returns a period's first timestamp and its exclusive end, which is `None` if the period is open-ended.
pub(crate) fn period_timestamp_range(period: &Period, book: &Book) -> (Timestamp, Option<Timestamp>) {
    let days = book.loans().days();
    let close = |day: Day| days.closing_timestamp(day, book.clock()).map(next_timestamp);
    match period {
        Period::All => (Timestamp::ZERO, None),
        Period::Stamps { min, max } => (*min, (!max.is_zero()).then(|| next_timestamp(*max))),
        Period::Booked { first, last } => {
            (day_start_timestamp(*first, &close), close(business_date_to_day(*last)))
        }
        Period::Valued { first, .. } => (day_start_timestamp(*first, &close), None),
    }
}

/// Returns the first timestamp of a day, or the maximum timestamp for a future day.
fn day_start_timestamp(first: BusinessDate, close: &impl Fn(Day) -> Option<Timestamp>) -> Timestamp {
    match business_date_to_day(first).plus_days(-1) {
        Some(before) => close(before).unwrap_or(Timestamp::MAX),
        None => Timestamp::ZERO,
    }
}

impl StatementQuery {
    /// Returns a filter for all debit and credit lines.
    fn account_filter(&self) -> AccountFilter {
        AccountFilter {
            account_id: self.account_id,
            debits: true,
            credits: true,
            reversed: self.direction.is_reversed(),
            // One extra line reveals whether there is a next page.
            limit: self.limit.min(LINES_MAX) + 1,
            ..AccountFilter::default()
        }
    }

    /// Returns the part of a period's records that comes after the cursor.
    fn records_after_cursor(&self, numbers: Range<RecordNumber>) -> Range<RecordNumber> {
        match (self.after, self.direction) {
            (None, _) => numbers,
            (Some(cursor), Direction::NewestFirst) => numbers.start..numbers.end.min(cursor.record_number),
            (Some(cursor), Direction::OldestFirst) => {
                let next = RecordNumber::new(cursor.record_number.get().saturating_add(1));
                numbers.start.max(next)..numbers.end
            }
        }
    }
}

/// Reads the in-memory part of a statement. Returns `None` for an unknown account.
///
/// # Errors
/// Returns [`crate::LedgerError::InvalidCursor`] if the cursor does not belong to this statement.
fn read_statement_tail(book: &Book, request: &StatementQuery) -> LedgerResult<Option<UnsealedStatementPart>> {
    let Some(slot) = book.accounts().slot_of(request.account_id) else { return Ok(None) };
    let Some(account) = book.account(request.account_id) else { return Ok(None) };
    if let Some(cursor) = &request.after {
        cursor.ensure_matches_query(request.account_id, request.direction)?;
        if cursor.record_number >= book.tail_start() {
            cursor.check_record(book.tail_record(cursor.record_number))?;
        }
    }
    let business_days = book.loans().days().clone();
    let (first, end) = period_timestamp_range(&request.period, book);
    let end = match end {
        Some(timestamp) => bound_at_timestamp(book, timestamp),
        None => PeriodBound::Record(book.journal_tail().next_number()),
    };
    let period_bounds = [bound_at_timestamp(book, first), end];
    let balances_at_bounds = period_bounds.map(|bound| match bound {
        PeriodBound::Record(number) => book.tail_balances_before(slot, number),
        PeriodBound::Timestamp(_) => None,
    });
    let tail_entries = match period_bounds {
        [_, PeriodBound::Timestamp(_)] => Vec::new(),
        [first, PeriodBound::Record(end)] => {
            let first = match first {
                PeriodBound::Record(number) => number,
                PeriodBound::Timestamp(_) => RecordNumber::ZERO,
            };
            let numbers = request.records_after_cursor(first..end);
            book.tail_entries(&request.account_filter(), &numbers, |record| !is_head(record))
        }
    };
    Ok(Some(UnsealedStatementPart {
        account,
        slot,
        newest_sealed_chunk: book.newest_sealed_chunk_of(slot).checked_sub(1),
        tail_start: book.tail_start(),
        balances_after_sealed: book.tail_balances_before(slot, book.tail_start()),
        period_bounds,
        balances_at_bounds,
        tail_entries,
        business_days,
        value_dates: book.explicit_value_dates(Some(request.account_id)),
    }))
}

/// Returns a page of an account's statement, or `None` for an unknown account.
///
/// # Errors
/// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped, or [`crate::LedgerError::InvalidCursor`] if the cursor
/// does not belong to this statement.
pub fn statement(history: &impl HistorySource, request: &StatementQuery) -> LedgerResult<Option<Statement>> {
    if let Period::Valued { first, last } = request.period {
        return by_value::page_by_value_date(history, request, first, last);
    }
    let owned_request = *request;
    let tail_part = history.look(move |book| read_statement_tail(book, &owned_request))??;
    tail_part.map(|tail_part| build_statement(history.journal(), tail_part, request)).transpose()
}

/// Completes the statement by joining the in-memory part with the journal. An in-memory ledger has no
/// journal.
///
/// # Errors
/// Returns [`crate::LedgerError::InvalidCursor`] if the cursor does not belong to this statement.
fn build_statement(
    journal: Option<&Journal>,
    tail_part: UnsealedStatementPart,
    request: &StatementQuery,
) -> LedgerResult<Statement> {
    let (business_days, value_dates) = (tail_part.business_days, tail_part.value_dates);
    let mut page = StatementPageBuilder {
        limit: request.limit.min(LINES_MAX),
        business_days,
        value_dates,
        lines: Vec::new(),
    };
    let (account, mut errors) = (tail_part.account, Vec::new());
    let mut bound_balances = tail_part.balances_at_bounds;
    match journal.filter(|_| !tail_part.tail_start.is_zero()) {
        None => page.extend(tail_part.tail_entries),
        Some(journal) => {
            let sealed_cursor = request.after.filter(|cursor| cursor.record_number < tail_part.tail_start);
            if let Some(cursor) = sealed_cursor {
                match journal.read_record(cursor.record_number) {
                    Ok(record) => cursor.check_record(Some(&record))?,
                    // Trust the cursor, and return the entries beyond the corruption.
                    Err(error) => errors.push(error_message(&error)),
                }
            }
            let record_range = tail_part.period_bounds.map(|bound| match bound {
                PeriodBound::Record(number) => number..number,
                PeriodBound::Timestamp(timestamp) => journal.record_range_at_timestamp(timestamp),
            });
            for (bound_balances, record_range) in bound_balances.iter_mut().zip(&record_range) {
                if bound_balances.is_none() {
                    let before = |number: RecordNumber| {
                        journal.balances_before(
                            tail_part.slot,
                            tail_part.newest_sealed_chunk,
                            number.min(tail_part.tail_start),
                        )
                    };
                    // If corruption hides the bound, the balances are still known provided that the corrupt
                    // range has no entry of the account.
                    let first = before(record_range.start);
                    let last = if record_range.is_empty() { first.clone() } else { before(record_range.end) };
                    match (first, last) {
                        (Ok(first), Ok(last)) => *bound_balances = (first == last).then_some(first),
                        (Err(error), _) | (_, Err(error)) => errors.push(error_message(&error)),
                    }
                }
            }
            let record_range = request
                .records_after_cursor(record_range[0].start..record_range[1].end.min(tail_part.tail_start));
            let sealed = EntriesQuery {
                account_slot: tail_part.slot,
                newest_chunk: tail_part.newest_sealed_chunk,
                filter: AccountFilter { limit: u32::MAX, ..request.account_filter() },
                record_range,
                closing_balances: tail_part.balances_after_sealed,
                read_ahead_count: request.account_filter().limit,
            };
            match request.direction {
                Direction::NewestFirst => {
                    page.extend(tail_part.tail_entries);
                    page.extend_from_journal(journal, sealed, &mut errors);
                }
                Direction::OldestFirst => {
                    page.extend_from_journal(journal, sealed, &mut errors);
                    page.extend(tail_part.tail_entries);
                }
            }
        }
    }
    let next = page.finish_page(request);
    let [opening, closing] = bound_balances;
    Ok(Statement { account, opening, closing, lines: page.lines, next, faults: dedup_messages(errors) })
}

/// A statement page under construction.
struct StatementPageBuilder {
    limit: u32,
    business_days: BankDays,
    value_dates: BTreeMap<TransferId, BusinessDate>,
    lines: Vec<StatementLine>,
}

impl StatementPageBuilder {
    /// Returns whether the page has one line more than its limit, which means that there is a next page.
    fn has_next_page(&self) -> bool {
        self.lines.len() > usize::try_from(self.limit).unwrap_or(usize::MAX)
    }

    fn push(&mut self, entry: &AccountJournalEntry) {
        self.lines.push(StatementLine {
            number: entry.number,
            transfer: entry.record,
            booked_on: self.business_days.day_of(entry.record.timestamp),
            value_on: self
                .value_dates
                .get(&entry.record.id)
                .copied()
                .unwrap_or_else(|| self.business_days.value_date_of(&entry.record)),
            balances: entry.balances,
        });
    }

    fn extend(&mut self, entries: Vec<AccountJournalEntry>) {
        for entry in entries {
            if self.has_next_page() {
                return;
            }
            self.push(&entry);
        }
    }

    fn extend_from_journal(&mut self, journal: &Journal, sealed: EntriesQuery, errors: &mut Vec<Arc<str>>) {
        let mut entries = journal.account_entries(sealed);
        while !self.has_next_page() {
            match entries.next() {
                Some(Ok((found, _))) if is_head(&found.record) => {}
                Some(Ok((found, balances))) => {
                    self.push(&AccountJournalEntry { number: found.number, record: found.record, balances });
                }
                Some(Err(error)) => errors.push(error_message(&error)),
                None => return,
            }
        }
    }

    /// Finishes the page and returns the cursor of the next one, if any.
    fn finish_page(&mut self, request: &StatementQuery) -> Option<Cursor> {
        if !self.has_next_page() {
            return None;
        }
        self.lines.pop();
        self.lines.last().map(|last| Cursor::after(request.account_id, request.direction, last))
    }
}
