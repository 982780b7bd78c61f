//! Checkpoint errors and their remedies.

use std::io;
use thiserror::Error;

/// An error caused by a corrupt checkpoint or a failure of the underlying disk.
#[derive(Debug, Error)]
pub enum CheckpointError {
    /// A manifest is corrupt.
    #[error("{file} is corrupt: {reason}")]
    Corrupt {
        /// The file name.
        file: String,
        /// A description of the corruption.
        reason: &'static str,
    },
    /// A page is corrupt.
    #[error("page {page} of table {table} is corrupt ({file} at byte {offset})")]
    CorruptPage {
        /// The table number.
        table: u16,
        /// The number of the page within its checkpoint table.
        page: u32,
        /// The file name.
        file: String,
        /// The byte offset of the page in the file.
        offset: u64,
    },
    /// A file is missing.
    #[error("{file} is missing: put it back, or restore this node from its peers or from a backup")]
    Missing {
        /// The file name.
        file: String,
    },
    /// The checkpoint was written by a newer release.
    #[error(
        "{file} has format version {found}, but this release supports only up to {supported}: start the \
         newer release"
    )]
    NewerFormat {
        /// The file name.
        file: String,
        /// The file's format version.
        found: u32,
        /// The newest version that this release can read.
        supported: u32,
    },
    /// The header exceeds the size limit.
    #[error("a header of {bytes} bytes exceeds the limit of {limit}")]
    HeaderTooLarge {
        /// The header's length.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// There is no disk space for the checkpoint. The previous checkpoint and the draft remain valid, so the
    /// call can be retried once space is available.
    #[error(
        "the disk is full: {file} cannot grow ({source}); the previous checkpoint is still valid; free \
         up disk space"
    )]
    DiskFull {
        /// The file name.
        file: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A disk operation failed.
    #[error("{operation} {file} failed: {source}")]
    Disk {
        /// The file name.
        file: String,
        /// The operation that failed.
        operation: &'static str,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// An earlier write or sync failed, so no more checkpoints are written.
    #[error("checkpoints have stopped after an error ({cause}): restart the node")]
    Poisoned {
        /// The earlier error.
        cause: String,
    },
    /// The page visitor rejected a page.
    #[error("page {page} of table {table}: {reason}")]
    PageRejected {
        /// The table number.
        table: u16,
        /// The number of the page within its checkpoint table.
        page: u32,
        /// The reason for the rejection.
        reason: String,
    },
}

impl CheckpointError {
    /// Returns whether data on disk is corrupt or missing, which another copy can repair. This is false for a
    /// full or failing disk and for a newer format.
    pub fn is_corruption(&self) -> bool {
        matches!(self, Self::Corrupt { .. } | Self::CorruptPage { .. } | Self::Missing { .. })
    }

    /// Maps the error of a call that leaves the disk in an unknown state: a sync or a rename.
    pub(super) fn map_sync_or_rename_error(
        file: &str,
        operation: &'static str,
    ) -> impl FnOnce(io::Error) -> Self {
        let file = file.to_owned();
        move |source| Self::Disk { file, operation, source }
    }

    /// Maps the error of any other call. Running out of disk space is recoverable.
    pub(super) fn map_disk_error(file: &str, operation: &'static str) -> impl FnOnce(io::Error) -> Self {
        let file = file.to_owned();
        move |source| {
            if matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
                return Self::DiskFull { file, source };
            }
            Self::Disk { file, operation, source }
        }
    }
}
