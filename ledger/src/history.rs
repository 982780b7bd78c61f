//! History queries. Each combines tail records from the book with sealed records from the journal into one
//! result.

use crate::error::{LedgerError, LedgerResult};
use crate::lookup::sealed_transfers;
use crate::past::HistorySource;
use fen_book::{
    AccountFilter, AccountFlags, AccountSlot, BalancesAfterEntry, Book, QueryFilter, RecordNumber, Transfer,
    TransferId,
};
use fen_lookup::Lookup;
use fen_store::journal::Journal;

/// An account's entries in the book's tail, and where its history continues in the journal.
pub struct TailPart<T> {
    entries: Vec<T>,
    account_slot: AccountSlot,
    newest_sealed_chunk: Option<u32>,
}

impl<T> TailPart<T> {
    fn read(book: &Book, filter: &AccountFilter, read: fn(&Book, &AccountFilter) -> Vec<T>) -> Option<Self> {
        let account_slot = filter.range().and(book.accounts().slot_of(filter.account_id))?;
        let newest_sealed_chunk = book.newest_sealed_chunk_of(account_slot).checked_sub(1);
        Some(Self { entries: read(book, filter), account_slot, newest_sealed_chunk })
    }

    /// Returns the tail entries, which are the whole history if nothing is sealed.
    pub fn into_tail(self) -> Vec<T> {
        self.entries
    }
}

/// Returns the in-memory part of an account's transfers.
pub fn tail_transfers(book: &Book, filter: &AccountFilter) -> Option<TailPart<Transfer>> {
    TailPart::read(book, filter, Book::tail_account_transfers)
}

/// Returns the in-memory part of an account's balance history. An account without the history flag has none.
pub fn tail_balances(book: &Book, filter: &AccountFilter) -> Option<TailPart<BalancesAfterEntry>> {
    let has_history = book.account(filter.account_id)?.flags.contains(AccountFlags::HISTORY);
    has_history.then(|| TailPart::read(book, filter, Book::tail_account_balances))?
}

/// Combines the in-memory part with the items from `sealed`, in the filter's order and up to its limit.
fn join_tail_and_sealed<T>(
    tail: Vec<T>,
    reversed: bool,
    limit: u32,
    sealed: impl Iterator<Item = LedgerResult<T>>,
) -> LedgerResult<Vec<T>> {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    if reversed {
        let mut all = tail;
        for line in sealed {
            if all.len() >= limit {
                break;
            }
            all.push(line?);
        }
        return Ok(all);
    }
    let mut all = sealed.take(limit).collect::<LedgerResult<Vec<T>>>()?;
    let remaining = limit.saturating_sub(all.len());
    all.extend(tail.into_iter().take(remaining));
    Ok(all)
}

/// Returns an account's transfers from the in-memory part and the journal.
///
/// # Errors
/// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
pub fn account_transfers(
    journal: &Journal,
    part: TailPart<Transfer>,
    filter: &AccountFilter,
) -> LedgerResult<Vec<Transfer>> {
    let sealed = journal
        .account_transfers(part.account_slot, part.newest_sealed_chunk, filter)
        .map(|found| found.map(|found| found.record).map_err(LedgerError::corrupt_history));
    join_tail_and_sealed(part.entries, filter.reversed, filter.limit, sealed)
}

/// Returns an account's balance history from the in-memory part and the journal.
///
/// # Errors
/// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
pub fn account_balances(
    journal: &Journal,
    part: TailPart<BalancesAfterEntry>,
    filter: &AccountFilter,
) -> LedgerResult<Vec<BalancesAfterEntry>> {
    let sealed = journal.account_balances(part.account_slot, part.newest_sealed_chunk, filter).map(|found| {
        let line = |(found, balances): (fen_store::journal::FoundRecord, _)| BalancesAfterEntry {
            timestamp: found.record.timestamp,
            balances,
        };
        found.map(line).map_err(LedgerError::corrupt_history)
    });
    join_tail_and_sealed(part.entries, filter.reversed, filter.limit, sealed)
}

/// Returns the matching transfers in the tail, and the number of the tail's first record.
pub fn tail_query(book: &Book, filter: &QueryFilter) -> (Vec<Transfer>, RecordNumber) {
    (book.query_tail_transfers(filter), book.tail_start())
}

/// Returns the transfers that match a filter.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] or [`LedgerError::CorruptHistory`].
pub fn query(past: &impl HistorySource, filter: &QueryFilter) -> LedgerResult<Vec<Transfer>> {
    let query_filter = *filter;
    let tail = past.look(move |book| tail_query(book, &query_filter))?;
    match past.journal() {
        Some(journal) => query_transfers(journal, past.lookup(), tail, filter),
        None => Ok(tail.0),
    }
}

/// Returns the transfers that match a filter, from the in-memory part and the journal.
///
/// # Errors
/// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
pub fn query_transfers(
    journal: &Journal,
    lookup: Option<&Lookup>,
    (tail, below): (Vec<Transfer>, RecordNumber),
    filter: &QueryFilter,
) -> LedgerResult<Vec<Transfer>> {
    if filter.range().is_none() {
        return Ok(Vec::new());
    }
    let sealed = sealed_transfers(journal, lookup, filter, below)
        .map(|found| found.map(|found| found.record).map_err(LedgerError::corrupt_history));
    join_tail_and_sealed(tail, filter.reversed, filter.limit, sealed)
}

/// Looks up transfers by id. Unknown ids give `None`.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] or [`LedgerError::CorruptHistory`].
pub fn lookup(past: &impl HistorySource, ids: &[TransferId]) -> LedgerResult<Vec<Option<Transfer>>> {
    let owned_ids = ids.to_vec();
    let tail = past.look(move |book| tail_lookup(book, &owned_ids))?;
    match past.journal() {
        Some(journal) => lookup_transfers(journal, ids, tail),
        None => Ok(without_rejected_ids(tail)),
    }
}

/// Looks up records in the tail by id. Burned ids are not transfers.
pub fn tail_lookup(book: &Book, ids: &[TransferId]) -> Vec<Option<Transfer>> {
    ids.iter().map(|id| book.journal_tail().find(*id).copied()).collect()
}

/// Completes a lookup by id, reading from the journal the transfers that were not found in memory.
///
/// # Errors
/// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
pub fn lookup_transfers(
    journal: &Journal,
    ids: &[TransferId],
    found: Vec<Option<Transfer>>,
) -> LedgerResult<Vec<Option<Transfer>>> {
    lookup_records(journal, ids, found).map(without_rejected_ids)
}

/// Like [`lookup_transfers`], but includes the records that are not transfers, such as burned ids.
///
/// # Errors
/// Returns [`LedgerError::CorruptHistory`] if a segment cannot be read.
pub fn lookup_records(
    journal: &Journal,
    ids: &[TransferId],
    mut found: Vec<Option<Transfer>>,
) -> LedgerResult<Vec<Option<Transfer>>> {
    for (index, sealed) in journal.find_transfers(ids).map_err(LedgerError::corrupt_history)? {
        if let Some(entry) = found.get_mut(index) {
            entry.get_or_insert(sealed.record);
        }
    }
    Ok(found)
}

/// Filters out burned ids.
pub fn without_rejected_ids(found: Vec<Option<Transfer>>) -> Vec<Option<Transfer>> {
    found.into_iter().map(|record| record.filter(Transfer::is_money_transfer)).collect()
}
