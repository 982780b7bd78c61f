//! How a whole cluster stands, put together from what each node tells: behind `fen cluster status` and the console.
//!
//! Each group is told as its leader sees it. Nodes that do not answer are named; the rest is told all the same.

#[allow(deprecated, reason = "programs written for release 0.2.0 know it by this name")]
pub use crate::released::Answer;

use crate::wire;
use std::collections::{BTreeMap, BTreeSet};

/// What one node told: how it stands, and how it is where its release says so.
pub type StatusAnswer = (wire::StatusReply, Option<wire::HealthReply>);

/// How a whole cluster stands: each group as its leader sees it, and the nodes that do not answer.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct Standing {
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
    let beginning = has_stopped(group);
    health.refusals.iter().find(|reason| reason.starts_with(&beginning))
}

impl Standing {
    /// From one node's word on the whole, and each node's on itself; `plan` and `releases` are still to come.
    pub fn of(mut reply: wire::StatusReply, told: Vec<(u64, Result<StatusAnswer, String>)>) -> Self {
        if let Some(standby) = &mut reply.standby {
            // Only who follows the other site knows why it cannot.
            let statuses = told.iter().filter_map(|(_, told)| told.as_ref().ok()?.0.standby.as_ref());
            let fault = statuses.map(|standby| &standby.fault).find(|fault| !fault.is_empty());
            standby.fault = fault.cloned().unwrap_or_default();
        }
        let (mut healths, mut silent) = (Vec::new(), Vec::new());
        let mut groups: BTreeMap<u32, wire::GroupStatus> = BTreeMap::new();
        let mut note = |node: u64, status: wire::GroupStatus| {
            let known = groups.get(&status.group);
            // Only the leader knows who is behind; of others the one with the latest term.
            let rank = |status: &wire::GroupStatus, node: u64| (status.term, status.leader == node);
            if known.is_none_or(|known| rank(&status, node) > (known.term, !known.lags.is_empty())) {
                groups.insert(status.group, status);
            }
        };
        for status in reply.groups.clone() {
            note(reply.node, status);
        }
        let (mut know_it, mut lack_it) = (0, 0);
        for (node, told) in told {
            match told {
                Ok((told, health)) => {
                    if node != reply.node && !told.nodes.is_empty() {
                        let is_known = told.nodes.iter().any(|entry| entry.id == reply.node);
                        *(if is_known { &mut know_it } else { &mut lack_it }) += 1;
                    }
                    told.groups.into_iter().for_each(|status| note(node, status));
                    healths.extend(health);
                }
                Err(fault) => silent.push((node, fault)),
            }
        }
        let groups = groups.into_values().collect();
        Self { reply, groups, silent, healths, has_left: lack_it > know_it, ..Self::default() }
    }

    /// Whether a group can commit: where any node has just found that it does, it does. Nodes of an earlier release do not try.
    pub fn commits(&self, group: &wire::GroupStatus) -> bool {
        let tried = self.healths.iter().flat_map(|health| &health.groups);
        let mut tried = tried.filter(|tried| tried.group == group.group).peekable();
        if tried.peek().is_none() { group.leader != 0 } else { tried.any(|tried| tried.fault.is_empty()) }
    }

    /// Nodes that do not answer, or that others refuse to talk with.
    pub(crate) fn lost_nodes(&self) -> BTreeSet<u64> {
        let refused = self.healths.iter().flat_map(|health| &health.refused);
        // Each reason begins with whom it is about.
        let refused =
            refused.filter_map(|reason| reason.strip_prefix("node ")?.split(' ').next()?.parse().ok());
        self.silent.iter().map(|(node, _)| *node).chain(refused).collect()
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
        let (least, most) = known
            .fold((u32::MAX, 0), |(least, most), node| (least.min(node.behaviour), most.max(node.behaviour)));
        let in_force = self.reply.behaviour;
        if most <= in_force {
            return None;
        }
        Some(if least == most {
            format!("version {in_force} is in force, all nodes know {most}: fen cluster upgrade")
        } else {
            format!("version {in_force} is in force until all nodes know {most}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_told_as_its_leader_sees_it_and_the_weakest_says_what_may_be_lost() {
        let group = |group, leader, lags: &[u64]| wire::GroupStatus {
            group,
            leader,
            term: 3,
            voters: vec![1, 2, 3],
            lags: lags.iter().map(|node| wire::Lag { node: *node, ..wire::Lag::default() }).collect(),
            ..wire::GroupStatus::default()
        };
        let told = |node, groups| wire::StatusReply { node, groups, ..wire::StatusReply::default() };
        let first = told(1, vec![group(1, 2, &[])]);
        let second = told(2, vec![group(1, 2, &[1, 3])]);
        let of = |third| {
            let told = vec![(1, Ok((first.clone(), None))), (2, Ok((second.clone(), None))), (3, third)];
            Standing::of(first.clone(), told)
        };
        let whole = of(Ok((told(3, vec![group(1, 2, &[])]), None)));
        assert_eq!((whole.groups[0].lags.len(), whole.spare_nodes()), (2, Some(1)));
        assert_eq!(of(Err("nothing".to_owned())).spare_nodes(), Some(0));
    }

    #[test]
    fn a_node_that_was_removed_and_still_runs_says_so() {
        let told = |node, known: &[u64]| wire::StatusReply {
            node,
            nodes: known.iter().map(|id| wire::Node { id: *id, ..wire::Node::default() }).collect(),
            ..wire::StatusReply::default()
        };
        let of = |known: &[u64]| {
            let others = [2, 3, 4].map(|node| (node, Ok((told(node, known), None))));
            Standing::of(told(1, &[1, 2, 3, 4]), others.to_vec()).troubles()
        };
        assert_eq!(of(&[1, 2, 3, 4]), []);
        assert!(of(&[2, 3, 4])[0].what.starts_with("node 1 has left the cluster"));
    }
}
