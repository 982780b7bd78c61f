//! A background task that copies the logs of a node's groups into the archive. Nothing waits for it.
//!
//! **Writers.** The leader writes each file as soon as it is complete. Any other replica writes once the
//! leader has not for [`FOLLOWER_ARCHIVE_DELAY_WINDOWS`] windows, since the leader's archive may be unavailable or not
//! configured. No coordination is needed, because a file's path and contents depend only on the log.
//!
//! **Invariants.** The archiver has no state outside the log and the archive, so it starts afresh after every
//! restart and election. Failures are recorded and retried in the next round. Logs are retained in
//! the meantime, up to their limit.

mod healing;

pub(crate) use healing::ArchiveCheck;

use super::boundaries::{EntryBoundaryInfo, next_file_entry_count};
use super::chain::entry_digest;
use super::continuity::{self, ArchiveContinuity, ArchiveEnd};
use super::interval;
use super::merging::{completes_block, completes_bucket, merge_completed_block_or_bucket};
use super::{ArchivePosition, LogArchiveCatalogue, group_dir, to_archive_entry, write_range_file};
use crate::NodeContext;
use crate::directory::{IDLE_ENTRY_TAG, idle_entry_batch};
use crate::router::ShardRouter;
use bytes::Bytes;
use fen_base::clock::ProposalClock;
use fen_base::config::ArchiveConfig;
use fen_base::entry_batch::{self, PackedCommand};
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_raft::{CommittedEntry, Executor, GroupError, GroupId, Replica};
use fen_shard::kind::PULSE;
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError, LogOwner, LogRange};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::time::Instant;

/// The interval between rounds.
const ARCHIVE_ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The number of windows after which other replicas write what the leader has not.
const FOLLOWER_ARCHIVE_DELAY_WINDOWS: u64 = 3;
/// The number of windows after which a leader whose log starts too late skips the missing entries, because no
/// other replica has them either.
const ARCHIVE_GAP_TIMEOUT_WINDOWS: u64 = 10;
/// The interval between probes of the archive's storage after a probe has failed.
const STORAGE_PROBE_INTERVAL: Duration = Duration::from_secs(10);
/// How long rounds must fail before the archive counts as broken.
const LASTING_ERROR_AFTER: Duration = Duration::from_secs(30);
/// The longest interval between the entries of an inactive log, by which its restorable time advances.
const IDLE_ENTRY_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// The timeout for committing an idle entry, which ends the current time window of an inactive log.
const IDLE_ENTRY_TIMEOUT: Duration = Duration::from_secs(2);

/// A failed probe of the storage. Shared, because it is reported again until the next probe.
type ProbeError = Arc<fen_objects::ProbeError>;

#[derive(Debug, Error)]
#[error("entries {first_log_index} to {last_log_index} are no longer in the log")]
struct MissingEntriesError {
    first_log_index: u64,
    last_log_index: u64,
}

/// The reason why a round failed.
#[derive(Debug, Error)]
enum ArchiverError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Log(#[from] GroupError),
    #[error(transparent)]
    Executor(#[from] io::Error),
    #[error(transparent)]
    StorageProbe(ProbeError),
    #[error(
        "the archive holds a different history up to entry {entry}: the nodes were restored from older \
         disks, or a copy of the cluster writes to it"
    )]
    Diverged { entry: u64 },
    #[error("{0} of this node")]
    Gap(MissingEntriesError),
}

/// The status of one group's archive as seen by this node.
#[derive(Clone, Default, Debug)]
pub struct ArchiveStatus {
    /// The first entry that this node does not know to be archived.
    next_log_index: u64,
    /// The time since which every round has failed.
    failing_since: Option<Instant>,
    /// The error of the last round, or empty if it succeeded.
    pub(crate) last_error: String,
    /// Whether the archive holds a different history than the log.
    pub(crate) is_diverged: bool,
}

impl ArchiveStatus {
    pub(crate) fn has_lasting_error(&self) -> bool {
        self.failing_since.is_some_and(|since| since.elapsed() > LASTING_ERROR_AFTER)
    }
}

