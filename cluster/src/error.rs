//! Errors of a node.

use axum::http::{HeaderMap, HeaderValue};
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
    /// The caller lacks permission. The request was not executed.
    #[error("{0}")]
    Forbidden(String),
    /// The request was not executed, but a second person's approval would allow it.
    #[error("{0}")]
    NeedsApproval(String),
    /// The request was not executed. It is stored as a proposal for a second person to approve.
    #[error("{message}")]
    AwaitingApproval {
        /// The proposal's id.
        proposal: u64,
        /// The reason why approval is needed, and how to give it.
        message: String,
    },
    /// The request is invalid and was not executed.
    #[error("{0}")]
    Rejected(String),
}

impl ServeError {
    /// Returns the stable code that clients receive. `docs/reference/error-codes.md` lists the codes.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NotLeader(_) | Self::Unavailable(_) => "unavailable",
            Self::Busy => "overloaded",
            Self::DiskFull(_) => "disk_full",
            Self::Forbidden(_) => "permission_denied",
            Self::NeedsApproval(_) => "approval_required",
            Self::AwaitingApproval { .. } => "awaiting_approval",
            Self::Rejected(_) => "invalid_request",
        }
    }

    /// Returns the code and its fields, as HTTP headers or gRPC metadata.
    pub(crate) fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(fen_api::ERROR_CODE_KEY, HeaderValue::from_static(self.code()));
        if let Self::AwaitingApproval { proposal, .. } = self {
            headers.insert(fen_api::PROPOSAL_KEY, HeaderValue::from(*proposal));
        }
        headers
    }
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

/// The reason why a running node must stop.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum FatalError {
    /// The write-ahead log cannot be written.
    #[error("{0}")]
    Log(String),
    /// The cluster has moved to a behaviour version that this release does not support.
    #[error("{0}")]
    ReleaseTooOld(String),
    /// The data directory lacks writes that the node has acknowledged.
    #[error("{0}")]
    StaleDisk(String),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_and_fields_do_not_depend_on_the_message() {
        for message in ["", "; it waits as proposal 9: fen approve 9"] {
            let headers = ServeError::AwaitingApproval { proposal: 7, message: message.to_owned() }.headers();
            assert_eq!(headers["fen-error-code"], "awaiting_approval");
            assert_eq!(headers["fen-proposal"], "7");
            let headers = ServeError::Forbidden(message.to_owned()).headers();
            assert_eq!(headers["fen-error-code"], "permission_denied");
            assert!(!headers.contains_key("fen-proposal"));
        }
    }
}
