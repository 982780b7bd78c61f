//! The cluster-wide status, combined from each node's report. Used by `fen cluster status` and the console.
//!
//! Each Raft group (the replicas of one shard, or of the cluster's metadata) is reported from its leader's view.
//! Unresponsive nodes are listed, and do not prevent reporting on the other nodes.

use crate::wire;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// One node's response to a status query: its status and, if it reported that, its health.
pub type NodeStatusResponse = (wire::StatusReply, Option<wire::HealthReply>);

/// The cluster-wide status: each Raft group as its leader reports it, and the unresponsive nodes.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ClusterStatus {
    /// One node's view of the whole cluster.
    pub reply: wire::StatusReply,
    /// The status of each Raft group: the cluster directory, which stores the cluster's metadata, and the shards.
    /// A group that no responding node has a replica of has only its number set.
    pub groups: Vec<wire::RaftGroupStatus>,
    /// The steps that remain until the cluster reaches its desired configuration.
    pub plan: Vec<String>,
    /// Each node's release, and the behaviour and protocol versions that it supports.
    pub releases: Vec<wire::NodeVersionInfo>,
    /// Unresponsive nodes, with the error for each.
    pub silent: Vec<(u64, String)>,
    /// The voting replicas, by group and node, that their responding node has not started.
    pub unstarted_replicas: BTreeSet<(u32, u64)>,
    /// The health of the responding nodes.
    pub healths: Vec<wire::HealthReply>,
    /// Whether the node that supplied `reply` is missing from most other nodes' membership lists. If so, that node was
    /// removed from the cluster and its view is stale.
    pub has_left: bool,
}

/// Returns a Raft group's display name: `directory` for group 0, and `shard N` for any other.
pub fn group_display_name(group: u32) -> String {
    if group == 0 { "directory".to_owned() } else { format!("shard {group}") }
}

/// Returns the prefix of the message with which a node reports that its replica of a Raft group has stopped.
pub fn replica_stopped_prefix(group: u32) -> String {
    format!("{} has stopped there", group_display_name(group))
}

/// Returns the message in a node's health reply that says why its replica of a Raft group has stopped, if any.
pub fn replica_stop_reason(health: &wire::HealthReply, group: u32) -> Option<&String> {
    health.refusals.iter().find(|entry| entry.starts_with(&replica_stopped_prefix(group)))
}

/// Formats an entry of `HealthReply::refused` so that it starts with `node` and the rejected node's id, whatever the
/// wording of `reason`. The message has no field for the id.
pub fn encode_rejected_node(node: u64, reason: String) -> String {
    if decode_rejected_node(&reason) == Some(node) {
        reason
    } else {
        format!("node {node} is rejected: {reason}")
    }
}

pub(crate) fn decode_rejected_node(entry: &str) -> Option<u64> {
    entry.strip_prefix("node ")?.split(' ').next()?.parse().ok()
}

