//! Disk rollback detection: determines whether a node runs on a stale copy of its own disk.
//!
//! Restoring a machine image brings back a node that has lost entries it acknowledged and votes it cast. It
//! would vote and lead without them, and acknowledged payments would be lost. Each node therefore counts its
//! starts and records what is known to have been on each peer's disk. Every hello carries what the sender has
//! observed of the receiver. A node that lacks any of it runs on a stale copy: it reports this to all peers
//! and stops participating.
//!
//! **Invariants.** Only irrevocable facts count: starts, votes and committed entries. Observations of another
//! data directory do not apply to this one. A start that is detected as stale before it participates is
//! forgotten, so that the latest disk can be restored.

use crate::NodeId;
use crate::known_peers::Incarnation;
use fen_primitives::layout;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use thiserror::Error;
use tokio::sync::watch;

/// Identifies one process start of a node on its data directory.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct NodeStart {
    /// The id of the data directory that the node runs on.
    pub data_dir_id: u64,
    /// The number of this start among all starts on the node's data directory, from 1. Zero if the start was not
    /// counted.
    pub start_counter: u64,
    /// A random value generated at this start.
    pub nonce: u64,
}

/// The state of one group's log that is known to have been on a node's disk.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ObservedLogState {
    /// The Raft group's id.
    pub group: u32,
    /// The term of the latest committed entry that the node has acknowledged.
    pub last_acked_term: u64,
    /// The index of the latest committed entry that the node has acknowledged.
    pub last_acked_index: u64,
    /// The latest term in which the node voted for the observing node.
    pub voted_term: u64,
}

/// One node's observations of another node's disk.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ObservedDiskState {
    /// The observed node's latest process start.
    pub latest_node_start: NodeStart,
    /// The observed state of each log on the disk.
    pub raft_log_states: Vec<ObservedLogState>,
}

/// A node's record of the state of its own disk and its peers' disks.
pub trait DiskHistory: Send + Sync + Debug {
    /// Returns the start counter of this node's data directory, or zero if the start could not be counted.
    fn start_number(&self) -> u64;
    /// Returns the observations of a peer's disk.
    fn observed(&self, peer: NodeId) -> ObservedDiskState;
    /// Records that a peer has presented this start and is aware of its earlier ones.
    fn record_peer_start(&self, peer: NodeId, start: NodeStart);
    /// Describes the state that a peer has observed but this node's disk lacks. Returns `None` if nothing is
    /// missing.
    fn describe_state_missing_from_disk(&self, observed: &ObservedDiskState) -> Option<String>;
}

/// The evidence that a node runs on a stale copy of its disk.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum StaleDiskError {
    /// The disk lacks state that another node has observed.
    #[error("{}", stale_disk_message(*.node, &format!("{observer} has seen {missing}")))]
    MissingState {
        /// The node with the stale disk.
        node: NodeId,
        /// The node that observed the state.
        observer: NodeId,
        /// The state that the disk lacks, as described by [`DiskHistory::describe_state_missing_from_disk`].
        missing: String,
    },
    /// The node presented an earlier start than another node has observed.
    #[error("{}", stale_disk_message(*.node, &format!("{observer} has seen a later start of that node, number {start_number}")))]
    LaterStartObserved {
        /// The node with the stale disk.
        node: NodeId,
        /// The node that observed the later start.
        observer: NodeId,
        /// The number of the later start.
        start_number: u64,
    },
    /// The node's own hello declares that its disk is stale.
    #[error("{}", stale_disk_message(*.0, "a peer has reported this to it"))]
    DeclaredByNodeItself(NodeId),
    /// The cluster has continued without the node's replicas.
    #[error(
        "a recovery has given up {0}, and the cluster has continued without its replicas. Never start it again. To use \
         its machine, give it a new node id and an empty data directory, then run fen cluster add-node"
    )]
    GivenUp(NodeId),
    /// A peer rejected a hello because of a stale disk.
    #[error("{reason}")]
    HelloRejected {
        /// The reason in the rejection frame.
        reason: String,
    },
}

