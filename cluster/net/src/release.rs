//! Defines the protocol and behaviour versions, what each one changed, and whether two nodes are compatible.
//! **This is the single source of truth.**
//!
//! **Protocol**: the wire format between nodes. Two nodes use the newest version that both support, so nodes
//! of consecutive releases interoperate and can be upgraded in any order.
//!
//! | version | changes |
//! |---|---|
//! | 3 | the hello message lists the versions that the node supports |
//! | 4 | shard queries are identified by name and carry the client's original message (`cluster/base/src/peer_request/reads.rs`). A heartbeat is a separate request type (`fen_raft`'s `cluster/raft/src/network.rs`) |
//! | 5 | a node sends a single heartbeat for all idle groups that it leads (`fen_raft`'s `cluster/raft/src/idle.rs`). Before sending a snapshot, a leader sends the start positions of its terms (`cluster/raft/src/term_starts.rs`) |
//!
//! **Behaviour**: how nodes interpret the log. All replicas must derive the same state from it, whichever
//! release they run. The active version therefore decides, never the binary. It is recorded in the cluster
//! directory and, in each shard's own log, by a command that marks where it takes effect.
//! `fen cluster upgrade` raises it once every node supports the next version.
//!
//! | version | changes |
//! |---|---|
//! | 1 | initial version |
//! | 2 | corrected ledger rules, listed in `fen_book::behaviour` because standalone ledgers follow them too. A shard's time advances at half speed while it is ahead of its leader's clock (`cluster/shard/src/books/time.rs`). Nodes can be removed or moved, and are identified by their data directory. Nodes exchange log times (`cluster/base/src/log_time.rs`), and the cluster directory's log has entries that carry one. The cluster directory stores grants and proposals, and shard log entries record their callers |
//! | 3 | deposits: products in the cluster directory, and commands for them. Cross-shard payments that the ledger ordered for receivables carry a flag (`cluster/shard/src/cross_shard_transfer/steps.rs`) |
//! | 4 | corrected ledger rules for closed savings accounts, for decisions based on shared facts, and for holds that remain when a spending rule ends; loans are disbursed with their decisions. See `fen_book::behaviour` |
//! | 5 | corrected ledger rules; see `fen_book::behaviour`. Nodes that support this version do not report a commit to followers before the entries are on their own disk (`fen_raft`'s `cluster/raft/src/peer_logs.rs`). The cluster directory's log checks a user's submissions against their daily total (`cluster/node/src/directory/daily_limits.rs`) |
//! | 6, 7 | the rules marked `V6` and `V7` in the tables of `fen_book::behaviour` |
//!
//! Any change to the effect of a log entry, any new command and any new kind of cluster directory change must
//! add a named rule to `fen_book::behaviour`, check it where the old and new behaviour diverge, and propose nothing
//! that the active version does not support.

use crate::known_peers::{Incarnation, KnownPeers, PeerRecords, PeerRejection};
use crate::restore_origin::{OriginError, RestoreOrigin};
use crate::stale_disk::{DiskHistory, LocalDisk, StaleDiskError, StaleDiskSide, bytes_after_disk_state};
use crate::{NetError, NodeId};
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// The versions that a binary supports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReleaseVersions {
    /// The oldest supported protocol version.
    pub protocol_version_min: u16,
    /// The newest supported protocol version.
    pub protocol_version_max: u16,
    /// The newest supported behaviour version. All earlier ones are supported too.
    pub behaviour_version_max: u16,
}

impl ReleaseVersions {
    /// The current release.
    pub const CURRENT: Self =
        Self { protocol_version_min: 3, protocol_version_max: 5, behaviour_version_max: 7 };

    /// The versions that the next release will advertise, for rolling upgrade tests.
    pub const NEXT_RELEASE: Self = Self {
        protocol_version_min: Self::CURRENT.protocol_version_max,
        protocol_version_max: Self::CURRENT.protocol_version_max + 1,
        behaviour_version_max: Self::CURRENT.behaviour_version_max + 1,
    };
}

/// The initial behaviour version of a cluster.
pub const INITIAL_BEHAVIOUR: u16 = 1;

/// The versions and identity that a node advertises in every hello and checks in its peers. Cheap to clone.
#[derive(Clone, Debug)]
pub struct HandshakeContext {
    supported_versions: ReleaseVersions,
    active_behaviour_version: Arc<AtomicU16>,
    local_incarnation: Incarnation,
    local_disk_state: LocalDisk,
    restore_origin: RestoreOrigin,
    known_peers: Arc<Mutex<KnownPeers>>,
}

impl Default for HandshakeContext {
    fn default() -> Self {
        Self::new(ReleaseVersions::CURRENT)
    }
}

impl HandshakeContext {
    /// Creates the handshake context for a node that supports the given versions.
    pub fn new(supported_versions: ReleaseVersions) -> Self {
        let (local_incarnation, local_disk_state, known_peers) = Default::default();
        Self {
            supported_versions,
            active_behaviour_version: Arc::new(AtomicU16::new(INITIAL_BEHAVIOUR)),
            local_incarnation,
            local_disk_state,
            restore_origin: RestoreOrigin::default(),
            known_peers,
        }
    }

