//! A block: 256 records of a segment in columnar form.
//!
//! ```text
//! head    the packed columns, and which columns are incompressible (often ids and client references)
//! rows    the incompressible columns, row by row, in separately readable groups of 32
//! ```
//!
//! Looking up an account's entries thus reads the head and then only the group of each entry: two kilobytes
//! instead of ten or twenty. A full scan reads both at once.
//!
//! A 128-bit field is split into two columns, lower half first, so that the regular half of an id (a
//! customer, a time) packs well regardless of the other half. Accounts are references into the segment's
//! account dictionary. The last two columns hold the amount that a partial post released in addition to what
//! it posted.

use super::bits::{PADDING_BYTES, from_halves, high_half, low_half, u32_to_usize};
use super::column::Column;
use super::columns::{SectionColumns, encode_compressible};
use super::layout::ROWS_PER_GROUP;
use super::section::{CRC_BYTES, SectionReadContext, seal};
use super::{ByteCursor, FileSection, JournalError, RECORDS_PER_BLOCK, usize_to_u32};
use fen_book::{
    AccountId, Amount, Code, LedgerCode, TimeoutSeconds, Timestamp, Transfer, TransferFlags, TransferId,
};
use std::ops::Range;

/// The column indexes of a record's fields in a block.
pub(crate) mod field {
    pub(crate) const ID_COLUMN: usize = 0;
    pub(crate) const DEBIT_COLUMN: usize = 2;
    pub(crate) const CREDIT_COLUMN: usize = 3;
    pub(crate) const AMOUNT_COLUMN: usize = 4;
    pub(crate) const PENDING_ID_COLUMN: usize = 6;
    pub(crate) const USER_DATA_128_COLUMN: usize = 8;
    pub(crate) const USER_DATA_64_COLUMN: usize = 10;
    pub(crate) const USER_DATA_32_COLUMN: usize = 11;
    pub(crate) const TIMEOUT_COLUMN: usize = 12;
    pub(crate) const LEDGER_COLUMN: usize = 13;
    pub(crate) const CODE_COLUMN: usize = 14;
    pub(crate) const FLAGS_COLUMN: usize = 15;
    pub(crate) const TIMESTAMP_COLUMN: usize = 16;
    pub(crate) const RELEASED_AMOUNT_COLUMN: usize = 17;
    pub(crate) const COLUMN_COUNT: usize = 19;
}

/// A column buffer is one cache line longer than a block. Otherwise, the values of a row would compete for the same
/// two sets of the L1 cache.
const COLUMN_STRIDE: usize = RECORDS_PER_BLOCK + 8;

/// The column buffers of a block to be encoded.
pub(crate) struct BlockRows {
    values: Vec<[u64; COLUMN_STRIDE]>,
}

impl BlockRows {
    pub(crate) fn new() -> Self {
        Self { values: vec![[0; COLUMN_STRIDE]; field::COLUMN_COUNT] }
    }

    fn set_u128(&mut self, column: usize, row: usize, value: u128) {
        self.values[column][row] = low_half(value);
        self.values[column + 1][row] = high_half(value);
    }

    /// Fills one row. `references` are those of its debit and credit accounts.
    pub(crate) fn set_row(&mut self, row: usize, record: &Transfer, references: [u32; 2], released: Amount) {
        self.set_u128(field::ID_COLUMN, row, record.id.get());
        self.set_u128(field::AMOUNT_COLUMN, row, record.amount.get());
        self.set_u128(field::PENDING_ID_COLUMN, row, record.pending_id.get());
        self.set_u128(field::USER_DATA_128_COLUMN, row, record.user_data_128);
        self.set_u128(field::RELEASED_AMOUNT_COLUMN, row, released.get());
        let narrow_fields = [
            (field::DEBIT_COLUMN, u64::from(references[0])),
            (field::CREDIT_COLUMN, u64::from(references[1])),
            (field::USER_DATA_64_COLUMN, record.user_data_64),
            (field::USER_DATA_32_COLUMN, u64::from(record.user_data_32)),
            (field::TIMEOUT_COLUMN, u64::from(record.timeout.get())),
            (field::LEDGER_COLUMN, u64::from(record.ledger.get())),
            (field::CODE_COLUMN, u64::from(record.code.get())),
            (field::FLAGS_COLUMN, u64::from(record.flags.bits())),
            (field::TIMESTAMP_COLUMN, record.timestamp.get()),
        ];
        for (column, value) in narrow_fields {
            self.values[column][row] = value;
        }
    }

