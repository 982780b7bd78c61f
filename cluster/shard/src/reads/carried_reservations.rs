//! Shows a reservation that a shard split carried over as the one reservation that the client made.
//!
//! A split turns each reservation between customers that it separates into a cross-shard reservation. One log entry
//! of the parent writes the following, in this order, and the child inherits all of it:
//!
//! ```text
//! releases            a void of each original
//! clearing accounts   opened for the new pair of shards
//! holds               payer to clearing, with the id step_id(original, Hold)
//! legs                clearing to payee, with the id step_id(hold, Leg)
//! ```
//!
//! The change feed and customers' statements omit the release, the hold and the leg. A post, void or expiry of the
//! hold or the leg names the original in `pending_id`. Account positions list the original's id.
//!
//! A step id is a hash, so the originals are found among the voids that directly precede the clearing accounts. A
//! replica reads those voids once for each opening of clearing accounts, and caches the result. Other voids and
//! reservations are ruled out by their timestamps, without a read of history.
//!
//! **Invariants.** A reservation was carried over only if one journal has both its hold and its leg, so one that the
//! split dropped keeps its void. The result depends only on history, and not on where a page starts or ends.
//!
//! If a record needs history that is unavailable, such as an unmounted archive, the read fails and can be retried. If
//! that history is corrupt, the feed reports a gap and a statement a fault; both omit the release and show the other
//! records as stored. A read of positions fails. Tested in `tests/sharding/feed.rs`.

use super::ShardReader;
use super::past::ShardHistory;
use crate::carried_reservation_cache::OriginalIds;
use fen_base::error::ServeError;
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_book::{AccountId, Book, QueryFilter, Timestamp, Transfer, TransferFlags, TransferId};
use fen_ledger::past::HistorySource;
use fen_ledger::{LedgerError, LedgerResult, history};
use fen_store::journal::JournalError;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The longest time between the opening of a split's clearing account and its first release or last leg. The records
/// of one log entry are a nanosecond apart.
const CARRY_OVER_DURATION_NS_MAX: u64 = NANOSECONDS_PER_SECOND;

/// The number of records read at once in the search for releases.
const RECORDS_PER_READ: u32 = 4_096;

/// The carried-over reservations that some records belong to.
#[derive(Default)]
pub(super) struct CarriedReservations {
    splits: Vec<Arc<OriginalIds>>,
    /// The records that corrupt history makes unidentifiable, by id, each with the reason.
    unidentified: BTreeMap<TransferId, Arc<str>>,
}

impl CarriedReservations {
    /// Returns the id of the reservation that a hold or leg replaced.
    pub(super) fn original_id(&self, replacement: TransferId) -> Option<TransferId> {
        self.splits.iter().find_map(|originals| originals.get(&replacement).copied())
    }

    /// Converts a record to the client's view. Returns `false` if the record is a step of the split, which clients do
    /// not see.
    pub(super) fn convert_record(&self, record: &mut Transfer) -> bool {
        if self.unidentified.contains_key(&record.id) {
            return record.id != step_id(record.pending_id, Step::Release);
        }
        if self.splits.is_empty() {
            return true;
        }
        let Some(original) = replacement_id(record).and_then(|id| self.original_id(id)) else { return true };
        if record.flags.contains(TransferFlags::PENDING) || clearing_side(record).is_none() {
            return false;
        }
        record.pending_id = original;
        true
    }

    /// Returns the reason if corrupt history hides whether a record belongs to a carried-over reservation.
    pub(super) fn corruption_of(&self, record: &Transfer) -> Option<&Arc<str>> {
        self.unidentified.get(&record.id)
    }

    /// Fails if any record is unidentified. For responses that cannot report corruption.
    pub(super) fn require_complete(self) -> Result<Self, ServeError> {
        if let Some(reason) = self.unidentified.values().next() {
            return Err(ServeError::unreadable(reason));
        }
        Ok(self)
    }

