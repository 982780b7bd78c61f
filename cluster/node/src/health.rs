//! Determines whether the cluster can currently make progress, from this node's point of view, by having each
//! group commit something.
//!
//! This check backs `/readyz` (`readiness.rs`), the alerting metrics and `fen cluster status`. Knowing a
//! leader is not enough: it may have just lost its quorum, or be waiting for disk space. So a shard commits
//! an entry that only advances time, and the directory confirms its leader with a quorum. The check runs at
//! most once a second, however many callers there are.

use super::clocks::PeerClockMonitor;
use super::disk_monitor::{DiskMonitor, read_disk_usage};
use super::disk_reports::{DISK_STALL_THRESHOLD, DiskUsage};
use super::memory::resident_memory_bytes;
use crate::NodeContext;
use crate::restorable::Restorability;
use bytes::Bytes;
use fen_api::cluster_status::encode_rejected_node;
use fen_api::cluster_status::replica_stopped_prefix;
use fen_api::findings::{Finding, FindingCode};
use fen_api::wire;
use fen_base::clock::ProposalClock as _;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_net::{Credentials, NodeId};
use fen_raft::GroupId;
use fen_shard::kind;
use futures_util::future::join_all;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// How long a probe result is cached.
const HEALTH_CACHE_TTL: Duration = Duration::from_secs(1);
/// A group that has not committed within this time is reported as unable to commit.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long to wait for the file system to report its free space.
const DISK_USAGE_TIMEOUT: Duration = Duration::from_millis(250);

/// The cached probe result, and the location of this node's data and certificate.
#[derive(Default)]
pub struct HealthProbeState {
    cached_group_health: Mutex<Option<(Instant, Vec<wire::RaftGroupHealth>)>>,
    /// The state of the last backup and of the log archive.
    pub(crate) restorability: Restorability,
    host_resources: Option<HostResources>,
    /// The free and total bytes that the file system last reported.
    last_disk_usage: Arc<Mutex<Option<(u64, u64)>>>,
    /// Held while the file system is queried, so that a hung one occupies only one thread.
    disk_usage_query_lock: Arc<Mutex<()>>,
    disk_monitor: DiskMonitor,
}

/// Host resources of a node. Absent in a simulation.
pub struct HostResources {
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// The node's current certificate.
    pub credentials: Option<Credentials>,
}

impl HealthProbeState {
    /// Returns the node's certificate and trust settings, or `None` in plaintext mode.
    pub fn tls_credentials(&self) -> Option<&Credentials> {
        self.host_resources.as_ref()?.credentials.as_ref()
    }

    /// Creates the state. Without host resources, the host is not probed.
    pub fn from_host_resources(host_resources: Option<HostResources>) -> Self {
        let disk_usage = host_resources.as_ref().and_then(|host| read_disk_usage(&host.data_dir));
        Self {
            restorability: Restorability::open(host_resources.as_ref().map(|host| &*host.data_dir)),
            host_resources,
            last_disk_usage: Arc::new(Mutex::new(disk_usage)),
            ..Self::default()
        }
    }

    /// Returns the free and total bytes of the disk that holds the node's data, or the last known values if its file
    /// system does not respond.
    pub(crate) async fn free_and_total_disk_bytes(&self) -> Option<(u64, u64)> {
        let data_dir = self.host_resources.as_ref()?.data_dir.clone();
        let query = async {
            let guard = self.disk_usage_query_lock.clone().lock_owned().await;
            let last = self.last_disk_usage.clone();
            // The thread stores the result, so that a query that outlasts the timeout still updates the values.
            let read = move || {
                let usage = read_disk_usage(&data_dir);
                *last.blocking_lock() = usage;
                drop(guard);
            };
            tokio::task::spawn_blocking(read).await
        };
        let _result = tokio::time::timeout(DISK_USAGE_TIMEOUT, query).await;
        *self.last_disk_usage.lock().await
    }
}

impl NodeContext {
    /// Returns which groups can commit, and the state of this node's host.
    pub async fn probe_health(&self) -> wire::HealthReply {
        self.health_with_findings().await.0
    }

