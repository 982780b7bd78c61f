//! Errors of a node.

use fen_net::{NetError, NodeId};
use fen_raft::GroupError;
use fen_store::wal::WalError;
use std::io;
use thiserror::Error;

/// An error returned to a client.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ServeError {
    /// Another node is the leader, or there is currently no leader.
    #[error("another node leads this shard")]
    NotLeader(Option<NodeId>),
    /// The node's queue is full. The request was not executed.
    #[error("node is overloaded: retry shortly")]
    Busy,
    /// A disk is full. The request was not executed, and writes fail until space is freed. Reads continue.
    #[error("{0}")]
    DiskFull(String),
    /// No response is available now. The request may or may not have been executed.
    #[error("{0}")]
    Unavailable(String),
    /// The caller lacks permission or needs approval. The request was not executed.
    #[error("{0}")]
    Forbidden(String),
    /// The request is invalid and was not executed.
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

/// An error that prevents a node from starting or forces it to stop.
#[derive(Debug, Error)]
pub enum NodeError {
    /// The configuration is invalid.
    #[error("{file}: {reason}")]
    Config {
        /// The configuration file.
        file: String,
        /// The invalid key and how to fix it.
        reason: String,
    },
    /// The data directory cannot be used.
    #[error("data directory: {0}")]
    Data(String),
    /// The data directory is a stale copy that lacks writes the node has acknowledged.
    #[error("{0}")]
    StaleDisk(String),
    /// The write-ahead log cannot be used.
    #[error("log: {0}")]
    Log(#[from] WalError),
    /// The network cannot be used.
    #[error("network: {0}")]
    Net(#[from] NetError),
    /// Replication has failed.
    #[error("replication: {0}")]
    Group(#[from] GroupError),
    /// An operating system error.
    #[error(transparent)]
    Io(#[from] io::Error),
}
