//! An archive's folder, where files come and go by the hands of others: what is not there is no fault.

use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError};
use std::io;
use std::path::Path;

/// What is wrong with a file or folder.
pub(super) fn error_at(path: &Path) -> impl FnOnce(io::Error) -> ArchiveError {
    let file = path.display().to_string();
    move |source| ArchiveError::Io { file, source }
}

/// A file's bytes, or `None` where there is none.
pub(crate) fn read_file(disk: &dyn Disk, path: &Path) -> Result<Option<Vec<u8>>, ArchiveError> {
    match files::read(disk, path) {
        Err(ArchiveError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// The names in a folder, or none where there is no such folder.
pub(crate) fn list(disk: &dyn Disk, directory: &Path) -> Result<Vec<String>, ArchiveError> {
    match disk.list(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        names => names.map_err(error_at(directory)),
    }
}

/// Removes a file, unless somebody else has.
pub(super) fn remove(disk: &dyn Disk, path: &Path) -> Result<(), ArchiveError> {
    match disk.remove(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(error_at(path)),
    }
}
