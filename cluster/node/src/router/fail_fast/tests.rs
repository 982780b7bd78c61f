use super::*;
use crate::router::timing::ELECTION_TIMEOUTS_PER_FAILOVER;
use futures_util::future::join_all;
use std::cell::Cell;
use tokio::time::{sleep_until, timeout};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_COUNT: usize = 100;

/// A shard whose replicas do not respond until it has a leader.
struct Shard {
    group: GroupId,
    has_leader_at: Instant,
    query_time: Duration,
    probe_count: Cell<u32>,
}

impl Shard {
    fn new(group: u32, time_without_leader: Duration, query_time: Duration) -> Self {
        let has_leader_at = Instant::now() + time_without_leader;
        Self { group: GroupId(group), has_leader_at, query_time, probe_count: Cell::new(0) }
    }

    async fn probe(&self) -> bool {
        self.probe_count.set(self.probe_count.get() + 1);
        if Instant::now() >= self.has_leader_at {
            return true;
        }
        sleep(PEER_TIMEOUT).await;
        false
    }

    /// Returns the result of a request and its latency.
    async fn request(&self, limiter: &FailFastLimiter) -> (Result<(), ServeError>, Duration) {
        let started = Instant::now();
        let response =
            timeout(REQUEST_TIMEOUT, sleep_until(self.has_leader_at.max(started) + self.query_time));
        let request = async { response.await.map_err(|_elapsed| ServeError::timed_out()) };
        (limiter.run_request(self.group, request, || self.probe()).await, started.elapsed())
    }

    async fn step(&self, limiter: &FailFastLimiter) {
        let step = async {
            sleep_until(self.has_leader_at.max(Instant::now()) + self.query_time).await;
            Ok(())
        };
        limiter.run_step(self.group, step, || self.probe()).await.unwrap();
    }

    async fn count_successes(&self, limiter: &FailFastLimiter) -> usize {
        let results = join_all((0..REQUEST_COUNT).map(|_| self.request(limiter))).await;
        results.iter().filter(|(result, _)| result.is_ok()).count()
    }
}

#[tokio::test(start_paused = true)]
async fn few_requests_wait_for_a_lost_shard_and_the_others_fail_at_once() {
    let limiter = FailFastLimiter::default();
    let lost = Shard::new(1, REQUEST_TIMEOUT / 2, Duration::ZERO);
    let during_outage = async {
        sleep(REQUEST_TIMEOUT * 2 / 5).await;
        let (result, latency) = lost.request(&limiter).await;
        assert_eq!(result.unwrap_err().code().shard(), Some(1));
        assert_eq!(latency, Duration::ZERO);
        let healthy = Shard::new(2, Duration::ZERO, PROBE_INTERVAL * 2);
        assert_eq!(healthy.count_successes(&limiter).await, REQUEST_COUNT);
    };
    let (successes, ()) = tokio::join!(lost.count_successes(&limiter), during_outage);
    assert_eq!(successes, WAITING_REQUESTS_MAX);
}