impl ClusterStatus {
    /// Combines one node's view of the cluster with each node's own status. `plan` and `releases` are left empty.
    pub fn from_node_responses(
        mut reply: wire::StatusReply,
        response: Vec<(u64, Result<NodeStatusResponse, impl Display>)>,
    ) -> Self {
        if let Some(standby) = &mut reply.standby {
            // Only the standby node that replicates from the other site reports why replication fails.
            let statuses =
                response.iter().filter_map(|(_, response)| response.as_ref().ok()?.0.standby.as_ref());
            let error = statuses.map(|standby| &standby.fault).find(|error| !error.is_empty());
            standby.fault = error.cloned().unwrap_or_default();
        }
        let (mut healths, mut unresponsive) = (Vec::<wire::HealthReply>::new(), Vec::new());
        let mut groups: BTreeMap<u32, wire::RaftGroupStatus> = BTreeMap::new();
        let mut merge_group = |node: u64, status: wire::RaftGroupStatus| {
            let existing = groups.get(&status.group);
            // Use the report with the latest Raft term. Within a term prefer the leader's, because only the leader
            // reports replication lag.
            let rank = |status: &wire::RaftGroupStatus, node: u64| (status.term, status.leader == node);
            if existing
                .is_none_or(|existing| rank(&status, node) > (existing.term, !existing.lags.is_empty()))
            {
                groups.insert(status.group, status);
            }
        };
        for status in reply.groups.clone() {
            merge_group(reply.node, status);
        }
        let (mut known_count, mut unknown_count) = (0, 0);
        let mut started: BTreeMap<u64, BTreeSet<u32>> = BTreeMap::new();
        for (node, response) in response {
            match response {
                Ok((response, health)) => {
                    if node != reply.node && !response.nodes.is_empty() {
                        let is_known = response.nodes.iter().any(|entry| entry.id == reply.node);
                        *(if is_known { &mut known_count } else { &mut unknown_count }) += 1;
                    }
                    started.insert(node, response.groups.iter().map(|status| status.group).collect());
                    response.groups.into_iter().for_each(|status| merge_group(node, status));
                    healths.extend(health);
                }
                Err(error) => unresponsive.push((node, error.to_string())),
            }
        }
        // Each node probes every group in its cluster directory, including those whose replicas are all down.
        // `shards_last` cannot serve as the list, because cancelled splits leave gaps in the shard numbers.
        for group in healths.iter().flat_map(|health| &health.groups).map(|probe| probe.group) {
            groups.entry(group).or_insert_with(|| wire::RaftGroupStatus { group, ..Default::default() });
        }
        let voters =
            groups.values().flat_map(|status| status.voters.iter().map(|node| (status.group, *node)));
        let is_unstarted =
            |(group, node): &(u32, u64)| started.get(node).is_some_and(|groups| !groups.contains(group));
        let mut status = Self {
            reply,
            unstarted_replicas: voters.filter(is_unstarted).collect(),
            groups: groups.into_values().collect(),
            silent: unresponsive,
            healths,
            has_left: unknown_count > known_count,
            ..Self::default()
        };
        status.clear_unresponsive_leaders();
        status
    }

    /// Clears the leader of each Raft group whose leader does not respond, because followers name their last leader
    /// until they elect another. A group that still commits keeps its leader: only that node's client address is
    /// unreachable.
    fn clear_unresponsive_leaders(&mut self) {
        let probes = self.healths.iter().flat_map(|health| &health.groups);
        let committing: BTreeSet<u32> =
            probes.filter(|probe| probe.fault.is_empty()).map(|probe| probe.group).collect();
        for group in self.groups.iter_mut().filter(|group| !committing.contains(&group.group)) {
            if self.silent.iter().any(|(node, _)| *node == group.leader) {
                group.leader = 0;
            }
        }
    }

    /// Returns whether a Raft group can commit writes, which is true if any node's latest probe of the group succeeded.
    /// Without probes, returns whether the group has a leader.
    pub fn can_commit(&self, group: &wire::RaftGroupStatus) -> bool {
        let probes = self.healths.iter().flat_map(|health| &health.groups);
        let mut probes = probes.filter(|probes| probes.group == group.group).peekable();
        if probes.peek().is_none() { group.leader != 0 } else { probes.any(|probes| probes.fault.is_empty()) }
    }

    /// Returns whether a Raft group is the new shard of a split that has not taken effect, and so has no customers.
    pub fn is_being_created(&self, group: &wire::RaftGroupStatus) -> bool {
        // Nodes probe a shard once it owns slots.
        let mut probes = self.healths.iter().flat_map(|health| &health.groups);
        self.reply.split.as_ref().is_some_and(|split| split.shard == group.group)
            && group.slots == 0
            && !probes.any(|probe| probe.group == group.group)
    }

    /// Returns the nodes that are unresponsive or rejected by their peers.
    pub(crate) fn unresponsive_or_rejected_nodes(&self) -> BTreeSet<u64> {
        let rejected = self.healths.iter().flat_map(|health| &health.refused);
        let rejected = rejected.filter_map(|entry| decode_rejected_node(entry));
        self.silent.iter().map(|(node, _)| *node).chain(rejected).collect()
    }

