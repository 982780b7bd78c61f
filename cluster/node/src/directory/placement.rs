//! The balancer's planner: a pure function from the current placement of replicas and leaders to the next move.
//!
//! It takes the first of these that applies:
//!
//! ```text
//! 1. replace a replica that is on a lost node, or has stopped or cannot start
//! 2. move a replica out of a zone that has more than its share of the shard
//! 3. move a replica to a node that has at least two replicas fewer
//! 4. transfer a leadership towards a node that leads at least two shards fewer
//! ```
//!
//! **Invariants.** A move keeps the shard's replica count and never puts more of its replicas into one zone.
//! A replica moves only to a disk with enough space (`placement/disk_capacity.rs`).
//! Each kind of move improves its own measure and worsens none above it, so planning ends and never returns to
//! an earlier placement. `placement/tests.rs` checks this on random clusters.
//!
//! **Limits.** All shards count the same for the balance, whatever their size or load. The directory's voters are not placed,
//! except that a node which is lost before it becomes one is replaced.

mod disk_capacity;
#[cfg(test)]
mod tests;

pub(crate) use disk_capacity::DiskCapacity;

use fen_api::cluster_status::group_display_name;
use fen_raft::GroupId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

/// The nodes and shards of a cluster, as the planner sees them.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct ClusterPlacement {
    pub(crate) nodes: BTreeMap<u64, PlacedNode>,
    /// The shards. Their replicas are on nodes in `nodes`.
    pub(crate) shards: Vec<PlacedShard>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PlacedNode {
    pub(crate) zone: Option<String>,
    pub(crate) availability: NodeState,
    /// Whether the node has recently transferred a leadership because of its disk. It receives none, but can take replicas.
    pub(crate) is_in_leadership_cooldown: bool,
    pub(crate) is_disk_full: bool,
    /// `None` if the node has reported no measurement, in which case any replica is assumed to fit.
    pub(crate) disk: Option<DiskCapacity>,
    /// The groups whose replica on the node has stopped or cannot start. None of them is moved to the node.
    pub(crate) failed_groups: Vec<u32>,
    /// Those of the failed groups whose replica may hold the only copy of committed entries. It is never moved.
    pub(crate) halted_groups: Vec<u32>,
}

/// A node's fitness for replicas and leaderships.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NodeState {
    /// The node can take replicas and leaderships.
    Up,
    /// The node responds and keeps its replicas and leaderships, but is assigned no new ones.
    Unschedulable,
    /// The node responds only through a relay. Raft messages are not relayed, so plans do not rely on its votes.
    Relayed,
    /// The node does not respond or its disk is stalled or full, and it may come back.
    Down,
    /// The node has been down for so long that its replicas are replaced.
    Lost,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PlacedShard {
    pub(crate) group: u32,
    /// The desired voters.
    pub(crate) replica_nodes: Vec<u64>,
    /// The voters that the shard's leader reports. They differ from the desired ones during a move.
    pub(crate) current_voters: Vec<u64>,
    /// `None` if the shard has no leader, so that its membership cannot change.
    pub(crate) leader: Option<u64>,
    /// Whether an operator has placed the shard recently. Only its lost replicas are moved.
    pub(crate) is_pinned: bool,
    /// The size of the largest replica, or zero if it is unknown.
    pub(crate) size_bytes: u64,
    /// The nodes on which the shard's voter has not been running for so long that it is replaced.
    pub(crate) lost_voters: Vec<u64>,
}

/// One step of the balancer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct PlannedMove {
    pub(crate) group: u32,
    pub(crate) source_node: u64,
    pub(crate) target_node: u64,
    pub(crate) reason: MovePurpose,
}

/// The purpose of a move. Only [`Self::BalanceLeaderCounts`] copies no data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MovePurpose {
    ReplaceLostNode,
    ReplaceOnFullDisk,
    ReplaceFailedReplica,
    SpreadAcrossZones,
    BalanceReplicaCounts,
    BalanceLeaderCounts,
}

