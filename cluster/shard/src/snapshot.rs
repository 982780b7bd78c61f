//! A consistent snapshot of all shards, for a backup: the part played by each shard's leader.
//!
//! **Consistency.** A cross-shard transfer consists of steps in two logs. A snapshot that contains a step but
//! not the preceding step on the other shard would lose or duplicate money. The reverse is harmless, because
//! the leader takes the next step from the ledger's state. A snapshot must therefore contain, with each step,
//! all the steps before it:
//! ```text
//! prepare   each shard writes a checkpoint, so that the next one starts immediately and is small
//! pause     each stops accepting steps from other shards; steps in flight finish first
//!           the directory is read
//! take      each starts the checkpoint that becomes its snapshot, with everything applied so far
//!           the directory is read again and must be unchanged
//! resume    each confirms that it stayed leader and paused; otherwise the whole procedure is retried
//! finish    each reports its snapshot's cross-shard balances, which the gateway reconciles
//! ```
//! A shard's snapshot must contain what it had applied when *all* shards were paused, not when it paused
//! itself: until the last shard pauses, it may still serve requests that the first one has sent in the
//! meantime.
//!
//! Between the second phase and the last, no shard learns anything from another, so it does not matter when
//! in that window each checkpoint starts. The window lasts a few milliseconds, during which cross-shard
//! payments wait and all others continue. The snapshot includes everything acknowledged to a client before it
//! was requested.
//!
//! **Invariants.** A snapshot stays readable while it is being read. The leader's part is in
//! `proposer/snapshots.rs`, the gateway's in `gateway/backup.rs`, and the backup directory and restore in
//! `node/backup.rs`. Tested in `tests/backup.rs` and by the simulator, which opens the backups that it takes.

pub mod balance;
mod contents;
mod cut;
pub mod install;

pub use contents::{
    CONTENTS_PREFIX_BYTES, SnapshotContents, SnapshotPageEntry, SnapshotSegmentEntry, pack_page_id,
    parse_contents_length,
};
pub(crate) use cut::ClearingAccountIndex;

use bytes::Bytes;
use fen_api::wire::{self, backup_piece_request::ChunkSelector};
use fen_raft::{LogPosition, SnapshotPart, StateSnapshotContent};
use fen_store::checkpoint::{CheckpointError, Generation, PAGE_BYTES, PageId};
use fen_store::disk::Disk;
use fen_store::journal::Journal;
use fen_store::segment::{JournalError, Segment};
use parking_lot::Mutex;
use std::sync::Arc;
use std::{io, iter};
use tokio::sync::watch;

/// Maximum size of a chunk.
pub const CHUNK_BYTES_MAX: usize = 2 << 20;

/// Returns whether reading a snapshot has failed on a missing file or a corrupt page, so that a retry does not help.
pub(crate) fn is_permanent_read_error(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<CheckpointError>());
    error.kind() == io::ErrorKind::NotFound || cause.is_some_and(CheckpointError::is_corruption)
}

/// The state machine's progress on a requested checkpoint.
pub(crate) enum CheckpointStage {
    Requested,
    /// Started. Entries applied from now on are not included.
    Started,
    /// Complete, with its record of cross-shard balances.
    Complete(Arc<ShardSnapshot>, Arc<wire::ClearingSnapshot>),
}

/// A checkpoint request to the state machine. See [`crate::ShardMachine`].
pub(crate) struct CheckpointRequest {
    log_index_min: u64,
    checkpoint_log_position: Option<LogPosition>,
    stage_sender: watch::Sender<CheckpointStage>,
}

impl CheckpointRequest {
    pub(crate) fn new(log_index_min: u64) -> (Self, watch::Receiver<CheckpointStage>) {
        let (stage_sender, receiver) = watch::channel(CheckpointStage::Requested);
        (Self { log_index_min, checkpoint_log_position: None, stage_sender }, receiver)
    }

    /// Records that a checkpoint starts at this log position.
    pub(crate) fn on_checkpoint_started(&mut self, position: Option<LogPosition>) {
        if self.checkpoint_log_position.is_none()
            && position.is_some_and(|position| position.index >= self.log_index_min)
        {
            self.checkpoint_log_position = position;
            self.stage_sender.send_replace(CheckpointStage::Started);
        }
    }

