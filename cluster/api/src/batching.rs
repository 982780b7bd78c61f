//! Merges concurrent small transfer calls into one request. A client merges its own calls, and a node merges the calls
//! that arrive on its connections.
//!
//! A request costs tens of microseconds on each side, whatever its size. A call that finds no request in
//! flight is sent at once. Otherwise it is queued, and the next request takes the whole queue.
//!
//! **Invariants.** Merging does not change the result of a call:
//! - A call whose result depends on adjacent calls (an unterminated linked chain, imported events) is never merged.
//! - A merged request is attempted once, with a short timeout. After any failure each caller sends its own
//!   events, so an error, an approval request or an unavailable shard affects only the call that caused it.
//! - A slow request delays the queue by at most `QUEUE_DELAY_MAX`.
//! - A call that is dropped while it is queued is never sent, and one that is dropped later is not retried.
//!
//! `cluster/clients/conformance` tests these invariants against a cluster.

use crate::records::PackedResult;
use fen_book::{EVENTS_MAX, Transfer, TransferFlags};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Maximum number of transfers that a call may have and still be merged with other calls.
const MERGEABLE_CALL_TRANSFERS_MAX: usize = 256;
/// Maximum time that queued calls wait for the request in flight to complete.
const QUEUE_DELAY_MAX: Duration = Duration::from_millis(50);
/// How long calls are sent separately after a merged request has failed.
const MERGE_BACKOFF_AFTER_FAILURE: Duration = Duration::from_secs(5);

/// The results of submitting a batch of accounts or transfers.
#[derive(PartialEq, Eq, Debug)]
pub struct SubmissionResults {
    /// One result for each submitted account or transfer.
    pub results: Vec<PackedResult>,
    /// Whether an earlier attempt, by the client or by the node, may have applied the events.
    pub was_retried: bool,
}

/// A sender of requests that combine the transfers of several concurrent calls.
pub trait BatchSender: Clone + Send + Sync + 'static {
    /// Returns the queue of calls that are waiting to be sent.
    fn batcher(&self) -> &Batcher;

    /// Makes one attempt to send the transfers of several calls as a single request, with their attachments one after the other.
    fn send_merged(
        &self,
        transfers: &[Transfer],
        attachments: Vec<u8>,
    ) -> impl Future<Output = MergedBatchSendOutcome> + Send;
}

/// The outcome of [`BatchSender::send_merged`].
pub enum MergedBatchSendOutcome {
    /// The request succeeded, with one result for each transfer.
    Succeeded(SubmissionResults),
    /// The request failed or timed out, but its transfers may have been applied.
    MaybeApplied,
    /// The request failed, and no transfer was applied.
    Failed,
    /// No transfer was applied, for example because the node does not accept merged requests.
    NotSent,
}

/// A queue of unsent transfer calls, from which merged requests are built.
#[derive(Default)]
pub struct Batcher {
    unsent_calls: Mutex<CallQueue>,
}

#[derive(Default)]
struct CallQueue {
    calls: VecDeque<QueuedCall>,
    has_dispatcher: bool,
    merging_paused_until: Option<Instant>,
}

struct QueuedCall {
    transfers: Vec<Transfer>,
    attachment: Vec<u8>,
    outcome_sender: oneshot::Sender<CallMergeOutcome>,
}

/// The outcome of [`merge_with_concurrent_calls`]: the call's results, or an instruction to the caller to send the call itself.
pub enum CallMergeOutcome {
    /// The call was part of a merged request.
    Merged(SubmissionResults),
    /// No other call was queued. The caller sends the call itself, and then drops the guard.
    SoleCall(InFlightGuard),
    /// The call could not be merged, or its merged request failed. The caller sends the call separately.
    Unmerged {
        /// Whether a failed merged request may have applied the call's transfers.
        was_sent: bool,
    },
}

/// Marks a call that is sent alone as in flight. Queued calls wait, for a limited time, until the guard is dropped.
pub struct InFlightGuard(
    #[expect(dead_code, reason = "never read: dropping the sender wakes the queued calls")]
    oneshot::Sender<()>,
);

