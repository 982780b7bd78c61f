//! Normalizes a sender's id to undo spreadsheet reformatting. `0017`, `17.0` and `17` are equivalent, as are
//! `1017` and `1,017.00`, `="001017"` and `1017`, and `OCT-1` and `01-Oct`.

use crate::csv::unwrap_formula_cell;
use fen_tabular::{normalize_preserving_case, parse_formatted_integer, strip_leading_zeros};

/// Month names in English, with the variants that German, French and Spanish spreadsheets use.
const MONTH_NAMES: [&[&str]; 12] = [
    &["january", "januar", "janvier", "enero"],
    &["february", "februar", "fevrier", "febrero"],
    &["march", "märz", "mrz", "mars", "marzo"],
    &["april", "avril", "abril"],
    &["may", "mai", "mayo"],
    &["june", "juni", "juin", "junio"],
    &["july", "juli", "juillet", "julio"],
    &["august", "août", "agosto"],
    &["september", "sept", "septiembre"],
    &["october", "oktober", "octobre", "octubre"],
    &["november", "noviembre"],
    &["december", "dezember", "décembre", "diciembre"],
];

/// Returns the canonical form shared by all spellings of an id.
pub(crate) fn normalize_id(name: &str) -> String {
    let name = normalize_preserving_case(unwrap_formula_cell(name));
    if let Some(day) = normalize_date_like_id(&name) {
        return day;
    }
    // If zero decimals follow a number with thousands separators, use the integer part.
    let integer_part =
        [".00", ".0", ",00"].iter().find_map(|decimals| name.strip_suffix(decimals)).unwrap_or(&name);
    let number = parse_formatted_integer(&name).or_else(|| parse_formatted_integer(integer_part));
    let digits = number.map_or(name.to_string(), |(digits, _)| digits.into_owned());
    strip_leading_zeros(&digits).unwrap_or(&digits).to_owned()
}

/// Normalizes text that a spreadsheet would treat as a date to its sorted numbers, because the spreadsheet
/// may reorder them.
fn normalize_date_like_id(name: &str) -> Option<String> {
    // No date is longer than this. Most ids return here.
    if name.len() > 24 || !name.bytes().any(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let mut parts: Vec<String> = Vec::new();
    let mut previous = ' ';
    for ch in name.chars() {
        let is_separator = "-/. 年月日".contains(ch);
        let starts_part = "-/. 年月日".contains(previous) || previous.is_alphabetic() != ch.is_alphabetic();
        match parts.last_mut() {
            _ if is_separator => {}
            Some(part) if !starts_part => part.push(ch),
            Some(_) | None => parts.push(ch.to_string()),
        }
        previous = ch;
    }
    if !(2..=3).contains(&parts.len()) {
        return None;
    }
    let month = |part: &String| {
        let part = part.to_lowercase();
        let is_month = |names: &[&str]| names.iter().any(|name| name.starts_with(&part));
        let index = MONTH_NAMES.iter().position(|names| part.chars().count() > 2 && is_month(names))?;
        u16::try_from(index + 1).ok()
    };
    let month_names = parts.iter().filter_map(month).count();
    let number = |part: &String| {
        let is_number = part.len() <= 4 && part.bytes().all(|byte| byte.is_ascii_digit());
        let number = part.parse::<u16>().ok().filter(|_| is_number)?;
        match (part.len(), number) {
            (4, 1900..=2099) => Some(number % 100),
            (1 | 2, 1..) => Some(number),
            _ => None,
        }
    };
    let mut numbers: Vec<u16> =
        parts.iter().map(|part| month(part).or_else(|| number(part))).collect::<Option<_>>()?;
    // Two numbers form a date only if one of them can be a month.
    let may_be_date = month_names == 1 || (month_names == 0 && numbers.iter().any(|number| *number <= 12));
    let is_short = |part: &String| part.len() == 4 || number(part).is_none_or(|number| number <= 31);
    if !may_be_date || (month_names == 0 && !parts.iter().all(is_short)) {
        return None;
    }
    numbers.sort_unstable();
    Some(format!("day {numbers:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spreadsheet_spellings_of_an_id_are_equal() {
        for (first, saved) in [
            ("0017", "17"),
            ("0017", "17.0"),
            ("001017", "1,017.00"),
            ("001017", "1.017,00"),
            ("001017", "=\"001017\""),
            ("OCT-1", "01-Oct"),
            ("OCT-1", "1. Okt"),
            ("OCT1", "1-Oct"),
            ("OCT-2026", "Oct-26"),
            ("2026-10-01", "01/10/2026"),
            ("10-1", "01-Oct"),
            ("MARCH1", "01. Mrz"),
        ] {
            assert_eq!(normalize_id(first), normalize_id(saved), "{first} {saved}");
        }
        for (one, other) in [
            ("OCT-01", "OCT-02"),
            ("1017", "1018"),
            ("SAL-12-1001", "SAL-12-1002"),
            ("MARIA-1", "1-Mar"),
            ("A-1", "A1"),
            ("45-60", "60-45"),
            ("E2E-1", "E2E-2"),
        ] {
            assert_ne!(normalize_id(one), normalize_id(other), "{one} {other}");
        }
    }
}
