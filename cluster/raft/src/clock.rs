//! A replica's timer: sends heartbeats while it is leader, allows elections while it has no contact with a leader, and
//! otherwise sleeps.
//!
//! The Raft library's own timers would wake every replica of every group. But no election is due while a leader is in
//! contact. A node with idle groups therefore uses almost no CPU. All groups on a node send their heartbeats
//! at the same instants, and groups without traffic delegate them to the node ([`IdleGroups`]).
//! A busy group omits a heartbeat if all its followers have just acknowledged other requests.
//!
//! Learners hold no elections, so they get no coalesced heartbeats. Every node is a learner of the
//! cluster directory, whose leader would otherwise exchange messages with all nodes at the heartbeat rate.
//! It also omits most of the library's heartbeats to them ([`crate::learner_pacing`]).
//!
//! **Invariants.** Elections are allowed from the earliest time at which the library would start one, so none
//! is delayed, unless the replica is blocked on its disk. The library makes that
//! decision using its own timers. A leader that gets no response from a quorum for a second periodically suspends its
//! heartbeats. Omitting heartbeats leaves no follower without contact for longer than a group without writes does. A leader
//! whose disk falls a second behind a quorum of followers transfers its leadership ([`DurabilityLag`]).

use crate::adapter::StateMachineAdapter;
use crate::context::RaftTiming;
use crate::durability_lag::{DURABILITY_LAG_MAX, DurabilityLag, LastSlowDiskTransfer};
use crate::idle::{FollowerEndpoint, HeartbeatActivity, HeartbeatSchedule, IdleGroups};
use crate::lease::{self, LeaderContact};
use crate::tail::SharedLogTail;
use crate::types::{GroupId, IdleGroup, LogId, LogPosition, Peer, RaftTypes};
use fen_net::{Link, LinkPool, NodeId, StreamKind};
use fen_store::disk_space::DiskSpace;
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, Raft, RaftMetrics, ServerState};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// A group is idle after this long without writes. If it cannot enter idle mode, its heartbeat rate is
/// halved, provided that two heartbeats still fit into the leader's lease.
const GROUP_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval at which an idle group still sends a heartbeat through the library, so that a stalled Raft
/// instance is detected.
const IDLE_RAFT_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// That heartbeat goes to every replica, so a group with many, which is the cluster directory, waits one interval for each
/// this many.
const REPLICAS_PER_IDLE_INTERVAL: usize = 8;
/// The limit on those intervals. A learner that restarts learns of the leader from this heartbeat.
const IDLE_INTERVALS_MAX: u32 = 4;

fn idle_raft_heartbeat_interval(replica_count: usize) -> Duration {
    let intervals = u32::try_from(replica_count / REPLICAS_PER_IDLE_INTERVAL).unwrap_or(u32::MAX);
    IDLE_RAFT_HEARTBEAT_INTERVAL * intervals.clamp(1, IDLE_INTERVALS_MAX)
}

/// A replica's timer and its dependencies.
pub(crate) struct HeartbeatTimer {
    pub(crate) group: GroupId,
    pub(crate) raft: Raft<RaftTypes, StateMachineAdapter>,
    pub(crate) leader_contact: LeaderContact,
    pub(crate) heartbeat_activity: HeartbeatActivity,
    pub(crate) idle_groups: Arc<IdleGroups>,
    pub(crate) peer_connections: LinkPool,
    pub(crate) timing: RaftTiming,
    pub(crate) disk_stalled: watch::Receiver<bool>,
    pub(crate) is_election_enabled: watch::Receiver<bool>,
    pub(crate) disk_space: DiskSpace,
    pub(crate) log_tail: Arc<SharedLogTail>,
    pub(crate) durability_lag: DurabilityLag,
    /// The last term whose leadership this replica transferred because of its disk.
    pub(crate) yielded_term: Option<u64>,
    pub(crate) last_slow_disk_transfer: LastSlowDiskTransfer,
}

