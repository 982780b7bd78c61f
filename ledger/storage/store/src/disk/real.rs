//! The operating system's disk: one directory with an exclusive lock.
//!
//! **Invariants.** While a [`RealDisk`] exists, no other process can open the same directory. The lock is an
//! advisory `flock`, so it is released however the process ends. Durable writes bypass the page cache if the
//! file system supports it (`O_DIRECT` with `O_DSYNC`). Otherwise (tmpfs, some overlays) they are ordinary
//! writes followed by `fdatasync`, which is equally durable but slower.

use super::blocks::is_block_aligned;
use super::{Disk, File};
use rustix::fs::{FallocateFlags, FlockOperation, Mode, OFlags, SeekFrom};
use std::fs;
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt as _, FileExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use thiserror::Error;

/// The lock file that marks a directory as in use. It contains the holder's process id, for operators.
const LOCK_FILE_NAME: &str = "LOCK";

/// An error from opening a directory.
#[derive(Debug, Error)]
pub enum OpenError {
    /// The directory is locked by another process, or by another ledger in this process.
    #[error("{directory} is in use by process {holder_pid}: stop it, or choose another directory")]
    Locked {
        /// The directory.
        directory: PathBuf,
        /// The process id that the holder recorded, or "unknown".
        holder_pid: String,
    },
    /// The directory is readable but not writable.
    #[error(
        "{directory} cannot be written ({source}): check its owner and permissions, and how it is mounted"
    )]
    ReadOnly {
        /// The directory.
        directory: PathBuf,
        /// The underlying OS error.
        source: io::Error,
    },
    /// The path exists but is not a directory.
    #[error("{directory} is not a directory: give the path of a directory, new or existing")]
    NotADirectory {
        /// The path.
        directory: PathBuf,
    },
    /// Any other error.
    #[error("{directory} cannot be opened: {source}")]
    Other {
        /// The directory.
        directory: PathBuf,
        /// The underlying OS error.
        source: io::Error,
    },
}

impl OpenError {
    fn from_io(directory: &Path, source: io::Error) -> Self {
        let directory = directory.to_owned();
        let kind = source.kind();
        if matches!(kind, io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem) {
            Self::ReadOnly { directory, source }
        } else if matches!(kind, io::ErrorKind::NotADirectory | io::ErrorKind::AlreadyExists) {
            Self::NotADirectory { directory }
        } else {
            Self::Other { directory, source }
        }
    }
}

/// A disk backed by a file system directory.
#[derive(Debug)]
pub struct RealDisk {
    root: PathBuf,
    /// The lock file, which releases the directory when dropped. `None` for a shared directory.
    lock: Option<fs::File>,
}

impl RealDisk {
    /// Opens a directory, creating it if needed, and locks it until dropped.
    ///
    /// # Errors
    /// Returns an [`OpenError`] if the path is in use, is not writable or is not a directory, or on any other
    /// OS error.
    pub fn open(directory: &Path) -> Result<Self, OpenError> {
        let error = |source| OpenError::from_io(directory, source);
        // No other user may read the ledger. An existing directory keeps its permissions.
        create_and_sync_dirs(directory, 0o700).map_err(error)?;
        let mut lock = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(directory.join(LOCK_FILE_NAME))
            .map_err(error)?;
        match rustix::fs::flock(&lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(rustix::io::Errno::WOULDBLOCK) => {
                let holder = fs::read_to_string(directory.join(LOCK_FILE_NAME)).unwrap_or_default();
                let holder = match holder.trim() {
                    "" => "unknown".to_owned(),
                    id => id.to_owned(),
                };
                return Err(OpenError::Locked { directory: directory.to_owned(), holder_pid: holder });
            }
            Err(errno) => return Err(error(errno.into())),
        }
        lock.set_len(0).and_then(|()| writeln!(lock, "{}", std::process::id())).map_err(error)?;
        let root = directory.canonicalize().map_err(error)?;
        Ok(Self { root, lock: Some(lock) })
    }

