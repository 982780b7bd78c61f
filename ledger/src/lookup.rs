//! A ledger's secondary indexes: external reference to transfers, and customer to accounts.
//!
//! A background thread builds them from sealed segments and the account table, so transfers never wait for
//! it. A transfer's reference is its `user_data_128`. Loan events post with the loan's id as their reference,
//! so the index also finds a loan's transfers. A customer is the upper half of an account id, or the whole id
//! if that half is zero.
//!
//! **Invariants.** A query returns the same result as a full scan. Ranges that the index does not cover are
//! scanned, every index hit is checked against the query, and if the index fails, the rest is scanned too. A
//! corrupt, missing or lagging index therefore costs time but never changes a result.
//!
//! Only on-disk ledgers have these indexes, in the subdirectory `lookup`. Tested in
//! `ledger/tests/history/lookup.rs`.

use crate::apply::ReadRequest;
use crate::error::{LedgerError, LedgerResult};
use crate::past::HistorySource;
use crate::stop::StopReason;
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use fen_book::{Account, AccountId, AccountSlot, Book, QueryFilter, RecordNumber};
use fen_lookup::{
    BrokenIndex, IndexEntry, IndexKind, IndexSource, IndexUpdateError, KeyPositions, Lookup,
    POSITIONS_PER_UNIT, UnitFingerprint,
};
use fen_store::background::lower_priority;
use fen_store::disk_space::DiskSpace;
use fen_store::journal::{FoundRecord, Journal, JournalError, QueryTransfers};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Number of accounts that the indexer reads between two commands.
const ACCOUNTS_PER_INDEX_READ: u32 = 4_096;
/// How often to check for new accounts or an index that needs rebuilding.
const INDEX_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Returns an account's customer, or `None` for the bank's control accounts.
pub fn customer_of(id: AccountId) -> Option<u64> {
    let upper = u64::try_from(id.get() >> 64).unwrap_or(u64::MAX);
    let lower = u64::try_from(id.get() & u128::from(u64::MAX)).unwrap_or(u64::MAX);
    match upper {
        u64::MAX => None,
        0 => Some(lower),
        customer => Some(customer),
    }
}

/// The index source for sealed records by reference.
struct ReferenceIndexSource<'a> {
    journal: &'a Journal,
    pause: &'a dyn Fn(usize),
}

impl IndexSource for ReferenceIndexSource<'_> {
    type Error = JournalError;

    fn unit_count(&self) -> Result<u32, JournalError> {
        Ok(self.journal.sealed_chunk_count())
    }

    fn unit_fingerprint(&self, unit: u32) -> Result<Option<UnitFingerprint>, JournalError> {
        Ok(self.journal.segment_hash(unit).map(|hash| *hash.bytes()))
    }

    fn entries(&self, unit: u32) -> Result<Vec<IndexEntry>, JournalError> {
        self.journal.external_references(unit)
    }

    fn pause_merge(&self, waiting_unit_count: usize) {
        (self.pause)(waiting_unit_count);
    }

    fn pause_indexing(&self, waiting_unit_count: usize) {
        (self.pause)(waiting_unit_count);
    }
}

/// The index source for accounts by customer.
struct CustomerIndexSource<'a, P>(&'a P);

fn account_count(book: &Book) -> u32 {
    u32::try_from(book.accounts().len()).unwrap_or(u32::MAX)
}

impl<P: HistorySource> IndexSource for CustomerIndexSource<'_, P> {
    type Error = LedgerError;

    fn unit_count(&self) -> LedgerResult<u32> {
        self.0.look(|book| account_count(book) / POSITIONS_PER_UNIT)
    }

    /// Accounts are never removed or reordered, so the last account's id and timestamp distinguish one ledger
    /// from another.
    fn unit_fingerprint(&self, unit: u32) -> LedgerResult<Option<UnitFingerprint>> {
        self.0.look(move |book| {
            let last = AccountSlot::new(unit * POSITIONS_PER_UNIT + (POSITIONS_PER_UNIT - 1));
            let account = (last.get() < account_count(book)).then(|| book.accounts().get_copy(last))?;
            let mut name = [0; 32];
            name[..16].copy_from_slice(&account.id.get().to_le_bytes());
            name[16..24].copy_from_slice(&account.timestamp.get().to_le_bytes());
            Some(name)
        })
    }

    fn entries(&self, unit: u32) -> LedgerResult<Vec<IndexEntry>> {
        let mut entries = Vec::new();
        for first in (0..POSITIONS_PER_UNIT).step_by(ACCOUNTS_PER_INDEX_READ as usize) {
            let more: Vec<IndexEntry> = self.0.look(move |book| {
                let customer = |position: u32| {
                    let account =
                        book.accounts().get_copy(AccountSlot::new(unit * POSITIONS_PER_UNIT + position));
                    Some((u128::from(customer_of(account.id)?), position))
                };
                (first..first + ACCOUNTS_PER_INDEX_READ).filter_map(customer).collect()
            })?;
            entries.extend(more);
        }
        Ok(entries)
    }
}

