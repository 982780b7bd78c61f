//! Errors of segments and index runs, with enough detail for an operator to know what to repair and how.

use super::{RECORDS_PER_BLOCK, ROWS_PER_GROUP, parse_file_name, u32_to_usize};
use fen_book::RecordNumber;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A separately checksummed section of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileSection {
    /// The header or trailer, which identifies the file.
    HeaderOrTrailer,
    /// The directory of a segment or of an index run.
    Directory,
    /// A block of records, or of index entries in a run.
    Block(u32),
    /// The wide values, such as ids, of 32 rows of a block. Groups are numbered across all blocks.
    RowGroup(u32),
    /// A page of the account dictionary.
    AccountPage(u32),
    /// A page of opening balances and positions.
    OpeningBalancePage(u32),
    /// The filter of an index run.
    BloomFilter,
    /// The entire file: its content does not match the hash in its name.
    WholeFile,
}

impl std::fmt::Display for FileSection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::HeaderOrTrailer => f.write_str("frame"),
            Self::Directory => f.write_str("directory"),
            Self::Block(number) => write!(f, "block {number}"),
            Self::RowGroup(group) => {
                let first = u32_to_usize(*group) * ROWS_PER_GROUP;
                let (block, row) = (first / RECORDS_PER_BLOCK, first % RECORDS_PER_BLOCK);
                write!(f, "rows {row} to {} of block {block}", row + ROWS_PER_GROUP - 1)
            }
            Self::AccountPage(number) => write!(f, "account page {number}"),
            Self::OpeningBalancePage(number) => write!(f, "opening balance page {number}"),
            Self::BloomFilter => f.write_str("filter"),
            Self::WholeFile => f.write_str("whole file"),
        }
    }
}

/// An error that prevented the journal from serving a request. It never implies that the requested data is
/// absent.
#[derive(Clone, Debug, thiserror::Error)]
pub enum JournalError {
    /// The bytes differ from what was written.
    #[error(
        "{}: {section} at byte {offset} is corrupt ({reason}); fetch the file from another replica \
         or a backup",
        file.display()
    )]
    Corrupt {
        /// The corrupt file.
        file: PathBuf,
        /// The corrupt section.
        section: FileSection,
        /// The offset at which the section starts, or at which parsing stopped.
        offset: u64,
        /// The check that failed.
        reason: &'static str,
    },
    /// The file was written by another release.
    #[error("{}: written in format {found}, this release reads format {supported}; run the release that wrote it", file.display())]
    UnsupportedFormat {
        /// The file.
        file: PathBuf,
        /// The file's format version.
        found: u32,
        /// The format version that this release reads.
        supported: u32,
    },
    /// A segment file is missing.
    #[error(
        "segment {segment_number} is missing from {} and from its archive subdirectory (if that is a link, \
         a mount or a bucket, check that it is available); restore it, or fetch it from another replica",
        directory.display()
    )]
    Missing {
        /// The directory in which it should be.
        directory: PathBuf,
        /// The segment's number.
        segment_number: u32,
    },
    /// Two files claim the same segment.
    #[error("{} and {} both claim segment {segment_number}; remove the one whose hash is not in the digest", first_path.display(), second_path.display())]
    DuplicateSegment {
        /// The first file.
        first_path: PathBuf,
        /// The second file.
        second_path: PathBuf,
        /// The segment's number.
        segment_number: u32,
    },
    /// The requested record is not sealed yet.
    #[error("record {record_number} is not in the sealed journal, which ends before record {first_unsealed}")]
    NotSealed {
        /// The requested record.
        record_number: RecordNumber,
        /// The first record that is not sealed.
        first_unsealed: RecordNumber,
    },
    /// A chunk was submitted out of order, or differs from the one already sealed under its number.
    #[error("chunk {chunk_number} cannot be sealed: {reason}")]
    OutOfOrder {
        /// The chunk's number.
        chunk_number: u32,
        /// The reason.
        reason: &'static str,
    },
    /// A segment is intact, but its records differ from those from which its root was computed.
    #[error(
        "segment {segment_number} differs from the one whose records were hashed for a digest: history was \
         replaced; compare it with another replica and with the digests held by third parties"
    )]
    HistoryMismatch {
        /// The segment's number.
        segment_number: u32,
    },
    /// A disk operation failed.
    #[error("{}: {operation} failed: {source}", file.display())]
    Disk {
        /// The file.
        file: PathBuf,
        /// The operation that failed.
        operation: &'static str,
        /// The underlying I/O error.
        source: Arc<io::Error>,
    },
}

impl JournalError {
    /// Returns whether the disk is full. Nothing is corrupt, and the call can be retried.
    pub fn is_full(&self) -> bool {
        let full = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
        matches!(self, Self::Disk { source, .. } if full.contains(&source.kind()))
    }

    /// Returns whether bytes on disk are corrupt, which another copy can repair. A missing file does not
    /// count, since it may just be in an archive that is not mounted.
    pub fn is_corruption(&self) -> bool {
        matches!(self, Self::Corrupt { .. })
    }

    /// Returns the number of the segment whose file is corrupt.
    pub fn corrupt_segment(&self) -> Option<u32> {
        let Self::Corrupt { file, .. } = self else { return None };
        parse_file_name(file.file_name()?.to_str()?).map(|(number, _hash)| number)
    }

    /// Returns whether installing an intact copy of the file repairs the error.
    pub(crate) fn is_repairable(&self) -> bool {
        matches!(self, Self::Corrupt { .. } | Self::Missing { .. })
    }

    /// Returns whether the file was written by another release.
    pub(crate) fn is_unsupported_format(&self) -> bool {
        matches!(self, Self::UnsupportedFormat { .. })
    }

    /// Wraps an I/O error.
    pub(crate) fn from_io(file: &Path, operation: &'static str, source: io::Error) -> Self {
        Self::Disk { file: file.to_path_buf(), operation, source: Arc::new(source) }
    }
}
