//! Backups of a running cluster in a folder, and a new cluster out of one.
//!
//! ```text
//! 2026-12-17T14-30-05.250Z-<16 hex>.json   one backup: its cluster, and its contents by hash; the last file written
//! contents/<hash>                          the directory, and what each shard's snapshot consists of
//! pages/<2 hex>/<hash>                     64 KiB pages of checkpoints
//! segments/<number>-<hash>.seg             the sealed journals, as they lie with the nodes
//! DAMAGED                                  files that were found damaged, while there are any: `damage.rs`
//! ```
//! **Invariants.** Every file is named by the hash of what is in it, and is in its place whole or not at all. So a second
//! backup adds what is new, an interrupted one goes on with what is there, and a file that has changed is found when it is
//! read. A backup counts from when its own file is there.
//!
//! With the archived logs, a backup is brought to any later moment: `until.rs`.
//!
//! Why it is one moment of all shards: `shard/snapshot.rs`. Deliberately absent: removing old backups (a file that no `.json`
//! leads to may go) and sending it away; see `ops/runbooks/Backup.md`. With a key all but the `.json` is encrypted: `keys.rs`. Tested in
//! `tests/backup.rs`.

mod scrub;
mod fetch;
mod restore;
mod span;
#[cfg(test)]
mod tests;
mod point_in_time;

pub use fen_encryption::Keys;
use fen_encryption::keys;
pub use fetch::{SnapshotSource, BackupOutcome, take, take_checked};
pub use restore::{Restored, restore_standby, is_partially_restored, restore, restore_until};
pub use span::{RestorableSpan, span};
pub use point_in_time::RestorePoint;

use crate::config::Config;
use scrub::VerificationScope;
use data_encoding::HEXLOWER;
use fen_api::ClientError;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;

/// The form of a backup's own file.
const VERSION: u32 = 1;

