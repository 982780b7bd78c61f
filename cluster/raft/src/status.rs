//! A group's status and error types.

use crate::types::{LogPosition, Peer};
use fen_net::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use thiserror::Error;

/// The reason a group operation failed. After [`GroupError::LeadershipLost`] it is unknown whether the
/// proposal was applied, so an entry batch may be proposed again only if its commands carry ids.
#[derive(Clone, Debug, Error)]
pub enum GroupError {
    /// Another node is the leader, or there is currently no leader.
    #[error("{} leads", leader.as_ref().map_or("nobody".to_owned(), |(node, _)| node.to_string()))]
    NotLeader {
        /// The leader's id and peer address, if known.
        leader: Option<(NodeId, Peer)>,
    },
    /// Leadership changed while the proposal was in flight.
    #[error("leadership was lost while the proposal was in flight")]
    LeadershipLost,
    /// A quorum is unreachable.
    #[error("no quorum: {0}")]
    NoQuorum(String),
    /// The group did not reach the awaited state in time, for example because this replica lags.
    #[error("the group did not reach the expected state within {} ms", .0.as_millis())]
    Timeout(std::time::Duration),
    /// The request is invalid.
    #[error("{0}")]
    Rejected(String),
    /// The group has stopped on this node because its log or state machine failed.
    #[error("stopped: {0}")]
    Stopped(String),
}

/// A group's status as seen from this node.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// The log or state machine failure that stopped the group on this node, if any.
    pub stop_reason: Option<String>,
    /// The current term.
    pub term: u64,
    /// Whether this node is the leader.
    pub is_leader: bool,
    /// The index of the last entry in this node's log.
    pub last_log_index: Option<u64>,
    /// The last entry that this node has applied.
    pub last_applied: Option<LogPosition>,
    /// The last entry purged from this node's log. A replica that is missing it is sent a snapshot.
    pub last_purged: Option<LogPosition>,
    /// Voters. In a joint configuration, those of both halves.
    pub voters: BTreeSet<NodeId>,
    /// In a joint configuration, the voters that it leads to. Until they are set again, a quorum needs a majority of the
    /// earlier voters too.
    pub next_voters: Option<BTreeSet<NodeId>>,
    /// Whether the entry that set the voters and learners is committed.
    pub is_membership_committed: bool,
    /// Learners.
    pub learners: BTreeSet<NodeId>,
    /// On the leader: the number of entries by which each other replica lags.
    pub lag_entries_by_replica: BTreeMap<NodeId, u64>,
    /// On the leader: the replicas that have not yet acknowledged any entry from it.
    pub replicas_without_ack: BTreeSet<NodeId>,
}

/// Describes a failed quorum check. The Raft library's own message contains its internal types.
pub(crate) fn no_quorum_error(voters: impl Iterator<Item = u64>, responded: &BTreeSet<u64>) -> GroupError {
    let silent: Vec<String> =
        voters.filter(|node| !responded.contains(node)).map(|node| node.to_string()).collect();
    GroupError::NoQuorum(match &silent[..] {
        [] => "too few replicas responded to the leader".to_owned(),
        [node] => format!("node {node} did not respond to the leader"),
        nodes => format!("nodes {} did not respond to the leader", nodes.join(", ")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_error_names_the_nodes_that_did_not_respond() {
        let message = |voters: &[u64]| no_quorum_error(voters.iter().copied(), &[3].into()).to_string();
        assert_eq!(message(&[3, 4, 5]), "no quorum: nodes 4, 5 did not respond to the leader");
        assert_eq!(message(&[3, 4]), "no quorum: node 4 did not respond to the leader");
    }
}
