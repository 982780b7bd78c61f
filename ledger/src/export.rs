//! Streams all records in a range for external tools: first the sealed ones from the journal, then those in
//! memory.
//!
//! **Invariants.** An export is a snapshot and excludes anything posted after it started. Memory use is
//! bounded by one block plus the records of the tail. A corrupt part is reported as an error at its position,
//! and the export continues after it.
//!
//! The export contains transfers, posts, voids and expiries, but not burned ids or non-money records. Posted
//! amounts therefore add up to the trial balance, and pending amounts less their resolutions to the amount
//! reserved. Tested in `ledger/tests/export.rs` and, with external tools, by `ops/export/check`.

use crate::error::{LedgerError, LedgerResult, error_message};
use crate::past::HistorySource;
use crate::proof::UnsealedRecords;
use crate::statement::{Period, period_timestamp_range};
use fen_book::loan::bank_days::BankDays;
use fen_book::{
    AccountId, Book, BusinessDate, LedgerCode, RecordNumber, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_store::journal::Journal;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The filter of an export. An empty list matches everything.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExportRequest {
    /// The range of records, by timestamp or business date.
    pub period: Period,
    /// The ledgers to include.
    pub ledgers: Vec<LedgerCode>,
    /// The accounts to include. A record matches if it touches any of them.
    pub accounts: Vec<AccountId>,
}

fen_terms::named! {
    /// The effect of a record.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum RecordKind {
        /// Moves its amount.
        Posted = "posted",
        /// Reserves its amount.
        Pending = "pending",
        /// Moves its amount and resolves the reservation `pending_id`.
        PostPending = "post_pending",
        /// Voids the reservation `pending_id`.
        VoidPending = "void_pending",
        /// The reservation `pending_id` has expired.
        Expired = "expired",
    }
}

impl RecordKind {
    /// Classifies a record. It must not be a burned id or a non-money record.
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
}

/// A record with its dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ExportLine {
    /// The record's number in the journal.
    pub number: RecordNumber,
    /// The record as stored in the journal.
    pub record: Transfer,
    /// The business date on which it was booked.
    pub booked_on: BusinessDate,
    /// The value date.
    pub value_on: BusinessDate,
}

/// Exports a snapshot of all records in a range, oldest first.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] if the ledger has stopped. The iterator reports a corrupt part as an
/// error at its position.
pub fn export<P: HistorySource>(history: &P, request: ExportRequest) -> LedgerResult<Export<'_>> {
    let period = request.period;
    let (start, tail) =
        history.look(move |book| (ExportStart::for_period(book, &period), UnsealedRecords::of(book)))?;
    let numbers = start.first_record(history.journal())..start.tail_start;
    Ok(Export::new(history.journal(), start, numbers, tail.into_records(), request))
}

/// The maximum number of lines on a page.
pub const LINES_MAX: u32 = 8_189;
/// The maximum number of records scanned for one page, whether or not they match.
const PAGE_SCAN_RECORDS_MAX: u64 = 1 << 19;

/// A request for one page of an export.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ExportPageRequest {
    /// The first record that the page may contain.
    pub from: RecordNumber,
    /// The exclusive upper bound returned by the first page. `None` means the current end of the journal.
    pub below: Option<RecordNumber>,
    /// The maximum number of lines.
    pub lines_max: u32,
}

/// One page of an export, for callers that cannot keep an iterator open.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ExportPage {
    /// The lines, oldest first.
    pub lines: Vec<ExportLine>,
    /// The start of the next page, or `None` on the last page.
    pub next: Option<RecordNumber>,
    /// The exclusive upper bound for this and all later pages.
    pub below: RecordNumber,
    /// An error message for each part of history that could not be read.
    pub faults: Vec<Arc<str>>,
}

