//! What a node did for a call, as spans for `OpenTelemetry`: the call, and each group that it asked, with the node that led it.
//!
//! Spans have a target of their own ([`TARGET`]), to which `fen start --traces` listens. Where nobody does, one costs a look at a flag.
//! Names, places and outcomes go out; nothing of customers does. With the feature `traces` a call goes on with the caller's trace, by the header `traceparent`. Deliberately absent: what the leader on another node does meanwhile, for which there are figures.

use axum::http::HeaderMap;
use fen_api::problems::name;
use fen_raft::GroupId;
use tracing::Span;
use tracing::field::Empty;

/// The target of all spans.
pub const TARGET: &str = "fen_traces";

/// A call of a client.
pub(crate) fn call_span(call: &str, headers: &HeaderMap) -> Span {
    let span = tracing::info_span!(target: TARGET, "call", otel.name = call, otel.kind = "server", outcome = Empty, otel.status_code = Empty);
    link_to_parent(&span, headers);
    span
}

/// A call has its answer.
pub(crate) fn record_outcome(call: &Span, outcome: &'static str) {
    call.record("outcome", outcome);
    if outcome == "unavailable" {
        call.record("otel.status_code", "error");
    }
}

/// A question to a group's leader, wherever that is.
pub(crate) fn group_span(group: GroupId) -> Span {
    tracing::info_span!(target: TARGET, "ask", otel.name = %name(group.0), otel.kind = "client", leader = Empty)
}

/// Who answered the question that is being asked.
pub(crate) fn record_leader(leader: u64) {
    Span::current().record("leader", leader);
}

#[cfg(not(feature = "traces"))]
fn link_to_parent(_call: &Span, _headers: &HeaderMap) {}

/// The call belongs to the trace that its headers name.
#[cfg(feature = "traces")]
fn link_to_parent(call: &Span, headers: &HeaderMap) {
    use opentelemetry::propagation::Extractor;
    use tracing_opentelemetry::OpenTelemetrySpanExt as _;

    struct Headers<'a>(&'a HeaderMap);

    impl Extractor for Headers<'_> {
        fn get(&self, name: &str) -> Option<&str> {
            self.0.get(name).and_then(|value| value.to_str().ok())
        }
        fn keys(&self) -> Vec<&str> {
            self.0.keys().map(axum::http::HeaderName::as_str).collect()
        }
    }

    if !call.is_disabled() {
        let parent = opentelemetry::global::get_text_map_propagator(|propagator| propagator.extract(&Headers(headers)));
        // Where nobody collects spans, none has a parent.
        let _result = call.set_parent(parent);
    }
}
