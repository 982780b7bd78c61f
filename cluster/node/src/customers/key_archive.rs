//! The copy of the live customer keys next to the log archive. A standby, a recovered shard and a restore obtain
//! keys from it. It also records the erasures, so that a restore of an earlier state repeats them.
//!
//! ```text
//! <archive>/<cluster>/customer-keys/<shard>/<0 to 63>   key rows as in `key_ring.rs`, partitioned by slot
//! <data>/customer-keys/source                           the archive and cluster that this cluster continues
//! ```
//! **Invariants.** Unlike the archived logs, these files have no history: an erasure rewrites the file without
//! the key. File names are fixed, so a copy that only adds and replaces files loses the key as well. A leader that
//! lacks a live key leaves it in the file. The files are encrypted if the archive is.

use super::CUSTOMER_KEYS_DIR;
use super::key_ring::{KEY_ROW_BYTES, KeyRef, StoredKey};
use crate::log_archive;
use fen_base::environment::open_archive_with_key_file;
use fen_book::home::Slot;
use fen_raft::GroupId;
use fen_store::disk::Disk;
use fen_store::log_archive::write_file_atomically;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The number of files per shard.
pub(super) const KEY_FILES_PER_SHARD: u16 = 64;
const ARCHIVE_SOURCE_FILE_NAME: &str = "source";

/// Returns the number of the file that has a slot's keys.
pub(super) fn key_file_number(slot: Slot) -> u16 {
    slot.number() % KEY_FILES_PER_SHARD
}

/// The archive of the cluster that this one follows.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ArchiveSource {
    #[serde(rename = "archive")]
    pub(crate) log_archive_path: PathBuf,
    /// The cluster's id, in hex.
    pub(crate) cluster: String,
}

impl ArchiveSource {
    fn read(keys_dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(keys_dir.join(ARCHIVE_SOURCE_FILE_NAME)).ok()?).ok()
    }

    pub(super) fn write(&self, keys_dir: &Path) -> io::Result<()> {
        if Self::read(keys_dir).as_ref() == Some(self) {
            return Ok(());
        }
        DirBuilder::new().recursive(true).mode(0o700).create(keys_dir)?;
        let mut file = File::create(keys_dir.join(ARCHIVE_SOURCE_FILE_NAME))?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        File::open(keys_dir)?.sync_all()
    }
}

pub(super) fn decode_key_rows(bytes: &[u8]) -> impl Iterator<Item = StoredKey> {
    bytes.chunks(KEY_ROW_BYTES).filter_map(StoredKey::decode)
}

/// Calls `visit` with the rows of each of a cluster's key files in an archive.
pub(crate) fn for_each_archived_file(
    disk: &dyn Disk,
    cluster: &str,
    visit: &mut dyn FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let list = |dir: &Path| log_archive::list_directory(disk, dir).map_err(io::Error::other);
    let root = Path::new(cluster).join(CUSTOMER_KEYS_DIR);
    for dir in list(&root)?.into_iter().map(|shard| root.join(shard)) {
        for name in list(&dir)?.into_iter().filter(|name| name.parse::<u16>().is_ok()) {
            visit(
                &log_archive::read_file(disk, &dir.join(name)).map_err(io::Error::other)?.unwrap_or_default(),
            )?;
        }
    }
    Ok(())
}

/// Reads the `wanted` keys from the archive of the cluster that this one follows. Keys that
/// are missing or unreadable are omitted.
pub(super) fn read_from_source(
    keys_dir: &Path,
    backup_key: Option<&Path>,
    wanted: &BTreeSet<KeyRef>,
) -> Vec<StoredKey> {
    let Some(source) = ArchiveSource::read(keys_dir) else { return Vec::new() };
    let Ok(cluster) = u128::from_str_radix(&source.cluster, 16) else { return Vec::new() };
    let Ok(disk) = open_archive_with_key_file(&source.log_archive_path, backup_key) else {
        return Vec::new();
    };
    let root = Path::new(&format!("{cluster:032x}")).join(CUSTOMER_KEYS_DIR);
    let files: BTreeSet<u16> = wanted.iter().map(|key| key_file_number(key.record.slot())).collect();
    let mut found = Vec::new();
    for shard in log_archive::list_directory(&*disk, &root).unwrap_or_default() {
        for file in &files {
            let bytes = log_archive::read_file(&*disk, &root.join(&shard).join(file.to_string()));
            let bytes = bytes.ok().flatten().unwrap_or_default();
            found.extend(decode_key_rows(&bytes).filter(|key| wanted.contains(&key.key_ref())));
        }
    }
    found
}

/// One shard's key files in this site's archive.
pub(super) struct ArchivedKeys {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    node: u64,
}

impl ArchivedKeys {
    /// Fails if the archive has no directory for the cluster, because then it is not mounted.
    pub(super) fn open(disk: Arc<dyn Disk>, cluster: &str, group: GroupId, node: u64) -> io::Result<Self> {
        if log_archive::list_directory(&*disk, Path::new(cluster)).map_err(io::Error::other)?.is_empty() {
            return Err(io::Error::other("the archive has no logs of this cluster"));
        }
        let dir = Path::new(cluster).join(CUSTOMER_KEYS_DIR).join(group.0.to_string());
        disk.create_dir(&dir)?;
        Ok(Self { disk, dir, node })
    }

    /// Removes the temporary files of interrupted writes, which may contain keys.
    pub(super) fn remove_temporary_files(&self) -> io::Result<()> {
        for name in self.disk.list(&self.dir)? {
            if name.starts_with("draft") {
                self.disk.remove(&self.dir.join(name))?;
            }
        }
        Ok(())
    }

    /// Writes every file again, so that all are encrypted with the node's current backup key.
    pub(super) fn reencrypt_files(&self) -> io::Result<()> {
        for name in self.disk.list(&self.dir)? {
            let path = self.dir.join(name);
            if let Some(bytes) = log_archive::read_file(&*self.disk, &path).map_err(io::Error::other)? {
                write_file_atomically(&*self.disk, &path, &bytes, self.node).map_err(io::Error::other)?;
            }
        }
        Ok(())
    }

    /// Adds keys to a file, removes those that are no longer needed, and replaces its erasures.
    pub(super) fn update(
        &self,
        file: u16,
        keys: Vec<StoredKey>,
        erasures: Vec<StoredKey>,
        is_needed: impl Fn(&StoredKey) -> bool,
    ) -> io::Result<()> {
        let path = self.dir.join(file.to_string());
        let before =
            log_archive::read_file(&*self.disk, &path).map_err(io::Error::other)?.unwrap_or_default();
        let keys = decode_key_rows(&before).chain(keys).filter(|key| !key.is_erasure() && is_needed(key));
        let merged: BTreeMap<KeyRef, StoredKey> =
            keys.chain(erasures).map(|key| (key.key_ref(), key)).collect();
        let after: Vec<u8> = merged.values().flat_map(StoredKey::encode).collect();
        if after == before {
            return Ok(());
        }
        write_file_atomically(&*self.disk, &path, &after, self.node).map_err(io::Error::other)
    }
}
