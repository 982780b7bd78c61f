//! The delay between attempts to reach a shard, the cluster directory or archived history.
//!
//! An attempt carries its whole command, up to a megabyte, to a node that may also host healthy shards. Attempts are
//! therefore frequent only for as long as an election usually takes. After that the delay grows with the time waited.

use std::time::Duration;
use tokio::time::Instant;

const RETRY_DELAY_MIN: Duration = Duration::from_millis(5);
const RETRY_DELAY_MAX: Duration = Duration::from_millis(250);
/// The time for which the delay stays at its minimum. It covers a failover with the default timing.
const FAST_RETRY_PERIOD: Duration = Duration::from_millis(300);
/// The delay is the time waited beyond that period, divided by this.
const WAITED_TIME_DIVISOR: u32 = 8;

/// The retry schedule of one request. See the module documentation.
pub struct RetryBackoff {
    started_at: Instant,
    delay_min: Duration,
    delay_max: Duration,
}

impl RetryBackoff {
    pub(crate) fn start() -> Self {
        Self::start_with_minimum(RETRY_DELAY_MIN)
    }

    /// Starts a schedule whose delays are at least `delay_min`.
    pub fn start_with_minimum(delay_min: Duration) -> Self {
        Self::start_with_limits(delay_min, RETRY_DELAY_MAX)
    }

    /// Starts a schedule whose delays grow from `delay_min` to `delay_max`.
    pub(crate) fn start_with_limits(delay_min: Duration, delay_max: Duration) -> Self {
        Self { started_at: Instant::now(), delay_min, delay_max }
    }

    /// Returns the delay before the next attempt.
    pub fn next_delay(&self) -> Duration {
        let waited = self.started_at.elapsed().saturating_sub(FAST_RETRY_PERIOD);
        (waited / WAITED_TIME_DIVISOR).min(self.delay_max).max(self.delay_min)
    }
}
