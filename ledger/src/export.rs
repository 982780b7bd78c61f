//! All records of a range, one after another, for other tools: sealed ones from the journal, then those in memory.
//!
//! **Invariants.** One moment: what is posted after the export began is not in it. Memory is bounded by a block and
//! the records of the tail. A damaged piece is told as a fault in its place, and the export goes on behind it.
//!
//! Every record but the marks of burned ids and non-money records: transfers, posts, voids, expiries. So posted amounts add up to the trial
//! balance, and pendings less what ended them to what is reserved. Tested in `ledger/tests/export.rs` and, through
//! other tools, by `ops/export/check`.

use crate::error::{LedgerResult, LedgerError, error_message};
use crate::past::Past;
use crate::proof::TailRecords;
use crate::statement::{Period, timestamps};
use fen_book::loan::bank_days::BankDays;
use fen_book::{
    AccountId, Book, BusinessDate, LedgerCode, RecordNumber, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_store::journal::Journal;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// What is asked for; an empty list asks for all.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExportRequest {
    /// Which records, by stamp or by a business date.
    pub period: Period,
    /// In these ledgers.
    pub ledgers: Vec<LedgerCode>,
    /// Touching one of these accounts.
    pub accounts: Vec<AccountId>,
}

/// What a record does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordKind {
    /// Moves its amount.
    Posted,
    /// Reserves its amount.
    Pending,
    /// Moves its amount and ends the reservation `pending_id`.
    PostPending,
    /// Ends the reservation `pending_id`.
    VoidPending,
    /// The reservation `pending_id` has lapsed.
    Expired,
}

impl RecordKind {
    /// Of a record that is no burned id and no non-money record.
    pub fn of(record: &Transfer) -> Self {
        let has = |flag| record.flags.contains(flag);
        if has(TransferFlags::EXPIRY) {
            Self::Expired
        } else if has(TransferFlags::PENDING) {
            Self::Pending
        } else if has(TransferFlags::POST_PENDING_TRANSFER) {
            Self::PostPending
        } else if has(TransferFlags::VOID_PENDING_TRANSFER) {
            Self::VoidPending
        } else {
            Self::Posted
        }
    }

    /// As it is written in exports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Posted => "posted",
            Self::Pending => "pending",
            Self::PostPending => "post_pending",
            Self::VoidPending => "void_pending",
            Self::Expired => "expired",
        }
    }
}

/// A record with its dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExportLine {
    /// Its number in the journal.
    pub number: RecordNumber,
    /// As the journal has it.
    pub record: Transfer,
    /// The business date on which it was booked.
    pub booked_on: BusinessDate,
    /// The day from which it counts.
    pub value_on: BusinessDate,
}

/// All records of a range as of now, oldest first.
///
/// # Errors
/// [`Fault::Stopped`]. A damaged piece is a fault in its place.
pub fn export<P: Past>(history: &P, request: ExportRequest) -> LedgerResult<Export<'_>> {
    let period = request.period;
    let (start, tail) = history.look(move |book| (ExportStart::of(book, &period), TailRecords::of(book)))?;
    let numbers = start.first_record(history.journal())..start.tail_start;
    Ok(Export::new(history.journal(), start, numbers, tail.into_records(), request))
}

/// The most lines on a page.
pub const LINES_MAX: u32 = 8_189;
/// A page looks at so many records at most, whatever of them is asked for.
const RECORDS_PER_PAGE: u64 = 1 << 19;

/// Which page of an export.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PageRequest {
    /// The first record that may be on it.
    pub from: RecordNumber,
    /// What the first page told: records from this one on are not told. `None` is what there is now.
    pub below: Option<RecordNumber>,
    /// At most so many lines.
    pub lines_max: u32,
}

/// A page of an export, for callers that cannot keep one open.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExportPage {
    /// Oldest first.
    pub lines: Vec<ExportLine>,
    /// Where the next page begins; nothing at the end.
    pub next: Option<RecordNumber>,
    /// Records from this one on are not told, on later pages either.
    pub below: RecordNumber,
    /// Each piece of history that could not be read, in words.
    pub faults: Vec<Arc<str>>,
}

/// A page of all records of a range.
///
/// # Errors
/// [`Fault::Stopped`].
pub fn page(history: &impl Past, request: &ExportRequest, page_request: PageRequest) -> LedgerResult<ExportPage> {
    let period = request.period;
    let (start, size) = history.look(move |book| (ExportStart::of(book, &period), record_count(book)))?;
    let below = page_request.below.unwrap_or(size).min(size);
    let from = if page_request.from.is_zero() { start.first_record(history.journal()) } else { page_request.from };
    let mut end = below.min(RecordNumber::new(from.get().saturating_add(RECORDS_PER_PAGE)));
    let mut tail = Vec::new();
    if history.journal().is_some() && from < start.tail_start {
        end = end.min(start.tail_start);
    } else {
        tail = history.look(move |book| tail_records_in(book, from..end))?;
    }
    let lines_max = usize::try_from(page_request.lines_max.min(LINES_MAX)).unwrap_or(usize::MAX);
    let mut export = Export::new(history.journal(), start, from..end, tail.into_iter(), request.clone());
    let mut page = ExportPage { below, ..ExportPage::default() };
    while page.lines.len() < lines_max {
        match export.next() {
            Some(Ok(line)) => page.lines.push(line),
            Some(Err(error)) => page.faults.push(error_message(&error)),
            None => {
                page.next = Some(end).filter(|end| *end < below && !export.is_finished);
                return Ok(page);
            }
        }
    }
    let after_last = page.lines.last().map_or(from, |line| RecordNumber::new(line.number.get() + 1));
    page.next = Some(after_last).filter(|after_last| *after_last < below);
    Ok(page)
}

