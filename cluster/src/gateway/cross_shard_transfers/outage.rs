//! Names the shard that makes a batch of cross-shard transfers time out.
//!
//! The gateway waits only for the payers' shard, which in turn waits for the payees' shards. Shortly before the deadline
//! it therefore probes them all, so that the error does not blame a healthy payers' shard. A post or void does not
//! name its payee's shard, so its error always names the payer's.

use crate::error::ServeError;
use crate::join::join_all;
use crate::node::router::ShardRouter;
use crate::node::router::gather::require_all_shard_results;
use crate::peer_request::{PeerRequest, Priority};
use crate::shard::cross_shard_transfer::steps;
use bytes::Bytes;
use fen_book::Transfer;
use fen_raft::GroupId;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The longest time before the deadline at which the shards are probed.
const PROBE_LEAD_TIME_MAX: Duration = Duration::from_secs(1);

/// Submits a batch to its payers' shard, and waits until all its transfers are decided.
pub(super) async fn submit_to_source(
    router: &ShardRouter,
    source: GroupId,
    batch: Bytes,
    priority: Priority,
    deadline: Instant,
) -> Result<Bytes, ServeError> {
    let request = PeerRequest::SubmitCrossShardBatch(batch.clone(), priority);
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
    let transfers = steps::iter_unaligned_records::<Transfer>(batch)?;
    let targets: BTreeSet<GroupId> =
        transfers.filter_map(|transfer| Some(GroupId(steps::unmark_cross_shard(&transfer)?.1))).collect();
    let shards = targets.into_iter().chain([source]);
    let mut results = join_all(shards.map(|shard| router.probe_shard(shard, deadline))).await;
    results.pop()?.ok()?;
    require_all_shard_results(results).err()
}
