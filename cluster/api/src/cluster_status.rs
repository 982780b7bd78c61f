//! How a whole cluster stands, put together from what each node tells: behind `fen cluster status` and the console.
//!
//! Each group is told as its leader sees it. Nodes that do not answer are named; the rest is told all the same.

#[allow(deprecated, reason = "programs written for release 0.2.0 know it by this name")]
pub use crate::deprecated::Answer;

use crate::wire;
use std::collections::{BTreeMap, BTreeSet};

/// What one node told: how it stands, and how it is where its release says so.
pub type NodeStatusResponse = (wire::StatusReply, Option<wire::HealthReply>);

/// How a whole cluster stands: each group as its leader sees it, and the nodes that do not answer.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ClusterStatus {
    /// One node's word on the cluster as a whole.
    pub reply: wire::StatusReply,
    /// The directory and the shards.
    pub groups: Vec<wire::GroupStatus>,
    /// What is still to be done until everything is as wanted.
    pub plan: Vec<String>,
    /// Which versions each node knows.
    pub releases: Vec<wire::NodeRelease>,
    /// Nodes that do not answer, and why.
    pub silent: Vec<(u64, String)>,
    /// How the others are.
    pub healths: Vec<wire::HealthReply>,
    /// Whether most others know the node no more that has told of the whole: it was removed, and what it says is old.
    pub has_left: bool,
}

/// A group's name.
pub fn name(group: u32) -> String {
    if group == 0 { "directory".to_owned() } else { format!("shard {group}") }
}

/// How a node begins to say that its member of a group has stopped.
pub fn has_stopped(group: u32) -> String {
    format!("{} has stopped there", name(group))
}

/// What a node says of its member of a group, where that has stopped.
pub fn stop_of(health: &wire::HealthReply, group: u32) -> Option<&String> {
    let prefix = has_stopped(group);
    health.refusals.iter().find(|reason| reason.starts_with(&prefix))
}

impl ClusterStatus {
    /// From one node's word on the whole, and each node's on itself; `plan` and `releases` are still to come.
    pub fn of(mut reply: wire::StatusReply, response: Vec<(u64, Result<NodeStatusResponse, String>)>) -> Self {
        if let Some(standby) = &mut reply.standby {
            // Only who follows the other site knows why it cannot.
            let statuses = response.iter().filter_map(|(_, response)| response.as_ref().ok()?.0.standby.as_ref());
            let error = statuses.map(|standby| &standby.fault).find(|error| !error.is_empty());
            standby.fault = error.cloned().unwrap_or_default();
        }
        let (mut healths, mut unresponsive) = (Vec::new(), Vec::new());
        let mut groups: BTreeMap<u32, wire::GroupStatus> = BTreeMap::new();
        let mut merge_group = |node: u64, status: wire::GroupStatus| {
            let existing = groups.get(&status.group);
            // Only the leader knows who is behind; of others the one with the latest term.
            let rank = |status: &wire::GroupStatus, node: u64| (status.term, status.leader == node);
            if existing.is_none_or(|existing| rank(&status, node) > (existing.term, !existing.lags.is_empty())) {
                groups.insert(status.group, status);
            }
        };
        for status in reply.groups.clone() {
            merge_group(reply.node, status);
        }
        let (mut known_count, mut unknown_count) = (0, 0);
        for (node, response) in response {
            match response {
                Ok((response, health)) => {
                    if node != reply.node && !response.nodes.is_empty() {
                        let is_known = response.nodes.iter().any(|entry| entry.id == reply.node);
                        *(if is_known { &mut known_count } else { &mut unknown_count }) += 1;
                    }
                    response.groups.into_iter().for_each(|status| merge_group(node, status));
                    healths.extend(health);
                }
                Err(error) => unresponsive.push((node, error)),
            }
        }
        let groups = groups.into_values().collect();
        Self { reply, groups, silent: unresponsive, healths, has_left: unknown_count > known_count, ..Self::default() }
    }

    /// Whether a group can commit: where any node has just found that it does, it does. Nodes of an earlier release do not try.
    pub fn commits(&self, group: &wire::GroupStatus) -> bool {
        let probes = self.healths.iter().flat_map(|health| &health.groups);
        let mut probes = probes.filter(|probes| probes.group == group.group).peekable();
        if probes.peek().is_none() { group.leader != 0 } else { probes.any(|probes| probes.fault.is_empty()) }
    }

