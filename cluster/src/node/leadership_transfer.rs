//! A node that stops in order gives away what it leads first, so that no payment waits for an election.
//!
//! Bounded by [`PATIENCE`]: where all nodes stop at once nobody is left to lead.

use crate::node::router::Router;
use fen_net::NodeId;
use fen_raft::{GroupStatus, ReplicationGroup, StateMachine};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// How long a node that stops waits for others to lead.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The other voters, on the group's leader; who lacks least comes first.
pub(crate) fn leader_candidates(status: &GroupStatus) -> Vec<NodeId> {
    let others = status.lag.iter().filter(|(node, _)| status.is_leader && status.voters.contains(node));
    let mut others: Vec<_> = others.map(|(node, lag)| (*lag, *node)).collect();
    others.sort_unstable();
    others.into_iter().map(|(_, node)| node).collect()
}

/// Asks others to lead all that this node leads, and waits until they do.
pub(crate) async fn transfer_all_leaderships(router: &Router) {
    let directory = async {
        if let Some(group) = router.directory_group() {
            transfer_leadership(&group).await;
        }
    };
    let proposers = router.proposers();
    let shards = join_all(proposers.iter().map(|proposer| transfer_leadership(proposer.group())));
    tokio::join!(directory, shards);
}

async fn transfer_leadership<M: StateMachine>(group: &ReplicationGroup<M>) {
    let Some(to) = leader_candidates(&group.status()).first().copied() else { return };
    let deadline = Instant::now() + TRANSFER_TIMEOUT;
    if let Err(error) = group.transfer_leadership(to).await {
        tracing::warn!(group = group.id().0, to = to.0, fault = %error, "another member could not be asked to lead");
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
        "leadership was handed over"
    );
}
