//! The log archive: a continuous copy of every group's log in a directory that outlives the nodes.
//!
//! ```text
//! <directory>/<cluster, 32 hex digits>/<group>/
//!     <shelf>/<first>-<last>.log   log ranges, see `fen_store::log_archive`
//!     reached                      how far the archive is known to be complete
//!     diverged                     written when the group's log stops matching the archive, see `continuity.rs`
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
//! Deliberately not implemented: automatic removal of old files. `fen cluster archive` reports
//! which files are older than every backup.

mod archiver;
mod boundaries;
mod catalogue;
mod chain;
mod continuity;
mod file_ops;
mod interval;
mod merging;

pub use archiver::{ArchiveStatus, LogArchiver};
pub(crate) use catalogue::{ArchivePosition, LogArchiveCatalogue, range_file_path};
pub(crate) use chain::VerifiedLogChain;
pub(crate) use continuity::has_diverged;
pub(crate) use file_ops::{list_directory, read_file};
pub(crate) use interval::read_archive_interval;
pub(crate) use merging::read;

use crate::directory;
use bytes::Bytes;
use fen_base::entry_batch;
use fen_raft::{CommittedEntry, EntryBatch, GroupId, LogPosition};
use fen_store::log_archive::{ArchivedLogEntry, LogOwner};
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
