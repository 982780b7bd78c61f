//! A tick that polling loops share, so that they wake a node together.
//!
//! Most of a wake-up's CPU time is spent on cold caches. A timer with a deadline of its own costs two wake-ups, because tokio's
//! timer wheel also wakes when the timer moves to its lowest level.
//!
//! Ticks fall on the wall clock's whole and half seconds, so the probes of other nodes arrive while this one is awake. The wall
//! clock is read only once: a jump or skew costs wake-ups, and never delays a loop.

use std::time::Duration;
use tokio::time::Instant;

const TICK_PERIOD: Duration = Duration::from_millis(500);

/// See the module documentation.
#[derive(Clone, Copy)]
pub struct PollTick {
    created_at: Instant,
    /// The time since the Unix epoch at `created_at`.
    wall_clock_time: Duration,
}

impl PollTick {
    /// Takes the current time in nanoseconds since the Unix epoch.
    pub fn new(wall_clock_ns: u64) -> Self {
        Self { created_at: Instant::now(), wall_clock_time: Duration::from_nanos(wall_clock_ns) }
    }

    /// Returns the time of the last tick within `interval` from now, or the end of the interval if it contains no tick.
    pub fn deadline(self, interval: Duration) -> Instant {
        self.round_down(interval, TICK_PERIOD)
    }

    /// Like [`Self::deadline`], but counts only the ticks on whole seconds.
    pub fn whole_second_deadline(self, interval: Duration) -> Instant {
        self.round_down(interval, Duration::from_secs(1))
    }

    /// Sleeps until [`Self::deadline`].
    pub async fn sleep_at_most(self, interval: Duration) {
        tokio::time::sleep_until(self.deadline(interval)).await;
    }

    fn round_down(self, interval: Duration, period: Duration) -> Instant {
        let end = Instant::now() + interval;
        let excess_ns = (self.wall_clock_time + (end - self.created_at)).as_nanos() % period.as_nanos();
        let excess = Duration::from_nanos(u64::try_from(excess_ns).unwrap_or(0));
        if excess < interval { end - excess } else { end }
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
            let (tick, start) = (PollTick::new(0), Instant::now());
            tokio::time::advance(Duration::from_millis(now_ms)).await;
            let deadline = tick.deadline(Duration::from_millis(interval_ms));
            assert_eq!(deadline - start, Duration::from_millis(expected_ms));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_that_start_at_different_times_share_the_whole_seconds() {
        let (first, start) = (PollTick::new(7_200_000_000), Instant::now());
        tokio::time::advance(Duration::from_millis(450)).await;
        let second = PollTick::new(7_650_000_000);
        let deadlines = [first, second].map(|tick| tick.whole_second_deadline(Duration::from_secs(1)));
        assert_eq!(deadlines, [start + Duration::from_millis(800); 2]);
    }
}
