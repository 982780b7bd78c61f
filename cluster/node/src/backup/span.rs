//! Determines the points in time that a backup directory and a log archive can restore, and which archive
//! files no backup needs.

use super::point_in_time::{
    ArchivedLog, LogReplayStart, LogReplayStarts, RestorePoint, log_starts_after_backup, verify_file,
};
use super::splits::{LoggedSplit, read_logged_splits};
use super::{BackupDirectory, BackupError};
use crate::directory::{SHARD_COPY_LOG_INDEX, SplitEvent};
use crate::log_archive::{ArchivePosition, LogArchiveCatalogue, VerifiedLogChain, has_diverged};
use fen_raft::GroupId;
use fen_store::disk::Disk;
use fen_store::log_archive::{LogOwner, LogRange};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The restorable time ranges and the size of the archive.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RestorableSpan {
    /// The ranges within which any point in time can be restored, in nanoseconds since 1970, earliest first.
    pub restorable_time_ranges_ns: Vec<(u64, u64)>,
    /// The number of archive files.
    pub archive_file_count: u64,
    /// Their total size.
    pub archive_bytes: u64,
    /// The number of archive files older than every backup.
    pub obsolete_file_count: u64,
    /// The total size of those old files.
    pub obsolete_bytes: u64,
    /// Unreadable files and the manifests of incomplete backups, with the reasons.
    pub corrupt_files: Vec<String>,
    /// The groups whose log no longer continues the archive.
    pub diverged_groups: Vec<u32>,
    /// Whether the old files were removed. They are kept if the archive has diverged or fails verification.
    pub removed_obsolete_files: bool,
}

/// Verifies the files that follow each backup. Files that several backups share are read once.
#[derive(Default)]
struct ArchivedLogVerifier {
    /// The files that are known to continue the file before them, by group.
    verified_files: BTreeSet<(u32, LogRange)>,
    errors: BTreeSet<String>,
    /// The steps of splits in the files of the directory's log.
    split_steps_by_file: BTreeMap<LogRange, Vec<LoggedSplit>>,
}

impl ArchivedLogVerifier {
    /// Returns the log start positions of the shards that splits created after a backup, and the log time of the
    /// first split that a restore cannot reproduce (`u64::MAX` if there is none).
    fn find_shards_created_by_splits(
        &mut self,
        disk: &dyn Disk,
        cluster: u128,
        starts: &LogReplayStarts,
    ) -> Result<(LogReplayStarts, u64), BackupError> {
        let (mut added, mut requested_at) = (LogReplayStarts::new(), 0);
        let Some(start) = starts.get(&0) else { return Ok((added, u64::MAX)) };
        for file in ArchivedLog::find(disk, LogOwner { cluster, group: 0 }, *start)?.files_after_backup {
            let splits = match self.split_steps_by_file.entry(file) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => match read_logged_splits(disk, cluster, &file) {
                    Ok(splits) => unknown.insert(splits),
                    // The verification of the directory's log reports this file.
                    Err(_) => break,
                },
            };
            for split in splits.iter().filter(|split| split.log_index > start.last_backed_up_log_index) {
                if let Some(copy) = split.reproducible_split_origin() {
                    added.entry(copy.new_shard).or_insert(LogReplayStart {
                        last_backed_up_log_index: SHARD_COPY_LOG_INDEX,
                        latest_log_time: split.log_time,
                    });
                } else if split.event == SplitEvent::Requested {
                    requested_at = split.log_time;
                } else if let SplitEvent::NewShardOpened(group) = split.event
                    && !added.contains_key(&group)
                    && !starts.contains_key(&group)
                {
                    return Ok((added, requested_at));
                }
            }
        }
        Ok((added, u64::MAX))
    }

    /// The log time before which one group can be restored from a backup.
    fn restorable_until(
        &mut self,
        disk: &dyn Disk,
        owner: LogOwner,
        start: LogReplayStart,
    ) -> Result<u64, BackupError> {
        let log = ArchivedLog::find(disk, owner, start)?;
        let mut chain = VerifiedLogChain::starting_after(
            GroupId(owner.group),
            start.last_backed_up_log_index,
            start.latest_log_time,
        );
        let mut until = start.latest_log_time;
        for file in log.file_ending_at_backup.iter().chain(&log.files_after_backup) {
            let touches_backup = file.first_index <= start.last_backed_up_log_index + 1;
            if touches_backup || !self.verified_files.contains(&(owner.group, *file)) {
                match verify_file(disk, owner, &mut chain, file) {
                    Ok(()) if touches_backup => {}
                    Ok(()) => {
                        self.verified_files.insert((owner.group, *file));
                    }
                    Err(BackupError::InvalidRequest(reason)) => {
                        self.errors.insert(reason);
                        return Ok(until);
                    }
                    Err(error) => return Err(error),
                }
            }
            until = until.max(file.latest_log_time);
        }
        Ok(log.restorable_until_log_time)
    }
}

