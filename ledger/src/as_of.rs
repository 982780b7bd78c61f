//! All accounts as of the end of a business date, which gives the general ledger for any day.
//!
//! An account's balance at that time is its first opening balance after it, in a sealed segment or a tail
//! chunk. If there is none, it is the current balance. Nothing is summed. The cost is reading the opening
//! balance pages of later segments until every account has been found, plus one pass over all accounts.
//!
//! **Invariants.** All accounts are reported as of one timestamp. The book keeps running while segments are
//! read, and any chunk sealed in the meantime is read before the result is built.

use crate::error::{LedgerError, LedgerResult};
use crate::past::HistorySource;
use crate::statement::{PeriodBound, bound_at_timestamp, next_timestamp};
use fen_book::accounts::account_without_internal_fields;
use fen_book::{Account, AccountSlot, Book, BusinessDate, RecordNumber, Timestamp};
use fen_store::journal::PastBalances;
use fen_terms::Day;
use std::sync::Arc;

/// A view of a book's accounts at a point in time.
pub struct AsOf<'a> {
    book: &'a Book,
    past_balances: &'a PastBalances,
    cutoff_timestamp: Timestamp,
}

impl AsOf<'_> {
    /// Returns the point in time, or the maximum timestamp for the present.
    pub fn close(&self) -> Timestamp {
        self.cutoff_timestamp
    }

    /// Iterates over every account that was open at that time, with its balances then. Includes accounts that
    /// have since moved to another shard.
    pub fn accounts(&self) -> impl Iterator<Item = Account> + '_ {
        let slots = (0u32..).take(self.book.accounts().len()).map(AccountSlot::new);
        slots.filter_map(|slot| {
            let account = account_without_internal_fields(&self.book.accounts().get_copy(slot));
            // The recorded balances exclude in-flight cross-shard payments, which are not booked yet.
            let as_of = self.past_balances.get(slot).copied();
            let as_of = as_of.unwrap_or_else(|| self.book.journal_balances(slot));
            let historical = Account {
                debits_pending: as_of.debits_pending,
                debits_posted: as_of.debits_posted,
                credits_pending: as_of.credits_pending,
                credits_posted: as_of.credits_posted,
                ..account
            };
            (account.timestamp <= self.cutoff_timestamp).then_some(historical)
        })
    }
}

/// Returns the last timestamp of a day, or the maximum for today and future days.
fn last_timestamp_of_day(book: &Book, date: BusinessDate) -> Timestamp {
    let day = date.day().unwrap_or(Day::MAX);
    book.loans().days().closing_timestamp(day, book.clock()).unwrap_or(Timestamp::MAX)
}

/// The result of one attempt to read the book.
enum AsOfReadAttempt<T> {
    Done(T),
    /// More chunks were sealed in the meantime, up to but excluding this chunk number.
    MoreChunksSealed(u32),
}

fn segment_of_record(number: RecordNumber) -> u32 {
    u32::try_from(number.get() / fen_book::CHUNK_RECORDS as u64).unwrap_or(u32::MAX)
}

/// Runs a closure on all accounts as of the end of a business date. Today and future dates give the current
/// state.
///
/// # Errors
/// Returns [`LedgerError::Stopped`], or [`LedgerError::CorruptHistory`] if a segment from that date on cannot be
/// read.
pub fn read_as_of<T: Send + 'static>(
    history: &impl HistorySource,
    date: BusinessDate,
    reader: impl Fn(&AsOf<'_>) -> T + Send + Sync + 'static,
) -> LedgerResult<T> {
    let (cutoff_timestamp, bound, mut sealed, accounts) = history.look(move |book| {
        let cutoff_timestamp = last_timestamp_of_day(book, date);
        (
            cutoff_timestamp,
            bound_at_timestamp(book, next_timestamp(cutoff_timestamp)),
            segment_of_record(book.tail_start()),
            book.accounts().len(),
        )
    })?;
    let tail_start = RecordNumber::new(u64::from(sealed) * fen_book::CHUNK_RECORDS as u64);
    let number = match (bound, history.journal()) {
        (PeriodBound::Record(number), _) => number,
        (PeriodBound::Timestamp(timestamp), Some(journal)) => journal
            .record_number_at_timestamp(timestamp)
            .map_err(LedgerError::corrupt_history)?
            .min(tail_start),
        (PeriodBound::Timestamp(_), None) => RecordNumber::ZERO,
    };
    let reader = Arc::new(reader);
    let (mut past_balances, mut from) = (PastBalances::default(), number);
    loop {
        if let Some(journal) = history.journal() {
            journal
                .collect_balances_before(from, sealed, accounts, &mut past_balances)
                .map_err(LedgerError::corrupt_history)?;
        }
        let (snapshot, reader) = (past_balances.clone(), Arc::clone(&reader));
        let result = history.look(move |book| {
            let now = segment_of_record(book.tail_start());
            if now > sealed {
                return AsOfReadAttempt::MoreChunksSealed(now);
            }
            let mut past_balances = snapshot;
            book.visit_balances_before(number, |slot, balances| {
                past_balances.insert_if_absent(slot, balances);
            });
            AsOfReadAttempt::Done(reader(&AsOf { book, past_balances: &past_balances, cutoff_timestamp }))
        })?;
        match result {
            AsOfReadAttempt::Done(result) => return Ok(result),
            AsOfReadAttempt::MoreChunksSealed(now) => {
                let sealed_end = RecordNumber::new(u64::from(sealed) * fen_book::CHUNK_RECORDS as u64);
                (from, sealed) = (number.max(sealed_end), now);
            }
        }
    }
}

/// Returns every account as of the end of a business date, in order of creation.
///
/// # Errors
/// See [`read_as_of`].
pub fn accounts_as_of(history: &impl HistorySource, date: BusinessDate) -> LedgerResult<Vec<Account>> {
    read_as_of(history, date, |as_of| as_of.accounts().collect())
}
