//! Clock skew detection. A node whose clock differs significantly from most others leads no group until it is
//! corrected, and does not assign timestamps from its own clock.
//!
//! Timestamps come from the leader's clock and determine when reservations expire. A leader that is an hour
//! ahead would expire reservations an hour early and leave its wrong time in the ledger.
//!
//! **The rule.** A replica is skewed if recent samples from more than half of the group's voters show a large
//! offset in the same direction. The median voter is therefore never skewed, and if too few peers respond to
//! decide, no node is prevented from leading. Two nodes alone cannot decide; the health check reports their
//! offset.
//!
//! **The node's time** is its system clock, as long as that stays within the threshold of a reference time, which
//! advances with the monotonic clock. Otherwise it is the reference time. A jump in either direction therefore has
//! no effect until the reference follows it. Each comparison with the peers (`clock_monitor.rs`, at startup and every
//! second) sets the reference by the first rule that applies:
//!
//! | recently sampled clocks, including this node's | reference time |
//! |---|---|
//! | there are several, and more than half agree with the system clock | the system clock |
//! | two thirds agree with their median | the median |
//! | the system clock has jumped from a time that peers had confirmed | unchanged |
//! | otherwise | the system clock |
//!
//! A node that leads nothing needs the right time too. As a gateway it chooses the log time of consistent cuts, which
//! spreads to every shard, and it dates approvals and the first loan.

use fen_base::clock::ProposalClock;
use fen_base::log_time::LogTime;
use fen_base::poll_tick::PollTick;
use fen_net::NodeId;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Maximum age of a usable sample.
const CLOCK_SAMPLE_AGE_MAX: Duration = Duration::from_secs(5);
/// Number of consecutive missed clock samples after which a peer is considered unresponsive. A busy peer may
/// miss a few.
const MISSED_CLOCK_SAMPLES_MAX: u32 = 5;
/// A peer counts as frozen only if another one has responded within this time.
const OTHER_RESPONSE_AGE_MAX: Duration = Duration::from_secs(2);
/// How long a broadcast waits for a frozen peer. The peer still gets the request, because it may have just returned.
const FROZEN_PEER_TIMEOUT: Duration = Duration::from_millis(100);
/// The skew threshold. Clocks synchronised over the network differ by a few milliseconds, so this offset
/// means that one is not synchronised.
pub(super) const CLOCK_SKEW_MAX_NS: i64 = 1_000_000_000;

/// The latest clock sample from a peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClockSample {
    /// The offset of the peer's clock from this node's, in nanoseconds. Positive if the peer is ahead.
    pub(super) peer_clock_offset_ns: i64,
    /// The peer's clock at `sampled_at`. Unlike the offset, it stays valid if this node's clock jumps.
    pub(super) peer_time_ns: u64,
    /// The id of the peer's data directory.
    pub(super) data_dir_id: u64,
    pub(super) sampled_at: Instant,
}

/// The time that the last comparison established. It advances with the monotonic clock.
#[derive(Clone, Copy)]
struct ReferenceTime {
    set_at: Instant,
    time_ns: u64,
    /// Whether peers have agreed with this time, or with an earlier one that it continues without a jump.
    is_confirmed: bool,
}

impl ReferenceTime {
    fn new(time_ns: u64, is_confirmed: bool) -> Self {
        Self { set_at: Instant::now(), time_ns, is_confirmed }
    }

    fn now(self) -> u64 {
        self.time_ns.saturating_add(to_nanoseconds(self.set_at.elapsed()))
    }
}

fn times_agree(left_ns: u64, right_ns: u64) -> bool {
    left_ns.abs_diff(right_ns) <= CLOCK_SKEW_MAX_NS.unsigned_abs()
}

