//! Excludes a node that runs on an outdated copy of its own disk.
//!
//! A node restored from a machine image has lost what it acknowledged after the image was taken. Its peers
//! remember its start count, its committed entries and its votes, and report them in every hello (`fen_net`'s
//! `stale_disk.rs`). A node therefore contacts its peers before starting its groups. If it learns later that
//! its disk is outdated, it stops its groups, notifies all peers and shuts down.
//!
//! **Limit.** If no reachable peer has newer information, an outdated copy is treated as current.

use super::identity::DataDirectoryIdentity;
use super::router::ShardRouter;
use fen_base::error::NodeError;
use fen_base::peer_request::PeerRequest;
use fen_net::{
    DiskHistory, Incarnation, Link, LinkPool, NetError, NodeId, NodeStart, ObservedDiskState, StreamKind,
};
use fen_raft::{Executor, GroupId, LocalLogsView};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// How long a starting node tries to reach a peer that is not running. After a power outage all nodes may be
/// starting at once.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a starting node tries to reach a peer that may be running: one that is busy, or that still considers
/// this node's previous start to be current.
const BUSY_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(300);
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// A node's records about its own disk and those of its peers.
pub struct DiskIdentityRecords {
    incarnation: Incarnation,
    process_start_count: u64,
    process_start_ids: Vec<u64>,
    observed_log_states: LocalLogsView,
    latest_start_by_peer: Mutex<BTreeMap<u64, NodeStart>>,
    change_notifier: Notify,
    identity_file: Mutex<DataDirectoryIdentity>,
}

impl fmt::Debug for DiskIdentityRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DiskRecords(start {})", self.process_start_count)
    }
}

impl DiskIdentityRecords {
    /// Creates the records of a data directory.
    pub fn new(identity: DataDirectoryIdentity, observed_log_states: LocalLogsView) -> Self {
        Self {
            incarnation: identity.incarnation,
            process_start_count: identity.start_number,
            process_start_ids: identity.process_start_ids.clone(),
            observed_log_states,
            latest_start_by_peer: Mutex::new(identity.latest_start_by_peer.clone()),
            change_notifier: Notify::new(),
            identity_file: Mutex::new(identity),
        }
    }

    /// Returns the ids of the data directory and of this start.
    pub fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Persists the observed starts of peers until the node stops. The pages are preallocated, so this works
    /// on a full disk.
    pub(crate) async fn persist_peer_starts(self: Arc<Self>, executor: Executor) {
        loop {
            self.change_notifier.notified().await;
            let records = self.clone();
            let write = move || {
                let peers = records.latest_start_by_peer.lock().clone();
                records.identity_file.lock().write_peer_starts(peers)
            };
            if let Err(error) = executor.run_blocking(write).await.flatten() {
                tracing::warn!(%error, "failed to persist the latest starts of peers");
            }
        }
    }
}

impl DiskHistory for DiskIdentityRecords {
    fn start_number(&self) -> u64 {
        self.process_start_count
    }

    fn observed(&self, peer: NodeId) -> ObservedDiskState {
        let start = self.latest_start_by_peer.lock().get(&peer.0).copied();
        ObservedDiskState {
            latest_node_start: start.unwrap_or_default(),
            raft_log_states: self.observed_log_states.observed_logs(peer),
        }
    }

    fn record_peer_start(&self, peer: NodeId, start: NodeStart) {
        let previous = self.latest_start_by_peer.lock().insert(peer.0, start);
        if previous != Some(start) {
            self.change_notifier.notify_one();
        }
    }

    fn describe_state_missing_from_disk(&self, seen: &ObservedDiskState) -> Option<String> {
        if seen.latest_node_start.data_dir_id != self.incarnation.data_dir_id {
            return None;
        }
        let starts_ago = self.process_start_count.checked_sub(seen.latest_node_start.start_counter);
        let recorded = starts_ago.map(|starts_ago| {
            usize::try_from(starts_ago).ok().and_then(|starts_ago| self.process_start_ids.get(starts_ago))
        });
        let is_missing = match recorded {
            _ if self.process_start_count == 0 => false,
            None => true,
            // A start that is older than all retained starts is assumed to have been on this disk.
            Some(start) => start.is_some_and(|start| *start != seen.latest_node_start.nonce),
        };
        if is_missing {
            return Some(format!(
                "a later start of it, number {}, that is not recorded on this disk",
                seen.latest_node_start.start_counter
            ));
        }
        seen.raft_log_states.iter().find_map(|log| self.observed_log_states.describe_missing_log_state(log))
    }
}

/// Returns all other nodes in the cluster directory, with their addresses.
fn peer_addresses(router: &ShardRouter) -> Vec<(NodeId, String)> {
    let directory = router.directory();
    let others = directory.nodes.iter().filter(|(node, _)| **node != router.node().0);
    others.map(|(node, entry)| (NodeId(*node), entry.peer_address.clone())).collect()
}

/// The result of a handshake attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HandshakeResult {
    /// Both nodes have exchanged their observations.
    Completed,
    /// The connection failed or was rejected.
    NoConnection,
    /// The peer did not respond.
    NoResponse,
}

