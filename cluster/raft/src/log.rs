//! One group's log, adapted to the Raft library's storage interface.

use crate::codec;
use crate::executor::{Executor, JobSender};
use crate::learner_pacing::LearnerPacing;
use crate::log_commands::{CompletionNotifier, LogCommand};
use crate::tail::{EntryContent, SharedLogTail};
use crate::types::{GroupId, LogId, LogPosition, RaftEntry, RaftTypes, Vote};
use bytes::Bytes;
use fen_store::wal::WalReader;
use futures_util::{Stream, stream};
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// The maximum bytes of entries returned by one read. The Raft library only limits their number.
const READ_BYTES_MAX: usize = 4 << 20;

/// A group is reported as stalled if it waits this long for a durable vote or purge, or for space in the writer's queue.
const STALL_THRESHOLD: Duration = Duration::from_secs(1);

/// A handle to one group's log. Cheap to clone; all clones share the same log.
#[derive(Clone)]
pub(crate) struct GroupLog {
    group: GroupId,
    in_memory_tail: Arc<SharedLogTail>,
    writer_queue: JobSender<LogCommand>,
    wal_reader: WalReader,
    executor: Executor,
    disk_stalled: Arc<watch::Sender<bool>>,
    /// Set only for the cluster directory.
    pub(crate) learner_pacing: Option<LearnerPacing>,
}

impl GroupLog {
    pub(crate) fn new(
        group: GroupId,
        in_memory_tail: Arc<SharedLogTail>,
        writer_queue: JobSender<LogCommand>,
        wal_reader: WalReader,
        executor: Executor,
    ) -> Self {
        Self {
            group,
            in_memory_tail,
            writer_queue,
            wal_reader,
            executor,
            disk_stalled: Arc::new(watch::channel(false).0),
            learner_pacing: None,
        }
    }

    fn send(&self, command: LogCommand) -> io::Result<()> {
        let sent = match self.writer_queue.send_with_timeout(command, STALL_THRESHOLD) {
            Ok(None) => Ok(()),
            Ok(Some(command)) => {
                self.disk_stalled.send_replace(true);
                let sent = self.writer_queue.send(command);
                self.disk_stalled.send_replace(false);
                sent
            }
            Err(closed) => Err(closed),
        };
        sent.map_err(|_| io::Error::other("the write-ahead log is closed"))
    }

    /// Returns whether the log writer is so far behind that more entries could soon block the group.
    pub(crate) fn is_writer_backlogged(&self) -> bool {
        self.writer_queue.is_backlogged()
    }

    /// Watches whether the group is stalled because a full or hung disk blocks a write that it needs to proceed.
    pub(crate) fn stalled(&self) -> watch::Receiver<bool> {
        self.disk_stalled.subscribe()
    }

    async fn send_and_wait(
        &self,
        make_command: impl FnOnce(CompletionNotifier) -> LogCommand,
    ) -> io::Result<()> {
        let (sender, mut receiver) = oneshot::channel();
        self.send(make_command(CompletionNotifier::CallerChannel(sender)))?;
        let result = if let Ok(result) = tokio::time::timeout(STALL_THRESHOLD, &mut receiver).await {
            result
        } else {
            self.disk_stalled.send_replace(true);
            let result = receiver.await;
            self.disk_stalled.send_replace(false);
            result
        };
        result.map_err(|_| io::Error::other("the write-ahead log is closed"))?
    }

    /// Returns the in-memory state of the group's log.
    pub(crate) fn tail(&self) -> Arc<SharedLogTail> {
        self.in_memory_tail.clone()
    }

    /// Returns the index of the first retained entry, or of the next entry if the log is empty.
    pub(crate) fn first_index(&self) -> u64 {
        self.in_memory_tail.purged_and_last_positions().0.map_or(0, |purged| purged.index + 1)
    }

    /// Returns the last entry known to be committed.
    pub(crate) fn last_committed(&self) -> Option<LogPosition> {
        self.in_memory_tail.last_committed()
    }

    /// Releases the hold on entries up to `through`, which no other consumer needs.
    pub(crate) fn release_retention_through(&self, through: u64) {
        self.in_memory_tail.lock_state().release_retention_through(through);
    }

    fn truncate(&self, from: u64) -> io::Result<()> {
        {
            let mut state = self.in_memory_tail.lock_state();
            state.truncate(from);
            state.unwritten_removal_count += 1;
        }
        self.send(LogCommand::Truncate { group: self.group, from, tail: self.tail() })
    }

