//! Converts errors into pages that explain what to do.
//!
//! A handler returns `Result<_, Error>`. The page around the message is rendered by `auth::enter`, which
//! knows the current user.

use crate::i18n::{Errors, MessageCatalog};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_api::ClientError;
use fen_connection::{ConnectionError, ErrorCode, RejectedRequest};
use fen_json::abbreviate;
use fen_ledger::LedgerError;
use maud::Html;

/// An error message with a suggested remedy.
#[derive(Clone, Debug)]
pub(crate) struct Error {
    http_status: StatusCode,
    pub(crate) message: String,
    /// Technical detail for operators. Empty if it adds nothing.
    pub(crate) detail: String,
    pub(crate) remedy: Remedy,
    /// The proposal that the request was stored as, if it awaits maker-checker approval.
    pub(crate) proposal: Option<u64>,
    /// The complete page, if the request is only interrupted.
    page: Option<Html>,
}

/// Selects a remedy among the messages.
pub(crate) type Remedy = fn(&Errors) -> &'static str;

impl Error {
    fn new(http_status: StatusCode, message: impl Into<String>, remedy: Remedy) -> Self {
        let message = abbreviate(&message.into()).into();
        Self { http_status, message, detail: String::new(), remedy, proposal: None, page: None }
    }

    /// Interrupts a request with a page that asks the user to confirm it.
    pub(crate) fn interruption(page: Html) -> Self {
        Self { page: Some(page), ..Self::new(StatusCode::OK, "", |texts| texts.hint_reload) }
    }

    /// Marks the failure to save the texts of an account or a payment that the ledger has accepted.
    pub(crate) fn after_write(self) -> Self {
        Self { remedy: |texts| texts.hint_save_texts_again, ..self }
    }

    /// Creates an error for invalid input.
    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message, |texts| texts.hint_correct)
    }

    /// Creates an error for an account, loan or other object that does not exist.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message, |texts| texts.hint_check_address)
    }

    /// Creates an error for a page that does not exist.
    pub(crate) fn page_not_found() -> Self {
        Self::not_found(MessageCatalog::current().errors.no_page)
    }

    /// Creates an error for a form that lacks its page's CSRF token.
    pub(crate) fn invalid_form_token() -> Self {
        Self::new(StatusCode::FORBIDDEN, MessageCatalog::current().errors.foreign_form, |texts| {
            texts.hint_reload
        })
    }

    /// Creates an error for a form that must be reloaded, because it is too old or was edited after it was processed.
    pub(crate) fn outdated_form(message: &str) -> Self {
        Self::new(StatusCode::CONFLICT, message, |texts| texts.hint_reload)
    }

    /// Creates an error for a form that the customer's record does not allow, with the node's reason as detail.
    pub(crate) fn customer_conflict(reason: &str) -> Self {
        let message = MessageCatalog::current().errors.customer_conflict;
        Self { detail: abbreviate(reason).into(), ..Self::outdated_form(message) }
    }

    /// Creates an error for an operation that the user is not authorised to perform.
    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message, |texts| texts.hint_grants)
    }

    /// Creates an error for an unresponsive ledger or cluster.
    pub(crate) fn service_unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message, |texts| texts.hint_retry)
    }

    /// Creates an unavailability error with a message for staff and the client's reason as detail.
    fn unavailable_with_cause(cause: &str) -> Self {
        Self {
            detail: abbreviate(cause).into(),
            ..Self::service_unavailable(MessageCatalog::current().errors.ledger_unavailable)
        }
    }

    /// Creates the error for a read that failed with a code.
    pub(crate) fn of_failed_read(code: ErrorCode, message: &str) -> Self {
        if code == ErrorCode::NotFound {
            Self::not_found(message)
        } else if code == ErrorCode::PermissionDenied {
            Self::forbidden(message)
        } else if code == ErrorCode::InvalidRequest {
            Self::bad_request(message)
        } else {
            Self::unavailable_with_cause(message)
        }
    }

    fn from_rejected_request(rejected: RejectedRequest) -> Self {
        let RejectedRequest { code, message, is_outcome_unknown, .. } = rejected;
        let error = if code == ErrorCode::PermissionDenied {
            Self::forbidden(message)
        } else {
            Self::bad_request(message)
        };
        let remedy: Remedy = if is_outcome_unknown { |texts| texts.hint_check_outcome } else { error.remedy };
        Self { proposal: code.pending_proposal_id(), remedy, ..error }
    }

    /// Returns whether the requested object was not found.
    pub(crate) fn is_not_found(&self) -> bool {
        self.http_status == StatusCode::NOT_FOUND
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        if let Some(page) = self.page {
            return page.into_response();
        }
        let mut response = self.http_status.into_response();
        response.extensions_mut().insert(self);
        response
    }
}

