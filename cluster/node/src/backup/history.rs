//! Finds the longest history of a group in whatever has survived: a state to start from, and the log after it.
//!
//! ```text
//! starting states    a replica's checkpoint | each backup | the parent's history, for a split | the empty ledger
//! log entries        a replica's log | the log archive; each bridges holes in the other
//! ```
//! **Invariants.** A missing or corrupt file only shortens a history. Storage that cannot be reached is an error, so that
//! an outage never decides what is lost.

use super::point_in_time::replay_and_checkpoint;
use super::restore::{read_ancestor_snapshot, unpack_backup};
use super::splits::read_logged_splits;
use super::{BackupDirectory, BackupError, Manifest, file_error, rejection_error};
use crate::directory::{Directory, DirectoryBackup, SHARD_COPY_LOG_INDEX, SplitCopyOrigin};
use crate::log_archive::{
    self, ArchivePosition, HashLinkedEntries, LogArchiveCatalogue, VerifiedLogChain, list_directory,
    log_time_of,
};
use fen_raft::{CommittedEntry, EntryBatch, GroupId, LogPosition, SnapshotMetadata};
use fen_raft::{ResponseRecipient, StateMachine as _};
use fen_shard::shard_dir::ShardDir;
use fen_shard::snapshot::SnapshotContents;
use fen_shard::{ShardMachine, read_snapshot_mark};
use fen_store::disk::Disk;
use fen_store::log_archive::LogOwner;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The end of a prefix of a log.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct LogPoint {
    /// The last entry, if there is one.
    pub(super) position: Option<LogPosition>,
    /// The latest log time up to that entry.
    pub(super) log_time: u64,
}

impl LogPoint {
    pub(super) fn next_index(self) -> u64 {
        self.position.map_or(0, |position| position.index + 1)
    }

    /// Returns whether the log after this point has everything that its shard did after a log time.
    pub(super) fn precedes(self, log_time: u64) -> bool {
        self.log_time <= log_time || self.next_index() <= SHARD_COPY_LOG_INDEX + 1
    }
}

/// What one replica has of its group.
pub(super) struct ReplicaCopy {
    pub(super) node: u64,
    pub(super) purged: Option<LogPosition>,
    /// The entries up to this index are committed.
    pub(super) committed: Option<u64>,
    /// Contiguous entries.
    pub(super) entries: Vec<CommittedEntry>,
    /// A shard's checkpoint, and where it ends.
    pub(super) checkpoint: Option<(ShardDir, LogPoint)>,
}

impl ReplicaCopy {
    /// Returns the entries after a point. There are none if the log does not contain the point, because its later
    /// entries may then come from a deposed leader.
    fn entries_after(&self, point: LogPoint) -> &[CommittedEntry] {
        let (before, after) = self
            .entries
            .split_at(self.entries.partition_point(|entry| entry.position.index < point.next_index()));
        let previous = before.last().map(|entry| entry.position).or(self.purged);
        let is_next = after.first().is_some_and(|entry| entry.position.index == point.next_index());
        if is_next && previous == point.position { after } else { &[] }
    }
}

/// A shard's history. The ledger in `ledger` is at `start`.
pub(super) struct ShardHistory {
    pub(super) group: u32,
    pub(super) ledger: ShardDir,
    pub(super) start: LogPoint,
    pub(super) end: LogPoint,
}

impl ShardHistory {
    /// Calls `apply` with the ledger at the start, and stores the result in its place.
    pub(super) fn replay(
        &self,
        directory: &Directory,
        apply: &mut dyn FnMut(&mut ShardMachine) -> Result<(), BackupError>,
    ) -> Result<(), BackupError> {
        let mark = SnapshotMetadata { position: self.end.position, ..SnapshotMetadata::default() };
        let skipped = directory.skipped_commands_of_shard(self.group);
        replay_and_checkpoint(self.group, &self.ledger, (mark, skipped), apply)
    }
}

/// Which of a shard's histories is wanted.
#[derive(Clone, Copy)]
pub(super) struct Goal {
    /// The last entry that it may have.
    pub(super) index_max: u64,
    /// Of the longest histories, one that starts by this log time is preferred.
    pub(super) start_time_max: u64,
}

