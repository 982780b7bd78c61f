//! Client-side batching of small requests from one program.
//!
//! A call costs tens of microseconds on each side, regardless of its size. A request is sent immediately if
//! no call is in flight. Otherwise it waits for that call's response, and the next call carries all requests
//! queued by then, plus those of callers that [resubmit immediately](crate::batching_delay).
//!
//! **Invariants.** A request's events stay contiguous and in order, and each request gets its own results. If
//! the cluster rejects a whole batch, its requests are retried individually, so that no caller receives
//! another's error. A request that its neighbours could affect (an open chain, imported events) is sent
//! alone.
//!
//! Tested below, and against real nodes in `cluster/tests/cluster.rs`.

use crate::batching_delay::{BATCHING_DELAY_TIMEOUT, BatchingDelay};
use crate::error::ClientError;
use crate::records::PackedResult;
use fen_book::{EVENTS_MAX, Transfer, TransferFlags};
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// Maximum number of events in a batched request. Larger requests get their own call.
const BATCHED_EVENTS_MAX: usize = 256;

type Results = Result<Vec<PackedResult>, ClientError>;

/// The part of a client that sends batched requests.
pub(crate) trait BatchSender: Clone + Send + Sync + 'static {
    /// Returns the queue of requests waiting to be batched.
    fn batcher(&self) -> &Batcher;

    /// Makes one call.
    fn send_batch(&self, transfers: &[Transfer]) -> impl Future<Output = Results> + Send;
}

/// A client's requests that have not been sent yet.
#[derive(Default)]
pub(crate) struct Batcher {
    queue: Mutex<Queue>,
    /// Notified when the queue holds as many requests as the next call expects.
    complete: Notify,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<QueuedRequest>,
    /// Whether a call is in flight or about to be sent.
    is_sending: bool,
    expected: usize,
    batching_delay: BatchingDelay,
}

struct QueuedRequest {
    events: Vec<Transfer>,
    reply_tx: oneshot::Sender<Results>,
}

impl QueuedRequest {
    fn complete(self, results: Results) {
        // The caller may have stopped waiting.
        let _ignored = self.reply_tx.send(results);
    }
}

impl Queue {
    /// Removes as many requests as fit in one call.
    fn take_batch(&mut self) -> Vec<QueuedRequest> {
        let mut events = 0;
        let fits = |waiting: &&QueuedRequest| {
            events += waiting.events.len();
            events <= EVENTS_MAX
        };
        let count = self.waiting.iter().take_while(fits).count();
        self.waiting.drain(..count).collect()
    }

    /// Estimates the number of requests in the next call, after the previous call's response has arrived.
    fn update_expected(&mut self) {
        self.expected = self.batching_delay.expected(self.waiting.len());
    }

    fn is_complete(&self) -> bool {
        self.waiting.len() >= self.expected
    }
}

