//! Normalises the values that a spreadsheet reformats when it saves a file: dates, times, months, numbers and
//! line breaks.

use fen_tabular::{IntegerFormat, canonical_name, normalize_preserving_case, parse_formatted_integer};
use jiff::civil::Date;
use std::borrow::Cow;

/// The maximum distance from the row's date of a date with an ambiguous century or field order.
const AMBIGUOUS_DATE_DISTANCE_DAYS_MAX: i32 = 366;

/// The maximum length of a text that may be a date, a time or a number.
const NORMALIZED_CELL_LENGTH_MAX: usize = 40;

/// Month names that spreadsheets write in English and German: three-letter abbreviations and other forms.
const MONTH_NAMES: [&[&str]; 12] = [
    &["jan", "january", "januar"],
    &["feb", "february", "februar"],
    &["mar", "march", "mrz", "mär", "märz"],
    &["apr", "april"],
    &["may", "mai"],
    &["jun", "june", "juni"],
    &["jul", "july", "juli"],
    &["aug", "august"],
    &["sep", "sept", "september"],
    &["oct", "okt", "october", "oktober"],
    &["nov", "november"],
    &["dec", "dez", "december", "dezember"],
];

/// The month names used in keys.
const MONTH_ABBREVIATIONS: [&str; 12] =
    ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];

/// Normalises a cell. `format` is the mapping's date format, and `row_date` is the row's date.
pub(super) fn normalize_cell<'r>(cell: &'r str, format: &str, row_date: Date) -> Cow<'r, str> {
    if cell.contains('\r') {
        let lines = cell.replace("\r\n", "\n").replace('\r', "\n");
        return Cow::Owned(normalize_preserving_case(&lines).into_owned());
    }
    // Strip the formula wrapper that makes a spreadsheet treat a number as text.
    let cell = cell.strip_prefix("=\"").and_then(|text| text.strip_suffix('"')).unwrap_or(cell);
    if cell.len() > NORMALIZED_CELL_LENGTH_MAX || !cell.bytes().any(|byte| byte.is_ascii_digit()) {
        return normalize_preserving_case(cell);
    }
    let number = normalize_integer(cell).or_else(|| normalize_time(cell).map(Cow::Owned));
    let day = || normalize_datetime(cell, format, row_date).or_else(|| day_of_month(cell)).map(Cow::Owned);
    number.or_else(day).unwrap_or_else(|| normalize_preserving_case(cell))
}

/// Normalises `4711.0`, `4,711` and `4,711.00` to `4711`.
fn normalize_integer(cell: &str) -> Option<Cow<'_, str>> {
    if let Some((digits, _)) = parse_formatted_integer(cell) {
        return Some(digits);
    }
    let (integer, separator) = [".00", ".0", ",00", ",0"]
        .into_iter()
        .find_map(|end| cell.strip_suffix(end).map(|integer| (integer, end.chars().next())))?;
    match parse_formatted_integer(integer)? {
        (digits, IntegerFormat::WithThousandsSeparator(group)) if Some(group) != separator => Some(digits),
        _ => None,
    }
}

/// Normalises `9:05` and `09:05:00` to `09:05`. Non-zero seconds are kept.
pub(super) fn normalize_time(cell: &str) -> Option<String> {
    let (clock, meridiem) = match cell.rsplit_once(' ') {
        Some((clock, meridiem)) if meridiem.eq_ignore_ascii_case("am") => (clock, Some(0)),
        Some((clock, meridiem)) if meridiem.eq_ignore_ascii_case("pm") => (clock, Some(12)),
        _ => (cell, None),
    };
    let mut parts = clock.split(':');
    let mut part = |max: u8| {
        let text = parts.next()?;
        let is_part = (1..=2).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse::<u8>().ok().filter(|number| is_part && *number <= max)
    };
    let (hour, minute) = (part(23)?, part(59)?);
    let second = if clock.matches(':').count() == 2 { part(59)? } else { 0 };
    if clock.matches(':').count() > 2 {
        return None;
    }
    let hour = meridiem.map_or(hour, |meridiem| hour % 12 + meridiem);
    Some(if second > 0 {
        format!("{hour:02}:{minute:02}:{second:02}")
    } else {
        format!("{hour:02}:{minute:02}")
    })
}

