//! Errors returned by the client, and their stable codes.

use crate::{
    ERROR_CAUSE_METADATA_KEY, ERROR_CODE_METADATA_KEY, OUTCOME_UNKNOWN_METADATA_KEY,
    PROPOSAL_ID_METADATA_KEY, UNAVAILABLE_SHARD_METADATA_KEY,
};
use fen_connection::{ConnectionError, RejectedRequest};
pub use fen_connection::{ErrorCause, ErrorCode};
use std::fmt::Display;
use thiserror::Error;
use tonic::Status;

/// A failed call.
///
/// ```no_run
/// # async fn example(client: fen_api::Client, transfers: &[fen_book::Transfer]) {
/// if let Err(error) = client.create_transfers(transfers).await
///     && let fen_api::ErrorCode::AwaitingApproval { proposal_id } = error.code()
/// {
///     println!("stored as proposal {proposal_id}");
/// }
/// # }
/// ```
#[derive(Clone, Debug, Error)]
pub enum ClientError {
    /// No node responded before the timeout.
    #[error("no node of {endpoints} responded within {seconds} s; last error: {last}")]
    Unreachable {
        /// The addresses of the nodes that were tried, separated by commas.
        endpoints: String,
        /// The time spent trying, in seconds.
        seconds: u64,
        /// The error from the last node tried.
        last: String,
        /// The code of that error.
        code: ErrorCode,
        /// Its cause, if a node reported one.
        cause: Option<Box<ErrorCause>>,
    },
    /// The cluster rejected the request as invalid or not permitted.
    #[error("rejected: {}", .0.message)]
    Refused(RejectedRequest),
    /// A node's disk is full, and it accepts no writes until space is freed.
    #[error("disk full: {}", .0.message)]
    NoRoom(RejectedRequest),
    /// An address, certificate or key is unusable.
    #[error("{0}")]
    Setup(String),
    /// The response violates the protocol, because of a version mismatch or corruption.
    #[error("malformed response: {0}")]
    Garbled(&'static str),
}

impl ClientError {
    /// Creates the error for a request that is rejected without a status from a node.
    pub fn invalid_request(reason: impl Display) -> Self {
        let (code, message) = (ErrorCode::InvalidRequest, reason.to_string());
        Self::Refused(RejectedRequest { code, cause: None, message, is_outcome_unknown: false })
    }

    /// Converts a gRPC status that a retry cannot change.
    pub fn from_rejection(status: &Status) -> Self {
        let rejected = RejectedRequest {
            code: error_code_from_status(status),
            cause: error_cause_from_status(status),
            message: status.message().to_owned(),
            is_outcome_unknown: reports_unknown_outcome(status),
        };
        if rejected.code == ErrorCode::DiskFull { Self::NoRoom(rejected) } else { Self::Refused(rejected) }
    }

    /// Returns the stable error code, with details such as the proposal id or the unavailable shard.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Unreachable { code, .. } => *code,
            Self::Refused(rejected) | Self::NoRoom(rejected) => rejected.code,
            Self::Setup(_) => ErrorCode::InvalidRequest,
            Self::Garbled(_) => ErrorCode::Unavailable,
        }
    }

    /// Returns the reason why the call failed, if a node reported one.
    pub fn error_cause(&self) -> Option<&ErrorCause> {
        match self {
            Self::Unreachable { cause, .. } => cause.as_deref(),
            Self::Refused(rejected) | Self::NoRoom(rejected) => rejected.cause.as_deref(),
            Self::Setup(_) | Self::Garbled(_) => None,
        }
    }

    /// Returns whether the request, or a part of it, may have been executed. If so, retry it with the same ids once the
    /// cause is resolved.
    pub fn is_outcome_unknown(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Garbled(_) => true,
            Self::Refused(rejected) | Self::NoRoom(rejected) => rejected.is_outcome_unknown,
            Self::Setup(_) => false,
        }
    }
}

impl From<fen_ledger::InvalidRequest> for ClientError {
    fn from(invalid: fen_ledger::InvalidRequest) -> Self {
        Self::invalid_request(invalid)
    }
}

impl From<ClientError> for ConnectionError {
    fn from(error: ClientError) -> Self {
        let message = error.to_string();
        match error {
            ClientError::Refused(rejected) => Self::Rejected(rejected),
            ClientError::NoRoom(rejected) => Self::DiskFull(RejectedRequest { message, ..rejected }),
            ClientError::Setup(reason) => Self::InvalidConfig(reason),
            ClientError::Garbled(_) => Self::Unreachable(message),
            ClientError::Unreachable { endpoints, seconds, last, code, cause } => Self::Unavailable {
                code,
                // A node has responded if the error names a shard or a cause, or reports an overload.
                message: if code.shard().is_some() || cause.is_some() || code == ErrorCode::Overloaded {
                    format!("the request did not complete within {seconds} s: {last}")
                } else {
                    message
                },
                cause,
                tried_addresses: endpoints,
                elapsed_seconds: seconds,
                last_error: last,
            },
        }
    }
}

/// A client error with its details as fields, for use in patterns.
#[derive(Clone, Debug, Error)]
#[error("{error}")]
pub struct CodedError {
    /// See [`ClientError::code`].
    pub code: ErrorCode,
    /// See [`ClientError::error_cause`].
    pub cause: Option<Box<ErrorCause>>,
    /// See [`ClientError::is_outcome_unknown`].
    pub is_outcome_unknown: bool,
    /// The error that the call returned.
    pub error: ClientError,
}

