//! The dictionary of a segment's accounts, in ascending slot order and in pages of 256. Account pages hold
//! the ids; opening balance pages hold the balances and the blocks with each account's entries. They are
//! separate because reading a record needs only ids, while a statement needs one account's opening balance.

use super::bits::{ByteCursor, MalformedError, from_halves, high_half, low_half, u32_to_usize, usize_to_u32};
use super::columns::{SectionColumns, encode_columns};
use super::section::{SectionBody, SectionReadContext, seal};
use super::{ACCOUNTS_PER_PAGE, BLOCKS_PER_SEGMENT, FileSection, JournalError};
use fen_book::{AccountId, AccountSlot, Amount, Balances, OpeningBalance};
use std::ops::Range;

/// A set of blocks of one segment.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct BlockSet {
    bitmap_words: [u64; 4],
}

/// A set with fewer blocks than this is stored as a list of one-byte block numbers; a larger set as a bitmap.
const BLOCK_LIST_LENGTH_MAX: usize = 32;

impl BlockSet {
    /// Adds a block.
    pub(crate) fn insert(&mut self, block: u8) {
        self.bitmap_words[usize::from(block) / 64] |= 1 << (block % 64);
    }

    /// Returns the number of blocks.
    pub fn len(&self) -> u32 {
        self.bitmap_words.iter().map(|word| word.count_ones()).sum()
    }

    /// Returns whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.bitmap_words == [0; 4]
    }

    /// Returns whether the set contains the block.
    pub fn contains(&self, block: u8) -> bool {
        self.bitmap_words[usize::from(block) / 64] >> (block % 64) & 1 == 1
    }

    /// Iterates over the blocks in ascending order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = u8> + use<> {
        let mut blocks = Vec::new();
        for (base, word) in [0u8, 64, 128, 192].into_iter().zip(self.bitmap_words) {
            let mut rest = word;
            while rest != 0 {
                blocks.push(base + u8::try_from(rest.trailing_zeros()).unwrap_or(0));
                rest &= rest - 1;
            }
        }
        blocks.into_iter()
    }

    /// Encodes blocks, which must be ascending and distinct.
    fn encode(blocks: &[u8], out: &mut Vec<u8>) {
        if blocks.len() < BLOCK_LIST_LENGTH_MAX {
            out.extend_from_slice(blocks);
        } else {
            let mut set = Self::default();
            for block in blocks {
                set.insert(*block);
            }
            for word in set.bitmap_words {
                out.extend_from_slice(&word.to_le_bytes());
            }
        }
    }

    fn encoded_len(count: u64) -> usize {
        usize::try_from(count).unwrap_or(BLOCK_LIST_LENGTH_MAX).min(BLOCK_LIST_LENGTH_MAX)
    }

    fn decode(bytes: &[u8]) -> Self {
        let mut set = Self::default();
        if bytes.len() < BLOCK_LIST_LENGTH_MAX {
            for block in bytes {
                set.insert(*block);
            }
        } else {
            for (word, bytes) in set.bitmap_words.iter_mut().zip(bytes.as_chunks::<8>().0) {
                *word = u64::from_le_bytes(*bytes);
            }
        }
        set
    }
}

/// A segment's data for one account that it references.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentAccount {
    /// The account's id.
    pub id: AccountId,
    /// The account's slot in the book.
    pub slot: AccountSlot,
    /// The account's index in the segment's dictionary.
    pub dictionary_index: u32,
    /// The account's balances before the segment's first record.
    pub opening_balances: Balances,
    /// The nearest older segment that references the account.
    pub previous_segment: Option<u32>,
    /// The blocks that contain the account's entries.
    pub blocks: BlockSet,
}

/// An account to be encoded.
pub(crate) struct AccountRow<'a> {
    pub(crate) id: AccountId,
    pub(crate) opening_balance: OpeningBalance,
    /// The block numbers, ascending and distinct.
    pub(crate) block_numbers: &'a [u8],
}

const SLOT_COLUMN: usize = 0;
const ID_MINUS_SLOT_COLUMN: usize = 1;
const ID_HIGH_HALF_COLUMN: usize = 2;

