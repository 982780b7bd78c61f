//! Caller attribution: each command carries a caller name, which can later be looked up from a transfer.
//!
//! ```
//! use fen_ledger::{Account, AccountId, Code, Ledger, LedgerCode, Transfer, TransferId};
//!
//! # let directory = tempfile::tempdir()?;
//! let ledger = Ledger::open(directory.path())?;
//! let clerk = ledger.actor("person/clerk-1")?;
//! let account = |id| Account { id: AccountId::new(id), ledger: LedgerCode::new(156), code: Code::new(1), ..Account::default() };
//! clerk.create_accounts(&[account(1), account(2)])?;
//! let pay = |id| Transfer {
//!     id: TransferId::new(id),
//!     debit_account_id: AccountId::new(1),
//!     credit_account_id: AccountId::new(2),
//!     ledger: LedgerCode::new(156),
//!     code: Code::new(10),
//!     ..Transfer::default()
//! };
//! clerk.create_transfers(&[pay(7)])?;
//! ledger.create_transfers(&[pay(8)])?;
//! let callers = ledger.requested_by(&[TransferId::new(7), TransferId::new(8)])?;
//! assert_eq!(callers, [Some("person/clerk-1".to_owned()), Some("local".to_owned())]);
//! // Each account records the caller that opened it, even with no transfer in between.
//! clerk.create_accounts(&[account(3)])?;
//! ledger.create_accounts(&[account(4)])?;
//! let opened = ledger.opened_by(&[1, 3, 4].map(AccountId::new))?;
//! assert_eq!(opened, ["person/clerk-1", "person/clerk-1", "local"].map(|name| Some(name.to_owned())));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! **Invariants.** The log records the caller whenever it changes, and history seals that record together
//! with the transfers. Entries written before callers were recorded return `None`.

use crate::Ledger;
use crate::async_ledger::QueryPool;
use crate::causes::CommandError;
use crate::error::{LedgerError, LedgerResult};
use crate::past::HistorySource;
use fen_book::callers::{CALLER_NAME_BYTES_MAX, RecordedCallers, caller_before};
use fen_book::{AccountFlags, AccountId, Book, RecordNumber, Timestamp, TransferId};
use fen_store::journal::Journal;
use std::sync::Arc;

/// The name used for callers that give none, meaning the process that embeds the ledger.
pub const LOCAL_CALLER_NAME: &str = "local";

impl Ledger {
    /// Returns a handle that records a caller name, such as `person/clerk-1`, with each command. Without one,
    /// the caller is [`LOCAL_CALLER_NAME`]. The ledger stays open until its last handle is dropped.
    ///
    /// # Errors
    /// Returns [`LedgerError::MalformedCommand`] if the name is empty or too long, or contains a line break or
    /// other control character.
    pub fn actor(&self, name: &str) -> LedgerResult<Self> {
        if name.is_empty() || name.len() > CALLER_NAME_BYTES_MAX || name.chars().any(char::is_control) {
            return Err(LedgerError::MalformedCommand(CommandError::InvalidActorName));
        }
        Ok(Self {
            backend: Arc::clone(&self.backend),
            query_threads: QueryPool::default(),
            caller: Some(name.into()),
        })
    }
}

/// The result of looking up a transfer's caller in the book.
enum CallerLookup {
    /// The transfer does not exist, or its caller was not recorded.
    Unknown,
    Found(String),
    /// The book has no matching caller record, so the sealed records before this number must be searched.
    SearchSealedBefore(RecordNumber),
    /// The transfer itself is in sealed history.
    TransferIsSealed,
}

fn caller_if_known_without_search(
    caller_records: &RecordedCallers,
    number: RecordNumber,
) -> Option<CallerLookup> {
    match caller_records.since {
        Some(since) if number < since => Some(CallerLookup::Unknown),
        Some(_) if number >= caller_records.told_at => Some(CallerLookup::Found(caller_records.name.clone())),
        Some(_) => None,
        None => Some(CallerLookup::Unknown),
    }
}

/// Finds the last caller recorded before a tail record and before a timestamp.
fn caller_before_record(
    book: &Book,
    callers: &RecordedCallers,
    number: RecordNumber,
    timestamp: Timestamp,
) -> CallerLookup {
    let tail_start = book.tail_start();
    match book.tail_caller_before_timestamp(number, timestamp) {
        Some(name) => CallerLookup::Found(name),
        // No caller had been named before this record.
        None if callers.since.is_some_and(|since| tail_start <= since) => CallerLookup::Found(String::new()),
        None => CallerLookup::SearchSealedBefore(tail_start.min(number)),
    }
}

/// Finds the caller of the tail record with this number, or of whatever immediately precedes it.
fn find_tail_record_caller(book: &Book, callers: &RecordedCallers, number: RecordNumber) -> CallerLookup {
    caller_if_known_without_search(callers, number)
        .unwrap_or_else(|| caller_before_record(book, callers, number, Timestamp::MAX))
}

/// Finds the caller of a sealed record.
fn find_sealed_record_caller(
    journal: &Journal,
    callers: &RecordedCallers,
    number: RecordNumber,
) -> LedgerResult<Option<String>> {
    match caller_if_known_without_search(callers, number) {
        Some(CallerLookup::Found(name)) => Ok(Some(name)),
        Some(_) => Ok(None),
        None => search_sealed_for_caller(journal, callers, number, Timestamp::MAX),
    }
}