/// Normalises a date with an optional time. A time of midnight is dropped.
fn normalize_datetime(cell: &str, format: &str, row_date: Date) -> Option<String> {
    if let Some(day) = parse_date(cell, format, row_date) {
        return Some(format_date(day, format));
    }
    let (date, time) = cell.split_at(cell.find(':').and_then(|colon| cell[..colon].rfind([' ', 'T']))?);
    let time = normalize_time(time[1..].trim())?;
    let day = format_date(parse_date(date.trim(), format, row_date)?, format);
    Some(if time == "00:00" { day } else { format!("{day} {time}") })
}

/// Formats a date in the mapping's format, or year first if that format contains a time or spaces.
fn format_date(day: Date, format: &str) -> String {
    let format = if format.contains([' ', 'T']) { "%Y-%m-%d" } else { format };
    jiff::fmt::strtime::format(format, day).unwrap_or_else(|_| day.to_string())
}

/// Parses dates such as `02.03.26`, `2/3/2026`, `2026年3月2日` and `02-Mar-26`.
fn parse_date(text: &str, format: &str, row_date: Date) -> Option<Date> {
    let mut separators = text.chars().filter(|character| !character.is_alphanumeric());
    let (separator, has_uniform_separator) = (separators.next(), text.contains('年'));
    let has_uniform_separator = has_uniform_separator
        || separator.is_some_and(|separator| ".-/".contains(separator))
            && separators.next() == separator
            && separators.next().is_none();
    let is_separator =
        |character: char| !character.is_alphanumeric() || matches!(character, '年' | '月' | '日');
    let mut parts = text.split(is_separator).filter(|part| !part.is_empty());
    let (Some(one), Some(two), Some(three), None) = (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return None;
    };
    let number = |text: &str| -> Option<i16> {
        let is_number = matches!(text.len(), 1 | 2 | 4) && text.bytes().all(|byte| byte.is_ascii_digit());
        text.parse().ok().filter(|_| is_number)
    };
    let date = |year: &str, month: i16, parse_date: &str| {
        let (year_value, parse_date) = (number(year)?, number(parse_date)?);
        let with_year =
            |year: i16| Date::new(year, i8::try_from(month).ok()?, i8::try_from(parse_date).ok()?).ok();
        if year.len() == 4 {
            return with_year(year_value);
        }
        [2_000, 1_900]
            .into_iter()
            .filter_map(|century| with_year(century + year_value))
            .min_by_key(|date| days_between(*date, row_date))
    };
    if let Some(month) = parse_month_name(two) {
        return date(three, month, one).filter(|date| {
            three.len() == 4 || days_between(*date, row_date) <= AMBIGUOUS_DATE_DISTANCE_DAYS_MAX
        });
    }
    if !has_uniform_separator {
        return None;
    }
    let year_first = || date(one, number(two)?, three);
    let day_first = || date(three, number(two)?, one);
    let month_first = || date(three, number(one)?, two);
    if one.len() == 4 {
        return year_first();
    }
    // A separator other than the mapping's may imply a different field order, so choose the date nearest to
    // the row's.
    let is_mapping_separator = separator.is_some_and(|separator| format.contains(separator));
    let order = format.split('%').find_map(|part| part.chars().next()).filter(|_| is_mapping_separator);
    let found = match order {
        Some('d' | 'e') => day_first().or_else(month_first),
        Some('m') => month_first().or_else(day_first),
        Some('y') => year_first(),
        _ if separator == Some('.') => day_first(),
        _ => {
            let candidates = [day_first(), month_first(), year_first().filter(|_| three.len() < 4)];
            candidates.into_iter().flatten().min_by_key(|date| days_between(*date, row_date))
        }
    };
    found.filter(|date| three.len() == 4 || days_between(*date, row_date) <= AMBIGUOUS_DATE_DISTANCE_DAYS_MAX)
}

fn days_between(one: Date, other: Date) -> i32 {
    one.since(other).map_or(i32::MAX, |span| span.get_days().abs())
}

