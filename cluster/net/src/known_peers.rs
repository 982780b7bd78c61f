//! Whether a caller with a node's id is that node.
//!
//! An id alone says little: a node that lost its disk comes back without the votes that it gave, a folder that was copied runs
//! twice, one that was replaced is started again. Each of them could give a vote a second time. So a node says in its hello which
//! folder it runs on and which start it is, both drawn at random, and its peers hold that against what they know.
//!
//! **Invariants.** A node of an earlier release says neither and is taken in as before. What a node answers at its own address is
//! the truth about it; a caller with another start meanwhile is a copy.

use crate::{NetFault, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// So long what a node has answered at its address counts. It is asked once a second; one that is started again takes longer.
const HEARD_FOR: Duration = Duration::from_millis(1_500);

/// So long it is told that somebody was refused; one who goes on trying is told of for longer.
const REFUSED_FOR: Duration = Duration::from_secs(10);

/// What a node says of itself beside its id; nought where it says nothing.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Who {
    /// Drawn when its data folder was begun.
    pub folder: u64,
    /// Drawn at each start.
    pub start: u64,
}

impl Who {
    pub(crate) const BYTES: usize = 16;

    pub(crate) fn encode(self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        bytes[..8].copy_from_slice(&self.folder.to_le_bytes());
        bytes[8..].copy_from_slice(&self.start.to_le_bytes());
        bytes
    }

    /// From what follows a hello; nothing follows that of an earlier release.
    pub(crate) fn decode(bytes: &[u8]) -> Self {
        let number = |at: usize| bytes.get(at..).and_then(<[u8]>::first_chunk::<8>);
        let number = |at| number(at).map_or(0, |bytes| u64::from_le_bytes(*bytes));
        Self { folder: number(0), start: number(8) }
    }
}

/// What a node is told that has lost its disk.
pub fn another_folder(node: NodeId) -> String {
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
    pub folders: BTreeMap<u64, u64>,
    /// Where each is reached: also by groups whose members were written down with another address.
    pub addresses: BTreeMap<u64, String>,
    /// Who was replaced or removed.
    pub gone: BTreeSet<u64>,
}

/// What a node knows of its peers.
#[derive(Default, Debug)]
pub(crate) struct KnownPeers {
    /// The folder that each of them runs on, as the directory has it.
    folders: BTreeMap<u64, u64>,
    /// Where each of them is, as the directory has it.
    addresses: BTreeMap<u64, String>,
    /// Who was replaced or removed.
    gone: BTreeSet<u64>,
    /// What each answered last at its own address.
    heard: BTreeMap<u64, (u64, Instant)>,
    /// Why each peer could not be reached last, and whether it has refused this node.
    faults: BTreeMap<u64, (bool, String)>,
    /// Who was not taken for the node that it says it is, why, and when it tried last.
    refused: BTreeMap<u64, (String, Instant)>,
    /// Who runs on an older copy of its disk, and why that is known; until it comes with its newest, or is replaced.
    stale: BTreeMap<u64, String>,
}

/// A refusal's words begin with the name of their kind.
fn without_kind(reason: &str) -> String {
    reason.strip_prefix("refused: ").unwrap_or(reason).to_owned()
}

