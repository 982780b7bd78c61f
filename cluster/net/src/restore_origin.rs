//! Keeps nodes that were restored differently from forming one cluster.
//!
//! A restore writes a ledger and a log that starts after it. Nodes that are restored from different backups have
//! different ledgers at the same log position, which Raft cannot detect. A restored node therefore sends its
//! *origin*, a description of what was restored, in every hello, and rejects peers with another one.
//!
//! **Invariants.** A node without an origin accepts every peer: it was not restored, joined later or was restored
//! by an earlier release. Such a node could relay the log between nodes of different origins, so a node rejects it
//! if more nodes have another origin than its own, itself included. One wrong peer therefore cannot separate the two.
//!
//! **Limit.** A node knows only the origins of the peers that it has been in contact with since it started.

use crate::NodeId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use thiserror::Error;

const REMEDY: &str = "Stop the node that differs, empty its data directory, and restore it with the same \
    --backup, --until and configuration files as the others";

/// The reason why a peer fails the origin check.
#[derive(Debug, Error)]
pub(crate) enum OriginError {
    /// The peer has another origin.
    #[error("{0}")]
    Mismatch(String),
    /// The peer has no origin, and could relay the log between this node and the majority, which has another one.
    #[error("{local} was restored from {description}, unlike most of its peers. {}", REMEDY)]
    LocalMinority { local: NodeId, description: String },
}

/// This node's origin, and how its peers compare. Cheap to clone.
#[derive(Clone, Default, Debug)]
pub(crate) struct RestoreOrigin {
    /// Empty if this node has no origin.
    pub(crate) description: String,
    /// How each peer's origin differs, or `None` if it is the same.
    mismatch_by_peer: Arc<Mutex<BTreeMap<NodeId, Option<String>>>>,
}

impl RestoreOrigin {
    pub(crate) fn new(description: String) -> Self {
        Self { description, mismatch_by_peer: Arc::default() }
    }

    /// Returns the number of peers that are known to have the same origin, and another one.
    fn count_peers(&self) -> (usize, usize) {
        let peers = self.mismatch_by_peer.lock();
        let same = peers.values().filter(|mismatch| mismatch.is_none()).count();
        (same, peers.len() - same)
    }

    /// Returns whether more peers are known to have another origin than the same one.
    pub(crate) fn is_in_minority(&self) -> bool {
        let (same, different) = self.count_peers();
        different > same
    }

    /// Returns the peers that have another origin, each with the reason. A node in the minority returns none, because it
    /// is probably the one that was restored wrongly.
    pub(crate) fn mismatched_peers(&self) -> Vec<(NodeId, String)> {
        if self.is_in_minority() {
            return Vec::new();
        }
        self.mismatch_by_peer
            .lock()
            .iter()
            .filter_map(|(peer, mismatch)| Some((*peer, mismatch.clone()?)))
            .collect()
    }

    /// Compares the origin of a peer with this node's.
    pub(crate) fn check_peer(
        &self,
        local: NodeId,
        peer: NodeId,
        peer_description: &str,
    ) -> Result<(), OriginError> {
        let description = &self.description;
        if description.is_empty() {
            return Ok(());
        }
        if peer_description.is_empty() {
            self.mismatch_by_peer.lock().remove(&peer);
            let (same, different) = self.count_peers();
            if different <= same + 1 {
                return Ok(());
            }
            return Err(OriginError::LocalMinority { local, description: description.clone() });
        }
        if peer_description == description {
            self.mismatch_by_peer.lock().insert(peer, None);
            return Ok(());
        }
        let reason = format!(
            "the nodes were restored differently, so their ledgers can differ: {local} from {description}; \
             {peer} from {peer_description}. {REMEDY}"
        );
        self.record_mismatch(peer, reason.clone());
        Err(OriginError::Mismatch(reason))
    }

    /// Records that a peer has another origin.
    pub(crate) fn record_mismatch(&self, peer: NodeId, reason: String) {
        self.mismatch_by_peer.lock().insert(peer, Some(reason));
    }
}
