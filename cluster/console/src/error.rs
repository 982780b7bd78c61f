//! Converts errors into pages that explain what to do.
//!
//! A handler returns `Result<_, Error>`. The page around the message is rendered by `auth::enter`, which
//! knows the current user.

use crate::i18n::{Errors, MessageCatalog, field_of_status, file_problem, status_message};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_accounting::AccountingError;
use fen_api::ClientError;
use fen_connection::{ConnectionError, ErrorCode, RejectedRequest};
use fen_json::{FieldError, abbreviate};
use fen_ledger::LedgerError;
use fen_payments::file_store::FileStoreError;
use fen_payments::ledger::LedgerError as FileLedgerError;
use fen_payments::run::RunError;
use fen_workflows::files::PaymentFilesError;
use fen_workflows::order::CommandError;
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
    /// Whether a write that failed in this way may have taken effect.
    pub(crate) is_outcome_unknown: bool,
    /// The complete page, if the request is only interrupted.
    page: Option<Html>,
    /// The field to correct, if the error rejects a form's input.
    pub(crate) field: Option<Box<InvalidField>>,
}

/// The field of a form that an error refers to.
#[derive(Clone, Debug)]
pub(crate) struct InvalidField {
    /// Empty if the error concerns the entire form.
    pub(crate) name: String,
    /// The (value, label) pairs that the field offers instead of its ambiguous input.
    pub(crate) choices: Vec<(String, String)>,
}

/// Selects a remedy among the messages.
pub(crate) type Remedy = fn(&Errors) -> &'static str;

impl Error {
    fn new(http_status: StatusCode, message: impl Into<String>, remedy: Remedy) -> Self {
        let message = abbreviate(&message.into()).into();
        let is_outcome_unknown = http_status == StatusCode::SERVICE_UNAVAILABLE;
        Self {
            http_status,
            message,
            detail: String::new(),
            remedy,
            is_outcome_unknown,
            proposal: None,
            page: None,
            field: None,
        }
    }

    /// Rejects a form's input.
    pub(crate) fn for_field(field: &str, message: impl Into<String>) -> Self {
        Self::with_choices(field, message, Vec::new())
    }

    /// Rejects a field that can mean any of the `choices`.
    pub(crate) fn with_choices(
        field: &str,
        message: impl Into<String>,
        choices: Vec<(String, String)>,
    ) -> Self {
        let field = Some(Box::new(InvalidField { name: field.to_owned(), choices }));
        Self { field, http_status: StatusCode::UNPROCESSABLE_ENTITY, ..Self::bad_request(message) }
    }

    /// Rejects a form with a status of the ledger.
    pub(crate) fn for_status(status: &str) -> Self {
        Self::for_field(field_of_status(status), status_message(status))
    }

    /// Passes on any error that does not reject a form's input.
    pub(crate) fn into_form_rejection(self) -> Result<Self, Self> {
        if self.field.is_some() { Ok(self) } else { Err(self) }
    }

    /// Returns whether the error rejects this field.
    pub(crate) fn is_about(&self, name: &str) -> bool {
        self.field.as_ref().is_some_and(|field| field.name == name)
    }

    /// Interrupts a request with a page that asks the user to confirm it.
    pub(crate) fn interruption(page: Html) -> Self {
        Self { page: Some(page), ..Self::new(StatusCode::OK, "", |texts| texts.hint_reload) }
    }

    /// Marks the failure to save the texts of an account or a payment that the ledger has accepted.
    pub(crate) fn after_write(self) -> Self {
        Self { remedy: |texts| texts.hint_save_texts_again, is_outcome_unknown: false, ..self }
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
        Self::outdated_form(message).with_detail(reason)
    }

    /// Creates an error for an operation that the user is not authorised to perform.
    pub(crate) fn forbidden(message: &str) -> Self {
        Self::new(StatusCode::FORBIDDEN, message, |texts| texts.hint_grants)
    }

