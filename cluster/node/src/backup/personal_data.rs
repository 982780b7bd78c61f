//! The part of a backup that the cluster keeps outside its logs: the keys of customer records
//! and the audit trails. A [`Listing`] names its chunks, and the manifest names the listing.
//!
//! **Invariants.** Unlike ledger data, a chunk is deleted once no backup needs it, so that an erased key lasts only as long
//! as the backups from before the erasure. A chunk is stored under the day on which it was first written. Those of today and
//! yesterday are kept regardless, because a backup that is still running may need them.

mod fetch;
mod restore;

pub(super) use fetch::fetch_personal_data;
pub(super) use restore::{PersonalDataRestore, restored_directories};

use super::{BackupDirectory, BackupError, Manifest, file_error, is_manifest_name, sha256_hex};
use crate::customers::key_backup::KeyCursor;
use crate::files::FileRequest;
use jiff::civil::Date;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;

const PERSONAL_DATA_DIR: &str = "personal";

/// The JSON of `personal_data` in a request to read a backup.
#[derive(Serialize, Deserialize)]
pub enum PersonalDataRequest {
    /// Returns a `KeyPage`.
    Keys(KeyCursor),
    /// A request for the node with this id.
    Files(u64, FileRequest),
}

/// A stored file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub(super) struct Chunk {
    day: String,
    hash: String,
    size: u64,
}

/// The contents of one backup.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Listing {
    /// Rows of keys and erasures.
    keys: Vec<Chunk>,
    /// The audit trails, by their path in a restored node's data directory.
    files: BTreeMap<String, Vec<Chunk>>,
    /// What the cluster could not supply.
    lacks: Vec<String>,
}

impl Listing {
    pub(super) fn chunks(&self) -> impl Iterator<Item = &Chunk> {
        self.keys.iter().chain(self.files.values().flatten())
    }
}

fn today() -> Date {
    jiff::Timestamp::now().to_zoned_datetime(jiff::tz::TimeZone::UTC).date()
}

impl BackupDirectory {
    pub(super) fn chunk_path(&self, chunk: &Chunk) -> PathBuf {
        self.path.join(PERSONAL_DATA_DIR).join(&chunk.day).join(&chunk.hash)
    }

    fn read_chunk(&self, chunk: &Chunk) -> Result<Vec<u8>, BackupError> {
        let path = self.chunk_path(chunk);
        let bytes = self.read(&path)?;
        if sha256_hex(&bytes) == chunk.hash {
            Ok(bytes)
        } else {
            Err(BackupError::Corrupt(path.display().to_string()))
        }
    }

    pub(super) fn read_listing(&self, chunk: &Chunk) -> Result<Listing, BackupError> {
        let corrupt = |_| BackupError::Corrupt(self.chunk_path(chunk).display().to_string());
        serde_json::from_slice(&self.read_chunk(chunk)?).map_err(corrupt)
    }

    /// Calls `visit` with the rows of each chunk of a backup's keys.
    pub(super) fn for_each_key_chunk(
        &self,
        manifest: &Manifest,
        visit: &mut dyn FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<(), BackupError> {
        let Some(listing) = &manifest.personal_data else { return Ok(()) };
        let chunks = self.read_listing(listing)?.keys;
        chunks.iter().try_for_each(|chunk| visit(&self.read_chunk(chunk)?).map_err(file_error(&self.path)))
    }

    /// Returns the chunks of all backups.
    fn referenced_chunk_paths(&self) -> Result<BTreeSet<PathBuf>, BackupError> {
        let mut paths = BTreeSet::new();
        for name in self.list_backups()?.iter().filter(|name| is_manifest_name(name)) {
            if let Some(listing) = self.read_manifest(name)?.personal_data {
                paths.extend(self.read_listing(&listing)?.chunks().map(|chunk| self.chunk_path(chunk)));
                paths.insert(self.chunk_path(&listing));
            }
        }
        Ok(paths)
    }

    /// Deletes the chunks of deleted backups. Deletes nothing while a backup cannot be read, because it may need any of them.
    pub(super) fn remove_unreferenced_personal_data(&self) -> Result<(), BackupError> {
        let Ok(referenced) = self.referenced_chunk_paths() else { return Ok(()) };
        let (root, yesterday) = (self.path.join(PERSONAL_DATA_DIR), today().yesterday().unwrap_or(Date::MIN));
        let mut days = self.storage.list_names(&root).map_err(file_error(&root))?;
        days.retain(|day| day.parse::<Date>().is_ok_and(|day| day < yesterday));
        for directory in days.iter().map(|day| root.join(day)) {
            let names = self.storage.list_names(&directory).map_err(file_error(&directory))?;
            for path in
                names.iter().map(|name| directory.join(name)).filter(|path| !referenced.contains(path))
            {
                match self.storage.remove(&path) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => {
                        return Err(file_error(&path)(error));
                    }
                    Ok(()) | Err(_) => {}
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::MANIFEST_FORMAT_VERSION;

    #[test]
    fn chunks_are_deleted_with_the_last_backup_that_needs_them() {
        let root = tempfile::tempdir().unwrap();
        let directory = BackupDirectory::from(root.path());
        let store = |day: &str, bytes: &[u8]| {
            let chunk = Chunk { day: day.to_owned(), hash: sha256_hex(bytes), size: bytes.len() as u64 };
            directory.write(&directory.chunk_path(&chunk), bytes).unwrap();
            chunk
        };
        let back_up = |keys: &[&Chunk]| {
            let listing = Listing { keys: keys.iter().copied().cloned().collect(), ..Listing::default() };
            let manifest = Manifest {
                format_version: MANIFEST_FORMAT_VERSION,
                source_cluster_id: String::new(),
                cluster_directory_hash: String::new(),
                shards: Vec::new(),
                origin_cluster_id: None,
                personal_data: Some(store("2020-01-01", &serde_json::to_vec(&listing).unwrap())),
            };
            root.path().join(directory.write_manifest(&manifest, jiff::Timestamp::now()).unwrap())
        };
        let (erased, kept) = (store("2020-01-01", b"erased"), store("2020-01-01", b"kept"));
        let running = store(&today().to_string(), b"running");
        let (older, newer) = (back_up(&[&erased, &kept]), back_up(&[&kept]));
        let remaining = || {
            directory.remove_unreferenced_personal_data().unwrap();
            [&erased, &kept, &running].map(|chunk| directory.chunk_path(chunk).exists())
        };
        assert_eq!(remaining(), [true, true, true]);
        std::fs::remove_file(older).unwrap();
        assert_eq!(remaining(), [false, true, true]);
        std::fs::write(newer, "corrupt").unwrap();
        assert_eq!(remaining(), [false, true, true]);
    }
}
