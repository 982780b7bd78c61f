//! The versions that a release supports, and the checks of a peer's hello.
//!
//! **Protocol**: the wire format between nodes. A release speaks one version. A later release that is to be installed node by
//! node must also speak the version of its predecessor, so a hello names a range.
//!
//! **Behaviour**: how nodes interpret the log; `fen_book::behaviour` lists the versions. All replicas must derive the same
//! state from the log, whichever release they run. The active version therefore decides, never the binary. It is recorded in
//! the cluster directory and, in each shard's own log, by a command that marks where it takes effect.

use crate::error::{HelloRejection, RejectionKind};
use crate::known_peers::{Incarnation, KnownPeers, PeerRecords, PeerRejection, data_dir_mismatch_message};
use crate::restore_origin::{OriginError, RestoreOrigin};
use crate::stale_disk::{DiskHistory, DiskStateHelloTrailer, LocalDisk, StaleDiskError, StaleDiskSide};
use crate::{NetError, NodeId};
use fen_primitives::layout;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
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
        Self { protocol_version_min: 6, protocol_version_max: 6, behaviour_version_max: 7 };

    /// The versions that the next release will advertise, for rolling upgrade tests.
    pub const NEXT_RELEASE: Self = Self {
        protocol_version_min: Self::CURRENT.protocol_version_max,
        protocol_version_max: Self::CURRENT.protocol_version_max + 1,
        behaviour_version_max: Self::CURRENT.behaviour_version_max + 1,
    };
}

/// The behaviour version of a log that has activated none.
pub const INITIAL_BEHAVIOUR: u16 = 1;

/// What follows the fixed part of a hello. Only a peer with a common protocol version can read it. Later releases may
/// append fields.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct HelloTrailer {
    pub(crate) incarnation: Incarnation,
    disk: DiskStateHelloTrailer,
    /// Empty if the sender was not restored.
    restore_origin: String,
}

layout!(HelloTrailer { incarnation, disk, restore_origin });

/// The versions and identity that a node advertises in every hello and checks in its peers. Cheap to clone.
#[derive(Clone, Debug)]
pub struct HandshakeContext {
    supported_versions: ReleaseVersions,
    active_behaviour_version: Arc<AtomicU16>,
    local_incarnation: Incarnation,
    local_disk_state: LocalDisk,
    restore_origin: RestoreOrigin,
    known_peers: Arc<Mutex<KnownPeers>>,
    given_up_nodes: watch::Sender<BTreeSet<u64>>,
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
            given_up_nodes: watch::Sender::default(),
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

    /// Returns the trailer of a hello to the given peer.
    pub(crate) fn hello_trailer(&self, to: NodeId) -> HelloTrailer {
        let restore_origin = self.restore_origin.description.clone();
        HelloTrailer {
            incarnation: self.identity(),
            disk: self.local_disk_state.hello_trailer(to),
            restore_origin,
        }
    }

    /// Uses the trailer of a peer's hello to check that this node and the peer were not restored differently.
    pub(crate) fn check_restore_origin(
        &self,
        local: NodeId,
        peer: NodeId,
        trailer: &HelloTrailer,
    ) -> Result<(), OriginError> {
        self.restore_origin.check_peer(local, peer, &trailer.restore_origin)
    }

    /// Records that a peer rejected this node because they were restored differently, and returns the error.
    fn record_restore_mismatch(&self, peer: NodeId, reason: String) -> NetError {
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
        local: NodeId,
        peer: NodeId,
        trailer: &HelloTrailer,
        has_responded: bool,
    ) -> Result<(), HelloRejection> {
        let start = self
            .local_disk_state
            .check_peer_hello(local, peer, trailer.incarnation, &trailer.disk)
            .map_err(|stale| self.reject_stale_disk(peer, stale))?;
        self.known_peers.lock().clear_stale_disk_evidence(peer);
        if self.local_disk_state.is_known_by_another_data_dir(self.local_incarnation, &trailer.disk) {
            let reason = data_dir_mismatch_message(local);
            let error = self.record_rejection(peer, RejectionKind::DifferentDataDirectory, reason);
            self.record_connect_result(peer, Some(&error));
        }
        if has_responded {
            self.local_disk_state.record_peer_start(peer, start);
        }
        Ok(())
    }

