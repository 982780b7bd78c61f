//! Statements: an account's entries in a period, page by page, with the balance after each, and what the account had
//! when the period began and when it ended.
//!
//! The book's thread tells what is still in memory (`near`); the caller's own thread reads the rest from the journal
//! (`finish`), beginning at the record where the page begins. Periods are turned into record numbers first: the
//! stamp at which a business date ended is replicated state, and the journal never changes, so a closing balance
//! read again years later is the same.
//!
//! **Invariants.** A page costs what it tells, and at most one segment for each of the two balances. A damaged piece
//! is named in [`Statement::faults`], and what lies behind it is told all the same.
//!
//! Limits: [`LINES_MAX`] lines a page. Tested in `ledger/tests/history`.

mod by_value;

use crate::cursor::{Cursor, Direction};
use crate::error::{LedgerResult, dedup_messages, error_message};
use crate::past::Past;
use fen_book::{
    Account, AccountFilter, AccountId, AccountSlot, Balances, BankDays, Book, BusinessDate, Entry,
    RecordNumber, Timestamp, Transfer, TransferId,
};
use fen_store::journal::{EntriesQuery, Journal};
use fen_terms::Day;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The most lines of a page.
pub const LINES_MAX: u32 = 8_189;

/// Which entries belong into a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Period {
    /// All.
    #[default]
    All,
    /// By stamp, both inclusive; zero is no bound.
    Stamps {
        /// The first.
        min: Timestamp,
        /// The last.
        max: Timestamp,
    },
    /// Those booked on these business dates, both inclusive.
    Booked {
        /// The first.
        first: BusinessDate,
        /// The last.
        last: BusinessDate,
    },
    /// Those that count from one of these days, whenever they were booked; the balances are by the same dates.
    Valued {
        /// The first.
        first: BusinessDate,
        /// The last.
        last: BusinessDate,
    },
}

/// What is asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementQuery {
    /// Whose.
    pub account_id: AccountId,
    /// Which entries.
    pub period: Period,
    /// In which order.
    pub direction: Direction,
    /// Where the last page ended.
    pub after: Option<Cursor>,
    /// At most so many lines, and at most [`LINES_MAX`].
    pub limit: u32,
}

/// A line of a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StatementLine {
    /// The transfer's place in the journal.
    pub number: RecordNumber,
    /// The transfer.
    pub transfer: Transfer,
    /// The business date on which it was booked.
    pub booked_on: BusinessDate,
    /// The day from which it counts.
    pub value_on: BusinessDate,
    /// What the account had after it.
    pub balances: Balances,
}

impl Cursor {
    /// Behind a line of a statement.
    pub fn behind(account_id: AccountId, direction: Direction, line: &StatementLine) -> Self {
        Self { account_id, direction, number: line.number, timestamp: line.transfer.timestamp }
    }
}

/// A page of a statement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Statement {
    /// The account as it is now.
    pub account: Account,
    /// What it had before the period; `None` where a piece of history that tells is damaged.
    pub opening: Option<Balances>,
    /// What it had at the end of the period; `None` as above.
    pub closing: Option<Balances>,
    /// The page.
    pub lines: Vec<StatementLine>,
    /// Where the next page begins; none at the end.
    pub next: Option<Cursor>,
    /// Each piece of history that could not be read, in words; lines may be missing for it.
    pub faults: Vec<Arc<str>>,
}

/// One end of a period.
#[derive(Clone, Copy)]
pub(crate) enum Bound {
    /// This record.
    Number(RecordNumber),
    /// The first sealed record with this stamp or a later one.
    Timestamp(Timestamp),
}

/// What the book tells of a statement.
struct TailStatement {
    account: Account,
    slot: AccountSlot,
    newest_sealed: Option<u32>,
    tail_start: RecordNumber,
    bounds: [Bound; 2],
    /// What the account had after its last sealed entry.
    closing_sealed: Option<Balances>,
    /// What the account had at each bound, where the records of the tail tell.
    bound_balances: [Option<Balances>; 2],
    tail: Vec<Entry>,
    days: BankDays,
    /// From which day a transfer counts, where that was said.
    value_dates: BTreeMap<TransferId, BusinessDate>,
}

pub(crate) fn bound(book: &Book, timestamp: Timestamp) -> Bound {
    match book.tail_number_at_stamp(timestamp) {
        Some(number) => Bound::Number(number),
        None if timestamp.is_zero() || book.tail_start().is_zero() => Bound::Number(RecordNumber::ZERO),
        None => Bound::Timestamp(timestamp),
    }
}

fn after(timestamp: Timestamp) -> Timestamp {
    Timestamp::new(timestamp.get().saturating_add(1))
}

