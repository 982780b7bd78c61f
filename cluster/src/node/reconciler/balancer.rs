//! Decides when the balancer acts, and makes the moves that `directory/placement.rs` plans.
//!
//! **Invariants.** One thing moves at a time: a move starts only in a round in which the reconciler has nothing
//! else to do. The exception is the replacement of a lost replica, which waits only for other replica moves. A
//! replica moves by a change of the desired state, so the next leader finishes it. The timers are local to the
//! directory's leader and restart after a failover, which can only delay a move.

use super::{ReconcilerRound, sorted_ids};
use crate::config::BalancerConfig;
use crate::directory::placement::{
    ClusterPlacement, MovePurpose, NodeState, PlacedNode, PlacedShard, PlannedMove,
};
use crate::directory::{BalancerChange, Directory, DirectoryChange};
use crate::node::clocks::CLOCK_SKEW_MAX_NS;
use crate::node::plan::BalancerView;
use crate::node::router::ShardRouter;
use crate::peer_request::MembershipRequest;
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

/// The balancer's timers, which the directory's leader keeps between rounds.
pub(super) struct BalancerTimers {
    config: BalancerConfig,
    /// The time since which each unresponsive node has been so.
    down_since: BTreeMap<u64, Instant>,
    /// The conditions that must stay unchanged for the settling period before the balancer acts, and the time of
    /// their last change.
    last_seen_conditions: Option<(BalancerConditions, Instant)>,
    /// The revision of the current hold, and the time at which it was first seen. A hold keeps the balancer from
    /// changing an operator's placement.
    manual_placement_hold: Option<(u64, Instant)>,
    /// The number of attempts and the time of the last, by shard and target node.
    replica_move_attempts: BTreeMap<(u32, u64), (u32, Instant)>,
    last_move_at: Option<Instant>,
}

#[derive(PartialEq)]
struct BalancerConditions {
    /// Whether each node is unresponsive, and its zone.
    node_health_and_zones: Vec<(u64, bool, Option<String>)>,
    is_automatic: bool,
    is_run_requested: bool,
}

impl BalancerTimers {
    pub(super) fn new(config: BalancerConfig) -> Self {
        Self {
            config,
            down_since: BTreeMap::new(),
            last_seen_conditions: None,
            manual_placement_hold: None,
            replica_move_attempts: BTreeMap::new(),
            last_move_at: None,
        }
    }

    /// Updates the timers at the start of a round.
    pub(super) fn update_for_round(&mut self, router: &ShardRouter, directory: &Directory) {
        let (now, state) = (Instant::now(), &directory.balancer);
        let is_down = |node: &u64| *node != router.node().0 && router.clocks().is_unresponsive(*node);
        let since = |node: u64| (node, self.down_since.get(&node).copied().unwrap_or(now));
        self.down_since = directory.nodes.keys().copied().filter(is_down).map(since).collect();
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
    }

    pub(super) fn is_down(&self, node: u64) -> bool {
        self.down_since.contains_key(&node)
    }

    /// Returns whether a node has been down for so long that a split should stop waiting for it.
    pub(super) fn has_stalled_split(&self, node: u64) -> bool {
        self.is_down_for(node, self.config.split_node_timeout_seconds)
    }

    /// Returns whether a node has been down for `seconds`. A node is detected as unresponsive only after
    /// [`UNRESPONSIVE_AFTER`], which counts towards the period.
    fn is_down_for(&self, node: u64, seconds: u64) -> bool {
        let period = Duration::from_secs(seconds);
        self.down_since.get(&node).is_some_and(|since| since.elapsed() + UNRESPONSIVE_AFTER >= period)
    }

