//! Segment files: their names and their header block.

use super::frame::EpochAndBatch;
use super::{SegmentNumber, WalError, WalOptions};
use crate::disk::{BLOCK_BYTES, BlockAlignedBuffer, File};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The format version that this release writes, which is also the newest that it can read.
pub(super) const FORMAT_VERSION: u32 = 1;

const MAGIC: [u8; 8] = *b"FEN-WAL\n";

/// The offset of the first batch in a segment.
pub(super) const FIRST_BATCH_OFFSET: u64 = BLOCK_BYTES as u64;

/// The maximum segment size. Its offsets fit comfortably in [`FramePosition::offset`](super::FramePosition::offset).
const SEGMENT_BYTES_MAX: u64 = 1 << 30;

/// Returns the file name of a segment. The names sort in numeric order.
pub(super) fn segment_file_name(segment: SegmentNumber) -> String {
    format!("{:020}.wal", segment.get())
}

/// Returns the segment number if `name` is a segment's file name.
pub(super) fn parse_segment_file_name(name: &str) -> Option<SegmentNumber> {
    let number = SegmentNumber::new(name.strip_suffix(".wal")?.parse().ok()?);
    (segment_file_name(number) == name).then_some(number)
}

/// The little-endian header in a segment's first block. The rest of the block is zeros.
#[derive(Clone, Copy, PartialEq, Eq, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct WalSegmentHeader {
    magic: [u8; 8],
    version: u32,
    /// The checksum of all following fields.
    checksum: u32,
    log_id: u64,
    segment: u64,
    capacity_bytes: u64,
    previous_segment_end: u64,
    first_batch: u64,
    epoch: u32,
    zero_padding: u32,
}

const CHECKSUMMED_START_OFFSET: usize = 16;
const _: () = assert!(size_of::<WalSegmentHeader>() == 64);

/// The decoded header of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SegmentInfo {
    pub(super) segment: SegmentNumber,
    /// The offset up to which batches may extend.
    pub(super) capacity_bytes: u64,
    /// The end of the valid part of the previous segment, or zero for the very first segment.
    pub(super) previous_segment_end: u64,
    /// The epoch and batch number of the first batch in this segment.
    pub(super) first_epoch_and_batch: EpochAndBatch,
}

impl SegmentInfo {
    /// Encodes the first block.
    pub(super) fn encode(&self, log_id: u64) -> BlockAlignedBuffer {
        let mut header = WalSegmentHeader {
            magic: MAGIC,
            version: FORMAT_VERSION,
            checksum: 0,
            log_id,
            segment: self.segment.get(),
            capacity_bytes: self.capacity_bytes,
            previous_segment_end: self.previous_segment_end,
            first_batch: self.first_epoch_and_batch.batch,
            epoch: self.first_epoch_and_batch.epoch,
            zero_padding: 0,
        };
        header.checksum = crc32c::crc32c(&header.as_bytes()[CHECKSUMMED_START_OFFSET..]);
        let mut block = BlockAlignedBuffer::zeroed(BLOCK_BYTES);
        block.as_mut_slice()[..size_of::<WalSegmentHeader>()].copy_from_slice(header.as_bytes());
        block
    }

    /// Reads the header of the file for `segment`.
    pub(super) fn read(file: &dyn File, segment: SegmentNumber, identity: u64) -> Result<Self, WalError> {
        let read_error = |source| WalError::io_error_mapper(&segment_file_name(segment), "reading")(source);
        let size = usize::try_from(file.size().map_err(read_error)?).unwrap_or(usize::MAX);
        let mut bytes = [0; size_of::<WalSegmentHeader>()];
        let bytes = &mut bytes[..size.min(size_of::<WalSegmentHeader>())];
        file.read_at(bytes, 0).map_err(read_error)?;
        Self::decode(bytes, segment, identity)
    }

