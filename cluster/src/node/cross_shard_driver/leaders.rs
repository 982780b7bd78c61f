//! The last known leader of each target shard, so that a step needs no redirect by a follower.
//!
//! A leader is known only while it responds promptly. A request removes the entry and restores it on success, so
//! a leader that has become unreachable delays one request, by at most [`KNOWN_LEADER_TIMEOUT`].

use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Timeout for an attempt that starts with the known leader.
pub(super) const KNOWN_LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// A leader that responds more slowly is not recorded, because its next response might miss that timeout.
const KNOWN_LEADER_LATENCY_MAX: Duration = Duration::from_millis(250);

/// See the module documentation.
#[derive(Default)]
pub(super) struct KnownLeaders(Mutex<BTreeMap<GroupId, NodeId>>);

impl KnownLeaders {
    /// Removes and returns a shard's known leader.
    pub(super) fn take(&self, group: GroupId) -> Option<NodeId> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&group)
    }

    /// Records that a shard's leader has responded after `latency`.
    pub(super) fn record_leader_response(&self, group: GroupId, leader: NodeId, latency: Duration) {
        if latency <= KNOWN_LEADER_LATENCY_MAX {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(group, leader);
        }
    }
}
