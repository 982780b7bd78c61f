//! Compares this node's clock with its peers' every second, and prevents the node from leading while its
//! clock is skewed (`clocks.rs`). The same probes detect unresponsive peers and collect their disk reports.
//!
//! A node probes the nodes that share a shard with it in every round, and the others in rotation, so its cost does not
//! grow with the cluster. The directory's voters, which may have to run the balancer, rotate faster, so that they always
//! have a usable sample of every node. Other nodes probe one of those voters in each round, and all of them before they
//! accept a jump of their own clock.

use super::clocks::{CLOCK_SKEW_MAX_NS, ClockSample, PeerClockMonitor, to_nanoseconds};
use super::disk_reports::PeerDiskReports;
use super::router::ShardRouter;
use fen_net::NodeId;
use fen_raft::Replica;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// Interval between comparisons.
const CLOCK_COMPARE_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a peer to report its clock.
const PEER_CLOCK_TIMEOUT: Duration = Duration::from_millis(400);
/// The limit of that timeout if a long election timeout allows for slow nodes. A missed probe causes further probes, searches for
/// a relay and reconciler rounds, which would keep a busy cluster overloaded.
const PEER_CLOCK_TIMEOUT_MAX: Duration = Duration::from_secs(1);
/// The number of peers that are probed in rotation in each round.
const ROTATING_PEERS_PER_ROUND: usize = 1;
/// The directory's voters probe at least this many in each round, and every peer within [`VOTER_ROTATION_ROUNDS`].
const VOTER_ROTATING_PEERS_MIN: usize = 8;
const VOTER_ROTATION_ROUNDS: usize = 3;

/// Returns the peers to probe in a round: those that `is_watched` selects, and the next few of the others.
fn peers_to_probe_in_round(
    peers: &[u64],
    round: usize,
    is_directory_voter: bool,
    is_watched: impl Fn(u64) -> bool,
) -> BTreeSet<u64> {
    let (watched, others): (Vec<u64>, Vec<u64>) = peers.iter().partition(|peer| is_watched(**peer));
    let count = if is_directory_voter {
        others.len().div_ceil(VOTER_ROTATION_ROUNDS).max(VOTER_ROTATING_PEERS_MIN)
    } else {
        ROTATING_PEERS_PER_ROUND
    };
    let first = round.wrapping_mul(count).checked_rem(others.len()).unwrap_or(0);
    watched.iter().chain(others.iter().cycle().skip(first).take(count)).copied().collect()
}

/// Returns the directory's voters that a node probes in a round if it is not one of them: each at least once within
/// [`VOTER_ROTATION_ROUNDS`].
fn voters_to_probe_in_round(voters: BTreeSet<NodeId>, round: usize) -> BTreeSet<NodeId> {
    voters.into_iter().skip(round % VOTER_ROTATION_ROUNDS).step_by(VOTER_ROTATION_ROUNDS).collect()
}

/// Returns the sample for a peer's response to a request that was sent at `local_time_ns`. Returns `None` if the peer
/// reports no clock or the round trip was too long.
fn clock_sample(
    local_time_ns: u64,
    round_trip: Duration,
    peer_clock_ns: u64,
    data_dir_id: u64,
) -> Option<ClockSample> {
    // The timeout does not bound the round trip: a node that was paused finds the responses waiting. They would all have
    // the same error, and overrule its correct clock.
    let round_trip_ns = to_nanoseconds(round_trip);
    if peer_clock_ns == 0 || round_trip_ns > CLOCK_SKEW_MAX_NS.unsigned_abs() {
        return None;
    }
    // The peer read its clock at some point during the round trip. Assume the midpoint.
    let one_way_ns = round_trip_ns / 2;
    let offset_ns = i128::from(peer_clock_ns) - i128::from(local_time_ns.saturating_add(one_way_ns));
    Some(ClockSample {
        peer_clock_offset_ns: i64::try_from(offset_ns).unwrap_or(i64::MAX),
        peer_time_ns: peer_clock_ns.saturating_add(one_way_ns),
        data_dir_id,
        sampled_at: Instant::now(),
    })
}

