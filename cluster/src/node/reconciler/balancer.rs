//! Decides when the balancer acts, and makes the moves that `directory/placement.rs` plans.
//!
//! **Invariants.** One thing moves at a time: a move starts only in a round in which the reconciler has nothing
//! else to do, apart from the shards that it skips for lack of a quorum. The exception is the replacement of a lost
//! replica, which waits only for other replica moves, and for each at most `lost_seconds`. A replica moves by a change
//! of the desired state, so the next leader finishes it. The timers are local to the directory's leader and restart
//! after a failover, which can only delay a move.
//! A node whose disk has stalled counts as down, from the time that it reports, and so does one whose disk is full. A
//! voter that has stopped or cannot start is replaced after the same delay as a node that is down, but on its own.
//!
//! **Limits.** The progress of a snapshot transfer is not visible here. A move is therefore reverted only if its
//! target cannot start the replica, and only by the leader that started the move.

#[cfg(test)]
mod tests;

use super::{ReconcilerRound, sorted_ids};
use crate::config::BalancerConfig;
use crate::directory::placement::{
    ClusterPlacement, DiskCapacity, MovePurpose, NodeState, PlacedNode, PlacedShard, PlannedMove,
};
use crate::directory::{BalancerChange, Directory, DirectoryChange, ShardEntry};
use crate::node::clocks::CLOCK_SKEW_MAX_NS;
use crate::node::disk_reports::{DiskReport, PeerDiskReports};
use crate::node::plan::BalancerView;
use crate::node::router::ShardRouter;
use crate::peer_request::MembershipRequest;
use fen_api::cluster_status::group_display_name;
use fen_api::wire;
use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The minimum interval between two moves, so that their pauses do not add up for a client.
const BALANCER_MOVE_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// A node is no longer chosen as a target once the same move to it has been tried this often. It may be
/// transferring the leadership back each time.
const MOVE_ATTEMPTS_MAX: u32 = 3;
/// How long an attempt is remembered.
const MOVE_ATTEMPT_TTL: Duration = Duration::from_mins(10);
/// The minimum time that a move's target gets to start the replica, however low `lost_seconds` is.
const REPLICA_START_TIMEOUT_MIN: Duration = Duration::from_secs(15);
/// How long a voter on a relayed node may fail every check before it is replaced, unless `lost_seconds` is shorter. An
/// election or a restart also fails a few.
const RELAYED_VOTER_LAG_MAX: Duration = Duration::from_mins(1);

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
pub(super) struct BalancerTimers {
    config: BalancerConfig,
    health_by_node: BTreeMap<u64, NodeHealth>,
    /// The time since which each node has not responded directly, or has had a stalled or full disk.
    down_since: BTreeMap<u64, Instant>,
    /// The time since which a node has reported that a replica has stopped or cannot start, by group and node.
    replica_failed_since: BTreeMap<(u32, u64), Instant>,
    /// The last time at which each of those nodes was known to respond through a relay.
    last_relayed_at: BTreeMap<u64, Instant>,
    /// The time since which a voter on a relayed node has not caught up with its leader, by shard and node.
    relayed_voter_lagging_since: BTreeMap<(u32, u64), Instant>,
    /// The conditions that must stay unchanged for the settling period before the balancer acts, and the time of
    /// their last change.
    last_seen_conditions: Option<(BalancerConditions, Instant)>,
    /// The revision of the current hold, and the time at which it was first seen. A hold keeps the balancer from
    /// changing an operator's placement.
    manual_placement_hold: Option<(u64, Instant)>,
    /// The number of attempts and the time of the last, by shard and target node.
    replica_move_attempts: BTreeMap<(u32, u64), (u32, Instant)>,
    last_move_at: Option<Instant>,
    /// The desired voters of each shard that is changing its replicas, and the time at which they were first seen.
    replica_changes: BTreeMap<u32, (Vec<u64>, Instant)>,
    /// The unfinished replica moves that this leader's balancer started, by shard, and the time since which the
    /// target has not been seen to run the replica.
    own_moves: BTreeMap<u32, (PlannedMove, Instant)>,
}

#[derive(PartialEq)]
struct BalancerConditions {
    /// Whether each node is down, and its zone.
    node_health_and_zones: Vec<(u64, bool, Option<String>)>,
    is_automatic: bool,
    is_run_requested: bool,
}