    /// Records what a peer's rejection of this node's hello reveals, and returns it as an error.
    pub(crate) fn record_rejection(&self, peer: NodeId, kind: RejectionKind, reason: String) -> NetError {
        match kind {
            RejectionKind::IncompatibleRelease => NetError::Rejected(incompatible_release_message(peer)),
            RejectionKind::RestoreMismatch => self.record_restore_mismatch(peer, reason),
            RejectionKind::StaleCaller => {
                self.local_disk_state.mark_stale(StaleDiskError::HelloRejected { reason: reason.clone() });
                NetError::Rejected(reason)
            }
            // The rejection is not specific to this node: the peer would reject any node.
            RejectionKind::StaleListener => {
                self.known_peers.lock().mark_stale(peer, reason.clone());
                NetError::SecurityCheckFailed(reason)
            }
            RejectionKind::DifferentDataDirectory => {
                self.known_peers.lock().record_data_dir_rejection(peer);
                NetError::Rejected(reason)
            }
            RejectionKind::Other => NetError::Rejected(reason),
        }
    }

    fn reject_stale_disk(&self, peer: NodeId, stale: StaleDiskSide) -> HelloRejection {
        match stale {
            StaleDiskSide::Local(error) => HelloRejection::new(RejectionKind::StaleListener, error),
            StaleDiskSide::Peer(error) => {
                self.known_peers.lock().mark_stale(peer, error.to_string());
                HelloRejection::new(RejectionKind::StaleCaller, error)
            }
        }
    }

    /// Replaces the list of known peers.
    pub fn set_peers(&self, peers: PeerRecords) {
        self.known_peers.lock().update(peers);
    }

