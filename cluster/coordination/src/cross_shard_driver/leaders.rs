//! The last known leader of each target shard, so that a step needs no redirect by a follower.
//!
//! A slow leader stays known: redirects would add load just when the cluster has none to spare. If the leader is lost, the
//! router finds its successor (`router/leader_wait.rs`).

use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// A leader counts as responsive until a request has been without a response for this long.
const RESPONSE_DELAY_MAX: Duration = Duration::from_millis(250);

struct KnownLeader {
    node: NodeId,
    /// The time of the first request since the last response.
    awaited_since: Option<Instant>,
}

/// See the module documentation.
#[derive(Default)]
pub(super) struct KnownLeaders(Mutex<BTreeMap<GroupId, KnownLeader>>);

impl KnownLeaders {
    /// Records a request, and returns the node to try first. There is none after a failed request.
    pub(super) fn start_request(&self, group: GroupId, now: Instant) -> Option<NodeId> {
        let mut leaders = self.lock();
        let leader = leaders.get_mut(&group).filter(|leader| leader.awaited_since.is_none())?;
        leader.awaited_since = Some(now);
        Some(leader.node)
    }

    /// Records that a shard's leader has responded.
    pub(super) fn record_leader(&self, group: GroupId, node: NodeId) {
        self.lock().insert(group, KnownLeader { node, awaited_since: None });
    }

    /// Removes a node that has failed to respond.
    pub(super) fn remove_node(&self, node: NodeId) {
        self.lock().retain(|_, leader| leader.node != node);
    }

    /// Returns a shard's leader, unless its response is overdue.
    pub(super) fn responsive_leader(&self, group: GroupId, now: Instant) -> Option<NodeId> {
        let is_responsive = |leader: &&KnownLeader| {
            leader.awaited_since.is_none_or(|since| now.saturating_duration_since(since) < RESPONSE_DELAY_MAX)
        };
        self.lock().get(&group).filter(is_responsive).map(|leader| leader.node)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<GroupId, KnownLeader>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_is_responsive_until_its_first_unanswered_request_is_overdue() {
        let (leaders, shard, node, start) = (KnownLeaders::default(), GroupId(2), NodeId(5), Instant::now());
        leaders.record_leader(shard, node);
        assert_eq!(leaders.start_request(shard, start), Some(node));
        assert_eq!(leaders.start_request(shard, start + RESPONSE_DELAY_MAX / 2), None);
        assert_eq!(leaders.responsive_leader(shard, start + RESPONSE_DELAY_MAX / 2), Some(node));
        assert_eq!(leaders.responsive_leader(shard, start + RESPONSE_DELAY_MAX), None);
        leaders.record_leader(shard, node);
        assert_eq!(leaders.responsive_leader(shard, start + RESPONSE_DELAY_MAX), Some(node));
        leaders.remove_node(node);
        assert_eq!(leaders.responsive_leader(shard, start), None);
    }
}
