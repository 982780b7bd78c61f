//! Keeps a node that is short of CPU time responsive by limiting how fast client calls start.
//!
//! If every arriving call started at once, the node would fall behind in reading its connections, and every call would
//! be late. So a call takes one of a few permits and holds it for one pass through the run queue. An idle node makes
//! that pass in microseconds. A saturated one takes longer, calls wait for a permit, and those that wait too long are
//! rejected unexecuted.
//!
//! A permit is not held while a call waits for its shard, so an unavailable shard does not delay the others.

use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The number of calls in flight up to which a new one starts without a permit.
const CALLS_WITHOUT_PERMIT_MAX: usize = 256;
/// The maximum number of calls in flight, including those that wait for a permit.
const IN_FLIGHT_CALLS_MAX: usize = 32_768;
/// The number of calls that start during one pass through the run queue.
const CALL_STARTS_PER_RUN_QUEUE_PASS: usize = 64;
/// The maximum time that a call waits for a permit.
const PERMIT_WAIT_MAX: Duration = Duration::from_millis(100);

/// Counts the calls in flight and hands out the permits. See the module documentation.
pub(super) struct LoadShedder {
    in_flight: AtomicUsize,
    permits: Semaphore,
}

/// An admitted call. Dropping it ends the call.
pub(super) struct InFlightCallGuard<'a>(&'a AtomicUsize);

impl Drop for InFlightCallGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl LoadShedder {
    pub(super) fn new() -> Self {
        Self { in_flight: AtomicUsize::new(0), permits: Semaphore::new(CALL_STARTS_PER_RUN_QUEUE_PASS) }
    }

    /// Returns the number of calls in flight, including those that wait for a permit.
    pub(super) fn in_flight_count(&self) -> usize {
        self.in_flight.load(Ordering::Relaxed)
    }

    /// Waits until a call may start. Returns `None` if it must be rejected.
    pub(super) async fn admit_call(&self) -> Option<InFlightCallGuard<'_>> {
        let earlier_calls = self.in_flight.fetch_add(1, Ordering::Relaxed);
        let call = InFlightCallGuard(&self.in_flight);
        if earlier_calls >= IN_FLIGHT_CALLS_MAX {
            return None;
        }
        if earlier_calls >= CALLS_WITHOUT_PERMIT_MAX {
            let _permit = tokio::time::timeout(PERMIT_WAIT_MAX, self.permits.acquire()).await.ok()?.ok()?;
            yield_to_back_of_run_queue().await;
        }
        Some(call)
    }
}

/// Moves the task to the back of the run queue. Tokio's `yield_now` resumes it after a fixed number of polls,
/// however long the queue is.
async fn yield_to_back_of_run_queue() {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn calls_are_shed_only_when_no_permit_is_available() {
        let shedder = LoadShedder::new();
        let saturated = shedder
            .permits
            .acquire_many(u32::try_from(CALL_STARTS_PER_RUN_QUEUE_PASS).unwrap())
            .await
            .unwrap();
        let mut calls = Vec::new();
        while let Some(call) = shedder.admit_call().await {
            calls.push(call);
        }
        assert_eq!(calls.len(), CALLS_WITHOUT_PERMIT_MAX);
        drop(saturated);
        // Calls that wait for an unavailable shard do not keep others from starting.
        while let Some(call) = shedder.admit_call().await {
            calls.push(call);
        }
        assert_eq!(calls.len(), IN_FLIGHT_CALLS_MAX);
        drop(calls);
        assert_eq!(shedder.in_flight_count(), 0);
    }
}
