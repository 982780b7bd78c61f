//! Errors of a node.

mod config;
mod detail;

pub use config::ConfigError;
pub use detail::ErrorDetail;

use axum::http::{HeaderMap, HeaderValue};
use fen_api::{ErrorCause, ErrorCode};
use fen_net::{NetError, NodeId};
use fen_raft::{GroupError, GroupId};
use fen_store::wal::WalError;
use std::borrow::Cow;
use std::io;
use thiserror::Error;

/// An error of another crate whose type the node does not inspect.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// An error returned to a client.
///
/// "Not executed" refers to the attempt that failed. An earlier attempt or another shard's part of the same request may
/// have been executed, which the gateway reports with [`fen_api::OUTCOME_UNKNOWN_METADATA_KEY`].
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ServeError {
    /// Another node is the leader, or there is currently no leader.
    #[error("this node is not the leader of the shard")]
    NotLeader(Option<NodeId>),
    /// The node's queue is full, or a shard split blocks the request. The request was not executed.
    #[error("node is overloaded or a shard is being split: retry shortly")]
    Busy,
    /// A disk is full. The request was not executed, and writes fail until space is freed. Reads continue.
    #[error("{0}")]
    DiskFull(ErrorDetail),
    /// No response is available now. The request may or may not have been executed.
    #[error("{0}")]
    Unavailable(ErrorDetail),
    /// A shard had no leader or no quorum within the timeout. The request may or may not have been executed.
    #[error("shard {shard} is unavailable: {reason}")]
    ShardUnavailable {
        /// The shard's number.
        shard: u32,
        /// The last error from the shard's replicas.
        reason: ErrorDetail,
    },
    /// The caller lacks permission. The request was not executed.
    #[error("{0}")]
    Forbidden(ErrorDetail),
    /// The request was not executed, but maker-checker approval would allow it.
    #[error("{0}")]
    NeedsApproval(ErrorDetail),
    /// The request was not executed. It is stored as a proposal that awaits maker-checker approval.
    #[error("{message}")]
    AwaitingApproval {
        /// The proposal's id.
        proposal_id: u64,
        /// The reason why approval is needed, and how to give it.
        message: String,
    },
    /// The request is invalid and was not executed.
    #[error("{0}")]
    InvalidRequest(ErrorDetail),
}

