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
//! Each stream has one request in flight, or two in long rounds. A request carries all transfers that were waiting when its
//! round started. Streams are independent: one whose target shard is down is left out of later rounds. Each
//! [`Pacing`] has streams and rounds of its own, so that online payments never wait for a batch job. The small requests of a
//! batch job's round are first sent through aggregators (`aggregation.rs`), and directly only if that fails.
//!
//! The driver keeps no state beyond the shard's own. Its queues hold each open transfer at most once, so
//! the limit on transfers in flight bounds them too. A step whose response was lost is retried, and after a
//! leader change all due transfers are rescanned. Callers receive the outcome from the state machine, because
//! an earlier leader may have performed the step.

mod aggregation;
mod congestion;
mod grouping;
mod leaders;
mod responses;
mod sender;
mod streams;

use fen_base::config::CrossShardConfig;
use fen_base::error::ServeError;
use fen_node::router::ShardRouter;
use fen_shard::cross_shard_transfer::pacing::Pacing;
use fen_shard::cross_shard_transfer::steps::{RoundHint, TRANSFERS_PER_STEP_MAX};
use fen_shard::cross_shard_transfer::tracker::CrossShardTracker;
use fen_shard::proposer::Proposer;
use grouping::StreamGroups;
use responses::TargetShardResponses;
use sender::{AggregatedOutcome, CrossShardStepSender};
use std::sync::Arc;
use std::time::Duration;
use streams::{CrossShardStreamKey, CrossShardStreams, StepRequest};
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;

/// The leader's poll interval in the absence of notifications, while transfers are open.
const CROSS_SHARD_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The poll interval at all other times.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The result of one of the driver's tasks.
enum DriverTaskResult {
    /// A target shard has responded.
    TargetShardResponded(Pacing, CrossShardStreamKey, Result<TargetShardResponses, ServeError>),
    /// An aggregator has responded or failed. The requests without responses must be sent directly.
    AggregatorResponded(Pacing, Vec<AggregatedOutcome>),
    /// Responses were recorded in this shard's log.
    ResponsesLogged(Result<(), ServeError>),
}

/// The cross-shard transfer driver. See the module documentation.
pub struct CrossShardDriver {
    router: ShardRouter,
    proposer: Proposer,
    tracker: Arc<CrossShardTracker>,
    step_sender: Arc<CrossShardStepSender>,
    config: CrossShardConfig,
    term_state: CrossShardDriverTermState,
}

/// The driver's work during one term. Dropping it cancels the requests in flight.
struct CrossShardDriverTermState {
    /// The Raft term, or `None` on a follower.
    leader_term: Option<u64>,
    /// The sequence number up to which the table of open transfers has been scanned.
    last_scanned_sequence: u64,
    last_scan_at: Option<Instant>,
    /// The highest-numbered shard with which this one has completed or abandoned a split, as of the last scan.
    highest_split_partner_shard: u32,
    streams_by_pacing: [CrossShardStreams; Pacing::ALL.len()],
    /// Responses that are not in this shard's log yet.
    unlogged_responses: TargetShardResponses,
    /// The time at which `unlogged_responses` is written to the log, even if responses of the same round are outstanding.
    log_responses_at: Option<Instant>,
    is_logging_responses: bool,
    tasks: JoinSet<DriverTaskResult>,
}

impl CrossShardDriver {
    /// Spawns the task, which ends when the group stops.
    pub fn start(
        router: ShardRouter,
        proposer: Proposer,
        tracker: Arc<CrossShardTracker>,
        config: CrossShardConfig,
    ) {
        tracker.pacing_selector().enable_periodic_batches(config);
        let step_sender = Arc::new(CrossShardStepSender::new(router.clone(), proposer.clone()));
        tokio::spawn(
            Self {
                router,
                proposer,
                tracker,
                step_sender,
                config,
                term_state: CrossShardDriverTermState::new(None, config),
            }
            .run(),
        );
    }