    /// Returns a peer's address if the cluster directory has one.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        self.known_peers.lock().address_of(node)
    }

    /// Records the start id with which a peer responded at its own address, so that a second instance of it can be
    /// detected.
    pub fn record_response(&self, node: NodeId, identity: Incarnation) {
        self.known_peers.lock().record_start_id(node, identity);
    }

    /// Records that a peer closed a connection, which may mean that it restarted.
    pub(crate) fn record_disconnect(&self, node: NodeId) {
        self.known_peers.lock().forget_start_id(node);
    }

    /// Sets the nodes that a recovery has given up. Their connections are closed, and they stop when they connect again.
    pub fn set_given_up_nodes(&self, nodes: BTreeSet<u64>) {
        self.given_up_nodes.send_replace(nodes);
    }

    /// Returns a receiver that changes whenever a recovery fences this node's peers.
    pub fn watch_given_up_nodes(&self) -> watch::Receiver<BTreeSet<u64>> {
        self.given_up_nodes.subscribe()
    }

    /// Returns whether a node is one of those.
    pub fn is_given_up(&self, node: NodeId) -> bool {
        self.given_up_nodes.borrow().contains(&node.0)
    }

    /// Stops this node, because a recovery has given it up.
    pub fn mark_given_up(&self, local: NodeId) {
        self.local_disk_state.mark_stale(StaleDiskError::GivenUp(local));
    }

    /// Waits until a peer is given up, and returns the error that ends its connections.
    pub(crate) async fn wait_until_given_up(&self, peer: NodeId) -> NetError {
        drop(self.given_up_nodes.subscribe().wait_for(|nodes| nodes.contains(&peer.0)).await);
        NetError::SecurityCheckFailed(StaleDiskError::GivenUp(peer).to_string())
    }

    /// Rejects a peer that was given up, replaced or removed, has a different data directory than before, or is a
    /// second instance of a running node.
    pub(crate) fn admit(&self, node: NodeId, identity: Incarnation) -> Result<(), HelloRejection> {
        if self.is_given_up(node) {
            return Err(HelloRejection::new(RejectionKind::StaleCaller, StaleDiskError::GivenUp(node)));
        }
        self.known_peers.lock().admit(node, identity)
    }

    /// Records the result of connecting to a peer: the error, or `None` if the peer accepted this node.
    pub(crate) fn record_connect_result(&self, peer: NodeId, error: Option<&NetError>) {
        self.known_peers.lock().record_connection_result(peer, error);
    }

    /// Returns the last connection error for a peer, or `None` if it has been reached since.
    pub fn last_error(&self, peer: NodeId) -> Option<String> {
        self.known_peers.lock().last_error(peer)
    }

    /// Returns whether the last completed handshake with a peer ended in a rejection by either side, including one of a
    /// certificate. A later network error does not change the result.
    pub fn has_failed_handshake(&self, peer: NodeId) -> bool {
        self.known_peers.lock().has_failed_handshake(peer)
    }

    /// Returns the callers that recently failed the node identity check, and the members of the cluster that were
    /// restored differently, each with the cause and its message.
    pub fn rejected_callers(&self) -> Vec<(u64, PeerRejection, String)> {
        let mut rejected = self.known_peers.lock().recently_rejected_peers();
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
        self.known_peers.lock().rejections_by_peers()
    }

    /// Returns whether a peer rejects this node because it knows it by another data directory.
    pub fn is_data_dir_rejected_by(&self, peer: NodeId) -> bool {
        self.known_peers.lock().is_data_dir_rejected_by(peer)
    }

    /// Returns the versions that this node supports.
    pub fn supported_versions(&self) -> ReleaseVersions {
        self.supported_versions
    }

    /// Raises the cluster's active behaviour version to `behaviour`.
    pub fn activate_behaviour(&self, behaviour: u16) {
        self.active_behaviour_version.fetch_max(behaviour, Ordering::Relaxed);
    }

    /// Checks that a peer shares a protocol version with this node, and supports the active behaviour version.
    pub(crate) fn check_release(
        &self,
        peer: NodeId,
        versions: ReleaseVersions,
    ) -> Result<(), HelloRejection> {
        let local = self.supported_versions;
        if versions.protocol_version_max < local.protocol_version_min
            || versions.protocol_version_min > local.protocol_version_max
        {
            return Err(HelloRejection::new(
                RejectionKind::IncompatibleRelease,
                incompatible_release_message(peer),
            ));
        }
        let active = self.active_behaviour_version.load(Ordering::Relaxed);
        if versions.behaviour_version_max < active {
            let reason = format!(
                "the cluster runs behaviour version {active}, but {peer} supports at most {}: install the newer \
                 release on it",
                versions.behaviour_version_max
            );
            return Err(HelloRejection::new(RejectionKind::Other, reason));
        }
        Ok(())
    }
}

fn incompatible_release_message(peer: NodeId) -> String {
    format!(
        "{peer} runs another release, and the two cannot be in one cluster: stop all nodes, install the newer release on \
         each, and start them again"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);

    #[test]
    fn trailer_round_trips_and_is_rejected_if_truncated() {
        use fen_primitives::codec::{FieldReader, FieldWriter};
        let context = HandshakeContext::default()
            .with_identity(Incarnation { data_dir_id: 7, start_id: u64::MAX })
            .with_restore_origin("backup 1".to_owned());
        let mut writer = FieldWriter::default();
        writer.put(&context.hello_trailer(PEER));
        assert_eq!(FieldReader::new(&writer.bytes).get(), Some(context.hello_trailer(PEER)));
        for length in 0..writer.bytes.len() {
            assert_eq!(
                FieldReader::new(&writer.bytes[..length]).get::<HelloTrailer>(),
                None,
                "{length} bytes"
            );
        }
    }

    #[test]
    fn next_release_is_compatible_until_its_behaviour_is_activated() {
        let next = HandshakeContext::new(ReleaseVersions::NEXT_RELEASE);
        assert!(HandshakeContext::default().check_release(PEER, ReleaseVersions::NEXT_RELEASE).is_ok());
        assert!(next.check_release(PEER, ReleaseVersions::CURRENT).is_ok());
        next.activate_behaviour(ReleaseVersions::NEXT_RELEASE.behaviour_version_max);
        let rejection = next.check_release(PEER, ReleaseVersions::CURRENT).unwrap_err();
        assert!(rejection.error.to_string().contains("install the newer release"), "{rejection:?}");
    }
}
