//! On graceful shutdown, a node first transfers its leaderships, so that no payment waits for an election.
//!
//! The wait is bounded by `LEADERSHIP_TRANSFER_TIMEOUT`, because no new leader is available if all nodes stop at
//! once.

use crate::router::ShardRouter;
use fen_net::NodeId;
use fen_raft::{GroupStatus, Replica};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// How long a stopping node waits for other nodes to take over leadership.
const LEADERSHIP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Returns the other voters in order of increasing lag. Empty unless this node is the leader.
pub(crate) fn leader_candidates(status: &GroupStatus) -> Vec<NodeId> {
    let others = status
        .lag_entries_by_replica
        .iter()
        .filter(|(node, _)| status.is_leader && status.voters.contains(node));
    let mut others: Vec<_> = others.map(|(node, lag)| (*lag, *node)).collect();
    others.sort_unstable();
    others.into_iter().map(|(_, node)| node).collect()
}

/// Transfers all of this node's leaderships and waits for the transfers to complete.
pub async fn transfer_all_leaderships(router: &ShardRouter) {
    join_all(router.replicas().iter().map(transfer_leadership)).await;
}

/// Transfers the leadership of a replica that is about to stop. It starts no election afterwards.
pub(crate) async fn transfer_leadership(group: &Replica) {
    let Some(to) = leader_candidates(&group.status()).first().copied() else { return };
    let deadline = Instant::now() + LEADERSHIP_TRANSFER_TIMEOUT;
    if let Err(error) = group.transfer_leadership(to).await {
        tracing::warn!(group = group.id().0, to = to.0, fault = %error, "leadership transfer could not be started");
        return;
    }
    group.set_election_enabled(false);
    while group.status().is_leader && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    tracing::info!(
        group = group.id().0,
        to = to.0,
        is_done = !group.status().is_leader,
        "leadership transferred"
    );
}
