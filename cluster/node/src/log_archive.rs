//! The log archive: a continuous copy of every group's log in a directory that outlives the nodes.
//!
//! ```text
//! <directory>/<cluster, 32 hex digits>/<group>/
//!     <shelf>/<first>-<last>.log   log ranges, see `fen_store::log_archive`
//!     reached                      how far the archive is known to be complete
//!     diverged                     written when the group's log stops matching the archive, see `continuity.rs`
//!     GIVEN_UP                     for the directory group only: see `backup/given_up.rs`
//!     interval                     for the directory group only: `every_seconds`
//!     catalogue                    the ranges in full <shelf> directories; rebuilt if missing
//! ```
//! Together with a backup, it allows point-in-time recovery of all shards to any later time
//! (`backup/point_in_time.rs`). A standby cluster at another site can read the same files as they arrive.
//!
//! **Invariants.** Only committed entries are archived. A file's boundaries and bytes depend only on the log
//! (`boundaries.rs`), so replicas need not agree on a writer. The leader writes; if it stops for a while, the
//! followers do (`archiver.rs`). A log is not purged before it is archived, up to a disk space limit
//! (`[archive] log_mb_max`), and payments never wait for the archive. Small files are merged (`merging.rs`).
//! Files form a hash chain that every reader verifies (`chain.rs`), and a node appends only to an archive
//! that holds its own history (`continuity.rs`).
//!
//! `fen_objects` encrypts the files and stores them in a directory or a bucket.
//!
//! `backup/retention.rs` and `fen cluster archive --remove` delete the files that are older than every backup.

mod archiver;
mod boundaries;
mod catalogue;
mod chain;
mod continuity;
mod file_ops;
mod interval;
mod merging;

pub(crate) use archiver::ArchiveCheck;
pub use archiver::{ArchiveStatus, LogArchiver};
pub(crate) use catalogue::{ArchivePosition, LogArchiveCatalogue, range_file_path};
pub(crate) use chain::{HashLinkedEntries, VerifiedLogChain};
pub(crate) use continuity::has_diverged;
pub(crate) use file_ops::{list_directory, read_file};
pub(crate) use interval::read_archive_interval;
pub(crate) use merging::read;

use crate::directory;
use bytes::Bytes;
use fen_base::entry_batch;
use fen_raft::{CommittedEntry, EntryBatch, GroupId, LogPosition};
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError, ArchivedLogEntry, LogOwner, LogRange};
use std::num::NonZeroU64;
use std::path::PathBuf;

/// Returns a group's directory in an archive.
pub(crate) fn group_dir(owner: LogOwner) -> PathBuf {
    PathBuf::from(format!("{:032x}", owner.cluster)).join(owner.group.to_string())
}

/// Returns an entry's log time, or 0 if it has none.
pub fn log_time_of(group: GroupId, entry_batch: &EntryBatch) -> u64 {
    if group == GroupId::DIRECTORY {
        directory::log_time_of(entry_batch)
    } else {
        entry_batch::entry_batch_log_time(&entry_batch.body)
    }
}

/// Writes contiguous entries as one file. `previous` is the digest of the entry before them.
fn write_range_file(
    disk: &dyn Disk,
    owner: LogOwner,
    previous: Option<NonZeroU64>,
    entries: &[CommittedEntry],
    writer: u64,
) -> Result<LogRange, ArchiveError> {
    let entries: Vec<_> = entries.iter().map(|entry| to_archive_entry(GroupId(owner.group), entry)).collect();
    let (range, bytes) = files::encode_with_previous_digest(owner, previous, &entries);
    let bucket = group_dir(owner).join(files::range_directory(range.first_index));
    disk.create_dir(&bucket).map_err(file_ops::wrap_io_error(&bucket))?;
    files::write_file_atomically(disk, &range_file_path(owner, &range), &bytes, writer)?;
    Ok(range)
}

/// Adds contiguous entries that the archiver has not written, or whose files are lost. Returns the new files.
pub(crate) fn add_missing_entries(
    disk: &dyn Disk,
    owner: LogOwner,
    entries: &[CommittedEntry],
    node: u64,
) -> Result<Vec<LogRange>, ArchiveError> {
    let blocks = entries
        .chunk_by(|_, next| !next.position.index.is_multiple_of(boundaries::ENTRIES_PER_ARCHIVE_BLOCK));
    // The node's archiver may be writing too, so this needs a temporary file of its own.
    let written = blocks.map(|block| write_range_file(disk, owner, None, block, !node)).collect();
    LogArchiveCatalogue::discard(disk, owner)?;
    written
}

/// Converts an entry to its archive file representation.
fn to_archive_entry(group: GroupId, entry: &CommittedEntry) -> ArchivedLogEntry<'_> {
    ArchivedLogEntry {
        index: entry.position.index,
        term: entry.position.term,
        kind: entry.kind,
        timestamp: entry.timestamp,
        log_time: entry.entry_batch().map_or(0, |entry_batch| log_time_of(group, &entry_batch)),
        body: &entry.body,
    }
}

/// The inverse of [`to_archive_entry`].
pub(crate) fn from_archive_entry(entry: &ArchivedLogEntry<'_>) -> CommittedEntry {
    CommittedEntry {
        position: LogPosition { term: entry.term, index: entry.index },
        kind: entry.kind,
        timestamp: entry.timestamp,
        body: Bytes::copy_from_slice(entry.body),
    }
}
