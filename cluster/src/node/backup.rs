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

mod damage;
mod fetch;
mod restore;
mod span;
#[cfg(test)]
mod tests;
mod until;

pub use fen_encryption::Keys;
use fen_encryption::keys;
pub use fetch::{SnapshotSource, Taken, take, take_checked};
pub use restore::{Restored, follow, is_half_restored, restore, restore_until};
pub use span::{RestorableSpan, span};
pub use until::Moment;

use crate::config::Config;
use damage::Turn;
use data_encoding::HEXLOWER;
use fen_api::ClientFault;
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
pub enum BackupFault {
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
    Damaged(String),
    /// What was asked for cannot be done; the words say what can.
    #[error("{0}")]
    Refused(String),
    /// The cluster does not answer.
    #[error(transparent)]
    Client(#[from] ClientFault),
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> BackupFault {
    let path = path.display().to_string();
    move |source| BackupFault::File { path, source }
}

/// Whether a file that was read is the one that is asked for.
type IsSound<'a> = dyn Fn(&[u8]) -> bool + 'a;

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
pub type BackupWatch<'a> = dyn Fn(Progress) + Sync + 'a;

fn hash_of(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// A folder of backups, and the keys under which they lie there, if they do.
#[derive(Clone, Debug)]
pub struct Folder {
    path: PathBuf,
    keys: Option<Arc<Keys>>,
}

impl From<&Path> for Folder {
    fn from(path: &Path) -> Self {
        Self { path: path.to_owned(), keys: None }
    }
}

impl From<&PathBuf> for Folder {
    fn from(path: &PathBuf) -> Self {
        Self::from(path.as_path())
    }
}

impl Folder {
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
    fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), BackupFault> {
        match &self.keys {
            None => write_whole(path, bytes),
            Some(keys) => {
                let sealed = keys.seal(&Self::name(path), bytes);
                write_whole(path, &sealed.map_err(BackupFault::Refused)?)
            }
        }
    }

    /// What was put there.
    fn read(&self, path: &Path) -> Result<Vec<u8>, BackupFault> {
        let bytes = fs::read(path).map_err(at(path))?;
        if !keys::is_sealed(&bytes) {
            return Ok(bytes);
        }
        let refused = |reason: String| BackupFault::Refused(format!("{}: {reason}", path.display()));
        let keys = self
            .keys
            .as_ref()
            .ok_or_else(|| refused("it is encrypted: name the key with --key".to_owned()))?;
        keys.open(&Self::name(path), bytes).map_err(refused)
    }

    /// Whether a file of this length lies there as it is to; read where `is_sound` is asked, and then also under the newest key.
    fn has(&self, path: &Path, size: u64, is_sound: Option<&IsSound<'_>>) -> bool {
        let sealed = size + self.keys.as_ref().map_or(0, |_| keys::SEAL_BYTES);
        let is_newest = || match &self.keys {
            Some(keys) => fs::read(path).is_ok_and(|bytes| keys.is_newest(&bytes)),
            None => true,
        };
        let sounds = |is_sound: &dyn Fn(&[u8]) -> bool| {
            is_newest() && self.read(path).is_ok_and(|bytes| is_sound(&bytes))
        };
        fs::metadata(path).is_ok_and(|file| file.len() == sealed)
            && is_sound.map_or_else(|| self.has_key_of(path), sounds)
    }

    /// Whether the key is among these under which a file lies: else nobody could restore a backup that counts on it.
    fn has_key_of(&self, path: &Path) -> bool {
        let Some(keys) = &self.keys else { return true };
        let mut head = Vec::new();
        let read = File::open(path).and_then(|file| file.take(keys::SEAL_BYTES).read_to_end(&mut head));
        read.is_ok() && keys.open(&Self::name(path), head).err().as_deref() != Some(keys::NOT_GIVEN)
    }

    /// One folder does not hold backups that need a key beside new ones that do not, or that need another one: they share files.
    fn refuse_to_mix(&self) -> Result<(), BackupFault> {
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
        Err(BackupFault::Refused(format!("{}: {reason}", self.path.display())))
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
    fn keep_contents(&self, bytes: &[u8], turn: Turn) -> Result<String, BackupFault> {
        let hash = hash_of(bytes);
        let path = self.contents(&hash);
        let is_same: &IsSound<'_> = &|kept| kept == bytes;
        let size = bytes.len() as u64;
        let is_kept = match turn {
            Turn::All => self.has(&path, size, Some(is_same)),
            Turn::OfDay(_) => {
                self.has(&path, size, None) && self.read(&path).is_ok_and(|kept| is_same(&kept))
            }
        };
        if !is_kept {
            self.write(&path, bytes)?;
        }
        Ok(hash)
    }

    fn read_contents(&self, hash: &str) -> Result<Vec<u8>, BackupFault> {
        let path = self.contents(hash);
        let bytes = self.read(&path)?;
        if hash_of(&bytes) == hash {
            Ok(bytes)
        } else {
            Err(BackupFault::Damaged(path.display().to_string()))
        }
    }

    /// Puts a backup's own file in its place; from now on it is one.
    fn conclude(&self, manifest: &Manifest) -> Result<String, BackupFault> {
        let text =
            serde_json::to_vec_pretty(manifest).map_err(|fault| BackupFault::Refused(fault.to_string()))?;
        // Small clusters are backed up within a second, and the names alone tell the order.
        let now = jiff::Timestamp::now().strftime("%Y-%m-%dT%H-%M-%S%.3fZ");
        let name = format!("{now}-{}.json", &hash_of(&text)[..16]);
        write_whole(&self.path.join(&name), &text)?;
        Ok(name)
    }

    /// The backups there are, the oldest first.
    fn backups(&self) -> Result<Vec<String>, BackupFault> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(at(&self.path))? {
            let name = entry.map_err(at(&self.path))?.file_name().to_string_lossy().into_owned();
            if Path::new(&name).extension().is_some_and(|extension| extension == "json") {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn read_manifest(&self, name: &str) -> Result<Manifest, BackupFault> {
        let path = self.path.join(name);
        let text = fs::read(&path).map_err(at(&path))?;
        let hash = name.strip_suffix(".json").and_then(|stem| stem.rsplit_once('-')).map(|(_, hash)| hash);
        if hash != Some(&hash_of(&text)[..16]) {
            return Err(BackupFault::Damaged(path.display().to_string()));
        }
        let manifest: Manifest = serde_json::from_slice(&text)
            .map_err(|fault| BackupFault::Refused(format!("{}: {fault}", path.display())))?;
        if manifest.version > VERSION {
            let reason = format!("{name} has version {}; this release knows {VERSION}", manifest.version);
            return Err(BackupFault::Refused(reason));
        }
        Ok(manifest)
    }
}

/// Writes a file whole and durably, or not at all.
fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), BackupFault> {
    let folder = path.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(folder).map_err(at(folder))?;
    let draft = path.with_extension("draft");
    let written = File::create(&draft).and_then(|mut file| {
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(&draft, path)?;
        File::open(folder)?.sync_all()
    });
    written.map_err(at(path))
}

/// What the members of a group are called in the log, for nodes with these configurations, which say where they are reached.
fn peers(configs: &[&Config]) -> fen_raft::Members {
    let address = |config: &Config| config.entry().map(|entry| entry.peer_address).ok();
    let peer = |config: &&Config| Some((config.node_id(), fen_raft::Peer { address: address(config)? }));
    configs.iter().filter_map(peer).collect()
}
