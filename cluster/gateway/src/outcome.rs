//! Classifies the outcome of a request.

use super::rest;
use axum::response::Response;

/// The outcome label for a call that does not exist.
pub(super) const UNKNOWN_CALL_LABEL: &str = "unknown";

/// Returns the outcome label of a call.
pub(crate) fn call_outcome_label(response: &Response) -> &'static str {
    let grpc = response.headers().get("grpc-status").and_then(|value| value.to_str().ok());
    match (grpc, response.status().as_u16()) {
        (Some("12"), _) | (None, 404 | 405) => UNKNOWN_CALL_LABEL,
        (Some("0"), _) | (None, 200..300) => "answered",
        (Some("8"), _) | (None, 429) => "busy",
        (None, 503) if response.extensions().get::<rest::OverloadMarker>().is_some() => "busy",
        (Some("14"), _) | (None, 500..) => "unavailable",
        _other => "refused",
    }
}
