//! Where a group lives on this node, and how fast it reacts.

use crate::inbox::Inbox;
use crate::log_writer::LogWriter;
use fen_net::{Links, NodeId};

/// How fast a group notices that its leader is gone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RaftTiming {
    /// Between two heartbeats.
    pub heartbeat_ms: u64,
    /// After the lease of the lost leader, which lasts as long as the longest wait, a follower waits at least so long
    /// before it stands for election.
    pub election_ms_min: u64,
    /// And at most so long. A new leader is there between their sum and twice this after the last sign of the old one.
    pub election_ms_max: u64,
}

impl Default for RaftTiming {
    fn default() -> Self {
        Self { heartbeat_ms: 25, election_ms_min: 60, election_ms_max: 130 }
    }
}

/// Where a group lives.
pub struct GroupContext<'a> {
    /// This node.
    pub node: NodeId,
    /// The node's log.
    pub log_writer: &'a LogWriter,
    /// The ways to its peers.
    pub links: Links,
    /// Where snapshots that peers send come in.
    pub inbox: Inbox,
    /// How fast it reacts.
    pub timing: RaftTiming,
    /// After so many bytes of entries a new snapshot is made, so that a restart replays about so much at most.
    pub replay_bytes_max: u64,
    /// So many entries are kept behind a snapshot, for members that are a little late.
    pub retained_entries: u64,
}
