//! A tick that a node's polling loops share, so that they wake the node together.
//!
//! A timer with a deadline of its own costs two wake-ups, because tokio's timer wheel also wakes when the timer moves to its
//! lowest level.

use std::time::Duration;
use tokio::time::Instant;

const TICK_PERIOD: Duration = Duration::from_millis(500);

/// See the module documentation.
#[derive(Clone, Copy)]
pub(crate) struct PollTick {
    origin: Instant,
}

impl PollTick {
    pub(crate) fn new(origin: Instant) -> Self {
        Self { origin }
    }

    /// Returns the time of the last tick within `interval` from now, or the end of the interval if it contains no tick.
    pub(crate) fn deadline(self, interval: Duration) -> Instant {
        let end = Instant::now() + interval;
        let excess_ns = end.saturating_duration_since(self.origin).as_nanos() % TICK_PERIOD.as_nanos();
        let excess = Duration::from_nanos(u64::try_from(excess_ns).unwrap_or(0));
        if excess < interval { end - excess } else { end }
    }

    /// Sleeps until [`Self::deadline`].
    pub(crate) async fn sleep_at_most(self, interval: Duration) {
        tokio::time::sleep_until(self.deadline(interval)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn deadline_is_in_the_future_and_never_after_the_interval() {
        for (now_ms, interval_ms, expected_ms) in [
            (0, 1_000, 1_000),
            (3, 1_000, 1_000),
            (499, 500, 500),
            (500, 500, 1_000),
            (0, 100, 100),
            (450, 100, 500),
        ] {
            let origin = Instant::now();
            tokio::time::advance(Duration::from_millis(now_ms)).await;
            let deadline = PollTick::new(origin).deadline(Duration::from_millis(interval_ms));
            assert_eq!(deadline - origin, Duration::from_millis(expected_ms));
        }
    }
}
