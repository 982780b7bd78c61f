//! Selects the shards that a round skips because they have no quorum, and describes the changes that wait for them.

use super::balancer::BalancerTimers;
use super::quorum_checks::QuorumChecks;
use super::sorted_ids;
use crate::directory::{Directory, ShardEntry};
use crate::router::ShardRouter;
use fen_base::peer_request::PeerRequest;
use fen_raft::GroupId;
use futures_util::future::BoxFuture;
use std::time::Duration;
use tokio::time::Instant;

/// The time in which a shard that appears to have no quorum must prove otherwise, to be reconciled in a round.
const QUORUM_CHECK_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns the shards that a round skips, because each request to them would delay the other shards by
/// [`super::STEP_TIMEOUT`]. The nodes' health only selects the shards to check: the failed replicas may not be voters.
pub(super) async fn find_shards_without_quorum(
    router: &ShardRouter,
    directory: &Directory,
    timers: &BalancerTimers,
    checks: &mut QuorumChecks,
) -> Vec<u32> {
    let lacks_quorum = |shard: &&ShardEntry| !timers.has_working_quorum(shard.group, &shard.replica_nodes);
    let suspects = directory.shards.iter().filter(lacks_quorum).map(|shard| shard.group).collect();
    let check = |group: u32| -> BoxFuture<'static, bool> {
        let (router, deadline) = (router.clone(), Instant::now() + QUORUM_CHECK_TIMEOUT);
        // A leader without a quorum still reports its status, but cannot confirm a read.
        Box::pin(async move {
            router.request_from_leader(GroupId(group), &PeerRequest::ReadIndex, deadline).await.is_ok()
        })
    };
    checks.find_failing(suspects, check).await
}

/// Describes the change that a shard without a quorum has yet to make, if any. The command that requested it keeps waiting.
pub(super) fn describe_blocked_change(directory: &Directory, shard: &ShardEntry) -> Option<String> {
    let change = if sorted_ids(&shard.replica_nodes) != sorted_ids(&shard.desired_voters) {
        "change its replicas"
    } else if shard.behaviour_version < directory.behaviour_version {
        "activate the behaviour version"
    } else if shard.registered_product_count < directory.products.len() {
        "register the latest products"
    } else if directory.access_control.next_grants_update(shard.grants_version).is_some() {
        "apply the latest grants"
    } else {
        return None;
    };
    Some(format!("shard {}: cannot {change} until it has a quorum", shard.group))
}
