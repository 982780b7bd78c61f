//! Admission control: keeps a saturated node responsive by limiting how fast client calls start.
//!
//! Client calls and Raft share the runtime's threads. If every arriving call started at once, heartbeats would
//! wait behind thousands of them, and followers would hold an election. So a call takes one of a few permits
//! and holds it for one pass through the run queue. An idle node makes that pass in microseconds. A saturated
//! one takes longer, calls wait for a permit, and those that wait too long are rejected unexecuted.
//!
//! A permit is not held while a call waits for its shard, so an unavailable shard does not delay the others.
//! A shard that is slower than its clients rejects commands itself, when its queue is full. `backlog_gate.rs` rejects
//! most of those earlier.
//!
//! Status, health, metrics and operator calls are never shed.

use crate::error::ServeError;
use crate::gateway::{rest, status};
use axum::extract::{Request, State};
use axum::http::header;
use axum::middleware::Next;
use axum::response::Response;
use hyper::body::Body as _;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The number of calls in flight up to which a new one starts without a permit.
const UNGATED_CALLS_MAX: usize = 256;
/// The maximum number of calls in flight, including those that wait for a permit.
const CALLS_MAX: usize = 32_768;
/// The number of calls that start during one pass through the run queue.
const PERMITS: usize = 64;
/// The maximum time that a call waits for a permit.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// The path prefixes of the calls that can be shed.
const CLIENT_PATHS: [&str; 3] = ["/fen.v1.Ledger/", "/fen.v1.History/", "/v1/"];

/// A node's admission state. See the module documentation.
pub(super) struct LoadShedder {
    in_flight: AtomicUsize,
    permits: Semaphore,
}

/// An admitted call. Dropping it ends the call.
struct InFlight<'a>(&'a AtomicUsize);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl LoadShedder {
    pub(super) fn new() -> Self {
        Self { in_flight: AtomicUsize::new(0), permits: Semaphore::new(PERMITS) }
    }

    /// Returns whether so many calls are in flight that new ones need a permit.
    pub(super) fn is_crowded(&self) -> bool {
        self.in_flight.load(Ordering::Relaxed) >= UNGATED_CALLS_MAX
    }

    /// Waits until a call may start. Returns `None` if it must be rejected.
    async fn admit(&self) -> Option<InFlight<'_>> {
        let earlier_calls = self.in_flight.fetch_add(1, Ordering::Relaxed);
        let call = InFlight(&self.in_flight);
        if earlier_calls >= CALLS_MAX {
            return None;
        }
        if earlier_calls >= UNGATED_CALLS_MAX {
            let _permit = tokio::time::timeout(WAIT_MAX, self.permits.acquire()).await.ok()?.ok()?;
            requeue().await;
        }
        Some(call)
    }
}

/// Moves the task to the back of the run queue. Tokio's `yield_now` resumes it after a fixed number of polls,
/// however long the queue is.
async fn requeue() {
    let mut is_requeued = false;
    poll_fn(|context| {
        if std::mem::replace(&mut is_requeued, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Forwards a call, or rejects it with the code `overloaded`.
pub(super) async fn shed(State(shedder): State<Arc<LoadShedder>>, request: Request, next: Next) -> Response {
    if !CLIENT_PATHS.iter().any(|prefix| request.uri().path().starts_with(prefix)) {
        return next.run(request).await;
    }
    let Some(_call) = shedder.admit().await else { return reject(request).await };
    next.run(request).await
}

/// Rejects a call with the code `overloaded`.
pub(super) async fn reject(request: Request) -> Response {
    metrics::counter!("fen_calls_shed_total").increment(1);
    let content_type = request.headers().get(header::CONTENT_TYPE);
    let is_grpc = content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"));
    // An unread body would reset the stream, or with HTTP/1.1 the connection, and the client could miss the
    // retry delay.
    let mut body = request.into_body();
    while let Some(Ok(_frame)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {}
    if is_grpc { status(ServeError::Busy).into_http() } else { rest::overloaded() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;

    #[tokio::test]
    async fn calls_are_shed_only_while_none_can_start() {
        let shedder = LoadShedder::new();
        let saturated = shedder.permits.acquire_many(u32::try_from(PERMITS).unwrap()).await.unwrap();
        let mut calls = Vec::new();
        while let Some(call) = shedder.admit().await {
            calls.push(call);
        }
        assert_eq!(calls.len(), UNGATED_CALLS_MAX);
        drop(saturated);
        // Calls that wait for an unavailable shard do not keep others from starting.
        while let Some(call) = shedder.admit().await {
            calls.push(call);
        }
        assert_eq!(calls.len(), CALLS_MAX);
        drop(calls);
        assert_eq!(shedder.in_flight.load(Ordering::Relaxed), 0);
    }

    #[tokio::test]
    async fn rejection_is_retryable_in_both_protocols() {
        for (content_type, http_status) in [("application/grpc", 200), ("application/json", 503)] {
            let request = Request::builder().header(header::CONTENT_TYPE, content_type);
            let response = reject(request.body(Body::from("unread")).unwrap()).await;
            assert_eq!(response.status().as_u16(), http_status);
            assert_eq!(response.headers()[fen_api::ERROR_CODE_KEY], "overloaded");
            assert_eq!(response.headers()[fen_api::RETRY_KEY], "20");
        }
    }
}