fn parse_month_name(text: &str) -> Option<i16> {
    if text.len() < 3 || !text.starts_with(char::is_alphabetic) {
        return None;
    }
    let text = canonical_name(text);
    (1..).zip(MONTH_NAMES).find(|(_, names)| names.contains(&&*text)).map(|(number, _)| number)
}

/// Normalises text such as `OCT-1`, which a spreadsheet interprets as a date and writes as `01-Oct`.
fn day_of_month(cell: &str) -> Option<String> {
    let is_separator = |character: char| matches!(character, '-' | ' ' | '.' | '/');
    let digits = cell.trim_matches(|character: char| !character.is_ascii_digit());
    let is_number = matches!(digits.len(), 1 | 2 | 4) && digits.bytes().all(|byte| byte.is_ascii_digit());
    let name = match (cell.strip_prefix(digits), cell.strip_suffix(digits)) {
        (Some(name), _) | (_, Some(name)) if is_number => name.trim_matches(is_separator),
        _ => return None,
    };
    let number = digits.parse::<u16>().ok()? % 100;
    let name = MONTH_ABBREVIATIONS.get(usize::try_from(parse_month_name(name)?).ok()? - 1)?;
    Some(format!("{name}-{number}"))
}

/// Strips a number's trailing decimal zeros or, if it has none, pads it to two decimals: `12.50` and `12.5`.
pub(super) fn toggle_trailing_zeros(cell: &str) -> Option<String> {
    let (integer, decimals) = cell.split_once(['.', ','])?;
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_digits(integer.strip_prefix('-').unwrap_or(integer)) || !is_digits(decimals) {
        return None;
    }
    match decimals.len() {
        1 => Some(format!("{cell}0")),
        _ => cell.ends_with('0').then(|| cell.trim_end_matches('0').to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalized(cell: &str, format: &str) -> String {
        normalize_cell(cell, format, Date::constant(2026, 3, 4)).into_owned()
    }

    #[test]
    fn reformatted_values_normalize_identically() {
        for spellings in [
            &["Rent\r\nMarch", "Rent\nMarch", "Rent\rMarch"][..],
            &[
                "02.03.2026",
                "02.03.26",
                "2.3.2026",
                "2026-03-02",
                "2026/3/2 00:00:00",
                "2-Mar-26",
                "2026年3月2日",
            ],
            &["2026-03-02 14:05", "02.03.2026 14:05:00", "2.3.26 2:05 PM"],
            &["10:05", "10:05:00"],
            &["9:05:07", "09:05:07"],
            &["OCT-1", "01-Oct", "1. Okt", "Oct 1", "1-Oct"],
            &["Jan 2026", "Jan-26"],
            &["1017", "1,017.00", "=\"1017\"", "1017.0", "1.017,00"],
        ] {
            for format in ["%Y-%m-%d", "%d.%m.%Y", "%d.%m.%y"] {
                let one = normalized(spellings[0], format);
                for other in spellings {
                    assert_eq!(normalized(other, format), one, "{other} with {format}");
                }
            }
        }
    }

    #[test]
    fn original_bank_values_are_unchanged() {
        for text in [
            "02.03.2026",
            "OCT-1",
            "12.50",
            "1.10",
            "1.2.3",
            "20-30-40",
            "10:65",
            "0017",
            "rent Jan 2026",
            "2-3",
            "DE89 3704 0044",
            "TX-10:05",
            "May",
            "31.02.2026",
            "Mayer 5",
            "12.5.1x",
        ] {
            assert_eq!(normalized(text, "%d.%m.%Y"), text);
        }
        assert_eq!(normalized("03/04/2026", "%m/%d/%Y"), "03/04/2026");
        assert_eq!(normalized("3/4/2026", "%d.%m.%Y"), "04.03.2026", "the nearest date wins");
        assert_eq!(normalized("26年3月2日", "%Y-%m-%d"), "2026-03-02");
    }

    #[test]
    fn trailing_decimal_zeros_are_added_and_stripped() {
        let other = |cell: &str| toggle_trailing_zeros(cell);
        assert_eq!((other("12.50").as_deref(), other("12,5").as_deref()), (Some("12.5"), Some("12,50")));
        assert_eq!((other("12.25"), other("1.2.3"), other("x.5"), other("12")), (None, None, None, None));
    }
}