/// Brings the indexes up to date. `should_continue` is called between units to decide whether to continue.
///
/// # Errors
/// Returns an [`IndexUpdateError`]. The call can be retried after any error.
pub fn feed(
    past: &impl HistorySource,
    lookup: &Lookup,
    should_continue: &dyn Fn() -> bool,
) -> Result<(), IndexUpdateError> {
    feed_with_pauses(past, lookup, should_continue, &|_waiting_segment_count| {})
}

/// Like [`feed`], but calls `pause` after every few milliseconds of work on the index of references,
/// with the number of sealed segments that wait to be indexed.
///
/// # Errors
/// Returns an [`IndexUpdateError`]. The call can be retried after any error.
pub fn feed_with_pauses(
    past: &impl HistorySource,
    lookup: &Lookup,
    should_continue: &dyn Fn() -> bool,
    pause: &dyn Fn(usize),
) -> Result<(), IndexUpdateError> {
    if let Some(journal) = past.journal() {
        lookup.catch_up(
            IndexKind::ExternalReference,
            &ReferenceIndexSource { journal, pause },
            should_continue,
        )?;
    }
    lookup.catch_up(IndexKind::Customer, &CustomerIndexSource(past), should_continue)
}

/// The indexing thread.
pub(crate) struct IndexerThread {
    pub(crate) journal: Arc<Journal>,
    pub(crate) secondary_indexes: Arc<Lookup>,
    pub(crate) read_requests: Sender<ReadRequest>,
    pub(crate) disk_space: DiskSpace,
    pub(crate) stop_reason: StopReason,
}

impl HistorySource for IndexerThread {
    fn look<T: Send + 'static>(&self, look: impl FnOnce(&Book) -> T + Send + 'static) -> LedgerResult<T> {
        let (reply, receiver) = bounded(1);
        let read: ReadRequest = Box::new(move |shard| {
            let _ignored = reply.send(look(shard.book()));
        });
        self.read_requests.send(read).map_err(|_| self.stop_reason.wait_for_error())?;
        receiver.recv().map_err(|_| self.stop_reason.wait_for_error())
    }

    fn journal(&self) -> Option<&Journal> {
        Some(&self.journal)
    }
}

impl IndexerThread {
    /// Runs until the ledger closes. Signals `opened` once the existing indexes are ready for queries.
    pub(crate) fn run(self, sealed: &Receiver<()>, opened: &Sender<()>) {
        let mut last_logged = None;
        self.update(&|| false, &mut last_logged);
        // The index may lag, because searches read anything that it lacks from history.
        lower_priority();
        let _ignored = opened.send(());
        loop {
            self.update(&|| !self.disk_space.is_closing(), &mut last_logged);
            match sealed.recv_timeout(INDEX_POLL_INTERVAL) {
                Ok(()) | Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// Updates the indexes. A persistent error is logged only once.
    fn update(&self, should_continue: &dyn Fn() -> bool, last_logged: &mut Option<BrokenIndex>) {
        match feed(self, &self.secondary_indexes, should_continue) {
            Err(IndexUpdateError::Broken(error)) => {
                if last_logged.as_ref() != Some(&error) {
                    tracing::warn!("{error}");
                }
                *last_logged = Some(error);
            }
            // Unreadable data is retried later. Until then, searches scan history directly.
            Ok(()) | Err(IndexUpdateError::SourceReadFailed(_)) => {}
        }
    }
}

/// One of the sequential stages of a query by reference.
enum ReferenceQueryStage<'a> {
    /// Scans all records in a range.
    Scan(QueryTransfers<'a>),
    /// Reads the records that the index points to.
    Index(KeyPositions<'a>, VecDeque<u64>),
}

/// An iterator over the sealed transfers that match a filter. See [`sealed_transfers`].
pub(crate) struct SealedTransferIter<'a> {
    journal: &'a Journal,
    filter: QueryFilter,
    record_range: Range<RecordNumber>,
    stages: VecDeque<ReferenceQueryStage<'a>>,
    remaining_limit: u32,
}

/// Returns the sealed transfers below a record number that match a filter, in the filter's order and up to
/// its limit. Queries by reference use the index.
pub(crate) fn sealed_transfers<'a>(
    journal: &'a Journal,
    lookup: Option<&'a Lookup>,
    filter: &QueryFilter,
    below: RecordNumber,
) -> SealedTransferIter<'a> {
    let lookup = lookup.filter(|_| filter.user_data_128 != 0);
    let positions = lookup.and_then(|lookup| {
        lookup.find(IndexKind::ExternalReference, filter.user_data_128, filter.reversed).ok()
    });
    let from = journal.record_range_at_timestamp(filter.timestamp_min).start;
    let mut query = SealedTransferIter {
        journal,
        filter: *filter,
        record_range: from..below,
        stages: VecDeque::new(),
        remaining_limit: filter.limit,
    };
    let indexed_position_count = positions.as_ref().map_or(0, KeyPositions::indexed_position_count);
    query.stages.extend(positions.map(|positions| ReferenceQueryStage::Index(positions, VecDeque::new())));
    let rest = query.build_scan_stage(indexed_position_count..below.get());
    if filter.reversed {
        query.stages.push_front(rest);
    } else {
        query.stages.push_back(rest);
    }
    query
}

impl<'a> SealedTransferIter<'a> {
    fn build_scan_stage(&self, positions: Range<u64>) -> ReferenceQueryStage<'a> {
        let start = RecordNumber::new(positions.start).max(self.record_range.start);
        let end = RecordNumber::new(positions.end).min(self.record_range.end);
        let filter = QueryFilter { limit: u32::MAX, ..self.filter };
        ReferenceQueryStage::Scan(self.journal.query_transfers_in_range(&filter, start..end.max(start)))
    }

