//! One heartbeat for all idle groups that this node leads, to each node that follows any of them.
//!
//! A heartbeat of the library wakes a dozen tasks for each group and follower. While a group has no traffic there is nothing to hear but
//! that its leader lives: its node says so for all such groups at once, and followers note it beside the library.
//!
//! **Invariants.** A follower agrees only if it follows this leader in the same term, heard it within its lease, and has the same log, all
//! of it committed. A group wakes, and its library speaks again, when a follower does not agree or does not answer before the next
//! heartbeat is due, and before it takes anything in. Reads ask a majority by way of the library in any case.

use crate::codec;
use crate::types::{GroupId, IdleGroup};
use fen_net::{Kind, Link, NodeId};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// Of these heartbeats; answered by the groups that a follower does not agree about.
pub(crate) const KIND: Kind = Kind(28);
/// The protocol that has them.
pub(crate) const MIN_PROTOCOL_VERSION: u16 = 5;

/// Who sends a group's heartbeats.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
enum HeartbeatSource {
    /// The library.
    #[default]
    Awake,
    /// The node.
    Idle,
    /// The library again; a majority may not have answered it yet.
    Waking,
}

/// How a group's leader keeps in touch with its members. Elsewhere a group is awake.
#[derive(Clone, Default)]
pub(crate) struct Activity(Arc<ActivityState>);

#[derive(Default)]
struct ActivityState {
    state: watch::Sender<HeartbeatSource>,
    is_quiet: AtomicBool,
}

impl Activity {
    /// Whether the library knows what its followers have heard.
    pub(crate) fn is_awake(&self) -> bool {
        *self.0.state.borrow() == HeartbeatSource::Awake
    }

    /// Whether the node sends the group's heartbeats.
    pub(crate) fn is_idle(&self) -> bool {
        *self.0.state.borrow() == HeartbeatSource::Idle
    }

    /// From now on the node sends the group's heartbeats.
    pub(crate) fn enter_idle(&self) {
        self.0.state.send_replace(HeartbeatSource::Idle);
    }

    /// The library is to send them again. Says whether the node did until now.
    pub(crate) fn wake(&self) -> bool {
        self.transition(HeartbeatSource::Idle, HeartbeatSource::Waking)
    }

    /// The library knows by itself again.
    pub(crate) fn finish_waking(&self) {
        self.transition(HeartbeatSource::Waking, HeartbeatSource::Awake);
    }

    /// Waits until the group is not idle.
    pub(crate) async fn wait_until_woken(&self) {
        drop(self.0.state.subscribe().wait_for(|state| *state != HeartbeatSource::Idle).await);
    }

    /// Whether this leader sends no heartbeats at the moment, see [`crate::lease::is_quiet`].
    pub(crate) fn is_quiet(&self) -> bool {
        self.0.is_quiet.load(Ordering::Relaxed)
    }

    pub(crate) fn set_quiet(&self, is_quiet: bool) {
        self.0.is_quiet.store(is_quiet, Ordering::Relaxed);
    }

    fn transition(&self, from: HeartbeatSource, to: HeartbeatSource) -> bool {
        self.0.state.send_if_modified(|state| {
            let matches = *state == from;
            if matches {
                *state = to;
            }
            matches
        })
    }
}

/// When heartbeats are sent: at the same moments for all groups of a node.
#[derive(Clone, Copy)]
pub(crate) struct HeartbeatSchedule {
    pub(crate) origin: Instant,
    pub(crate) interval: Duration,
}

impl HeartbeatSchedule {
    /// How long it is to the next of them.
    pub(crate) fn until_next(&self, from: Instant) -> Duration {
        let elapsed_ns = from.saturating_duration_since(self.origin).as_nanos() % self.interval.as_nanos().max(1);
        self.interval.saturating_sub(Duration::from_nanos(u64::try_from(elapsed_ns).unwrap_or(0)))
    }
}

/// A node, and where a group's members reach it.
pub(crate) type Follower = (NodeId, String);

type LedGroups = BTreeMap<GroupId, (IdleGroup, Activity)>;

/// The idle groups that this node leads, by who follows them.
#[derive(Default)]
pub(crate) struct IdleGroups(Mutex<BTreeMap<Follower, LedGroups>>);

impl IdleGroups {
    /// From now on the group's followers hear of its leader with those of others, until the answer is dropped.
    pub(crate) fn add(
        self: &Arc<Self>,
        idle: IdleGroup,
        activity: &Activity,
        followers: Vec<(Follower, Link)>,
        schedule: HeartbeatSchedule,
    ) -> IdleGuard {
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
        IdleGuard { groups: self.clone(), group: idle.group, followers }
    }

    /// Sends heartbeats to a follower until no idle group has it.
    async fn send_heartbeats(self: Arc<Self>, follower: Follower, link: Link, schedule: HeartbeatSchedule) {
        loop {
            tokio::time::sleep(schedule.until_next(Instant::now())).await;
            let Some(groups) = self.groups_of(&follower) else { return };
            let idle: Vec<IdleGroup> = groups.iter().map(|(idle, _)| *idle).collect();
            // Long enough before the next one is due.
            let timeout = schedule.interval * 3 / 4;
            let response = link.call(KIND, 0, codec::idle_groups(&idle), timeout).await;
            let rejected = response.ok().and_then(|response| codec::read_group_ids(response).ok());
            for (idle, activity) in &groups {
                if rejected.as_ref().is_none_or(|rejected| rejected.contains(&idle.group)) {
                    activity.wake();
                }
            }
        }
    }

    /// The idle groups that a follower has; where there are none, it is forgotten.
    fn groups_of(&self, follower: &Follower) -> Option<Vec<(IdleGroup, Activity)>> {
        let mut by_follower = self.lock();
        let groups: Vec<_> = by_follower.get(follower)?.values().cloned().collect();
        if groups.is_empty() {
            by_follower.remove(follower);
            return None;
        }
        Some(groups)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Follower, LedGroups>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A group among the idle ones; dropped, it leaves them.
pub(crate) struct IdleGuard {
    groups: Arc<IdleGroups>,
    group: GroupId,
    followers: Vec<Follower>,
}

impl Drop for IdleGuard {
    fn drop(&mut self) {
        let mut by_follower = self.groups.lock();
        for follower in &self.followers {
            if let Some(groups) = by_follower.get_mut(follower) {
                groups.remove(&self.group);
            }
        }
    }
}