impl CallMergeOutcome {
    /// Returns whether the call's results come from a retry, so that an earlier attempt may have applied its transfers.
    pub fn is_retry(&self) -> bool {
        match self {
            Self::Merged(submitted) => submitted.was_retried,
            Self::SoleCall(_) => false,
            Self::Unmerged { was_sent } => *was_sent,
        }
    }
}

impl QueuedCall {
    fn send_outcome(self, dispatch: CallMergeOutcome) {
        // Sending the outcome fails only if the caller has dropped the call.
        let _cancelled = self.outcome_sender.send(dispatch);
    }
}

impl CallQueue {
    /// Dequeues as many calls as fit in one request, and discards cancelled calls.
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
}

impl Batcher {
    /// Makes calls be sent separately for at least this long.
    pub(crate) fn pause_merging(&self, period: Duration) {
        let mut queue = self.unsent_calls.lock();
        queue.merging_paused_until = queue.merging_paused_until.max(Some(Instant::now() + period));
    }

    pub(crate) fn is_merging_paused(&self) -> bool {
        self.unsent_calls.lock().merging_paused_until.is_some_and(|until| Instant::now() < until)
    }
}

/// Returns whether a call with these transfers may share a request with other calls.
fn can_merge_call(transfers: &[Transfer]) -> bool {
    let leaves_open = transfers.last().is_none_or(|last| last.flags.contains(TransferFlags::LINKED));
    let is_imported = |transfer: &Transfer| transfer.flags.contains(TransferFlags::IMPORTED);
    transfers.len() <= MERGEABLE_CALL_TRANSFERS_MAX && !leaves_open && !transfers.iter().any(is_imported)
}

/// Sends a call's transfers in one request with those of concurrent calls, if merging cannot change the results.
/// Otherwise the returned outcome directs the caller to send the transfers itself.
pub async fn merge_with_concurrent_calls(
    sender: &impl BatchSender,
    transfers: &[Transfer],
    attachment: Vec<u8>,
) -> CallMergeOutcome {
    if can_merge_call(transfers) && !sender.batcher().is_merging_paused() {
        enqueue_call(sender, transfers, attachment)
            .await
            .unwrap_or(CallMergeOutcome::Unmerged { was_sent: true })
    } else {
        CallMergeOutcome::Unmerged { was_sent: false }
    }
}

fn enqueue_call(
    client: &impl BatchSender,
    transfers: &[Transfer],
    attachment: Vec<u8>,
) -> oneshot::Receiver<CallMergeOutcome> {
    let (outcome_sender, dispatched) = oneshot::channel();
    let needs_dispatcher = {
        let mut queue = client.batcher().unsent_calls.lock();
        queue.calls.push_back(QueuedCall { transfers: transfers.to_vec(), attachment, outcome_sender });
        !std::mem::replace(&mut queue.has_dispatcher, true)
    };
    if needs_dispatcher {
        // The queue is served by a separate task, because this caller may be cancelled while other calls wait.
        tokio::spawn(send_queued_calls(client.clone()));
    }
    dispatched
}

/// Sends one request after another until the queue is empty.
async fn send_queued_calls(client: impl BatchSender) {
    let batcher = client.batcher();
    loop {
        let mut calls = {
            let mut queue = batcher.unsent_calls.lock();
            let calls = queue.take_batch();
            if calls.is_empty() {
                queue.has_dispatcher = false;
                return;
            }
            calls
        };
        let (in_flight, finished) = oneshot::channel();
        if calls.len() == 1 {
            calls.remove(0).send_outcome(CallMergeOutcome::SoleCall(InFlightGuard(in_flight)));
        } else {
            let client = client.clone();
            tokio::spawn(async move {
                send_calls_as_one_request(&client, calls).await;
                drop(in_flight);
            });
        }
        let _finished_or_slow = tokio::time::timeout(QUEUE_DELAY_MAX, finished).await;
    }
}

