//! Tracks the health of nodes and replicas across reconciler rounds, and the balancer's recent moves.
//!
//! A node counts as down while it does not respond directly or its disk is stalled or full. A stall counts from the time that
//! the node reports. A voter that has stopped or cannot start is lost after the same delay as a node that is down, but the
//! node's other replicas stay.
//!
//! **Limits.** The timers are local to the directory's leader and restart after a failover, which can only delay a move.

#[cfg(test)]
mod tests;

use crate::clocks::CLOCK_SKEW_MAX_NS;
use crate::directory::placement::{DiskCapacity, NodeState, PlannedMove};
use crate::directory::{Directory, ShardEntry};
use crate::disk_reports::{DiskReport, PeerDiskReports};
use crate::reconciler::sorted_ids;
use crate::router::ShardRouter;
use fen_api::cluster_status::group_display_name;
use fen_base::config::BalancerConfig;
use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The number of attempts of one move after which its node is excluded as a target. That node may be
/// transferring the leadership back each time.
pub(super) const MOVE_ATTEMPTS_MAX: u32 = 3;
/// How long an attempt is remembered.
const MOVE_ATTEMPT_TTL: Duration = Duration::from_mins(10);
/// How long a voter on a relayed node may fail every check before it is replaced, unless `lost_seconds` is shorter. An
/// election or a restart also fails a few.
const RELAYED_VOTER_LAG_MAX: Duration = Duration::from_mins(1);
/// The time that the clock monitor needs to declare a node unresponsive.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(5);

/// The health of a node in one reconciler round, as observed by the directory's leader.
#[derive(Clone, PartialEq, Eq)]
enum NodeHealth {
    /// The node responds directly.
    Responsive(DiskReport),
    /// The node responds only through a relay.
    Relayed,
    Unresponsive,
}

impl NodeHealth {
    fn observe(node: u64, router: &ShardRouter, disk_reports: &PeerDiskReports) -> Self {
        if node == router.node().0 {
            Self::Responsive(router.disk_report())
        } else if !router.clocks().is_unresponsive(node) {
            Self::Responsive(disk_reports.latest(node))
        } else if router.relay_to(NodeId(node)).is_some() {
            Self::Relayed
        } else {
            Self::Unresponsive
        }
    }

    fn report(&self) -> Option<&DiskReport> {
        match self {
            Self::Responsive(disk) => Some(disk),
            Self::Relayed | Self::Unresponsive => None,
        }
    }

    /// If the node counts as down, returns how long it is known to have been so beyond [`UNRESPONSIVE_AFTER`].
    fn known_downtime(&self) -> Option<Duration> {
        match self {
            Self::Responsive(disk) if disk.is_full => Some(Duration::ZERO),
            Self::Responsive(disk) => disk
                .is_stalled()
                .then(|| Duration::from_secs(disk.pending_write_seconds).saturating_sub(UNRESPONSIVE_AFTER)),
            Self::Relayed | Self::Unresponsive => Some(Duration::ZERO),
        }
    }

    /// Returns the explanation that the balancer's plan adds to the node's state, if it needs one.
    fn note(&self, node: u64) -> Option<String> {
        match self {
            Self::Responsive(disk) if disk.is_stalled() => Some(format!(
                "node {node} responds, but its disk has been stalled for {} s",
                disk.pending_write_seconds
            )),
            Self::Responsive(disk) if disk.is_full => {
                Some(format!("node {node} responds, but its disk is full"))
            }
            Self::Responsive(disk) if disk.is_nearly_full() => Some(format!(
                "node {node} receives no replica or leadership, because its disk is nearly full"
            )),
            Self::Responsive(disk) if !disk.failed_groups.is_empty() => {
                let names: Vec<_> =
                    disk.failed_groups.iter().map(|group| group_display_name(*group)).collect();
                Some(format!(
                    "node {node} responds, but has failed to run its replica of {}",
                    names.join(", ")
                ))
            }
            Self::Responsive(disk) => disk.is_in_leadership_cooldown().then(|| {
                let seconds = disk.leadership_cooldown_seconds;
                format!(
                    "node {node} receives no leadership for another {seconds} s, because its disk was slow"
                )
            }),
            Self::Relayed => Some(format!(
                "the directory's leader reaches node {node} only through a relay; it keeps the voters that keep up with their leader"
            )),
            Self::Unresponsive => None,
        }
    }
}

