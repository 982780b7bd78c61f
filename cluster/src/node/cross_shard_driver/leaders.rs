//! The last known leader of each target shard, so that a step needs no redirect by a follower.
//!
//! A slow leader stays known: redirects would add load just when the cluster has none to spare. If the leader is lost, the
//! router finds its successor (`router/leader_wait.rs`).

use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// See the module documentation.
#[derive(Default)]
pub(super) struct KnownLeaders(Mutex<BTreeMap<GroupId, NodeId>>);

impl KnownLeaders {
    /// Removes and returns a shard's known leader, so that a failed request leaves none.
    pub(super) fn take(&self, group: GroupId) -> Option<NodeId> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&group)
    }

    /// Records that a shard's leader has responded.
    pub(super) fn record_leader(&self, group: GroupId, leader: NodeId) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(group, leader);
    }
}
