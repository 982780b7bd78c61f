//! The one worker that writes: every group's entries, votes and marks go through it, in one order, into the node's
//! one write-ahead log, and whatever has queued up shares one durable write.
//!
//! **Invariants.** A vote or an entry is reported durable only after the write that holds it has come back, and a
//! later one never before an earlier one. After the first failed write nothing is written or reported any more:
//! the node has to stop and recover. A full disk is no failure: what came before is made durable and told, and the next
//! entry waits until there is room.

use crate::codec::{self, BytesReader, Ink};
use crate::executor::{Closed, Executor, Orders, Queue};
use crate::idle::IdleGroups;
use crate::log::GroupLog;
use crate::orders::{Done, LogOrder};
use crate::peer_logs::PeerLogs;
#[cfg(feature = "planted")]
use crate::planted::{self, Bug};
use crate::tail::{Tail, TailState};
use crate::term_starts::TermStarts;
use crate::witness::LogWitness;
use crate::words::{GroupId, LogPlace, RaftEntry};
use fen_book::Stamp;
use fen_store::disk::Disk;
use fen_store::disk_space::{self, DiskSpace, Waiting};
use fen_store::wal::{
    self, Control, FoundFrame, LogIndex, Position, SegmentNumber, Wal, WalFault, WalOptions, WalReader,
};
use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Orders that may wait; a caller with one more waits with it.
const ORDERS_MAX: usize = 4_096;
/// A commit mark alone is not worth a write of its own at once: it goes with the next one, or after this long.
const MARK_PATIENCE: Duration = Duration::from_millis(50);
/// With nothing left to write, nobody looks after the log for so long.
const QUIET_PATIENCE: Duration = Duration::from_secs(1);
/// Names under which a group's standing words are kept in the log.
const VOTE: u16 = 1;
const COMMITTED: u16 = 2;

/// A node's write-ahead log, shared by all its groups. The worker behind it ends, after what is queued, when this is
/// dropped and the last group with it.
pub struct LogWriter {
    executor: Executor,
    orders: Orders<LogOrder>,
    reader: WalReader,
    groups: Arc<Mutex<HashMap<GroupId, Arc<Tail>>>>,
    cache_bytes_max: usize,
    /// So much of each group's log is kept for its archive.
    held_bytes_max: Option<u64>,
    failed: watch::Receiver<Option<String>>,
    room: DiskSpace,
    opened_at: tokio::time::Instant,
    idle_groups: Arc<IdleGroups>,
}