/// The balancer's timers, which the directory's leader keeps between rounds.
#[derive(Default)]
pub(in crate::reconciler) struct BalancerTimers {
    pub(super) config: BalancerConfig,
    health_by_node: BTreeMap<u64, NodeHealth>,
    /// The time since which each node has not responded directly, or has had a stalled or full disk.
    down_since: BTreeMap<u64, Instant>,
    /// The time since which a node has reported that a replica has stopped or cannot start, by group and node.
    replica_failed_since: BTreeMap<(u32, u64), Instant>,
    /// The last time at which each node in `down_since` was known to respond through a relay.
    pub(super) last_relayed_at: BTreeMap<u64, Instant>,
    /// The time since which a voter on a relayed node has not caught up with its leader, by shard and node.
    relayed_voter_lagging_since: BTreeMap<(u32, u64), Instant>,
    /// The conditions that must stay unchanged for the settling period before the balancer acts, and the time of
    /// their last change.
    last_seen_conditions: Option<(BalancerConditions, Instant)>,
    /// The revision of the current hold, and the time at which it was first seen. A hold keeps the balancer from
    /// changing an operator's placement.
    manual_placement_hold: Option<(u64, Instant)>,
    /// The number of attempts and the time of the last, by shard and target node.
    pub(super) replica_move_attempts: BTreeMap<(u32, u64), (u32, Instant)>,
    pub(super) last_move_at: Option<Instant>,
    /// The desired voters of each shard that is changing its replicas, and the time at which they were first seen.
    replica_changes: BTreeMap<u32, (Vec<u64>, Instant)>,
    /// The unfinished replica moves that this leader's balancer started, by shard, and the time since which the
    /// target has not been seen to run the replica.
    pub(super) own_moves: BTreeMap<u32, (PlannedMove, Instant)>,
}

#[derive(PartialEq)]
struct BalancerConditions {
    /// Whether each node is down, and its zone.
    node_health_and_zones: Vec<(u64, bool, Option<String>)>,
    is_automatic: bool,
    is_run_requested: bool,
}

impl BalancerTimers {
    pub(in crate::reconciler) fn new(config: BalancerConfig) -> Self {
        Self { config, ..Self::default() }
    }

    /// Updates the timers at the start of a round.
    pub(in crate::reconciler) fn update_for_round(
        &mut self,
        router: &ShardRouter,
        directory: &Directory,
        disk_reports: &PeerDiskReports,
    ) {
        let (now, state) = (Instant::now(), &directory.balancer);
        let observe = |node: &u64| (*node, NodeHealth::observe(*node, router, disk_reports));
        self.update_node_health(directory.nodes.keys().map(observe).collect(), now);
        let node = |node: &u64| (*node, self.is_down(*node), state.zones_by_node.get(node).cloned());
        let conditions = BalancerConditions {
            node_health_and_zones: directory.nodes.keys().map(node).collect(),
            is_automatic: state.is_automatic,
            is_run_requested: state.is_run_requested,
        };
        if self.last_seen_conditions.as_ref().is_none_or(|(earlier, _)| *earlier != conditions) {
            self.last_seen_conditions = Some((conditions, now));
            self.replica_move_attempts.clear();
        }
        self.replica_move_attempts.retain(|_, (_, at)| at.elapsed() < MOVE_ATTEMPT_TTL);
        let earlier = self.manual_placement_hold;
        self.manual_placement_hold = state.manual_placement_hold.as_ref().map(|hold| {
            earlier.filter(|(revision, _)| *revision == hold.revision).unwrap_or((hold.revision, now))
        });
        self.update_replica_changes(directory, now);
    }

    fn update_node_health(&mut self, health_by_node: BTreeMap<u64, NodeHealth>, now: Instant) {
        let previous = std::mem::take(&mut self.down_since);
        for (node, health) in &health_by_node {
            let Some(downtime) = health.known_downtime() else { continue };
            let reported = now.checked_sub(downtime).unwrap_or(now);
            self.down_since.insert(*node, previous.get(node).copied().unwrap_or(reported));
            if *health == NodeHealth::Relayed {
                self.last_relayed_at.insert(*node, now);
            }
        }
        self.last_relayed_at.retain(|node, _| self.down_since.contains_key(node));
        self.relayed_voter_lagging_since.retain(|(_, node), _| self.last_relayed_at.contains_key(node));
        self.health_by_node = health_by_node;
        self.update_failed_replicas(now);
    }