impl Batcher {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether a request may share a call with others.
pub(crate) fn can_batch(transfers: &[Transfer]) -> bool {
    let leaves_open = transfers.last().is_none_or(|last| last.flags.contains(TransferFlags::LINKED));
    let is_imported = |transfer: &Transfer| transfer.flags.contains(TransferFlags::IMPORTED);
    transfers.len() <= BATCHED_EVENTS_MAX && !leaves_open && !transfers.iter().any(is_imported)
}

/// Sends a request as part of a batch and waits for its results.
pub(crate) async fn submit(client: &impl BatchSender, transfers: &[Transfer]) -> Results {
    let (reply_tx, reply_rx) = oneshot::channel();
    let starts_sender = {
        let mut queue = client.batcher().queue();
        queue.waiting.push_back(QueuedRequest { events: transfers.to_vec(), reply_tx });
        if queue.is_complete() {
            client.batcher().complete.notify_one();
        }
        !std::mem::replace(&mut queue.is_sending, true)
    };
    if starts_sender {
        // Runs in its own task: the caller may be cancelled, and the other requests still need their
        // responses.
        tokio::spawn(run_batcher(client.clone()));
    }
    reply_rx.await.unwrap_or(Err(ClientError::Garbled("the client shut down before a response arrived")))
}

/// Makes one call after another until the queue is empty.
async fn run_batcher(client: impl BatchSender) {
    let batcher = client.batcher();
    loop {
        let deadline = Instant::now() + BATCHING_DELAY_TIMEOUT;
        while !batcher.queue().is_complete() {
            if tokio::time::timeout_at(deadline, batcher.complete.notified()).await.is_err() {
                break;
            }
        }
        let batch = {
            let mut queue = batcher.queue();
            let (batch, expected) = (queue.take_batch(), std::mem::take(&mut queue.expected));
            queue.batching_delay.sets_out(batch.len(), expected);
            if batch.is_empty() {
                queue.is_sending = false;
                return;
            }
            batch
        };
        send(&client, batch).await;
    }
}

async fn send(client: &impl BatchSender, batch: Vec<QueuedRequest>) {
    let events: Vec<Transfer> = batch.iter().flat_map(|waiting| &waiting.events).copied().collect();
    let results = client.send_batch(&events).await;
    // Must run before the callers are notified, because they may then resubmit.
    client.batcher().queue().update_expected();
    match results {
        Ok(results) => distribute(batch, &results),
        Err(ClientError::Refused(_)) if batch.len() > 1 => {
            for waiting in batch {
                let results = client.send_batch(&waiting.events).await;
                waiting.complete(results);
            }
        }
        Err(error) => batch.into_iter().for_each(|waiting| waiting.complete(Err(error.clone()))),
    }
}

/// Distributes a call's results to its requests.
fn distribute(batch: Vec<QueuedRequest>, mut results: &[PackedResult]) {
    for waiting in batch {
        let own = results.split_at_checked(waiting.events.len());
        let (own, rest) = own.unwrap_or((results, &[]));
        // The caller detects a result count that is too short.
        waiting.complete(Ok(own.to_vec()));
        results = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{CreateTransferStatus, Timestamp};

    fn request(events: usize) -> (QueuedRequest, oneshot::Receiver<Results>) {
        let (reply_tx, reply_rx) = oneshot::channel();
        (QueuedRequest { events: vec![Transfer::default(); events], reply_tx }, reply_rx)
    }

    #[test]
    fn batches_are_filled_in_request_order() {
        let mut queue = Queue::default();
        for _ in 0..40 {
            queue.waiting.push_back(request(BATCHED_EVENTS_MAX).0);
        }
        queue.waiting.push_back(request(1).0);
        assert_eq!(queue.take_batch().len(), EVENTS_MAX / BATCHED_EVENTS_MAX);
        assert_eq!(queue.take_batch().len(), 41 - EVENTS_MAX / BATCHED_EVENTS_MAX);
        assert!(queue.take_batch().is_empty());
    }

    #[test]
    fn each_request_has_its_own_results() {
        let result = |at| PackedResult {
            timestamp: Timestamp::new(at),
            status: CreateTransferStatus::Created.number(),
        };
        let (one, mut first_rx) = request(1);
        let (two, mut second_rx) = request(2);
        let (three, mut third_rx) = request(3);
        distribute(vec![one, two, three], &[result(1), result(2), result(3), result(4)]);
        assert_eq!(first_rx.try_recv().unwrap().unwrap(), [result(1)]);
        assert_eq!(second_rx.try_recv().unwrap().unwrap(), [result(2), result(3)]);
        assert_eq!(
            third_rx.try_recv().unwrap().unwrap(),
            [result(4)],
            "the caller detects that this is too short"
        );
    }

    #[test]
    fn open_chains_and_imports_are_not_batched() {
        let flagged = |flags| Transfer { flags, ..Transfer::default() };
        let (plain, linked) = (flagged(TransferFlags::default()), flagged(TransferFlags::LINKED));
        assert!(can_batch(&[linked, plain]) && !can_batch(&[plain, linked]) && !can_batch(&[]));
        assert!(!can_batch(&[flagged(TransferFlags::IMPORTED), plain]));
        assert!(!can_batch(&vec![plain; BATCHED_EVENTS_MAX + 1]));
    }
}
