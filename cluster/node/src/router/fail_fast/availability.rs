//! Distinguishes a lost shard from a slow one, for requests that would otherwise fail without naming it.
//!
//! The check shares the probes and the outages of requests that fail fast, but applies to every caller. It sends a healthy
//! shard at most one probe a second.

use super::{FailFastLimiter, PROBE_INTERVAL_AFTER_RESPONSE};
use crate::router::backoff::RetryBackoff;
use crate::router::gather::require_all_shard_results;
use crate::router::{PEER_TIMEOUT, ShardRouter};
use fen_base::error::ServeError;
use fen_raft::GroupId;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use tokio::time::{Instant, sleep, timeout_at};

impl FailFastLimiter {
    /// Waits until a shard has responded, has an outage, or the deadline passes. Returns whether it has responded.
    async fn is_available<F: Future<Output = bool>>(
        &self,
        group: GroupId,
        deadline: Instant,
        probe: impl Fn() -> F,
    ) -> bool {
        let backoff = RetryBackoff::start();
        loop {
            if let Some(started_at) = self.start_probe_if_due(group) {
                match timeout_at(deadline, probe()).await {
                    Ok(true) => self.record_response(group),
                    Ok(false) => self.record_failed_probe(group, started_at),
                    Err(_elapsed) => {}
                }
            }
            if self.has_recent_response(group) {
                return true;
            }
            let delay = backoff.next_delay();
            if self.has_outage(group) || Instant::now() + delay >= deadline {
                return false;
            }
            sleep(delay).await;
        }
    }

    /// A response shows that a shard is available until the next probe can have failed.
    fn has_recent_response(&self, group: GroupId) -> bool {
        let lifetime = self.timing.leader_check_delay(PROBE_INTERVAL_AFTER_RESPONSE) + PEER_TIMEOUT;
        self.lock_probes().get(&group).is_some_and(|probes| {
            probes.failures.is_none() && probes.last_response_at.is_some_and(|at| at.elapsed() < lifetime)
        })
    }
}

impl ShardRouter {
    /// Returns an error that names those of `shards` that have an outage or do not respond before the deadline. It waits
    /// for a leader election, and not for a known outage.
    pub async fn require_available_shards(
        &self,
        shards: BTreeSet<GroupId>,
        deadline: Instant,
    ) -> Result<(), ServeError> {
        let checks = shards.into_iter().map(|group| self.require_available_shard(group, deadline));
        require_all_shard_results(join_all(checks).await).map(drop)
    }

    async fn require_available_shard(&self, group: GroupId, deadline: Instant) -> Result<(), ServeError> {
        if self.fail_fast_limiter().is_available(group, deadline, || self.has_reachable_leader(group)).await {
            return Ok(());
        }
        Err(ServeError::no_quorum("it has no leader with a quorum").attribute_to_shard(group))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::router::timing::FAILOVER_TIMEOUT_MIN;
    use futures_util::future;
    use std::cell::Cell;
    use std::time::Duration;

    const GROUP: GroupId = GroupId(1);
    const TIMEOUT: Duration = Duration::from_secs(10);

    #[tokio::test(start_paused = true)]
    async fn slow_shard_is_available_and_checks_share_a_probe() {
        let (limiter, probe_count) = (FailFastLimiter::default(), Cell::new(0));
        let probe = || async {
            probe_count.set(probe_count.get() + 1);
            sleep(PEER_TIMEOUT / 10).await;
            true
        };
        let checks = (0..100).map(|_| limiter.is_available(GROUP, Instant::now() + TIMEOUT, probe));
        assert_eq!(future::join_all(checks).await, [true; 100]);
        assert_eq!(probe_count.get(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn shard_is_available_after_an_election() {
        let (limiter, elected_at) = (FailFastLimiter::default(), Instant::now() + FAILOVER_TIMEOUT_MIN);
        let probe = || future::ready(Instant::now() >= elected_at);
        assert!(limiter.is_available(GROUP, elected_at + TIMEOUT, probe).await);
    }

    #[tokio::test(start_paused = true)]
    async fn known_outage_is_reported_at_once_until_the_shard_responds() {
        let (limiter, deadline) = (FailFastLimiter::default(), Instant::now() + TIMEOUT);
        assert!(!limiter.is_available(GROUP, deadline, || future::ready(false)).await);
        assert!(limiter.has_outage(GROUP));
        let detected_at = Instant::now();
        assert!(!limiter.is_available(GROUP, deadline, || future::ready(false)).await);
        assert_eq!(detected_at.elapsed(), Duration::ZERO);
        sleep(PEER_TIMEOUT).await;
        assert!(limiter.is_available(GROUP, deadline, || future::ready(true)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn check_of_a_frozen_shard_ends_at_the_deadline() {
        let (limiter, started_at) = (FailFastLimiter::default(), Instant::now());
        assert!(!limiter.is_available(GROUP, started_at + PEER_TIMEOUT / 2, future::pending).await);
        assert!(started_at.elapsed() < PEER_TIMEOUT);
    }
}
