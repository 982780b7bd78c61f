//! Chooses how long the cross-shard transfers of a request may wait for their round.
//!
//! A batch that pays customers of many shards needs a log entry on each, and an entry has a fixed cost. Batches that wait for a
//! common round share these entries, so a shard's cost does not grow with the number of shards. A large batch with normal priority
//! waits only if both of these hold:
//!
//! - **Entries can be shared.** Several other shards have recently sent credits to this one. Its own targets probably have several sources too.
//! - **Throughput does not depend on latency.** Clients that send a batch as soon as they have the previous response would slow down, so
//!   the wait ends when they are detected.
//!
//! A light, steady flow of batches waits before its reservation instead, and needs only two other shards (`periodic.rs`).
//!
//! A shard is **congested** for a while after a slow reservation. Additional log entries would then make it slower still, so it
//! needs more evidence that clients wait for their responses, and lets aggregators wait longer for late credits.
//!
//! **Limits.** Detection is per shard, not per client, so one client can change the pacing of all. The choice affects only latency and cost.

use super::periodic::{ImmediateReservation, PeriodicFlow, WAITING_TRANSFERS_MAX};
use fen_base::config::CrossShardConfig;
use fen_base::peer_request::{BATCH_JOB_OPERATIONS_MIN, Priority};
use std::time::Duration;
use tokio::time::Instant;

/// The number of other shards that must send credits. With fewer, a shared entry saves too little.
const ACTIVE_SOURCES_MIN: usize = 3;
/// The same for periodic batches, which also share the entry of their reservation.
const PERIODIC_SOURCES_MIN: usize = 2;
/// How long a shard counts as active after its last credit.
const ACTIVE_SOURCE_LIFETIME: Duration = Duration::from_secs(4);
/// A batch that arrives sooner than this after a response may have waited for it. This is half of the shortest default interval between rounds.
const THINK_TIME_MIN: Duration = Duration::from_millis(128);
/// The number of consecutive responses that must be followed by such a batch. One or two happen by chance.
const CLOSED_LOOP_RESPONSES: u8 = 3;
/// The same under congestion. A node that has stalled handles responses and new requests together, whenever these were sent.
const CONGESTED_CLOSED_LOOP_RESPONSES: u8 = 8;
/// A slower reservation indicates congestion. Its credits would miss the usual wait for those of other shards.
const RESERVATION_LATENCY_MAX: Duration = Duration::from_millis(128);
/// How long a shard counts as congested after such a reservation.
const CONGESTION_LIFETIME: Duration = Duration::from_secs(10);

/// A request with fewer transfers is small: its fixed cost is a significant part of its total cost.
pub const SMALL_REQUEST_TRANSFERS: usize = 256;
/// The number of requests beyond which a round's pause stops growing.
pub const PACED_REQUESTS_MAX: u64 = 32;
/// The longest pause with any configuration, in milliseconds. It is well below the timeouts of clients.
const PAUSE_MS_MAX: u64 = 1_024;
/// The longest pause of batches, and the longest that congestion causes. Requests are then so rare that a longer one would
/// mostly add latency.
pub const BATCH_PAUSE_MS_MAX: u64 = 512;
/// The point in the interval, in eighths, until which the credits of a congested source may wait on an aggregator.
pub const CONGESTED_WAIT_EIGHTHS: u64 = 5;

/// The kind of round that a cross-shard transfer waits for. Each kind has its own streams, so none waits for a slower one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Pacing {
    /// Rounds are a few milliseconds apart, unless nodes are congested.
    Online,
    /// Rounds are up to half a second apart.
    Batch,
    /// Rounds are up to a second apart, because the client chose [`Priority::Bulk`].
    Bulk,
    /// The batch waits for up to half a second before its reservation, and its round follows at once.
    Periodic,
}

impl Pacing {
    /// All kinds, in the order of their discriminants.
    pub const ALL: [Self; 4] = [Self::Online, Self::Batch, Self::Bulk, Self::Periodic];

    /// Returns the time within which a request normally completes. Until then its task does not check for a new leader.
    pub const fn expected_latency(self) -> Duration {
        Duration::from_millis(match self {
            Self::Online => 0,
            Self::Periodic => 200,
            Self::Batch => 600,
            Self::Bulk => 1_200,
        })
    }
}

