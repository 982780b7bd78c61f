//! The log writer's thread. It stages all queued commands, makes them durable with one write, and notifies their waiters.
//! `log_writer.rs` states the invariants.

use crate::codec::{self, BytesWriter};
use crate::executor::{Executor, JobReceiver, QueueClosed};
use crate::log_commands::{CompletionNotifier, LogCommand};
use crate::log_usage::LogUsage;
#[cfg(feature = "mutations")]
use crate::mutations::{self, InjectableBug};
use crate::tail::SharedLogTail;
use crate::term_starts::TermStartIndexes;
use crate::types::{GroupId, LogPosition, RaftEntry, Vote};
use crate::write_timer::WriteTimer;
use fen_book::Timestamp;
use fen_store::disk_space::{self, DiskSpace, WaitGuard};
use fen_store::wal::{self, FramePosition, LogIndex, SegmentNumber, Wal, WalControl, WalError};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// A commit index alone does not justify an immediate write. It is flushed with the next write, or after this
/// delay.
const COMMIT_INDEX_FLUSH_DELAY: Duration = Duration::from_millis(50);
/// The interval of log maintenance when there is nothing to write.
const IDLE_MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// The keys under which a group's persistent metadata is stored in the log.
pub(super) const VOTE_METADATA_KEY: u16 = 1;
pub(super) const COMMITTED_METADATA_KEY: u16 = 2;

fn retained_bytes(log_tails_by_group: &Mutex<HashMap<GroupId, Arc<SharedLogTail>>>) -> u64 {
    let groups = log_tails_by_group.lock();
    groups.values().map(|tail| tail.lock_state().retained_bytes()).sum()
}

fn record_write_latency(started: Instant) {
    metrics::histogram!("fen_log_write_seconds").record(started.elapsed().as_secs_f64());
}

/// The state owned by the writer thread.
pub(super) struct LogWorker {
    executor: Executor,
    wal: Wal,
    command_queue: JobReceiver<LogCommand>,
    log_tails_by_group: Arc<Mutex<HashMap<GroupId, Arc<SharedLogTail>>>>,
    /// Commands that are staged but not yet durable.
    staged_writes: Vec<StagedWrite>,
    pub(super) failure_sender: watch::Sender<Option<String>>,
    pub(super) usage_sender: watch::Sender<LogUsage>,
    pub(super) disk_space: DiskSpace,
    pub(super) write_timer: WriteTimer,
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
    pub(super) fn new(
        executor: Executor,
        wal: Wal,
        command_queue: JobReceiver<LogCommand>,
        log_tails_by_group: Arc<Mutex<HashMap<GroupId, Arc<SharedLogTail>>>>,
        segment_bytes: u64,
    ) -> Self {
        let usage = LogUsage {
            current_segment: wal.current_segment(),
            segment_bytes,
            retained_bytes: retained_bytes(&log_tails_by_group),
        };
        Self {
            executor,
            wal,
            command_queue,
            log_tails_by_group,
            staged_writes: Vec::new(),
            failure_sender: watch::channel(None).0,
            usage_sender: watch::channel(usage).0,
            disk_space: DiskSpace::default(),
            write_timer: WriteTimer::default(),
            disk_reserve_state: DiskReserveState::default(),
            is_marker_due: false,
        }
    }

    /// Runs until all command senders are dropped. After an error it only rejects commands.
    pub(super) async fn run(mut self) {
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
            let groups = self.log_tails_by_group.lock();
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