/// Compares this node's clock with its peers' before it serves any request, because it may have started with a wrong one.
pub async fn compare_clocks_at_startup(router: &ShardRouter) {
    compare_peer_clocks(router.clocks(), router, &PeerDiskReports::default(), 0).await;
}

/// Compares this node's clock with those of this round's peers, and updates its reference time. Returns whether all of them responded.
async fn compare_peer_clocks(
    clocks: &PeerClockMonitor,
    router: &ShardRouter,
    disk_reports: &PeerDiskReports,
    round: usize,
) -> bool {
    let (directory, local) = (router.directory(), router.node());
    let mut watched = router.directory_group().map_or_default(|group| group.status().voters);
    let is_directory_voter = watched.is_empty() || watched.contains(&local);
    if !is_directory_voter && !clocks.has_unaccepted_jump() {
        watched = voters_to_probe_in_round(watched, round);
    }
    for proposer in router.proposers() {
        let status = proposer.group().status();
        watched.extend(status.voters.into_iter().chain(status.learners));
    }
    let peers: Vec<u64> = directory.nodes.keys().copied().filter(|id| *id != local.0).collect();
    let selected = peers_to_probe_in_round(&peers, round, is_directory_voter, |peer| {
        watched.contains(&NodeId(peer)) || clocks.has_missed_probe(peer)
    });
    let has_peers = !peers.is_empty();
    let timeout = router.timing().slow_response_timeout(PEER_CLOCK_TIMEOUT).min(PEER_CLOCK_TIMEOUT_MAX);
    let peers = directory.nodes.iter().filter(|(id, _)| selected.contains(id));
    let request = peers.map(|(id, entry)| async {
        let (sent_at, local_time) = (Instant::now(), clocks.system_time());
        let request = router.probe_node(NodeId(*id), &entry.peer_address);
        // Do not wait for an unresponsive peer: the others must be sampled every second.
        let response = tokio::time::timeout(timeout, request).await.ok().and_then(Result::ok);
        clocks.record_probe(*id, response.is_some());
        let (response, disk) = response?;
        disk_reports.record(*id, disk);
        Some((*id, clock_sample(local_time, sent_at.elapsed(), response.clock, response.folder)?))
    });
    let samples = join_all(request).await;
    clocks.record_samples(|node| directory.nodes.contains_key(&node), samples.into_iter().flatten());
    clocks.update_reference_time(has_peers);
    !selected.iter().any(|peer| clocks.has_missed_probe(*peer))
}

/// Compares clocks until the node stops, and prevents it from leading while its clock is skewed.
pub async fn monitor_clock_skew(router: ShardRouter, disk_reports: PeerDiskReports) {
    let clocks = router.clocks().clone();
    let mut was_skewed = false;
    // Nodes start at different positions of the rotation, so that they do not all probe the same peer at once.
    let mut round = usize::try_from(router.node().0).unwrap_or(0);
    loop {
        // A longer timeout must not slow the rounds, or an unresponsive peer would let the samples of the others expire.
        let next_round_at_latest = Instant::now() + PEER_CLOCK_TIMEOUT + CLOCK_COMPARE_INTERVAL;
        let have_all_responded = compare_peer_clocks(&clocks, &router, &disk_reports, round).await;
        round = round.wrapping_add(1);
        let mut is_skewed = false;
        for replica in router.replicas() {
            is_skewed |= step_down_if_skewed(&clocks, router.node(), &replica).await;
        }
        if is_skewed != was_skewed {
            let ahead_ms = clocks.offset_from_median_ms();
            if is_skewed {
                tracing::error!(
                    ahead_ms,
                    "this node's clock differs significantly from most peers: it will not lead any \
                     group until the clock is corrected"
                );
            } else {
                tracing::info!(ahead_ms, "this node's clock agrees with its peers again: it may lead");
            }
            was_skewed = is_skewed;
        }
        // An early round after a missed probe would shorten the time that a busy peer has to respond.
        let next_round = if have_all_responded {
            clocks.poll_tick().whole_second_deadline(CLOCK_COMPARE_INTERVAL)
        } else {
            Instant::now() + CLOCK_COMPARE_INTERVAL
        };
        tokio::time::sleep_until(next_round.min(next_round_at_latest)).await;
    }
}