/// The pauses between the rounds of one pacing, without congestion.
#[derive(Clone, Copy)]
pub struct RoundSchedule {
    /// The pacing in effect, which is [`Pacing::Online`] for batches that are configured not to wait.
    pub pacing: Pacing,
    /// The pause that each small request after the first adds.
    pub pause_per_request_ms: u64,
    pause_ms_min: u64,
    /// Also the longest wait for a round's responses.
    pub pause_ms_max: u64,
}

impl RoundSchedule {
    /// Creates the initial state for a pacing mode.
    pub fn new(pacing: Pacing, config: CrossShardConfig) -> Self {
        let (pacing, pause_per_request_ms, limit_ms) = match pacing {
            Pacing::Batch | Pacing::Periodic if config.batch_pacing_ms > 0 => {
                (pacing, config.batch_pacing_ms, BATCH_PAUSE_MS_MAX)
            }
            Pacing::Online | Pacing::Batch | Pacing::Periodic => {
                (Pacing::Online, config.pacing_ms, PAUSE_MS_MAX)
            }
            Pacing::Bulk => (pacing, config.bulk_pacing_ms, PAUSE_MS_MAX),
        };
        let pause_ms_max = (pause_per_request_ms * PACED_REQUESTS_MAX).min(limit_ms);
        let pause_ms_min = match pacing {
            Pacing::Online => 0,
            Pacing::Batch | Pacing::Bulk => pause_ms_max / 2,
            Pacing::Periodic => pause_ms_max,
        };
        Self { pacing, pause_per_request_ms, pause_ms_min, pause_ms_max }
    }

    /// Returns the pause between rounds of this many small requests.
    pub fn pause_ms(self, request_count: u64) -> u64 {
        match request_count.saturating_sub(1) {
            0 => 0,
            further => (further * self.pause_per_request_ms).clamp(self.pause_ms_min, self.pause_ms_max),
        }
    }
}

/// Rounds a pause down to a power of two, so that the intervals of shards under different loads end together. Returns `None` for zero.
pub fn aligned_interval_ms(pause_ms: u64) -> Option<u64> {
    Some(1 << pause_ms.checked_ilog2()?)
}

/// Returns the interval between the rounds of periodic batches, which is zero if they are configured not to wait.
fn periodic_interval(config: CrossShardConfig) -> Duration {
    let schedule = RoundSchedule::new(Pacing::Periodic, config);
    let pause_ms = if schedule.pacing == Pacing::Periodic { schedule.pause_ms_max } else { 0 };
    Duration::from_millis(aligned_interval_ms(pause_ms).unwrap_or(0))
}

/// Returns the longest interval between the rounds for which a request with this many cross-shard transfers waits, if every shard
/// sends such requests to all others on a fixed schedule. It is zero if they do not wait for such rounds.
pub fn long_round_interval(
    config: CrossShardConfig,
    priority: Priority,
    transfer_count: usize,
    shard_count: usize,
) -> Duration {
    let other_shards = shard_count.saturating_sub(1);
    let pacing = match priority {
        Priority::Bulk => Pacing::Bulk,
        Priority::Normal
            if (BATCH_JOB_OPERATIONS_MIN..=WAITING_TRANSFERS_MAX).contains(&transfer_count)
                && other_shards >= PERIODIC_SOURCES_MIN =>
        {
            return periodic_interval(config);
        }
        Priority::Normal if is_batch(priority, transfer_count) && other_shards >= ACTIVE_SOURCES_MIN => {
            Pacing::Batch
        }
        Priority::Normal => return Duration::ZERO,
    };
    let pause_ms = RoundSchedule::new(pacing, config).pause_ms(other_shards as u64);
    Duration::from_millis(aligned_interval_ms(pause_ms).unwrap_or(0))
}

/// The recent traffic of a shard's leader. See the module documentation.
#[derive(Default)]
pub struct PacingSelector {
    /// The last distinct shards that sent credits, newest first.
    recent_sources: [Option<(u32, Instant)>; ACTIVE_SOURCES_MIN],
    last_response_at: Option<Instant>,
    has_batch_since_response: bool,
    /// The number of consecutive responses after which all batches arrived within [`THINK_TIME_MIN`].
    closed_loop_response_count: u8,
    last_slow_reservation_at: Option<Instant>,
    periodic_flow: PeriodicFlow,
    /// The schedule of [`Pacing::Batch`], once periodic batches are enabled.
    batch_schedule: Option<RoundSchedule>,
}

