//! The queues of transfers that wait for a step on another shard, and the pacing of their requests.
//!
//! A request and its log entry have a fixed cost, and a shard's transfers are spread over one stream for each
//! other shard. Without pacing, more shards would mean more and smaller requests. Rounds with small requests on
//! several streams are therefore sent at an interval in proportion to their number. The rate of small requests
//! then has the same bound for any number of shards.
//!
//! Such rounds start on a multiple of their interval by the wall clock. The requests of all source shards thus
//! reach a target together. A hint in each request lets the target wait briefly for the others, so that they share one log entry. Clock skew only makes
//! this less effective.
//!
//! A lone stream and large requests cause no pause. An online stream whose previous request is still in flight misses the round,
//! and sends its request as soon as the response arrives.
//!
//! While requests queue on busy nodes (`congestion.rs`), the interval grows in proportion to that delay, up to
//! half a second. Latency is thus traded for capacity only when capacity is short.
//!
//! Each [`Pacing`] has its own streams. Those of batches and bulk transfers have a much longer interval, even with few shards,
//! and their large requests are sent at once. Their small ones may wait longer on the target. Such a stream joins a round although one
//! request is still in flight, and otherwise waits for the next. A late request would need a log entry of its own, just when the cluster is short of CPU time.
//! The transfers of periodic batches have waited before their reservation, so the driver ends their pause as soon as all are reserved.
//!
//! The responses of a round share one log entry on the source too. They wait for the round's last response, but
//! only for a time in proportion to its size, so that a slow shard holds up no others.

use super::congestion::QueueingDelayEstimator;
use fen_base::config::CrossShardConfig;
use fen_book::home::home;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::cross_shard_transfer::pacing::{
    BATCH_PAUSE_MS_MAX, CONGESTED_WAIT_EIGHTHS, PACED_REQUESTS_MAX, Pacing, RoundSchedule,
    SMALL_REQUEST_TRANSFERS, aligned_interval_ms,
};
use fen_shard::cross_shard_transfer::steps::{RoundHint, TRANSFERS_PER_STEP_MAX};
use fen_shard::cross_shard_transfer::table::{CrossShardStage, CrossShardTransfer};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use tokio::time::Instant;

/// Replaces [`SMALL_REQUEST_TRANSFERS`] for bulk transfers, whose callers prefer a low cost to a low latency.
const SMALL_BULK_REQUEST_TRANSFERS: usize = 1_024;
/// Responses may wait one millisecond longer for every this many transfers in their round.
const TRANSFERS_PER_MS: usize = 128;
/// The pause under congestion, as a multiple of the queueing delay. A higher one adds little capacity, and would leave
/// the nodes idle between the rounds of clients that wait for their responses.
const PAUSE_PER_QUEUEING_DELAY: u64 = 4;
/// The fraction of the pacing interval for which a round's first credit waits on its target for the others.
const PACING_INTERVAL_PER_CREDIT_DELAY: u64 = 8;
/// The longest such wait of online payments. Sources must not mistake it for congestion.
const PACED_CREDIT_DELAY_MS_MAX: u64 = 4;

/// Identifies a stream. Its transfers can be sent in one command.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct CrossShardStreamKey {
    /// The payee's shard.
    pub(super) payee_shard: GroupId,
    /// Whether the payee is about to move to another shard. Such steps wait separately, so that they block no
    /// others.
    is_payee_changing_shard: bool,
    /// The source and target shards when the transfer started, which determine the clearing account.
    pub(super) source_and_target_shards: (u32, u32),
    /// Whether the next step is the target's decision on the transfer (`in`), rather than the post or void of its
    /// leg (`end`).
    pub(super) awaits_target_decision: bool,
}

impl CrossShardStreamKey {
    #[inline]
    pub(super) fn for_transfer(
        transfer: &CrossShardTransfer,
        local_shard: u32,
        directory: &Directory,
    ) -> Self {
        let slot = home(transfer.transfer.credit_account_id).slot();
        Self {
            payee_shard: slot
                .and_then(|slot| directory.shard_of_slot(slot))
                .unwrap_or(GroupId(transfer.target_shard)),
            is_payee_changing_shard: slot.is_some_and(|slot| directory.is_slot_moving(slot)),
            source_and_target_shards: (transfer.source_shard(local_shard), transfer.target_shard),
            awaits_target_decision: transfer.stage() == CrossShardStage::AwaitingTargetDecision,
        }
    }
}

/// The transfers of one request.
pub(super) type StepRequest = (CrossShardStreamKey, Vec<CrossShardTransfer>);