    fn update_failed_replicas(&mut self, now: Instant) {
        let previous = std::mem::take(&mut self.replica_failed_since);
        for (node, health) in &self.health_by_node {
            let Some(disk) = health.report() else { continue };
            for group in &disk.failed_groups {
                let replica = (*group, *node);
                self.replica_failed_since.insert(replica, previous.get(&replica).copied().unwrap_or(now));
            }
        }
    }

    /// Returns whether a node's replica of a shard has not been running for so long that it is to be replaced.
    pub(super) fn is_replica_lost(&self, group: u32, node: u64) -> bool {
        let period = Duration::from_secs(self.config.node_lost_after_seconds).max(UNRESPONSIVE_AFTER);
        self.replica_failed_since.get(&(group, node)).is_some_and(|since| since.elapsed() >= period)
    }

    /// Returns the explanations of the nodes' states for the balancer's plan.
    pub(super) fn node_notes(&self) -> impl Iterator<Item = String> {
        self.health_by_node.iter().filter_map(|(node, health)| health.note(*node))
    }

    /// Returns a node's report, if it responds directly.
    pub(super) fn report(&self, node: u64) -> Option<&DiskReport> {
        self.health_by_node.get(&node)?.report()
    }

    /// Returns whether most of `nodes` respond directly and report that their replica of a group works.
    pub(in crate::reconciler) fn has_working_quorum(&self, group: u32, nodes: &[u64]) -> bool {
        let reports = nodes.iter().filter_map(|node| self.report(*node));
        reports.filter(|disk| disk.can_replicate(group)).count() * 2 > nodes.len()
    }

    /// Returns the size of the largest reported replica of a shard.
    pub(super) fn shard_bytes(&self, shard: &ShardEntry) -> u64 {
        let usages = shard.replica_nodes.iter().filter_map(|node| self.report(*node)?.usage.as_ref());
        usages.map(|usage| usage.stored_bytes(shard.group)).max().unwrap_or(0)
    }

    /// Returns the capacity of a node's disk once all copies to it are complete. A split copies the entire parent.
    pub(super) fn disk_capacity(&self, node: u64, directory: &Directory) -> Option<DiskCapacity> {
        let usage = self.report(node)?.usage.as_ref()?;
        let assigned = directory.shards.iter().filter(|shard| shard.desired_voters.contains(&node));
        let split = directory.active_split().filter(|split| split.new_shard.desired_voters.contains(&node));
        let new_shard = split.and_then(|split| {
            let parent = directory.shard_entry(GroupId(split.parent_shard))?;
            Some((split.new_shard.group, self.shard_bytes(parent)))
        });
        Some(
            usage
                .capacity_with(assigned.map(|shard| (shard.group, self.shard_bytes(shard))).chain(new_shard)),
        )
    }

    /// Records whether a voter on a relayed node has caught up with its leader. Returns whether it is to be replaced.
    pub(super) fn record_relayed_voter_check(&mut self, group: u32, node: u64, is_caught_up: bool) -> bool {
        if is_caught_up {
            self.relayed_voter_lagging_since.remove(&(group, node));
            return false;
        }
        let lag_max = Duration::from_secs(self.config.node_lost_after_seconds).min(RELAYED_VOTER_LAG_MAX);
        self.relayed_voter_lagging_since.entry((group, node)).or_insert_with(Instant::now).elapsed()
            >= lag_max
    }

    fn update_replica_changes(&mut self, directory: &Directory, now: Instant) {
        let mut previous = std::mem::take(&mut self.replica_changes);
        for shard in directory.shards.iter().filter(|shard| is_changing_replicas(shard)) {
            let earlier = previous.remove(&shard.group).filter(|(voters, _)| *voters == shard.desired_voters);
            let change = earlier.unwrap_or_else(|| (shard.desired_voters.clone(), now));
            self.replica_changes.insert(shard.group, change);
        }
        let changes = &self.replica_changes;
        self.own_moves.retain(|group, (planned, _)| {
            changes.get(group).is_some_and(|(voters, _)| {
                voters.contains(&planned.target_node) && !voters.contains(&planned.source_node)
            })
        });
    }

    /// Returns whether a shard has been changing its replicas for so long that repairs stop waiting for it.
    pub(super) fn is_change_overdue(&self, group: u32) -> bool {
        let timeout = Duration::from_secs(self.config.node_lost_after_seconds);
        self.replica_changes.get(&group).is_some_and(|(_, since)| since.elapsed() >= timeout)
    }

