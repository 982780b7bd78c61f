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

use crate::{NetError, NodeId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The start of the reason with which a peer of another origin is rejected. It is part of the protocol.
const MISMATCH_PREFIX: &str = "the nodes were restored differently";
const REMEDY: &str = "Stop the node that differs, empty its data directory, and restore it with the same \
    --backup, --until and configuration files as the others";

/// This node's origin, and how its peers compare. Cheap to clone.
#[derive(Clone, Default, Debug)]
pub(crate) struct RestoreOrigin {
    /// Empty if this node has no origin.
    description: String,
    is_same_by_peer: Arc<Mutex<BTreeMap<NodeId, bool>>>,
}

impl RestoreOrigin {
    pub(crate) fn new(description: String) -> Self {
        Self { description, is_same_by_peer: Arc::default() }
    }

    fn lock_peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, bool>> {
        self.is_same_by_peer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of peers that are known to have the same origin, and another one.
    fn count_peers(&self) -> (usize, usize) {
        let peers = self.lock_peers();
        let same = peers.values().filter(|is_same| **is_same).count();
        (same, peers.len() - same)
    }

    /// Returns whether more peers are known to have another origin than the same one.
    pub(crate) fn is_in_minority(&self) -> bool {
        let (same, different) = self.count_peers();
        different > same
    }

    /// Encodes the origin as its length and its text, or as nothing if there is none. Later releases may append more.
    pub(crate) fn encode(&self) -> Vec<u8> {
        if self.description.is_empty() {
            return Vec::new();
        }
        [&(self.description.len() as u64).to_le_bytes()[..], self.description.as_bytes()].concat()
    }

    /// Compares the encoded origin of a peer with this node's.
    pub(crate) fn check_peer(&self, (local, peer): (NodeId, NodeId), encoded: &[u8]) -> Result<(), NetError> {
        let description = &self.description;
        if description.is_empty() {
            return Ok(());
        }
        let Some(peer_description) = decode(encoded) else {
            self.lock_peers().remove(&peer);
            let (same, different) = self.count_peers();
            if different <= same + 1 {
                return Ok(());
            }
            return Err(NetError::Rejected(format!(
                "{local} was restored from {description}, unlike most of its peers. {REMEDY}"
            )));
        };
        let is_same = peer_description == description.as_bytes();
        self.lock_peers().insert(peer, is_same);
        if is_same {
            return Ok(());
        }
        Err(NetError::Rejected(format!(
            "{MISMATCH_PREFIX}, so their ledgers can differ: {local} from {description}; {peer} from {}. {REMEDY}",
            String::from_utf8_lossy(peer_description)
        )))
    }

    /// Returns whether a peer rejected this node because it has another origin, and records it if so.
    pub(crate) fn record_rejection(&self, peer: NodeId, reason: &str) -> bool {
        let is_mismatch = reason.starts_with(MISMATCH_PREFIX);
        if is_mismatch {
            self.lock_peers().insert(peer, false);
        }
        is_mismatch
    }
}

fn decode(encoded: &[u8]) -> Option<&[u8]> {
    let (length, text) = encoded.split_first_chunk::<8>()?;
    text.get(..usize::try_from(u64::from_le_bytes(*length)).ok()?).filter(|text| !text.is_empty())
}