/// The cross-shard transfers of a request.
#[derive(Clone, Copy)]
pub(crate) struct BatchShape {
    pub(crate) transfer_count: usize,
    /// The number of shards that they pay.
    pub(crate) target_count: usize,
}

impl PacingSelector {
    /// Allows periodic batches, unless the configuration turns them off.
    pub fn enable_periodic_batches(&mut self, config: CrossShardConfig) {
        self.periodic_flow.set_interval(periodic_interval(config));
        self.batch_schedule = Some(RoundSchedule::new(Pacing::Batch, config));
    }

    /// Records a request with credits from another shard.
    pub(crate) fn record_credits(&mut self, source: u32, now: Instant) {
        let is_source = |entry: &Option<(u32, Instant)>| entry.is_some_and(|(shard, _)| shard == source);
        let replaced = self.recent_sources.iter().position(is_source).unwrap_or(ACTIVE_SOURCES_MIN - 1);
        self.recent_sources[..=replaced].rotate_right(1);
        self.recent_sources[0] = Some((source, now));
    }

    /// Records how long the `out` step of a batch took.
    pub(crate) fn record_reservation(&mut self, started_at: Instant, now: Instant) {
        if now.saturating_duration_since(started_at) > RESERVATION_LATENCY_MAX {
            self.last_slow_reservation_at = Some(now);
        }
    }

    /// Returns whether a recent reservation was slow.
    pub fn is_congested(&self, now: Instant) -> bool {
        self.last_slow_reservation_at
            .is_some_and(|at| now.saturating_duration_since(at) < CONGESTION_LIFETIME)
    }

    /// Records a request with this many cross-shard transfers, and returns its pacing.
    pub(crate) fn select(&mut self, priority: Priority, transfer_count: usize, now: Instant) -> Pacing {
        if !is_batch(priority, transfer_count) {
            return if priority == Priority::Bulk { Pacing::Bulk } else { Pacing::Online };
        }
        let is_first_since_response = !std::mem::replace(&mut self.has_batch_since_response, true);
        let is_independent =
            self.last_response_at.is_none_or(|at| now.saturating_duration_since(at) >= THINK_TIME_MIN);
        self.periodic_flow.record_batch(is_independent, now);
        if is_independent {
            self.closed_loop_response_count = 0;
        } else if is_first_since_response {
            self.closed_loop_response_count = self.closed_loop_response_count.saturating_add(1);
        }
        let responses_min =
            if self.is_congested(now) { CONGESTED_CLOSED_LOOP_RESPONSES } else { CLOSED_LOOP_RESPONSES };
        if self.closed_loop_response_count >= responses_min {
            self.periodic_flow.end();
            return Pacing::Online;
        }
        if self.has_several_sources(now) { Pacing::Batch } else { Pacing::Online }
    }

    /// Returns the time until which a request that was passed to [`Self::select`] waits before its reservation, if it does. Its pacing is
    /// then [`Pacing::Periodic`].
    pub(crate) fn join_periodic_round(
        &mut self,
        priority: Priority,
        BatchShape { transfer_count, target_count }: BatchShape,
        now: Instant,
        wall_clock_ns: u64,
    ) -> Option<Instant> {
        if !is_batch(priority, transfer_count)
            || target_count < 2
            || !self.has_sources(PERIODIC_SOURCES_MIN, now)
        {
            return None;
        }
        let waits_anyway =
            self.has_several_sources(now) && transfer_count / target_count < SMALL_REQUEST_TRANSFERS;
        let other_pause_ms = self
            .batch_schedule
            .filter(|_| waits_anyway)
            .map_or(0, |schedule| schedule.pause_ms(target_count as u64));
        let alternative = ImmediateReservation {
            round_interval: Duration::from_millis(other_pause_ms),
            is_congested: self.is_congested(now),
        };
        self.periodic_flow.join_round(transfer_count, alternative, now, wall_clock_ns)
    }

    /// Returns whether enough other shards have recently sent credits for a common round to be worthwhile.
    pub fn has_several_sources(&self, now: Instant) -> bool {
        self.has_sources(ACTIVE_SOURCES_MIN, now)
    }

