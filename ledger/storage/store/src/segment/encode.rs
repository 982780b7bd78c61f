//! Encodes a chunk as the bytes of its segment. This is a pure function with the same result on every
//! replica.

use super::accounts::{AccountRow, OpeningBalanceRows, encode_account_page};
use super::bits::{u32_to_usize, usize_to_u32};
use super::block::BlockRows;
use super::directory::SegmentDirectory;
use super::zone::{ValueSpan, ZoneMap};
use super::{ACCOUNTS_PER_PAGE, ACCOUNTS_PER_SEGMENT_MAX, FORMAT_VERSION, MAGIC, RECORDS_PER_BLOCK};
use fen_book::{
    AccountId, AccountSlot, Amount, CHUNK_RECORDS, Chunk, NO_SLOT, OpeningBalance, PartialPost, Transfer,
};

/// Encodes a full chunk. `account_ids` holds the ids of the accounts in `chunk.touches`, in the same order.
///
/// # Panics
/// Panics if the chunk is invalid: it does not have [`CHUNK_RECORDS`] records, an account has no opening
/// balance, or an id does not match its account. Such a chunk is a bug in the book and must not become
/// history.
pub fn encode(chunk: &Chunk, account_ids: &[AccountId]) -> Vec<u8> {
    encode_and_visit(chunk, account_ids, &mut |_, _| {})
}

/// Receives the position of a block's first record, and its records.
type BlockVisitor<'a> = dyn FnMut(u32, &[Transfer]) + 'a;

/// Like [`encode`], and passes each block to `visit` while it is in the CPU cache. A chunk is larger than that
/// cache, so all work on its records is done in this one pass.
pub(crate) fn encode_and_visit(
    chunk: &Chunk,
    account_ids: &[AccountId],
    visit: &mut BlockVisitor<'_>,
) -> Vec<u8> {
    assert_eq!(chunk.records.len(), CHUNK_RECORDS, "only a full chunk is sealed");
    assert_eq!(chunk.slots.len(), CHUNK_RECORDS, "every record has its accounts' slots");
    assert_eq!(chunk.touches.len(), account_ids.len(), "every referenced account has its id");
    assert!(account_ids.len() <= ACCOUNTS_PER_SEGMENT_MAX, "a record references at most two accounts");
    let mut encoder = SegmentEncoder::new(chunk, account_ids);
    let mut out = Vec::with_capacity(CHUNK_RECORDS * 56 + account_ids.len() * 48);
    out.extend_from_slice(&MAGIC);
    out.extend_from_slice(&FORMAT_VERSION.to_le_bytes());
    out.extend_from_slice(&chunk.number.to_le_bytes());
    let mut directory = SegmentDirectory {
        account_count: usize_to_u32(account_ids.len()),
        block_ends: Vec::new(),
        block_head_lengths: Vec::new(),
        block_timestamps: Vec::new(),
        account_page_ends: Vec::new(),
        account_page_slots: Vec::new(),
        balance_page_ends: Vec::new(),
        zone_map: ZoneMap::starting_at(chunk.records[0].timestamp),
    };
    encoder.encode_blocks(&mut directory, &mut out, visit);
    encoder.encode_accounts(&mut directory, &mut out);
    directory.encode(chunk.number, &mut out);
    out
}

/// Maps a slot to its reference (its rank in slot order). Uses open addressing, is at most half full, and has
/// no removal.
struct SlotToReferenceMap {
    /// The slot plus one in the upper half and the reference in the lower half; zero means empty.
    entries: Vec<u64>,
    hash_shift: u32,
}

impl SlotToReferenceMap {
    /// Builds the map from slots in ascending order.
    fn new(slots: impl ExactSizeIterator<Item = AccountSlot>) -> Self {
        let capacity = (2 * slots.len()).next_power_of_two().max(16);
        let mut references = Self { entries: vec![0; capacity], hash_shift: 64 - capacity.trailing_zeros() };
        for (reference, slot) in (0u32..).zip(slots) {
            assert_ne!(slot, NO_SLOT, "an opening balance must refer to an account");
            let probe = references.probe_index(slot);
            assert_eq!(references.entries[probe], 0, "an account has only one opening balance per chunk");
            references.entries[probe] = (u64::from(slot.get()) + 1) << 32 | u64::from(reference);
        }
        references
    }

