//! A file that records that a page was found corrupt while the ledger was running.
//!
//! A restart skips the pages of retired records. With the marker it verifies them as well, so that the corruption
//! is reported and repaired like that of any other page, and does not stop the same command again.

use crate::disk::Disk;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const MARKER_FILE_NAME: &str = "VERIFY";

/// The marker of one checkpoint directory. See the module documentation.
#[derive(Clone)]
pub struct CorruptionMarker {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
}

impl CorruptionMarker {
    pub(super) fn new(disk: Arc<dyn Disk>, directory: &Path) -> Self {
        Self { disk, directory: directory.to_owned() }
    }

    /// Durably creates the marker.
    pub fn set(&self) -> io::Result<()> {
        match self.disk.create(&self.directory.join(MARKER_FILE_NAME)) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            Ok(_) | Err(_) => self.disk.sync_dir(&self.directory),
        }
    }

    /// Returns whether the marker exists, or may exist because the directory cannot be read.
    pub fn is_set(&self) -> bool {
        let opened = self.disk.open(&self.directory.join(MARKER_FILE_NAME));
        !opened.is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    }

    /// Removes the marker. If it reappears after a power failure, the pages are verified once more.
    pub fn clear(&self) -> io::Result<()> {
        self.disk.remove(&self.directory.join(MARKER_FILE_NAME))
    }
}