    /// Sets the node's identity: its data directory id and the id of its current process start.
    #[must_use]
    pub fn with_identity(self, local_incarnation: Incarnation) -> Self {
        Self { local_incarnation, ..self }
    }

    /// Sets the store that records the known state of this node's disk and its peers' disks.
    #[must_use]
    pub fn with_disk_history(self, history: Arc<dyn DiskHistory>) -> Self {
        Self { local_disk_state: LocalDisk::new(history), ..self }
    }

    /// Sets the description of what this node was restored from, which is empty if it was not restored. Nodes with
    /// different descriptions reject each other.
    #[must_use]
    pub fn with_restore_origin(self, description: String) -> Self {
        Self { restore_origin: RestoreOrigin::new(description), ..self }
    }

    /// Returns this node's identity.
    pub fn identity(&self) -> Incarnation {
        self.local_incarnation
    }

    /// Returns a receiver that yields the reason once a peer detects that this node runs on a stale copy of
    /// its disk.
    pub fn subscribe_to_stale_disk(&self) -> watch::Receiver<Option<StaleDiskError>> {
        self.local_disk_state.subscribe_to_stale_disk()
    }

    /// Marks this node as participating: from now on it votes and accepts entries.
    ///
    /// # Errors
    /// Returns the reason if the node is known to run on a stale copy of its disk.
    pub fn start_raft_participation(&self) -> Result<(), StaleDiskError> {
        self.local_disk_state.start_raft_participation()
    }

    /// Encodes the trailer of a hello to the given peer: this node's incarnation, disk state and restore origin.
    pub(crate) fn hello_trailer(&self, to: NodeId) -> Vec<u8> {
        let incarnation = self.local_incarnation.encode().to_vec();
        [incarnation, self.local_disk_state.hello_trailer(to), self.restore_origin.encode()].concat()
    }

    /// Uses the trailer of a peer's hello to check that this node and the peer were not restored differently.
    pub(crate) fn check_restore_origin(
        &self,
        nodes: (NodeId, NodeId),
        trailer: &[u8],
    ) -> Result<(), OriginError> {
        self.restore_origin.check_peer(nodes, bytes_after_disk_state(trailer))
    }

    /// Records that a peer rejected this node because they were restored differently, and returns the error.
    pub(crate) fn record_restore_mismatch(&self, peer: NodeId, reason: String) -> NetError {
        self.restore_origin.record_mismatch(peer, reason.clone());
        // A node that reports a rejection is not ready, so one wrongly restored peer would take the others out of service.
        if self.restore_origin.is_in_minority() {
            NetError::Rejected(reason)
        } else {
            NetError::SecurityCheckFailed(reason)
        }
    }

    /// Uses the trailer of a peer's hello to check that neither node runs on a stale disk. A peer that has
    /// responded to a hello has learned what this node observed of its disk.
    pub(crate) fn check_for_stale_disks(
        &self,
        (local, peer): (NodeId, NodeId),
        trailer: &[u8],
        has_responded: bool,
    ) -> Result<(), NetError> {
        let disk = trailer.get(Incarnation::ENCODED_BYTES..).unwrap_or_default();
        let start = self
            .local_disk_state
            .check_peer_hello(local, peer, Incarnation::decode(trailer), disk)
            .map_err(|stale| self.reject_stale_disk(peer, stale))?;
        self.lock_peers().clear_stale_disk_evidence(peer);
        if let Some(reason) =
            self.local_disk_state.data_dir_mismatch_reason((local, self.local_incarnation), disk)
        {
            self.lock_peers().record_connection_result(peer, Some(&NetError::Rejected(reason)));
        }
        if has_responded {
            self.local_disk_state.record_peer_start(peer, start);
        }
        Ok(())
    }

    /// Converts a peer's rejection of this node's hello into an error, and records any stale disk that it reports.
    pub(crate) fn parse_rejection(&self, nodes: (NodeId, NodeId), reason: &str) -> NetError {
        match self.local_disk_state.parse_rejection(nodes, reason) {
            // The rejection is not specific to this node: the peer would reject any node.
            Some(StaleDiskSide::Peer(error)) => {
                let reason = error.to_string();
                self.lock_peers().mark_stale(nodes.1, reason.clone());
                NetError::SecurityCheckFailed(reason)
            }
            Some(StaleDiskSide::Local(_)) | None => NetError::Rejected(reason.to_owned()),
        }
    }

    fn reject_stale_disk(&self, peer: NodeId, stale: StaleDiskSide) -> NetError {
        match stale {
            StaleDiskSide::Local(error) => NetError::Rejected(error.to_string()),
            StaleDiskSide::Peer(error) => {
                let reason = error.to_string();
                self.lock_peers().mark_stale(peer, reason.clone());
                NetError::Rejected(reason)
            }
        }
    }

    fn lock_peers(&self) -> MutexGuard<'_, KnownPeers> {
        self.known_peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the list of known peers.
    pub fn set_peers(&self, peers: PeerRecords) {
        self.lock_peers().update(peers);
    }

