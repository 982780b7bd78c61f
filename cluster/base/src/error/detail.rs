//! The cause and the message of a [`ServeError`], and a constructor for each common cause.
//!
//! Between nodes, a detail is a text that starts with the cause's JSON object and a space.

use super::ServeError;
use fen_access::AccessDenial;
use fen_api::ErrorCause;
use fen_json::abbreviate;
use serde_json::Value;
use std::fmt::{self, Display};

/// The field of an encoded cause that marks a rejected request id.
const NEEDS_NEW_REQUEST_ID_FIELD: &str = "needs_new_request_id";

/// A cause, and what the node that raised the error knows about a retry.
#[derive(Clone, PartialEq, Eq, Debug)]
struct DetailedCause {
    reported: ErrorCause,
    /// Whether the request id is rejected, so that a retry with it cannot succeed.
    needs_new_request_id: bool,
}

/// See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ErrorDetail {
    /// `None` if this release does not know the cause that a peer has sent. It is boxed to keep results small.
    cause: Option<Box<DetailedCause>>,
    /// The explanation for a person.
    pub message: String,
}

impl ErrorDetail {
    /// Creates a detail. The message can quote the request and reaches logs and other nodes, so it is abbreviated.
    pub fn new(cause: ErrorCause, message: impl Display) -> Self {
        let cause = DetailedCause { reported: cause, needs_new_request_id: false };
        Self { cause: Some(Box::new(cause)), message: abbreviate(&message.to_string()).into() }
    }

    /// Rejects a request id that has expired or belongs to another request. The message must say how to continue.
    pub fn unusable_request_id(message: impl Display) -> Self {
        let cause = DetailedCause { reported: ErrorCause::Conflict, needs_new_request_id: true };
        Self { cause: Some(Box::new(cause)), message: message.to_string() }
    }

    /// Returns the cause, if it is known.
    pub fn cause(&self) -> Option<&ErrorCause> {
        self.cause.as_deref().map(|cause| &cause.reported)
    }

    /// Replaces the message and keeps the cause.
    pub fn with_message(self, message: String) -> Self {
        Self { message, ..self }
    }

    /// Encodes the detail for a response that has only a text.
    pub fn to_text(&self) -> String {
        let Some(cause) = self.cause.as_deref() else {
            return self.message.clone();
        };
        let mut json = cause.reported.to_json();
        if cause.needs_new_request_id {
            json[NEEDS_NEW_REQUEST_ID_FIELD] = Value::Bool(true);
        }
        format!("{json} {}", self.message)
    }

    /// Decodes the result of [`ErrorDetail::to_text`].
    pub(crate) fn from_text(text: &str) -> Self {
        let mut values = serde_json::Deserializer::from_str(text).into_iter::<Value>();
        let cause = values.next().and_then(Result::ok).filter(|value| value.get("name").is_some());
        let Some((cause, rest)) = cause.zip(text.get(values.byte_offset()..)) else {
            return Self { cause: None, message: text.to_owned() };
        };
        let message = rest.strip_prefix(' ').unwrap_or(rest).to_owned();
        let needs_new_request_id = cause.get(NEEDS_NEW_REQUEST_ID_FIELD).is_some();
        let cause = ErrorCause::from_json(&cause)
            .map(|reported| Box::new(DetailedCause { reported, needs_new_request_id }));
        Self { cause, message }
    }
}

impl Display for ErrorDetail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<&AccessDenial> for ErrorDetail {
    fn from(denial: &AccessDenial) -> Self {
        let cause = match denial {
            AccessDenial::Unauthenticated { operation } => {
                ErrorCause::CredentialsRequired { operation: operation.name().to_owned() }
            }
            AccessDenial::NodeCertificateUsed { .. } => ErrorCause::ClientCertificateRequired,
            AccessDenial::MissingRole { principal, operation } => ErrorCause::MissingRole {
                principal: principal.to_string(),
                operation: operation.name().to_owned(),
            },
            AccessDenial::OutOfScope { principal, operation, .. } => ErrorCause::OutOfScope {
                principal: principal.to_string(),
                operation: operation.name().to_owned(),
            },
            AccessDenial::NeedsApproval { operation, .. } => {
                ErrorCause::ApprovalNeeded { operation: operation.name().to_owned() }
            }
        };
        Self::new(cause, denial)
    }
}

/// Rejections. An earlier attempt or another shard's part may have been executed.
impl ServeError {
    /// Rejects a request for this cause.
    pub fn invalid(cause: ErrorCause, message: impl Display) -> Self {
        Self::InvalidRequest(ErrorDetail::new(cause, message))
    }

    /// Rejects a request that is malformed as a whole.
    pub fn invalid_input(message: impl Display) -> Self {
        Self::invalid(ErrorCause::InvalidInput, message)
    }

    /// Rejects one field. The message starts with the field's path.
    pub fn invalid_field(field: &str, reason: impl Display) -> Self {
        Self::invalid(ErrorCause::for_field_path(field), format!("{field}: {reason}"))
    }

    /// Rejects a request that exceeds a size limit.
    pub fn limit_exceeded(limit: usize, message: impl Display) -> Self {
        Self::invalid(ErrorCause::LimitExceeded { limit: limit as u64 }, message)
    }

    /// Rejects a request that contradicts the current state.
    pub fn conflict(message: impl Display) -> Self {
        Self::invalid(ErrorCause::Conflict, message)
    }

