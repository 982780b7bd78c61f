//! A pool of spare segment files: released segments for reuse, and new files zero-filled in advance.
//!
//! Overwriting previously written space is several times faster than first writes to preallocated space,
//! because the file system does not have to mark each extent as written. New files are therefore zero-filled
//! by a background thread. The log creates a preallocated but unwritten file itself only if the pool is
//! empty.

use super::{WalError, WalOptions};
use crate::background::{WRITE_CHUNK_BYTES, write_throttled};
use crate::disk::{BlockAlignedBuffer, Disk, File};
use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const SPARE_NAME_PREFIX: &str = "spare-";

/// The pool of spare files, shared with the log. Any thread can fill it.
pub struct SpareFilePool {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    options: WalOptions,
    pool: Mutex<SparePoolState>,
}

struct SparePoolState {
    ready_files: Vec<SpareFile>,
    /// The number for the next spare's name.
    next_file_number: u64,
}

/// A file of the segment size whose content can be overwritten.
pub(super) struct SpareFile {
    pub(super) name: String,
    pub(super) file: Arc<dyn File>,
    pub(super) allocation: SpaceAllocation,
}

/// Whether a spare's space has been written before or is only preallocated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SpaceAllocation {
    Preallocated,
    Written,
}

impl SpareFilePool {
    /// Adopts the spare files among `names` that an earlier run left behind.
    pub(super) fn open(
        disk: &Arc<dyn Disk>,
        directory: &Path,
        options: &WalOptions,
        names: &[String],
    ) -> Result<Self, WalError> {
        let (mut ready_files, mut next_file_number) = (Vec::new(), 0);
        for name in names {
            let Some(number) =
                name.strip_prefix(SPARE_NAME_PREFIX).and_then(|number| number.parse::<u64>().ok())
            else {
                continue;
            };
            next_file_number = next_file_number.max(number.saturating_add(1));
            let path = directory.join(name);
            let file = disk.open(&path).map_err(WalError::io_error_mapper(name, "opening"))?;
            let size = file.size().map_err(WalError::io_error_mapper(name, "opening"))?;
            if size == options.segment_bytes && ready_files.len() < options.spare_segments_max {
                ready_files.push(SpareFile {
                    name: name.clone(),
                    file,
                    allocation: SpaceAllocation::Preallocated,
                });
            } else {
                disk.remove(&path).map_err(WalError::io_error_mapper(name, "removing"))?;
            }
        }
        let pool = Mutex::new(SparePoolState { ready_files, next_file_number });
        Ok(Self { disk: Arc::clone(disk), directory: directory.to_owned(), options: *options, pool })
    }

    fn lock_pool(&self) -> MutexGuard<'_, SparePoolState> {
        // No thread panics while holding the lock.
        self.pool.lock()
    }

    /// Returns the number of spare files.
    pub fn spare_file_count(&self) -> usize {
        self.lock_pool().ready_files.len()
    }

    /// Creates files until the pool has [`WalOptions::spare_segments_min`], and returns the number created. Call it
    /// from a separate thread after each new segment. An error here does not affect the log.
    pub fn replenish(&self) -> Result<usize, WalError> {
        let mut created = 0;
        while self.spare_file_count() < self.options.spare_segments_min {
            let spare = self.create(SpaceAllocation::Written)?;
            self.lock_pool().ready_files.push(spare);
            created += 1;
        }
        Ok(created)
    }

    /// Ensures that the pool has at least one file, preallocated but not yet written, so that in-flight
    /// writes still have space if the disk fills up.
    ///
    /// # Errors
    /// Returns [`WalError::DiskFull`] if there is no disk space for the file. The log is unchanged.
    pub fn ensure_spare_file(&self) -> Result<(), WalError> {
        if self.spare_file_count() == 0 {
            let spare = self.create(SpaceAllocation::Preallocated)?;
            self.lock_pool().ready_files.push(spare);
        }
        Ok(())
    }

    /// Takes a file from the pool, or creates one if the pool is empty.
    pub(super) fn take_or_create(&self) -> Result<SpareFile, WalError> {
        let ready = self.lock_pool().ready_files.pop();
        match ready {
            Some(spare) => Ok(spare),
            None => self.create(SpaceAllocation::Preallocated),
        }
    }

    /// Returns an unused file to the pool.
    pub(super) fn return_spare_file(&self, spare: SpareFile) {
        self.lock_pool().ready_files.push(spare);
    }

    /// Adds a released segment to the pool, or removes it if the pool is full. The caller syncs the
    /// directory.
    pub(super) fn recycle_segment(&self, name: &str, file: Arc<dyn File>) -> Result<(), WalError> {
        let path = self.directory.join(name);
        let right_size = file.size().is_ok_and(|size| size == self.options.segment_bytes);
        if !right_size || self.spare_file_count() >= self.options.spare_segments_max {
            return self.disk.remove(&path).map_err(WalError::io_error_mapper(name, "removing"));
        }
        let spare = SpareFile { name: self.next_spare_name(), file, allocation: SpaceAllocation::Written };
        let renamed = self.disk.rename(&path, &self.directory.join(&spare.name));
        renamed.map_err(WalError::io_error_mapper(name, "renaming"))?;
        self.return_spare_file(spare);
        Ok(())
    }

    fn next_spare_name(&self) -> String {
        let mut pool = self.lock_pool();
        let name = format!("{SPARE_NAME_PREFIX}{:06}", pool.next_file_number);
        pool.next_file_number += 1;
        name
    }

    fn create(&self, allocation: SpaceAllocation) -> Result<SpareFile, WalError> {
        let name = self.next_spare_name();
        let path = self.directory.join(&name);
        let created = self.disk.create(&path).and_then(|file| {
            file.allocate(self.options.segment_bytes)?;
            if allocation == SpaceAllocation::Written {
                self.write_zeros(file.as_ref())?;
            }
            file.sync()?;
            Ok(file)
        });
        created.map(|file| SpareFile { name: name.clone(), file, allocation }).map_err(|source| {
            // A partial file is useless. If it cannot be removed now, the next open removes it.
            let _ = self.disk.remove(&path);
            if matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                return WalError::DiskFull { bytes: self.options.segment_bytes, source };
            }
            WalError::Disk { file: name, operation: "making", source }
        })
    }

    /// Zero-fills a file. The writes are throttled as long as the pool has another file.
    fn write_zeros(&self, file: &dyn File) -> io::Result<()> {
        let (zeros, size) = (BlockAlignedBuffer::zeroed(WRITE_CHUNK_BYTES), self.options.segment_bytes);
        let mut offset = 0;
        while offset < size {
            let remaining = usize::try_from(size - offset).unwrap_or(usize::MAX);
            let chunk = &zeros.as_slice()[..zeros.len().min(remaining)];
            let write = || file.write_durable_at(chunk, offset);
            if self.spare_file_count() > 0 { write_throttled(write) } else { write() }?;
            offset += chunk.len() as u64;
        }
        Ok(())
    }
}
