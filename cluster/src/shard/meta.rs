//! Stores the metadata of a shard's state machine.

use fen_ledger::shard::CheckpointHeader;
use fen_raft::SnapshotMark;
use std::io;

/// Writes the log position after the book's header in a checkpoint: a one-byte presence flag, the term, the
/// index and the membership.
pub(super) fn write_meta(bytes: &mut Vec<u8>, meta: &SnapshotMark) {
    bytes.push(u8::from(meta.position.is_some()));
    let position = meta.position.unwrap_or_default();
    #[cfg(feature = "planted")]
    let position = if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::AppliedTwice) {
        fen_raft::LogPosition { index: position.index.saturating_sub(1), ..position }
    } else {
        position
    };
    bytes.extend_from_slice(&position.term.to_le_bytes());
    bytes.extend_from_slice(&position.index.to_le_bytes());
    bytes.extend_from_slice(&meta.membership);
}

/// Replaces the log position in a checkpoint header.
pub(crate) fn set_meta(header: &mut Vec<u8>, meta: &SnapshotMark) -> io::Result<()> {
    if header.len() < size_of::<CheckpointHeader>() {
        return Err(io::Error::other("the checkpoint header is truncated"));
    }
    header.truncate(size_of::<CheckpointHeader>());
    write_meta(header, meta);
    Ok(())
}
