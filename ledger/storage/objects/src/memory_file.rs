//! Files that exist only in memory: an object that was downloaded, or one that has not been uploaded yet.

use fen_store::disk::File;
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Stores a file's content when the file is synced.
pub(crate) type CommitCallback = Box<dyn Fn(&[u8]) -> io::Result<()> + Send + Sync>;

#[derive(Default)]
pub(crate) struct BufferedFile {
    bytes: Mutex<Vec<u8>>,
    commit_callback: Option<CommitCallback>,
}

impl BufferedFile {
    pub(crate) fn from_bytes(bytes: Vec<u8>) -> Self {
        Self { bytes: Mutex::new(bytes), commit_callback: None }
    }

    pub(crate) fn with_commit(commit: CommitCallback) -> Self {
        Self { bytes: Mutex::default(), commit_callback: Some(commit) }
    }

    pub(crate) fn lock_bytes(&self) -> MutexGuard<'_, Vec<u8>> {
        self.bytes.lock()
    }
}

impl File for BufferedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let (bytes, start) = (self.lock_bytes(), usize::try_from(offset).map_err(io::Error::other)?);
        let source =
            bytes.get(start..start.saturating_add(buffer.len())).ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(source);
        Ok(())
    }

    fn write_at(&self, buffer: &[u8], offset: u64) -> io::Result<()> {
        self.allocate(offset + buffer.len() as u64)?;
        let start = usize::try_from(offset).map_err(io::Error::other)?;
        self.lock_bytes()[start..start + buffer.len()].copy_from_slice(buffer);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.commit_callback.as_ref().map_or(Ok(()), |commit| commit(&self.lock_bytes()))
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.lock_bytes().len() as u64)
    }

    fn allocate(&self, size: u64) -> io::Result<()> {
        let mut bytes = self.lock_bytes();
        let size = usize::try_from(size).map_err(io::Error::other)?.max(bytes.len());
        bytes.resize(size, 0);
        Ok(())
    }
}

/// Temporary files that wait for their rename. Only then is the name known to which their encryption is bound.
#[derive(Default)]
pub(crate) struct TemporaryFiles(Mutex<BTreeMap<PathBuf, Arc<BufferedFile>>>);

impl TemporaryFiles {
    pub(crate) fn create(&self, path: &Path) -> Arc<BufferedFile> {
        let file = Arc::new(BufferedFile::default());
        self.0.lock().insert(path.to_owned(), file.clone());
        file
    }

    pub(crate) fn take(&self, path: &Path) -> Option<Arc<BufferedFile>> {
        self.0.lock().remove(path)
    }
}
