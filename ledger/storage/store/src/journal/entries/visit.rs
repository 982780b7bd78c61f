//! An account's entries in one segment, block by block.

use super::super::balance::{post, side_of, take_back};
use super::super::{FoundRecord, JournalFault};
use super::ground::{Ground, Keeping};
use crate::segment::{BLOCK_RECORDS, Block, Reading, SegmentAccount, field, narrow};
use fen_book::movement::AccountSide;
use fen_book::{AccountFilter, Balances, RecordNumber, Transfer};
use std::collections::VecDeque;

/// So many entries of a segment are read ahead, and what else is in the last block.
const AHEAD_MAX: usize = 1_024;

/// An entry: the transfer, and the account's balances after it where they are kept.
pub(super) struct Entry {
    pub(super) found: FoundRecord,
    pub(super) balances: Balances,
}

/// The walk through one segment.
pub(super) struct Visit {
    reading: Reading,
    account: SegmentAccount,
    /// The blocks still to come, the next one last.
    blocks: Vec<u8>,
    /// Oldest first, the balances before the next entry; newest first, after it.
    running: Balances,
    /// What was found and is still to be told.
    pub(super) ready: VecDeque<Result<Entry, JournalFault>>,
}

impl Visit {
    /// Comes to a segment. Newest first, `standing` is what the account had after it, where that is known, and becomes what it
    /// had before.
    pub(super) fn begin(
        ground: &Ground<'_>,
        mut reading: Reading,
        account: SegmentAccount,
        standing: &mut Option<Balances>,
    ) -> Self {
        let segment = reading.segment();
        let mut blocks: Vec<u8> =
            account.blocks.iter().filter(|block| ground.is_asked(segment, *block)).collect();
        let mut running = account.opening;
        let mut ready = VecDeque::new();
        if !ground.asked.filter.reversed {
            blocks.reverse();
        } else if ground.keeping == Keeping::Balances {
            let next = blocks.last().map_or(0, |last| u16::from(*last) + 1);
            let (before, broken) = match standing.replace(account.opening) {
                Some(standing) => (standing, None),
                None => balances_before(&mut reading, &account, next),
            };
            running = before;
            if let Some((number, fault)) = broken {
                if let Some(behind) = balances_behind(ground, &mut reading, &account, next) {
                    // The damage is named when the walk comes to it.
                    running = behind;
                } else {
                    ready.push_back(Err(fault));
                    blocks.retain(|block| *block < number);
                }
            }
        }
        Self { reading, account, blocks, running, ready }
    }

    /// Makes ready entries enough for who is to come here soon.
    pub(super) fn read_ahead(&mut self, ground: &Ground<'_>) {
        while self.ready.len() < AHEAD_MAX && self.read_on(ground) {}
    }

    /// Makes ready the entries of the next block; `false` after the last.
    pub(super) fn read_on(&mut self, ground: &Ground<'_>) -> bool {
        let Some(number) = self.blocks.pop() else { return false };
        let first =
            self.reading.segment().first().get() + u64::from(number) * u64::from(narrow(BLOCK_RECORDS));
        let mut rows = match self.reading.rows_of(u32::from(number), self.account.reference) {
            Ok(rows) => rows,
            Err(fault) => {
                self.pass_by(ground, number, fault);
                return true;
            }
        };
        let is_reversed = ground.asked.filter.reversed;
        if is_reversed {
            rows.reverse();
        }
        for row in rows {
            let Ok(block) = self.reading.held(u32::from(number)) else { continue };
            let Some(side) = side_of(block, row, self.account.reference) else { continue };
            let record_number = RecordNumber::new(first + u64::from(narrow(row)));
            let is_told = ground.asked.numbers.contains(&record_number)
                && passes(&ground.asked.filter, block, row, side);
            let mut balances = self.running;
            if ground.keeping == Keeping::Balances {
                if is_reversed {
                    take_back(&mut self.running, block, row, side);
                } else {
                    post(&mut self.running, block, row, side);
                    balances = self.running;
                }
            }
            if is_told {
                let record = self.reading.entry_in(u32::from(number), row, &self.account);
                let found = record.map(|record| FoundRecord { number: record_number, record });
                self.ready.push_back(found.map(|found| Entry { found, balances }));
            }
        }
        true
    }

