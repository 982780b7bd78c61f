//! The bank's business dates and the timestamps at which they started. Used to read balances as of any past
//! business date.
//!
//! A business date ends when day-end closes it, not at midnight on the system clock. The table is replicated
//! state: it is identical on every replica and included in every checkpoint. A day that was closed together
//! with others and has no postings gets no entry, and ends at the same timestamp as the previous day.
//!
//! **Invariants.** Days strictly increase and timestamps never decrease. Entries are immutable, so a query
//! about a closed day always returns the same result.
//!
//! Limits: 12 bytes per day in the checkpoint. Tested here and by the ledger's statement tests.

use crate::quantity::{BusinessDate, NANOSECONDS_PER_SECOND, Timestamp};
use crate::transfer::{
    BACKDATED_ENTRY_CODE, BACKDATED_ENTRY_USER_DATA_MARKER, Transfer, is_cross_shard_day_end_payment,
};
use fen_terms::Day;

const NANOSECONDS_PER_DAY: u64 = NANOSECONDS_PER_SECOND.saturating_mul(86_400);

/// The table of business dates. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct BankDays {
    /// Each business date with the last timestamp before it.
    day_start_timestamps: Vec<(Day, Timestamp)>,
}

/// Returns the UTC calendar date of a timestamp.
pub fn calendar_day(timestamp: Timestamp) -> Day {
    let number = timestamp.get().checked_div(NANOSECONDS_PER_DAY).unwrap_or(0);
    i32::try_from(number).ok().and_then(Day::from_number).unwrap_or(Day::MAX)
}

/// Returns the last timestamp of a UTC calendar date.
fn end_of_calendar_day(day: Day) -> Timestamp {
    let days = u64::try_from(i64::from(day.number()).saturating_add(1)).unwrap_or(0);
    Timestamp::new(days.saturating_mul(NANOSECONDS_PER_DAY).saturating_sub(1))
}

/// The `user_data_64` of a loan event's transfers that count in the month of their value date, not of their booking.
pub const OWN_MONTH_MARKER: u64 = u64::from_be_bytes(*b"ownmonth");

/// Returns whether a transfer is the part of a backdated loan event that counts in the month of its value date.
pub fn counts_in_own_month(record: &Transfer) -> bool {
    record.user_data_64 == OWN_MONTH_MARKER && record.is_loan_posting()
}

/// Returns a transfer's explicit value date. Loan transfers, backdated entries and cross-shard payments of
/// receivables and remainders have one. A plain transfer takes effect on its booking date.
pub fn explicit_value_date(record: &Transfer) -> Option<Day> {
    let is_late =
        record.code.get() == BACKDATED_ENTRY_CODE && record.user_data_128 == BACKDATED_ENTRY_USER_DATA_MARKER;
    let is_due = is_cross_shard_day_end_payment(record);
    let is_explicit = (record.is_loan_posting() || is_late || is_due) && record.user_data_32 != 0;
    if is_explicit { Day::from_number(record.user_data_32.cast_signed()) } else { None }
}

impl BankDays {
    /// Starts a day. Timestamps after `last_before` belong to it. Does nothing if the day has already
    /// started.
    pub(crate) fn begin_business_day(&mut self, day: Day, last_before: Timestamp) {
        if let Some((newest, timestamp)) = self.day_start_timestamps.last() {
            if day <= *newest {
                return;
            }
            assert!(last_before >= *timestamp, "a later day starts at a later timestamp");
        }
        self.day_start_timestamps.push((day, last_before));
    }

    /// Returns the last timestamp before a day that is started by a loan event or the first day-end, given
    /// the latest timestamp `before`. If the bank's first day is the current calendar date, it starts at
    /// midnight, so entries booked since then stay on it.
    pub(crate) fn last_timestamp_before_day(&self, day: Day, before: Timestamp) -> Timestamp {
        let is_first_today = self.day_start_timestamps.is_empty() && calendar_day(before) == day;
        let yesterday = day.plus_days(-1).filter(|_| is_first_today);
        yesterday.map_or(before, |yesterday| end_of_calendar_day(yesterday).min(before))
    }

    /// Restores the table from a checkpoint. Returns `None` if the entries are out of order.
    pub(crate) fn restore(day_start_timestamps: Vec<(Day, Timestamp)>) -> Option<Self> {
        let in_order = |pair: &[(Day, Timestamp)]| match pair {
            [(day, timestamp), (next_day, next_timestamp)] => day < next_day && timestamp <= next_timestamp,
            _ => true,
        };
        day_start_timestamps.windows(2).all(in_order).then_some(Self { day_start_timestamps })
    }

    /// Returns the entries, oldest first: each day with the last timestamp before it.
    pub fn day_start_timestamps(&self) -> &[(Day, Timestamp)] {
        &self.day_start_timestamps
    }

    /// Returns the current business date, or `None` before the first one.
    pub fn today(&self) -> Option<Day> {
        self.day_start_timestamps.last().map(|(day, _)| *day)
    }

