//! Disks that go back in time: whether a node runs on an older copy of its own disk.
//!
//! An operator who restores the image of a machine brings back a node that has forgotten entries that it acknowledged and votes
//! that it gave. It would vote and lead without them, and payments that were answered would be gone. So a node counts its starts,
//! and remembers of each peer what was on its disk for certain. Each hello says what its sender has seen of the receiver: who
//! lacks some of that runs on an older copy, says so to everybody, and takes part in nothing.
//!
//! **Invariants.** Only what is never taken back counts: starts, votes, and entries that are committed. What was seen of another
//! folder says nothing about this one. A start that was found out before it took part in anything is forgotten, so that the newest disk can
//! be given back. A node of an earlier release says none of this, and passes over what it hears.

use crate::NodeId;
use crate::known_peers::{Incarnation, data_dir_mismatch_message};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// Groups that a hello tells of at most: as many as there may be shards, and the directory.
const LOGS_MAX: usize = 4_096;

/// One start of a node.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct NodeStart {
    /// The data folder that it runs on.
    pub data_dir_id: u64,
    /// Which start of that folder, from 1; nought where it was not counted.
    pub number: u64,
    /// Drawn at that start.
    pub nonce: u64,
}

/// What one group's log has held on a node's disk for certain.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct ObservedLog {
    /// Which group.
    pub group: u32,
    /// The term of the furthest entry that is committed and that the node has acknowledged.
    pub term: u64,
    /// Its index.
    pub index: u64,
    /// The latest term in which it has given its vote to the node that tells of it.
    pub voted_term: u64,
}

/// What a node has seen of another one's disk.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ObservedDisk {
    /// The latest start.
    pub start: NodeStart,
    /// The logs on it.
    pub logs: Vec<ObservedLog>,
}

/// What a node remembers of its own disk and of its peers'.
pub trait DiskHistory: Send + Sync + Debug {
    /// Which start of its folder this one is; nought where it could not be counted.
    fn start_number(&self) -> u64;
    /// What was seen of a peer's disk.
    fn observed(&self, peer: NodeId) -> ObservedDisk;
    /// A peer has shown this start, and knows of those before.
    fn record_start(&self, peer: NodeId, start: NodeStart);
    /// What this node's own disk lacks of what a peer has seen on it, in words; nothing where it lacks nothing.
    fn missing_state(&self, observed: &ObservedDisk) -> Option<String>;
}

/// Whose disk is older than what was seen of it.
pub(crate) enum StaleDisk {
    /// This node's.
    Local(String),
    /// The peer's.
    Peer(String),
}

/// How every refusal of such a node begins.
fn stale_disk_prefix(node: NodeId) -> String {
    format!("{node} runs on an older copy of its disk")
}

fn rejection_message(node: NodeId, cause: &str) -> String {
    format!(
        "{}: {cause}. It has forgotten entries or votes, and takes part in nothing, so that no payment is lost. Give it back its newest \
         disk, or put a new node in its place: fen cluster replace-node --lost {}",
        stale_disk_prefix(node),
        node.0
    )
}

/// This node's disk, as its hellos tell of it.
#[derive(Clone, Debug)]
pub(crate) struct LocalDisk {
    history: Option<Arc<dyn DiskHistory>>,
    /// Why it is known to be an older copy, once it is.
    stale: Arc<watch::Sender<Option<String>>>,
    /// Whether this start may have voted, or taken entries.
    is_participating: Arc<AtomicBool>,
    peers: Arc<Mutex<BTreeMap<NodeId, PeerStarts>>>,
}

/// What it takes to forget a peer's latest start.
#[derive(Clone, Copy, Default, Debug)]
struct PeerStarts {
    /// The one that was seen before it.
    previous: Option<NodeStart>,
    /// One that has taken part in nothing.
    voided: NodeStart,
}

impl Default for LocalDisk {
    fn default() -> Self {
        let (is_participating, peers) = Default::default();
        Self { history: None, stale: Arc::new(watch::channel(None).0), is_participating, peers }
    }
}

impl LocalDisk {
    pub(crate) fn new(history: Arc<dyn DiskHistory>) -> Self {
        Self { history: Some(history), ..Self::default() }
    }

    pub(crate) fn stale(&self) -> watch::Receiver<Option<String>> {
        self.stale.subscribe()
    }

