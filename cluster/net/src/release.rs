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

use crate::known_peers::{KnownPeers, Peers, Incarnation};
use crate::stale_disk::{DiskHistory, LocalDisk, StaleDisk};
use crate::{NetError, NodeId};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// What one binary knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Release {
    /// The oldest protocol that it still speaks.
    pub protocol_min: u16,
    /// The newest.
    pub protocol: u16,
    /// The newest behaviour; it knows all before.
    pub behaviour: u16,
}

impl Release {
    /// This one.
    pub const CURRENT: Self = Self { protocol_min: 3, protocol: 5, behaviour: 5 };

    /// What the next release will say of itself; for tests of a cluster that is being renewed.
    pub const NEXT: Self = Self {
        protocol_min: Self::CURRENT.protocol,
        protocol: Self::CURRENT.protocol + 1,
        behaviour: Self::CURRENT.behaviour + 1,
    };
}

/// The behaviour that a cluster begins with.
pub const INITIAL_BEHAVIOUR: u16 = 1;

/// What a node says of itself in every hello, and asks of its peers. Cheap to clone.
#[derive(Clone, Debug)]
pub struct PeerVersions {
    release: Release,
    active_behaviour: Arc<AtomicU16>,
    identity: Incarnation,
    disk: LocalDisk,
    peers: Arc<Mutex<KnownPeers>>,
}

impl Default for PeerVersions {
    fn default() -> Self {
        Self::new(Release::CURRENT)
    }
}

impl PeerVersions {
    /// For a node of this release.
    pub fn new(release: Release) -> Self {
        let (identity, disk, peers) = Default::default();
        Self { release, active_behaviour: Arc::new(AtomicU16::new(INITIAL_BEHAVIOUR)), identity, disk, peers }
    }

    /// For one that runs on this folder, as this start.
    #[must_use]
    pub fn with_identity(self, identity: Incarnation) -> Self {
        Self { identity, ..self }
    }

    /// For one that remembers what was on its disk and on its peers'.
    #[must_use]
    pub fn with_disk_history(self, history: Arc<dyn DiskHistory>) -> Self {
        Self { disk: LocalDisk::new(history), ..self }
    }

    /// Who this node is.
    pub fn identity(&self) -> Incarnation {
        self.identity
    }

    /// Why this node runs on an older copy of its disk, once a peer knows that it does.
    pub fn stale_disk(&self) -> watch::Receiver<Option<String>> {
        self.disk.stale()
    }

    /// From now on this node votes and takes entries.
    ///
    /// # Errors
    /// Why it runs on an older copy of its disk, where that is known.
    pub fn start_participating(&self) -> Result<(), String> {
        self.disk.start_participating()
    }

    /// What a hello to a peer ends with.
    pub(crate) fn hello_trailer(&self, to: NodeId) -> Vec<u8> {
        [&self.identity.encode()[..], &self.disk.hello_trailer(to)].concat()
    }

    /// Whether this node and a peer run on their newest disks, by what follows the peer's hello. Who has answered a hello knows
    /// what was seen of it.
    pub(crate) fn compare_disks(
        &self,
        (local, peer): (NodeId, NodeId),
        trailer: &[u8],
        has_responded: bool,
    ) -> Result<(), NetError> {
        let disk = trailer.get(Incarnation::BYTES..).unwrap_or_default();
        let start =
            self.disk.check_peer(local, peer, Incarnation::decode(trailer), disk).map_err(|stale| self.reject(peer, stale))?;
        self.peers().clear_stale(peer);
        if let Some(reason) = self.disk.data_dir_mismatch((local, self.identity), disk) {
            self.peers().record_result(peer, Some(&NetError::Rejected(reason)));
        }
        if has_responded {
            self.disk.record_start(peer, start);
        }
        Ok(())
    }