    fn is_match(&self, found: &FoundRecord) -> bool {
        let (min, max) = (self.filter.timestamp_min, self.filter.timestamp_max);
        let timestamp = found.record.timestamp;
        timestamp >= min && (max.is_zero() || timestamp <= max) && self.filter.matches_transfer(&found.record)
    }
}

/// The result of one step of a query over sealed transfers.
enum QueryStepResult {
    Found(Result<FoundRecord, JournalError>),
    /// No match in this step. Continue with the next.
    Continue,
    /// The stage is exhausted.
    End,
}

impl SealedTransferIter<'_> {
    fn advance_current_stage(&mut self) -> QueryStepResult {
        match self.stages.front_mut() {
            Some(ReferenceQueryStage::Scan(scan)) => {
                scan.next().map_or(QueryStepResult::End, QueryStepResult::Found)
            }
            Some(ReferenceQueryStage::Index(_, buffered)) => {
                match buffered.pop_front().map(RecordNumber::new) {
                    Some(number) if self.record_range.contains(&number) => self.read(number),
                    Some(_) => QueryStepResult::Continue,
                    None => self.refill_from_index(),
                }
            }
            None => QueryStepResult::End,
        }
    }

    /// Reads a record that the index points to.
    fn read(&self, number: RecordNumber) -> QueryStepResult {
        match self.journal.records_at([number]).next() {
            Some(Ok(found)) if self.is_match(&found) => QueryStepResult::Found(Ok(found)),
            Some(Err(error)) => QueryStepResult::Found(Err(error)),
            Some(Ok(_)) | None => QueryStepResult::Continue,
        }
    }

    /// Fetches more positions from the index. If the index fails, falls back to scanning the remaining range.
    fn refill_from_index(&mut self) -> QueryStepResult {
        let Some(ReferenceQueryStage::Index(positions, buffered)) = self.stages.front_mut() else {
            return QueryStepResult::Continue;
        };
        let unread_range = positions.unsearched_range();
        match positions.next() {
            Some(Ok(more)) => buffered.extend(more),
            Some(Err(_will_be_rebuilt)) => {
                let rest = self.build_scan_stage(unread_range);
                self.stages.pop_front();
                self.stages.push_front(rest);
            }
            None => return QueryStepResult::End,
        }
        QueryStepResult::Continue
    }
}

impl Iterator for SealedTransferIter<'_> {
    type Item = Result<FoundRecord, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.remaining_limit > 0 && !self.stages.is_empty() {
            match self.advance_current_stage() {
                QueryStepResult::Found(found) => {
                    self.remaining_limit -= u32::from(found.is_ok());
                    return Some(found);
                }
                QueryStepResult::Continue => {}
                QueryStepResult::End => drop(self.stages.pop_front()),
            }
        }
        None
    }
}

/// Returns all accounts of a customer, in the order they were opened.
///
/// # Errors
/// Returns [`LedgerError::Stopped`] if the ledger has stopped.
pub fn accounts_of(past: &impl HistorySource, customer: u64) -> LedgerResult<Vec<Account>> {
    let mut positions: Vec<u64> = Vec::new();
    let mut indexed_position_count = 0;
    let found = past.lookup().map(|lookup| lookup.find(IndexKind::Customer, u128::from(customer), false));
    if let Some(Ok(found)) = found {
        let indexed_count = found.indexed_position_count();
        if let Ok(runs) = found.collect::<Result<Vec<_>, _>>() {
            (positions, indexed_position_count) = (runs.into_iter().flatten().collect(), indexed_count);
        }
    }
    past.look(move |book| {
        let indexed_position_count = u32::try_from(indexed_position_count).unwrap_or(u32::MAX);
        let indexed = positions.into_iter().map(|position| u32::try_from(position).unwrap_or(u32::MAX));
        let all = account_count(book);
        let account = |slot: u32| {
            fen_book::accounts::account_without_internal_fields(
                &book.accounts().get_copy(AccountSlot::new(slot)),
            )
        };
        let belongs_to_customer = |account: &Account| {
            customer_of(account.id) == Some(customer) && book.accounts().serves(account.id)
        };
        indexed
            .filter(|slot| *slot < all)
            .chain(indexed_position_count..all)
            .map(account)
            .filter(belongs_to_customer)
            .collect()
    })
}