/// The archiver's state for one group.
#[derive(Default)]
struct GroupArchiveState {
    /// The term and time of the last check of the archive.
    last_check_term_and_time: Option<(u64, Instant)>,
    archived_position: ArchivePosition,
    /// Whether the archive up to `archived_position` was compared with this node's log, and matches it.
    archive_matches_local_log: bool,
    /// Whether the last comparison found a different history.
    is_diverged: bool,
    /// The digest of the entry before `position.next`, if known.
    previous_entry_digest: Option<NonZeroU64>,
    /// The time since which no replica has recorded progress.
    stalled_since: Option<Instant>,
    /// Whether the archive contains any of the group's log.
    has_files: bool,
    /// The time since which there has been a gap between the end of the archive and the start of the node's log.
    gap_since: Option<Instant>,
    /// The last log entry and when it was first seen.
    last_entry: Option<(u64, Instant)>,
    /// For the directory group: the time and result of the last probe of the storage.
    last_storage_probe: Option<(Instant, Result<(), ProbeError>)>,
    status: ArchiveStatus,
}

/// Pairs an index with the time at which it was first seen.
fn with_first_seen_time(position: u64, previous: Option<(u64, Instant)>) -> (u64, Instant) {
    previous.filter(|(index, _)| *index == position).unwrap_or_else(|| (position, Instant::now()))
}

/// The archiver of a node's logs. Cheap to clone.
#[derive(Clone)]
pub struct LogArchiver {
    disk: Arc<dyn Disk>,
    executor: Executor,
    cluster: u128,
    router: ShardRouter,
    /// The archive directory, for display.
    archive_dir: PathBuf,
    /// The window length in nanoseconds.
    archive_interval_ns: u64,
    status_by_group: Arc<Mutex<BTreeMap<u32, ArchiveStatus>>>,
}

impl LogArchiver {
    /// Creates the archiver of a node.
    pub fn new(
        config: &ArchiveConfig,
        disk: Arc<dyn Disk>,
        executor: Executor,
        cluster: u128,
        router: ShardRouter,
    ) -> Self {
        let archive_interval_ns = config.interval_seconds.max(1).saturating_mul(NANOSECONDS_PER_SECOND);
        let (archive_dir, status_by_group) = (config.directory.clone(), Arc::default());
        Self { disk, executor, cluster, router, archive_dir, archive_interval_ns, status_by_group }
    }

    /// Returns the archive status of each of this node's groups.
    pub(crate) fn statuses_by_group(&self) -> BTreeMap<u32, ArchiveStatus> {
        self.status_by_group.lock().clone()
    }

    /// Runs until the node stops.
    pub async fn run(self, node: Arc<NodeContext>) {
        let mut states: BTreeMap<u32, GroupArchiveState> = BTreeMap::new();
        loop {
            tokio::time::sleep(ARCHIVE_ROUND_INTERVAL).await;
            let replicas = self.router.replicas();
            if node.measured_disk_usage().is_some_and(|usage| usage.capacity().is_nearly_full()) {
                // Payments take priority over the archive: let the next purge remove whatever the groups themselves
                // do not need.
                replicas.iter().for_each(mark_applied_entries_archived);
            }
            let mut rounds = Vec::new();
            for replica in &replicas {
                rounds.push(self.archive_group(states.remove(&replica.id().0).unwrap_or_default(), replica));
            }
            states = join_all(rounds).await.into_iter().collect();
            let statuses = states.iter().map(|(group, state)| (*group, state.status.clone())).collect();
            *self.status_by_group.lock() = statuses;
        }
    }

    async fn archive_group(&self, mut state: GroupArchiveState, group: &Replica) -> (u32, GroupArchiveState) {
        let mut result = self.run_round(&mut state, group).await;
        if result.is_ok() && group.id() == GroupId::DIRECTORY {
            result = self.probe_storage(&mut state).await;
        }
        let error = result.err().map_or_default(|error| error.to_string());
        if error != state.status.last_error {
            if error.is_empty() {
                tracing::info!(group = group.id().0, "log archiving has resumed");
            } else {
                tracing::error!(group = group.id().0, fault = %error, "cannot archive the log; payments are not affected");
            }
        }
        state.status = ArchiveStatus {
            next_log_index: state.archived_position.next_log_index,
            failing_since: (!error.is_empty())
                .then(|| state.status.failing_since.unwrap_or_else(Instant::now)),
            last_error: error,
            is_diverged: state.is_diverged,
        };
        (group.id().0, state)
    }

