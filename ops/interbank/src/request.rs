//! Requests of the JSON APIs for cards and screening.

use crate::error::InterbankError;
use serde::de::DeserializeOwned;
use serde_json::Value;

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

    pub(crate) fn parse_json_body<T: DeserializeOwned>(&self) -> Result<T, InterbankError> {
        serde_json::from_slice(self.body).map_err(|error| InterbankError::invalid("body", error))
    }
}

/// Checks a token or an id, which may be part of a path. The error does not repeat the text, which may be a card number.
pub(crate) fn check_identifier<'a>(field: &'static str, text: &'a str) -> Result<&'a str, InterbankError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let is_valid = (1..=128).contains(&text.len()) && text.bytes().all(is_allowed);
    is_valid
        .then_some(text)
        .ok_or(InterbankError::field(field, "must be 1 to 128 ASCII letters, digits, hyphens or underscores"))
}

/// Returns the HTTP status and the body of a response.
pub(crate) fn to_response(result: Result<Value, InterbankError>) -> (u16, Value) {
    result.map_or_else(|error| (error.http_status_and_code().0, error.to_json()), |body| (200, body))
}
