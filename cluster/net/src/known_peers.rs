//! Detects a wiped, copied or replaced node that reuses a node id.
//!
//! An id alone is not enough: a node may return after losing its disk and the votes recorded on it, a copied
//! data directory may run twice, or a replaced node may be restarted. Each of these could vote a second time.
//! A node's hello therefore includes a data directory id and a start id, both random, which its peers compare
//! with their records.
//!
//! **Invariants.** The response from a node's own address is authoritative; a concurrent caller with a different start id is a copy.

use crate::error::{HelloRejection, RejectionKind};
use crate::{NetError, NodeId};
use fen_primitives::layout;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use thiserror::Error;
use tokio::time::Instant;

/// How long a start id observed at a node's address stays valid. Nodes are polled once a second, and a
/// restart takes longer than that.
const PEER_START_ID_TTL: Duration = Duration::from_millis(1_500);

/// How long a rejected peer is reported as recently rejected. Each further connection attempt extends the period.
const REJECTION_TTL: Duration = Duration::from_secs(10);

/// Identifies a running instance of a node, in addition to its id. Zero means not provided.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Incarnation {
    /// The data directory's id, generated randomly when it was initialised.
    pub data_dir_id: u64,
    /// The id of the node's current process start, generated randomly at each start.
    pub start_id: u64,
}

layout!(Incarnation { data_dir_id, start_id });

/// Returns the rejection message for a node that has lost its disk.
pub(crate) fn data_dir_mismatch_message(node: NodeId) -> String {
    format!(
        "{node} has a different data directory than before, so its recorded votes are lost. Start it with the original \
         one, or replace it with a new node: fen cluster replace-node --lost {}",
        node.0
    )
}

/// The reason why a node rejects a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PeerRejection {
    /// The peer was replaced or removed.
    NodeRemoved,
    /// The peer has a different data directory than before.
    DifferentDataDirectory,
    /// Another instance with the same node id is running.
    DuplicateInstance,
    /// The peer runs on an outdated copy of its disk.
    StaleDisk,
    /// The peer was restored differently from most other nodes.
    DifferentRestoreOrigin,
}

#[derive(Clone, Copy, Debug, Error)]
enum AdmissionError {
    #[error(
        "{0} was replaced or removed, and node ids are never reused: give it a new id and an empty data \
         directory, then run fen cluster add-node"
    )]
    NodeRemoved(NodeId),
    #[error("{}", data_dir_mismatch_message(*.0))]
    DifferentDataDirectory(NodeId),
    #[error(
        "another {0} is running at its address: this instance runs on a copy of its data directory. Stop it"
    )]
    DuplicateInstance(NodeId),
}

impl AdmissionError {
    fn rejection(self) -> PeerRejection {
        match self {
            Self::NodeRemoved(_) => PeerRejection::NodeRemoved,
            Self::DifferentDataDirectory(_) => PeerRejection::DifferentDataDirectory,
            Self::DuplicateInstance(_) => PeerRejection::DuplicateInstance,
        }
    }
}

/// The cluster directory's records of its nodes, keyed by node id.
#[derive(Clone, Default, Debug)]
pub struct PeerRecords {
    /// Each node's data directory id, if known.
    pub data_dir_ids: BTreeMap<u64, u64>,
    /// Each node's address. Also used by groups whose membership records a different address.
    pub addresses: BTreeMap<u64, String>,
    /// Nodes that were replaced or removed.
    pub removed_node_ids: BTreeSet<u64>,
}

/// A node's view of its peers.
#[derive(Default, Debug)]
pub(crate) struct KnownPeers {
    /// Each peer's data directory id, according to the cluster directory.
    data_dir_ids: BTreeMap<u64, u64>,
    /// Each peer's address, according to the cluster directory.
    addresses: BTreeMap<u64, String>,
    /// Nodes that were replaced or removed.
    removed_node_ids: BTreeSet<u64>,
    /// The start id last observed at each peer's own address, and when.
    observed_start_ids: BTreeMap<u64, (u64, Instant)>,
    /// The last connection error for each peer, and the reason if it was a rejection of this node.
    last_connection_errors: BTreeMap<u64, (Option<String>, String)>,
    /// The peers whose last completed handshake ended in a rejection by either side, including one of a certificate.
    failed_handshakes: BTreeSet<u64>,
    /// The peers that know this node by another data directory, and have not accepted it since.
    data_dir_rejections: BTreeSet<u64>,
    /// Callers that failed the identity check, with the reason and the time of their last attempt.
    rejected_peers: BTreeMap<u64, (PeerRejection, String, Instant)>,
    /// Peers running on an outdated copy of their disk, with the evidence. An entry stays until the peer
    /// returns with its newest disk or is replaced.
    stale_disk_evidence: BTreeMap<u64, String>,
}