    /// Probes the archive's storage, and returns an error if it lacks a required guarantee. The files are still
    /// written: an unreliable copy is better than none.
    async fn probe_storage(&self, state: &mut GroupArchiveState) -> Result<(), ArchiverError> {
        if let Some((at, result)) = &state.last_storage_probe
            && (result.is_ok() || at.elapsed() < STORAGE_PROBE_INTERVAL)
        {
            return result.clone().map_err(ArchiverError::StorageProbe);
        }
        let (disk, location, writer) = (self.disk.clone(), self.archive_dir.clone(), self.router.node().0);
        let directory = group_dir(self.log_owner(GroupId::DIRECTORY));
        let probe = move || {
            fen_objects::reject_mounted_bucket(&location)?;
            fen_objects::probe_storage_guarantees(&*disk, &directory, writer)
        };
        let result = self.executor.run_blocking(probe).await?.map_err(ProbeError::from);
        state.last_storage_probe = Some((Instant::now(), result.clone()));
        result.map_err(ArchiverError::StorageProbe)
    }

    fn archive_windows_to_duration(&self, count: u64) -> Duration {
        Duration::from_nanos(self.archive_interval_ns.saturating_mul(count))
    }

    /// Runs one round for one group.
    async fn run_round(&self, state: &mut GroupArchiveState, group: &Replica) -> Result<(), ArchiverError> {
        let status = group.status();
        // The leader checks in every round: a clone of the cluster may be writing to the same archive.
        let is_known = state.last_check_term_and_time.is_some_and(|(term, at)| {
            term == status.term
                && state.gap_since.is_none()
                && !status.is_leader
                && at.elapsed() < self.archive_windows_to_duration(1)
        });
        if !is_known {
            self.refresh_position(state, group.id()).await?;
            state.last_check_term_and_time = Some((status.term, Instant::now()));
        }
        let writes = status.is_leader
            || state.is_diverged
            || state.stalled_since.is_some_and(|since| {
                since.elapsed() > self.archive_windows_to_duration(FOLLOWER_ARCHIVE_DELAY_WINDOWS)
            });
        if writes {
            if !state.archive_matches_local_log {
                self.verify(state, group).await?;
            }
            if !state.archive_matches_local_log {
                return Ok(());
            }
            let written = self.write_files(state, group).await;
            if status.is_leader && matches!(written, Err(ArchiverError::Gap(_))) {
                // Another replica may have the missing entries, and can write them only once their file is complete.
                drop(
                    tokio::time::timeout(IDLE_ENTRY_TIMEOUT, self.router.commit_idle_entry(group.id())).await,
                );
            }
            written?;
        }
        // The last archived entry stays in the log, so that the next writer can compare it.
        if let Some(released) = state.archived_position.next_log_index.checked_sub(2) {
            group.mark_archived(released);
        }
        // An idle log gets an entry that closes the last file and shows readers that nothing is missing.
        let idle_interval = self.archive_windows_to_duration(1).min(IDLE_ENTRY_INTERVAL_MAX);
        if status.is_leader && state.last_entry.is_none_or(|(_, since)| since.elapsed() >= idle_interval) {
            // If the group cannot commit or leadership has moved, the archive is unharmed and the next round
            // retries.
            drop(tokio::time::timeout(IDLE_ENTRY_TIMEOUT, self.router.commit_idle_entry(group.id())).await);
            // Write immediately: a standby can only advance as far as the least active log is known.
            self.write_files(state, group).await?;
        }
        Ok(())
    }

    /// Compares the end of the archive with the log. A different history is an error; a replica that lags stays
    /// unverified.
    async fn verify(&self, state: &mut GroupArchiveState, group: &Replica) -> Result<(), ArchiverError> {
        let (disk, owner, next) =
            (self.disk.clone(), self.log_owner(group.id()), state.archived_position.next_log_index);
        let end = self.run_blocking(move || ArchiveEnd::read(&*disk, owner, next)).await?;
        match end.compare_with_log(group).await? {
            ArchiveContinuity::LogContinuesArchive { previous_entry_digest } => {
                if group.id() == GroupId::DIRECTORY {
                    let (disk, writer, window) =
                        (self.disk.clone(), self.router.node().0, self.archive_windows_to_duration(1));
                    self.run_blocking(move || {
                        interval::publish_archive_interval(&*disk, owner.cluster, window, writer)
                    })
                    .await?;
                }
                (state.archive_matches_local_log, state.is_diverged, state.previous_entry_digest) =
                    (true, false, previous_entry_digest);
                Ok(())
            }
            ArchiveContinuity::NotYetComparable => {
                state.is_diverged = false;
                Ok(())
            }
            ArchiveContinuity::Diverged => {
                // Forget this archive, so that an empty one in its place is used without a restart.
                (
                    state.is_diverged,
                    state.archived_position,
                    state.has_files,
                    state.last_check_term_and_time,
                ) = (true, ArchivePosition::default(), false, None);
                if !end.has_diverged_marker() {
                    let (disk, writer, next) = (self.disk.clone(), self.router.node().0, end.next());
                    self.run_blocking(move || continuity::mark_diverged(&*disk, owner, next, writer)).await?;
                }
                Err(ArchiverError::Diverged { entry: end.next().saturating_sub(1) })
            }
        }
    }

