//! Which decimal sign a file has, told from all its amounts.

use super::affix::{Affixes, narrow};
use super::figure::WrittenFigure;

/// The signs of a file's amounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Signs {
    /// Before the decimals.
    pub decimal: char,
    /// Between thousands: the other of point and comma.
    pub thousands: char,
}

impl Signs {
    /// The signs of a file with this decimal sign.
    pub const fn of(decimal: char) -> Self {
        Self { decimal, thousands: if decimal == ',' { '.' } else { ',' } }
    }
}

impl Signs {
    /// A number that a file with these signs has, with a point and nothing between thousands; `None` where it is written otherwise.
    pub fn plain(self, text: &str) -> Option<String> {
        let text = narrow(text);
        let (whole, part) = text.trim().split_once(self.decimal).unwrap_or((text.trim(), ""));
        let digits = whole.trim_start_matches(['-', '+']);
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        // Also a space, of whatever width.
        let thousands = digits.chars().find(|sign| sign.is_whitespace()).unwrap_or(self.thousands);
        let mut groups = digits.split(thousands);
        let head = groups.next().unwrap_or_default();
        let is_grouped = !digits.contains(thousands)
            || (1..=3).contains(&head.len()) && groups.all(|group| group.len() == 3 && is_digits(group));
        let is_number =
            is_grouped && is_digits(head) && is_digits(part) && !(digits.is_empty() && part.is_empty());
        let point = if part.is_empty() { "" } else { "." };
        is_number.then(|| format!("{}{point}{part}", whole.replace(thousands, "")))
    }
}

/// What the amounts of a file have shown so far: `12,50` tells that `1.250` beside it is more than a thousand.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct SignsSeen {
    point: Option<String>,
    comma: Option<String>,
}

impl SignsSeen {
    /// Takes an amount in; what is none, and what may be read either way, tells nothing.
    pub fn look(&mut self, text: &str) {
        if self.point.is_some() && self.comma.is_some() {
            return;
        }
        let narrow = narrow(text);
        let Ok(affixes) = Affixes::of(&narrow) else { return };
        let Ok(figure) = WrittenFigure::of(affixes.figure) else { return };
        let seen = match figure.decimal_seen() {
            Some('.') => &mut self.point,
            Some(',') => &mut self.comma,
            Some(_) | None => return,
        };
        if seen.is_none() {
            *seen = Some(text.trim().to_owned());
        }
    }

    /// The signs that all amounts agree on; `None` where none has told any.
    ///
    /// # Errors
    /// Where some have a decimal point and others a decimal comma: one of each.
    pub fn signs(&self) -> Result<Option<Signs>, [&str; 2]> {
        match (&self.point, &self.comma) {
            (None, None) => Ok(None),
            (Some(_), None) => Ok(Some(Signs::of('.'))),
            (None, Some(_)) => Ok(Some(Signs::of(','))),
            (Some(point), Some(comma)) => Err([point, comma]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(texts: &[&str]) -> SignsSeen {
        let mut seen = SignsSeen::default();
        for text in texts {
            seen.look(text);
        }
        seen
    }

    #[test]
    fn numbers_are_written_plainly() {
        let (point, comma) = (Signs::of('.'), Signs::of(','));
        for (signs, text, plain) in [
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
            assert_eq!(signs.plain(text).as_deref(), plain, "{text}");
        }
    }

    #[test]
    fn the_plain_amounts_of_a_file_tell_its_signs() {
        assert_eq!(seen(&["1.250", "5", "-12,50"]).signs(), Ok(Some(Signs::of(','))));
        assert_eq!(seen(&["1.250", "", "total", "1,234,567"]).signs(), Ok(Some(Signs::of('.'))));
        assert_eq!(seen(&["1.234.567"]).signs(), Ok(Some(Signs::of(','))));
        assert_eq!(seen(&["1.250", "5"]).signs(), Ok(None));
        assert_eq!(seen(&["1,50 EUR", "(2.75)"]).signs(), Err(["(2.75)", "1,50 EUR"]));
    }
}