    /// Marks records as unidentified, or fails if the history that they need may become readable again.
    fn add_unidentified(&mut self, records: &[Transfer], error: &JournalError) -> Result<(), ServeError> {
        let reason = format!("cannot identify the reservations that a shard split carried over: {error}");
        if !records.is_empty() && matches!(error, JournalError::Missing { .. } | JournalError::Disk { .. }) {
            return Err(ServeError::storage_failure(reason));
        }
        let reason: Arc<str> = Arc::from(reason);
        self.unidentified.extend(records.iter().map(|record| (record.id, Arc::clone(&reason))));
        Ok(())
    }
}

impl ShardReader<'_> {
    /// Returns the carried-over reservations that records of this shard belong to. Call it after reading the records,
    /// so that it sees any split that wrote them.
    pub(super) async fn find_carried_reservations(
        &self,
        mut records: Vec<Transfer>,
    ) -> Result<CarriedReservations, ServeError> {
        let mut carried = CarriedReservations::default();
        records.retain(|record| is_void(record) || replacement_id(record).is_some());
        if records.is_empty() {
            return Ok(carried);
        }
        let candidates = self.proposer.group().read_local(move |machine| {
            let was_split = machine.books().slot_ownership().is_some();
            if was_split { candidates_by_opening(machine.shard().book(), records) } else { BTreeMap::new() }
        });
        let candidates = candidates.await?;
        for (opened_at, records) in candidates {
            match self.load_originals(opened_at).await? {
                Ok(originals) if originals.is_empty() => {}
                Ok(originals) => carried.splits.push(originals),
                Err(error) => {
                    let select =
                        move |past: &ShardHistory<'_>| omit_ends_of_later_reservations(past, records);
                    let affected = self.run_history_query(select).await?;
                    carried.add_unidentified(&affected, &error)?;
                }
            }
        }
        Ok(carried)
    }

    /// Returns the reservations that were carried over at an opening of clearing accounts, from the cache if possible.
    async fn load_originals(
        &self,
        opened_at: Timestamp,
    ) -> Result<Result<Arc<OriginalIds>, JournalError>, ServeError> {
        let cache = self.proposer.carried_reservation_cache();
        if let Some(originals) = cache.get(opened_at) {
            return Ok(Ok(originals));
        }
        let guard = Arc::clone(&cache.load_lock).lock_owned().await;
        if let Some(originals) = cache.get(opened_at) {
            return Ok(Ok(originals));
        }
        // The query fills the cache itself, so that its work is kept if the request times out.
        let proposer = self.proposer.clone();
        let load = move |past: &ShardHistory<'_>| {
            let _guard = guard;
            match read_originals(past, opened_at) {
                Ok(originals) => {
                    let originals = Arc::new(originals);
                    proposer.carried_reservation_cache().insert(opened_at, Arc::clone(&originals));
                    Ok(Ok(originals))
                }
                Err(ReadError::Journal(error)) => Ok(Err(error)),
                Err(ReadError::Book(error)) => Err(error),
            }
        };
        self.run_history_query(load).await
    }
}

/// A failed read of history. Unlike [`LedgerError::CorruptHistory`], it distinguishes unavailable from corrupt segments.
#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Book(#[from] LedgerError),
    #[error(transparent)]
    Journal(#[from] JournalError),
}

/// Returns the open reservation with this id if it may be the hold of a split. This reads no history, so positions
/// without such a reservation are read from memory alone.
pub(super) fn possible_hold(book: &Book, id: TransferId) -> Option<Transfer> {
    let hold = book.pendings().get(id)?.transfer;
    let is_payment = hold.flags.contains(TransferFlags::TO_OTHER_SHARD);
    (is_clearing(hold.credit_account_id) && !is_payment && preceding_clearing_opening(book, &hold).is_some())
        .then_some(hold)
}

/// Returns the timestamp of a reservation's clearing account, if the reservation directly follows its opening.
fn preceding_clearing_opening(book: &Book, reservation: &Transfer) -> Option<Timestamp> {
    let opened_at = book.account(clearing_side(reservation)?)?.timestamp;
    (reservation.timestamp.get().abs_diff(opened_at.get()) <= CARRY_OVER_DURATION_NS_MAX).then_some(opened_at)
}

