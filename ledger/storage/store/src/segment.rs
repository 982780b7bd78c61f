//! Segments: a full journal chunk stored as one compact, immutable file that can be read in parts.
//!
//! ```text
//! header      magic, format, number                                    16 bytes
//! blocks      256 records each: a head of packed columns, then rows     256 of them
//! accounts    the accounts referenced, ordered by slot, 256 per page
//! openings    opening balances, the previous segment, the blocks with entries; 256 per page
//! directory   section end offsets, block timestamps, zone, sums by ledger and code
//! trailer     the directory's offset, number, format, magic            32 bytes
//! ```
//!
//! Reading one record takes one block and two account pages. Reading an account's history takes one account
//! page, one page of opening balances and the blocks with its entries. Every part has a crc32c over its
//! position and its bytes, so a corrupt part is reported while the others remain readable. The file is named
//! after its number and the SHA-256 of all its bytes (matching `sha256sum`). It lists its own accounts, so it
//! can be read without a live book.
//!
//! **Invariants.** The bytes are a function of the chunk, so every replica writes the same file. Nothing is
//! ever rewritten. Reading never panics on any input, and allocates at most the file's size plus a constant.
//!
//! Deliberately omitted: a general-purpose compressor (a record is read by unpacking only its own bits), and
//! an index by id (see the `index` module, which spans segments).

mod accounts;
mod bits;
mod block;
mod column;
mod columns;
mod directory;
mod encode;
mod error;
mod integrity;
mod layout;
mod reader;
mod section;
mod sums;
#[cfg(test)]
pub(crate) mod testing;
mod zone;

pub use accounts::{BlockSet, SegmentAccount};
pub use encode::encode;
pub use error::{FileSection, JournalError};
pub use integrity::SegmentHash;
pub use sums::{CodeTurnover, TransferTotal};
pub use zone::{FieldSpans, ValueSpan, ZoneMap};

pub(crate) use accounts::AccountPage;
pub(crate) use bits::{
    ByteCursor, MalformedError, from_halves, high_half, low_half, put_varint, u32_to_usize, usize_to_u32,
};
pub(crate) use block::{BlockExtent, RecordBlock, field};
pub(crate) use columns::{SectionColumns, encode_columns};
pub(crate) use encode::encode_and_visit;
pub(crate) use integrity::SegmentChecksum;
pub(crate) use layout::ROWS_PER_GROUP;
pub(crate) use reader::SegmentReader;
pub(crate) use section::{SectionBody, SectionReadContext, seal};
pub(crate) use zone::timestamps_overlap;

use crate::disk::File;
use accounts::{OpeningBalancePage, page_and_row};
use directory::SegmentDirectory;
use fen_book::{AccountId, AccountSlot, Balances, CHUNK_RECORDS, RecordNumber, Timestamp, Transfer};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The number of records in a block.
pub const RECORDS_PER_BLOCK: usize = 256;
/// The number of blocks in a segment.
pub const BLOCKS_PER_SEGMENT: usize = CHUNK_RECORDS / RECORDS_PER_BLOCK;
/// The format version that this release writes and reads.
pub const FORMAT_VERSION: u32 = 2;

const MAGIC: [u8; 8] = *b"FEN-SEGM";
const HEADER_BYTES: u32 = 16;
/// The number of accounts in a page.
const ACCOUNTS_PER_PAGE: usize = 256;
/// The maximum number of accounts in a segment: each record references at most two.
const ACCOUNTS_PER_SEGMENT_MAX: usize = 2 * CHUNK_RECORDS;

/// Returns the name of a segment's file, made of its number and hash: `00000012-<64 hex digits>.seg`.
pub fn file_name(number: u32, hash: &SegmentHash) -> String {
    format!("{number:08}-{hash}.seg")
}

/// Parses the number and hash from a file name. Returns `None` if it is not a segment's name.
pub fn parse_file_name(name: &str) -> Option<(u32, SegmentHash)> {
    let (number, hex) = name.strip_suffix(".seg")?.split_once('-')?;
    let hash = data_encoding::HEXLOWER.decode(hex.as_bytes()).ok()?.try_into().ok()?;
    let parsed = (number.parse().ok()?, SegmentHash::new(hash));
    (file_name(parsed.0, &parsed.1) == name).then_some(parsed)
}

/// An open segment. Its directory is held in memory; everything else is read on demand.
pub struct Segment {
    file: Arc<dyn File>,
    path: PathBuf,
    number: u32,
    size: u64,
    section_directory: SegmentDirectory,
}

