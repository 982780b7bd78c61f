//! Extracts and parses a request body, reporting failures in the API's standard error format.

use super::error_response_for_status;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequest, Request};
use axum::http::StatusCode;
use axum::response::Response;
use fen_base::config::REQUEST_MB_MAX;
use fen_base::error::ServeError;
use fen_json::{FieldError, FieldPath, Json, parse_request, read_request};
use futures_util::StreamExt as _;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;
use std::fmt::Display;
use std::str::FromStr;
use tonic::{Code, Status};

/// Parses a body as JSON.
pub(super) fn parse_body(body: &[u8]) -> Result<Json<'_>, FieldError> {
    let text = std::str::from_utf8(body).map_err(|error| {
        FieldPath::Root.field_error(format!("invalid UTF-8 after byte {}", error.valid_up_to()))
    })?;
    parse_request(text).map_err(|malformed| FieldPath::Root.field_error(malformed.to_string()))
}

/// Parses a body as a request struct. An unknown field is an error.
pub(super) fn read_body<T: DeserializeOwned + JsonSchema>(body: &[u8]) -> Result<T, FieldError> {
    read_request(&parse_body(body)?)
}

/// A string in a request, which [`FromStr`] validates.
pub(super) struct Parsed<T>(pub(super) T);

impl<'de, T: FromStr<Err: Display>> Deserialize<'de> for Parsed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map(Self).map_err(de::Error::custom)
    }
}

impl<T> JsonSchema for Parsed<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        String::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        String::json_schema(generator)
    }
}

/// Reads the body of a rejected request, up to the size limit. An unread body would reset the stream, or with HTTP/1.1 the
/// connection, and the client could miss the response.
pub(crate) async fn discard_body(body: Body) {
    let (mut chunks, mut bytes) = (body.into_data_stream(), 0);
    while bytes <= REQUEST_MB_MAX << 20 {
        let Some(Ok(chunk)) = chunks.next().await else { return };
        bytes += chunk.len();
    }
}

/// A completely received request body.
pub(super) struct FullBody(pub(super) Bytes);

impl<S: Send + Sync> FromRequest<S> for FullBody {
    type Rejection = Response;

    async fn from_request(request: Request, state: &S) -> Result<Self, Response> {
        let rejection = match Bytes::from_request(request, state).await {
            Ok(bytes) => return Ok(Self(bytes)),
            Err(rejection) => rejection,
        };
        // Per-client limits are enforced at the listener, for both gRPC and REST, and arrive here as a gRPC
        // status.
        let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(&rejection);
        while let Some(source) = cause {
            if let Some(status) = source.downcast_ref::<Status>() {
                let code = if status.code() == Code::DeadlineExceeded {
                    StatusCode::REQUEST_TIMEOUT
                } else {
                    StatusCode::TOO_MANY_REQUESTS
                };
                return Err(error_response_for_status(code, "", status.message()));
            }
            cause = source.source();
        }
        if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE {
            let reason = format!("the body exceeds the limit of {REQUEST_MB_MAX} MiB: send several requests");
            let mut response =
                super::serve_error_response(&ServeError::limit_exceeded(REQUEST_MB_MAX << 20, reason));
            *response.status_mut() = StatusCode::PAYLOAD_TOO_LARGE;
            return Err(response);
        }
        Err(error_response_for_status(rejection.status(), "", &rejection.body_text()))
    }
}
