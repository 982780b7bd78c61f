//! Keeps a node out that runs on an older copy of its own disk.
//!
//! Restored from an image of its machine, a node has forgotten what it acknowledged since. Its peers know better, and say so in
//! every hello (`fen_net`'s `stale_disk.rs`): how often it has started, which entries it had that are committed, when it voted. So a
//! node first hears its peers, and only then takes up its groups; and whenever it hears later that it runs on an older copy, it stops
//! them, tells everybody, and stops itself.
//!
//! **The limit.** Where no peer that can be reached knows better, an older copy is taken for the newest.

use super::identity::Identity;
use super::router::Router;
use crate::ask::Ask;
use crate::fault::NodeFault;
use fen_net::{DiskMemory, Lane, Link, Links, NetFault, NodeId, NodeStart, SeenDisk, Who};
use fen_raft::{Executor, GroupId, LogWitness};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// So long a node that starts tries to hear a peer that does not run. All may be starting at once, when the power is back.
const HEARING: Duration = Duration::from_secs(1);
/// So long it tries one that may be there: a busy one, or one that still takes this node's former start for the true one.
const HEARING_BUSY: Duration = Duration::from_secs(3);
/// One attempt.
const ATTEMPT: Duration = Duration::from_millis(300);
const PAUSE: Duration = Duration::from_millis(20);

/// What a node remembers of its own disk and of its peers'.
pub(crate) struct DiskRecords {
    who: Who,
    number: u64,
    starts: Vec<u64>,
    logs: LogWitness,
    peers: Mutex<BTreeMap<u64, NodeStart>>,
    changed: Notify,
    identity: Mutex<Identity>,
}

impl fmt::Debug for DiskRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DiskRecords(start {})", self.number)
    }
}

impl DiskRecords {
    pub(crate) fn new(identity: Identity, logs: LogWitness) -> Self {
        Self {
            who: identity.who,
            number: identity.number,
            starts: identity.starts.clone(),
            logs,
            peers: Mutex::new(identity.peers.clone()),
            changed: Notify::new(),
            identity: Mutex::new(identity),
        }
    }

    pub(crate) fn who(&self) -> Who {
        self.who
    }

    /// Writes down which starts of peers were seen, until the node stops. A disk without room has its pages already.
    pub(crate) async fn write_down(self: Arc<Self>, executor: Executor) {
        loop {
            self.changed.notified().await;
            let records = self.clone();
            let write = move || {
                let peers = records.peers.lock().unwrap_or_else(PoisonError::into_inner).clone();
                records.identity.lock().unwrap_or_else(PoisonError::into_inner).write_peers(peers)
            };
            if let Err(error) = executor.aside(write).await.flatten() {
                tracing::warn!(%error, "the latest starts of peers cannot be written down");
            }
        }
    }
}

impl DiskMemory for DiskRecords {
    fn start_number(&self) -> u64 {
        self.number
    }

    fn seen_of(&self, peer: NodeId) -> SeenDisk {
        let start = self.peers.lock().unwrap_or_else(PoisonError::into_inner).get(&peer.0).copied();
        SeenDisk { start: start.unwrap_or_default(), logs: self.logs.seen_of(peer) }
    }

    fn note(&self, peer: NodeId, start: NodeStart) {
        let before = self.peers.lock().unwrap_or_else(PoisonError::into_inner).insert(peer.0, start);
        if before != Some(start) {
            self.changed.notify_one();
        }
    }

    fn lacks(&self, seen: &SeenDisk) -> Option<String> {
        if seen.start.folder != self.who.folder {
            return None;
        }
        let back = self.number.checked_sub(seen.start.number);
        let known = back.map(|back| usize::try_from(back).ok().and_then(|back| self.starts.get(back)));
        let is_missing = match known {
            _ if self.number == 0 => false,
            None => true,
            // One that lies further back than this folder remembers is taken for its own.
            Some(start) => start.is_some_and(|start| *start != seen.start.start),
        };
        if is_missing {
            return Some(format!(
                "a later start of it, number {}, of which this disk does not know",
                seen.start.number
            ));
        }
        seen.logs.iter().find_map(|log| self.logs.lacks(log))
    }
}

/// Everybody else in the directory, and where each of them is.
fn peers(router: &Router) -> Vec<(NodeId, String)> {
    let directory = router.directory();
    let others = directory.nodes.iter().filter(|(node, _)| **node != router.node().0);
    others.map(|(node, entry)| (NodeId(*node), entry.peer_address.clone())).collect()
}

