//! The disk abstraction of the storage layer. It has only a few calls, so that tests and the simulator can
//! replace it.
//!
//! Every path is relative to the ledger's directory. Calls block, and the caller manages threads. A sync
//! error is fatal: the caller must stop, because the kernel may have dropped the pages that it failed to
//! write.
//!
//! [`RealDisk`] uses the operating system. [`MemoryDisk`] is deterministic and can simulate crashes, torn
//! writes, a full disk and bit rot on demand. Both follow the same contract, which one test suite checks.

mod blocks;
#[cfg(test)]
mod contract;
mod memory;
mod real;

pub use blocks::{BLOCK_BYTES, BlockAlignedBuffer};
pub use memory::{DiskCallKind, InjectedFault, InjectedFaultEffect, MemoryDisk};
pub use real::{OpenError, RealDisk};

use std::io;
use std::path::Path;
use std::sync::Arc;

/// A directory tree of files.
pub trait Disk: Send + Sync {
    /// Opens a file for reading and writing. Returns `NotFound` if it does not exist.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>>;
    /// Creates an empty file. Returns `AlreadyExists` if it exists.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>>;
    /// Creates a directory and its parents. Succeeds if it already exists.
    fn create_dir(&self, path: &Path) -> io::Result<()>;
    /// Returns the sorted names in a directory.
    fn list(&self, directory: &Path) -> io::Result<Vec<String>>;
    /// Atomically renames `from` to `to`, replacing any existing file.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Removes a file, and succeeds if it does not exist.
    fn remove_if_present(&self, path: &Path) -> io::Result<()> {
        match self.remove(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Makes creations, renames and removals in a directory durable.
    fn sync_dir(&self, directory: &Path) -> io::Result<()>;

    /// Creates or replaces a file, atomically and durably, through the file `draft` in the same directory. Returns the file.
    fn replace(&self, path: &Path, draft: &Path, bytes: &[u8]) -> io::Result<Arc<dyn File>> {
        self.remove_if_present(draft)?;
        let file = self.create(draft)?;
        file.write_at(bytes, 0)?;
        file.sync()?;
        self.rename(draft, path)?;
        self.sync_dir(path.parent().unwrap_or(Path::new("")))?;
        Ok(file)
    }
}

/// An open file with positional reads and writes. It can be shared between threads.
pub trait File: Send + Sync {
    /// Reads exactly `buffer.len()` bytes. Returns `UnexpectedEof` if the file is too short.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    /// Reads the entire file.
    fn read_all(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(self.size()?).map_err(io::Error::other)?];
        self.read_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Like [`File::read_at`], for a single pass over a large amount of uncached data. A disk that supports
    /// direct I/O bypasses the page cache if buffer, length and offset are block-aligned.
    fn read_once_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_at(buffer, offset)
    }
    /// Skips space that was never written, which reads as zeros. Returns the first offset at or after `offset` that may
    /// hold other bytes, or `None` if there is none. A disk that does not track such space returns `offset`.
    fn next_data_offset(&self, offset: u64) -> Option<u64> {
        Some(offset)
    }
    /// Writes all of `buffer`, extending the file if needed. The data is durable only after [`File::sync`].
    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()>;
    /// Makes all completed writes durable.
    fn sync(&self) -> io::Result<()>;
    /// Writes all of `buffer` and makes it durable before returning. The log makes one such call per commit.
    /// A disk that supports direct I/O bypasses the page cache if buffer ([`BlockAlignedBuffer`]), length and offset are
    /// block-aligned. Earlier writes to the same file do not necessarily become durable.
    fn write_durable_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(buffer, offset)?;
        self.sync()
    }
    /// Returns the file's length in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Preallocates space up to `size` bytes, which reads as zeros. Returns `StorageFull` if there is not
    /// enough disk space.
    fn allocate(&self, size: u64) -> io::Result<()>;
}