    async fn run(mut self) {
        while self.router.is_current_proposer(&self.proposer) {
            self.wait().await;
            let leader_term = self.proposer.group().active_leader_term();
            let is_active = leader_term.is_some()
                && self.router.read_only_reason().is_none()
                && self.router.directory().are_shards_activated();
            if !is_active || leader_term != self.term_state.leader_term {
                self.term_state = CrossShardDriverTermState::new(leader_term, self.config);
            }
            if !is_active {
                continue;
            }
            self.record_due_responses();
            let is_paused = self
                .term_state
                .streams(Pacing::Online)
                .paused_until()
                .is_some_and(|until| until > Instant::now());
            if !is_paused {
                // Before the scan, so that the scan finds all transfers of that round.
                let is_periodic_round_due = self.tracker.take_periodic_round_request();
                if self.queue_due_transfers().await.is_err() {
                    return;
                }
                if is_periodic_round_due {
                    self.term_state.streams(Pacing::Periodic).end_pause(Instant::now());
                }
            }
            for pacing in Pacing::ALL {
                self.send_due_requests(pacing);
            }
        }
    }

    /// Waits until a task completes, it is time to record responses or to start the next round, or, outside a
    /// pause of the online streams, a transfer becomes ready for its next step. A follower waits for its election.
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
        let paused_until = self.term_state.streams(Pacing::Online).paused_until();
        let next_round = paused_until.unwrap_or(poll_at);
        let record_at = self.term_state.log_responses_at.filter(|_| !self.term_state.is_logging_responses);
        let pause_ends = self.term_state.streams_by_pacing.iter().filter_map(CrossShardStreams::paused_until);
        let wake_at = pause_ends.chain(record_at).fold(next_round, Instant::min);
        let mut completed = tokio::select! {
            biased;
            Some(completed) = self.term_state.tasks.join_next() => Some(completed),
            () = self.tracker.wait_for_due_step(), if paused_until.is_none() => None,
            () = tokio::time::sleep_until(wake_at) => None,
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
            let mut groups = StreamGroups::default();
            self.tracker.visit_with_pacing(due.iter().map(|(_, transfer)| transfer), |transfer, pacing| {
                groups.add(pacing, CrossShardStreamKey::for_transfer(transfer, source, &directory), transfer);
            });
            for (pacing, (key, transfers)) in groups.finish() {
                work.streams(pacing).push(key, transfers);
            }
            let Some((last, _)) = due.get(TRANSFERS_PER_STEP_MAX - 1) else {
                (work.last_scanned_sequence, work.last_scan_at) = (last_sequence, Some(Instant::now()));
                return Ok(());
            };
            work.last_scanned_sequence = *last;
        }
    }

    /// Starts a round on the streams of one pacing, if one is due.
    fn send_due_requests(&mut self, pacing: Pacing) {
        let requests = self.term_state.streams(pacing).take_due_requests(Instant::now(), self.proposer.now());
        for request in self.send_through_aggregators(pacing, requests) {
            let hint = self.term_state.round_hint(pacing, request.0);
            self.send_directly(pacing, request, hint);
        }
    }

    /// Sends the requests that benefit from an aggregator, and returns the others.
    fn send_through_aggregators(&mut self, pacing: Pacing, requests: Vec<StepRequest>) -> Vec<StepRequest> {
        let set_shards_max = usize::try_from(self.config.aggregator_shards_max).unwrap_or(0);
        let streams = &self.term_state.streams_by_pacing[pacing as usize];
        let first = requests.iter().find(|request| streams.can_aggregate(request));
        let Some(hint) = first.and_then(|(key, _)| self.term_state.round_hint(pacing, *key)) else {
            return requests;
        };
        let (selector, now) = (self.tracker.pacing_selector(), Instant::now());
        if set_shards_max == 0 || !selector.has_several_sources(now) {
            return requests;
        }
        let hint = if selector.is_congested(now) {
            streams.congested_aggregation_hint(hint, self.proposer.now())
        } else {
            hint
        };
        drop(selector);
        let (candidates, mut direct): (Vec<_>, Vec<_>) =
            requests.into_iter().partition(|request| streams.can_aggregate(request));
        let (aggregated, unassigned) = self.step_sender.assign_aggregators(candidates, set_shards_max);
        for requests in aggregated {
            let sender = self.step_sender.clone();
            self.term_state.tasks.spawn(async move {
                DriverTaskResult::AggregatorResponded(pacing, sender.send_aggregated(requests, hint).await)
            });
        }
        direct.extend(unassigned);
        direct
    }

    fn send_directly(&mut self, pacing: Pacing, (key, transfers): StepRequest, hint: Option<RoundHint>) {
        let sender = self.step_sender.clone();
        let hint = hint.or(Some(RoundHint::NO_WAIT));
        self.term_state.tasks.spawn(async move {
            let result = delay_failure(sender.send(key, transfers, hint).await).await;
            DriverTaskResult::TargetShardResponded(pacing, key, result)
        });
    }

    fn handle_task_completion(&mut self, completion: Result<DriverTaskResult, JoinError>) {
        let result = match completion {
            Ok(DriverTaskResult::TargetShardResponded(pacing, key, result)) => {
                self.term_state.finish_request(pacing, key);
                result.map(|responses| self.term_state.unlogged_responses.append(responses))
            }
            Ok(DriverTaskResult::AggregatorResponded(pacing, outcomes)) => {
                self.handle_aggregated_outcomes(pacing, outcomes);
                Ok(())
            }
            Ok(DriverTaskResult::ResponsesLogged(result)) => {
                self.term_state.is_logging_responses = false;
                result
            }
            // The task's stream is unknown, so start again from the table.
            Err(error) => {
                self.term_state = CrossShardDriverTermState::new(self.term_state.leader_term, self.config);
                Err(ServeError::internal(error))
            }
        };
        if let Err(error) = result {
            tracing::debug!(fault = %error, "cross-shard step failed; it will be retried");
            self.term_state.reset_scan();
        }
    }

    fn handle_aggregated_outcomes(&mut self, pacing: Pacing, outcomes: Vec<AggregatedOutcome>) {
        let retried_count = outcomes.iter().filter(|(_, responses)| responses.is_err()).count();
        for (outcome, count) in [("decided", outcomes.len() - retried_count), ("retried", retried_count)] {
            metrics::counter!("fen_cross_shard_aggregated_steps_total", "outcome" => outcome)
                .increment(count as u64);
        }
        for (key, responses) in outcomes {
            match responses {
                Ok(responses) => {
                    self.term_state.finish_request(pacing, key);
                    self.term_state.unlogged_responses.append(responses);
                }
                // The request has already waited for its round.
                Err(transfers) => self.send_directly(pacing, (key, transfers), None),
            }
        }
    }

    /// Records the responses of all streams in this shard's log, once they are due and the earlier ones are
    /// recorded.
    fn record_due_responses(&mut self) {
        let is_due = !self.term_state.is_logging_responses
            && self.term_state.log_responses_at.take_if(|at| *at <= Instant::now()).is_some();
        if !is_due || self.term_state.unlogged_responses.is_empty() {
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
    fn new(leader_term: Option<u64>, config: CrossShardConfig) -> Self {
        Self {
            leader_term,
            last_scanned_sequence: 0,
            last_scan_at: None,
            highest_split_partner_shard: 0,
            streams_by_pacing: Pacing::ALL.map(|pacing| CrossShardStreams::new(pacing, config)),
            unlogged_responses: TargetShardResponses::default(),
            log_responses_at: None,
            is_logging_responses: false,
            tasks: JoinSet::new(),
        }
    }

    fn streams(&mut self, pacing: Pacing) -> &mut CrossShardStreams {
        &mut self.streams_by_pacing[pacing as usize]
    }

    /// Returns the hint for a request in flight.
    fn round_hint(&self, pacing: Pacing, key: CrossShardStreamKey) -> Option<RoundHint> {
        self.streams_by_pacing[pacing as usize].round_hint(key)
    }

    /// Records that a request has completed, and sets the time at which the responses so far are logged.
    fn finish_request(&mut self, pacing: Pacing, key: CrossShardStreamKey) {
        let now = Instant::now();
        let record_at = now + self.streams(pacing).finish(key, now);
        self.log_responses_at =
            Some(self.log_responses_at.map_or(record_at, |earlier| earlier.min(record_at)));
    }

    /// Makes the next scan queue all due transfers again.
    fn reset_scan(&mut self) {
        (self.last_scanned_sequence, self.last_scan_at) = (0, None);
        self.streams_by_pacing.iter_mut().for_each(CrossShardStreams::clear_waiting);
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
