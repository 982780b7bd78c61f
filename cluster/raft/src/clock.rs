//! A member's clock: heartbeats where it leads, the library's ticks while it hears no leader, and otherwise nothing.
//!
//! The library looks at the time every few milliseconds on every member of every group. That is for heartbeats and for elections
//! alone: who leads needs only the first, and no election is due while a leader is heard. So a node whose groups have nothing to do
//! hardly takes up a processor. All groups of a node send their heartbeats at the same moments, and those without traffic leave them to
//! the node ([`IdleGroups`]).
//!
//! **Invariants.** Ticks run again before the earliest moment at which the library would stand for election, so no election is later
//! than with ticks alone. The library decides about it, by its own measure. A leader that no majority answers is quiet by turns.

use crate::adapter::Adapter;
use crate::idle::{self, Activity, Follower, IdleGroups, HeartbeatSchedule};
use crate::lease::{self, LeaderContact};
use crate::context::RaftTiming;
use crate::types::{GroupId, IdleGroup, LogId, LogPosition, Peer, Types};
use fen_net::{StreamKind, Link, Links, NodeId};
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, Raft, RaftMetrics, ServerState};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Where nothing was written for so long, a group is idle. Where it cannot be, heartbeats come half as often, if two of them still fit
/// into the leader's lease.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// So often the library of an idle group sends a heartbeat all the same, so that one that stands still is noticed.
const LIBRARY_HEARTBEAT: Duration = Duration::from_secs(1);

/// A member's clock, and what it needs.
pub(crate) struct HeartbeatClock {
    pub(crate) group: GroupId,
    pub(crate) raft: Raft<Types, Adapter>,
    pub(crate) leader_contact: LeaderContact,
    pub(crate) activity: Activity,
    pub(crate) idle_groups: Arc<IdleGroups>,
    pub(crate) links: Links,
    pub(crate) timing: RaftTiming,
    pub(crate) disk_stalled: watch::Receiver<bool>,
}

impl HeartbeatClock {
    /// Keeps a group's time on this node until the group stops.
    pub(crate) async fn run_until_stopped(mut self) {
        self.run().await;
        self.activity.wake();
        self.activity.finish_waking();
    }

