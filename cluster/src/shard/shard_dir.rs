//! Where a shard's books lie on disk: its sealed journal, which only ever grows, and its checkpoint, in a folder that an
//! snapshot from another member can take the place of, all at once.
//!
//! ```text
//! shards/<group>/journal
//! shards/<group>/CURRENT            the number of the checkpoint's folder
//! shards/<group>/<number>/checkpoint
//! ```
//! All members have the same journal, so a snapshot adds to it what is lacking. That it then reaches further than the
//! checkpoint does no harm: so it is after every restart.

use fen_store::checkpoint::PageStore;
use fen_store::disk::Disk;
use fen_store::journal::Journal;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;

/// Bytes in a vault are not what was written: books of another member may take their place. Everything else that
/// keeps a vault from being opened (a full or failing disk, rights, another release) is for the operator.
#[derive(Debug, Error)]
#[error("{0}")]
pub struct CorruptionError(String);

impl CorruptionError {
    /// As an error of the operating system's kind.
    pub fn error(error: impl std::fmt::Display) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, Self(error.to_string()))
    }

    /// Whether an error is damage.
    pub fn is_corruption(error: &io::Error) -> bool {
        error.get_ref().and_then(|inner| inner.downcast_ref::<Self>()).is_some()
    }
}

/// See the module.
#[derive(Clone)]
pub struct ShardDir {
    disk: Arc<dyn Disk>,
    base: PathBuf,
    number: u64,
}

impl ShardDir {
    /// Opens the folder of one shard, or begins it.
    pub fn open(disk: Arc<dyn Disk>, base: PathBuf) -> io::Result<Self> {
        disk.create_dir(&base)?;
        let mut shard_dir = Self { disk, base, number: 0 };
        match shard_dir.disk.open(&shard_dir.base.join("CURRENT")) {
            Ok(file) => {
                let mut bytes = [0; 8];
                file.read_at(&mut bytes, 0)?;
                shard_dir.number = u64::from_le_bytes(bytes);
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(shard_dir)
    }

    /// The disk that all paths are on.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// An empty folder beside the one in force; the journal is shared.
    pub fn successor(&self) -> io::Result<Self> {
        let next = Self { number: self.number + 1, ..self.clone() };
        // An earlier attempt may have stopped half-way.
        next.clear()?;
        Ok(next)
    }

    /// Puts this folder in force and clears the one before.
    pub fn activate(&self, previous: &Self) -> io::Result<()> {
        let draft = self.base.join("CURRENT.draft");
        match self.disk.remove(&draft) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let file = self.disk.create(&draft)?;
        file.write_at(&self.number.to_le_bytes(), 0)?;
        file.sync()?;
        self.disk.rename(&draft, &self.base.join("CURRENT"))?;
        self.disk.sync_dir(&self.base)?;
        previous.clear()
    }

    fn checkpoint_dir(&self) -> PathBuf {
        self.base.join(self.number.to_string()).join("checkpoint")
    }

    /// The checkpoint.
    pub fn store(&self) -> io::Result<PageStore> {
        let dir = self.checkpoint_dir();
        self.disk.create_dir(&dir)?;
        PageStore::open(self.disk.clone(), &dir)
            .map_err(|error| if error.is_corruption() { CorruptionError::error(error) } else { io::Error::other(error) })
    }

    /// The sealed journal.
    pub fn journal(&self) -> io::Result<Journal> {
        Journal::open(self.disk.clone(), &self.base.join("journal"))
            .map_err(|error| if error.is_corruption() { CorruptionError::error(error) } else { io::Error::other(error) })
    }

    /// Removes the checkpoint's files; the empty folder stays.
    fn clear(&self) -> io::Result<()> {
        let dir = self.checkpoint_dir();
        self.disk.create_dir(&dir)?;
        for file in self.disk.list(&dir)? {
            match self.disk.remove(&dir.join(file)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }
}