    fn has_sources(&self, count: usize, now: Instant) -> bool {
        let is_active = |entry: &Option<(u32, Instant)>| {
            entry.is_some_and(|(_, at)| now.saturating_duration_since(at) < ACTIVE_SOURCE_LIFETIME)
        };
        self.recent_sources[..count].iter().all(is_active)
    }

    /// Records the response to a request that was passed to [`Self::select`].
    pub(crate) fn record_response(&mut self, priority: Priority, transfer_count: usize, now: Instant) {
        if is_batch(priority, transfer_count) {
            (self.last_response_at, self.has_batch_since_response) = (Some(now), false);
        }
    }
}

fn is_batch(priority: Priority, transfer_count: usize) -> bool {
    priority == Priority::Normal && transfer_count >= BATCH_JOB_OPERATIONS_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    const BATCH_SIZE: usize = 1_000;

    /// A shard that receives credits from three others all the time.
    struct BusyShard {
        selector: PacingSelector,
        start: Instant,
    }

    impl BusyShard {
        fn new() -> Self {
            Self { selector: PacingSelector::default(), start: Instant::now() }
        }

        /// Submits a batch, and returns its pacing and the time of its response.
        fn submit(&mut self, at_ms: u64) -> (Pacing, u64) {
            let now = self.start + Duration::from_millis(at_ms);
            (2..=4).for_each(|source| self.selector.record_credits(source, now));
            let pacing = self.selector.select(Priority::Normal, BATCH_SIZE, now);
            let sent_at_ms =
                if pacing == Pacing::Batch { (at_ms + 1).next_multiple_of(256) + 64 } else { at_ms };
            (pacing, sent_at_ms + 20)
        }

        fn respond(&mut self, at_ms: u64) {
            self.selector.record_response(
                Priority::Normal,
                BATCH_SIZE,
                self.start + Duration::from_millis(at_ms),
            );
        }
    }

    /// Returns how many of 200 batches wait, if each is sent this long after the previous response.
    fn waiting_closed_loop_batches(mut shard: BusyShard, think_time_ms: u64) -> usize {
        let mut at_ms = 0;
        let waits = |_: &u32| {
            let (pacing, response_ms) = shard.submit(at_ms);
            shard.respond(response_ms);
            at_ms = response_ms + think_time_ms;
            pacing == Pacing::Batch
        };
        (0..200).filter(waits).count()
    }

    /// Returns how many of 200 batches wait, if they are sent at a fixed interval.
    fn waiting_open_loop_batches(interval_ms: u64) -> usize {
        let (mut shard, mut responses_ms) = (BusyShard::new(), Vec::new());
        let waits = |number: &u64| {
            let at_ms = number * interval_ms;
            responses_ms.sort_unstable();
            responses_ms.extract_if(.., |ms| *ms <= at_ms).for_each(|ms| shard.respond(ms));
            let (pacing, response_ms) = shard.submit(at_ms);
            responses_ms.push(response_ms);
            pacing == Pacing::Batch
        };
        (0..200).filter(waits).count()
    }

    #[test]
    fn a_client_that_waits_for_each_response_is_delayed_for_three_batches() {
        assert_eq!([0, 5, 127].map(|ms| waiting_closed_loop_batches(BusyShard::new(), ms)), [3; 3]);
    }

    #[test]
    fn under_congestion_such_a_client_is_delayed_for_eight_batches() {
        let mut shard = BusyShard::new();
        shard.selector.record_reservation(shard.start, shard.start + Duration::from_millis(200));
        assert_eq!(waiting_closed_loop_batches(shard, 5), 8);
    }

    #[test]
    fn a_shard_is_congested_for_ten_seconds_after_a_slow_reservation() {
        let (mut selector, start) = (PacingSelector::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        assert!(!selector.is_congested(start));
        selector.record_reservation(at(0), at(129));
        selector.record_reservation(at(500), at(628));
        assert_eq!([628, 10_128, 10_129].map(|ms| selector.is_congested(at(ms))), [true, true, false]);
    }

    #[test]
    fn batches_on_a_fixed_schedule_wait_at_any_rate() {
        assert_eq!([5, 20, 50, 100, 333, 1_000].map(waiting_open_loop_batches), [200; 6]);
    }

    /// Returns how many of 50 batches are periodic, if each is sent this long after the previous response.
    fn periodic_batch_count(sources: &[u32], think_time_ms: u64, config: CrossShardConfig) -> usize {
        let (mut selector, start) = (PacingSelector::default(), Instant::now());
        selector.enable_periodic_batches(config);
        let shape = BatchShape { transfer_count: BATCH_SIZE, target_count: 2 };
        let mut now = start;
        let is_periodic = |_: &u32| {
            for source in sources {
                selector.record_credits(*source, now);
            }
            selector.select(Priority::Normal, BATCH_SIZE, now);
            let wall_clock_ns = u64::try_from((now - start).as_nanos()).unwrap();
            let round_start = selector.join_periodic_round(Priority::Normal, shape, now, wall_clock_ns);
            now = round_start.unwrap_or(now) + Duration::from_millis(100);
            selector.record_response(Priority::Normal, BATCH_SIZE, now);
            now += Duration::from_millis(think_time_ms);
            round_start.is_some()
        };
        (0..50).filter(is_periodic).count()
    }

    #[test]
    fn batches_are_periodic_only_with_two_sources_and_a_client_that_pauses() {
        let config = CrossShardConfig::default();
        assert_eq!([0, 127, 128].map(|ms| periodic_batch_count(&[2, 3], ms, config)), [0, 0, 48]);
        assert_eq!(periodic_batch_count(&[2], 128, config), 0);
        assert_eq!(periodic_batch_count(&[2, 3], 128, CrossShardConfig { batch_pacing_ms: 0, ..config }), 0);
    }

    #[test]
    fn a_first_batch_is_periodic_only_if_it_would_wait_as_long_anyway() {
        let is_periodic = |target_count| {
            let (mut selector, now) = (PacingSelector::default(), Instant::now());
            selector.enable_periodic_batches(CrossShardConfig::default());
            (2..=4).for_each(|source| selector.record_credits(source, now));
            selector.select(Priority::Normal, BATCH_SIZE, now);
            let shape = BatchShape { transfer_count: BATCH_SIZE, target_count };
            selector.join_periodic_round(Priority::Normal, shape, now, 0).is_some()
        };
        assert_eq!([1, 2, 16, 17].map(is_periodic), [false, false, false, true]);
    }

    #[test]
    fn a_batch_waits_only_while_three_other_shards_send_credits() {
        let pacing = |sources: &[u32], age_ms| {
            let (mut selector, start) = (PacingSelector::default(), Instant::now());
            for source in sources {
                selector.record_credits(*source, start);
            }
            selector.select(Priority::Normal, BATCH_SIZE, start + Duration::from_millis(age_ms))
        };
        assert_eq!(pacing(&[], 0), Pacing::Online);
        assert_eq!(pacing(&[2, 3, 2, 3, 3], 0), Pacing::Online);
        assert_eq!(pacing(&[2, 3, 3, 3, 4], 3_999), Pacing::Batch);
        assert_eq!(pacing(&[2, 3, 4], 4_000), Pacing::Online);
    }

    #[test]
    fn long_rounds_have_the_documented_intervals() {
        let intervals_ms = |priority, transfer_count| {
            [2, 3, 4, 17, 18].map(|shards| {
                long_round_interval(CrossShardConfig::default(), priority, transfer_count, shards).as_millis()
            })
        };
        assert_eq!(intervals_ms(Priority::Normal, 255), [0; 5]);
        assert_eq!(intervals_ms(Priority::Normal, 256), [0, 512, 512, 512, 512]);
        assert_eq!(intervals_ms(Priority::Normal, 4_097), [0, 0, 256, 256, 512]);
        assert_eq!(intervals_ms(Priority::Bulk, 1), [0, 512, 512, 512, 1_024]);
    }

    #[test]
    fn small_requests_never_wait_unless_they_have_bulk_priority() {
        let mut shard = BusyShard::new();
        assert_eq!(shard.submit(0).0, Pacing::Batch);
        let requests = [(Priority::Normal, 255), (Priority::Normal, 256), (Priority::Bulk, 1)];
        let pacings = requests.map(|(priority, count)| shard.selector.select(priority, count, shard.start));
        assert_eq!(pacings, [Pacing::Online, Pacing::Batch, Pacing::Bulk]);
    }
}
