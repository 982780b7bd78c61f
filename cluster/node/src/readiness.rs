//! Decides whether this node should receive traffic, and whether a rolling update may proceed to the next node.
//!
//! Readiness reflects the node's own state. A shard that has lost its quorum makes no node unready as long as
//! another shard works: otherwise a load balancer would turn the failure of one shard into an outage of all.

use super::NodeContext;
use super::router::ShardRouter;
use fen_api::cluster_status::group_display_name;
use fen_net::NodeId;
use fen_raft::{GroupId, GroupStatus};
use futures_util::future::join_all;
use std::time::Duration;

/// How long a replica may take to apply what its leader has committed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason that a node gives from the start of its removal.
pub const DEPARTURE_REASON: &str = "this node is leaving the cluster, or has left it";

/// Whether this node is being removed, or was removed, and takes part in no shard.
///
/// The node leaves the directory's group first, so its directory shows neither the moves of its replicas nor the end of
/// the removal. Only the replicas themselves show whether they have been handed over.
pub fn has_departed(context: &NodeContext) -> bool {
    let (router, node) = (&context.shard_router, context.node_id);
    router.directory().departing_nodes.contains(&node.0)
        && !router.proposers().iter().any(|proposer| is_active_voter(&proposer.group().status(), node))
}

/// Whether a replica has a leader and remains a voter.
fn is_active_voter(status: &GroupStatus, node: NodeId) -> bool {
    status.leader.is_some() && status.next_voters.as_ref().unwrap_or(&status.voters).contains(&node)
}

/// The reasons why the node is not ready; empty if it is.
pub async fn not_ready_reasons(context: &NodeContext) -> Vec<String> {
    let mut reasons = Vec::new();
    let (directory, node) = (context.shard_router.directory(), context.node_id.0);
    if !directory.is_initialised() {
        reasons.push(context.uninitialised_reason());
    } else if !directory.nodes.contains_key(&node) {
        reasons.push("this node was removed from the cluster: stop it".to_owned());
    } else if directory.departing_nodes.contains(&node) {
        // A removed node stops receiving the directory's log before the entry that completes its removal.
        reasons.push(DEPARTURE_REASON.to_owned());
    }
    reasons.extend(context.shard_router.site_fence().map(|fence| fence.rejection_message()));
    let health = context.probe_health().await;
    let (working, failed): (Vec<_>, Vec<_>) = health.groups.iter().partition(|group| group.fault.is_empty());
    if working.iter().all(|group| GroupId(group.group) == GroupId::DIRECTORY) {
        reasons.extend(
            failed
                .iter()
                .map(|group| format!("{} cannot commit: {}", group_display_name(group.group), group.fault)),
        );
    }
    let is_local = |group: &GroupId| {
        *group == GroupId::DIRECTORY
            || directory.shard_entry(*group).is_some_and(|shard| shard.desired_voters.contains(&node))
    };
    let local = working.iter().map(|group| GroupId(group.group)).filter(is_local);
    reasons.extend(
        join_all(local.map(|group| replica_lag_reason(&context.shard_router, group)))
            .await
            .into_iter()
            .flatten(),
    );
    reasons.extend(context.group_exclusion_findings().into_iter().map(|finding| finding.message));
    reasons
}

/// Why the local replica of a working group is not up to date.
async fn replica_lag_reason(router: &ShardRouter, group: GroupId) -> Option<String> {
    let error = router.await_local_replica(group, CATCH_UP_TIMEOUT).await.err()?;
    Some(format!(
        "{}: this node's replica has not caught up with its leader: {error}",
        group_display_name(group.0)
    ))
}
