//! Lets a light, steady flow of batches wait for its round *before* the reservation.
//!
//! ```text
//!              batch 1     batch 2     round starts
//! otherwise    reserve     reserve     credit, decide
//! periodic     (waits)     (waits)     reserve, credit, decide
//! ```
//! At a few batches a second, most CPU time goes into log entries, wake-ups and cold caches. If all three steps follow each other on
//! every shard at once, the batches of a round share these costs. The price is a latency of up to one interval, so a batch waits only if all of these hold:
//!
//! - **The flow is steady, and does not depend on responses.** A short job and a client that waits for each response are not delayed.
//!   A batch that would wait just as long after its reservation needs no steady flow.
//! - **The load is light.** Otherwise entries are full anyway, and an idle interval would reduce throughput.
//! - **The shard is not congested**, because a node that is short of CPU time should use the interval. A batch that would wait just as
//!   long after its reservation cannot use it, and would only add a log entry.
//!
//! **Invariant.** A waiting batch has no effect yet, like any other request that is not in the log. Only latency and cost change.

use super::steps::TRANSFERS_PER_STEP_MAX;
use std::time::Duration;
use tokio::time::Instant;

/// The most transfers that wait for one round.
pub(super) const WAITING_TRANSFERS_MAX: usize = TRANSFERS_PER_STEP_MAX;
/// The number of independent batches from which a flow is steady.
const STEADY_BATCHES_MIN: u8 = 3;
/// A longer gap between two batches ends a flow.
const BATCH_GAP_MAX: Duration = Duration::from_secs(4);

/// The round that a batch would wait for after its reservation, and the state of its shard.
#[derive(Clone, Copy, Default)]
pub(super) struct ImmediateReservation {
    /// The interval between those rounds.
    pub(super) round_interval: Duration,
    pub(super) is_congested: bool,
}

/// The recent batches of a shard's leader. See the module documentation.
#[derive(Default)]
pub(super) struct PeriodicFlow {
    /// The time between rounds. With zero, no batch waits.
    interval: Duration,
    /// The number of this flow's batches that did not follow a response closely.
    independent_batch_count: u8,
    last_batch_at: Option<Instant>,
    /// The number of the latest round that had a batch, and the number of its transfers.
    latest_round: (u64, usize),
}

impl PeriodicFlow {
    pub(super) fn set_interval(&mut self, interval: Duration) {
        self.interval = interval;
    }

    /// Records a batch. It is independent if it did not follow a response closely.
    pub(super) fn record_batch(&mut self, is_independent: bool, now: Instant) {
        if self.last_batch_at.replace(now).is_some_and(|at| now.saturating_duration_since(at) > BATCH_GAP_MAX)
        {
            self.end();
        }
        self.independent_batch_count = self.independent_batch_count.saturating_add(is_independent.into());
    }

    /// Stops delaying batches until a new flow is steady.
    pub(super) fn end(&mut self) {
        self.independent_batch_count = 0;
    }

    /// Adds a batch to the next round. Returns the round's start, or `None` if the batch must not wait.
    pub(super) fn join_round(
        &mut self,
        transfer_count: usize,
        alternative: ImmediateReservation,
        now: Instant,
        wall_clock_ns: u64,
    ) -> Option<Instant> {
        let interval_ns = u64::try_from(self.interval.as_nanos()).ok()?;
        let round = wall_clock_ns.checked_div(interval_ns)?;
        let earlier_count = if self.latest_round.0 == round { self.latest_round.1 } else { 0 };
        self.latest_round = (round, earlier_count + transfer_count);
        if earlier_count + transfer_count > WAITING_TRANSFERS_MAX {
            self.end();
        }
        let may_wait = if alternative.round_interval >= self.interval {
            self.independent_batch_count > 0
        } else {
            self.independent_batch_count >= STEADY_BATCHES_MIN && !alternative.is_congested
        };
        may_wait.then(|| now + Duration::from_nanos(interval_ns - wall_clock_ns % interval_ns))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Leader {
        flow: PeriodicFlow,
        alternative: ImmediateReservation,
        start: Instant,
    }

    impl Leader {
        fn with_interval_ms(interval_ms: u64) -> Self {
            let mut flow = PeriodicFlow::default();
            flow.set_interval(Duration::from_millis(interval_ms));
            Self { flow, alternative: ImmediateReservation::default(), start: Instant::now() }
        }

        fn at(&self, ms: u64) -> Instant {
            self.start + Duration::from_millis(ms)
        }

        /// Submits an independent batch, and returns the start of its round.
        fn submit(&mut self, at_ms: u64, transfer_count: usize) -> Option<u128> {
            self.flow.record_batch(true, self.at(at_ms));
            let round_start =
                self.flow.join_round(transfer_count, self.alternative, self.at(at_ms), at_ms * 1_000_000)?;
            Some((round_start - self.start).as_millis())
        }
    }

    #[test]
    fn batches_wait_from_the_third_of_a_flow() {
        let mut leader = Leader::with_interval_ms(512);
        let round_starts = [0, 300, 600, 900, 1_200, 5_201].map(|ms| leader.submit(ms, 1_000));
        assert_eq!(round_starts, [None, None, Some(1_024), Some(1_024), Some(1_536), None]);
    }

    #[test]
    fn no_batch_waits_without_an_interval() {
        let mut leader = Leader::with_interval_ms(0);
        assert_eq!([0, 300, 600, 900].map(|ms| leader.submit(ms, 1_000)), [None; 4]);
    }

    #[test]
    fn a_full_round_ends_the_flow() {
        let mut leader = Leader::with_interval_ms(512);
        let batches = [(0, 256), (300, 256), (600, 4_000), (700, 96), (800, 256), (1_100, 256)];
        let round_starts = batches.map(|(ms, transfer_count)| leader.submit(ms, transfer_count));
        assert_eq!(round_starts, [None, None, Some(1_024), Some(1_024), None, None]);
    }

    #[test]
    fn under_congestion_a_batch_waits_only_if_it_would_wait_as_long_anyway() {
        let waits = |interval_ms| {
            let mut leader = Leader::with_interval_ms(512);
            let round_interval = Duration::from_millis(interval_ms);
            leader.alternative = ImmediateReservation { round_interval, is_congested: true };
            [0, 300, 600, 900].map(|ms| leader.submit(ms, 1_000).is_some())
        };
        assert_eq!([0, 256, 512].map(waits), [[false; 4], [false; 4], [true; 4]]);
    }
}
