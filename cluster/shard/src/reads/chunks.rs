//! Serves chunks of a shard's snapshot and segments to a replica that is repairing its own.

use super::ShardReader;
use bytes::{BufMut, Bytes, BytesMut};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_raft::StateSnapshot;
use std::io;

/// Maximum size of a chunk.
pub(crate) const CHUNK_BYTES_MAX: usize = 2 << 20;

/// The header size of a snapshot chunk response: the term and index of the snapshot's last log entry, and the
/// snapshot's size.
pub const STATE_SNAPSHOT_HEAD_BYTES: usize = 24;
/// The header size of a segment chunk response: the segment's hash and size.
pub const SEGMENT_HEAD_BYTES: usize = 40;

/// Returns the length of the chunk that starts at `offset`.
fn chunk_len(offset: u64, size: u64) -> io::Result<usize> {
    let rest = size.checked_sub(offset).ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok(usize::try_from(rest).map_or(CHUNK_BYTES_MAX, |rest| rest.min(CHUNK_BYTES_MAX)))
}

impl ShardReader<'_> {
    /// Returns a chunk of the retained snapshot. A request for the first chunk retains the current snapshot,
    /// or triggers a new one if that is too old.
    pub(super) async fn state_snapshot_chunk(
        &self,
        request: wire::SnapshotChunkRequest,
    ) -> Result<Bytes, ServeError> {
        let state_snapshot = if request.offset == 0 {
            let state_snapshot =
                self.proposer.group().read_local(fen_raft::StateMachine::state_snapshot).await?;
            let state_snapshot = state_snapshot.map_err(ServeError::storage_failure)?;
            let is_recent_enough = |state_snapshot: &StateSnapshot| {
                state_snapshot.meta.position.is_some_and(|position| position.index >= request.at_least)
            };
            let Some(state_snapshot) = state_snapshot.filter(is_recent_enough) else {
                self.proposer.group().trigger_snapshot().await?;
                return Err(ServeError::not_ready("the snapshot is being created"));
            };
            self.proposer.retain_snapshot(state_snapshot.clone());
            state_snapshot
        } else {
            self.proposer
                .retained_snapshot()
                .ok_or_else(|| ServeError::not_ready("no snapshot is retained for transfer"))?
        };
        let position = state_snapshot.meta.position.unwrap_or_default();
        if request.offset > 0 && (position.term, position.index) != (request.term, request.index) {
            return Err(ServeError::concurrent_change("the retained snapshot has been replaced"));
        }
        let read = move || {
            let size = state_snapshot.content.size()?;
            let requested_bytes =
                usize::try_from(request.bytes).ok().filter(|requested_bytes| *requested_bytes > 0);
            let bytes = chunk_len(request.offset, size)?.min(requested_bytes.unwrap_or(usize::MAX));
            let mut response = BytesMut::with_capacity(STATE_SNAPSHOT_HEAD_BYTES + bytes);
            response.put_u64_le(position.term);
            response.put_u64_le(position.index);
            response.put_u64_le(size);
            response.resize(STATE_SNAPSHOT_HEAD_BYTES + bytes, 0);
            state_snapshot
                .content
                .read(request.offset, &mut response[STATE_SNAPSHOT_HEAD_BYTES..])
                .map(|()| response.freeze())
        };
        let read = self.proposer.executor().run_blocking(read).await.flatten();
        read.map_err(ServeError::storage_failure)
    }

    /// Returns a chunk of a segment, after verifying the segment against its hash.
    pub(super) async fn read_verified_segment_chunk(
        &self,
        request: wire::SegmentChunkRequest,
    ) -> Result<Bytes, ServeError> {
        let journal = self.read_state(|machine| machine.shard().journal().clone()).await?;
        let read = move || journal.read_segment(request.number);
        let read = self.proposer.executor().run_blocking(read).await;
        let (hash, segment) = read.map_err(ServeError::internal)?.map_err(ServeError::storage_failure)?;
        let size = segment.len() as u64;
        let bytes = chunk_len(request.offset, size)
            .map_err(|_| ServeError::internal("the chunk offset is past the end of the segment"))?;
        let start = usize::try_from(request.offset)
            .map_err(|_| ServeError::internal("the chunk offset is past the end of the segment"))?;
        let mut response = BytesMut::with_capacity(SEGMENT_HEAD_BYTES + bytes);
        response.put_slice(hash.bytes());
        response.put_u64_le(size);
        response.put_slice(&segment[start..start + bytes]);
        Ok(response.freeze())
    }
}
