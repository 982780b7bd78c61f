//! Presents cross-shard transfers as clients see them: from payer to payee. A payment's record is sufficient
//! by itself; for a reserved transfer, the reservation on the source is merged with the leg on the target.

mod outage;
mod payee_codes;

use super::placement::shard_of_customer;
use super::transfer_search::{TransferMatchesByShard, decode_records, is_payer_record, search_transfers};
use super::{CallContext, Gateway, as_cluster};
use bytes::{Bytes, BytesMut};
use fen_api::records::{self, PackedResult};
use fen_api::wire;
use fen_base::error::{ServeError, malformed_response};
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_book::clearing::{Step, is_clearing, step_id, to_submitted_transfer};
use fen_book::home::home;
use fen_book::{AccountId, CreateTransferStatus as Status, Transfer, TransferFlags, TransferId};
use fen_node::router::ShardRouter;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::cross_shard_transfer::steps::{self, EventDisposition, LegDecision};
use fen_shard::proposer::cross_shard::status_on_retry;
use outage::submit_to_source;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const POST_OR_VOID: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// How long a lookup that has found every id waits for the other shards, so that an id which was used twice
/// gives the same record each time.
const DUPLICATE_ID_LOOKUP_WAIT: Duration = Duration::from_millis(100);

/// Looks up transfers by id. A cross-shard transfer is returned, from payer to payee, once the payee has
/// received it. Rejected and undecided ones are not returned.
pub(super) async fn lookup_transfers(
    router: &ShardRouter,
    ids: &[TransferId],
    deadline: Instant,
) -> Result<Vec<Option<Transfer>>, ServeError> {
    let matches = search_transfers(router, ids, is_payer_record, DUPLICATE_ID_LOOKUP_WAIT, deadline).await?;
    let found = matches.into_iter().map(|matches| matches.into_values().find(is_payer_record)).collect();
    to_client_views(router, found, deadline).await
}

/// Like [`lookup_transfers`] for the ids of `requested`. Ids are unique only within a shard, so a record on the
/// payer's shard takes precedence. If the bank pays, that is the payee's shard.
pub(super) async fn lookup_requested_transfers(
    router: &ShardRouter,
    requested: &[Transfer],
    deadline: Instant,
) -> Result<Vec<Option<Transfer>>, ServeError> {
    let ids: Vec<TransferId> = requested.iter().map(|transfer| transfer.id).collect();
    let matches = search_transfers(router, &ids, is_payer_record, DUPLICATE_ID_LOOKUP_WAIT, deadline).await?;
    let directory = router.directory();
    let mut found = Vec::with_capacity(requested.len());
    for (transfer, matches) in requested.iter().zip(matches) {
        let accounts = [transfer.debit_account_id, transfer.credit_account_id];
        let shard = accounts.into_iter().find_map(|account| shard_of_customer(&directory, account));
        let on_payer_shard = shard.and_then(|shard| matches.get(&shard).copied()).filter(is_payer_record);
        found.push(on_payer_shard.or_else(|| matches.into_values().find(is_payer_record)));
    }
    to_client_views(router, found, deadline).await
}

/// Returns the id of the leg of a cross-shard reservation, given the reservation or its post or void.
fn leg_of(record: &Transfer) -> TransferId {
    let is_post_or_void = record.flags.intersects(POST_OR_VOID);
    step_id(if is_post_or_void { record.pending_id } else { record.id }, Step::Leg)
}

impl Gateway {
    /// Replaces the clearing account in the records of cross-shard reservations with the payee, whom only the leg names.
    /// With `payee`, it keeps only the transfers to that account. Without, it omits the shards that are down.
    pub(super) async fn name_remote_payees(
        &self,
        found: &mut Vec<wire::Transfer>,
        payee: Option<AccountId>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let mut unnamed: Vec<(&mut wire::Transfer, Transfer)> = Vec::new();
        for message in found.iter_mut() {
            let record = records::decode_transfer(message).ok();
            if let Some(record) = record.filter(|record| is_clearing(record.credit_account_id)) {
                unnamed.push((message, record));
            }
        }
        if unnamed.is_empty() {
            return Ok(());
        }
        let query =
            ShardQuery::Transfers(wire::Ids::new(unnamed.iter().map(|(_, record)| leg_of(record).get())));
        let responses = match payee {
            Some(payee) => {
                as_cluster(self.query_shards_of_home(home(payee), &|_| query.clone(), call)).await?
            }
            None => as_cluster(self.query_reachable_shards(&query, call)).await?,
        };
        for (_group, response) in responses {
            let legs = decode_records(response, unnamed.len())?;
            for ((message, record), leg) in unnamed.iter_mut().zip(legs) {
                if let Some(leg) = leg.filter(|leg| leg.debit_account_id == record.credit_account_id) {
                    message.credit_account_id = records::u128_to_wire(leg.credit_account_id.get());
                }
            }
        }
        if let Some(payee) = payee {
            found.retain(|transfer| records::u128_from_wire(transfer.credit_account_id) == payee.get());
        }
        Ok(())
    }
}

