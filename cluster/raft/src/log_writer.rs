//! The single log writer. It writes the entries, votes and commit indexes of all groups to the node's
//! write-ahead log in one order, and everything queued shares one durable write (group commit).
//!
//! **Invariants.** A vote or entry is reported durable only after its write has completed, and always in
//! order. After the first failed write nothing more is written or acknowledged: the node must stop and
//! recover. A full disk is not a failure: earlier writes are made durable and acknowledged, and the next
//! entry waits for free space.

use crate::codec::{self, BytesReader, BytesWriter};
use crate::durability_lag::LastSlowDiskTransfer;
use crate::executor::{Executor, JobReceiver, JobSender, QueueClosed};
use crate::idle::IdleGroups;
use crate::log::GroupLog;
use crate::log_commands::{CompletionNotifier, LogCommand};
use crate::log_usage::LogUsage;
#[cfg(feature = "mutations")]
use crate::mutations::{self, InjectableBug};
use crate::peer_logs::PeerLogProgressMap;
use crate::tail::{LogTailState, SharedLogTail};
use crate::term_starts::TermStartIndexes;
use crate::types::{GroupId, LogPosition, RaftEntry, Vote};
use crate::witness::LocalLogsView;
use crate::write_timer::WriteTimer;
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
    usage: watch::Receiver<LogUsage>,
    disk_space: DiskSpace,
    write_timer: WriteTimer,
    last_slow_disk_transfer: LastSlowDiskTransfer,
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
        let (usage_sender, usage) = watch::channel(LogUsage {
            current_segment: wal.current_segment(),
            segment_bytes: options.segment_bytes,
            retained_bytes: retained_bytes(&log_tails_by_group),
        });
        let wal_reader = wal.reader();
        let (disk_space, write_timer) = (DiskSpace::default(), WriteTimer::default());
        let worker = LogWorker {
            executor: executor.clone(),
            wal,
            command_queue,
            log_tails_by_group: log_tails_by_group.clone(),
            staged_writes: Vec::new(),
            failure_sender,
            usage_sender,
            disk_space: disk_space.clone(),
            write_timer: write_timer.clone(),
            disk_reserve_state: DiskReserveState::default(),
            is_marker_due: false,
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
            usage,
            disk_space,
            write_timer,
            last_slow_disk_transfer: LastSlowDiskTransfer::default(),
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

    /// Returns the timer of the write in progress.
    pub(crate) fn write_timer(&self) -> &WriteTimer {
        &self.write_timer
    }

    /// Returns the record that all replicas on this disk share, so that it outlives a replica that is moved.
    pub(crate) fn last_slow_disk_transfer(&self) -> &LastSlowDiskTransfer {
        &self.last_slow_disk_transfer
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

    /// Returns the index up to which a group's log is purged, if at all. Its state machine must have applied at least
    /// that far.
    pub fn last_purged_index(&self, group: GroupId) -> Option<u64> {
        let groups = self.log_tails_by_group.lock().unwrap_or_else(PoisonError::into_inner);
        groups.get(&group).and_then(|tail| tail.purged_and_last_positions().0).map(|position| position.index)
    }

    /// Watches the extent of the log, which changes with each new segment.
    pub fn watch_usage(&self) -> watch::Receiver<LogUsage> {
        self.usage.clone()
    }

    /// Returns the groups whose old entries keep too many segments from being reused, in ascending order. A running group
    /// purges such entries itself. `replay_bytes_max` is the log size between two checkpoints.
    pub fn pinning_groups(&self, replay_bytes_max: u64) -> Vec<GroupId> {
        let oldest_allowed = self.usage.borrow().oldest_allowed_segment(replay_bytes_max);
        let groups = self.log_tails_by_group.lock().unwrap_or_else(PoisonError::into_inner);
        let mut pinning: Vec<GroupId> = groups
            .iter()
            .filter(|(_, tail)| tail.lock_state().last_index_before_segment(oldest_allowed).is_some())
            .map(|(group, _)| *group)
            .collect();
        pinning.sort_unstable();
        pinning
    }

    /// Discards all entries of a stopped group of which this node is not a replica. The vote is kept. If the replica
    /// returns, its state machine must first be restored up to the [last purged entry](Self::last_purged_index).
    pub async fn discard_stopped_group_log(&self, group: GroupId) -> io::Result<()> {
        self.group_log(group).discard_entries().await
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

fn retained_bytes(log_tails_by_group: &Mutex<HashMap<GroupId, Arc<SharedLogTail>>>) -> u64 {
    let groups = log_tails_by_group.lock().unwrap_or_else(PoisonError::into_inner);
    groups.values().map(|tail| tail.lock_state().retained_bytes()).sum()
}

fn record_write_latency(started: Instant) {
    metrics::histogram!("fen_log_write_seconds").record(started.elapsed().as_secs_f64());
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
                    // Earlier releases neither write nor read this field.
                    if reader.expect_end().is_err() {
                        state.last_discarded = reader.optional_log_id()?.map(LogPosition::from_log_id);
                    }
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
    usage_sender: watch::Sender<LogUsage>,
    disk_space: DiskSpace,
    write_timer: WriteTimer,
    disk_reserve_state: DiskReserveState,
    /// Whether a batch was committed since the last completion marker.
    is_marker_due: bool,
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
            self.write_timer.stop();
            let job = self.command_queue.next_job_with_timeout(timeout).await;
            self.write_timer.start();
            match job {
                Ok(Some(command)) => {
                    timeout = COMMIT_INDEX_FLUSH_DELAY;
                    self.executor.simulate_delay("log-writer").await;
                    self.stage_queued_commands(command).await?;
                    if self.disk_reserve_state.segment_at_last_check != Some(self.wal.current_segment()) {
                        self.ensure_spare_segment()?;
                        self.publish_usage();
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
                    self.write_completion_marker()?;
                    self.ensure_spare_segment()?;
                    if self.disk_reserve_state.low_space_guard.is_none() {
                        timeout = IDLE_MAINTENANCE_INTERVAL;
                    }
                }
                Err(QueueClosed) => return self.commit(),
            }
        }
    }

    fn publish_usage(&self) {
        let retained_bytes = retained_bytes(&self.log_tails_by_group);
        self.usage_sender.send_modify(|usage| {
            (usage.current_segment, usage.retained_bytes) = (self.wal.current_segment(), retained_bytes);
        });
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
        // One batch of commands commits repeatedly if it has purges or waits for disk space.
        self.write_timer.start();
        record_write_latency(started);
        self.is_marker_due = true;
        for staged in self.staged_writes.drain(..) {
            if let Some(positions) = staged.entry_positions {
                positions.log_tail.mark_durable(&positions.entries);
            }
            staged.completion_notifier.complete(Ok(()));
        }
        Ok(())
    }

    /// Marks the last batch as complete, which is a durable write of its own.
    fn write_completion_marker(&mut self) -> Result<(), WalError> {
        let started = Instant::now();
        self.wal.commit_and_mark_complete()?;
        if std::mem::take(&mut self.is_marker_due) {
            record_write_latency(started);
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
            LogCommand::SaveVote { group, vote, purged_terms, completion: completion_notifier } => {
                self.stage_vote(group, &vote, &purged_terms).await?;
                self.staged_writes.push(StagedWrite { completion_notifier, entry_positions: None });
            }
            LogCommand::SaveCommitIndex { group, at, tail } => {
                let mut encoder = BytesWriter::default();
                {
                    let state = tail.lock_state();
                    state
                        .peer_log_progress
                        .write(encoder.optional_log_id(at.map(LogPosition::log_id).as_ref()));
                    if let Some(discarded) = state.last_discarded {
                        encoder.optional_log_id(Some(&discarded.log_id()));
                    }
                }
                self.stage_metadata(group, COMMITTED_METADATA_KEY, encoder).await?;
            }
            LogCommand::Truncate { group, from, tail } => {
                tail.lock_state().unwritten_removal_count -= 1;
                #[cfg(feature = "mutations")]
                if mutations::is_injected(InjectableBug::ForgottenTruncation) {
                    return Ok(());
                }
                let (group, from_index) = (wal::GroupId::new(group.0), LogIndex::new(from));
                self.stage_control_record(&WalControl::Truncate { group, from_index }).await?;
            }
            LogCommand::Purge { group, up_to, has_new_terms, tail, completion: completion_notifier } => {
                // The vote is read here, so that a purge from another task never overwrites a newer one.
                if let Some(vote) = tail.vote().filter(|_| has_new_terms) {
                    let purged_terms = tail.lock_state().purged_term_starts.clone();
                    self.stage_vote(group, &vote, &purged_terms).await?;
                }
                tail.lock_state().unwritten_removal_count -= 1;
                self.purge(group, up_to, completion_notifier).await?;
            }
        }
        Ok(())
    }

    async fn stage_vote(
        &mut self,
        group: GroupId,
        vote: &Vote,
        purged_terms: &TermStartIndexes,
    ) -> Result<(), WalError> {
        #[cfg(feature = "mutations")]
        if mutations::is_injected(InjectableBug::LostVote) {
            return Ok(());
        }
        let mut encoder = BytesWriter::default();
        purged_terms.write(encoder.vote(vote));
        self.stage_metadata(group, VOTE_METADATA_KEY, encoder).await
    }

    async fn stage_metadata(
        &mut self,
        group: GroupId,
        key: u16,
        mut body: BytesWriter,
    ) -> Result<(), WalError> {
        let (group, body) = (wal::GroupId::new(group.0), body.finish());
        self.stage_control_record(&WalControl::PersistBlob { group, blob_id: key, body: &body })
            .await
            .map(drop)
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
mod tests;
