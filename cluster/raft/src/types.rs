//! Fen's words for what is replicated, and the replication library's types filled in with them.

use bytes::Bytes;
use fen_net::NodeId;
use openraft::impls::leader_id_std;
use openraft::{EntryPayload, RaftTypeConfig};
use openraft_rt_tokio::TokioRuntime;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;

/// Names a replication group: 0 is the directory, the rest are shards.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The group that knows all the others.
    pub const DIRECTORY: Self = Self(0);
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "group {}", self.0)
    }
}

/// What one log entry carries to the machine: the leader's clock and bytes that only the machine reads.
#[derive(Clone, PartialEq, Eq)]
pub struct EntryBatch {
    /// The leader's clock when it was proposed, in nanoseconds. A proposal: the machine keeps its own clock rising
    /// whatever a leader says.
    pub timestamp: u64,
    /// At most [`ENTRY_BATCH_BYTES_MAX`].
    pub body: Bytes,
}

/// The longest entry batch: what the write-ahead log takes in one frame.
pub const ENTRY_BATCH_BYTES_MAX: usize = 1 << 20;

impl fmt::Debug for EntryBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EntryBatch({} bytes, stamp {})", self.body.len(), self.timestamp)
    }
}

impl fmt::Display for EntryBatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// What the machine answered to an entry batch.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct MachineResponse(pub Bytes);

impl fmt::Debug for MachineResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Answer({} bytes)", self.0.len())
    }
}

/// Where a member of a group is reached by its peers.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Peer {
    /// Host and port.
    pub address: String,
}

/// A place in a group's log.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LogPosition {
    /// The leader's term that proposed it.
    pub term: u64,
    /// From zero, without holes.
    pub index: u64,
}

/// What a leader says of a group without traffic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct IdleGroup {
    /// Which group.
    pub(crate) group: GroupId,
    /// In which this leader was elected.
    pub(crate) term: u64,
    /// The last entry of every member's log. All up to it are committed.
    pub(crate) end: LogPosition,
}

/// An entry of a group's log that a majority has: it never changes again.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommittedEntry {
    /// Where it is.
    pub position: LogPosition,
    /// What kind of entry; only the replication knows them.
    pub kind: u16,
    /// The leader's clock when it was proposed; nought where it is no entry batch.
    pub timestamp: u64,
    /// Its bytes.
    pub body: Bytes,
}

/// A part of a snapshot, known by its content: a part of another snapshot with the same hash and length is the same, on
/// whichever node it lies.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct SnapshotPart {
    /// Of its bytes, as the maker of the snapshot calculates it.
    pub hash: [u8; 16],
    /// Its length.
    pub bytes: u64,
}

impl SnapshotPart {
    /// Bytes that have no hash of their own: the first half of their SHA-256.
    pub fn of(bytes: &[u8]) -> Self {
        let mut hash = [0; 16];
        hash.copy_from_slice(&Sha256::digest(bytes)[..16]);
        Self { hash, bytes: bytes.len() as u64 }
    }
}

/// The replication library's types.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Types;

impl RaftTypeConfig for Types {
    type D = EntryBatch;
    type R = MachineResponse;
    type NodeId = u64;
    type Node = Peer;
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Payload = EntryPayload<EntryBatch, u64, Peer>;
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

pub(crate) type RaftEntry = openraft::type_config::alias::EntryOf<Types>;
pub(crate) type LogId = openraft::type_config::alias::LogIdOf<Types>;
pub(crate) type Vote = openraft::type_config::alias::VoteOf<Types>;
pub(crate) type CommittedLeader = openraft::type_config::alias::CommittedLeaderIdOf<Types>;
pub(crate) type LeaderId = openraft::type_config::alias::LeaderIdOf<Types>;
pub(crate) type Membership = openraft::Membership<u64, Peer>;
pub(crate) type StoredMembership = openraft::type_config::alias::StoredMembershipOf<Types>;

impl LogPosition {
    pub(crate) fn of(id: LogId) -> Self {
        Self { term: *id.leader_id, index: id.index }
    }
    pub(crate) fn log_id(self) -> LogId {
        LogId { leader_id: CommittedLeader::new(self.term), index: self.index }
    }
}

/// A member of a group: its node, and where peers reach it.
pub type Members = BTreeMap<NodeId, Peer>;