/// Returns the timestamp of the first account opened in an inclusive range, if it is a clearing account.
fn clearing_opening_between(book: &Book, min_ns: u64, max_ns: u64) -> Option<Timestamp> {
    let filter = QueryFilter {
        timestamp_min: Timestamp::new(min_ns),
        timestamp_max: Timestamp::new(max_ns),
        limit: 1,
        ..QueryFilter::default()
    };
    book.query_accounts(&filter)
        .pop()
        .filter(|account| is_clearing(account.id))
        .map(|account| account.timestamp)
}

/// Selects the records that may belong to a split, and groups them by the timestamp of its first clearing account.
fn candidates_by_opening(book: &Book, records: Vec<Transfer>) -> BTreeMap<Timestamp, Vec<Transfer>> {
    let mut first_openings: BTreeMap<Timestamp, Timestamp> = BTreeMap::new();
    let mut candidates: BTreeMap<Timestamp, Vec<Transfer>> = BTreeMap::new();
    for record in records {
        let at = record.timestamp.get();
        let opened_at = match clearing_side(&record) {
            None => clearing_opening_between(book, at, at.saturating_add(CARRY_OVER_DURATION_NS_MAX)),
            Some(_) if record.flags.contains(TransferFlags::PENDING) => {
                preceding_clearing_opening(book, &record)
            }
            Some(account) => book.account(account).map(|account| account.timestamp),
        };
        let Some(opened_at) = opened_at else { continue };
        let first = *first_openings.entry(opened_at).or_insert_with(|| first_opening_of_run(book, opened_at));
        candidates.entry(first).or_default().push(record);
    }
    candidates
}

/// Returns the timestamp of the first of the clearing accounts that were opened a nanosecond apart. They follow the
/// same voids, so they share a cache entry.
fn first_opening_of_run(book: &Book, mut opened_at: Timestamp) -> Timestamp {
    // A maximum of zero would select all accounts.
    while opened_at.get() > 1
        && let Some(previous) = clearing_opening_between(book, opened_at.get() - 1, opened_at.get() - 1)
    {
        opened_at = previous;
    }
    opened_at
}

fn is_void(record: &Transfer) -> bool {
    record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER)
}

fn clearing_side(record: &Transfer) -> Option<AccountId> {
    [record.debit_account_id, record.credit_account_id].into_iter().find(|account| is_clearing(*account))
}

/// Returns the id of the hold or leg that a record belongs to, assuming that its reservation was carried over.
fn replacement_id(record: &Transfer) -> Option<TransferId> {
    if clearing_side(record).is_none() {
        return is_void(record).then(|| step_id(record.pending_id, Step::Hold));
    }
    let is_reservation = record.flags.contains(TransferFlags::PENDING);
    Some(if is_reservation { record.id } else { record.ended_pending_id() }).filter(|id| !id.is_zero())
}

fn hold_and_leg_ids(original: TransferId) -> [TransferId; 2] {
    let hold = step_id(original, Step::Hold);
    [hold, step_id(hold, Step::Leg)]
}

/// Omits the posts, voids and expiries of reservations that were made long after the opening of their clearing
/// account, so that they do not depend on the history of that time.
fn omit_ends_of_later_reservations(
    past: &impl HistorySource,
    records: Vec<Transfer>,
) -> LedgerResult<Vec<Transfer>> {
    let (ends, mut affected): (Vec<Transfer>, Vec<Transfer>) = records.into_iter().partition(|record| {
        clearing_side(record).is_some() && !record.flags.contains(TransferFlags::PENDING)
    });
    let ids: Vec<TransferId> = ends.iter().map(Transfer::ended_pending_id).collect();
    let reservations = match lookup(past, &ids) {
        Ok(reservations) => reservations,
        Err(ReadError::Journal(_)) => vec![None; ids.len()],
        Err(ReadError::Book(error)) => return Err(error),
    };
    past.look(move |book| {
        for (end, reservation) in ends.into_iter().zip(reservations) {
            if reservation.is_none_or(|reservation| preceding_clearing_opening(book, &reservation).is_some())
            {
                affected.push(end);
            }
        }
        affected
    })
}

