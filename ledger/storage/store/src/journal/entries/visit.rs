//! Iterates over an account's entries in one segment, block by block.

use super::super::balance::{account_side_in_row, apply_row, revert_row};
use super::super::{FoundRecord, JournalError};
use super::context::{BalanceTracking, EntryScanContext};
use crate::segment::{RECORDS_PER_BLOCK, RecordBlock, SegmentAccount, SegmentReader, field};
use fen_book::movement::AccountSide;
use fen_book::{AccountFilter, Balances, RecordNumber, Transfer};
use std::collections::VecDeque;

/// Number of entries read ahead per segment, plus the rest of the last block.
const READ_AHEAD_ENTRIES_MAX: usize = 1_024;

/// A transfer, with the account's balances after it if they are tracked.
pub(super) struct EntryWithBalances {
    pub(super) record: FoundRecord,
    pub(super) balances: Balances,
}

/// The iteration state for one segment.
pub(super) struct SegmentEntryCursor {
    reader: SegmentReader,
    account: SegmentAccount,
    /// The remaining blocks. The next one is last.
    remaining_blocks: Vec<u8>,
    /// The running balances: before the next entry when oldest first, and after it when newest first.
    running_balances: Balances,
    /// Entries that were read but not returned yet.
    pub(super) buffered_entries: VecDeque<Result<EntryWithBalances, JournalError>>,
}

impl SegmentEntryCursor {
    /// Starts on a segment. When newest first, `carried_balances` holds the account's balances after the
    /// segment, if known, and is updated to its balances before it.
    pub(super) fn start_segment(
        context: &EntryScanContext<'_>,
        mut reader: SegmentReader,
        account: SegmentAccount,
        carried_balances: &mut Option<Balances>,
    ) -> Self {
        let segment = reader.segment();
        let mut remaining_blocks: Vec<u8> =
            account.blocks.iter().filter(|block| context.is_block_needed(segment, *block)).collect();
        let mut running_balances = account.opening_balances;
        let mut buffered_entries = VecDeque::new();
        if !context.query.filter.reversed {
            remaining_blocks.reverse();
        } else if context.balance_tracking == BalanceTracking::Enabled {
            let next = remaining_blocks.last().map_or(0, |last| u16::from(*last) + 1);
            let (before, corrupt_block) = match carried_balances.replace(account.opening_balances) {
                Some(carried_balances) => (carried_balances, None),
                None => balances_before(&mut reader, &account, next),
            };
            running_balances = before;
            if let Some((number, error)) = corrupt_block {
                if let Some(from_end) = balances_calculated_backwards(context, &mut reader, &account, next) {
                    // The corruption is reported when the iteration reaches it.
                    running_balances = from_end;
                } else {
                    buffered_entries.push_back(Err(error));
                    remaining_blocks.retain(|block| *block < number);
                }
            }
        }
        Self { reader, account, remaining_blocks, running_balances, buffered_entries }
    }

    /// Buffers entries ahead of the consumer.
    pub(super) fn read_ahead(&mut self, context: &EntryScanContext<'_>) {
        while self.buffered_entries.len() < READ_AHEAD_ENTRIES_MAX && self.read_next_block(context) {}
    }

    /// Buffers the entries of the next block. Returns `false` after the last block.
    pub(super) fn read_next_block(&mut self, context: &EntryScanContext<'_>) -> bool {
        let Some(number) = self.remaining_blocks.pop() else { return false };
        let first =
            self.reader.segment().first_record_number().get() + u64::from(number) * RECORDS_PER_BLOCK as u64;
        let mut rows = match self.reader.load_account_rows(u32::from(number), self.account.dictionary_index) {
            Ok(rows) => rows,
            Err(error) => {
                self.skip_block(context, number, error);
                return true;
            }
        };
        let is_reversed = context.query.filter.reversed;
        if is_reversed {
            rows.reverse();
        }
        for row in rows {
            let Ok(block) = self.reader.cached_block(u32::from(number)) else { continue };
            let Some(side) = account_side_in_row(block, row, self.account.dictionary_index) else { continue };
            let record_number = RecordNumber::new(first + row as u64);
            let is_selected = context.query.record_range.contains(&record_number)
                && matches_filter(&context.query.filter, block, row, side);
            let mut balances = self.running_balances;
            if context.balance_tracking == BalanceTracking::Enabled {
                if is_reversed {
                    revert_row(&mut self.running_balances, block, row, side);
                } else {
                    apply_row(&mut self.running_balances, block, row, side);
                    balances = self.running_balances;
                }
            }
            if is_selected {
                let record = self.reader.read_account_entry(u32::from(number), row, &self.account);
                let found = record.map(|record| FoundRecord { number: record_number, record });
                self.buffered_entries
                    .push_back(found.map(|found| EntryWithBalances { record: found, balances }));
            }
        }
        true
    }