    /// Returns a peer's address if the cluster directory has one.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.lock_peers().address_of(node)
    }

    /// Records the start id with which a peer responded at its own address, so that a second instance of it can be
    /// detected.
    pub fn record_response(&self, node: NodeId, identity: Incarnation) {
        self.lock_peers().record_start_id(node, identity);
    }

    /// Records that a peer closed a connection, which may mean that it restarted.
    pub(crate) fn record_disconnect(&self, node: NodeId) {
        self.lock_peers().forget_start_id(node);
    }

    /// Rejects a peer that was replaced or removed, has a different data directory than before, or is a second
    /// instance of a running node.
    pub(crate) fn admit(&self, node: NodeId, identity: Incarnation) -> Result<(), NetError> {
        self.lock_peers().admit(node, identity)
    }

    /// Records the result of connecting to a peer: the error, or `None` if the peer accepted this node.
    pub(crate) fn record_connect_result(&self, peer: NodeId, error: Option<&NetError>) {
        self.lock_peers().record_connection_result(peer, error);
    }

    /// Returns the last connection error for a peer, or `None` if it has been reached since.
    pub fn last_error(&self, peer: NodeId) -> Option<String> {
        self.lock_peers().last_error(peer)
    }

    /// Returns whether the last completed handshake with a peer ended in a rejection by either side, including one of a
    /// certificate. A later network error does not change the result.
    pub fn has_failed_handshake(&self, peer: NodeId) -> bool {
        self.lock_peers().has_failed_handshake(peer)
    }

    /// Returns the callers that recently failed the node identity check, and the members of the cluster that were
    /// restored differently, each with the cause and its message.
    pub fn rejected_callers(&self) -> Vec<(u64, PeerRejection, String)> {
        let mut rejected = self.lock_peers().recently_rejected_peers();
        for (peer, reason) in self.restore_origin.mismatched_peers() {
            // A mismatch is remembered until the peer returns, which a node that has left the cluster never does.
            if self.address_of(peer).is_some() {
                rejected.push((peer.0, PeerRejection::DifferentRestoreOrigin, reason));
            }
        }
        rejected
    }

    /// Returns the peers that reject this node, with the reasons.
    pub fn rejections_by_peers(&self) -> Vec<(u64, String)> {
        self.lock_peers().rejections_by_peers()
    }

    /// Returns the versions that this node supports.
    pub fn supported_versions(&self) -> ReleaseVersions {
        self.supported_versions
    }

    /// Raises the cluster's active behaviour version to `behaviour`.
    pub fn activate_behaviour(&self, behaviour: u16) {
        self.active_behaviour_version.fetch_max(behaviour, Ordering::Relaxed);
    }

    /// Returns the cluster's active behaviour version, as far as this node knows it.
    pub fn active_behaviour(&self) -> u16 {
        self.active_behaviour_version.load(Ordering::Relaxed)
    }

    /// Checks that a peer is compatible with this node and returns the protocol version to use.
    pub(crate) fn negotiate_protocol(&self, peer: ReleaseVersions) -> Result<u16, NetError> {
        let protocol = self.supported_versions.protocol_version_max.min(peer.protocol_version_max);
        if protocol < self.supported_versions.protocol_version_min.max(peer.protocol_version_min) {
            return Err(NetError::Rejected(format!(
                "incompatible protocol versions {} to {}; this node supports {} to {}",
                peer.protocol_version_min,
                peer.protocol_version_max,
                self.supported_versions.protocol_version_min,
                self.supported_versions.protocol_version_max
            )));
        }
        let active_behaviour = self.active_behaviour();
        if peer.behaviour_version_max < active_behaviour {
            return Err(NetError::Rejected(format!(
                "the cluster runs behaviour version {active_behaviour}, but the caller supports at \
                 most {}: install the newer release on the caller",
                peer.behaviour_version_max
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
        let (current, next) =
            (HandshakeContext::default(), HandshakeContext::new(ReleaseVersions::NEXT_RELEASE));
        assert_eq!(
            current.negotiate_protocol(ReleaseVersions::NEXT_RELEASE).unwrap(),
            ReleaseVersions::CURRENT.protocol_version_max
        );
        assert_eq!(
            next.negotiate_protocol(ReleaseVersions::CURRENT).unwrap(),
            ReleaseVersions::CURRENT.protocol_version_max
        );
        assert_eq!(
            next.negotiate_protocol(ReleaseVersions::NEXT_RELEASE).unwrap(),
            ReleaseVersions::NEXT_RELEASE.protocol_version_max
        );
        next.activate_behaviour(ReleaseVersions::NEXT_RELEASE.behaviour_version_max);
        assert!(
            next.negotiate_protocol(ReleaseVersions::CURRENT)
                .unwrap_err()
                .to_string()
                .contains("install the newer release")
        );
        let later_release = ReleaseVersions {
            protocol_version_min: ReleaseVersions::NEXT_RELEASE.protocol_version_max,
            ..ReleaseVersions::NEXT_RELEASE
        };
        assert!(
            current.negotiate_protocol(later_release).unwrap_err().to_string().contains("this node supports")
        );
    }
}
