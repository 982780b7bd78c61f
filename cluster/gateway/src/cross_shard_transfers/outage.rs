//! Names the shard that makes a batch of cross-shard transfers time out, and lets the batch fail fast.
//!
//! The gateway waits only for the payers' shard, which in turn waits for the payees' shards. Shortly before the deadline
//! it therefore probes them all, so that the error does not blame a healthy payers' shard.
//!
//! Backpressure rejects a batch at once, whether its payees' shard is slow or lost. The gateway checks those shards before it
//! returns `Busy`, which names no shard.
//!
//! A post or void does not name its payee's shard, so the gateway reads it from the clearing account of the reservation.
//! A split may have moved the payee since then, always to a shard with a higher number. Those shards are probed if the
//! original one is available.
//!
//! A batch fails fast (`node/router/fail_fast.rs`) here only if all its events are new transfers to the lost shard. Any other
//! batch is submitted, so that its other events take effect, and can then fail fast on the payers' leader.

use super::POST_OR_VOID;
use crate::placement::shard_ids;
use crate::transfer_search::read_records;
use bytes::Bytes;
use fen_api::{records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{CrossShardBatch, PeerRequest};
use fen_book::clearing::{Step, step_id, target_of_clearing_account};
use fen_book::{EVENTS_MAX, Transfer, TransferFlags};
use fen_node::router::ShardRouter;
use fen_node::router::gather::require_all_shard_results;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use fen_shard::cross_shard_transfer::steps;
use fen_shard::slot_check::wrap_batch;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The longest time before the deadline at which the shards are probed.
const PROBE_LEAD_TIME_MAX: Duration = Duration::from_secs(1);
/// How long a batch waits before it looks for an outage of its payees' shard.
const OUTAGE_SEARCH_DELAY: Duration = Duration::from_secs(2);

/// Submits a batch to its payers' shard, and waits until all its transfers are decided. A batch that fails fast during a
/// known outage is not submitted, so it reserves no funds.
pub(super) async fn submit_to_source(
    router: &ShardRouter,
    source: GroupId,
    batch: Bytes,
    deadline: Instant,
) -> Result<Bytes, ServeError> {
    let result = tokio::select! {
        biased;
        rejection = wait_for_rejection(router, &batch), if Caller::current_fails_fast() => Err(rejection),
        result = submit_and_name_unavailable_shard(router, source, batch.clone(), deadline) => result,
    };
    if matches!(result, Err(ServeError::Busy)) {
        // Boxed so that the future of an ordinary batch stays small.
        Box::pin(router.require_available_shards(new_transfer_targets(&batch), deadline)).await?;
    }
    result
}

/// Returns the payees' shards of a batch's new cross-shard transfers.
fn new_transfer_targets(batch: &[u8]) -> BTreeSet<GroupId> {
    let events = steps::iter_unaligned_records::<Transfer>(batch).into_iter().flatten();
    events.filter_map(|event| Some(GroupId(steps::unmark_cross_shard(&event)?.1))).collect()
}

/// Returns whether a batch does not already count towards the gateway's limit on waiting requests.
fn can_fail_fast_on_leader(batch: &[u8]) -> bool {
    only_target(batch).is_none()
}

/// Returns once a batch must stop waiting for its payees' shard.
async fn wait_for_rejection(router: &ShardRouter, batch: &[u8]) -> ServeError {
    if !router.fail_fast_limiter().has_any_outage() {
        tokio::time::sleep(OUTAGE_SEARCH_DELAY).await;
    }
    match only_target(batch) {
        Some(target) => router.wait_for_fail_fast_rejection(target).await,
        None => std::future::pending().await,
    }
}

/// Returns the payees' shard, if all events are new transfers to the same one.
fn only_target(batch: &[u8]) -> Option<GroupId> {
    let events = steps::iter_unaligned_records::<Transfer>(batch)?;
    let mut targets = events.map(|event| Some(steps::unmark_cross_shard(&event)?.1));
    let first = targets.next()??;
    targets.all(|target| target == Some(first)).then_some(GroupId(first))
}

async fn submit_and_name_unavailable_shard(
    router: &ShardRouter,
    source: GroupId,
    batch: Bytes,
    deadline: Instant,
) -> Result<Bytes, ServeError> {
    let events = wrap_batch(batch.clone(), Caller::current_assumed_slot_count(source));
    let fails_fast = Caller::current_fails_fast() && can_fail_fast_on_leader(&batch);
    let request = PeerRequest::SubmitCrossShardBatch(CrossShardBatch { events, fails_fast });
    let mut response = router.request_from_leader(source, &request, deadline);
    let lead_time = (deadline.saturating_duration_since(Instant::now()) / 2).min(PROBE_LEAD_TIME_MAX);
    let probes = async {
        tokio::time::sleep_until(deadline - lead_time).await;
        Box::pin(probe_targets(router, source, &batch, deadline - lead_time / 2)).await
    };
    let target_error = tokio::select! {
        biased;
        response = &mut response => return Ok(response?.bytes),
        target_error = probes => target_error,
    };
    match (response.await, target_error) {
        (Ok(response), _) => Ok(response.bytes),
        (Err(ServeError::ShardUnavailable { .. }), Some(target_error)) => Err(target_error),
        (Err(error), _) => Err(error),
    }
}

/// Returns an error that names the batch's unavailable target shards, if there are any and the source is available.
async fn probe_targets(
    router: &ShardRouter,
    source: GroupId,
    batch: &[u8],
    deadline: Instant,
) -> Option<ServeError> {
    let events = steps::copy_unaligned_records::<Transfer>(batch)?;
    let lookup_deadline = deadline - deadline.saturating_duration_since(Instant::now()) / 2;
    let reservation_targets = look_up_reservation_targets(router, source, &events, lookup_deadline).await;
    let mut targets = new_transfer_targets(batch);
    targets.extend(&reservation_targets);
    if let Some(error) = find_unavailable_targets(router, source, targets, deadline).await {
        return Some(error);
    }
    let oldest = *reservation_targets.first()?;
    let newer_shards: BTreeSet<GroupId> =
        shard_ids(&router.directory()).into_iter().filter(|shard| *shard > oldest).collect();
    find_unavailable_targets(router, source, newer_shards, deadline).await
}

/// Returns an error that names those of `targets` that are unavailable, if there are any and the source is available.
async fn find_unavailable_targets(
    router: &ShardRouter,
    source: GroupId,
    targets: BTreeSet<GroupId>,
    deadline: Instant,
) -> Option<ServeError> {
    let shards = targets.into_iter().chain([source]);
    let mut results = join_all(shards.map(|shard| router.probe_shard(shard, deadline))).await;
    results.pop()?.ok()?;
    require_all_shard_results(results).err()
}

/// Returns the original target shards of the cross-shard reservations that the events post or void. Reservations that
/// the source does not return in time are omitted.
async fn look_up_reservation_targets(
    router: &ShardRouter,
    source: GroupId,
    events: &[Transfer],
    deadline: Instant,
) -> BTreeSet<GroupId> {
    let mut ids = Vec::new();
    for event in events {
        if event.flags.intersects(POST_OR_VOID) {
            // A reservation that became cross-shard in a split has a derived id.
            for id in [event.pending_id, step_id(event.pending_id, Step::Hold)] {
                ids.extend(records::u128_to_wire(id.get()));
            }
        }
    }
    let mut targets = BTreeSet::new();
    for chunk in ids.chunks(EVENTS_MAX) {
        let Ok(found) = read_records(router, source, wire::Ids { ids: chunk.to_vec() }, deadline).await
        else {
            break;
        };
        let reservations =
            found.into_iter().flatten().filter(|record| record.flags.contains(TransferFlags::PENDING));
        let shards = reservations.filter_map(|record| target_of_clearing_account(record.credit_account_id));
        targets.extend(shards.map(GroupId));
    }
    targets
}

#[cfg(test)]
mod tests {
    use super::*;
    use zerocopy::IntoBytes;

    #[test]
    fn only_batches_that_the_gateway_cannot_reject_fail_fast_on_the_leader() {
        let is_eligible = |events: &[Transfer]| can_fail_fast_on_leader(events.as_bytes());
        let local = Transfer::default();
        let post = Transfer { flags: TransferFlags::POST_PENDING_TRANSFER, ..local };
        let [to_second, to_third] = [2, 3].map(|target| steps::mark_cross_shard(&local, target));
        assert!(is_eligible(&[local, to_second]));
        assert!(is_eligible(&[to_second, to_third]));
        assert!(is_eligible(&[post]));
        assert!(!is_eligible(&[to_second, to_second]));
        assert!(is_eligible(&vec![post; EVENTS_MAX]));
    }
}
