//! Deletes the backups and archived logs that no restorable point in time needs.
//!
//! **Invariants.** The newest backup from before the retention period stays, so that the whole period can be restored.
//! Nothing is deleted while a backup in the directory cannot be read, because it may need any file. A running backup
//! reuses files that no manifest names yet, so the two exclude each other: each writes a lock file, and then looks for
//! the other's. A lock file names its expiry, so a crash blocks nobody for good.

use super::point_in_time::log_starts_after_backup;
use super::{BackupDirectory, BackupError, file_error, is_manifest_name, rejection_error};
use crate::identity::random_id;
use crate::log_archive::LogArchiveCatalogue;
use fen_store::disk::Disk;
use fen_store::log_archive::LogOwner;
use jiff::{SignedDuration, Timestamp};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

const BACKUP_LOCK: (&str, SignedDuration) = ("backup", SignedDuration::from_hours(20));
/// Deletion ends after half of this time, which allows for the difference between clocks.
const DELETION_LOCK: (&str, SignedDuration) = ("deletion", SignedDuration::from_mins(10));
const LOCK_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Removes its lock file when it is dropped.
pub(super) struct DirectoryLock<'a>(&'a BackupDirectory, PathBuf);

impl Drop for DirectoryLock<'_> {
    fn drop(&mut self) {
        let _expires = self.0.storage.remove(&self.1);
    }
}

impl BackupDirectory {
    fn lock(&self, (kind, duration): (&str, SignedDuration)) -> Result<DirectoryLock<'_>, BackupError> {
        let expiry = (Timestamp::now() + duration).as_second();
        let path = self.path.join(format!("{kind}-{expiry}-{:016x}.lock", random_id()));
        self.write(&path, &[]).map(|()| DirectoryLock(self, path))
    }

    /// Returns whether a lock of this kind is held. Removes those that have expired.
    fn is_locked(&self, (kind, _): (&str, SignedDuration)) -> Result<bool, BackupError> {
        for name in self.names_in(&self.path)? {
            let expiry = name
                .strip_circumfix(kind, ".lock")
                .and_then(|rest| rest.split('-').nth(1)?.parse::<i64>().ok());
            match expiry {
                Some(expiry) if expiry > Timestamp::now().as_second() => return Ok(true),
                Some(_) => self.delete(&self.path.join(name))?,
                None => {}
            }
        }
        Ok(false)
    }

    /// Keeps files from being deleted while a backup runs.
    pub(super) async fn lock_for_backup(&self) -> Result<DirectoryLock<'_>, BackupError> {
        let lock = self.lock(BACKUP_LOCK)?;
        while self.is_locked(DELETION_LOCK)? {
            tokio::time::sleep(LOCK_POLL_INTERVAL).await;
        }
        Ok(lock)
    }

    fn names_in(&self, directory: &Path) -> Result<Vec<String>, BackupError> {
        match self.storage.list_names(directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            listed => listed.map_err(file_error(directory)),
        }
    }

    fn delete(&self, path: &Path) -> Result<(), BackupError> {
        match self.storage.remove(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_error(path)(error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Deletes a cluster's backups and archived logs that are needed only for points in time before `oldest`.
    pub(super) fn delete_expired(
        &self,
        (cluster, archive): (u128, Option<&dyn Disk>),
        oldest: Timestamp,
    ) -> Result<(), BackupError> {
        let (_lock, deadline) = (self.lock(DELETION_LOCK)?, Timestamp::now() + DELETION_LOCK.1 / 2);
        if self.is_locked(BACKUP_LOCK)? {
            return Ok(());
        }
        let (backups, oldest) = (self.backups_of(cluster)?, Self::name_prefix(oldest));
        let recent_count = backups.partition_point(|(name, _)| *name >= oldest);
        let (kept, expired) = backups.split_at((recent_count + 1).min(backups.len()));
        let mut others = self.list_backups()?;
        others.retain(|name| is_manifest_name(name) && expired.iter().all(|(expired, _)| expired != name));
        for name in &others {
            let manifest = self.read_manifest(name)?;
            self.find_omitted_history(&manifest)?.into_iter().try_for_each(Err).map_err(|error| {
                rejection_error(format!("old backups are kept, because {name} is damaged: {error}"))
            })?;
        }
        expired.iter().try_for_each(|(name, _)| self.delete(&self.path.join(name)))?;
        let (referenced, pages) = (self.referenced_files(others).0, self.path.join("pages"));
        let page_dirs = self.names_in(&pages)?.into_iter().map(|name| pages.join(name));
        for directory in
            ["contents", "segments"].map(|name| self.path.join(name)).into_iter().chain(page_dirs)
        {
            for path in self.names_in(&directory)?.into_iter().map(|name| directory.join(name)) {
                if !referenced.contains(&path) && Timestamp::now() < deadline {
                    self.delete(&path)?;
                }
            }
        }
        let (Some(archive), Some((_, first))) = (archive, kept.last()) else { return Ok(()) };
        // A backup also needs the last entry that it contains, which proves that the archive has the same history.
        for (group, start) in log_starts_after_backup(self, first)?.unwrap_or_else(BTreeMap::new) {
            let owner = LogOwner { cluster, group };
            LogArchiveCatalogue::open(archive, owner)?.remove_files_before(
                archive,
                owner,
                start.last_backed_up_log_index,
                random_id(),
            )?;
        }
        Ok(())
    }
}
