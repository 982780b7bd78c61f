//! A party's id as it is whatever a spreadsheet has made of it: `0017`, `17.0` and `17` are one, and so are `1017` and `1,017.00`,
//! `="001017"` and `1017`, `OCT-1` and `01-Oct`.

use crate::csv::unquoted;
use fen_tabular::{plain_number, tidy, without_zeros};

/// The months in English, and what German, French and Spanish spreadsheets write otherwise.
const MONTHS: [&[&str]; 12] = [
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

/// What all spellings of an id share.
pub(crate) fn plain_name(name: &str) -> String {
    let name = tidy(unquoted(name));
    if let Some(day) = day(&name) {
        return day;
    }
    // With decimals behind thousands it is the number before them.
    let whole = [".00", ".0", ",00"].iter().find_map(|decimals| name.strip_suffix(decimals)).unwrap_or(&name);
    let number = plain_number(&name).or_else(|| plain_number(whole));
    let digits = number.map_or(name.to_string(), |(digits, _)| digits.into_owned());
    without_zeros(&digits).unwrap_or(&digits).to_owned()
}

/// What a spreadsheet takes for a day, by its numbers in their order: it may write them in any other.
fn day(name: &str) -> Option<String> {
    // No day is longer; most ids are passed by here.
    if name.len() > 24 || !name.bytes().any(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let mut parts: Vec<String> = Vec::new();
    let mut before = ' ';
    for letter in name.chars() {
        let is_sign = "-/. 年月日".contains(letter);
        let is_new = "-/. 年月日".contains(before) || before.is_alphabetic() != letter.is_alphabetic();
        match parts.last_mut() {
            _ if is_sign => {}
            Some(part) if !is_new => part.push(letter),
            Some(_) | None => parts.push(letter.to_string()),
        }
        before = letter;
    }
    if !(2..=3).contains(&parts.len()) {
        return None;
    }
    let month = |part: &String| {
        let part = part.to_lowercase();
        let is_it = |names: &[&str]| names.iter().any(|name| name.starts_with(&part));
        let place = MONTHS.iter().position(|names| part.chars().count() > 2 && is_it(names))?;
        u16::try_from(place + 1).ok()
    };
    let named = parts.iter().filter_map(month).count();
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
    // Two numbers are a day only where one of them can be a month.
    let may_be = named == 1 || (named == 0 && numbers.iter().any(|number| *number <= 12));
    let is_short = |part: &String| part.len() == 4 || number(part).is_none_or(|number| number <= 31);
    if !may_be || (named == 0 && !parts.iter().all(is_short)) {
        return None;
    }
    numbers.sort_unstable();
    Some(format!("day {numbers:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_one_however_a_spreadsheet_writes_it() {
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
            assert_eq!(plain_name(first), plain_name(saved), "{first} {saved}");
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
            assert_ne!(plain_name(one), plain_name(other), "{one} {other}");
        }
    }
}
