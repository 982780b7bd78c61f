//! Merges concurrent small calls of one client into one request.
//!
//! A request costs tens of microseconds on each side, whatever its size. A call that finds no request in
//! flight is sent at once. Otherwise it is queued, and the next request takes the whole queue, after a short
//! [delay](crate::batching_delay).
//!
//! **Invariants.** Merging does not change the result of a call:
//! - A call whose result depends on its neighbours (an open chain, imported events) is never merged.
//! - A merged request is attempted once, with a short timeout. After any failure each caller sends its own
//!   events, so an error, an approval request or an unavailable shard affects only the call that caused it.
//! - A slow request delays the queue by at most [`QUEUE_DELAY_MAX`].
//! - A call that is dropped while it is queued is never sent, and one that is dropped later is not retried.
//!
//! `cluster/clients/conformance` tests these against a cluster.

use crate::batching_delay::{BATCHING_DELAY_TIMEOUT, BatchingDelay};
use crate::error::ClientError;
use crate::records::PackedResult;
use fen_book::{EVENTS_MAX, Transfer, TransferFlags};
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// Maximum number of events in a call that can be merged.
const BATCHED_EVENTS_MAX: usize = 256;
/// How long the queue waits for the request in flight.
const QUEUE_DELAY_MAX: Duration = Duration::from_millis(50);
/// How long merging stays off after a merged request has failed.
const MERGE_PAUSE: Duration = Duration::from_secs(5);

/// The results of a request.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct SubmissionResults {
    pub(crate) results: Vec<PackedResult>,
    /// Whether an earlier attempt, by the client or by the node, may have applied the events.
    pub(crate) was_retried: bool,
}

/// The part of a client that sends transfers.
pub(crate) trait BatchSender: Clone + Send + Sync + 'static {
    /// The client's queue.
    fn batcher(&self) -> &Batcher;

    /// Sends the events of one call, with retries until the timeout that began at `started`.
    fn send_alone(
        &self,
        transfers: &[Transfer],
        started: Instant,
    ) -> impl Future<Output = Result<SubmissionResults, ClientError>> + Send;

    /// Makes one attempt to send the events of several calls.
    fn send_merged(&self, transfers: &[Transfer]) -> impl Future<Output = MergedAttempt> + Send;
}

/// The outcome of [`BatchSender::send_merged`].
pub(crate) enum MergedAttempt {
    Succeeded(SubmissionResults),
    /// The events may have been applied.
    Failed,
    /// The node does not accept merged requests; nothing was sent.
    NotSent,
}

/// The calls of a client that have not been sent yet.
#[derive(Default)]
pub(crate) struct Batcher {
    queue: Mutex<CallQueue>,
    /// Notified when the queue has as many calls as the next request expects.
    complete: Notify,
}

#[derive(Default)]
struct CallQueue {
    calls: VecDeque<QueuedCall>,
    has_dispatcher: bool,
    expected: usize,
    batching_delay: BatchingDelay,
    paused_until: Option<Instant>,
}

struct QueuedCall {
    events: Vec<Transfer>,
    dispatch: oneshot::Sender<DispatchOutcome>,
}

/// The outcome of dispatching a queued call.
enum DispatchOutcome {
    /// It was part of a merged request.
    Merged(SubmissionResults),
    /// It was the only call. The caller sends it, and the queue waits until the sender is dropped.
    Only(oneshot::Sender<()>),
    /// The caller sends it alone.
    Unmerged { was_sent: bool },
}

impl QueuedCall {
    fn finish(self, dispatch: DispatchOutcome) {
        // Fails only if the caller has dropped the call.
        let _cancelled = self.dispatch.send(dispatch);
    }
}

