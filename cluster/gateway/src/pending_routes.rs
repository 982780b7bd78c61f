//! Routes posts and voids that do not name the payer. One that does goes to the payer's shard directly.
//!
//! The pending id is searched on all shards:
//!
//! | Reservations found | Result |
//! |---|---|
//! | One | The event goes to its shard. Shards that are unavailable are left out of the search. |
//! | Several | The event is ambiguous and is rejected, unless it is the retry of one that was applied. |
//! | None | One shard rejects the event, and its id is then burned (consumed) on all shards. |
//!
//! **Invariant.** An event that was reported as `pending_transfer_not_found` is never applied later,
//! whichever shard receives the reservation and whichever shards are available for the retry.

mod bank_reversals;

use super::transfer_search::{TransferMatchesByShard, search_transfers};
use super::{CallContext, Gateway, malformed_response};
use bank_reversals::BankReversalRoutes;
use bytes::Bytes;
use fen_api::{ErrorCause, records};
use fen_base::error::ServeError;
use fen_book::clearing::{NO_TRANSFER, is_clearing};
use fen_book::home::{SlotRoute, owning_slot, slot_route};
use fen_book::{ChainEnd, CreateTransferStatus as Status, Transfer, TransferFlags, TransferId};
use fen_node::directory::Directory;
use fen_node::directory::batch_split::{self, SplitTransferBatch};
use fen_node::router::gather::DUPLICATE_ID_SEARCH_WAIT;
use fen_raft::GroupId;
use fen_shard::command_subjects;
use fen_shard::kind;
use futures_util::future::try_join_all;
use std::collections::{BTreeMap, BTreeSet};
use zerocopy::IntoBytes;

/// The status of an ambiguous post or void. Its name states the remedy, which is to specify the debit account.
const AMBIGUOUS_PENDING_ID_STATUS: Status = Status::DebitAccountIdMustNotBeZero;

/// The outcome of the search for a batch's reservations.
#[derive(Default)]
pub(super) struct ReservationRoutes {
    /// The shard of each pending id.
    pub(super) shard_by_pending_id: BTreeMap<TransferId, GroupId>,
    /// The pending ids whose reservation has its payee on another shard.
    pub(super) cross_shard_pending_ids: BTreeSet<TransferId>,
    /// The indexes of the events that match several reservations.
    ambiguous_event_indexes: BTreeSet<usize>,
    /// The events whose pending id no shard has, by index.
    unmatched_events: BTreeMap<usize, Transfer>,
    /// The routes of the events that reverse a payment between the bank's own accounts.
    bank_reversals: BankReversalRoutes,
}

impl ReservationRoutes {
    /// Splits the batch by shard. `partial_reversals` are further events that no shard receives.
    pub(super) fn split_by_shard(
        &self,
        directory: &Directory,
        records: &[u8],
        partial_reversals: &BTreeSet<usize>,
    ) -> Result<SplitTransferBatch, ServeError> {
        let BankReversalRoutes { shard_by_payment_id, status_by_event_index } = &self.bank_reversals;
        let mut rejected = partial_reversals | &self.ambiguous_event_indexes;
        rejected.extend(status_by_event_index.keys().copied());
        let mut split = batch_split::split_transfers_by_shard(
            directory,
            records,
            &self.shard_by_pending_id,
            shard_by_payment_id,
            &rejected,
        )?;
        for unrouted in &mut split.unrouted_transfers {
            let Some(event) = unrouted.failing_event_index else { continue };
            if self.ambiguous_event_indexes.contains(&event) {
                unrouted.rejection_status = AMBIGUOUS_PENDING_ID_STATUS;
            } else if let Some(status) = status_by_event_index.get(&event) {
                unrouted.rejection_status = *status;
            }
        }
        Ok(split)
    }

    /// Sends events without a reservation to the shard of their linked chain, which then fails as it does
    /// on one shard.
    fn route_unmatched_with_chains(&mut self, directory: &Directory, events: &[Transfer]) {
        let mut start = 0;
        for chain in events.split_inclusive(|event| !event.flags.contains(TransferFlags::LINKED)) {
            let shard = chain.iter().find_map(|event| match owning_slot(event) {
                Some(slot) => directory.shard_of_slot(slot),
                None => self.shard_by_pending_id.get(&event.pending_id).copied(),
            });
            if let Some(shard) = shard {
                for (_, event) in self.unmatched_events.range(start..start + chain.len()) {
                    self.shard_by_pending_id.entry(event.pending_id).or_insert(shard);
                }
            }
            start += chain.len();
        }
    }
}

fn is_reservation(record: &Transfer) -> bool {
    record.flags.contains(TransferFlags::PENDING)
}

