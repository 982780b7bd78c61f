//! Assigns posting timestamps to rows: on the row's own day, or as soon after it as the ledger still allows.
//!
//! A ledger's timestamps only increase, and a closed business date cannot change. A row older than the
//! ledger's last entry is therefore posted right after that entry, and its original day is stored in the user
//! data field that the mapping leaves free.

use crate::mapping::UserDataRule;
use fen_book::{Timestamp, Transfer};

const NANOSECONDS_PER_SECOND: u64 = 1_000_000_000;
const NANOSECONDS_PER_DAY: u64 = 86_400 * NANOSECONDS_PER_SECOND;

/// The latest timestamps already in the ledger.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct LatestTimestamps {
    /// The timestamp of the newest account.
    pub(crate) accounts: Timestamp,
    /// The timestamp of the newest transfer, or the last timestamp of the closed business dates.
    pub(crate) transfers: Timestamp,
    /// Whether rows can be posted only at the current time, because days are closed and the boundary is
    /// unknown.
    pub(crate) requires_current_time: bool,
}

/// Generates timestamps. A day's accounts use the nanoseconds of its first second, and its rows use those
/// after it.
#[derive(Debug)]
pub(crate) struct TimestampGenerator {
    day: u32,
    day_account_count: u64,
    day_transfer_count: u64,
    pub(crate) latest_in_ledger: LatestTimestamps,
}

impl TimestampGenerator {
    /// Creates a generator for a ledger with the given latest timestamps.
    pub(crate) fn new(latest_in_ledger: LatestTimestamps) -> Self {
        Self { day: 0, day_account_count: 0, day_transfer_count: 0, latest_in_ledger }
    }

    /// Sets the day of the following rows.
    pub(crate) fn set_day(&mut self, day: u32) {
        if self.day != day {
            (self.day, self.day_account_count, self.day_transfer_count) = (day, 0, 0);
        }
    }

    fn day_start_ns(&self) -> u64 {
        u64::from(self.day) * NANOSECONDS_PER_DAY
    }

    /// Returns the timestamp of the day's next account, based on the file alone.
    pub(crate) fn next_account_timestamp(&mut self) -> Timestamp {
        self.day_account_count += 1;
        Timestamp::new(self.day_start_ns() + self.day_account_count - 1)
    }

    /// Returns the timestamp of the day's next row, based on the file alone.
    pub(crate) fn next_transfer_timestamp(&mut self) -> Timestamp {
        self.day_transfer_count += 1;
        Timestamp::new(self.day_start_ns() + NANOSECONDS_PER_SECOND + self.day_transfer_count - 1)
    }
}

/// Returns the timestamp immediately after `timestamp`.
pub(crate) fn timestamp_after(timestamp: Timestamp) -> Timestamp {
    Timestamp::new(timestamp.get().saturating_add(1))
}

/// Returns the calendar day of a timestamp, in days since 1970-01-01.
fn days_since_epoch(timestamp: Timestamp) -> u64 {
    timestamp.get() / NANOSECONDS_PER_DAY
}

/// The user data field that stores a row's original day.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum OriginalDateField {
    /// `user_data_32`
    UserData32,
    /// `user_data_64`
    UserData64,
    /// `user_data_128`
    UserData128,
    /// No field is available: the mapping uses all three user data fields.
    None,
}

impl OriginalDateField {
    /// Returns the smallest field that a mapping leaves free.
    pub(crate) fn smallest_unused_field(rule: &UserDataRule) -> Self {
        match (&rule.number_32, &rule.number_64, &rule.number_128) {
            (None, _, _) => Self::UserData32,
            (Some(_), None, _) => Self::UserData64,
            (Some(_), Some(_), None) => Self::UserData128,
            (Some(_), Some(_), Some(_)) => Self::None,
        }
    }

    /// Returns the transfer with `day` stored in the field. Zero clears it.
    pub(crate) fn store_original_date(self, transfer: Transfer, day: u32) -> Transfer {
        match self {
            Self::UserData32 => Transfer { user_data_32: day, ..transfer },
            Self::UserData64 => Transfer { user_data_64: u64::from(day), ..transfer },
            Self::UserData128 => Transfer { user_data_128: u128::from(day), ..transfer },
            Self::None => transfer,
        }
    }

    /// Returns whether a transfer in the ledger belongs to this day, by its stored day or else by its posting
    /// date.
    pub(crate) fn belongs_to_day(self, transfer: &Transfer, day: u32) -> bool {
        let stored_day = match self {
            Self::UserData32 => u128::from(transfer.user_data_32),
            Self::UserData64 => u128::from(transfer.user_data_64),
            Self::UserData128 => transfer.user_data_128,
            Self::None => 0,
        };
        if stored_day == 0 {
            days_since_epoch(transfer.timestamp) == u64::from(day)
        } else {
            stored_day == u128::from(day)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn original_day_is_preserved_when_posted_late() {
        let booked =
            Transfer { timestamp: Timestamp::new(20 * NANOSECONDS_PER_DAY + 5), ..Transfer::default() };
        for field in
            [OriginalDateField::UserData32, OriginalDateField::UserData64, OriginalDateField::UserData128]
        {
            assert!(field.belongs_to_day(&booked, 20));
            let late = field.store_original_date(booked, 7);
            assert!(field.belongs_to_day(&late, 7) && !field.belongs_to_day(&late, 20));
            assert_eq!(field.store_original_date(late, 0), booked);
        }
    }

    #[test]
    fn timestamps_derive_from_day_and_position() {
        let mut timestamps = TimestampGenerator::new(LatestTimestamps::default());
        timestamps.set_day(2);
        assert_eq!(timestamps.next_account_timestamp().get(), 2 * NANOSECONDS_PER_DAY);
        assert_eq!(
            timestamps.next_transfer_timestamp().get(),
            2 * NANOSECONDS_PER_DAY + NANOSECONDS_PER_SECOND
        );
        timestamps.set_day(2);
        assert_eq!(timestamps.next_account_timestamp().get(), 2 * NANOSECONDS_PER_DAY + 1);
        timestamps.set_day(3);
        assert_eq!(timestamps.next_account_timestamp().get(), 3 * NANOSECONDS_PER_DAY);
    }
}
