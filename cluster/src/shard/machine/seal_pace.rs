//! Spreads the sealing of a chunk over a part of the time that the chunk took to fill.
//!
//! Sealing takes tens of milliseconds of CPU time. A low thread priority does not help a node under a CPU quota, as in
//! a container: the burst uses up the quota, and the kernel then suspends the threads that serve payments too. A shard
//! that fills a chunk within a second is not paced, and neither is a chunk that something waits for.

use crossbeam_channel::{Receiver, RecvTimeoutError};
use std::time::Duration;

/// Chunks that fill faster than this are sealed without pauses.
const PACED_FILL_TIME_MIN: Duration = Duration::from_secs(1);
/// The pauses for one chunk add up to its fill time divided by this.
const FILL_TIME_DIVISOR: u32 = 2;
const TOTAL_PAUSE_MAX: Duration = Duration::from_secs(8);
/// The number of pauses for a typical chunk: 32 while it is encoded, and the rest while it is hashed, written and
/// indexed. A larger segment's further writes are not paced.
const PAUSES_PER_CHUNK: u32 = 50;

/// The pauses during the sealing of one chunk.
#[derive(Default)]
pub(super) struct SealingThrottle {
    pause: Duration,
    pauses_left: u32,
}

impl SealingThrottle {
    /// Returns the pace for a chunk that took `fill_time` to fill.
    pub(super) fn for_fill_time(fill_time: Duration) -> Self {
        if fill_time < PACED_FILL_TIME_MIN {
            return Self::default();
        }
        let pause = (fill_time / FILL_TIME_DIVISOR).min(TOTAL_PAUSE_MAX) / PAUSES_PER_CHUNK;
        Self { pause, pauses_left: PAUSES_PER_CHUNK }
    }

    /// Pauses once. A message on `hurry`, or the loss of its sender, ends all pauses for this chunk.
    pub(super) fn pause(&mut self, hurry: &Receiver<()>) {
        if self.pauses_left > 0 {
            let is_hurried = hurry.recv_timeout(self.pause) != Err(RecvTimeoutError::Timeout);
            self.pauses_left = if is_hurried { 0 } else { self.pauses_left - 1 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crossbeam_channel::bounded;

    #[test]
    fn total_pause_is_half_the_fill_time_within_limits() {
        let total_ms = |fill_ms| {
            (SealingThrottle::for_fill_time(Duration::from_millis(fill_ms)).pause * PAUSES_PER_CHUNK)
                .as_millis()
        };
        assert_eq!([0, 999, 1_000, 10_000, 3_600_000].map(total_ms), [0, 0, 500, 5_000, 8_000]);
    }

    #[test]
    fn a_request_to_hurry_or_a_shutdown_ends_the_pauses() {
        let (sender, hurry) = bounded(1);
        let pauses_left_after_one = || {
            let mut pace = SealingThrottle::for_fill_time(PACED_FILL_TIME_MIN);
            pace.pause(&hurry);
            pace.pauses_left
        };
        assert_eq!(pauses_left_after_one(), PAUSES_PER_CHUNK - 1);
        sender.send(()).unwrap();
        assert_eq!(pauses_left_after_one(), 0);
        drop(sender);
        assert_eq!(pauses_left_after_one(), 0);
    }
}
