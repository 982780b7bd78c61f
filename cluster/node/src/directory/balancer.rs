//! The balancer's replicated state: whether it runs, the nodes' zones, and the hold that protects an operator's
//! placement. `placement.rs` plans the moves, and `node/reconciler/balancer.rs` decides when to make them.
//!
//! **Invariants.** The state is empty below behaviour version 6, so a cluster that was upgraded starts with the
//! balancer paused. A change by the balancer names the revision on which it was planned, and is rejected if an
//! operator or another leader has acted since.

use super::error::ChangeError;
use super::{Directory, is_default};
use fen_access::Operation;
use fen_book::Behaviour;
use fen_raft::GroupId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The balancer's part of the cluster directory.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default)]
pub(crate) struct BalancerState {
    /// Whether the balancer acts without an operator's request.
    pub(crate) is_automatic: bool,
    /// Whether an operator has requested a run that has not finished.
    #[serde(rename = "is_requested")]
    pub(crate) is_run_requested: bool,
    /// The zone of each node that has one.
    #[serde(skip_serializing_if = "is_default")]
    #[serde(rename = "zones")]
    pub(crate) zones_by_node: BTreeMap<u64, String>,
    #[serde(rename = "hold")]
    pub(crate) manual_placement_hold: Option<ManualPlacementHold>,
    /// Counts the changes that invalidate a planned move.
    pub(crate) revision: u64,
}

/// Keeps the balancer from undoing an operator's placement. The directory's leader ends it after a while.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub(crate) struct ManualPlacementHold {
    /// The revision of the operator's latest placement.
    pub(crate) revision: u64,
    /// The groups that the operator placed.
    #[serde(rename = "groups")]
    pub(crate) pinned_groups: BTreeSet<u32>,
    /// Whether all other shards are held too, so that a drained node stays drained. Ends when a node joins.
    #[serde(rename = "covers_all")]
    pub(crate) pins_all_shards: bool,
}

/// A change to the balancer's state. Available from `Behaviour::balances_replicas`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum BalancerChange {
    /// Requests one run now, even if the balancer is paused or held.
    Run,
    /// Stops the balancer after the move in progress.
    Pause,
    /// Lets the balancer act by itself.
    Resume,
    /// Records that an operator has transferred a group's leadership.
    Hold {
        /// The group.
        group: u32,
    },
    /// Records the zone in a node's configuration.
    Zone {
        /// The node's id.
        node: u64,
        /// The zone, if the node has one.
        zone: Option<String>,
    },
    /// Moves a replica on behalf of the balancer.
    Move {
        /// The revision on which the move was planned.
        revision: u64,
        /// The shard, or 0 for a voter of the directory.
        group: u32,
        /// The source node.
        from: u64,
        /// The target node.
        to: u64,
    },
    /// Ends a requested run or an expired hold.
    Finish {
        /// The revision at which it ended.
        revision: u64,
    },
}

impl BalancerChange {
    pub(super) fn access_operation(&self) -> Operation {
        if matches!(self, Self::Hold { .. }) { Operation::TransferLeader } else { Operation::ChangeMembers }
    }

    pub(super) fn describe(&self) -> &'static str {
        match self {
            Self::Run => "replicas and leaders are rebalanced",
            Self::Pause => "the balancer is paused",
            Self::Resume => "the balancer is resumed",
            Self::Hold { .. } | Self::Zone { .. } | Self::Move { .. } | Self::Finish { .. } => {
                "the balancer's state changes"
            }
        }
    }
}

impl Directory {
    /// Returns whether the active behaviour version has the balancer, and can cancel and restart splits.
    pub(crate) fn has_balancer(&self) -> bool {
        Behaviour::new(self.behaviour_version).balances_replicas()
    }

    /// Returns a node's zone, once the node has reported one.
    pub(crate) fn zone_of(&self, node: u64) -> Option<&str> {
        self.balancer.zones_by_node.get(&node).map(String::as_str)
    }

