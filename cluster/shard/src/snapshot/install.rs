//! Installs a snapshot of another replica's shard (`snapshot.rs`) in place of the local ledger.

use crate::shard_dir::ShardDir;
use crate::snapshot::{
    CONTENTS_PREFIX_BYTES, SnapshotContents, SnapshotPageEntry, SnapshotSegmentEntry, parse_contents_length,
};
use bytes::Bytes;
use fen_raft::{SnapshotMetadata, SnapshotPart, StateSnapshotContent};
use fen_store::checkpoint::{CheckpointError, PAGE_BYTES, PageId};
use fen_store::journal::{Journal, JournalError};
use std::io;

/// Maximum size of a contents list, enough for a 1 TiB snapshot.
const CONTENTS_BYTES_MAX: u64 = 1 << 30;
/// Maximum size of a segment that is accepted.
pub const SEGMENT_BYTES_MAX: u64 = 256 << 20;

fn invalid_snapshot_error(detail: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("invalid shard snapshot: {detail}"))
}

/// Returns whether an error means that the disk is full, rather than that data is corrupt.
pub fn is_disk_full(kind: io::ErrorKind) -> bool {
    matches!(kind, io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Converts a checkpoint error, preserving the disk-full error kind.
fn from_checkpoint_error(error: CheckpointError) -> io::Error {
    if let CheckpointError::DiskFull { source, .. } = error {
        return source;
    }
    io::Error::other(error)
}

fn from_journal_error(error: JournalError) -> io::Error {
    if error.is_full() { io::ErrorKind::StorageFull.into() } else { io::Error::other(error) }
}

/// Returns the length of the contents list at the start of a snapshot.
pub fn checked_contents_length(head: &[u8]) -> io::Result<usize> {
    let length = parse_contents_length(head).filter(|length| *length <= CONTENTS_BYTES_MAX);
    let length = length.and_then(|length| usize::try_from(length).ok());
    length.ok_or_else(|| invalid_snapshot_error("format not supported by this release"))
}

/// Decodes the contents list at the start of a snapshot.
pub fn decode_snapshot_contents(bytes: Bytes) -> io::Result<SnapshotContents> {
    SnapshotContents::decode(bytes).ok_or_else(|| invalid_snapshot_error("malformed contents list"))
}

/// Turns a snapshot of one shard into the start of another shard's log.
pub trait SnapshotRewrite {
    /// Returns the log position and membership that replace the snapshot's.
    fn mark(&self) -> &SnapshotMetadata;
    /// Modifies a page of the snapshot in place, or rejects the snapshot. `header` is the snapshot's checkpoint header.
    fn rewrite(&self, id: PageId, page: &mut [u8], header: &[u8]) -> io::Result<()>;
}

/// Durably writes a snapshot's checkpoint into an empty shard directory, and adds the missing segments to the
/// journal. With `copy`, the ledger belongs to another group from then on. Parts that do not match
/// their hash are rejected.
pub fn unpack_snapshot(
    content: &dyn StateSnapshotContent,
    target_dir: &ShardDir,
    journal: &Journal,
    copy: Option<&dyn SnapshotRewrite>,
) -> io::Result<()> {
    let mut head = vec![0; CONTENTS_PREFIX_BYTES];
    content.read(0, &mut head)?;
    let mut listing = vec![0; checked_contents_length(&head)?];
    content.read(0, &mut listing)?;
    let mut offset = listing.len() as u64;
    let contents = decode_snapshot_contents(Bytes::from(listing))?;
    if let Some(number) = contents.first_omitted_segment(journal.sealed_chunk_count()) {
        return Err(invalid_snapshot_error(&format!(
            "it omits segment {number}; check that the sender's archive is available"
        )));
    }
    let mut header = contents.header.to_vec();
    if let Some(copy) = copy {
        crate::replace_snapshot_mark(&mut header, copy.mark())?;
    }
    let mut store = target_dir.open_checkpoint_store()?;
    let mut draft = store.begin_draft().map_err(from_checkpoint_error)?;
    let mut page = vec![0; PAGE_BYTES];
    for SnapshotPageEntry { id, hash } in &contents.pages {
        content.read(offset, &mut page)?;
        if SnapshotPart::from_content(&page).hash != *hash {
            return Err(invalid_snapshot_error("page does not match its hash"));
        }
        // A wrong copy is rejected here, before any of its segments enters the journal.
        if let Some(copy) = copy {
            copy.rewrite(*id, &mut page, &contents.header)?;
        }
        draft.put_page(*id, &page).map_err(from_checkpoint_error)?;
        offset += PAGE_BYTES as u64;
    }
    for SnapshotSegmentEntry { number, hash, size_bytes } in &contents.segments {
        if journal.segment_hash(*number) != Some(*hash) {
            if *size_bytes > SEGMENT_BYTES_MAX {
                return Err(invalid_snapshot_error("segment exceeds the size limit"));
            }
            let mut segment = vec![0; usize::try_from(*size_bytes).map_err(io::Error::other)?];
            content.read(offset, &mut segment)?;
            journal.install_segment_and_merge(*number, hash, &segment).map_err(from_journal_error)?;
        }
        offset += size_bytes;
    }
    // An earlier attempt may have installed a segment and then failed to index it.
    journal.index_missing_segments().map_err(from_journal_error)?;
    draft.finish(&header).map_err(from_checkpoint_error)?;
    Ok(())
}
