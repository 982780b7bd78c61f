//! Dates in this machine's time zone. The ledger uses the bank's business dates, but before the first one is
//! opened, users mean their local calendar date.

use fen_book::{BusinessDate, Timestamp};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::Period;
use fen_terms::Day;
use jiff::ZonedDateTime;
use jiff::civil::Date;
use jiff::tz::TimeZone;

fn business_date(date: Date) -> BusinessDate {
    let (year, month, day) = (date.year(), date.month(), date.day());
    let day = Day::from_ymd(year.into(), month.cast_unsigned().into(), day.cast_unsigned().into());
    BusinessDate::new(day.unwrap_or(Day::MAX).number())
}

/// Returns today's local date.
pub fn today() -> BusinessDate {
    business_date(ZonedDateTime::now().date())
}

/// Returns the ledger's business date, or today's local date if it has none yet.
pub fn business_date_or_today(books: &dyn Connection) -> Result<BusinessDate, ConnectionError> {
    Ok(books.day_end_status()?.business_date.unwrap_or_else(today))
}

/// Returns the local date of a timestamp.
pub fn local_date_of(timestamp: Timestamp) -> BusinessDate {
    date_in_zone(timestamp, &TimeZone::system())
}

fn date_in_zone(timestamp: Timestamp, zone: &TimeZone) -> BusinessDate {
    let instant = jiff::Timestamp::from_nanosecond(timestamp.get().into()).unwrap_or(jiff::Timestamp::MAX);
    business_date(instant.to_zoned_datetime(zone.clone()).date())
}

/// Returns the period of the entries that were booked from one day up to and including another. Either end may be open.
pub fn booking_period(from: Option<Day>, to: Option<Day>) -> Period {
    if from.is_none() && to.is_none() {
        return Period::All;
    }
    let bound = |day: Option<Day>, open: Day| BusinessDate::from(day.unwrap_or(open));
    Period::Booked { first: bound(from, Day::MIN), last: bound(to, Day::MAX) }
}

/// Returns the first and last timestamp of a range of days.
pub fn timestamp_range(first: BusinessDate, last: BusinessDate) -> (Timestamp, Timestamp) {
    let start_of = |date: BusinessDate| {
        let (year, month, day) = date.day()?.ymd();
        let date = Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok()?;
        let start_ns = date.to_zoned_datetime(TimeZone::system()).ok()?.timestamp().as_nanosecond();
        u64::try_from(start_ns).ok()
    };
    let end = start_of(BusinessDate::new(last.get().saturating_add(1)));
    let end = end.map_or(Timestamp::MAX, |next| Timestamp::new(next.saturating_sub(1)));
    (Timestamp::new(start_of(first).unwrap_or_default()), end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::tz::offset;

    #[test]
    fn dates_follow_the_local_time_zone() {
        // 07:00 on 2026-01-05 in Shanghai is 23:00 UTC on the previous day.
        let instant = jiff::Timestamp::from_second(1_767_567_600).unwrap();
        let timestamp = Timestamp::new(u64::try_from(instant.as_nanosecond()).unwrap());
        let day = |text| BusinessDate::new(Day::parse(text).unwrap().number());
        assert_eq!(date_in_zone(timestamp, &TimeZone::fixed(offset(8))), day("2026-01-05"));
        assert_eq!(date_in_zone(timestamp, &TimeZone::UTC), day("2026-01-04"));
    }
}
