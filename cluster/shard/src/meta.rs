//! Stores the metadata of a shard's state machine.

use bytes::Bytes;
use fen_ledger::shard::CheckpointHeader;
use fen_raft::{LogPosition, SnapshotMetadata};
use std::io;

/// Writes the log position after the book's header in a checkpoint: a one-byte presence flag, the term, the
/// index and the membership.
pub(super) fn append_snapshot_mark(bytes: &mut Vec<u8>, meta: &SnapshotMetadata) {
    bytes.push(u8::from(meta.position.is_some()));
    let position = meta.position.unwrap_or_default();
    #[cfg(feature = "mutations")]
    let position = if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::AppliedTwice) {
        LogPosition { index: position.index.saturating_sub(1), ..position }
    } else {
        position
    };
    bytes.extend_from_slice(&position.term.to_le_bytes());
    bytes.extend_from_slice(&position.index.to_le_bytes());
    bytes.extend_from_slice(&meta.membership);
}

/// Reads the log position from a checkpoint header.
pub fn read_snapshot_mark(header: &[u8]) -> io::Result<SnapshotMetadata> {
    if header.is_empty() {
        return Ok(SnapshotMetadata::default());
    }
    let truncated = || io::Error::other("the checkpoint header has no log position");
    let rest = header.get(size_of::<CheckpointHeader>()..).ok_or_else(truncated)?;
    let (present, rest) = rest.split_first().ok_or_else(truncated)?;
    let (term, rest) = rest.split_first_chunk::<8>().ok_or_else(truncated)?;
    let (index, membership) = rest.split_first_chunk::<8>().ok_or_else(truncated)?;
    let position = LogPosition { term: u64::from_le_bytes(*term), index: u64::from_le_bytes(*index) };
    Ok(SnapshotMetadata {
        position: (*present == 1).then_some(position),
        membership: Bytes::copy_from_slice(membership),
    })
}

/// Replaces the log position in a checkpoint header.
pub fn replace_snapshot_mark(header: &mut Vec<u8>, meta: &SnapshotMetadata) -> io::Result<()> {
    if header.len() < size_of::<CheckpointHeader>() {
        return Err(io::Error::other("the checkpoint header is truncated"));
    }
    header.truncate(size_of::<CheckpointHeader>());
    append_snapshot_mark(header, meta);
    Ok(())
}
