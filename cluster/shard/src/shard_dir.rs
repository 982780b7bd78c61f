//! The on-disk layout of a shard: its append-only sealed journal, and its checkpoint, in a directory that a
//! snapshot from another replica can replace atomically.
//!
//! ```text
//! shards/<group>/journal
//! shards/<group>/spill              a scratch file after a split, unlinked while it is open
//! shards/<group>/CURRENT            the number of the checkpoint's directory
//! shards/<group>/<number>/checkpoint
//! ```
//! All replicas have the same journal, so installing a snapshot only adds the missing segments. It is
//! harmless if the journal then extends past the checkpoint, as it does after every restart.

use fen_ledger::spill_file::SpillFile;
use fen_store::checkpoint::PageStore;
use fen_store::disk::Disk;
use fen_store::journal::Journal;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use thiserror::Error;

/// Corruption in a shard directory, which can be repaired with another replica's data. Any other failure to
/// open it (a full or failing disk, permissions, a different release) needs an operator.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct CorruptionError(String);

impl CorruptionError {
    /// Wraps a corruption message in an I/O error.
    pub fn new_io_error(error: impl std::fmt::Display) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, Self(error.to_string()))
    }

    /// Returns whether an I/O error indicates corruption.
    pub fn is_corruption(error: &io::Error) -> bool {
        error.get_ref().and_then(|inner| inner.downcast_ref::<Self>()).is_some()
    }
}

/// The directory of one shard. See the module documentation.
#[derive(Clone)]
pub struct ShardDir {
    disk: Arc<dyn Disk>,
    base_path: PathBuf,
    generation_number: u64,
}

impl ShardDir {
    /// Opens or creates the directory of one shard.
    pub fn open(disk: Arc<dyn Disk>, base_path: PathBuf) -> io::Result<Self> {
        disk.create_dir(&base_path)?;
        let mut shard_dir = Self { disk, base_path, generation_number: 0 };
        match shard_dir.disk.open(&shard_dir.base_path.join("CURRENT")) {
            Ok(file) => {
                let mut bytes = [0; 8];
                file.read_at(&mut bytes, 0)?;
                shard_dir.generation_number = u64::from_le_bytes(bytes);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(shard_dir)
    }

    /// Returns the disk that all paths refer to.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// Returns the directory's path on its disk.
    pub fn path(&self) -> &Path {
        &self.base_path
    }

    /// Returns an empty checkpoint directory next to the active one. The journal is shared.
    pub fn next_checkpoint_dir(&self) -> io::Result<Self> {
        let next = Self { generation_number: self.generation_number + 1, ..self.clone() };
        // An earlier attempt may have been interrupted.
        next.clear()?;
        Ok(next)
    }

    /// Makes this directory the active one and clears the previous one.
    pub fn activate(&self, previous: &Self) -> io::Result<()> {
        let draft = self.base_path.join("CURRENT.draft");
        self.disk.replace(&self.base_path.join("CURRENT"), &draft, &self.generation_number.to_le_bytes())?;
        previous.clear()
    }

    fn checkpoint_dir(&self) -> PathBuf {
        self.base_path.join(self.generation_number.to_string()).join("checkpoint")
    }

    /// Opens the checkpoint store.
    pub fn open_checkpoint_store(&self) -> io::Result<PageStore> {
        let dir = self.checkpoint_dir();
        self.disk.create_dir(&dir)?;
        PageStore::open(self.disk.clone(), &dir).map_err(|error| {
            if error.is_corruption() { CorruptionError::new_io_error(error) } else { io::Error::other(error) }
        })
    }

    /// Returns a new scratch file for the records of customers that have moved to another shard.
    pub(crate) fn new_spill_file(&self) -> SpillFile {
        SpillFile::new(self.disk.clone(), self.base_path.join("spill"))
    }

    /// Opens the sealed journal.
    pub fn open_journal(&self) -> io::Result<Journal> {
        Journal::open(self.disk.clone(), &self.base_path.join("journal")).map_err(|error| {
            if error.is_corruption() { CorruptionError::new_io_error(error) } else { io::Error::other(error) }
        })
    }

    /// Removes the checkpoint's files, leaving the empty directory.
    fn clear(&self) -> io::Result<()> {
        let dir = self.checkpoint_dir();
        self.disk.create_dir(&dir)?;
        for file in self.disk.list(&dir)? {
            self.disk.remove_if_present(&dir.join(file))?;
        }
        Ok(())
    }
}
