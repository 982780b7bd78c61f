//! The single log writer. It writes the entries, votes and commit indexes of all groups to the node's
//! write-ahead log in one order, and everything queued shares one durable write (group commit).
//!
//! **Invariants.** A vote or entry is reported durable only after its write has completed, and always in
//! order. After the first failed write nothing more is written or acknowledged: the node must stop and
//! recover. A full disk is not a failure: earlier writes are made durable and acknowledged, and the next
//! entry waits for free space.

use crate::codec::{self, BytesReader, BytesWriter};
use crate::executor::{Executor, JobReceiver, JobSender, QueueClosed};
use crate::idle::IdleGroups;
use crate::log::GroupLog;
use crate::log_commands::{CompletionNotifier, LogCommand};
#[cfg(feature = "mutations")]
use crate::mutations::{self, InjectableBug};
use crate::peer_logs::PeerLogProgressMap;
use crate::tail::{LogTailState, SharedLogTail};
use crate::term_starts::TermStartIndexes;
use crate::types::{GroupId, LogPosition, RaftEntry};
use crate::witness::LocalLogsView;
use fen_book::Timestamp;
use fen_store::disk::Disk;
use fen_store::disk_space::{self, DiskSpace, WaitGuard};
use fen_store::wal::{
    self, FramePosition, LogIndex, RecoveredFrame, SegmentNumber, Wal, WalControl, WalError, WalOptions,
    WalReader,
};
use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The capacity of the command queue. Callers wait when it is full.
const LOG_COMMAND_QUEUE_CAPACITY: usize = 4_096;
/// A commit index alone does not justify an immediate write. It is flushed with the next write, or after this
/// delay.
const COMMIT_INDEX_FLUSH_DELAY: Duration = Duration::from_millis(50);
/// The interval of log maintenance when there is nothing to write.
const IDLE_MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// The keys under which a group's persistent metadata is stored in the log.
const VOTE_METADATA_KEY: u16 = 1;
const COMMITTED_METADATA_KEY: u16 = 2;

/// A node's write-ahead log, shared by all its groups. Its worker drains the queue and exits once this and
/// the last group are dropped.
pub struct LogWriter {
    executor: Executor,
    command_sender: JobSender<LogCommand>,
    wal_reader: WalReader,
    log_tails_by_group: Arc<Mutex<HashMap<GroupId, Arc<SharedLogTail>>>>,
    cache_bytes_max: usize,
    /// The maximum bytes of each group's log retained for archiving.
    archive_backlog_bytes_max: Option<u64>,
    failure_receiver: watch::Receiver<Option<String>>,
    disk_space: DiskSpace,
    opened_at: tokio::time::Instant,
    idle_groups: Arc<IdleGroups>,
}