impl CallQueue {
    /// Removes as many calls as fit in one request, and discards cancelled ones.
    fn take_batch(&mut self) -> Vec<QueuedCall> {
        self.calls.retain(|call| !call.dispatch.is_closed());
        let mut events = 0;
        let fits = |call: &&QueuedCall| {
            events += call.events.len();
            events <= EVENTS_MAX
        };
        let count = self.calls.iter().take_while(fits).count();
        self.calls.drain(..count).collect()
    }

    /// Estimates the number of calls in the next request. Must run before the callers of the last one return.
    fn update_expected(&mut self) {
        self.expected = self.batching_delay.expected(self.calls.len());
    }

    fn is_complete(&self) -> bool {
        self.calls.len() >= self.expected
    }
}

impl Batcher {
    fn lock_queue(&self) -> MutexGuard<'_, CallQueue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_paused(&self) -> bool {
        self.lock_queue().paused_until.is_some_and(|until| Instant::now() < until)
    }
}

/// Whether a call may share a request with others.
fn can_batch(transfers: &[Transfer]) -> bool {
    let leaves_open = transfers.last().is_none_or(|last| last.flags.contains(TransferFlags::LINKED));
    let is_imported = |transfer: &Transfer| transfer.flags.contains(TransferFlags::IMPORTED);
    transfers.len() <= BATCHED_EVENTS_MAX && !leaves_open && !transfers.iter().any(is_imported)
}

/// Sends one call, merged with concurrent ones if that cannot change its result.
pub(crate) async fn submit(
    client: &impl BatchSender,
    transfers: &[Transfer],
) -> Result<SubmissionResults, ClientError> {
    let started = Instant::now();
    let dispatch = if can_batch(transfers) && !client.batcher().is_paused() {
        enqueue(client, transfers).await.unwrap_or(DispatchOutcome::Unmerged { was_sent: true })
    } else {
        DispatchOutcome::Unmerged { was_sent: false }
    };
    let (in_flight, was_sent) = match dispatch {
        DispatchOutcome::Merged(submitted) => return Ok(submitted),
        DispatchOutcome::Only(in_flight) => (Some(in_flight), false),
        DispatchOutcome::Unmerged { was_sent } => (None, was_sent),
    };
    // Boxed, because the retry loop's future is large and would be part of every caller's.
    let submitted = Box::pin(client.send_alone(transfers, started)).await?;
    if in_flight.is_some() {
        client.batcher().lock_queue().update_expected();
    }
    Ok(SubmissionResults { was_retried: submitted.was_retried || was_sent, ..submitted })
}

fn enqueue(client: &impl BatchSender, transfers: &[Transfer]) -> oneshot::Receiver<DispatchOutcome> {
    let (dispatch, dispatched) = oneshot::channel();
    let needs_dispatcher = {
        let mut queue = client.batcher().lock_queue();
        queue.calls.push_back(QueuedCall { events: transfers.to_vec(), dispatch });
        if queue.is_complete() {
            client.batcher().complete.notify_one();
        }
        !std::mem::replace(&mut queue.has_dispatcher, true)
    };
    if needs_dispatcher {
        // Runs in its own task, because this caller may be cancelled while others wait.
        tokio::spawn(run_batcher(client.clone()));
    }
    dispatched
}

/// Sends one request after another until the queue is empty.
async fn run_batcher(client: impl BatchSender) {
    let batcher = client.batcher();
    loop {
        let deadline = Instant::now() + BATCHING_DELAY_TIMEOUT;
        while !batcher.lock_queue().is_complete() {
            if tokio::time::timeout_at(deadline, batcher.complete.notified()).await.is_err() {
                break;
            }
        }
        let mut calls = {
            let mut queue = batcher.lock_queue();
            let (calls, expected) = (queue.take_batch(), std::mem::take(&mut queue.expected));
            queue.batching_delay.record_sent(calls.len(), expected);
            if calls.is_empty() {
                queue.has_dispatcher = false;
                return;
            }
            calls
        };
        let (in_flight, finished) = oneshot::channel();
        if calls.len() == 1 {
            calls.remove(0).finish(DispatchOutcome::Only(in_flight));
        } else {
            let client = client.clone();
            tokio::spawn(async move {
                merge(&client, calls).await;
                drop(in_flight);
            });
        }
        let _finished_or_slow = tokio::time::timeout(QUEUE_DELAY_MAX, finished).await;
    }
}