    /// Returns whether a node's disk was recently slow or is nearly full.
    pub(in crate::reconciler) fn is_last_choice_as_leader(&self, node: u64) -> bool {
        self.report(node).is_some_and(|disk| disk.is_in_leadership_cooldown() || disk.is_nearly_full())
    }

    /// Returns whether a node does not respond directly, or has a stalled or full disk.
    pub(in crate::reconciler) fn is_down(&self, node: u64) -> bool {
        self.down_since.contains_key(&node)
    }

    /// Returns whether a node responds, but its disk is stalled or full.
    pub(in crate::reconciler) fn has_unwritable_disk(&self, node: u64) -> bool {
        self.report(node).is_some_and(|disk| !disk.is_writable())
    }

    /// Describes a node for which a step is waiting.
    pub(in crate::reconciler) fn describe_outage(&self, node: u64) -> String {
        let cause = match self.report(node) {
            Some(disk) if disk.is_stalled() => "has a stalled disk",
            Some(disk) if disk.is_full => "has a full disk",
            Some(disk) if !disk.failed_groups.is_empty() => "has a replica that is not running",
            Some(_) | None => "does not respond",
        };
        format!("node {node} {cause}")
    }

    /// Returns whether a node has been down for so long that a split should stop waiting for it. Copying the parent can
    /// itself stall or fill a disk, and would do so again after a restart. A split that blocks no customers therefore waits for
    /// such a disk until its node is lost. One that blocks customers does not wait for an unresponsive node at all.
    pub(in crate::reconciler) fn has_stalled_split(&self, node: u64, blocks_customers: bool) -> bool {
        let is_urgent = blocks_customers && !self.has_unwritable_disk(node);
        self.is_down_for(node, if is_urgent { 0 } else { self.config.split_node_timeout_seconds })
            && (blocks_customers || !self.has_unwritable_disk(node) || self.is_lost(node))
    }

    /// Returns whether a node has been down for `seconds`. A node is detected as unresponsive only after
    /// [`UNRESPONSIVE_AFTER`], which counts towards the period.
    pub(super) fn is_down_for(&self, node: u64, seconds: u64) -> bool {
        let period = Duration::from_secs(seconds);
        self.down_since.get(&node).is_some_and(|since| since.elapsed() + UNRESPONSIVE_AFTER >= period)
    }

    /// Returns whether all of a node's replicas are to be replaced. A node that responds through a relay is running, and the fault
    /// may as well be at this end of the link.
    fn is_lost(&self, node: u64) -> bool {
        let seconds = self.config.node_lost_after_seconds;
        let period = Duration::from_secs(seconds).max(UNRESPONSIVE_AFTER);
        self.is_down_for(node, seconds)
            && self.last_relayed_at.get(&node).is_none_or(|at| at.elapsed() >= period)
    }

    pub(super) fn node_state(&self, node: u64, clock_offsets_ms: &BTreeMap<u64, i64>) -> NodeState {
        let is_skewed =
            clock_offsets_ms.get(&node).is_some_and(|ms| ms.abs() > CLOCK_SKEW_MAX_NS / 1_000_000);
        let is_nearly_full = self.report(node).is_some_and(DiskReport::is_nearly_full);
        let mut attempts = self.replica_move_attempts.iter().filter(|((_, to), _)| *to == node);
        if self.is_lost(node) {
            NodeState::Lost
        } else if self.health_by_node.get(&node) == Some(&NodeHealth::Relayed) {
            NodeState::Relayed
        } else if self.is_down(node) {
            NodeState::Down
        } else if is_skewed || is_nearly_full || attempts.any(|(_, (count, _))| *count >= MOVE_ATTEMPTS_MAX) {
            NodeState::Unschedulable
        } else {
            NodeState::Up
        }
    }

    /// Returns the seconds for which an operator's placement is still kept, if there is such a hold.
    pub(super) fn placement_hold_remaining_seconds(&self) -> Option<u64> {
        self.manual_placement_hold
            .map(|(_, since)| self.config.placement_hold_seconds.saturating_sub(since.elapsed().as_secs()))
    }

    pub(super) fn settle_delay_remaining_seconds(&self) -> u64 {
        let elapsed = self.last_seen_conditions.as_ref().map_or(0, |(_, since)| since.elapsed().as_secs());
        self.config.stability_wait_seconds.saturating_sub(elapsed)
    }
}

pub(super) fn is_changing_replicas(shard: &ShardEntry) -> bool {
    sorted_ids(&shard.replica_nodes) != sorted_ids(&shard.desired_voters)
}
