//! A replica's part of `fen archive`: moves old segments to the archive, and the archive to another location.
//!
//! **Invariants.** Only one job works on an archive at a time. A job continues after its request has timed out, and
//! after its replica has been reopened, so the lock belongs to the job and to the archive's path. No file is copied
//! onto itself.

use super::{ShardReader, encode_protobuf};
use bytes::Bytes;
use fen_api::wire::ReplicaArchiveResult;
use fen_base::error::ServeError;
use fen_book::{BusinessDate, Timestamp};
use fen_ledger::Period;
use fen_ledger::past::HistorySource;
use fen_ledger::search::booking_timestamp_bounds;
use fen_store::journal::{ArchiveOutcome, Journal};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::{fs, io};
use thiserror::Error;

/// The paths of the archives on which a job of this process is working.
static LOCKED_ARCHIVES: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The reason why an archive job cannot start.
#[derive(Debug, Error)]
enum ArchiveError {
    #[error("an earlier archive command is still in progress on this replica: retry later")]
    InProgress,
    #[error("{url}: {source}")]
    CannotOpenUrl { url: PathBuf, source: io::Error },
    #[error("the old history of this replica is in a bucket: omit --to")]
    AlreadyInObjectStore,
    #[error(transparent)]
    StorageProbe(fen_objects::ProbeError),
    #[error("{directory}: {source}: the directory must exist and be writable by the node")]
    UnusableDirectory { directory: PathBuf, source: io::Error },
}

impl ShardReader<'_> {
    pub(super) async fn archive_segments_before(
        &self,
        before: i32,
        to: Option<String>,
    ) -> Result<Bytes, ServeError> {
        let (date, to) = (BusinessDate::new(before), to.map(PathBuf::from));
        // There are no paths on a simulated disk, where the archive cannot change its location.
        let paths = self.proposer.archive_paths(to.as_deref().unwrap_or(Path::new("")));
        let moved = self.run_history_query(move |past| {
            let prepared = paths.map(|(current_path, new_path)| {
                prepare_archive(&current_path, to.as_deref().map(|base| (new_path.as_path(), base)))
            });
            let _lock = match prepared.transpose() {
                Ok(lock) => lock,
                Err(error) => {
                    return Ok(ReplicaArchiveResult {
                        fault: error.to_string(),
                        ..ReplicaArchiveResult::default()
                    });
                }
            };
            let day = booking_timestamp_bounds(past, Period::Booked { first: date, last: date })?;
            let (Some((before, _)), Some(journal)) = (day.ends(), past.journal()) else {
                return Ok(ReplicaArchiveResult::default());
            };
            Ok(archive_segments(journal, before))
        });
        Ok(encode_protobuf(&moved.await?))
    }
}

/// Moves the segments that end before a timestamp to the archive, up to the first error.
fn archive_segments(journal: &Journal, before: Timestamp) -> ReplicaArchiveResult {
    let mut result = ReplicaArchiveResult::default();
    for number in 0..journal.sealed_chunk_count() {
        match journal.archive_segment(number, before) {
            Ok(ArchiveOutcome::Moved) => result.moved += 1,
            Ok(ArchiveOutcome::AlreadyArchived) => {}
            Ok(ArchiveOutcome::TooNew) => break,
            Err(error) => {
                result.fault = error.to_string();
                break;
            }
        }
    }
    result
}

/// Exclusive access to an archive, until it is dropped.
struct ArchiveLock(PathBuf);

impl ArchiveLock {
    fn try_acquire(archive: &Path) -> Result<Self, ArchiveError> {
        let was_free = LOCKED_ARCHIVES.lock().insert(archive.to_owned());
        if was_free { Ok(Self(archive.to_owned())) } else { Err(ArchiveError::InProgress) }
    }
}

impl Drop for ArchiveLock {
    fn drop(&mut self) {
        LOCKED_ARCHIVES.lock().remove(&self.0);
    }
}

/// Locks an archive for a job. With a `target`, it then [changes its location](change_archive_location).
fn prepare_archive(current_path: &Path, target: Option<(&Path, &Path)>) -> Result<ArchiveLock, ArchiveError> {
    let lock = ArchiveLock::try_acquire(current_path)?;
    if let Some((new_path, base)) = target {
        change_archive_location(current_path, new_path, base)?;
    }
    Ok(lock)
}

