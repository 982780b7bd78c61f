//! Requests and errors of the JSON APIs for cards and screening.

use fen_connection::ConnectionError;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// An authenticated HTTP request.
#[derive(Clone, Copy, Debug)]
pub struct ApiRequest<'a> {
    /// The method, in upper case.
    pub method: &'a str,
    /// The path, with the query string if there is one.
    pub path: &'a str,
    /// The body.
    pub body: &'a [u8],
    /// The name of the authenticated user.
    pub caller: &'a str,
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
        serde_json::from_slice(self.body).map_err(|error| ApiError::Invalid(error.to_string()))
    }
}

/// The reason why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The request or the configuration is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The route or the object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The request contradicts an earlier one.
    #[error("{0}")]
    Conflict(String),
    /// The caller may not make this request.
    #[error("{0}")]
    Forbidden(String),
    /// The request cannot be served now. It may have taken effect, and can be retried.
    #[error("{0}")]
    Unavailable(String),
    /// A request to the ledger failed. The request may have taken effect, and can be retried.
    #[error(transparent)]
    Ledger(#[from] ConnectionError),
}

impl ApiError {
    /// Returns the HTTP status and the body of the response.
    pub(crate) fn to_response(&self) -> (u16, Value) {
        let (status, code) = match self {
            Self::Invalid(_) => (422, "invalid_request"),
            Self::NotFound(_) => (404, "not_found"),
            Self::Conflict(_) => (409, "conflict"),
            Self::Forbidden(_) => (403, "forbidden"),
            Self::Unavailable(_) | Self::Ledger(_) => (503, "unavailable"),
        };
        (status, json!({"error": {"code": code, "message": self.to_string()}}))
    }
}
