//! Infers a file's decimal separator from all of its amounts.

use super::affix::{AmountParts, to_half_width};
use super::number::ParsedNumber;

/// The separators used by a file's amounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Separators {
    /// The decimal separator.
    pub decimal: char,
    /// The thousands separator: whichever of point and comma is not the decimal separator.
    pub thousands: char,
}

impl Separators {
    /// Returns the separators of a file with this decimal separator.
    pub const fn from_decimal_separator(decimal: char) -> Self {
        Self { decimal, thousands: if decimal == ',' { '.' } else { ',' } }
    }
}

impl Separators {
    /// Normalises a number to a decimal point and no thousands separators. Returns `None` if it does not use
    /// these separators.
    pub fn normalize_number(self, text: &str) -> Option<String> {
        let text = to_half_width(text);
        let (integer_part, fraction) = text.trim().split_once(self.decimal).unwrap_or((text.trim(), ""));
        let digits = integer_part.trim_start_matches(['-', '+']);
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        // A space of any width is also accepted as a thousands separator.
        let thousands = digits.chars().find(|character| character.is_whitespace()).unwrap_or(self.thousands);
        let mut groups = digits.split(thousands);
        let leading_group = groups.next().unwrap_or_default();
        let is_grouped = !digits.contains(thousands)
            || (1..=3).contains(&leading_group.len())
                && groups.all(|group| group.len() == 3 && is_digits(group));
        let is_number = is_grouped
            && is_digits(leading_group)
            && is_digits(fraction)
            && !(digits.is_empty() && fraction.is_empty());
        let point = if fraction.is_empty() { "" } else { "." };
        is_number.then(|| format!("{}{point}{fraction}", integer_part.replace(thousands, "")))
    }
}

/// Collects evidence about a file's separators. For example, `12,50` shows that `1.250` in the same file is
/// more than a thousand.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SeparatorDetector {
    decimal_point_example: Option<String>,
    decimal_comma_example: Option<String>,
}

impl SeparatorDetector {
    /// Examines one amount. Invalid and ambiguous values are ignored.
    pub fn observe(&mut self, text: &str) {
        if self.decimal_point_example.is_some() && self.decimal_comma_example.is_some() {
            return;
        }
        let narrow = to_half_width(text);
        let Ok(affixes) = AmountParts::parse(&narrow) else { return };
        let Ok(number) = ParsedNumber::parse(affixes.number) else { return };
        let example = match number.infer_decimal_separator() {
            Some('.') => &mut self.decimal_point_example,
            Some(',') => &mut self.decimal_comma_example,
            Some(_) | None => return,
        };
        if example.is_none() {
            *example = Some(text.trim().to_owned());
        }
    }

    /// Returns the separators that all amounts agree on, or `None` if no amount revealed them.
    ///
    /// # Errors
    /// Returns one example of each if some amounts use a decimal point and others a decimal comma.
    pub fn separators(&self) -> Result<Option<Separators>, [&str; 2]> {
        match (&self.decimal_point_example, &self.decimal_comma_example) {
            (None, None) => Ok(None),
            (Some(_), None) => Ok(Some(Separators::from_decimal_separator('.'))),
            (None, Some(_)) => Ok(Some(Separators::from_decimal_separator(','))),
            (Some(point), Some(comma)) => Err([point, comma]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn detector_from_samples(texts: &[&str]) -> SeparatorDetector {
        let mut detector = SeparatorDetector::default();
        for text in texts {
            detector.observe(text);
        }
        detector
    }

    #[test]
    fn numbers_are_normalized() {
        let (point, comma) =
            (Separators::from_decimal_separator('.'), Separators::from_decimal_separator(','));
        for (separators, text, plain) in [
            (comma, "1.234,5", Some("1234.5")),
            (comma, "-0,75", Some("-0.75")),
            (point, "35,844.0", Some("35844.0")),
            (point, "12", Some("12")),
            (comma, "96\u{a0}396,0", Some("96396.0")),
            (point, "12 5", None),
            (comma, "1.23", None),
            (point, "own", None),
            (point, "", None),
            (comma, "1E5", None),
        ] {
            assert_eq!(separators.normalize_number(text).as_deref(), plain, "{text}");
        }
    }

    #[test]
    fn separators_are_inferred_from_unambiguous_amounts() {
        assert_eq!(
            detector_from_samples(&["1.250", "5", "-12,50"]).separators(),
            Ok(Some(Separators::from_decimal_separator(',')))
        );
        assert_eq!(
            detector_from_samples(&["1.250", "", "total", "1,234,567"]).separators(),
            Ok(Some(Separators::from_decimal_separator('.')))
        );
        assert_eq!(
            detector_from_samples(&["1.234.567"]).separators(),
            Ok(Some(Separators::from_decimal_separator(',')))
        );
        assert_eq!(detector_from_samples(&["1.250", "5"]).separators(), Ok(None));
        assert_eq!(detector_from_samples(&["1,50 EUR", "(2.75)"]).separators(), Err(["(2.75)", "1,50 EUR"]));
    }
}
