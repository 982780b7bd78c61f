//! Brings the books of a backup to any later moment, by the archived logs (`log_archive.rs`).
//!
//! Of each log that part is applied which belongs to the moment (`log_time.rs`): all shards and the directory as they were, and with each
//! step of a transfer the steps before it. What was on its way then goes on when the nodes are started.
//!
//! **Invariants.** Before anything is written it is known that no log has a gap up to the moment, and that the backup and all files are
//! of one history. Where a backup or a log is of a release
//! that did not know log times, or a shard was added behind the backup, that is refused with what helps.

use super::{BackupFault, Folder, Manifest, at};
use crate::directory::KeptDirectory;
use crate::log_time::{self, Cut};
use crate::node::log_archive::{self, Catalogue, Chain, Reached, log_time_of};
use crate::shard::passed_over::{FailedCommand, ShardFailures};
use crate::shard::shard_folder::ShardFolder;
use crate::shard::snapshot::Contents;
use crate::shard::{ShardMachine, TIME_PAGE, log_time_in, read_mark};
use bytes::Bytes;
use fen_net::Release;
use fen_raft::{
    Audience, Checkpoint, Committed, EntryBatch, Executor, GroupId, LogPlace, Mark, Pace, StateMachine,
};
use fen_store::disk::{Disk, RealDisk};
use fen_store::disk_space::DiskSpace;
use fen_store::log_archive::{ArchiveFault, Owner, Stretch};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

/// Up to which moment, and with which logs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Moment {
    /// In nanoseconds since 1970.
    pub nanoseconds: u64,
    /// The folder that `[archive] directory` named in the nodes' configurations.
    pub archive: PathBuf,
}

impl Moment {
    /// As people write it.
    ///
    /// # Errors
    /// In words, how it is written.
    pub fn read(text: &str) -> Result<u64, String> {
        let time: Option<jiff::Timestamp> = text.trim().parse().ok();
        time.and_then(|time| u64::try_from(time.as_nanosecond()).ok()).ok_or_else(|| {
            format!("'{text}' is not a moment: write it with its zone, such as 2026-12-20T14:30:05+08:00")
        })
    }

    /// For people, down to the millisecond before.
    pub fn written(nanoseconds: u64) -> String {
        let time = jiff::Timestamp::from_nanosecond(i128::from(nanoseconds)).unwrap_or_default();
        time.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string()
    }
}

fn refused(reason: impl Into<String>) -> BackupFault {
    BackupFault::Refused(reason.into())
}

impl From<ArchiveFault> for BackupFault {
    fn from(fault: ArchiveFault) -> Self {
        match fault {
            ArchiveFault::Disk { file: path, source } => Self::File { path, source },
            fault @ (ArchiveFault::Damaged { .. } | ArchiveFault::Newer { .. }) => refused(fault.to_string()),
        }
    }
}

/// Where a log goes on behind a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Start {
    /// The last entry that the backup holds.
    pub(super) index: u64,
    /// The latest log time up to there.
    pub(super) latest: u64,
}

/// The same for all groups.
pub(super) type Starts = BTreeMap<u32, Start>;

/// Where the logs go on behind a backup; `None` where it does not say, for it can be restored as it is only.
pub(super) fn starts(folder: &Folder, manifest: &Manifest) -> Result<Option<Starts>, BackupFault> {
    let kept = KeptDirectory::read(&folder.read_contents(&manifest.directory)?);
    let kept = kept.map_err(|fault| refused(fault.to_string()))?;
    let directory = kept.directory();
    let is_timed = directory.behaviour >= log_time::SINCE
        && directory.shards.iter().all(|shard| shard.behaviour >= log_time::SINCE);
    let Some((index, latest)) = kept.place().filter(|(_, latest)| is_timed && *latest > 0) else {
        return Ok(None);
    };
    let mut starts = Starts::from([(GroupId::DIRECTORY.0, Start { index, latest })]);
    for part in &manifest.shards {
        let contents = Contents::decode(Bytes::from(folder.read_contents(&part.contents)?));
        let contents = contents.ok_or_else(|| BackupFault::Damaged(part.contents.clone()))?;
        let place = read_mark(&contents.header).map_err(|fault| refused(fault.to_string()))?.place;
        let latest = match contents.pages.iter().find(|page| page.id == TIME_PAGE) {
            Some(page) => {
                let path = folder.page(page.hash);
                log_time_in(&folder.read(&path)?)
            }
            None => 0,
        };
        let Some(place) = place.filter(|_| latest > 0) else { return Ok(None) };
        starts.insert(part.group, Start { index: place.index, latest });
    }
    Ok(Some(starts))
}

