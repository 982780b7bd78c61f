//! Scans a segment from its first batch to its end in bounded memory, and passes each frame to a visitor.
//!
//! Every segment except the last must be intact up to the end offset recorded by its successor. The last one
//! ends at the first position without a frame of the expected epoch and batch. The bytes after it determine
//! whether that is a clean end, a torn tail or corruption (see [`SegmentScanner::check_tail`]).

use super::frame::{EpochAndBatch, FRAME_BYTES_MAX, HEADER_BYTES, WalFrameHeader, compute_body_checksum};
use super::segment::{FIRST_BATCH_OFFSET, SegmentInfo, segment_file_name};
use super::{FramePosition, RecoveredFrame, SegmentNumber, VisitError, WalError};
use crate::disk::{BLOCK_BYTES, BlockAlignedBuffer, File};

/// The size of the first read. The buffer grows with the frames, so that a short log opens without filling megabytes of memory.
const READ_CHUNK_BYTES_MIN: usize = 256 << 10;
/// The largest read.
const READ_CHUNK_BYTES_MAX: usize = 4 << 20;

const _: () = assert!(
    READ_CHUNK_BYTES_MAX >= FRAME_BYTES_MAX + BLOCK_BYTES,
    "a frame must fit in a chunk at any starting offset"
);

/// The content of a block that was never written.
static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// The result of opening a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WalRecovery {
    /// The oldest segment that was read.
    pub oldest_segment: SegmentNumber,
    /// The segment that is now being written.
    pub current_segment: SegmentNumber,
    /// The number of frames visited.
    pub frame_count: u64,
    /// The total size of their bodies in bytes.
    pub body_bytes: u64,
    /// The position at which a torn, unacknowledged commit was truncated, if any.
    pub torn_commit_position: Option<FramePosition>,
    /// Whether the log was newly created.
    pub is_new_log: bool,
}

/// A callback that receives each frame. Returning an error aborts the open.
pub(super) type FrameVisitor<'a> =
    dyn FnMut(FramePosition, RecoveredFrame<'_>) -> Result<(), VisitError> + 'a;

/// A sliding window over a file, advanced with large reads.
struct ReadWindow<'a> {
    file: &'a dyn File,
    file_name: &'a str,
    file_size: u64,
    buffer: BlockAlignedBuffer,
    start_offset: u64,
    filled_bytes: usize,
}

impl<'a> ReadWindow<'a> {
    fn open(file: &'a dyn File, file_name: &'a str) -> Result<Self, WalError> {
        let file_size = file.size().map_err(WalError::io_error_mapper(file_name, "reading"))?;
        let chunk_bytes = usize::try_from(file_size).unwrap_or(usize::MAX).min(READ_CHUNK_BYTES_MIN);
        Ok(Self {
            file,
            file_name,
            file_size,
            buffer: BlockAlignedBuffer::zeroed(chunk_bytes),
            start_offset: 0,
            filled_bytes: 0,
        })
    }

    /// Returns the bytes at `offset`, or `None` beyond the end of the file. Their address has the same
    /// alignment as `offset`, up to the block size.
    fn bytes_at(&mut self, offset: u64, length: usize) -> Result<Option<&[u8]>, WalError> {
        let Some(end) = offset.checked_add(length as u64).filter(|end| *end <= self.file_size) else {
            return Ok(None);
        };
        if offset < self.start_offset || end > self.start_offset + self.filled_bytes as u64 {
            self.move_to(offset - offset % BLOCK_BYTES as u64)?;
        }
        let position = usize::try_from(offset - self.start_offset).unwrap_or(usize::MAX);
        Ok(Some(&self.buffer.as_slice()[position..position + length]))
    }
}

