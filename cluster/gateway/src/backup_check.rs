//! Opens a backup's ledger in memory, without nodes, to verify a snapshot. Also serves backups to in-process
//! callers.

use crate::Gateway;
use bytes::Bytes;
use fen_api::ClientError;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::{self, backup_piece_request::ChunkSelector};
use fen_node::backup::SnapshotSource;
use fen_shard::books::ShardLedger;
use fen_shard::restore_ledger;
use fen_shard::shard_dir::ShardDir;
use fen_shard::snapshot::{SnapshotContents, pack_page_id};
use fen_store::checkpoint::PAGE_BYTES;
use fen_store::disk::MemoryDisk;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use thiserror::Error;
use tonic::Request;

/// The number of pages per chunk.
const PAGES_PER_CHUNK: usize = 32;

/// The reason why a snapshot cannot be opened.
#[derive(Debug, Error)]
pub enum BackupCheckError {
    /// A chunk cannot be read, for example because the snapshot no longer exists.
    #[error(transparent)]
    Read(tonic::Status),
    /// A shard's table of contents cannot be decoded.
    #[error("cannot read the snapshot's table of contents")]
    InvalidTableOfContents,
    /// A shard's ledger cannot be restored from its pages and segments.
    #[error(transparent)]
    Restore(io::Error),
}

/// Opens every shard's ledger from a snapshot taken through this gateway. `behaviour_max` is the newest
/// behaviour version that this binary supports.
///
/// # Errors
/// Returns an error if the snapshot no longer exists or its ledger cannot be opened.
pub async fn open_snapshot_in_memory(
    gateway: &Gateway,
    snapshot: &wire::BackupReply,
    behaviour_max: u16,
) -> Result<Vec<ShardLedger>, BackupCheckError> {
    let mut shards = Vec::new();
    for part in &snapshot.parts {
        let reader = ChunkReader { gateway, snapshot_id: snapshot.picture, source_replica: *part };
        let contents =
            SnapshotContents::decode(Bytes::from(reader.read_all_chunks(ChunkSelector::ContentsFrom).await?));
        let contents = contents.ok_or(BackupCheckError::InvalidTableOfContents)?;
        let mut pages = Vec::new();
        for batch in contents.pages.chunks(PAGES_PER_CHUNK) {
            let ids = batch.iter().map(|page| pack_page_id(page.id)).collect();
            pages.extend_from_slice(
                &reader.read_chunk(ChunkSelector::Pages(wire::BackupPageIds { ids })).await?.content,
            );
        }
        let mut segments = Vec::new();
        for segment in &contents.segments {
            let number = segment.number;
            let selector = move |offset| ChunkSelector::Segment(wire::SegmentChunkRequest { number, offset });
            segments.push(reader.read_all_chunks(selector).await?);
        }
        let books = restore_shard_in_memory(part.group, behaviour_max, &contents, &pages, &segments);
        shards.push(books.map_err(BackupCheckError::Restore)?);
    }
    Ok(shards)
}

impl SnapshotSource for Gateway {
    async fn begin_backup(&self) -> Result<wire::BackupReply, ClientError> {
        let response = Cluster::begin_backup(self, Request::new(wire::BackupRequest {})).await;
        response.map(tonic::Response::into_inner).map_err(|status| ClientError::from_rejection(&status))
    }

    async fn read_backup(
        &self,
        request: &wire::BackupChunkRequest,
    ) -> Result<wire::BackupChunk, ClientError> {
        let response = Cluster::read_backup(self, Request::new(request.clone())).await;
        response.map(tonic::Response::into_inner).map_err(|status| ClientError::from_rejection(&status))
    }
}

struct ChunkReader<'a> {
    gateway: &'a Gateway,
    snapshot_id: u64,
    source_replica: wire::BackupShardLocation,
}

impl ChunkReader<'_> {
    async fn read_chunk(&self, selector: ChunkSelector) -> Result<wire::BackupChunk, BackupCheckError> {
        let wire::BackupShardLocation { group, node } = self.source_replica;
        let request =
            wire::BackupChunkRequest { picture: self.snapshot_id, group, node, what: Some(selector) };
        let response = Cluster::read_backup(self.gateway, Request::new(request)).await;
        response.map(tonic::Response::into_inner).map_err(BackupCheckError::Read)
    }

    async fn read_all_chunks(
        &self,
        selector: impl Fn(u64) -> ChunkSelector + Send + Sync,
    ) -> Result<Vec<u8>, BackupCheckError> {
        let mut bytes = Vec::new();
        loop {
            let next = self.read_chunk(selector(bytes.len() as u64)).await?;
            bytes.extend_from_slice(&next.content);
            if next.content.is_empty() || bytes.len() as u64 >= next.size {
                return Ok(bytes);
            }
        }
    }
}

fn restore_shard_in_memory(
    group: u32,
    behaviour_max: u16,
    contents: &SnapshotContents,
    pages: &[u8],
    segments: &[Vec<u8>],
) -> io::Result<ShardLedger> {
    let shard_directory = ShardDir::open(Arc::new(MemoryDisk::new()), PathBuf::from("trial"))?;
    let (mut store, journal) = (shard_directory.open_checkpoint_store()?, shard_directory.open_journal()?);
    for (segment, bytes) in contents.segments.iter().zip(segments) {
        let installed = journal.install_segment(segment.number, &segment.hash, bytes);
        installed.map_err(io::Error::other)?;
    }
    let mut draft = store.begin_draft().map_err(io::Error::other)?;
    for (page, bytes) in contents.pages.iter().zip(pages.as_chunks::<PAGE_BYTES>().0) {
        draft.put_page(page.id, bytes).map_err(io::Error::other)?;
    }
    draft.finish(&contents.header).map_err(io::Error::other)?;
    restore_ledger(group, behaviour_max, &shard_directory.open_checkpoint_store()?, &Arc::new(journal), None)
}
