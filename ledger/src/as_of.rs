//! All accounts as they stood at the end of a business date: the general ledger of any day.
//!
//! What an account had then is what stands in its first opening balance behind that moment, in a sealed segment or a chunk of the tail;
//! of an account that has none it is what it has now. So nothing is added up: the cost is the pages of opening balances of segments
//! from then on, until every account was met, and one look at every account.
//!
//! **Invariants.** All accounts are told as of one stamp. While segments are read the book goes on; a chunk that was
//! sealed meanwhile is read before the answer is made.

use crate::error::{LedgerResult, LedgerError, error_message};
use crate::past::Past;
use crate::statement::{Bound, bound};
use fen_book::accounts::shown;
use fen_book::{Account, AccountSlot, Book, BusinessDate, RecordNumber, Timestamp};
use fen_store::journal::PastBalances;
use fen_terms::Day;
use std::sync::Arc;

/// The accounts of a book as of a moment.
pub struct AsOf<'a> {
    book: &'a Book,
    past_balances: &'a PastBalances,
    close: Timestamp,
}

impl AsOf<'_> {
    /// The moment; the largest stamp for now.
    pub fn close(&self) -> Timestamp {
        self.close
    }

    /// Every account that was open then, with what it had, also where another shard serves it now.
    pub fn accounts(&self) -> impl Iterator<Item = Account> + '_ {
        let slots = (0u32..).take(self.book.accounts().len()).map(AccountSlot::new);
        slots.filter_map(|slot| {
            let account = shown(self.book.accounts().get(slot));
            // What is on its way to another shard was not booked.
            let as_of = self.past_balances.get(slot).copied();
            let as_of = as_of.unwrap_or_else(|| self.book.recorded_balances(slot));
            let historical = Account {
                debits_pending: as_of.debits_pending,
                debits_posted: as_of.debits_posted,
                credits_pending: as_of.credits_pending,
                credits_posted: as_of.credits_posted,
                ..account
            };
            (account.timestamp <= self.close).then_some(historical)
        })
    }
}

/// The last stamp of a day; the largest for today and days to come.
fn close_of(book: &Book, date: BusinessDate) -> Timestamp {
    let day = Day::from_number(date.get()).unwrap_or(Day::MAX);
    book.loans().days().close_of(day, book.clock()).unwrap_or(Timestamp::MAX)
}

fn next_timestamp(close: Timestamp) -> Timestamp {
    Timestamp::new(close.get().saturating_add(1))
}

/// How a look at the book ended.
enum ReadAttempt<T> {
    Done(T),
    /// Chunks up to this one were sealed meanwhile.
    Sealed(u32),
}

fn segment_of(number: RecordNumber) -> u32 {
    u32::try_from(number.get() / fen_book::CHUNK_RECORDS as u64).unwrap_or(u32::MAX)
}

/// Looks at all accounts as they stood at the end of a business date; today and days to come are now.
///
/// # Errors
/// [`Fault::Stopped`]; [`Fault::Damaged`], where a segment from then on cannot be read.
pub fn look_as_of<T: Send + 'static>(
    history: &impl Past,
    date: BusinessDate,
    reader: impl Fn(&AsOf<'_>) -> T + Send + Sync + 'static,
) -> LedgerResult<T> {
    let corrupt = |error| LedgerError::Damaged(error_message(&error));
    let (close, bound, mut sealed, accounts) = history.look(move |book| {
        let close = close_of(book, date);
        (close, bound(book, next_timestamp(close)), segment_of(book.tail_start()), book.accounts().len())
    })?;
    let tail_start = RecordNumber::new(u64::from(sealed) * fen_book::CHUNK_RECORDS as u64);
    let number = match (bound, history.journal()) {
        (Bound::Number(number), _) => number,
        (Bound::Timestamp(timestamp), Some(journal)) => {
            journal.number_at_timestamp(timestamp).map_err(corrupt)?.min(tail_start)
        }
        (Bound::Timestamp(_), None) => RecordNumber::ZERO,
    };
    let reader = Arc::new(reader);
    let (mut past_balances, mut from) = (PastBalances::default(), number);
    loop {
        if let Some(journal) = history.journal() {
            journal.collect_balances_before(from, sealed, accounts, &mut past_balances).map_err(corrupt)?;
        }
        let (snapshot, reader) = (past_balances.clone(), Arc::clone(&reader));
        let result = history.look(move |book| {
            let now = segment_of(book.tail_start());
            if now > sealed {
                return ReadAttempt::Sealed(now);
            }
            let mut past_balances = snapshot;
            book.tail_standing(number, |slot, balances| past_balances.insert_if_absent(slot, balances));
            ReadAttempt::Done(reader(&AsOf { book, past_balances: &past_balances, close }))
        })?;
        match result {
            ReadAttempt::Done(result) => return Ok(result),
            ReadAttempt::Sealed(now) => {
                let sealed_end = RecordNumber::new(u64::from(sealed) * fen_book::CHUNK_RECORDS as u64);
                (from, sealed) = (number.max(sealed_end), now);
            }
        }
    }
}

/// Every account as it stood at the end of a business date, in the order of their opening.
///
/// # Errors
/// As [`look_as_of`].
pub fn accounts_as_of(history: &impl Past, date: BusinessDate) -> LedgerResult<Vec<Account>> {
    look_as_of(history, date, |as_of| as_of.accounts().collect())
}