    /// Nodes that do not answer, or that others refuse to talk with.
    pub(crate) fn lost_nodes(&self) -> BTreeSet<u64> {
        let rejected = self.healths.iter().flat_map(|health| &health.refused);
        // Each reason begins with whom it is about.
        let rejected =
            rejected.filter_map(|reason| reason.strip_prefix("node ")?.split(' ').next()?.parse().ok());
        self.silent.iter().map(|(node, _)| *node).chain(rejected).collect()
    }

    /// A group's voters that are lost, have stopped, or that its leader does not reach.
    pub(crate) fn lost_voters(&self, group: &wire::GroupStatus) -> usize {
        let mut lost = self.lost_nodes();
        lost.extend(group.lags.iter().filter(|lag| lag.is_silent).map(|lag| lag.node));
        lost.extend(
            self.healths
                .iter()
                .filter(|health| stop_of(health, group.group).is_some())
                .map(|health| health.node),
        );
        group.voters.iter().filter(|node| lost.contains(node)).count()
    }

    /// How many more nodes may be lost before some group stops; nothing where one has stopped.
    pub fn spare_nodes(&self) -> Option<usize> {
        let spare = |group: &wire::GroupStatus| {
            let spare = (group.voters.len().saturating_sub(1) / 2).checked_sub(self.lost_voters(group))?;
            self.commits(group).then_some(spare)
        };
        let spare: Option<Vec<usize>> = self.groups.iter().map(spare).collect();
        spare?.into_iter().min()
    }

    /// What there is to say of versions: nothing, where all run the same and the newest is in force.
    pub fn versions(&self) -> Option<String> {
        let known = self.releases.iter().filter(|node| node.fault.is_empty());
        let (oldest, newest) = known
            .fold((u32::MAX, 0), |(oldest, newest), node| (oldest.min(node.behaviour), newest.max(node.behaviour)));
        let active = self.reply.behaviour;
        if newest <= active {
            return None;
        }
        Some(if oldest == newest {
            format!("version {active} is in force, all nodes know {newest}: fen cluster upgrade")
        } else {
            format!("version {active} is in force until all nodes know {newest}")
        })
    }
}

// Deprecated names from earlier releases.
#[doc(hidden)]
pub use self::{NodeStatusResponse as StatusAnswer, ClusterStatus as Standing};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_view_is_used_and_weakest_group_bounds_spare_nodes() {
        let group = |group, leader, lags: &[u64]| wire::GroupStatus {
            group,
            leader,
            term: 3,
            voters: vec![1, 2, 3],
            lags: lags.iter().map(|node| wire::Lag { node: *node, ..wire::Lag::default() }).collect(),
            ..wire::GroupStatus::default()
        };
        let response = |node, groups| wire::StatusReply { node, groups, ..wire::StatusReply::default() };
        let first = response(1, vec![group(1, 2, &[])]);
        let second = response(2, vec![group(1, 2, &[1, 3])]);
        let status_with = |third| {
            let response = vec![(1, Ok((first.clone(), None))), (2, Ok((second.clone(), None))), (3, third)];
            ClusterStatus::of(first.clone(), response)
        };
        let healthy = status_with(Ok((response(3, vec![group(1, 2, &[])]), None)));
        assert_eq!((healthy.groups[0].lags.len(), healthy.spare_nodes()), (2, Some(1)));
        assert_eq!(status_with(Err("nothing".to_owned())).spare_nodes(), Some(0));
    }

    #[test]
    fn removed_node_that_still_runs_is_reported() {
        let response = |node, known: &[u64]| wire::StatusReply {
            node,
            nodes: known.iter().map(|id| wire::Node { id: *id, ..wire::Node::default() }).collect(),
            ..wire::StatusReply::default()
        };
        let status_with = |known: &[u64]| {
            let others = [2, 3, 4].map(|node| (node, Ok((response(node, known), None))));
            ClusterStatus::of(response(1, &[1, 2, 3, 4]), others.to_vec()).troubles()
        };
        assert_eq!(status_with(&[1, 2, 3, 4]), []);
        assert!(status_with(&[2, 3, 4])[0].what.starts_with("node 1 has left the cluster"));
    }
}