    /// Encodes the block and returns the length of its head.
    pub(crate) fn encode(&self, number: u32, segment: u32, out: &mut Vec<u8>) -> u32 {
        let start = out.len();
        let columns: [&[u64]; field::COLUMN_COUNT] =
            std::array::from_fn(|column| &self.values[column][..RECORDS_PER_BLOCK]);
        let unpacked = encode_compressible(&columns, out);
        seal(FileSection::Block(number), segment, start, out);
        let head = usize_to_u32(out.len() - start);
        if !unpacked.is_empty() {
            for (group, first) in
                (first_row_group(number)..).zip((0..RECORDS_PER_BLOCK).step_by(ROWS_PER_GROUP))
            {
                let start = out.len();
                out.resize(start + ROWS_PER_GROUP * unpacked.len() * size_of::<u64>(), 0);
                let (words, _) = out[start..].as_chunks_mut();
                for (index, column) in unpacked.iter().enumerate() {
                    for (word, value) in
                        words[index..].iter_mut().step_by(unpacked.len()).zip(&column[first..])
                    {
                        *word = value.to_le_bytes();
                    }
                }
                seal(FileSection::RowGroup(group), segment, start, out);
            }
        }
        head
    }
}

const ROW_GROUPS_PER_BLOCK: usize = RECORDS_PER_BLOCK / ROWS_PER_GROUP;

/// Returns a block's first group number. Groups are numbered across all blocks of a segment.
fn first_row_group(block: u32) -> u32 {
    block * usize_to_u32(ROW_GROUPS_PER_BLOCK)
}

/// The location of a block in its file.
#[derive(Clone, Debug)]
pub(crate) struct BlockExtent {
    pub(crate) block_number: u32,
    pub(crate) byte_range: Range<u64>,
    /// The size of the block's head in bytes.
    pub(crate) head_bytes: u32,
}

impl BlockExtent {
    fn length(&self) -> usize {
        usize::try_from(self.byte_range.end.saturating_sub(self.byte_range.start)).unwrap_or(0)
    }
}

/// A fully or partially read block.
pub(crate) struct RecordBlock {
    /// The bytes as laid out in the file. Ranges that were not read hold arbitrary data.
    bytes: Vec<u8>,
    columns: Box<SectionColumns<{ field::COLUMN_COUNT }>>,
    /// The size of a row group in bytes; zero if every column is packed.
    row_group_bytes: usize,
    /// A bitmap of the groups that were read.
    loaded_row_groups: u8,
}

const ALL_ROW_GROUPS_MASK: u8 = u8::MAX;
const _: () = assert!(ROW_GROUPS_PER_BLOCK == 8, "the group bitmap must fit in one byte");

#[inline]
fn narrow_to_u32(value: u64) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

#[inline]
fn narrow_to_u16(value: u64) -> u16 {
    u16::try_from(value).unwrap_or(u16::MAX)
}

impl RecordBlock {
    /// Reads an entire block, reusing the memory of one that is no longer needed.
    pub(crate) fn read(
        source: &SectionReadContext<'_>,
        extent: &BlockExtent,
        recycled: Option<Self>,
    ) -> Result<Self, JournalError> {
        let mut block = Self::read_prefix(source, extent, extent.length(), recycled)?;
        block.verify_row_groups(source, extent, 0..ROW_GROUPS_PER_BLOCK)?;
        Ok(block)
    }

    /// Like [`Block::read`], but reads only one account's rows and returns their indexes. For other rows,
    /// only the accounts may be accessed.
    pub(crate) fn read_rows_of(
        source: &SectionReadContext<'_>,
        extent: &BlockExtent,
        reference: u32,
        recycled: Option<Self>,
    ) -> Result<(Self, Vec<usize>), JournalError> {
        let mut block = Self::read_prefix(source, extent, u32_to_usize(extent.head_bytes), recycled)?;
        let rows = block.account_rows(reference);
        if let (Some(first), Some(last)) = (rows.first(), rows.last()) {
            let groups = first / ROWS_PER_GROUP..last / ROWS_PER_GROUP + 1;
            if block.row_group_bytes > 0 {
                let begin = u32_to_usize(extent.head_bytes) + groups.start * block.row_group_bytes;
                let end = u32_to_usize(extent.head_bytes) + groups.end * block.row_group_bytes;
                source.read_at(&mut block.bytes[begin..end], extent.byte_range.start + begin as u64)?;
            }
            block.verify_row_groups(source, extent, groups)?;
        }
        Ok((block, rows))
    }