/// Encodes an account page. The slot is subtracted from the lower half of each id, so sequential ids take no
/// space.
pub(crate) fn encode_account_page(accounts: &[AccountRow<'_>], number: u32, segment: u32, out: &mut Vec<u8>) {
    let start = out.len();
    let mut columns = [[0u64; ACCOUNTS_PER_PAGE]; 3];
    for (row, account) in accounts.iter().enumerate() {
        let slot = u64::from(account.opening_balance.slot.get());
        columns[SLOT_COLUMN][row] = slot;
        columns[ID_MINUS_SLOT_COLUMN][row] = low_half(account.id.get()).wrapping_sub(slot);
        columns[ID_HIGH_HALF_COLUMN][row] = high_half(account.id.get());
    }
    encode_columns(&columns.each_ref().map(|column| &column[..accounts.len()]), out);
    seal(FileSection::AccountPage(number), segment, start, out);
}

const PREVIOUS_DISTANCE_COLUMN: usize = 0;
const FIRST_BALANCE_COLUMN: usize = 1;
const BLOCK_COUNT_COLUMN: usize = 9;
const OPENING_BALANCE_COLUMN_COUNT: usize = 10;

/// Column buffers that are reused for each page of opening balances.
pub(crate) struct OpeningBalanceRows {
    values: Vec<[u64; ACCOUNTS_PER_PAGE]>,
}

impl Default for OpeningBalanceRows {
    fn default() -> Self {
        Self { values: vec![[0; ACCOUNTS_PER_PAGE]; OPENING_BALANCE_COLUMN_COUNT] }
    }
}

impl OpeningBalanceRows {
    /// Encodes a page of opening balances: the columns, followed by each account's blocks.
    pub(crate) fn encode(
        &mut self,
        accounts: &[AccountRow<'_>],
        number: u32,
        segment: u32,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        for (row, account) in accounts.iter().enumerate() {
            self.values[PREVIOUS_DISTANCE_COLUMN][row] =
                distance_to_previous_segment(segment, account.opening_balance.previous);
            let opening = &account.opening_balance.opening;
            let balances = [
                opening.debits_pending,
                opening.debits_posted,
                opening.credits_pending,
                opening.credits_posted,
            ];
            for (index, balance) in balances.iter().enumerate() {
                self.values[FIRST_BALANCE_COLUMN + 2 * index][row] = low_half(balance.get());
                self.values[FIRST_BALANCE_COLUMN + 2 * index + 1][row] = high_half(balance.get());
            }
            self.values[BLOCK_COUNT_COLUMN][row] = account.block_numbers.len() as u64;
        }
        let columns: [&[u64]; OPENING_BALANCE_COLUMN_COUNT] =
            std::array::from_fn(|column| &self.values[column][..accounts.len()]);
        encode_columns(&columns, out);
        for account in accounts {
            BlockSet::encode(account.block_numbers, out);
        }
        seal(FileSection::OpeningBalancePage(number), segment, start, out);
    }
}

/// Returns the distance in chunks to the previous opening balance, or zero if there is none. `previous` is
/// 1-based.
fn distance_to_previous_segment(segment: u32, previous: u32) -> u64 {
    if previous == 0 {
        return 0;
    }
    let distance = (u64::from(segment) + 1).checked_sub(u64::from(previous));
    distance
        .filter(|distance| *distance > 0)
        .expect("an opening balance's previous chunk is older than its own")
}

/// A decoded account page.
pub(crate) struct AccountPage {
    body: SectionBody,
    columns: SectionColumns<3>,
    account_count: usize,
}

impl AccountPage {
    pub(crate) fn read(
        source: &SectionReadContext<'_>,
        number: u32,
        account_count: usize,
        range: &Range<u64>,
    ) -> Result<Self, JournalError> {
        let part = FileSection::AccountPage(number);
        let body = source.read(part, range)?;
        let columns =
            SectionColumns::parse(&mut ByteCursor::new(body.bytes(), body.unpadded_length()), account_count)
                .map_err(|malformed| source.malformed_error(part, range.start, malformed))?;
        Ok(Self { body, columns, account_count })
    }

    fn slot_value(&self, row: usize) -> u64 {
        self.columns.get(self.body.bytes(), SLOT_COLUMN, row)
    }

    pub(crate) fn slot(&self, row: usize) -> AccountSlot {
        AccountSlot::new(u32::try_from(self.slot_value(row)).unwrap_or(u32::MAX))
    }

    #[inline]
    pub(crate) fn id(&self, row: usize) -> AccountId {
        let bytes = self.body.bytes();
        let low = self.columns.get(bytes, ID_MINUS_SLOT_COLUMN, row).wrapping_add(self.slot_value(row));
        AccountId::new(from_halves(low, self.columns.get(bytes, ID_HIGH_HALF_COLUMN, row)))
    }

    /// Returns the row of an account.
    pub(crate) fn row_with_slot(&self, slot: AccountSlot) -> Option<usize> {
        let target = u64::from(slot.get());
        let (mut low, mut high) = (0, self.account_count);
        while low < high {
            let middle = low.midpoint(high);
            if self.slot_value(middle) < target {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        (low < self.account_count && self.slot_value(low) == target).then_some(low)
    }
}

/// A decoded page of opening balances.
pub(crate) struct OpeningBalancePage {
    body: SectionBody,
    columns: SectionColumns<OPENING_BALANCE_COLUMN_COUNT>,
    block_lists_offset: usize,
    account_count: usize,
}

impl OpeningBalancePage {
    pub(crate) fn read(
        source: &SectionReadContext<'_>,
        number: u32,
        count: usize,
        range: &Range<u64>,
    ) -> Result<Self, JournalError> {
        let part = FileSection::OpeningBalancePage(number);
        let body = source.read(part, range)?;
        Self::parse(body, count).map_err(|malformed| source.malformed_error(part, range.start, malformed))
    }

    fn parse(body: SectionBody, account_count: usize) -> Result<Self, MalformedError> {
        let mut cursor = ByteCursor::new(body.bytes(), body.unpadded_length());
        let columns = SectionColumns::parse(&mut cursor, account_count)?;
        let block_lists_offset = cursor.offset();
        let page = Self { body, columns, block_lists_offset, account_count };
        let end = page.block_set_offset(account_count);
        if end == page.body.unpadded_length() {
            Ok(page)
        } else {
            Err(MalformedError { offset: block_lists_offset })
        }
    }

    fn block_count(&self, row: usize) -> u64 {
        self.columns.get(self.body.bytes(), BLOCK_COUNT_COLUMN, row)
    }

    fn block_set_offset(&self, row: usize) -> usize {
        let mut counts = [0u64; ACCOUNTS_PER_PAGE];
        let counts = &mut counts[..row.min(self.account_count)];
        self.columns.column(BLOCK_COUNT_COLUMN).fill(self.body.bytes(), counts);
        self.block_lists_offset + counts.iter().map(|count| BlockSet::encoded_len(*count)).sum::<usize>()
    }

    /// Returns the account's balances before the segment.
    pub(crate) fn opening_balances(&self, row: usize) -> Balances {
        let bytes = self.body.bytes();
        let balance = |index: usize| {
            let column = FIRST_BALANCE_COLUMN + 2 * index;
            Amount::new(from_halves(
                self.columns.get(bytes, column, row),
                self.columns.get(bytes, column + 1, row),
            ))
        };
        Balances {
            debits_pending: balance(0),
            debits_posted: balance(1),
            credits_pending: balance(2),
            credits_posted: balance(3),
        }
    }

    /// Returns the account's opening balances, the distance to its previous segment, and its blocks.
    pub(crate) fn decode_row(&self, row: usize) -> (Balances, u64, BlockSet) {
        let bytes = self.body.bytes();
        let opening = self.opening_balances(row);
        let start = self.block_set_offset(row);
        let end = start + BlockSet::encoded_len(self.block_count(row));
        let blocks = BlockSet::decode(bytes.get(start..end).unwrap_or_default());
        (opening, self.columns.get(bytes, PREVIOUS_DISTANCE_COLUMN, row), blocks)
    }
}

/// Returns the number of accounts on page `number` of a dictionary with `total` accounts.
pub(crate) fn page_rows(total: u32, number: u32) -> usize {
    u32_to_usize(total).saturating_sub(u32_to_usize(number) * ACCOUNTS_PER_PAGE).min(ACCOUNTS_PER_PAGE)
}

/// Returns the page and row of a reference.
#[inline]
pub(crate) fn page_and_row(reference: u32) -> (u32, usize) {
    let reference = u32_to_usize(reference);
    (usize_to_u32(reference / ACCOUNTS_PER_PAGE), reference % ACCOUNTS_PER_PAGE)
}

const _: () = assert!(BLOCKS_PER_SEGMENT == 256, "a block number must fit in one byte");
