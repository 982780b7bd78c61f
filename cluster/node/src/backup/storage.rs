//! The files of a backup directory, on a file system or in a bucket.

use super::{BackupError, file_error, rejection_error};
use fen_objects::Bucket;
use fen_store::disk::RealDisk;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The storage of a backup directory. Paths include the directory or URL, so that errors can name them.
#[derive(Clone)]
pub(super) struct BackupStorage {
    root: PathBuf,
    /// For a URL: the bucket, or the reason why it cannot be opened.
    bucket: Option<Result<Arc<dyn Bucket>, Arc<io::Error>>>,
}

impl std::fmt::Debug for BackupStorage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "BackupStorage({})", self.root.display())
    }
}

impl BackupStorage {
    pub(super) fn from_root(root: &Path) -> Self {
        let open = || fen_objects::open_bucket(root).map_err(Arc::new);
        Self { root: root.to_owned(), bucket: fen_objects::is_url(root).then(open) }
    }

    /// Returns the bucket and the path within it, or `None` for a file system.
    fn bucket_and_path<'a>(&'a self, path: &'a Path) -> io::Result<Option<(&'a dyn Bucket, &'a Path)>> {
        match &self.bucket {
            None => Ok(None),
            Some(Ok(bucket)) => {
                Ok(Some((&**bucket, path.strip_prefix(&self.root).map_err(io::Error::other)?)))
            }
            Some(Err(reason)) => Err(io::Error::other(reason.clone())),
        }
    }

    /// Checks that backups can be written here safely, and creates the directory.
    pub(super) fn prepare_for_writing(&self, is_encrypted: bool) -> Result<(), BackupError> {
        if self.bucket.is_none() {
            fen_objects::reject_mounted_bucket(&self.root).map_err(rejection_error)?;
            return RealDisk::create_dir_durably(&self.root).map_err(file_error(&self.root));
        }
        if is_encrypted {
            return Ok(());
        }
        let url = self.root.display();
        Err(BackupError::InvalidRequest(format!(
            "{url}: a backup in a bucket must be encrypted: specify the key with --key"
        )))
    }

    pub(super) fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.bucket_and_path(path)?.map_or_else(|| fs::read(path), |(bucket, key)| bucket.get(key))
    }

    /// Reads the start of a file that has at least this many bytes.
    pub(super) fn read_file_prefix(&self, path: &Path, bytes: u64) -> io::Result<Vec<u8>> {
        if let Some((bucket, key)) = self.bucket_and_path(path)? {
            return bucket.get_range(key, 0..bytes);
        }
        let mut start = Vec::new();
        File::open(path)?.take(bytes).read_to_end(&mut start)?;
        Ok(start)
    }

    pub(super) fn file_size(&self, path: &Path) -> io::Result<u64> {
        match self.bucket_and_path(path)? {
            Some((bucket, key)) => bucket.size(key),
            None => Ok(fs::metadata(path)?.len()),
        }
    }

    /// Returns whether a file exists. An unreachable server is an error, so that its files are not reported as missing.
    pub(super) fn exists(&self, path: &Path) -> Result<bool, BackupError> {
        match self.file_size(path) {
            Err(error) if self.bucket.is_some() && error.kind() != io::ErrorKind::NotFound => {
                Err(file_error(path)(error))
            }
            size => Ok(size.is_ok()),
        }
    }

    /// Returns the names in the backup directory or one of its subdirectories.
    pub(super) fn list_names(&self, directory: &Path) -> io::Result<Vec<String>> {
        if let Some((bucket, key)) = self.bucket_and_path(directory)? {
            return bucket.list(key);
        }
        fs::read_dir(directory)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect()
    }

    pub(super) fn remove(&self, path: &Path) -> io::Result<()> {
        self.bucket_and_path(path)?.map_or_else(|| fs::remove_file(path), |(bucket, key)| bucket.remove(key))
    }

    /// Writes a file atomically and durably.
    pub(super) fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), BackupError> {
        if let Some((bucket, key)) = self.bucket_and_path(path).map_err(file_error(path))? {
            return bucket.put(key, bytes).map_err(file_error(path));
        }
        let directory = path.parent().unwrap_or(Path::new("."));
        RealDisk::create_dir_durably(directory).map_err(file_error(directory))?;
        let (mut file, temporary_path) = create_temporary_file(path).map_err(file_error(path))?;
        let renamed = file
            .write_all(bytes)
            .and_then(|()| file.sync_all())
            .and_then(|()| fs::rename(&temporary_path, path));
        if renamed.is_err() {
            let _ignored = fs::remove_file(&temporary_path);
        }
        renamed.and_then(|()| File::open(directory)?.sync_all()).map_err(file_error(path))
    }
}

/// Creates a temporary file next to `path` that no other writer has open. Concurrent backups write the same paths.
fn create_temporary_file(path: &Path) -> io::Result<(File, PathBuf)> {
    let mut number = 0_u64;
    loop {
        let temporary_path = path.with_extension(format!("{number}.draft"));
        match File::create_new(&temporary_path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            created => return created.map(|file| (file, temporary_path)),
        }
    }
}