    fn node_state(&self, node: u64, clock_offsets_ms: &BTreeMap<u64, i64>) -> NodeState {
        let is_skewed =
            clock_offsets_ms.get(&node).is_some_and(|ms| ms.abs() > CLOCK_SKEW_MAX_NS / 1_000_000);
        let mut attempts = self.replica_move_attempts.iter().filter(|((_, to), _)| *to == node);
        if self.is_down_for(node, self.config.node_lost_after_seconds) {
            NodeState::Lost
        } else if self.is_down(node) {
            NodeState::Down
        } else if is_skewed || attempts.any(|(_, (count, _))| *count >= MOVE_ATTEMPTS_MAX) {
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

impl ReconcilerRound<'_> {
    /// Makes at most one move, and returns the state that `fen cluster rebalance --dry-run` shows.
    pub(super) async fn rebalance_one_step(&mut self) -> BalancerView {
        let (state, placement) = (&self.cluster_directory.balancer, self.current_placement());
        let waiting = self.waiting_reason();
        let finish = DirectoryChange::Balancer(BalancerChange::Finish { revision: state.revision });
        if self.balancer_timers.placement_hold_remaining_seconds() == Some(0) {
            self.try_change_directory(&finish).await;
        } else if state.is_automatic || state.is_run_requested {
            let is_free = waiting.is_none();
            match self.next_repair(&placement).or_else(|| is_free.then(|| placement.next_move())?) {
                Some(planned) => self.start_move(planned).await,
                None if is_free && state.is_run_requested => self.try_change_directory(&finish).await,
                None => {}
            }
        }
        let held = self.balancer_timers.placement_hold_remaining_seconds().map(|seconds| {
            format!("shards that an operator placed stay where they are for another {seconds} s")
        });
        BalancerView { placement, postponement_reason: waiting.or(held) }
    }

    /// Returns the reason why no optional move may start now.
    fn waiting_reason(&self) -> Option<String> {
        let state = &self.cluster_directory.balancer;
        let has_moving_shard = self.moving_shards().next().is_some();
        if !state.is_automatic && !state.is_run_requested {
            return Some("the balancer is paused".to_owned());
        }
        if state.manual_placement_hold.as_ref().is_some_and(|hold| hold.pins_all_shards) {
            let seconds = self.balancer_timers.placement_hold_remaining_seconds().unwrap_or(0);
            return Some(format!("an operator's placement is kept for another {seconds} s"));
        }
        if !self.pending_steps.is_empty()
            || has_moving_shard
            || !self.cluster_directory.departing_nodes.is_empty()
        {
            return Some("another change is in progress".to_owned());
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
        shards
            .filter(|shard| sorted_ids(&shard.replica_nodes) != sorted_ids(&shard.desired_voters))
            .map(|shard| shard.group)
    }

    /// Returns the next move that replaces a lost replica. While some shards are changing their replicas, only
    /// those are considered, because they may be waiting for the lost node.
    fn next_repair(&self, placement: &ClusterPlacement) -> Option<PlannedMove> {
        let moving: Vec<u32> = self.moving_shards().collect();
        placement.next_repair(|group| moving.is_empty() || moving.contains(&group))
    }

    fn current_placement(&self) -> ClusterPlacement {
        let (directory, offsets) = (self.cluster_directory, self.router.clocks().peer_offsets_ms());
        let node = |id: &u64| {
            let state = self.balancer_timers.node_state(*id, &offsets);
            let is_leaving = state == NodeState::Up && directory.departing_nodes.contains(id);
            let zone = directory.zone_of(*id).map(str::to_owned);
            (
                *id,
                PlacedNode { zone, availability: if is_leaving { NodeState::Unschedulable } else { state } },
            )
        };
        let hold = directory.balancer.manual_placement_hold.as_ref();
        let shards = directory.shards.iter().map(|shard| PlacedShard {
            group: shard.group,
            replica_nodes: shard.desired_voters.clone(),
            leader: self.leaders_by_group.get(&shard.group).copied(),
            is_pinned: hold.is_some_and(|hold| hold.pinned_groups.contains(&shard.group)),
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
        self.router.fetch_node_release(to, &entry.peer_address).await.is_ok()
            && self.router.has_disk_space(to).await
            && (planned.reason != MovePurpose::BalanceLeaderCounts
                || self.router.is_caught_up(to, GroupId(planned.group)).await)
            // An operator may have acted during this round.
            && self.router.directory().balancer.revision == self.cluster_directory.balancer.revision
    }
}
