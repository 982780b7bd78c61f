//! Decides whether a client call is served or rejected as `overloaded`.
//!
//! This is the first step of every call, before routing, authentication and decoding, because those cost nearly as much
//! as executing a small command. A call is rejected if the shards have too much queued work (`backlog_gate.rs`) or the
//! node has too little CPU time (`load_shedding.rs`). Status, health, metrics and operator calls are never rejected.

use super::backlog_gate::BacklogGate;
use super::load_shedding::{InFlightCallGuard, LoadShedder};
use crate::rest::body::discard_body;
use crate::{Gateway, rest};
use axum::extract::Request;
use axum::http::Method;
use axum::response::Response;
use fen_base::error::ServeError;

/// The path prefixes of the calls that can be rejected.
const SHEDDABLE_PATH_PREFIXES: [&str; 3] = ["/fen.v1.Ledger/", "/fen.v1.History/", "/v1/"];

/// The number of calls in flight below which none is rejected because of the shards' backlog. A few clients
/// with large batches keep the queue long on purpose, and would only resend rejected batches.
const IN_FLIGHT_CALLS_TO_SHED_MIN: usize = 128;

/// Returns the name of a payment call in the metrics, or `None` for any other call.
fn payment_call_label(method: &Method, path: &str) -> Option<&'static str> {
    let call = match path {
        "/fen.v1.Ledger/Submit" => "Submit",
        "/fen.v1.Ledger/CreateTransfers" => "CreateTransfers",
        "/fen.v1.Ledger/CreateTransfersWithBalances" => "CreateTransfersWithBalances",
        "/v1/transfers" => "/v1/transfers",
        "/v1/records/transfers" => "/v1/records/transfers",
        _other => return None,
    };
    (*method == Method::POST).then_some(call)
}

/// A node's admission state. See the module documentation.
pub(super) struct OverloadControl {
    load_shedder: LoadShedder,
    backlog_gate: BacklogGate,
}

impl OverloadControl {
    pub(super) fn new(gateway: Gateway) -> Self {
        Self { load_shedder: LoadShedder::new(), backlog_gate: BacklogGate::new(gateway) }
    }

    /// Waits until a call may start, and returns it with a guard to hold while it runs.
    ///
    /// # Errors
    /// Returns the response that rejects the call.
    pub(super) async fn admit_request(
        &self,
        request: Request,
    ) -> Result<(Request, Option<InFlightCallGuard<'_>>), Response> {
        let path = request.uri().path();
        if !SHEDDABLE_PATH_PREFIXES.iter().any(|prefix| path.starts_with(prefix)) {
            return Ok((request, None));
        }
        let payment = payment_call_label(request.method(), path);
        let is_backlogged = payment.is_some()
            && self.load_shedder.in_flight_count() >= IN_FLIGHT_CALLS_TO_SHED_MIN
            && self.backlog_gate.is_backlogged();
        if !is_backlogged && let Some(call) = self.load_shedder.admit_call().await {
            return Ok((request, Some(call)));
        }
        // The call has not been routed, so its path may be arbitrary. Only payment calls get their own label.
        let call = payment.unwrap_or("other");
        metrics::counter!("fen_calls_total", "call" => call, "outcome" => "busy").increment(1);
        metrics::counter!("fen_calls_shed_total").increment(1);
        Err(reject_as_overloaded(request).await)
    }
}

/// Rejects a call with the code `overloaded`.
async fn reject_as_overloaded(request: Request) -> Response {
    let (parts, body) = request.into_parts();
    discard_body(body).await;
    rest::rejection_response(&parts.headers, ServeError::Busy)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::http::header;

    #[tokio::test]
    async fn rejection_is_retryable_in_both_protocols() {
        for (content_type, http_status) in [("application/grpc", 200), ("application/json", 503)] {
            let request = Request::builder().header(header::CONTENT_TYPE, content_type);
            let response = reject_as_overloaded(request.body(Body::from("unread")).unwrap()).await;
            assert_eq!(response.status().as_u16(), http_status);
            assert_eq!(response.headers()[fen_api::ERROR_CODE_METADATA_KEY], "overloaded");
            assert_eq!(response.headers()[fen_api::RETRY_DELAY_METADATA_KEY], "20");
        }
    }

    #[test]
    fn only_payments_are_subject_to_the_shards_backlog() {
        assert_eq!(payment_call_label(&Method::POST, "/fen.v1.Ledger/Submit"), Some("Submit"));
        assert_eq!(payment_call_label(&Method::GET, "/v1/transfers"), None);
        assert_eq!(payment_call_label(&Method::POST, "/fen.v1.Ledger/LookupAccounts"), None);
    }
}