impl LogWriter {
    /// Opens or creates the log in `directory` and recovers the state of every group. Each group may cache
    /// `cache_bytes_max` bytes of its newest entries.
    pub fn open(
        executor: &Executor,
        disk: Arc<dyn Disk>,
        directory: &Path,
        options: &WalOptions,
        cache_bytes_max: usize,
    ) -> Result<Self, WalError> {
        let mut states: HashMap<GroupId, LogTailState> = HashMap::new();
        let mut visit = |position: FramePosition, frame: RecoveredFrame<'_>| {
            apply_recovered_frame(&mut states, position, &frame).map_err(Into::into)
        };
        let (wal, recovery) = Wal::open(disk, directory, options, SegmentNumber::FIRST, &mut visit)?;
        if recovery.torn_commit_position.is_some() {
            tracing::info!("the write-ahead log ends in a torn write; resuming from the last complete write");
        }
        let tails = states
            .into_iter()
            .map(|(group, state)| (group, Arc::new(SharedLogTail::new(state, cache_bytes_max))));
        let log_tails_by_group = Arc::new(Mutex::new(tails.collect::<HashMap<_, _>>()));
        let (command_sender, command_queue) = executor.create_job_queue(LOG_COMMAND_QUEUE_CAPACITY);
        let (failure_sender, failure_receiver) = watch::channel(None);
        let wal_reader = wal.reader();
        let disk_space = DiskSpace::default();
        let worker = LogWorker {
            executor: executor.clone(),
            wal,
            command_queue,
            log_tails_by_group: log_tails_by_group.clone(),
            staged_writes: Vec::new(),
            failure_sender,
            disk_space: disk_space.clone(),
            disk_reserve_state: DiskReserveState::default(),
        };
        executor.spawn_worker("fen-log-writer", worker.run()).map_err(|source| WalError::Disk {
            file: directory.display().to_string(),
            operation: "starting the log writer",
            source,
        })?;
        let archive_backlog_bytes_max = None;
        Ok(Self {
            executor: executor.clone(),
            command_sender,
            wal_reader,
            log_tails_by_group,
            cache_bytes_max,
            archive_backlog_bytes_max,
            failure_receiver,
            disk_space,
            opened_at: tokio::time::Instant::now(),
            idle_groups: Arc::default(),
        })
    }

    /// Retains each group's entries until
    /// [`ReplicationGroup::mark_archived`](crate::ReplicationGroup::mark_archived) releases them, up to
    /// `bytes_max` bytes per group. Each entry counts as its length plus 4 KiB.
    #[must_use]
    pub fn with_retention(self, bytes_max: u64) -> Self {
        Self { archive_backlog_bytes_max: Some(bytes_max), ..self }
    }

    /// Returns a group's part of the log, which is empty if the group is new on this node.
    pub(crate) fn group_log(&self, group: GroupId) -> GroupLog {
        let mut groups = self.log_tails_by_group.lock().unwrap_or_else(PoisonError::into_inner);
        let tail = groups
            .entry(group)
            .or_insert_with(|| Arc::new(SharedLogTail::new(LogTailState::default(), self.cache_bytes_max)))
            .clone();
        if let Some(bytes_max) = self.archive_backlog_bytes_max {
            tail.lock_state().enable_retention(bytes_max);
        }
        GroupLog::new(
            group,
            tail,
            self.command_sender.clone(),
            self.wal_reader.clone(),
            self.executor.clone(),
        )
    }

    /// Returns the node's executor.
    pub(crate) fn executor(&self) -> &Executor {
        &self.executor
    }

    /// Returns the common origin of the heartbeat schedules of all the node's groups.
    pub(crate) fn opened_at(&self) -> tokio::time::Instant {
        self.opened_at
    }

    /// Returns the node's idle groups, whose heartbeats are coalesced.
    pub(crate) fn idle_groups(&self) -> &Arc<IdleGroups> {
        &self.idle_groups
    }

    /// Returns the last purged entry of a group that is not running, and all later entries, committed or not.
    pub fn read_stopped_group_log(
        &self,
        group: GroupId,
    ) -> io::Result<(Option<LogPosition>, Vec<crate::CommittedEntry>)> {
        let tail = self.group_log(group).tail();
        let read = |content| {
            crate::log::load_entry(&self.wal_reader, content)
                .map(|entry| crate::CommittedEntry::from_raft_entry(&entry))
        };
        let entries: io::Result<_> =
            tail.entry_contents(0, u64::MAX, usize::MAX).into_iter().map(read).collect();
        Ok((tail.purged_and_last_positions().0, entries?))
    }

    /// Returns the index up to which a group's log is purged. Its state machine must have applied at least
    /// that far.
    pub fn last_purged_index(&self, group: GroupId) -> u64 {
        let groups = self.log_tails_by_group.lock().unwrap_or_else(PoisonError::into_inner);
        groups
            .get(&group)
            .and_then(|tail| tail.purged_and_last_positions().0)
            .map_or(0, |position| position.index)
    }

    /// Returns a view of the logs that is used to detect stale copies of disks.
    pub fn witness(&self) -> LocalLogsView {
        LocalLogsView::new(self.log_tails_by_group.clone())
    }

    /// Returns the node's disk space state, which is low while the log waits for space.
    pub fn disk_space(&self) -> &DiskSpace {
        &self.disk_space
    }

    /// Watches for the error that makes the log unwritable. The node must stop once it is set.
    pub fn failed(&self) -> watch::Receiver<Option<String>> {
        self.failure_receiver.clone()
    }
}

fn log_position(index: LogIndex, term: u64) -> LogPosition {
    LogPosition { term, index: index.get() }
}