/// Like [`history::lookup`], but keeps the journal's error, and reads the journal only for ids outside the tail.
fn lookup(past: &impl HistorySource, ids: &[TransferId]) -> Result<Vec<Option<Transfer>>, ReadError> {
    let owned_ids = ids.to_vec();
    let mut found = past.look(move |book| history::tail_lookup(book, &owned_ids))?;
    if let Some(journal) = past.journal() {
        let indexes: Vec<usize> = (0..ids.len()).filter(|index| found[*index].is_none()).collect();
        let sealed_ids: Vec<TransferId> = indexes.iter().map(|index| ids[*index]).collect();
        for (index, sealed) in journal.find_transfers(&sealed_ids)? {
            found[indexes[index]].get_or_insert(sealed.record);
        }
    }
    Ok(history::without_rejected_ids(found))
}

/// Reads the reservations that were carried over at an opening of clearing accounts.
fn read_originals(past: &impl HistorySource, opened_at: Timestamp) -> Result<OriginalIds, ReadError> {
    let mut originals = OriginalIds::new();
    for voided in reservations_voided_before(past, opened_at)?.chunks(RECORDS_PER_READ as usize) {
        let step_ids: Vec<TransferId> = voided.iter().copied().flat_map(hold_and_leg_ids).collect();
        let steps = lookup(past, &step_ids)?;
        for (original, steps) in voided.iter().zip(steps.as_chunks::<2>().0) {
            if let [Some(hold), Some(leg)] = steps
                && is_clearing(hold.credit_account_id)
                && hold.credit_account_id == leg.debit_account_id
            {
                originals.extend([(hold.id, *original), (leg.id, *original)]);
            }
        }
    }
    Ok(originals)
}

/// Returns the reservations that were ended by the unbroken run of voids before a timestamp.
fn reservations_voided_before(
    past: &impl HistorySource,
    mut before: Timestamp,
) -> Result<Vec<TransferId>, ReadError> {
    let mut voided = Vec::new();
    // A maximum of zero would select all records.
    while before.get() > 1 {
        let filter = QueryFilter {
            timestamp_max: Timestamp::new(before.get() - 1),
            limit: RECORDS_PER_READ,
            reversed: true,
            ..QueryFilter::default()
        };
        let (tail, tail_start) = past.look(move |book| history::tail_query(book, &filter))?;
        let sealed = past.journal().into_iter().flat_map(move |journal| {
            // Later segments may be unreadable.
            let end = journal.record_range_at_timestamp(before).end;
            journal.query_transfers(&filter, end.min(tail_start))
        });
        let records = tail.into_iter().map(Ok).chain(sealed.map(|found| found.map(|found| found.record)));
        let count_before = voided.len();
        for record in records.take(RECORDS_PER_READ as usize) {
            let record = record?;
            if !is_void(&record) {
                return Ok(voided);
            }
            voided.push(record.pending_id);
            before = record.timestamp;
        }
        if voided.len() == count_before {
            break;
        }
    }
    Ok(voided)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::journal::FileSection;

    fn void(id: TransferId) -> Transfer {
        let flags = TransferFlags::VOID_PENDING_TRANSFER;
        Transfer { id, pending_id: TransferId::new(10), flags, ..Transfer::default() }
    }

    #[test]
    fn unavailable_history_is_a_retryable_error_for_the_records_that_need_it() {
        let error = JournalError::Missing { directory: "journal".into(), segment_number: 1 };
        let mut carried = CarriedReservations::default();
        carried.add_unidentified(&[], &error).unwrap();
        let result = carried.add_unidentified(&[void(TransferId::new(20))], &error);
        assert!(matches!(result, Err(ServeError::Unavailable(_))), "{result:?}");
    }

    #[test]
    fn corrupt_history_is_reported_and_publishes_no_release() {
        let section = FileSection::Block(0);
        let error = JournalError::Corrupt { file: "segment".into(), section, offset: 0, reason: "checksum" };
        let mut records = [step_id(TransferId::new(10), Step::Release), TransferId::new(20)].map(void);
        let mut carried = CarriedReservations::default();
        carried.add_unidentified(&records, &error).unwrap();
        assert!(records.iter().all(|record| carried.corruption_of(record).is_some()));
        assert_eq!(records.each_mut().map(|record| carried.convert_record(record)), [false, true]);
        assert!(matches!(carried.require_complete(), Err(ServeError::InvalidRequest(_))));
    }
}