    /// Counts the replicas that are in the same zone as a node. Without zones, these are all of them.
    pub(crate) fn replicas_in_zone_of(&self, node: u64, replicas: &[u64]) -> usize {
        replicas.iter().filter(|replica| self.zone_of(**replica) == self.zone_of(node)).count()
    }

    pub(super) fn change_balancer(&mut self, change: BalancerChange) -> Result<(), ChangeError> {
        if let BalancerChange::Move { revision, .. } | BalancerChange::Finish { revision } = change
            && revision != self.balancer.revision
        {
            return Err(ChangeError::StaleBalancerPlan);
        }
        let state = &mut self.balancer;
        state.revision += 1;
        match change {
            BalancerChange::Run => (state.is_run_requested, state.manual_placement_hold) = (true, None),
            BalancerChange::Pause => (state.is_automatic, state.is_run_requested) = (false, false),
            BalancerChange::Resume => state.is_automatic = true,
            BalancerChange::Finish { .. } => {
                (state.is_run_requested, state.manual_placement_hold) = (false, None);
            }
            BalancerChange::Hold { group } => self.record_manual_placement(group),
            BalancerChange::Zone { node, zone } => {
                state.zones_by_node.remove(&node);
                state
                    .zones_by_node
                    .extend(zone.filter(|_| self.nodes.contains_key(&node)).map(|zone| (node, zone)));
            }
            BalancerChange::Move { group, from, to, .. } if group == GroupId::DIRECTORY.0 => {
                self.move_directory_voter(from, to)?;
            }
            BalancerChange::Move { group, from, to, .. } => self.move_replica(group, from, to)?,
        }
        Ok(())
    }

    fn move_directory_voter(&mut self, from: u64, to: u64) -> Result<(), ChangeError> {
        let is_spare = self.nodes.contains_key(&to)
            && !self.departing_nodes.contains(&to)
            && !self.directory_voters.contains(&to);
        let voter = self.directory_voters.iter_mut().find(|voter| is_spare && **voter == from);
        *voter.ok_or(ChangeError::StaleBalancerPlan)? = to;
        Ok(())
    }

    /// Records that an operator has placed a group. This also ends a requested run.
    pub(super) fn record_manual_placement(&mut self, group: u32) {
        if !self.has_balancer() {
            return;
        }
        let state = &mut self.balancer;
        state.revision += 1;
        state.is_run_requested = false;
        let hold = state.manual_placement_hold.get_or_insert_default();
        (hold.revision, hold.pins_all_shards) = (state.revision, true);
        hold.pinned_groups.insert(group);
    }

    /// Rejects any move that was planned before a node's replicas were reassigned.
    pub(super) fn invalidate_planned_move(&mut self) {
        if self.has_balancer() {
            self.balancer.revision += 1;
        }
    }