impl Goal {
    pub(super) const LONGEST: Self = Self { index_max: u64::MAX, start_time_max: u64::MAX };
}

enum Base {
    Checkpoint(ShardDir),
    Backup(SnapshotContents),
    Split(SplitCopyOrigin),
    Empty,
}

/// Called with each entry batch of a log.
pub(super) type Visitor<'a> = dyn FnMut(LogPosition, &EntryBatch) -> Result<(), BackupError> + 'a;

/// Returns `None` in place of an error about a missing or corrupt file.
pub(super) fn unless_damaged<T>(result: Result<T, impl Into<BackupError>>) -> Result<Option<T>, BackupError> {
    let is_damage = |kind| matches!(kind, io::ErrorKind::NotFound | io::ErrorKind::InvalidData);
    match result.map_err(Into::into) {
        Err(BackupError::File { path, source }) if !is_damage(source.kind()) => {
            Err(BackupError::File { path, source })
        }
        Err(damage) => {
            tracing::warn!(fault = %damage, "passing over a damaged file of a backup or of the log archive");
            Ok(None)
        }
        Ok(value) => Ok(Some(value)),
    }
}

/// Returns a shard's snapshot in a backup, and where it ends.
fn read_snapshot(
    backup_dir: &BackupDirectory,
    manifest: &Manifest,
    group: u32,
) -> Result<(SnapshotContents, LogPoint), BackupError> {
    let contents = read_ancestor_snapshot(backup_dir, manifest, group)?;
    let position = read_snapshot_mark(&contents.header).map_err(rejection_error)?.position;
    let log_time = backup_dir.read_log_time(&contents)?;
    Ok((contents, LogPoint { position, log_time }))
}

/// Removes the files below a directory.
pub(super) fn remove_files(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    for name in list_directory(disk, directory).map_err(io::Error::other)? {
        let path = directory.join(name);
        if disk.open(&path).is_err() {
            remove_files(disk, &path)?;
        } else {
            disk.remove_if_present(&path)?;
        }
    }
    Ok(())
}

/// A cluster's backups and log archive, and a scratch directory for the ledgers that are built from them.
pub(super) struct Sources {
    pub(super) cluster: u128,
    pub(super) disk: Arc<dyn Disk>,
    pub(super) scratch: PathBuf,
    pub(super) archive: Option<Arc<dyn Disk>>,
    pub(super) backup_dir: Option<BackupDirectory>,
    /// The cluster's backups that may be used, newest first.
    pub(super) backups: Vec<(String, Manifest)>,
}

impl BackupDirectory {
    /// Returns a cluster's backups whose manifests are intact, newest first.
    pub(super) fn backups_of(&self, cluster: u128) -> Result<Vec<(String, Manifest)>, BackupError> {
        let mut backups = Vec::new();
        for name in unless_damaged(self.list_backups())?.unwrap_or_default().into_iter().rev() {
            let manifest = unless_damaged(self.read_manifest(&name))?;
            let is_own =
                |manifest: &Manifest| u128::from_str_radix(&manifest.source_cluster_id, 16) == Ok(cluster);
            backups.extend(manifest.filter(is_own).map(|manifest| (name, manifest)));
        }
        Ok(backups)
    }
}

impl Sources {
    pub(super) fn io_error(&self) -> impl FnOnce(io::Error) -> BackupError {
        file_error(&self.scratch)
    }

    fn owner(&self, group: u32) -> LogOwner {
        LogOwner { cluster: self.cluster, group }
    }

    /// Returns the directory with all scratch ledgers of a shard.
    pub(super) fn scratch_of(&self, group: u32) -> PathBuf {
        self.scratch.join(group.to_string())
    }

    /// Returns an empty directory for one more ledger of a shard.
    pub(super) fn new_ledger(&self, group: u32) -> Result<ShardDir, BackupError> {
        let parent = self.scratch_of(group);
        let number = list_directory(&*self.disk, &parent)?.len();
        ShardDir::open(self.disk.clone(), parent.join(number.to_string())).map_err(self.io_error())
    }