    /// Like [`Self::probe_health`], and also returns the reply's `refusals` (peers that reject this node) and
    /// `refused` (peers that this node rejects) as findings with codes.
    pub async fn health_with_findings(&self) -> (wire::HealthReply, Vec<Finding>) {
        let groups = {
            // Concurrent callers wait for the lock and get the same result.
            let mut cached = self.health_probe.cached_group_health.lock().await;
            match &*cached {
                Some((at, groups)) if at.elapsed() < HEALTH_CACHE_TTL => groups.clone(),
                Some(_) | None => {
                    let groups = self.probe_groups().await;
                    *cached = Some((Instant::now(), groups.clone()));
                    groups
                }
            }
        };
        let (disk_free_bytes, disk_bytes) =
            self.health_probe.free_and_total_disk_bytes().await.unwrap_or_default();
        let host = self.health_probe.host_resources.as_ref();
        let now = jiff::Timestamp::now().as_second();
        let expires_at = host.and_then(|host| host.credentials.as_ref()?.expires_at());
        let exclusions = [self.group_exclusion_findings(), self.blocked_replica_findings()].concat();
        let rejected_peers = self.shard_router.rejected_peers().into_iter().map(|(node, _, reason)| {
            Finding::new(FindingCode::PeerRejectedByThisNode, encode_rejected_node(node, reason))
                .on_node(node)
        });
        let rejected_peers: Vec<Finding> = rejected_peers.collect();
        let messages = |findings: &[Finding]| -> Vec<String> {
            findings.iter().map(|finding| finding.message.clone()).collect()
        };
        let reply = wire::HealthReply {
            node: self.node_id.0,
            groups,
            disk_free_bytes,
            disk_bytes,
            clock_ahead_ms: reported_clock_offset_ms(self.shard_router.clocks()),
            certificate_days: expires_at
                .map(|expires_at| i32::try_from((expires_at - now) / 86_400).unwrap_or(i32::MAX)),
            refusals: messages(&exclusions),
            memory_bytes: resident_memory_bytes(),
            refused: messages(&rejected_peers),
            ..self.restorability_health()
        };
        (reply, [exclusions, rejected_peers].concat())
    }

    /// Returns why this node does not take part in its groups: peers that reject it, stopped replicas and a stalled disk.
    pub(super) fn group_exclusion_findings(&self) -> Vec<Finding> {
        let directory = self.shard_router.directory();
        // Ignore rejections from nodes of other clusters, which may have been probed for joining. Keep those that
        // indicate a lost disk: this node then has no cluster directory, or the peer reports a different data
        // directory.
        let rejections = self.shard_router.rejections_by_peers().into_iter().filter(|(node, _)| {
            !directory.is_initialised()
                || directory.nodes.contains_key(node)
                || self.shard_router.is_data_dir_rejected_by(*node)
        });
        let rejections = rejections.map(|(node, reason)| {
            Finding::new(FindingCode::RejectedByPeer, format!("rejected by node {node}: {reason}"))
                .on_node(node)
        });
        let stopped = self.stopped_replicas().into_iter().map(|(group, reason)| {
            let finding = Finding::new(
                FindingCode::ReplicaStopped,
                format!("{}: {reason}", replica_stopped_prefix(group)),
            );
            finding.on_node(self.node_id.0).in_shard(group)
        });
        let pending = self.pending_log_write_time();
        let stalled = (pending >= DISK_STALL_THRESHOLD).then(|| {
            let message = format!(
                "a log write has been waiting for the disk for {} s: see ops/runbooks/FenLogWritesSlow.md",
                pending.as_secs()
            );
            Finding::new(FindingCode::DiskStalled, message).on_node(self.node_id.0)
        });
        rejections.chain(stopped).chain(stalled).collect()
    }

    /// Returns the replicas that cannot start, are waiting for archived history or have an unreadable page. They do not
    /// make the node unready: an unavailable bucket blocks a shard on all its nodes, which still serve the other shards.
    fn blocked_replica_findings(&self) -> Vec<Finding> {
        let (directory, node) = (self.shard_router.directory(), self.node_id.0);
        let assigned = directory.all_shard_entries().filter(|shard| shard.replica_nodes.contains(&node));
        let findings = assigned.filter_map(|shard| {
            let failures = self.shard_router.failed_command_registry().for_shard(shard.group);
            let reason = failures.blocked_reason().or_else(|| failures.page_error())?;
            let finding =
                Finding::new(FindingCode::ReplicaBlocked, format!("shard {} {reason}", shard.group));
            Some(finding.on_node(node).in_shard(shard.group))
        });
        findings.collect()
    }