    fn log_owner(&self, group: GroupId) -> LogOwner {
        LogOwner { cluster: self.cluster, group: group.0 }
    }

    /// Reads the archive's position, which this or another node may have advanced.
    async fn refresh_position(
        &self,
        state: &mut GroupArchiveState,
        group: GroupId,
    ) -> Result<(), ArchiverError> {
        let (disk, owner, has_files) = (self.disk.clone(), self.log_owner(group), state.has_files);
        let directory = self.archive_dir.display().to_string();
        let read_position =
            move || {
                let disk_error = |source| ArchiveError::Io { file: directory, source };
                disk.create_dir(&group_dir(owner)).map_err(disk_error)?;
                let recorded = ArchivePosition::read(&*disk, owner)?;
                if recorded.is_some() || has_files {
                    return Ok(recorded);
                }
                // The position file is lost, so derive the position from the log files.
                let last = LogArchiveCatalogue::open(&*disk, owner)?
                    .ranges()
                    .iter()
                    .map(|range| (range.last_index, range.latest_log_time))
                    .max();
                Ok::<_, ArchiveError>(last.map(|(last, latest_log_time)| ArchivePosition {
                    next_log_index: last + 1,
                    latest_log_time,
                }))
            };
        let found = self.run_blocking(read_position).await?;
        state.has_files |= found.is_some();
        state.stalled_since.get_or_insert_with(Instant::now);
        // A former leader's position may arrive late, but it is still valid.
        let is_newer = |found: &ArchivePosition| {
            (found.next_log_index, found.latest_log_time)
                > (state.archived_position.next_log_index, state.archived_position.latest_log_time)
        };
        if let Some(found) = found.filter(is_newer) {
            (state.archived_position, state.gap_since, state.stalled_since) =
                (found, None, Some(Instant::now()));
            state.archive_matches_local_log = false;
        }
        Ok(())
    }

    /// Writes the files that are complete, then the archive's position.
    async fn write_files(&self, state: &mut GroupArchiveState, group: &Replica) -> Result<(), ArchiverError> {
        let (id, before) = (group.id(), state.archived_position);
        self.check_for_gap(state, group)?;
        let mut pending: Vec<CommittedEntry> = Vec::new();
        let mut next = state.archived_position.next_log_index;
        loop {
            let chunk = group.read_committed_entries(next).await?;
            let Some(last) = chunk.last() else { break };
            next = last.position.index + 1;
            state.last_entry = Some(with_first_seen_time(last.position.index, state.last_entry));
            pending.extend(chunk);
            while let Some(count) = next_file_entry_count(
                pending.iter().map(|entry| entry_boundary_info(id, entry)),
                self.archive_interval_ns,
            ) {
                let file: Vec<CommittedEntry> = pending.drain(..count).collect();
                let last = file.last().map(entry_digest);
                let written = self.write_file(id, state.previous_entry_digest, file).await?;
                state.previous_entry_digest = last;
                state.archived_position = ArchivePosition {
                    next_log_index: written.last_index + 1,
                    latest_log_time: written.latest_log_time.max(state.archived_position.latest_log_time),
                };
                state.has_files = true;
            }
        }
        let idle = pending.iter().take_while(|entry| entry_boundary_info(id, entry).only_advances_time);
        state.archived_position.latest_log_time = idle
            .map(|entry| to_archive_entry(id, entry).log_time)
            .fold(state.archived_position.latest_log_time, u64::max);
        if state.archived_position != before {
            state.stalled_since = Some(Instant::now());
            let (disk, owner, writer, position) =
                (self.disk.clone(), self.log_owner(id), self.router.node().0, state.archived_position);
            self.run_blocking(move || position.write(&*disk, owner, writer)).await?;
        }
        Ok(())
    }