impl std::fmt::Debug for Segment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Segment").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Segment {
    /// Opens a segment, reading and validating its trailer and directory. `path` is used in errors.
    pub fn open(file: Arc<dyn File>, path: &Path) -> Result<Self, JournalError> {
        let size = file.size().map_err(|source| JournalError::from_io(path, "reading its size", source))?;
        let (section_directory, number) =
            SegmentDirectory::read(&SectionReadContext { file: &*file, path, segment_number: 0 }, size)?;
        Ok(Self { file, path: path.to_path_buf(), number, size, section_directory })
    }

    /// Returns the segment's number. Segments are numbered from zero, like their chunks.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Returns the file size in bytes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the file's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the number of the segment's first record.
    pub fn first_record_number(&self) -> RecordNumber {
        first_record(self.number)
    }

    /// Returns the zone map, which summarises the values in the segment.
    pub fn zone_map(&self) -> &ZoneMap {
        &self.section_directory.zone_map
    }

    /// Returns the number of accounts that the segment references.
    pub fn account_count(&self) -> u32 {
        self.section_directory.account_count
    }

    fn section_read_context(&self) -> SectionReadContext<'_> {
        SectionReadContext { file: &*self.file, path: &self.path, segment_number: self.number }
    }

    /// Returns the error for a file whose number does not match its name.
    pub(crate) fn misnamed_error(&self) -> JournalError {
        self.section_read_context().corruption_error(
            FileSection::HeaderOrTrailer,
            0,
            "its number does not match its file name",
        )
    }

    fn missing_part_error(&self, part: FileSection) -> JournalError {
        self.section_read_context().corruption_error(part, 0, "it is referenced but does not exist")
    }

    /// Returns the record at a zero-based position within the segment.
    pub fn read_record(&self, position: u32) -> Result<Transfer, JournalError> {
        let (number, row) = block_and_row(position);
        let block = self.read_block(number)?;
        let [debit, credit] = block.account_references(row);
        Ok(block.build_record(row, self.account_id(debit)?, self.account_id(credit)?))
    }

    /// Returns the segment's data for an account, or `None` if it has no entry of that account.
    pub fn find_account(&self, slot: AccountSlot) -> Result<Option<SegmentAccount>, JournalError> {
        let Some(number) = self.section_directory.page_for_slot(slot) else { return Ok(None) };
        let page = self.account_page(number)?;
        let Some(row) = page.row_with_slot(slot) else { return Ok(None) };
        self.read_account_row(number, &page, row).map(Some)
    }

    /// Iterates over all accounts that the segment references, in ascending slot order.
    pub fn referenced_accounts(&self) -> impl Iterator<Item = Result<SegmentAccount, JournalError>> + '_ {
        (0..self.section_directory.account_count).map(|reference| {
            let (number, row) = page_and_row(reference);
            self.read_account_row(number, &self.account_page(number)?, row)
        })
    }

    fn read_account_row(
        &self,
        number: u32,
        page: &AccountPage,
        row: usize,
    ) -> Result<SegmentAccount, JournalError> {
        let (balance_page, start) = self.opening_balance_page(number)?;
        let (opening_balances, distance, blocks) = balance_page.decode_row(row);
        let previous_segment = if distance == 0 {
            None
        } else {
            let older = u32::try_from(distance).ok().and_then(|distance| self.number.checked_sub(distance));
            let part = FileSection::OpeningBalancePage(number);
            let error = || {
                self.section_read_context().corruption_error(
                    part,
                    start,
                    "it points before the first segment",
                )
            };
            Some(older.ok_or_else(error)?)
        };
        let dictionary_index = number * usize_to_u32(ACCOUNTS_PER_PAGE) + usize_to_u32(row);
        Ok(SegmentAccount {
            id: page.id(row),
            slot: page.slot(row),
            dictionary_index,
            opening_balances,
            previous_segment,
            blocks,
        })
    }

    /// Calls `each` with the opening balances of every referenced account, in reference order.
    pub fn for_each_opening_balance(
        &self,
        each: &mut dyn FnMut(AccountSlot, Balances),
    ) -> Result<(), JournalError> {
        for number in 0..usize_to_u32(self.section_directory.account_page_ends.len()) {
            let page = self.account_page(number)?;
            let (balance_page, _) = self.opening_balance_page(number)?;
            for row in 0..self.section_directory.page_rows(number) {
                each(page.slot(row), balance_page.opening_balances(row));
            }
        }
        Ok(())
    }

    /// Returns the positions of an account's entries in ascending order.
    pub fn entry_positions(&self, account: &SegmentAccount) -> Result<Vec<u32>, JournalError> {
        let mut positions = Vec::new();
        for number in account.blocks.iter() {
            let (_, rows) =
                self.read_account_rows_reusing_buffer(u32::from(number), account.dictionary_index, None)?;
            let first = u32::from(number) * usize_to_u32(RECORDS_PER_BLOCK);
            positions.extend(rows.into_iter().map(|row| first + usize_to_u32(row)));
        }
        Ok(positions)
    }

    /// Returns the first position with a timestamp at or after the given one, or [`CHUNK_RECORDS`] if there
    /// is none.
    pub fn position_at_timestamp(&self, timestamp: Timestamp) -> Result<u32, JournalError> {
        let number = self.block_at_timestamp(timestamp);
        let first = number * usize_to_u32(RECORDS_PER_BLOCK);
        if u32_to_usize(number) == BLOCKS_PER_SEGMENT {
            return Ok(first);
        }
        let block = self.read_block(number)?;
        let row = (0..RECORDS_PER_BLOCK)
            .find(|row| block.timestamp(*row) >= timestamp)
            .unwrap_or(RECORDS_PER_BLOCK);
        Ok(first + usize_to_u32(row))
    }

    /// Returns the first block with a timestamp at or after the given one, or [`BLOCKS_PER_SEGMENT`] if there is none.
    pub(crate) fn block_at_timestamp(&self, timestamp: Timestamp) -> u32 {
        usize_to_u32(
            self.section_directory.block_timestamps.partition_point(|timestamps| timestamps.max < timestamp),
        )
    }

    /// Returns a block's timestamp range from the directory.
    pub(crate) fn block_timestamps(&self, number: u32) -> Option<&ValueSpan<Timestamp>> {
        self.section_directory.block_timestamps.get(u32_to_usize(number))
    }

    pub(crate) fn read_block(&self, number: u32) -> Result<RecordBlock, JournalError> {
        self.read_block_reusing_buffer(number, None)
    }

    /// Like [`Segment::read_block`], but reuses the memory of a block that is no longer needed.
    pub(crate) fn read_block_reusing_buffer(
        &self,
        number: u32,
        recycled: Option<RecordBlock>,
    ) -> Result<RecordBlock, JournalError> {
        RecordBlock::read(&self.section_read_context(), &self.block_extent(number)?, recycled)
    }

    /// Like [`Segment::read_block_reusing_buffer`], but reads only one account's rows and returns their indexes.
    pub(crate) fn read_account_rows_reusing_buffer(
        &self,
        number: u32,
        reference: u32,
        recycled: Option<RecordBlock>,
    ) -> Result<(RecordBlock, Vec<usize>), JournalError> {
        RecordBlock::read_rows_of(
            &self.section_read_context(),
            &self.block_extent(number)?,
            reference,
            recycled,
        )
    }

    fn block_extent(&self, number: u32) -> Result<BlockExtent, JournalError> {
        self.section_directory
            .block_extent(number)
            .ok_or_else(|| self.missing_part_error(FileSection::Block(number)))
    }

    /// Returns a page of opening balances and its offset in the file.
    fn opening_balance_page(&self, number: u32) -> Result<(OpeningBalancePage, u64), JournalError> {
        let range = self.section_directory.opening_balance_page(number);
        let range = range.ok_or_else(|| self.missing_part_error(FileSection::OpeningBalancePage(number)))?;
        let rows = self.section_directory.page_rows(number);
        Ok((OpeningBalancePage::read(&self.section_read_context(), number, rows, &range)?, range.start))
    }

    fn account_page(&self, number: u32) -> Result<AccountPage, JournalError> {
        let part = FileSection::AccountPage(number);
        let range =
            self.section_directory.account_page(number).ok_or_else(|| self.missing_part_error(part))?;
        AccountPage::read(
            &self.section_read_context(),
            number,
            self.section_directory.page_rows(number),
            &range,
        )
    }

    /// Resolves a reference to an account id. The reference just past the dictionary means "no account".
    fn account_id(&self, reference: u32) -> Result<AccountId, JournalError> {
        if reference == self.section_directory.account_count {
            return Ok(AccountId::ZERO);
        }
        let (number, row) = page_and_row(reference);
        self.check_account_reference(reference)?;
        Ok(self.account_page(number)?.id(row))
    }

    fn check_account_reference(&self, reference: u32) -> Result<(), JournalError> {
        if reference < self.section_directory.account_count {
            return Ok(());
        }
        Err(self.section_read_context().corruption_error(
            FileSection::WholeFile,
            0,
            "a record refers to an account that is not in the dictionary",
        ))
    }
}

/// Returns the segment number from the header of a segment's bytes.
pub(crate) fn parse_segment_number(bytes: &[u8]) -> Option<u32> {
    let header = bytes.strip_prefix(&MAGIC)?;
    header.get(4..).and_then(<[u8]>::first_chunk::<4>).map(|number| u32::from_le_bytes(*number))
}

/// Returns the block and row of a position.
pub(crate) fn block_and_row(position: u32) -> (u32, usize) {
    let position = u32_to_usize(position);
    (usize_to_u32(position / RECORDS_PER_BLOCK), position % RECORDS_PER_BLOCK)
}

/// Returns the number of a segment's first record.
pub(crate) fn first_record(segment: u32) -> RecordNumber {
    RecordNumber::new(u64::from(segment) * CHUNK_RECORDS as u64)
}

#[cfg(test)]
mod tests;
