//! Coalesced heartbeats: this node sends each follower node one heartbeat for all the idle groups that it
//! leads.
//!
//! A heartbeat from the Raft library wakes a dozen tasks per group and follower. While a group has no
//! traffic, a heartbeat only signals that the leader is alive, so the node sends one for all such groups and
//! followers record it outside the library.
//!
//! **Invariants.** A follower accepts the heartbeat only if it follows this leader in the same term, has had
//! contact with it within the lease, and has an identical, fully committed log. A group wakes and returns to
//! library heartbeats when a follower rejects a heartbeat or does not respond before the next is due, and
//! before the group accepts any write. Reads always confirm a quorum through the library.

use crate::codec;
use crate::types::{GroupId, IdleGroup};
use fen_net::{FrameKind, Link, NodeId};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The message kind of coalesced heartbeats. The response lists the groups that the follower rejects.
pub(crate) const COALESCED_HEARTBEAT_KIND: FrameKind = FrameKind(28);

/// The component that sends a group's heartbeats.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
enum HeartbeatSource {
    /// The Raft library.
    #[default]
    RaftLibrary,
    /// The node, coalesced with other idle groups.
    CoalescedByNode,
    /// The Raft library again, but a quorum may not have responded to it yet.
    RaftLibraryAwaitingQuorum,
}

/// The heartbeat state of a group on its leader. On other replicas the group is always awake.
#[derive(Clone, Default)]
pub(crate) struct HeartbeatActivity(Arc<HeartbeatActivityState>);

#[derive(Default)]
struct HeartbeatActivityState {
    heartbeat_source: watch::Sender<HeartbeatSource>,
    should_pause_heartbeats: AtomicBool,
    /// The followers whose append streams have left a commit index to the next heartbeat.
    followers_awaiting_commit: Mutex<BTreeSet<u64>>,
}

impl HeartbeatActivity {
    /// Returns whether the Raft library has a current view of its followers' acknowledgements.
    pub(crate) fn is_awake(&self) -> bool {
        *self.0.heartbeat_source.borrow() == HeartbeatSource::RaftLibrary
    }

    /// Returns whether the node sends the group's heartbeats.
    pub(crate) fn is_idle(&self) -> bool {
        *self.0.heartbeat_source.borrow() == HeartbeatSource::CoalescedByNode
    }

    /// Switches the group to coalesced heartbeats sent by the node.
    pub(crate) fn enter_idle(&self) {
        self.0.heartbeat_source.send_replace(HeartbeatSource::CoalescedByNode);
    }

    /// Switches heartbeats back to the Raft library. Returns whether the group was idle.
    pub(crate) fn wake(&self) -> bool {
        self.try_transition(HeartbeatSource::CoalescedByNode, HeartbeatSource::RaftLibraryAwaitingQuorum)
    }

    /// Marks the group as awake once the Raft library's view of its followers is current again.
    pub(crate) fn finish_waking(&self) {
        self.try_transition(HeartbeatSource::RaftLibraryAwaitingQuorum, HeartbeatSource::RaftLibrary);
    }

    /// Waits until the group is no longer idle.
    pub(crate) async fn wait_until_woken(&self) {
        drop(
            self.0
                .heartbeat_source
                .subscribe()
                .wait_for(|state| *state != HeartbeatSource::CoalescedByNode)
                .await,
        );
    }

    /// Returns whether this leader has currently paused its heartbeats; see [`crate::lease::should_pause_heartbeats`].
    pub(crate) fn should_pause_heartbeats(&self) -> bool {
        self.0.should_pause_heartbeats.load(Ordering::Relaxed)
    }

    pub(crate) fn set_heartbeats_paused(&self, should_pause_heartbeats: bool) {
        self.0.should_pause_heartbeats.store(should_pause_heartbeats, Ordering::Relaxed);
    }

    /// Records whether a follower's append stream has left its latest commit index to the next heartbeat.
    pub(crate) fn set_commit_deferred(&self, follower: u64, is_deferred: bool) {
        let mut followers = self.0.followers_awaiting_commit.lock();
        if is_deferred {
            followers.insert(follower);
        } else {
            followers.remove(&follower);
        }
    }

    /// Returns whether a commit index was left to the next heartbeat since the last call.
    pub(crate) fn take_deferred_commit(&self) -> bool {
        let mut followers = self.0.followers_awaiting_commit.lock();
        !std::mem::take(&mut *followers).is_empty()
    }