    /// Uses a directory that several processes share, such as a mount common to all nodes. It is never locked
    /// or created, and is looked up on every call because it may be temporarily unavailable. Existing files
    /// are opened read-only.
    pub fn for_shared_directory(directory: &Path) -> Self {
        Self { root: directory.to_owned(), lock: None }
    }

    /// Creates a directory and its missing parents so that they survive a power loss. Succeeds if it exists.
    ///
    /// # Errors
    /// Returns an error if a directory cannot be created or synced.
    pub fn create_dir_durably(path: &Path) -> io::Result<()> {
        create_and_sync_dirs(path, 0o777)
    }

    /// Returns the id of the process that last opened a directory, whether or not it still holds the lock.
    /// Useful when waiting for another process.
    pub fn last_lock_holder_pid(directory: &Path) -> Option<u32> {
        fs::read_to_string(directory.join(LOCK_FILE_NAME)).ok()?.trim().parse().ok()
    }

    /// Returns the directory's absolute path.
    pub fn root(&self) -> &Path {
        &self.root
    }

    fn resolve_path(&self, path: &Path) -> PathBuf {
        assert!(path.is_relative(), "a disk's paths are relative to its directory");
        self.root.join(path)
    }
}

impl Drop for RealDisk {
    /// Closing the file would not release the lock while a child process that is being started shares its descriptor.
    fn drop(&mut self) {
        if let Some(lock) = &self.lock {
            let _released_on_close = rustix::fs::flock(lock, FlockOperation::Unlock);
        }
    }
}

impl Disk for RealDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        // Shared files are written once and then only read, possibly by a process without write permission.
        let is_writable = self.lock.is_some();
        let file = fs::OpenOptions::new().read(true).write(is_writable).open(self.resolve_path(path))?;
        Ok(Arc::new(RealFile::new(file)))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let file =
            fs::OpenOptions::new().read(true).write(true).create_new(true).open(self.resolve_path(path))?;
        Ok(Arc::new(RealFile::new(file)))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        // If the mount is missing, creating files here would fill the underlying disk.
        if self.lock.is_none() && !self.root.is_dir() {
            let reason = "it does not exist: mount it or create it";
            return Err(io::Error::new(io::ErrorKind::NotFound, reason));
        }
        Self::create_dir_durably(&self.resolve_path(path))
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for item in fs::read_dir(self.resolve_path(directory))? {
            let name = item?.file_name();
            names.push(name.into_string().map_err(|name| {
                io::Error::new(io::ErrorKind::InvalidData, format!("{} is not UTF-8", name.display()))
            })?);
        }
        names.sort_unstable();
        Ok(names)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(self.resolve_path(from), self.resolve_path(to))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(self.resolve_path(path))
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        fs::File::open(self.resolve_path(directory))?.sync_all()
    }
}

/// Creates a directory and its missing parents with these permissions, and syncs the parent of each new one.
fn create_and_sync_dirs(path: &Path, mode: u32) -> io::Result<()> {
    // The last ancestor of a relative path is empty, which cannot be opened.
    let path = Path::new(".").join(path);
    let missing_count = path.ancestors().take_while(|ancestor| !ancestor.exists()).count();
    fs::DirBuilder::new().recursive(true).mode(mode).create(&path)?;
    path.ancestors().skip(1).take(missing_count).try_for_each(|parent| fs::File::open(parent)?.sync_all())
}

struct RealFile {
    file: fs::File,
    /// A second handle to the file for direct I/O. It is opened on first use, and is `None` if unsupported.
    direct_io_file: OnceLock<Option<fs::File>>,
    /// Whether direct I/O has failed. Some file systems accept the open and then reject the I/O.
    has_direct_io_failed: AtomicBool,
}

impl RealFile {
    fn new(file: fs::File) -> Self {
        Self { file, direct_io_file: OnceLock::new(), has_direct_io_failed: AtomicBool::new(false) }
    }