fn tail_records_in(book: &Book, numbers: Range<RecordNumber>) -> Vec<(RecordNumber, Transfer)> {
    let mut found = Vec::new();
    for chunk in book.tail().chunks() {
        let first = chunk.first().get();
        let index_of = |number: RecordNumber| {
            let index_of = usize::try_from(number.get().saturating_sub(first)).unwrap_or(usize::MAX);
            index_of.min(chunk.records.len())
        };
        let indices = index_of(numbers.start)..index_of(numbers.end);
        let numbered = (first..).skip(indices.start).map(RecordNumber::new);
        found.extend(numbered.zip(chunk.records.get(indices).unwrap_or_default().iter().copied()));
    }
    found
}

/// How many records there are.
fn record_count(book: &Book) -> RecordNumber {
    let open = book.tail().open_chunk();
    RecordNumber::new(open.first().get() + u64::try_from(open.records.len()).unwrap_or(u64::MAX))
}

/// What the book tells when an export begins.
struct ExportStart {
    first: Timestamp,
    end: Option<Timestamp>,
    days: BankDays,
    explicit_value_dates: BTreeMap<TransferId, BusinessDate>,
    tail_start: RecordNumber,
}

impl ExportStart {
    fn of(book: &Book, period: &Period) -> Self {
        let (mut first, end) = timestamps(period, book);
        let explicit_value_dates = book.said_value_dates(None);
        // What counts later than it was booked may have been booked at any time before.
        if let Period::Valued { first: from, .. } = period
            && explicit_value_dates.values().any(|on| on >= from)
        {
            first = Timestamp::ZERO;
        }
        Self { first, end, days: book.loans().days().clone(), explicit_value_dates, tail_start: book.tail_start() }
    }

    /// Where the range begins; with the piece that tells it, where that is damaged.
    fn first_record(&self, journal: Option<&Journal>) -> RecordNumber {
        journal.map_or(RecordNumber::ZERO, |journal| journal.numbers_at_timestamp(self.first).start)
    }
}

type RecordIter<'a> = Box<dyn Iterator<Item = LedgerResult<(RecordNumber, Transfer)>> + 'a>;

/// See the module's words.
pub struct Export<'a> {
    request: ExportRequest,
    first: Timestamp,
    end: Option<Timestamp>,
    days: BankDays,
    /// From which day a transfer counts, where that was said.
    explicit_value_dates: BTreeMap<TransferId, BusinessDate>,
    records: RecordIter<'a>,
    /// What lies behind is later than what is asked for.
    is_finished: bool,
}

impl<'a> Export<'a> {
    /// `numbers` are those of the sealed records; those in memory follow them.
    fn new(
        journal: Option<&'a Journal>,
        start: ExportStart,
        numbers: Range<RecordNumber>,
        tail: impl Iterator<Item = (RecordNumber, Transfer)> + 'a,
        request: ExportRequest,
    ) -> Self {
        let ExportStart { first, end, days, explicit_value_dates, tail_start } = start;
        let tail = tail.map(Ok);
        let records: RecordIter<'a> = match journal {
            None => Box::new(tail),
            Some(journal) => {
                let sealed = journal.records(numbers.start).below(numbers.end.min(tail_start));
                let sealed = sealed.map(|found| match found {
                    Ok(found) => Ok((found.number, found.record)),
                    Err(error) => Err(corrupt_history(error)),
                });
                Box::new(sealed.chain(tail))
            }
        };
        Self { request, first, end, days, explicit_value_dates, records, is_finished: false }
    }

    fn matches_filter(&self, line: &ExportLine) -> bool {
        let ExportRequest { period, ledgers, accounts } = &self.request;
        let record = &line.record;
        let is_valued = match period {
            Period::Valued { first, last } => *first <= line.value_on && line.value_on <= *last,
            Period::All | Period::Stamps { .. } | Period::Booked { .. } => true,
        };
        is_valued
            && !record.flags.intersects(TransferFlags::BURNED.with(TransferFlags::NON_MONEY))
            && record.timestamp >= self.first
            && (ledgers.is_empty() || ledgers.contains(&record.ledger))
            && (accounts.is_empty()
                || accounts.contains(&record.debit_account_id)
                || accounts.contains(&record.credit_account_id))
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is handed over by map_err")]
fn corrupt_history(error: fen_store::journal::JournalError) -> LedgerError {
    LedgerError::Damaged(error_message(&error))
}

impl Iterator for Export<'_> {
    type Item = LedgerResult<ExportLine>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let (number, record) = match self.records.next()? {
                Ok(found) => found,
                Err(error) => return Some(Err(error)),
            };
            // Stamps never fall along the journal.
            if self.end.is_some_and(|end| record.timestamp >= end) {
                self.is_finished = true;
                return None;
            }
            let booked_on = self.days.day_of(record.timestamp);
            let explicit_value_dates = self.explicit_value_dates.get(&record.id).copied();
            let value_on = explicit_value_dates.unwrap_or_else(|| self.days.value_day_of(&record));
            let line = ExportLine { number, record, booked_on, value_on };
            if self.matches_filter(&line) {
                return Some(Ok(line));
            }
        }
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{ExportRequest as ExportAsked, PageRequest as PageAsked};