/// Applies one log frame to the recovered state of its group.
fn apply_recovered_frame(
    states: &mut HashMap<GroupId, LogTailState>,
    position: FramePosition,
    frame: &RecoveredFrame<'_>,
) -> io::Result<()> {
    match frame {
        RecoveredFrame::Entry(entry) => {
            let state = states.entry(GroupId(entry.group.get())).or_default();
            state.recover_entry(log_position(entry.index, entry.term), position)?;
        }
        RecoveredFrame::Control(WalControl::PersistBlob { group, blob_id, body }) => {
            let state = states.entry(GroupId(group.get())).or_default();
            let mut reader = BytesReader(bytes::Bytes::copy_from_slice(body));
            match *blob_id {
                VOTE_METADATA_KEY => {
                    state.set_vote(reader.vote()?);
                    state.purged_term_starts.extend(TermStartIndexes::read(&mut reader)?.positions());
                }
                COMMITTED_METADATA_KEY => {
                    state.set_committed(reader.optional_log_id()?.map(LogPosition::from_log_id));
                    state.peer_log_progress = PeerLogProgressMap::read(&mut reader)?;
                }
                _unknown => {
                    return Err(codec::malformed_message_error("group metadata record has an unknown key"));
                }
            }
        }
        RecoveredFrame::Control(WalControl::Truncate { group, from_index }) => {
            states.entry(GroupId(group.get())).or_default().truncate(from_index.get());
        }
        RecoveredFrame::Control(WalControl::Purge { group, up_to_index, term }) => {
            states.entry(GroupId(group.get())).or_default().purge(log_position(*up_to_index, *term));
        }
        RecoveredFrame::Control(WalControl::RemoveGroup { group }) => {
            states.remove(&GroupId(group.get()));
        }
    }
    Ok(())
}

/// The state owned by the writer thread.
struct LogWorker {
    executor: Executor,
    wal: Wal,
    command_queue: JobReceiver<LogCommand>,
    log_tails_by_group: Arc<Mutex<HashMap<GroupId, Arc<SharedLogTail>>>>,
    /// Commands that are staged but not yet durable.
    staged_writes: Vec<StagedWrite>,
    failure_sender: watch::Sender<Option<String>>,
    disk_space: DiskSpace,
    disk_reserve_state: DiskReserveState,
}

/// The state of the spare segment file. Heartbeat responses queue behind earlier entries, so entries waiting
/// for disk space would block reads too. New writes are therefore rejected while there is still space for
/// those in flight.
#[derive(Default)]
struct DiskReserveState {
    /// The segment that was active when the reserve was last checked.
    segment_at_last_check: Option<SegmentNumber>,
    /// Set while there is no spare segment.
    low_space_guard: Option<WaitGuard>,
}

struct StagedWrite {
    completion_notifier: CompletionNotifier,
    entry_positions: Option<EntryPositions>,
}

/// The positions that one group's entries will have once the write completes.
struct EntryPositions {
    log_tail: Arc<SharedLogTail>,
    entries: Vec<(LogPosition, FramePosition)>,
}

impl LogWorker {
    /// Runs until all command senders are dropped. After an error it only rejects commands.
    async fn run(mut self) {
        if let Err(error) = self.serve().await {
            self.fail_all_waiters(&error);
            self.reject_remaining_commands().await;
        }
    }

    async fn serve(&mut self) -> Result<(), WalError> {
        let (mut has_unflushed, mut timeout) = (false, COMMIT_INDEX_FLUSH_DELAY);
        loop {
            match self.command_queue.next_job_with_timeout(timeout).await {
                Ok(Some(command)) => {
                    timeout = COMMIT_INDEX_FLUSH_DELAY;
                    self.executor.simulate_delay("log-writer").await;
                    self.stage_queued_commands(command).await?;
                    if self.disk_reserve_state.segment_at_last_check != Some(self.wal.current_segment()) {
                        self.ensure_spare_segment()?;
                    }
                    has_unflushed = self.staged_writes.is_empty();
                    #[cfg(feature = "mutations")]
                    if mutations::is_injected(InjectableBug::AckedBeforeDurable) {
                        self.acknowledge_before_sync();
                        has_unflushed = true;
                    }
                    if !has_unflushed {
                        self.commit()?;
                    }
                }
                Ok(None) => {
                    if std::mem::take(&mut has_unflushed) {
                        self.commit()?;
                    }
                    self.wal.commit_and_mark_complete()?;
                    self.ensure_spare_segment()?;
                    if self.disk_reserve_state.low_space_guard.is_none() {
                        timeout = IDLE_MAINTENANCE_INTERVAL;
                    }
                }
                Err(QueueClosed) => return self.commit(),
            }
        }
    }

