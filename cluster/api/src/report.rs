//! What nodes tell each other for the console: how they stand, how the last hour was, what happened.
//!
//! It goes between nodes alone, and is no part of the protocol that clients speak; a node that does not know it is told without.

#[allow(deprecated, reason = "programs written for release 0.2.0 know it by this name")]
pub use crate::deprecated::Told;

use crate::cluster_status::ClusterStatus;
use crate::wire;
use prost::Message;

/// How a node is, and was.
#[derive(Clone, PartialEq, Message)]
pub struct NodeReport {
    /// How it and its groups stand.
    #[prost(message, optional, tag = "1")]
    pub status: Option<wire::StatusReply>,
    /// How its machine is, and which groups can commit.
    #[prost(message, optional, tag = "2")]
    pub health: Option<wire::HealthReply>,
    /// The last hour, oldest first.
    #[prost(message, repeated, tag = "3")]
    pub samples: Vec<Sample>,
    /// What happened since it started, oldest first.
    #[prost(message, repeated, tag = "4")]
    pub events: Vec<Event>,
}

/// Some seconds of a node.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Sample {
    /// When they ended, in milliseconds since 1970.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// How long they were.
    #[prost(uint64, tag = "2")]
    pub lasts_ms: u64,
    /// Transfers that shards which this node leads have booked.
    #[prost(uint64, tag = "3")]
    pub transfers: u64,
    /// Of a hundred payments that clients asked this node for, 99 were answered within this; 0 where there were none.
    #[prost(uint64, tag = "4")]
    pub latency_p99_us: u64,
    /// Log entries that this node has applied.
    #[prost(uint64, tag = "5")]
    pub entries: u64,
    /// What the member that is farthest behind lacks, of the groups that this node leads.
    #[prost(uint64, tag = "6")]
    pub lag_entries: u64,
    /// What the process holds.
    #[prost(uint64, tag = "7")]
    pub memory_bytes: u64,
    /// Free on its disk.
    #[prost(uint64, tag = "8")]
    pub disk_free_bytes: u64,
    /// Processor time that the process has taken.
    #[prost(uint64, tag = "9")]
    pub processor_ms: u64,
}

/// Something that happened.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Event {
    /// When, in milliseconds since 1970.
    #[prost(uint64, tag = "1")]
    pub at_ms: u64,
    /// What kind of thing it is.
    #[prost(enumeration = "EventKind", tag = "2")]
    pub kind: i32,
    /// In words.
    #[prost(string, tag = "3")]
    pub text: String,
}

/// What kind of thing happened.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, prost::Enumeration)]
#[repr(i32)]
pub enum EventKind {
    /// A group has another leader, or none.
    Leader = 0,
    /// A node is gone, or back.
    Peer = 1,
    /// Somebody was not let in, or may not do what they asked for.
    Refusal = 2,
    /// An operator has changed something.
    Order = 3,
}

impl EventKind {
    /// In one word.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Peer => "peer",
            Self::Refusal => "refusal",
            Self::Order => "order",
        }
    }
}

/// What the console knows of a whole cluster.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct ClusterReport {
    /// All put together.
    pub standing: ClusterStatus,
    /// Each node's own report, by its id, where its release makes one.
    pub reports: Vec<(u64, NodeReport)>,
}
