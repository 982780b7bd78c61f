//! Whether it pays to wait for more commands.
//!
//! A client that was just answered often sends again at once: the threads of a busy program do, and the programs of a busy bank.
//! A call, or an entry of the log, costs the same whatever it carries. So the next one waits a moment for as many as were
//! answered, and those who have come meanwhile; and where they do not come, less and less often.

use std::time::Duration;

/// How long more commands is waited for, at most.
pub const BATCHING_DELAY_TIMEOUT: Duration = Duration::from_millis(1);

/// After so many disappointments in a row, one in 2 to this power is waited for.
const MISSES_MAX: u32 = 10;

/// Tells whether it pays to wait a moment for more commands that can travel together.
#[derive(Default, Debug)]
pub struct BatchingDelay {
    last_batch_size: usize,
    misses: u32,
    /// So many set out without waiting.
    waits_to_skip: u32,
}

impl BatchingDelay {
    /// How many the next one waits for, when `waiting` had come before the last one was answered.
    pub fn expected(&mut self, waiting: usize) -> usize {
        if self.waits_to_skip > 0 {
            self.waits_to_skip -= 1;
            return 0;
        }
        self.last_batch_size + waiting
    }

    /// So many set out, of so many expected.
    pub fn sets_out(&mut self, count: usize, expected: usize) {
        self.last_batch_size = count;
        if count < expected {
            self.misses = (self.misses + 1).min(MISSES_MAX);
            self.waits_to_skip = (1 << self.misses) - 1;
        } else if expected > 0 {
            self.misses = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_for_returning_clients_and_backs_off_otherwise() {
        let mut batching_delay = BatchingDelay::default();
        assert_eq!(batching_delay.expected(0), 0, "nobody has travelled yet");
        batching_delay.sets_out(20, 0);
        assert_eq!(batching_delay.expected(12), 32);
        batching_delay.sets_out(32, 32);
        assert_eq!(batching_delay.expected(0), 32);
        let mut waits = 0;
        for _round in 0..2_000 {
            // Two ask now and then, and never the same ones.
            batching_delay.sets_out(2, 0);
            let expected = batching_delay.expected(1);
            waits += u32::from(expected > 0);
            batching_delay.sets_out(2, expected);
        }
        assert!(waits < 15, "{waits} waited in vain");
    }
}