/// The streams of one source shard and pacing.
pub(super) struct CrossShardStreams {
    schedule: RoundSchedule,
    /// The most that each small request after the first adds to a pause under congestion.
    congested_pacing_ms: u64,
    congestion: QueueingDelayEstimator,
    /// The start of the next paced round.
    paused_until: Option<Instant>,
    waiting_transfers: BTreeMap<CrossShardStreamKey, VecDeque<CrossShardTransfer>>,
    /// The streams with a request in flight, and the round that sent their latest.
    in_flight_requests: BTreeMap<CrossShardStreamKey, CrossShardRequestRound>,
    /// The streams with two requests in flight, and the round that sent the earlier one.
    overlapped_requests: BTreeMap<CrossShardStreamKey, CrossShardRequestRound>,
    /// The streams that missed the last round because of their requests in flight. Only online streams make up for it.
    late_streams: BTreeSet<CrossShardStreamKey>,
    rounds_started: u64,
}

/// The reason why a round starts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RoundTrigger {
    /// A pause has ended, as it has on other shards.
    EndOfPause,
    /// The requests need no pacing.
    Unpaced,
    /// The requests missed an earlier round. Their targets are slow, and say nothing about the others.
    LateResponse,
}

/// The requests that were sent together.
#[derive(Clone, Copy)]
struct CrossShardRequestRound {
    number: u64,
    started_at: Instant,
    request_count: usize,
    trigger: RoundTrigger,
    /// Whether a request had the maximum size. It may have ended within a batch, whose other transfers must not overtake it.
    has_full_request: bool,
    /// The longest time for which the requests wait on their targets for those of other shards.
    credit_delay_ms: u64,
    /// The longest time for which a response is delayed, so that it is batched with the other responses of its round.
    response_batching_delay: Duration,
}

impl CrossShardStreams {
    pub(super) fn new(pacing: Pacing, config: CrossShardConfig) -> Self {
        let (waiting_transfers, in_flight_requests, late_streams) = Default::default();
        Self {
            schedule: RoundSchedule::new(pacing, config),
            congested_pacing_ms: config.bulk_pacing_ms,
            congestion: QueueingDelayEstimator::default(),
            paused_until: None,
            waiting_transfers,
            in_flight_requests,
            overlapped_requests: BTreeMap::new(),
            late_streams,
            rounds_started: 0,
        }
    }

    /// Returns the end of the current pause, if there is one.
    pub(super) fn paused_until(&self) -> Option<Instant> {
        self.paused_until
    }

    /// Makes the next round due.
    pub(super) fn end_pause(&mut self, now: Instant) {
        self.paused_until = Some(now);
    }

    /// Returns the number of transfers from which a request waits for no round.
    fn small_request_size(&self) -> usize {
        match self.schedule.pacing {
            Pacing::Online | Pacing::Batch => SMALL_REQUEST_TRANSFERS,
            Pacing::Bulk => SMALL_BULK_REQUEST_TRANSFERS,
            Pacing::Periodic => TRANSFERS_PER_STEP_MAX,
        }
    }

    /// Returns the pause that congestion calls for after a round of this many requests.
    fn congestion_pause_ms(&self, request_count: u64, now: Instant) -> u64 {
        let delay_ms = self.congestion.queueing_delay_ms(now);
        let pause_ms_max = request_count.saturating_sub(1).min(PACED_REQUESTS_MAX) * self.congested_pacing_ms;
        delay_ms.saturating_mul(PAUSE_PER_QUEUEING_DELAY).min(pause_ms_max).min(BATCH_PAUSE_MS_MAX)
    }

    /// Returns how long the credits of a round may wait on their targets. That wait is measured as queueing delay, so under
    /// congestion it is only half of the delay. Otherwise congestion would sustain itself.
    fn credit_delay_ms(&self, request_count: u64, trigger: RoundTrigger, now: Instant) -> u64 {
        let paced_ms = match (self.schedule.pacing, trigger) {
            (Pacing::Bulk, _) => self.schedule.pause_ms_max / PACING_INTERVAL_PER_CREDIT_DELAY,
            (Pacing::Batch | Pacing::Periodic, RoundTrigger::EndOfPause) => {
                aligned_interval_ms(self.schedule.pause_ms(request_count)).unwrap_or(0) / 4
            }
            (Pacing::Online, RoundTrigger::EndOfPause) => {
                let pause_ms = request_count.saturating_sub(1) * self.schedule.pause_per_request_ms;
                (pause_ms / PACING_INTERVAL_PER_CREDIT_DELAY).min(PACED_CREDIT_DELAY_MS_MAX)
            }
            (
                Pacing::Online | Pacing::Batch | Pacing::Periodic,
                RoundTrigger::Unpaced | RoundTrigger::LateResponse,
            ) => return 0,
        };
        let interval_ms = aligned_interval_ms(self.congestion_pause_ms(request_count, now)).unwrap_or(0);
        paced_ms.max((self.congestion.queueing_delay_ms(now) / 2).min(interval_ms / 4))
    }