impl BalancerTimers {
    pub(super) fn new(config: BalancerConfig) -> Self {
        Self {
            config,
            health_by_node: BTreeMap::new(),
            down_since: BTreeMap::new(),
            replica_failed_since: BTreeMap::new(),
            last_relayed_at: BTreeMap::new(),
            relayed_voter_lagging_since: BTreeMap::new(),
            last_seen_conditions: None,
            manual_placement_hold: None,
            replica_move_attempts: BTreeMap::new(),
            last_move_at: None,
            replica_changes: BTreeMap::new(),
            own_moves: BTreeMap::new(),
        }
    }

    /// Updates the timers at the start of a round.
    pub(super) fn update_for_round(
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
    fn is_replica_lost(&self, group: u32, node: u64) -> bool {
        let period = Duration::from_secs(self.config.node_lost_after_seconds).max(UNRESPONSIVE_AFTER);
        self.replica_failed_since.get(&(group, node)).is_some_and(|since| since.elapsed() >= period)
    }

    /// Returns a node's report, if it responds directly.
    fn report(&self, node: u64) -> Option<&DiskReport> {
        self.health_by_node.get(&node)?.report()
    }

    /// Returns whether most of `nodes` respond directly and report that their replica of a group works.
    pub(super) fn has_working_quorum(&self, group: u32, nodes: &[u64]) -> bool {
        let reports = nodes.iter().filter_map(|node| self.report(*node));
        reports.filter(|disk| disk.can_replicate(group)).count() * 2 > nodes.len()
    }

    /// Returns the size of the largest reported replica of a shard.
    fn shard_bytes(&self, shard: &ShardEntry) -> u64 {
        let usages = shard.replica_nodes.iter().filter_map(|node| self.report(*node)?.usage.as_ref());
        usages.map(|usage| usage.stored_bytes(shard.group)).max().unwrap_or(0)
    }

    /// Returns the capacity of a node's disk once all copies to it are complete. A split copies the entire parent.
    fn disk_capacity(&self, node: u64, directory: &Directory) -> Option<DiskCapacity> {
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
    fn record_relayed_voter_check(&mut self, group: u32, node: u64, is_caught_up: bool) -> bool {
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
    fn is_change_overdue(&self, group: u32) -> bool {
        let timeout = Duration::from_secs(self.config.node_lost_after_seconds);
        self.replica_changes.get(&group).is_some_and(|(_, since)| since.elapsed() >= timeout)
    }

    /// Returns whether a node's disk was recently slow or is nearly full.
    pub(super) fn is_last_choice_as_leader(&self, node: u64) -> bool {
        self.report(node).is_some_and(|disk| disk.is_in_leadership_cooldown() || disk.is_nearly_full())
    }

    /// Returns whether a node does not respond directly, or has a stalled or full disk.
    pub(super) fn is_down(&self, node: u64) -> bool {
        self.down_since.contains_key(&node)
    }

    /// Returns whether a node responds, but its disk is stalled or full.
    pub(super) fn has_unwritable_disk(&self, node: u64) -> bool {
        self.report(node).is_some_and(|disk| !disk.is_writable())
    }

    /// Describes a node for which a step is waiting.
    pub(super) fn describe_outage(&self, node: u64) -> String {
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
    /// such a disk until its node is lost.
    pub(super) fn has_stalled_split(&self, node: u64, blocks_customers: bool) -> bool {
        self.is_down_for(node, self.config.split_node_timeout_seconds)
            && (blocks_customers || !self.has_unwritable_disk(node) || self.is_lost(node))
    }

    /// Returns whether a node has been down for `seconds`. A node is detected as unresponsive only after
    /// [`UNRESPONSIVE_AFTER`], which counts towards the period.
    fn is_down_for(&self, node: u64, seconds: u64) -> bool {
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

    fn node_state(&self, node: u64, clock_offsets_ms: &BTreeMap<u64, i64>) -> NodeState {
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
    fn placement_hold_remaining_seconds(&self) -> Option<u64> {
        self.manual_placement_hold
            .map(|(_, since)| self.config.placement_hold_seconds.saturating_sub(since.elapsed().as_secs()))
    }

    fn settle_delay_remaining_seconds(&self) -> u64 {
        let elapsed = self.last_seen_conditions.as_ref().map_or(0, |(_, since)| since.elapsed().as_secs());
        self.config.stability_wait_seconds.saturating_sub(elapsed)
    }
}

/// The time that the clock monitor needs to declare a node unresponsive.
const UNRESPONSIVE_AFTER: Duration = Duration::from_secs(5);

fn is_changing_replicas(shard: &ShardEntry) -> bool {
    sorted_ids(&shard.replica_nodes) != sorted_ids(&shard.desired_voters)
}

impl ReconcilerRound<'_> {
    /// Makes at most one move, and returns the state that `fen cluster rebalance --dry-run` shows.
    pub(super) async fn rebalance_one_step(&mut self) -> BalancerView {
        let (state, placement) = (&self.cluster_directory.balancer, self.current_placement());
        let waiting = self.waiting_reason();
        let finish = DirectoryChange::Balancer(BalancerChange::Finish { revision: state.revision });
        if self.balancer_timers.placement_hold_remaining_seconds() == Some(0) {
            self.try_change_directory(&finish).await;
        } else if let Some(failed) = self.find_failed_move().await {
            self.revert_move(failed, placement.target_after_failure(&failed)).await;
        } else if state.is_automatic || state.is_run_requested {
            let is_free = waiting.is_none();
            let mut repair = self.next_repair(&placement);
            if repair.is_none() {
                repair = self.next_repair_on_relayed_node(&placement).await;
            }
            match repair.or_else(|| is_free.then(|| placement.next_move())?) {
                Some(planned) => self.start_move(planned).await,
                None if is_free && state.is_run_requested => self.try_change_directory(&finish).await,
                None => {}
            }
        }
        let held = self.balancer_timers.placement_hold_remaining_seconds().map(|seconds| {
            format!("shards that an operator placed stay where they are for another {seconds} s")
        });
        let health_by_node = &self.balancer_timers.health_by_node;
        let node_notes = health_by_node.iter().filter_map(|(node, health)| health.note(*node));
        let skipped = self.shards_without_quorum.iter();
        let shard_notes = skipped.map(|group| format!("shard {group} has no quorum, so it is not balanced"));
        let health_notes = node_notes.chain(shard_notes).collect();
        BalancerView { placement, postponement_reason: waiting.or(held), health_notes }
    }

    /// Returns the reason why no optional move may start now.
    fn waiting_reason(&self) -> Option<String> {
        let state = &self.cluster_directory.balancer;
        if !state.is_automatic && !state.is_run_requested {
            return Some("the balancer is paused".to_owned());
        }
        if state.manual_placement_hold.as_ref().is_some_and(|hold| hold.pins_all_shards) {
            let seconds = self.balancer_timers.placement_hold_remaining_seconds().unwrap_or(0);
            return Some(format!("an operator's placement is kept for another {seconds} s"));
        }
        if let Some(step) = self.pending_steps.first() {
            return Some(format!("another change is in progress ({step})"));
        }
        if let Some(group) = self.moving_shards().next() {
            return Some(format!("shard {group} is changing its replicas"));
        }
        if let Some(node) = self.cluster_directory.departing_nodes.first() {
            return Some(format!("node {node} is being removed"));
        }
        let seconds = self.balancer_timers.settle_delay_remaining_seconds();
        (seconds > 0 && !state.is_run_requested)
            .then(|| format!("the cluster settles for another {seconds} s"))
    }

    /// Returns the shards that are changing their replicas and have a leader to do so.
    fn moving_shards(&self) -> impl Iterator<Item = u32> {
        let shards = self
            .cluster_directory
            .shards
            .iter()
            .filter(|shard| self.leaders_by_group.contains_key(&shard.group));
        shards.filter(|shard| is_changing_replicas(shard)).map(|shard| shard.group)
    }

    /// Returns the next move that replaces a lost replica. While some shards are changing their replicas, only
    /// those are considered, because they may be waiting for the lost node. Once all those changes are overdue,
    /// every shard is considered. The directory comes first, because its repair copies no data.
    fn next_repair(&self, placement: &ClusterPlacement) -> Option<PlannedMove> {
        if let Some(voters) = self.voters_by_group.get(&GroupId::DIRECTORY.0)
            && let Some(planned) =
                placement.next_directory_repair(&self.cluster_directory.directory_voters, voters)
        {
            return Some(planned);
        }
        let moving: Vec<u32> = self.moving_shards().collect();
        let is_unblocked = moving.iter().all(|group| self.balancer_timers.is_change_overdue(*group));
        let is_selected = |group: u32| is_unblocked || moving.contains(&group);
        // A node on which one replica is slow to catch up is the last choice for another.
        let mut preferred = placement.clone();
        for (id, node) in &mut preferred.nodes {
            let is_lagging = moving.iter().any(|group| self.lagging_learners_by_group.get(group) == Some(id));
            if is_lagging && node.availability == NodeState::Up {
                node.availability = NodeState::Unschedulable;
            }
        }
        preferred.next_repair(is_selected).or_else(|| placement.next_repair(is_selected))
    }

    /// Returns the replacement of a replica on a node that has responded only through a relay for `lost_seconds`. A voter that
    /// keeps up with its leader stays. Any other replica would stay behind, or wait for its promotion, until the link is repaired.
    async fn next_repair_on_relayed_node(&mut self, placement: &ClusterPlacement) -> Option<PlannedMove> {
        let lost_seconds = self.balancer_timers.config.node_lost_after_seconds;
        let relayed_nodes: Vec<u64> = self.balancer_timers.last_relayed_at.keys().copied().collect();
        for node in &relayed_nodes {
            if !self.balancer_timers.is_down_for(*node, lost_seconds) {
                continue;
            }
            let mut assumed = placement.clone();
            assumed.nodes.entry(*node).and_modify(|placed| placed.availability = NodeState::Lost);
            while let Some(planned) = self.next_repair(&assumed) {
                let PlannedMove { group, source_node, .. } = planned;
                let is_voter =
                    self.voters_by_group.get(&group).is_some_and(|voters| voters.contains(&source_node));
                if !is_voter {
                    return Some(planned);
                }
                let is_caught_up = self.router.is_caught_up(NodeId(source_node), GroupId(group)).await;
                if self.balancer_timers.record_relayed_voter_check(group, source_node, is_caught_up) {
                    return Some(planned);
                }
                assumed.shards.retain(|shard| shard.group != group);
            }
        }
        None
    }

    /// Returns one of the balancer's own moves whose target responds, but has not run the replica for
    /// `lost_seconds`. A replica that is receiving a snapshot is running.
    async fn find_failed_move(&mut self) -> Option<PlannedMove> {
        let timeout = Duration::from_secs(self.balancer_timers.config.node_lost_after_seconds)
            .max(REPLICA_START_TIMEOUT_MIN);
        let directory = self.cluster_directory;
        for (group, (planned, since)) in self.balancer_timers.own_moves.clone() {
            let (source, target) = (planned.source_node, planned.target_node);
            let can_revert = self.lagging_learners_by_group.get(&group) == Some(&target)
                && directory.nodes.contains_key(&source)
                && !directory.departing_nodes.contains(&source);
            if !can_revert {
                continue;
            }
            let has_failed =
                self.balancer_timers.report(target).is_some_and(|disk| disk.failed_groups.contains(&group));
            // A target that is down is replaced like any other lost replica.
            if self.balancer_timers.is_down(target)
                || (!has_failed && self.router.hosts_shard(NodeId(target), GroupId(group)).await)
            {
                self.balancer_timers.own_moves.insert(group, (planned, Instant::now()));
            } else if since.elapsed() >= timeout {
                return Some(planned);
            }
        }
        None
    }

    /// Assigns the replica of a failed move to node `to`, and marks the target as unfit. That node is usually the
    /// move's source, which is still a voter. If `to` is lost, the next repair chooses another target.
    async fn revert_move(&mut self, failed: PlannedMove, to: u64) {
        let PlannedMove { group, target_node, .. } = failed;
        tracing::warn!(
            shard = group,
            to = target_node,
            "the target cannot start the replica; reverting the move"
        );
        self.pending_steps.push(format!("shard {group}: reverting the move to node {target_node}"));
        let attempts = (MOVE_ATTEMPTS_MAX, Instant::now());
        self.balancer_timers.replica_move_attempts.insert((group, target_node), attempts);
        let revision = self.cluster_directory.balancer.revision;
        let change = BalancerChange::Move { revision, group, from: target_node, to };
        self.try_change_directory(&DirectoryChange::Balancer(change)).await;
    }

    /// Returns the voters that a group's leader has reported in this round.
    fn current_voters(&self, group: u32) -> &[u64] {
        self.voters_by_group.get(&group).map_or(&[][..], Vec::as_slice)
    }

    fn placed_node(&self, id: u64, clock_offsets_ms: &BTreeMap<u64, i64>) -> PlacedNode {
        let (directory, report) = (self.cluster_directory, self.balancer_timers.report(id));
        let state = self.balancer_timers.node_state(id, clock_offsets_ms);
        let failed_groups = report.map(|disk| disk.failed_groups.clone()).unwrap_or_default();
        // A node learns of new replicas from its replica of the directory.
        let lacks_directory = failed_groups.contains(&GroupId::DIRECTORY.0);
        let is_excluded =
            state == NodeState::Up && (lacks_directory || directory.departing_nodes.contains(&id));
        PlacedNode {
            zone: directory.zone_of(id).map(str::to_owned),
            availability: if is_excluded { NodeState::Unschedulable } else { state },
            is_in_leadership_cooldown: report.is_some_and(DiskReport::is_in_leadership_cooldown),
            is_disk_full: report.is_some_and(|disk| disk.is_full),
            disk: self.balancer_timers.disk_capacity(id, directory),
            failed_groups,
            halted_groups: report.map(|disk| disk.halted_groups.clone()).unwrap_or_default(),
        }
    }

    /// Returns the voters of a shard that are to be replaced because they are not running. A new replica that cannot
    /// start is left to [`Self::find_failed_move`], or to the operator who moved it.
    fn lost_voters(&self, group: u32) -> Vec<u64> {
        let voters = self.current_voters(group).iter().copied();
        voters.filter(|node| self.balancer_timers.is_replica_lost(group, *node)).collect()
    }

    pub(super) fn current_placement(&self) -> ClusterPlacement {
        let (directory, offsets) = (self.cluster_directory, self.router.clocks().peer_offsets_ms());
        let node = |id: &u64| (*id, self.placed_node(*id, &offsets));
        let hold = directory.balancer.manual_placement_hold.as_ref();
        let shards = directory.shards.iter().map(|shard| PlacedShard {
            group: shard.group,
            replica_nodes: shard.desired_voters.clone(),
            current_voters: self.current_voters(shard.group).to_vec(),
            leader: self.leaders_by_group.get(&shard.group).copied(),
            is_pinned: hold.is_some_and(|hold| hold.pinned_groups.contains(&shard.group)),
            size_bytes: self.balancer_timers.shard_bytes(shard),
            lost_voters: self.lost_voters(shard.group),
        });
        ClusterPlacement { nodes: directory.nodes.keys().map(node).collect(), shards: shards.collect() }
    }

    async fn start_move(&mut self, planned: PlannedMove) {
        self.pending_steps.push(planned.to_string());
        if self.balancer_timers.last_move_at.is_some_and(|at| at.elapsed() < BALANCER_MOVE_INTERVAL_MIN) {
            return;
        }
        let PlannedMove { group, source_node: from, target_node: to, reason } = planned;
        let earlier =
            self.balancer_timers.replica_move_attempts.get(&(group, to)).map_or(0, |(count, _)| *count);
        if self.is_move_target_ready(&planned).await {
            tracing::info!(shard = group, from, to, reason = reason.name(), "balancer move started");
            if reason == MovePurpose::BalanceLeaderCounts {
                let request = MembershipRequest::TransferLeadership(wire::NodeIds { ids: vec![to] });
                if let Err(error) = self.send_membership_request(GroupId(group), request).await {
                    tracing::warn!(shard = group, to, fault = %error, "leadership transfer failed");
                }
            } else {
                let revision = self.cluster_directory.balancer.revision;
                let change = BalancerChange::Move { revision, group, from, to };
                self.try_change_directory(&DirectoryChange::Balancer(change)).await;
                // If the change was rejected, the next round drops this entry.
                self.balancer_timers.own_moves.insert(group, (planned, Instant::now()));
            }
        }
        let now = Instant::now();
        self.balancer_timers.replica_move_attempts.insert((group, to), (earlier + 1, now));
        self.balancer_timers.last_move_at = Some(now);
    }

    /// Checks the target just before a move. A shard accepts no commands while it transfers its leadership,
    /// so that target must have caught up, too.
    async fn is_move_target_ready(&self, planned: &PlannedMove) -> bool {
        let to = NodeId(planned.target_node);
        let Some(entry) = self.cluster_directory.node_entry(to) else { return false };
        let Ok((_release, disk)) = self.router.probe_node(to, &entry.peer_address).await else {
            return false;
        };
        let is_transfer = planned.reason == MovePurpose::BalanceLeaderCounts;
        let is_unfit = disk.is_nearly_full() || (is_transfer && disk.is_in_leadership_cooldown());
        let is_fit = disk.can_replicate(planned.group) && !is_unfit;
        let is_measured = disk.usage.is_some();
        // The report on which the move was planned can be a few seconds old.
        self.disk_reports.record(to.0, disk);
        is_fit
            // Release 0.3.0 reports neither its disk's usage nor a full disk.
            && (is_measured || self.router.has_disk_space(to).await)
            && (!is_transfer || self.router.is_caught_up(to, GroupId(planned.group)).await)
            // An operator may have acted during this round.
            && self.router.directory().balancer.revision == self.cluster_directory.balancer.revision
    }
}