/// Returns one page of the records in a range.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] if the ledger has stopped.
pub fn page(
    history: &impl HistorySource,
    request: &ExportRequest,
    page_request: ExportPageRequest,
) -> LedgerResult<ExportPage> {
    let period = request.period;
    let (start, size) = history
        .look(move |book| (ExportStart::for_period(book, &period), book.journal_tail().next_number()))?;
    let below = page_request.below.unwrap_or(size).min(size);
    let from =
        if page_request.from.is_zero() { start.first_record(history.journal()) } else { page_request.from };
    let mut end = below.min(RecordNumber::new(from.get().saturating_add(PAGE_SCAN_RECORDS_MAX)));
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
    for chunk in book.journal_tail().chunks() {
        let first = chunk.first_record_number().get();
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

/// The state captured from the book at the start of an export.
struct ExportStart {
    start_timestamp: Timestamp,
    end_timestamp: Option<Timestamp>,
    business_days: BankDays,
    explicit_value_dates: BTreeMap<TransferId, BusinessDate>,
    tail_start: RecordNumber,
}

impl ExportStart {
    fn for_period(book: &Book, period: &Period) -> Self {
        let (mut start_timestamp, end_timestamp) = period_timestamp_range(period, book);
        let explicit_value_dates = book.explicit_value_dates(None);
        // A future-dated transfer may have been booked at any earlier time.
        if let Period::Valued { first: from, .. } = period
            && explicit_value_dates.values().any(|on| on >= from)
        {
            start_timestamp = Timestamp::ZERO;
        }
        Self {
            start_timestamp,
            end_timestamp,
            business_days: book.loans().days().clone(),
            explicit_value_dates,
            tail_start: book.tail_start(),
        }
    }

    /// Returns the number of the range's first record. If that record is in a corrupt part of the journal, returns the
    /// start of that part.
    fn first_record(&self, journal: Option<&Journal>) -> RecordNumber {
        journal.map_or(RecordNumber::ZERO, |journal| {
            journal.record_range_at_timestamp(self.start_timestamp).start
        })
    }
}

type RecordIter<'a> = Box<dyn Iterator<Item = LedgerResult<(RecordNumber, Transfer)>> + 'a>;

/// An iterator over exported records. See the module documentation.
pub struct Export<'a> {
    request: ExportRequest,
    start: ExportStart,
    records: RecordIter<'a>,
    /// Whether all remaining records are past the requested range.
    is_finished: bool,
}

impl<'a> Export<'a> {
    /// Creates an export. `numbers` is the range of sealed records, and the in-memory records follow them.
    fn new(
        journal: Option<&'a Journal>,
        start: ExportStart,
        numbers: Range<RecordNumber>,
        tail: impl Iterator<Item = (RecordNumber, Transfer)> + 'a,
        request: ExportRequest,
    ) -> Self {
        let tail = tail.map(Ok);
        let records: RecordIter<'a> = match journal {
            None => Box::new(tail),
            Some(journal) => {
                let sealed =
                    journal.records_from(numbers.start).ending_before(numbers.end.min(start.tail_start));
                let sealed = sealed.map(|found| match found {
                    Ok(found) => Ok((found.number, found.record)),
                    Err(error) => Err(LedgerError::corrupt_history(error)),
                });
                Box::new(sealed.chain(tail))
            }
        };
        Self { request, start, records, is_finished: false }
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
            && record.timestamp >= self.start.start_timestamp
            && (ledgers.is_empty() || ledgers.contains(&record.ledger))
            && (accounts.is_empty()
                || accounts.contains(&record.debit_account_id)
                || accounts.contains(&record.credit_account_id))
    }
}

impl Iterator for Export<'_> {
    type Item = LedgerResult<ExportLine>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let (number, record) = match self.records.next()? {
                Ok(found) => found,
                Err(error) => return Some(Err(error)),
            };
            // Timestamps never decrease along the journal.
            if self.start.end_timestamp.is_some_and(|end| record.timestamp >= end) {
                self.is_finished = true;
                return None;
            }
            let booked_on = self.start.business_days.day_of(record.timestamp);
            let explicit_value_dates = self.start.explicit_value_dates.get(&record.id).copied();
            let value_on =
                explicit_value_dates.unwrap_or_else(|| self.start.business_days.value_date_of(&record));
            let line = ExportLine { number, record, booked_on, value_on };
            if self.matches_filter(&line) {
                return Some(Ok(line));
            }
        }
    }
}