/// Returns whether this node's clock is skewed relative to a group's voters. If so, the node does not stand
/// for election and transfers any leadership.
async fn step_down_if_skewed(clocks: &PeerClockMonitor, local: NodeId, group: &Replica) -> bool {
    let status = group.status();
    let is_skewed = clocks.is_skewed(local, &status.voters);
    group.set_election_enabled(!is_skewed);
    if is_skewed && status.is_leader {
        let offsets = clocks.peer_offsets_ms();
        // This node's clock is the skewed one, so a voter with a large offset from it belongs to the majority.
        let has_correct_clock =
            |node: &NodeId| offsets.get(&node.0).is_some_and(|ms| ms.abs() > CLOCK_SKEW_MAX_NS / 1_000_000);
        let voters = status
            .lag_entries_by_replica
            .iter()
            .filter(|(node, _)| status.voters.contains(node) && has_correct_clock(node));
        if let Some((to, _)) = voters.min_by_key(|(_, lag)| **lag) {
            let transferred = group.transfer_leadership(*to).await.is_ok();
            tracing::warn!(
                group = group.id().0,
                to = to.0,
                handed_over = transferred,
                "clock skew on this node: transferring leadership to another replica"
            );
        }
    }
    is_skewed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_that_is_read_after_a_pause_yields_no_sample() {
        let sample = |round_trip_ms| {
            clock_sample(5_000_000_000, Duration::from_millis(round_trip_ms), 5_001_000_000, 0)
                .map(|sample| (sample.peer_clock_offset_ns, sample.peer_time_ns))
        };
        assert_eq!(sample(2), Some((0, 5_002_000_000)));
        assert_eq!(sample(3_000), None);
    }

    #[test]
    fn probes_per_round_are_bounded_and_reach_every_peer() {
        for nodes in [0, 3, 4, 5, 24, 100] {
            let peers: Vec<u64> = (1..=nodes).collect();
            let mut reached = BTreeSet::new();
            for round in 7..7 + peers.len().div_ceil(ROTATING_PEERS_PER_ROUND) {
                let selected = peers_to_probe_in_round(&peers, round, false, |peer| peer <= 3);
                assert!(selected.len() <= 3 + ROTATING_PEERS_PER_ROUND);
                assert!(peers.iter().take(3).all(|peer| selected.contains(peer)));
                reached.extend(selected);
            }
            assert!(reached.iter().eq(&peers));
        }
    }

    #[test]
    fn other_nodes_probe_each_directory_voter_once_in_three_rounds() {
        for count in [1, 3, 5] {
            let voters: BTreeSet<NodeId> = (1..=count).map(NodeId).collect();
            let mut probed: Vec<NodeId> =
                (7..10).flat_map(|round| voters_to_probe_in_round(voters.clone(), round)).collect();
            probed.sort_unstable();
            assert!(probed.iter().eq(&voters));
        }
    }

    #[test]
    fn directory_voters_reach_every_peer_in_three_rounds() {
        for nodes in [0, 3, 11, 12, 24, 100] {
            let peers: Vec<u64> = (1..=nodes).collect();
            let rounds =
                (7..10).flat_map(|round| peers_to_probe_in_round(&peers, round, true, |peer| peer <= 3));
            assert!(rounds.collect::<BTreeSet<u64>>().iter().eq(&peers));
        }
    }
}
