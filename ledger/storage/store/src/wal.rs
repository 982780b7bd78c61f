//! The write-ahead log: one per node, shared by all its groups (shards) and written by one thread.
//!
//! It is a directory of fixed-size segment files, numbered without gaps. A segment is a header block followed
//! by *batches*. A batch is the data that one [`Wal::commit`] wrote and made durable; it starts on a
//! 4,096-byte block and contains *frames*. A frame is a 64-byte header and a body. Frames are entries (a
//! group's command at an index) or controls (consensus state to persist, truncations and purges).
//!
//! **Invariants**
//! - Durable data is never rewritten: batches start on fresh blocks, so a torn write cannot corrupt earlier
//!   ones.
//! - A frame is valid only at its own location. Its checksum covers the log's identity, its segment's number,
//!   and the epoch (the number of times the log was opened) and batch in which it was written. Neither the
//!   old content of a recycled file nor frames that an earlier epoch left after a truncated tail can be
//!   mistaken for current data.
//! - Batches are written sequentially, each after the previous one's sync. An invalid frame is therefore a
//!   torn tail only if no part of a later batch exists. Otherwise it was once durable and is corrupt, and the
//!   log fails to open.
//! - A segment's header records where its predecessor ended. Only the last segment can have a torn tail.
//! - Every segment starts with the persistent controls of all groups, so that releasing older segments loses
//!   none.
//! - After a failed write or sync, every further call fails, because the disk's contents are unknown.
//!
//! Limits: bodies of up to [`BODY_BYTES_MAX`], persistent blobs of up to [`CONTROL_BLOB_BYTES_MAX`], and segments
//! below 1 GiB.
//!
//! Not included, by design: threads and queues (the caller batches whatever is queued between two commits),
//! compression, and retrying a failed sync.
//!
//! Tested in `wal/tests` with a failure or a crash at every disk call, torn and lost writes, flipped bits,
//! recycled segments, and arbitrary bytes as a segment.

mod error;
mod frame;
mod index;
mod reader;
mod recovery;
mod segment;
mod spares;
#[cfg(test)]
mod tests;
mod writer;

pub use error::{VisitError, WalError};
pub use frame::compute_body_checksum;
pub use index::{EntryLocation, GroupIndex, LogGapError};
pub use reader::{StoredEntry, WalReader};
pub use recovery::WalRecovery;
pub use spares::SpareFilePool;
pub use writer::Wal;

use core::fmt;
use fen_book::Timestamp;

/// Maximum size of an entry's body: a full batch of records plus an envelope.
pub const BODY_BYTES_MAX: usize = (1 << 20) + (1 << 16);

/// Maximum size of a [`WalControl::PersistBlob`] blob, which is rewritten into every new segment.
pub const CONTROL_BLOB_BYTES_MAX: usize = 4096;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub struct $name($inner);

        impl $name {
            /// Wraps the integer without validation.
            pub const fn new(value: $inner) -> Self {
                Self(value)
            }
            /// Returns the integer.
            pub const fn get(self) -> $inner {
                self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

number! {
    /// The id of a group: a shard, or the only ledger of a single node.
    GroupId(u32)
}
number! {
    /// The index of an entry in its group's log.
    LogIndex(u64)
}
number! {
    /// The number of a log segment. Segments are numbered from [`SegmentNumber::FIRST`] without gaps.
    SegmentNumber(u64)
}

impl SegmentNumber {
    /// The first segment of every log.
    pub const FIRST: Self = Self(1);

    fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// A command in a group's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WalEntry<'a> {
    /// The group whose log contains the entry.
    pub group: GroupId,
    /// The index in that log.
    pub index: LogIndex,
    /// The term in which the entry was proposed, with the leader packed in as the group chooses; zero on a
    /// single node.
    pub term: u64,
    /// The kind of command, which is opaque to the log.
    pub kind: u16,
    /// The timestamp of the command's last event.
    pub timestamp: Timestamp,
    /// The command's bytes, at most [`BODY_BYTES_MAX`].
    pub body: &'a [u8],
}

/// Consensus state that a group persists, ordered with its entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WalControl<'a> {
    /// A persistent blob, such as a vote or a committed index. The latest one of each name applies and
    /// survives the release of segments.
    PersistBlob {
        /// The owning group.
        group: GroupId,
        /// The name of the blob within the group.
        blob_id: u16,
        /// At most [`CONTROL_BLOB_BYTES_MAX`] bytes.
        body: &'a [u8],
    },
    /// Discards the group's entries from `from_index` on. Other entries will replace them.
    Truncate {
        /// The owning group.
        group: GroupId,
        /// The first discarded index.
        from_index: LogIndex,
    },
    /// Marks the group's entries up to `up_to_index` as no longer needed. The mark survives the release of
    /// segments.
    Purge {
        /// The owning group.
        group: GroupId,
        /// The last index that is no longer needed.
        up_to_index: LogIndex,
        /// The term of that entry.
        term: u64,
    },
    /// The group has left this node, and all its state is discarded.
    RemoveGroup {
        /// The group that left.
        group: GroupId,
    },
}

impl<'a> WalControl<'a> {
    fn body(&self) -> &'a [u8] {
        match *self {
            Self::PersistBlob { body, .. } => body,
            Self::Truncate { .. } | Self::Purge { .. } | Self::RemoveGroup { .. } => &[],
        }
    }
}

/// A frame as reported by recovery. Bodies are aligned to 64 bytes in memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecoveredFrame<'a> {
    /// A command.
    Entry(WalEntry<'a>),
    /// A control. Persistent blobs and purge marks are repeated at the start of each segment.
    Control(WalControl<'a>),
}

/// The location of a frame.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FramePosition {
    /// The segment.
    pub segment: SegmentNumber,
    /// The byte offset in the segment.
    pub offset: u32,
    /// The length of the frame's body.
    pub body_length: u32,
}

/// The configurable layout of a log. Everything else is fixed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WalOptions {
    /// The log's identity, chosen at random when it is created. Files of another log are rejected.
    pub log_id: u64,
    /// The size of new segments.
    pub segment_bytes: u64,
    /// Maximum number of bytes staged before they are written without waiting for a commit.
    pub staging_bytes: usize,
    /// Number of empty segments that [`SpareFilePool::replenish`] keeps in reserve.
    pub spare_segments_min: usize,
    /// Maximum number of released segments retained for reuse. Any more are deleted.
    pub spare_segments_max: usize,
}

impl WalOptions {
    /// Returns the layout for a server: 64 MiB segments, two to sixteen spares, and up to 8 MiB per write.
    pub const fn new(log_id: u64) -> Self {
        Self {
            log_id,
            segment_bytes: 64 << 20,
            staging_bytes: 8 << 20,
            spare_segments_min: 2,
            spare_segments_max: 16,
        }
    }
}
