//! Merges concurrent small calls into one request: those of one client, or those of a node's connections.
//!
//! A request costs tens of microseconds on each side, whatever its size. A call that finds no request in
//! flight is sent at once. Otherwise it is queued, and the next request takes the whole queue, after a short
//! [delay](BatchingDelay).
//!
//! **Invariants.** Merging does not change the result of a call:
//! - A call whose result depends on its neighbours (an open chain, imported events) is never merged.
//! - A merged request is attempted once, with a short timeout. After any failure each caller sends its own
//!   events, so an error, an approval request or an unavailable shard affects only the call that caused it.
//! - A slow request delays the queue by at most `QUEUE_DELAY_MAX`.
//! - A call that is dropped while it is queued is never sent, and one that is dropped later is not retried.
//!
//! `cluster/clients/conformance` tests these against a cluster.

use crate::batching_delay::{BATCHING_DELAY_TIMEOUT, BatchingDelay};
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
const MERGE_BACKOFF_AFTER_FAILURE: Duration = Duration::from_secs(5);

/// The results of a request.
#[derive(PartialEq, Eq, Debug)]
pub struct SubmissionResults {
    /// One result for each event.
    pub results: Vec<PackedResult>,
    /// Whether an earlier attempt, by the client or by the node, may have applied the events.
    pub was_retried: bool,
}

/// Sends merged transfers.
pub trait BatchSender: Clone + Send + Sync + 'static {
    /// Returns the queue.
    fn batcher(&self) -> &Batcher;

    /// Makes one attempt to send the events of several calls.
    fn send_merged(&self, transfers: &[Transfer]) -> impl Future<Output = MergedRequestOutcome> + Send;
}

/// The outcome of [`BatchSender::send_merged`].
pub enum MergedRequestOutcome {
    /// Every event has a result.
    Succeeded(SubmissionResults),
    /// The events may have been applied.
    MaybeApplied,
    /// No event was applied, for example because the node does not accept merged requests.
    NotSent,
}

/// The calls that have not been sent yet.
#[derive(Default)]
pub struct Batcher {
    unsent_calls: Mutex<CallQueue>,
    /// Notified when the queue has as many calls as the next request expects.
    batch_ready: Notify,
}

#[derive(Default)]
struct CallQueue {
    calls: VecDeque<QueuedCall>,
    has_dispatcher: bool,
    expected_call_count: usize,
    batching_delay: BatchingDelay,
    merging_paused_until: Option<Instant>,
}

struct QueuedCall {
    transfers: Vec<Transfer>,
    outcome_sender: oneshot::Sender<DispatchOutcome>,
}

/// The outcome of [`dispatch`].
pub enum DispatchOutcome {
    /// The call was part of a merged request.
    Merged(SubmissionResults),
    /// It was the only call. The caller sends it, and passes the guard to [`Batcher::record_response`] if that succeeds.
    SoleCall(InFlightGuard),
    /// The caller sends it alone.
    Unmerged {
        /// Whether a merged request may have applied its events.
        was_sent: bool,
    },
}

