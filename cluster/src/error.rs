//! Why a node did not do what it was asked.

use fen_net::{NetError, NodeId};
use fen_raft::GroupError;
use fen_store::wal::WalError;
use std::io;
use thiserror::Error;

/// What a client hears instead of an answer.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ServeError {
    /// Another node leads, or none at the moment.
    #[error("another node leads this shard")]
    NotLeader(Option<NodeId>),
    /// More is waiting than this node can hold; nothing was done.
    #[error("busy: ask again in a moment")]
    Busy,
    /// A disk is full: nothing was done, and nothing is written until there is room. Reads go on.
    #[error("{0}")]
    DiskFull(String),
    /// No answer now; whether it was done is not known.
    #[error("{0}")]
    Unavailable(String),
    /// The caller may not, or not alone; nothing was done.
    #[error("{0}")]
    Forbidden(String),
    /// The request itself is wrong; nothing was done.
    #[error("{0}")]
    Rejected(String),
}

impl From<GroupError> for ServeError {
    fn from(error: GroupError) -> Self {
        match error {
            GroupError::NotLeader { leader } => Self::NotLeader(leader.map(|(node, _)| node)),
            GroupError::Rejected(reason) => Self::Rejected(reason),
            GroupError::LeadershipLost | GroupError::NoQuorum(_) | GroupError::Stopped(_) => {
                Self::Unavailable(error.to_string())
            }
        }
    }
}

/// Why a node cannot start, or had to stop.
#[derive(Debug, Error)]
pub enum NodeError {
    /// The configuration is wrong.
    #[error("{file}: {reason}")]
    Config {
        /// Which file.
        file: String,
        /// Which key, and the repair.
        reason: String,
    },
    /// The data directory cannot be used.
    #[error("data directory: {0}")]
    Data(String),
    /// The data directory is an older copy: the node has forgotten what it acknowledged since.
    #[error("{0}")]
    StaleDisk(String),
    /// The write-ahead log cannot be used.
    #[error("log: {0}")]
    Log(#[from] WalError),
    /// The network cannot be used.
    #[error("network: {0}")]
    Net(#[from] NetError),
    /// Replication does not run.
    #[error("replication: {0}")]
    Group(#[from] GroupError),
    /// The operating system's word.
    #[error(transparent)]
    Io(#[from] io::Error),
}