impl ServeError {
    /// Returns the stable code that clients receive. `docs/reference/error-codes.md` lists the codes.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NotLeader(_) | Self::Unavailable(_) => ErrorCode::Unavailable,
            Self::ShardUnavailable { shard, .. } => ErrorCode::ShardUnavailable { shard_number: *shard },
            Self::Busy => ErrorCode::Overloaded,
            Self::DiskFull(_) => ErrorCode::DiskFull,
            Self::Forbidden(_) => ErrorCode::PermissionDenied,
            Self::NeedsApproval(_) => ErrorCode::ApprovalRequired,
            Self::AwaitingApproval { proposal_id, .. } => {
                ErrorCode::AwaitingApproval { proposal_id: *proposal_id }
            }
            Self::InvalidRequest(_) => ErrorCode::InvalidRequest,
        }
    }

    /// Returns the cause that clients receive. There is none if the code says everything, or if a node of a later release
    /// sent one that this release does not know.
    pub fn cause(&self) -> Option<&ErrorCause> {
        match self {
            Self::NotLeader(_) => Some(&ErrorCause::NoQuorum),
            Self::Busy | Self::AwaitingApproval { .. } => None,
            Self::DiskFull(detail)
            | Self::Unavailable(detail)
            | Self::ShardUnavailable { reason: detail, .. }
            | Self::Forbidden(detail)
            | Self::NeedsApproval(detail)
            | Self::InvalidRequest(detail) => detail.cause(),
        }
    }

    /// Reports the failure of a step that a request depends on, which the client can retry.
    pub fn to_unavailable(&self, step: &str) -> Self {
        Self::unavailable(self.cause().cloned().unwrap_or(ErrorCause::NotReady), format!("{step}: {self}"))
    }

    /// Reports the failure of a step that a leader runs on other shards. An unavailable shard stays in the error, so that the
    /// client does not receive the leader's shard instead.
    pub fn in_remote_step(self, step: &str) -> Self {
        if let Self::ShardUnavailable { shard, reason } = self {
            let message = format!("{step} without shard {shard}: {reason}");
            return Self::ShardUnavailable { shard, reason: reason.with_message(message) };
        }
        if self.is_outcome_unknown() { self.to_unavailable(step) } else { self }
    }

    /// Returns whether there was no response, so that the request may or may not have been executed.
    pub const fn is_outcome_unknown(&self) -> bool {
        matches!(self, Self::NotLeader(_) | Self::Unavailable(_) | Self::ShardUnavailable { .. })
    }

    /// Returns the message for a client, and the headers that it needs besides those of [`error_code_headers`]. If the
    /// request `may_have_executed`, they state that the outcome of a rejection is unknown. The code and the cause stay
    /// the same, because programs branch on them.
    pub fn message_and_outcome_headers(&self, may_have_executed: bool) -> (String, HeaderMap) {
        let (message, mut headers) = (self.to_string(), HeaderMap::new());
        if !may_have_executed || self.is_outcome_unknown() || matches!(self, Self::AwaitingApproval { .. }) {
            return (message, headers);
        }
        headers.insert(fen_api::OUTCOME_UNKNOWN_METADATA_KEY, HeaderValue::from_static("true"));
        if self.needs_new_request_id() {
            // The general advice, to retry with the same ids, would contradict the error's own.
            return (message, headers);
        }
        (fen_api::error::unknown_outcome_message(&message), headers)
    }

    /// Attributes a missing response to a shard, once the router has stopped retrying. Other errors are unchanged.
    pub fn attribute_to_shard(self, group: GroupId) -> Self {
        let reason = if let Self::Unavailable(reason) = self {
            reason
        } else if matches!(self, Self::NotLeader(_)) {
            ErrorDetail::new(ErrorCause::NoQuorum, "it has no leader")
        } else {
            return self;
        };
        Self::ShardUnavailable { shard: group.0, reason }
    }
}

/// Returns a code, its fields and the cause, as HTTP headers or gRPC metadata.
pub fn error_code_headers(code: ErrorCode, cause: Option<&ErrorCause>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(fen_api::ERROR_CODE_METADATA_KEY, HeaderValue::from_static(code.name()));
    if let Some(proposal) = code.pending_proposal_id() {
        headers.insert(fen_api::PROPOSAL_ID_METADATA_KEY, HeaderValue::from(proposal));
    }
    if let Some(shard) = code.shard() {
        headers.insert(fen_api::UNAVAILABLE_SHARD_METADATA_KEY, HeaderValue::from(shard));
    }
    if let Some(cause) = cause.and_then(|cause| HeaderValue::try_from(cause.to_header_value()?).ok()) {
        headers.insert(fen_api::ERROR_CAUSE_METADATA_KEY, cause);
    }
    headers
}

/// Returns the error for a shard's response that cannot be decoded.
pub fn malformed_response() -> ServeError {
    ServeError::malformed("cannot decode a shard's response")
}

/// Returns the abbreviated message that a client receives. In a debug build, `FEN_TEST_CODES_AS_MESSAGES` replaces it with
/// the code, so that tests can show that no client depends on the wording.
pub fn client_message(code: ErrorCode, message: &str) -> Cow<'_, str> {
    let is_replaced = cfg!(debug_assertions) && std::env::var_os("FEN_TEST_CODES_AS_MESSAGES").is_some();
    fen_json::abbreviate(if is_replaced { code.name() } else { message })
}