    /// Returns the last measurement of this node's disk, without waiting for the file system. A simulation has none.
    pub(crate) fn measured_disk_usage(&self) -> Option<DiskUsage> {
        let host = self.health_probe.host_resources.as_ref()?;
        self.health_probe.disk_monitor.usage(&host.data_dir, &self.shard_router.directory(), self.node_id.0)
    }

    /// Returns how long the current log write has been waiting for a disk that is not full.
    pub fn pending_log_write_time(&self) -> Duration {
        self.shard_router.directory_group().map_or(Duration::ZERO, |group| group.pending_log_write_time())
    }

    /// Explains why a node without a cluster directory serves no requests. A node that has lost its disk must
    /// not bootstrap a second cluster.
    pub(crate) fn uninitialised_reason(&self) -> String {
        match self.shard_router.rejections_by_peers().into_iter().next() {
            Some((peer, reason)) => format!("node {peer} rejects this node: {reason}"),
            None => "this node does not belong to any cluster. If it used to, its data directory is lost or \
                 not mounted: start its peers, which will report what to do. Initialise only a cluster \
                 that has never run: fen cluster init"
                .to_owned(),
        }
    }

    /// Returns the groups whose replica on this node has stopped, with the reasons.
    pub fn stopped_replicas(&self) -> Vec<(u32, String)> {
        let replicas = self.shard_router.replicas().into_iter();
        let mut stopped: Vec<(u32, String)> =
            replicas.filter_map(|replica| Some((replica.id().0, replica.status().stop_reason?))).collect();
        stopped.sort();
        stopped
    }

    async fn probe_groups(&self) -> Vec<wire::RaftGroupHealth> {
        let directory = self.shard_router.directory();
        let deadline = Instant::now() + PROBE_TIMEOUT;
        let probes = directory.shards.iter().map(|shard| async move {
            let request = PeerRequest::SubmitCommand(PackedCommand { kind: kind::PULSE, body: Bytes::new() });
            let result =
                self.shard_router.request_from_leader(GroupId(shard.group), &request, deadline).await;
            let time_ahead_ms = self.time_ahead_ms(GroupId(shard.group), deadline).await;
            let result = result.and_then(|response| self.check_direct_link(response.leader));
            wire::RaftGroupHealth { time_ahead_ms, ..to_group_health(shard.group, result) }
        });
        let directory_status = async {
            if !directory.is_initialised() {
                return None;
            }
            Some(to_group_health(
                0,
                self.shard_router
                    .request_from_directory_leader(&PeerRequest::ReadIndex, deadline)
                    .await
                    .map(|_| ()),
            ))
        };
        let (directory_status, mut groups) = tokio::join!(directory_status, join_all(probes));
        groups.splice(0..0, directory_status);
        groups
    }

    /// Fails if requests to a shard's leader are relayed. They succeed, but the broken link must be reported, and nothing
    /// else reports it on a node without a replica of the shard.
    fn check_direct_link(&self, leader: NodeId) -> Result<(), ServeError> {
        let Some(relay) = self.shard_router.relay_to(leader) else { return Ok(()) };
        Err(ServeError::peer_unreachable(format!(
            "the link from {} to the leader, {leader}, is down; {relay} relays its requests",
            self.node_id
        )))
    }

    /// Returns how far a shard's ledger time is ahead of this node's time, or zero if the node has no
    /// replica of the shard.
    async fn time_ahead_ms(&self, group: GroupId, deadline: Instant) -> u64 {
        let Some(proposer) = self.shard_router.proposer(group) else { return 0 };
        let clock = proposer.group().read_local(|machine| machine.shard().book().clock().get());
        let Ok(Ok(clock)) = tokio::time::timeout_at(deadline, clock).await else { return 0 };
        lead_over_node_time_ms(clock, self.shard_router.clocks())
    }
}

/// Returns how far a timestamp is ahead of the node's time. The system clock is not used directly, because it may be
/// behind the peers'.
fn lead_over_node_time_ms(timestamp_ns: u64, clocks: &PeerClockMonitor) -> u64 {
    timestamp_ns.saturating_sub(clocks.now()) / 1_000_000
}