    /// Reads the first `length` bytes of a block, which must include its head.
    fn read_prefix(
        source: &SectionReadContext<'_>,
        extent: &BlockExtent,
        length: usize,
        recycled: Option<Self>,
    ) -> Result<Self, JournalError> {
        let (part, start, head) = (
            FileSection::Block(extent.block_number),
            extent.byte_range.start,
            u32_to_usize(extent.head_bytes),
        );
        let (mut bytes, mut columns) = recycled.map_or_default(|recycled| (recycled.bytes, recycled.columns));
        if bytes.len() < extent.length() + PADDING_BYTES {
            bytes.resize(extent.length() + PADDING_BYTES, 0);
        }
        source.read_at(&mut bytes[..length], start)?;
        source.verify_checksum(part, start, &bytes[..head])?;
        let mut cursor = ByteCursor::new(&bytes, head - CRC_BYTES);
        let row_bytes = columns
            .read(&mut cursor, RECORDS_PER_BLOCK)
            .and_then(|()| columns.read_out_of_line(&mut cursor, head))
            .map_err(|malformed| source.malformed_error(part, start, malformed))?;
        let row_group_bytes = if row_bytes == 0 { 0 } else { ROWS_PER_GROUP * row_bytes + CRC_BYTES };
        let has_accounts = [field::DEBIT_COLUMN, field::CREDIT_COLUMN]
            .iter()
            .all(|side| !matches!(columns.column(*side), Column::OutOfLine(_)));
        if head + ROW_GROUPS_PER_BLOCK * row_group_bytes != extent.length() || !has_accounts {
            return Err(source.corruption_error(part, start, "its layout is inconsistent"));
        }
        Ok(Self {
            bytes,
            columns,
            row_group_bytes,
            loaded_row_groups: if row_group_bytes == 0 { ALL_ROW_GROUPS_MASK } else { 0 },
        })
    }

    /// Verifies the checksums of row groups that were read.
    fn verify_row_groups(
        &mut self,
        source: &SectionReadContext<'_>,
        extent: &BlockExtent,
        groups: Range<usize>,
    ) -> Result<(), JournalError> {
        for group in groups.filter(|_| self.row_group_bytes > 0) {
            let begin = u32_to_usize(extent.head_bytes) + group * self.row_group_bytes;
            let part = FileSection::RowGroup(first_row_group(extent.block_number) + usize_to_u32(group));
            let start = extent.byte_range.start + begin as u64;
            source.verify_checksum(part, start, &self.bytes[begin..begin + self.row_group_bytes])?;
            self.loaded_row_groups |= 1 << group;
        }
        Ok(())
    }

    /// Returns whether every row was read.
    pub(crate) fn is_complete(&self) -> bool {
        self.loaded_row_groups == ALL_ROW_GROUPS_MASK
    }

    #[inline]
    fn get(&self, column: usize, row: usize) -> u64 {
        if matches!(self.columns.column(column), Column::OutOfLine(_)) {
            assert!(
                self.loaded_row_groups >> (row / ROWS_PER_GROUP) & 1 == 1,
                "a row must be read before it is accessed"
            );
        }
        self.columns.get(&self.bytes, column, row)
    }

    #[inline]
    fn get_u128(&self, column: usize, row: usize) -> u128 {
        from_halves(self.get(column, row), self.get(column + 1, row))
    }

    /// Returns the references of a row's debit and credit accounts.
    #[inline]
    pub(crate) fn account_references(&self, row: usize) -> [u32; 2] {
        [
            narrow_to_u32(self.get(field::DEBIT_COLUMN, row)),
            narrow_to_u32(self.get(field::CREDIT_COLUMN, row)),
        ]
    }