    /// Counts a Raft group's voters that are unresponsive, rejected by peers, not running, or unreachable from the leader.
    pub(crate) fn unavailable_voter_count(&self, group: &wire::RaftGroupStatus) -> usize {
        let mut lost = self.unresponsive_or_rejected_nodes();
        lost.extend(group.lags.iter().filter(|lag| lag.is_silent).map(|lag| lag.node));
        lost.extend(
            self.healths
                .iter()
                .filter(|health| replica_stop_reason(health, group.group).is_some())
                .map(|health| health.node),
        );
        let is_unstarted = |node: u64| self.unstarted_replicas.contains(&(group.group, node));
        group.voters.iter().filter(|node| lost.contains(node) || is_unstarted(**node)).count()
    }

    /// Counts a Raft group's voting replicas that are running and reachable from its leader.
    pub fn healthy_voter_count(&self, group: &wire::RaftGroupStatus) -> usize {
        group.voters.len() - self.unavailable_voter_count(group)
    }

    /// Returns how many more nodes can fail before any Raft group stops, or `None` if a group has already stopped.
    /// A shard that is being created does not count.
    pub fn tolerated_node_failures(&self) -> Option<usize> {
        let spare = |group: &wire::RaftGroupStatus| {
            let spare = (group.voters.len().saturating_sub(1) / 2)
                .checked_sub(self.unavailable_voter_count(group))?;
            self.can_commit(group).then_some(spare)
        };
        let serving = self.groups.iter().filter(|group| !self.is_being_created(group));
        let spare: Option<Vec<usize>> = serving.map(spare).collect();
        spare?.into_iter().min()
    }