fn day(date: BusinessDate) -> Day {
    Day::from_number(date.get()).unwrap_or(Day::MAX)
}

/// The stamps of a period: the first of it, and the first behind it; `None` for no end.
pub(crate) fn timestamps(period: &Period, book: &Book) -> (Timestamp, Option<Timestamp>) {
    let days = book.loans().days();
    let close = |day: Day| days.close_of(day, book.clock()).map(after);
    match period {
        Period::All => (Timestamp::ZERO, None),
        Period::Stamps { min, max } => (*min, (!max.is_zero()).then(|| after(*max))),
        Period::Booked { first, last } => (day_start(*first, &close), close(day(*last))),
        Period::Valued { first, .. } => (day_start(*first, &close), None),
    }
}

/// The first stamp of a day; the largest of all for a day to come.
fn day_start(first: BusinessDate, close: &impl Fn(Day) -> Option<Timestamp>) -> Timestamp {
    match day(first).plus_days(-1) {
        Some(before) => close(before).unwrap_or(Timestamp::MAX),
        None => Timestamp::ZERO,
    }
}

impl StatementQuery {
    /// All lines of both sides.
    fn filter(&self) -> AccountFilter {
        AccountFilter {
            account_id: self.account_id,
            debits: true,
            credits: true,
            reversed: self.direction.is_reversed(),
            // One more than asked for tells whether there is a next page.
            limit: self.limit.min(LINES_MAX) + 1,
            ..AccountFilter::default()
        }
    }

    /// What of a period's records lies behind the cursor.
    fn after_cursor(&self, numbers: Range<RecordNumber>) -> Range<RecordNumber> {
        match (self.after, self.direction) {
            (None, _) => numbers,
            (Some(cursor), Direction::NewestFirst) => numbers.start..numbers.end.min(cursor.number),
            (Some(cursor), Direction::OldestFirst) => {
                let next = RecordNumber::new(cursor.number.get().saturating_add(1));
                numbers.start.max(next)..numbers.end
            }
        }
    }
}

/// What the book tells; `None` for an unknown account.
///
/// # Errors
/// [`crate::Fault::Cursor`], where the cursor is not of this statement.
fn read_tail(book: &Book, request: &StatementQuery) -> LedgerResult<Option<TailStatement>> {
    let Some(slot) = book.accounts().slot_of(request.account_id) else { return Ok(None) };
    let Some(account) = book.account(request.account_id) else { return Ok(None) };
    if let Some(cursor) = &request.after {
        cursor.check(request.account_id, request.direction)?;
        if cursor.number >= book.tail_start() {
            cursor.check_record(book.tail_record(cursor.number))?;
        }
    }
    let days = book.loans().days().clone();
    let (first, end) = timestamps(&request.period, book);
    let end = match end {
        Some(timestamp) => bound(book, timestamp),
        None => Bound::Number(book.tail().next_number()),
    };
    let bounds = [bound(book, first), end];
    let bound_balances = bounds.map(|bound| match bound {
        Bound::Number(number) => book.tail_balances_before(slot, number),
        Bound::Timestamp(_) => None,
    });
    let tail = match bounds {
        [_, Bound::Timestamp(_)] => Vec::new(),
        [first, Bound::Number(end)] => {
            let first = match first {
                Bound::Number(number) => number,
                Bound::Timestamp(_) => RecordNumber::ZERO,
            };
            let numbers = request.after_cursor(first..end);
            book.tail_entries(&request.filter(), &numbers, |_record| true)
        }
    };
    Ok(Some(TailStatement {
        account,
        slot,
        newest_sealed: book.newest_sealed_chunk_of(slot).checked_sub(1),
        tail_start: book.tail_start(),
        closing_sealed: book.tail_balances_before(slot, book.tail_start()),
        bounds,
        bound_balances,
        tail,
        days,
        value_dates: book.said_value_dates(Some(request.account_id)),
    }))
}

/// A page of an account's statement; `None` for an unknown account.
///
/// # Errors
/// [`crate::Fault::Stopped`]; [`crate::Fault::Cursor`], where the cursor is not of this statement.
pub fn statement(history: &impl Past, request: &StatementQuery) -> LedgerResult<Option<Statement>> {
    if let Period::Valued { first, last } = request.period {
        return by_value::by_value(history, request, (first, last));
    }
    let owned_request = *request;
    let tail_part = history.look(move |book| read_tail(book, &owned_request))??;
    tail_part.map(|tail_part| finish(history.journal(), tail_part, request)).transpose()
}

