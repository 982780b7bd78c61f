//! The log archive as a disk. Its files are written whole and never modified, so each maps to one object.
//!
//! | the caller | in a directory | in a bucket |
//! |---|---|---|
//! | writes `draft-N` and renames it | the same, with encrypted content | one `PUT` |
//! | creates any other file and syncs it | an exclusive create | one `PUT` with `If-None-Match: *` |
//!
//! Encryption binds a file to its path in the archive. A file that fails authentication reads as empty, which every
//! reader treats as corrupt. A missing key is an I/O error instead, so that no node appends to an archive that it cannot
//! read. A directory may still hold unencrypted files from before it had a key; a bucket may not.

use crate::bucket::Bucket;
use crate::memory_file::{BufferedFile, TemporaryFiles};
use crate::url::open_bucket;
use crate::{invalid_input, is_url, missing_key_error};
use fen_encryption::Keys;
use fen_encryption::keys::{ENCRYPTION_OVERHEAD_BYTES, has_encryption_header};
use fen_store::disk::{Disk, File, RealDisk};
use fen_store::log_archive::{self, ArchiveError};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Opens the log archive at a location, with the backup key. Does not access the location.
pub fn open_archive(location: &Path, keys: Option<Keys>) -> io::Result<Arc<dyn Disk>> {
    let backend = if is_url(location) {
        let bucket = open_bucket(location)?;
        keys.as_ref().ok_or_else(missing_key_error)?;
        ArchiveBackend::Bucket(bucket)
    } else {
        ArchiveBackend::Directory(Arc::new(RealDisk::for_shared_directory(location)))
    };
    Ok(Arc::new(ArchiveDisk::new(backend, keys)))
}

/// Writes a file only if it does not exist. Of several concurrent callers, all but one get `AlreadyExists`.
pub fn create_exclusive(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    disk.create(path)?.write_durable_at(bytes, 0)?;
    match disk.sync_dir(path.parent().unwrap_or(Path::new(""))) {
        // Some network file systems cannot sync a directory.
        Err(error) if matches!(error.kind(), io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput) => {
            Ok(())
        }
        synced => synced,
    }
}

#[derive(Clone)]
pub(crate) enum ArchiveBackend {
    Directory(Arc<dyn Disk>),
    Bucket(Arc<dyn Bucket>),
}

pub(crate) struct ArchiveDisk {
    backend: ArchiveBackend,
    keys: Option<Arc<Keys>>,
    temporary_files: TemporaryFiles,
    /// The directories that were created in a bucket, which stores no empty ones.
    created_directories: Mutex<BTreeSet<PathBuf>>,
}

/// Returns the writer's number if the path is that of a temporary file.
fn parse_writer_number(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_prefix("draft-")?.parse().ok()
}

fn seal(keys: Option<&Keys>, path: &Path, bytes: &[u8]) -> io::Result<Vec<u8>> {
    match keys {
        Some(keys) => keys.seal(&path.to_string_lossy(), bytes).map_err(io::Error::other),
        None => Ok(bytes.to_vec()),
    }
}

fn starts_with_encryption_header(file: &dyn File) -> io::Result<bool> {
    if file.size()? < ENCRYPTION_OVERHEAD_BYTES {
        return Ok(false);
    }
    let mut header = vec![0; usize::try_from(ENCRYPTION_OVERHEAD_BYTES).map_err(io::Error::other)?];
    file.read_at(&mut header, 0)?;
    Ok(has_encryption_header(&header))
}

impl ArchiveDisk {
    pub(crate) fn new(backend: ArchiveBackend, keys: Option<Keys>) -> Self {
        Self {
            backend,
            keys: keys.map(Arc::new),
            temporary_files: TemporaryFiles::default(),
            created_directories: Mutex::default(),
        }
    }

    fn decrypt(&self, path: &Path, stored: Vec<u8>) -> io::Result<Vec<u8>> {
        if !has_encryption_header(&stored) {
            return Ok(Vec::new());
        }
        let keys = self
            .keys
            .as_ref()
            .filter(|keys| !keys.lacks_key_for(&stored))
            .ok_or_else(|| invalid_input("the file is encrypted with a backup key that was not given"))?;
        Ok(keys.open(&path.to_string_lossy(), stored).unwrap_or_default())
    }
}

impl Disk for ArchiveDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let stored = match &self.backend {
            ArchiveBackend::Directory(disk) => {
                let file = disk.open(path)?;
                if !starts_with_encryption_header(&*file)? {
                    return Ok(file);
                }
                file.read_all()?
            }
            ArchiveBackend::Bucket(bucket) => bucket.get(path)?,
        };
        Ok(Arc::new(BufferedFile::from_bytes(self.decrypt(path, stored)?)))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        if let (ArchiveBackend::Directory(disk), None) = (&self.backend, &self.keys) {
            return disk.create(path);
        }
        if parse_writer_number(path).is_some() {
            return Ok(self.temporary_files.create(path));
        }
        let (backend, keys, path) = (self.backend.clone(), self.keys.clone(), path.to_owned());
        Ok(Arc::new(BufferedFile::with_commit(Box::new(move |bytes| {
            let sealed = seal(keys.as_deref(), &path, bytes)?;
            match &backend {
                ArchiveBackend::Directory(disk) => create_exclusive(&**disk, &path, &sealed),
                ArchiveBackend::Bucket(bucket) => bucket.put_if_absent(&path, &sealed),
            }
        }))))
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        match &self.backend {
            ArchiveBackend::Directory(disk) => disk.create_dir(path),
            ArchiveBackend::Bucket(_) => {
                self.created_directories.lock().insert(path.to_owned());
                Ok(())
            }
        }
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        let names = match &self.backend {
            ArchiveBackend::Directory(disk) => return disk.list(directory),
            ArchiveBackend::Bucket(bucket) => bucket.list(directory)?,
        };
        if names.is_empty() && !self.created_directories.lock().contains(directory) {
            return Err(io::Error::new(
                io::ErrorKind::NotFound,
                "the bucket has no objects with this prefix",
            ));
        }
        Ok(names)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if let (ArchiveBackend::Directory(disk), None) = (&self.backend, &self.keys) {
            return disk.rename(from, to);
        }
        let draft = self.temporary_files.take(from).ok_or(io::ErrorKind::NotFound)?;
        let sealed = seal(self.keys.as_deref(), to, &draft.lock_bytes())?;
        match &self.backend {
            ArchiveBackend::Directory(disk) => {
                match log_archive::write_file_atomically(
                    &**disk,
                    to,
                    &sealed,
                    parse_writer_number(from).unwrap_or(0),
                ) {
                    Ok(()) => Ok(()),
                    Err(ArchiveError::Io { source, .. }) => Err(source),
                    Err(error) => Err(io::Error::other(error.to_string())),
                }
            }
            ArchiveBackend::Bucket(bucket) => bucket.put(to, &sealed),
        }
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        if self.temporary_files.take(path).is_some() {
            return Ok(());
        }
        match &self.backend {
            ArchiveBackend::Directory(disk) => disk.remove(path),
            ArchiveBackend::Bucket(_) if parse_writer_number(path).is_some() => Ok(()),
            ArchiveBackend::Bucket(bucket) => bucket.remove(path),
        }
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        match (&self.backend, &self.keys) {
            (ArchiveBackend::Directory(disk), None) => disk.sync_dir(directory),
            // The rename or the sync has made the file durable.
            (ArchiveBackend::Directory(_), Some(_)) | (ArchiveBackend::Bucket(_), _) => Ok(()),
        }
    }
}