    /// From now on this start takes part, unless it is known to be of an older copy: then why.
    pub(crate) fn start_participating(&self) -> Result<(), String> {
        let stale = self.stale.borrow();
        if stale.is_none() {
            self.is_participating.store(true, Ordering::SeqCst);
        }
        stale.clone().map_or(Ok(()), Err)
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerStarts>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn mark_stale(&self, reason: String) -> StaleDisk {
        self.stale.send_if_modified(|known| {
            let is_new = known.is_none();
            known.get_or_insert_with(|| reason.clone());
            is_new
        });
        StaleDisk::Local(reason)
    }

    /// What a hello to this peer says behind [`Who`].
    pub(crate) fn hello_trailer(&self, to: NodeId) -> Vec<u8> {
        let Some(history) = &self.history else { return Vec::new() };
        let is_stale = self.stale.borrow().is_some();
        let is_void = is_stale && !self.is_participating.load(Ordering::SeqCst);
        DiskTrailer { number: history.start_number(), is_stale, is_void, observed: history.observed(to) }.encode()
    }

    /// Holds what a peer has said against what is known here. What it says of this node it has seen itself.
    pub(crate) fn check_peer(
        &self,
        local: NodeId,
        peer: NodeId,
        identity: Incarnation,
        trailer: &[u8],
    ) -> Result<NodeStart, StaleDisk> {
        if let Some(reason) = &*self.stale.borrow() {
            return Err(StaleDisk::Local(reason.clone()));
        }
        let trailer = DiskTrailer::decode(trailer);
        let start = NodeStart { data_dir_id: identity.data_dir_id, number: trailer.number, nonce: identity.start_id };
        let Some(history) = &self.history else { return Ok(start) };
        if let Some(missing_state) = history.missing_state(&trailer.observed) {
            return Err(self.mark_stale(rejection_message(local, &format!("{peer} has seen {missing_state}"))));
        }
        if trailer.is_void {
            let mut peers = self.peers();
            let starts = peers.entry(peer).or_default();
            starts.voided = start;
            if let Some(previous) = starts.previous.take_if(|_| history.observed(peer).start == start) {
                history.record_start(peer, previous);
            }
        }
        if trailer.is_stale {
            return Err(StaleDisk::Peer(rejection_message(peer, "it has been told so by a peer")));
        }
        let observed = history.observed(peer).start;
        let is_older = start.number < observed.number || start.number == observed.number && start.nonce != observed.nonce;
        if start.number != 0 && start.data_dir_id == observed.data_dir_id && is_older {
            let cause = format!("{local} has seen a later start of it, number {}", observed.number);
            return Err(StaleDisk::Peer(rejection_message(peer, &cause)));
        }
        Ok(start)
    }

    /// Whether a peer knows this node on another folder: then the peer refuses it, also where this one does not ask.
    pub(crate) fn data_dir_mismatch(&self, (local, identity): (NodeId, Incarnation), trailer: &[u8]) -> Option<String> {
        let observed = DiskTrailer::decode(trailer).observed.start.data_dir_id;
        let is_other = self.history.is_some() && observed != 0 && observed != identity.data_dir_id;
        is_other.then(|| data_dir_mismatch_message(local))
    }

    /// A peer has answered a hello that told it what was seen of it: so it knows of every start before this one.
    pub(crate) fn record_start(&self, peer: NodeId, start: NodeStart) {
        let Some(history) = self.history.as_ref().filter(|_| start.number != 0) else { return };
        let mut peers = self.peers();
        let (starts, latest) = (peers.entry(peer).or_default(), history.observed(peer).start);
        if start != latest && start != starts.voided {
            starts.previous = Some(latest);
            history.record_start(peer, start);
        }
    }

    /// Whose disk a peer's refusal is about, if it is about one.
    pub(crate) fn parse_rejection(&self, (local, peer): (NodeId, NodeId), reason: &str) -> Option<StaleDisk> {
        if reason.starts_with(&stale_disk_prefix(local)) {
            return Some(self.mark_stale(reason.to_owned()));
        }
        reason.starts_with(&stale_disk_prefix(peer)).then(|| StaleDisk::Peer(reason.to_owned()))
    }
}

/// What follows [`Who`] in a hello; a later release may say more behind it.
#[derive(Default, PartialEq, Eq, Debug)]
struct DiskTrailer {
    number: u64,
    is_stale: bool,
    /// It is stale, and has known that before it took part in anything.
    is_void: bool,
    observed: ObservedDisk,
}

impl DiskTrailer {
    fn encode(&self) -> Vec<u8> {
        let ObservedDisk { start, logs } = &self.observed;
        let logs = &logs[..logs.len().min(LOGS_MAX)];
        let flags = u64::from(self.is_stale) | u64::from(self.is_void) << 1;
        let words = [self.number, flags, start.data_dir_id, start.number, start.nonce];
        let words = words.into_iter().chain([logs.len() as u64]);
        let logs = logs.iter().flat_map(|log| [u64::from(log.group), log.term, log.index, log.voted_term]);
        words.chain(logs).flat_map(u64::to_le_bytes).collect()
    }