/// The archive's folder. One that is not there is not mounted, and no archive without logs.
pub(super) fn archive_disk(path: &Path) -> Result<RealDisk, BackupFault> {
    fs::read_dir(path).map(drop).map_err(at(path))?;
    Ok(RealDisk::shared(path))
}

/// The last backup from before a moment.
pub(super) fn backup_before(folder: &Folder, moment: &Moment) -> Result<String, BackupFault> {
    let (mut is_any_timed, names) = (false, folder.backups()?);
    if names.is_empty() {
        return Err(refused(format!("{}: there is no finished backup", folder.path.display())));
    }
    for name in names.into_iter().rev() {
        let Some(starts) = starts(folder, &folder.read_manifest(&name)?)? else { continue };
        is_any_timed = true;
        if starts.values().all(|start| start.latest <= moment.nanoseconds) {
            return Ok(name);
        }
    }
    let (folder, time) = (folder.path.display(), Moment::written(moment.nanoseconds));
    Err(refused(if is_any_timed {
        format!(
            "{folder}: no backup is from before {time}; ask for a later moment, or name the folder with earlier ones"
        )
    } else {
        format!(
            "{folder}: its backups can be restored as they are only: an earlier release has taken them, or wrote the logs; \
             backups taken after `fen cluster upgrade` can be brought to any later moment"
        )
    }))
}

/// One group's part: which files, and up to which entry.
struct GroupStretch {
    start: Start,
    through: u64,
    files: Vec<Stretch>,
}

/// The archived logs from a backup up to a moment.
pub(super) struct Logs {
    disk: Arc<dyn Disk>,
    cluster: u128,
    parts: BTreeMap<u32, GroupStretch>,
}

/// The archived log of one group after a backup, up to the first gap.
pub(super) struct ArchivedLog {
    /// Every earlier point in time can be restored, provided that the files are of the backup's history.
    pub(super) until: u64,
    /// The file that ends exactly at the backup's last entry. It is needed only to verify the history.
    pub(super) anchor: Option<Stretch>,
    /// The files with the entries after the backup.
    pub(super) files: Vec<Stretch>,
}

impl ArchivedLog {
    pub(super) fn find(disk: &dyn Disk, owner: Owner, start: Start) -> Result<Self, BackupFault> {
        let catalogue = Catalogue::open(disk, owner)?;
        let files = catalogue.from(start.index + 1);
        let anchor = catalogue.stretches().iter().rfind(|file| file.last == start.index).copied();
        let next = files.last().map_or(start.index, |file| file.last) + 1;
        let latest = files.iter().map(|file| file.time).fold(start.latest, u64::max);
        let reached =
            Reached::read(disk, owner)?.filter(|reached| reached.applies_at(next, !files.is_empty()));
        Ok(Self { until: reached.map_or(latest, |reached| latest.max(reached.time)), anchor, files })
    }
}

/// Reads a file and verifies that it continues `chain`.
pub(super) fn verify_file(
    disk: &dyn Disk,
    owner: Owner,
    chain: &mut Chain,
    file: &Stretch,
) -> Result<(), BackupFault> {
    chain.extend(&log_archive::read(disk, owner, file)?).map_err(|error| {
        refused(format!(
            "{}: {error}; restore an earlier point in time, or use a backup and an archive of the same history",
            log_archive::path_of(owner, file).display()
        ))
    })
}