    /// See [`ErrorDetail::unusable_request_id`].
    pub fn unusable_request_id(message: &str) -> Self {
        Self::InvalidRequest(ErrorDetail::unusable_request_id(message))
    }

    /// Returns whether the error is a [`Self::unusable_request_id`].
    pub fn needs_new_request_id(&self) -> bool {
        matches!(self, Self::InvalidRequest(ErrorDetail { cause: Some(cause), .. }) if cause.needs_new_request_id)
    }

    /// Reports stored data that cannot be read. Its code tells clients not to retry.
    pub fn unreadable(message: impl Display) -> Self {
        Self::invalid(ErrorCause::StorageFailure, message)
    }

    /// Rejects a request that the caller may not make.
    pub fn forbidden(cause: ErrorCause, message: impl Display) -> Self {
        Self::Forbidden(ErrorDetail::new(cause, message))
    }

    /// Reports a denial, and whether approval can overcome it.
    pub fn from_denial(denial: &AccessDenial) -> Self {
        if matches!(denial, AccessDenial::NeedsApproval { .. }) {
            Self::NeedsApproval(denial.into())
        } else {
            Self::Forbidden(denial.into())
        }
    }

    /// Reports a denial that is final, even if approval could have overcome it.
    #[allow(clippy::needless_pass_by_value, reason = "`map_err` passes it by value")]
    pub fn denied(denial: AccessDenial) -> Self {
        Self::Forbidden((&denial).into())
    }
}

/// Requests whose outcome is unknown.
impl ServeError {
    /// Reports that no response is available, for this cause.
    pub fn unavailable(cause: ErrorCause, message: impl Display) -> Self {
        Self::Unavailable(ErrorDetail::new(cause, message))
    }

    /// Reports that the deadline passed.
    pub fn timed_out() -> Self {
        Self::unavailable(ErrorCause::Timeout, "the request timed out")
    }

    /// The error of a node without a cluster. A node that lost its disk is in the same state and must not
    /// bootstrap a second cluster.
    pub fn not_bootstrapped() -> Self {
        let message = "this node does not belong to a cluster: run fen cluster status to see whether to bootstrap \
             the cluster or replace the node";
        Self::unavailable(ErrorCause::NotBootstrapped, message)
    }

    /// Reports that the node has not finished starting.
    pub fn still_starting() -> Self {
        Self::not_ready("the node is still starting")
    }

    /// Reports that the node cannot serve the request yet.
    pub fn not_ready(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::NotReady, message)
    }

    /// Reports that a group has no quorum.
    pub fn no_quorum(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::NoQuorum, message)
    }

    /// Reports that another node did not respond.
    pub fn peer_unreachable(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::PeerUnreachable, message)
    }

    /// Reports that the work has started, but has not finished.
    pub fn incomplete(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::Incomplete, message)
    }

    /// Reports that the state changed while the request ran.
    pub fn concurrent_change(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::ConcurrentChange, message)
    }

    /// Reports a response that cannot be decoded.
    pub fn malformed(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::MalformedResponse, message)
    }

    /// Reports a failed read or write of stored data.
    pub fn storage_failure(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::StorageFailure, message)
    }

    /// Reports a fault of the node itself.
    pub fn internal(message: impl Display) -> Self {
        Self::unavailable(ErrorCause::Internal, message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Returns every cause, with a text that needs escaping in each field that takes one.
    fn all_causes() -> impl Iterator<Item = ErrorCause> {
        ErrorCause::NAMES_AND_FIELDS.iter().map(|(name, fields)| {
            let with_value = |value: Value| {
                let mut object = json!({ "name": name });
                for field in *fields {
                    object[field] = value.clone();
                }
                ErrorCause::from_json(&object)
            };
            with_value(json!("李 \"}\\\n\u{7f}😀")).or_else(|| with_value(json!(7))).unwrap()
        })
    }

    #[test]
    fn every_cause_survives_a_text_response_and_a_header() {
        for cause in all_causes() {
            for message in ["", " any wording", r#"{"name":"timeout"} of another error"#] {
                let detail = ErrorDetail::new(cause.clone(), message);
                assert_eq!(ErrorDetail::from_text(&detail.to_text()), detail);
            }
            let header = axum::http::HeaderValue::try_from(cause.to_header_value().unwrap()).unwrap();
            assert_eq!(ErrorCause::parse(header.to_str().unwrap()), Some(cause));
        }
        assert_eq!(ErrorCause::for_field_path(&"x".repeat(2_000)).to_header_value(), None);
    }

    #[test]
    fn message_without_a_known_cause_is_kept() {
        for text in ["", "7 ids exceed the maximum", "\"x\" is invalid", "{} is empty", "[1] and more"] {
            assert_eq!(ErrorDetail::from_text(text), ErrorDetail { cause: None, message: text.to_owned() });
        }
        let later = ErrorDetail::from_text(r#"{"name":"of_a_later_release"} any wording"#);
        assert_eq!(later, ErrorDetail { cause: None, message: "any wording".to_owned() });
    }

    #[test]
    fn the_manual_lists_every_cause_and_field() {
        let manual = include_str!("../../../../docs/reference/error-codes.md");
        for (name, fields) in ErrorCause::NAMES_AND_FIELDS {
            let quoted: Vec<String> = fields.iter().map(|field| format!(" `{field}`")).collect();
            let row = format!("\n| `{name}` |{} |", quoted.join(","));
            assert!(manual.contains(&row), "{row}");
        }
    }
}