impl PlacedNode {
    /// Returns whether the node's disk has space for a replica of a shard, and the shard has not failed on it.
    fn can_store(&self, shard: &PlacedShard) -> bool {
        !self.failed_groups.contains(&shard.group)
            && self.disk.is_none_or(|disk| disk.has_space_for(shard.size_bytes))
    }
}

impl NodeState {
    pub(crate) fn is_responsive(self) -> bool {
        matches!(self, Self::Up | Self::Unschedulable)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Unschedulable | Self::Relayed => "unfit",
            Self::Down => "down",
            Self::Lost => "lost",
        }
    }
}

impl MovePurpose {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::ReplaceLostNode | Self::ReplaceOnFullDisk | Self::ReplaceFailedReplica => "lost_node",
            Self::SpreadAcrossZones => "zones",
            Self::BalanceReplicaCounts => "replicas",
            Self::BalanceLeaderCounts => "leaders",
        }
    }
}

impl fmt::Display for PlannedMove {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, source_node, target_node, reason } = self;
        let (subject, purpose) = match reason {
            MovePurpose::ReplaceLostNode => ("a replica", "because its node is lost"),
            MovePurpose::ReplaceOnFullDisk => ("a replica", "because its node's disk is full"),
            MovePurpose::ReplaceFailedReplica => ("a replica", "because it has stopped or cannot start"),
            MovePurpose::SpreadAcrossZones => ("a replica", "to spread it over zones"),
            MovePurpose::BalanceReplicaCounts => ("a replica", "to even out replicas"),
            MovePurpose::BalanceLeaderCounts => ("the leadership", "to even out leaders"),
        };
        let group = group_display_name(*group);
        write!(formatter, "{group}: move {subject} from node {source_node} to node {target_node}, {purpose}")
    }
}

/// A possible replica move and its effect.
struct ReplicaMoveCandidate {
    planned_move: PlannedMove,
    /// The decrease in the number of pairs of the shard's replicas that share a zone.
    zone_spread_gain: usize,
    source_load: usize,
    target_load: usize,
    moves_leader: bool,
}

impl ClusterPlacement {
    /// Returns the next move, or `None` if the cluster is balanced.
    pub(crate) fn next_move(&self) -> Option<PlannedMove> {
        self.next_repair(|_| true).or_else(|| self.next_replica_move()).or_else(|| self.next_leader_move())
    }

    /// Returns up to `moves_max` moves, assuming that each succeeds and that nothing else changes.
    pub(crate) fn plan_moves(mut self, moves_max: usize) -> Vec<PlannedMove> {
        let next = || self.next_move().inspect(|planned| self.apply(planned));
        std::iter::from_fn(next).take(moves_max).collect()
    }

    /// Returns the replacement of a lost replica in one of the selected shards.
    pub(crate) fn next_repair(&self, is_selected: impl Fn(u32) -> bool) -> Option<PlannedMove> {
        let is_source = |shard: &PlacedShard, node| {
            is_selected(shard.group) && self.is_replica_lost(shard, node) && self.has_quorum(shard)
        };
        // A node on which another replica has failed may be faulty, but a third copy there is better than none.
        let best = self.replica_move_candidates(is_source).min_by_key(|option| {
            let has_failures = !self.nodes[&option.planned_move.target_node].failed_groups.is_empty();
            (has_failures, Reverse(option.zone_spread_gain), option.target_load)
        })?;
        Some(PlannedMove { reason: self.repair_purpose(best.planned_move.source_node), ..best.planned_move })
    }