    /// Returns the highest index and log time that the archive knows of a group's log, even beyond a hole.
    pub(super) fn archive_end(&self, group: u32) -> Result<ArchivePosition, BackupError> {
        let Some(archive) = &self.archive else { return Ok(ArchivePosition::default()) };
        let recorded = unless_damaged(ArchivePosition::read(&**archive, self.owner(group)))?;
        let mut end = recorded.flatten().unwrap_or_default();
        for file in LogArchiveCatalogue::open(&**archive, self.owner(group))?.ranges() {
            end.next_log_index = end.next_log_index.max(file.last_index + 1);
            end.latest_log_time = end.latest_log_time.max(file.latest_log_time);
        }
        Ok(end)
    }

    /// Visits a group's log from `start` for as long as it continues, at most up to `index_max`. Returns where it ends.
    pub(super) fn walk(
        &self,
        (group, replica): (u32, Option<&ReplicaCopy>),
        (start, index_max): (LogPoint, u64),
        visit: &mut Visitor<'_>,
    ) -> Result<LogPoint, BackupError> {
        let chain = start.position.map_or_default(|position| {
            VerifiedLogChain::starting_after(GroupId(group), position.index, start.log_time)
        });
        let mut walk = Walk { group: GroupId(group), at: start, index_max, chain, visit };
        let open = |archive: &Arc<dyn Disk>| LogArchiveCatalogue::open(&**archive, self.owner(group));
        let catalogue = self.archive.as_ref().map(open).transpose()?.unwrap_or_default();
        loop {
            let before = walk.at.next_index();
            let unread = |at| replica.map_or(&[][..], |replica| replica.entries_after(at));
            // The archive has only committed entries, so it takes precedence over the replica's other ones.
            let (entries, committed) = (unread(walk.at), replica.and_then(|replica| replica.committed));
            walk.take_own(
                &entries[..entries.partition_point(|entry| Some(entry.position.index) <= committed)],
            )?;
            for file in catalogue.contiguous_ranges_from(walk.at.next_index()) {
                let Some(archive) = self.archive.as_ref().filter(|_| file.first_index <= index_max) else {
                    break;
                };
                let Some(read) = unless_damaged(log_archive::read(&**archive, self.owner(group), &file))?
                else {
                    break;
                };
                if walk.chain.extend(&read).is_err() {
                    break;
                }
                walk.take(&read.entries)?;
            }
            if walk.at.next_index() == before {
                walk.take_own(unread(walk.at))?;
            }
            if walk.at.next_index() == before {
                return Ok(walk.at);
            }
        }
    }

    /// Returns the latest state of the cluster directory, and where its log ends.
    pub(super) fn latest_directory(
        &self,
        checkpoint: DirectoryBackup,
        replica: &ReplicaCopy,
    ) -> Result<(DirectoryBackup, LogPoint), BackupError> {
        let mut states = vec![checkpoint];
        if let Some(backup_dir) = &self.backup_dir {
            for (_, manifest) in &self.backups {
                let bytes = unless_damaged(backup_dir.read_by_hash(&manifest.cluster_directory_hash))?;
                states.extend(bytes.and_then(|bytes| DirectoryBackup::read(&bytes).ok()));
                if states.len() > 1 {
                    break;
                }
            }
        }
        let mut latest: Option<(DirectoryBackup, LogPoint)> = None;
        for state in states {
            let (position, log_time) = state.position_and_log_time();
            let start = LogPoint { position, log_time };
            if latest.as_ref().is_some_and(|(_, end)| end.next_index() >= start.next_index()) {
                continue;
            }
            let mut log = Vec::new();
            let end = self.walk((0, Some(replica)), (start, u64::MAX), &mut |position, batch| {
                log.push((position, batch.clone()));
                Ok(())
            })?;
            latest = Some((state.replay_log(&log).map_err(self.io_error())?, end));
        }
        latest.ok_or_else(|| rejection_error("no state of the cluster directory survives"))
    }