/// The statement: what the book told, joined with what the journal has. A ledger in memory has no journal.
///
/// # Errors
/// [`crate::Fault::Cursor`] as above.
fn finish(journal: Option<&Journal>, tail_part: TailStatement, request: &StatementQuery) -> LedgerResult<Statement> {
    let (days, value_dates) = (tail_part.days, tail_part.value_dates);
    let mut page = Page { limit: request.limit.min(LINES_MAX), days, value_dates, lines: Vec::new() };
    let (account, mut errors) = (tail_part.account, Vec::new());
    let mut bound_balances = tail_part.bound_balances;
    match journal.filter(|_| !tail_part.tail_start.is_zero()) {
        None => page.extend(tail_part.tail),
        Some(journal) => {
            let sealed_cursor = request.after.filter(|cursor| cursor.number < tail_part.tail_start);
            if let Some(cursor) = sealed_cursor {
                match journal.record(cursor.number) {
                    Ok(record) => cursor.check_record(Some(&record))?,
                    // The cursor is taken at its word, and what lies behind the damage is told.
                    Err(error) => errors.push(error_message(&error)),
                }
            }
            let numbers = tail_part.bounds.map(|bound| match bound {
                Bound::Number(number) => number..number,
                Bound::Timestamp(timestamp) => journal.numbers_at_timestamp(timestamp),
            });
            for (bound_balances, numbers) in bound_balances.iter_mut().zip(&numbers) {
                if bound_balances.is_none() {
                    let before = |number: RecordNumber| {
                        journal.balances_before(tail_part.slot, tail_part.newest_sealed, number.min(tail_part.tail_start))
                    };
                    // Where a damaged piece hides the bound, they are known if the piece has no entry of the account.
                    let first = before(numbers.start);
                    let last = if numbers.is_empty() { first.clone() } else { before(numbers.end) };
                    match (first, last) {
                        (Ok(first), Ok(last)) => *bound_balances = Some(first).filter(|_| first == last),
                        (Err(error), _) | (_, Err(error)) => errors.push(error_message(&error)),
                    }
                }
            }
            let numbers = request.after_cursor(numbers[0].start..numbers[1].end.min(tail_part.tail_start));
            let sealed = EntriesQuery {
                slot: tail_part.slot,
                newest_chunk: tail_part.newest_sealed,
                filter: AccountFilter { limit: u32::MAX, ..request.filter() },
                numbers,
                closing: tail_part.closing_sealed,
                expected_count: request.filter().limit,
            };
            match request.direction {
                Direction::NewestFirst => {
                    page.extend(tail_part.tail);
                    page.extend_from_journal(journal, sealed, &mut errors);
                }
                Direction::OldestFirst => {
                    page.extend_from_journal(journal, sealed, &mut errors);
                    page.extend(tail_part.tail);
                }
            }
        }
    }
    let next = page.end(request);
    let [opening, closing] = bound_balances;
    Ok(Statement { account, opening, closing, lines: page.lines, next, faults: dedup_messages(errors) })
}

/// A page being filled.
struct Page {
    limit: u32,
    days: BankDays,
    value_dates: BTreeMap<TransferId, BusinessDate>,
    lines: Vec<StatementLine>,
}

impl Page {
    /// One line more than the page has tells that there is a next one.
    fn is_full(&self) -> bool {
        self.lines.len() > usize::try_from(self.limit).unwrap_or(usize::MAX)
    }

    fn push(&mut self, entry: &Entry) {
        self.lines.push(StatementLine {
            number: entry.number,
            transfer: entry.record,
            booked_on: self.days.day_of(entry.record.timestamp),
            value_on: self
                .value_dates
                .get(&entry.record.id)
                .copied()
                .unwrap_or_else(|| self.days.value_day_of(&entry.record)),
            balances: entry.balances,
        });
    }

    fn extend(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            if self.is_full() {
                return;
            }
            self.push(&entry);
        }
    }

    fn extend_from_journal(&mut self, journal: &Journal, sealed: EntriesQuery, errors: &mut Vec<Arc<str>>) {
        let mut entries = journal.account_entries(sealed);
        while !self.is_full() {
            match entries.next() {
                Some(Ok((found, balances))) => {
                    self.push(&Entry { number: found.number, record: found.record, balances });
                }
                Some(Err(error)) => errors.push(error_message(&error)),
                None => return,
            }
        }
    }

    /// Ends the page: where the next one begins, if there is one.
    fn end(&mut self, request: &StatementQuery) -> Option<Cursor> {
        if !self.is_full() {
            return None;
        }
        self.lines.pop();
        self.lines.last().map(|last| Cursor::behind(request.account_id, request.direction, last))
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{StatementQuery as StatementAsked};