/// Returns the time on which enough clocks agree, if there is one. Overruling the system clock takes more than a
/// simple majority, because a node samples only a part of a large cluster.
fn agreed_time(system_time_ns: u64, mut times_ns: Vec<u64>) -> Option<u64> {
    if times_ns.is_empty() {
        return None;
    }
    times_ns.push(system_time_ns);
    times_ns.sort_unstable();
    let agreeing = |time_ns: u64| times_ns.iter().filter(|other| times_agree(**other, time_ns)).count();
    if agreeing(system_time_ns) * 2 > times_ns.len() {
        return Some(system_time_ns);
    }
    let median_ns = times_ns[times_ns.len() / 2];
    (agreeing(median_ns) * 3 >= times_ns.len() * 2).then_some(median_ns)
}

/// This node's view of its peers' clocks, and its source of timestamps. Cheap to clone.
#[derive(Clone)]
pub struct PeerClockMonitor {
    system_clock: Arc<dyn ProposalClock>,
    samples: Arc<Mutex<BTreeMap<u64, ClockSample>>>,
    /// The number of consecutive missed responses of each peer.
    missed_responses_by_peer: Arc<Mutex<BTreeMap<u64, u32>>>,
    probe_missed: Arc<Notify>,
    /// When any peer last responded to a clock request.
    last_response_at: Arc<Mutex<Option<Instant>>>,
    reference_time: Arc<Mutex<ReferenceTime>>,
    log_time: LogTime,
    poll_tick: PollTick,
}

pub(super) fn to_nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

impl ProposalClock for PeerClockMonitor {
    fn now(&self) -> u64 {
        let now = self.system_clock.now();
        self.time_without_jump(now).filter(|_| !self.system_clock.may_jump()).unwrap_or(now)
    }

    fn may_jump(&self) -> bool {
        self.system_clock.may_jump()
    }

    fn next_log_time(&self) -> u64 {
        self.log_time.next(self.now())
    }
}

impl PeerClockMonitor {
    pub(crate) fn new(system_clock: Arc<dyn ProposalClock>) -> Self {
        let reference_time = ReferenceTime::new(system_clock.now(), false);
        let (samples, missed_responses_by_peer, log_time) = Default::default();
        Self {
            system_clock,
            samples,
            missed_responses_by_peer,
            probe_missed: Arc::default(),
            last_response_at: Arc::default(),
            reference_time: Arc::new(Mutex::new(reference_time)),
            log_time,
            poll_tick: PollTick::new(reference_time.time_ns),
        }
    }

    /// Returns the tick that the node's polling loops share.
    pub fn poll_tick(&self) -> PollTick {
        self.poll_tick
    }

    /// Returns the latest log time known to this node.
    pub fn log_time(&self) -> &LogTime {
        &self.log_time
    }

    /// Returns the system clock's raw value, which may be wrong.
    pub(crate) fn system_time(&self) -> u64 {
        self.system_clock.now()
    }

    /// Returns how far each recently sampled peer is ahead of this node, in milliseconds.
    pub fn peer_offsets_ms(&self) -> BTreeMap<u64, i64> {
        let samples = self.samples.lock();
        let fresh = samples.iter().filter(|(_, samples)| samples.sampled_at.elapsed() < CLOCK_SAMPLE_AGE_MAX);
        fresh.map(|(node, samples)| (*node, samples.peer_clock_offset_ns / 1_000_000)).collect()
    }

    /// Returns the id of a peer's data directory, if the peer was sampled recently.
    pub(crate) fn peer_data_dir_id(&self, node: u64) -> Option<u64> {
        let samples = self.samples.lock();
        samples
            .get(&node)
            .filter(|samples| samples.sampled_at.elapsed() < CLOCK_SAMPLE_AGE_MAX && samples.data_dir_id != 0)
            .map(|samples| samples.data_dir_id)
    }

    /// Returns how far this node is ahead of the median clock, in milliseconds.
    pub(crate) fn offset_from_median_ms(&self) -> i64 {
        let mut all: Vec<i64> = self.peer_offsets_ms().into_values().chain([0]).collect();
        all.sort_unstable();
        // With an even count, take the middle value nearer to this node: two nodes alone cannot tell which is
        // correct.
        let (lower, upper) = (all[(all.len() - 1) / 2], all[all.len() / 2]);
        if lower.abs() < upper.abs() { -lower } else { -upper }
    }

