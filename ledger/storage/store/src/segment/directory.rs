//! The directory of a segment: the offsets of its sections, and enough metadata to choose which ones to read.
//!
//! It is the last section of the file, followed only by the fixed-length trailer that points to it.

use super::accounts::page_rows;
use super::bits::{ByteCursor, MalformedError, put_varint, u32_to_usize, usize_to_u32};
use super::block::BlockExtent;
use super::columns::{SectionColumns, encode_columns};
use super::section::{CRC_BYTES, SectionReadContext, range_from_ends, seal};
use super::zone::{ValueSpan, ZoneMap};
use super::{
    ACCOUNTS_PER_PAGE, ACCOUNTS_PER_SEGMENT_MAX, BLOCKS_PER_SEGMENT, FORMAT_VERSION, FileSection,
    HEADER_BYTES, JournalError, MAGIC,
};
use fen_book::{AccountSlot, CHUNK_RECORDS, Timestamp};
use std::ops::Range;
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// The size of the trailer.
pub(crate) const TRAILER_BYTES: usize = 32;
const _: () = assert!(size_of::<SegmentTrailer>() == TRAILER_BYTES);

/// A segment's directory. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SegmentDirectory {
    pub(crate) account_count: u32,
    pub(crate) block_ends: Vec<u32>,
    /// The length of each block's head.
    pub(crate) block_head_lengths: Vec<u32>,
    pub(crate) block_timestamps: Vec<ValueSpan<Timestamp>>,
    pub(crate) account_page_ends: Vec<u32>,
    pub(crate) account_page_slots: Vec<AccountSlot>,
    pub(crate) balance_page_ends: Vec<u32>,
    pub(crate) zone_map: ZoneMap,
}

impl SegmentDirectory {
    /// Appends the directory and the trailer.
    pub(crate) fn encode(&self, segment: u32, out: &mut Vec<u8>) {
        let start = out.len();
        put_varint(u128::from(self.account_count), out);
        let ends: Vec<u64> = self.block_ends.iter().map(|end| u64::from(*end)).collect();
        let heads: Vec<u64> = self.block_head_lengths.iter().map(|head| u64::from(*head)).collect();
        let lows: Vec<u64> = self.block_timestamps.iter().map(|timestamps| timestamps.min.get()).collect();
        let highs: Vec<u64> = self.block_timestamps.iter().map(|timestamps| timestamps.max.get()).collect();
        encode_columns(&[&ends[..], &heads[..], &lows[..], &highs[..]], out);
        let pages = self.account_page_ends.len();
        for first in (0..pages).step_by(ACCOUNTS_PER_PAGE) {
            let group = first..pages.min(first + ACCOUNTS_PER_PAGE);
            let column =
                |ends: &[u32]| ends[group.clone()].iter().map(|end| u64::from(*end)).collect::<Vec<_>>();
            let slots: Vec<u32> = self.account_page_slots.iter().map(|slot| slot.get()).collect();
            let columns = [column(&self.account_page_ends), column(&slots), column(&self.balance_page_ends)];
            encode_columns(&columns.each_ref().map(Vec::as_slice), out);
        }
        self.zone_map.encode(out);
        seal(FileSection::Directory, segment, start, out);
        let trailer = SegmentTrailer::new(usize_to_u32(start), usize_to_u32(out.len() - start), segment);
        out.extend_from_slice(trailer.as_bytes());
    }

    /// Reads the directory of a file of `size` bytes and returns it with the segment's number.
    pub(crate) fn read(source_file: &SectionReadContext<'_>, size: u64) -> Result<(Self, u32), JournalError> {
        let trailer = SegmentTrailer::read(source_file, size)?;
        let source_file = SectionReadContext { segment_number: trailer.segment, ..*source_file };
        let range = trailer.directory_range();
        let body = source_file.read(FileSection::Directory, &range)?;
        let mut cursor = ByteCursor::new(body.bytes(), body.unpadded_length());
        let directory = Self::parse(&mut cursor, body.bytes()).map_err(|malformed| {
            source_file.malformed_error(FileSection::Directory, range.start, malformed)
        })?;
        if !directory.is_in_order(trailer.directory_start) {
            return Err(source_file.corruption_error(
                FileSection::Directory,
                range.start,
                "its sections are not contiguous",
            ));
        }
        Ok((directory, trailer.segment))
    }

