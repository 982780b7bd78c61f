//! Reads another replica's snapshot in chunks: its table of contents, then its pages and segments.

use super::{CHUNK_TIMEOUT, RETRY_DELAY, io_error};
use crate::router::ShardRouter;
use bytes::{Buf, Bytes, BytesMut};
use fen_api::{ErrorCause, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::reads::STATE_SNAPSHOT_HEAD_BYTES;
use fen_shard::snapshot::install;
use fen_store::checkpoint::PAGE_BYTES;
use std::io;
use std::time::Duration;
use tokio::time::Instant;

/// How long to wait for a peer's snapshot to reach the required index.
pub(super) const STATE_SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);

fn is_unreachable(error: &ServeError) -> bool {
    error.cause() == Some(&ErrorCause::PeerUnreachable)
}

/// Requests a replica's snapshot, and returns it with its encoded table of contents. Fails at once with
/// [`io::ErrorKind::NotConnected`] if the replica cannot be reached.
pub(super) async fn fetch_snapshot_contents(
    router: &ShardRouter,
    group: GroupId,
    replica: NodeId,
    at_least: u64,
) -> io::Result<(RemoteSnapshot<'_>, Bytes)> {
    let (remote, mut contents_bytes) =
        RemoteSnapshot::request_from_peer(router, group, replica, at_least).await.map_err(|error| {
            let kind =
                if is_unreachable(&error) { io::ErrorKind::NotConnected } else { io::ErrorKind::Other };
            io::Error::new(kind, error.to_string())
        })?;
    let length = install::checked_contents_length(&contents_bytes)?;
    while contents_bytes.len() < length {
        let rest = (length - contents_bytes.len()) as u64;
        contents_bytes.extend_from_slice(&remote.fetch_chunk(contents_bytes.len() as u64, rest).await?);
    }
    contents_bytes.truncate(length);
    Ok((remote, contents_bytes.freeze()))
}

/// Fetches and discards every page of a replica's snapshot. The replica verifies each page that it reads.
pub(crate) async fn verify_remote_pages(
    router: &ShardRouter,
    group: GroupId,
    replica: NodeId,
    at_least: u64,
) -> io::Result<()> {
    let (remote, contents_bytes) = fetch_snapshot_contents(router, group, replica, at_least).await?;
    let mut offset = contents_bytes.len() as u64;
    let page_count = install::decode_snapshot_contents(contents_bytes)?.pages.len() as u64;
    let end = offset + page_count * PAGE_BYTES as u64;
    while offset < end {
        offset += remote.fetch_chunk(offset, end - offset).await?.len() as u64;
    }
    Ok(())
}

/// A snapshot that a peer retains for as long as its chunks are being requested.
pub(super) struct RemoteSnapshot<'a> {
    router: &'a ShardRouter,
    group: GroupId,
    source_node: NodeId,
    log_term_and_index: (u64, u64),
    size_bytes: u64,
}

impl<'a> RemoteSnapshot<'a> {
    /// Requests a peer's snapshot, waiting until it reaches `at_least`. Returns the handle and the first
    /// bytes.
    async fn request_from_peer(
        router: &'a ShardRouter,
        group: GroupId,
        source_node: NodeId,
        at_least: u64,
    ) -> Result<(Self, BytesMut), ServeError> {
        let deadline = Instant::now() + STATE_SNAPSHOT_TIMEOUT;
        let request = wire::SnapshotChunkRequest { at_least, ..wire::SnapshotChunkRequest::default() };
        let mut first = loop {
            let chunk_deadline = Instant::now() + CHUNK_TIMEOUT;
            match router
                .query_replica(source_node, group, &ShardQuery::StateSnapshotPiece(request), chunk_deadline)
                .await
            {
                Ok(first) if first.len() > STATE_SNAPSHOT_HEAD_BYTES => break first,
                Ok(_short) => {
                    return Err(ServeError::malformed("the peer sent an empty snapshot"));
                }
                Err(error) if Instant::now() + RETRY_DELAY >= deadline => return Err(error),
                Err(error) if is_unreachable(&error) => return Err(error),
                Err(_not_ready) => tokio::time::sleep(RETRY_DELAY).await,
            }
        };
        let log_term_and_index = (first.get_u64_le(), first.get_u64_le());
        let size_bytes = first.get_u64_le();
        Ok((Self { router, group, source_node, log_term_and_index, size_bytes }, BytesMut::from(&first[..])))
    }

    /// Fetches up to `bytes` bytes at an offset.
    pub(super) async fn fetch_chunk(&self, offset: u64, bytes: u64) -> io::Result<Bytes> {
        let (term, index) = self.log_term_and_index;
        let query = ShardQuery::StateSnapshotPiece(wire::SnapshotChunkRequest {
            at_least: 0,
            offset,
            term,
            index,
            bytes,
        });
        let deadline = Instant::now() + CHUNK_TIMEOUT;
        let pending = self.router.query_replica(self.source_node, self.group, &query, deadline);
        let mut chunk = pending.await.map_err(io_error)?;
        if chunk.len() <= STATE_SNAPSHOT_HEAD_BYTES
            || chunk.len() as u64 > STATE_SNAPSHOT_HEAD_BYTES as u64 + bytes
        {
            return Err(io_error("the peer's snapshot chunk has an invalid length"));
        }
        let position = (chunk.get_u64_le(), chunk.get_u64_le());
        if position != self.log_term_and_index || chunk.get_u64_le() != self.size_bytes {
            return Err(io_error("the peer has switched to a different snapshot"));
        }
        Ok(chunk)
    }
}