    /// Returns an explanation for each shard with a lost replica that cannot be replaced.
    pub(crate) fn blocked_repairs(&self) -> Vec<String> {
        let explain = |shard: &PlacedShard| {
            let node = shard.replica_nodes.iter().find(|node| self.is_replica_lost(shard, **node))?;
            let cause = if shard.leader.is_some() && self.has_quorum(shard) {
                "no other node is healthy, is in a suitable zone and has enough disk space"
            } else {
                "the shard lacks a quorum of working replicas"
            };
            let name = group_display_name(shard.group);
            let is_blocked = self.next_repair(|group| group == shard.group).is_none();
            is_blocked.then(|| format!("{name}: the replica on node {node} is not replaced, because {cause}"))
        };
        self.shards.iter().filter_map(explain).collect()
    }

    /// Returns whether a node can take a copy of a shard, such as the one from which a split starts.
    pub(crate) fn can_take_copy(&self, node: u64, group: u32) -> bool {
        let shard = self.shards.iter().find(|shard| shard.group == group);
        self.nodes.get(&node).is_some_and(|node| {
            node.availability == NodeState::Up && shard.is_none_or(|shard| node.can_store(shard))
        })
    }

    fn is_replica_lost(&self, shard: &PlacedShard, node: u64) -> bool {
        let is_halted = self.nodes.get(&node).is_some_and(|node| node.halted_groups.contains(&shard.group));
        !is_halted && (self.node_state(node) == NodeState::Lost || shard.lost_voters.contains(&node))
    }

    fn repair_purpose(&self, source_node: u64) -> MovePurpose {
        if self.node_state(source_node) != NodeState::Lost {
            MovePurpose::ReplaceFailedReplica
        } else if self.nodes.get(&source_node).is_some_and(|node| node.is_disk_full) {
            MovePurpose::ReplaceOnFullDisk
        } else {
            MovePurpose::ReplaceLostNode
        }
    }

    /// Returns the replacement of a desired voter of the directory that was lost before its promotion. Every other
    /// change of the directory's voters, such as a node's removal, waits for that promotion.
    pub(crate) fn next_directory_repair(
        &self,
        desired: &[u64],
        current_voters: &[u64],
    ) -> Option<PlannedMove> {
        let is_stuck =
            |node: &u64| !current_voters.contains(node) && self.node_state(*node) == NodeState::Lost;
        let source_node = desired.iter().copied().find(is_stuck)?;
        let voters_in_zone = |node: &u64| {
            let zone = self.node_zone(*node);
            desired.iter().filter(|voter| **voter != source_node && self.node_zone(**voter) == zone).count()
        };
        let is_spare = |node: &u64| !desired.contains(node) && self.node_state(*node) == NodeState::Up;
        let target_node = self.nodes.keys().copied().filter(is_spare).min_by_key(voters_in_zone)?;
        let group = GroupId::DIRECTORY.0;
        Some(PlannedMove { group, source_node, target_node, reason: MovePurpose::ReplaceLostNode })
    }

    /// Returns the node that takes the replica of a failed move. This is the move's source, unless another replica
    /// has been assigned to the source's zone since the move began and there is a target that crowds no zone.
    pub(crate) fn target_after_failure(&self, failed: &PlannedMove) -> u64 {
        let source_zone = self.node_zone(failed.source_node);
        let is_source_zone_taken = |shard: &PlacedShard| {
            let mut arriving = shard.replica_nodes.iter().filter(|node| !shard.current_voters.contains(node));
            source_zone.is_some()
                && arriving.any(|node| *node != failed.target_node && self.node_zone(*node) == source_zone)
        };
        let is_source = |shard: &PlacedShard, node: u64| {
            shard.group == failed.group && node == failed.target_node && is_source_zone_taken(shard)
        };
        self.replica_move_candidates(is_source)
            .min_by_key(|option| (Reverse(option.zone_spread_gain), option.target_load))
            .map_or(failed.source_node, |option| option.planned_move.target_node)
    }

    /// Returns a responsive node that has no zone although others have one. Its failure domain is unknown, so
    /// replicas move only to replace lost ones.
    pub(crate) fn node_without_zone(&self) -> Option<u64> {
        let unlabelled =
            self.nodes.iter().find(|(_, node)| node.zone.is_none() && node.availability.is_responsive());
        unlabelled.map(|(id, _)| *id).filter(|_| self.has_zones())
    }

