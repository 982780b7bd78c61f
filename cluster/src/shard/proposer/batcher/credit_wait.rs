//! Decides how long an entry batch of credits waits for those of other shards.
//!
//! The cross-shard driver sets the ordinary delay from the response times of its own requests. Those include the
//! delay of other shards, so it must stay below them. Under a CPU quota it is then only a few tens of milliseconds, and
//! nodes spend their whole quota on small entries.
//!
//! The time that this shard's entries take to commit includes no such delay. While the driver reports congestion and
//! commits stall, credits therefore wait for a multiple of the stall. That wait ends once there is a request from every
//! expected source, because each stream has only one in flight.

use crate::shard::proposer::Proposer;
use crate::shard::proposer_hints::ProposerHints;
use std::time::Duration;

/// The number of recent commits that are compared.
const COMMITS_OBSERVED: usize = 16;
/// A shorter stall is ordinary jitter. If it counted, sources would measure the wait as congestion, which would never end.
const STALL_MIN: Duration = Duration::from_millis(32);
/// The wait as a multiple of the stall. A higher one would leave nodes idle while clients wait for their responses.
const DELAY_PER_STALL: u32 = 2;

impl Proposer {
    /// Sets the longest wait of credits while commits stall, and the number of sources whose requests end that wait.
    pub(crate) fn set_credit_stall_limits(&self, delay_ms_max: u64, source_count: u64) {
        self.state_machine_hints.set_credit_stall_limits(delay_ms_max, source_count);
    }
}

/// The times that the latest small entry batches took to commit, newest first.
#[derive(Default)]
pub(super) struct RecentCommitTimes([Duration; COMMITS_OBSERVED]);

impl RecentCommitTimes {
    pub(super) fn record(&mut self, commit_time: Duration) {
        self.0.rotate_right(1);
        self.0[0] = commit_time;
    }

    /// Returns the excess of the second slowest commit over the fastest, or zero if that is only jitter. Neither a single
    /// stall nor a slow network counts.
    fn stall(&self) -> Duration {
        let mut sorted = self.0;
        sorted.sort_unstable();
        let [fastest, .., second_slowest, _] = sorted;
        let stall = second_slowest.saturating_sub(fastest);
        if stall < STALL_MIN { Duration::ZERO } else { stall }
    }
}

/// The wait of one entry batch. See the module documentation.
#[derive(Clone, Copy)]
pub(super) struct CreditWait {
    ordinary_delay: Duration,
    stall_delay: Duration,
    source_count: u64,
}

impl CreditWait {
    pub(super) fn new(hints: &ProposerHints, commit_times: &RecentCommitTimes) -> Self {
        let (stall_delay_max, source_count) = hints.credit_stall_limits();
        Self {
            ordinary_delay: hints.credit_batching_delay(),
            stall_delay: commit_times.stall().saturating_mul(DELAY_PER_STALL).min(stall_delay_max),
            source_count,
        }
    }

    /// Returns the total wait of the batch's first request, given the number of requests so far.
    pub(super) fn delay(self, request_count: usize) -> Duration {
        let has_all_sources = request_count as u64 >= self.source_count;
        if has_all_sources { self.ordinary_delay } else { self.ordinary_delay.max(self.stall_delay) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the wait after these commits in milliseconds, with an ordinary delay of 4 ms and 23 sources.
    fn delay_ms(commit_times_ms: &[u64], stall_delay_ms_max: u64, request_count: usize) -> u128 {
        let (hints, mut commit_times) = (ProposerHints::default(), RecentCommitTimes::default());
        hints.set_credit_batching_delay_ms(4);
        hints.set_credit_stall_limits(stall_delay_ms_max, 23);
        for ms in commit_times_ms {
            commit_times.record(Duration::from_millis(*ms));
        }
        CreditWait::new(&hints, &commit_times).delay(request_count).as_millis()
    }

    #[test]
    fn repeated_stalls_lengthen_the_wait_up_to_the_limit() {
        assert_eq!([32, 90, 5_000].map(|ms| delay_ms(&[ms, 2, ms], 256, 1)), [64, 180, 256]);
    }

    #[test]
    fn stalls_have_no_effect_without_congestion() {
        assert_eq!(delay_ms(&[90, 2, 90], 0, 1), 4);
    }

    #[test]
    fn jitter_a_single_stall_and_a_slow_network_do_not_lengthen_the_wait() {
        assert_eq!(delay_ms(&[31, 2, 31], 256, 1), 4);
        assert_eq!(delay_ms(&[2, 5_000, 2], 256, 1), 4);
        assert_eq!(delay_ms(&[80; COMMITS_OBSERVED], 256, 1), 4);
    }

    #[test]
    fn fast_commits_restore_the_ordinary_wait() {
        let after = |fast_count: usize| delay_ms(&[vec![90; 2], vec![0; fast_count]].concat(), 256, 1);
        assert_eq!([COMMITS_OBSERVED - 2, COMMITS_OBSERVED - 1].map(after), [180, 4]);
    }

    #[test]
    fn a_request_from_every_source_ends_the_longer_wait() {
        assert_eq!([22, 23].map(|request_count| delay_ms(&[90, 2, 90], 256, request_count)), [180, 4]);
    }
}