impl LogWriter {
    /// Opens or creates the log in `directory` and reads what every group had in it. Each group may cache
    /// `cache_bytes_max` bytes of its newest entries.
    pub fn open(
        executor: &Executor,
        disk: Arc<dyn Disk>,
        directory: &Path,
        options: &WalOptions,
        cache_bytes_max: usize,
    ) -> Result<Self, WalFault> {
        let mut states: HashMap<GroupId, TailState> = HashMap::new();
        let mut visit = |position: Position, found: FoundFrame<'_>| {
            recover(&mut states, position, &found).map_err(|fault| fault.to_string())
        };
        let (wal, recovery) = Wal::open(disk, directory, options, SegmentNumber::FIRST, &mut visit)?;
        if recovery.torn.is_some() {
            tracing::info!("the log ends in a write that was cut short, and goes on before it");
        }
        let tails =
            states.into_iter().map(|(group, state)| (group, Arc::new(Tail::new(state, cache_bytes_max))));
        let groups = Arc::new(Mutex::new(tails.collect::<HashMap<_, _>>()));
        let (orders, queue) = executor.queue(ORDERS_MAX);
        let (failing, failed) = watch::channel(None);
        let reader = wal.reader();
        let room = DiskSpace::default();
        let desk = LogWorker {
            executor: executor.clone(),
            wal,
            queue,
            groups: groups.clone(),
            waiting: Vec::new(),
            failing,
            room: room.clone(),
            reserve: Reserve::default(),
        };
        executor.hire("fen-log-writer", desk.run()).map_err(|source| WalFault::Disk {
            file: directory.display().to_string(),
            doing: "starting the worker that writes",
            source,
        })?;
        let held_bytes_max = None;
        Ok(Self {
            executor: executor.clone(),
            orders,
            reader,
            groups,
            cache_bytes_max,
            held_bytes_max,
            failed,
            room,
            opened_at: tokio::time::Instant::now(),
            idle_groups: Arc::default(),
        })
    }

    /// The same, for groups whose entries are kept until [`ReplicationGroup::archived`](crate::ReplicationGroup::archived) lets them go, up to so many bytes
    /// for each group; every entry counts 4 KiB more than its length.
    #[must_use]
    pub fn holding(self, bytes_max: u64) -> Self {
        Self { held_bytes_max: Some(bytes_max), ..self }
    }

    /// A group's part of the log; empty where the group is new here.
    pub(crate) fn group(&self, group: GroupId) -> GroupLog {
        let mut groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        let tail = groups
            .entry(group)
            .or_insert_with(|| Arc::new(Tail::new(TailState::default(), self.cache_bytes_max)))
            .clone();
        if let Some(bytes_max) = self.held_bytes_max {
            tail.state().hold(bytes_max);
        }
        GroupLog::new(group, tail, self.orders.clone(), self.reader.clone(), self.executor.clone())
    }

    /// Who works for the node.
    pub(crate) fn executor(&self) -> &Executor {
        &self.executor
    }

    /// From when on the node's groups count their heartbeats, all of them from the same moment.
    pub(crate) fn opened_at(&self) -> tokio::time::Instant {
        self.opened_at
    }

    /// The node's groups without traffic, whose heartbeats go together.
    pub(crate) fn idle_groups(&self) -> &Arc<IdleGroups> {
        &self.idle_groups
    }

    /// Up to which entry a group's log was thrown away: whatever its machine holds has to reach so far.
    pub fn purged(&self, group: GroupId) -> u64 {
        let groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        groups.get(&group).and_then(|tail| tail.ends().0).map_or(0, |place| place.index)
    }

    /// What the logs tell of older copies of disks.
    pub fn witness(&self) -> LogWitness {
        LogWitness::new(self.groups.clone())
    }

    /// The room on the node's disk; short while the log waits for some.
    pub fn room(&self) -> &DiskSpace {
        &self.room
    }

    /// Says why, once the log can no longer be written; the node must stop then.
    pub fn failed(&self) -> watch::Receiver<Option<String>> {
        self.failed.clone()
    }
}

fn place(index: LogIndex, term: u64) -> LogPlace {
    LogPlace { term, index: index.get() }
}

/// Takes one frame of the log into the snapshot of its group.
fn recover(
    states: &mut HashMap<GroupId, TailState>,
    position: Position,
    found: &FoundFrame<'_>,
) -> io::Result<()> {
    match found {
        FoundFrame::Entry(entry) => {
            let state = states.entry(GroupId(entry.group.get())).or_default();
            state.found(place(entry.index, entry.term), position)?;
        }
        FoundFrame::Control(Control::Keep { group, name, body }) => {
            let state = states.entry(GroupId(group.get())).or_default();
            let mut reader = BytesReader(bytes::Bytes::copy_from_slice(body));
            match *name {
                VOTE => {
                    state.set_vote(reader.vote()?);
                    state.freed.extend(TermStarts::read(&mut reader)?.places());
                }
                COMMITTED => {
                    state.set_committed(reader.maybe()?.map(LogPlace::of));
                    state.peers = PeerLogs::read(&mut reader)?;
                }
                _unknown => return Err(codec::garbled("a standing word of unknown name")),
            }
        }
        FoundFrame::Control(Control::Truncate { group, from }) => {
            states.entry(GroupId(group.get())).or_default().truncate(from.get());
        }
        FoundFrame::Control(Control::Purge { group, up_to, term }) => {
            states.entry(GroupId(group.get())).or_default().purge(place(*up_to, *term));
        }
        FoundFrame::Control(Control::Forget { group }) => {
            states.remove(&GroupId(group.get()));
        }
    }
    Ok(())
}