    /// Returns the index at which the slot's entry is stored or would be inserted.
    #[inline]
    fn probe_index(&self, slot: AccountSlot) -> usize {
        let key = u64::from(slot.get()) + 1;
        let hash = key.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> self.hash_shift;
        let mut index = usize::try_from(hash).unwrap_or(0);
        while self.entries[index] != 0 && self.entries[index] >> 32 != key {
            index = (index + 1) & (self.entries.len() - 1);
        }
        index
    }

    #[inline]
    fn get(&self, slot: AccountSlot) -> u32 {
        let entry = self.entries[self.probe_index(slot)];
        assert_ne!(entry, 0, "every account of a record has an opening balance");
        u32::try_from(entry & u64::from(u32::MAX)).unwrap_or(0)
    }
}

/// For each account, the distinct blocks that contain its entries, in ascending order. All accounts share one
/// list.
struct AccountBlockLists {
    blocks: Vec<u8>,
    /// The start and end of each reference's blocks, and its last block plus one.
    ranges: Vec<[u32; 3]>,
}

impl AccountBlockLists {
    /// Builds the lists by counting and then filling: two passes over small tables instead of a set per
    /// account.
    fn from_references(references: &[[u32; 2]], accounts: usize) -> Self {
        let mut ranges = vec![[0u32; 3]; accounts + 1];
        for reference in references.as_flattened() {
            ranges[u32_to_usize(*reference)][0] += 1;
        }
        let mut start = 0;
        for range in &mut ranges {
            let count = range[0];
            *range = [start, start, 0];
            start += count;
        }
        let mut blocks = vec![0u8; u32_to_usize(start)];
        for (block, references) in (0..=u8::MAX).zip(references.chunks(RECORDS_PER_BLOCK)) {
            for reference in references.as_flattened() {
                // The range has space for every occurrence, so a repeated block may be written past its end.
                let [_, end, last] = &mut ranges[u32_to_usize(*reference)];
                blocks[u32_to_usize(*end)] = block;
                *end += u32::from(*last <= u32::from(block));
                *last = u32::from(block) + 1;
            }
        }
        Self { blocks, ranges }
    }

    fn blocks_of(&self, reference: usize) -> &[u8] {
        let [start, end, _] = self.ranges[reference];
        &self.blocks[u32_to_usize(start)..u32_to_usize(end)]
    }
}

/// A chunk with its accounts sorted. The lists are indexed by reference, that is, in slot order.
struct SegmentEncoder<'a> {
    chunk: &'a Chunk,
    opening_balances: Vec<&'a OpeningBalance>,
    account_ids: Vec<AccountId>,
    /// The references of each record's debit and credit accounts. One past the last reference means "no
    /// account".
    record_account_indexes: Vec<[u32; 2]>,
    blocks_by_account: AccountBlockLists,
    /// The partial posts that have not been encoded yet.
    partial_posts: &'a [PartialPost],
}

impl<'a> SegmentEncoder<'a> {
    /// Each step is a short loop over one table, so that the cache misses of many accounts overlap.
    fn new(chunk: &'a Chunk, account_ids: &[AccountId]) -> Self {
        let indexed = chunk.touches.iter().zip(0u64..);
        let mut order: Vec<u64> = indexed
            .map(|(opening_balance, index)| u64::from(opening_balance.slot.get()) << 32 | index)
            .collect();
        order.sort_unstable();
        let index = |key: &u64| usize::try_from(key & u64::from(u32::MAX)).unwrap_or(0);
        let opening_balances: Vec<&OpeningBalance> =
            order.iter().map(|key| &chunk.touches[index(key)]).collect();
        let ids: Vec<AccountId> = order.iter().map(|key| account_ids[index(key)]).collect();
        let slot = |key: &u64| AccountSlot::new(u32::try_from(key >> 32).unwrap_or(0));
        let table = SlotToReferenceMap::new(order.iter().map(slot));
        let no_account = usize_to_u32(ids.len());
        let reference_of = |slot: AccountSlot| if slot == NO_SLOT { no_account } else { table.get(slot) };
        let record_account_indexes: Vec<[u32; 2]> =
            chunk.slots.iter().map(|[debit, credit]| [reference_of(*debit), reference_of(*credit)]).collect();
        let blocks_by_account = AccountBlockLists::from_references(&record_account_indexes, ids.len());
        Self {
            chunk,
            opening_balances,
            account_ids: ids,
            record_account_indexes,
            blocks_by_account,
            partial_posts: &chunk.part_posts,
        }
    }

