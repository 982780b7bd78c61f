//! What can be wrong with segments and index runs, told so that an operator knows which piece to repair and how.

use super::{BLOCK_RECORDS, GROUP_ROWS, parse_file_name, wide};
use fen_book::RecordNumber;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A part of a file that is checked by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Section {
    /// The first or last bytes, which say what the file is.
    Frame,
    /// The directory of a segment or of an index run.
    Directory,
    /// A block of records (of index entries, in a run).
    Block(u32),
    /// The wide values of 32 rows of a block, such as ids; counted over all blocks.
    Rows(u32),
    /// A page of the dictionary of accounts.
    AccountPage(u32),
    /// A page of opening balances and positions.
    OpeningPage(u32),
    /// The filter of an index run.
    Filter,
    /// The file as a whole: its bytes are not those that its name stands for.
    WholeFile,
}

impl std::fmt::Display for Section {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Frame => f.write_str("frame"),
            Self::Directory => f.write_str("directory"),
            Self::Block(number) => write!(f, "block {number}"),
            Self::Rows(group) => {
                let first = wide(*group) * GROUP_ROWS;
                let (block, row) = (first / BLOCK_RECORDS, first % BLOCK_RECORDS);
                write!(f, "rows {row} to {} of block {block}", row + GROUP_ROWS - 1)
            }
            Self::AccountPage(number) => write!(f, "account page {number}"),
            Self::OpeningPage(number) => write!(f, "page of opening balances {number}"),
            Self::Filter => f.write_str("filter"),
            Self::WholeFile => f.write_str("whole file"),
        }
    }
}

/// Why the journal could not answer. Never an answer: a fault leaves the question open.
#[derive(Clone, Debug, thiserror::Error)]
pub enum JournalError {
    /// Bytes are not what was written.
    #[error(
        "{}: {section} at byte {offset} is damaged ({reason}); fetch the file from another replica or a backup",
        file.display()
    )]
    Corrupt {
        /// Which file.
        file: PathBuf,
        /// Which part of it.
        section: Section,
        /// Where the part begins, or where in it reading stopped.
        offset: u64,
        /// What gave it away.
        reason: &'static str,
    },
    /// Another release wrote the file.
    #[error("{}: written in format {found}, this release reads format {supported}; run the release that wrote it", file.display())]
    UnsupportedFormat {
        /// Which file.
        file: PathBuf,
        /// Its format.
        found: u32,
        /// The one that this release reads.
        supported: u32,
    },
    /// A segment is not in its place.
    #[error(
        "segment {number} is missing in {} and in its folder archive (if that is a link or a mount, is it there?); \
         put it back, or fetch it from another replica",
        directory.display()
    )]
    Missing {
        /// Where it should be.
        directory: PathBuf,
        /// Which one.
        number: u32,
    },
    /// Two files claim the same segment.
    #[error("{} and {} both claim segment {number}; remove the one whose hash is not in the digest", first.display(), second.display())]
    DuplicateSegment {
        /// One.
        first: PathBuf,
        /// The other.
        second: PathBuf,
        /// Which segment.
        number: u32,
    },
    /// A question for a record that is not sealed (yet).
    #[error("record {number} is not in the sealed journal, which ends before record {end}")]
    NotSealed {
        /// Which record.
        number: RecordNumber,
        /// The first that is not sealed.
        end: RecordNumber,
    },
    /// A chunk was handed over out of turn, or differs from the one sealed under its number.
    #[error("chunk {number} cannot be sealed: {reason}")]
    OutOfOrder {
        /// Which chunk.
        number: u32,
        /// Why.
        reason: &'static str,
    },
    /// A segment is sound and has other records than when its root was worked out.
    #[error(
        "segment {number} is not the one whose records were hashed for a digest: history was replaced; \
         compare it with another replica and with the digests that others hold"
    )]
    HistoryMismatch {
        /// Which segment.
        number: u32,
    },
    /// The disk refused.
    #[error("{}: {operation} failed: {source}", file.display())]
    Disk {
        /// Which file.
        file: PathBuf,
        /// What was being done.
        operation: &'static str,
        /// What the system said.
        source: Arc<io::Error>,
    },
}

impl JournalError {
    /// Whether the disk had no room: nothing is broken, and the same call may be made again.
    pub fn is_full(&self) -> bool {
        let full = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
        matches!(self, Self::Disk { source, .. } if full.contains(&source.kind()))
    }

    /// Whether bytes on disk are not what was written: another copy repairs it. What is missing may only lie in an archive
    /// that is not mounted.
    pub fn is_corruption(&self) -> bool {
        matches!(self, Self::Corrupt { .. })
    }

    /// The segment whose file is damaged.
    pub fn corrupt_segment(&self) -> Option<u32> {
        let Self::Corrupt { file, .. } = self else { return None };
        parse_file_name(file.file_name()?.to_str()?).map(|(number, _hash)| number)
    }

    /// Whether putting a sound file in place repairs it.
    pub(crate) fn is_repairable(&self) -> bool {
        matches!(self, Self::Corrupt { .. } | Self::Missing { .. })
    }

    /// Whether another release wrote the file.
    pub(crate) fn is_unsupported_format(&self) -> bool {
        matches!(self, Self::UnsupportedFormat { .. })
    }

    /// Wraps what the system said.
    pub(crate) fn disk(file: &Path, operation: &'static str, source: io::Error) -> Self {
        Self::Disk { file: file.to_path_buf(), operation, source: Arc::new(source) }
    }
}