    /// A block cannot be read: the balances beyond it are counted from the other end of the segment.
    fn pass_by(&mut self, ground: &Ground<'_>, number: u8, fault: JournalFault) {
        self.ready.push_back(Err(fault));
        if ground.keeping == Keeping::Nothing {
            return;
        }
        if ground.asked.filter.reversed {
            let (before, broken) = balances_before(&mut self.reading, &self.account, u16::from(number));
            self.running = before;
            if let Some((number, fault)) = broken {
                self.ready.push_back(Err(fault));
                self.blocks.retain(|block| *block < number);
            }
        } else if let Some(behind) =
            balances_behind(ground, &mut self.reading, &self.account, u16::from(number) + 1)
        {
            self.running = behind;
        } else {
            self.blocks.clear();
        }
    }
}

/// What the account had before the first record of block `end`, taken back from what it had after the segment; `None` where
/// that is not known or a block on the way cannot be read.
fn balances_behind(
    ground: &Ground<'_>,
    reading: &mut Reading,
    account: &SegmentAccount,
    end: u16,
) -> Option<Balances> {
    let mut balances = ground.closing_of(reading.segment().number())?;
    for number in account.blocks.iter().rev().take_while(|number| u16::from(*number) >= end) {
        let rows = reading.rows_of(u32::from(number), account.reference).ok()?;
        let block = reading.held(u32::from(number)).ok()?;
        for row in rows.into_iter().rev() {
            take_back(&mut balances, block, row, side_of(block, row, account.reference)?);
        }
    }
    Some(balances)
}

/// The block that broke a count of balances.
type Broken = Option<(u8, JournalFault)>;

/// What an account had before the first record of block `end`: its opening, and its entries before; where a block
/// cannot be read, what it had before that one. Costs one pass over its blocks up to there, at most one segment.
pub(super) fn balances_before(
    reading: &mut Reading,
    account: &SegmentAccount,
    end: u16,
) -> (Balances, Broken) {
    let mut balances = account.opening;
    for number in account.blocks.iter().take_while(|number| u16::from(*number) < end) {
        if let Err(fault) = post_all(&mut balances, reading, number, account.reference, BLOCK_RECORDS) {
            return (balances, Some((number, fault)));
        }
    }
    (balances, None)
}

/// Posts an account's entries in the first rows of a block.
pub(super) fn post_all(
    balances: &mut Balances,
    reading: &mut Reading,
    number: u8,
    reference: u32,
    first_rows: usize,
) -> Result<(), JournalFault> {
    let rows = reading.rows_of(u32::from(number), reference)?;
    let block = reading.held(u32::from(number))?;
    for row in rows.into_iter().take_while(|row| *row < first_rows) {
        if let Some(side) = side_of(block, row, reference) {
            post(balances, block, row, side);
        }
    }
    Ok(())
}

/// Whether a row is a transfer that the filter asks for.
fn passes(filter: &AccountFilter, block: &Block, row: usize, side: AccountSide) -> bool {
    let side_asked = match side {
        AccountSide::Debit => filter.debits,
        AccountSide::Credit => filter.credits,
    };
    let equal = |column: usize, wanted: u64| wanted == 0 || block.value(column, row) == wanted;
    let stamp = block.stamp(row);
    side_asked
        && is_transfer(block, row)
        && stamp >= filter.timestamp_min
        && (filter.timestamp_max.is_zero() || stamp <= filter.timestamp_max)
        && equal(field::CODE, u64::from(filter.code))
        && equal(field::USER_DATA_32, u64::from(filter.user_data_32))
        && equal(field::USER_DATA_64, filter.user_data_64)
        && (filter.user_data_128 == 0 || block.user_data_128(row) == filter.user_data_128)
}

/// Whether a row is a transfer, not a mark.
pub(in super::super) fn is_transfer(block: &Block, row: usize) -> bool {
    Transfer { flags: block.flags(row), ..Transfer::default() }.is_transfer()
}
