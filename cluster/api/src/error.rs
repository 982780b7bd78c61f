//! Errors returned by the client, and their stable codes.
//!
//! Programs match [`ClientError`] exhaustively, so its variants cannot gain a field for the code. The client
//! records the code in a task-local scope instead, and [`with_error_code`] returns it together with the error.

use crate::{
    ERROR_CAUSE_METADATA_KEY, ERROR_CODE_METADATA_KEY, OUTCOME_UNKNOWN_METADATA_KEY,
    PROPOSAL_ID_METADATA_KEY, UNAVAILABLE_SHARD_METADATA_KEY, compat_0_2_0_3,
};
pub use fen_connection::{ErrorCause, ErrorCode};
use std::cell::RefCell;
use thiserror::Error;
use tonic::Status;

/// A failed call. Unless the variant states otherwise, the outcome is unknown: retry with the same ids.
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
    },
    /// The cluster rejected the request as invalid or not permitted. It had no effect, unless
    /// [`CodedError::is_outcome_unknown`] is set, which the message also states.
    #[error("rejected: {0}")]
    Refused(String),
    /// A node's disk is full, and it accepts no writes until space is freed. The request had no effect, unless
    /// [`CodedError::is_outcome_unknown`] is set, which the message also states.
    #[error("disk full: {0}")]
    NoRoom(String),
    /// An address, certificate or key is unusable.
    #[error("{0}")]
    Setup(String),
    /// The response violates the protocol, because of a version mismatch or corruption.
    #[error("malformed response: {0}")]
    Garbled(&'static str),
}

impl From<fen_ledger::InvalidRequest> for ClientError {
    fn from(invalid: fen_ledger::InvalidRequest) -> Self {
        Self::Refused(invalid.to_string())
    }
}

/// A client error together with its stable code and its cause.
#[derive(Clone, Debug, Error)]
#[error("{error}")]
pub struct CodedError {
    /// The stable error code, with details such as the proposal id or the unavailable shard.
    pub code: ErrorCode,
    /// The reason why the call failed, if the node reported one.
    pub cause: Option<Box<ErrorCause>>,
    /// Whether the request, or a part of it, may have been executed. If so, retry it with the same ids once the cause
    /// is resolved. For a rejection, this is set only within [`with_error_code`] or [`with_error_code_scope`].
    pub is_outcome_unknown: bool,
    /// The error that the call returned.
    pub error: ClientError,
}

/// Extends the message of a rejection that has [`OUTCOME_UNKNOWN_METADATA_KEY`].
pub fn unknown_outcome_message(message: &str) -> String {
    format!(
        "{message}; the outcome is unknown, because the request may already have been executed in whole or in \
         part: retry it with the same ids"
    )
}

tokio::task_local! {
    /// The code and cause of the call that failed last within `with_error_code_scope` or its blocking variant.
    static LAST_CODED_ERROR: RefCell<Option<CodedError>>;
}

/// Runs a call and returns its error together with the code that the node sent.
///
/// ```no_run
/// # async fn example(client: fen_api::Client, transfers: &[fen_book::Transfer]) {
/// if let Err(error) = fen_api::with_error_code(client.create_transfers(transfers)).await
///     && let fen_api::ErrorCode::AwaitingApproval { proposal_id: proposal } = error.code
/// {
///     println!("stored as proposal {proposal}");
/// }
/// # }
/// ```
///
/// # Errors
/// Returns the call's error.
pub fn with_error_code<T>(
    call: impl Future<Output = Result<T, ClientError>>,
) -> impl Future<Output = Result<T, CodedError>> {
    with_error_code_scope(futures_util::TryFutureExt::map_err(call, CodedError::from))
}

/// Runs a future that makes many client calls, and records their error codes. Within the future, `CodedError::from`
/// finds the code of the call that failed last. Tasks that the future spawns need their own scope.
pub fn with_error_code_scope<F: Future>(work: F) -> impl Future<Output = F::Output> {
    LAST_CODED_ERROR.scope(RefCell::default(), work)
}

/// Like [`with_error_code_scope`], for a thread that blocks on its calls.
pub fn with_error_code_scope_blocking<T>(work: impl FnOnce() -> T) -> T {
    LAST_CODED_ERROR.sync_scope(RefCell::default(), work)
}

/// Adds the code that the current error code scope recorded for this error. If there is none, the code is derived from
/// the error's variant and message, as for a node that sends no codes.
impl From<ClientError> for CodedError {
    fn from(error: ClientError) -> Self {
        let recorded = LAST_CODED_ERROR.try_with(|last| {
            let last = last.borrow();
            last.as_ref().filter(|last| last.error.has_same_variant_and_fields(&error)).cloned()
        });
        if let Ok(Some(recorded)) = recorded {
            return recorded;
        }
        let code = match &error {
            ClientError::Refused(message) => {
                compat_0_2_0_3::infer_error_code_from_message(message, ErrorCode::InvalidRequest)
            }
            ClientError::NoRoom(_) => ErrorCode::DiskFull,
            ClientError::Setup(_) => ErrorCode::InvalidRequest,
            ClientError::Unreachable { .. } | ClientError::Garbled(_) => ErrorCode::Unavailable,
        };
        Self { code, cause: None, is_outcome_unknown: code == ErrorCode::Unavailable, error }
    }
}

