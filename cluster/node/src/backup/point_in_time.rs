//! Point-in-time recovery: rolls a backup forward to any later time by replaying the archived logs
//! (`log_archive.rs`).
//!
//! Each log is replayed up to the target time (`log_time.rs`). This yields all shards and the cluster
//! directory as they were then, and every step of a transfer together with the steps before it. Transfers
//! that were in flight resume when the nodes start.
//!
//! **Invariants.** Before writing anything, recovery checks that no log has a gap up to the target time, and
//! that the backup and all files belong to one history. It is rejected, with a remedy, if a backup or log
//! comes from a release without log times, or if a shard was added after the backup and before
//! behaviour version 6.

use super::splits::read_logged_splits;
use super::{BackupDirectory, BackupError, Manifest, rejection_error};
use crate::directory::{DirectoryBackup, SHARD_COPY_LOG_INDEX, SplitCopyOrigin};
use crate::log_archive::{self, ArchivePosition, LogArchiveCatalogue, VerifiedLogChain, log_time_of};
use fen_base::log_time::{self, LogPrefixScanner};
use fen_net::ReleaseVersions;
use fen_raft::{
    CheckpointProgress, CommittedEntry, EntryBatch, Executor, GroupId, LatencyModel, LogPosition,
    ResponseRecipient, SnapshotMetadata, StateMachine,
};
use fen_shard::shard_dir::ShardDir;
use fen_shard::skipped::{FailedCommand, ShardFailures};
use fen_shard::{ShardMachine, read_snapshot_mark};
use fen_store::disk::Disk;
use fen_store::disk_space::DiskSpace;
use fen_store::log_archive::{ArchiveError, LogOwner, LogRange};
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;

/// The target time of a restore and the archive to replay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RestorePoint {
    /// The target time, in nanoseconds since 1970.
    pub target_time_ns: u64,
    /// The directory or URL configured as `[archive] directory` on the nodes.
    pub log_archive_path: PathBuf,
}

/// A text that is not a timestamp with a time zone, or is one before 1970.
#[derive(PartialEq, Eq, Debug, Error)]
#[error("'{0}' is not a valid timestamp: write it with its time zone, such as 2026-12-20T14:30:05+08:00")]
pub struct InvalidTimestamp(String);

impl RestorePoint {
    /// Parses a human-readable timestamp.
    ///
    /// # Errors
    /// Returns an error that shows the expected format.
    pub fn parse_time(text: &str) -> Result<u64, InvalidTimestamp> {
        let time: Option<jiff::Timestamp> = text.trim().parse().ok();
        time.and_then(|time| u64::try_from(time.as_nanosecond()).ok())
            .ok_or_else(|| InvalidTimestamp(text.to_owned()))
    }

    /// Formats a timestamp for display, truncated to milliseconds.
    pub fn format_time(nanoseconds: u64) -> String {
        let time = jiff::Timestamp::from_nanosecond(i128::from(nanoseconds)).unwrap_or_default();
        time.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string()
    }
}

impl From<ArchiveError> for BackupError {
    fn from(error: ArchiveError) -> Self {
        match error {
            ArchiveError::Io { file: path, source } => Self::File { path, source },
            error @ (ArchiveError::Corrupt { .. } | ArchiveError::NewerFormat { .. }) => {
                rejection_error(error.to_string())
            }
        }
    }
}

/// The position at which a log continues after a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LogReplayStart {
    /// The last entry included in the backup.
    pub(super) last_backed_up_log_index: u64,
    /// The latest log time up to that entry.
    pub(super) latest_log_time: u64,
}

/// The start positions of all groups.
pub(super) type LogReplayStarts = BTreeMap<u32, LogReplayStart>;

/// Returns the positions at which the logs continue after a backup, or `None` if the backup does not record
/// them and so cannot be rolled forward.
pub(super) fn log_starts_after_backup(
    backup_dir: &BackupDirectory,
    manifest: &Manifest,
) -> Result<Option<LogReplayStarts>, BackupError> {
    let stored = DirectoryBackup::read(&backup_dir.read_by_hash(&manifest.cluster_directory_hash)?);
    let stored = stored.map_err(|error| rejection_error(error.to_string()))?;
    let directory = stored.directory();
    let has_log_times = directory.behaviour_version >= log_time::LOG_TIME_BEHAVIOUR_MIN
        && directory.shards.iter().all(|shard| shard.behaviour_version >= log_time::LOG_TIME_BEHAVIOUR_MIN);
    let Some((last_backed_up_log_index, latest_log_time)) =
        stored.last_index_and_log_time().filter(|(_, latest_log_time)| has_log_times && *latest_log_time > 0)
    else {
        return Ok(None);
    };
    let mut starts = LogReplayStarts::from([(
        GroupId::DIRECTORY.0,
        LogReplayStart { last_backed_up_log_index, latest_log_time },
    )]);
    for part in &manifest.shards {
        let contents = backup_dir.read_contents_list(part)?;
        let position = read_snapshot_mark(&contents.header)
            .map_err(|error| rejection_error(error.to_string()))?
            .position;
        let latest_log_time = backup_dir.read_log_time(&contents)?;
        let Some(position) = position.filter(|_| latest_log_time > 0) else { return Ok(None) };
        starts
            .insert(part.group, LogReplayStart { last_backed_up_log_index: position.index, latest_log_time });
    }
    Ok(Some(starts))
}

