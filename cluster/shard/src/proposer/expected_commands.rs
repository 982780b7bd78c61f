//! Predicts how many commands a small entry batch should wait for.
//!
//! There are two patterns of traffic, each with its own [`BatchingDelay`], so that a failed wait for one does not
//! disable waiting for the other:
//!
//! - **Independent clients** send again as soon as they have their response. The next entry batch expects the clients of
//!   the previous one, plus those that queued behind it.
//! - **A batch job's round** arrives at an idle shard as a burst of large commands (see `gateway/submit/rounds.rs`).
//!   Nothing follows until all shards have responded. The next burst is expected to be as large as the whole previous
//!   one, including any commands that missed its first entry batch.

use fen_api::BatchingDelay;

/// The queue's state when a small entry batch is started.
#[derive(Clone, Copy)]
pub(super) struct BatchStart {
    /// The number of queued commands, including the batch's first.
    pub(super) queued_count: usize,
    /// Whether no small entry batch was in flight.
    pub(super) was_idle: bool,
    /// Whether the first command is large enough to be part of a batch job.
    pub(super) is_large: bool,
}

impl BatchStart {
    fn starts_burst(self) -> bool {
        self.was_idle && self.is_large
    }
}

/// The history on which the prediction is based. See the module documentation.
#[derive(Default)]
pub(super) struct ExpectedCommands {
    returning_clients: BatchingDelay,
    bursts: BatchingDelay,
    /// The number of large commands in the entry batch that last queued behind another.
    late_command_count: usize,
}

impl ExpectedCommands {
    /// Returns the number of commands to wait for.
    pub(super) fn predict(&mut self, start: BatchStart) -> usize {
        if start.starts_burst() {
            self.bursts.predict_next_batch_size(std::mem::take(&mut self.late_command_count))
        } else {
            self.returning_clients.predict_next_batch_size(if start.was_idle {
                0
            } else {
                start.queued_count
            })
        }
    }

    /// Records that an entry batch was sent with `count` commands, after waiting for `expected`.
    pub(super) fn record_sent(
        &mut self,
        start: BatchStart,
        expected: usize,
        count: usize,
        are_all_large: bool,
    ) {
        // Other shards hold up some of a batch job's requests, so any arrival makes the wait worthwhile.
        let required = if are_all_large { expected.min(start.queued_count + 1) } else { expected };
        if start.starts_burst() {
            self.bursts.record_sent(count, required);
            self.returning_clients.record_sent(count, 0);
        } else {
            self.returning_clients.record_sent(count, required);
            self.late_command_count = if are_all_large { count } else { 0 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends bursts of large commands to an idle shard, and returns the number of entry batches for each burst. The
    /// commands arrive one by one, so an entry batch that does not wait takes only the first.
    fn entry_batches_per_burst(burst_sizes: &[usize]) -> Vec<usize> {
        let mut predictor = ExpectedCommands::default();
        let send_burst = |size: &usize| {
            let start = BatchStart { queued_count: 1, was_idle: true, is_large: true };
            let expected = predictor.predict(start);
            let count = expected.clamp(1, *size);
            predictor.record_sent(start, expected, count, true);
            if count == *size {
                return 1;
            }
            let late = BatchStart { queued_count: size - count, was_idle: false, is_large: true };
            let expected = predictor.predict(late);
            predictor.record_sent(late, expected, size - count, true);
            2
        };
        burst_sizes.iter().map(send_burst).collect()
    }

    #[test]
    fn a_burst_that_was_split_is_awaited_in_full_next_time() {
        assert_eq!(entry_batches_per_burst(&[8, 8, 8, 3, 8, 8, 8]), [2, 1, 1, 1, 2, 1, 1]);
    }

    #[test]
    fn a_single_client_never_waits() {
        for is_large in [false, true] {
            let mut predictor = ExpectedCommands::default();
            for _command in 0..10 {
                let start = BatchStart { queued_count: 1, was_idle: true, is_large };
                let expected = predictor.predict(start);
                assert!(expected <= 1);
                predictor.record_sent(start, expected, 1, is_large);
            }
        }
    }
}