    fn try_transition(&self, from: HeartbeatSource, to: HeartbeatSource) -> bool {
        self.0.heartbeat_source.send_if_modified(|state| {
            let matches = *state == from;
            if matches {
                *state = to;
            }
            matches
        })
    }
}

/// The heartbeat schedule, which is aligned across all groups of a node.
#[derive(Clone, Copy)]
pub(crate) struct HeartbeatSchedule {
    pub(crate) start_time: Instant,
    pub(crate) interval: Duration,
}

impl HeartbeatSchedule {
    /// Returns the time until the next heartbeat.
    pub(crate) fn time_until_next_heartbeat(&self, from: Instant) -> Duration {
        let elapsed_ns =
            from.saturating_duration_since(self.start_time).as_nanos() % self.interval.as_nanos().max(1);
        self.interval.saturating_sub(Duration::from_nanos(u64::try_from(elapsed_ns).unwrap_or(0)))
    }
}

/// A node id and the address at which a group's replicas reach it.
pub(crate) type FollowerEndpoint = (NodeId, String);

type LocallyLedIdleGroups = BTreeMap<GroupId, (IdleGroup, HeartbeatActivity)>;

/// The idle groups that this node leads, indexed by follower.
#[derive(Default)]
pub(crate) struct IdleGroups(Mutex<BTreeMap<FollowerEndpoint, LocallyLedIdleGroups>>);

impl IdleGroups {
    /// Includes the group in the coalesced heartbeats to its followers until the returned guard is dropped.
    pub(crate) fn register_group(
        self: &Arc<Self>,
        idle: IdleGroup,
        activity: &HeartbeatActivity,
        followers: Vec<(FollowerEndpoint, Link)>,
        schedule: HeartbeatSchedule,
    ) -> IdleGroupRegistration {
        let mut by_follower = self.lock();
        for (follower, link) in &followers {
            let is_new = !by_follower.contains_key(follower);
            by_follower.entry(follower.clone()).or_default().insert(idle.group, (idle, activity.clone()));
            if is_new {
                tokio::spawn(self.clone().send_heartbeats(follower.clone(), link.clone(), schedule));
            }
        }
        drop(by_follower);
        let followers = followers.into_iter().map(|(follower, _)| follower).collect();
        IdleGroupRegistration { idle_groups: self.clone(), group: idle.group, followers }
    }

    /// Sends heartbeats to a follower for as long as it belongs to any idle group.
    async fn send_heartbeats(
        self: Arc<Self>,
        follower: FollowerEndpoint,
        link: Link,
        schedule: HeartbeatSchedule,
    ) {
        loop {
            tokio::time::sleep(schedule.time_until_next_heartbeat(Instant::now())).await;
            let Some(groups) = self.groups_of_follower(&follower) else { return };
            let idle: Vec<IdleGroup> = groups.iter().map(|(idle, _)| *idle).collect();
            // Time out well before the next heartbeat is due.
            let timeout = schedule.interval * 3 / 4;
            let response =
                link.call(COALESCED_HEARTBEAT_KIND, 0, codec::encode_idle_groups(&idle), timeout).await;
            let rejected = response.ok().and_then(|response| codec::decode_group_ids(response).ok());
            for (idle, activity) in &groups {
                if rejected.as_ref().is_none_or(|rejected| rejected.contains(&idle.group)) {
                    activity.wake();
                }
            }
        }
    }

    /// Returns a follower's idle groups. Removes the follower if it has none.
    fn groups_of_follower(&self, follower: &FollowerEndpoint) -> Option<Vec<(IdleGroup, HeartbeatActivity)>> {
        let mut by_follower = self.lock();
        let groups: Vec<_> = by_follower.get(follower)?.values().cloned().collect();
        if groups.is_empty() {
            by_follower.remove(follower);
            return None;
        }
        Some(groups)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<FollowerEndpoint, LocallyLedIdleGroups>> {
        self.0.lock()
    }
}

/// A guard that removes its group from the idle groups when dropped.
pub(crate) struct IdleGroupRegistration {
    idle_groups: Arc<IdleGroups>,
    group: GroupId,
    followers: Vec<FollowerEndpoint>,
}

impl Drop for IdleGroupRegistration {
    fn drop(&mut self) {
        let mut by_follower = self.idle_groups.lock();
        for follower in &self.followers {
            if let Some(groups) = by_follower.get_mut(follower) {
                groups.remove(&self.group);
            }
        }
    }
}