/// Why there is no backup, or no cluster out of one.
#[derive(Debug, Error)]
pub enum BackupError {
    /// A file or folder cannot be read or written.
    #[error("{path}: {source}")]
    File {
        /// Which.
        path: String,
        /// The operating system's word.
        source: io::Error,
    },
    /// A file of the backup is not what was written.
    #[error("{0} is damaged: its bytes are not those of its name")]
    Corrupt(String),
    /// What was asked for cannot be done; the words say what can.
    #[error("{0}")]
    Rejected(String),
    /// The cluster does not answer.
    #[error(transparent)]
    Client(#[from] ClientError),
}

fn file_error(path: &Path) -> impl FnOnce(io::Error) -> BackupError {
    let path = path.display().to_string();
    move |source| BackupError::File { path, source }
}

/// Whether a file that was read is the one that is asked for.
type ContentCheck<'a> = dyn Fn(&[u8]) -> bool + 'a;

/// One backup.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
struct Manifest {
    version: u32,
    /// The cluster that it was taken of.
    cluster: String,
    /// The hash of the directory's bytes.
    directory: String,
    shards: Vec<ShardPart>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
struct ShardPart {
    group: u32,
    /// The hash of what its snapshot consists of.
    contents: String,
}

/// How far a backup, or a cluster out of one, is.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Progress {
    /// Bytes that the whole backup holds, as far as known.
    pub bytes: u64,
    /// Bytes that are in their place; those that lay there before count too.
    pub bytes_done: u64,
    /// Bytes that had to be fetched.
    pub bytes_fetched: u64,
}

/// Hears how far it is, from any thread.
pub type ProgressCallback<'a> = dyn Fn(Progress) + Sync + 'a;

fn hash_of(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// A folder of backups, and the keys under which they lie there, if they do.
#[derive(Clone, Debug)]
pub struct BackupDirectory {
    path: PathBuf,
    keys: Option<Arc<Keys>>,
}

impl From<&Path> for BackupDirectory {
    fn from(path: &Path) -> Self {
        Self { path: path.to_owned(), keys: None }
    }
}

impl From<&PathBuf> for BackupDirectory {
    fn from(path: &PathBuf) -> Self {
        Self::from(path.as_path())
    }
}

impl BackupDirectory {
    /// With these keys; what lies there without encryption is read all the same.
    #[must_use]
    pub fn with_keys(self, keys: Option<Keys>) -> Self {
        Self { keys: keys.map(Arc::new), ..self }
    }

    /// A file's own name, to which it is sealed.
    fn name(path: &Path) -> String {
        path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
    }

    /// Puts bytes in their place, encrypted where there is a key.
    fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), BackupError> {
        match &self.keys {
            None => write_atomically(path, bytes),
            Some(keys) => {
                let sealed = keys.seal(&Self::name(path), bytes);
                write_atomically(path, &sealed.map_err(BackupError::Rejected)?)
            }
        }
    }

    /// What was put there.
    fn read(&self, path: &Path) -> Result<Vec<u8>, BackupError> {
        let bytes = fs::read(path).map_err(file_error(path))?;
        if !keys::is_sealed(&bytes) {
            return Ok(bytes);
        }
        let rejected = |reason: String| BackupError::Rejected(format!("{}: {reason}", path.display()));
        let keys = self
            .keys
            .as_ref()
            .ok_or_else(|| rejected("it is encrypted: name the key with --key".to_owned()))?;
        keys.open(&Self::name(path), bytes).map_err(rejected)
    }

    /// Whether a file of this length lies there as it is to; read where `is_sound` is asked, and then also under the newest key.
    fn has_file(&self, path: &Path, size: u64, is_valid: Option<&ContentCheck<'_>>) -> bool {
        let stored_size = size + self.keys.as_ref().map_or(0, |_| keys::SEAL_OVERHEAD_BYTES);
        let is_newest = || match &self.keys {
            Some(keys) => fs::read(path).is_ok_and(|bytes| keys.is_newest(&bytes)),
            None => true,
        };
        let verify = |is_valid: &dyn Fn(&[u8]) -> bool| {
            is_newest() && self.read(path).is_ok_and(|bytes| is_valid(&bytes))
        };
        fs::metadata(path).is_ok_and(|file| file.len() == stored_size)
            && is_valid.map_or_else(|| self.has_key_of(path), verify)
    }

    /// Whether the key is among these under which a file lies: else nobody could restore a backup that counts on it.
    fn has_key_of(&self, path: &Path) -> bool {
        let Some(keys) = &self.keys else { return true };
        let mut header = Vec::new();
        let read = File::open(path).and_then(|file| file.take(keys::SEAL_OVERHEAD_BYTES).read_to_end(&mut header));
        read.is_ok() && keys.open(&Self::name(path), header).err().as_deref() != Some(keys::UNKNOWN_KEY_ERROR)
    }

    /// One folder does not hold backups that need a key beside new ones that do not, or that need another one: they share files.
    fn reject_mixed_encryption(&self) -> Result<(), BackupError> {
        let Some(last) = self.backups()?.pop() else { return Ok(()) };
        let Ok(manifest) = self.read_manifest(&last) else { return Ok(()) };
        let path = self.contents(&manifest.directory);
        if !fs::read(&path).is_ok_and(|bytes| keys::is_sealed(&bytes)) {
            return Ok(());
        }
        let reason = match &self.keys {
            None => "its backups are encrypted: name the key with --key",
            Some(_) if self.read(&path).is_err() => {
                "its backups are encrypted with another key: put the new key into the file as its first line and leave the old one below, or \
                 name another folder"
            }
            Some(_) => return Ok(()),
        };
        Err(BackupError::Rejected(format!("{}: {reason}", self.path.display())))
    }

    fn contents(&self, hash: &str) -> PathBuf {
        self.path.join("contents").join(hash)
    }

    fn page(&self, hash: [u8; 16]) -> PathBuf {
        let name = HEXLOWER.encode(&hash);
        self.path.join("pages").join(&name[..2]).join(name)
    }

    fn segment(&self, name: &str) -> PathBuf {
        self.path.join("segments").join(name)
    }

    /// Keeps bytes under the name that is their hash. They go under a newer key when all else does, and last: whose keys open the directory has
    /// those of the whole backup.
    fn store_contents(&self, bytes: &[u8], scope: VerificationScope) -> Result<String, BackupError> {
        let hash = hash_of(bytes);
        let path = self.contents(&hash);
        let is_same: &ContentCheck<'_> = &|stored| stored == bytes;
        let size = bytes.len() as u64;
        let is_stored = match scope {
            VerificationScope::All => self.has_file(&path, size, Some(is_same)),
            VerificationScope::Daily(_) => {
                self.has_file(&path, size, None) && self.read(&path).is_ok_and(|stored| is_same(&stored))
            }
        };
        if !is_stored {
            self.write(&path, bytes)?;
        }
        Ok(hash)
    }

    fn read_contents(&self, hash: &str) -> Result<Vec<u8>, BackupError> {
        let path = self.contents(hash);
        let bytes = self.read(&path)?;
        if hash_of(&bytes) == hash {
            Ok(bytes)
        } else {
            Err(BackupError::Corrupt(path.display().to_string()))
        }
    }

    /// Puts a backup's own file in its place; from now on it is one.
    fn write_manifest(&self, manifest: &Manifest) -> Result<String, BackupError> {
        let text =
            serde_json::to_vec_pretty(manifest).map_err(|error| BackupError::Rejected(error.to_string()))?;
        // Small clusters are backed up within a second, and the names alone tell the order.
        let now = jiff::Timestamp::now().strftime("%Y-%m-%dT%H-%M-%S%.3fZ");
        let name = format!("{now}-{}.json", &hash_of(&text)[..16]);
        write_atomically(&self.path.join(&name), &text)?;
        Ok(name)
    }

    /// The backups there are, the oldest first.
    fn backups(&self) -> Result<Vec<String>, BackupError> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(file_error(&self.path))? {
            let name = entry.map_err(file_error(&self.path))?.file_name().to_string_lossy().into_owned();
            if Path::new(&name).extension().is_some_and(|extension| extension == "json") {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn read_manifest(&self, name: &str) -> Result<Manifest, BackupError> {
        let path = self.path.join(name);
        let text = fs::read(&path).map_err(file_error(&path))?;
        let hash = name.strip_suffix(".json").and_then(|stem| stem.rsplit_once('-')).map(|(_, hash)| hash);
        if hash != Some(&hash_of(&text)[..16]) {
            return Err(BackupError::Corrupt(path.display().to_string()));
        }
        let manifest: Manifest = serde_json::from_slice(&text)
            .map_err(|error| BackupError::Rejected(format!("{}: {error}", path.display())))?;
        if manifest.version > VERSION {
            let reason = format!("{name} has version {}; this release knows {VERSION}", manifest.version);
            return Err(BackupError::Rejected(reason));
        }
        Ok(manifest)
    }
}

/// Writes a file whole and durably, or not at all.
fn write_atomically(path: &Path, bytes: &[u8]) -> Result<(), BackupError> {
    let directory = path.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(directory).map_err(file_error(directory))?;
    let temporary_path = path.with_extension("draft");
    let written = File::create(&temporary_path).and_then(|mut file| {
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&temporary_path, path)?;
        File::open(directory)?.sync_all()
    });
    written.map_err(file_error(path))
}

/// What the members of a group are called in the log, for nodes with these configurations, which say where they are reached.
fn peers(configs: &[&Config]) -> fen_raft::Members {
    let address = |config: &Config| config.entry().map(|entry| entry.peer_address).ok();
    let peer = |config: &&Config| Some((config.node_id(), fen_raft::Peer { address: address(config)? }));
    configs.iter().filter_map(peer).collect()
}
