//! Backs up a running cluster to a directory or a bucket, and restores a new cluster from a backup.
//!
//! ```text
//! 2026-12-17T14-30-05.250Z-<16 hex>.json   a backup's manifest: cluster and content hashes; written last
//! contents/<hash>                          the directory, and the listing of each shard's snapshot
//! pages/<2 hex>/<hash>                     64 KiB pages of checkpoints
//! segments/<number>-<hash>.seg             sealed journal segments, as stored on the nodes
//! personal/<day>/<hash>                    keys, texts and audit trails: `personal_data.rs`
//! <kind>-<expiry>-<16 hex>.lock            exists while a backup or a deletion runs: `retention.rs`
//! DAMAGED                                  lists corrupt files, while there are any: `scrub.rs`
//! ```
//! **Invariants.** Every file is named by the hash of its contents and is written atomically. A second backup
//! therefore adds only new data, an interrupted one resumes from the existing files, and a modified file is
//! detected when it is read. A backup exists once its manifest has been written.
//!
//! With the archived logs, a backup can be rolled forward to any later point in time; see `point_in_time.rs`.
//!
//! `shard/snapshot.rs` explains why a backup is consistent across all shards. `schedule.rs` takes them
//! regularly, and `recovery.rs` uses them for the groups that have lost their quorum. With a key, everything except the `.json` is encrypted; see `keys.rs`. The tests
//! are in `tests/backup.rs` and `tests/backup/restore.rs`.

mod fetch;
pub mod given_up;
mod history;
mod log_repair;
mod peers;
mod personal_data;
mod point_in_time;
pub mod recovery;
mod restore;
mod retention;
mod schedule;
mod scrub;
mod source;
mod span;
mod splits;
mod storage;
#[cfg(test)]
mod tests;

pub use fen_encryption::Keys;
use fen_encryption::keys;
pub use fetch::{BackupOutcome, take_and_verify_backup, take_backup};
pub use log_repair::{is_log_being_repaired, repair_log};
pub use personal_data::PersonalDataRequest;
pub use point_in_time::{InvalidTimestamp, RestorePoint};
pub use restore::read_restore_origin;
pub use restore::{
    RestoreOutcome, is_partially_restored, restore, restore_standby, restore_to_point_in_time,
};
pub use schedule::run_schedule;
pub use source::SnapshotSource;
pub use span::{RestorableSpan, find_restorable_span};

use data_encoding::HEXLOWER;
use fen_api::ClientError;
use fen_base::config::Config;
use fen_shard::snapshot::SnapshotContents;
use fen_shard::{CHECKPOINT_TIME_PAGE, decode_latest_log_time};
use fen_store::disk::Disk;
use scrub::VerificationScope;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::BackupStorage;
use thiserror::Error;

/// The format version of the manifest.
const MANIFEST_FORMAT_VERSION: u32 = 2;

/// An error in taking or restoring a backup.
#[derive(Debug, Error)]
pub enum BackupError {
    /// A file or directory cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// The path.
        path: String,
        /// The operating system error.
        source: io::Error,
    },
    /// A backup file differs from what was written.
    #[error("{0} is corrupt: its contents do not match the hash in its name")]
    Corrupt(String),
    /// The request cannot be carried out. The message gives the remedy.
    #[error("{0}")]
    InvalidRequest(String),
    /// The cluster is not responding.
    #[error(transparent)]
    Client(#[from] ClientError),
}

fn rejection_error(reason: impl std::fmt::Display) -> BackupError {
    BackupError::InvalidRequest(reason.to_string())
}

fn file_error(path: &Path) -> impl FnOnce(io::Error) -> BackupError {
    let path = path.display().to_string();
    move |source| BackupError::File { path, source }
}

/// A predicate that checks whether a file has the expected contents.
type ContentCheck<'a> = dyn Fn(&[u8]) -> bool + 'a;

/// The manifest of one backup.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
struct Manifest {
    #[serde(rename = "version")]
    format_version: u32,
    /// The cluster that was backed up.
    #[serde(rename = "cluster")]
    source_cluster_id: String,
    /// The hash of the encoded cluster directory.
    #[serde(rename = "directory")]
    cluster_directory_hash: String,
    shards: Vec<ManifestShardEntry>,
    /// The bank's first cluster, if that is another one.
    #[serde(default, rename = "origin", skip_serializing_if = "Option::is_none")]
    origin_cluster_id: Option<String>,
    /// The listing of the data outside the logs. Format version 1 has none.
    #[serde(default, rename = "personal")]
    personal_data: Option<personal_data::Chunk>,
}