    #[inline]
    pub(crate) fn id(&self, row: usize) -> TransferId {
        TransferId::new(self.get_u128(field::ID_COLUMN, row))
    }

    #[inline]
    pub(crate) fn pending_id(&self, row: usize) -> TransferId {
        TransferId::new(self.get_u128(field::PENDING_ID_COLUMN, row))
    }

    /// Returns the id of the pending transfer that a row ends, or zero if it ends none.
    pub(crate) fn resolved_pending_id(&self, row: usize) -> TransferId {
        let is_cross_shard = self.flags(row).intersects(TransferFlags::CROSS_SHARD);
        if is_cross_shard { TransferId::ZERO } else { self.pending_id(row) }
    }

    #[inline]
    pub(crate) fn timestamp(&self, row: usize) -> Timestamp {
        Timestamp::new(self.get(field::TIMESTAMP_COLUMN, row))
    }

    #[inline]
    pub(crate) fn flags(&self, row: usize) -> TransferFlags {
        TransferFlags::from_bits(narrow_to_u16(self.get(field::FLAGS_COLUMN, row)))
    }

    #[inline]
    pub(crate) fn amount(&self, row: usize) -> Amount {
        Amount::new(self.get_u128(field::AMOUNT_COLUMN, row))
    }

    /// Returns the amount that a partial post released in addition to what it posted.
    #[inline]
    pub(crate) fn released_amount(&self, row: usize) -> Amount {
        Amount::new(self.get_u128(field::RELEASED_AMOUNT_COLUMN, row))
    }

    #[inline]
    pub(crate) fn user_data_128(&self, row: usize) -> u128 {
        self.get_u128(field::USER_DATA_128_COLUMN, row)
    }

    /// Builds the record, given the ids of its accounts.
    #[inline]
    pub(crate) fn build_record(&self, row: usize, debit: AccountId, credit: AccountId) -> Transfer {
        Transfer {
            id: self.id(row),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: self.amount(row),
            pending_id: self.pending_id(row),
            user_data_128: self.user_data_128(row),
            user_data_64: self.get(field::USER_DATA_64_COLUMN, row),
            user_data_32: narrow_to_u32(self.get(field::USER_DATA_32_COLUMN, row)),
            timeout: TimeoutSeconds::new(narrow_to_u32(self.get(field::TIMEOUT_COLUMN, row))),
            ledger: LedgerCode::new(narrow_to_u32(self.get(field::LEDGER_COLUMN, row))),
            code: Code::new(narrow_to_u16(self.get(field::CODE_COLUMN, row))),
            flags: self.flags(row),
            timestamp: self.timestamp(row),
        }
    }

    /// Returns the rows whose debit or credit account is `reference`, in ascending order.
    pub(crate) fn account_rows(&self, reference: u32) -> Vec<usize> {
        let target = u64::from(reference);
        let mut marks = [0u64; RECORDS_PER_BLOCK / 64];
        for column in [field::DEBIT_COLUMN, field::CREDIT_COLUMN] {
            self.columns.column(column).mark_rows_equal_to(
                &self.bytes,
                RECORDS_PER_BLOCK,
                target,
                &mut marks,
            );
        }
        let mut rows = Vec::new();
        for (first, word) in (0..RECORDS_PER_BLOCK).step_by(64).zip(marks) {
            let mut rest = word;
            while rest != 0 {
                rows.push(first + u32_to_usize(rest.trailing_zeros()));
                rest &= rest - 1;
            }
        }
        rows
    }

    /// Returns all values of a column. Every row must have been read.
    pub(crate) fn column_values(&self, column: usize) -> [u64; RECORDS_PER_BLOCK] {
        assert!(self.is_complete(), "a row must be read before it is accessed");
        let mut values = [0; RECORDS_PER_BLOCK];
        self.columns.column(column).fill(&self.bytes, &mut values);
        values
    }

    /// Returns whether any row may have `value` in `column`. There are no false negatives.
    pub(crate) fn may_contain(&self, column: usize, value: u64) -> bool {
        self.columns.column(column).may_contain(&self.bytes, value)
    }

    /// Returns the value of a column in a row. For 128-bit fields, this is the lower half.
    #[inline]
    pub(crate) fn value(&self, column: usize, row: usize) -> u64 {
        self.get(column, row)
    }
}
