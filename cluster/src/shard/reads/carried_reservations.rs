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
//! A step id is a hash, so the original is found among the voids that directly precede the clearing account. Only
//! reservations that directly follow that account need this search.
//!
//! **Invariants.** A reservation was carried over only if one journal has both its hold and its leg, so one that the
//! split dropped keeps its void. The result depends only on history, and not on where a page starts or ends.
//!
//! Limits: records are shown as stored if the history needed to recognise them is corrupt. Tested in
//! `tests/sharding/feed.rs`.

use super::ShardReader;
use super::past::ShardHistory;
use crate::error::ServeError;
use fen_book::clearing::{Step, is_clearing, step_id};
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_book::{AccountId, Amount, Book, QueryFilter, Timestamp, Transfer, TransferFlags, TransferId};
use fen_ledger::past::HistorySource;
use fen_ledger::{LedgerError, LedgerResult, history};
use std::collections::{BTreeMap, BTreeSet};

/// The longest time from the opening of a split's clearing account to its last leg. The records of one log entry are
/// a nanosecond apart.
const CARRY_OVER_DURATION_NS_MAX: u64 = NANOSECONDS_PER_SECOND;

/// The number of records read at once in the search for releases.
const RECORDS_PER_READ: u32 = 4_096;

/// The ids of the original reservations, by the ids of their holds and legs.
#[derive(Default)]
pub(super) struct CarriedReservations(BTreeMap<TransferId, TransferId>);

impl CarriedReservations {
    /// Returns the id of the reservation that a hold or leg replaced.
    pub(super) fn original_id(&self, replacement: TransferId) -> Option<TransferId> {
        self.0.get(&replacement).copied()
    }

    /// Converts a record to the client's view. Returns `false` if the record is a step of the split, which clients do
    /// not see.
    pub(super) fn convert_record(&self, record: &mut Transfer) -> bool {
        let Some(original) = replacement_id(record).and_then(|id| self.0.get(&id)) else { return true };
        if record.flags.contains(TransferFlags::PENDING) || clearing_side(record).is_none() {
            return false;
        }
        record.pending_id = *original;
        true
    }
}

impl ShardReader<'_> {
    /// Returns the carried-over reservations that records of this shard belong to. Call it after reading the records,
    /// so that it sees any split that wrote them.
    pub(super) async fn find_carried_reservations(
        &self,
        mut records: Vec<Transfer>,
    ) -> Result<CarriedReservations, ServeError> {
        records.retain(|record| replacement_id(record).is_some());
        if records.is_empty() {
            return Ok(CarriedReservations::default());
        }
        let was_split =
            self.proposer.group().read_local(|machine| machine.books().slot_ownership().is_some()).await?;
        if !was_split {
            return Ok(CarriedReservations::default());
        }
        let find = move |past: &ShardHistory<'_>| match find_originals(past, &records) {
            // The feed and statements continue after a corrupt part of history.
            Err(LedgerError::Damaged(reason)) => {
                tracing::warn!(%reason, "cannot identify the reservations that a shard split carried over");
                Ok(CarriedReservations::default())
            }
            result => result,
        };
        self.run_history_query(find).await
    }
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

fn find_originals(past: &impl HistorySource, records: &[Transfer]) -> LedgerResult<CarriedReservations> {
    let ids: BTreeSet<TransferId> = records.iter().filter_map(replacement_id).collect();
    let mut carried = CarriedReservations::default();
    for (opened_at, amounts) in amounts_by_clearing_account_opening(past, &ids)? {
        let mut originals = reservations_voided_before(past, opened_at, &amounts)?;
        originals.retain(|original| hold_and_leg_ids(*original).iter().any(|id| ids.contains(id)));
        let step_ids: Vec<TransferId> = originals.iter().copied().flat_map(hold_and_leg_ids).collect();
        let steps = history::lookup(past, &step_ids)?;
        for (original, steps) in originals.into_iter().zip(steps.chunks_exact(2)) {
            if let [Some(hold), Some(leg)] = steps
                && is_clearing(hold.credit_account_id)
                && hold.credit_account_id == leg.debit_account_id
            {
                carried.0.extend([(hold.id, original), (leg.id, original)]);
            }
        }
    }
    Ok(carried)
}

/// Selects the reservations that directly follow the opening of their clearing account. Returns their amounts by the
/// timestamp of that account.
fn amounts_by_clearing_account_opening(
    past: &impl HistorySource,
    ids: &BTreeSet<TransferId>,
) -> LedgerResult<BTreeMap<Timestamp, BTreeSet<Amount>>> {
    let ids: Vec<TransferId> = ids.iter().copied().collect();
    let reservations = history::lookup(past, &ids)?;
    past.look(move |book| {
        let mut amounts: BTreeMap<Timestamp, BTreeSet<Amount>> = BTreeMap::new();
        for reservation in reservations.into_iter().flatten() {
            if let Some(opened_at) = preceding_clearing_opening(book, &reservation) {
                amounts.entry(opened_at).or_default().insert(reservation.amount);
            }
        }
        amounts
    })
}

/// Returns the reservations of these amounts that were ended by the unbroken run of voids before a timestamp.
fn reservations_voided_before(
    past: &impl HistorySource,
    mut before: Timestamp,
    amounts: &BTreeSet<Amount>,
) -> LedgerResult<Vec<TransferId>> {
    let mut voided = Vec::new();
    // A maximum of zero would select all records.
    while before.get() > 1 {
        let filter = QueryFilter {
            timestamp_max: Timestamp::new(before.get() - 1),
            limit: RECORDS_PER_READ,
            reversed: true,
            ..QueryFilter::default()
        };
        let records = history::query(past, &filter)?;
        let voids = records.iter().take_while(|record| is_void(record));
        voided.extend(voids.filter(|void| amounts.contains(&void.amount)).map(|void| void.pending_id));
        let Some(oldest) = records.last().filter(|_| records.iter().all(is_void)) else { break };
        before = oldest.timestamp;
    }
    Ok(voided)
}
