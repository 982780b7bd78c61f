//! Estimates how long a source shard's requests queue on busy nodes, so that pacing can follow the load.
//!
//! A round's response time is the time until half of its requests have completed, so a few slow or lost shards do not
//! affect it. The queueing delay is its excess over the fastest round so far, which stands for the network and the disks.
//! This needs no CPU counters and covers every cause: saturated cores, a CPU quota or a slow disk, on either side.

use std::time::Duration;
use tokio::time::Instant;

/// The number of consecutive rounds that must be slow. One stall then has no effect, and one fast round ends congestion.
const ROUNDS_OBSERVED: usize = 3;
/// A shorter queueing delay is ordinary jitter.
const QUEUEING_DELAY_MIN: Duration = Duration::from_millis(8);
/// The time after which an estimate is discarded if no round has confirmed it.
const ESTIMATE_LIFETIME: Duration = Duration::from_secs(3);

/// The queueing delay of recent rounds. See the module documentation.
#[derive(Default)]
pub(super) struct QueueingDelayEstimator {
    fastest_response_time: Option<Duration>,
    /// The queueing delays of the latest rounds, newest first.
    recent_delays: [Duration; ROUNDS_OBSERVED],
    last_recorded_at: Option<Instant>,
}

impl QueueingDelayEstimator {
    /// Records that half of the requests of a round that started at `started_at` have completed.
    pub(super) fn record_round(&mut self, started_at: Instant, now: Instant) {
        if self.has_expired(started_at) {
            self.recent_delays = Default::default();
        }
        let response_time = now.saturating_duration_since(started_at);
        let fastest = self.fastest_response_time.map_or(response_time, |fastest| fastest.min(response_time));
        self.recent_delays.rotate_right(1);
        self.recent_delays[0] = response_time.saturating_sub(fastest);
        (self.fastest_response_time, self.last_recorded_at) = (Some(fastest), Some(now));
    }

    /// Returns the queueing delay that all recent rounds had, or zero if there is no congestion.
    pub(super) fn queueing_delay_ms(&self, now: Instant) -> u64 {
        let delay = self.recent_delays.into_iter().min().unwrap_or_default();
        if delay < QUEUEING_DELAY_MIN || self.has_expired(now) {
            return 0;
        }
        u64::try_from(delay.as_millis()).unwrap_or(u64::MAX)
    }

    fn has_expired(&self, now: Instant) -> bool {
        self.last_recorded_at.is_none_or(|at| now.saturating_duration_since(at) > ESTIMATE_LIFETIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs rounds with these response times back to back, and returns the estimate after each, in milliseconds.
    fn estimates_ms(response_times_ms: &[u64]) -> Vec<u64> {
        let (mut estimator, mut now) = (QueueingDelayEstimator::default(), Instant::now());
        let run_round = |response_time_ms: &u64| {
            let started_at = now;
            now += Duration::from_millis(*response_time_ms);
            estimator.record_round(started_at, now);
            estimator.queueing_delay_ms(now)
        };
        response_times_ms.iter().map(run_round).collect()
    }

    #[test]
    fn a_slow_network_is_not_congestion() {
        assert_eq!(estimates_ms(&[80; 5]), [0; 5]);
    }

    #[test]
    fn a_single_stall_is_not_congestion() {
        assert_eq!(estimates_ms(&[2, 2, 20_000, 2, 2]), [0; 5]);
    }

    #[test]
    fn three_slow_rounds_are_congestion_until_a_fast_one() {
        assert_eq!(estimates_ms(&[2, 302, 202, 402, 502, 502, 3]), [0, 0, 0, 200, 200, 400, 0]);
    }

    #[test]
    fn the_estimate_expires_on_an_idle_shard() {
        let (mut estimator, start) = (QueueingDelayEstimator::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        for response_time_ms in [0, 100, 100, 100] {
            estimator.record_round(start, at(response_time_ms));
        }
        assert_eq!(estimator.queueing_delay_ms(at(3_100)), 100);
        assert_eq!(estimator.queueing_delay_ms(at(3_101)), 0);
        estimator.record_round(at(9_000), at(9_100));
        assert_eq!(estimator.queueing_delay_ms(at(9_100)), 0, "old rounds do not count");
    }
}
