//! Errors of the service, with their stable codes, HTTP statuses and exit codes.

use fen_api::ClientError;
use fen_book::{AccountId, CreateAccountStatus, TransferId};
use fen_connection::ConnectionError;
use fen_screening::ListError;
use fen_terms::Currency;
use serde_json::{Value, json};
use std::fmt::Display;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;

/// A failed request, or the reason that the program stopped. A rejected payment is a status, not an error.
#[derive(Debug, Error)]
pub(crate) enum InterbankError {
    /// The configuration, an argument or a request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The request has no valid credentials.
    #[error("{0}")]
    Unauthenticated(String),
    /// The caller may not do this.
    #[error("{0}")]
    Forbidden(String),
    /// There is no such payment, message or route.
    #[error("{0}")]
    NotFound(String),
    /// The payment's state or an earlier request rules this out.
    #[error("{0}")]
    Conflict(String),
    /// The ledger, the disk or the service cannot be reached. The outcome is unknown: retry with the same id.
    #[error("{0}")]
    Unavailable(String),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("{field} {rule}")]
    InvalidField { field: &'static str, rule: &'static str },
    #[error("{0} must be 1 to 128 ASCII letters, digits, hyphens or underscores")]
    InvalidIdentifier(&'static str),
    #[error("the request seems to contain a card number; send an opaque token")]
    CardNumber,
    #[error("currency must be {}, the card's billing currency", .0.code())]
    OtherCurrency(Currency),
    #[error("amount must be positive, with at most {} decimals, and at most 10^15 minor units", .0.decimals())]
    InvalidAmount(Currency),
    #[error(transparent)]
    InvalidList(#[from] ListError),
    #[error("a second person must approve the proposal")]
    OwnProposal,
    #[error("the card is registered with another account or programme")]
    CardTaken,
    #[error("the id belongs to a different message")]
    MessageIdTaken,
    #[error(
        "the purchase has nothing left to release; to move money back, send reverse_capture or reverse_refund"
    )]
    NothingToRelease,
    #[error("the case has no proposal for this decision")]
    NoProposal,
    #[error("{0}; restore the directory, or name the lists in `required_lists` and register them again")]
    ManifestLost(Box<Self>),
    #[error("too many concurrent changes; retry")]
    Contention,
    #[error("cannot open account {0}: {1}")]
    AccountNotOpened(AccountId, CreateAccountStatus),
    #[error("account {0} does not exist")]
    MissingAccount(AccountId),
    #[error("this release cannot read the card record {0}")]
    UnreadableRecord(TransferId),
    #[error("the ledger rejected every way to book the message")]
    Unbookable,
    #[error("a screening thread panicked")]
    RescreeningPanicked,
    #[error("no list is registered")]
    NoList,
    #[error("the required list {0} is not registered")]
    ListMissing(String),
    #[error("the list {name} was registered more than {days} days ago")]
    ListExpired { name: String, days: u16 },
    #[error(transparent)]
    ListsNotLoaded(Arc<Self>),
    #[error("{}: the content does not match the hash", .0.display())]
    HashMismatch(PathBuf),
    #[error("{}: corrupt at byte {offset}: {source}", path.display())]
    CorruptCases { path: PathBuf, offset: u64, source: io::Error },
    #[error("{}: {source}", path.display())]
    File { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Ledger(#[from] ConnectionError),
}

impl InterbankError {
    /// Creates the error for something that cannot be reached, read or written.
    pub(crate) fn unavailable(subject: impl Display, cause: impl Display) -> Self {
        Self::Unavailable(format!("{subject}: {cause}"))
    }

    /// Creates the error for a route, card or other subject that does not exist.
    pub(crate) fn not_found(subject: &str) -> Self {
        Self::NotFound(format!("there is no such {subject}"))
    }

    /// Creates the error for an invalid field, key or file.
    pub(crate) fn invalid(subject: impl Display, cause: impl Display) -> Self {
        Self::Invalid(format!("{subject}: {cause}"))
    }

    /// Returns the HTTP status and the stable code.
    pub(crate) const fn http_status_and_code(&self) -> (u16, &'static str) {
        match self {
            Self::Invalid(_)
            | Self::Json(_)
            | Self::InvalidField { .. }
            | Self::InvalidIdentifier(_)
            | Self::CardNumber
            | Self::OtherCurrency(_)
            | Self::InvalidAmount(_)
            | Self::InvalidList(_) => (422, "invalid_request"),
            Self::Unauthenticated(_) => (401, "unauthenticated"),
            Self::Forbidden(_) | Self::OwnProposal => (403, "forbidden"),
            Self::NotFound(_) => (404, "not_found"),
            Self::Conflict(_)
            | Self::CardTaken
            | Self::MessageIdTaken
            | Self::NothingToRelease
            | Self::NoProposal
            | Self::ManifestLost(_) => (409, "conflict"),
            Self::Unavailable(_)
            | Self::Contention
            | Self::AccountNotOpened(..)
            | Self::MissingAccount(_)
            | Self::UnreadableRecord(_)
            | Self::Unbookable
            | Self::RescreeningPanicked
            | Self::NoList
            | Self::ListMissing(_)
            | Self::ListExpired { .. }
            | Self::ListsNotLoaded(_)
            | Self::HashMismatch(_)
            | Self::CorruptCases { .. }
            | Self::File { .. }
            | Self::Ledger(_) => (503, "unavailable"),
        }
    }

    /// Returns the body of the HTTP response. After the status 503, the request may have taken effect, and can be retried.
    pub(crate) fn to_json(&self) -> Value {
        json!({"error": {"code": self.http_status_and_code().1, "message": self.to_string()}})
    }

    /// Rebuilds an error from an HTTP response.
    pub(crate) const fn from_http_status(status: u16, message: String) -> Self {
        match status {
            401 => Self::Unauthenticated(message),
            403 => Self::Forbidden(message),
            404 => Self::NotFound(message),
            409 => Self::Conflict(message),
            400..=499 => Self::Invalid(message),
            _ => Self::Unavailable(message),
        }
    }

    /// Returns the process exit code, with the same meanings as for `fen`.
    pub(crate) const fn exit_code(&self) -> u8 {
        match self.http_status_and_code().0 {
            422 => 2,
            503 => 3,
            _ => 1,
        }
    }
}

impl From<ClientError> for InterbankError {
    fn from(error: ClientError) -> Self {
        Self::unavailable("ledger", error)
    }
}

impl From<io::Error> for InterbankError {
    fn from(error: io::Error) -> Self {
        Self::unavailable("state directory", error)
    }
}
