//! Derives the timeouts of requests between nodes from the Raft timing.
//!
//! A long election timeout means that nodes may be slow, so requests also wait longer before they suspect a failure.

use fen_raft::RaftTiming;
use std::time::Duration;

/// The length of a failover in election timeouts: the old leader's lease, a split vote and a successful one.
pub(super) const ELECTION_TIMEOUTS_PER_FAILOVER: u32 = 3;
/// The least time allowed for a failover, because a busy node takes longer than its election timeouts suggest.
pub(super) const FAILOVER_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// The most time allowed for a slow node's response. A request that first tries a frozen node must still meet its deadline.
const SLOW_RESPONSE_TIMEOUT_MAX: Duration = Duration::from_secs(2);

/// The timeouts that depend on the election timeout. The default extends none of them.
#[derive(Clone, Copy, Default)]
pub struct RequestTiming {
    election_timeout_max: Duration,
}

impl RequestTiming {
    /// Derives the timeouts of requests from those of Raft.
    pub fn new(raft: RaftTiming) -> Self {
        Self { election_timeout_max: Duration::from_millis(raft.election_timeout_ms_max) }
    }

    #[cfg(test)]
    pub(super) fn with_election_timeout_ms(election_timeout_ms_max: u64) -> Self {
        Self::new(RaftTiming { election_timeout_ms_max, ..RaftTiming::default() })
    }

    /// Returns how long to wait for a shard before checking its leader: `delay_min`, or half the election timeout if that is longer.
    pub(super) fn leader_check_delay(self, delay_min: Duration) -> Duration {
        delay_min.max(self.election_timeout_max / 2)
    }

    /// Returns how long to wait for a node that may only be slow: `timeout_min`, or up to [`SLOW_RESPONSE_TIMEOUT_MAX`] if the
    /// election timeout is long.
    pub(crate) fn slow_response_timeout(self, timeout_min: Duration) -> Duration {
        self.leader_check_delay(Duration::ZERO).min(SLOW_RESPONSE_TIMEOUT_MAX).max(timeout_min)
    }

    /// Returns the time allowed for a shard to replace its leader.
    pub(super) fn failover_timeout(self) -> Duration {
        self.election_timeout_max.saturating_mul(ELECTION_TIMEOUTS_PER_FAILOVER).max(FAILOVER_TIMEOUT_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_election_timeouts_extend_response_timeouts_up_to_a_limit() {
        let long_timeout = Duration::from_secs(10);
        for (election_timeout_ms, expected_ms) in [(130, 200), (1_500, 750), (60_000, 2_000)] {
            let timing = RequestTiming::with_election_timeout_ms(election_timeout_ms);
            assert_eq!(timing.slow_response_timeout(Duration::from_millis(200)).as_millis(), expected_ms);
            assert_eq!(timing.slow_response_timeout(long_timeout), long_timeout);
        }
    }
}
