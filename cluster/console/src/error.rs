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
use maud::Markup;

/// An error message with a suggested remedy.
#[derive(Clone, Debug)]
pub(crate) struct Error {
    http_status: StatusCode,
    message: String,
    /// Technical detail for operators. Empty if it adds nothing.
    detail: String,
    remedy_hint: RemedyHint,
    /// The proposal that the request was stored as, if it awaits maker-checker approval.
    pending_proposal_id: Option<u64>,
    /// The complete page, if the request is only interrupted.
    page: Option<Markup>,
}

/// The remedy, as a key into the translation table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum RemedyHint {
    /// Go back, correct the input and resubmit.
    CorrectInput,
    /// Retry. The operation was executed at most once.
    Retry,
    /// Check whether the operation took effect before entering it again.
    CheckOutcome,
    /// Submit the same form again, and no new one.
    SaveTextsAgain,
    /// Go to another page.
    GoToOtherPage,
    /// Reload the page.
    Reload,
    /// Explains which users are authorised and how to obtain the role.
    ObtainRequiredRole,
}

impl Error {
    fn new(http_status: StatusCode, message: impl Into<String>, remedy_hint: RemedyHint) -> Self {
        Self {
            http_status,
            message: abbreviate(&message.into()).into(),
            detail: String::new(),
            remedy_hint,
            pending_proposal_id: None,
            page: None,
        }
    }

    /// Interrupts a request with a page that asks the user to confirm it.
    pub(crate) fn interruption(page: Markup) -> Self {
        Self { page: Some(page), ..Self::new(StatusCode::OK, "", RemedyHint::Reload) }
    }

    /// Marks the failure to save the texts of an account or a payment that the ledger has accepted.
    pub(crate) fn after_write(self) -> Self {
        Self { remedy_hint: RemedyHint::SaveTextsAgain, ..self }
    }

    /// Creates an error for invalid input.
    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message, RemedyHint::CorrectInput)
    }

    /// Creates an error for an account, loan or other object that does not exist.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message, RemedyHint::GoToOtherPage)
    }

    /// Creates an error for a page that does not exist.
    pub(crate) fn page_not_found() -> Self {
        Self::not_found(MessageCatalog::current().errors.no_page)
    }

    /// Creates an error for a form that lacks its page's CSRF token.
    pub(crate) fn invalid_form_token() -> Self {
        Self::new(StatusCode::FORBIDDEN, MessageCatalog::current().errors.foreign_form, RemedyHint::Reload)
    }

    /// Creates an error for a form that may already have been processed.
    pub(crate) fn stale_form() -> Self {
        Self::new(StatusCode::CONFLICT, MessageCatalog::current().errors.stale_form, RemedyHint::Reload)
    }

    /// Creates an error for a form that was already processed with different input.
    pub(crate) fn edited_form() -> Self {
        Self::new(StatusCode::CONFLICT, MessageCatalog::current().errors.edited_form, RemedyHint::Reload)
    }

    /// Creates an error for a form whose request id has expired.
    pub(crate) fn expired_form() -> Self {
        Self::new(StatusCode::CONFLICT, MessageCatalog::current().errors.expired_form, RemedyHint::Reload)
    }

    /// Creates an error for a form that the customer's record does not allow, with the node's reason as detail.
    pub(crate) fn customer_conflict(reason: &str) -> Self {
        let message = MessageCatalog::current().errors.customer_conflict;
        Self {
            detail: abbreviate(reason).into(),
            ..Self::new(StatusCode::CONFLICT, message, RemedyHint::Reload)
        }
    }

    /// Creates an error for an operation that the user is not authorised to perform.
    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message, RemedyHint::ObtainRequiredRole)
    }

    /// Creates an error for an unresponsive ledger or cluster.
    pub(crate) fn service_unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message, RemedyHint::Retry)
    }

    /// Creates an unavailability error with a message for staff and the client's reason as detail.
    fn unavailable_with_cause(cause: &str) -> Self {
        Self {
            detail: abbreviate(cause).into(),
            ..Self::service_unavailable(MessageCatalog::current().errors.ledger_unavailable)
        }
    }

    fn from_rejected_request(rejected: RejectedRequest) -> Self {
        let RejectedRequest { code, message, is_outcome_unknown, .. } = rejected;
        let error = if code == ErrorCode::PermissionDenied {
            Self::forbidden(message)
        } else {
            Self::bad_request(message)
        };
        let remedy_hint = if is_outcome_unknown { RemedyHint::CheckOutcome } else { error.remedy_hint };
        Self { pending_proposal_id: code.pending_proposal_id(), remedy_hint, ..error }
    }

    /// Returns the id of the proposal that the request was stored as, if any.
    pub(crate) fn proposal(&self) -> Option<u64> {
        self.pending_proposal_id
    }

    /// Returns the error message.
    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    /// Returns the detail for operators, which may be empty.
    pub(crate) fn detail(&self) -> &str {
        &self.detail
    }

    /// Returns the suggested remedy.
    pub(crate) fn remedy_text(&self, texts: &Errors) -> &'static str {
        self.remedy_hint.localized_text(texts)
    }

    /// Returns whether the requested object was not found.
    pub(crate) fn is_not_found(&self) -> bool {
        self.http_status == StatusCode::NOT_FOUND
    }
}

impl RemedyHint {
    fn localized_text(self, text: &Errors) -> &'static str {
        match self {
            Self::CorrectInput => text.hint_correct,
            Self::Retry => text.hint_retry,
            Self::CheckOutcome => text.hint_check_outcome,
            Self::SaveTextsAgain => text.hint_save_texts_again,
            Self::GoToOtherPage => text.hint_check_address,
            Self::Reload => text.hint_reload,
            Self::ObtainRequiredRole => text.hint_grants,
        }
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
        for (is_outcome_unknown, hint) in
            [(false, RemedyHint::CorrectInput), (true, RemedyHint::CheckOutcome)]
        {
            let (code, message) = (ErrorCode::InvalidRequest, "detail".to_owned());
            let rejected = RejectedRequest { code, cause: None, message, is_outcome_unknown };
            let error = Error::from(ConnectionError::Rejected(rejected));
            assert_eq!((error.http_status, error.remedy_hint), (StatusCode::BAD_REQUEST, hint));
        }
    }

    #[test]
    fn denial_with_an_unknown_outcome_suggests_checking_the_outcome() {
        for (is_outcome_unknown, hint) in
            [(false, RemedyHint::ObtainRequiredRole), (true, RemedyHint::CheckOutcome)]
        {
            let (code, message) = (ErrorCode::PermissionDenied, "detail".to_owned());
            let rejected = RejectedRequest { code, cause: None, message, is_outcome_unknown };
            let error = Error::from(ConnectionError::Rejected(rejected));
            assert_eq!((error.http_status, error.remedy_hint), (StatusCode::FORBIDDEN, hint));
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
        assert_eq!(Error::from(timeout.clone()).detail(), "cause");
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
                (error.http_status, error.remedy_hint),
                (StatusCode::SERVICE_UNAVAILABLE, RemedyHint::Retry)
            );
        }
    }
}