    /// Returns a shard's longest history, or `None` if nothing of it survives.
    pub(super) fn find_history(
        &self,
        directory: &Directory,
        (group, replica): (u32, Option<&ReplicaCopy>),
        goal: Goal,
    ) -> Result<Option<ShardHistory>, BackupError> {
        let mut damaged = Vec::new();
        loop {
            let mut best: Option<(usize, Base, LogPoint, LogPoint)> = None;
            for number in (0..self.backups.len() + 3).filter(|number| !damaged.contains(number)) {
                let is_early =
                    best.as_ref().is_some_and(|(.., start, _)| start.precedes(goal.start_time_max));
                // Only the first intact backup can start after the end of an earlier candidate.
                if is_early && number > self.backups.len() {
                    break;
                }
                let Some((base, start)) = self.candidate(number, group, replica)? else { continue };
                let best_next = best.as_ref().map(|(.., end)| end.next_index());
                let may_be_better =
                    Some(start.next_index()) > best_next || !is_early && start.precedes(goal.start_time_max);
                if !may_be_better || start.next_index() > goal.index_max.saturating_add(1) {
                    continue;
                }
                let end = self.walk((group, replica), (start, goal.index_max), &mut |_, _| Ok(()))?;
                if end.position.is_some() && Some(end.next_index()) >= best_next {
                    best = Some((number, base, start, end));
                }
            }
            let Some((number, base, start, end)) = best else { return Ok(None) };
            match self.build(directory, group, base)? {
                Some(ledger) => return Ok(Some(ShardHistory { group, ledger, start, end })),
                None => damaged.push(number),
            }
        }
    }

    /// Returns a shard's history from one backup. Damage to that backup is an error.
    pub(super) fn history_from_backup(
        &self,
        manifest: &Manifest,
        group: u32,
    ) -> Result<ShardHistory, BackupError> {
        let backup_dir = self.backup_dir.as_ref().ok_or_else(|| rejection_error("there are no backups"))?;
        let ((contents, start), ledger) =
            (read_snapshot(backup_dir, manifest, group)?, self.new_ledger(group)?);
        unpack_backup(backup_dir, &contents, (&ledger, &self.scratch), None, &mut |_bytes| {})?;
        let end = self.walk((group, None), (start, u64::MAX), &mut |_, _| Ok(()))?;
        Ok(ShardHistory { group, ledger, start, end })
    }

    /// Returns a starting state by its rank: the replica's checkpoint, the backups, the split, and the empty ledger.
    fn candidate(
        &self,
        number: usize,
        group: u32,
        replica: Option<&ReplicaCopy>,
    ) -> Result<Option<(Base, LogPoint)>, BackupError> {
        let Some(number) = number.checked_sub(1) else {
            let checkpoint = replica.and_then(|replica| replica.checkpoint.clone());
            return Ok(checkpoint.map(|(ledger, start)| (Base::Checkpoint(ledger), start)));
        };
        if let Some((backup_dir, (_, manifest))) = self.backup_dir.as_ref().zip(self.backups.get(number)) {
            if manifest.shards.iter().all(|shard| shard.group != group) {
                return Ok(None);
            }
            let snapshot = unless_damaged(read_snapshot(backup_dir, manifest, group))?;
            return Ok(snapshot.map(|(contents, start)| (Base::Backup(contents), start)));
        }
        if number > self.backups.len() {
            return Ok(Some((Base::Empty, LogPoint::default())));
        }
        let position = Some(LogPosition { term: 0, index: SHARD_COPY_LOG_INDEX });
        Ok(self
            .find_split(group)?
            .map(|(origin, log_time)| (Base::Split(origin), LogPoint { position, log_time })))
    }

    /// Returns the split that created a shard and its log time, if the archived log of the cluster directory has it.
    fn find_split(&self, group: u32) -> Result<Option<(SplitCopyOrigin, u64)>, BackupError> {
        let Some(archive) = self.archive.as_ref().filter(|_| group > 1) else { return Ok(None) };
        for file in LogArchiveCatalogue::open(&**archive, self.owner(0))?.ranges().iter().rev() {
            for split in
                unless_damaged(read_logged_splits(&**archive, self.cluster, file))?.unwrap_or_default()
            {
                if let Some(origin) = split.reproducible_split_origin().filter(|copy| copy.new_shard == group)
                {
                    return Ok(Some((origin, split.log_time)));
                }
            }
        }
        Ok(None)
    }