/// Finds the caller who opened an account, as far as the book knows. An account is not a journal record, so
/// its opener is the last caller named before its timestamp. Later records may have an earlier timestamp.
fn find_account_opener(book: &Book, callers: &RecordedCallers, timestamp: Timestamp) -> CallerLookup {
    let (Some(since), tail_start) = (callers.since, book.tail_start()) else { return CallerLookup::Unknown };
    let tail_is_complete = tail_start == RecordNumber::default();
    match book.tail_number_at_timestamp(timestamp).or_else(|| tail_is_complete.then_some(tail_start)) {
        None => CallerLookup::TransferIsSealed,
        Some(number) if number < since => CallerLookup::Unknown,
        Some(number) => caller_before_record(book, callers, number.min(callers.told_at), timestamp),
    }
}

/// Returns the callers who opened accounts, in the order of the ids, like [`requested_by`]. No caller is
/// recorded for an account imported with a past timestamp.
///
/// # Errors
/// Returns the same errors as that function.
pub fn opened_by(history: &impl HistorySource, ids: &[AccountId]) -> LedgerResult<Vec<Option<String>>> {
    let requested_ids = ids.to_vec();
    let (found, callers) = history.look(move |book| {
        let callers = book.recorded_callers().clone();
        let look_up = |id: &AccountId| {
            let account =
                book.account(*id).filter(|account| !account.flags.contains(AccountFlags::IMPORTED))?;
            Some((account.timestamp, find_account_opener(book, &callers, account.timestamp)))
        };
        (requested_ids.iter().map(look_up).collect::<Vec<_>>(), callers.clone())
    })?;
    let resolve = |found| match (found, history.journal()) {
        (Some((_, CallerLookup::Found(name))), _) => Ok(Some(name)),
        (Some((timestamp, CallerLookup::SearchSealedBefore(number))), Some(journal)) => {
            search_sealed_for_caller(journal, &callers, number, timestamp)
        }
        (Some((timestamp, CallerLookup::TransferIsSealed)), Some(journal)) => {
            let number =
                journal.record_number_at_timestamp(timestamp).map_err(LedgerError::corrupt_history)?;
            if callers.since.is_none_or(|since| number < since) {
                return Ok(None);
            }
            search_sealed_for_caller(journal, &callers, number.min(callers.told_at), timestamp)
        }
        (None | Some(_), _) => Ok(None),
    };
    found.into_iter().map(resolve).collect()
}

/// Returns the callers who submitted transfers, in the order of the ids. The name is empty if no caller was
/// named, and `None` if it was not recorded or the transfer does not exist.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] or [`LedgerError::CorruptHistory`].
pub fn requested_by(history: &impl HistorySource, ids: &[TransferId]) -> LedgerResult<Vec<Option<String>>> {
    let requested_ids = ids.to_vec();
    let (lookups, callers, tail_start) = history.look(move |book| {
        let callers = book.recorded_callers().clone();
        let look_up = |id: &TransferId| {
            let Some(record) = book.journal_tail().find(*id) else { return CallerLookup::TransferIsSealed };
            let number = book.tail_number_at_timestamp(record.timestamp).unwrap_or_else(|| book.tail_start());
            find_tail_record_caller(book, &callers, number)
        };
        (requested_ids.iter().map(look_up).collect::<Vec<_>>(), callers.clone(), book.tail_start())
    })?;
    let journal = history.journal();
    let mut names = Vec::with_capacity(ids.len());
    for (id, lookups) in ids.iter().zip(lookups) {
        names.push(match (lookups, journal) {
            (CallerLookup::Found(name), _) => Some(name),
            (CallerLookup::Unknown, _) | (_, None) => None,
            (CallerLookup::SearchSealedBefore(number), Some(journal)) => {
                search_sealed_for_caller(journal, &callers, number, Timestamp::MAX)?
            }
            (CallerLookup::TransferIsSealed, Some(journal)) => {
                let found = journal
                    .find_transfers_before(tail_start, &[*id])
                    .map_err(LedgerError::corrupt_history)?;
                match found.first().map(|(_, found)| found.number) {
                    None => None,
                    Some(number) => find_sealed_record_caller(journal, &callers, number)?,
                }
            }
        });
    }
    Ok(names)
}

/// Searches the sealed records before a number for the last caller named before a timestamp. Returns an empty
/// name if none was named since callers began to be recorded.
fn search_sealed_for_caller(
    journal: &Journal,
    callers: &RecordedCallers,
    number: RecordNumber,
    timestamp: Timestamp,
) -> LedgerResult<Option<String>> {
    let Some(since) = callers.since else { return Ok(None) };
    let mut error = None;
    let records = journal.records_from(since).ending_before(number).rev();
    let readable = records.map_while(|found| found.map_err(|cause| error = Some(cause)).ok());
    let name = caller_before(readable.map(|found| found.record), timestamp);
    match (name, error) {
        (Some(name), _) => Ok(Some(name)),
        (None, None) => Ok(Some(String::new())),
        (None, Some(error)) => Err(LedgerError::corrupt_history(error)),
    }
}