/// Makes a shard's archive continue at `new_path`, which is below the directory or URL `base`.
fn change_archive_location(current_path: &Path, new_path: &Path, base: &Path) -> Result<(), ArchiveError> {
    if fen_objects::is_url(base) {
        return fen_objects::set_history_url(current_path, new_path)
            .map_err(|source| ArchiveError::CannotOpenUrl { url: base.to_owned(), source });
    }
    if fen_objects::has_history_url(current_path) {
        return Err(ArchiveError::AlreadyInObjectStore);
    }
    fen_objects::reject_mounted_bucket(base).map_err(ArchiveError::StorageProbe)?;
    move_archive_and_symlink(current_path, new_path, base)
        .map_err(|source| ArchiveError::UnusableDirectory { directory: base.to_owned(), source })
}

/// Replaces an archive directory with a symbolic link to another location. Its contents are copied over and
/// stay readable except for a brief window.
fn move_archive_and_symlink(current_path: &Path, new_path: &Path, base_dir: &Path) -> io::Result<()> {
    if !base_dir.is_dir() {
        return Err(io::Error::new(io::ErrorKind::NotFound, "no such directory on this node"));
    }
    fs::create_dir_all(new_path)?;
    let new_path = new_path.canonicalize()?;
    match fs::symlink_metadata(current_path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return symlink(&new_path, current_path),
        Err(error) => return Err(error),
        Ok(_) => {}
    }
    // Paths cannot be compared, because a bind mount gives one directory several canonical paths.
    let identity = |path: &Path| fs::metadata(path).map(|metadata| (metadata.dev(), metadata.ino()));
    if identity(current_path)? == identity(&new_path)? {
        return Ok(());
    }
    // Copying truncates its target, which may be the source under another name. The journal removes a leftover draft.
    let draft = new_path.join("copy.draft");
    for entry in fs::read_dir(current_path)?.collect::<io::Result<Vec<_>>>()? {
        fs::copy(entry.path(), &draft)?;
        fs::File::open(&draft)?.sync_all()?;
        fs::rename(&draft, new_path.join(entry.file_name()))?;
    }
    fs::File::open(&new_path)?.sync_all()?;
    let old_path = current_path.with_extension("before");
    fs::rename(current_path, &old_path)?;
    symlink(&new_path, current_path)?;
    // If the archive was already a link, leave the files in its old target, which the operator manages.
    if fs::symlink_metadata(&old_path)?.is_symlink() {
        fs::remove_file(old_path)
    } else {
        fs::remove_dir_all(old_path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates an archive with one segment, and an empty directory for its new location.
    fn create_archive_and_target(root: &Path) -> (PathBuf, PathBuf) {
        let (archive, target) = (root.join("archive"), root.join("cold"));
        fs::create_dir(&archive).unwrap();
        fs::create_dir(&target).unwrap();
        fs::write(archive.join("segment"), "history").unwrap();
        (archive, target)
    }

    #[test]
    fn archive_job_is_rejected_while_another_is_in_progress() {
        let root = tempfile::tempdir().unwrap();
        let (archive, new_path) = create_archive_and_target(root.path());
        let target = Some((new_path.as_path(), root.path()));
        let first = prepare_archive(&archive, None).unwrap();
        for second in [target, None] {
            assert!(matches!(prepare_archive(&archive, second), Err(ArchiveError::InProgress)));
        }
        assert!(!archive.is_symlink());
        assert!(prepare_archive(&root.path().join("other-shard"), None).is_ok());
        drop(first);
        for _repetition in 0..2 {
            drop(prepare_archive(&archive, target).unwrap());
            assert!(archive.is_symlink());
            assert_eq!(fs::read_to_string(new_path.join("segment")).unwrap(), "history");
        }
    }

    #[test]
    fn archived_file_is_not_copied_onto_itself() {
        let root = tempfile::tempdir().unwrap();
        let (archive, new_path) = create_archive_and_target(root.path());
        fs::hard_link(archive.join("segment"), new_path.join("segment")).unwrap();
        move_archive_and_symlink(&archive, &new_path, root.path()).unwrap();
        assert_eq!(fs::read_to_string(archive.join("segment")).unwrap(), "history");
        assert_eq!(fs::read_dir(&new_path).unwrap().count(), 1);
    }
}
