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
use crate::known_peers::{Who, another_folder};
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
    pub folder: u64,
    /// Which start of that folder, from 1; nought where it was not counted.
    pub number: u64,
    /// Drawn at that start.
    pub start: u64,
}

/// What one group's log has held on a node's disk for certain.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct SeenLog {
    /// Which group.
    pub group: u32,
    /// The term of the furthest entry that is committed and that the node has acknowledged.
    pub term: u64,
    /// Its index.
    pub index: u64,
    /// The latest term in which it has given its vote to the node that tells of it.
    pub voted: u64,
}

/// What a node has seen of another one's disk.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SeenDisk {
    /// The latest start.
    pub start: NodeStart,
    /// The logs on it.
    pub logs: Vec<SeenLog>,
}

/// What a node remembers of its own disk and of its peers'.
pub trait DiskMemory: Send + Sync + Debug {
    /// Which start of its folder this one is; nought where it could not be counted.
    fn start_number(&self) -> u64;
    /// What was seen of a peer's disk.
    fn seen_of(&self, peer: NodeId) -> SeenDisk;
    /// A peer has shown this start, and knows of those before.
    fn note(&self, peer: NodeId, start: NodeStart);
    /// What this node's own disk lacks of what a peer has seen on it, in words; nothing where it lacks nothing.
    fn lacks(&self, seen: &SeenDisk) -> Option<String>;
}

/// Whose disk is older than what was seen of it.
pub(crate) enum StaleDisk {
    /// This node's.
    Own(String),
    /// The peer's.
    Peer(String),
}

/// How every refusal of such a node begins.
fn runs_on_older_copy(node: NodeId) -> String {
    format!("{node} runs on an older copy of its disk")
}

fn refusal(node: NodeId, why: &str) -> String {
    format!(
        "{}: {why}. It has forgotten entries or votes, and takes part in nothing, so that no payment is lost. Give it back its newest \
         disk, or put a new node in its place: fen cluster replace-node --lost {}",
        runs_on_older_copy(node),
        node.0
    )
}

/// This node's disk, as its hellos tell of it.
#[derive(Clone, Debug)]
pub(crate) struct OwnDisk {
    memory: Option<Arc<dyn DiskMemory>>,
    /// Why it is known to be an older copy, once it is.
    stale: Arc<watch::Sender<Option<String>>>,
    /// Whether this start may have voted, or taken entries.
    takes_part: Arc<AtomicBool>,
    peers: Arc<Mutex<BTreeMap<NodeId, PeerStarts>>>,
}

/// What it takes to forget a peer's latest start.
#[derive(Clone, Copy, Default, Debug)]
struct PeerStarts {
    /// The one that was seen before it.
    before: Option<NodeStart>,
    /// One that has taken part in nothing.
    void: NodeStart,
}

impl Default for OwnDisk {
    fn default() -> Self {
        let (takes_part, peers) = Default::default();
        Self { memory: None, stale: Arc::new(watch::channel(None).0), takes_part, peers }
    }
}

impl OwnDisk {
    pub(crate) fn new(memory: Arc<dyn DiskMemory>) -> Self {
        Self { memory: Some(memory), ..Self::default() }
    }

    pub(crate) fn stale(&self) -> watch::Receiver<Option<String>> {
        self.stale.subscribe()
    }

