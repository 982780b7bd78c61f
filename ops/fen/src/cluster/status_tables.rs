//! The tables of `fen cluster status`: one row for each Raft group, and one for each node.

use crate::print::{Table, count};
use fen_api::cluster_status::{ClusterStatus, group_display_name};
use fen_api::wire;

/// The cell of a value that is unknown or does not apply.
const EMPTY_CELL: &str = "-";

fn format_quorum(status: &ClusterStatus, group: &wire::RaftGroupStatus) -> String {
    if status.is_being_created(group) && !status.can_commit(group) {
        return "being created".to_owned();
    }
    if group.voters.is_empty() {
        return String::from(if status.can_commit(group) { "unknown" } else { "LOST" });
    }
    let (voters, healthy) = (group.voters.len(), status.healthy_voter_count(group));
    let state = match healthy.checked_sub(voters / 2 + 1) {
        None => "LOST",
        Some(_) if !status.can_commit(group) => "STALLED",
        Some(0) if voters > 1 => "at risk",
        Some(_) => "ok",
    };
    format!("{healthy}/{voters} {state}")
}

fn format_replicas(group: &wire::RaftGroupStatus) -> String {
    if group.voters.is_empty() && group.learners.is_empty() {
        return "unknown".to_owned();
    }
    let voters = format!("voters {:?}", group.voters);
    if group.learners.is_empty() { voters } else { format!("{voters}, learners {:?}", group.learners) }
}

fn format_replica_lag(group: &wire::RaftGroupStatus) -> String {
    let describe = |lag: &wire::ReplicationLag| {
        if lag.is_unheard {
            format!("node {} unknown", lag.node)
        } else {
            format!("node {} lags by {}", lag.node, count(lag.entries))
        }
    };
    let behind = group.lags.iter().filter(|lag| lag.entries > 0 || lag.is_unheard);
    let behind: Vec<String> = behind.map(describe).collect();
    if !behind.is_empty() {
        return behind.join("; ");
    }
    String::from(if group.leader == 0 { EMPTY_CELL } else { "0" })
}

/// Formats the table of groups.
pub(super) fn format_group_table(status: &ClusterStatus) -> String {
    Table::of(&status.groups)
        .text("GROUP", |group| group_display_name(group.group))
        .text("LEADER", |group| {
            if group.leader == 0 { "no leader".to_owned() } else { format!("node {}", group.leader) }
        })
        .text("QUORUM", |group| format_quorum(status, group))
        .text("REPLICAS", format_replicas)
        .number("TERM", |group| group.term)
        .number("APPLIED", |group| count(group.applied_index))
        .number(
            "SLOTS",
            |group| if group.group == 0 { EMPTY_CELL.to_owned() } else { group.slots.to_string() },
        )
        .text("LAG", format_replica_lag)
        .render()
}

/// Formats the table of nodes.
pub(super) fn format_node_table(status: &ClusterStatus) -> String {
    let health = |node: u64| status.healths.iter().find(|health| health.node == node);
    let state = |node: u64| {
        let state = if status.silent.iter().any(|(unresponsive, _)| *unresponsive == node) {
            "DOWN"
        } else if health(node).is_some_and(|health| !health.refusals.is_empty()) {
            "DEGRADED"
        } else {
            "up"
        };
        if status.reply.departing_nodes.contains(&node) {
            format!("{state}, leaving")
        } else {
            state.to_owned()
        }
    };
    let release = |node: u64| status.releases.iter().find(|info| info.node == node && info.fault.is_empty());
    Table::of(&status.reply.nodes)
        .text("NODE", |node| format!("node {}", node.id))
        .text("STATE", |node| state(node.id))
        .text("ZONE", |node| status.zone_of(node.id).unwrap_or(EMPTY_CELL))
        .text("RELEASE", |node| release(node.id).map_or(EMPTY_CELL, |info| info.release.as_str()))
        .number("REPLICAS", |node| {
            status
                .groups
                .iter()
                .filter(|group| group.voters.contains(&node.id) || group.learners.contains(&node.id))
                .count()
        })
        .number("LEADERS", |node| status.groups.iter().filter(|group| group.leader == node.id).count())
        .number("DISK FREE", |node| match health(node.id).filter(|health| health.disk_bytes > 0) {
            Some(disk) => format!("{} MiB", count(disk.disk_free_bytes >> 20)),
            None => EMPTY_CELL.to_owned(),
        })
        .text("CLIENT ADDRESS", |node| &node.client_address)
        .text("PEER ADDRESS", |node| &node.peer_address)
        .render()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalized_table_rows(table: &str) -> Vec<String> {
        table.lines().skip(1).map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn tables_show_quorum_lag_and_zone() {
        let group = |group, leader, voters: &[u64], lags| wire::RaftGroupStatus {
            group,
            leader,
            term: 2,
            voters: voters.to_vec(),
            lags,
            slots: 2_048,
            ..Default::default()
        };
        let lags = vec![wire::ReplicationLag { node: 3, entries: 1_200, ..Default::default() }];
        let nodes = [1, 3].map(|id| wire::Node { id, ..Default::default() }).to_vec();
        let mut status = ClusterStatus {
            reply: wire::StatusReply { nodes, zones: vec!["a".to_owned()], ..Default::default() },
            groups: vec![
                group(0, 1, &[1, 2, 5], Vec::new()),
                group(1, 1, &[1, 2, 3], lags),
                group(2, 0, &[1, 3, 4], Vec::new()),
                group(3, 0, &[1, 2, 5], Vec::new()),
                wire::RaftGroupStatus { group: 4, ..Default::default() },
            ],
            silent: vec![(3, String::new()), (4, String::new())],
            healths: vec![wire::HealthReply { node: 1, ..Default::default() }],
            ..ClusterStatus::default()
        };
        let expected = [
            "directory node 1 3/3 ok voters [1, 2, 5] 2 0 - 0",
            "shard 1 node 1 2/3 at risk voters [1, 2, 3] 2 0 2048 node 3 lags by 1,200",
            "shard 2 no leader 1/3 LOST voters [1, 3, 4] 2 0 2048 -",
            "shard 3 no leader 3/3 STALLED voters [1, 2, 5] 2 0 2048 -",
            "shard 4 no leader LOST unknown 0 0 0 -",
        ];
        assert_eq!(normalized_table_rows(&format_group_table(&status)), expected);
        assert_eq!(
            normalized_table_rows(&super::format_node_table(&status)),
            ["node 1 up a - 4 2 -", "node 3 DOWN - - 2 0 -"]
        );
        status.reply.departing_nodes.push(3);
        assert_eq!(
            normalized_table_rows(&super::format_node_table(&status)),
            ["node 1 up a - 4 2 -", "node 3 DOWN, leaving - - 2 0 -"]
        );
    }
}