    /// Returns the amount that the record at `position` released in excess of what it posted.
    fn released_beyond_posted(&mut self, position: usize, record: &Transfer) -> Amount {
        let Some((next, rest)) = self.partial_posts.split_first() else { return Amount::ZERO };
        if next.position != usize_to_u32(position) {
            assert!(next.position > usize_to_u32(position), "partial posts must be sorted by position");
            return Amount::ZERO;
        }
        self.partial_posts = rest;
        next.pending_amount.checked_sub(record.amount).expect("a post cannot exceed the reserved amount")
    }

    fn check_accounts(&self, records: &[Transfer], references: &[[u32; 2]]) {
        let id =
            |reference: &u32| self.account_ids.get(u32_to_usize(*reference)).copied().unwrap_or_default();
        for (record, [debit, credit]) in records.iter().zip(references) {
            assert!(record.debit_account_id == id(debit), "a record's debit account must match its slot");
            assert!(record.credit_account_id == id(credit), "a record's credit account must match its slot");
        }
    }

    fn encode_blocks(
        &mut self,
        directory: &mut SegmentDirectory,
        out: &mut Vec<u8>,
        visit: &mut BlockVisitor<'_>,
    ) {
        let chunk = self.chunk;
        let mut rows = BlockRows::new();
        for (number, records) in (0..=u8::MAX).zip(chunk.records.as_chunks::<RECORDS_PER_BLOCK>().0) {
            let first = usize::from(number) * RECORDS_PER_BLOCK;
            self.check_accounts(records, &self.record_account_indexes[first..]);
            directory.zone_map.add_records(records);
            visit(usize_to_u32(first), records);
            let mut timestamps = ValueSpan { min: records[0].timestamp, max: records[0].timestamp };
            for (row, record) in records.iter().enumerate() {
                let references = self.record_account_indexes[first + row];
                let released = self.released_beyond_posted(first + row, record);
                rows.set_row(row, record, references, released);
                timestamps.min = timestamps.min.min(record.timestamp);
                timestamps.max = timestamps.max.max(record.timestamp);
            }
            directory.block_head_lengths.push(rows.encode(u32::from(number), chunk.number, out));
            directory.block_ends.push(usize_to_u32(out.len()));
            directory.block_timestamps.push(timestamps);
        }
        assert!(self.partial_posts.is_empty(), "every partial post must refer to a record of the chunk");
    }

    /// Returns the accounts of the page that starts with reference `first`.
    fn accounts_of_page(&self, first: usize) -> Vec<AccountRow<'_>> {
        let end = self.account_ids.len().min(first + ACCOUNTS_PER_PAGE);
        let line = |index: usize| AccountRow {
            id: self.account_ids[index],
            opening_balance: *self.opening_balances[index],
            block_numbers: self.blocks_by_account.blocks_of(index),
        };
        (first..end).map(line).collect()
    }

    fn encode_accounts(&self, directory: &mut SegmentDirectory, out: &mut Vec<u8>) {
        // Buffer the opening balance pages separately, because they follow all account pages.
        let mut opening_pages =
            Vec::with_capacity(self.account_ids.len() * 24 + self.blocks_by_account.blocks.len());
        let mut columns = OpeningBalanceRows::default();
        for (number, first) in (0u32..).zip((0..self.account_ids.len()).step_by(ACCOUNTS_PER_PAGE)) {
            let lines = self.accounts_of_page(first);
            encode_account_page(&lines, number, self.chunk.number, out);
            directory.account_page_ends.push(usize_to_u32(out.len()));
            directory.account_page_slots.push(lines[0].opening_balance.slot);
            columns.encode(&lines, number, self.chunk.number, &mut opening_pages);
            directory.balance_page_ends.push(usize_to_u32(opening_pages.len()));
        }
        let start = usize_to_u32(out.len());
        for end in &mut directory.balance_page_ends {
            *end += start;
        }
        out.extend_from_slice(&opening_pages);
    }
}