    async fn run(&mut self) {
        let active_interval = Duration::from_millis(self.timing.heartbeat_ms);
        // The library counts the shortest wait from the end of the leader's lease, which lasts as long as the longest one.
        let lease = self.leader_contact.lease;
        let election_timeouts = [self.timing.election_ms_min, self.timing.election_ms_max].map(Duration::from_millis);
        let idle_interval = (active_interval * 2).min(lease / 2).max(active_interval);
        let (mut server, metrics) = (self.raft.server_metrics(), self.raft.metrics());
        let (mut last_seen_index, mut written_at) = (None, Instant::now());
        // Since when the library of this leader sends heartbeats.
        let mut awake_since = None;
        let mut election_timeout = lease;
        loop {
            let is_leader = server.borrow_and_update().state == ServerState::Leader;
            let last_index = metrics.borrow_watched().last_log_index;
            if last_index != last_seen_index {
                (last_seen_index, written_at) = (last_index, Instant::now());
            }
            let is_idle = written_at.elapsed() >= IDLE_AFTER;
            let schedule = HeartbeatSchedule { origin: self.leader_contact.origin, interval: if is_idle { idle_interval } else { active_interval } };
            let is_disk_stalled = *self.disk_stalled.borrow_and_update();
            let since_contact = self.leader_contact.elapsed();
            if since_contact.is_some_and(|since_contact| since_contact < lease) {
                election_timeout = self.leader_contact.tick_delay(election_timeouts[0], election_timeouts[1]);
            }
            let since_contact = since_contact.filter(|since_contact| *since_contact < election_timeout);
            // While the disk keeps a group waiting, its clock rests. Ticks would pile up until there is no room for the one that the
            // library sends to itself: then it would stand still for ever.
            self.raft.runtime_config().tick(!is_disk_stalled && !is_leader && since_contact.is_none());
            if is_leader && !is_disk_stalled {
                if is_idle && let Some((idle, followers)) = self.idle_group() {
                    if !self.stay_idle(idle, followers, schedule).await {
                        return;
                    }
                    (written_at, awake_since) = (Instant::now(), None);
                    continue;
                }
                if !self.send_heartbeat(*awake_since.get_or_insert_with(Instant::now)).await {
                    return;
                }
            } else {
                awake_since = None;
                self.activity.finish_waking();
            }
            let now = Instant::now();
            let pause = match since_contact {
                Some(since_contact) if !is_leader && since_contact < lease => {
                    let remaining = lease.saturating_sub(since_contact);
                    remaining + HeartbeatSchedule { interval: active_interval, ..schedule }.until_next(now + remaining)
                }
                Some(since_contact) if !is_leader => election_timeout.saturating_sub(since_contact),
                _ => schedule.until_next(now),
            };
            tokio::select! {
                changed = server.changed() => if changed.is_err() { return },
                changed = self.disk_stalled.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Sends a heartbeat, unless it is this leader's turn to be quiet. Says whether the library still runs.
    async fn send_heartbeat(&self, awake_since: Instant) -> bool {
        let (lease, active_interval) = (self.leader_contact.lease, Duration::from_millis(self.timing.heartbeat_ms));
        let metrics = self.raft.metrics();
        let (is_ready, since_ack) = {
            let metrics = metrics.borrow_watched();
            (is_ready(&metrics, lease), time_since_quorum_ack(&metrics))
        };
        if is_ready || awake_since.elapsed() >= lease {
            self.activity.finish_waking();
        }
        let since_ack = since_ack.unwrap_or(Duration::MAX).min(awake_since.elapsed());
        let is_quiet = lease::is_quiet(since_ack, lease, 2 * lease + active_interval);
        self.activity.set_quiet(is_quiet);
        is_quiet || self.raft.trigger().heartbeat().await.is_ok()
    }

    /// What followers can agree with, and their nodes, where all of them have the whole log and know how to.
    fn idle_group(&self) -> Option<(IdleGroup, Vec<(Follower, Link)>)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let local_id = metrics.id;
        let committed = metrics.cluster_committed.filter(|committed| metrics.last_log_index == Some(committed.index))?;
        let is_caught_up = |(node, matching): (&u64, &Option<LogId>)| *node == local_id || *matching == Some(committed);
        let is_acked = time_since_quorum_ack(&metrics).is_some_and(|elapsed| elapsed < self.leader_contact.lease);
        let membership = &metrics.membership_config;
        if !is_acked
            || !membership.voter_ids().any(|voter| voter == local_id)
            || !metrics.replication.iter().flatten().all(is_caught_up)
        {
            return None;
        }
        let follower = |(node, peer): (&u64, &Peer)| {
            let node = NodeId(*node);
            ((node, peer.address.clone()), self.links.link(node, &peer.address, StreamKind::Control))
        };
        let followers: Vec<_> = membership.nodes().filter(|(node, _)| **node != local_id).map(follower).collect();
        let idle = IdleGroup { group: self.group, term: metrics.current_term, end: LogPosition::of(committed) };
        followers.iter().all(|(_, link)| link.protocol() >= idle::MIN_PROTOCOL_VERSION).then_some((idle, followers))
    }

    /// Leaves the heartbeats to the node until something happens to the group. Says whether the library still runs.
    async fn stay_idle(&mut self, idle: IdleGroup, followers: Vec<(Follower, Link)>, schedule: HeartbeatSchedule) -> bool {
        let (mut server, metrics) = (self.raft.server_metrics(), self.raft.metrics());
        if server.borrow_and_update().state != ServerState::Leader {
            return true;
        }
        self.activity.enter_idle();
        let entry = self.idle_groups.add(idle, &self.activity, followers, schedule);
        let is_running = loop {
            let sent_at = Instant::now();
            if self.raft.trigger().heartbeat().await.is_err() {
                break false;
            }
            tokio::select! {
                changed = server.changed() => break changed.is_ok(),
                changed = self.disk_stalled.changed() => break changed.is_ok(),
                () = self.activity.wait_until_woken() => break true,
                () = tokio::time::sleep(LIBRARY_HEARTBEAT) => {}
            }
            let since_ack = time_since_quorum_ack(&metrics.borrow_watched());
            if since_ack.is_none_or(|elapsed| elapsed > sent_at.elapsed()) {
                break true;
            }
        };
        drop(entry);
        self.activity.wake();
        tracing::debug!(group = self.group.0, "an idle group wakes");
        is_running
    }
}

/// How long ago the library sent what a majority has answered last; none has yet is `None`.
fn time_since_quorum_ack(metrics: &RaftMetrics<Types>) -> Option<Duration> {
    if metrics.membership_config.voter_ids().eq([metrics.id]) {
        return Some(Duration::ZERO);
    }
    metrics.last_quorum_acked.as_ref().map(|at| at.elapsed())
}

/// Whether the library takes something in at once, or says at once why not: a leader waits for a majority's answer first.
pub(crate) fn is_ready(metrics: &RaftMetrics<Types>, lease: Duration) -> bool {
    let is_acked = time_since_quorum_ack(metrics).is_some_and(|elapsed| elapsed < lease / 2);
    is_acked || metrics.state != ServerState::Leader || metrics.running_state.is_err()
}