    /// A peer has refused this node's hello.
    pub(crate) fn parse_rejection(&self, nodes: (NodeId, NodeId), reason: &str) -> NetError {
        match self.disk.parse_rejection(nodes, reason) {
            // It does not refuse this node: it would refuse anybody.
            Some(StaleDisk::Peer(reason)) => {
                self.peers().mark_stale(nodes.1, reason.clone());
                NetError::Security(reason)
            }
            Some(StaleDisk::Local(_)) | None => NetError::Rejected(reason.to_owned()),
        }
    }

    fn reject(&self, peer: NodeId, stale: StaleDisk) -> NetError {
        match stale {
            StaleDisk::Local(reason) => NetError::Rejected(reason),
            StaleDisk::Peer(reason) => {
                self.peers().mark_stale(peer, reason.clone());
                NetError::Rejected(reason)
            }
        }
    }

    fn peers(&self) -> MutexGuard<'_, KnownPeers> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// From now on peers are known by this.
    pub fn set_peers(&self, peers: Peers) {
        self.peers().update(peers);
    }

    /// Where a peer is, if the directory says so.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.peers().address_of(node)
    }

    /// A peer has answered at its own address.
    pub fn record_response(&self, node: NodeId, identity: Incarnation) {
        self.peers().observe(node, identity);
    }

    /// A peer has ended a connection: it may have been started again.
    pub(crate) fn record_disconnect(&self, node: NodeId) {
        self.peers().forget_start_id(node);
    }

    /// Whether a caller with a node's id is that node.
    pub(crate) fn admit(&self, node: NodeId, identity: Incarnation) -> Result<(), NetError> {
        self.peers().admit(node, identity)
    }

    /// A peer cannot be reached, or has taken this node in.
    pub(crate) fn record_connect_result(&self, peer: NodeId, error: Option<&NetError>) {
        self.peers().record_result(peer, error);
    }

    /// Why a peer could not be reached last; nothing once it was.
    pub fn last_error(&self, peer: NodeId) -> Option<String> {
        self.peers().last_error(peer)
    }

    /// Who was not taken for the node that it says it is, lately, and why.
    pub fn rejected_callers(&self) -> Vec<(u64, String)> {
        self.peers().rejected()
    }

    /// Which peers refuse this node, and why.
    pub fn rejections_by_peers(&self) -> Vec<(u64, String)> {
        self.peers().rejections()
    }

    /// What this node knows.
    pub fn release(&self) -> Release {
        self.release
    }

    /// From now on the cluster behaves as this version.
    pub fn activate_behaviour(&self, behaviour: u16) {
        self.active_behaviour.fetch_max(behaviour, Ordering::Relaxed);
    }

    /// Whether a peer may talk with this node, and in which protocol.
    pub(crate) fn negotiate(&self, peer: Release) -> Result<u16, NetError> {
        let protocol = self.release.protocol.min(peer.protocol);
        if protocol < self.release.protocol_min.max(peer.protocol_min) {
            return Err(NetError::Rejected(format!(
                "protocol versions {} to {}; this node speaks {} to {}",
                peer.protocol_min, peer.protocol, self.release.protocol_min, self.release.protocol
            )));
        }
        let active_behaviour = self.active_behaviour.load(Ordering::Relaxed);
        if peer.behaviour < active_behaviour {
            return Err(NetError::Rejected(format!(
                "the cluster behaves as version {active_behaviour}, the caller knows {} at most: install the newer release there",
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
    fn adjacent_releases_are_compatible_until_behaviour_is_raised() {
        let (current, next) = (PeerVersions::default(), PeerVersions::new(Release::NEXT));
        assert_eq!(current.negotiate(Release::NEXT).unwrap(), Release::CURRENT.protocol);
        assert_eq!(next.negotiate(Release::CURRENT).unwrap(), Release::CURRENT.protocol);
        assert_eq!(next.negotiate(Release::NEXT).unwrap(), Release::NEXT.protocol);
        next.activate_behaviour(Release::NEXT.behaviour);
        assert!(next.negotiate(Release::CURRENT).unwrap_err().to_string().contains("install the newer release"));
        let later_release = Release { protocol_min: Release::NEXT.protocol, ..Release::NEXT };
        assert!(current.negotiate(later_release).unwrap_err().to_string().contains("this node speaks"));
    }
}