    /// Returns whether this node's clock is skewed relative to a majority of these voters.
    pub(super) fn is_skewed(&self, local: NodeId, voters: &BTreeSet<NodeId>) -> bool {
        let offsets = self.peer_offsets_ms();
        let others = voters.iter().filter(|voter| **voter != local);
        let others: Vec<i64> = others.filter_map(|voter| offsets.get(&voter.0).copied()).collect();
        let threshold_ms = CLOCK_SKEW_MAX_NS / 1_000_000;
        let ahead = others.iter().filter(|offset| **offset > threshold_ms).count();
        let behind = others.iter().filter(|offset| **offset < -threshold_ms).count();
        ahead.max(behind) * 2 > voters.len()
    }

    /// Records new samples and drops those of nodes that have left the cluster.
    pub(super) fn record_samples(
        &self,
        is_member: impl Fn(u64) -> bool,
        new_samples: impl Iterator<Item = (u64, ClockSample)>,
    ) {
        let mut samples = self.samples.lock();
        samples.retain(|node, _| is_member(*node));
        samples.extend(new_samples);
    }

    /// Records whether a peer responded to a clock request.
    pub(super) fn record_probe(&self, node: u64, has_responded: bool) {
        if has_responded {
            *self.last_response_at.lock() = Some(Instant::now());
        }
        let mut missed = self.missed_responses_by_peer.lock();
        let missed = missed.entry(node).or_default();
        *missed = if has_responded { 0 } else { missed.saturating_add(1) };
        if !has_responded {
            self.probe_missed.notify_one();
        }
    }

    /// Waits until a peer misses a clock request, unless one has since the previous call. Only one task may wait.
    pub(super) async fn wait_for_missed_probe(&self) {
        self.probe_missed.notified().await;
    }

    /// Returns whether a peer did not respond to its latest clock request.
    pub fn has_missed_probe(&self, node: u64) -> bool {
        self.missed_responses_by_peer.lock().get(&node).is_some_and(|missed| *missed > 0)
    }

    /// Returns whether a peer has not responded for several seconds. A link that drops all packets breaks no
    /// connection, and is detected only here.
    pub fn is_unresponsive(&self, node: u64) -> bool {
        self.missed_responses_by_peer
            .lock()
            .get(&node)
            .is_some_and(|missed| *missed >= MISSED_CLOCK_SAMPLES_MAX)
    }

    /// Returns whether a peer is unresponsive although another one responds. If none does, the cause may be this node's
    /// own load, and its requests must wait for all peers as usual.
    pub(crate) fn is_frozen(&self, node: u64) -> bool {
        self.is_unresponsive(node)
            && self.last_response_at.lock().is_some_and(|at| at.elapsed() <= OTHER_RESPONSE_AGE_MAX)
    }

    /// Returns how long a broadcast waits for a peer: `usual`, or less if the peer is frozen.
    pub(crate) fn broadcast_timeout(&self, node: u64, usual: Duration) -> Duration {
        if self.is_frozen(node) { usual.min(FROZEN_PEER_TIMEOUT) } else { usual }
    }

    /// Returns whether the system clock differs from the reference time.
    pub(super) fn has_unaccepted_jump(&self) -> bool {
        self.time_without_jump(self.system_clock.now()).is_some()
    }

    /// Returns the reference time if the system clock's value `now` differs from it.
    fn time_without_jump(&self, now: u64) -> Option<u64> {
        let expected = self.reference_time.lock().now();
        (!times_agree(now, expected)).then_some(expected)
    }