/// Returns the shards that serve the selected records. After a split, two shards store the same record.
fn shards_serving_records(
    directory: &Directory,
    matches: &TransferMatchesByShard,
    select: impl Fn(&Transfer) -> bool,
) -> BTreeSet<GroupId> {
    let selected = matches.iter().filter(|(_, record)| select(record));
    selected
        .map(|(group, record)| {
            owning_slot(record).and_then(|slot| directory.shard_of_slot(slot)).unwrap_or(*group)
        })
        .collect()
}

/// Returns whether a reservation agrees with every field that a post or void specifies. The record of a
/// cross-shard reservation has a clearing account in place of the payee.
fn matches_reservation(event: &Transfer, reservation: &Transfer) -> bool {
    let payee = reservation.credit_account_id;
    (event.debit_account_id.is_zero() || event.debit_account_id == reservation.debit_account_id)
        && (event.credit_account_id.is_zero() || event.credit_account_id == payee || is_clearing(payee))
        && (event.ledger.is_zero() || event.ledger == reservation.ledger)
        && (event.code.is_zero() || event.code == reservation.code)
}

/// Returns the shards that an event can refer to. Ended reservations count too: the caller may mean one that
/// has just expired. If no reservation matches the event, returns a shard that has any record with the id, so
/// that this shard reports the reason for the rejection.
fn candidate_shards(
    directory: &Directory,
    event: &Transfer,
    matches: &TransferMatchesByShard,
) -> BTreeSet<GroupId> {
    let agreeing = shards_serving_records(directory, matches, |record| {
        is_reservation(record) && matches_reservation(event, record)
    });
    if !agreeing.is_empty() {
        return agreeing;
    }
    let reservation = shards_serving_records(directory, matches, is_reservation).pop_first();
    reservation
        .or_else(|| shards_serving_records(directory, matches, |_| true).pop_first())
        .into_iter()
        .collect()
}

impl Gateway {
    /// Finds the shards of the events that follow an earlier transfer: posts and voids that do not name the payer, and
    /// reversals of payments between the bank's own accounts.
    pub(super) async fn route_posts_and_voids(
        &self,
        directory: &Directory,
        records: &[u8],
        call: &CallContext,
    ) -> Result<ReservationRoutes, ServeError> {
        let routes = self.locate_reservations(directory, records, call).await?;
        let bank_reversals =
            self.route_bank_reversals(directory, records, &routes.shard_by_pending_id, call).await?;
        Ok(ReservationRoutes { bank_reversals, ..routes })
    }

    /// Finds the shards of the reservations that a batch of transfers resolves without naming the payer.
    async fn locate_reservations(
        &self,
        directory: &Directory,
        records: &[u8],
        call: &CallContext,
    ) -> Result<ReservationRoutes, ServeError> {
        let mut routes = ReservationRoutes::default();
        let ids =
            if directory.shards.len() > 1 { batch_split::pending_ids_to_locate(records) } else { Vec::new() };
        if ids.is_empty() {
            return Ok(routes);
        }
        let matches = self.search_reservations(&ids, call).await?;
        let matches: BTreeMap<TransferId, TransferMatchesByShard> = ids.into_iter().zip(matches).collect();
        let events: Vec<Transfer> = command_subjects::iter_packed_records(records).collect();
        let mut shards: BTreeMap<usize, BTreeSet<GroupId>> = BTreeMap::new();
        for (index, event) in events.iter().enumerate() {
            if let Some(matches) =
                matches.get(&event.pending_id).filter(|_| slot_route(event) == SlotRoute::WithPending)
            {
                shards.insert(index, candidate_shards(directory, event, matches));
            }
        }
        self.route_retries_to_original_shard(directory, &events, &mut shards, call).await?;
        for (index, shards) in shards {
            let event = events[index];
            let Some(&shard) = shards.first() else {
                routes.unmatched_events.insert(index, event);
                continue;
            };
            if shards.len() > 1
                || *routes.shard_by_pending_id.entry(event.pending_id).or_insert(shard) != shard
            {
                routes.ambiguous_event_indexes.insert(index);
            }
            let is_cross_shard =
                |record: &Transfer| is_reservation(record) && is_clearing(record.credit_account_id);
            if matches.get(&event.pending_id).and_then(|found| found.get(&shard)).is_some_and(is_cross_shard)
            {
                routes.cross_shard_pending_ids.insert(event.pending_id);
            }
        }
        routes.route_unmatched_with_chains(directory, &events);
        Ok(routes)
    }