    /// Returns the number of replicas on each node.
    pub(crate) fn replica_counts(&self) -> BTreeMap<u64, usize> {
        self.count_per_node(self.shards.iter().flat_map(|shard| shard.replica_nodes.iter().copied()))
    }

    /// Returns the number of shards that each node leads.
    pub(crate) fn leader_counts(&self) -> BTreeMap<u64, usize> {
        self.count_per_node(self.shards.iter().filter_map(|shard| shard.leader))
    }

    fn count_per_node(&self, nodes: impl Iterator<Item = u64>) -> BTreeMap<u64, usize> {
        let mut counts: BTreeMap<u64, usize> = self.nodes.keys().map(|node| (*node, 0)).collect();
        for node in nodes {
            *counts.entry(node).or_default() += 1;
        }
        counts
    }

    fn node_state(&self, node: u64) -> NodeState {
        self.nodes.get(&node).map_or(NodeState::Down, |node| node.availability)
    }

    fn can_take_leadership(&self, node: u64, group: u32) -> bool {
        self.nodes.get(&node).is_some_and(|node| {
            node.availability == NodeState::Up
                && !node.is_in_leadership_cooldown
                && !node.failed_groups.contains(&group)
        })
    }

    fn node_zone(&self, node: u64) -> Option<&str> {
        self.nodes.get(&node)?.zone.as_deref()
    }

    fn has_zones(&self) -> bool {
        self.nodes.values().any(|node| node.zone.is_some())
    }

    /// Counts the nodes that respond and run their replica of a group.
    fn working_count(&self, group: u32, nodes: &[u64]) -> usize {
        let placed = nodes.iter().filter_map(|node| self.nodes.get(node));
        placed
            .filter(|node| node.availability.is_responsive() && !node.failed_groups.contains(&group))
            .count()
    }

    fn has_quorum(&self, shard: &PlacedShard) -> bool {
        self.working_count(shard.group, &shard.current_voters) * 2 > shard.current_voters.len()
    }

    fn next_replica_move(&self) -> Option<PlannedMove> {
        if self.node_without_zone().is_some() {
            return None;
        }
        // A shard that has lost a replica is left alone: a membership change would add to its risk.
        let is_source = |shard: &PlacedShard, _node| {
            !shard.is_pinned
                && self.working_count(shard.group, &shard.replica_nodes) == shard.replica_nodes.len()
        };
        self.replica_move_candidates(is_source)
            .filter(|option| option.zone_spread_gain > 0 || option.source_load > option.target_load + 1)
            .min_by_key(|option| {
                let load = (option.target_load, Reverse(option.source_load));
                (Reverse(option.zone_spread_gain), load, option.moves_leader)
            })
            .map(|option| option.planned_move)
    }