impl Logs {
    /// Finds what belongs to the moment in each log, if all of it is there.
    pub(super) fn open(folder: &Folder, manifest: &Manifest, moment: &Moment) -> Result<Self, BackupFault> {
        let starts = starts(folder, manifest)?.ok_or_else(|| {
            refused("this backup can be restored as it is only: leave --until out, or take one after `fen cluster upgrade`")
        })?;
        let until = moment.nanoseconds;
        if let Some(start) = starts.values().find(|start| start.latest > until) {
            let time = Moment::written(start.latest);
            return Err(refused(format!("the backup is of {time}, after that moment: name an earlier one")));
        }
        let cluster =
            u128::from_str_radix(&manifest.cluster, 16).map_err(|fault| refused(fault.to_string()))?;
        let disk: Arc<dyn Disk> = Arc::new(archive_disk(&moment.archive)?);
        let logs = Self { disk, cluster, parts: BTreeMap::new() };
        let mut known = BTreeMap::new();
        for (group, start) in &starts {
            known.insert(*group, ArchivedLog::find(&*logs.disk, logs.owner(*group), *start)?);
        }
        let first_to_end = known.iter().map(|(group, log)| (group, log.until)).min_by_key(|(_, end)| *end);
        if let Some((group, end)) = first_to_end.filter(|(_, end)| *end <= until) {
            return Err(refused(format!(
                "{}: the log of {} ends at {}, so no later moment can be restored",
                moment.archive.display(),
                if *group == 0 { "the directory".to_owned() } else { format!("shard {group}") },
                Moment::written(end.saturating_sub(1)),
            )));
        }
        let mut parts = BTreeMap::new();
        for (group, log) in known {
            let part = logs.part(group, starts[&group], log.files, until)?;
            let mut chain = Chain::after(GroupId(group), part.start.index, part.start.latest);
            for file in log.anchor.iter().chain(&part.files) {
                verify_file(&*logs.disk, logs.owner(group), &mut chain, file)?;
            }
            parts.insert(group, part);
        }
        Ok(Self { parts, ..logs })
    }

    fn owner(&self, group: u32) -> Owner {
        Owner { cluster: self.cluster, group }
    }

    fn part(
        &self,
        group: u32,
        start: Start,
        mut files: Vec<Stretch>,
        until: u64,
    ) -> Result<GroupStretch, BackupFault> {
        let mut cut = Cut::new(until, start.latest);
        let mut before = cut;
        let is_whole = |file: &&Stretch| {
            before = cut;
            cut.takes(file.time)
        };
        let whole = files.iter().take_while(is_whole).count();
        let mut through = files[..whole].last().map_or(start.index, |file| file.last);
        if let Some(file) = files.get(whole) {
            // The moment is within this one.
            for entry in self.read(group, file)?.iter().filter(|entry| entry.place.index > start.index) {
                let time =
                    entry.entry_batch().map_or(0, |entry_batch| log_time_of(GroupId(group), &entry_batch));
                if !before.takes(time) {
                    break;
                }
                through = entry.place.index;
            }
        }
        files.truncate(whole + 1);
        Ok(GroupStretch { start, through, files })
    }

    fn read(&self, group: u32, file: &Stretch) -> Result<Vec<Committed>, BackupFault> {
        Ok(log_archive::read(&*self.disk, self.owner(group), file)?.entries)
    }

    /// What a group's machine is to apply, file by file.
    fn parcels(&self, group: u32) -> impl Iterator<Item = Result<Vec<(LogPlace, EntryBatch)>, BackupFault>> {
        let part = self.parts.get(&group);
        part.into_iter().flat_map(|part| part.files.iter().map(move |file| (part, file))).map(
            move |(part, file)| {
                let mut parcels = Vec::new();
                for entry in self.read(group, file)? {
                    let Some(entry_batch) = entry.entry_batch() else { continue };
                    if entry.place.index <= part.start.index || entry.place.index > part.through {
                        continue;
                    }
                    if log_time_of(GroupId(group), &entry_batch) == 0 {
                        return Err(refused(
                            "an earlier release wrote a part of the logs: they restore to backups only",
                        ));
                    }
                    parcels.push((entry.place, entry_batch));
                }
                Ok(parcels)
            },
        )
    }