    /// Finds the shards of the chains that packed [`ChainEnd`]s resolve. Such an event cannot name an account,
    /// so an ambiguous one rejects the request.
    pub(super) async fn route_chain_ends(
        &self,
        directory: &Directory,
        records: &[u8],
        call: &CallContext,
    ) -> Result<ReservationRoutes, ServeError> {
        let as_transfer = |end: ChainEnd| Transfer {
            id: end.id,
            pending_id: end.pending_id,
            flags: TransferFlags::VOID_PENDING_TRANSFER,
            ..Transfer::default()
        };
        let events: Vec<Transfer> = command_subjects::iter_packed_records(records).map(as_transfer).collect();
        let routes = self.route_posts_and_voids(directory, events.as_bytes(), call).await?;
        match routes.ambiguous_event_indexes.first() {
            None => Ok(routes),
            Some(index) => Err(ServeError::invalid(
                ErrorCause::InvalidField { field: format!("events[{index}].pending_id") },
                format!(
                    "events[{index}].pending_id: ambiguous, because reservations on several shards have this \
                 id: use another reservation of the chain, or post or void each with its debit_account_id"
                ),
            )),
        }
    }

    async fn search_reservations(
        &self,
        ids: &[TransferId],
        call: &CallContext,
    ) -> Result<Vec<TransferMatchesByShard>, ServeError> {
        search_transfers(self.router(), ids, is_reservation, DUPLICATE_ID_SEARCH_WAIT, call.deadline).await
    }

    /// Sends an event with several candidate shards to the one that has already applied it, if any.
    async fn route_retries_to_original_shard(
        &self,
        directory: &Directory,
        events: &[Transfer],
        shards: &mut BTreeMap<usize, BTreeSet<GroupId>>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let ambiguous: Vec<usize> =
            shards.iter().filter(|(_, shards)| shards.len() > 1).map(|(index, _)| *index).collect();
        let ids: Vec<TransferId> = ambiguous.iter().map(|index| events[*index].id).collect();
        let found = search_transfers(self.router(), &ids, |_| true, DUPLICATE_ID_SEARCH_WAIT, call.deadline);
        for (index, matches) in ambiguous.into_iter().zip(found.await?) {
            let applied = shards_serving_records(directory, &matches, |record| {
                record.pending_id == events[index].pending_id
            });
            if applied.len() == 1 {
                shards.insert(index, applied);
            }
        }
        Ok(())
    }

    /// Consumes, on all shards, the ids of the events that were rejected because no shard has their
    /// reservation. `statuses` returns the status numbers of the batch. The client must not receive those
    /// statuses before this function returns.
    pub(super) async fn consume_unmatched_event_ids(
        &self,
        routes: &ReservationRoutes,
        statuses: impl FnOnce() -> Vec<u32>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = self.directory();
        if routes.unmatched_events.is_empty() {
            return Ok(());
        }
        // A retry burns the id again, in case the first attempt was interrupted.
        let burned = [Status::PendingTransferNotFound, Status::IdAlreadyFailed].map(Status::number);
        let statuses = statuses();
        let rejected: Vec<Transfer> = (routes.unmatched_events.iter())
            .filter(|(index, _)| statuses.get(**index).is_some_and(|one| burned.map(u32::from).contains(one)))
            .map(|(_, event)| *event)
            .collect();
        if rejected.is_empty() {
            return Ok(());
        }
        // A void of a reservation that cannot exist does nothing but consume its id.
        let void = |event: &Transfer| Transfer {
            id: event.id,
            pending_id: NO_TRANSFER,
            flags: TransferFlags::VOID_PENDING_TRANSFER,
            ..Transfer::default()
        };
        let body = Bytes::copy_from_slice(rejected.iter().map(void).collect::<Vec<_>>().as_bytes());
        let mut submissions = Vec::new();
        for shard in &directory.shards {
            submissions.push(self.submit_to_shard(
                GroupId(shard.group),
                kind::CREATE_TRANSFERS,
                body.clone(),
                call,
            ));
        }
        let mut contested = Vec::new();
        for response in try_join_all(submissions).await? {
            let results = records::unpack_results(&response).ok_or_else(malformed_response)?;
            let in_use = rejected.iter().zip(results).filter(|(_, result)| !burned.contains(&result.status));
            contested.extend(in_use.map(|(event, _)| event.pending_id));
        }
        // The id is in use on a shard. If the reservation has appeared since the search, a concurrent copy of
        // this request may have applied the event there, and a retry gets that result.
        if self.search_reservations(&contested, call).await?.iter().any(|matches| !matches.is_empty()) {
            return Err(ServeError::concurrent_change(
                "a reservation was created while it was being posted or voided: retry",
            ));
        }
        self.check_no_shard_added(&directory)
    }
}