/// The queue waits for a call that was sent alone until this is dropped.
pub struct InFlightGuard(#[expect(dead_code, reason = "dropping it is the signal")] oneshot::Sender<()>);

impl DispatchOutcome {
    /// Returns whether an attempt before the one that produces the call's results may have applied its events.
    pub fn is_retry(&self) -> bool {
        match self {
            Self::Merged(submitted) => submitted.was_retried,
            Self::SoleCall(_) => false,
            Self::Unmerged { was_sent } => *was_sent,
        }
    }
}

impl QueuedCall {
    fn finish(self, dispatch: DispatchOutcome) {
        // Fails only if the caller has dropped the call.
        let _cancelled = self.outcome_sender.send(dispatch);
    }
}

impl CallQueue {
    /// Removes as many calls as fit in one request, and discards cancelled ones.
    fn take_batch(&mut self) -> Vec<QueuedCall> {
        self.calls.retain(|call| !call.outcome_sender.is_closed());
        let mut events = 0;
        let fits = |call: &&QueuedCall| {
            events += call.transfers.len();
            events <= EVENTS_MAX
        };
        let count = self.calls.iter().take_while(fits).count();
        self.calls.drain(..count).collect()
    }

    /// Estimates the number of calls in the next request. Must run before the callers of the last one return.
    fn update_expected_call_count(&mut self) {
        self.expected_call_count = self.batching_delay.expected(self.calls.len());
    }

    fn has_all_expected_calls(&self) -> bool {
        self.calls.len() >= self.expected_call_count
    }
}

impl Batcher {
    fn lock_queue(&self) -> MutexGuard<'_, CallQueue> {
        self.unsent_calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a call which was sent alone has its response, and lets the next request start.
    pub fn record_response(&self, in_flight: InFlightGuard) {
        self.lock_queue().update_expected_call_count();
        drop(in_flight);
    }

    fn is_merging_paused(&self) -> bool {
        self.lock_queue().merging_paused_until.is_some_and(|until| Instant::now() < until)
    }
}

/// Whether a call may share a request with others.
fn can_batch(transfers: &[Transfer]) -> bool {
    let leaves_open = transfers.last().is_none_or(|last| last.flags.contains(TransferFlags::LINKED));
    let is_imported = |transfer: &Transfer| transfer.flags.contains(TransferFlags::IMPORTED);
    transfers.len() <= BATCHED_EVENTS_MAX && !leaves_open && !transfers.iter().any(is_imported)
}

/// Sends one call together with concurrent ones if that cannot change its result, or else leaves it to the caller.
pub async fn dispatch(sender: &impl BatchSender, transfers: &[Transfer]) -> DispatchOutcome {
    if can_batch(transfers) && !sender.batcher().is_merging_paused() {
        enqueue(sender, transfers).await.unwrap_or(DispatchOutcome::Unmerged { was_sent: true })
    } else {
        DispatchOutcome::Unmerged { was_sent: false }
    }
}

fn enqueue(client: &impl BatchSender, transfers: &[Transfer]) -> oneshot::Receiver<DispatchOutcome> {
    let (outcome_sender, dispatched) = oneshot::channel();
    let needs_dispatcher = {
        let mut queue = client.batcher().lock_queue();
        queue.calls.push_back(QueuedCall { transfers: transfers.to_vec(), outcome_sender });
        if queue.has_all_expected_calls() {
            client.batcher().batch_ready.notify_one();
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
        while !batcher.lock_queue().has_all_expected_calls() {
            if tokio::time::timeout_at(deadline, batcher.batch_ready.notified()).await.is_err() {
                break;
            }
        }
        let mut calls = {
            let mut queue = batcher.lock_queue();
            let (calls, expected) = (queue.take_batch(), std::mem::take(&mut queue.expected_call_count));
            queue.batching_delay.record_sent(calls.len(), expected);
            if calls.is_empty() {
                queue.has_dispatcher = false;
                return;
            }
            calls
        };
        let (in_flight, finished) = oneshot::channel();
        if calls.len() == 1 {
            calls.remove(0).finish(DispatchOutcome::SoleCall(InFlightGuard(in_flight)));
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
    let events: Vec<Transfer> = calls.iter().flat_map(|call| &call.transfers).copied().collect();
    let was_sent = match client.send_merged(&events).await {
        MergedRequestOutcome::Succeeded(submitted) if submitted.results.len() == events.len() => {
            client.batcher().lock_queue().update_expected_call_count();
            return distribute_results(calls, &submitted);
        }
        MergedRequestOutcome::Succeeded(_) | MergedRequestOutcome::MaybeApplied => {
            client.batcher().lock_queue().merging_paused_until =
                Some(Instant::now() + MERGE_BACKOFF_AFTER_FAILURE);
            true
        }
        MergedRequestOutcome::NotSent => false,
    };
    for call in calls {
        call.finish(DispatchOutcome::Unmerged { was_sent });
    }
}

/// Gives each call its part of the results, of which there is one for each event.
fn distribute_results(calls: Vec<QueuedCall>, submitted: &SubmissionResults) {
    let mut rest = submitted.results.as_slice();
    for call in calls {
        let (own, others) = rest.split_at(call.transfers.len());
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
        let (outcome_sender, dispatched) = oneshot::channel();
        (QueuedCall { transfers: vec![Transfer::default(); events], outcome_sender }, dispatched)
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
