//! Issues and reads the ids of [`REQUEST_ID_METADATA_KEY`], for gRPC and REST alike.
//!
//! ```text
//! client  -- change, id "new" -->  any node    not executed, so a delayed copy has no effect
//!        <-- error, id 18f3... --
//!         -- change, id 18f3... -> any node    applied once, however many copies arrive
//! ```
//! Issuing an id stores nothing and reveals only the time, so it is neither authorised nor audited.

use crate::rest::body::discard_body;
use crate::{Gateway, admission, is_grpc, rest, to_grpc_status};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use fen_api::REQUEST_ID_METADATA_KEY;
use fen_api::request_id::{NEW_REQUEST_ID, RequestId};
use fen_base::error::ServeError;

/// Marks a response that only issues an id.
#[derive(Clone, Copy)]
pub(super) struct IssuedIdMarker;

/// Serves a call that has the header.
pub(super) async fn serve_call_with_id(gateway: State<Gateway>, request: Request, next: Next) -> Response {
    let value = request.headers().get(REQUEST_ID_METADATA_KEY).and_then(|value| value.to_str().ok());
    let (id, wants_id) = (value.and_then(RequestId::parse), value == Some(NEW_REQUEST_ID));
    if let Some(id) = id {
        return id.run_in_scope(admission::authorise_and_forward_call(gateway, request, next)).await;
    }
    let is_grpc = is_grpc(request.headers());
    discard_body(request.into_body()).await;
    if !wants_id {
        let reason = "the request id must be `new`, or an id that a node has issued";
        return rejection_response(is_grpc, StatusCode::BAD_REQUEST, reason);
    }
    let reason = "the request was not executed: send it again with the id in this response's Fen-Request-Id";
    let mut response = rejection_response(is_grpc, StatusCode::PRECONDITION_REQUIRED, reason);
    let id = gateway.context().issue_request_id().to_string();
    let id = HeaderValue::try_from(id).expect("digits are a valid header value");
    response.headers_mut().insert(REQUEST_ID_METADATA_KEY, id);
    response.extensions_mut().insert(IssuedIdMarker);
    response
}

fn rejection_response(is_grpc: bool, status: StatusCode, reason: &str) -> Response {
    if is_grpc {
        to_grpc_status(ServeError::invalid_input(reason)).into_http()
    } else {
        rest::error_response_for_status(status, "Fen-Request-Id", reason)
    }
}