impl Manifest {
    fn origin_cluster_id(&self) -> &str {
        self.origin_cluster_id.as_deref().unwrap_or(&self.source_cluster_id)
    }
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
struct ManifestShardEntry {
    group: u32,
    /// The hash of the contents list of the shard's snapshot.
    #[serde(rename = "contents")]
    table_of_contents_hash: String,
}

impl ManifestShardEntry {
    /// Returns an error if the shard's checkpoint needs history segments that its contents list omits. A restore
    /// reads only the listed segments.
    fn check_history_is_complete(&self, contents: &SnapshotContents) -> Result<(), BackupError> {
        let mut omitted = contents.omitted_segments(0);
        let Some(first) = omitted.next() else { return Ok(()) };
        let segments = match omitted.count() {
            0 => format!("history segment {first}"),
            others => format!("history segment {first} and {others} more"),
        };
        Err(BackupError::InvalidRequest(format!(
            "the backup is incomplete and cannot be restored: shard {} lacks {segments}",
            self.group
        )))
    }
}

/// The progress of a backup or restore.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct BackupProgress {
    /// The total size of the backup in bytes, as far as it is known.
    pub bytes_total: u64,
    /// The bytes stored so far, including those that already existed.
    pub bytes_done: u64,
    /// The bytes that had to be fetched.
    pub bytes_fetched: u64,
}

/// A progress callback, which may be called from any thread.
pub type ProgressCallback<'a> = dyn Fn(BackupProgress) + Sync + 'a;

fn sha256_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// Returns whether a name ends with a timestamp and a hash.
fn is_manifest_name(name: &str) -> bool {
    name.rsplit_once("Z-").is_some_and(|(_, end)| end.len() == 16 + ".json".len())
}

/// A backup directory and its encryption keys, if any.
#[derive(Clone, Debug)]
pub struct BackupDirectory {
    path: PathBuf,
    storage: BackupStorage,
    encryption_keys: Option<Arc<Keys>>,
    log_archive_path: Option<PathBuf>,
}

impl<P: AsRef<Path> + ?Sized> From<&P> for BackupDirectory {
    fn from(path: &P) -> Self {
        let path = path.as_ref();
        Self {
            path: path.to_owned(),
            storage: BackupStorage::from_root(path),
            encryption_keys: None,
            log_archive_path: None,
        }
    }
}

impl BackupDirectory {
    /// Sets the encryption keys. Unencrypted files remain readable.
    #[must_use]
    pub fn with_encryption_keys(self, keys: Option<Keys>) -> Self {
        Self { encryption_keys: keys.map(Arc::new), ..self }
    }

    /// Sets the log archive in which a restore looks for later erasures, instead of the one that the new nodes are
    /// configured with.
    #[must_use]
    pub fn with_log_archive(self, log_archive_path: Option<PathBuf>) -> Self {
        Self { log_archive_path, ..self }
    }

    /// Opens a log archive, which has the same key as the backups. A missing directory is treated as not mounted, rather
    /// than as an empty archive.
    fn open_archive(&self, path: &Path) -> Result<Arc<dyn Disk>, BackupError> {
        let disk = fen_objects::open_archive(path, self.encryption_keys.as_deref().cloned())
            .map_err(file_error(path))?;
        disk.list(Path::new("")).map_err(file_error(path))?;
        Ok(disk)
    }

    /// Returns a file's name. Encryption binds a file's contents to this name.
    fn name(path: &Path) -> String {
        path.file_name().map_or_default(|name| name.to_string_lossy().into_owned())
    }