    /// Returns the hint for a stream's request in flight, if it may wait for others on its target.
    pub(super) fn round_hint(&self, key: CrossShardStreamKey) -> Option<RoundHint> {
        let round = self.in_flight_requests.get(&key)?;
        let request_count = u16::try_from(round.request_count).ok()?;
        let delay_ms_max = u16::try_from(round.credit_delay_ms).ok()?;
        (request_count > 1 && delay_ms_max > 0).then_some(RoundHint { delay_ms_max, request_count })
    }

    /// Returns the hint with which a congested source sends a round through aggregators.
    ///
    /// The requests of congested sources are spread over much of the interval. Each one that an aggregator delivers separately needs
    /// a log entry on every target, which adds to the congestion. The hint therefore allows a wait until a fixed point in the
    /// interval. A request that is later than that waits only briefly, because few others can follow.
    pub(super) fn congested_aggregation_hint(&self, hint: RoundHint, wall_clock_ns: u64) -> RoundHint {
        let pause_ms = self.schedule.pause_ms(hint.request_count.into()).min(BATCH_PAUSE_MS_MAX);
        let Some(interval_ms) = aligned_interval_ms(pause_ms) else { return hint };
        let elapsed_ms = wall_clock_ns / 1_000_000 % interval_ms;
        let eighth_ms = interval_ms / 8;
        let delay_ms = (eighth_ms * CONGESTED_WAIT_EIGHTHS).saturating_sub(elapsed_ms).max(eighth_ms);
        RoundHint { delay_ms_max: u16::try_from(delay_ms).unwrap_or(u16::MAX), ..hint }
    }

    /// Returns whether a request in flight is a small one with credits that waits for those of other shards in a long round.
    pub(super) fn can_aggregate(&self, (key, transfers): &StepRequest) -> bool {
        self.schedule.pacing != Pacing::Online
            && key.awaits_target_decision
            && !key.is_payee_changing_shard
            && transfers.len() < SMALL_REQUEST_TRANSFERS
            && self.round_hint(*key).is_some()
    }

    /// Returns the requests to send at `now`, which is `wall_clock_ns` on the wall clock, and starts or ends a pause.
    pub(super) fn take_due_requests(&mut self, now: Instant, wall_clock_ns: u64) -> Vec<StepRequest> {
        let has_paused = self.paused_until.take_if(|until| *until <= now).is_some();
        if self.paused_until.is_some() && self.schedule.pacing == Pacing::Online {
            return self.send_late_requests(now);
        }
        let interval_end = self.time_to_interval_end(now, wall_clock_ns).map(|pause| now + pause);
        // A pause is never extended.
        self.paused_until = interval_end.map(|end| self.paused_until.map_or(end, |until| until.min(end)));
        // A paced round starts only at the end of a pause, together with those of other shards.
        match (has_paused || interval_end.is_none(), self.schedule.pacing) {
            (true, _) => {
                let trigger = if has_paused { RoundTrigger::EndOfPause } else { RoundTrigger::Unpaced };
                let busy = self.waiting_transfers.keys().filter(|key| !self.can_send(key, trigger));
                self.late_streams = busy.copied().collect();
                self.start_round(1, trigger, now)
            }
            (false, Pacing::Batch | Pacing::Bulk | Pacing::Periodic) => {
                self.start_round(self.small_request_size(), RoundTrigger::Unpaced, now)
            }
            (false, Pacing::Online) => self.send_late_requests(now),
        }
    }

    pub(super) fn push(&mut self, key: CrossShardStreamKey, transfers: Vec<CrossShardTransfer>) {
        let queue = self.waiting_transfers.entry(key).or_default();
        if queue.is_empty() {
            *queue = transfers.into();
        } else {
            queue.extend(transfers);
        }
    }

    pub(super) fn clear_waiting(&mut self) {
        self.waiting_transfers.clear();
    }

    /// Returns whether a stream's requests in flight allow another one.
    fn can_send(&self, key: &CrossShardStreamKey, trigger: RoundTrigger) -> bool {
        let Some(round) = self.in_flight_requests.get(key) else { return true };
        let is_long_round = self.schedule.pacing != Pacing::Online && trigger == RoundTrigger::EndOfPause;
        is_long_round && !round.has_full_request && !self.overlapped_requests.contains_key(key)
    }

    /// Returns a request for each stream that has at least `transfers_min` waiting transfers and may send them.
    fn start_round(&mut self, transfers_min: usize, trigger: RoundTrigger, now: Instant) -> Vec<StepRequest> {
        let mut waiting = std::mem::take(&mut self.waiting_transfers);
        let ready = waiting
            .iter_mut()
            .filter(|(key, queue)| queue.len() >= transfers_min && self.can_send(key, trigger));
        let requests = ready.map(|(key, queue)| (*key, take_transfers_for_request(queue))).collect();
        self.waiting_transfers = waiting;
        self.register_round(requests, trigger, now)
    }