    /// Releases the shards that the operator did not place, so that a new node gets its share.
    pub(super) fn narrow_hold_to_placed_groups(&mut self) {
        if let Some(hold) = &mut self.balancer.manual_placement_hold {
            hold.pins_all_shards = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::{DirectoryChange, NodeEntry};

    fn sample_node_entry(node: u64) -> NodeEntry {
        NodeEntry { peer_address: format!("p:{node}"), client_address: format!("c:{node}") }
    }

    fn sample_nodes(count: u64) -> BTreeMap<u64, NodeEntry> {
        (1..=count).map(|node| (node, sample_node_entry(node))).collect()
    }

    fn sample_cluster_directory(count: u64) -> Directory {
        let mut directory = Directory::default();
        let version = Behaviour::V6.get();
        let found = DirectoryChange::FoundAtVersion {
            nodes: sample_nodes(count),
            shards: 1,
            replicas: 0,
            version,
            zones: BTreeMap::new(),
        };
        directory.apply_change(found.clone()).unwrap();
        directory.apply_change(found).expect("a retry after a leader change succeeds");
        directory
    }

    #[test]
    fn new_cluster_balances_and_upgraded_cluster_does_not() {
        let new = sample_cluster_directory(4);
        assert!(new.has_balancer() && new.balancer.is_automatic);
        let mut old = Directory::default();
        old.apply_change(DirectoryChange::Found { nodes: sample_nodes(4), shards: 1, replicas: 0 }).unwrap();
        old.apply_change(DirectoryChange::Move { group: 1, from: 1, to: 4 }).unwrap();
        old.apply_change(DirectoryChange::RaiseBehaviour { version: new.behaviour_version }).unwrap();
        assert_eq!(old.balancer, BalancerState::default());
    }

    #[test]
    fn manual_move_pauses_the_balancer_and_invalidates_its_plan() {
        let mut directory = sample_cluster_directory(5);
        let planned =
            BalancerChange::Move { revision: directory.balancer.revision, group: 1, from: 2, to: 5 };
        let mut undisturbed = directory.clone();
        undisturbed.change_balancer(planned.clone()).unwrap();
        assert_eq!(
            (&undisturbed.shards[0].desired_voters[..], undisturbed.balancer.manual_placement_hold),
            (&[1, 3, 5][..], None)
        );

        directory.apply_change(DirectoryChange::Move { group: 1, from: 1, to: 4 }).unwrap();
        assert!(matches!(directory.clone().change_balancer(planned), Err(ChangeError::StaleBalancerPlan)));
        assert!(directory.balancer.manual_placement_hold.as_ref().unwrap().pins_all_shards);
        directory.apply_change(DirectoryChange::Join { node: 6, entry: sample_node_entry(6) }).unwrap();
        let hold = directory.balancer.manual_placement_hold.unwrap();
        assert_eq!((hold.pins_all_shards, hold.pinned_groups), (false, [1].into()));
    }

    /// Together with the removal, the move would put two replicas into zone `d`.
    #[test]
    fn removal_and_replacement_invalidate_a_planned_move() {
        let mut directory = sample_cluster_directory(5);
        for (node, zone) in (1..).zip(["a", "b", "c", "d", "d"]) {
            directory.change_balancer(BalancerChange::Zone { node, zone: Some(zone.to_owned()) }).unwrap();
        }
        let planned =
            BalancerChange::Move { revision: directory.balancer.revision, group: 1, from: 1, to: 5 };
        for change in [
            DirectoryChange::Remove { node: 3 },
            DirectoryChange::Replace { lost: 3, node: 6, entry: sample_node_entry(6) },
        ] {
            let mut changed = directory.clone();
            changed.apply_change(change).unwrap();
            assert!(matches!(changed.change_balancer(planned.clone()), Err(ChangeError::StaleBalancerPlan)));
        }
    }

    #[test]
    fn directory_voter_moves_only_to_a_spare_node() {
        let mut directory = sample_cluster_directory(7);
        directory.apply_change(DirectoryChange::Remove { node: 1 }).unwrap();
        let revision = directory.balancer.revision;
        let change = |from, to| BalancerChange::Move { revision, group: 0, from, to };
        for (from, to) in [(6, 1), (6, 2), (6, 9), (1, 7)] {
            let result = directory.clone().change_balancer(change(from, to));
            assert!(matches!(result, Err(ChangeError::StaleBalancerPlan)), "{from} to {to}");
        }
        directory.change_balancer(change(6, 7)).unwrap();
        assert_eq!(directory.directory_voters, [2, 3, 4, 5, 7]);
    }

    #[test]
    fn removed_node_is_replaced_from_its_own_zone() {
        let mut directory = sample_cluster_directory(5);
        for (node, zone) in (1..).zip(["a", "b", "c", "a", "c"]) {
            directory.change_balancer(BalancerChange::Zone { node, zone: Some(zone.to_owned()) }).unwrap();
        }
        directory.apply_change(DirectoryChange::Remove { node: 3 }).unwrap();
        assert_eq!(directory.shards[0].desired_voters, [1, 2, 5]);
    }
}