/// Returns the latest complete backup taken before the target time. If all of those omit history, returns the latest
/// one, so that a restore reports what it lacks.
pub(super) fn latest_backup_before(
    backup_dir: &BackupDirectory,
    target: &RestorePoint,
) -> Result<String, BackupError> {
    let (mut any_has_log_times, names) = (false, backup_dir.list_backups()?);
    if names.is_empty() {
        return Err(rejection_error(format!("{}: no completed backup found", backup_dir.path.display())));
    }
    let mut latest_incomplete = None;
    for name in names.into_iter().rev() {
        let manifest = backup_dir.read_manifest(&name)?;
        let Some(starts) = log_starts_after_backup(backup_dir, &manifest)? else { continue };
        any_has_log_times = true;
        if starts.values().all(|start| start.latest_log_time <= target.target_time_ns) {
            if backup_dir.find_omitted_history(&manifest)?.is_empty() {
                return Ok(name);
            }
            latest_incomplete = latest_incomplete.or(Some(name));
        }
    }
    if let Some(name) = latest_incomplete {
        return Ok(name);
    }
    let (backup_dir, time) = (backup_dir.path.display(), RestorePoint::format_time(target.target_time_ns));
    Err(rejection_error(if any_has_log_times {
        format!(
            "{backup_dir}: no backup was taken before {time}; choose a later time, or specify a \
             directory with earlier backups"
        )
    } else {
        format!(
            "{backup_dir}: its backups cannot be rolled forward, because an earlier release took \
             them or wrote the logs; backups taken after `fen cluster upgrade` can be restored to \
             any later point in time"
        )
    }))
}

/// The part of one group's log to replay: its files and its last entry.
struct GroupLogRange {
    replay_start: LogReplayStart,
    last_log_index: u64,
    archive_files: Vec<LogRange>,
}

/// The archived logs from a backup up to the target time.
pub(super) struct ArchivedLogs {
    disk: Arc<dyn Disk>,
    cluster: u128,
    log_ranges_by_group: BTreeMap<u32, GroupLogRange>,
    /// The shards that splits created up to the target time, each after its parent.
    shards_created_by_splits: Vec<SplitCopyOrigin>,
}

/// The archived log of one group after a backup, up to the first gap.
pub(super) struct ArchivedLog {
    /// The log time before which every point in time can be restored, provided that the files belong to the same
    /// history as the backup.
    pub(super) restorable_until_log_time: u64,
    /// The file that ends exactly at the backup's last entry. It is needed only to verify the history.
    pub(super) file_ending_at_backup: Option<LogRange>,
    /// The files with the entries after the backup.
    pub(super) files_after_backup: Vec<LogRange>,
}

impl ArchivedLog {
    pub(super) fn find(disk: &dyn Disk, owner: LogOwner, start: LogReplayStart) -> Result<Self, BackupError> {
        let catalogue = LogArchiveCatalogue::open(disk, owner)?;
        let files_after_backup = catalogue.contiguous_ranges_from(start.last_backed_up_log_index + 1);
        let file_ending_at_backup = catalogue
            .ranges()
            .iter()
            .rfind(|file| file.last_index == start.last_backed_up_log_index)
            .copied();
        let next =
            files_after_backup.last().map_or(start.last_backed_up_log_index, |file| file.last_index) + 1;
        let latest =
            files_after_backup.iter().map(|file| file.latest_log_time).fold(start.latest_log_time, u64::max);
        let reached = ArchivePosition::read(disk, owner)?
            .filter(|reached| reached.is_valid_for_reader(next, !files_after_backup.is_empty()));
        Ok(Self {
            restorable_until_log_time: reached.map_or(latest, |reached| latest.max(reached.latest_log_time)),
            file_ending_at_backup,
            files_after_backup,
        })
    }
}