    /// From now on this start takes part, unless it is known to be of an older copy: then why.
    pub(crate) fn take_part(&self) -> Result<(), String> {
        let stale = self.stale.borrow();
        if stale.is_none() {
            self.takes_part.store(true, Ordering::SeqCst);
        }
        stale.clone().map_or(Ok(()), Err)
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, PeerStarts>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn found_stale(&self, reason: String) -> StaleDisk {
        self.stale.send_if_modified(|known| {
            let is_new = known.is_none();
            known.get_or_insert_with(|| reason.clone());
            is_new
        });
        StaleDisk::Own(reason)
    }

    /// What a hello to this peer says behind [`Who`].
    pub(crate) fn introduce(&self, to: NodeId) -> Vec<u8> {
        let Some(memory) = &self.memory else { return Vec::new() };
        let is_stale = self.stale.borrow().is_some();
        let is_void = is_stale && !self.takes_part.load(Ordering::SeqCst);
        Introduction { number: memory.start_number(), is_stale, is_void, seen: memory.seen_of(to) }.encode()
    }

    /// Holds what a peer has said against what is known here. What it says of this node it has seen itself.
    pub(crate) fn meet(
        &self,
        own: NodeId,
        peer: NodeId,
        who: Who,
        said: &[u8],
    ) -> Result<NodeStart, StaleDisk> {
        if let Some(reason) = &*self.stale.borrow() {
            return Err(StaleDisk::Own(reason.clone()));
        }
        let said = Introduction::decode(said);
        let start = NodeStart { folder: who.folder, number: said.number, start: who.start };
        let Some(memory) = &self.memory else { return Ok(start) };
        if let Some(lacks) = memory.lacks(&said.seen) {
            return Err(self.found_stale(refusal(own, &format!("{peer} has seen {lacks}"))));
        }
        if said.is_void {
            let mut peers = self.peers();
            let starts = peers.entry(peer).or_default();
            starts.void = start;
            if let Some(before) = starts.before.take_if(|_| memory.seen_of(peer).start == start) {
                memory.note(peer, before);
            }
        }
        if said.is_stale {
            return Err(StaleDisk::Peer(refusal(peer, "it has been told so by a peer")));
        }
        let seen = memory.seen_of(peer).start;
        let is_older = start.number < seen.number || start.number == seen.number && start.start != seen.start;
        if start.number != 0 && start.folder == seen.folder && is_older {
            let why = format!("{own} has seen a later start of it, number {}", seen.number);
            return Err(StaleDisk::Peer(refusal(peer, &why)));
        }
        Ok(start)
    }

    /// Whether a peer knows this node on another folder: then the peer refuses it, also where this one does not ask.
    pub(crate) fn other_folder(&self, (own, who): (NodeId, Who), said: &[u8]) -> Option<String> {
        let seen = Introduction::decode(said).seen.start.folder;
        let is_other = self.memory.is_some() && seen != 0 && seen != who.folder;
        is_other.then(|| another_folder(own))
    }

    /// A peer has answered a hello that told it what was seen of it: so it knows of every start before this one.
    pub(crate) fn note(&self, peer: NodeId, start: NodeStart) {
        let Some(memory) = self.memory.as_ref().filter(|_| start.number != 0) else { return };
        let mut peers = self.peers();
        let (starts, latest) = (peers.entry(peer).or_default(), memory.seen_of(peer).start);
        if start != latest && start != starts.void {
            starts.before = Some(latest);
            memory.note(peer, start);
        }
    }

    /// Whose disk a peer's refusal is about, if it is about one.
    pub(crate) fn read_refusal(&self, (own, peer): (NodeId, NodeId), reason: &str) -> Option<StaleDisk> {
        if reason.starts_with(&runs_on_older_copy(own)) {
            return Some(self.found_stale(reason.to_owned()));
        }
        reason.starts_with(&runs_on_older_copy(peer)).then(|| StaleDisk::Peer(reason.to_owned()))
    }
}

/// What follows [`Who`] in a hello; a later release may say more behind it.
#[derive(Default, PartialEq, Eq, Debug)]
struct Introduction {
    number: u64,
    is_stale: bool,
    /// It is stale, and has known that before it took part in anything.
    is_void: bool,
    seen: SeenDisk,
}

impl Introduction {
    fn encode(&self) -> Vec<u8> {
        let SeenDisk { start, logs } = &self.seen;
        let logs = &logs[..logs.len().min(LOGS_MAX)];
        let flags = u64::from(self.is_stale) | u64::from(self.is_void) << 1;
        let words = [self.number, flags, start.folder, start.number, start.start];
        let words = words.into_iter().chain([logs.len() as u64]);
        let logs = logs.iter().flat_map(|log| [u64::from(log.group), log.term, log.index, log.voted]);
        words.chain(logs).flat_map(u64::to_le_bytes).collect()
    }