impl From<ConnectionError> for Error {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::Rejected(rejected) => Self::from_rejected_request(rejected),
            ConnectionError::InvalidCursor(_) => Self::bad_request(MessageCatalog::current().errors.cursor),
            ConnectionError::InvalidConfig(message)
            | ConnectionError::Unreachable(message)
            | ConnectionError::Unavailable { last_error: message, .. }
            | ConnectionError::DiskFull(RejectedRequest { message, .. }) => {
                Self::unavailable_with_cause(&message)
            }
            ConnectionError::Ledger(LedgerError::Invalid(error)) => Self::bad_request(error.to_string()),
            ConnectionError::Ledger(error) => Self::unavailable_with_cause(&error.to_string()),
        }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        ConnectionError::from(error).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_with_an_unknown_outcome_does_not_claim_that_nothing_changed() {
        for (is_outcome_unknown, hint) in [
            (false, MessageCatalog::current().errors.hint_correct),
            (true, MessageCatalog::current().errors.hint_check_outcome),
        ] {
            let (code, message) = (ErrorCode::InvalidRequest, "detail".to_owned());
            let rejected = RejectedRequest { code, cause: None, message, is_outcome_unknown };
            let error = Error::from(ConnectionError::Rejected(rejected));
            assert_eq!(
                (error.http_status, (error.remedy)(&MessageCatalog::current().errors)),
                (StatusCode::BAD_REQUEST, hint)
            );
        }
    }

    #[test]
    fn denial_with_an_unknown_outcome_suggests_checking_the_outcome() {
        for (is_outcome_unknown, hint) in [
            (false, MessageCatalog::current().errors.hint_grants),
            (true, MessageCatalog::current().errors.hint_check_outcome),
        ] {
            let (code, message) = (ErrorCode::PermissionDenied, "detail".to_owned());
            let rejected = RejectedRequest { code, cause: None, message, is_outcome_unknown };
            let error = Error::from(ConnectionError::Rejected(rejected));
            assert_eq!(
                (error.http_status, (error.remedy)(&MessageCatalog::current().errors)),
                (StatusCode::FORBIDDEN, hint)
            );
        }
    }

    #[test]
    fn full_disk_and_timeout_suggest_a_retry_whatever_the_message() {
        let timeout = ClientError::Unreachable {
            endpoints: "a:1".to_owned(),
            seconds: 1,
            last: "cause".to_owned(),
            code: fen_api::ErrorCode::Unavailable,
            cause: None,
        };
        assert_eq!(Error::from(timeout.clone()).detail, "cause");
        for error in [
            timeout,
            ClientError::NoRoom(fen_connection::RejectedRequest {
                code: fen_api::ErrorCode::DiskFull,
                cause: None,
                message: "disk_full".to_owned(),
                is_outcome_unknown: false,
            }),
        ]
        .map(Error::from)
        {
            assert_eq!(
                (error.http_status, (error.remedy)(&MessageCatalog::current().errors)),
                (StatusCode::SERVICE_UNAVAILABLE, MessageCatalog::current().errors.hint_retry)
            );
        }
    }
}
