//! Replication: many groups on a node, over one write-ahead log and one set of connections.
//!
//! A [`ReplicationGroup`] puts [`EntryBatch`]s into a log that a majority holds, and applies them to its [`StateMachine`] in the same
//! order on every member. This crate is the only one that knows which replication library does it.
//!
//! **Who runs.** One *log writer* thread writes for all groups ([`LogWriter`]); each group has a *machine* thread that
//! owns its state ([`StateMachine`]); consensus and connections are tasks that hold neither. Requests to followers are
//! pipelined, and sent while the leader's own disk still writes.
//!
//! **What is durable when.** A vote, before it is given. An entry, before this node counts as one that has it. How
//! far a group is committed: with the next write, or within 50 ms; after a restart the machine is brought at least
//! so far from its last snapshot. A snapshot ([`StateSnapshot`]), before the log behind it is thrown away.
//!
//! **What can go wrong.** A failed write stops the node ([`LogWriter::failed`]); a machine that cannot go on stops
//! its group. A wiped node must come back under a new id: under the old one it could vote twice.
//!
//! Tested by the replication library's own suite for logs (`src/suite.rs`) and by three nodes over loopback
//! (`tests/three.rs`).

// A group brings the whole replication library with it, which would be compiled for minutes once more for tests that need none.
#![cfg_attr(test, allow(dead_code, unused_imports, reason = "what a group uses"))]

mod adapter;
mod any_result;
#[cfg(not(test))]
mod clock;
mod codec;
mod executor;
#[cfg(not(test))]
mod group;
mod idle;
mod inbox;
mod lease;
mod log;
mod log_writer;
mod state_machine;
#[cfg(not(test))]
mod replica;
#[cfg(not(test))]
mod network;
mod log_commands;
mod peer_logs;
#[cfg(feature = "planted")]
pub mod mutations;
#[cfg(not(test))]
mod receive;
mod replay;
#[cfg(not(test))]
mod context;
mod status;
mod tail;
mod term_starts;
mod witness;
mod types;

#[cfg(test)]
mod suite;

#[cfg(feature = "fuzz")]
pub use codec::decode_as_every_message;
pub use executor::{Executor, BackgroundWorker, LatencyModel};
#[cfg(not(test))]
pub use group::ReplicationGroup;
pub use inbox::{Inbox, IncomingSnapshot};
pub use log_writer::LogWriter;
pub use state_machine::{Recipient, Checkpoint, SnapshotMark, StateMachine, StateSnapshot, StateSnapshotContent};
#[cfg(not(test))]
pub use receive::{Groups, ForwardHandler, forward};
#[cfg(not(test))]
pub use context::{GroupContext, RaftTiming};
pub use status::{GroupError, GroupStatus};
pub use witness::LogWitness;
pub use types::{
    CommittedEntry, ENTRY_BATCH_BYTES_MAX, EntryBatch, GroupId, LogPosition, MachineResponse, Members, Peer,
    SnapshotPart,
};