impl From<ClientError> for CodedError {
    fn from(error: ClientError) -> Self {
        let cause = error.error_cause().cloned().map(Box::new);
        Self { code: error.code(), cause, is_outcome_unknown: error.is_outcome_unknown(), error }
    }
}

impl From<CodedError> for ConnectionError {
    fn from(coded: CodedError) -> Self {
        coded.error.into()
    }
}

/// Runs a call and returns its error as a [`CodedError`].
///
/// # Errors
/// Returns the call's error.
pub fn with_error_code<T>(
    call: impl Future<Output = Result<T, ClientError>>,
) -> impl Future<Output = Result<T, CodedError>> {
    futures_util::TryFutureExt::err_into(call)
}

/// Extends the message of a rejection that has [`OUTCOME_UNKNOWN_METADATA_KEY`].
pub fn unknown_outcome_message(message: &str) -> String {
    format!(
        "{message}; the outcome is unknown, because the request may already have been executed in whole or in \
         part: retry it with the same ids"
    )
}

/// Returns whether a node's error leaves open whether the request was executed.
pub(crate) fn reports_unknown_outcome(status: &Status) -> bool {
    status.metadata().contains_key(OUTCOME_UNKNOWN_METADATA_KEY)
        || matches!(
            error_code_from_status(status),
            ErrorCode::Unavailable | ErrorCode::ShardUnavailable { .. }
        )
}

/// Returns the error code in a gRPC status's metadata, or else the one that its gRPC code implies.
pub(crate) fn error_code_from_status(status: &Status) -> ErrorCode {
    let text = |key: &str| status.metadata().get(key).and_then(|value| value.to_str().ok());
    let proposal = text(PROPOSAL_ID_METADATA_KEY).and_then(|id| id.parse().ok());
    let shard = text(UNAVAILABLE_SHARD_METADATA_KEY).and_then(|shard| shard.parse().ok());
    let sent = text(ERROR_CODE_METADATA_KEY).and_then(|name| ErrorCode::from_parts(name, proposal, shard));
    sent.unwrap_or_else(|| error_code_for_grpc_code(status.code()))
}

/// Returns the error cause in a gRPC status's metadata, if any.
pub(crate) fn error_cause_from_status(status: &Status) -> Option<Box<ErrorCause>> {
    // The gRPC library uses this code for a message that is too large.
    if status.code() == tonic::Code::OutOfRange {
        return Some(Box::new(ErrorCause::LimitExceeded { limit: crate::MESSAGE_BYTES_MAX as u64 }));
    }
    ErrorCause::parse(status.metadata().get(ERROR_CAUSE_METADATA_KEY)?.to_str().ok()?).map(Box::new)
}

/// Maps a gRPC status code to the Fen error code that applies if the node sent none.
pub const fn error_code_for_grpc_code(status: tonic::Code) -> ErrorCode {
    use tonic::Code;
    match status {
        Code::InvalidArgument | Code::AlreadyExists | Code::OutOfRange => ErrorCode::InvalidRequest,
        Code::Unauthenticated => ErrorCode::Unauthenticated,
        Code::PermissionDenied => ErrorCode::PermissionDenied,
        Code::NotFound => ErrorCode::NotFound,
        Code::Unimplemented => ErrorCode::Unsupported,
        Code::ResourceExhausted => ErrorCode::Overloaded,
        Code::FailedPrecondition => ErrorCode::DiskFull,
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::Internal
        | Code::Unavailable
        | Code::DataLoss => ErrorCode::Unavailable,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEEDS_APPROVAL_MESSAGE: &str =
        "write_off: a second person has to release it; it waits as proposal 9: fen approve 9";

    fn permission_denied_status(message: &str, metadata: &[(&'static str, &'static str)]) -> Status {
        let mut status = Status::permission_denied(message);
        for (key, value) in metadata {
            status.metadata_mut().insert(*key, value.parse().unwrap());
        }
        status
    }

    #[test]
    fn error_code_in_metadata_takes_precedence_over_the_message() {
        let awaiting = [(ERROR_CODE_METADATA_KEY, "awaiting_approval"), (PROPOSAL_ID_METADATA_KEY, "7")];
        for message in ["", NEEDS_APPROVAL_MESSAGE] {
            assert_eq!(
                error_code_from_status(&permission_denied_status(message, &awaiting)),
                ErrorCode::AwaitingApproval { proposal_id: 7 }
            );
            for name in ["permission_denied", "of_a_later_release", "awaiting_approval"] {
                assert_eq!(
                    error_code_from_status(&permission_denied_status(
                        message,
                        &[(ERROR_CODE_METADATA_KEY, name)]
                    )),
                    ErrorCode::PermissionDenied
                );
            }
        }
    }

    #[test]
    fn each_error_carries_its_own_code() {
        let awaiting = [(ERROR_CODE_METADATA_KEY, "awaiting_approval"), (PROPOSAL_ID_METADATA_KEY, "7")];
        let errors = [&awaiting[..], &[]].map(|metadata| {
            ClientError::from_rejection(&permission_denied_status(NEEDS_APPROVAL_MESSAGE, metadata))
        });
        assert_eq!(
            errors.map(|error| ConnectionError::from(error).code()),
            [ErrorCode::AwaitingApproval { proposal_id: 7 }, ErrorCode::PermissionDenied]
        );
    }
}
