//! Empty segment files in reserve: released ones for another life, and new ones written with zeros ahead of need.
//!
//! Overwriting space that was written before is several times faster than first writes to reserved space, because
//! the file system need not note each piece as written. So new files are filled in the background (by a thread
//! beside the log's), and the log makes one itself, reserved but unwritten, only when it finds none.

use super::{WalError, WalOptions};
use crate::background::{WRITE_CHUNK_BYTES, write_with_pauses};
use crate::disk::{Blocks, Disk, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const PREFIX: &str = "spare-";

/// The reserve of a log, shared with it; any thread may fill it.
pub struct Spares {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    options: WalOptions,
    pool: Mutex<Pool>,
}

struct Pool {
    ready: Vec<Spare>,
    /// The number in the next spare's name.
    next: u64,
}

/// A file of the right size with nothing of worth in it.
pub(super) struct Spare {
    pub(super) name: String,
    pub(super) file: Arc<dyn File>,
    pub(super) space: Space,
}

/// Whether a spare's space was written before, or only belongs to it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Space {
    Reserved,
    Written,
}

impl Spares {
    /// Takes up what an earlier run has left among `names`.
    pub(super) fn open(
        disk: &Arc<dyn Disk>,
        directory: &Path,
        options: &WalOptions,
        names: &[String],
    ) -> Result<Self, WalError> {
        let (mut ready, mut next) = (Vec::new(), 0);
        for name in names {
            let Some(number) = name.strip_prefix(PREFIX).and_then(|number| number.parse::<u64>().ok()) else {
                continue;
            };
            next = next.max(number.saturating_add(1));
            let path = directory.join(name);
            let file = disk.open(&path).map_err(WalError::disk(name, "opening"))?;
            let size = file.size().map_err(WalError::disk(name, "opening"))?;
            if size == options.segment_bytes && ready.len() < options.spares_max {
                ready.push(Spare { name: name.clone(), file, space: Space::Reserved });
            } else {
                disk.remove(&path).map_err(WalError::disk(name, "removing"))?;
            }
        }
        let pool = Mutex::new(Pool { ready, next });
        Ok(Self { disk: Arc::clone(disk), directory: directory.to_owned(), options: *options, pool })
    }

    fn pool(&self) -> MutexGuard<'_, Pool> {
        // No one panics while holding it.
        self.pool.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many files are in reserve.
    pub fn count(&self) -> usize {
        self.pool().ready.len()
    }

    /// Makes new files until [`WalOptions::spares_min`] are in reserve, and says how many it made. Best called from a
    /// thread of its own after each new segment; a fault here leaves the log as it is.
    pub fn fill(&self) -> Result<usize, WalError> {
        let mut created = 0;
        while self.count() < self.options.spares_min {
            let spare = self.create(Space::Written)?;
            self.pool().ready.push(spare);
            created += 1;
        }
        Ok(created)
    }

    /// Sees to it that there is one in reserve, its space taken and not written yet: what is on its way when the disk
    /// turns out to be full still has room then.
    ///
    /// # Errors
    /// [`WalFault::Full`] where there is no room for it; the log is as it was.
    pub fn ensure_one(&self) -> Result<(), WalError> {
        if self.count() == 0 {
            let spare = self.create(Space::Reserved)?;
            self.pool().ready.push(spare);
        }
        Ok(())
    }

    /// One file, made on the spot if there is none.
    pub(super) fn take(&self) -> Result<Spare, WalError> {
        let ready = self.pool().ready.pop();
        match ready {
            Some(spare) => Ok(spare),
            None => self.create(Space::Reserved),
        }
    }

    /// Gives a file back that was taken and not used.
    pub(super) fn put(&self, spare: Spare) {
        self.pool().ready.push(spare);
    }

    /// Takes a released segment into the reserve, or removes it if there are enough. The caller syncs the directory.
    pub(super) fn recycle(&self, name: &str, file: Arc<dyn File>) -> Result<(), WalError> {
        let path = self.directory.join(name);
        let right_size = file.size().is_ok_and(|size| size == self.options.segment_bytes);
        if !right_size || self.count() >= self.options.spares_max {
            return self.disk.remove(&path).map_err(WalError::disk(name, "removing"));
        }
        let spare = Spare { name: self.new_name(), file, space: Space::Written };
        let renamed = self.disk.rename(&path, &self.directory.join(&spare.name));
        renamed.map_err(WalError::disk(name, "renaming"))?;
        self.put(spare);
        Ok(())
    }

    fn new_name(&self) -> String {
        let mut pool = self.pool();
        let name = format!("{PREFIX}{:06}", pool.next);
        pool.next += 1;
        name
    }

    fn create(&self, space: Space) -> Result<Spare, WalError> {
        let name = self.new_name();
        let path = self.directory.join(&name);
        let created = self.disk.create(&path).and_then(|file| {
            file.allocate(self.options.segment_bytes)?;
            if space == Space::Written {
                self.write_zeros(file.as_ref())?;
            }
            file.sync()?;
            Ok(file)
        });
        created.map(|file| Spare { name: name.clone(), file, space }).map_err(|source| {
            // Half a file is of no use; if it cannot be removed either, the next opening does it.
            let _ = self.disk.remove(&path);
            if matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                return WalError::Full { bytes: self.options.segment_bytes, source };
            }
            WalError::Disk { file: name, operation: "making", source }
        })
    }

    /// Without haste, as long as there is another file in reserve.
    fn write_zeros(&self, file: &dyn File) -> io::Result<()> {
        let (zeros, size) = (Blocks::zeroed(WRITE_CHUNK_BYTES), self.options.segment_bytes);
        let mut offset = 0;
        while offset < size {
            let remaining = usize::try_from(size - offset).unwrap_or(usize::MAX);
            let chunk = &zeros.as_slice()[..zeros.len().min(remaining)];
            let write = || file.write_durable_at(chunk, offset);
            if self.count() > 0 { write_with_pauses(write) } else { write() }?;
            offset += chunk.len() as u64;
        }
        Ok(())
    }
}