    /// Purges the entries up to `up_to`, except for those that are retained for another consumer.
    pub(crate) async fn purge_unless_retained(&self, up_to: LogPosition) -> io::Result<()> {
        let Some(up_to) = self.in_memory_tail.lock_state().purgeable_through(up_to) else { return Ok(()) };
        self.purge_through(up_to).await
    }

    pub(crate) async fn purge_through(&self, up_to: LogPosition) -> io::Result<()> {
        let has_new_terms = {
            let mut state = self.in_memory_tail.lock_state();
            let term_before = state.purged_term();
            state.purge(up_to);
            state.unwritten_removal_count += 1;
            term_before < Some(up_to.term)
        };
        let (group, tail) = (self.group, self.tail());
        self.send_and_wait(|completion| LogCommand::Purge { group, up_to, has_new_terms, tail, completion })
            .await
    }

    /// Purges the committed entries of a stopped group and truncates the others.
    pub(crate) async fn discard_entries(&self) -> io::Result<()> {
        let (purged, last) = self.in_memory_tail.purged_and_last_positions();
        {
            let mut state = self.in_memory_tail.lock_state();
            state.last_discarded = state.last_discarded.max(last);
        }
        let at = self.last_committed();
        self.send(LogCommand::SaveCommitIndex { group: self.group, at, tail: self.tail() })?;
        let Some(committed) = at.max(purged) else { return self.truncate(0) };
        self.truncate(committed.index + 1)?;
        self.purge_through(committed).await
    }

    /// Reads entries in `start..end`, up to the size limit of one read.
    pub(crate) async fn read(&self, start: u64, end: u64) -> io::Result<Vec<RaftEntry>> {
        let contents = self.in_memory_tail.entry_contents(start, end, READ_BYTES_MAX);
        if contents.iter().all(|content| matches!(content, EntryContent::Cached { .. })) {
            return contents.into_iter().map(|content| load_entry(&self.wal_reader, content)).collect();
        }
        let reader = self.wal_reader.clone();
        let entries = move || {
            contents.into_iter().map(|content| load_entry(&reader, content)).collect::<io::Result<Vec<_>>>()
        };
        self.executor.run_blocking(entries).await?
    }
}

pub(crate) fn load_entry(reader: &WalReader, content: EntryContent) -> io::Result<RaftEntry> {
    match content {
        EntryContent::Cached { log_position: place, kind, timestamp, body } => {
            codec::from_stored_entry(place.log_id(), kind, timestamp, body)
        }
        EntryContent::OnDisk { log_position: place, position } => {
            let frame = reader.read(position).map_err(io::Error::other)?;
            let stored = frame.entry().ok_or_else(|| {
                codec::malformed_message_error("the write-ahead log has no entry at the recorded position")
            })?;
            if (stored.index.get(), stored.term) != (place.index, place.term) {
                return Err(codec::malformed_message_error(
                    "the write-ahead log has a different entry at the recorded position",
                ));
            }
            let (kind, timestamp, body) =
                (stored.kind, stored.timestamp.get(), Bytes::copy_from_slice(stored.body));
            codec::from_stored_entry(place.log_id(), kind, timestamp, body)
        }
    }
}

/// Returns the error message for a replica that halts because its leader is missing committed entries.
pub(crate) fn leader_missing_entries_message(committed: u64, from: u64) -> String {
    format!(
        "this member has entries up to {committed} that are committed, and its leader lacks them from {from} on. It keeps them. Another \
         member ran on an older copy of its disk: do not replace or wipe this node, and see the runbook FenReplicaStopped"
    )
}

/// Converts a range to an inclusive start and an exclusive end.
fn half_open_bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end.saturating_add(1),
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<RaftTypes> for GroupLog {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        let (mut start, end) = half_open_bounds(&range);
        let mut entries = Vec::new();
        loop {
            let chunk = self.read(start, end).await?;
            let Some(last) = chunk.last() else { return Ok(entries) };
            start = last.log_id.index + 1;
            entries.extend(chunk);
        }
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<RaftEntry>, io::Error> {
        self.read(start, end).await
    }

    /// Streams in chunks, so that a state machine that is far behind does not load the entire log into
    /// memory.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<RaftEntry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = half_open_bounds(&range);
        let state = (self.clone(), start, VecDeque::new());
        let chunks = stream::unfold(state, move |(log, mut next, mut chunk)| async move {
            if chunk.is_empty() {
                match log.read(next, end).await {
                    Ok(entries) => chunk = VecDeque::from(entries),
                    Err(error) => return Some((Err(error), (log, end, chunk))),
                }
            }
            let entry: RaftEntry = chunk.pop_front()?;
            next = entry.log_id.index + 1;
            Some((Ok(entry), (log, next, chunk)))
        });
        Box::pin(chunks)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.in_memory_tail.vote())
    }
}

