//! Parses the digits of an amount and decides which separators group thousands and which one marks the
//! decimals.

use super::{AMOUNT_MINOR_UNITS_MAX, AmountErrorKind, AmountFormat, SeparatorName};

/// The digits and separators of an amount, without sign and currency.
#[derive(Debug)]
pub(super) struct ParsedNumber<'t> {
    text: &'t str,
    /// Each separator, with the number of digits between it and the next one.
    separators: Vec<(char, usize)>,
    /// The number of digits before the first separator.
    leading_digits: usize,
}

/// Classifies a separator, normalising all kinds of spaces and apostrophes.
fn normalize_separator(character: char) -> Option<char> {
    match character {
        '.' | ',' => Some(character),
        ' ' | '\u{a0}' | '\u{202f}' | '\u{2009}' | '\u{2007}' | '\u{2008}' | '\u{3000}' => Some(' '),
        '\'' | '\u{2019}' | '\u{2018}' | '\u{2bc}' | '\u{b4}' | '`' => Some('\''),
        _ => None,
    }
}

impl<'t> ParsedNumber<'t> {
    pub(super) fn parse(text: &'t str) -> Result<Self, AmountErrorKind> {
        let mut number = Self { text, separators: Vec::new(), leading_digits: 0 };
        for character in text.chars() {
            if character.is_ascii_digit() {
                *number.separators.last_mut().map_or(&mut number.leading_digits, |(_, digits)| digits) += 1;
            } else {
                let separator = normalize_separator(character).ok_or(if is_scientific(text) {
                    AmountErrorKind::ScientificNotation
                } else {
                    AmountErrorKind::NotANumber
                })?;
                number.separators.push((separator, 0));
            }
        }
        // Digits may be omitted on only one side: `.75`, `5.`
        let is_bare = |(index, (separator, digits)): (usize, &(char, usize))| {
            *digits == 0 && (index + 1 < number.separators.len() || !matches!(separator, '.' | ','))
        };
        let digits: usize =
            number.leading_digits + number.separators.iter().map(|(_, digits)| digits).sum::<usize>();
        let begins_bare =
            number.leading_digits == 0 && (number.separators.len() > 1 || text.starts_with([' ', '\'']));
        if digits == 0 || begins_bare || number.separators.iter().enumerate().any(is_bare) {
            return Err(AmountErrorKind::NotANumber);
        }
        Ok(number)
    }

    /// Infers the decimal separator from the text. It is present in `1,50` and implied in `1.234.567`.
    pub(super) fn infer_decimal_separator(&self) -> Option<char> {
        let (last, digits) = self.separators.last().copied().filter(|(last, _)| matches!(last, '.' | ','))?;
        let is_repeated = self.separators.iter().filter(|(separator, _)| *separator == last).count() > 1;
        match is_repeated {
            true => Some(if last == '.' { ',' } else { '.' }),
            false if self.separators.len() == 1 && digits == 3 && self.has_valid_leading_group() => None,
            false => Some(last),
        }
    }

    /// Returns whether the leading digits can be a thousands group: one to three digits without a leading
    /// zero.
    fn has_valid_leading_group(&self) -> bool {
        (1..=3).contains(&self.leading_digits) && !self.text.starts_with('0')
    }

    pub(super) fn to_minor_units(&self, format: &AmountFormat) -> Result<i128, AmountErrorKind> {
        let decimal = self.decimal_separator(format)?;
        let (groups, decimals) = match (decimal, self.separators.split_last()) {
            (Some(decimal), Some(((last, digits), before))) if *last == decimal => (before, *digits),
            _ => (&self.separators[..], 0),
        };
        if let Some(decimal) =
            decimal.filter(|decimal| groups.iter().any(|(separator, _)| separator == decimal))
        {
            return Err(AmountErrorKind::MisplacedDecimalSeparator(SeparatorName(decimal)));
        }
        self.check_digit_grouping(groups)?;
        self.digits_to_minor_units(decimals, format.decimal_places)
    }

    /// Returns the configured or inferred decimal separator, or an error if the text is ambiguous.
    fn decimal_separator(&self, format: &AmountFormat) -> Result<Option<char>, AmountErrorKind> {
        let [(separator @ ('.' | ','), 3)] = self.separators[..] else {
            return Ok(format.decimal_separator.or_else(|| {
                self.infer_decimal_separator()
                    .filter(|inferred| Some(*inferred) != format.thousands_separator)
            }));
        };
        // A single separator followed by three digits: `1.250`.
        let has_no_decimals = format.decimal_places == 0 && format.decimal_separator != Some(separator);
        if format.thousands_separator == Some(separator)
            || (has_no_decimals && self.has_valid_leading_group())
        {
            return Ok(None);
        }
        let is_decimal = format.decimal_separator == Some(separator) && format.decimal_places >= 3;
        if is_decimal || !self.has_valid_leading_group() {
            return Ok(Some(format.decimal_separator.unwrap_or(separator)));
        }
        Err(AmountErrorKind::AmbiguousSeparator(SeparatorName(separator)))
    }

    /// Checks for groups of three digits, or Indian-style groups of two before the last.
    fn check_digit_grouping(&self, groups: &[(char, usize)]) -> Result<(), AmountErrorKind> {
        let Some(((separator, last), before)) = groups.split_last() else { return Ok(()) };
        let is_uniform = before.iter().all(|(other, _)| other == separator);
        let in_threes = before.iter().all(|(_, digits)| *digits == 3);
        let in_twos = self.leading_digits <= 2 && before.iter().all(|(_, digits)| *digits == 2);
        if is_uniform && *last == 3 && self.has_valid_leading_group() && (in_threes || in_twos) {
            return Ok(());
        }
        Err(AmountErrorKind::InvalidDigitGrouping(SeparatorName(*separator)))
    }

    /// Converts the digits to minor units. The last `written` digits are decimal places.
    fn digits_to_minor_units(&self, written: usize, decimals: u8) -> Result<i128, AmountErrorKind> {
        let decimals = usize::from(decimals);
        let digits = self.text.bytes().filter(u8::is_ascii_digit);
        let count = self.leading_digits + self.separators.iter().map(|(_, digits)| digits).sum::<usize>();
        let surplus = written.saturating_sub(decimals);
        let mut minor = 0_i128;
        let mut push = |digit: u8| {
            minor = minor * 10 + i128::from(digit);
            if minor > AMOUNT_MINOR_UNITS_MAX { Err(AmountErrorKind::TooLarge) } else { Ok(()) }
        };
        for (index, digit) in digits.enumerate() {
            if index < count - surplus {
                push(digit - b'0')?;
            } else if digit != b'0' {
                return Err(AmountErrorKind::TooManyDecimals);
            }
        }
        for _ in written..decimals {
            push(0)?;
        }
        Ok(minor)
    }
}

/// Detects scientific notation such as `1.23E+05`, which spreadsheets use for long numbers.
fn is_scientific(text: &str) -> bool {
    let parts = text.split_once(['e', 'E']);
    let is_number = |text: &str| {
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte))
    };
    parts.is_some_and(|(digits, exponent)| {
        is_number(digits) && is_number(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))
    })
}