    /// Finds the first entry of the next file. Entries missing from this node's log may still be on another
    /// replica.
    fn check_for_gap(&self, state: &mut GroupArchiveState, group: &Replica) -> Result<(), ArchiverError> {
        let first_index = group.first_log_index();
        if first_index <= state.archived_position.next_log_index {
            state.gap_since = None;
            return Ok(());
        }
        if state.has_files {
            let missing = MissingEntriesError {
                first_log_index: state.archived_position.next_log_index,
                last_log_index: first_index - 1,
            };
            let since = state.gap_since.get_or_insert_with(Instant::now);
            if since.elapsed() < self.archive_windows_to_duration(ARCHIVE_GAP_TIMEOUT_WINDOWS) {
                return Err(ArchiverError::Gap(missing));
            }
            tracing::error!(
                group = group.id().0,
                %missing,
                "the log archive has a gap: take a backup now to allow point-in-time recovery from \
                 here on"
            );
        }
        (state.archived_position.next_log_index, state.gap_since, state.previous_entry_digest) =
            (first_index, None, None);
        Ok(())
    }

    async fn write_file(
        &self,
        group: GroupId,
        previous: Option<NonZeroU64>,
        entries: Vec<CommittedEntry>,
    ) -> Result<LogRange, ArchiverError> {
        let (disk, owner, writer) = (self.disk.clone(), self.log_owner(group), self.router.node().0);
        let write = move || {
            let bucket = files::range_directory(entries.first().map_or(0, |entry| entry.position.index));
            let is_new_bucket = disk.list(&group_dir(owner).join(bucket)).is_err();
            let range = write_range_file(&*disk, owner, previous, &entries, writer)?;
            // The catalogue lists the files of full buckets, so their merge must precede the next file.
            if completes_bucket(&range) {
                merge_or_warn(&*disk, owner, &range, writer);
            }
            if is_new_bucket {
                LogArchiveCatalogue::open(&*disk, owner)?.write(&*disk, owner, writer)?;
            }
            Ok::<_, ArchiveError>(range)
        };
        let range = self.run_blocking(write).await?;
        metrics::counter!("fen_archive_bytes_total").increment(range.file_bytes);
        if completes_block(&range) && !completes_bucket(&range) {
            // In object storage a merge can take minutes, and all groups wait for each round.
            let (disk, executor) = (self.disk.clone(), self.executor.clone());
            let merge = move || merge_or_warn(&*disk, owner, &range, writer);
            tokio::spawn(async move { drop(executor.run_blocking(merge).await) });
        }
        Ok(range)
    }

    /// Runs archive I/O in the background. It may be slow or hang, and only this task waits for it.
    async fn run_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, ArchiverError> {
        Ok(self.executor.run_blocking(job).await??)
    }
}

impl ShardRouter {
    /// Commits an entry that only advances a group's log time. This node must be its leader.
    pub(crate) async fn commit_idle_entry(&self, group: GroupId) -> Result<(), ServeError> {
        if group == GroupId::DIRECTORY {
            let (directory, clocks) =
                (self.directory_group().ok_or(ServeError::NotLeader(None))?, self.clocks());
            return Ok(directory
                .propose(idle_entry_batch(clocks.next_log_time(), clocks.now()))
                .await
                .map(drop)?);
        }
        let pulse = PeerRequest::SubmitCommand(PackedCommand { kind: PULSE, body: Bytes::new() });
        self.proposer(group).ok_or(ServeError::NotLeader(None))?.serve(pulse).await.map(drop)
    }
}

/// A failed merge is harmless: the entries are archived either way.
fn merge_or_warn(disk: &dyn Disk, owner: LogOwner, last: &LogRange, writer: u64) {
    if let Err(error) = merge_completed_block_or_bucket(disk, owner, last, writer) {
        tracing::warn!(group = owner.group, fault = %error, "cannot merge log archive files");
    }
}

fn mark_applied_entries_archived(group: &Replica) {
    if let Some(applied) = group.status().last_applied {
        group.mark_archived(applied.index);
    }
}

/// Returns the properties of an entry that determine file boundaries.
fn entry_boundary_info(group: GroupId, entry: &CommittedEntry) -> EntryBoundaryInfo {
    let only_advances_time = entry.entry_batch().is_none_or(|entry_batch| match group {
        GroupId::DIRECTORY => entry_batch.body.first() == Some(&IDLE_ENTRY_TAG),
        _shard => entry_batch::only_advances_time(&entry_batch.body),
    });
    EntryBoundaryInfo {
        log_index: entry.position.index,
        timestamp: entry.timestamp,
        size_bytes: entry.body.len() as u64,
        only_advances_time,
    }
}
