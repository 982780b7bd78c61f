//! Integers as reformatted by programs and spreadsheets: `4711.0`, `4,711`, `4711` for `0004711`,
//! `2.02603E+15`.

use std::borrow::Cow;

/// The formatting of an integer that is not written as plain digits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IntegerFormat {
    /// `4711.0`, as programs write integer columns that contain an empty cell.
    WithDecimals,
    /// `4,711`, with this thousands separator.
    WithThousandsSeparator(char),
}

/// Returns the digits and the formatting of a formatted integer. Returns `None` for any other text, including
/// plain digits.
///
/// Callers that derive ids from such text must decide whether it can mean something else: `1.100` may be an
/// account number in a chart of accounts.
pub fn parse_formatted_integer(text: &str) -> Option<(Cow<'_, str>, IntegerFormat)> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if let Some((integer_part, decimals)) = text.split_once(['.', ','])
        && is_digits(integer_part)
        && matches!(decimals, "0" | "00")
    {
        return Some((Cow::Borrowed(integer_part), IntegerFormat::WithDecimals));
    }
    let separator = text.chars().find(|character| !character.is_ascii_digit())?;
    if !matches!(separator, '.' | ',' | '\'' | ' ' | '\u{a0}' | '\u{202f}' | '\u{2019}') {
        return None;
    }
    let mut groups = text.split(separator);
    let has_leading_group = groups
        .next()
        .is_some_and(|leading_group| (1..=3).contains(&leading_group.len()) && is_digits(leading_group));
    let is_grouped = has_leading_group
        && !text.starts_with('0')
        && groups.all(|group| group.len() == 3 && is_digits(group));
    is_grouped
        .then(|| (Cow::Owned(text.replace(separator, "")), IntegerFormat::WithThousandsSeparator(separator)))
}

/// Strips leading zeros, as spreadsheets do. Returns `None` if the text has none or is not a number.
pub fn strip_leading_zeros(text: &str) -> Option<&str> {
    let digits = text.trim_start_matches('0');
    let is_number = text.len() > 1 && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_number && digits.len() < text.len()).then_some(if digits.is_empty() { "0" } else { digits })
}

/// Pads a number with leading zeros to `digits` digits, as banks print their numbers. Returns `None` if the
/// text is already that long or is not a number.
pub fn pad_with_zeros(text: &str, digits: usize) -> Option<String> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    (is_number && text.len() < digits).then(|| format!("{text:0>digits$}"))
}

/// Detects a long number that a spreadsheet has rounded to scientific notation, such as `2.02603E+15`. A
/// million different numbers round to the same text.
pub fn is_scientific_notation(text: &str) -> bool {
    let Some((digits, exponent)) = text.split_once(['E', 'e']) else { return false };
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    exponent.strip_prefix('+').is_some_and(is_number) && is_number(&digits.replace(['.', ','], ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leading_zeros_are_stripped_and_padded() {
        assert_eq!(
            (strip_leading_zeros("0001"), strip_leading_zeros("000"), strip_leading_zeros("1")),
            (Some("1"), Some("0"), None)
        );
        assert_eq!(
            (strip_leading_zeros("00a"), strip_leading_zeros("0"), strip_leading_zeros("0,5")),
            (None, None, None)
        );
        assert_eq!(
            (pad_with_zeros("17", 4).as_deref(), pad_with_zeros("17", 2), pad_with_zeros("x", 4)),
            (Some("0017"), None, None)
        );
    }

    #[test]
    fn scientific_notation_is_detected() {
        for text in ["2.02603E+15", "6,2E+18", "1e+5"] {
            assert!(is_scientific_notation(text), "{text}");
        }
        for text in ["2.02603", "E+15", "1E5", "DE+15", "1E+x"] {
            assert!(!is_scientific_notation(text), "{text}");
        }
    }

    #[test]
    fn formatted_integers_are_recognized() {
        for (text, digits, format) in [
            ("4711.0", "4711", IntegerFormat::WithDecimals),
            ("4711,00", "4711", IntegerFormat::WithDecimals),
            ("4,711", "4711", IntegerFormat::WithThousandsSeparator(',')),
            ("1.004.711", "1004711", IntegerFormat::WithThousandsSeparator('.')),
            ("1\u{202f}004", "1004", IntegerFormat::WithThousandsSeparator('\u{202f}')),
        ] {
            assert_eq!(parse_formatted_integer(text), Some((digits.into(), format)), "{text}");
        }
        for text in
            ["4711", "", ".0", "12.34.56.789", "1,00,000", "4711.5", "0.125", "a.0", "DE89 3704", "1.004,711"]
        {
            assert_eq!(parse_formatted_integer(text), None, "{text}");
        }
    }
}