async fn send_calls_as_one_request(client: &impl BatchSender, calls: Vec<QueuedCall>) {
    let events: Vec<Transfer> = calls.iter().flat_map(|call| &call.transfers).copied().collect();
    let attachments = calls.iter().flat_map(|call| &call.attachment).copied().collect();
    let was_sent = match client.send_merged(&events, attachments).await {
        MergedBatchSendOutcome::Succeeded(submitted) if submitted.results.len() == events.len() => {
            return distribute_results_to_calls(calls, &submitted);
        }
        MergedBatchSendOutcome::Succeeded(_) | MergedBatchSendOutcome::MaybeApplied => {
            client.batcher().pause_merging(MERGE_BACKOFF_AFTER_FAILURE);
            true
        }
        MergedBatchSendOutcome::Failed => {
            client.batcher().pause_merging(MERGE_BACKOFF_AFTER_FAILURE);
            false
        }
        MergedBatchSendOutcome::NotSent => false,
    };
    for call in calls {
        call.send_outcome(CallMergeOutcome::Unmerged { was_sent });
    }
}

/// Splits a merged request's results, one for each transfer, among the calls that were merged.
fn distribute_results_to_calls(calls: Vec<QueuedCall>, submitted: &SubmissionResults) {
    let mut rest = submitted.results.as_slice();
    for call in calls {
        let (own, others) = rest.split_at(call.transfers.len());
        let was_retried = submitted.was_retried;
        call.send_outcome(CallMergeOutcome::Merged(SubmissionResults { results: own.to_vec(), was_retried }));
        rest = others;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{CreateTransferStatus, Timestamp};

    fn sample_queued_call(events: usize) -> (QueuedCall, oneshot::Receiver<CallMergeOutcome>) {
        let (outcome_sender, dispatched) = oneshot::channel();
        (
            QueuedCall {
                transfers: vec![Transfer::default(); events],
                attachment: Vec::new(),
                outcome_sender,
            },
            dispatched,
        )
    }

    #[test]
    fn batches_take_the_calls_that_fit_and_skip_cancelled_ones() {
        let (calls, mut callers): (VecDeque<_>, Vec<_>) =
            (0..42).map(|_| sample_queued_call(MERGEABLE_CALL_TRANSFERS_MAX)).unzip();
        let mut queue = CallQueue { calls, ..CallQueue::default() };
        drop(callers.remove(3));
        assert_eq!(queue.take_batch().len(), EVENTS_MAX / MERGEABLE_CALL_TRANSFERS_MAX);
        assert_eq!(queue.take_batch().len(), 41 - EVENTS_MAX / MERGEABLE_CALL_TRANSFERS_MAX);
        assert!(queue.take_batch().is_empty());
    }

    #[test]
    fn each_merged_call_gets_its_own_results() {
        let result = |at| PackedResult {
            timestamp: Timestamp::new(at),
            status: CreateTransferStatus::Created.number(),
        };
        let ((one, first), (two, second)) = (sample_queued_call(1), sample_queued_call(2));
        let results = vec![result(1), result(2), result(3)];
        distribute_results_to_calls(vec![one, two], &SubmissionResults { results, was_retried: true });
        for (mut caller, results) in [(first, vec![result(1)]), (second, vec![result(2), result(3)])] {
            let Ok(CallMergeOutcome::Merged(submitted)) = caller.try_recv() else { panic!("no results") };
            assert_eq!(submitted, SubmissionResults { results, was_retried: true });
        }
    }

    #[test]
    fn unterminated_linked_chains_and_imports_are_not_merged() {
        let flagged = |flags| Transfer { flags, ..Transfer::default() };
        let (plain, linked) = (flagged(TransferFlags::default()), flagged(TransferFlags::LINKED));
        assert!(can_merge_call(&[linked, plain]));
        assert!(!can_merge_call(&[plain, linked]));
        assert!(!can_merge_call(&[]));
        assert!(!can_merge_call(&[flagged(TransferFlags::IMPORTED), plain]));
        assert!(!can_merge_call(&vec![plain; MERGEABLE_CALL_TRANSFERS_MAX + 1]));
    }
}
