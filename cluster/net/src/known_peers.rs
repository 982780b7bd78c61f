//! Whether a caller with a node's id is that node.
//!
//! An id alone says little: a node that lost its disk comes back without the votes that it gave, a folder that was copied runs
//! twice, one that was replaced is started again. Each of them could give a vote a second time. So a node says in its hello which
//! folder it runs on and which start it is, both drawn at random, and its peers hold that against what they know.
//!
//! **Invariants.** A node of an earlier release says neither and is taken in as before. What a node answers at its own address is
//! the truth about it; a caller with another start meanwhile is a copy.

use crate::{NetError, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// So long what a node has answered at its address counts. It is asked once a second; one that is started again takes longer.
const OBSERVATION_TTL: Duration = Duration::from_millis(1_500);

/// So long it is told that somebody was refused; one who goes on trying is told of for longer.
const REJECTION_TTL: Duration = Duration::from_secs(10);

/// What a node says of itself beside its id; nought where it says nothing.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Incarnation {
    /// Drawn when its data folder was begun.
    pub data_dir_id: u64,
    /// Drawn at each start.
    pub start_id: u64,
}

impl Incarnation {
    pub(crate) const BYTES: usize = 16;

    pub(crate) fn encode(self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        bytes[..8].copy_from_slice(&self.data_dir_id.to_le_bytes());
        bytes[8..].copy_from_slice(&self.start_id.to_le_bytes());
        bytes
    }

    /// From what follows a hello; nothing follows that of an earlier release.
    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let u64_at = |offset: usize| bytes.get(offset..).and_then(<[u8]>::first_chunk::<8>);
        let u64_at = |offset| u64_at(offset).map_or(0, |bytes| u64::from_le_bytes(*bytes));
        Self { data_dir_id: u64_at(0), start_id: u64_at(8) }
    }
}

/// What a node is told that has lost its disk.
pub fn data_dir_mismatch_message(node: NodeId) -> String {
    format!(
        "{node} comes with another data folder than it had: with that it lost the votes that it gave. Start it on its own folder, or put \
         a new node in its place: fen cluster replace-node --lost {}",
        node.0
    )
}

/// What the cluster's directory says of its nodes, by their ids.
#[derive(Clone, Default, Debug)]
pub struct Peers {
    /// The folder that each runs on, as far as it is known.
    pub data_dir_ids: BTreeMap<u64, u64>,
    /// Where each is reached: also by groups whose members were written down with another address.
    pub addresses: BTreeMap<u64, String>,
    /// Who was replaced or removed.
    pub removed: BTreeSet<u64>,
}

/// What a node knows of its peers.
#[derive(Default, Debug)]
pub(crate) struct KnownPeers {
    /// The folder that each of them runs on, as the directory has it.
    data_dir_ids: BTreeMap<u64, u64>,
    /// Where each of them is, as the directory has it.
    addresses: BTreeMap<u64, String>,
    /// Who was replaced or removed.
    removed: BTreeSet<u64>,
    /// What each answered last at its own address.
    observed: BTreeMap<u64, (u64, Instant)>,
    /// Why each peer could not be reached last, and whether it has refused this node.
    errors: BTreeMap<u64, (bool, String)>,
    /// Who was not taken for the node that it says it is, why, and when it tried last.
    rejected: BTreeMap<u64, (String, Instant)>,
    /// Who runs on an older copy of its disk, and why that is known; until it comes with its newest, or is replaced.
    stale: BTreeMap<u64, String>,
}

/// A refusal's words begin with the name of their kind.
fn strip_kind_prefix(reason: &str) -> String {
    reason.strip_prefix("refused: ").unwrap_or(reason).to_owned()
}

