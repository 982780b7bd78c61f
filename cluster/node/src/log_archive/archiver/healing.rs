//! Checks that a group's archive continues the last backup, and writes missing entries again from the log.
//!
//! **Invariants.** Only the files prove that something can be restored. What the node remembers having archived serves
//! only to notice that files are missing. An archive of a different history is never written to.

use super::{ArchiverError, LogArchiver, MissingEntriesError};
use crate::log_archive::catalogue::{ArchivePosition, LogArchiveCatalogue, range_file_path};
use crate::log_archive::continuity::has_diverged;
use crate::log_archive::file_ops::remove;
use crate::log_archive::merging::read;
use crate::log_archive::{add_missing_entries, to_archive_entry};
use crate::rolling_scrub::RollingScrub;
use fen_raft::{GroupId, Replica};
use fen_store::disk::Disk;
use fen_store::log_archive::{ArchiveError, LogOwner, LogRange};
use std::ops::Range;

/// The result of a check, and the state for the next one.
#[derive(Clone, Default)]
pub(crate) struct ArchiveCheck {
    /// The log time before which the archive has every entry after the backup, or 0.
    pub(crate) complete_before: u64,
    /// Why it has no later ones, unless they are merely not archived yet.
    pub(crate) defect: Option<String>,
    /// The entries of the first gap or corrupt file. Empty if there is none.
    missing: Range<u64>,
    corrupt_file: Option<LogRange>,
    scrub: RollingScrub<LogRange>,
}

impl ArchiveCheck {
    /// Inspects the files after the entry `last_backed_up`. They must reach at least the entry before `expected_end`.
    fn run(
        disk: &dyn Disk,
        owner: LogOwner,
        last_backed_up: Option<u64>,
        expected_end: u64,
        mut scrub: RollingScrub<LogRange>,
    ) -> Result<Self, ArchiveError> {
        // The position is written after the files, so it is read before them.
        let reached = ArchivePosition::read(disk, owner)?.unwrap_or_default();
        if has_diverged(disk, owner, reached.next_log_index)? {
            return Ok(Self::unusable("the archive holds a different history".to_owned()));
        }
        let Some(first) = last_backed_up.map(|last| last.saturating_add(1)) else {
            return Ok(Self { complete_before: reached.latest_log_time, ..Self::default() });
        };
        let catalogue = LogArchiveCatalogue::list_from(disk, owner, first - 1)?;
        let mut files = catalogue.contiguous_ranges_from(first);
        // A restore also reads the file that ends at the backup, if it exists, to verify the history.
        let at_backup = catalogue.ranges().iter().rfind(|file| file.last_index == first - 1);
        let read_by_restore: Vec<LogRange> = at_backup.into_iter().chain(&files).copied().collect();
        let corrupt_file = scrub.find_corrupt(&read_by_restore, |file| {
            Some(read(disk, owner, file).ok()?.entries.iter().map(|entry| entry.body.len() as u64).sum())
        });
        files.retain(|file| corrupt_file.is_none_or(|corrupt| *file < corrupt));
        let next = files.last().map_or(first, |file| file.last_index + 1);
        let after_gap = catalogue.ranges().iter().map(|file| file.first_index).find(|start| *start > next);
        let missing = corrupt_file
            .map_or(next..after_gap.unwrap_or(expected_end.max(reached.next_log_index)), |file| {
                file.first_index..file.last_index + 1
            });
        let complete_before = match files.last() {
            _ if reached.is_valid_for_reader(next, !files.is_empty()) => reached.latest_log_time,
            Some(file) => {
                let entries = read(disk, owner, file)?.entries;
                entries
                    .iter()
                    .map(|entry| to_archive_entry(GroupId(owner.group), entry).log_time)
                    .fold(0, u64::max)
            }
            None => 0,
        };
        Ok(Self { complete_before, defect: None, missing, corrupt_file, scrub })
    }

    fn unusable(defect: String) -> Self {
        Self { defect: Some(defect), ..Self::default() }
    }
}

impl LogArchiver {
    /// Checks a group's archive from the last entry of the backup on, and fills the gaps for which this replica still has
    /// the entries. Without a backup, it only finds where the archive ends.
    pub(crate) async fn check_and_heal(
        &self,
        group: &Replica,
        last_backed_up: Option<u64>,
        previous: ArchiveCheck,
    ) -> ArchiveCheck {
        let checked = self.check_until_healed(group, last_backed_up, previous.scrub).await;
        let check = checked.unwrap_or_else(|error| ArchiveCheck::unusable(error.to_string()));
        if let Some(fault) = check.defect.as_ref().filter(|_| check.defect != previous.defect) {
            tracing::error!(group = group.id().0, %fault, "the log archive does not continue the latest backup");
        }
        check
    }

    async fn check_until_healed(
        &self,
        group: &Replica,
        last_backed_up: Option<u64>,
        mut scrub: RollingScrub<LogRange>,
    ) -> Result<ArchiveCheck, ArchiverError> {
        let (owner, mut healed_end) = (self.log_owner(group.id()), 0);
        loop {
            let status = self.statuses_by_group().remove(&owner.group).unwrap_or_default();
            let (disk, expected_end) =
                (self.disk.clone(), status.next_log_index.max(group.first_log_index()));
            let job = move || ArchiveCheck::run(&*disk, owner, last_backed_up, expected_end, scrub);
            let mut check = self.run_blocking(job).await?;
            let Range { start, end } = check.missing;
            if start >= end || status.is_diverged {
                return Ok(check);
            }
            // Each pass must get further, or storage that drops its writes would be rewritten without a pause.
            if end <= healed_end || !self.archive_again(group, start..end, check.corrupt_file).await? {
                let missing = MissingEntriesError { first_log_index: start, last_log_index: end - 1 };
                check.defect = Some(format!("the log archive has a gap or a corrupt file, and {missing}"));
                return Ok(check);
            }
            tracing::warn!(
                group = owner.group,
                first = start,
                last = end - 1,
                "lost entries were archived again"
            );
            (scrub, healed_end) = (check.scrub, end);
        }
    }

    /// Writes entries again, in place of a corrupt file if there is one. Returns whether the log had all of them.
    async fn archive_again(
        &self,
        group: &Replica,
        mut missing: Range<u64>,
        mut corrupt_file: Option<LogRange>,
    ) -> Result<bool, ArchiverError> {
        let (owner, node) = (self.log_owner(group.id()), self.router.node().0);
        while !missing.is_empty() {
            if missing.start < group.first_log_index() {
                return Ok(false);
            }
            let mut entries = group.read_committed_entries(missing.start).await?;
            entries.retain(|entry| missing.contains(&entry.position.index));
            if entries.first().is_none_or(|entry| entry.position.index != missing.start) {
                return Ok(false);
            }
            missing.start += entries.len() as u64;
            let disk = self.disk.clone();
            let written =
                self.run_blocking(move || add_missing_entries(&*disk, owner, &entries, node)).await?;
            corrupt_file =
                corrupt_file.filter(|corrupt| written.iter().all(|file| file.name() != corrupt.name()));
        }
        if let Some(file) = corrupt_file {
            let disk = self.disk.clone();
            self.run_blocking(move || remove(&*disk, &range_file_path(owner, &file))).await?;
        }
        Ok(true)
    }
}
