//! Which versions there are, what each of them changed, and whether two nodes understand each other. **This is the one place
//! that says so.**
//!
//! **Protocol**: how nodes talk. Two nodes speak the newest version that both know, so nodes of two releases that follow each
//! other work together, in any order of their renewal.
//!
//! | version | since then |
//! |---|---|
//! | 3 | a hello says which versions its node knows |
//! | 4 | what a shard is asked goes by its name, with the message that a client sent (`fen_cluster`'s `cluster/src/ask/reads.rs`). A heartbeat is a question of its own (`fen_raft`'s `cluster/raft/src/network.rs`) |
//! | 5 | a node sends one heartbeat for all groups without traffic that it leads (`fen_raft`'s `cluster/raft/src/idle.rs`). Before a snapshot a leader says where its terms began (`cluster/raft/src/term_starts.rs`) |
//!
//! **Behaviour**: what nodes make of the same log. All members must make the same of it, whichever release they run; so it is
//! never the binary that decides, but the version in force: state of the directory and, in each shard's own log, a command
//! from which on it counts. `fen cluster upgrade` raises it when every node knows the next one.
//!
//! | version | since then |
//! |---|---|
//! | 1 | the first |
//! | 2 | corrected rules of the books; `fen_book::behaviour` has them, as ledgers without a cluster go by them too. A shard's time that is ahead of its leader's clock goes half as fast (`fen_cluster`'s `cluster/src/shard/books/time.rs`). Nodes can be removed, can move, and are known by their data folder. Nodes tell each other log times (`fen_cluster`'s `cluster/src/log_time.rs`), and the directory's log has entries that bear one. The directory keeps grants and proposals, and entries of a shard's log name their callers |
//! | 3 | deposits: products in the directory, and commands about them. Payments that books have ordered for receivables bear a mark between shards (`fen_cluster`'s `cluster/src/shard/crossing/orders.rs`) |
//! | 4 | corrected rules of the books for savings that are closed, for decisions from shared facts, and for what is held when a spending rule ends; loans are paid out with their decisions. `fen_book::behaviour` has them |
//! | 5 | corrected rules of the books; `fen_book::behaviour` has them. Nodes that know it tell followers of no commit before their own disk has the entries (`fen_raft`'s `cluster/raft/src/peer_logs.rs`). The directory's log holds what somebody submits against the sum of their day (`fen_cluster`'s `cluster/src/directory/submitted_sums.rs`) |
//!
//! A change of what an entry of a log does, a new command and a new change of the directory each add a line here, ask the
//! books for their version where the old and the new way part, and propose nothing that the version in force does not know.

use crate::known_peers::{KnownPeers, Peers, Who};
use crate::stale_disk::{DiskMemory, OwnDisk, StaleDisk};
use crate::{NetFault, NodeId};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// What one binary knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Release {
    /// The oldest protocol that it still speaks.
    pub protocol_oldest: u16,
    /// The newest.
    pub protocol: u16,
    /// The newest behaviour; it knows all before.
    pub behaviour: u16,
}

impl Release {
    /// This one.
    pub const THIS: Self = Self { protocol_oldest: 3, protocol: 5, behaviour: 5 };

    /// What the next release will say of itself; for tests of a cluster that is being renewed.
    pub const NEXT: Self = Self {
        protocol_oldest: Self::THIS.protocol,
        protocol: Self::THIS.protocol + 1,
        behaviour: Self::THIS.behaviour + 1,
    };
}

/// The behaviour that a cluster begins with.
pub const BEHAVIOUR_FIRST: u16 = 1;

/// What a node says of itself in every hello, and asks of its peers. Cheap to clone.
#[derive(Clone, Debug)]
pub struct PeerVersions {
    own: Release,
    in_force: Arc<AtomicU16>,
    who: Who,
    disk: OwnDisk,
    peers: Arc<Mutex<KnownPeers>>,
}

impl Default for PeerVersions {
    fn default() -> Self {
        Self::new(Release::THIS)
    }
}

impl PeerVersions {
    /// For a node of this release.
    pub fn new(own: Release) -> Self {
        let (who, disk, peers) = Default::default();
        Self { own, in_force: Arc::new(AtomicU16::new(BEHAVIOUR_FIRST)), who, disk, peers }
    }

    /// For one that runs on this folder, as this start.
    #[must_use]
    pub fn of(self, who: Who) -> Self {
        Self { who, ..self }
    }

    /// For one that remembers what was on its disk and on its peers'.
    #[must_use]
    pub fn remembering(self, memory: Arc<dyn DiskMemory>) -> Self {
        Self { disk: OwnDisk::new(memory), ..self }
    }

    /// Who this node is.
    pub fn who(&self) -> Who {
        self.who
    }

    /// Why this node runs on an older copy of its disk, once a peer knows that it does.
    pub fn stale_disk(&self) -> watch::Receiver<Option<String>> {
        self.disk.stale()
    }

    /// From now on this node votes and takes entries.
    ///
    /// # Errors
    /// Why it runs on an older copy of its disk, where that is known.
    pub fn take_part(&self) -> Result<(), String> {
        self.disk.take_part()
    }