    /// An earlier release says nothing; of what is cut short nothing counts.
    fn decode(bytes: &[u8]) -> Self {
        let mut words =
            bytes.chunks_exact(8).filter_map(|word| word.first_chunk().copied().map(u64::from_le_bytes));
        let mut read = || {
            let mut next = || words.next();
            let (number, flags) = (next()?, next()?);
            let start = NodeStart { folder: next()?, number: next()?, start: next()? };
            let count = usize::try_from(next()?).ok().filter(|count| *count <= LOGS_MAX)?;
            let mut logs = Vec::new();
            for _log in 0..count {
                let group = u32::try_from(next()?).ok()?;
                logs.push(SeenLog { group, term: next()?, index: next()?, voted: next()? });
            }
            Some(Self {
                number,
                is_stale: flags & 1 != 0,
                is_void: flags & 2 != 0,
                seen: SeenDisk { start, logs },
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
    struct Memory(NodeStart, Mutex<NodeStart>);

    impl DiskMemory for Memory {
        fn start_number(&self) -> u64 {
            self.0.number
        }
        fn seen_of(&self, _peer: NodeId) -> SeenDisk {
            SeenDisk { start: *self.1.lock().unwrap(), logs: Vec::new() }
        }
        fn note(&self, _peer: NodeId, start: NodeStart) {
            *self.1.lock().unwrap() = start;
        }
        fn lacks(&self, seen: &SeenDisk) -> Option<String> {
            (seen.start.number > self.0.number).then(|| format!("start {}", seen.start.number))
        }
    }

    const FOLDER: u64 = 11;

    fn start(number: u64, start: u64) -> NodeStart {
        NodeStart { folder: FOLDER, number, start }
    }

    /// A node that runs as `own` and has seen `seen` of its peer.
    fn disk(own: NodeStart, seen: NodeStart) -> OwnDisk {
        OwnDisk::new(Arc::new(Memory(own, Mutex::new(seen))))
    }

    fn meet(here: &OwnDisk, there: &OwnDisk, said_start: u64) -> Result<NodeStart, StaleDisk> {
        let who = Who { folder: FOLDER, start: said_start };
        here.meet(NodeId(3), NodeId(1), who, &there.introduce(NodeId(3)))
    }

    #[test]
    fn a_peer_that_shows_an_earlier_start_is_refused_by_name() {
        let here = disk(start(4, 40), start(7, 70));
        let shown = |number, token| meet(&here, &disk(start(number, token), NodeStart::default()), token);
        assert!(shown(7, 70).is_ok(), "the start that was seen");
        assert!(shown(8, 80).is_ok(), "the next one");
        assert!(shown(0, 90).is_ok(), "an earlier release counts none");
        for (number, token) in [(6, 60), (7, 71)] {
            let Err(StaleDisk::Peer(reason)) = shown(number, token) else {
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
    fn a_node_that_hears_of_a_later_start_of_its_own_takes_part_in_nothing() {
        let here = disk(start(4, 40), NodeStart::default());
        let peer = disk(start(9, 90), start(5, 50));
        assert!(matches!(meet(&here, &peer, 90), Err(StaleDisk::Own(_))));
        assert!(
            here.stale().borrow().as_ref().is_some_and(|reason| reason.contains("node 1 has seen start 5"))
        );
        let other = disk(start(2, 20), NodeStart::default());
        assert!(matches!(meet(&here, &other, 20), Err(StaleDisk::Own(_))), "also those who know nothing");
        assert!(matches!(meet(&other, &here, 40), Err(StaleDisk::Peer(_))), "and it says so");
    }

    #[test]
    fn the_newest_disk_comes_back_unless_a_copy_has_taken_part() {
        for takes_part in [false, true] {
            let here = disk(start(1, 10), start(4, 40));
            for number in [5, 6] {
                let copy = disk(start(number, 99), NodeStart::default());
                let shown = meet(&here, &copy, 99).ok().unwrap();
                here.note(NodeId(1), shown);
                if takes_part {
                    copy.take_part().unwrap();
                }
                copy.found_stale("another peer knows better".to_owned());
                assert!(copy.take_part().is_err());
                assert!(meet(&here, &copy, 99).is_err());
                // Its answer to another hello may come late.
                here.note(NodeId(1), shown);
            }
            let newest = disk(start(5, 50), NodeStart::default());
            assert_eq!(meet(&here, &newest, 50).is_err(), takes_part);
        }
    }

    #[test]
    fn what_is_said_is_heard_and_what_is_cut_short_counts_for_nothing() {
        let logs = (1..4).map(|group| SeenLog { group, term: 2, index: 9, voted: 3 }).collect();
        let said = Introduction {
            number: 5,
            is_stale: true,
            is_void: true,
            seen: SeenDisk { start: start(6, 60), logs },
        };
        let bytes = said.encode();
        assert_eq!(Introduction::decode(&bytes), said);
        for length in 0..bytes.len() {
            assert_eq!(Introduction::decode(&bytes[..length]), Introduction::default(), "{length} bytes");
        }
    }
}
