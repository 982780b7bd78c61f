//! Parses dates in a mapping's format, including the variants that spreadsheets produce for the same day.

use fen_payments::rows::parse_serial_date;
use fen_terms::Day;
use jiff::civil::Date;

/// The reason why a text is not a usable date.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DateError {
    #[error("invalid date '{text}': the mapping's date.format is {format}")]
    Malformed { text: String, format: String },
    #[error(
        "'{text}' is a spreadsheet's serial number for {day}: format the column as a date in the spreadsheet"
    )]
    SpreadsheetSerialDate { text: String, day: Day },
    #[error("'{0}' has a two-digit year: use %y instead of %Y in date.format")]
    TwoDigitYear(String),
    #[error("{0} is before 1970-01-02, the earliest supported date")]
    TooEarly(Date),
    #[error("'{0}' is not a date from {min} to {max} like 2026-03-02", min = Day::MIN, max = Day::MAX)]
    OutOfRange(String),
}

/// Parses a date into the number of days since 1970-01-01.
///
/// A time after the date is ignored. If the format starts with the year, as `%Y-%m-%d` does, `2025/03/04` and
/// `2025年3月4日` are unambiguous and accepted. Otherwise, a different separator may imply a different field
/// order.
pub(super) fn read_date(text: &str, format: &str) -> Result<u32, DateError> {
    let invalid = || match parse_serial_date(text) {
        Some(day) => DateError::SpreadsheetSerialDate { text: text.to_owned(), day },
        None => DateError::Malformed { text: text.to_owned(), format: format.to_owned() },
    };
    let date = parse(text, format).ok_or_else(invalid)?;
    if (0..100).contains(&date.year()) {
        return Err(DateError::TwoDigitYear(text.to_owned()));
    }
    let days = date.duration_since(Date::constant(1970, 1, 1)).as_hours() / 24;
    let day = u32::try_from(days).ok().filter(|days| *days > 0);
    day.ok_or(DateError::TooEarly(date))
}

/// Like [`read_date`], for a date of a loan.
pub(super) fn read_day(text: &str, format: &str) -> Result<Day, DateError> {
    let day = i32::try_from(read_date(text, format)?).ok().and_then(Day::from_number);
    day.ok_or_else(|| DateError::OutOfRange(text.to_owned()))
}

/// Returns the date in the format's canonical spelling, or `None` if it includes a time of day, which may
/// distinguish two rows.
pub(super) fn canonical_date(text: &str, format: &str) -> Option<String> {
    if format.contains([' ', 'T']) {
        return None;
    }
    let (_, time) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let is_day = time.bytes().all(|byte| matches!(byte, b'0' | b':' | b'.' | b' '));
    let date = parse(text, format).filter(|_| is_day)?;
    jiff::fmt::strtime::format(format, date).ok()
}

fn parse(text: &str, format: &str) -> Option<Date> {
    if let Ok(date) = Date::strptime(format, text) {
        return Some(date);
    }
    let (text, format) = (normalize_date_text(text, format), normalize_date_text(format, format));
    let date = text.split([' ', 'T']).next().filter(|_| !format.contains([' ', 'T'])).unwrap_or(&text);
    Date::strptime(&format, date).ok()
}

/// Converts full-width digits to ASCII and, if the year comes first, normalises the separators.
fn normalize_date_text(text: &str, format: &str) -> String {
    let narrow = text.chars().map(|character| match character {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(character) - 0xfee0).unwrap_or(character),
        _ => character,
    });
    if !format.starts_with("%Y") {
        return narrow.collect();
    }
    let narrow: String = narrow.filter(|character| *character != '日').collect();
    let (date, time) = narrow.split_once([' ', 'T']).unwrap_or((&narrow, ""));
    format!("{} {time}", date.replace(['/', '.', '年', '月'], "-")).trim().to_owned()
}

/// Formats a day number, such as `2024-02-29`.
pub(crate) fn format_day_number(day: u32) -> String {
    let span = jiff::Span::new().try_days(i64::from(day));
    let date = span.and_then(|span| jiff::civil::Date::constant(1970, 1, 1).checked_add(span));
    date.map_or_else(|_| format!("day {day}"), |date| date.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_have_one_canonical_form() {
        for (text, format, expected) in [
            ("2025/3/4", "%Y-%m-%d", Some("2025-03-04")),
            ("4.3.2025 00:00:00", "%d.%m.%Y", Some("04.03.2025")),
            ("250304", "%y%m%d", Some("250304")),
            ("04.03.2025 10:15", "%d.%m.%Y", None),
            ("2025-03-04 10:15:00", "%Y-%m-%d %H:%M:%S", None),
            ("soon", "%d.%m.%Y", None),
        ] {
            assert_eq!(canonical_date(text, format).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn two_digit_year_is_reported() {
        let error = read_date("02.03.26", "%d.%m.%Y").unwrap_err().to_string();
        assert!(error.contains("%y instead of %Y"), "{error}");
    }

    #[test]
    fn dates_are_parsed_only_in_the_mapping_format() {
        for (text, format) in [
            ("2025-03-04", "%Y-%m-%d"),
            ("2025/3/4", "%Y-%m-%d"),
            ("2025-03-04 00:00:00", "%Y-%m-%d"),
            ("2025-03-04T10:15:00Z", "%Y-%m-%d"),
            ("2025年3月4日", "%Y-%m-%d"),
            ("２０２５/０３/０４", "%Y/%m/%d"),
            ("04.03.2025", "%d.%m.%Y"),
            ("4.3.2025 12:00", "%d.%m.%Y"),
            ("250304", "%y%m%d"),
            ("2025-03-04 10:15:00", "%Y-%m-%d %H:%M:%S"),
        ] {
            assert_eq!(read_date(text, format), Ok(20_151), "{text}");
        }
        for (text, format) in [
            ("03/04/2025", "%d.%m.%Y"),
            ("2025-02-29", "%Y-%m-%d"),
            ("2025-03", "%Y-%m-%d"),
            ("45720", "%Y-%m-%d"),
            ("", "%Y-%m-%d"),
            ("1970-01-01", "%Y-%m-%d"),
        ] {
            assert!(read_date(text, format).is_err(), "{text}");
        }
    }
}