/// The worker's own things.
struct LogWorker {
    executor: Executor,
    wal: Wal,
    queue: Queue<LogOrder>,
    groups: Arc<Mutex<HashMap<GroupId, Arc<Tail>>>>,
    /// Orders that are staged but not durable.
    waiting: Vec<Staged>,
    failing: watch::Sender<Option<String>>,
    room: DiskSpace,
    reserve: Reserve,
}

/// A file in reserve. A leader's heartbeats are answered behind the entries before them, so entries that wait for room
/// would hold up reads too: writes are turned away while there is room for what is on its way.
#[derive(Default)]
struct Reserve {
    /// The file of the log that was being written when it was looked after last.
    at: Option<SegmentNumber>,
    /// There is none.
    short: Option<Waiting>,
}

struct Staged {
    done: Done,
    durable: Option<Places>,
}

/// Where entries of one group will lie once the write is done.
struct Places {
    tail: Arc<Tail>,
    entries: Vec<(LogPlace, Position)>,
}

impl LogWorker {
    /// Works until nobody can send orders any more; after a fault it only says so.
    async fn run(mut self) {
        if let Err(fault) = self.serve().await {
            self.fail(&fault);
            self.refuse().await;
        }
    }

    async fn serve(&mut self) -> Result<(), WalFault> {
        let (mut marks, mut patience) = (false, MARK_PATIENCE);
        loop {
            match self.queue.next_within(patience).await {
                Ok(Some(order)) => {
                    patience = MARK_PATIENCE;
                    self.executor.turn("log-writer").await;
                    self.write_waiting(order).await?;
                    if self.reserve.at != Some(self.wal.segment()) {
                        self.keep_reserve()?;
                    }
                    marks = self.waiting.is_empty();
                    #[cfg(feature = "planted")]
                    if planted::is_here(Bug::AnsweredBeforeDurable) {
                        self.answer_early();
                        marks = true;
                    }
                    if !marks {
                        self.commit()?;
                    }
                }
                Ok(None) => {
                    if std::mem::take(&mut marks) {
                        self.commit()?;
                    }
                    self.wal.settle()?;
                    self.keep_reserve()?;
                    if self.reserve.short.is_none() {
                        patience = QUIET_PATIENCE;
                    }
                }
                Err(Closed) => return self.commit(),
            }
        }
    }