    /// Returns all moves of the selected replicas that fit on their target and do not crowd a shard into fewer zones.
    fn replica_move_candidates(
        &self,
        is_source: impl Fn(&PlacedShard, u64) -> bool,
    ) -> impl Iterator<Item = ReplicaMoveCandidate> {
        let (loads, has_zones) = (self.replica_counts(), self.has_zones());
        let is_target =
            |node: &PlacedNode| node.availability == NodeState::Up && node.zone.is_some() == has_zones;
        let targets = self.nodes.iter().filter(|(_, node)| is_target(node));
        let targets: Vec<_> = targets.map(|(id, node)| (*id, node.zone.as_deref(), loads[id])).collect();
        let shards = self.shards.iter().filter(|shard| shard.leader.is_some());
        let sources =
            shards.flat_map(|shard| shard.replica_nodes.iter().map(move |source_node| (shard, *source_node)));
        sources.filter(move |(shard, source_node)| is_source(shard, *source_node)).flat_map(
            move |(shard, source_node)| {
                let others = shard.replica_nodes.iter().filter(|node| **node != source_node);
                let other_zones: Vec<Option<&str>> = others.map(|node| self.node_zone(*node)).collect();
                let sharing = |zone: Option<&str>| other_zones.iter().filter(|other| **other == zone).count();
                let (source_sharing, source_load) =
                    (sharing(self.node_zone(source_node)), loads[&source_node]);
                let option = |(to, zone, target_load): &(u64, Option<&str>, usize)| {
                    let zone_spread_gain = source_sharing.checked_sub(sharing(*zone))?;
                    let reason = if zone_spread_gain > 0 {
                        MovePurpose::SpreadAcrossZones
                    } else {
                        MovePurpose::BalanceReplicaCounts
                    };
                    Some(ReplicaMoveCandidate {
                        planned_move: PlannedMove {
                            group: shard.group,
                            source_node,
                            target_node: *to,
                            reason,
                        },
                        zone_spread_gain,
                        source_load,
                        target_load: *target_load,
                        moves_leader: shard.leader == Some(source_node),
                    })
                };
                let free = targets
                    .iter()
                    .filter(|(to, ..)| !shard.replica_nodes.contains(to) && self.nodes[to].can_store(shard));
                free.filter_map(option).collect::<Vec<_>>()
            },
        )
    }

    /// Returns the next leadership transfer. A node that leads many shards may share no shard with one that
    /// leads few, so leaderships are passed along a chain of nodes. This returns the last transfer of the
    /// shortest such chain, which shortens the chain by one.
    fn next_leader_move(&self) -> Option<PlannedMove> {
        let counts = self.leader_counts();
        let mut transfers: BTreeMap<u64, Vec<PlannedMove>> = BTreeMap::new();
        for shard in self.shards.iter().filter(|shard| !shard.is_pinned) {
            let Some(source_node) = shard.leader else { continue };
            let targets = shard
                .replica_nodes
                .iter()
                .filter(|to| **to != source_node && self.can_take_leadership(**to, shard.group));
            let transfer = |to: &u64| PlannedMove {
                group: shard.group,
                source_node,
                target_node: *to,
                reason: MovePurpose::BalanceLeaderCounts,
            };
            transfers.entry(source_node).or_default().extend(targets.map(transfer));
        }
        for options in transfers.values_mut() {
            options.sort_by_key(|planned| counts[&planned.target_node]);
        }
        let shortest_chain = |source: &u64| {
            let (mut queue, mut seen) = (VecDeque::from([(*source, 1)]), BTreeSet::from([*source]));
            while let Some((node, length)) = queue.pop_front() {
                for planned in transfers.get(&node).into_iter().flatten() {
                    if counts[&planned.target_node] + 1 < counts[source] {
                        return Some(((length, Reverse(counts[source])), *planned));
                    }
                    if seen.insert(planned.target_node) {
                        queue.push_back((planned.target_node, length + 1));
                    }
                }
            }
            None
        };
        transfers.keys().filter_map(shortest_chain).min_by_key(|(rank, _)| *rank).map(|(_, planned)| planned)
    }

    /// Applies a move. A leader whose replica moves is assumed to hand over to the new replica. The source's disk
    /// gains no space, because a moved replica's files stay.
    fn apply(&mut self, planned: &PlannedMove) {
        let Some(shard) = self.shards.iter_mut().find(|shard| shard.group == planned.group) else { return };
        if planned.reason != MovePurpose::BalanceLeaderCounts {
            shard.replica_nodes.retain(|node| *node != planned.source_node);
            shard.replica_nodes.push(planned.target_node);
            shard.current_voters.clone_from(&shard.replica_nodes);
            shard.lost_voters.retain(|node| *node != planned.source_node);
            if let Some(disk) = self.nodes.get_mut(&planned.target_node).and_then(|node| node.disk.as_mut()) {
                disk.add_replica(shard.size_bytes, 0);
            }
        }
        if shard.leader == Some(planned.source_node) {
            shard.leader = Some(planned.target_node);
        }
    }
}