/// Reads a file and verifies that it continues `chain`.
pub(super) fn verify_file(
    disk: &dyn Disk,
    owner: LogOwner,
    chain: &mut VerifiedLogChain,
    file: &LogRange,
) -> Result<(), BackupError> {
    chain.extend(&log_archive::read(disk, owner, file)?).map_err(|error| {
        rejection_error(format!(
            "{}: {error}; restore an earlier point in time, or use a backup and an archive of the same history",
            log_archive::range_file_path(owner, file).display()
        ))
    })
}

impl ArchivedLogs {
    /// Finds the part of each log up to the target time, and checks that it is complete.
    pub(super) fn open(
        backup_dir: &BackupDirectory,
        manifest: &Manifest,
        target: &RestorePoint,
    ) -> Result<Self, BackupError> {
        let mut starts = log_starts_after_backup(backup_dir, manifest)?.ok_or_else(|| {
            rejection_error(
                "this backup cannot be rolled forward: omit --until, or take a new backup after `fen \
                 cluster upgrade`",
            )
        })?;
        let until = target.target_time_ns;
        if let Some(start) = starts.values().find(|start| start.latest_log_time > until) {
            let time = RestorePoint::format_time(start.latest_log_time);
            return Err(rejection_error(format!(
                "the backup is from {time}, which is after the target time: specify an earlier backup"
            )));
        }
        let cluster = u128::from_str_radix(&manifest.source_cluster_id, 16)
            .map_err(|error| rejection_error(error.to_string()))?;
        let disk = backup_dir.open_archive(&target.log_archive_path)?;
        let mut logs = Self {
            disk,
            cluster,
            log_ranges_by_group: BTreeMap::new(),
            shards_created_by_splits: Vec::new(),
        };
        logs.add_new_shards(&mut starts, until)?;
        let mut contiguous = BTreeMap::new();
        for (group, start) in &starts {
            contiguous.insert(*group, ArchivedLog::find(&*logs.disk, logs.log_owner(*group), *start)?);
        }
        let ends = contiguous.iter().map(|(group, log)| (*group, log.restorable_until_log_time));
        if let Some((group, end)) = ends.min_by_key(|(_, end)| *end).filter(|(_, end)| *end <= until) {
            return Err(rejection_error(format!(
                "{}: the log of {} ends at {}, so no later point in time can be restored",
                target.log_archive_path.display(),
                if group == 0 { "the cluster directory".to_owned() } else { format!("shard {group}") },
                RestorePoint::format_time(end.saturating_sub(1)),
            )));
        }
        let mut log_ranges_by_group = BTreeMap::new();
        for (group, log) in contiguous {
            let part = logs.group_log_range(group, starts[&group], log.files_after_backup, until)?;
            let mut chain = VerifiedLogChain::starting_after(
                GroupId(group),
                part.replay_start.last_backed_up_log_index,
                part.replay_start.latest_log_time,
            );
            for file in log.file_ending_at_backup.iter().chain(&part.archive_files) {
                verify_file(&*logs.disk, logs.log_owner(group), &mut chain, file)?;
            }
            log_ranges_by_group.insert(group, part);
        }
        Ok(Self { log_ranges_by_group, ..logs })
    }

    /// Adds the shards that splits created between the backup and the target time.
    fn add_new_shards(&mut self, starts: &mut LogReplayStarts, until: u64) -> Result<(), BackupError> {
        let Some(start) = starts.get(&0).copied() else { return Ok(()) };
        for file in ArchivedLog::find(&*self.disk, self.log_owner(0), start)?.files_after_backup {
            for split in read_logged_splits(&*self.disk, self.cluster, &file)? {
                let is_included = split.log_index > start.last_backed_up_log_index && split.log_time <= until;
                if let Some(copy) = split
                    .reproducible_split_origin()
                    .filter(|copy| is_included && !starts.contains_key(&copy.new_shard))
                {
                    starts.insert(
                        copy.new_shard,
                        LogReplayStart {
                            last_backed_up_log_index: SHARD_COPY_LOG_INDEX,
                            latest_log_time: split.log_time,
                        },
                    );
                    self.shards_created_by_splits.push(copy);
                }
            }
            if file.latest_log_time > until {
                break;
            }
        }
        Ok(())
    }

