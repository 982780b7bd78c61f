//! The node resources and timing configuration that a group runs with.

use crate::inbox::SnapshotInbox;
use crate::log_writer::LogWriter;
use fen_net::{LinkPool, NodeId};

/// Heartbeat and election timing, which determines how quickly a group detects a failed leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RaftTiming {
    /// Heartbeat interval.
    pub heartbeat_ms: u64,
    /// Minimum time that a follower waits before starting an election, after the failed leader's lease has
    /// expired. The lease equals the maximum election timeout.
    pub election_timeout_ms_min: u64,
    /// Maximum election timeout. A new leader is elected between the sum of both timeouts and twice this
    /// value after the last contact with the old one.
    pub election_timeout_ms_max: u64,
}

impl Default for RaftTiming {
    fn default() -> Self {
        Self { heartbeat_ms: 25, election_timeout_ms_min: 60, election_timeout_ms_max: 130 }
    }
}

/// The node resources and settings that a group runs with.
pub struct GroupContext<'a> {
    /// This node's id.
    pub node: NodeId,
    /// The node's log writer.
    pub log_writer: &'a LogWriter,
    /// Connections to peers.
    pub peer_connections: LinkPool,
    /// Receives snapshots from peers.
    pub snapshot_inbox: SnapshotInbox,
    /// Heartbeat and election timing.
    pub timing: RaftTiming,
    /// A new snapshot is taken after this many bytes of entries, which roughly bounds what a restart replays.
    pub replay_bytes_max: u64,
    /// Number of entries retained before a snapshot, for replicas that lag slightly.
    pub retained_log_entries: u64,
}
