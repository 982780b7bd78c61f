//! Leader leases: how long a follower stays with an unresponsive leader, and how long a leader without a
//! quorum keeps sending.

use crate::peer_backlog::PeerBacklog;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The least time for which a leader without a quorum response keeps sending heartbeats. It cannot tell a partition from
/// slow followers: a follower responds only after it has flushed its log, and the Raft library discards late responses.
/// Slow flushes and saturated CPUs are far more common than a partition that still lets heartbeats through, and an election
/// only adds to their load.
const SLOW_QUORUM_TIMEOUT: Duration = Duration::from_secs(1);

/// The time of this replica's last contact with its leader.
#[derive(Clone)]
pub(crate) struct LeaderContact {
    /// The node's start time, which is also the origin of the heartbeat schedule.
    pub(crate) node_start_time: Instant,
    /// How long after contact with its leader a replica rejects other candidates.
    pub(crate) lease_duration: Duration,
    /// Microseconds since the start time, followed by one low bit that is set if the contact bypassed the
    /// Raft library. 0 means no contact yet.
    last_contact: Arc<AtomicU64>,
    /// The requests that have no response yet, and so do not count as contact.
    pub(crate) backlog: PeerBacklog,
}

impl LeaderContact {
    pub(crate) fn new(node_start_time: Instant, lease_duration: Duration) -> Self {
        Self {
            node_start_time,
            lease_duration,
            last_contact: Arc::default(),
            backlog: PeerBacklog::default(),
        }
    }

    /// Records that the Raft library received a message from a leader.
    pub(crate) fn record_leader(&self) {
        self.record_contact(0);
    }

    /// Records a coalesced heartbeat, which bypasses the Raft library. It only counts while the lease is
    /// valid: after that the library may be about to start an election, which only a message through the
    /// library can prevent.
    pub(crate) fn record_idle_heartbeat(&self) -> bool {
        let is_lease_valid = self.time_since_contact().is_some_and(|elapsed| elapsed < self.lease_duration);
        if is_lease_valid {
            self.record_contact(1);
        }
        is_lease_valid
    }

    /// Returns the time since the last contact with a leader, if there was one.
    pub(crate) fn time_since_contact(&self) -> Option<Duration> {
        let encoded = Some(self.last_contact.load(Ordering::Relaxed)).filter(|encoded| *encoded > 0)?;
        Some(self.node_start_time.elapsed().saturating_sub(Duration::from_micros(encoded >> 1)))
    }

    /// Returns whether this replica must reject other candidates although the Raft library would grant its
    /// vote.
    pub(crate) fn withholds_vote(&self) -> bool {
        self.last_contact_bypassed_raft()
            && self.time_since_contact().is_some_and(|elapsed| elapsed < self.lease_duration)
    }

    /// Returns how long after the last leader contact this replica may start an election. The library
    /// randomises its own delay after a lease that it knows of. For other leases the delay is randomised
    /// here, so that replicas do not all start elections at once.
    pub(crate) fn election_delay(&self, wait_min: Duration, wait_max: Duration) -> Duration {
        if !self.last_contact_bypassed_raft() {
            return self.lease_duration;
        }
        let span = u64::try_from(wait_max.saturating_sub(wait_min).as_micros()).unwrap_or(u64::MAX);
        let jitter = RandomState::new().hash_one(0) % span.max(1);
        self.lease_duration + wait_min + Duration::from_micros(jitter)
    }

    fn last_contact_bypassed_raft(&self) -> bool {
        self.last_contact.load(Ordering::Relaxed) & 1 == 1
    }

    fn record_contact(&self, out_of_band: u64) {
        let micros = u64::try_from(self.node_start_time.elapsed().as_micros()).unwrap_or(u64::MAX >> 1);
        self.last_contact.store((micros.max(1) << 1) | out_of_band, Ordering::Relaxed);
    }
}

/// Returns whether a leader without a quorum response for this long should pause its heartbeats. After
/// [`SLOW_QUORUM_TIMEOUT`] it alternates between pausing and sending, so that replicas that can reach each other can
/// elect a new leader.
pub(crate) fn should_pause_heartbeats(since_quorum_ack: Duration, lease: Duration, period: Duration) -> bool {
    let overdue = since_quorum_ack.checked_sub(lease.max(SLOW_QUORUM_TIMEOUT));
    overdue.is_some_and(|overdue| (overdue.as_nanos() / period.as_nanos().max(1)).is_multiple_of(2))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEST_LEASE: Duration = Duration::from_millis(130);
    const DELAY_BOUNDS: [Duration; 2] = [Duration::from_millis(60), Duration::from_millis(130)];

    #[tokio::test(start_paused = true)]
    async fn idle_heartbeat_extends_lease_and_adds_election_jitter() {
        let advance = |milliseconds| tokio::time::advance(Duration::from_millis(milliseconds));
        let contact = LeaderContact::new(Instant::now(), TEST_LEASE);
        assert!(!contact.record_idle_heartbeat(), "the Raft library must have seen the leader first");
        contact.record_leader();
        assert!(!contact.withholds_vote(), "the Raft library tracks this lease itself");
        assert_eq!(contact.election_delay(DELAY_BOUNDS[0], DELAY_BOUNDS[1]), TEST_LEASE);
        advance(100).await;
        assert!(contact.record_idle_heartbeat() && contact.withholds_vote());
        let jitter: Vec<Duration> = (0..20)
            .map(|_| contact.election_delay(DELAY_BOUNDS[0], DELAY_BOUNDS[1]).saturating_sub(TEST_LEASE))
            .collect();
        assert!(jitter.iter().all(|wait| (DELAY_BOUNDS[0]..DELAY_BOUNDS[1]).contains(wait)), "{jitter:?}");
        assert!(jitter.iter().any(|wait| *wait != jitter[0]), "{jitter:?}");
        advance(130).await;
        assert!(!contact.withholds_vote() && !contact.record_idle_heartbeat(), "the lease has expired");
        assert_eq!(contact.time_since_contact(), Some(TEST_LEASE));
    }

    #[test]
    fn leader_without_quorum_pauses_heartbeats_periodically() {
        let quiet = |since_quorum_ack| {
            should_pause_heartbeats(
                Duration::from_millis(since_quorum_ack),
                TEST_LEASE,
                Duration::from_millis(285),
            )
        };
        assert_eq!(
            [0, 130, 999, 1_000, 1_284, 1_285, 1_569, 1_570].map(quiet),
            [false, false, false, true, true, false, false, true]
        );
    }
}