    /// Returns the shards whose logs must be replayed to rebuild a shard, each with the last log index to apply.
    /// The list starts with a shard in the backup, follows the splits from parent to child, and ends with the shard
    /// itself.
    pub(super) fn shard_log_lineage(&self, group: u32) -> Vec<(u32, u64)> {
        let mut lineage = vec![(group, u64::MAX)];
        for copy in self.shards_created_by_splits.iter().rev() {
            if copy.new_shard == lineage[0].0 {
                lineage.insert(0, (copy.parent_shard, copy.copied_parent_log_index));
            }
        }
        lineage
    }

    fn log_owner(&self, group: u32) -> LogOwner {
        LogOwner { cluster: self.cluster, group }
    }

    fn group_log_range(
        &self,
        group: u32,
        replay_start: LogReplayStart,
        mut archive_files: Vec<LogRange>,
        until: u64,
    ) -> Result<GroupLogRange, BackupError> {
        let mut cut = LogPrefixScanner::new(until, replay_start.latest_log_time);
        let mut before = cut;
        let is_fully_included = |file: &&LogRange| {
            before = cut;
            cut.next_entry_is_within_cut(file.latest_log_time)
        };
        let included_files = archive_files.iter().take_while(is_fully_included).count();
        let mut last_log_index = archive_files[..included_files]
            .last()
            .map_or(replay_start.last_backed_up_log_index, |file| file.last_index);
        if let Some(file) = archive_files.get(included_files) {
            // The target time falls within this file.
            for entry in self
                .read(group, file)?
                .iter()
                .filter(|entry| entry.position.index > replay_start.last_backed_up_log_index)
            {
                let time =
                    entry.entry_batch().map_or(0, |entry_batch| log_time_of(GroupId(group), &entry_batch));
                if !before.next_entry_is_within_cut(time) {
                    break;
                }
                last_log_index = entry.position.index;
            }
        }
        archive_files.truncate(included_files + 1);
        Ok(GroupLogRange { replay_start, last_log_index, archive_files })
    }

    fn read(&self, group: u32, file: &LogRange) -> Result<Vec<CommittedEntry>, BackupError> {
        Ok(log_archive::read(&*self.disk, self.log_owner(group), file)?.entries)
    }

    /// Returns the entry batches for a group's state machine, one list per file.
    fn entry_batches(
        &self,
        group: u32,
    ) -> impl Iterator<Item = Result<Vec<(LogPosition, EntryBatch)>, BackupError>> {
        let part = self.log_ranges_by_group.get(&group);
        part.into_iter().flat_map(|part| part.archive_files.iter().map(move |file| (part, file))).map(
            move |(part, file)| {
                let mut entry_batches = Vec::new();
                for entry in self.read(group, file)? {
                    let Some(entry_batch) = entry.entry_batch() else { continue };
                    if entry.position.index <= part.replay_start.last_backed_up_log_index
                        || entry.position.index > part.last_log_index
                    {
                        continue;
                    }
                    if log_time_of(GroupId(group), &entry_batch) == 0 {
                        return Err(rejection_error(
                            "part of the logs was written by an earlier release, so a backup can be \
                             restored but not rolled forward",
                        ));
                    }
                    entry_batches.push((entry.position, entry_batch));
                }
                Ok(entry_batches)
            },
        )
    }

    /// Returns the cluster directory for a new cluster at the target time.
    pub(super) fn directory_at_target_time(
        &self,
        stored: DirectoryBackup,
    ) -> Result<DirectoryBackup, BackupError> {
        let log: Vec<_> = self.entry_batches(0).collect::<Result<Vec<_>, _>>()?.concat();
        let mut stored = stored.replay_log(&log).map_err(|error| {
            rejection_error(format!("cannot replay the cluster directory's log: {error}"))
        })?;
        let has_parent_log = |copy: &SplitCopyOrigin| {
            self.log_ranges_by_group.get(&copy.parent_shard).is_some_and(|part| {
                (part.replay_start.last_backed_up_log_index..=part.last_log_index)
                    .contains(&copy.copied_parent_log_index)
            })
        };
        if !stored.try_abort_split_for_restore()
            || !stored
                .directory()
                .all_shard_entries()
                .all(|shard| self.log_ranges_by_group.contains_key(&shard.group))
            || !self.shards_created_by_splits.iter().all(has_parent_log)
        {
            return Err(rejection_error(
                "a shard was added between the backup and the target time, before `fen cluster upgrade`: restore to a \
                 time before it was added, or use a backup taken afterwards",
            ));
        }
        Ok(stored)
    }

    /// Returns the number of log bytes to replay for a group.
    pub(super) fn replay_size_bytes(&self, group: u32) -> u64 {
        let parts = self
            .shard_log_lineage(group)
            .into_iter()
            .filter_map(|(group, _)| self.log_ranges_by_group.get(&group));
        parts.flat_map(|part| &part.archive_files).map(|file| file.file_bytes).sum()
    }

