//! The causes within a [`LedgerError`](crate::LedgerError). Later releases may add variants.

use fen_book::callers::CALLER_NAME_BYTES_MAX;
use fen_book::retirement::RetiredRecordListError;
use fen_book::{AccountId, DecodeError, RecordNumber, RestoreError};
use fen_store::checkpoint::CheckpointError;
use fen_store::disk::OpenError;
use fen_store::journal::JournalError;
use fen_store::wal::WalError;
use std::io;
use std::sync::Arc;

/// The reason why a ledger cannot open, cannot go on, or cannot read or write its files.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StorageError {
    /// The directory is locked, read-only or not a directory.
    #[error(transparent)]
    Directory(#[from] Arc<OpenError>),
    /// The operating system failed to access a small file or to start a thread.
    #[error(transparent)]
    Io(#[from] Arc<io::Error>),
    /// The write-ahead log failed.
    #[error(transparent)]
    Log(#[from] Arc<WalError>),
    /// A history file failed.
    #[error(transparent)]
    History(#[from] Arc<JournalError>),
    /// A checkpoint file failed.
    #[error(transparent)]
    Checkpoint(#[from] Arc<CheckpointError>),
    /// A checkpoint's tables do not form a book.
    #[error(transparent)]
    Restore(#[from] Arc<RestoreError>),
    /// A checkpoint's list of retired records cannot be read.
    #[error(transparent)]
    RetiredRecords(#[from] Arc<RetiredRecordListError>),
    /// The newest checkpoint has this fault, and the previous one cannot replace it.
    #[error("{0}; no earlier checkpoint is usable: restore the ledger from a backup")]
    NoUsableCheckpoint(Box<Self>),
    /// The newest checkpoint became corrupt while the ledger was open.
    #[error("the newest checkpoint is corrupt: reopen the ledger")]
    NewestCheckpointCorrupt,
    /// The checkpoint has a layout that this release does not know.
    #[error("the checkpoint was written by another release: use the release that wrote it")]
    UnknownCheckpointLayout,
    /// The checkpoint refers to history that is missing.
    #[error(
        "the journal has {found} segments, the checkpoint needs {needed}: restore the missing ones from a backup"
    )]
    MissingSegments {
        /// The number of segments in the directory.
        found: u32,
        /// The number of segments that the checkpoint refers to.
        needed: u32,
    },
    /// The directory's `FORMAT` file cannot be parsed.
    #[error("its FORMAT file was not written by Fen: is this the right directory?")]
    NotALedger,
    /// The data has a format that is too old to open.
    #[error(
        "it has format {found} from an older release, but this release reads format {supported}: export it with the \
         release that wrote it (fen export), and import the result"
    )]
    OlderFormat {
        /// The directory's format.
        found: u32,
        /// This release's format.
        supported: u32,
    },
    /// A later release wrote the data.
    #[error("it has format {found}, but this release supports up to {supported}: use a newer release")]
    NewerFormat {
        /// The directory's format.
        found: u32,
        /// This release's format.
        supported: u32,
    },
    /// A file is damaged, or a later release wrote it.
    #[error("{file}: cannot parse line {line}: restore the file, or use a newer release")]
    UnreadableLine {
        /// The file's name.
        file: &'static str,
        /// The line's number, from 1.
        line: usize,
    },
    /// A query or a page read has reported records as unreadable, with this description.
    #[error("{0}")]
    UnreadableRecords(Arc<str>),
    /// The log lacks an entry that was applied.
    #[error("the log ended before the entry to be replayed")]
    LogEndsEarly,
    /// A log entry fails an assertion, and the ledger would be wrong without it.
    #[error("entry {} of the log, {}, fails and cannot be skipped: {}", .0.entry, .0.op, .0.assertion)]
    EntryCannotBeSkipped(Arc<FailedEntry>),
    /// An assertion outside a command failed with this message.
    #[error("a ledger invariant was violated: {0}")]
    InvariantViolated(Arc<str>),
    /// Earlier history is waiting for disk space.
    #[error("cannot write history")]
    HistoryAwaitsSpace,
    /// The entry that names the caller did not fit on the disk.
    #[error("cannot write the caller's name to the log")]
    CallerAwaitsSpace,
    /// The ledger is closing or closed.
    #[error("it was closed: open it again")]
    Closed,
}

/// A log entry that fails an assertion.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FailedEntry {
    /// The entry's index in the log, from 1.
    pub entry: u64,
    /// The operation's name, as in JSON.
    pub op: String,
    /// The message of the assertion.
    pub assertion: String,
}

/// The reason why a statement's cursor or a feed position was rejected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CursorError {
    /// The text is not a statement cursor.
    #[error("it is not a statement cursor: pass the value of `next` unchanged")]
    NotACursor,
    /// The text is not a feed position.
    #[error("not a valid feed position: pass the text exactly as it was returned")]
    NotAPosition,
    /// The cursor was changed.
    #[error("its checksum does not match: pass the value of `next` unchanged")]
    WrongChecksum,
    /// The cursor has an unknown version.
    #[error("it was issued by a newer release: use that release")]
    NewerRelease,
    /// The cursor is from another account's statement.
    #[error("it belongs to account {cursor}, but the query is for account {query}")]
    OtherAccount {
        /// The cursor's account.
        cursor: AccountId,
        /// The query's account.
        query: AccountId,
    },
    /// The cursor is from a statement that is sorted oldest first, and the query is not.
    #[error("it belongs to a statement sorted oldest first, but this one is sorted newest first")]
    SortedOldestFirst,
    /// The cursor is from a statement that is sorted newest first, and the query is not.
    #[error("it belongs to a statement sorted newest first, but this one is sorted oldest first")]
    SortedNewestFirst,
    /// This ledger has another record with the cursor's number.
    #[error("it is from another ledger or shard: record {0} is a different record here")]
    DifferentRecord(RecordNumber),
    /// This ledger has no record with the cursor's number.
    #[error("it is from another ledger or shard: record {0} does not exist here")]
    MissingRecord(RecordNumber),
    /// The position is after this ledger's last change.
    #[error("it is from another ledger or shard: it is beyond the end of this ledger's history")]
    BeyondEnd,
    /// This ledger has another change before the position.
    #[error("it is from another ledger or shard: the preceding entry in this ledger is different")]
    DifferentPredecessor,
}

/// The reason why a command or query could not be executed at all.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The command's bytes cannot be decoded.
    #[error(transparent)]
    Undecodable(DecodeError),
    /// The name of an actor is empty, too long or has a control character.
    #[error("an actor name must be 1 to {CALLER_NAME_BYTES_MAX} bytes on a single line")]
    InvalidActorName,
    /// The command fails an assertion, and its log entry is skipped.
    #[error(
        "{} fails an assertion in this release ({}); it had no effect, and log entry {} is skipped",
        .0.op, .0.assertion, .0.entry
    )]
    Skipped(Arc<FailedEntry>),
    /// A query or preview panicked with this message.
    #[error("the query panicked: {0}")]
    QueryPanicked(Arc<str>),
}
