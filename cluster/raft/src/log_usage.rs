//! Decides which entries keep too much of the write-ahead log on disk.
//!
//! All groups of a node share the log, and a segment is reused only when no group has an entry in it or in an earlier one.
//! A quiet or stopped group would therefore *pin* everything that the others write. An entry pins the log if it is further
//! from the end than twice the sum of all retained entries and one checkpoint interval. Groups with similar loads rarely reach
//! that distance, so they take no extra snapshots.

use fen_store::wal::SegmentNumber;

/// The extent of a node's write-ahead log when its current segment was started.
#[derive(Clone, Copy, Debug)]
pub struct LogUsage {
    pub(crate) current_segment: SegmentNumber,
    pub(crate) segment_bytes: u64,
    /// The size of all groups' entries that are not purged.
    pub(crate) retained_bytes: u64,
}

impl LogUsage {
    /// Returns the oldest segment whose entries do not pin the log, given the log bytes between two checkpoints.
    pub(crate) fn oldest_allowed_segment(self, replay_bytes_max: u64) -> SegmentNumber {
        let allowed_bytes = self.retained_bytes.saturating_add(replay_bytes_max).saturating_mul(2);
        let allowed_segments = allowed_bytes.div_ceil(self.segment_bytes.max(1));
        SegmentNumber::new(self.current_segment.get().saturating_sub(allowed_segments))
    }
}
