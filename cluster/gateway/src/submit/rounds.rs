//! Starts concurrent batches that span several shards together, so that their parts share log entries.
//!
//! A log entry has a fixed cost on every replica. A batch for random customers needs one entry on each shard, so its
//! cost would grow with the number of shards. A batch job keeps several batches in flight, and sends the next when one
//! completes. A *round* therefore starts when as many batches are waiting as were recently in flight at once.
//!
//! **Invariants.** Only the time at which a batch is sent changes; batches are not merged.
//! - A client with one batch in flight and no others beside it never waits.
//! - A batch waits at most as long as the last one took, and at most [`ROUND_WAIT_MAX`].
//! - If the expected batches do not arrive, for example because a shard is down, rounds wait less and less often.

use fen_api::BatchingDelay;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The longest time for which a batch waits.
const ROUND_WAIT_MAX: Duration = Duration::from_millis(100);
/// A round with this many bytes for each shard starts at once, because its entries are large enough.
const FULL_ROUND_BYTES_PER_SHARD: usize = 96 << 10;

/// A gateway's rounds. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct BatchRounds(Arc<Mutex<BatchingRoundState>>);

#[derive(Default)]
struct BatchingRoundState {
    /// The number of rounds started.
    rounds_started: watch::Sender<u64>,
    waiting_batch_count: usize,
    waiting_bytes_per_shard: usize,
    in_flight_batch_count: usize,
    /// The highest sum of `waiting_batch_count` and `in_flight_batch_count` since the last round started.
    concurrency_peak: usize,
    /// The time from the start of the last completed batch's round to its completion.
    last_latency: Duration,
    may_delay_next_round: bool,
    batching_delay: BatchingDelay,
}

impl BatchingRoundState {
    fn is_round_complete(&self) -> bool {
        !self.may_delay_next_round
            || self.last_latency.is_zero()
            || self.waiting_batch_count >= self.concurrency_peak
            || self.waiting_bytes_per_shard >= FULL_ROUND_BYTES_PER_SHARD
    }

    fn start_round(&mut self, has_timed_out: bool) {
        // A wait was worthwhile if another batch joined. A round that did not wait is no evidence.
        let required = if has_timed_out || self.waiting_batch_count > 1 { 2 } else { 0 };
        self.batching_delay.record_sent(self.waiting_batch_count, required);
        self.may_delay_next_round = self.batching_delay.predict_next_batch_size(1) > 0;
        self.in_flight_batch_count += std::mem::take(&mut self.waiting_batch_count);
        (self.concurrency_peak, self.waiting_bytes_per_shard) = (self.in_flight_batch_count, 0);
        self.rounds_started.send_modify(|started| *started += 1);
    }
}

/// A batch that is waiting or in flight. Drop it when the batch has completed.
pub(super) struct BatchingRoundGuard<'a> {
    rounds: &'a BatchRounds,
    /// The number of rounds before its own.
    round_number: u64,
    sent_at: Option<Instant>,
}

impl BatchRounds {
    fn lock_state(&self) -> MutexGuard<'_, BatchingRoundState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the next round starts. `bytes_per_shard` is the mean size of the batch's parts.
    pub(super) async fn join(&self, bytes_per_shard: usize) -> BatchingRoundGuard<'_> {
        let (mut member, mut started, wait_max) = {
            let mut state = self.lock_state();
            let member = BatchingRoundGuard {
                rounds: self,
                round_number: *state.rounds_started.borrow(),
                sent_at: None,
            };
            state.waiting_batch_count += 1;
            state.waiting_bytes_per_shard += bytes_per_shard;
            state.concurrency_peak =
                state.concurrency_peak.max(state.waiting_batch_count + state.in_flight_batch_count);
            if state.is_round_complete() {
                state.start_round(false);
            }
            (member, state.rounds_started.subscribe(), state.last_latency.min(ROUND_WAIT_MAX))
        };
        let round = member.round_number;
        if tokio::time::timeout(wait_max, started.wait_for(|started| *started > round)).await.is_err() {
            let mut state = self.lock_state();
            if *state.rounds_started.borrow() == round {
                state.start_round(true);
            }
        }
        member.sent_at = Some(Instant::now());
        member
    }
}

impl Drop for BatchingRoundGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.rounds.lock_state();
        if *state.rounds_started.borrow() == self.round_number {
            state.waiting_batch_count -= 1;
        } else {
            state.in_flight_batch_count -= 1;
        }
        if let Some(sent_at) = self.sent_at {
            state.last_latency = sent_at.elapsed();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use tokio::time::sleep;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    /// Sends 50 batches that take 20 ms each, one after another, and returns the total time that they waited.
    async fn run_client(rounds: &BatchRounds, bytes_per_shard: usize, pause: Duration) -> Duration {
        let mut waited = Duration::ZERO;
        for _batch in 0..50 {
            sleep(pause).await;
            let arrived_at = Instant::now();
            let _member = rounds.join(bytes_per_shard).await;
            waited += arrived_at.elapsed();
            sleep(ms(20)).await;
        }
        waited
    }

    /// Runs eight clients and returns the number of rounds.
    async fn count_rounds(bytes_per_shard: usize) -> u64 {
        let rounds = BatchRounds::default();
        join_all((1..=8).map(|client| run_client(&rounds, bytes_per_shard, ms(client)))).await;
        let state = rounds.lock_state();
        assert_eq!((state.waiting_batch_count, state.in_flight_batch_count), (0, 0));
        *state.rounds_started.borrow()
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_batches_share_rounds_until_those_are_full() {
        let rounds = count_rounds(1_000).await;
        assert!((50..=60).contains(&rounds), "{rounds} rounds for 400 batches");
        assert_eq!(count_rounds(FULL_ROUND_BYTES_PER_SHARD).await, 400);
    }

    #[tokio::test(start_paused = true)]
    async fn a_single_client_never_waits() {
        assert_eq!(run_client(&BatchRounds::default(), 1_000, ms(1)).await, Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_that_waits_for_an_unavailable_shard_rarely_delays_others() {
        let rounds = BatchRounds::default();
        let _stuck = rounds.join(1_000).await;
        let waited = run_client(&rounds, 1_000, ms(1)).await;
        assert!(waited <= ms(5 * 20), "{waited:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancelled_batch_is_not_counted() {
        let rounds = BatchRounds::default();
        run_client(&rounds, 1_000, ms(1)).await;
        let in_flight = rounds.join(1_000).await;
        assert!(tokio::time::timeout(ms(5), rounds.join(1_000)).await.is_err());
        drop(in_flight);
        let state = rounds.lock_state();
        assert_eq!((state.waiting_batch_count, state.in_flight_batch_count), (0, 0));
    }
}