impl RaftLogStorage<RaftTypes> for GroupLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<RaftTypes>, io::Error> {
        let (purged, last) = self.in_memory_tail.purged_and_last_positions();
        Ok(LogState {
            last_purged_log_id: purged.map(LogPosition::log_id),
            last_log_id: last.map(LogPosition::log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        self.in_memory_tail.lock_state().set_vote(*vote);
        let freed = self.in_memory_tail.lock_state().purged_term_starts.clone();
        self.send_and_wait(|done| LogCommand::SaveVote {
            group: self.group,
            vote: *vote,
            purged_terms: freed,
            completion: done,
        })
        .await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let Some(at) = committed.map(LogPosition::from_log_id) else { return Ok(()) };
        self.in_memory_tail.lock_state().record_commit(at);
        self.send(LogCommand::SaveCommitIndex { group: self.group, at: Some(at), tail: self.tail() })
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.in_memory_tail.last_committed().map(LogPosition::log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<RaftTypes>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<RaftEntry> = entries.into_iter().collect();
        self.in_memory_tail.append(&entries);
        if let Some(pacing) = &self.learner_pacing {
            for entry in &entries {
                pacing.record_append(entry);
            }
        }
        let (tail, done) = (self.in_memory_tail.clone(), CompletionNotifier::RaftFlushCallback(callback));
        self.send(LogCommand::AppendEntries { group: self.group, entries, tail, completion: done })
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let from = last_log_id.map_or(0, |id| id.index + 1);
        // Committed entries were acknowledged to clients. A leader without them runs on a stale copy of its
        // disk, or was elected without a valid quorum.
        if let Some(committed) =
            self.in_memory_tail.last_committed().filter(|committed| committed.index >= from)
        {
            return Err(io::Error::other(leader_missing_entries_message(committed.index, from)));
        }
        self.truncate(from)
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.purge_unless_retained(LogPosition::from_log_id(log_id)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log_writer::LogWriter;
    use fen_store::disk::MemoryDisk;
    use fen_store::wal::WalOptions;
    use std::path::Path;

    #[tokio::test]
    async fn committed_entries_are_never_truncated() {
        let disk = Arc::new(MemoryDisk::new());
        let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
        let log_writer = LogWriter::open(&Executor::Threads, disk, Path::new("wal"), &options, 1).unwrap();
        let mut log = log_writer.group_log(GroupId(3));
        let at = |index| LogPosition { term: 1, index }.log_id();
        let entries: Vec<RaftEntry> = (1..6)
            .map(|index| codec::from_stored_entry(at(index), codec::kind::BLANK, 0, Bytes::new()).unwrap())
            .collect();
        log.in_memory_tail.append(&entries);
        log.save_committed(Some(at(3))).await.unwrap();
        let error = log.truncate_after(Some(at(2))).await.unwrap_err().to_string();
        assert!(error.contains("its leader lacks them from 3 on"), "{error}");
        assert_eq!(
            log.in_memory_tail.purged_and_last_positions().1.map(|last| last.index),
            Some(5),
            "no entry is truncated"
        );
        log.truncate_after(Some(at(3))).await.unwrap();
        assert_eq!(
            log.in_memory_tail.purged_and_last_positions().1.map(|last| last.index),
            Some(3),
            "uncommitted entries may be truncated"
        );
    }

    #[tokio::test]
    async fn vote_on_full_disk_stalls_group_until_space_is_freed() {
        let disk = Arc::new(MemoryDisk::new());
        let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
        let log_writer =
            LogWriter::open(&Executor::Threads, disk.clone(), Path::new("wal"), &options, 1).unwrap();
        let mut log = log_writer.group_log(GroupId(3));
        let mut stalled = log.stalled();
        disk.set_capacity(Some(disk.used_bytes()));
        let voting = tokio::spawn(async move {
            for term in 1..=u64::MAX {
                log.save_vote(&Vote::new(term, 1)).await.unwrap();
            }
        });
        let timeout = Duration::from_secs(30);
        tokio::time::timeout(timeout, stalled.wait_for(|stalled| *stalled)).await.unwrap().unwrap();
        disk.set_capacity(None);
        tokio::time::timeout(timeout, stalled.wait_for(|stalled| !*stalled)).await.unwrap().unwrap();
        voting.abort();
    }
}
