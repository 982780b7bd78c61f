//! Decides when the balancer acts, and makes the moves that `directory/placement.rs` plans.
//!
//! **Invariants.** One thing moves at a time: a move starts only in a round in which the reconciler has nothing
//! else to do, apart from the shards that it skips for lack of a quorum. The exception is the replacement of a lost
//! replica, which waits only for other replica moves, and for each at most `lost_seconds`. A replica moves by a change
//! of the desired state, so the next leader finishes it. `balancer/timers.rs` decides when a node or a replica is lost.
//!
//! **Limits.** The progress of a snapshot transfer is not visible here. A move is therefore reverted only if its
//! target cannot start the replica, and only by the leader that started the move.

mod timers;

pub(super) use timers::BalancerTimers;

use super::ReconcilerRound;
use crate::directory::placement::{
    ClusterPlacement, MovePurpose, NodeState, PlacedNode, PlacedShard, PlannedMove,
};
use crate::directory::{BalancerChange, DirectoryChange};
use crate::disk_reports::DiskReport;
use crate::plan::BalancerView;
use crate::router::PEER_TIMEOUT;
use fen_api::wire;
use fen_base::peer_request::MembershipRequest;
use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::time::Duration;
use timers::{MOVE_ATTEMPTS_MAX, is_changing_replicas};
use tokio::time::Instant;

/// The minimum interval between two moves, so that their pauses do not add up for a client.
const BALANCER_MOVE_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// The minimum time that a move's target gets to start the replica, however low `lost_seconds` is.
const REPLICA_START_TIMEOUT_MIN: Duration = Duration::from_secs(15);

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
        let skipped = self.shards_without_quorum.iter();
        let shard_notes = skipped.map(|group| format!("shard {group} has no quorum, so it is not balanced"));
        let health_notes = self.balancer_timers.node_notes().chain(shard_notes).collect();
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
                if !self.current_voters(group).contains(&source_node) {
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
                || (!has_failed
                    && self.router.hosts_shard(NodeId(target), GroupId(group), PEER_TIMEOUT).await)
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
        let failed_groups = report.map_or_default(|disk| disk.failed_groups.clone());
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
            halted_groups: report.map_or_default(|disk| disk.halted_groups.clone()),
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
                if let Err(error) = self.send_membership_request(GroupId(group), None, request).await {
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
        let is_in_cooldown = is_transfer && disk.is_in_leadership_cooldown();
        let is_fit = disk.can_replicate(planned.group) && !disk.is_nearly_full() && !is_in_cooldown;
        // The report on which the move was planned can be a few seconds old.
        self.disk_reports.record(to.0, disk);
        is_fit
            && (!is_transfer || self.router.is_caught_up(to, GroupId(planned.group)).await)
            // An operator may have acted during this round.
            && self.router.directory().balancer.revision == self.cluster_directory.balancer.revision
    }
}