#[tokio::test(start_paused = true)]
async fn elections_and_slow_queries_fail_no_request() {
    for election_timeout_ms in [300, 1_500] {
        let limiter = FailFastLimiter::new(RequestTiming::with_election_timeout_ms(election_timeout_ms));
        let election_timeout = Duration::from_millis(election_timeout_ms);
        let shard = Shard::new(1, election_timeout * ELECTION_TIMEOUTS_PER_FAILOVER, REQUEST_TIMEOUT / 2);
        assert_eq!(shard.count_successes(&limiter).await, REQUEST_COUNT);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_requests_share_their_probes() {
    for (time_without_leader, probes_max) in [(Duration::ZERO, 5), (REQUEST_TIMEOUT / 2, 25)] {
        let shard = Shard::new(1, time_without_leader, REQUEST_TIMEOUT * 2 / 5);
        shard.count_successes(&FailFastLimiter::default()).await;
        assert!((1..=probes_max).contains(&shard.probe_count.get()), "{}", shard.probe_count.get());
    }
}

#[tokio::test(start_paused = true)]
async fn outage_ends_with_the_first_response() {
    let limiter = FailFastLimiter::default();
    let quick = Shard::new(1, REQUEST_TIMEOUT / 2, Duration::ZERO);
    let slow = Shard::new(1, REQUEST_TIMEOUT / 2, REQUEST_TIMEOUT / 4);
    let after_recovery = async {
        assert_eq!(quick.request(&limiter).await.0, Ok(()));
        assert_eq!(slow.count_successes(&limiter).await, REQUEST_COUNT);
    };
    let ((result, _), ()) = tokio::join!(slow.request(&limiter), after_recovery);
    assert_eq!(result, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn outage_expires_unless_probes_confirm_it() {
    let limiter = FailFastLimiter::default();
    let shard = Shard::new(1, REQUEST_TIMEOUT * 2, Duration::ZERO);
    assert_eq!(shard.count_successes(&limiter).await, 0);
    assert!(limiter.has_outage(shard.group) && limiter.has_any_outage());
    sleep(OUTAGE_LIFETIME).await;
    assert!(!limiter.has_outage(shard.group) && !limiter.has_any_outage());
}

#[tokio::test(start_paused = true)]
async fn shard_without_traffic_is_probed_before_requests_are_rejected() {
    for (has_recovered, expected_successes) in [(true, REQUEST_COUNT), (false, WAITING_REQUESTS_MAX)] {
        let limiter = FailFastLimiter::default();
        let shard = Shard::new(1, REQUEST_TIMEOUT * 2, Duration::ZERO);
        assert_eq!(shard.count_successes(&limiter).await, 0);
        sleep(PROBE_INTERVAL * 3).await;
        assert!(limiter.has_outage(shard.group));
        let probe = move || async move {
            sleep(PROBE_INTERVAL / 10).await;
            has_recovered
        };
        let request = || async {
            sleep(PROBE_INTERVAL * 2).await;
            Ok::<(), ServeError>(())
        };
        let results =
            join_all((0..REQUEST_COUNT).map(|_| limiter.run_request(shard.group, request(), probe))).await;
        assert_eq!(results.iter().filter(|result| result.is_ok()).count(), expected_successes);
    }
}

#[tokio::test(start_paused = true)]
async fn large_batches_are_rejected_at_a_limited_rate_and_delay_no_small_ones() {
    let (limiter, started) = (&FailFastLimiter::default(), Instant::now());
    let reject = |event_count| async move {
        limiter.pace_rejection(event_count).await;
        started.elapsed()
    };
    let delays = join_all([8_000, 8_000, 8_000, SMALL_BATCH_EVENTS_MAX].map(reject)).await;
    assert!(delays[0] < PROBE_INTERVAL, "{delays:?}");
    assert!(delays[2] >= REJECTION_DELAY_PER_EVENT * 24_000, "{delays:?}");
    assert_eq!(delays[3], Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn batches_probe_only_the_payees_shard_whose_step_is_slow() {
    let limiter = &FailFastLimiter::default();
    let lost = &Shard::new(1, REQUEST_TIMEOUT / 2, Duration::ZERO);
    let healthy = &Shard::new(2, Duration::ZERO, PROBE_INTERVAL);
    let batch = || async {
        limiter.wait_for_any_outage().await;
        tokio::select! {
            error = limiter.wait_for_payee_shard_rejection(healthy.group, || healthy.probe()) => error,
            error = limiter.wait_for_payee_shard_rejection(lost.group, || lost.probe()) => error,
        }
    };
    let batches = join_all((0..REQUEST_COUNT).map(|_| timeout(REQUEST_TIMEOUT, batch())));
    let (results, _) = tokio::join!(batches, join_all([lost, healthy].map(|shard| shard.step(limiter))));
    let rejected_shards: Vec<_> = results.iter().flatten().map(|error| error.code().shard()).collect();
    assert_eq!(rejected_shards, [Some(1); REQUEST_COUNT - WAITING_REQUESTS_MAX]);
    assert_eq!(healthy.probe_count.get(), 0);
    assert!(!limiter.has_any_outage());
}

#[tokio::test(start_paused = true)]
async fn long_election_timeouts_delay_probes_but_an_outage_is_still_detected() {
    let limiter = FailFastLimiter::new(RequestTiming::with_election_timeout_ms(2_000));
    let slow = Shard::new(1, Duration::ZERO, PROBE_INTERVAL * 3);
    assert_eq!(slow.count_successes(&limiter).await, REQUEST_COUNT);
    slow.step(&limiter).await;
    assert_eq!(slow.probe_count.get(), 0);
    let lost = Shard::new(2, REQUEST_TIMEOUT * 9 / 10, Duration::ZERO);
    assert_eq!(lost.count_successes(&limiter).await, WAITING_REQUESTS_MAX);
}
