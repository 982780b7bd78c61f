//! Drives cross-shard transfers through their steps. The task runs on every replica but is active only on the
//! leader.
//!
//! ```text
//!              table of open transfers
//!                        | scan
//!         +--------------+--------------+
//!      stream to 2    stream to 3    stream to 4     one request each per round (`streams.rs`)
//!         +--------------+--------------+
//!                        | responses
//!             one command in this shard's log        `decide` for all streams together
//! ```
//! Each stream has at most one request in flight, which carries all transfers that were waiting when the
//! round started. Streams are independent: one whose target shard is down is left out of later rounds. Transfers
//! with bulk priority have streams and rounds of their own, so that no others wait for them.
//!
//! The driver keeps no state beyond the shard's own. Its queues hold each open transfer at most once, so
//! the limit on transfers in flight bounds them too. A step whose response was lost is retried, and after a
//! leader change all due transfers are rescanned. Callers receive the outcome from the state machine, because
//! an earlier leader may have performed the step.

mod leaders;
mod sender;
mod streams;

use crate::config::CrossShardConfig;
use crate::error::ServeError;
use crate::node::router::ShardRouter;
use crate::peer_request::Priority;
use crate::shard::cross_shard_transfer::steps::TRANSFERS_PER_STEP_MAX;
use crate::shard::cross_shard_transfer::tracker::CrossShardTracker;
use crate::shard::proposer::Proposer;
use sender::{StepSender, TargetShardResponses};
use std::sync::Arc;
use std::time::Duration;
use streams::{CrossShardStreams, StreamKey};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

/// Poll interval in the absence of notifications.
const CROSS_SHARD_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The result of one of the driver's tasks.
enum DriverTaskResult {
    /// A target shard has responded.
    Step(Priority, StreamKey, Result<TargetShardResponses, ServeError>),
    /// Responses were recorded in this shard's log.
    Recorded(Result<(), ServeError>),
}

/// The cross-shard transfer driver. See the module documentation.
pub(crate) struct CrossShardDriver {
    router: ShardRouter,
    proposer: Proposer,
    tracker: Arc<CrossShardTracker>,
    sender: Arc<StepSender>,
    config: CrossShardConfig,
    work: TermWork,
}

/// The driver's work during one term. Dropping it cancels the requests in flight.
struct TermWork {
    term: u64,
    /// The sequence number up to which the table of open transfers has been scanned.
    cursor: u64,
    scanned_at: Option<Instant>,
    /// The highest-numbered shard with which this one has completed or abandoned a split, as of the last scan.
    highest_split_peer: u32,
    /// Whether the shard's behaviour version allowed decisions for ranges at the last scan.
    uses_ranges: bool,
    normal: CrossShardStreams,
    bulk: CrossShardStreams,
    /// Responses that are not in this shard's log yet.
    unrecorded: TargetShardResponses,
    /// The time at which `unrecorded` is written to the log, even if responses of the same round are outstanding.
    record_at: Option<Instant>,
    is_recording: bool,
    tasks: JoinSet<DriverTaskResult>,
}

impl CrossShardDriver {
    /// Spawns the task, which ends when the group stops.
    pub(crate) fn start(
        router: ShardRouter,
        proposer: Proposer,
        tracker: Arc<CrossShardTracker>,
        config: CrossShardConfig,
    ) {
        let sender = Arc::new(StepSender::new(router.clone(), proposer.clone()));
        tokio::spawn(
            Self { router, proposer, tracker, sender, config, work: TermWork::new(0, config) }.run(),
        );
    }

    async fn run(mut self) {
        while self.router.is_current_proposer(&self.proposer) {
            self.wait().await;
            let status = self.proposer.group().status();
            let is_active = status.is_leader && self.router.read_only_reason().is_none();
            if !is_active || status.term != self.work.term {
                self.work = TermWork::new(status.term, self.config);
            }
            if !is_active {
                continue;
            }
            self.record_due_responses();
            let now = Instant::now();
            let is_paused = self.work.normal.paused_until().is_some_and(|until| until > now);
            if !is_paused && self.queue_due_transfers().await.is_err() {
                return;
            }
            self.send_due_requests(Priority::Normal);
            self.send_due_requests(Priority::Bulk);
        }
    }

    /// Waits until a task completes, it is time to record responses or to start the next round, or, outside a
    /// pause of the normal streams, a transfer becomes ready for its next step.
    async fn wait(&mut self) {
        let paused_until = self.work.normal.paused_until();
        let next_round = paused_until.unwrap_or_else(|| Instant::now() + CROSS_SHARD_POLL_INTERVAL);
        let record_at = self.work.record_at.filter(|_| !self.work.is_recording);
        let wake_at =
            [record_at, self.work.bulk.paused_until()].into_iter().flatten().fold(next_round, Instant::min);
        let mut completed = tokio::select! {
            biased;
            Some(completed) = self.work.tasks.join_next() => Some(completed),
            () = self.tracker.wait_for_due_step(), if paused_until.is_none() => None,
            () = tokio::time::sleep_until(wake_at) => None,
        };
        while let Some(completion) = completed {
            self.work.handle_task_completion(completion, self.config);
            completed = self.work.tasks.try_join_next();
        }
    }