impl ClientError {
    /// Returns whether both errors have the same variant and fields.
    fn has_same_variant_and_fields(&self, other: &Self) -> bool {
        match self {
            Self::Unreachable { endpoints, seconds, last } => matches!(
                other,
                Self::Unreachable { endpoints: other_endpoints, seconds: other_seconds, last: other_last }
                    if (endpoints, seconds, last) == (other_endpoints, other_seconds, other_last)
            ),
            Self::Refused(message) => matches!(other, Self::Refused(other) if message == other),
            Self::NoRoom(message) => matches!(other, Self::NoRoom(other) if message == other),
            Self::Setup(message) => matches!(other, Self::Setup(other) if message == other),
            Self::Garbled(message) => matches!(other, Self::Garbled(other) if message == other),
        }
    }

    /// Records the error's details in the enclosing [`with_error_code_scope`], if there is one.
    pub(crate) fn record_error_code(
        self,
        code: ErrorCode,
        cause: Option<Box<ErrorCause>>,
        is_outcome_unknown: bool,
    ) -> Self {
        let _outside_a_scope = LAST_CODED_ERROR.try_with(|last| {
            last.replace(Some(CodedError { code, cause, is_outcome_unknown, error: self.clone() }))
        });
        self
    }

    /// Converts a non-retryable gRPC status to [`ClientError::Refused`], and records its error code.
    pub(crate) fn from_non_retryable_status(status: &Status) -> Self {
        Self::Refused(status.message().to_owned()).record_error_code(
            error_code_from_status(status),
            error_cause_from_status(status),
            reports_unknown_outcome(status),
        )
    }
}

/// Returns whether a node's error leaves open whether the request was executed.
pub(crate) fn reports_unknown_outcome(status: &Status) -> bool {
    status.metadata().contains_key(OUTCOME_UNKNOWN_METADATA_KEY)
        || matches!(
            error_code_from_status(status),
            ErrorCode::Unavailable | ErrorCode::ShardUnavailable { .. }
        )
}

/// Returns the error code in a gRPC status's metadata, or else the one that its gRPC code and message imply.
pub(crate) fn error_code_from_status(status: &Status) -> ErrorCode {
    let text = |key: &str| status.metadata().get(key).and_then(|value| value.to_str().ok());
    let proposal = text(PROPOSAL_ID_METADATA_KEY).and_then(|id| id.parse().ok());
    let shard = text(UNAVAILABLE_SHARD_METADATA_KEY).and_then(|shard| shard.parse().ok());
    let by_status = error_code_for_grpc_code(status.code());
    match text(ERROR_CODE_METADATA_KEY) {
        Some(name) => ErrorCode::from_parts(name, proposal, shard).unwrap_or(by_status),
        None if matches!(by_status, ErrorCode::InvalidRequest | ErrorCode::PermissionDenied) => {
            compat_0_2_0_3::infer_error_code_from_message(status.message(), by_status)
        }
        None => by_status,
    }
}

/// Returns the error cause in a gRPC status's metadata, if any.
pub(crate) fn error_cause_from_status(status: &Status) -> Option<Box<ErrorCause>> {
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

    const LEGACY_NEEDS_APPROVAL_MESSAGE: &str =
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
        for message in ["", LEGACY_NEEDS_APPROVAL_MESSAGE] {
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
    fn error_responses_of_earlier_releases_are_decoded() {
        assert_eq!(
            error_code_from_status(&permission_denied_status(LEGACY_NEEDS_APPROVAL_MESSAGE, &[])),
            ErrorCode::AwaitingApproval { proposal_id: 9 }
        );
        let invalid = |message: &str| error_code_from_status(&Status::invalid_argument(message));
        assert_eq!(invalid("grant: person/li lacks the role security_officer"), ErrorCode::PermissionDenied);
        assert_eq!(invalid("invalid access command: unknown variant `revoked`"), ErrorCode::Unsupported);
        assert_eq!(invalid("a batch of 127 bytes"), ErrorCode::InvalidRequest);
    }

    #[test]
    fn recorded_error_code_is_not_applied_to_a_different_error() {
        with_error_code_scope_blocking(|| {
            let error = ClientError::from_non_retryable_status(&permission_denied_status("any wording", &[]));
            assert_eq!(
                CodedError::from(ClientError::Refused("other".to_owned())).code,
                ErrorCode::InvalidRequest
            );
            assert_eq!(CodedError::from(error).code, ErrorCode::PermissionDenied);
        });
    }
}