    /// Writes a file, encrypted if there is a key.
    fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), BackupError> {
        match &self.encryption_keys {
            None => self.storage.write(path, bytes),
            Some(keys) => {
                let sealed = keys.seal(&Self::name(path), bytes);
                self.storage.write(path, &sealed.map_err(rejection_error)?)
            }
        }
    }

    /// Reads a file, decrypting it if necessary.
    fn read(&self, path: &Path) -> Result<Vec<u8>, BackupError> {
        let bytes = self.storage.read(path).map_err(file_error(path))?;
        if !keys::has_encryption_header(&bytes) {
            return Ok(bytes);
        }
        let rejected = |reason: String| BackupError::InvalidRequest(format!("{}: {reason}", path.display()));
        let keys = self
            .encryption_keys
            .as_ref()
            .ok_or_else(|| rejected("the file is encrypted: specify the backup key with --key".to_owned()))?;
        if keys.lacks_key_for(&bytes) {
            return Err(rejected(
                "the file is encrypted with a different key: specify its backup key with --key".to_owned(),
            ));
        }
        keys.open(&Self::name(path), bytes).map_err(|error| rejected(error.to_string()))
    }

    /// Returns whether a file of this size is stored correctly. If `is_valid` is given, the contents are also
    /// verified and must be encrypted with the newest key.
    fn has_valid_file(&self, path: &Path, size: u64, is_valid: Option<&ContentCheck<'_>>) -> bool {
        let stored_size = size + self.encryption_keys.as_ref().map_or(0, |_| keys::ENCRYPTION_OVERHEAD_BYTES);
        let uses_newest_key = || match &self.encryption_keys {
            Some(keys) => self.storage.read(path).is_ok_and(|bytes| keys.uses_newest_key(&bytes)),
            None => true,
        };
        let verify = |is_valid: &dyn Fn(&[u8]) -> bool| {
            uses_newest_key() && self.read(path).is_ok_and(|bytes| is_valid(&bytes))
        };
        self.storage.file_size(path).is_ok_and(|size| size == stored_size)
            && is_valid.map_or_else(|| self.has_decryption_key_for(path), verify)
    }

    /// Returns whether a file's key is among the given keys. Otherwise a backup that depends on the file
    /// could not be restored.
    fn has_decryption_key_for(&self, path: &Path) -> bool {
        let Some(keys) = &self.encryption_keys else { return true };
        self.storage
            .read_file_prefix(path, keys::ENCRYPTION_OVERHEAD_BYTES)
            .is_ok_and(|header| !keys.lacks_key_for(&header))
    }

    /// Rejects adding unencrypted backups, or backups with a different key, to a directory of encrypted ones,
    /// because backups share files.
    fn reject_mixed_encryption(&self) -> Result<(), BackupError> {
        let Some(last) = self.list_backups()?.pop() else { return Ok(()) };
        let directory_hash = self.read_manifest(&last).ok().map(|manifest| manifest.cluster_directory_hash);
        let lacks_key = match directory_hash {
            Some(hash) if self.read_by_hash(&hash).is_ok() => false,
            Some(hash) if self.is_encrypted(&self.contents_list_path(&hash)).unwrap_or(false) => true,
            Some(_) | None => self.lacks_key_for_contents_lists()?,
        };
        if !lacks_key {
            return Ok(());
        }
        let reason = if self.encryption_keys.is_some() {
            "its backups are encrypted with a different key: put the new key on the first line \
             of the key file and keep the old one below it, or specify another directory"
        } else {
            "its backups are encrypted: specify the key with --key"
        };
        Err(BackupError::InvalidRequest(format!("{}: {reason}", self.path.display())))
    }

    fn is_encrypted(&self, path: &Path) -> io::Result<bool> {
        self.storage.read(path).map(|bytes| keys::has_encryption_header(&bytes))
    }

    /// Returns whether `contents` has encrypted files and the keys decrypt none of them. Returns an error if the
    /// answer depends on a file that cannot be read.
    fn lacks_key_for_contents_lists(&self) -> Result<bool, BackupError> {
        let directory = self.path.join("contents");
        let names = match self.storage.list_names(&directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            listed => listed.map_err(file_error(&directory))?,
        };
        let mut lacks_key = Ok(false);
        for path in names.iter().map(|name| directory.join(name)) {
            match self.is_encrypted(&path) {
                Ok(true) if self.read(&path).is_ok() => return Ok(false),
                Ok(true) => lacks_key = Ok(true),
                Err(error) if matches!(lacks_key, Ok(false)) => lacks_key = Err(file_error(&path)(error)),
                Ok(false) | Err(_) => {}
            }
        }
        lacks_key
    }

    fn contents_list_path(&self, hash: &str) -> PathBuf {
        self.path.join("contents").join(hash)
    }

    fn page_path(&self, hash: [u8; 16]) -> PathBuf {
        let name = HEXLOWER.encode(&hash);
        self.path.join("pages").join(&name[..2]).join(name)
    }

    fn segment_path(&self, name: &str) -> PathBuf {
        self.path.join("segments").join(name)
    }

    /// Stores the cluster directory or a snapshot's contents list under its hash. These files are re-encrypted with
    /// a newer key only when all other files are, and after them. Keys that decrypt the cluster directory can
    /// therefore decrypt the whole backup.
    fn store_by_hash(&self, bytes: &[u8], scope: VerificationScope) -> Result<String, BackupError> {
        let hash = sha256_hex(bytes);
        let path = self.contents_list_path(&hash);
        let is_same: &ContentCheck<'_> = &|stored| stored == bytes;
        let size = bytes.len() as u64;
        let is_stored = match scope {
            VerificationScope::AllFiles => self.has_valid_file(&path, size, Some(is_same)),
            VerificationScope::DailyShareOfFiles(_) => {
                self.has_valid_file(&path, size, None)
                    && self.read(&path).is_ok_and(|stored| is_same(&stored))
            }
        };
        if !is_stored {
            self.write(&path, bytes)?;
        }
        Ok(hash)
    }

    fn read_by_hash(&self, hash: &str) -> Result<Vec<u8>, BackupError> {
        let path = self.contents_list_path(hash);
        let bytes = self.read(&path)?;
        if sha256_hex(&bytes) == hash {
            Ok(bytes)
        } else {
            Err(BackupError::Corrupt(path.display().to_string()))
        }
    }

    fn read_contents_list(&self, shard: &ManifestShardEntry) -> Result<SnapshotContents, BackupError> {
        let hash = &shard.table_of_contents_hash;
        SnapshotContents::decode(self.read_by_hash(hash)?.into())
            .ok_or_else(|| BackupError::Corrupt(hash.clone()))
    }

    /// Returns an error for each shard of a backup that omits history segments.
    fn find_omitted_history(&self, manifest: &Manifest) -> Result<Vec<BackupError>, BackupError> {
        let mut errors = Vec::new();
        for shard in &manifest.shards {
            errors.extend(shard.check_history_is_complete(&self.read_contents_list(shard)?).err());
        }
        Ok(errors)
    }

    /// Writes the manifest, which completes the backup. It is named by the time of the snapshot, because overlapping
    /// backups can complete in either order.
    fn write_manifest(
        &self,
        manifest: &Manifest,
        snapshot_time: jiff::Timestamp,
    ) -> Result<String, BackupError> {
        let text = serde_json::to_vec_pretty(manifest)
            .map_err(|error| BackupError::InvalidRequest(error.to_string()))?;
        let name = format!("{}-{}.json", Self::name_prefix(snapshot_time), &sha256_hex(&text)[..16]);
        self.storage.write(&self.path.join(&name), &text)?;
        Ok(name)
    }

    /// Returns how a backup's name starts. It has milliseconds, because a small cluster is backed up within a second, and
    /// the names alone determine the order.
    fn name_prefix(snapshot_time: jiff::Timestamp) -> String {
        snapshot_time.strftime("%Y-%m-%dT%H-%M-%S%.3fZ").to_string()
    }

    /// Returns the latest log time in a shard's snapshot, or zero if it records none.
    fn read_log_time(&self, contents: &SnapshotContents) -> Result<u64, BackupError> {
        let page = contents.pages.iter().find(|page| page.id == CHECKPOINT_TIME_PAGE);
        page.map_or(Ok(0), |page| Ok(decode_latest_log_time(&self.read(&self.page_path(page.hash))?)))
    }

    /// Lists the existing backups, oldest first.
    fn list_backups(&self) -> Result<Vec<String>, BackupError> {
        let mut names = self.storage.list_names(&self.path).map_err(file_error(&self.path))?;
        names.retain(|name| Path::new(name).extension().is_some_and(|extension| extension == "json"));
        names.sort();
        Ok(names)
    }

    fn read_manifest(&self, name: &str) -> Result<Manifest, BackupError> {
        let path = self.path.join(name);
        let text = self.storage.read(&path).map_err(file_error(&path))?;
        let hash = name.strip_suffix(".json").and_then(|stem| stem.rsplit_once('-')).map(|(_, hash)| hash);
        if hash != Some(&sha256_hex(&text)[..16]) {
            return Err(BackupError::Corrupt(path.display().to_string()));
        }
        let manifest: Manifest = serde_json::from_slice(&text)
            .map_err(|error| BackupError::InvalidRequest(format!("{}: {error}", path.display())))?;
        if manifest.format_version > MANIFEST_FORMAT_VERSION {
            let reason = format!(
                "{name} has version {}; this release supports up to {MANIFEST_FORMAT_VERSION}",
                manifest.format_version
            );
            return Err(BackupError::InvalidRequest(reason));
        }
        Ok(manifest)
    }
}

/// Returns the Raft membership for the nodes with these configurations, which contain their peer addresses.
fn raft_members_from_configs(configs: &[&Config]) -> fen_raft::Members {
    let address = |config: &Config| config.node_entry().map(|entry| entry.peer_address).ok();
    let peer = |config: &&Config| Some((config.node_id(), fen_raft::Peer { address: address(config)? }));
    configs.iter().filter_map(peer).collect()
}