impl KnownPeers {
    pub(crate) fn update(&mut self, peers: Peers) {
        // What was wrong with one that has been replaced since is put right.
        self.rejected.retain(|node, _| self.removed.contains(node) || !peers.removed.contains(node));
        self.stale.retain(|node, _| !peers.removed.contains(node));
        (self.data_dir_ids, self.addresses, self.removed) = (peers.data_dir_ids, peers.addresses, peers.removed);
    }

    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.addresses.get(&node.0).cloned()
    }

    pub(crate) fn observe(&mut self, node: NodeId, incarnation: Incarnation) {
        let previous = self.observed.insert(node.0, (incarnation.start_id, Instant::now()));
        // It was started again, faster than its former start was forgotten: it was no copy.
        if previous.is_some_and(|(start_id, _)| start_id != incarnation.start_id) {
            self.rejected.remove(&node.0);
        }
    }

    pub(crate) fn forget_start_id(&mut self, node: NodeId) {
        self.observed.remove(&node.0);
    }

    pub(crate) fn record_result(&mut self, peer: NodeId, error: Option<&NetError>) {
        match error {
            Some(error) => {
                let is_rejection = matches!(error, NetError::Rejected(_));
                if !is_rejection {
                    // Who answers nothing at its address may have been started again.
                    self.forget_start_id(peer);
                }
                self.errors.insert(peer.0, (is_rejection, error.to_string()));
            }
            None => {
                self.errors.remove(&peer.0);
            }
        }
    }

    pub(crate) fn last_error(&self, peer: NodeId) -> Option<String> {
        self.errors.get(&peer.0).map(|(_, reason)| reason.clone())
    }

    pub(crate) fn rejections(&self) -> Vec<(u64, String)> {
        let rejections = self.errors.iter().filter(|(_, (is_rejection, _))| *is_rejection);
        rejections.map(|(node, (_, reason))| (*node, strip_kind_prefix(reason))).collect()
    }

    /// Who was refused lately, and why.
    pub(crate) fn rejected(&self) -> Vec<(u64, String)> {
        let recent = self.rejected.iter().filter(|(_, (_, at))| at.elapsed() < REJECTION_TTL);
        // That its disk is old says all.
        let recent = recent.filter(|(node, _)| !self.stale.contains_key(node));
        let recent = recent.map(|(node, (reason, _))| (*node, strip_kind_prefix(reason)));
        recent.chain(self.stale.iter().map(|(node, reason)| (*node, reason.clone()))).collect()
    }

    /// A peer runs on an older copy of its disk.
    pub(crate) fn mark_stale(&mut self, peer: NodeId, reason: String) {
        if !self.removed.contains(&peer.0) {
            self.stale.insert(peer.0, reason);
        }
    }

    /// A peer runs on its newest disk.
    pub(crate) fn clear_stale(&mut self, peer: NodeId) {
        self.stale.remove(&peer.0);
    }

    /// Takes the caller for that node, or says why not.
    pub(crate) fn admit(&mut self, node: NodeId, incarnation: Incarnation) -> Result<(), NetError> {
        let admitted = self.check(node, incarnation);
        if let Err(error) = &admitted {
            self.rejected.insert(node.0, (error.to_string(), Instant::now()));
        }
        admitted
    }

    fn check(&self, node: NodeId, incarnation: Incarnation) -> Result<(), NetError> {
        if self.removed.contains(&node.0) {
            return Err(NetError::Rejected(format!(
                "{node} was replaced or removed, and its id is never used again: give it a new id and an empty folder, then fen \
                 cluster add-node"
            )));
        }
        let data_dir_id = self.data_dir_ids.get(&node.0).copied().filter(|data_dir_id| *data_dir_id != 0 && incarnation.data_dir_id != 0);
        if data_dir_id.is_some_and(|data_dir_id| data_dir_id != incarnation.data_dir_id) {
            return Err(NetError::Rejected(data_dir_mismatch_message(node)));
        }
        let observed = self.observed.get(&node.0).filter(|(start_id, at)| *start_id != 0 && at.elapsed() < OBSERVATION_TTL);
        if incarnation.start_id != 0 && observed.is_some_and(|(start_id, _)| *start_id != incarnation.start_id) {
            return Err(NetError::Rejected(format!(
                "another {node} answers at its address: this one runs on a copy of its folder. Stop it"
            )));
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
        known.update(Peers { data_dir_ids, removed: [3].into(), ..Peers::default() });
        let rejected = |known: &KnownPeers, node, data_dir_id, start_id| {
            known.check(NodeId(node), Incarnation { data_dir_id, start_id }).err().map(|error| error.to_string())
        };
        assert_eq!(rejected(&known, 2, 22, 5), None);
        assert_eq!(rejected(&known, 2, 0, 0), None, "an earlier release says nothing");
        assert!(rejected(&known, 2, 23, 5).unwrap().contains("another data folder"));
        assert!(rejected(&known, 3, 33, 5).unwrap().contains("was replaced or removed"));
        assert_eq!(rejected(&known, 4, 44, 5), None, "one that is about to join");
        known.observe(NodeId(2), Incarnation { data_dir_id: 22, start_id: 5 });
        assert!(rejected(&known, 2, 22, 6).unwrap().contains("on a copy"));
        assert_eq!(rejected(&known, 2, 22, 5), None);
        tokio::time::advance(OBSERVATION_TTL).await;
        assert_eq!(rejected(&known, 2, 22, 6), None, "it was started again");
        known.observe(NodeId(2), Incarnation { data_dir_id: 22, start_id: 6 });
        known.forget_start_id(NodeId(2));
        assert_eq!(rejected(&known, 2, 22, 7), None, "and once more, at once");
    }

    #[test]
    fn incarnation_round_trips() {
        let incarnation = Incarnation { data_dir_id: 7, start_id: u64::MAX };
        assert_eq!(Incarnation::decode(&incarnation.encode()), incarnation);
        assert_eq!(Incarnation::decode(&[]), Incarnation::default());
    }
}