impl HeartbeatTimer {
    /// Runs the group's timer on this node until the group stops.
    pub(crate) async fn run_until_stopped(mut self) {
        self.run().await;
        self.heartbeat_activity.wake();
        self.heartbeat_activity.finish_waking();
    }

    async fn run(&mut self) {
        let active_interval = Duration::from_millis(self.timing.heartbeat_ms);
        // The library measures the minimum election timeout from the end of the leader's lease, which equals
        // the maximum election timeout.
        let lease = self.leader_contact.lease_duration;
        let election_timeouts = [self.timing.election_timeout_ms_min, self.timing.election_timeout_ms_max]
            .map(Duration::from_millis);
        let idle_interval = (active_interval * 2).min(lease / 2).max(active_interval);
        let (mut server, metrics) = (self.raft.server_metrics(), self.raft.metrics());
        let (mut last_seen_index, mut written_at) = (None, Instant::now());
        // The time since which this leader has been sending heartbeats through the library.
        let mut awake_since = None;
        let mut election_timeout = lease;
        loop {
            let (is_leader, is_voter) = {
                let server = server.borrow_and_update();
                let is_voter = server.membership_config.voter_ids().any(|voter| voter == server.id);
                (server.state == ServerState::Leader, is_voter)
            };
            let last_index = metrics.borrow_watched().last_log_index;
            if last_index != last_seen_index {
                (last_seen_index, written_at) = (last_index, Instant::now());
            }
            let is_idle = written_at.elapsed() >= GROUP_IDLE_TIMEOUT;
            let schedule = HeartbeatSchedule {
                start_time: self.leader_contact.node_start_time,
                interval: if is_idle { idle_interval } else { active_interval },
            };
            let is_disk_stalled = *self.disk_stalled.borrow_and_update();
            let since_contact = self.leader_contact.time_since_contact();
            if since_contact.is_some_and(|since_contact| since_contact < lease) {
                election_timeout =
                    self.leader_contact.election_delay(election_timeouts[0], election_timeouts[1]);
            }
            let since_contact = since_contact.filter(|since_contact| *since_contact < election_timeout);
            // A replica with a full backlog rejects heartbeats, so their absence does not mean that its leader is gone.
            let may_campaign =
                is_voter && !is_leader && since_contact.is_none() && !self.leader_contact.backlog.is_full();
            // A replica that is blocked on its disk cannot store its own vote.
            let may_campaign =
                *self.is_election_enabled.borrow_and_update() && may_campaign && !is_disk_stalled;
            // Each call wakes the library.
            if self.raft.runtime_config().is_elect_enabled() != may_campaign {
                self.raft.runtime_config().elect(may_campaign);
            }
            let is_disk_behind = is_leader && self.yield_leadership_if_disk_lags().await;
            if is_leader && !is_disk_stalled {
                if is_idle
                    && !is_disk_behind
                    && let Some((idle, followers)) = self.idle_state_and_voter_links()
                {
                    if !self.run_idle_until_woken(idle, followers, schedule).await {
                        return;
                    }
                    (written_at, awake_since) = (Instant::now(), None);
                    continue;
                }
                // Shorter than the interval, so that the previous heartbeat does not count as a recent request.
                let ack_age_max = idle_interval.saturating_sub(schedule.interval) * 4 / 5;
                if !self.send_heartbeat(*awake_since.get_or_insert_with(Instant::now), ack_age_max).await {
                    return;
                }
            } else {
                awake_since = None;
                self.heartbeat_activity.finish_waking();
            }
            let now = Instant::now();
            let pause = match since_contact {
                Some(since_contact) if !is_leader && since_contact < lease => {
                    let remaining = lease.saturating_sub(since_contact);
                    remaining
                        + HeartbeatSchedule { interval: active_interval, ..schedule }
                            .time_until_next_heartbeat(now + remaining)
                }
                Some(since_contact) if !is_leader => election_timeout.saturating_sub(since_contact),
                _ => schedule.time_until_next_heartbeat(now),
            };
            tokio::select! {
                changed = server.changed() => if changed.is_err() { return },
                changed = self.disk_stalled.changed() => if changed.is_err() { return },
                Ok(()) = self.is_election_enabled.changed() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Transfers the leadership to the most advanced voter if a committed entry has been missing from this node's disk
    /// for too long. Returns whether one is missing.
    async fn yield_leadership_if_disk_lags(&mut self) -> bool {
        let committed = self.log_tail.last_committed();
        let durable = committed.and_then(|committed| self.log_tail.last_durable_through(committed));
        let [committed, durable] =
            [committed, durable].map(|position| position.map(|position| position.index));
        let Some(lag) = self.durability_lag.observe(committed, durable) else { return false };
        // With a full disk, the node chooses the successor, because the followers may have no space for a vote.
        if lag < DURABILITY_LAG_MAX.max(self.leader_contact.lease_duration) || self.disk_space.has_waiters() {
            return true;
        }
        let metrics = self.raft.metrics();
        let (term, successor) = {
            let metrics = metrics.borrow_watched();
            (metrics.current_term, most_advanced_voter(&metrics))
        };
        if let Some(to) = successor
            && self.yielded_term != Some(term)
        {
            self.yielded_term = Some(term);
            self.last_slow_disk_transfer.record();
            tracing::warn!(group = self.group.0, to, "slow disk: transferring leadership to another replica");
            // If Raft has stopped, the caller's loop ends.
            let _stopped = self.raft.trigger().transfer_leader(to).await;
        }
        true
    }

    /// Sends a heartbeat, unless this leader is in a quiet period or every follower has acknowledged a request that
    /// was sent within `ack_age_max`. Returns whether the Raft instance is still running.
    async fn send_heartbeat(&self, awake_since: Instant, ack_age_max: Duration) -> bool {
        let (lease, active_interval) =
            (self.leader_contact.lease_duration, Duration::from_millis(self.timing.heartbeat_ms));
        let metrics = self.raft.metrics();
        let (can_respond_without_waiting, since_ack, is_recently_acked) = {
            let metrics = metrics.borrow_watched();
            (
                can_respond_without_waiting(&metrics, lease),
                time_since_quorum_ack(&metrics),
                is_acked_by_all_within(&metrics, ack_age_max),
            )
        };
        if can_respond_without_waiting || awake_since.elapsed() >= lease {
            self.heartbeat_activity.finish_waking();
        }
        let since_ack = since_ack.unwrap_or(Duration::MAX).min(awake_since.elapsed());
        let should_pause_heartbeats =
            lease::should_pause_heartbeats(since_ack, lease, 2 * lease + active_interval);
        self.heartbeat_activity.set_heartbeats_paused(should_pause_heartbeats);
        let is_redundant = !self.heartbeat_activity.take_deferred_commit() && is_recently_acked;
        should_pause_heartbeats || is_redundant || self.raft.trigger().heartbeat().await.is_ok()
    }

    /// Returns the idle state for the other voters to confirm, and their links, if they all have the complete
    /// log.
    fn idle_state_and_voter_links(&self) -> Option<(IdleGroup, Vec<(FollowerEndpoint, Link)>)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let local_id = metrics.id;
        let committed =
            metrics.cluster_committed.filter(|committed| metrics.last_log_index == Some(committed.index))?;
        let membership = &metrics.membership_config;
        let is_follower = |node: u64| node != local_id && membership.voter_ids().any(|voter| voter == node);
        let is_caught_up =
            |(node, matching): (&u64, &Option<LogId>)| !is_follower(*node) || *matching == Some(committed);
        let is_acked = time_since_quorum_ack(&metrics)
            .is_some_and(|elapsed| elapsed < self.leader_contact.lease_duration);
        if !is_acked
            || !membership.voter_ids().any(|voter| voter == local_id)
            || !metrics.replication.iter().flatten().all(is_caught_up)
        {
            return None;
        }
        let follower = |(node, peer): (&u64, &Peer)| {
            let node = NodeId(*node);
            (
                (node, peer.address.clone()),
                self.peer_connections.link_to(node, &peer.address, StreamKind::Control),
            )
        };
        let followers: Vec<_> =
            membership.nodes().filter(|(node, _)| is_follower(**node)).map(follower).collect();
        let idle = IdleGroup {
            group: self.group,
            term: metrics.current_term,
            last_log_position: LogPosition::from_log_id(committed),
        };
        Some((idle, followers))
    }

    /// Delegates heartbeats to the node until the group becomes active. Returns whether the Raft instance is
    /// still running.
    async fn run_idle_until_woken(
        &mut self,
        idle: IdleGroup,
        followers: Vec<(FollowerEndpoint, Link)>,
        schedule: HeartbeatSchedule,
    ) -> bool {
        let (mut server, metrics) = (self.raft.server_metrics(), self.raft.metrics());
        if server.borrow_and_update().state != ServerState::Leader {
            return true;
        }
        let interval =
            idle_raft_heartbeat_interval(server.borrow_watched().membership_config.nodes().count());
        self.heartbeat_activity.enter_idle();
        let entry = self.idle_groups.register_group(idle, &self.heartbeat_activity, followers, schedule);
        let is_running = loop {
            let sent_at = Instant::now();
            if self.raft.trigger().heartbeat().await.is_err() {
                break false;
            }
            tokio::select! {
                changed = server.changed() => break changed.is_ok(),
                changed = self.disk_stalled.changed() => break changed.is_ok(),
                () = self.heartbeat_activity.wait_until_woken() => break true,
                () = tokio::time::sleep(interval) => {}
            }
            let since_ack = time_since_quorum_ack(&metrics.borrow_watched());
            if since_ack.is_none_or(|elapsed| elapsed > sent_at.elapsed()) {
                break true;
            }
        };
        drop(entry);
        self.heartbeat_activity.wake();
        tracing::debug!(group = self.group.0, "idle group became active");
        is_running
    }
}

/// Returns the other voter that has acknowledged the most entries.
fn most_advanced_voter(metrics: &RaftMetrics<RaftTypes>) -> Option<u64> {
    let replication = metrics.replication.as_ref()?;
    let others = metrics.membership_config.voter_ids().filter(|voter| *voter != metrics.id);
    others.max_by_key(|voter| replication.get(voter).copied().flatten().map(|matching| matching.index))
}

/// Returns the time since the library sent the last message that a quorum acknowledged, or `None` if there is
/// none yet.
fn time_since_quorum_ack(metrics: &RaftMetrics<RaftTypes>) -> Option<Duration> {
    if metrics.membership_config.voter_ids().eq([metrics.id]) {
        return Some(Duration::ZERO);
    }
    metrics.last_quorum_acked.as_ref().map(|at| at.elapsed())
}

/// Returns whether every other replica has acknowledged a request that was sent less than `age_max` ago.
fn is_acked_by_all_within(metrics: &RaftMetrics<RaftTypes>, age_max: Duration) -> bool {
    metrics.heartbeat.as_ref().is_some_and(|acks| {
        let mut others = acks.iter().filter(|(node, _)| **node != metrics.id);
        others.all(|(_, sent_at)| sent_at.as_ref().is_some_and(|sent_at| sent_at.elapsed() < age_max))
    })
}

/// Returns whether the library would accept or reject a request immediately. A leader first waits for an
/// acknowledgement from a quorum.
pub(crate) fn can_respond_without_waiting(metrics: &RaftMetrics<RaftTypes>, lease: Duration) -> bool {
    let is_acked = time_since_quorum_ack(metrics).is_some_and(|elapsed| elapsed < lease / 2);
    is_acked || metrics.state != ServerState::Leader || metrics.running_state.is_err()
}
