//! Turnover: the amount and number of postings and reservations by ledger and code, for a period or per day,
//! for the entire ledger or one account.
//!
//! A ledger-wide query reads one line of each segment's directory and the blocks at the day boundaries. A
//! query for one account reads its entries. A post counts under the code of the transfer that it posts.
//! Voids, expiries and burned ids move no money and are not counted.
//!
//! **Invariants.** In-memory records are read on the book's thread and older ones from the journal. No record
//! is counted twice while a chunk is being sealed. Corrupt parts of history are reported, and the rest is
//! still counted.
//!
//! Tested in `ledger/tests/history` against simple sums over all records.

use crate::cursor::Direction;
use crate::error::{LedgerResult, dedup_messages, error_message};
use crate::past::HistorySource;
use crate::statement::{LINES_MAX, Period, StatementQuery, period_timestamp_range, statement};
use crate::totals::Total;
use fen_book::{AccountId, AccountSlot, Amount, Book, BusinessDate, Timestamp, Transfer};
use fen_store::segment::CodeTurnover;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of days in a per-day report.
pub const DAYS_MAX: usize = 3_660;

/// The granularity of the report.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TurnoverGranularity {
    /// One total for the entire period.
    #[default]
    Whole,
    /// One total per day, omitting days without transfers and limited to the last [`DAYS_MAX`] days.
    Days,
}

/// A turnover query. A field that is `None` does not filter.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct TurnoverQuery {
    /// Restricts the query to the entries of one account.
    pub account_id: Option<AccountId>,
    /// The currency or asset.
    pub ledger: Option<u32>,
    /// The transfers' code.
    pub code: Option<u16>,
    /// The period. Value dates are not supported here and are treated as [`Period::Booked`].
    pub period: Period,
    /// Whether each business date is reported separately.
    pub split: TurnoverGranularity,
}

/// The turnover of one ledger and code, for one day if the report is per day.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Turnover {
    /// The business date on which the transfers were booked.
    pub date: Option<BusinessDate>,
    /// The currency or asset.
    pub ledger: u32,
    /// The transfers' code.
    pub code: u16,
    /// Number of transfers that posted an amount.
    pub posted_count: u64,
    /// The total posted.
    pub posted: Total,
    /// Number of transfers that reserved an amount.
    pub reserved_count: u64,
    /// The total reserved.
    pub reserved: Total,
}

/// The result of a turnover query.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Turnovers {
    /// The lines, sorted by day, ledger and code.
    pub lines: Vec<Turnover>,
    /// A message for each part of history that could not be read.
    pub faults: Vec<Arc<str>>,
}

/// A timestamp interval that is reported as one unit: its date, its first timestamp and its exclusive end.
#[derive(Clone, Copy)]
struct TurnoverTimeBucket {
    date: Option<BusinessDate>,
    start_timestamp: Timestamp,
    end_timestamp: Timestamp,
}

/// The accumulator of a turnover query.
struct TurnoverAccumulator {
    query: TurnoverQuery,
    intervals: Vec<TurnoverTimeBucket>,
    sums: BTreeMap<(usize, u32, u16), Turnover>,
}

fn reporting_intervals(book: &Book, query: &TurnoverQuery) -> Vec<TurnoverTimeBucket> {
    let (start_timestamp, end_timestamp) = period_timestamp_range(&query.period.by_booking_date(), book);
    let end_timestamp = end_timestamp.unwrap_or(Timestamp::MAX);
    if query.split == TurnoverGranularity::Whole {
        return vec![TurnoverTimeBucket { date: None, start_timestamp, end_timestamp }];
    }
    let (days, clock) = (book.loans().days(), book.clock());
    let earliest = earliest_timestamp(book);
    let mut intervals: Vec<TurnoverTimeBucket> = Vec::new();
    let last = Timestamp::new(clock.get().min(end_timestamp.get().saturating_sub(1)));
    let mut day = days.day_of(last).day();
    let mut interval_end = end_timestamp;
    while let Some(today) = day.filter(|_| intervals.len() < DAYS_MAX && interval_end > start_timestamp) {
        day = today.plus_days(-1);
        let close = day.and_then(|before| days.closing_timestamp(before, clock));
        let day_start = close.map_or(Timestamp::ZERO, |close| Timestamp::new(close.get().saturating_add(1)));
        if day_start < interval_end {
            let date = Some(BusinessDate::from(today));
            intervals.push(TurnoverTimeBucket {
                date,
                start_timestamp: day_start.max(start_timestamp),
                end_timestamp: interval_end,
            });
            interval_end = day_start;
        }
        if day_start <= earliest {
            break;
        }
    }
    intervals.reverse();
    intervals
}