    /// Ensures that a spare segment exists. If there is no space for one, marks the node as low on disk
    /// space.
    fn ensure_spare_segment(&mut self) -> Result<(), WalError> {
        self.disk_reserve_state.segment_at_last_check = Some(self.wal.current_segment());
        match self.wal.spare_pool().ensure_spare_file() {
            Ok(()) => self.disk_reserve_state.low_space_guard = None,
            Err(error @ WalError::DiskFull { .. }) => {
                if self.disk_reserve_state.low_space_guard.is_none() {
                    tracing::error!(fault = %error, "no disk space for a spare write-ahead log segment; rejecting new writes");
                    self.disk_reserve_state.low_space_guard = Some(self.disk_space.wait());
                }
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Stages a command and all those queued behind it.
    async fn stage_queued_commands(&mut self, command: LogCommand) -> Result<(), WalError> {
        self.write(command).await?;
        while let Some(command) = self.command_queue.try_next() {
            self.write(command).await?;
        }
        Ok(())
    }

    #[cfg(feature = "mutations")]
    fn acknowledge_before_sync(&mut self) {
        for staged in &mut self.staged_writes {
            let placeholder = CompletionNotifier::CallerChannel(tokio::sync::oneshot::channel().0);
            std::mem::replace(&mut staged.completion_notifier, placeholder).complete(Ok(()));
        }
    }

    /// Makes all staged commands durable and notifies their waiters.
    fn commit(&mut self) -> Result<(), WalError> {
        let started = Instant::now();
        self.wal.commit()?;
        metrics::histogram!("fen_log_write_seconds").record(started.elapsed().as_secs_f64());
        for staged in self.staged_writes.drain(..) {
            if let Some(positions) = staged.entry_positions {
                positions.log_tail.mark_durable(&positions.entries);
            }
            staged.completion_notifier.complete(Ok(()));
        }
        Ok(())
    }

    async fn write(&mut self, command: LogCommand) -> Result<(), WalError> {
        match command {
            LogCommand::AppendEntries { group, entries, tail, completion: completion_notifier } => {
                let mut positions =
                    EntryPositions { log_tail: tail, entries: Vec::with_capacity(entries.len()) };
                for entry in &entries {
                    positions.entries.push((
                        LogPosition::from_log_id(entry.log_id),
                        self.stage_entry(group, entry).await?,
                    ));
                }
                self.staged_writes
                    .push(StagedWrite { completion_notifier, entry_positions: Some(positions) });
            }
            #[cfg(feature = "mutations")]
            LogCommand::SaveVote { completion: completion_notifier, .. }
                if mutations::is_injected(InjectableBug::LostVote) =>
            {
                completion_notifier.complete(Ok(()));
            }
            #[cfg(feature = "mutations")]
            LogCommand::Truncate { .. } if mutations::is_injected(InjectableBug::ForgottenTruncation) => {}
            LogCommand::SaveVote { group, vote, purged_terms: freed, completion: completion_notifier } => {
                let mut encoder = BytesWriter::default();
                freed.write(encoder.vote(&vote));
                let body = encoder.finish();
                let keep = WalControl::PersistBlob {
                    group: wal::GroupId::new(group.0),
                    blob_id: VOTE_METADATA_KEY,
                    body: &body,
                };
                self.stage_control_record(&keep).await?;
                self.staged_writes.push(StagedWrite { completion_notifier, entry_positions: None });
            }
            LogCommand::SaveCommitIndex { group, at, tail } => {
                let mut encoder = BytesWriter::default();
                tail.lock_state().peer_log_progress.write(encoder.optional_log_id(Some(&at.log_id())));
                let body = encoder.finish();
                let keep = WalControl::PersistBlob {
                    group: wal::GroupId::new(group.0),
                    blob_id: COMMITTED_METADATA_KEY,
                    body: &body,
                };
                self.stage_control_record(&keep).await?;
            }
            LogCommand::Truncate { group, from } => {
                let from = LogIndex::new(from);
                self.stage_control_record(&WalControl::Truncate {
                    group: wal::GroupId::new(group.0),
                    from_index: from,
                })
                .await?;
            }
            LogCommand::Purge { group, up_to, completion: completion_notifier } => {
                self.purge(group, up_to, completion_notifier).await?;
            }
        }
        Ok(())
    }

    async fn stage_entry(&mut self, group: GroupId, entry: &RaftEntry) -> Result<FramePosition, WalError> {
        let (kind, timestamp, body) = codec::to_stored_entry(entry);
        let entry = wal::WalEntry {
            group: wal::GroupId::new(group.0),
            index: LogIndex::new(entry.log_id.index),
            term: *entry.log_id.leader_id,
            kind,
            timestamp: Timestamp::new(timestamp),
            body: &body,
        };
        self.stage_with_retry(|wal| wal.append(&entry)).await
    }

    async fn stage_control_record(&mut self, control: &WalControl<'_>) -> Result<FramePosition, WalError> {
        self.stage_with_retry(|wal| wal.append_control(control)).await
    }

    /// Stages a record, retrying on a full disk until it succeeds or the node stops. Records staged earlier
    /// are made durable and acknowledged in the meantime.
    async fn stage_with_retry(
        &mut self,
        mut stage: impl FnMut(&mut Wal) -> Result<FramePosition, WalError> + Send,
    ) -> Result<FramePosition, WalError> {
        let mut space_guard = None;
        loop {
            match stage(&mut self.wal) {
                Err(error @ WalError::DiskFull { .. }) if !self.disk_space.is_closing() => {
                    if space_guard.is_none() {
                        tracing::error!(fault = %error, "the write-ahead log is waiting for disk space");
                        space_guard = Some(self.disk_space.wait());
                    }
                    self.commit()?;
                    self.executor.sleep(disk_space::RETRY_INTERVAL).await;
                }
                result => {
                    if space_guard.is_some() {
                        tracing::info!("disk space is available again; the write-ahead log has resumed");
                    }
                    return result;
                }
            }
        }
    }

    async fn purge(
        &mut self,
        group: GroupId,
        up_to: LogPosition,
        completion_notifier: CompletionNotifier,
    ) -> Result<(), WalError> {
        tracing::debug!(group = group.0, up_to = up_to.index, "purging log entries");
        let index = LogIndex::new(up_to.index);
        #[cfg(feature = "mutations")]
        let index =
            LogIndex::new(index.get() + u64::from(mutations::is_injected(InjectableBug::PurgeOffByOne)));
        let purge =
            WalControl::Purge { group: wal::GroupId::new(group.0), up_to_index: index, term: up_to.term };
        self.stage_control_record(&purge).await?;
        self.staged_writes.push(StagedWrite { completion_notifier, entry_positions: None });
        // The purge must be durable before the segments that it frees are overwritten. The commit also
        // assigns positions to all staged entries: any entry still without one is not written yet, so it will
        // go to this segment or a later one.
        self.commit()?;
        let oldest = {
            let groups = self.log_tails_by_group.lock().unwrap_or_else(PoisonError::into_inner);
            groups.values().filter_map(|tail| tail.oldest_segment()).min()
        };
        self.wal.release_segments(oldest.unwrap_or_else(|| self.wal.current_segment()))
    }

    /// Records a fatal error and returns it to all waiters.
    fn fail_all_waiters(&mut self, error: &WalError) {
        let reason = error.to_string();
        tracing::error!(%reason, "the write-ahead log failed; the node must stop");
        self.failure_sender.send_replace(Some(reason.clone()));
        for staged in self.staged_writes.drain(..) {
            staged.completion_notifier.complete(Err(io::Error::other(reason.clone())));
        }
    }

    /// Rejects every further command with the fatal error.
    async fn reject_remaining_commands(&mut self) {
        let reason = self.failure_sender.borrow().clone().unwrap_or_default();
        while let Ok(command) = self.command_queue.next_job_with_timeout(COMMIT_INDEX_FLUSH_DELAY).await {
            match command {
                Some(
                    LogCommand::AppendEntries { completion: done, .. }
                    | LogCommand::SaveVote { completion: done, .. }
                    | LogCommand::Purge { completion: done, .. },
                ) => {
                    done.complete(Err(io::Error::other(reason.clone())));
                }
                Some(LogCommand::SaveCommitIndex { .. } | LogCommand::Truncate { .. }) | None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tail::EntryContent;
    use crate::types::EntryBatch;
    use bytes::Bytes;
    use fen_store::disk::MemoryDisk;
    use openraft::EntryPayload;

    const TEST_GROUP: GroupId = GroupId(3);

    fn sample_entry(index: u64) -> RaftEntry {
        let body = Bytes::from(vec![7; 5_000]);
        let log_id = LogPosition { term: 1, index }.log_id();
        RaftEntry { log_id, payload: EntryPayload::Normal(EntryBatch { timestamp: index, body }) }
    }

    fn ignored_completion() -> CompletionNotifier {
        CompletionNotifier::CallerChannel(tokio::sync::oneshot::channel().0)
    }

    /// Creates a worker for one group with small segments.
    fn test_worker(disk: Arc<MemoryDisk>) -> (LogWorker, Arc<SharedLogTail>) {
        let options = WalOptions { segment_bytes: 32 << 10, ..WalOptions::new(1) };
        let mut visit = |_: FramePosition, _: RecoveredFrame<'_>| Ok(());
        let (wal, _) = Wal::open(disk, Path::new("wal"), &options, SegmentNumber::FIRST, &mut visit).unwrap();
        let tail = Arc::new(SharedLogTail::new(LogTailState::default(), 1));
        let log_tails_by_group = Arc::new(Mutex::new(HashMap::from([(TEST_GROUP, tail.clone())])));
        let (command_queue, failure_sender) = (JobReceiver::never(), watch::channel(None).0);
        let worker = LogWorker {
            executor: Executor::Threads,
            wal,
            command_queue,
            log_tails_by_group,
            staged_writes: Vec::new(),
            failure_sender,
            disk_space: DiskSpace::default(),
            disk_reserve_state: DiskReserveState::default(),
        };
        (worker, tail)
    }

    #[tokio::test]
    async fn stopping_node_does_not_wait_for_disk_space() {
        let disk = Arc::new(MemoryDisk::new());
        let (mut worker, tail) = test_worker(disk.clone());
        disk.set_capacity(Some(disk.used_bytes()));
        worker.disk_space.close();
        let entries: Vec<RaftEntry> = (0..30).map(sample_entry).collect();
        let result = worker
            .write(LogCommand::AppendEntries {
                group: TEST_GROUP,
                entries,
                tail,
                completion: ignored_completion(),
            })
            .await;
        assert!(matches!(result, Err(WalError::DiskFull { .. })), "{result:?}");
    }

    /// Entries and a purge are queued together, and the entries fill several segments before any of them has
    /// a position.
    #[tokio::test]
    async fn purge_keeps_segments_of_staged_entries() {
        let (mut worker, tail) = test_worker(Arc::new(MemoryDisk::new()));
        let reader = worker.wal.reader();

        let entries: Vec<RaftEntry> = (0..30).map(sample_entry).collect();
        tail.append(&entries);
        worker
            .write(LogCommand::AppendEntries {
                group: TEST_GROUP,
                entries,
                tail: tail.clone(),
                completion: ignored_completion(),
            })
            .await
            .unwrap();
        let up_to = LogPosition { term: 1, index: 0 };
        tail.lock_state().purge(up_to);
        worker
            .write(LogCommand::Purge { group: TEST_GROUP, up_to, completion: ignored_completion() })
            .await
            .unwrap();

        let contents = tail.entry_contents(1, 30, usize::MAX);
        assert_eq!(contents.len(), 29);
        for content in contents {
            let EntryContent::OnDisk { log_position: place, position } = content else {
                panic!("no entry should be cached")
            };
            let stored = reader.read(position).unwrap();
            assert_eq!(stored.entry().map(|entry| entry.index.get()), Some(place.index));
        }
    }
}