async fn merge(client: &impl BatchSender, calls: Vec<QueuedCall>) {
    let events: Vec<Transfer> = calls.iter().flat_map(|call| &call.events).copied().collect();
    let was_sent = match client.send_merged(&events).await {
        MergedAttempt::Succeeded(submitted) if submitted.results.len() == events.len() => {
            client.batcher().lock_queue().update_expected();
            return distribute_results(calls, &submitted);
        }
        MergedAttempt::Succeeded(_) | MergedAttempt::Failed => {
            client.batcher().lock_queue().paused_until = Some(Instant::now() + MERGE_PAUSE);
            true
        }
        MergedAttempt::NotSent => false,
    };
    for call in calls {
        call.finish(DispatchOutcome::Unmerged { was_sent });
    }
}

/// Gives each call its part of the results, of which there is one for each event.
fn distribute_results(calls: Vec<QueuedCall>, submitted: &SubmissionResults) {
    let mut rest = submitted.results.as_slice();
    for call in calls {
        let (own, others) = rest.split_at(call.events.len());
        let was_retried = submitted.was_retried;
        call.finish(DispatchOutcome::Merged(SubmissionResults { results: own.to_vec(), was_retried }));
        rest = others;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{CreateTransferStatus, Timestamp};

    fn sample_queued_call(events: usize) -> (QueuedCall, oneshot::Receiver<DispatchOutcome>) {
        let (dispatch, dispatched) = oneshot::channel();
        (QueuedCall { events: vec![Transfer::default(); events], dispatch }, dispatched)
    }

    #[test]
    fn batches_take_the_calls_that_fit_and_skip_cancelled_ones() {
        let (calls, mut callers): (VecDeque<_>, Vec<_>) =
            (0..42).map(|_| sample_queued_call(BATCHED_EVENTS_MAX)).unzip();
        let mut queue = CallQueue { calls, ..CallQueue::default() };
        drop(callers.remove(3));
        assert_eq!(queue.take_batch().len(), EVENTS_MAX / BATCHED_EVENTS_MAX);
        assert_eq!(queue.take_batch().len(), 41 - EVENTS_MAX / BATCHED_EVENTS_MAX);
        assert!(queue.take_batch().is_empty());
    }

    #[test]
    fn each_call_gets_its_own_results() {
        let result = |at| PackedResult {
            timestamp: Timestamp::new(at),
            status: CreateTransferStatus::Created.number(),
        };
        let ((one, first), (two, second)) = (sample_queued_call(1), sample_queued_call(2));
        let results = vec![result(1), result(2), result(3)];
        distribute_results(vec![one, two], &SubmissionResults { results, was_retried: true });
        for (mut caller, results) in [(first, vec![result(1)]), (second, vec![result(2), result(3)])] {
            let Ok(DispatchOutcome::Merged(submitted)) = caller.try_recv() else { panic!("no results") };
            assert_eq!(submitted, SubmissionResults { results, was_retried: true });
        }
    }

    #[test]
    fn open_chains_and_imports_are_not_batched() {
        let flagged = |flags| Transfer { flags, ..Transfer::default() };
        let (plain, linked) = (flagged(TransferFlags::default()), flagged(TransferFlags::LINKED));
        assert!(can_batch(&[linked, plain]));
        assert!(!can_batch(&[plain, linked]));
        assert!(!can_batch(&[]));
        assert!(!can_batch(&[flagged(TransferFlags::IMPORTED), plain]));
        assert!(!can_batch(&vec![plain; BATCHED_EVENTS_MAX + 1]));
    }
}
