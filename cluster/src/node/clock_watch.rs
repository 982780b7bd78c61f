//! Compares this node's clock with its peers' every second, and keeps the node from leading while it is far off (`clocks.rs`).

use super::clocks::{Clocks, FAR_NS, Seen, nanoseconds};
use super::router::Router;
use fen_net::NodeId;
use fen_raft::{ReplicationGroup, StateMachine};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// Between two comparisons.
const ROUND: Duration = Duration::from_secs(1);
/// How long a peer may take to say what its clock shows.
const PATIENCE: Duration = Duration::from_millis(400);

/// Compares with every node of the directory.
async fn compare(clocks: &Clocks, router: &Router) {
    let directory = router.directory();
    let peers = directory.nodes.iter().filter(|(id, _)| **id != router.node().0);
    let asking = peers.map(|(id, entry)| async {
        let (asked_at, asked) = (Instant::now(), clocks.shown());
        let asking = router.release_of(NodeId(*id), &entry.peer_address);
        // Nobody waits for one that is silent: the others are to be heard every second.
        let told = tokio::time::timeout(PATIENCE, asking).await.ok().and_then(Result::ok);
        clocks.note_asked(*id, told.is_some());
        let told = told?;
        // Its clock was read somewhere on the way: in the middle, as far as anybody knows.
        let then = asked.saturating_add(nanoseconds(asked_at.elapsed()) / 2);
        let ahead_ns = i64::try_from(i128::from(told.clock) - i128::from(then)).unwrap_or(i64::MAX);
        (told.clock != 0).then_some((*id, Seen { ahead_ns, folder: told.folder, at: Instant::now() }))
    });
    let heard = join_all(asking).await;
    clocks.hear(|node| directory.nodes.contains_key(&node), heard.into_iter().flatten());
}

/// Compares clocks until the node stops, and keeps it from leading while it is far off.
pub(crate) async fn watch(router: Router) {
    let clocks = router.clocks().clone();
    let mut was_off = false;
    loop {
        compare(&clocks, &router).await;
        let mut is_off = false;
        if let Some(group) = router.directory_group() {
            is_off |= keep_from_leading(&clocks, router.node(), &group).await;
        }
        for proposer in router.proposers() {
            is_off |= keep_from_leading(&clocks, router.node(), proposer.group()).await;
        }
        if !is_off {
            clocks.believe();
        }
        if is_off != was_off {
            let ahead_ms = clocks.ahead_ms();
            if is_off {
                tracing::error!(
                    ahead_ms,
                    "this node's clock is far from most others': it leads nothing until that is set right"
                );
            } else {
                tracing::info!(ahead_ms, "this node's clock agrees with the others' again: it may lead");
            }
            was_off = is_off;
        }
        tokio::time::sleep(ROUND).await;
    }
}

/// Whether a group's voters find this node far off; if so it does not stand for election, and hands over what it leads.
async fn keep_from_leading<M: StateMachine>(
    clocks: &Clocks,
    own: NodeId,
    group: &ReplicationGroup<M>,
) -> bool {
    let status = group.status();
    let is_off = clocks.is_far_off(own, &status.voters);
    group.may_lead(!is_off);
    if is_off && status.leads {
        let offsets = clocks.offsets_ms();
        // Those that are far from here are the ones that agree with each other.
        let is_right = |node: &NodeId| offsets.get(&node.0).is_some_and(|ms| ms.abs() > FAR_NS / 1_000_000);
        let voters = status.lag.iter().filter(|(node, _)| status.voters.contains(node) && is_right(node));
        if let Some((to, _)) = voters.min_by_key(|(_, lacks)| **lacks) {
            let handed_over = group.transfer_leadership(*to).await.is_ok();
            tracing::warn!(
                group = group.id().0,
                to = to.0,
                handed_over,
                "another member is asked to lead, for this node's clock is off"
            );
        }
    }
    is_off
}