    /// Creates an error for an unresponsive ledger or cluster.
    pub(crate) fn service_unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message, |texts| texts.hint_retry)
    }

    /// Creates an unavailability error with a message for staff and the client's reason as detail.
    pub(crate) fn unavailable_with_cause(cause: &str) -> Self {
        Self::service_unavailable(MessageCatalog::current().errors.ledger_unavailable).with_detail(cause)
    }

    /// Creates the error for a request that failed with a code. Nodes write English, so in another language their
    /// message is the detail of the code's translation.
    pub(crate) fn for_code(code: ErrorCode, message: &str) -> Self {
        let translation = MessageCatalog::current().language.message_for_code("error-code", code.name());
        let (text, detail) =
            (translation.unwrap_or(message), translation.map_or_default(|_| abbreviate(message).into()));
        let error = if code == ErrorCode::NotFound {
            Self::not_found(text)
        } else if code == ErrorCode::PermissionDenied {
            Self::forbidden(text)
        } else {
            Self::bad_request(text)
        };
        Self { detail, proposal: code.pending_proposal_id(), ..error }
    }

    /// Adds a node's own words about the error.
    pub(crate) fn with_detail(self, detail: &str) -> Self {
        Self { detail: abbreviate(detail).into(), ..self }
    }

    /// Marks a request that may have taken effect.
    pub(crate) fn with_unknown_outcome(self) -> Self {
        Self { remedy: |texts| texts.hint_check_outcome, is_outcome_unknown: true, ..self }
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
            ConnectionError::Rejected(RejectedRequest { code, message, is_outcome_unknown, .. }) => {
                let error = Self::for_code(code, &message);
                if is_outcome_unknown { error.with_unknown_outcome() } else { error }
            }
            ConnectionError::InvalidCursor(_) => Self::bad_request(MessageCatalog::current().errors.cursor),
            ConnectionError::InvalidConfig(message)
            | ConnectionError::Unreachable(message)
            | ConnectionError::Unavailable { last_error: message, .. }
            | ConnectionError::DiskFull(RejectedRequest { message, .. }) => {
                Self::unavailable_with_cause(&message)
            }
            ConnectionError::Ledger(LedgerError::Invalid(error)) => {
                Self::for_code(ErrorCode::InvalidRequest, &error.to_string())
            }
            ConnectionError::Ledger(error) => Self::unavailable_with_cause(&error.to_string()),
        }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        ConnectionError::from(error).into()
    }
}

impl From<FieldError> for Error {
    fn from(error: FieldError) -> Self {
        CommandError::from(error).into()
    }
}

impl From<CommandError> for Error {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::InvalidField { ref field, .. } => {
                let message = MessageCatalog::current().errors.invalid_input;
                Self::for_field(field, message).with_detail(&error.to_string())
            }
            CommandError::Ledger(error) => error.into(),
            CommandError::InvalidResponse(message) => Self::unavailable_with_cause(&message),
        }
    }
}

impl From<AccountingError> for Error {
    fn from(error: AccountingError) -> Self {
        match error {
            AccountingError::Ledger(error) => error.into(),
            AccountingError::Rejected { message, .. } => {
                Self::for_field("", message.render(MessageCatalog::current().language, str::to_owned))
            }
            AccountingError::Corrupt(_) => Self::for_field("", error.to_string()),
        }
    }
}

impl From<PaymentFilesError> for Error {
    fn from(error: PaymentFilesError) -> Self {
        let strings = &MessageCatalog::current().staff_pages;
        match error {
            PaymentFilesError::FileNotFound => Self::not_found(strings.no_file_of_id),
            PaymentFilesError::Ledger(FileLedgerError::Rejected(rejected))
            | PaymentFilesError::RunInterrupted(RunError::Ledger(FileLedgerError::Rejected(rejected))) => {
                ConnectionError::Rejected(rejected).into()
            }
            PaymentFilesError::Ledger(_) | PaymentFilesError::RunInterrupted(_) => {
                Self::unavailable_with_cause(&error.to_string())
            }
            PaymentFilesError::Rejected(status) => Self::for_status(status.name()),
            PaymentFilesError::Store(FileStoreError::Rejected(error)) => {
                let message = file_problem(&error.message, error.reason);
                Self::for_field("file", message).with_detail(&error.to_string())
            }
            PaymentFilesError::Store(FileStoreError::Io(..))
            | PaymentFilesError::DuplicatePayments(_)
            | PaymentFilesError::Write(_) => {
                Self::for_field("file", strings.file_rejected).with_detail(&error.to_string())
            }
        }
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
