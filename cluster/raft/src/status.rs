//! How a group stands, and why it did not do what was asked.

use crate::types::{LogPosition, Peer};
use fen_net::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use thiserror::Error;

/// Why a group did not do what was asked. Whether a proposal was applied is not known after [`GroupFault::Lost`]:
/// the same entry batch may be proposed again only if its commands bear ids.
#[derive(Clone, Debug, Error)]
pub enum GroupError {
    /// Another node leads, or none does at the moment.
    #[error("{} leads", leader.as_ref().map_or("nobody".to_owned(), |(node, _)| node.to_string()))]
    NotLeader {
        /// Which node, and where peers reach it.
        leader: Option<(NodeId, Peer)>,
    },
    /// Leadership changed while the proposal was under way.
    #[error("leadership was lost while the proposal was under way")]
    LeadershipLost,
    /// A majority cannot be reached.
    #[error("no majority: {0}")]
    NoQuorum(String),
    /// The request itself is impossible.
    #[error("{0}")]
    Rejected(String),
    /// The group has stopped on this node: its log or its machine is broken.
    #[error("stopped: {0}")]
    Stopped(String),
}

/// How a group stands, seen from this node.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// Who leads, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Why the group has stopped on this node, if it has: its log or its machine is broken.
    pub stopped: Option<String>,
    /// The term.
    pub term: u64,
    /// Whether this node leads.
    pub is_leader: bool,
    /// The last entry in this node's log.
    pub last_index: Option<u64>,
    /// The last entry that this node has applied.
    pub applied: Option<LogPosition>,
    /// The last entry that this node's log has freed: a member that lacks it gets a snapshot.
    pub purged: Option<LogPosition>,
    /// Voters.
    pub voters: BTreeSet<NodeId>,
    /// Learners.
    pub learners: BTreeSet<NodeId>,
    /// On the leader: how many entries each other member still lacks.
    pub lag: BTreeMap<NodeId, u64>,
    /// On the leader: who has not taken a single entry from it yet.
    pub unacknowledged: BTreeSet<NodeId>,
}