    /// Decodes the first bytes of the file for `segment`.
    pub(super) fn decode(block: &[u8], segment: SegmentNumber, identity: u64) -> Result<Self, WalError> {
        let file = segment_file_name(segment);
        let corrupt = |reason| WalError::Corrupt { file: file.clone(), offset: 0, reason };
        let Ok((header, _)) = WalSegmentHeader::read_from_prefix(block) else {
            return Err(corrupt("the file is shorter than a segment header"));
        };
        if header.magic != MAGIC {
            return Err(corrupt("this is not a segment of a write-ahead log"));
        }
        if header.version > FORMAT_VERSION {
            return Err(WalError::NewerFormat { file, found: header.version, supported: FORMAT_VERSION });
        }
        if header.checksum != crc32c::crc32c(&header.as_bytes()[CHECKSUMMED_START_OFFSET..]) {
            return Err(corrupt("checksum mismatch in the segment header"));
        }
        if header.log_id != identity {
            return Err(WalError::WrongLogId { file, found: header.log_id, expected: identity });
        }
        if header.segment != segment.get() {
            return Err(corrupt("the segment number in the header does not match the file name"));
        }
        if header.version == 0 || header.capacity_bytes > SEGMENT_BYTES_MAX || header.first_batch == 0 {
            return Err(corrupt("the segment header has a value out of range"));
        }
        let first_epoch_and_batch = EpochAndBatch { epoch: header.epoch, batch: header.first_batch };
        Ok(Self {
            segment,
            capacity_bytes: header.capacity_bytes,
            previous_segment_end: header.previous_segment_end,
            first_epoch_and_batch,
        })
    }
}

/// Rejects options that do not describe a valid log layout.
pub(super) fn validate_options(options: &WalOptions) -> Result<(), WalError> {
    let block = BLOCK_BYTES as u64;
    let rule = |rule| Err(WalError::InvalidOptions { rule });
    if !options.segment_bytes.is_multiple_of(block) {
        return rule("the segment size must be a multiple of 4,096 bytes");
    }
    if options.segment_bytes < 4 * block || options.segment_bytes > SEGMENT_BYTES_MAX {
        return rule("the segment size must be between 16 KiB and 1 GiB");
    }
    if options.staging_bytes < BLOCK_BYTES || options.staging_bytes as u64 > SEGMENT_BYTES_MAX {
        return rule("the staging buffer size must be between 4 KiB and 1 GiB");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_SEGMENT_INFO: SegmentInfo = SegmentInfo {
        segment: SegmentNumber::new(12),
        capacity_bytes: 1 << 20,
        previous_segment_end: 4096,
        first_epoch_and_batch: EpochAndBatch { epoch: 3, batch: 77 },
    };

    #[test]
    fn names_sort_by_segment_number() {
        assert_eq!(segment_file_name(SegmentNumber::new(12)), "00000000000000000012.wal");
        assert!(segment_file_name(SegmentNumber::new(9)) < segment_file_name(SegmentNumber::new(10)));
        assert_eq!(parse_segment_file_name("00000000000000000012.wal"), Some(SegmentNumber::new(12)));
        for other in ["12.wal", "00000000000000000012", "spare-000001", "+0000000000000000012.wal"] {
            assert_eq!(parse_segment_file_name(other), None, "{other}");
        }
    }

    #[test]
    fn header_round_trips() {
        let block = SAMPLE_SEGMENT_INFO.encode(5);
        assert_eq!(
            SegmentInfo::decode(block.as_slice(), SAMPLE_SEGMENT_INFO.segment, 5).unwrap(),
            SAMPLE_SEGMENT_INFO
        );
    }

    #[test]
    fn invalid_headers_have_specific_errors() {
        let block = SAMPLE_SEGMENT_INFO.encode(5);
        let decode_error = |change: &dyn Fn(&mut [u8]), segment, identity| {
            let mut block = block.clone();
            change(block.as_mut_slice());
            SegmentInfo::decode(block.as_slice(), SegmentNumber::new(segment), identity)
                .unwrap_err()
                .to_string()
        };
        assert!(
            decode_error(&|_| (), 12, 6).contains("belongs to log 0000000000000005, not to 0000000000000006")
        );
        assert!(decode_error(&|_| (), 13, 5).contains("number in the header does not match the file name"));
        assert!(decode_error(&|block| block[0] = 0, 12, 5).contains("not a segment"));
        assert!(
            decode_error(&|block| block[8] = 9, 12, 5)
                .contains("format version 9, but this release supports only up to 1")
        );
        for byte in 12..64 {
            let text = decode_error(&|block| block[byte] ^= 4, 12, 5);
            assert!(text.contains("00000000000000000012.wal is corrupt at byte 0"), "{text}");
        }
    }
}