    /// Sets the reference time from the recent samples; see the module documentation. `has_peers` is whether the
    /// cluster has other nodes, which could confirm a jump later.
    pub(super) fn update_reference_time(&self, has_peers: bool) {
        let peer_times_ns: Vec<u64> = self
            .samples
            .lock()
            .values()
            .map(|sample| (sample.peer_time_ns, sample.sampled_at.elapsed()))
            .filter(|(_, age)| *age < CLOCK_SAMPLE_AGE_MAX)
            .map(|(time_ns, age)| time_ns.saturating_add(to_nanoseconds(age)))
            .collect();
        let mut reference = self.reference_time.lock();
        let system_time_ns = self.system_clock.now();
        let is_confirmed = reference.is_confirmed && has_peers;
        if let Some(time_ns) = agreed_time(system_time_ns, peer_times_ns) {
            *reference = ReferenceTime::new(time_ns, true);
        } else if !is_confirmed || times_agree(system_time_ns, reference.now()) {
            *reference = ReferenceTime::new(system_time_ns, is_confirmed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::sync::atomic::{AtomicU64, Ordering};

    const HOUR_MS: i64 = 3_600_000;
    const SECOND_NS: u64 = 1_000_000_000;

    #[tokio::test(start_paused = true)]
    async fn broadcast_waits_briefly_for_an_unresponsive_peer_only_while_another_responds() {
        let clocks = PeerClockMonitor::new(Arc::new(ManualClock(AtomicU64::new(0))));
        let usual = Duration::from_secs(2);
        clocks.record_probe(3, true);
        for _ in 0..MISSED_CLOCK_SAMPLES_MAX {
            assert_eq!(clocks.broadcast_timeout(2, usual), usual);
            clocks.record_probe(2, false);
        }
        assert_eq!(clocks.broadcast_timeout(2, usual), FROZEN_PEER_TIMEOUT);
        tokio::time::advance(OTHER_RESPONSE_AGE_MAX * 2).await;
        assert_eq!(clocks.broadcast_timeout(2, usual), usual);
        clocks.record_probe(2, true);
        assert_eq!(clocks.broadcast_timeout(2, usual), usual);
    }

    #[tokio::test]
    async fn missed_probe_ends_one_wait_and_a_response_ends_none() {
        let clocks = PeerClockMonitor::new(Arc::new(ManualClock(AtomicU64::new(0))));
        clocks.record_probe(2, false);
        assert!(clocks.wait_for_missed_probe().now_or_never().is_some());
        clocks.record_probe(2, true);
        assert!(clocks.wait_for_missed_probe().now_or_never().is_none());
    }

    struct ManualClock(AtomicU64);

    impl ProposalClock for ManualClock {
        fn now(&self) -> u64 {
            self.0.load(Ordering::SeqCst)
        }
    }

    fn clocks_with_offsets(offsets_ms: &[(u64, i64)]) -> PeerClockMonitor {
        let clocks = PeerClockMonitor::new(Arc::new(ManualClock(AtomicU64::new(SECOND_NS))));
        for (node, ahead_ms) in offsets_ms {
            let seen = ClockSample {
                peer_clock_offset_ns: ahead_ms * 1_000_000,
                peer_time_ns: SECOND_NS.saturating_add_signed(ahead_ms * 1_000_000),
                data_dir_id: 0,
                sampled_at: Instant::now(),
            };
            clocks.samples.lock().insert(*node, seen);
        }
        clocks
    }

    fn is_skewed_with_offsets(offsets_ms: &[(u64, i64)], voters: u64) -> bool {
        clocks_with_offsets(offsets_ms).is_skewed(NodeId(1), &(1..=voters).map(NodeId).collect())
    }

    #[tokio::test]
    async fn node_contradicted_by_majority_is_skewed() {
        assert!(is_skewed_with_offsets(&[(2, -HOUR_MS), (3, -HOUR_MS)], 3));
        assert!(!is_skewed_with_offsets(&[(2, HOUR_MS), (3, 4)], 3), "a different node is skewed");
        assert!(!is_skewed_with_offsets(&[(2, HOUR_MS)], 2), "two nodes alone cannot decide");
        assert!(!is_skewed_with_offsets(&[(2, HOUR_MS), (3, -HOUR_MS)], 3), "the median node may lead");
        assert!(
            !is_skewed_with_offsets(&[(2, -HOUR_MS), (3, -HOUR_MS)], 5),
            "two of five are not a majority"
        );
        assert!(!is_skewed_with_offsets(&[(2, 400), (3, 400)], 3));
        assert_eq!(
            clocks_with_offsets(&[(2, -HOUR_MS), (3, -HOUR_MS + 6)]).offset_from_median_ms(),
            HOUR_MS - 6
        );
        assert_eq!(clocks_with_offsets(&[(2, 3), (3, -HOUR_MS)]).offset_from_median_ms(), 0);
    }

    /// Sets the system clock, samples the peers' clocks, and returns the node's time after that comparison. All times are in
    /// seconds. Earlier samples are dropped.
    fn compare(
        (system_clock, clocks): &(Arc<ManualClock>, PeerClockMonitor),
        own: u64,
        peers: &[u64],
    ) -> u64 {
        system_clock.0.store(own * SECOND_NS, Ordering::SeqCst);
        let sample = |seconds: &u64| ClockSample {
            peer_clock_offset_ns: 0,
            peer_time_ns: seconds * SECOND_NS,
            data_dir_id: 0,
            sampled_at: Instant::now(),
        };
        clocks.record_samples(|_| false, (2_u64..).zip(peers.iter().map(sample)));
        clocks.update_reference_time(true);
        clocks.now() / SECOND_NS
    }

    fn node_started_at(seconds: u64) -> (Arc<ManualClock>, PeerClockMonitor) {
        let system_clock = Arc::new(ManualClock(AtomicU64::new(seconds * SECOND_NS)));
        (system_clock.clone(), PeerClockMonitor::new(system_clock))
    }

    #[tokio::test(start_paused = true)]
    async fn clock_jump_applies_once_accepted() {
        for jumped_ns in [SECOND_NS, 9_000 * SECOND_NS] {
            let (system_clock, clocks) = node_started_at(5_000);
            tokio::time::advance(Duration::from_secs(2)).await;
            system_clock.0.store(jumped_ns, Ordering::SeqCst);
            assert_eq!(clocks.now(), 5_002 * SECOND_NS, "time advances from its previous value");
            clocks.update_reference_time(false);
            assert_eq!(clocks.now(), jumped_ns, "a node without peers accepts any jump");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn clock_jump_needs_a_majority() {
        for jumped in [1_000, 9_000] {
            let node = node_started_at(5_000);
            assert_eq!(compare(&node, 5_000, &[5_000, 5_000]), 5_000);
            assert_eq!(compare(&node, jumped, &[5_000, 5_000]), 5_000);
            assert_eq!(compare(&node, jumped, &[5_000]), 5_000, "one peer is down");
            assert_eq!(compare(&node, jumped, &[]), 5_000, "no peer responds");
            assert_eq!(compare(&node, jumped, &[jumped, 5_000]), jumped);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn node_that_starts_with_a_wrong_clock_uses_the_time_of_its_peers() {
        for wrong in [1_000, 9_000] {
            let node = node_started_at(wrong);
            assert_eq!(compare(&node, wrong, &[5_000]), wrong, "two nodes alone cannot decide");
            assert_eq!(compare(&node, wrong, &[5_000, 5_000]), 5_000);
            assert_eq!(node.1.next_log_time(), 5_000 * SECOND_NS);
            assert_eq!(compare(&node, wrong, &[5_000]), 5_000, "one peer is down");
            let alone = node_started_at(wrong);
            assert_eq!(compare(&alone, 5_000, &[]), 5_000, "an unconfirmed time is not kept");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn narrow_majority_does_not_overrule_a_steady_clock() {
        let node = node_started_at(5_000);
        assert_eq!(compare(&node, 5_000, &[5_000, 9_000, 9_000, 9_000]), 5_000);
    }
}