/// What came of a hello.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Greeting {
    /// Both have told each other what they have seen.
    Exchanged,
    /// No connection, or one that was refused.
    NoConnection,
    /// Silence.
    NoAnswer,
}

/// One exchange of hellos, in front of a question that any node answers.
async fn greet(link: &Link) -> Greeting {
    match fen_raft::forward(link, GroupId::DIRECTORY, Ask::Release.encode(), ATTEMPT).await {
        // A question is refused only behind a hello that was not.
        Ok(_) | Err(NetFault::Refused(_)) => Greeting::Exchanged,
        Err(NetFault::Late { .. }) => Greeting::NoAnswer,
        Err(_) => Greeting::NoConnection,
    }
}

/// Hears a peer, or gives it up: one that may be there later than one that does not run.
async fn hear(links: &Links, node: NodeId, link: Link) {
    let (stale, begun) = (links.speech().stale_disk(), Instant::now());
    loop {
        let greeting = greet(&link).await;
        let refuses = || links.speech().refusals().iter().any(|(peer, _)| *peer == node.0);
        let patience = if greeting == Greeting::NoAnswer || refuses() { HEARING_BUSY } else { HEARING };
        let is_over = begun.elapsed() + PAUSE >= patience;
        if greeting == Greeting::Exchanged || is_over || stale.borrow().is_some() {
            return;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Hears all peers that answer, before this node takes part in anything.
pub(crate) async fn hear_peers(links: &Links, router: &Router) -> Result<(), NodeFault> {
    let hearing = peers(router)
        .into_iter()
        .map(|(node, address)| hear(links, node, links.link(node, &address, Lane::Forward)));
    join_all(hearing).await;
    let Err(reason) = links.speech().take_part() else { return Ok(()) };
    tell_peers(links, router).await;
    Err(NodeFault::StaleDisk(reason))
}

/// Tells everybody, so that status names this node wherever it is asked for.
async fn tell_peers(links: &Links, router: &Router) {
    let telling = peers(router).into_iter().map(|(node, address)| async move {
        greet(&links.visit(node, &address, Lane::Forward)).await;
    });
    join_all(telling).await;
}

/// Remembers what is seen of peers' disks, until the node stops. `found` hears why its own is an older copy, once that is known.
pub(crate) async fn watch(
    records: Arc<DiskRecords>,
    executor: Executor,
    (links, router): (Links, Router),
    found: watch::Sender<Option<String>>,
) {
    let standing_aside = async {
        found.send_replace(Some(stand_aside(&links, &router).await));
    };
    tokio::join!(records.write_down(executor), standing_aside);
}

/// Waits until a peer knows that this node runs on an older copy of its disk; then stops all its groups, and says why.
async fn stand_aside(links: &Links, router: &Router) -> String {
    let mut stale = links.speech().stale_disk();
    let found = stale.wait_for(Option::is_some).await.map(|reason| reason.clone().unwrap_or_default());
    let Ok(reason) = found else { return std::future::pending().await };
    tracing::error!(%reason, "this node takes part in nothing any more");
    router.close().await;
    tell_peers(links, router).await;
    reason
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_raft::LogWriter;
    use fen_store::disk::MemoryDisk;
    use fen_store::wal::WalOptions;
    use std::path::Path;

    fn records(disk: &MemoryDisk) -> DiskRecords {
        let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
        let log =
            LogWriter::open(&Executor::Threads, Arc::new(MemoryDisk::new()), Path::new("log"), &options, 1);
        DiskRecords::new(Identity::open(disk).unwrap(), log.unwrap().witness())
    }

    /// What a peer has seen of a start.
    fn seen(records: &DiskRecords) -> SeenDisk {
        let Who { folder, start } = records.who();
        SeenDisk { start: NodeStart { folder, number: records.number, start }, logs: Vec::new() }
    }

    #[test]
    fn a_copy_that_was_started_again_and_again_is_still_a_copy() {
        let disk = MemoryDisk::new();
        let first = records(&disk);
        let image = disk.image();
        let second = records(&disk);
        assert_eq!(second.lacks(&seen(&first)), None);
        for start in 2..9 {
            let copy = records(&image);
            assert_eq!(copy.number, start);
            assert!(
                copy.lacks(&seen(&second)).unwrap().contains("a later start of it, number 2"),
                "start {start}"
            );
            assert_eq!(copy.lacks(&seen(&first)), None, "who has seen nothing later cannot know");
        }
        let other = records(&MemoryDisk::new());
        assert_eq!(other.lacks(&seen(&second)), None, "another folder is another matter");
    }
}
