//! Which decimal sign a file has, told from all its amounts.

use super::affix::{Affixes, converted};
use super::number::ParsedNumber;

/// The signs of a file's amounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Separators {
    /// Before the decimals.
    pub decimal: char,
    /// Between thousands: the other of point and comma.
    pub thousands: char,
}

impl Separators {
    /// The signs of a file with this decimal sign.
    pub const fn of(decimal: char) -> Self {
        Self { decimal, thousands: if decimal == ',' { '.' } else { ',' } }
    }
}

impl Separators {
    /// A number that a file with these signs has, with a point and nothing between thousands; `None` where it is written otherwise.
    pub fn normalize(self, text: &str) -> Option<String> {
        let text = converted(text);
        let (integer_part, fraction) = text.trim().split_once(self.decimal).unwrap_or((text.trim(), ""));
        let digits = integer_part.trim_start_matches(['-', '+']);
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        // Also a space, of whatever width.
        let thousands = digits.chars().find(|character| character.is_whitespace()).unwrap_or(self.thousands);
        let mut groups = digits.split(thousands);
        let leading_group = groups.next().unwrap_or_default();
        let is_grouped = !digits.contains(thousands)
            || (1..=3).contains(&leading_group.len()) && groups.all(|group| group.len() == 3 && is_digits(group));
        let is_number =
            is_grouped && is_digits(leading_group) && is_digits(fraction) && !(digits.is_empty() && fraction.is_empty());
        let point = if fraction.is_empty() { "" } else { "." };
        is_number.then(|| format!("{}{point}{fraction}", integer_part.replace(thousands, "")))
    }
}

/// What the amounts of a file have shown so far: `12,50` tells that `1.250` beside it is more than a thousand.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SeparatorDetector {
    point: Option<String>,
    comma: Option<String>,
}

impl SeparatorDetector {
    /// Takes an amount in; what is none, and what may be read either way, tells nothing.
    pub fn observe(&mut self, text: &str) {
        if self.point.is_some() && self.comma.is_some() {
            return;
        }
        let narrow = converted(text);
        let Ok(affixes) = Affixes::of(&narrow) else { return };
        let Ok(number) = ParsedNumber::of(affixes.number) else { return };
        let example = match number.infer_decimal_separator() {
            Some('.') => &mut self.point,
            Some(',') => &mut self.comma,
            Some(_) | None => return,
        };
        if example.is_none() {
            *example = Some(text.trim().to_owned());
        }
    }

    /// The signs that all amounts agree on; `None` where none has told any.
    ///
    /// # Errors
    /// Where some have a decimal point and others a decimal comma: one of each.
    pub fn separators(&self) -> Result<Option<Separators>, [&str; 2]> {
        match (&self.point, &self.comma) {
            (None, None) => Ok(None),
            (Some(_), None) => Ok(Some(Separators::of('.'))),
            (None, Some(_)) => Ok(Some(Separators::of(','))),
            (Some(point), Some(comma)) => Err([point, comma]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn detector(texts: &[&str]) -> SeparatorDetector {
        let mut detector = SeparatorDetector::default();
        for text in texts {
            detector.observe(text);
        }
        detector
    }

    #[test]
    fn numbers_are_normalized() {
        let (point, comma) = (Separators::of('.'), Separators::of(','));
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
            assert_eq!(separators.normalize(text).as_deref(), plain, "{text}");
        }
    }

    #[test]
    fn separators_are_inferred_from_unambiguous_amounts() {
        assert_eq!(detector(&["1.250", "5", "-12,50"]).separators(), Ok(Some(Separators::of(','))));
        assert_eq!(detector(&["1.250", "", "total", "1,234,567"]).separators(), Ok(Some(Separators::of('.'))));
        assert_eq!(detector(&["1.234.567"]).separators(), Ok(Some(Separators::of(','))));
        assert_eq!(detector(&["1.250", "5"]).separators(), Ok(None));
        assert_eq!(detector(&["1,50 EUR", "(2.75)"]).separators(), Err(["(2.75)", "1,50 EUR"]));
    }
}
