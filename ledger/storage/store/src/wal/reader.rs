//! Reads individual entries by position, from any thread, concurrently with the writer.

use super::frame::{HEADER_BYTES, WalFrameHeader, compute_body_checksum};
use super::segment::segment_file_name;
use super::{FramePosition, RecoveredFrame, SegmentNumber, WalEntry, WalError};
use crate::disk::{BlockAlignedBuffer, File};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The open segments of a log, shared between its writer and its readers.
#[derive(Clone, Default)]
pub(super) struct WalSegmentFiles(Arc<RwLock<BTreeMap<SegmentNumber, Arc<dyn File>>>>);

impl WalSegmentFiles {
    pub(super) fn insert(&self, segment: SegmentNumber, file: Arc<dyn File>) {
        self.0.write().insert(segment, file);
    }

    fn get(&self, segment: SegmentNumber) -> Option<Arc<dyn File>> {
        self.0.read().get(&segment).cloned()
    }

    /// Removes and returns the oldest segment if it is below `before`.
    pub(super) fn pop_below(&self, before: SegmentNumber) -> Option<(SegmentNumber, Arc<dyn File>)> {
        let mut segments = self.0.write();
        let oldest = segments.first_entry()?;
        (*oldest.key() < before).then(|| oldest.remove_entry())
    }
}

/// A reader of log entries. Clones share the same files.
#[derive(Clone)]
pub struct WalReader {
    segments: WalSegmentFiles,
    log_id: u64,
}

/// An entry together with the buffer that holds it. Its body is aligned to 64 bytes.
pub struct StoredEntry {
    header: WalFrameHeader,
    frame: BlockAlignedBuffer,
}

impl StoredEntry {
    /// Returns the body.
    pub fn body(&self) -> &[u8] {
        &self.frame.as_slice()[HEADER_BYTES..]
    }

    /// Returns the entry, or `None` if the position held a control frame.
    pub fn entry(&self) -> Option<WalEntry<'_>> {
        match self.header.recovered_frame(self.body())? {
            RecoveredFrame::Entry(entry) => Some(entry),
            RecoveredFrame::Control(_) => None,
        }
    }
}

impl AsRef<[u8]> for StoredEntry {
    fn as_ref(&self) -> &[u8] {
        self.body()
    }
}

impl WalReader {
    pub(super) fn new(segments: WalSegmentFiles, log_id: u64) -> Self {
        Self { segments, log_id }
    }

    /// Reads and verifies the frame at `position`, which must have been committed.
    ///
    /// # Errors
    /// Returns [`WalError::SegmentReleased`] if the segment no longer exists, or [`WalError::Corrupt`] if the bytes
    /// at the position are not the expected frame.
    pub fn read(&self, position: FramePosition) -> Result<StoredEntry, WalError> {
        let name = segment_file_name(position.segment);
        let released = || WalError::SegmentReleased { segment: position.segment.get() };
        let file = self.segments.get(position.segment).ok_or_else(released)?;
        let body_bytes = usize::try_from(position.body_length).unwrap_or(usize::MAX);
        let mut frame = BlockAlignedBuffer::zeroed(HEADER_BYTES.saturating_add(body_bytes));
        let offset = u64::from(position.offset);
        file.read_at(frame.as_mut_slice(), offset).map_err(WalError::io_error_mapper(&name, "reading"))?;

        let header = WalFrameHeader::decode(frame.as_slice(), self.log_id, position.segment);
        let reason = match header {
            Some(header) if header.body_length != position.body_length => {
                "a different frame is at this position"
            }
            Some(header)
                if header.body_checksum == compute_body_checksum(&frame.as_slice()[HEADER_BYTES..]) =>
            {
                return Ok(StoredEntry { header, frame });
            }
            Some(_) => "checksum mismatch in the frame body",
            None => "checksum mismatch in the frame header",
        };
        // The file may have been released and reused since the lookup, which is not corruption.
        match self.segments.get(position.segment) {
            Some(_) => Err(WalError::Corrupt { file: name, offset, reason }),
            None => Err(released()),
        }
    }
}
