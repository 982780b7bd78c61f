//! The single log writer. It writes the entries, votes and commit indexes of all groups to the node's
//! write-ahead log in one order, and everything queued shares one durable write (group commit).
//!
//! **Invariants.** A vote or entry is reported durable only after its write has completed, and always in
//! order. After the first failed write nothing more is written or acknowledged: the node must stop and
//! recover. A full disk is not a failure: earlier writes are made durable and acknowledged, and the next
//! entry waits for free space.

mod worker;

use crate::codec::{self, BytesReader};
use crate::durability_lag::LastSlowDiskTransfer;
use crate::executor::{Executor, JobSender};
use crate::idle::IdleGroups;
use crate::log::GroupLog;
use crate::log_commands::LogCommand;
use crate::log_usage::LogUsage;
use crate::peer_logs::PeerLogProgressMap;
use crate::tail::{LogTailState, SharedLogTail};
use crate::term_starts::TermStartIndexes;
use crate::types::{GroupId, LogPosition, Vote};
use crate::witness::LocalLogsView;
use crate::write_timer::WriteTimer;
use fen_net::NodeId;
use fen_store::disk::Disk;
use fen_store::disk_space::DiskSpace;
use fen_store::wal::{
    FramePosition, LogIndex, RecoveredFrame, SegmentNumber, Wal, WalControl, WalError, WalOptions, WalReader,
};
use openraft::storage::RaftLogStorage as _;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;
use worker::{COMMITTED_METADATA_KEY, LogWorker, VOTE_METADATA_KEY};

/// The capacity of the command queue. Callers wait when it is full.
const LOG_COMMAND_QUEUE_CAPACITY: usize = 4_096;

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
        let wal_reader = wal.reader();
        let worker = LogWorker::new(
            executor.clone(),
            wal,
            command_queue,
            log_tails_by_group.clone(),
            options.segment_bytes,
        );
        let (failure_receiver, usage) = (worker.failure_sender.subscribe(), worker.usage_sender.subscribe());
        let (disk_space, write_timer) = (worker.disk_space.clone(), worker.write_timer.clone());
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
    /// [`Replica::mark_archived`](crate::Replica::mark_archived) releases them, up to
    /// `bytes_max` bytes per group. Each entry counts as its length plus 4 KiB.
    #[must_use]
    pub fn with_retention(self, bytes_max: u64) -> Self {
        Self { archive_backlog_bytes_max: Some(bytes_max), ..self }
    }

    /// Returns a group's part of the log, which is empty if the group is new on this node.
    pub(crate) fn group_log(&self, group: GroupId) -> GroupLog {
        let mut groups = self.log_tails_by_group.lock();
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

    /// Returns the entries of a group that is not running, committed or not.
    pub fn read_stopped_group_log(&self, group: GroupId) -> io::Result<Vec<crate::CommittedEntry>> {
        let read = |content| {
            crate::log::load_entry(&self.wal_reader, content)
                .map(|entry| crate::CommittedEntry::from_raft_entry(&entry))
        };
        self.group_log(group).tail().entry_contents(0, u64::MAX, usize::MAX).into_iter().map(read).collect()
    }

    /// Makes the log of a group that is not running continue after a committed entry that it need not have. The node
    /// then votes only in terms after `term`. The state machine must be restored up to that entry before the group starts.
    pub async fn restart_stopped_group_log(
        &self,
        group: GroupId,
        after: LogPosition,
        (term, leader): (u64, NodeId),
    ) -> io::Result<()> {
        let mut log = self.group_log(group);
        log.save_vote(&Vote::new(term, leader.0)).await?;
        log.purge_through(after).await
    }

    /// Returns the index up to which a group's log is purged, if at all. Its state machine must have applied at least
    /// that far.
    pub fn last_purged_index(&self, group: GroupId) -> Option<u64> {
        let groups = self.log_tails_by_group.lock();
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
        let groups = self.log_tails_by_group.lock();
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
                    // Markers written by earlier releases lack this field.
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

#[cfg(test)]
mod tests;
