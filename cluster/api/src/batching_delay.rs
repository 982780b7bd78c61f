//! Adaptive batching: decides whether to delay a batch so that more commands can join it.
//!
//! A client that has just received a response often sends again immediately, as do the threads of a busy program and
//! the programs of a busy bank. A call or a log entry costs the same regardless of its contents. The next batch
//! therefore waits briefly for as many commands as were just completed, plus those that have arrived since. If the
//! predicted commands do not arrive, later batches wait less and less often.

use std::time::Duration;

/// Maximum time that a batch is delayed to wait for more commands.
pub const BATCHING_DELAY_TIMEOUT: Duration = Duration::from_millis(1);

/// Maximum back-off exponent. After this many consecutive waits that ended with fewer commands than predicted, only one
/// batch in `2^BACKOFF_EXPONENT_MAX` waits.
const BACKOFF_EXPONENT_MAX: u32 = 10;

/// Decides whether to wait briefly for more commands to send in the same batch.
#[derive(Default, Debug)]
pub struct BatchingDelay {
    last_batch_size: usize,
    consecutive_short_batches: u32,
    /// The number of upcoming batches to send without waiting.
    waits_to_skip: u32,
}

impl BatchingDelay {
    /// Returns how many commands the next batch should wait for; 0 means no wait. `waiting` is the number of commands
    /// that arrived before the previous batch completed.
    pub fn predict_next_batch_size(&mut self, waiting: usize) -> usize {
        if self.waits_to_skip > 0 {
            self.waits_to_skip -= 1;
            return 0;
        }
        self.last_batch_size + waiting
    }

    /// Records that a batch of `count` commands was sent after waiting for `expected` commands.
    pub fn record_sent(&mut self, count: usize, expected: usize) {
        self.last_batch_size = count;
        if count < expected {
            self.consecutive_short_batches = (self.consecutive_short_batches + 1).min(BACKOFF_EXPONENT_MAX);
            self.waits_to_skip = (1 << self.consecutive_short_batches) - 1;
        } else if expected > 0 {
            self.consecutive_short_batches = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_waits_for_repeat_senders_and_backs_off_if_none_arrive() {
        let mut batching_delay = BatchingDelay::default();
        assert_eq!(batching_delay.predict_next_batch_size(0), 0, "no batch has been sent yet");
        batching_delay.record_sent(20, 0);
        assert_eq!(batching_delay.predict_next_batch_size(12), 32);
        batching_delay.record_sent(32, 32);
        assert_eq!(batching_delay.predict_next_batch_size(0), 32);
        let mut waits = 0;
        for _round in 0..2_000 {
            // Simulate occasional traffic: each batch has two commands, from clients that do not send again.
            batching_delay.record_sent(2, 0);
            let expected = batching_delay.predict_next_batch_size(1);
            waits += u32::from(expected > 0);
            batching_delay.record_sent(2, expected);
        }
        assert!(waits < 15, "{waits} unnecessary waits");
    }
}
