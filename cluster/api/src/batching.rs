//! Small requests of one program travel together.
//!
//! A call costs some tens of microseconds on either side, whatever it carries. A request that comes while none is under way
//! goes at once; else it waits for that one's answer, and the next call takes all that have come by then, and those who
//! come [back at once](crate::batching_delay).
//!
//! **Invariants.** The events of a request stay together and in their order, and each request has its own results. What
//! the cluster refuses as a whole is asked again one by one, so that nobody hears of another's mistake. A request on
//! which its neighbours could bear (a chain that it leaves open, imported events) goes alone.
//!
//! Tested below and, with nodes, by `cluster/tests/cluster.rs`.

use crate::batching_delay::{BATCHING_DELAY_TIMEOUT, BatchingDelay};
use crate::error::ClientError;
use crate::records::PackedResult;
use fen_book::{EVENTS_MAX, Transfer, TransferFlags};
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

/// Events in a request that waits; longer ones are calls of their own.
const BATCHED_EVENTS_MAX: usize = 256;

type Results = Result<Vec<PackedResult>, ClientError>;

/// A client, as far as requests travel by it.
pub(crate) trait BatchSender: Clone + Send + Sync + 'static {
    /// What waits to travel together.
    fn batcher(&self) -> &Batcher;

    /// One call.
    fn send_batch(&self, transfers: &[Transfer]) -> impl Future<Output = Results> + Send;
}

/// The requests of a client that have not set out.
#[derive(Default)]
pub(crate) struct Batcher {
    queue: Mutex<Queue>,
    /// Rung when as many wait as the next call expects.
    complete: Notify,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<QueuedRequest>,
    /// Whether a call is under way, or about to be.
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
        // A caller that does not wait any more does not want it.
        let _ignored = self.reply_tx.send(results);
    }
}

impl Queue {
    /// The requests of the next call: as many as one may carry.
    fn take_batch(&mut self) -> Vec<QueuedRequest> {
        let mut events = 0;
        let fits = |waiting: &&QueuedRequest| {
            events += waiting.events.len();
            events <= EVENTS_MAX
        };
        let count = self.waiting.iter().take_while(fits).count();
        self.waiting.drain(..count).collect()
    }

    /// Reckons who will go with the next call, when the last one's answers have come.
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

/// Whether a request may share a call with others.
pub(crate) fn can_batch(transfers: &[Transfer]) -> bool {
    let leaves_open = transfers.last().is_none_or(|last| last.flags.contains(TransferFlags::LINKED));
    let is_imported = |transfer: &Transfer| transfer.flags.contains(TransferFlags::IMPORTED);
    transfers.len() <= BATCHED_EVENTS_MAX && !leaves_open && !transfers.iter().any(is_imported)
}

/// Sends a request in a call with others, and waits for its results.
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
        // Not in the caller's own time: it may stop waiting, and the others' answers must come.
        tokio::spawn(run_batcher(client.clone()));
    }
    reply_rx.await.unwrap_or(Err(ClientError::Garbled("the client was stopped before there was one")))
}

/// One call after the other until nobody waits.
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
    // Before they are told: from then on they may come back.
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

/// Each request's own part of a call's results.
fn distribute(batch: Vec<QueuedRequest>, mut results: &[PackedResult]) {
    for waiting in batch {
        let own = results.split_at_checked(waiting.events.len());
        let (own, rest) = own.unwrap_or((results, &[]));
        // Fewer than there are events are found wrong by the caller.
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
        let result =
            |at| PackedResult { timestamp: Timestamp::new(at), status: CreateTransferStatus::Created.number() };
        let (one, mut first_rx) = request(1);
        let (two, mut second_rx) = request(2);
        let (three, mut third_rx) = request(3);
        distribute(vec![one, two, three], &[result(1), result(2), result(3), result(4)]);
        assert_eq!(first_rx.try_recv().unwrap().unwrap(), [result(1)]);
        assert_eq!(second_rx.try_recv().unwrap().unwrap(), [result(2), result(3)]);
        assert_eq!(third_rx.try_recv().unwrap().unwrap(), [result(4)], "found too short by its caller");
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