/// Returns a lower bound on all record timestamps: every transfer is later than its accounts.
fn earliest_timestamp(book: &Book) -> Timestamp {
    let accounts = book.accounts();
    if accounts.is_empty() { Timestamp::MAX } else { accounts.get(AccountSlot::new(0)).timestamp }
}

impl TurnoverAccumulator {
    fn new(book: &Book, query: &TurnoverQuery) -> Self {
        Self { query: *query, intervals: reporting_intervals(book, query), sums: BTreeMap::new() }
    }

    fn add_code_turnover(&mut self, interval: usize, flow: &CodeTurnover) {
        let query = &self.query;
        let is_match = query.ledger.is_none_or(|ledger| ledger == flow.ledger)
            && query.code.is_none_or(|code| code == flow.code);
        if !is_match {
            return;
        }
        let date = self.intervals.get(interval).and_then(|interval| interval.date);
        let sum = self.sums.entry((interval, flow.ledger, flow.code)).or_default();
        (sum.date, sum.ledger, sum.code) = (date, flow.ledger, flow.code);
        sum.posted_count += u64::from(flow.posted.count);
        sum.posted.add(Amount::new(flow.posted.amount));
        sum.reserved_count += u64::from(flow.pending.count);
        sum.reserved.add(Amount::new(flow.pending.amount));
    }

    fn add_record(&mut self, record: &Transfer) {
        let flow =
            CodeTurnover::from_transfer(record.ledger.get(), record.code.get(), record.flags, record.amount);
        let timestamp = record.timestamp;
        let index = self.intervals.partition_point(|interval| interval.end_timestamp <= timestamp);
        let is_in_interval =
            self.intervals.get(index).is_some_and(|interval| interval.start_timestamp <= timestamp);
        if let Some(flow) = flow.filter(|_| is_in_interval) {
            self.add_code_turnover(index, &flow);
        }
    }

    fn add_unsealed_records(&mut self, book: &Book) {
        for record in book.journal_tail().chunks().flat_map(|chunk| &chunk.records) {
            self.add_record(record);
        }
    }

    fn into_report(self, errors: Vec<Arc<str>>) -> Turnovers {
        Turnovers { lines: self.sums.into_values().collect(), faults: dedup_messages(errors) }
    }
}

/// Returns the amounts posted and reserved, by ledger and code.
///
/// # Errors
/// Returns [`crate::LedgerError::Stopped`] if the ledger has stopped.
pub fn turnover(history: &impl HistorySource, query: &TurnoverQuery) -> LedgerResult<Turnovers> {
    if let Some(account) = query.account_id {
        return account_turnover(history, account, query);
    }
    let query = *query;
    let (mut tally, tail_start) = history.look(move |book| {
        let mut tally = TurnoverAccumulator::new(book, &query);
        tally.add_unsealed_records(book);
        (tally, book.tail_start())
    })?;
    let Some(journal) = history.journal() else { return Ok(tally.into_report(Vec::new())) };
    let mut errors = Vec::new();
    for (index, interval) in tally.intervals.clone().into_iter().enumerate() {
        // Include a corrupt block at either end, so that it is reported.
        let [first, end] = [interval.start_timestamp, interval.end_timestamp]
            .map(|timestamp| journal.record_range_at_timestamp(timestamp));
        let numbers = first.start.min(tail_start)..end.end.min(tail_start);
        let errors_found =
            journal.for_each_code_turnover(&numbers, |flow| tally.add_code_turnover(index, flow));
        errors.extend(errors_found.iter().map(|error| error_message(error)));
    }
    Ok(tally.into_report(errors))
}

fn account_turnover(
    history: &impl HistorySource,
    account_id: AccountId,
    query: &TurnoverQuery,
) -> LedgerResult<Turnovers> {
    let owned_query = *query;
    let mut tally = history.look(move |book| TurnoverAccumulator::new(book, &owned_query))?;
    let mut page = StatementQuery {
        account_id,
        period: query.period.by_booking_date(),
        direction: Direction::OldestFirst,
        after: None,
        limit: LINES_MAX,
    };
    let mut errors = Vec::new();
    while let Some(statement) = statement(history, &page)? {
        for line in &statement.lines {
            tally.add_record(&line.transfer);
        }
        errors.extend(statement.faults);
        page.after = statement.next;
        if page.after.is_none() {
            break;
        }
    }
    Ok(tally.into_report(errors))
}