    /// Looks after the file in reserve; where there is no room for one, the node is short of room.
    fn keep_reserve(&mut self) -> Result<(), WalFault> {
        self.reserve.at = Some(self.wal.segment());
        match self.wal.spares().hold_one() {
            Ok(()) => self.reserve.short = None,
            Err(fault @ WalFault::Full { .. }) => {
                if self.reserve.short.is_none() {
                    tracing::error!(%fault, "the log has its last file, and no writes are taken in");
                    self.reserve.short = Some(self.room.wait());
                }
            }
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    /// Stages an order, and all that wait behind it.
    async fn write_waiting(&mut self, order: LogOrder) -> Result<(), WalFault> {
        self.write(order).await?;
        while let Some(order) = self.queue.try_next() {
            self.write(order).await?;
        }
        Ok(())
    }

    #[cfg(feature = "planted")]
    fn answer_early(&mut self) {
        for staged in &mut self.waiting {
            let nobody = Done::Waiting(tokio::sync::oneshot::channel().0);
            std::mem::replace(&mut staged.done, nobody).tell(Ok(()));
        }
    }

    /// Makes everything staged durable and tells who waits.
    fn commit(&mut self) -> Result<(), WalFault> {
        let begun = Instant::now();
        self.wal.commit()?;
        metrics::histogram!("fen_log_write_seconds").record(begun.elapsed().as_secs_f64());
        for staged in self.waiting.drain(..) {
            if let Some(places) = staged.durable {
                places.tail.settle(&places.entries);
            }
            staged.done.tell(Ok(()));
        }
        Ok(())
    }

    async fn write(&mut self, order: LogOrder) -> Result<(), WalFault> {
        match order {
            LogOrder::Entries { group, entries, tail, done } => {
                let mut places = Places { tail, entries: Vec::with_capacity(entries.len()) };
                for entry in &entries {
                    places.entries.push((LogPlace::of(entry.log_id), self.entry(group, entry).await?));
                }
                self.waiting.push(Staged { done, durable: Some(places) });
            }
            #[cfg(feature = "planted")]
            LogOrder::Vote { done, .. } if planted::is_here(Bug::LostVote) => done.tell(Ok(())),
            #[cfg(feature = "planted")]
            LogOrder::Truncate { .. } if planted::is_here(Bug::ForgottenTruncation) => {}
            LogOrder::Vote { group, vote, freed, done } => {
                let mut ink = Ink::default();
                freed.write(ink.vote(&vote));
                let body = ink.done();
                let keep = Control::Keep { group: wal::GroupId::new(group.0), name: VOTE, body: &body };
                self.control(&keep).await?;
                self.waiting.push(Staged { done, durable: None });
            }
            LogOrder::Committed { group, at, tail } => {
                let mut ink = Ink::default();
                tail.state().peers.write(ink.maybe(Some(&at.log_id())));
                let body = ink.done();
                let keep = Control::Keep { group: wal::GroupId::new(group.0), name: COMMITTED, body: &body };
                self.control(&keep).await?;
            }
            LogOrder::Truncate { group, from } => {
                let from = LogIndex::new(from);
                self.control(&Control::Truncate { group: wal::GroupId::new(group.0), from }).await?;
            }
            LogOrder::Purge { group, up_to, done } => self.purge(group, up_to, done).await?,
        }
        Ok(())
    }

    async fn entry(&mut self, group: GroupId, entry: &RaftEntry) -> Result<Position, WalFault> {
        let (kind, stamp, body) = codec::entry_body(entry);
        let entry = wal::Entry {
            group: wal::GroupId::new(group.0),
            index: LogIndex::new(entry.log_id.index),
            term: *entry.log_id.leader_id,
            kind,
            stamp: Stamp::new(stamp),
            body: &body,
        };
        self.when_there_is_room(|wal| wal.append(&entry)).await
    }

    async fn control(&mut self, control: &Control<'_>) -> Result<Position, WalFault> {
        self.when_there_is_room(|wal| wal.append_control(control)).await
    }

    /// Stages something, however long that takes on a full disk, unless the node stops. What was staged before is durable
    /// meanwhile, and told.
    async fn when_there_is_room(
        &mut self,
        mut stage: impl FnMut(&mut Wal) -> Result<Position, WalFault> + Send,
    ) -> Result<Position, WalFault> {
        let mut waiting = None;
        loop {
            match stage(&mut self.wal) {
                Err(fault @ WalFault::Full { .. }) if !self.room.is_closing() => {
                    if waiting.is_none() {
                        tracing::error!(%fault, "the log waits for room");
                        waiting = Some(self.room.wait());
                    }
                    self.commit()?;
                    self.executor.rest(disk_space::PATIENCE).await;
                }
                done => {
                    if waiting.is_some() {
                        tracing::info!("there is room again, and the log goes on");
                    }
                    return done;
                }
            }
        }
    }

    async fn purge(&mut self, group: GroupId, up_to: LogPlace, done: Done) -> Result<(), WalFault> {
        tracing::debug!(group = group.0, up_to = up_to.index, "the log lets go of entries");
        let index = LogIndex::new(up_to.index);
        #[cfg(feature = "planted")]
        let index = LogIndex::new(index.get() + u64::from(planted::is_here(Bug::PurgeOffByOne)));
        let purge = Control::Purge { group: wal::GroupId::new(group.0), up_to: index, term: up_to.term };
        self.control(&purge).await?;
        self.waiting.push(Staged { done, durable: None });
        // The purge must be durable before the files that it frees are overwritten. And only now does everything
        // staged have its place: what has none is not written yet, so it will lie in this segment or a later one.
        self.commit()?;
        let oldest = {
            let groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
            groups.values().filter_map(|tail| tail.oldest_segment()).min()
        };
        self.wal.release(oldest.unwrap_or_else(|| self.wal.segment()))
    }

    /// The end: everything that waits is told why.
    fn fail(&mut self, fault: &WalFault) {
        let reason = fault.to_string();
        tracing::error!(%reason, "the write-ahead log failed; the node must stop");
        self.failing.send_replace(Some(reason.clone()));
        for staged in self.waiting.drain(..) {
            staged.done.tell(Err(io::Error::other(reason.clone())));
        }
    }

    /// After the end: everything that still comes is told why.
    async fn refuse(&mut self) {
        let reason = self.failing.borrow().clone().unwrap_or_default();
        while let Ok(order) = self.queue.next_within(MARK_PATIENCE).await {
            match order {
                Some(
                    LogOrder::Entries { done, .. }
                    | LogOrder::Vote { done, .. }
                    | LogOrder::Purge { done, .. },
                ) => {
                    done.tell(Err(io::Error::other(reason.clone())));
                }
                Some(LogOrder::Committed { .. } | LogOrder::Truncate { .. }) | None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tail::EntryContent;
    use crate::words::EntryBatch;
    use bytes::Bytes;
    use fen_store::disk::MemoryDisk;
    use openraft::EntryPayload;

    const GROUP: GroupId = GroupId(3);

    fn entry(index: u64) -> RaftEntry {
        let body = Bytes::from(vec![7; 5_000]);
        let log_id = LogPlace { term: 1, index }.log_id();
        RaftEntry { log_id, payload: EntryPayload::Normal(EntryBatch { stamp: index, body }) }
    }

    fn done() -> Done {
        Done::Waiting(tokio::sync::oneshot::channel().0)
    }

    /// A desk with small files, for one group.
    fn desk(disk: Arc<MemoryDisk>) -> (LogWorker, Arc<Tail>) {
        let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
        let mut visit = |_: Position, _: FoundFrame<'_>| Ok(());
        let (wal, _) = Wal::open(disk, Path::new("wal"), &options, SegmentNumber::FIRST, &mut visit).unwrap();
        let tail = Arc::new(Tail::new(TailState::default(), 1));
        let groups = Arc::new(Mutex::new(HashMap::from([(GROUP, tail.clone())])));
        let (queue, failing) = (Queue::never(), watch::channel(None).0);
        let desk = LogWorker {
            executor: Executor::Threads,
            wal,
            queue,
            groups,
            waiting: Vec::new(),
            failing,
            room: DiskSpace::default(),
            reserve: Reserve::default(),
        };
        (desk, tail)
    }

    #[tokio::test]
    async fn a_node_that_stops_does_not_wait_for_room() {
        let disk = Arc::new(MemoryDisk::new());
        let (mut desk, tail) = desk(disk.clone());
        disk.set_capacity(Some(disk.used_bytes()));
        desk.room.close();
        let entries: Vec<RaftEntry> = (0..30).map(entry).collect();
        let written = desk.write(LogOrder::Entries { group: GROUP, entries, tail, done: done() }).await;
        assert!(matches!(written, Err(WalFault::Full { .. })), "{written:?}");
    }

    /// Entries and a purge that wait together: the entries fill several files before any of them has its place.
    #[tokio::test]
    async fn a_purge_frees_no_file_of_entries_staged_before_it() {
        let (mut desk, tail) = desk(Arc::new(MemoryDisk::new()));
        let reader = desk.wal.reader();

        let entries: Vec<RaftEntry> = (0..30).map(entry).collect();
        tail.append(&entries);
        desk.write(LogOrder::Entries { group: GROUP, entries, tail: tail.clone(), done: done() })
            .await
            .unwrap();
        let up_to = LogPlace { term: 1, index: 0 };
        tail.state().purge(up_to);
        desk.write(LogOrder::Purge { group: GROUP, up_to, done: done() }).await.unwrap();

        let contents = tail.contents(1, 30, usize::MAX);
        assert_eq!(contents.len(), 29);
        for content in contents {
            let EntryContent::At { place, position } = content else { panic!("nothing is cached") };
            let stored = reader.read(position).unwrap();
            assert_eq!(stored.entry().map(|entry| entry.index.get()), Some(place.index));
        }
    }
}
