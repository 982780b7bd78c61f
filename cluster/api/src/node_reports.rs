//! Reports that nodes exchange for the console: current status, the last hour's metrics, and events.
//!
//! These messages are internal to the cluster and not part of the client protocol.

use crate::cluster_status::ClusterStatus;
use crate::wire;
use prost::Message;

/// A node's current status and recent history.
#[derive(Clone, PartialEq, Message)]
pub struct NodeReport {
    /// The status of the node and its Raft groups.
    #[prost(message, optional, tag = "1")]
    pub status: Option<wire::StatusReply>,
    /// The health of the node's host, and which Raft groups can commit.
    #[prost(message, optional, tag = "2")]
    pub health: Option<wire::HealthReply>,
    /// The node's metrics samples from the last hour, oldest first.
    #[prost(message, repeated, tag = "3")]
    pub samples: Vec<MetricsSample>,
    /// Events since the node started, oldest first.
    #[prost(message, repeated, tag = "4")]
    pub events: Vec<NodeEvent>,
}

/// A node's metrics over an interval of a few seconds.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct MetricsSample {
    /// The end of the sampling interval, in milliseconds since the Unix epoch.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// The length of the sampling interval, in milliseconds.
    #[prost(uint64, tag = "2")]
    pub lasts_ms: u64,
    /// The number of transfers posted during the interval by the shards that this node leads.
    #[prost(uint64, tag = "3")]
    pub transfers: u64,
    /// The 99th-percentile latency of client payments sent to this node; 0 if there were none.
    #[prost(uint64, tag = "4")]
    pub latency_p99_us: u64,
    /// The number of log entries that this node applied during the interval.
    #[prost(uint64, tag = "5")]
    pub entries: u64,
    /// The largest replica lag, in log entries, among the Raft groups that this node leads.
    #[prost(uint64, tag = "6")]
    pub lag_entries: u64,
    /// The resident memory of the node's process, in bytes.
    #[prost(uint64, tag = "7")]
    pub memory_bytes: u64,
    /// The node's free disk space, in bytes.
    #[prost(uint64, tag = "8")]
    pub disk_free_bytes: u64,
    /// The CPU time that the node's process used during the interval, in milliseconds.
    #[prost(uint64, tag = "9")]
    pub processor_ms: u64,
}

/// An event on a node that the console shows to operators, such as a leader change.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct NodeEvent {
    /// The event's time, in milliseconds since the Unix epoch.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// The event's kind, as the number of an [`EventKind`].
    #[prost(enumeration = "EventKind", tag = "2")]
    pub kind: i32,
    /// A human-readable description of the event.
    #[prost(string, tag = "3")]
    pub text: String,
}

/// The kind of a [`NodeEvent`] that the console shows to operators.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum EventKind {
    /// A Raft group's leader changed or was lost.
    Leader = 0,
    /// A node became unreachable or reachable again.
    Peer = 1,
    /// A caller failed authentication or authorisation.
    Refusal = 2,
    /// An operator made a change to the cluster.
    Order = 3,
}

impl EventKind {
    /// Returns the event kind's one-word name, such as `leader`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Peer => "peer",
            Self::Refusal => "refusal",
            Self::Order => "order",
        }
    }
}

/// The console's view of the whole cluster.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ClusterReport {
    /// The cluster-wide status, combined from the status of each node.
    pub standing: ClusterStatus,
    /// Each node's own report, by node id.
    pub reports: Vec<(u64, NodeReport)>,
}