impl ReadWindow<'_> {
    /// Grows the buffer in proportion to the frames read so far, so that it can hold the one that ends at `frame_end`.
    fn reserve_for_frame(&mut self, frame_end: u64) {
        let needed = frame_end.next_power_of_two().min(self.file_size);
        let needed = usize::try_from(needed).unwrap_or(usize::MAX).min(READ_CHUNK_BYTES_MAX);
        if needed > self.buffer.len() {
            (self.buffer, self.filled_bytes) = (BlockAlignedBuffer::zeroed(needed), 0);
        }
    }

    /// Returns the first block at or after the block at `offset` that may hold data, or `None` if there is none.
    fn next_data_block(&self, offset: u64) -> Option<u64> {
        if offset < self.start_offset + self.filled_bytes as u64 {
            return Some(offset);
        }
        let data = self.file.next_data_offset(offset)?;
        Some(offset.max(data - data % BLOCK_BYTES as u64))
    }

    /// Moves the window to `start`, keeping any bytes that are already buffered.
    fn move_to(&mut self, start: u64) -> Result<(), WalError> {
        let chunk = self.buffer.as_mut_slice();
        let advance = start.checked_sub(self.start_offset).and_then(|advance| usize::try_from(advance).ok());
        let retained = match advance {
            Some(advance) if advance < self.filled_bytes => {
                chunk.copy_within(advance..self.filled_bytes, 0);
                self.filled_bytes - advance
            }
            Some(_) | None => 0,
        };
        let remaining = usize::try_from(self.file_size - start).unwrap_or(usize::MAX);
        (self.start_offset, self.filled_bytes) = (start, remaining.min(chunk.len()));
        let read = self.file.read_once_at(&mut chunk[retained..self.filled_bytes], start + retained as u64);
        read.map_err(WalError::io_error_mapper(self.file_name, "reading"))
    }
}

/// A sequential scan of one segment.
pub(super) struct SegmentScanner<'a> {
    window: ReadWindow<'a>,
    log_id: u64,
    segment_header: SegmentInfo,
    /// The expected offset of the next frame.
    pub(super) offset: u64,
    /// The epoch and batch of the last frame. Initially, the batch before the segment's first.
    pub(super) last_epoch_and_batch: EpochAndBatch,
    /// Whether the last frame's batch has more frames.
    pub(super) is_mid_batch: bool,
    /// The offset at which the last frame's batch starts.
    pub(super) batch_start: u64,
    frame_count: u64,
    body_bytes: u64,
}

/// The result of reading at an offset.
enum FrameReadResult {
    Frame(WalFrameHeader),
    Invalid(&'static str),
}

impl<'a> SegmentScanner<'a> {
    pub(super) fn open(
        file: &'a dyn File,
        name: &'a str,
        segment_header: SegmentInfo,
        log_id: u64,
    ) -> Result<Self, WalError> {
        let window = ReadWindow::open(file, name)?;
        let last_epoch_and_batch = EpochAndBatch {
            epoch: segment_header.first_epoch_and_batch.epoch,
            batch: segment_header.first_epoch_and_batch.batch - 1,
        };
        Ok(Self {
            window,
            log_id,
            segment_header,
            offset: FIRST_BATCH_OFFSET,
            last_epoch_and_batch,
            is_mid_batch: false,
            batch_start: FIRST_BATCH_OFFSET,
            frame_count: 0,
            body_bytes: 0,
        })
    }

    /// Adds the visited frames and bytes to a report.
    pub(super) fn add_totals_to(&self, recovery: &mut WalRecovery) {
        recovery.frame_count += self.frame_count;
        recovery.body_bytes += self.body_bytes;
    }

    fn corruption_error(&self, offset: u64, reason: &'static str) -> WalError {
        WalError::Corrupt { file: segment_file_name(self.segment_header.segment), offset, reason }
    }

    /// Visits all frames up to `end`, the end offset that the next segment records for this one.
    pub(super) fn scan_to(&mut self, end: u64, visit: &mut FrameVisitor<'_>) -> Result<(), WalError> {
        while self.offset < end {
            match self.next()? {
                FrameReadResult::Frame(header) => self.visit_frame(&header, visit)?,
                FrameReadResult::Invalid(reason) => return Err(self.corruption_error(self.offset, reason)),
            }
        }
        if self.offset > end {
            return Err(self.corruption_error(end, "a frame crosses the end of the segment"));
        }
        Ok(())
    }

    /// Visits all frames and returns the position of a torn tail, if there is one.
    pub(super) fn scan_to_tail(
        &mut self,
        visit: &mut FrameVisitor<'_>,
    ) -> Result<Option<FramePosition>, WalError> {
        loop {
            match self.next()? {
                FrameReadResult::Frame(header) => self.visit_frame(&header, visit)?,
                FrameReadResult::Invalid(_) => return self.check_tail(),
            }
        }
    }

    /// Returns the expected epoch and batch of the next frame.
    fn expected_write_point(&self) -> EpochAndBatch {
        EpochAndBatch {
            epoch: self.last_epoch_and_batch.epoch,
            batch: self.last_epoch_and_batch.batch + u64::from(!self.is_mid_batch),
        }
    }