    /// Returns whether the checkpoint at this position is the one started for this request.
    pub(crate) fn matches_position(&self, position: Option<LogPosition>) -> bool {
        self.checkpoint_log_position.is_some() && self.checkpoint_log_position == position
    }

    pub(crate) fn finish(self, snapshot: ShardSnapshot, cut: Arc<wire::ClearingSnapshot>) {
        self.stage_sender.send_replace(CheckpointStage::Complete(Arc::new(snapshot), cut));
    }
}

/// One shard's checkpoint and the segments that it depends on. It is serialized as its contents list, its
/// pages, then its segments.
///
/// It is never assembled in memory. Pages are read from the checkpoint's generation, which stays readable
/// while it is referenced, and segments from their immutable files.
pub struct ShardSnapshot {
    checkpoint_generation: Arc<Generation>,
    journal: Arc<Journal>,
    /// The number of segments that the checkpoint depends on.
    segment_count: u32,
    disk: Arc<dyn Disk>,
    /// Built lazily, since most snapshots are never read.
    cached_table_of_contents: Mutex<Option<Arc<CachedSnapshotContents>>>,
}

/// A snapshot's contents list, in encoded and decoded form.
struct CachedSnapshotContents {
    encoded_bytes: Bytes,
    contents: SnapshotContents,
}

impl ShardSnapshot {
    /// Creates the snapshot from its parts.
    pub fn new(
        checkpoint_generation: Arc<Generation>,
        journal: Arc<Journal>,
        segment_count: u32,
        disk: Arc<dyn Disk>,
    ) -> Self {
        Self {
            checkpoint_generation,
            journal,
            segment_count,
            disk,
            cached_table_of_contents: Mutex::default(),
        }
    }

    fn cached_contents(&self) -> io::Result<Arc<CachedSnapshotContents>> {
        let mut listing = self.cached_table_of_contents.lock();
        if let Some(listing) = &*listing {
            return Ok(listing.clone());
        }
        let mut segments = Vec::new();
        // A snapshot that lacks a segment cannot be opened, so an unusable segment is an error.
        for number in 0..self.segment_count {
            let size_bytes = self.segment(number)?.size();
            let hash = self.journal.segment_hash(number);
            let hash = hash.ok_or_else(|| io::Error::other(format!("segment {number} is unusable")))?;
            segments.push(SnapshotSegmentEntry { number, hash, size_bytes });
        }
        let pages = self
            .checkpoint_generation
            .pages()
            .map(|(id, location)| SnapshotPageEntry { id, hash: location.hash })
            .collect();
        let header = Bytes::copy_from_slice(self.checkpoint_generation.header());
        let contents = SnapshotContents { header, segments, pages };
        Ok(listing
            .insert(Arc::new(CachedSnapshotContents { encoded_bytes: contents.encode(), contents }))
            .clone())
    }

