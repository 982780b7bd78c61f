//! Multi-Raft replication: many groups per node, sharing one write-ahead log and one set of connections.
//!
//! A [`ReplicationGroup`] appends [`EntryBatch`]s to a log stored on a quorum, and applies them to its
//! [`StateMachine`] in the same order on every replica. No other crate depends on the choice of Raft library.
//!
//! **Threads.** One *log writer* thread writes for all groups ([`LogWriter`]), and each group has a *state
//! machine* thread that owns its state ([`StateMachine`]). Consensus and connections run as tasks that block
//! neither. Requests to followers are pipelined and sent while the leader's own disk write is in progress.
//!
//! **Durability.** A vote is durable before it is granted. An entry is durable before this node counts
//! towards its quorum. A group's commit index is persisted with the next write or within 50 ms; after a
//! restart, the state machine is replayed from its last snapshot at least up to that index. A snapshot
//! ([`StateSnapshot`]) is durable before the log that it covers is purged.
//!
//! **Failure modes.** A failed write stops the node ([`LogWriter::failed`]), and a failed state machine stops
//! its group. A wiped node must rejoin under a new id, because under the old one it could vote twice. A leader
//! whose disk hangs transfers its leadership, and a replica that is blocked on its disk rejects requests.
//!
//! Tested with the Raft library's own log storage suite (`src/suite.rs`) and with three nodes over loopback
//! (`tests/three.rs`).

// A group instantiates the entire Raft library, which would take minutes to compile again for unit tests that
// do not need it.
#![cfg_attr(test, allow(dead_code, unused_imports, reason = "only used by groups, which unit tests exclude"))]

mod adapter;
#[cfg(not(test))]
mod clock;
mod codec;
mod commit_notices;
#[cfg(not(test))]
mod context;
mod durability_lag;
mod executor;
#[cfg(not(test))]
mod group;
mod idle;
mod in_flight;
mod inbox;
mod learner_pacing;
mod lease;
mod log;
mod log_commands;
#[cfg(not(test))]
mod log_compaction;
mod log_usage;
mod log_writer;
#[cfg(feature = "mutations")]
pub mod mutations;
#[cfg(not(test))]
mod network;
mod peer_backlog;
mod peer_logs;
#[cfg(not(test))]
mod receive;
mod replay;
#[cfg(not(test))]
mod replica;
mod state_machine;
mod status;
mod tail;
mod term_starts;
mod types;
mod witness;
mod write_timer;

#[cfg(test)]
mod suite;

#[cfg(feature = "fuzz")]
pub use codec::decode_as_every_message;
pub use commit_notices::DeferCommitNotificationFn;
#[cfg(not(test))]
pub use context::{GroupContext, RaftTiming};
pub use executor::{BackgroundWorker, Executor, LatencyModel};
#[cfg(not(test))]
pub use group::ReplicationGroup;
pub use inbox::{IncomingSnapshot, SnapshotInbox};
pub use log_usage::LogUsage;
pub use log_writer::LogWriter;
#[cfg(not(test))]
pub use receive::{ForwardHandler, ForwardHandlerError, GroupRegistry, forward_to_leader};
#[cfg(not(test))]
pub use replica::{LogExtent, Replica};
pub use state_machine::{
    CheckpointProgress, ResponseRecipient, SnapshotMetadata, StateMachine, StateSnapshot,
    StateSnapshotContent,
};
pub use status::{GroupError, GroupStatus};
pub use types::{
    CommittedEntry, ENTRY_BATCH_BYTES_MAX, EntryBatch, GroupId, LogPosition, MachineResponse, Members, Peer,
    SnapshotPart,
};
pub use witness::LocalLogsView;