/// Inspects the backups in `backup_dir` that belong to the most recently backed-up cluster, and that
/// cluster's archive. With `prune`, deletes the files that are older than every backup.
///
/// # Errors
/// Returns an error if a file cannot be read or no backup can be rolled forward from an archive.
pub fn find_restorable_span(
    backup_dir: impl Into<BackupDirectory>,
    archive: &Path,
    prune: bool,
) -> Result<RestorableSpan, BackupError> {
    let backup_dir: BackupDirectory = backup_dir.into();
    let mut manifests = Vec::new();
    for name in backup_dir.list_backups()? {
        manifests.push((backup_dir.read_manifest(&name)?, name));
    }
    let cluster = manifests.last().map_or_default(|(manifest, _)| manifest.source_cluster_id.clone());
    let id = u128::from_str_radix(&cluster, 16).map_err(|_none| {
        BackupError::InvalidRequest(format!("{}: no completed backup found", backup_dir.path.display()))
    })?;
    let disk = backup_dir.open_archive(archive)?;
    let mut span = RestorableSpan::default();
    let mut verifier = ArchivedLogVerifier::default();
    // The first entry of each group's log that some backup needs. A backup also needs the last entry that it
    // contains, which proves that the archive has the same history.
    let mut needed: BTreeMap<u32, u64> = BTreeMap::new();
    for (manifest, name) in manifests.iter().filter(|(manifest, _)| manifest.source_cluster_id == cluster) {
        let Some(starts) = log_starts_after_backup(&backup_dir, manifest)? else { continue };
        let (added, mut until) = verifier.find_shards_created_by_splits(&*disk, id, &starts)?;
        let from = starts.values().map(|start| start.latest_log_time).max().unwrap_or(0);
        for (group, start) in starts.iter().chain(&added) {
            let first = needed.entry(*group).or_insert(start.last_backed_up_log_index);
            *first = (*first).min(start.last_backed_up_log_index);
            until = until.min(verifier.restorable_until(
                &*disk,
                LogOwner { cluster: id, group: *group },
                *start,
            )?);
        }
        let omissions = backup_dir.find_omitted_history(manifest)?;
        for error in &omissions {
            span.corrupt_files.push(format!("{}: {error}", backup_dir.path.join(name).display()));
        }
        if omissions.is_empty() {
            span.add_range((from, until.saturating_sub(1).max(from)));
        }
    }
    if needed.is_empty() {
        return Err(BackupError::InvalidRequest(format!(
            "{}: its backups cannot be rolled forward; take a new one after `fen cluster upgrade`",
            backup_dir.path.display()
        )));
    }
    for group in needed.keys() {
        let owner = LogOwner { cluster: id, group: *group };
        if has_diverged(
            &*disk,
            owner,
            ArchivePosition::read(&*disk, owner)?.map_or(0, |reached| reached.next_log_index),
        )? {
            span.diverged_groups.push(*group);
        }
    }
    // Old files may be removed only if the backups and the archive have the same history.
    span.removed_obsolete_files = prune && span.diverged_groups.is_empty() && verifier.errors.is_empty();
    for (group, first) in needed {
        let owner = LogOwner { cluster: id, group };
        let mut catalogue = LogArchiveCatalogue::open(&*disk, owner)?;
        for file in catalogue.ranges() {
            let old = u64::from(file.last_index < first);
            (span.archive_file_count, span.archive_bytes) =
                (span.archive_file_count + 1, span.archive_bytes + file.file_bytes);
            (span.obsolete_file_count, span.obsolete_bytes) =
                (span.obsolete_file_count + old, span.obsolete_bytes + old * file.file_bytes);
        }
        span.corrupt_files.append(&mut catalogue.corrupt_file_errors);
        if span.removed_obsolete_files {
            catalogue.remove_files_before(&*disk, owner, first, u64::from(std::process::id()) << 32)?;
        }
    }
    span.corrupt_files.extend(verifier.errors);
    Ok(span)
}

impl RestorableSpan {
    /// Adds the restorable range of a backup, which must be later than those already added.
    fn add_range(&mut self, (from, until): (u64, u64)) {
        match self.restorable_time_ranges_ns.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(until),
            Some(_) | None => self.restorable_time_ranges_ns.push((from, until)),
        }
    }

    /// Returns the ranges formatted for display.
    pub fn formatted_ranges(&self) -> Vec<(String, String)> {
        let format_range = |(from, until): &(u64, u64)| {
            (RestorePoint::format_time(*from), RestorePoint::format_time(*until))
        };
        self.restorable_time_ranges_ns.iter().map(format_range).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_backups_merge_into_one_range() {
        let mut span = RestorableSpan::default();
        for range in [(10, 20), (15, 40), (40, 50), (60, 60), (70, 90)] {
            span.add_range(range);
        }
        assert_eq!(span.restorable_time_ranges_ns, [(10, 50), (60, 60), (70, 90)]);
    }
}
