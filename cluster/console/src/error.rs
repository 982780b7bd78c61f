//! How a fault becomes a page that says what to do.
//!
//! A handler answers `Result<_, Fault>`. The page around the words is made by `entrance::enter`, which knows who reads them.

use crate::i18n::{Errors, MessageCatalog};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_api::ClientError;
use fen_connection::ConnectionError;

/// What went wrong, in words, and what to do.
#[derive(Clone, Debug)]
pub(crate) struct Error {
    status: StatusCode,
    message: String,
    /// The same as those say it who run the cluster; empty where that says no more.
    detail: String,
    help: Help,
}

/// What to do, by its place in the table of words.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Help {
    /// Go back, correct it, send it again.
    Correct,
    /// Nothing was done, or it was done once; ask again.
    Retry,
    /// Another page.
    OtherPage,
    /// Load the page anew.
    Reload,
    /// Who may, and how to become one of them.
    Grants,
}

impl Error {
    fn new(status: StatusCode, message: impl Into<String>, help: Help) -> Self {
        Self { status, message: message.into(), detail: String::new(), help }
    }

    /// What somebody entered cannot be taken.
    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message, Help::Correct)
    }

    /// There is no such account, loan or whatever it is.
    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message, Help::OtherPage)
    }

    /// There is no such page.
    pub(crate) fn no_page() -> Self {
        Self::not_found(MessageCatalog::current().errors.no_page)
    }

    /// A form without the token of the page that it stood on.
    pub(crate) fn invalid_form_token() -> Self {
        Self::new(StatusCode::FORBIDDEN, MessageCatalog::current().errors.foreign_form, Help::Reload)
    }

    /// A form that may have been done already.
    pub(crate) fn stale_form() -> Self {
        Self::new(StatusCode::CONFLICT, MessageCatalog::current().errors.stale_form, Help::Reload)
    }

    /// What somebody may not do.
    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message, Help::Grants)
    }

    /// The books or the cluster do not answer.
    pub(crate) fn unreachable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message, Help::Retry)
    }

    /// The same in words for a clerk, and the reason as a client tells it.
    fn unavailable(cause: &str) -> Self {
        let reason = cause.rsplit_once("the last said: ").map_or(cause, |(_, last)| last);
        Self { detail: reason.to_owned(), ..Self::unreachable(MessageCatalog::current().errors.ledger_unavailable) }
    }

    fn rejected(message: String) -> Self {
        if message.contains("lacks the role") || message.contains("does not reach") {
            return Self::forbidden(message);
        }
        Self::bad_request(message)
    }

    /// What went wrong.
    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    /// What helps whoever runs the cluster; may be empty.
    pub(crate) fn detail(&self) -> &str {
        &self.detail
    }

    /// What to do.
    pub(crate) fn help(&self, texts: &Errors) -> &'static str {
        self.help.text(texts)
    }

    /// Whether what was asked for is not there.
    pub(crate) fn is_not_found(&self) -> bool {
        self.status == StatusCode::NOT_FOUND
    }
}

impl Help {
    fn text(self, text: &Errors) -> &'static str {
        match self {
            Self::Correct => text.hint_correct,
            Self::Retry => text.hint_retry,
            Self::OtherPage => text.hint_check_address,
            Self::Reload => text.hint_reload,
            Self::Grants => text.hint_grants,
        }
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let mut response = self.status.into_response();
        response.extensions_mut().insert(self);
        response
    }
}

impl From<ConnectionError> for Error {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::Rejected(message) => Self::rejected(message),
            ConnectionError::Cursor(_) => Self::bad_request(MessageCatalog::current().errors.cursor),
            ConnectionError::Config(message) | ConnectionError::Unreachable(message) => Self::unavailable(&message),
            ConnectionError::Ledger(error) => Self::unavailable(&error.to_string()),
        }
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Refused(message) => Self::rejected(message),
            ClientError::Setup(message) => Self::unavailable(&message),
            ClientError::Unreachable { .. } | ClientError::NoRoom(_) | ClientError::Garbled(_) => {
                Self::unavailable(&error.to_string())
            }
        }
    }
}