/// Identifies the node whose disk is older than previously observed.
pub(crate) enum StaleDiskSide {
    /// This node's disk is stale.
    Local(StaleDiskError),
    /// The peer's disk is stale.
    Peer(StaleDiskError),
}

fn stale_disk_message(node: NodeId, cause: &str) -> String {
    format!(
        "{node} runs on an older copy of its disk: {cause}. It has lost log entries or votes and does not participate in the cluster, so \
         that no payment is lost. Restore its latest disk, or replace the node: fen cluster \
         replace-node --lost {}",
        node.0
    )
}

/// The state of this node's disk, as advertised in its hellos.
#[derive(Clone, Default, Debug)]
pub(crate) struct LocalDisk {
    start_and_log_history: Option<Arc<dyn DiskHistory>>,
    /// The reason why the disk is stale, once that is known.
    stale_reason: Arc<watch::Sender<Option<StaleDiskError>>>,
    /// Whether the node may have voted or accepted entries since this start.
    has_participated_in_raft: Arc<AtomicBool>,
    rollback_state_by_peer: Arc<Mutex<BTreeMap<NodeId, PeerStartRollbackState>>>,
}

/// The state needed to undo the record of a peer's latest start, if its disk proves stale before it participates in
/// Raft.
#[derive(Clone, Copy, Default, Debug)]
struct PeerStartRollbackState {
    /// The previously observed start.
    previous_start: Option<NodeStart>,
    /// A start of the peer that was detected as stale before it participated in Raft.
    discarded_start: NodeStart,
}

impl LocalDisk {
    pub(crate) fn new(history: Arc<dyn DiskHistory>) -> Self {
        Self { start_and_log_history: Some(history), ..Self::default() }
    }

    /// Returns a receiver that yields the reason once this node's disk is known to be stale.
    pub(crate) fn subscribe_to_stale_disk(&self) -> watch::Receiver<Option<StaleDiskError>> {
        self.stale_reason.subscribe()
    }

    /// Marks this node as participating in Raft since its start, or returns the reason if its disk is known to be
    /// stale.
    pub(crate) fn start_raft_participation(&self) -> Result<(), StaleDiskError> {
        let stale = self.stale_reason.borrow();
        if stale.is_none() {
            self.has_participated_in_raft.store(true, Ordering::SeqCst);
        }
        stale.clone().map_or(Ok(()), Err)
    }

    pub(crate) fn mark_stale(&self, reason: StaleDiskError) -> StaleDiskSide {
        self.stale_reason.send_if_modified(|known| {
            let is_new = known.is_none();
            known.get_or_insert_with(|| reason.clone());
            is_new
        });
        StaleDiskSide::Local(reason)
    }

    /// Returns the disk state for a hello to this peer.
    pub(crate) fn hello_trailer(&self, to: NodeId) -> DiskStateHelloTrailer {
        let Some(history) = &self.start_and_log_history else {
            return DiskStateHelloTrailer::default();
        };
        let is_disk_stale = self.stale_reason.borrow().is_some();
        let stale_before_participating =
            is_disk_stale && !self.has_participated_in_raft.load(Ordering::SeqCst);
        DiskStateHelloTrailer {
            node_start_counter: history.start_number(),
            is_disk_stale,
            stale_before_participating,
            observed_peer_disk: history.observed(to),
        }
    }