impl From<GroupError> for ServeError {
    fn from(error: GroupError) -> Self {
        match error {
            GroupError::NotLeader { leader } => Self::NotLeader(leader.map(|(node, _)| node)),
            GroupError::Rejected(reason) => Self::conflict(reason),
            GroupError::LeadershipLost | GroupError::NoQuorum(_) => Self::no_quorum(error),
            GroupError::Timeout(_) => Self::unavailable(ErrorCause::Timeout, error),
            GroupError::Stopped(_) => Self::not_ready(error),
        }
    }
}

/// The reason why a running node must stop.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum FatalError {
    /// The write-ahead log cannot be written.
    #[error("{0}")]
    LogWriteFailed(String),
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
        reason: ConfigError,
    },
    /// The data directory cannot be used.
    #[error("data directory: {0}")]
    DataDirectory(String),
    /// The data directory is a stale copy that lacks writes the node has acknowledged.
    #[error("{0}")]
    StaleDisk(String),
    /// The write-ahead log is corrupt, and the peers cannot replace it.
    #[error("{0}")]
    CorruptLog(String),
    /// The write-ahead log cannot be used.
    #[error("log: {0}")]
    WriteAheadLog(#[from] WalError),
    /// The network cannot be used.
    #[error("network: {0}")]
    Net(#[from] NetError),
    /// Replication has failed.
    #[error("replication: {0}")]
    Replication(#[from] GroupError),
    /// An operating system error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeout_on_a_lagging_replica_is_retryable() {
        let error = ServeError::from(GroupError::Timeout(std::time::Duration::from_millis(500)));
        assert!(matches!(error, ServeError::Unavailable(_)), "{error:?}");
        assert_eq!(error.cause(), Some(&ErrorCause::Timeout));
    }

    #[test]
    fn code_and_fields_do_not_depend_on_the_message() {
        for message in ["", "; it waits as proposal 9: fen approve 9"] {
            let headers = error_code_headers(
                ServeError::AwaitingApproval { proposal_id: 7, message: message.to_owned() }.code(),
                None,
            );
            assert_eq!(headers["fen-error-code"], "awaiting_approval");
            assert_eq!(headers["fen-proposal"], "7");
            let denied = ServeError::forbidden(ErrorCause::ReadOnlySite, message);
            let headers = error_code_headers(denied.code(), denied.cause());
            assert_eq!(headers["fen-error-cause"], r#"{"name":"read_only_site"}"#);
            assert_eq!(headers["fen-error-code"], "permission_denied");
            assert!(!headers.contains_key("fen-proposal"));
        }
    }

    #[test]
    fn unusable_request_id_keeps_its_own_advice() {
        let error = ServeError::unusable_request_id("use a new id");
        let (message, headers) = error.message_and_outcome_headers(true);
        assert_eq!(message, "use a new id");
        assert!(headers.contains_key(fen_api::OUTCOME_UNKNOWN_METADATA_KEY));
        assert_eq!(error.cause(), Some(&ErrorCause::Conflict));
        let (other, _headers) = ServeError::conflict("use a new id").message_and_outcome_headers(true);
        assert_eq!(other, fen_api::error::unknown_outcome_message("use a new id"));
    }

    #[test]
    fn failed_remote_step_names_the_other_shard() {
        let error = ServeError::timed_out().attribute_to_shard(GroupId(2)).in_remote_step("cannot claim");
        assert_eq!(error.attribute_to_shard(GroupId(1)).code().shard(), Some(2));
        assert!(matches!(
            ServeError::NotLeader(None).in_remote_step("cannot claim"),
            ServeError::Unavailable(_)
        ));
        assert_eq!(ServeError::Busy.in_remote_step("cannot claim"), ServeError::Busy);
    }

    #[test]
    fn busy_message_names_both_causes() {
        let message = ServeError::Busy.to_string();
        assert!(message.contains("overloaded"), "{message}");
        assert!(message.contains("split"), "{message}");
    }
}