    /// Queues the transfers that have become due since the last scan.
    async fn queue_due_transfers(&mut self) -> Result<(), ServeError> {
        let work = &mut self.work;
        let is_recent = work.scanned_at.is_some_and(|at| at.elapsed() < CROSS_SHARD_POLL_INTERVAL);
        if is_recent && self.tracker.last_sequence() == work.cursor {
            return Ok(());
        }
        loop {
            let cursor = work.cursor;
            let read = self.proposer.group().read_local(move |machine| {
                let books = machine.books();
                let highest_split_peer =
                    books.slot_ownership().map_or(0, |ownership| ownership.highest_split_peer);
                (
                    books.due_transfers_after(cursor, TRANSFERS_PER_STEP_MAX),
                    books.cross_shard_transfers().last_sequence(),
                    highest_split_peer,
                    books.shard().book().behaviour().accepts_payment_ranges(),
                )
            });
            let (due, last_sequence, highest_split_peer, uses_ranges) = read.await?;
            work.uses_ranges = uses_ranges;
            // Payers that were frozen for a split are served again if the split was abandoned.
            if std::mem::replace(&mut work.highest_split_peer, highest_split_peer) != highest_split_peer {
                work.reset_scan();
                continue;
            }
            let (directory, source) = (self.router.directory(), self.proposer.group().id().0);
            self.tracker.visit_with_priority(
                due.iter().map(|(_, transfer)| transfer),
                |transfer, priority| {
                    work.streams(priority)
                        .push(StreamKey::for_transfer(transfer, source, &directory), *transfer);
                },
            );
            let Some((last, _)) = due.get(TRANSFERS_PER_STEP_MAX - 1) else {
                (work.cursor, work.scanned_at) = (last_sequence, Some(Instant::now()));
                return Ok(());
            };
            work.cursor = *last;
        }
    }

    /// Starts a round on the streams of one priority, if one is due.
    fn send_due_requests(&mut self, priority: Priority) {
        for (key, transfers) in
            self.work.streams(priority).take_due_requests(Instant::now(), self.proposer.now())
        {
            let sender = self.sender.clone();
            self.work.tasks.spawn(async move {
                DriverTaskResult::Step(priority, key, delay_failure(sender.send(key, &transfers).await).await)
            });
        }
    }

    /// Records the responses of all streams in this shard's log, once they are due and the earlier ones are
    /// recorded.
    fn record_due_responses(&mut self) {
        let is_due =
            !self.work.is_recording && self.work.record_at.take_if(|at| *at <= Instant::now()).is_some();
        if !is_due || self.work.unrecorded.is_empty() {
            return;
        }
        self.work.is_recording = true;
        let (sender, responses) = (self.sender.clone(), std::mem::take(&mut self.work.unrecorded));
        let uses_ranges = self.work.uses_ranges;
        self.work.tasks.spawn(async move {
            DriverTaskResult::Recorded(
                delay_failure(sender.record_responses(&responses, uses_ranges).await).await,
            )
        });
    }
}

impl TermWork {
    fn new(term: u64, config: CrossShardConfig) -> Self {
        Self {
            term,
            cursor: 0,
            scanned_at: None,
            highest_split_peer: 0,
            uses_ranges: false,
            normal: CrossShardStreams::new(Priority::Normal, config),
            bulk: CrossShardStreams::new(Priority::Bulk, config),
            unrecorded: TargetShardResponses::default(),
            record_at: None,
            is_recording: false,
            tasks: JoinSet::new(),
        }
    }

    fn streams(&mut self, priority: Priority) -> &mut CrossShardStreams {
        match priority {
            Priority::Normal => &mut self.normal,
            Priority::Bulk => &mut self.bulk,
        }
    }

    fn handle_task_completion(
        &mut self,
        completion: Result<DriverTaskResult, JoinError>,
        config: CrossShardConfig,
    ) {
        let result = match completion {
            Ok(DriverTaskResult::Step(priority, key, result)) => {
                let record_at = Instant::now() + self.streams(priority).finish(key);
                self.record_at = Some(self.record_at.map_or(record_at, |earlier| earlier.min(record_at)));
                result.map(|responses| self.unrecorded.append(responses))
            }
            Ok(DriverTaskResult::Recorded(result)) => {
                self.is_recording = false;
                result
            }
            // The task's stream is unknown, so start again from the table.
            Err(error) => {
                *self = Self::new(self.term, config);
                Err(ServeError::Unavailable(error.to_string()))
            }
        };
        if let Err(error) = result {
            tracing::debug!(fault = %error, "cross-shard step failed; it will be retried");
            self.reset_scan();
        }
    }

    /// Makes the next scan queue all due transfers again.
    fn reset_scan(&mut self) {
        (self.cursor, self.scanned_at) = (0, None);
        self.normal.clear_waiting();
        self.bulk.clear_waiting();
    }
}

/// Delays a failure, so that a step that keeps failing does not spin. A step whose payees have moved to
/// another shard (`Busy`) is rerouted at once.
async fn delay_failure<T>(result: Result<T, ServeError>) -> Result<T, ServeError> {
    if result.as_ref().is_err_and(|error| *error != ServeError::Busy) {
        tokio::time::sleep(CROSS_SHARD_POLL_INTERVAL).await;
    }
    result
}
