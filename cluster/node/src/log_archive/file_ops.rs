//! File operations on an archive directory that other processes also modify, so a missing file is not an
//! error.

use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveError};
use std::io;
use std::path::Path;

/// Returns a function that wraps an I/O error with the path.
pub(super) fn wrap_io_error(path: &Path) -> impl FnOnce(io::Error) -> ArchiveError {
    let file = path.display().to_string();
    move |source| ArchiveError::Io { file, source }
}

/// Returns a file's contents, or `None` if it does not exist.
pub(crate) fn read_file(disk: &dyn Disk, path: &Path) -> Result<Option<Vec<u8>>, ArchiveError> {
    match files::read(disk, path) {
        Err(ArchiveError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Lists a directory. The list is empty if the directory does not exist.
pub(crate) fn list_directory(disk: &dyn Disk, directory: &Path) -> Result<Vec<String>, ArchiveError> {
    match disk.list(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        names => names.map_err(wrap_io_error(directory)),
    }
}

/// Removes a file, unless it is already gone.
pub(super) fn remove(disk: &dyn Disk, path: &Path) -> Result<(), ArchiveError> {
    disk.remove_if_present(path).map_err(wrap_io_error(path))
}