impl KnownPeers {
    pub(crate) fn know(&mut self, peers: Peers) {
        // What was wrong with one that has been replaced since is put right.
        self.refused.retain(|node, _| self.gone.contains(node) || !peers.gone.contains(node));
        self.stale.retain(|node, _| !peers.gone.contains(node));
        (self.folders, self.addresses, self.gone) = (peers.folders, peers.addresses, peers.gone);
    }

    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.addresses.get(&node.0).cloned()
    }

    pub(crate) fn hear(&mut self, node: NodeId, who: Who) {
        let before = self.heard.insert(node.0, (who.start, Instant::now()));
        // It was started again, faster than its former start was forgotten: it was no copy.
        if before.is_some_and(|(start, _)| start != who.start) {
            self.refused.remove(&node.0);
        }
    }

    pub(crate) fn lose(&mut self, node: NodeId) {
        self.heard.remove(&node.0);
    }

    pub(crate) fn note(&mut self, peer: NodeId, fault: Option<&NetFault>) {
        match fault {
            Some(fault) => {
                let is_refusal = matches!(fault, NetFault::Refused(_));
                if !is_refusal {
                    // Who answers nothing at its address may have been started again.
                    self.lose(peer);
                }
                self.faults.insert(peer.0, (is_refusal, fault.to_string()));
            }
            None => {
                self.faults.remove(&peer.0);
            }
        }
    }

    pub(crate) fn fault_of(&self, peer: NodeId) -> Option<String> {
        self.faults.get(&peer.0).map(|(_, reason)| reason.clone())
    }

    pub(crate) fn refusals(&self) -> Vec<(u64, String)> {
        let refusals = self.faults.iter().filter(|(_, (is_refusal, _))| *is_refusal);
        refusals.map(|(node, (_, reason))| (*node, without_kind(reason))).collect()
    }

    /// Who was refused lately, and why.
    pub(crate) fn refused(&self) -> Vec<(u64, String)> {
        let lately = self.refused.iter().filter(|(_, (_, at))| at.elapsed() < REFUSED_FOR);
        // That its disk is old says all.
        let lately = lately.filter(|(node, _)| !self.stale.contains_key(node));
        let lately = lately.map(|(node, (reason, _))| (*node, without_kind(reason)));
        lately.chain(self.stale.iter().map(|(node, reason)| (*node, reason.clone()))).collect()
    }

    /// A peer runs on an older copy of its disk.
    pub(crate) fn found_stale(&mut self, peer: NodeId, reason: String) {
        if !self.gone.contains(&peer.0) {
            self.stale.insert(peer.0, reason);
        }
    }

    /// A peer runs on its newest disk.
    pub(crate) fn found_newest(&mut self, peer: NodeId) {
        self.stale.remove(&peer.0);
    }

    /// Takes the caller for that node, or says why not.
    pub(crate) fn admit(&mut self, node: NodeId, who: Who) -> Result<(), NetFault> {
        let admitted = self.check(node, who);
        if let Err(fault) = &admitted {
            self.refused.insert(node.0, (fault.to_string(), Instant::now()));
        }
        admitted
    }

    fn check(&self, node: NodeId, who: Who) -> Result<(), NetFault> {
        if self.gone.contains(&node.0) {
            return Err(NetFault::Refused(format!(
                "{node} was replaced or removed, and its id is never used again: give it a new id and an empty folder, then fen \
                 cluster add-node"
            )));
        }
        let folder = self.folders.get(&node.0).copied().filter(|folder| *folder != 0 && who.folder != 0);
        if folder.is_some_and(|folder| folder != who.folder) {
            return Err(NetFault::Refused(another_folder(node)));
        }
        let heard = self.heard.get(&node.0).filter(|(start, at)| *start != 0 && at.elapsed() < HEARD_FOR);
        if who.start != 0 && heard.is_some_and(|(start, _)| *start != who.start) {
            return Err(NetFault::Refused(format!(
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
    async fn the_wiped_the_copied_and_the_replaced_are_named() {
        let mut known = KnownPeers::default();
        let folders = [(1, 11), (2, 22)].into();
        known.know(Peers { folders, gone: [3].into(), ..Peers::default() });
        let refused = |known: &KnownPeers, node, folder, start| {
            known.check(NodeId(node), Who { folder, start }).err().map(|fault| fault.to_string())
        };
        assert_eq!(refused(&known, 2, 22, 5), None);
        assert_eq!(refused(&known, 2, 0, 0), None, "an earlier release says nothing");
        assert!(refused(&known, 2, 23, 5).unwrap().contains("another data folder"));
        assert!(refused(&known, 3, 33, 5).unwrap().contains("was replaced or removed"));
        assert_eq!(refused(&known, 4, 44, 5), None, "one that is about to join");
        known.hear(NodeId(2), Who { folder: 22, start: 5 });
        assert!(refused(&known, 2, 22, 6).unwrap().contains("on a copy"));
        assert_eq!(refused(&known, 2, 22, 5), None);
        tokio::time::advance(HEARD_FOR).await;
        assert_eq!(refused(&known, 2, 22, 6), None, "it was started again");
        known.hear(NodeId(2), Who { folder: 22, start: 6 });
        known.lose(NodeId(2));
        assert_eq!(refused(&known, 2, 22, 7), None, "and once more, at once");
    }

    #[test]
    fn what_is_said_is_heard() {
        let who = Who { folder: 7, start: u64::MAX };
        assert_eq!(Who::decode(&who.encode()), who);
        assert_eq!(Who::decode(&[]), Who::default());
    }
}