    /// Returns the direct I/O handle, if it can be used for `buffer` at `offset`.
    fn direct_io_handle(&self, buffer: &[u8], offset: u64) -> Option<&fs::File> {
        if !is_block_aligned(buffer, offset) || self.has_direct_io_failed.load(Ordering::Relaxed) {
            return None;
        }
        // Reopen by descriptor, because the file may have been renamed since it was opened.
        let open = || {
            let path = format!("/proc/self/fd/{}", self.file.as_raw_fd());
            let flags = OFlags::RDWR | OFlags::DIRECT | OFlags::DSYNC | OFlags::CLOEXEC;
            rustix::fs::open(path, flags, Mode::empty()).ok().map(fs::File::from)
        };
        self.direct_io_file.get_or_init(open).as_ref()
    }
}

impl RealFile {
    /// Returns the result of a direct I/O call, or `None` if the file system rejected it. A rejected call had
    /// no effect, and buffered I/O is used from then on.
    fn check_direct_result(&self, result: io::Result<()>) -> Option<io::Result<()>> {
        if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::InvalidInput) {
            self.has_direct_io_failed.store(true, Ordering::Relaxed);
            return None;
        }
        Some(result)
    }
}

impl File for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(buffer, offset)
    }

    fn read_once_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        if let Some(direct) = self.direct_io_handle(buffer, offset)
            && let Some(result) = self.check_direct_result(direct.read_exact_at(buffer, offset))
        {
            return result;
        }
        self.read_at(buffer, offset)
    }

    fn next_data_offset(&self, offset: u64) -> Option<u64> {
        // This moves the file position, which no other method uses.
        match rustix::fs::seek(&self.file, SeekFrom::Data(offset)) {
            Err(rustix::io::Errno::NXIO) => None,
            // After any other error the caller reads the bytes, which also reports a failing disk.
            result => Some(result.unwrap_or(offset)),
        }
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(buffer, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn write_durable_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        if let Some(direct) = self.direct_io_handle(buffer, offset)
            && let Some(result) = self.check_direct_result(direct.write_all_at(buffer, offset))
        {
            return result;
        }
        self.write_at(buffer, offset)?;
        self.sync()
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        if size == 0 {
            return Ok(());
        }
        let reserved = rustix::fs::fallocate(&self.file, FallocateFlags::empty(), 0, size);
        if reserved == Err(rustix::io::Errno::OPNOTSUPP) {
            // Without preallocation, at least set the length. A full disk is then detected on write.
            return if self.size()? < size { self.file.set_len(size) } else { Ok(()) };
        }
        Ok(reserved?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_lock_is_exclusive() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("new/books");
        let disk = RealDisk::open(&path).unwrap();
        let error = RealDisk::open(&path).unwrap_err();
        assert!(
            matches!(&error, OpenError::Locked { holder_pid, .. } if *holder_pid == std::process::id().to_string())
        );
        assert!(error.to_string().contains("in use by process"));
        drop(disk);
        RealDisk::open(&path).unwrap();
    }

    #[test]
    fn an_inherited_descriptor_does_not_keep_the_lock() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let _inherited = disk.lock.as_ref().unwrap().try_clone().unwrap();
        drop(disk);
        RealDisk::open(directory.path()).unwrap();
    }

    #[test]
    fn shared_directory_is_neither_locked_nor_created() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("mount");
        let (one, other) = (RealDisk::for_shared_directory(&path), RealDisk::for_shared_directory(&path));
        assert_eq!(one.create_dir(Path::new("a")).unwrap_err().kind(), io::ErrorKind::NotFound);
        fs::create_dir(&path).unwrap();
        one.create_dir(Path::new("a")).unwrap();
        one.create(Path::new("a/b")).unwrap();
        assert_eq!(other.list(Path::new("a")).unwrap(), ["b"]);
    }

    #[test]
    fn opening_a_file_as_directory_fails() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, b"x").unwrap();
        assert!(matches!(RealDisk::open(&path).unwrap_err(), OpenError::NotADirectory { .. }));
        assert!(matches!(RealDisk::open(&path.join("below")).unwrap_err(), OpenError::NotADirectory { .. }));
    }

    #[test]
    fn unwritable_directory_is_reported_as_read_only() {
        for errno in [rustix::io::Errno::ROFS, rustix::io::Errno::ACCESS] {
            let error = OpenError::from_io(Path::new("books"), errno.into());
            assert!(matches!(error, OpenError::ReadOnly { .. }), "{error}");
        }
    }
}