    /// Skips an unreadable block. The balances beyond it are calculated from the other end of the segment.
    fn skip_block(&mut self, context: &EntryScanContext<'_>, number: u8, error: JournalError) {
        self.buffered_entries.push_back(Err(error));
        if context.balance_tracking == BalanceTracking::Disabled {
            return;
        }
        if context.query.filter.reversed {
            let (before, corrupt_block) = balances_before(&mut self.reader, &self.account, u16::from(number));
            self.running_balances = before;
            if let Some((number, error)) = corrupt_block {
                self.buffered_entries.push_back(Err(error));
                self.remaining_blocks.retain(|block| *block < number);
            }
        } else if let Some(from_end) =
            balances_calculated_backwards(context, &mut self.reader, &self.account, u16::from(number) + 1)
        {
            self.running_balances = from_end;
        } else {
            self.remaining_blocks.clear();
        }
    }
}

/// Returns the account's balances before the first record of block `end`, calculated backwards from its
/// balances after the segment. Returns `None` if those are unknown or an intervening block cannot be read.
fn balances_calculated_backwards(
    context: &EntryScanContext<'_>,
    reader: &mut SegmentReader,
    account: &SegmentAccount,
    end: u16,
) -> Option<Balances> {
    let mut balances = context.closing_balances(reader.segment().number())?;
    for number in account.blocks.iter().rev().take_while(|number| u16::from(*number) >= end) {
        let rows = reader.load_account_rows(u32::from(number), account.dictionary_index).ok()?;
        let block = reader.cached_block(u32::from(number)).ok()?;
        for row in rows.into_iter().rev() {
            revert_row(&mut balances, block, row, account_side_in_row(block, row, account.dictionary_index)?);
        }
    }
    Some(balances)
}

/// The unreadable block that interrupted a balance calculation, if any.
type CorruptBlock = Option<(u8, JournalError)>;

/// Returns an account's balances before the first record of block `end`, from its opening balance and earlier
/// entries. If a block cannot be read, returns the balances before that block. Costs one pass over the
/// account's earlier blocks, within one segment.
pub(super) fn balances_before(
    reader: &mut SegmentReader,
    account: &SegmentAccount,
    end: u16,
) -> (Balances, CorruptBlock) {
    let mut balances = account.opening_balances;
    for number in account.blocks.iter().take_while(|number| u16::from(*number) < end) {
        if let Err(error) =
            apply_leading_rows(&mut balances, reader, number, account.dictionary_index, RECORDS_PER_BLOCK)
        {
            return (balances, Some((number, error)));
        }
    }
    (balances, None)
}

/// Applies an account's entries in the first rows of a block.
pub(super) fn apply_leading_rows(
    balances: &mut Balances,
    reader: &mut SegmentReader,
    number: u8,
    reference: u32,
    first_rows: usize,
) -> Result<(), JournalError> {
    let rows = reader.load_account_rows(u32::from(number), reference)?;
    let block = reader.cached_block(u32::from(number))?;
    for row in rows.into_iter().take_while(|row| *row < first_rows) {
        if let Some(side) = account_side_in_row(block, row, reference) {
            apply_row(balances, block, row, side);
        }
    }
    Ok(())
}

/// Returns whether a row is a transfer that matches the filter.
fn matches_filter(filter: &AccountFilter, block: &RecordBlock, row: usize, side: AccountSide) -> bool {
    let is_side_selected = match side {
        AccountSide::Debit => filter.debits,
        AccountSide::Credit => filter.credits,
    };
    let equal = |column: usize, expected: u64| expected == 0 || block.value(column, row) == expected;
    let timestamp = block.timestamp(row);
    is_side_selected
        && is_transfer(block, row)
        && timestamp >= filter.timestamp_min
        && (filter.timestamp_max.is_zero() || timestamp <= filter.timestamp_max)
        && equal(field::CODE_COLUMN, u64::from(filter.code))
        && equal(field::USER_DATA_32_COLUMN, u64::from(filter.user_data_32))
        && equal(field::USER_DATA_64_COLUMN, filter.user_data_64)
        && (filter.user_data_128 == 0 || block.user_data_128(row) == filter.user_data_128)
}

/// Returns whether a row is a transfer rather than a marker.
pub(in super::super) fn is_transfer(block: &RecordBlock, row: usize) -> bool {
    Transfer { flags: block.flags(row), ..Transfer::default() }.is_money_transfer()
}
