//! Drives cross-shard transfers through their steps. The task runs on every replica but is active only on the
//! leader.
//!
//! ```text
//!              table of open transfers
//!                        | scan
//!         +--------------+--------------+
//!      stream to 2    stream to 3    stream to 4     one request in flight each (`streams.rs`)
//!         +--------------+--------------+
//!                        | responses
//!             one command in this shard's log        `decide` for all streams together
//! ```
//! Nothing waits for a timer. An idle stream sends at once, and whatever becomes due meanwhile forms its next request. The
//! responses are logged in the same way. Streams are independent, so a target shard that is down holds up only its own.
//!
//! The driver keeps no state beyond the shard's own. Its queues hold each open transfer at most once, so
//! the limit on transfers in flight bounds them too. A step whose response was lost is retried, and after a
//! leader change all due transfers are rescanned. Callers receive the outcome from the state machine, because
//! an earlier leader may have performed the step.

mod responses;
mod sender;
mod streams;

use fen_base::error::ServeError;
use fen_node::router::ShardRouter;
use fen_shard::cross_shard_transfer::steps::TRANSFERS_PER_STEP_MAX;
use fen_shard::cross_shard_transfer::tracker::CrossShardTracker;
use fen_shard::proposer::Proposer;
use responses::TargetShardResponses;
use sender::CrossShardStepSender;
use std::sync::Arc;
use std::time::Duration;
use streams::{CrossShardStreamKey, CrossShardStreams};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

/// The leader's poll interval in the absence of notifications, while transfers are open.
const CROSS_SHARD_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The poll interval at all other times.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The result of one of the driver's tasks.
enum DriverTaskResult {
    /// A target shard has responded.
    TargetShardResponded(CrossShardStreamKey, Result<TargetShardResponses, ServeError>),
    /// Responses were recorded in this shard's log.
    ResponsesLogged(Result<(), ServeError>),
}

/// The cross-shard transfer driver. See the module documentation.
pub struct CrossShardDriver {
    router: ShardRouter,
    proposer: Proposer,
    tracker: Arc<CrossShardTracker>,
    step_sender: Arc<CrossShardStepSender>,
    term_state: CrossShardDriverTermState,
}

/// The driver's work during one term. Dropping it cancels the requests in flight.
#[derive(Default)]
struct CrossShardDriverTermState {
    /// The Raft term, or `None` on a follower.
    leader_term: Option<u64>,
    /// The sequence number up to which the table of open transfers has been scanned.
    last_scanned_sequence: u64,
    last_scan_at: Option<Instant>,
    /// The highest-numbered shard with which this one has completed or abandoned a split, as of the last scan.
    highest_split_partner_shard: u32,
    streams: CrossShardStreams,
    /// Responses that are not in this shard's log yet.
    unlogged_responses: TargetShardResponses,
    is_logging_responses: bool,
    tasks: JoinSet<DriverTaskResult>,
}

impl CrossShardDriver {
    /// Spawns the task, which ends when the group stops.
    pub fn start(router: ShardRouter, proposer: Proposer, tracker: Arc<CrossShardTracker>) {
        let step_sender = Arc::new(CrossShardStepSender::new(router.clone(), proposer.clone()));
        let term_state = CrossShardDriverTermState::new(None);
        tokio::spawn(Self { router, proposer, tracker, step_sender, term_state }.run());
    }

    async fn run(mut self) {
        while self.router.is_current_proposer(&self.proposer) {
            self.wait().await;
            let leader_term = self.proposer.group().active_leader_term();
            let is_active = leader_term.is_some()
                && self.router.read_only_reason().is_none()
                && self.router.directory().are_shards_activated();
            if !is_active || leader_term != self.term_state.leader_term {
                self.term_state = CrossShardDriverTermState::new(leader_term);
            }
            if !is_active {
                continue;
            }
            self.record_responses();
            if self.queue_due_transfers().await.is_err() {
                return;
            }
            self.send_requests();
        }
    }