    fn replay_shard_log(
        &self,
        machine: &mut ShardMachine,
        (group, through): (u32, u64),
        on_progress: &mut dyn FnMut(u64),
    ) -> Result<(), BackupError> {
        let replay_error =
            |error: io::Error| rejection_error(format!("shard {group}: cannot replay its log: {error}"));
        let sizes = self
            .log_ranges_by_group
            .get(&group)
            .into_iter()
            .flat_map(|part| &part.archive_files)
            .map(|file| file.file_bytes);
        for (entry_batches, bytes) in self.entry_batches(group).zip(sizes) {
            for (position, entry_batch) in
                entry_batches?.into_iter().filter(|(position, _)| position.index <= through)
            {
                machine.apply(position, &entry_batch, ResponseRecipient::Discard).map_err(replay_error)?;
            }
            on_progress(bytes);
        }
        Ok(())
    }

    /// Replays a shard's log up to the index `through` onto the ledger in `shard_dir`, and writes a checkpoint
    /// there. `checkpoint` holds the log position to record in it and the commands to skip.
    pub(super) fn apply(
        &self,
        (group, through): (u32, u64),
        shard_dir: &ShardDir,
        checkpoint: (SnapshotMetadata, Vec<FailedCommand>),
        on_progress: &mut dyn FnMut(u64),
    ) -> Result<(), BackupError> {
        replay_and_checkpoint(group, shard_dir, checkpoint, &mut |machine| {
            self.replay_shard_log(machine, (group, through), on_progress)
        })
    }
}

/// Opens a shard's ledger without threads, so that nothing holds its directory open once it is dropped.
pub(super) fn open_shard_machine(group: u32, shard_dir: &ShardDir) -> io::Result<ShardMachine> {
    let executor = Executor::AsyncRuntimeTasks(Arc::new(NoJobDelay));
    ShardMachine::open(
        group,
        ReleaseVersions::CURRENT.behaviour_version_max,
        executor,
        shard_dir.clone(),
        &DiskSpace::default(),
    )
}

/// Replays commands on the ledger in a directory by calling `apply`, skipping the listed ones, and writes a checkpoint
/// with a new log position. If a command fails, `apply` is called again from the start.
pub(super) fn replay_and_checkpoint(
    group: u32,
    shard_dir: &ShardDir,
    (mark, mut skipped): (SnapshotMetadata, Vec<FailedCommand>),
    apply: &mut dyn FnMut(&mut ShardMachine) -> Result<(), BackupError>,
) -> Result<(), BackupError> {
    let replay_error =
        |error: io::Error| rejection_error(format!("shard {group}: cannot replay its log: {error}"));
    let failures = ShardFailures::default();
    let mut machine = loop {
        failures.set_skip_list(skipped.clone());
        let mut machine =
            open_shard_machine(group, shard_dir).map_err(replay_error)?.with_failures(failures.clone());
        let applied = apply(&mut machine);
        // Skip a failing command that is not on the list. The cluster added it to the skip list only after the
        // target time, or never did.
        match failures.failed_command().filter(FailedCommand::can_be_skipped) {
            Some(failed) if !skipped.contains(&failed) => skipped.push(failed),
            Some(_) | None => {
                applied?;
                break machine;
            }
        }
    };
    machine.stop_standby_replication();
    let mut written = machine.checkpoint(mark).map_err(replay_error)?;
    while !matches!(written, CheckpointProgress::Complete(_)) {
        written = machine.step_checkpoint().map_err(replay_error)?;
    }
    Ok(())
}

/// A latency model without any delay.
struct NoJobDelay;

impl LatencyModel for NoJobDelay {
    fn job_delay(&self, _worker: &str) -> Duration {
        Duration::ZERO
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restore_time_requires_a_time_zone() {
        assert_eq!(RestorePoint::parse_time("1970-01-01T08:00:01+08:00"), Ok(1_000_000_000));
        assert_eq!(RestorePoint::parse_time(" 1970-01-01 00:00:01.5Z "), Ok(1_500_000_000));
        assert_eq!(RestorePoint::format_time(1_500_999_999), "1970-01-01T00:00:01.500Z");
        for invalid in ["", "yesterday", "2026-12-20T14:30:05", "1969-12-31T23:59:59Z"] {
            assert!(
                RestorePoint::parse_time(invalid)
                    .unwrap_err()
                    .to_string()
                    .contains("write it with its time zone"),
                "{invalid}"
            );
        }
    }
}
