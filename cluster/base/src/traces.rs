//! `OpenTelemetry` spans for the work that a node does for a call: the call itself, and each group queried,
//! with its leader.
//!
//! The spans have their own target ([`TRACING_TARGET`]), to which `fen start --traces` subscribes. Without a
//! subscriber, a span costs one flag check. Spans contain names, locations and outcomes, but no customer
//! data. With the `traces` feature, a call continues the caller's trace from the `traceparent` header. Not
//! traced, by design: the work of a leader on another node, which is covered by metrics.

use axum::http::HeaderMap;
use fen_api::cluster_status::group_display_name;
use fen_raft::GroupId;
use tracing::Span;
use tracing::field::Empty;

/// The target of all spans.
pub const TRACING_TARGET: &str = "fen_traces";

/// Creates the span for a client call.
pub fn client_call_span(call: &str, headers: &HeaderMap) -> Span {
    let span = tracing::info_span!(target: TRACING_TARGET, "call", otel.name = call, otel.kind = "server", outcome = Empty, otel.status_code = Empty);
    link_to_parent(&span, headers);
    span
}

/// Records the outcome of a call.
pub fn record_outcome(call: &Span, outcome: &'static str) {
    call.record("outcome", outcome);
    if outcome == "unavailable" {
        call.record("otel.status_code", "error");
    }
}

/// Creates the span for a request to a group's leader, local or remote.
pub fn leader_request_span(group: GroupId) -> Span {
    tracing::info_span!(target: TRACING_TARGET, "ask", otel.name = %group_display_name(group.0), otel.kind = "client", leader = Empty)
}

/// Records which leader served the current request.
pub fn record_leader(leader: u64) {
    Span::current().record("leader", leader);
}

#[cfg(not(feature = "traces"))]
fn link_to_parent(_call: &Span, _headers: &HeaderMap) {}

/// Attaches the call to the trace named in its headers.
#[cfg(feature = "traces")]
fn link_to_parent(call: &Span, headers: &HeaderMap) {
    use opentelemetry::propagation::Extractor;
    use tracing_opentelemetry::OpenTelemetrySpanExt as _;

    struct TraceHeaderExtractor<'a>(&'a HeaderMap);

    impl Extractor for TraceHeaderExtractor<'_> {
        fn get(&self, name: &str) -> Option<&str> {
            self.0.get(name).and_then(|value| value.to_str().ok())
        }
        fn keys(&self) -> Vec<&str> {
            self.0.keys().map(axum::http::HeaderName::as_str).collect()
        }
    }

    if !call.is_disabled() {
        let parent = opentelemetry::global::get_text_map_propagator(|propagator| {
            propagator.extract(&TraceHeaderExtractor(headers))
        });
        // Setting the parent fails harmlessly if no span collector is installed.
        let _result = call.set_parent(parent);
    }
}