    /// Reads and verifies the frame at the current offset.
    fn next(&mut self) -> Result<FrameReadResult, WalError> {
        let (offset, expected, identity) = (self.offset, self.expected_write_point(), self.log_id);
        let segment = self.segment_header.segment;
        if offset > self.segment_header.capacity_bytes {
            return Ok(FrameReadResult::Invalid("a frame starts beyond the segment size"));
        }
        let head = self.window.bytes_at(offset, HEADER_BYTES)?.unwrap_or(&[]);
        let Some(header) = WalFrameHeader::decode(head, identity, segment) else {
            return Ok(FrameReadResult::Invalid("expected a valid frame header"));
        };
        let when = header.write_point();
        let is_new_epoch = header.is_start() && !self.is_mid_batch && when.epoch > expected.epoch;
        if when.batch != expected.batch || (when.epoch != expected.epoch && !is_new_epoch) {
            return Ok(FrameReadResult::Invalid(
                "the frame belongs to a different batch or epoch than expected",
            ));
        }
        self.window.reserve_for_frame(offset + header.frame_bytes() as u64);
        let Some(frame) = self.window.bytes_at(offset, header.frame_bytes())? else {
            return Ok(FrameReadResult::Invalid("a frame extends beyond the end of the file"));
        };
        let body = &frame[HEADER_BYTES..HEADER_BYTES + header.body_bytes()];
        if compute_body_checksum(body) != header.body_checksum {
            return Ok(FrameReadResult::Invalid("checksum mismatch in a frame body"));
        }
        Ok(FrameReadResult::Frame(header))
    }

    /// Visits the frame at the current offset, which [`Self::next`] has verified, and advances past it.
    fn visit_frame(&mut self, header: &WalFrameHeader, visit: &mut FrameVisitor<'_>) -> Result<(), WalError> {
        let offset = self.offset;
        if !self.is_mid_batch {
            self.batch_start = offset;
        }
        self.offset += header.frame_bytes() as u64;
        self.last_epoch_and_batch = header.write_point();
        self.is_mid_batch = !header.is_last();
        if !self.is_mid_batch {
            self.offset = self.offset.next_multiple_of(BLOCK_BYTES as u64);
        }
        let frame = self.window.bytes_at(offset, header.frame_bytes())?.unwrap_or(&[]);
        let body = frame.get(HEADER_BYTES..HEADER_BYTES + header.body_bytes()).unwrap_or(&[]);
        let Some(found) = header.recovered_frame(body) else { return Ok(()) };
        self.frame_count += 1;
        self.body_bytes += u64::from(header.body_length);
        visit(header.position_at(offset), found).map_err(|source| WalError::FrameRejected {
            file: segment_file_name(self.segment_header.segment),
            offset,
            source,
        })
    }

    /// Examines the bytes after the last valid frame. A frame of a *later* batch proves that the missing
    /// batch was durable, so data was lost. Frames of the missing batch itself, or no frames at all, are
    /// consistent with a power failure during a commit.
    fn check_tail(&mut self) -> Result<Option<FramePosition>, WalError> {
        let expected = self.expected_write_point();
        let mut torn = self.is_mid_batch;
        let mut offset = self.offset;
        loop {
            let (identity, segment) = (self.log_id, self.segment_header.segment);
            // Most of a segment was never written, so skip zeroed blocks and the holes after them.
            let block = if offset.is_multiple_of(ZEROS.len() as u64) {
                self.window.bytes_at(offset, ZEROS.len())?
            } else {
                None
            };
            if block == Some(&ZEROS) {
                let Some(next) = self.window.next_data_block(offset + ZEROS.len() as u64) else { break };
                offset = next;
                continue;
            }
            let Some(head) = self.window.bytes_at(offset, HEADER_BYTES)? else { break };
            if let Some(header) = WalFrameHeader::decode(head, identity, segment) {
                if header.write_point() > expected {
                    return Err(self.corruption_error(
                        self.offset,
                        "no valid frame at this offset, but a frame written later follows",
                    ));
                }
                torn |= header.write_point() == expected;
            }
            offset += HEADER_BYTES as u64;
        }
        let position = u32::try_from(self.offset).unwrap_or(u32::MAX);
        Ok(torn.then_some(FramePosition {
            segment: self.segment_header.segment,
            offset: position,
            body_length: 0,
        }))
    }
}