    /// The directory as it was at the moment.
    pub(super) fn directory(&self, kept: KeptDirectory) -> Result<KeptDirectory, BackupFault> {
        let shards: Vec<u32> = kept.directory().shards.iter().map(|shard| shard.group).collect();
        let log: Vec<_> = self.parcels(0).collect::<Result<Vec<_>, _>>()?.concat();
        let kept = kept.gone_on(&log).map_err(|fault| refused(format!("the directory's log: {fault}")))?;
        let now = kept.directory();
        if now.open_split().is_some() || !now.shards.iter().map(|shard| shard.group).eq(shards) {
            return Err(refused(
                "a shard was added between the backup and that moment: restore a moment before, or use a backup taken after it",
            ));
        }
        Ok(kept)
    }

    /// How much is to be applied for a group.
    pub(super) fn bytes(&self, group: u32) -> u64 {
        self.parts.get(&group).map_or(0, |part| part.files.iter().map(|file| file.bytes).sum())
    }

    fn apply_to(
        &self,
        machine: &mut ShardMachine,
        group: u32,
        tell: &mut dyn FnMut(u64),
    ) -> Result<(), BackupFault> {
        let broken = |fault: io::Error| refused(format!("shard {group}: its log cannot be applied: {fault}"));
        let sizes = self.parts.get(&group).into_iter().flat_map(|part| &part.files).map(|file| file.bytes);
        for (parcels, bytes) in self.parcels(group).zip(sizes) {
            for (place, entry_batch) in parcels? {
                machine.apply(place, &entry_batch, Audience::Nobody).map_err(broken)?;
            }
            tell(bytes);
        }
        Ok(())
    }

    /// Applies a shard's log to the books in a vault, but for the commands that are listed, and puts the outcome in force there under another mark.
    pub(super) fn apply(
        &self,
        group: u32,
        vault: &ShardFolder,
        (mark, listed): (Mark, Vec<FailedCommand>),
        tell: &mut dyn FnMut(u64),
    ) -> Result<(), BackupFault> {
        let broken = |fault: io::Error| refused(format!("shard {group}: its log cannot be applied: {fault}"));
        // Without threads: when this returns, nobody holds the folder any more.
        let executor = Executor::Tasks(Arc::new(AtOnce));
        let (knows, room) = (Release::THIS.behaviour, DiskSpace::default());
        let failures = ShardFailures::default();
        let mut listed = listed;
        let mut machine = loop {
            failures.list(listed.clone());
            let machine = ShardMachine::open(group, knows, executor.clone(), vault.clone(), &room);
            let mut machine = machine.map_err(broken)?.failing_into(failures.clone());
            let applied = self.apply_to(&mut machine, group, tell);
            // The cluster listed it later than at that moment, or never came to that.
            match failures.failed().filter(FailedCommand::can_be_passed_over) {
                Some(failed) if !listed.contains(&failed) => listed.push(failed),
                Some(_) | None => {
                    applied?;
                    break machine;
                }
            }
        };
        machine.ends_following();
        let mut written = machine.checkpoint(mark).map_err(broken)?;
        while !matches!(written, Checkpoint::Whole(_)) {
            written = machine.go_on().map_err(broken)?;
        }
        Ok(())
    }
}

/// Nobody waits for anybody.
struct AtOnce;

impl Pace for AtOnce {
    fn before_job(&self, _worker: &str) -> Duration {
        Duration::ZERO
    }
}

/// Removes what an earlier restore up to some moment has left: another moment has other history.
pub(super) fn clear(data: &Path) -> Result<(), BackupFault> {
    let shards = data.join("shards");
    match fs::remove_dir_all(&shards) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(super::at(&shards)(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_written_with_its_zone() {
        assert_eq!(Moment::read("1970-01-01T08:00:01+08:00"), Ok(1_000_000_000));
        assert_eq!(Moment::read(" 1970-01-01 00:00:01.5Z "), Ok(1_500_000_000));
        assert_eq!(Moment::written(1_500_999_999), "1970-01-01T00:00:01.500Z");
        for wrong in ["", "yesterday", "2026-12-20T14:30:05", "1969-12-31T23:59:59Z"] {
            assert!(Moment::read(wrong).unwrap_err().contains("write it with its zone"), "{wrong}");
        }
    }
}