    /// An earlier release says nothing; of what is cut short nothing counts.
    fn decode(bytes: &[u8]) -> Self {
        let mut words =
            bytes.chunks_exact(8).filter_map(|word| word.first_chunk().copied().map(u64::from_le_bytes));
        let mut read = || {
            let mut next = || words.next();
            let (number, flags) = (next()?, next()?);
            let start = NodeStart { data_dir_id: next()?, number: next()?, nonce: next()? };
            let count = usize::try_from(next()?).ok().filter(|count| *count <= LOGS_MAX)?;
            let mut logs = Vec::new();
            for _log in 0..count {
                let group = u32::try_from(next()?).ok()?;
                logs.push(ObservedLog { group, term: next()?, index: next()?, voted_term: next()? });
            }
            Some(Self {
                number,
                is_stale: flags & 1 != 0,
                is_void: flags & 2 != 0,
                observed: ObservedDisk { start, logs },
            })
        };
        read().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its own latest start, and what was seen of everybody else.
    #[derive(Debug)]
    struct TestHistory(NodeStart, Mutex<NodeStart>);

    impl DiskHistory for TestHistory {
        fn start_number(&self) -> u64 {
            self.0.number
        }
        fn observed(&self, _peer: NodeId) -> ObservedDisk {
            ObservedDisk { start: *self.1.lock().unwrap(), logs: Vec::new() }
        }
        fn record_start(&self, _peer: NodeId, start: NodeStart) {
            *self.1.lock().unwrap() = start;
        }
        fn missing_state(&self, observed: &ObservedDisk) -> Option<String> {
            (observed.start.number > self.0.number).then(|| format!("start {}", observed.start.number))
        }
    }

    const DATA_DIR_ID: u64 = 11;

    fn start(number: u64, start: u64) -> NodeStart {
        NodeStart { data_dir_id: DATA_DIR_ID, number, nonce: start }
    }

    /// A node that runs as `own` and has seen `seen` of its peer.
    fn disk(local: NodeStart, observed: NodeStart) -> LocalDisk {
        LocalDisk::new(Arc::new(TestHistory(local, Mutex::new(observed))))
    }

    fn check_peer(local_disk: &LocalDisk, peer_disk: &LocalDisk, nonce: u64) -> Result<NodeStart, StaleDisk> {
        let identity = Incarnation { data_dir_id: DATA_DIR_ID, start_id: nonce };
        local_disk.check_peer(NodeId(3), NodeId(1), identity, &peer_disk.hello_trailer(NodeId(3)))
    }

    #[test]
    fn peer_with_earlier_start_is_rejected_and_named() {
        let local_disk = disk(start(4, 40), start(7, 70));
        let presented = |number, token| check_peer(&local_disk, &disk(start(number, token), NodeStart::default()), token);
        assert!(presented(7, 70).is_ok(), "the start that was seen");
        assert!(presented(8, 80).is_ok(), "the next one");
        assert!(presented(0, 90).is_ok(), "an earlier release counts none");
        for (number, token) in [(6, 60), (7, 71)] {
            let Err(StaleDisk::Peer(reason)) = presented(number, token) else {
                panic!("start {number} is older")
            };
            assert!(
                reason.starts_with("node 1 runs on an older copy of its disk: node 3 has seen"),
                "{reason}"
            );
            assert!(reason.contains("fen cluster replace-node --lost 1"), "{reason}");
        }
    }

    #[test]
    fn node_stops_participating_if_peer_observed_later_start() {
        let local_disk = disk(start(4, 40), NodeStart::default());
        let peer = disk(start(9, 90), start(5, 50));
        assert!(matches!(check_peer(&local_disk, &peer, 90), Err(StaleDisk::Local(_))));
        assert!(
            local_disk.stale().borrow().as_ref().is_some_and(|reason| reason.contains("node 1 has seen start 5"))
        );
        let other = disk(start(2, 20), NodeStart::default());
        assert!(matches!(check_peer(&local_disk, &other, 20), Err(StaleDisk::Local(_))), "also those who know nothing");
        assert!(matches!(check_peer(&other, &local_disk, 40), Err(StaleDisk::Peer(_))), "and it says so");
    }

    #[test]
    fn latest_disk_can_be_restored_unless_copy_participated() {
        for is_participating in [false, true] {
            let local_disk = disk(start(1, 10), start(4, 40));
            for number in [5, 6] {
                let copy = disk(start(number, 99), NodeStart::default());
                let presented = check_peer(&local_disk, &copy, 99).ok().unwrap();
                local_disk.record_start(NodeId(1), presented);
                if is_participating {
                    copy.start_participating().unwrap();
                }
                copy.mark_stale("another peer knows better".to_owned());
                assert!(copy.start_participating().is_err());
                assert!(check_peer(&local_disk, &copy, 99).is_err());
                // Its answer to another hello may come late.
                local_disk.record_start(NodeId(1), presented);
            }
            let newest = disk(start(5, 50), NodeStart::default());
            assert_eq!(check_peer(&local_disk, &newest, 50).is_err(), is_participating);
        }
    }

    #[test]
    fn trailer_round_trips_and_truncated_input_is_ignored() {
        let logs = (1..4).map(|group| ObservedLog { group, term: 2, index: 9, voted_term: 3 }).collect();
        let trailer = DiskTrailer {
            number: 5,
            is_stale: true,
            is_void: true,
            observed: ObservedDisk { start: start(6, 60), logs },
        };
        let bytes = trailer.encode();
        assert_eq!(DiskTrailer::decode(&bytes), trailer);
        for length in 0..bytes.len() {
            assert_eq!(DiskTrailer::decode(&bytes[..length]), DiskTrailer::default(), "{length} bytes");
        }
    }
}