    /// What a hello to a peer ends with.
    pub(crate) fn introduce(&self, to: NodeId) -> Vec<u8> {
        [&self.who.encode()[..], &self.disk.introduce(to)].concat()
    }

    /// Whether this node and a peer run on their newest disks, by what follows the peer's hello. Who has answered a hello knows
    /// what was seen of it.
    pub(crate) fn compare_disks(
        &self,
        (own, peer): (NodeId, NodeId),
        said: &[u8],
        has_answered: bool,
    ) -> Result<(), NetFault> {
        let disk = said.get(Who::BYTES..).unwrap_or_default();
        let start =
            self.disk.meet(own, peer, Who::decode(said), disk).map_err(|stale| self.refuse(peer, stale))?;
        self.peers().found_newest(peer);
        if let Some(reason) = self.disk.other_folder((own, self.who), disk) {
            self.peers().note(peer, Some(&NetFault::Refused(reason)));
        }
        if has_answered {
            self.disk.note(peer, start);
        }
        Ok(())
    }

    /// A peer has refused this node's hello.
    pub(crate) fn read_refusal(&self, nodes: (NodeId, NodeId), reason: &str) -> NetFault {
        match self.disk.read_refusal(nodes, reason) {
            // It does not refuse this node: it would refuse anybody.
            Some(StaleDisk::Peer(reason)) => {
                self.peers().found_stale(nodes.1, reason.clone());
                NetFault::Security(reason)
            }
            Some(StaleDisk::Own(_)) | None => NetFault::Refused(reason.to_owned()),
        }
    }

    fn refuse(&self, peer: NodeId, stale: StaleDisk) -> NetFault {
        match stale {
            StaleDisk::Own(reason) => NetFault::Refused(reason),
            StaleDisk::Peer(reason) => {
                self.peers().found_stale(peer, reason.clone());
                NetFault::Refused(reason)
            }
        }
    }

    fn peers(&self) -> MutexGuard<'_, KnownPeers> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// From now on peers are known by this.
    pub fn know(&self, peers: Peers) {
        self.peers().know(peers);
    }

    /// Where a peer is, if the directory says so.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.peers().address_of(node)
    }

    /// A peer has answered at its own address.
    pub fn hear(&self, node: NodeId, who: Who) {
        self.peers().hear(node, who);
    }

    /// A peer has ended a connection: it may have been started again.
    pub(crate) fn lose(&self, node: NodeId) {
        self.peers().lose(node);
    }

    /// Whether a caller with a node's id is that node.
    pub(crate) fn admit(&self, node: NodeId, who: Who) -> Result<(), NetFault> {
        self.peers().admit(node, who)
    }

    /// A peer cannot be reached, or has taken this node in.
    pub(crate) fn note(&self, peer: NodeId, fault: Option<&NetFault>) {
        self.peers().note(peer, fault);
    }

    /// Why a peer could not be reached last; nothing once it was.
    pub fn fault_of(&self, peer: NodeId) -> Option<String> {
        self.peers().fault_of(peer)
    }

    /// Who was not taken for the node that it says it is, lately, and why.
    pub fn refused(&self) -> Vec<(u64, String)> {
        self.peers().refused()
    }

    /// Which peers refuse this node, and why.
    pub fn refusals(&self) -> Vec<(u64, String)> {
        self.peers().refusals()
    }

    /// What this node knows.
    pub fn own(&self) -> Release {
        self.own
    }

    /// From now on the cluster behaves as this version.
    pub fn put_in_force(&self, behaviour: u16) {
        self.in_force.fetch_max(behaviour, Ordering::Relaxed);
    }

    /// Whether a peer may talk with this node, and in which protocol.
    pub(crate) fn meet(&self, peer: Release) -> Result<u16, NetFault> {
        let protocol = self.own.protocol.min(peer.protocol);
        if protocol < self.own.protocol_oldest.max(peer.protocol_oldest) {
            return Err(NetFault::Refused(format!(
                "protocol versions {} to {}; this node speaks {} to {}",
                peer.protocol_oldest, peer.protocol, self.own.protocol_oldest, self.own.protocol
            )));
        }
        let in_force = self.in_force.load(Ordering::Relaxed);
        if peer.behaviour < in_force {
            return Err(NetFault::Refused(format!(
                "the cluster behaves as version {in_force}, the caller knows {} at most: install the newer release there",
                peer.behaviour
            )));
        }
        Ok(protocol)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_understand_each_other_until_the_older_one_is_too_old() {
        let (this, next) = (PeerVersions::default(), PeerVersions::new(Release::NEXT));
        assert_eq!(this.meet(Release::NEXT).unwrap(), Release::THIS.protocol);
        assert_eq!(next.meet(Release::THIS).unwrap(), Release::THIS.protocol);
        assert_eq!(next.meet(Release::NEXT).unwrap(), Release::NEXT.protocol);
        next.put_in_force(Release::NEXT.behaviour);
        assert!(next.meet(Release::THIS).unwrap_err().to_string().contains("install the newer release"));
        let after = Release { protocol_oldest: Release::NEXT.protocol, ..Release::NEXT };
        assert!(this.meet(after).unwrap_err().to_string().contains("this node speaks"));
    }
}
