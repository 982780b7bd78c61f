//! How long a leader that is not heard any more is still followed, and how long one that is not answered still speaks.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// When this member last heard its leader.
#[derive(Clone)]
pub(crate) struct LeaderContact {
    /// The node's beginning, from which heartbeats are counted too.
    pub(crate) origin: Instant,
    /// So long a member that has heard its leader votes for nobody else.
    pub(crate) lease: Duration,
    /// In microseconds after the beginning, with a bit behind them: whether the leader was heard beside the library. None yet is 0.
    last_contact: Arc<AtomicU64>,
}

impl LeaderContact {
    pub(crate) fn new(origin: Instant, lease: Duration) -> Self {
        Self { origin, lease, last_contact: Arc::default() }
    }

    /// The library has heard a leader.
    pub(crate) fn record_leader(&self) {
        self.record(0);
    }

    /// The leader's node says that it lives, and the library hears nothing of it. That counts for as long as the leader was heard within
    /// its lease: afterwards the library may be about to stand for election, and only it can be told not to.
    pub(crate) fn record_idle_leader(&self) -> bool {
        let is_lease_valid = self.elapsed().is_some_and(|elapsed| elapsed < self.lease);
        if is_lease_valid {
            self.record(1);
        }
        is_lease_valid
    }

    /// How long it is since a leader was heard, if one was.
    pub(crate) fn elapsed(&self) -> Option<Duration> {
        let encoded = Some(self.last_contact.load(Ordering::Relaxed)).filter(|encoded| *encoded > 0)?;
        Some(self.origin.elapsed().saturating_sub(Duration::from_micros(encoded >> 1)))
    }

    /// Whether this member votes for nobody else, though its library would.
    pub(crate) fn withholds_vote(&self) -> bool {
        self.is_out_of_band() && self.elapsed().is_some_and(|elapsed| elapsed < self.lease)
    }

    /// How long after the last sign of its leader this member's library looks at the time. It draws by itself how long it waits after a
    /// lease that it knows of; for others that is drawn here, so that members do not stand for election all at once.
    pub(crate) fn tick_delay(&self, wait_min: Duration, wait_max: Duration) -> Duration {
        if !self.is_out_of_band() {
            return self.lease;
        }
        let span = u64::try_from(wait_max.saturating_sub(wait_min).as_micros()).unwrap_or(u64::MAX);
        let jitter = RandomState::new().hash_one(0) % span.max(1);
        self.lease + wait_min + Duration::from_micros(jitter)
    }

    fn is_out_of_band(&self) -> bool {
        self.last_contact.load(Ordering::Relaxed) & 1 == 1
    }

    fn record(&self, out_of_band: u64) {
        let micros = u64::try_from(self.origin.elapsed().as_micros()).unwrap_or(u64::MAX >> 1);
        self.last_contact.store((micros.max(1) << 1) | out_of_band, Ordering::Relaxed);
    }
}

/// Whether a leader that a majority has not answered for so long is quiet: by turns it is, and then it sends, so that members who reach each
/// other can elect another one.
pub(crate) fn is_quiet(since_quorum_ack: Duration, lease: Duration, period: Duration) -> bool {
    let overdue = since_quorum_ack.checked_sub(lease);
    overdue.is_some_and(|overdue| (overdue.as_nanos() / period.as_nanos().max(1)).is_multiple_of(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_millis(130);
    const WAITS: [Duration; 2] = [Duration::from_millis(60), Duration::from_millis(130)];

    #[tokio::test(start_paused = true)]
    async fn idle_heartbeat_extends_lease_and_adds_election_jitter() {
        let advance = |milliseconds| tokio::time::advance(Duration::from_millis(milliseconds));
        let contact = LeaderContact::new(Instant::now(), LEASE);
        assert!(!contact.record_idle_leader(), "the library has to hear it first");
        contact.record_leader();
        assert!(!contact.withholds_vote(), "the library knows by itself");
        assert_eq!(contact.tick_delay(WAITS[0], WAITS[1]), LEASE);
        advance(100).await;
        assert!(contact.record_idle_leader() && contact.withholds_vote());
        let jitter: Vec<Duration> =
            (0..20).map(|_| contact.tick_delay(WAITS[0], WAITS[1]).saturating_sub(LEASE)).collect();
        assert!(jitter.iter().all(|wait| (WAITS[0]..WAITS[1]).contains(wait)), "{jitter:?}");
        assert!(jitter.iter().any(|wait| *wait != jitter[0]), "{jitter:?}");
        advance(130).await;
        assert!(!contact.withholds_vote() && !contact.record_idle_leader(), "the lease has ended");
        assert_eq!(contact.elapsed(), Some(LEASE));
    }

    #[test]
    fn leader_without_quorum_alternates_pausing_and_sending() {
        let quiet =
            |since_quorum_ack| is_quiet(Duration::from_millis(since_quorum_ack), LEASE, Duration::from_millis(285));
        assert_eq!(
            [0, 129, 130, 414, 415, 699, 700].map(quiet),
            [false, false, true, true, false, false, true]
        );
    }
}
