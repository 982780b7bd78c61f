//! Reports that nodes exchange for the console: current status, the last hour's metrics, and events.
//!
//! These messages are internal to the cluster and not part of the client protocol. A node that does not
//! support them is shown without a report.

#[allow(deprecated, reason = "programs written for release 0.2.0 use this name")]
pub use crate::deprecated::Told;

use crate::cluster_status::ClusterStatus;
use crate::wire;
use prost::Message;

/// A node's current status and recent history.
#[derive(Clone, PartialEq, Message)]
pub struct NodeReport {
    /// The status of the node and its groups.
    #[prost(message, optional, tag = "1")]
    pub status: Option<wire::StatusReply>,
    /// The host's health, and which groups can commit.
    #[prost(message, optional, tag = "2")]
    pub health: Option<wire::HealthReply>,
    /// Samples of the last hour, oldest first.
    #[prost(message, repeated, tag = "3")]
    pub samples: Vec<Sample>,
    /// Events since the node started, oldest first.
    #[prost(message, repeated, tag = "4")]
    pub events: Vec<Event>,
}

/// A node's metrics over an interval of a few seconds.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Sample {
    /// The end of the interval, in milliseconds since the Unix epoch.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// The length of the interval.
    #[prost(uint64, tag = "2")]
    pub lasts_ms: u64,
    /// Transfers posted by the shards that this node leads.
    #[prost(uint64, tag = "3")]
    pub transfers: u64,
    /// The 99th-percentile latency of client payments sent to this node; 0 if there were none.
    #[prost(uint64, tag = "4")]
    pub latency_p99_us: u64,
    /// Log entries that this node has applied.
    #[prost(uint64, tag = "5")]
    pub entries: u64,
    /// The largest replica lag among the groups that this node leads.
    #[prost(uint64, tag = "6")]
    pub lag_entries: u64,
    /// The process's memory usage.
    #[prost(uint64, tag = "7")]
    pub memory_bytes: u64,
    /// Free disk space.
    #[prost(uint64, tag = "8")]
    pub disk_free_bytes: u64,
    /// CPU time used by the process.
    #[prost(uint64, tag = "9")]
    pub processor_ms: u64,
}

/// A notable event on a node.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Event {
    /// The event's time, in milliseconds since the Unix epoch.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// The event's kind.
    #[prost(enumeration = "EventKind", tag = "2")]
    pub kind: i32,
    /// A human-readable description.
    #[prost(string, tag = "3")]
    pub text: String,
}

/// The kind of an event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum EventKind {
    /// A group's leader changed or was lost.
    Leader = 0,
    /// A node became unreachable or reachable again.
    Peer = 1,
    /// A caller failed authentication or authorisation.
    Refusal = 2,
    /// An operator made a change.
    Order = 3,
}

impl EventKind {
    /// Returns the kind's one-word name.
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
    /// The combined cluster status.
    pub standing: ClusterStatus,
    /// Each node's own report, by node id, if its release provides one.
    pub reports: Vec<(u64, NodeReport)>,
}