    fn parse(cursor: &mut ByteCursor<'_>, bytes: &[u8]) -> Result<Self, MalformedError> {
        let account_count = usize_to_u32(cursor.read_bounded_count(ACCOUNTS_PER_SEGMENT_MAX)?);
        let blocks: SectionColumns<4> = SectionColumns::parse(cursor, BLOCKS_PER_SEGMENT)?;
        let block_ends = (0..BLOCKS_PER_SEGMENT).map(|row| saturate_u32(blocks.get(bytes, 0, row))).collect();
        let block_head_lengths =
            (0..BLOCKS_PER_SEGMENT).map(|row| saturate_u32(blocks.get(bytes, 1, row))).collect();
        let timestamp = |column, row| Timestamp::new(blocks.get(bytes, column, row));
        let block_timestamps = (0..BLOCKS_PER_SEGMENT)
            .map(|row| ValueSpan { min: timestamp(2, row), max: timestamp(3, row) })
            .collect();
        let pages = u32_to_usize(account_count).div_ceil(ACCOUNTS_PER_PAGE);
        let mut columns: [Vec<u32>; 3] = std::array::from_fn(|_| Vec::with_capacity(pages));
        for first in (0..pages).step_by(ACCOUNTS_PER_PAGE) {
            let rows = (pages - first).min(ACCOUNTS_PER_PAGE);
            let group: SectionColumns<3> = SectionColumns::parse(cursor, rows)?;
            for (index, column) in columns.iter_mut().enumerate() {
                column.extend((0..rows).map(|row| saturate_u32(group.get(bytes, index, row))));
            }
        }
        let [account_page_ends, slots, balance_page_ends] = columns;
        let account_page_slots = slots.into_iter().map(AccountSlot::new).collect();
        let zone_map = ZoneMap::decode(cursor, CHUNK_RECORDS)?;
        Ok(Self {
            account_count,
            block_ends,
            block_head_lengths,
            block_timestamps,
            account_page_ends,
            account_page_slots,
            balance_page_ends,
            zone_map,
        })
    }

    /// Returns whether the sections are contiguous from the header to the directory.
    fn is_in_order(&self, directory_start: u32) -> bool {
        let end_lists = [&self.block_ends, &self.account_page_ends, &self.balance_page_ends];
        let mut last = HEADER_BYTES;
        let mut is_increasing = true;
        for end in end_lists.into_iter().flatten() {
            is_increasing &= *end > last;
            last = *end;
        }
        let heads_fit = (0..usize_to_u32(BLOCKS_PER_SEGMENT))
            .filter_map(|number| self.block_extent(number))
            .all(|block| {
                let length = block.byte_range.end.saturating_sub(block.byte_range.start);
                u32_to_usize(block.head_bytes) >= CRC_BYTES && u64::from(block.head_bytes) <= length
            });
        is_increasing && heads_fit && last == directory_start && self.account_page_slots.is_sorted()
    }

    pub(crate) fn block_extent(&self, block_number: u32) -> Option<BlockExtent> {
        let byte_range = range_from_ends(HEADER_BYTES, &self.block_ends, block_number)?;
        Some(BlockExtent {
            block_number,
            byte_range,
            head_bytes: *self.block_head_lengths.get(u32_to_usize(block_number))?,
        })
    }

    pub(crate) fn account_page(&self, number: u32) -> Option<Range<u64>> {
        range_from_ends(*self.block_ends.last()?, &self.account_page_ends, number)
    }

    pub(crate) fn opening_balance_page(&self, number: u32) -> Option<Range<u64>> {
        range_from_ends(*self.account_page_ends.last()?, &self.balance_page_ends, number)
    }

    /// Returns the number of accounts in a page.
    pub(crate) fn page_rows(&self, number: u32) -> usize {
        page_rows(self.account_count, number)
    }

    /// Returns the only page that can contain an account.
    pub(crate) fn page_for_slot(&self, slot: AccountSlot) -> Option<u32> {
        self.account_page_slots.partition_point(|first| *first <= slot).checked_sub(1).map(usize_to_u32)
    }
}

fn saturate_u32(value: u64) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

/// The little-endian trailer at the end of a segment.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct SegmentTrailer {
    directory_start: u32,
    directory_length: u32,
    segment: u32,
    format: u32,
    /// The crc32c of the preceding fields.
    checksum: u32,
    zero_padding: u32,
    magic: [u8; 8],
}

impl SegmentTrailer {
    fn new(directory_start: u32, directory_length: u32, segment: u32) -> Self {
        let trailer = Self {
            directory_start,
            directory_length,
            segment,
            format: FORMAT_VERSION,
            checksum: 0,
            zero_padding: 0,
            magic: MAGIC,
        };
        Self { checksum: trailer.expected_checksum(), ..trailer }
    }

    fn expected_checksum(&self) -> u32 {
        crc32c::crc32c(&self.as_bytes()[..std::mem::offset_of!(Self, checksum)])
    }

    fn directory_range(&self) -> Range<u64> {
        let start = u64::from(self.directory_start);
        start..start + u64::from(self.directory_length)
    }

    fn read(source_file: &SectionReadContext<'_>, size: u64) -> Result<Self, JournalError> {
        let (trailer, offset) = source_file.read_trailer::<Self>(size)?;
        let corrupt =
            |reason| Err(source_file.corruption_error(FileSection::HeaderOrTrailer, offset, reason));
        if trailer.magic != MAGIC {
            return corrupt("the segment magic is missing from the trailer");
        }
        if trailer.checksum != trailer.expected_checksum() {
            return corrupt("checksum mismatch");
        }
        if trailer.format != FORMAT_VERSION {
            let file = source_file.path.to_path_buf();
            return Err(JournalError::UnsupportedFormat {
                file,
                found: trailer.format,
                supported: FORMAT_VERSION,
            });
        }
        if trailer.directory_range().end != offset {
            return corrupt("the trailer's directory offset is invalid");
        }
        Ok(trailer)
    }
}