    /// Returns a request for each stream that missed the last round and whose response has arrived since.
    fn send_late_requests(&mut self, now: Instant) -> Vec<StepRequest> {
        if self.late_streams.is_empty() {
            return Vec::new();
        }
        let idle = self.late_streams.extract_if(.., |key| !self.in_flight_requests.contains_key(key));
        let request = |key| Some((key, take_transfers_for_request(self.waiting_transfers.get_mut(&key)?)));
        let requests = idle.filter_map(request).collect();
        self.register_round(requests, RoundTrigger::LateResponse, now)
    }

    /// Records that these requests are in flight, and returns them.
    fn register_round(
        &mut self,
        requests: Vec<StepRequest>,
        trigger: RoundTrigger,
        now: Instant,
    ) -> Vec<StepRequest> {
        self.waiting_transfers.retain(|_, queue| !queue.is_empty());
        let transfers: usize = requests.iter().map(|(_, transfers)| transfers.len()).sum();
        let delay_ms = requests.len() as u64 * self.schedule.pause_per_request_ms
            + (transfers / TRANSFERS_PER_MS) as u64;
        let delay_ms = delay_ms
            .min(self.schedule.pause_ms_max)
            .max(self.congestion_pause_ms(requests.len() as u64, now));
        self.rounds_started += 1;
        let round = CrossShardRequestRound {
            number: self.rounds_started,
            started_at: now,
            request_count: requests.len(),
            trigger,
            has_full_request: requests.iter().any(|(_, transfers)| transfers.len() == TRANSFERS_PER_STEP_MAX),
            credit_delay_ms: self.credit_delay_ms(requests.len() as u64, trigger, now),
            response_batching_delay: Duration::from_millis(delay_ms),
        };
        for (key, _) in &requests {
            if let Some(earlier) = self.in_flight_requests.insert(*key, round) {
                self.overlapped_requests.insert(*key, earlier);
            }
        }
        requests
    }

    /// Records that a stream's request has completed. Returns how long its response may wait for the rest of its
    /// round, which is zero for the last one. Of two requests in flight, the earlier is assumed to complete first; this affects only timing.
    pub(super) fn finish(&mut self, key: CrossShardStreamKey, now: Instant) -> Duration {
        let completed =
            self.overlapped_requests.remove(&key).or_else(|| self.in_flight_requests.remove(&key));
        let Some(round) = completed else { return Duration::ZERO };
        let in_flight = self.in_flight_requests.values().chain(self.overlapped_requests.values());
        let outstanding = in_flight.filter(|other| other.number == round.number).count();
        // A lone request may be for a slow shard, and says nothing about the others.
        let is_representative = round.request_count > 1 && round.trigger != RoundTrigger::LateResponse;
        if is_representative && outstanding == round.request_count / 2 {
            self.congestion.record_round(round.started_at, now);
        }
        if outstanding == 0 { Duration::ZERO } else { round.response_batching_delay }
    }

    /// Returns the time from `now` to the end of the pacing interval, whose length depends on the number of small
    /// requests that are waiting. Returns `None` if no pacing is needed.
    fn time_to_interval_end(&self, now: Instant, wall_clock_ns: u64) -> Option<Duration> {
        let small_size = self.small_request_size();
        let small = self.waiting_transfers.iter().filter(|(_, queue)| queue.len() < small_size);
        let all_count = small.clone().count() as u64;
        let idle_count = small.filter(|(key, _)| !self.in_flight_requests.contains_key(*key)).count() as u64;
        // Long intervals count the streams with a request in flight too. Otherwise transfers that arrive during a
        // round would be sent one stream at a time, as its responses come.
        let request_count = if self.schedule.pacing == Pacing::Online { idle_count } else { all_count };
        let interval_ms = self.schedule.pause_ms(request_count).max(self.congestion_pause_ms(all_count, now));
        let interval_ns = aligned_interval_ms(interval_ms)? * 1_000_000;
        Some(Duration::from_nanos(interval_ns - wall_clock_ns % interval_ns))
    }
}

/// Removes the transfers of one request from a queue. They are not copied if they all fit.
fn take_transfers_for_request(queue: &mut VecDeque<CrossShardTransfer>) -> Vec<CrossShardTransfer> {
    if queue.len() <= TRANSFERS_PER_STEP_MAX {
        std::mem::take(queue).into()
    } else {
        queue.drain(..TRANSFERS_PER_STEP_MAX).collect()
    }
}

#[cfg(test)]
mod tests;
