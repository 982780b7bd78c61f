//! Stable error codes. Programs branch on a code and its fields, never on the text of a message.
//!
//! `docs/reference/error-codes.md` lists the codes with their gRPC and HTTP statuses.

use crate::error_cause::ErrorCause;
use thiserror::Error;

/// The kind of a failed request, with the fields that belong to that kind.
///
/// "Not executed" refers to the attempt that failed. If an earlier attempt or another shard's part may have been executed,
/// the error keeps its code, and its message states that the outcome is unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ErrorCode {
    /// The request is invalid. It was not executed.
    InvalidRequest,
    /// The caller's credentials are invalid or have expired.
    Unauthenticated,
    /// The caller lacks permission, or the site is read-only. The request was not executed.
    PermissionDenied,
    /// The request needs maker-checker approval. It was neither executed nor stored as a proposal.
    ApprovalRequired,
    /// The request is stored as a proposal that awaits maker-checker approval.
    AwaitingApproval {
        /// The proposal's id.
        proposal_id: u64,
    },
    /// The path or record does not exist.
    NotFound,
    /// The node's release does not implement the request.
    Unsupported,
    /// The node is overloaded. A part of the request may have been executed: retry with the same ids.
    Overloaded,
    /// A disk is full. The request was not executed.
    DiskFull,
    /// There was no usable response. The outcome is unknown: retry with the same ids.
    Unavailable,
    /// One shard had no leader or no quorum within the timeout. The outcome is unknown.
    ShardUnavailable {
        /// The shard's number.
        shard_number: u32,
    },
}

impl ErrorCode {
    /// Returns the name under which the code appears in headers and JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::InvalidRequest => "invalid_request",
            Self::Unauthenticated => "unauthenticated",
            Self::PermissionDenied => "permission_denied",
            Self::ApprovalRequired => "approval_required",
            Self::AwaitingApproval { .. } => "awaiting_approval",
            Self::NotFound => "not_found",
            Self::Unsupported => "unsupported",
            Self::Overloaded => "overloaded",
            Self::DiskFull => "disk_full",
            Self::Unavailable => "unavailable",
            Self::ShardUnavailable { .. } => "shard_unavailable",
        }
    }

    /// Returns the code with this name, or `None` if the name is unknown or a field that it needs is missing.
    pub fn from_parts(name: &str, proposal: Option<u64>, shard: Option<u32>) -> Option<Self> {
        let without_fields = [
            Self::InvalidRequest,
            Self::Unauthenticated,
            Self::PermissionDenied,
            Self::ApprovalRequired,
            Self::NotFound,
            Self::Unsupported,
            Self::Overloaded,
            Self::DiskFull,
            Self::Unavailable,
        ];
        (without_fields.into_iter())
            .chain(proposal.map(|proposal| Self::AwaitingApproval { proposal_id: proposal }))
            .chain(shard.map(|shard| Self::ShardUnavailable { shard_number: shard }))
            .find(|code| code.name() == name)
    }

    /// Returns the id of the proposal that the request was stored as.
    pub const fn pending_proposal_id(self) -> Option<u64> {
        if let Self::AwaitingApproval { proposal_id: proposal } = self { Some(proposal) } else { None }
    }

    /// Returns the number of the unavailable shard.
    pub const fn shard(self) -> Option<u32> {
        if let Self::ShardUnavailable { shard_number: shard } = self { Some(shard) } else { None }
    }

    /// Returns the code's field, if it has one, as a JSON name and a value.
    pub fn field(self) -> Option<(&'static str, u64)> {
        let proposal = self.pending_proposal_id().map(|proposal| ("proposal", proposal));
        proposal.or_else(|| self.shard().map(|shard| ("shard", u64::from(shard))))
    }
}

/// A request that would be rejected again. It was not executed, unless [`Self::is_outcome_unknown`] is set.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{message}")]
pub struct RejectedRequest {
    /// The kind of rejection.
    pub code: ErrorCode,
    /// The cause, if a node reported one.
    pub cause: Option<Box<ErrorCause>>,
    /// The human-readable reason for the rejection.
    pub message: String,
    /// Whether an earlier attempt or a part of the request may have been executed. The message also states this.
    pub is_outcome_unknown: bool,
}

impl From<RejectedRequest> for String {
    fn from(rejected: RejectedRequest) -> Self {
        rejected.message
    }
}