    fn read_page(&self, id: PageId, page: &mut [u8]) -> io::Result<()> {
        let exists = self.checkpoint_generation.read(id, page).map_err(io::Error::other)?;
        if exists { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }

    /// Reads from a segment at its current location, which may be the archive.
    fn read_segment(&self, number: u32, chunk: &mut [u8], offset: u64) -> io::Result<()> {
        let segment = self.segment(number)?;
        let with_path = |error: io::Error| {
            let path = segment.path().display();
            io::Error::new(
                error.kind(),
                format!("{path}: {error}; if it is on a separate disk, check that it is available"),
            )
        };
        self.disk.open(segment.path()).map_err(with_path)?.read_at(chunk, offset)
    }

    /// Returns a segment. One that is missing because the archive disk is unavailable gives
    /// [`io::ErrorKind::NotFound`].
    fn segment(&self, number: u32) -> io::Result<Arc<Segment>> {
        self.journal.segment(number).map_err(|error| {
            let is_missing = matches!(error, JournalError::Missing { .. });
            io::Error::new(if is_missing { io::ErrorKind::NotFound } else { io::ErrorKind::Other }, error)
        })
    }

    pub(crate) fn read_chunk(&self, selector: &ChunkSelector) -> io::Result<wire::BackupChunk> {
        let eof = || io::Error::from(io::ErrorKind::UnexpectedEof);
        let length = |offset: u64, size: u64| {
            let rest = size.checked_sub(offset).ok_or_else(eof)?;
            Ok::<_, io::Error>(
                usize::try_from(rest).map_or(CHUNK_BYTES_MAX, |rest| rest.min(CHUNK_BYTES_MAX)),
            )
        };
        let (content, size) = match selector {
            ChunkSelector::ContentsFrom(offset) => {
                let contents = &self.cached_contents()?.encoded_bytes;
                let size = contents.len() as u64;
                let (bytes, start) = (length(*offset, size)?, usize::try_from(*offset).map_err(|_| eof())?);
                (contents[start..start + bytes].to_vec(), size)
            }
            ChunkSelector::PersonalData(_) => {
                return Err(io::Error::other("a snapshot has no personal data"));
            }
            ChunkSelector::Pages(request) => {
                if request.ids.len() > CHUNK_BYTES_MAX / PAGE_BYTES {
                    return Err(io::Error::other("too many pages requested for one chunk"));
                }
                let mut pages = vec![0; request.ids.len() * PAGE_BYTES];
                for (id, page) in request.ids.iter().zip(pages.as_chunks_mut::<PAGE_BYTES>().0) {
                    self.read_page(contents::unpack_page_id(*id).ok_or_else(eof)?, page)?;
                }
                let size = pages.len() as u64;
                (pages, size)
            }
            ChunkSelector::Segment(request) => {
                let size = self.segment(request.number)?.size();
                let mut chunk = vec![0; length(request.offset, size)?];
                self.read_segment(request.number, &mut chunk, request.offset)?;
                (chunk, size)
            }
        };
        Ok(wire::BackupChunk { content, size })
    }
}

impl StateSnapshotContent for ShardSnapshot {
    fn parts(&self) -> io::Result<Vec<SnapshotPart>> {
        let listing = self.cached_contents()?;
        Ok(iter::once(SnapshotPart::from_content(&listing.encoded_bytes))
            .chain(listing.contents.parts())
            .collect())
    }

    fn size(&self) -> io::Result<u64> {
        let listing = self.cached_contents()?;
        let parts: u64 = listing.contents.parts().map(|part| part.size_bytes).sum();
        Ok(listing.encoded_bytes.len() as u64 + parts)
    }

    fn read(&self, mut offset: u64, mut buffer: &mut [u8]) -> io::Result<()> {
        let listing = self.cached_contents()?;
        let (head, page_bytes) = (listing.encoded_bytes.len() as u64, PAGE_BYTES as u64);
        let pages_end = head + listing.contents.pages.len() as u64 * page_bytes;
        let to_index = |offset: u64| usize::try_from(offset).map_err(io::Error::other);
        while !buffer.is_empty() {
            let read = if offset < head {
                let rest = &listing.encoded_bytes[to_index(offset)?..];
                let bytes = rest.len().min(buffer.len());
                buffer[..bytes].copy_from_slice(&rest[..bytes]);
                bytes
            } else if offset < pages_end {
                let (page, within) = ((offset - head) / page_bytes, to_index((offset - head) % page_bytes)?);
                let id = listing.contents.pages[to_index(page)?].id;
                let bytes = (PAGE_BYTES - within).min(buffer.len());
                if bytes == PAGE_BYTES {
                    self.read_page(id, &mut buffer[..bytes])?;
                } else {
                    let mut page = vec![0; PAGE_BYTES];
                    self.read_page(id, &mut page)?;
                    buffer[..bytes].copy_from_slice(&page[within..within + bytes]);
                }
                bytes
            } else {
                let (segment, within) = listing.contents.segment_at_offset(offset - pages_end)?;
                let bytes = to_index(segment.size_bytes - within)?.min(buffer.len());
                self.read_segment(segment.number, &mut buffer[..bytes], within)?;
                bytes
            };
            offset += read as u64;
            buffer = &mut buffer[read..];
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn corrupt_page_is_a_permanent_read_error() {
        let corrupt = CheckpointError::CorruptPage { table: 1, page: 0, file: "pages".to_owned(), offset: 0 };
        assert!(is_permanent_read_error(&io::Error::other(corrupt)));
        assert!(is_permanent_read_error(&io::ErrorKind::NotFound.into()));
        assert!(!is_permanent_read_error(&io::Error::other("the disk is busy")));
    }
}