    /// Writes a starting state into the scratch directory. Returns `None` if one of its files is damaged.
    fn build(&self, directory: &Directory, group: u32, base: Base) -> Result<Option<ShardDir>, BackupError> {
        match base {
            Base::Checkpoint(ledger) => Ok(Some(ledger)),
            Base::Empty => self.new_ledger(group).map(Some),
            Base::Backup(contents) => {
                let (Some(backup_dir), ledger) = (&self.backup_dir, self.new_ledger(group)?) else {
                    return Ok(None);
                };
                let unpacked =
                    unpack_backup(backup_dir, &contents, (&ledger, &self.scratch), None, &mut |_bytes| {});
                Ok(unless_damaged(unpacked)?.map(|()| ledger))
            }
            Base::Split(origin) => {
                let index_max = origin.copied_parent_log_index;
                let sources = Self {
                    scratch: self.scratch_of(group).join("parent"),
                    disk: self.disk.clone(),
                    archive: self.archive.clone(),
                    backup_dir: self.backup_dir.clone(),
                    backups: self.backups.clone(),
                    ..*self
                };
                let goal = Goal { index_max, ..Goal::LONGEST };
                let parent = sources.find_history(directory, (origin.parent_shard, None), goal)?;
                let Some(parent) = parent.filter(|parent| parent.end.next_index() > index_max) else {
                    return Ok(None);
                };
                parent.replay(directory, &mut |machine| self.apply_log(&parent, None, machine))?;
                Ok(Some(parent.ledger))
            }
        }
    }

    /// Visits the log of a history, which must still be as long as when it was found.
    pub(super) fn visit_log(
        &self,
        history: &ShardHistory,
        replica: Option<&ReplicaCopy>,
        visit: &mut Visitor<'_>,
    ) -> Result<(), BackupError> {
        let range = (history.start, history.end.next_index().saturating_sub(1));
        if self.walk((history.group, replica), range, visit)?.position == history.end.position {
            return Ok(());
        }
        Err(rejection_error(format!(
            "the archived log of shard {} has changed while it was read: retry",
            history.group
        )))
    }

    pub(super) fn apply_log(
        &self,
        history: &ShardHistory,
        replica: Option<&ReplicaCopy>,
        machine: &mut ShardMachine,
    ) -> Result<(), BackupError> {
        self.visit_log(history, replica, &mut |position, batch| {
            machine.apply(position, batch, ResponseRecipient::Discard).map(drop).map_err(self.io_error())
        })
    }
}

struct Walk<'a, 'b> {
    group: GroupId,
    at: LogPoint,
    index_max: u64,
    chain: VerifiedLogChain,
    visit: &'a mut Visitor<'b>,
}

impl Walk<'_, '_> {
    /// Visits those of some contiguous entries that come next.
    fn take(&mut self, entries: &[CommittedEntry]) -> Result<(), BackupError> {
        for entry in entries.iter().take_while(|entry| entry.position.index <= self.index_max) {
            if entry.position.index != self.at.next_index() {
                continue;
            }
            self.at.position = Some(entry.position);
            if let Some(batch) = entry.entry_batch() {
                self.at.log_time = self.at.log_time.max(log_time_of(self.group, &batch));
                (self.visit)(entry.position, &batch)?;
            }
        }
        Ok(())
    }

    /// Like [`Self::take`], for a replica's entries. The archive continues them only if it has the same history.
    fn take_own(&mut self, entries: &[CommittedEntry]) -> Result<(), BackupError> {
        let Some(last) = entries.last() else { return Ok(()) };
        self.chain = VerifiedLogChain::default();
        let last = HashLinkedEntries { previous_entry_digest: None, entries: vec![last.clone()] };
        self.chain.extend(&last).map_err(rejection_error)?;
        self.take(entries)
    }
}