    /// Waits until a task completes or a transfer becomes ready for its next step. A follower waits for its election.
    async fn wait(&mut self) {
        let idle_poll_at = self.router.clocks().poll_tick().deadline(IDLE_POLL_INTERVAL);
        if self.term_state.leader_term.is_none() {
            // A failed or stalled replica still reports its last term as a leader.
            let group = self.proposer.group();
            let reported_term = group.leader_term();
            if group.active_leader_term().is_none() {
                let elected = group.wait_for_leader_term_change(reported_term);
                let _timed_out = tokio::time::timeout_at(idle_poll_at, elected).await;
            }
            return;
        }
        let is_idle = self.tracker.open_transfer_count() == 0;
        let poll_at = if is_idle { idle_poll_at } else { Instant::now() + CROSS_SHARD_POLL_INTERVAL };
        let mut completed = tokio::select! {
            biased;
            Some(completed) = self.term_state.tasks.join_next() => Some(completed),
            () = self.tracker.wait_for_due_step() => None,
            () = tokio::time::sleep_until(poll_at) => None,
        };
        while let Some(completion) = completed {
            self.handle_task_completion(completion);
            completed = self.term_state.tasks.try_join_next();
        }
    }

    /// Queues the transfers that have become due since the last scan.
    async fn queue_due_transfers(&mut self) -> Result<(), ServeError> {
        let work = &mut self.term_state;
        let is_recent = work.last_scan_at.is_some_and(|at| at.elapsed() < CROSS_SHARD_POLL_INTERVAL);
        if is_recent && self.tracker.last_sequence() == work.last_scanned_sequence {
            return Ok(());
        }
        loop {
            let cursor = work.last_scanned_sequence;
            let read = self.proposer.group().read_local(move |machine| {
                let books = machine.books();
                let highest_split_peer =
                    books.slot_ownership().map_or(0, |ownership| ownership.highest_split_partner_shard);
                (
                    books.due_transfers_after(cursor, TRANSFERS_PER_STEP_MAX),
                    books.cross_shard_transfers().last_sequence(),
                    highest_split_peer,
                )
            });
            let (due, last_sequence, highest_split_peer) = read.await?;
            // Payers that were frozen for a split are served again if the split was abandoned.
            if std::mem::replace(&mut work.highest_split_partner_shard, highest_split_peer)
                != highest_split_peer
            {
                work.reset_scan();
                continue;
            }
            let (directory, source) = (self.router.directory(), self.proposer.group().id().0);
            for (_, transfer) in &due {
                work.streams.push(CrossShardStreamKey::for_transfer(transfer, source, &directory), *transfer);
            }
            let Some((last, _)) = due.get(TRANSFERS_PER_STEP_MAX - 1) else {
                (work.last_scanned_sequence, work.last_scan_at) = (last_sequence, Some(Instant::now()));
                return Ok(());
            };
            work.last_scanned_sequence = *last;
        }
    }

    /// Sends the waiting transfers of every idle stream.
    fn send_requests(&mut self) {
        for (key, transfers) in self.term_state.streams.start_requests() {
            let sender = self.step_sender.clone();
            self.term_state.tasks.spawn(async move {
                let result = delay_failure(sender.send(key, transfers).await).await;
                DriverTaskResult::TargetShardResponded(key, result)
            });
        }
    }

    fn handle_task_completion(&mut self, completion: Result<DriverTaskResult, JoinError>) {
        let result = match completion {
            Ok(DriverTaskResult::TargetShardResponded(key, result)) => {
                self.term_state.streams.finish_request(key);
                result.map(|responses| self.term_state.unlogged_responses.append(responses))
            }
            Ok(DriverTaskResult::ResponsesLogged(result)) => {
                self.term_state.is_logging_responses = false;
                result
            }
            // The task's stream is unknown, so start again from the table.
            Err(error) => {
                self.term_state = CrossShardDriverTermState::new(self.term_state.leader_term);
                Err(ServeError::internal(error))
            }
        };
        if let Err(error) = result {
            tracing::debug!(fault = %error, "cross-shard step failed; it will be retried");
            self.term_state.reset_scan();
        }
    }

    /// Records the responses of all streams in this shard's log, once the earlier ones are recorded.
    fn record_responses(&mut self) {
        if self.term_state.is_logging_responses || self.term_state.unlogged_responses.is_empty() {
            return;
        }
        self.term_state.is_logging_responses = true;
        let (sender, responses) =
            (self.step_sender.clone(), std::mem::take(&mut self.term_state.unlogged_responses));
        self.term_state.tasks.spawn(async move {
            DriverTaskResult::ResponsesLogged(delay_failure(sender.record_responses(&responses).await).await)
        });
    }
}

impl CrossShardDriverTermState {
    fn new(leader_term: Option<u64>) -> Self {
        Self { leader_term, ..Self::default() }
    }

    /// Makes the next scan queue all due transfers again.
    fn reset_scan(&mut self) {
        (self.last_scanned_sequence, self.last_scan_at) = (0, None);
        self.streams.clear_waiting();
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
