//! Fen's replication types, and the Raft library's types instantiated with them.

use bytes::Bytes;
use fen_net::NodeId;
use openraft::impls::leader_id_std;
use openraft::{EntryPayload, RaftTypeConfig};
use openraft_rt_tokio::TokioRuntime;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;

/// Identifies a replication group: 0 is the cluster directory, all others are shards.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The cluster directory, which holds the metadata of all other groups.
    pub const DIRECTORY: Self = Self(0);
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "group {}", self.0)
    }
}

/// The payload of one log entry: the leader's timestamp and bytes that only the state machine interprets.
#[derive(Clone, PartialEq, Eq)]
pub struct EntryBatch {
    /// The leader's clock at proposal time, in nanoseconds. Advisory: the state machine keeps its own clock
    /// monotonic regardless of this value.
    pub timestamp: u64,
    /// At most [`ENTRY_BATCH_BYTES_MAX`].
    pub body: Bytes,
}

/// Maximum size of an entry batch: the largest payload of one write-ahead log frame.
pub const ENTRY_BATCH_BYTES_MAX: usize = 1 << 20;

impl fmt::Debug for EntryBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EntryBatch({} bytes, timestamp {})", self.body.len(), self.timestamp)
    }
}

impl fmt::Display for EntryBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The state machine's response to an entry batch.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct MachineResponse(pub Bytes);

impl fmt::Debug for MachineResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Response({} bytes)", self.0.len())
    }
}

/// The address at which peers reach a replica.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Peer {
    /// Host and port.
    pub address: String,
}

/// A position in a group's log.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LogPosition {
    /// The term of the leader that proposed the entry.
    pub term: u64,
    /// The entry's index, starting at zero and without gaps.
    pub index: u64,
}

/// A leader's heartbeat for a group without traffic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct IdleGroup {
    /// The group's id.
    pub(crate) group: GroupId,
    /// The term in which the leader was elected.
    pub(crate) term: u64,
    /// The last entry of every replica's log. All entries up to it are committed.
    pub(crate) last_log_position: LogPosition,
}

/// A log entry that is stored on a quorum and will never change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommittedEntry {
    /// The entry's position in the log.
    pub position: LogPosition,
    /// The entry kind, which only the replication layer interprets.
    pub kind: u16,
    /// The leader's clock at proposal time, or zero if the entry is not an entry batch.
    pub timestamp: u64,
    /// The entry's payload.
    pub body: Bytes,
}

/// A content-addressed part of a snapshot. Parts with the same hash and length are identical, in any snapshot
/// and on any node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SnapshotPart {
    /// The content hash, as calculated by the snapshot's producer.
    pub hash: [u8; 16],
    /// The length in bytes.
    pub size_bytes: u64,
}

impl SnapshotPart {
    /// Describes bytes that have no hash of their own, using the first half of their SHA-256.
    pub fn from_content(bytes: &[u8]) -> Self {
        let mut hash = [0; 16];
        hash.copy_from_slice(&Sha256::digest(bytes)[..16]);
        Self { hash, size_bytes: bytes.len() as u64 }
    }
}

/// The type configuration for the Raft library.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RaftTypes;

impl RaftTypeConfig for RaftTypes {
    type D = EntryBatch;
    type R = MachineResponse;
    type NodeId = u64;
    type Node = Peer;
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = Membership;
    type MembershipEdit = openraft::impls::ChangeMembers<u64, Peer>;
    type Payload = EntryPayload<EntryBatch, Membership>;
    type Entry =
        openraft::impls::Entry<openraft::type_config::alias::CommittedLeaderIdOf<Self>, Self::Payload>;
    type AsyncRuntime = TokioRuntime;
    type Responder<T>
        = openraft::impls::OneshotResponder<Self, T>
    where
        T: openraft::OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: openraft::OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

pub(crate) type RaftEntry = openraft::type_config::alias::EntryOf<RaftTypes>;
pub(crate) type LogId = openraft::type_config::alias::LogIdOf<RaftTypes>;
pub(crate) type Vote = openraft::type_config::alias::VoteOf<RaftTypes>;
pub(crate) type CommittedLeader = openraft::type_config::alias::CommittedLeaderIdOf<RaftTypes>;
pub(crate) type LeaderId = openraft::type_config::alias::LeaderIdOf<RaftTypes>;
pub(crate) type Membership = openraft::Membership<u64, Peer>;
pub(crate) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<RaftTypes>;

impl LogPosition {
    pub(crate) fn from_log_id(id: LogId) -> Self {
        Self { term: *id.leader_id, index: id.index }
    }
    pub(crate) fn log_id(self) -> LogId {
        LogId { leader_id: CommittedLeader::new(self.term), index: self.index }
    }
}

/// The replicas of a group: node ids and peer addresses.
pub type Members = BTreeMap<NodeId, Peer>;
