//! Compares this node's clock with its peers' every second, and prevents the node from leading while its
//! clock is skewed (`clocks.rs`).

use super::clocks::{ClockSample, Clocks, SKEW_MAX_NS, nanoseconds};
use super::router::Router;
use fen_net::NodeId;
use fen_raft::{ReplicationGroup, StateMachine};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// Interval between comparisons.
const COMPARE_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a peer to report its clock.
const PEER_TIMEOUT: Duration = Duration::from_millis(400);

/// Compares this node's clock with that of every node in the cluster directory.
async fn compare(clocks: &Clocks, router: &Router) {
    let directory = router.directory();
    let peers = directory.nodes.iter().filter(|(id, _)| **id != router.node().0);
    let request = peers.map(|(id, entry)| async {
        let (sent_at, local_time) = (Instant::now(), clocks.system_time());
        let request = router.release_of(NodeId(*id), &entry.peer_address);
        // Do not wait for an unresponsive peer: the others must be sampled every second.
        let response = tokio::time::timeout(PEER_TIMEOUT, request).await.ok().and_then(Result::ok);
        clocks.record_probe(*id, response.is_some());
        let response = response?;
        // The peer read its clock at some point during the round trip. Assume the midpoint.
        let midpoint = local_time.saturating_add(nanoseconds(sent_at.elapsed()) / 2);
        let ahead_ns = i64::try_from(i128::from(response.clock) - i128::from(midpoint)).unwrap_or(i64::MAX);
        (response.clock != 0)
            .then_some((*id, ClockSample { ahead_ns, data_dir_id: response.folder, at: Instant::now() }))
    });
    let samples = join_all(request).await;
    clocks.record_samples(|node| directory.nodes.contains_key(&node), samples.into_iter().flatten());
}

/// Compares clocks until the node stops, and prevents it from leading while its clock is skewed.
pub(crate) async fn watch(router: Router) {
    let clocks = router.clocks().clone();
    let mut was_skewed = false;
    loop {
        compare(&clocks, &router).await;
        let mut is_skewed = false;
        if let Some(group) = router.directory_group() {
            is_skewed |= step_down_if_skewed(&clocks, router.node(), &group).await;
        }
        for proposer in router.proposers() {
            is_skewed |= step_down_if_skewed(&clocks, router.node(), proposer.group()).await;
        }
        if !is_skewed {
            clocks.accept_system_time();
        }
        if is_skewed != was_skewed {
            let ahead_ms = clocks.ahead_ms();
            if is_skewed {
                tracing::error!(
                    ahead_ms,
                    "this node's clock differs significantly from most peers: it will not lead any \
                     group until the clock is corrected"
                );
            } else {
                tracing::info!(ahead_ms, "this node's clock agrees with its peers again: it may lead");
            }
            was_skewed = is_skewed;
        }
        tokio::time::sleep(COMPARE_INTERVAL).await;
    }
}

/// Returns whether this node's clock is skewed relative to a group's voters. If so, the node does not stand
/// for election and transfers any leadership.
async fn step_down_if_skewed<M: StateMachine>(
    clocks: &Clocks,
    local: NodeId,
    group: &ReplicationGroup<M>,
) -> bool {
    let status = group.status();
    let is_skewed = clocks.is_skewed(local, &status.voters);
    group.set_election_enabled(!is_skewed);
    if is_skewed && status.is_leader {
        let offsets = clocks.offsets_ms();
        // The voters that are far from this node are the ones that agree with each other.
        let has_correct_clock =
            |node: &NodeId| offsets.get(&node.0).is_some_and(|ms| ms.abs() > SKEW_MAX_NS / 1_000_000);
        let voters =
            status.lag.iter().filter(|(node, _)| status.voters.contains(node) && has_correct_clock(node));
        if let Some((to, _)) = voters.min_by_key(|(_, lag)| **lag) {
            let transferred = group.transfer_leadership(*to).await.is_ok();
            tracing::warn!(
                group = group.id().0,
                to = to.0,
                handed_over = transferred,
                "clock skew on this node: transferring leadership to another replica"
            );
        }
    }
    is_skewed
}
