//! Decides whether a node may append to an archive: only if the archive's last entry is in the node's own log.
//!
//! A node that finds another history leaves the files as they are, because they may hold the only copy of
//! acknowledged payments. It writes a `diverged` marker with the index at which the archive ends, so that standbys
//! and `fen cluster archive` can report it. The marker expires when the archive grows past that index, which only
//! its own history can cause.

use super::catalogue::{checksum, find_furthest_range};
use super::chain::entry_digest;
use super::file_ops::read_file;
use super::{group_dir, read};
use fen_lookup::cold;
use fen_raft::{CommittedEntry, GroupError, Replica};
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError, LogOwner};
use std::num::NonZeroU64;
use std::time::Duration;

const DIVERGED_MARKER_FILE: &str = "diverged";
const MARKER_VERSION: u8 = 1;
/// How long a leader may take to confirm where its log ends.
const READ_INDEX_TIMEOUT: Duration = Duration::from_secs(2);

/// Records that the archive, which ends before `next`, is not the history of the running cluster.
pub(super) fn mark_diverged(
    disk: &dyn Disk,
    owner: LogOwner,
    next: u64,
    writer: u64,
) -> Result<(), ArchiveError> {
    files::write_file_atomically(
        disk,
        &group_dir(owner).join(DIVERGED_MARKER_FILE),
        &cold::encode_checksummed(MARKER_VERSION, &next, checksum),
        writer,
    )
}

/// Returns whether a `diverged` marker applies to an archive that ends before `next`.
pub(crate) fn has_diverged(disk: &dyn Disk, owner: LogOwner, next: u64) -> Result<bool, ArchiveError> {
    let bytes = read_file(disk, &group_dir(owner).join(DIVERGED_MARKER_FILE))?;
    let marked: Option<u64> =
        bytes.and_then(|bytes| cold::decode_checksummed(MARKER_VERSION, &bytes, checksum));
    Ok(marked.is_some_and(|marked| next <= marked))
}

/// The result of comparing an archive with a log.
pub(super) enum ArchiveContinuity {
    /// The log continues the archive.
    LogContinuesArchive {
        /// The digest of the entry before the next file, if the log or the archive has that entry.
        previous_entry_digest: Option<NonZeroU64>,
    },
    /// This replica has not yet committed the archive's last entry.
    NotYetComparable,
    /// The archive has entries that the group does not have.
    Diverged,
}

/// The end of one group's archive.
pub(super) struct ArchiveEnd {
    /// The index at which the next file starts. Files may exist beyond it if a writer crashed.
    next_file_start_index: u64,
    /// The index after the last archived entry.
    next_log_index: u64,
    /// The entries of the last file; empty if there is none or it is corrupt.
    last_file_entries: Vec<CommittedEntry>,
    has_diverged_marker: bool,
}

impl ArchiveEnd {
    pub(super) fn read(
        disk: &dyn Disk,
        owner: LogOwner,
        next_file_start_index: u64,
    ) -> Result<Self, ArchiveError> {
        let file = find_furthest_range(disk, owner)?;
        let last_file_entries = match file.map(|file| read(disk, owner, &file)) {
            Some(Ok(file)) => file.entries,
            // No reader gets past a corrupt file, so appending after it cannot join two histories.
            Some(Err(ArchiveError::Corrupt { .. })) | None => Vec::new(),
            Some(Err(error)) => return Err(error),
        };
        let next_log_index = file.map_or(0, |file| file.last_index + 1).max(next_file_start_index);
        Ok(Self {
            next_file_start_index,
            next_log_index,
            last_file_entries,
            has_diverged_marker: has_diverged(disk, owner, next_log_index)?,
        })
    }

    pub(super) fn next(&self) -> u64 {
        self.next_log_index
    }

    pub(super) fn has_diverged_marker(&self) -> bool {
        self.has_diverged_marker
    }

    pub(super) async fn compare_with_log(&self, group: &Replica) -> Result<ArchiveContinuity, GroupError> {
        let Some(last) = self.next_log_index.checked_sub(1) else {
            return Ok(ArchiveContinuity::LogContinuesArchive { previous_entry_digest: None });
        };
        let archived = self.last_file_entries.last().filter(|entry| entry.position.index == last);
        let is_same = if last < group.first_log_index() {
            // The archive's last entry has been purged from the log. At most its term is left to compare.
            let purged = group.status().last_purged.filter(|purged| purged.index == last);
            !self.has_diverged_marker
                && purged.zip(archived).is_none_or(|(purged, archived)| purged == archived.position)
        } else if let Some(own) = read_committed_entry(group, last).await? {
            archived
                .map_or(!self.has_diverged_marker, |archived| entry_digest(archived) == entry_digest(&own))
        } else {
            // The archive was read first, so a confirmed leader of the same history has committed all of it.
            return Ok(match tokio::time::timeout(READ_INDEX_TIMEOUT, group.read_index()).await {
                Ok(Ok(committed)) if committed < last => ArchiveContinuity::Diverged,
                Ok(_) | Err(_) => ArchiveContinuity::NotYetComparable,
            });
        };
        if !is_same {
            return Ok(ArchiveContinuity::Diverged);
        }
        let Some(before) = self.next_file_start_index.checked_sub(1) else {
            return Ok(ArchiveContinuity::LogContinuesArchive { previous_entry_digest: None });
        };
        let previous = match self.last_file_entries.iter().find(|entry| entry.position.index == before) {
            Some(entry) => Some(entry_digest(entry)),
            None => read_committed_entry(group, before).await?.as_ref().map(entry_digest),
        };
        Ok(ArchiveContinuity::LogContinuesArchive { previous_entry_digest: previous })
    }
}

/// A committed entry, if this replica has it.
async fn read_committed_entry(group: &Replica, index: u64) -> Result<Option<CommittedEntry>, GroupError> {
    Ok(group
        .read_committed_entries(index)
        .await?
        .into_iter()
        .next()
        .filter(|entry| entry.position.index == index))
}
