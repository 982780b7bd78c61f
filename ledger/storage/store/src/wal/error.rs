//! Errors of the write-ahead log, with their remedies.

use std::io;
use thiserror::Error;

/// The error with which a recovery callback rejects a frame. Its concrete type belongs to the log's owner.
pub type VisitError = Box<dyn std::error::Error + Send + Sync>;

/// An error of the log or of its underlying disk.
#[derive(Debug, Error)]
pub enum WalError {
    /// Bytes that were once durable differ from what was written.
    #[error(
        "{file} is corrupt at byte {offset}: {reason}. Nothing was changed. Do not edit or remove \
         the file. A cluster's node repairs it from its peers; restore an embedded ledger from a backup"
    )]
    Corrupt {
        /// The corrupt file.
        file: String,
        /// The byte offset of the corruption.
        offset: u64,
        /// The check that failed.
        reason: &'static str,
    },
    /// A segment between other segments is missing.
    #[error(
        "{file} is missing, although earlier and later log segments exist: restore the file, or \
         restore this node"
    )]
    Missing {
        /// The missing file.
        file: String,
    },
    /// The log was written by a newer release.
    #[error(
        "{file} has format version {found}, but this release supports only up to {supported}: start the \
         newer release"
    )]
    NewerFormat {
        /// The file.
        file: String,
        /// The file's format version.
        found: u32,
        /// The newest version that this release reads.
        supported: u32,
    },
    /// The file belongs to another log.
    #[error("{file} belongs to log {found:016x}, not to {expected:016x}: these are another ledger's files")]
    WrongLogId {
        /// The file.
        file: String,
        /// The identity stored in the file.
        found: u64,
        /// The expected identity.
        expected: u64,
    },
    /// A body exceeds the size limit. Nothing was staged.
    #[error("a body of {bytes} bytes exceeds the limit of {limit}: split the batch")]
    TooLarge {
        /// The body's length.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// There is no disk space for another segment. Nothing was staged and the log is intact, so the call can
    /// be retried once space is available.
    #[error(
        "the disk is full: the log needs {bytes} bytes for another segment ({source}); free disk \
         space and retry"
    )]
    DiskFull {
        /// Number of bytes needed.
        bytes: u64,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A disk operation failed.
    #[error("{operation} {file} failed: {source}")]
    Disk {
        /// The file.
        file: String,
        /// The operation that failed.
        operation: &'static str,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// An earlier write or sync failed, so the state on disk is unknown.
    #[error("the log stopped after an error ({cause}): restart the node to recover all durable data")]
    Poisoned {
        /// The earlier error.
        cause: String,
    },
    /// The segment of a position has been released.
    #[error("segment {segment} of the log has been released")]
    SegmentReleased {
        /// The segment's number.
        segment: u64,
    },
    /// The recovery callback rejected a frame.
    #[error("{file}, frame at byte {offset}: {source}")]
    FrameRejected {
        /// The file.
        file: String,
        /// The byte offset of the frame.
        offset: u64,
        /// The callback's error.
        source: VisitError,
    },
    /// The options are inconsistent.
    #[error("invalid log options: {rule}")]
    InvalidOptions {
        /// The rule that is violated.
        rule: &'static str,
    },
}

impl WalError {
    pub(super) fn io_error_mapper(file: &str, operation: &'static str) -> impl FnOnce(io::Error) -> Self {
        let file = file.to_owned();
        move |source| Self::Disk { file, operation, source }
    }
}
