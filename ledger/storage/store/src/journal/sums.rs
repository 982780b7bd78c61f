//! Totals over a range of the sealed journal, and account balances at a point in it.
//!
//! A total takes complete segments from their directories and reads only the blocks at both ends. An
//! account's balances before a record come from its first opening balance after that record. Only the pages
//! of opening balances are read, and only until every account has been found.

use super::balance::apply_row;
use super::{Journal, JournalError, locate_record};
use crate::segment::{
    BLOCKS_PER_SEGMENT, CodeTurnover, RECORDS_PER_BLOCK, RecordBlock, Segment, field, first_record,
    u32_to_usize, usize_to_u32,
};
use fen_book::movement::AccountSide;
use fen_book::{AccountSlot, Balances, RecordNumber};
use std::ops::Range;

/// Account balances at a point in time, as far as later records reveal them.
#[derive(Clone, Default, Debug)]
pub struct PastBalances {
    by_slot: Vec<Option<Balances>>,
    found_count: usize,
}

impl PastBalances {
    /// Returns an account's balances, or `None` if no scanned record reveals them.
    pub fn get(&self, slot: AccountSlot) -> Option<&Balances> {
        self.by_slot.get(u32_to_usize(slot.get())).and_then(Option::as_ref)
    }

    /// Returns the number of accounts found.
    pub fn found_count(&self) -> usize {
        self.found_count
    }

    /// Records an account's balances, unless an earlier record already provided them.
    pub fn insert_if_absent(&mut self, slot: AccountSlot, balances: Balances) {
        let index = u32_to_usize(slot.get());
        if self.by_slot.len() <= index {
            self.by_slot.resize(index + 1, None);
        }
        if let Some(entry @ None) = self.by_slot.get_mut(index) {
            *entry = Some(balances);
            self.found_count += 1;
        }
    }
}

impl Journal {
    /// Calls `each` with the flows of the sealed transfers in a range of record numbers, by ledger and code.
    /// The same ledger and code may occur many times. Returns the read errors, and still reports everything
    /// that is readable.
    pub fn for_each_code_turnover(
        &self,
        numbers: &Range<RecordNumber>,
        mut each: impl FnMut(&CodeTurnover),
    ) -> Vec<JournalError> {
        let view = self.sealed_snapshot();
        let mut errors = Vec::new();
        let end = numbers.end.get().min(first_record(usize_to_u32(view.segments.len())).get());
        let mut next = numbers.start.get();
        while next < end {
            let (segment, _) = locate_record(RecordNumber::new(next));
            let segment = u32::try_from(segment).unwrap_or(u32::MAX);
            let segment_end = first_record(segment.saturating_add(1)).get();
            let covers_segment = next == first_record(segment).get() && segment_end <= end;
            match view.segments.get(u32_to_usize(segment)) {
                Some(Ok(meta)) => match meta.zone_map.turnover_by_code.as_ref().filter(|_| covers_segment) {
                    Some(sums) => sums.iter().for_each(&mut each),
                    None => match self.segment_in_snapshot(&view, segment) {
                        Ok(open) => {
                            read_code_turnovers(&open, &(next..segment_end.min(end)), &mut each, &mut errors);
                        }
                        Err(error) => errors.push(error),
                    },
                },
                Some(Err(error)) => errors.push(error.clone()),
                None => break,
            }
            next = segment_end;
        }
        errors
    }

    /// Collects accounts' balances before a record, from each account's first entry at or after it in the
    /// sealed segments up to `below`. Stops early once `accounts` accounts have been found.
    pub fn collect_balances_before(
        &self,
        number: RecordNumber,
        below: u32,
        accounts: usize,
        past_balances: &mut PastBalances,
    ) -> Result<(), JournalError> {
        let view = self.sealed_snapshot();
        let (first, position) = locate_record(number);
        let first = u32::try_from(first).unwrap_or(u32::MAX);
        for segment in first..below {
            if past_balances.found_count() >= accounts {
                return Ok(());
            }
            let open = self.segment_in_snapshot(&view, segment)?;
            let position = if segment == first { u32_to_usize(position) } else { 0 };
            let mut account_balances: Vec<(AccountSlot, Balances)> =
                Vec::with_capacity(u32_to_usize(open.account_count()));
            open.for_each_opening_balance(&mut |slot, balances| account_balances.push((slot, balances)))?;
            for number in 0..position.div_ceil(RECORDS_PER_BLOCK) {
                let block = open.read_block(usize_to_u32(number))?;
                let rows = (position - number * RECORDS_PER_BLOCK).min(RECORDS_PER_BLOCK);
                apply_rows_to_balances(&block, rows, &mut account_balances);
            }
            for (slot, balances) in account_balances {
                past_balances.insert_if_absent(slot, balances);
            }
        }
        Ok(())
    }
}

/// Applies the first rows of a block to all their accounts, which are indexed by reference.
fn apply_rows_to_balances(
    block: &RecordBlock,
    rows: usize,
    account_balances: &mut [(AccountSlot, Balances)],
) {
    for row in 0..rows {
        for (reference, side) in
            block.account_references(row).into_iter().zip([AccountSide::Debit, AccountSide::Credit])
        {
            if let Some((_, balances)) = account_balances.get_mut(u32_to_usize(reference)) {
                apply_row(balances, block, row, side);
            }
        }
    }
}

fn read_code_turnovers(
    segment: &Segment,
    numbers: &Range<u64>,
    each: &mut impl FnMut(&CodeTurnover),
    errors: &mut Vec<JournalError>,
) {
    let records = RECORDS_PER_BLOCK as u64;
    for number in 0..usize_to_u32(BLOCKS_PER_SEGMENT) {
        let first = segment.first_record_number().get() + u64::from(number) * records;
        if first >= numbers.end || first + records <= numbers.start {
            continue;
        }
        let block = match segment.read_block(number) {
            Ok(block) => block,
            Err(error) => {
                errors.push(error);
                continue;
            }
        };
        let is_in_range = |row: &usize| numbers.contains(&(first + u64::from(usize_to_u32(*row))));
        for row in (0..RECORDS_PER_BLOCK).filter(is_in_range) {
            let word = |column| u32::try_from(block.value(column, row)).unwrap_or(0);
            let code = u16::try_from(word(field::CODE_COLUMN)).unwrap_or(0);
            let flow = CodeTurnover::from_transfer(
                word(field::LEDGER_COLUMN),
                code,
                block.flags(row),
                block.amount(row),
            );
            flow.iter().for_each(&mut *each);
        }
    }
}