    /// Checks a peer's hello against the local disk history for a stale disk on either node, and returns the peer's
    /// start. The peer's claims about this node are its own observations.
    pub(crate) fn check_peer_hello(
        &self,
        local: NodeId,
        peer: NodeId,
        identity: Incarnation,
        trailer: &DiskStateHelloTrailer,
    ) -> Result<NodeStart, StaleDiskSide> {
        if let Some(reason) = &*self.stale_reason.borrow() {
            return Err(StaleDiskSide::Local(reason.clone()));
        }
        let start = NodeStart {
            data_dir_id: identity.data_dir_id,
            start_counter: trailer.node_start_counter,
            nonce: identity.start_id,
        };
        let Some(history) = &self.start_and_log_history else { return Ok(start) };
        if let Some(missing) = history.describe_state_missing_from_disk(&trailer.observed_peer_disk) {
            return Err(self.mark_stale(StaleDiskError::MissingState {
                node: local,
                observer: peer,
                missing,
            }));
        }
        if trailer.stale_before_participating {
            let mut peers = self.rollback_state_by_peer.lock();
            let starts = peers.entry(peer).or_default();
            starts.discarded_start = start;
            if let Some(previous) =
                starts.previous_start.take_if(|_| history.observed(peer).latest_node_start == start)
            {
                history.record_peer_start(peer, previous);
            }
        }
        if trailer.is_disk_stale {
            return Err(StaleDiskSide::Peer(StaleDiskError::DeclaredByNodeItself(peer)));
        }
        let observed = history.observed(peer).latest_node_start;
        let is_older = start.start_counter < observed.start_counter
            || start.start_counter == observed.start_counter && start.nonce != observed.nonce;
        if start.start_counter != 0 && start.data_dir_id == observed.data_dir_id && is_older {
            let error = StaleDiskError::LaterStartObserved {
                node: peer,
                observer: local,
                start_number: observed.start_counter,
            };
            return Err(StaleDiskSide::Peer(error));
        }
        Ok(start)
    }

    /// Returns whether the peer knows this node by a different data directory. The peer then rejects this
    /// node, even if this node sends it no requests.
    pub(crate) fn is_known_by_another_data_dir(
        &self,
        identity: Incarnation,
        trailer: &DiskStateHelloTrailer,
    ) -> bool {
        let observed = trailer.observed_peer_disk.latest_node_start.data_dir_id;
        self.start_and_log_history.is_some() && observed != 0 && observed != identity.data_dir_id
    }

    /// Records a peer's start after it has responded to a hello containing this node's observations, which
    /// proves that it is aware of all its earlier starts.
    pub(crate) fn record_peer_start(&self, peer: NodeId, start: NodeStart) {
        let Some(history) = self.start_and_log_history.as_ref().filter(|_| start.start_counter != 0) else {
            return;
        };
        let mut peers = self.rollback_state_by_peer.lock();
        let (starts, latest) = (peers.entry(peer).or_default(), history.observed(peer).latest_node_start);
        if start != latest && start != starts.discarded_start {
            starts.previous_start = Some(latest);
            history.record_peer_start(peer, start);
        }
    }
}

/// The sender's disk state and its observations of the recipient's disk.
#[derive(Default, PartialEq, Eq, Debug)]
pub(crate) struct DiskStateHelloTrailer {
    node_start_counter: u64,
    is_disk_stale: bool,
    /// Whether the node is stale and detected this before it participated.
    stale_before_participating: bool,
    observed_peer_disk: ObservedDiskState,
}

layout!(NodeStart { data_dir_id, start_counter, nonce });
layout!(ObservedLogState { group, last_acked_term, last_acked_index, voted_term });
layout!(ObservedDiskState { latest_node_start, raft_log_states });
layout!(DiskStateHelloTrailer {
    node_start_counter,
    is_disk_stale,
    stale_before_participating,
    observed_peer_disk
});

#[cfg(test)]
mod tests {
    use super::*;

    /// Test record of a node's own latest start and the start observed for all peers.
    #[derive(Debug)]
    struct TestHistory(NodeStart, Mutex<NodeStart>);

    impl DiskHistory for TestHistory {
        fn start_number(&self) -> u64 {
            self.0.start_counter
        }

        fn observed(&self, _peer: NodeId) -> ObservedDiskState {
            ObservedDiskState { latest_node_start: *self.1.lock(), raft_log_states: Vec::new() }
        }

        fn record_peer_start(&self, _peer: NodeId, start: NodeStart) {
            *self.1.lock() = start;
        }

        fn describe_state_missing_from_disk(&self, observed: &ObservedDiskState) -> Option<String> {
            (observed.latest_node_start.start_counter > self.0.start_counter)
                .then(|| format!("start {}", observed.latest_node_start.start_counter))
        }
    }

