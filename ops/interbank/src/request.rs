//! Requests and errors of the JSON APIs for cards and screening.

use fen_book::{AccountId, CreateAccountStatus, TransferId};
use fen_connection::ConnectionError;
use fen_screening::ListError;
use fen_terms::Currency;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// An authenticated HTTP request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ApiRequest<'a> {
    /// The method, in upper case.
    pub(crate) method: &'a str,
    /// The path, with the query string if there is one.
    pub(crate) path: &'a str,
    /// The body.
    pub(crate) body: &'a [u8],
    /// The name of the authenticated user.
    pub(crate) caller: &'a str,
}

impl<'a> ApiRequest<'a> {
    /// Returns the segments of the path, without the query string.
    pub(crate) fn path_segments(&self) -> Vec<&'a str> {
        let path = self.path.split_once('?').map_or(self.path, |(path, _)| path);
        path.trim_matches('/').split('/').collect()
    }

    /// Returns a parameter of the query string, without decoding it.
    pub(crate) fn query_parameter(&self, name: &str) -> Option<&'a str> {
        let (_, query) = self.path.split_once('?')?;
        query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
    }

    pub(crate) fn parse_json_body<T: DeserializeOwned>(&self) -> Result<T, ApiError> {
        Ok(serde_json::from_slice(self.body)?)
    }
}

/// Checks a token or an id, which may be part of a path. The error does not repeat the text, which may be a card number.
pub(crate) fn check_identifier<'a>(field: &'static str, text: &'a str) -> Result<&'a str, ApiError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let is_valid = (1..=128).contains(&text.len()) && text.bytes().all(is_allowed);
    is_valid.then_some(text).ok_or(ApiError::InvalidIdentifier(field))
}

/// The reason why a request failed. After the status 503, it may have taken effect, and can be retried.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiError {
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
    #[error("there is no such {0}")]
    NotFound(&'static str),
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

impl ApiError {
    /// Returns the HTTP status and the body of the response.
    pub(crate) fn to_response(&self) -> (u16, Value) {
        let (status, code) = match self {
            Self::Json(_)
            | Self::InvalidField { .. }
            | Self::InvalidIdentifier(_)
            | Self::CardNumber
            | Self::OtherCurrency(_)
            | Self::InvalidAmount(_)
            | Self::InvalidList(_) => (422, "invalid_request"),
            Self::OwnProposal => (403, "forbidden"),
            Self::NotFound(_) => (404, "not_found"),
            Self::CardTaken
            | Self::MessageIdTaken
            | Self::NothingToRelease
            | Self::NoProposal
            | Self::ManifestLost(_) => (409, "conflict"),
            Self::Contention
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
        };
        (status, json!({"error": {"code": code, "message": self.to_string()}}))
    }
}
