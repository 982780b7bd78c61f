//! Logs the events that an operator looks for during an incident: leader changes, lost quorums, and peers that become
//! unreachable or recover.

use crate::router::ShardRouter;
use fen_api::cluster_status::group_display_name;
use fen_api::node_reports::EventKind;
use fen_net::NodeId;
use fen_raft::{GroupId, GroupStatus};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Logs leader and peer changes until the node stops.
pub async fn log_leader_and_peer_changes(router: ShardRouter) {
    let mut leaders: BTreeMap<GroupId, Option<NodeId>> = BTreeMap::new();
    let mut unreachable: BTreeMap<u64, String> = BTreeMap::new();
    let mut without_quorum: BTreeSet<GroupId> = BTreeSet::new();
    loop {
        for replica in router.replicas() {
            let status = replica.status();
            report_leader_change(&router, &mut leaders, replica.id(), &status);
            report_quorum_change(&router, &mut without_quorum, replica.id(), &status);
        }
        for node in router.directory().nodes.keys().filter(|node| **node != router.node().0) {
            match (router.last_connection_error(NodeId(*node)), unreachable.get(node)) {
                (Some(reason), before) if before != Some(&reason) => {
                    tracing::warn!(peer = node, %reason, "peer is unreachable");
                    router
                        .recent_activity()
                        .record_event(EventKind::Peer, format!("node {node} is unreachable: {reason}"));
                    unreachable.insert(*node, reason);
                }
                (None, Some(_)) => {
                    tracing::info!(peer = node, "peer is reachable again");
                    router
                        .recent_activity()
                        .record_event(EventKind::Peer, format!("node {node} is reachable again"));
                    unreachable.remove(node);
                }
                (Some(_) | None, _) => {}
            }
        }
        router.clocks().poll_tick().sleep_at_most(POLL_INTERVAL).await;
    }
}

/// A replica without a quorum goes on naming its last leader, so no change of leader shows the outage.
fn report_quorum_change(
    router: &ShardRouter,
    without_quorum: &mut BTreeSet<GroupId>,
    group: GroupId,
    status: &GroupStatus,
) {
    let silent = status.voters.iter().filter(|voter| router.clocks().is_unresponsive(voter.0)).count();
    if silent == 0 || silent * 2 < status.voters.len() {
        if without_quorum.remove(&group) {
            tracing::info!(group = group.0, "a quorum of the group is reachable again");
        }
    } else if without_quorum.insert(group) {
        tracing::error!(group = group.0, silent, "group has no quorum: see ops/runbooks/FenCannotCommit.md");
    }
}

fn report_leader_change(
    router: &ShardRouter,
    leaders: &mut BTreeMap<GroupId, Option<NodeId>>,
    group: GroupId,
    status: &GroupStatus,
) {
    let before = leaders.insert(group, status.leader);
    if before == Some(status.leader) || status.voters.is_empty() {
        return;
    }
    let (name, term) = (group_display_name(group.0), status.term);
    let leader_text =
        status.leader.map_or("no leader".to_owned(), |leader| format!("leader is node {}", leader.0));
    router.recent_activity().record_event(EventKind::Leader, format!("{name}: {leader_text}, term {term}"));
    if let Some(leader) = status.leader {
        tracing::info!(group = group.0, leader = leader.0, term = status.term, "group has a new leader");
    } else {
        tracing::warn!(group = group.0, term = status.term, "group has no leader");
    }
}