/// Returns how far the system clock is ahead of most other nodes. Two clocks have no majority, so a node that reaches
/// only one peer reports its offset from that peer.
fn reported_clock_offset_ms(clocks: &PeerClockMonitor) -> i64 {
    let offsets_ms: Vec<i64> = clocks.peer_offsets_ms().into_values().collect();
    if let [peer_ahead_ms] = offsets_ms[..] { -peer_ahead_ms } else { clocks.offset_from_median_ms() }
}

fn to_group_health(group: u32, result: Result<(), ServeError>) -> wire::RaftGroupHealth {
    let error = match result {
        // A busy group is still making progress.
        Ok(()) | Err(ServeError::Busy) => String::new(),
        Err(ServeError::ShardUnavailable { reason, .. }) => reason.message,
        Err(
            error @ (ServeError::DiskFull(_)
            | ServeError::NotLeader(_)
            | ServeError::InvalidRequest(_)
            | ServeError::Forbidden(_)
            | ServeError::NeedsApproval(_)
            | ServeError::AwaitingApproval { .. }
            | ServeError::Unavailable(_)),
        ) => error.to_string(),
    };
    wire::RaftGroupHealth { group, fault: error, time_ahead_ms: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clocks::ClockSample;
    use fen_base::clock::ProposalClock;
    use futures_util::FutureExt as _;

    const SECOND_NS: u64 = 1_000_000_000;
    const SYSTEM_TIME_NS: u64 = 5_000 * SECOND_NS;

    struct FixedClock;

    impl ProposalClock for FixedClock {
        fn now(&self) -> u64 {
            SYSTEM_TIME_NS
        }
    }

    fn clocks_with_peers_ahead_by(seconds: &[i64]) -> PeerClockMonitor {
        let clocks = PeerClockMonitor::new(Arc::new(FixedClock));
        let sample = |seconds: &i64| ClockSample {
            peer_clock_offset_ns: seconds * 1_000_000_000,
            peer_time_ns: SYSTEM_TIME_NS.saturating_add_signed(seconds * 1_000_000_000),
            data_dir_id: 0,
            sampled_at: Instant::now(),
        };
        clocks.record_samples(|_| true, (2_u64..).zip(seconds.iter().map(sample)));
        clocks.update_reference_time(true);
        clocks
    }

    #[tokio::test(start_paused = true)]
    async fn node_with_one_responding_peer_reports_its_offset_from_that_peer() {
        let offset_ms = |peers: &[i64]| reported_clock_offset_ms(&clocks_with_peers_ahead_by(peers));
        assert_eq!(offset_ms(&[30]), -30_000);
        assert_eq!(offset_ms(&[-30]), 30_000);
        assert_eq!(offset_ms(&[30, 0]), 0, "a third clock shows that the peer is wrong");
        assert_eq!(offset_ms(&[]), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn timestamps_are_compared_with_the_corrected_clock() {
        let clocks = clocks_with_peers_ahead_by(&[30, 30]);
        assert_eq!(reported_clock_offset_ms(&clocks), -30_000, "the system clock is still reported");
        assert_eq!(lead_over_node_time_ms(SYSTEM_TIME_NS + 30 * SECOND_NS, &clocks), 0);
        assert_eq!(lead_over_node_time_ms(SYSTEM_TIME_NS + 32 * SECOND_NS, &clocks), 2_000);
    }

    #[tokio::test(start_paused = true)]
    async fn last_disk_usage_is_reported_while_a_query_hangs() {
        let host = HostResources { data_dir: std::env::temp_dir(), credentials: None };
        let probe = HealthProbeState::from_host_resources(Some(host));
        *probe.last_disk_usage.lock().await = Some((1, 2));
        let hung_query = probe.disk_usage_query_lock.lock().await;
        assert_eq!(probe.free_and_total_disk_bytes().await, Some((1, 2)));
        drop(hung_query);
        assert!(probe.free_and_total_disk_bytes().await.is_some_and(|(_, total)| total > 2));
    }

    #[tokio::test]
    async fn query_that_outlasts_its_caller_updates_the_disk_usage() {
        let host = HostResources { data_dir: std::env::temp_dir(), credentials: None };
        let probe = HealthProbeState::from_host_resources(Some(host));
        *probe.last_disk_usage.lock().await = Some((1, 2));
        let _abandoned = probe.free_and_total_disk_bytes().now_or_never();
        let _finished = probe.disk_usage_query_lock.lock().await;
        assert!(probe.last_disk_usage.lock().await.is_some_and(|(_, total)| total > 2));
    }
}