    const DATA_DIR_ID: u64 = 11;

    fn start(start_counter: u64, start: u64) -> NodeStart {
        NodeStart { data_dir_id: DATA_DIR_ID, start_counter, nonce: start }
    }

    /// Creates a node that runs as `local` and has observed `observed` of its peer.
    fn test_local_disk(local: NodeStart, observed: NodeStart) -> LocalDisk {
        LocalDisk::new(Arc::new(TestHistory(local, Mutex::new(observed))))
    }

    fn check_peer_hello(
        local_disk: &LocalDisk,
        peer_disk: &LocalDisk,
        nonce: u64,
    ) -> Result<NodeStart, StaleDiskSide> {
        let identity = Incarnation { data_dir_id: DATA_DIR_ID, start_id: nonce };
        local_disk.check_peer_hello(NodeId(3), NodeId(1), identity, &peer_disk.hello_trailer(NodeId(3)))
    }

    #[test]
    fn peer_with_an_older_start_counter_is_rejected_as_stale() {
        let local_disk = test_local_disk(start(4, 40), start(7, 70));
        let presented = |number, token| {
            check_peer_hello(&local_disk, &test_local_disk(start(number, token), NodeStart::default()), token)
        };
        assert!(presented(7, 70).is_ok(), "the observed start is accepted");
        assert!(presented(8, 80).is_ok(), "the next start is accepted");
        assert!(presented(0, 90).is_ok(), "a start that could not be counted is accepted");
        for (number, token) in [(6, 60), (7, 71)] {
            let Err(StaleDiskSide::Peer(error)) = presented(number, token) else {
                panic!("start {number} should be stale")
            };
            let reason = error.to_string();
            assert!(
                reason.starts_with("node 1 runs on an older copy of its disk: node 3 has seen"),
                "{reason}"
            );
            assert!(reason.contains("fen cluster replace-node --lost 1"), "{reason}");
        }
    }

    #[test]
    fn node_stops_participating_if_peer_observed_later_start() {
        let local_disk = test_local_disk(start(4, 40), NodeStart::default());
        let peer = test_local_disk(start(9, 90), start(5, 50));
        assert!(matches!(check_peer_hello(&local_disk, &peer, 90), Err(StaleDiskSide::Local(_))));
        assert!(
            local_disk
                .subscribe_to_stale_disk()
                .borrow()
                .as_ref()
                .is_some_and(|reason| reason.to_string().contains("node 1 has seen start 5"))
        );
        let other = test_local_disk(start(2, 20), NodeStart::default());
        assert!(
            matches!(check_peer_hello(&local_disk, &other, 20), Err(StaleDiskSide::Local(_))),
            "still stale towards peers that have observed nothing"
        );
        assert!(
            matches!(check_peer_hello(&other, &local_disk, 40), Err(StaleDiskSide::Peer(_))),
            "the node reports its stale disk to peers"
        );
    }

    #[test]
    fn latest_disk_is_accepted_unless_a_stale_copy_took_part_in_raft() {
        for is_participating in [false, true] {
            let local_disk = test_local_disk(start(1, 10), start(4, 40));
            for number in [5, 6] {
                let copy = test_local_disk(start(number, 99), NodeStart::default());
                let presented = check_peer_hello(&local_disk, &copy, 99).ok().unwrap();
                local_disk.record_peer_start(NodeId(1), presented);
                if is_participating {
                    copy.start_raft_participation().unwrap();
                }
                copy.mark_stale(StaleDiskError::HelloRejected {
                    reason: "another peer knows better".to_owned(),
                });
                assert!(copy.start_raft_participation().is_err());
                assert!(check_peer_hello(&local_disk, &copy, 99).is_err());
                // Its response to another hello may arrive late.
                local_disk.record_peer_start(NodeId(1), presented);
            }
            let newest = test_local_disk(start(5, 50), NodeStart::default());
            assert_eq!(check_peer_hello(&local_disk, &newest, 50).is_err(), is_participating);
        }
    }
}