/// Performs one handshake by sending a request that any node can serve.
async fn attempt_handshake(link: &Link) -> HandshakeResult {
    match fen_raft::forward_to_leader(
        link,
        GroupId::DIRECTORY,
        PeerRequest::GetSupportedVersions.encode(),
        ATTEMPT_TIMEOUT,
    )
    .await
    {
        // A request can be rejected only after the handshake has succeeded.
        Ok(_) | Err(NetError::Rejected(_) | NetError::Overloaded) => HandshakeResult::Completed,
        Err(NetError::Timeout { .. }) => HandshakeResult::NoResponse,
        Err(_) => HandshakeResult::NoConnection,
    }
}

/// Retries the handshake with a peer until it succeeds or times out. A peer that may be running gets a longer
/// timeout.
async fn handshake_with_retry(links: &LinkPool, node: NodeId, link: Link) {
    let (stale, started) = (links.handshake_context().subscribe_to_stale_disk(), Instant::now());
    loop {
        let result = attempt_handshake(&link).await;
        let is_rejected =
            || links.handshake_context().rejections_by_peers().iter().any(|(peer, _)| *peer == node.0);
        let timeout = if result == HandshakeResult::NoResponse || is_rejected() {
            BUSY_HANDSHAKE_TIMEOUT
        } else {
            HANDSHAKE_TIMEOUT
        };
        let is_timed_out = started.elapsed() + RETRY_DELAY >= timeout;
        if result == HandshakeResult::Completed || is_timed_out || stale.borrow().is_some() {
            return;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Completes a handshake with every reachable peer before this node joins any group.
pub async fn handshake_with_peers(links: &LinkPool, router: &ShardRouter) -> Result<(), NodeError> {
    let handshakes = peer_addresses(router).into_iter().map(|(node, address)| {
        handshake_with_retry(links, node, links.link_to(node, &address, StreamKind::ForwardedRequests))
    });
    join_all(handshakes).await;
    let Err(reason) = links.handshake_context().start_raft_participation() else { return Ok(()) };
    notify_peers(links, router).await;
    Err(NodeError::StaleDisk(reason.to_string()))
}

/// Notifies all peers, so that this node is reported in the status of every node.
async fn notify_peers(links: &LinkPool, router: &ShardRouter) {
    let notifications = peer_addresses(router).into_iter().map(|(node, address)| async move {
        attempt_handshake(&links.link_to_address(node, &address, StreamKind::ForwardedRequests)).await;
    });
    join_all(notifications).await;
}

/// Records observations of peers' disks until the node stops. If this node's own disk turns out to be
/// outdated, the reason is sent to `stale_reason`.
pub async fn watch_for_stale_disks(
    records: Arc<DiskIdentityRecords>,
    executor: Executor,
    links: LinkPool,
    router: ShardRouter,
    stale_reason: watch::Sender<Option<String>>,
) {
    let withdrawal = async {
        stale_reason.send_replace(Some(stop_groups_when_disk_is_stale(&links, &router).await));
    };
    tokio::join!(records.persist_peer_starts(executor), withdrawal);
}

/// Waits until a peer reports that this node's disk is outdated, then stops all groups and returns the
/// reason.
async fn stop_groups_when_disk_is_stale(links: &LinkPool, router: &ShardRouter) -> String {
    let mut stale = links.handshake_context().subscribe_to_stale_disk();
    let detected = stale.wait_for(Option::is_some).await.map(|reason| reason.clone());
    let Ok(Some(reason)) = detected else { return std::future::pending().await };
    tracing::error!(%reason, "stale disk: this node is leaving all its groups");
    router.close().await;
    notify_peers(links, router).await;
    reason.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_raft::LogWriter;
    use fen_store::disk::MemoryDisk;
    use fen_store::wal::WalOptions;
    use std::path::Path;

    fn open_test_records(disk: &MemoryDisk) -> DiskIdentityRecords {
        let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
        let log =
            LogWriter::open(&Executor::Threads, Arc::new(MemoryDisk::new()), Path::new("log"), &options, 1);
        DiskIdentityRecords::new(DataDirectoryIdentity::open(disk).unwrap(), log.unwrap().witness())
    }

    /// Returns a peer's observation of a start.
    fn sample_observation(records: &DiskIdentityRecords) -> ObservedDiskState {
        let Incarnation { data_dir_id: folder, start_id: start } = records.incarnation();
        ObservedDiskState {
            latest_node_start: NodeStart {
                data_dir_id: folder,
                start_counter: records.process_start_count,
                nonce: start,
            },
            raft_log_states: Vec::new(),
        }
    }

    #[test]
    fn stale_disk_copy_is_detected_after_many_restarts() {
        let disk = MemoryDisk::new();
        let first = open_test_records(&disk);
        let image = disk.durable_copy();
        let second = open_test_records(&disk);
        assert_eq!(second.describe_state_missing_from_disk(&sample_observation(&first)), None);
        for start in 2..9 {
            let copy = open_test_records(&image);
            assert_eq!(copy.process_start_count, start);
            assert!(
                copy.describe_state_missing_from_disk(&sample_observation(&second))
                    .unwrap()
                    .contains("a later start of it, number 2"),
                "start {start}"
            );
            assert_eq!(
                copy.describe_state_missing_from_disk(&sample_observation(&first)),
                None,
                "a peer that saw no later start cannot detect the copy"
            );
        }
        let other = open_test_records(&MemoryDisk::new());
        assert_eq!(
            other.describe_state_missing_from_disk(&sample_observation(&second)),
            None,
            "a different data directory is not a stale copy"
        );
    }
}
