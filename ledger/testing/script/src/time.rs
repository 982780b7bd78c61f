//! Parses and formats the dates, times and durations of a script.

use fen_book::Timestamp;
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

const SECOND_NS: u64 = 1_000_000_000;
const DAY_NS: u64 = 86_400 * SECOND_NS;

/// Parses the start of a day in UTC ("2026-03-02") or a time ("2026-03-02T10:30:00"). A suffix such as "+5"
/// adds nanoseconds.
pub(crate) fn parse_timestamp(text: &str) -> Result<Timestamp, String> {
    let (base, offset) = text.split_once('+').unwrap_or((text, "0"));
    let offset: u64 = offset.parse().map_err(|_| format!("`{offset}` is not a number of nanoseconds"))?;
    let start = match base.parse::<Date>() {
        Ok(date) if !base.contains('T') => date.to_datetime(jiff::civil::Time::midnight()),
        _ => base.parse::<DateTime>().map_err(|_| format!("`{base}` is not a day such as 2026-03-02"))?,
    };
    let start = start.to_zoned_datetime(TimeZone::UTC).map_err(|error| error.to_string())?;
    let nanoseconds = u64::try_from(start.timestamp().as_nanosecond())
        .map_err(|_| format!("`{text}` is before 1970 or after 2554"))?;
    Ok(Timestamp::new(nanoseconds + offset))
}

/// Returns the last timestamp of the day that begins at `start`.
pub(crate) fn end_of_day(start: Timestamp) -> Timestamp {
    Timestamp::new(start.get() + DAY_NS - 1)
}

/// Parses a duration such as "7d", "3h", "10m", "90s" or "5ns".
pub(crate) fn parse_duration_ns(text: &str) -> Result<u64, String> {
    let split = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (count, unit) = text.split_at(split);
    let unit = match unit {
        "d" => DAY_NS,
        "h" => 3_600 * SECOND_NS,
        "m" => 60 * SECOND_NS,
        "s" => SECOND_NS,
        "ns" => 1,
        _ => return Err(format!("`{text}` is not a duration such as 7d, 3h, 10m, 90s or 5ns")),
    };
    let count: u64 = count.parse().map_err(|_| format!("`{text}` has no number before its unit"))?;
    count.checked_mul(unit).ok_or_else(|| format!("`{text}` is too long"))
}

/// Parses a duration in whole seconds, as used for timeouts.
pub(crate) fn parse_duration_seconds(text: &str) -> Result<u32, String> {
    let nanoseconds = parse_duration_ns(text)?;
    u32::try_from(nanoseconds / SECOND_NS).map_err(|_| format!("`{text}` exceeds the maximum timeout"))
}

/// Formats a timestamp as its date, plus the time of day if it is at least a second past midnight.
pub(crate) fn format_timestamp(timestamp: Timestamp) -> String {
    let since = SignedDuration::from_nanos_i128(i128::from(timestamp.get()));
    let Ok(time) = jiff::Timestamp::from_duration(since) else { return format!("stamp {timestamp}") };
    let time = time.to_zoned_datetime(TimeZone::UTC);
    if timestamp.get() % DAY_NS < SECOND_NS {
        time.strftime("%F").to_string()
    } else {
        time.strftime("%F %T").to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_and_times_round_trip() {
        assert_eq!(format_timestamp(parse_timestamp("2026-03-02").unwrap()), "2026-03-02");
        assert_eq!(format_timestamp(parse_timestamp("2026-03-02+5").unwrap()), "2026-03-02");
        assert_eq!(format_timestamp(parse_timestamp("2026-03-02T10:30:00").unwrap()), "2026-03-02 10:30:00");
        assert_eq!(parse_timestamp("1970-01-02").unwrap(), Timestamp::new(DAY_NS));
        assert!(parse_timestamp("yesterday").is_err());
    }

    #[test]
    fn durations_require_a_unit() {
        assert_eq!(parse_duration_seconds("7d").unwrap(), 604_800);
        assert_eq!(parse_duration_ns("5ns").unwrap(), 5);
        assert!(parse_duration_ns("5").is_err());
    }
}