    /// Returns the last timestamp included in a day's closing balance, or `None` for the current day and
    /// future days. Days before the bank's first are calendar days, except that the last of them ends where
    /// the first business date starts. If the bank has never closed a day, all days are calendar days, and
    /// the current one contains `now`.
    pub fn closing_timestamp(&self, day: Day, now: Timestamp) -> Option<Timestamp> {
        let next = self.day_start_timestamps.partition_point(|(start_day, _)| *start_day <= day);
        match self.day_start_timestamps.get(next) {
            Some((first, timestamp)) if next == 0 => {
                let is_last = day.plus_days(1) == Some(*first);
                Some(if is_last { *timestamp } else { end_of_calendar_day(day).min(*timestamp) })
            }
            Some((_, timestamp)) => Some(*timestamp),
            None if self.day_start_timestamps.is_empty() && calendar_day(now) > day => {
                Some(end_of_calendar_day(day))
            }
            None => None,
        }
    }

    /// Returns the business date on which a timestamp was booked.
    pub fn day_of(&self, timestamp: Timestamp) -> BusinessDate {
        let started_count = self.day_start_timestamps.partition_point(|(_, before)| *before < timestamp);
        let found = started_count
            .checked_sub(1)
            .and_then(|last| self.day_start_timestamps.get(last))
            .map(|(day, _)| *day);
        let day = found.unwrap_or_else(|| {
            let last = self.day_start_timestamps.first().and_then(|(first, _)| first.plus_days(-1));
            last.map_or(calendar_day(timestamp), |last| calendar_day(timestamp).min(last))
        });
        BusinessDate::from(day)
    }

    /// Returns a transfer's value date: its explicit one, or otherwise its booking date.
    pub fn value_date_of(&self, record: &Transfer) -> BusinessDate {
        match explicit_value_date(record) {
            Some(day) => BusinessDate::from(day),
            None => self.day_of(record.timestamp),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    #[test]
    fn business_day_ends_where_the_next_begins() {
        let mut days = BankDays::default();
        days.begin_business_day(parse_day("2026-03-02"), Timestamp::new(100));
        days.begin_business_day(parse_day("2026-03-03"), Timestamp::new(250));
        days.begin_business_day(parse_day("2026-03-03"), Timestamp::new(900));
        days.begin_business_day(parse_day("2026-03-06"), Timestamp::new(400));
        let now = Timestamp::new(1_000);
        assert_eq!(days.closing_timestamp(parse_day("2026-03-02"), now), Some(Timestamp::new(250)));
        assert_eq!(days.closing_timestamp(parse_day("2026-03-03"), now), Some(Timestamp::new(400)));
        assert_eq!(
            days.closing_timestamp(parse_day("2026-03-05"), now),
            Some(Timestamp::new(400)),
            "closed in a single day-end"
        );
        assert_eq!(days.closing_timestamp(parse_day("2026-03-06"), now), None, "today is open");
        assert_eq!(
            days.closing_timestamp(parse_day("2026-03-01"), now),
            Some(Timestamp::new(100)),
            "before the first day"
        );
        for (timestamp, on) in
            [(101, "2026-03-02"), (250, "2026-03-02"), (251, "2026-03-03"), (401, "2026-03-06")]
        {
            assert_eq!(days.day_of(Timestamp::new(timestamp)).get(), parse_day(on).number(), "{timestamp}");
        }
        assert_eq!(days.day_of(Timestamp::new(100)).get(), 0, "calendar date");
        let mut late = BankDays::default();
        late.begin_business_day(parse_day("1970-01-03"), Timestamp::new(9 * NANOSECONDS_PER_DAY));
        let before = Timestamp::new(8 * NANOSECONDS_PER_DAY);
        assert_eq!(late.day_of(before).get(), 1, "the day before the first, regardless of the calendar");
        assert_eq!(
            late.closing_timestamp(parse_day("1970-01-02"), now),
            Some(Timestamp::new(9 * NANOSECONDS_PER_DAY))
        );
    }

    #[test]
    fn first_loan_keeps_todays_entries_on_their_date() {
        let mut days = BankDays::default();
        let (midnight, noon) = (3 * NANOSECONDS_PER_DAY - 1, 7 * NANOSECONDS_PER_DAY / 2);
        let boundary = |days: &BankDays, text| {
            days.last_timestamp_before_day(parse_day(text), Timestamp::new(noon)).get()
        };
        assert_eq!(boundary(&days, "1970-01-04"), midnight);
        assert_eq!(boundary(&days, "1970-01-03"), noon, "not the current calendar date");
        let (booked, before) = (Timestamp::new(midnight + 1), days.day_of(Timestamp::new(midnight + 1)));
        days.begin_business_day(parse_day("1970-01-04"), Timestamp::new(midnight));
        assert_eq!(days.day_of(booked), before);
        assert_eq!(boundary(&days, "1970-01-04"), noon, "only the first day starts at midnight");
    }

    #[test]
    fn calendar_days_apply_before_first_day_end() {
        let days = BankDays::default();
        let now = Timestamp::new(NANOSECONDS_PER_DAY * 3 + 5);
        assert_eq!(
            days.closing_timestamp(parse_day("1970-01-02"), now),
            Some(Timestamp::new(2 * NANOSECONDS_PER_DAY - 1))
        );
        assert_eq!(days.closing_timestamp(parse_day("1970-01-04"), now), None);
        assert_eq!(days.day_of(Timestamp::new(2 * NANOSECONDS_PER_DAY - 1)).get(), 1);
    }
}
