//! Pagination cursors for statements. A cursor marks the end of one page and the start of the next.
//!
//! A cursor holds the account, the direction, and the journal position and timestamp of the last entry. All
//! replicas have the same journal, so a cursor outlives the node that issued it. Another ledger or shard has
//! a different record at that position and rejects it. To clients it is an opaque string.
//!
//! **Invariants.** A page that starts at a cursor returns exactly the entries after it, regardless of what
//! was booked since. Tested in `ledger/tests/history`.

use crate::causes::CursorError;
use crate::error::{LedgerError, LedgerResult};
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use fen_book::{AccountId, RecordNumber, Timestamp, Transfer};
use std::fmt;
use std::str::FromStr;

/// The sort order of entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Direction {
    /// Chronological order, as on a printed statement.
    #[default]
    OldestFirst,
    /// Reverse chronological order, as on a screen.
    NewestFirst,
}

impl Direction {
    /// Returns whether newer entries come before older ones.
    pub fn is_reversed(self) -> bool {
        self == Self::NewestFirst
    }
}

/// The position at which the next page of a statement starts. It outlives the node that issued it, and other
/// ledgers reject it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cursor {
    pub(crate) account_id: AccountId,
    pub(crate) direction: Direction,
    pub(crate) record_number: RecordNumber,
    pub(crate) timestamp: Timestamp,
}

const FORMAT_VERSION: u8 = 1;
const CURSOR_BODY_BYTES: usize = 34;
const CURSOR_BYTES: usize = CURSOR_BODY_BYTES + 4;

impl Cursor {
    /// Returns the timestamp of the last entry returned.
    pub fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    /// Checks that the cursor matches the query's account and direction.
    pub(crate) fn ensure_matches_query(
        &self,
        account_id: AccountId,
        direction: Direction,
    ) -> LedgerResult<()> {
        if self.account_id != account_id {
            let cause = CursorError::OtherAccount { cursor: self.account_id, query: account_id };
            return Err(LedgerError::InvalidCursor(cause));
        }
        if self.direction != direction {
            return Err(LedgerError::InvalidCursor(match self.direction {
                Direction::OldestFirst => CursorError::SortedOldestFirst,
                Direction::NewestFirst => CursorError::SortedNewestFirst,
            }));
        }
        Ok(())
    }

    /// Checks that the record at the cursor's position is the one that it refers to.
    pub(crate) fn check_record(&self, record: Option<&Transfer>) -> LedgerResult<()> {
        let is_match = |record: &&Transfer| {
            let accounts = [record.debit_account_id, record.credit_account_id];
            record.timestamp == self.timestamp && accounts.contains(&self.account_id)
        };
        let number = self.record_number;
        match record.filter(is_match) {
            Some(_) => Ok(()),
            None if record.is_some() => Err(LedgerError::InvalidCursor(CursorError::DifferentRecord(number))),
            None => Err(LedgerError::InvalidCursor(CursorError::MissingRecord(number))),
        }
    }

    fn encode_body(&self) -> [u8; CURSOR_BODY_BYTES] {
        let mut bytes = [0; CURSOR_BODY_BYTES];
        bytes[0] = FORMAT_VERSION;
        bytes[1] = u8::from(self.direction.is_reversed());
        bytes[2..18].copy_from_slice(&self.account_id.get().to_be_bytes());
        bytes[18..26].copy_from_slice(&self.record_number.get().to_be_bytes());
        bytes[26..34].copy_from_slice(&self.timestamp.get().to_be_bytes());
        bytes
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let body = self.encode_body();
        f.write_str(&HEXLOWER.encode(&[&body[..], &crc32c::crc32c(&body).to_be_bytes()].concat()))
    }
}

impl FromStr for Cursor {
    type Err = LedgerError;

    fn from_str(text: &str) -> LedgerResult<Self> {
        let malformed = || LedgerError::InvalidCursor(CursorError::NotACursor);
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).map_err(|_| malformed())?;
        if bytes.len() != CURSOR_BYTES {
            return Err(malformed());
        }
        let (body, checksum) = bytes.split_at(CURSOR_BODY_BYTES);
        if crc32c::crc32c(body).to_be_bytes() != *checksum {
            return Err(LedgerError::InvalidCursor(CursorError::WrongChecksum));
        }
        if body[0] != FORMAT_VERSION || body[1] > 1 {
            return Err(LedgerError::InvalidCursor(CursorError::NewerRelease));
        }
        let read_u64 =
            |offset: usize| body[offset..].first_chunk::<8>().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        let account = body[2..].first_chunk::<16>().map_or(0, |bytes| u128::from_be_bytes(*bytes));
        Ok(Self {
            account_id: AccountId::new(account),
            direction: if body[1] == 1 { Direction::NewestFirst } else { Direction::OldestFirst },
            record_number: RecordNumber::new(read_u64(18)),
            timestamp: Timestamp::new(read_u64(26)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursor_round_trips_and_detects_changes() {
        let cursor = Cursor {
            account_id: AccountId::new(u128::MAX - 7),
            direction: Direction::NewestFirst,
            record_number: RecordNumber::new(1 << 40),
            timestamp: Timestamp::new(1_700_000_000_000_000_001),
        };
        let text = cursor.to_string();
        assert_eq!(text.parse::<Cursor>().unwrap(), cursor);
        for offset in 0..text.len() {
            let mut changed = text.clone().into_bytes();
            changed[offset] = if changed[offset] == b'0' { b'1' } else { b'0' };
            let changed = String::from_utf8(changed).unwrap();
            assert!(
                matches!(changed.parse::<Cursor>(), Err(LedgerError::InvalidCursor(_))),
                "digit {offset}"
            );
        }
        for text in ["", "zz", "00", "分分分分分分分分分分分分分分分分分分分分分分分分分1"]
        {
            assert!(matches!(text.parse::<Cursor>(), Err(LedgerError::InvalidCursor(_))), "{text}");
        }
    }
}