impl KnownPeers {
    pub(crate) fn update(&mut self, peers: PeerRecords) {
        // Replacing a node resolves its earlier problems.
        self.rejected_peers
            .retain(|node, _| self.removed_node_ids.contains(node) || !peers.removed_node_ids.contains(node));
        self.stale_disk_evidence.retain(|node, _| !peers.removed_node_ids.contains(node));
        (self.data_dir_ids, self.addresses, self.removed_node_ids) =
            (peers.data_dir_ids, peers.addresses, peers.removed_node_ids);
    }

    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.addresses.get(&node.0).cloned()
    }

    pub(crate) fn record_start_id(&mut self, node: NodeId, incarnation: Incarnation) {
        let previous = self.observed_start_ids.insert(node.0, (incarnation.start_id, Instant::now()));
        // The node restarted before its previous start id expired, so the rejected caller was not a copy.
        if previous.is_some_and(|(start_id, _)| start_id != incarnation.start_id) {
            self.rejected_peers.remove(&node.0);
        }
    }

    pub(crate) fn forget_start_id(&mut self, node: NodeId) {
        self.observed_start_ids.remove(&node.0);
    }

    pub(crate) fn record_connection_result(&mut self, peer: NodeId, error: Option<&NetError>) {
        let Some(error) = error else {
            self.last_connection_errors.remove(&peer.0);
            self.failed_handshakes.remove(&peer.0);
            self.data_dir_rejections.remove(&peer.0);
            return;
        };
        let is_rejection = matches!(error, NetError::Rejected(_));
        if is_rejection || matches!(error, NetError::SecurityCheckFailed(_)) {
            self.failed_handshakes.insert(peer.0);
        }
        if !is_rejection {
            // A peer that is unresponsive at its address may have restarted.
            self.forget_start_id(peer);
        }
        self.last_connection_errors.insert(peer.0, (is_rejection.then(|| error.reason()), error.to_string()));
    }

    pub(crate) fn record_data_dir_rejection(&mut self, peer: NodeId) {
        self.data_dir_rejections.insert(peer.0);
    }

    pub(crate) fn is_data_dir_rejected_by(&self, peer: NodeId) -> bool {
        self.data_dir_rejections.contains(&peer.0)
    }

    pub(crate) fn has_failed_handshake(&self, peer: NodeId) -> bool {
        self.failed_handshakes.contains(&peer.0)
    }

    pub(crate) fn last_error(&self, peer: NodeId) -> Option<String> {
        self.last_connection_errors.get(&peer.0).map(|(_, reason)| reason.clone())
    }

    pub(crate) fn rejections_by_peers(&self) -> Vec<(u64, String)> {
        self.last_connection_errors
            .iter()
            .filter_map(|(node, (rejection, _))| Some((*node, rejection.clone()?)))
            .collect()
    }

    /// Returns the recently rejected peers, each with the cause and its message.
    pub(crate) fn recently_rejected_peers(&self) -> Vec<(u64, PeerRejection, String)> {
        let recent = self.rejected_peers.iter().filter(|(_, (_, _, at))| at.elapsed() < REJECTION_TTL);
        // For a peer with a stale disk, report only that.
        let recent = recent.filter(|(node, _)| !self.stale_disk_evidence.contains_key(node));
        let recent = recent.map(|(node, (cause, message, _))| (*node, *cause, message.clone()));
        let stale = self
            .stale_disk_evidence
            .iter()
            .map(|(node, message)| (*node, PeerRejection::StaleDisk, message.clone()));
        recent.chain(stale).collect()
    }

    /// Records that a peer runs on an outdated copy of its disk.
    pub(crate) fn mark_stale(&mut self, peer: NodeId, reason: String) {
        if !self.removed_node_ids.contains(&peer.0) {
            self.stale_disk_evidence.insert(peer.0, reason);
        }
    }

    /// Records that a peer runs on its newest disk.
    pub(crate) fn clear_stale_disk_evidence(&mut self, peer: NodeId) {
        self.stale_disk_evidence.remove(&peer.0);
    }

    /// Admits a peer as `node`, unless that node was removed, had a different data directory or is already running.
    /// A rejection is recorded and returned.
    pub(crate) fn admit(&mut self, node: NodeId, incarnation: Incarnation) -> Result<(), HelloRejection> {
        self.check_admission(node, incarnation).map_err(|error| {
            self.rejected_peers.insert(node.0, (error.rejection(), error.to_string(), Instant::now()));
            let kind = match error {
                AdmissionError::DifferentDataDirectory(_) => RejectionKind::DifferentDataDirectory,
                AdmissionError::NodeRemoved(_) | AdmissionError::DuplicateInstance(_) => RejectionKind::Other,
            };
            HelloRejection::new(kind, error)
        })
    }

    fn check_admission(&self, node: NodeId, incarnation: Incarnation) -> Result<(), AdmissionError> {
        if self.removed_node_ids.contains(&node.0) {
            return Err(AdmissionError::NodeRemoved(node));
        }
        let data_dir_id = self
            .data_dir_ids
            .get(&node.0)
            .copied()
            .filter(|data_dir_id| *data_dir_id != 0 && incarnation.data_dir_id != 0);
        if data_dir_id.is_some_and(|data_dir_id| data_dir_id != incarnation.data_dir_id) {
            return Err(AdmissionError::DifferentDataDirectory(node));
        }
        let observed = self
            .observed_start_ids
            .get(&node.0)
            .filter(|(start_id, at)| *start_id != 0 && at.elapsed() < PEER_START_ID_TTL);
        if incarnation.start_id != 0
            && observed.is_some_and(|(start_id, _)| *start_id != incarnation.start_id)
        {
            return Err(AdmissionError::DuplicateInstance(node));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wiped_copied_and_replaced_nodes_are_rejected() {
        let mut known = KnownPeers::default();
        let data_dir_ids = [(1, 11), (2, 22)].into();
        known.update(PeerRecords { data_dir_ids, removed_node_ids: [3].into(), ..PeerRecords::default() });
        let rejected = |known: &KnownPeers, node, data_dir_id, start_id| {
            known
                .check_admission(NodeId(node), Incarnation { data_dir_id, start_id })
                .err()
                .map(AdmissionError::rejection)
        };
        assert_eq!(rejected(&known, 2, 22, 5), None);
        assert_eq!(rejected(&known, 2, 0, 0), None, "zero means that an id is not provided");
        assert_eq!(rejected(&known, 2, 23, 5), Some(PeerRejection::DifferentDataDirectory));
        assert_eq!(rejected(&known, 3, 33, 5), Some(PeerRejection::NodeRemoved));
        assert_eq!(rejected(&known, 4, 44, 5), None, "a node that is about to join is admitted");
        known.record_start_id(NodeId(2), Incarnation { data_dir_id: 22, start_id: 5 });
        assert_eq!(rejected(&known, 2, 22, 6), Some(PeerRejection::DuplicateInstance));
        assert_eq!(rejected(&known, 2, 22, 5), None);
        tokio::time::advance(PEER_START_ID_TTL).await;
        assert_eq!(rejected(&known, 2, 22, 6), None, "the node was restarted");
        known.record_start_id(NodeId(2), Incarnation { data_dir_id: 22, start_id: 6 });
        known.forget_start_id(NodeId(2));
        assert_eq!(rejected(&known, 2, 22, 7), None, "the node was restarted again immediately");
    }

    #[test]
    fn failed_handshake_is_remembered_until_one_succeeds() {
        let (mut known, peer) = (KnownPeers::default(), NodeId(2));
        let timeout = NetError::Timeout { milliseconds: 1 };
        known.record_connection_result(peer, Some(&timeout));
        assert!(!known.has_failed_handshake(peer));
        for error in [NetError::SecurityCheckFailed("revoked".into()), NetError::Rejected("removed".into())] {
            known.record_connection_result(peer, Some(&error));
            known.record_connection_result(peer, Some(&timeout));
            assert!(known.has_failed_handshake(peer));
            known.record_connection_result(peer, None);
            assert!(!known.has_failed_handshake(peer));
        }
    }
}