/// Converts stored records to the client's view. A reserved cross-shard transfer needs its leg for that.
pub(super) async fn to_client_views(
    router: &ShardRouter,
    found: Vec<Option<Transfer>>,
    deadline: Instant,
) -> Result<Vec<Option<Transfer>>, ServeError> {
    let has_leg = |record: &Transfer| {
        is_clearing(record.credit_account_id) && !record.flags.contains(TransferFlags::TO_OTHER_SHARD)
    };
    let is_cross_shard = |record: &&Transfer| has_leg(record);
    let leg_ids: Vec<TransferId> = found.iter().flatten().filter(is_cross_shard).map(leg_of).collect();
    let legs =
        search_transfers(router, &leg_ids, is_payer_record, DUPLICATE_ID_LOOKUP_WAIT, deadline).await?;
    let legs: BTreeMap<TransferId, TransferMatchesByShard> = leg_ids.into_iter().zip(legs).collect();
    let to_client_view = |record: Transfer| {
        if !has_leg(&record) {
            return Some(to_submitted_transfer(&record));
        }
        // Reservations with one id on several shards have legs with one id, but different clearing accounts.
        let candidates = legs.get(&leg_of(&record))?.values().filter(|leg| is_payer_record(leg));
        let leg = candidates.min_by_key(|leg| leg.debit_account_id != record.credit_account_id)?;
        Some(merge_with_payee_leg(&record, leg))
    };
    Ok(found.into_iter().map(|record| record.and_then(to_client_view)).collect())
}

/// Converts a record to the client's view, or returns `None` if the payer's shard reports it instead.
pub(super) fn to_client_transfer(message: wire::Transfer) -> Option<wire::Transfer> {
    let record = records::decode_transfer(&message).ok()?;
    is_payer_record(&record).then(|| records::encode_transfer(&to_submitted_transfer(&record)))
}

/// Merges a reservation, or its post or void, on the source with the fields that only the leg has.
fn merge_with_payee_leg(record: &Transfer, leg: &Transfer) -> Transfer {
    let credit_account_id = leg.credit_account_id;
    if record.flags.intersects(POST_OR_VOID) {
        return Transfer { credit_account_id, ..*record };
    }
    let flags = record.flags.without(TransferFlags::PENDING).with(leg.flags);
    Transfer { credit_account_id, amount: leg.amount, flags, ..*record }
}

/// Submits a batch that contains cross-shard transfers to its source shard (the `out` step), and returns the
/// results. They are final or tentative.
pub(super) async fn submit_cross_shard(
    router: &ShardRouter,
    source: GroupId,
    batch: Bytes,
    deadline: Instant,
) -> Result<Bytes, ServeError> {
    let response_bytes = submit_to_source(router, source, batch.clone(), deadline).await?;
    // A later step may still be rejected.
    Caller::record_current_execution();
    let mut results = steps::decode_step_results(&response_bytes).ok_or_else(malformed_response)?;
    if results.iter().all(|(_, finality)| *finality == EventDisposition::Final) {
        // The response is already in the client format.
        return Ok(response_bytes);
    }
    let mut events = steps::copy_unaligned_records::<Transfer>(&batch).ok_or_else(malformed_response)?;
    if results.iter().any(|(_, finality)| *finality == EventDisposition::NeedsPayeeAccountCode) {
        let batch = (&mut events[..], &mut results[..]);
        // Boxed so that the future of an ordinary batch stays small.
        Box::pin(payee_codes::submit_deferred_events(router, source, batch, deadline)).await?;
    }
    let duplicates = results
        .iter()
        .zip(&events)
        .filter(|((_, finality), _)| *finality == EventDisposition::AlreadyDecided);
    let requested = duplicates.filter_map(|(_, event)| steps::unmark_cross_shard(event));
    let requested: Vec<(Transfer, u32)> = requested
        .map(|(requested, target)| (steps::without_ledger_initiated_flag(&requested), target))
        .collect();
    let mut duplicate_results = results_of_duplicates(router, &requested, deadline).await?.into_iter();
    let mut packed = BytesMut::with_capacity(response_bytes.len());
    for (result, finality) in results {
        if finality == EventDisposition::AlreadyDecided {
            records::pack_result(&mut packed, duplicate_results.next().ok_or_else(malformed_response)?);
        } else {
            steps::put_result(&mut packed, result, finality);
        }
    }
    Ok(packed.freeze())
}

/// Returns the results of transfers that were decided earlier, based on the legs on the target shard.
pub(super) async fn results_of_duplicates(
    router: &ShardRouter,
    requested: &[(Transfer, u32)],
    deadline: Instant,
) -> Result<Vec<PackedResult>, ServeError> {
    let ids: Vec<TransferId> = requested.iter().map(|(transfer, _)| transfer.id).collect();
    let stored = lookup_transfers(router, &ids, deadline).await?;
    let mut results = Vec::with_capacity(requested.len());
    for ((transfer, target), existing) in requested.iter().zip(stored) {
        results.push(match existing {
            Some(existing) => {
                let status = fen_book::first_difference(transfer, &existing).unwrap_or(Status::Exists);
                PackedResult { timestamp: existing.timestamp, status: status.number() }
            }
            None => fetch_rejection_from_target(router, transfer, *target, deadline).await?,
        });
    }
    Ok(results)
}

async fn fetch_rejection_from_target(
    router: &ShardRouter,
    transfer: &Transfer,
    target: u32,
    deadline: Instant,
) -> Result<PackedResult, ServeError> {
    let ids = wire::Ids::new([transfer.id.get()]);
    let response = router
        .request_from_leader(GroupId(target), &PeerRequest::Read(ShardQuery::Verdicts(ids)), deadline)
        .await?;
    let verdicts =
        steps::copy_unaligned_records::<LegDecision>(&response.bytes).ok_or_else(malformed_response)?;
    let verdict = verdicts.first().ok_or_else(malformed_response)?;
    // The transfer never reached this target: the first attempt named a customer of another shard, which
    // rejected it.
    let status = if verdict.transfer_id.is_zero() { Some(Status::IdAlreadyFailed) } else { verdict.status() };
    let status = status.filter(|status| *status != Status::Created);
    let status = status.ok_or_else(|| ServeError::incomplete("a cross-shard transfer is still in flight"))?;
    Ok(PackedResult { timestamp: transfer.timestamp, status: status_on_retry(status.number()) })
}