    /// Returns a note for operators if a node supports a newer behaviour version (version of the rules) than the active
    /// one. Otherwise returns `None`.
    pub fn version_notice(&self) -> Option<String> {
        let known = self.releases.iter().filter(|node| node.fault.is_empty());
        let (oldest, newest) = known.fold((u32::MAX, 0), |(oldest, newest), node| {
            (oldest.min(node.behaviour), newest.max(node.behaviour))
        });
        let active = self.reply.behaviour;
        if newest <= active {
            return None;
        }
        Some(if oldest == newest {
            format!("version {active} is active, all nodes support {newest}: run fen cluster upgrade")
        } else {
            format!("version {active} stays active until all nodes support {newest}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_of_a_rejected_peer_is_decoded_whatever_the_message() {
        for reason in ["", "any wording", "node 4 has seen a later start", "node 3 was replaced"] {
            assert_eq!(decode_rejected_node(&encode_rejected_node(3, reason.to_owned())), Some(3));
        }
        assert_eq!(encode_rejected_node(3, "node 3 was replaced".to_owned()), "node 3 was replaced");
    }

    #[test]
    fn tolerated_node_failures_follow_the_weakest_raft_group_as_its_leader_reports_it() {
        let group = |group, leader, lags: &[u64]| wire::RaftGroupStatus {
            group,
            leader,
            term: 3,
            voters: vec![1, 2, 3],
            lags: lags
                .iter()
                .map(|node| wire::ReplicationLag { node: *node, ..wire::ReplicationLag::default() })
                .collect(),
            ..wire::RaftGroupStatus::default()
        };
        let response = |node, groups| wire::StatusReply { node, groups, ..wire::StatusReply::default() };
        let first = response(1, vec![group(1, 2, &[])]);
        let second = response(2, vec![group(1, 2, &[1, 3])]);
        let status_with = |third| {
            let response = vec![(1, Ok((first.clone(), None))), (2, Ok((second.clone(), None))), (3, third)];
            ClusterStatus::from_node_responses(first.clone(), response)
        };
        let healthy = status_with(Ok((response(3, vec![group(1, 2, &[])]), None)));
        assert_eq!((healthy.groups[0].lags.len(), healthy.tolerated_node_failures()), (2, Some(1)));
        assert_eq!(status_with(Err("nothing".to_owned())).tolerated_node_failures(), Some(0));
        let copying = status_with(Ok((response(3, Vec::new()), None)));
        let codes: Vec<_> = copying.diagnoses().into_iter().map(|diagnosis| diagnosis.code).collect();
        assert_eq!(copying.tolerated_node_failures(), Some(0));
        assert_eq!(codes, ["quorum_at_risk", "replica_not_started"]);
    }

    #[test]
    fn unresponsive_node_is_shown_as_leader_only_if_its_raft_group_commits() {
        let leader_with = |fault: &str| {
            let groups =
                vec![wire::RaftGroupStatus { group: 1, leader: 5, ..wire::RaftGroupStatus::default() }];
            let reply = wire::StatusReply { node: 1, groups, ..wire::StatusReply::default() };
            let probe = wire::RaftGroupHealth {
                group: 1,
                fault: fault.to_owned(),
                ..wire::RaftGroupHealth::default()
            };
            let health = wire::HealthReply { groups: vec![probe], ..wire::HealthReply::default() };
            let response = vec![(1, Ok((reply.clone(), Some(health)))), (5, Err("refused".to_owned()))];
            ClusterStatus::from_node_responses(reply, response).groups[0].leader
        };
        assert_eq!((leader_with("no quorum"), leader_with("")), (0, 5));
    }

    #[test]
    fn removed_node_that_still_runs_is_reported() {
        let response = |node, known: &[u64]| wire::StatusReply {
            node,
            nodes: known.iter().map(|id| wire::Node { id: *id, ..wire::Node::default() }).collect(),
            ..wire::StatusReply::default()
        };
        let status_with = |known: &[u64]| {
            let others = [2, 3, 4].map(|node| (node, Ok::<_, &str>((response(node, known), None))));
            ClusterStatus::from_node_responses(response(1, &[1, 2, 3, 4]), others.to_vec()).problems()
        };
        assert_eq!(status_with(&[1, 2, 3, 4]), []);
        assert!(status_with(&[2, 3, 4])[0].what.starts_with("node 1 has left the cluster"));
    }

    fn probed_status(reply: wire::StatusReply, probes: &[(u32, &str)]) -> ClusterStatus {
        let probe = |(group, fault): &(u32, &str)| wire::RaftGroupHealth {
            group: *group,
            fault: (*fault).to_owned(),
            ..Default::default()
        };
        let health = wire::HealthReply { groups: probes.iter().map(probe).collect(), ..Default::default() };
        let response = vec![(1, Ok::<_, &str>((reply.clone(), Some(health))))];
        ClusterStatus::from_node_responses(reply, response)
    }

    fn problem_codes(status: &ClusterStatus) -> Vec<&'static str> {
        status.diagnoses().iter().map(|diagnosis| diagnosis.code).collect()
    }

    #[test]
    fn shard_without_a_running_replica_is_reported() {
        // The split that was to create shard 2 was cancelled.
        let groups = vec![wire::RaftGroupStatus { group: 1, leader: 1, ..Default::default() }];
        let reply = wire::StatusReply { node: 1, groups, shards_last: 3, ..Default::default() };
        let status = probed_status(reply, &[(1, ""), (3, "unreachable")]);
        let leaders: Vec<(u32, u64)> =
            status.groups.iter().map(|group| (group.group, group.leader)).collect();
        assert_eq!(leaders, [(1, 1), (3, 0)]);
        assert_eq!(problem_codes(&status), ["cannot_commit"]);
        assert_eq!(status.tolerated_node_failures(), None);
    }

    #[test]
    fn new_shard_is_an_outage_only_once_it_has_customers() {
        let status_with = |blocks_customers, probes: &[(u32, &str)]| {
            let group = |group, leader| wire::RaftGroupStatus { group, leader, ..Default::default() };
            let split = Some(wire::ShardSplitStatus { shard: 2, parent: 1, blocks_customers });
            let groups = vec![group(1, 1), group(2, 0)];
            probed_status(wire::StatusReply { node: 1, groups, split, ..Default::default() }, probes)
        };
        let waiting = status_with(false, &[(1, "")]);
        assert_eq!(problem_codes(&waiting), ["split_waiting"]);
        assert_eq!(waiting.tolerated_node_failures(), Some(0));
        assert_eq!(problem_codes(&status_with(true, &[(1, "")])), ["split_blocks_customers"]);
        let serving = status_with(true, &[(1, ""), (2, "no leader")]);
        assert_eq!(problem_codes(&serving), ["cannot_commit", "split_blocks_customers"]);
    }
}
