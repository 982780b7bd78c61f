//! Parses amounts as written by banks, users and spreadsheets into integer minor units: `1 234,50`, `-0.10`,
//! `12.00-`, `(7.25)`, `CHF 1'234.50`, `１，２３４．５０元`.
//!
//! **Invariants.** Nothing is rounded. Ambiguous text is rejected even if one interpretation is more likely:
//! `1.250` means 1.25 in some locales and 1,250 in others.

mod affix;
mod number;
mod separators;

pub use separators::{SeparatorDetector, Separators};

use affix::AmountParts;
use number::ParsedNumber;

/// The largest amount, chosen so that the sum over the maximum number of rows in a file fits in an `i128`.
const AMOUNT_MINOR_UNITS_MAX: i128 = 10_i128.pow(27);

/// The format of the amounts in a column.
///
/// | text | settings | minor units of a currency with two decimals |
/// |---|---|---|
/// | `1,234.50` | none | 123450 |
/// | `1.250` | none, or `decimal: Some('.')` | rejected: the point may be a thousands separator |
/// | `1.250` | `decimal: Some(','), thousands: Some('.')` | 125000 |
/// | `1234.56` | `thousands: Some('.')` | rejected: a thousands point must be followed by three digits |
/// | `12.3400` | none | 1234 |
/// | `12.345` | none | rejected |
/// | `7.25 DR` | `marks: true` | -725 |
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AmountFormat {
    /// The currency's number of decimal places.
    pub decimal_places: u8,
    /// The decimal separator, `.` or `,`; `None` to infer it from each value.
    pub decimal_separator: Option<char>,
    /// The thousands separator. Spaces and apostrophes are always accepted, as is a point or comma that is
    /// unambiguous.
    pub thousands_separator: Option<char>,
    /// Whether a trailing `CR` or `DR` gives the sign, with credit positive. If `false`, such amounts are
    /// rejected.
    pub allows_cr_dr_suffix: bool,
    /// The ISO 4217 alphabetic code of the currency. An amount in another currency is rejected. `None`
    /// accepts any currency.
    pub currency: Option<&'static str>,
}

impl AmountFormat {
    /// Creates a format with this many decimal places and no other settings.
    pub const fn with_decimals(decimal_places: u8) -> Self {
        Self {
            decimal_places,
            decimal_separator: None,
            thousands_separator: None,
            allows_cr_dr_suffix: false,
            currency: None,
        }
    }

    /// Parses an amount into minor units. It is negative if it has a leading or trailing minus, is in
    /// parentheses, or is marked as a debit.
    ///
    /// # Errors
    /// Returns an error if the text is not an amount, is ambiguous, or cannot be represented exactly.
    pub fn read(&self, text: &str) -> Result<i128, AmountError> {
        self.parse_minor_units(text).map_err(|kind| AmountError { text: excerpt(text), kind })
    }

    fn parse_minor_units(&self, text: &str) -> Result<i128, AmountErrorKind> {
        let narrow = affix::to_half_width(text);
        let affixes = AmountParts::parse(&narrow)?;
        if affixes.cr_dr_suffix.is_some() && !self.allows_cr_dr_suffix {
            return Err(AmountErrorKind::UnexpectedCrDrSuffix);
        }
        if self.currency.is_some_and(|currency| !affixes.matches_currency(currency)) {
            return Err(AmountErrorKind::OtherCurrency);
        }
        let minor = ParsedNumber::parse(affixes.number)?.to_minor_units(self)?;
        Ok(if affixes.is_negative()? { -minor } else { minor })
    }

    /// Formats minor units with the configured thousands separator.
    pub fn format_with_thousands_separator(&self, minor: i128) -> String {
        let plain = self.write(minor);
        let Some(thousands) = self.thousands_separator else { return plain };
        let decimals = if self.decimal_places > 0 { usize::from(self.decimal_places) + 1 } else { 0 };
        let (integer_part, fraction) = plain.split_at(plain.len() - decimals);
        let digits = integer_part.trim_start_matches('-').len();
        let mut out = String::with_capacity(plain.len() + digits / 3);
        for (index, character) in integer_part.chars().enumerate() {
            let remaining = integer_part.len() - index;
            if character != '-' && remaining < digits && remaining.is_multiple_of(3) {
                out.push(thousands);
            }
            out.push(character);
        }
        out + fraction
    }

    /// Formats minor units without thousands separators. The decimal separator defaults to a point.
    pub fn write(&self, minor: i128) -> String {
        let sign = if minor < 0 { "-" } else { "" };
        let decimals = usize::from(self.decimal_places);
        let digits = format!("{:0>width$}", minor.unsigned_abs(), width = decimals + 1);
        let (integer_part, fraction) = digits.split_at(digits.len() - decimals);
        let decimal =
            if decimals > 0 { self.decimal_separator.unwrap_or('.').to_string() } else { String::new() };
        format!("{sign}{integer_part}{decimal}{fraction}")
    }
}

/// An invalid or ambiguous amount.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid amount '{text}': {kind}")]
pub struct AmountError {
    /// The input, truncated if it is long.
    pub text: String,
    /// The kind of error.
    pub kind: AmountErrorKind,
}

impl AmountError {
    /// Returns a suggested fix, as a sentence without a final period.
    pub fn help(&self) -> &'static str {
        self.kind.help()
    }
}

/// The reason why an amount could not be parsed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AmountErrorKind {
    /// The text is empty or only whitespace.
    #[error("it is empty")]
    Empty,
    /// The text contains something that is not valid in an amount.
    #[error("it is not a number")]
    NotANumber,
    /// Scientific notation such as `1.23E+05`: a spreadsheet has dropped digits.
    #[error("a spreadsheet has rounded it to scientific notation")]
    ScientificNotation,
    /// More than one sign, or a sign in the middle.
    #[error("it has more than one sign")]
    MultipleSigns,
    /// The amount has a `CR` or `DR` marker, but markers are not enabled.
    #[error("it has a CR or DR marker, but markers are not enabled")]
    UnexpectedCrDrSuffix,
    /// The amount specifies a different currency.
    #[error("it is in another currency")]
    OtherCurrency,
    /// A thousands separator is not followed by three digits.
    #[error("a thousands {0} must be followed by three digits")]
    InvalidDigitGrouping(SeparatorName),
    /// The decimal separator occurs twice, or before a thousands separator.
    #[error("it has a misplaced decimal {0}")]
    MisplacedDecimalSeparator(SeparatorName),
    /// The separator could be either a thousands or a decimal separator.
    // Payment files' parse caches store this message and its help, and a compatibility test pins their bytes.
    #[error("the {0} may stand before thousands or before decimals")]
    AmbiguousSeparator(SeparatorName),
    /// The amount has non-zero digits beyond the currency's decimal places.
    // This message and its help are stored in payment files' parse caches, whose bytes `compat/formats.txt` pins.
    #[error("it has more decimals than its currency, and nothing is rounded")]
    TooManyDecimals,
    /// The amount exceeds 10^27 minor units.
    #[error("it is too large")]
    TooLarge,
}

impl AmountErrorKind {
    /// Returns a suggested fix, as a sentence without a final period.
    pub fn help(self) -> &'static str {
        match self {
            Self::Empty | Self::NotANumber => "write a number such as 1234.50",
            Self::ScientificNotation => {
                "format the column as a number in the spreadsheet and save the file again"
            }
            Self::MultipleSigns => "write a single minus sign before the number",
            Self::UnexpectedCrDrSuffix => "enable CR and DR markers, or remove them",
            Self::OtherCurrency => "assign the rows of each currency to their own ledger",
            Self::InvalidDigitGrouping(_) | Self::MisplacedDecimalSeparator(_) => {
                "specify the decimal and thousands separators that the file actually uses"
            }
            Self::AmbiguousSeparator(_) => {
                "state both the decimal and the thousands sign, or write the amount with as many \
                 decimals as the currency has"
            }
            Self::TooManyDecimals => "write the amount with as many decimals as the currency has",
            Self::TooLarge => "check the column",
        }
    }
}

/// A decimal or thousands separator that is displayed by name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SeparatorName(char);

impl std::fmt::Display for SeparatorName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self.0 {
            '.' => "point",
            ',' => "comma",
            ' ' => "space",
            '\'' => "apostrophe",
            _ => "sign",
        })
    }
}

/// Truncates input for use in an error message.
fn excerpt(text: &str) -> String {
    let mut excerpt: String = text.trim().chars().take(40).collect();
    if text.trim().chars().nth(40).is_some() {
        excerpt.push_str("...");
    }
    excerpt
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const INFERRED_FORMAT: AmountFormat = AmountFormat::with_decimals(2);
    const DECIMAL_POINT_FORMAT: AmountFormat =
        AmountFormat { decimal_separator: Some('.'), ..INFERRED_FORMAT };
    const DECIMAL_COMMA_FORMAT: AmountFormat =
        AmountFormat { decimal_separator: Some(','), thousands_separator: Some('.'), ..INFERRED_FORMAT };
    const THREE_DECIMALS: AmountFormat = AmountFormat {
        decimal_places: 3,
        decimal_separator: Some(','),
        thousands_separator: Some(' '),
        ..INFERRED_FORMAT
    };
    const NO_DECIMALS: AmountFormat = AmountFormat::with_decimals(0);

    #[test]
    fn amounts_are_read_exactly() {
        for (format, text, minor) in [
            (DECIMAL_POINT_FORMAT, "700.00", 70_000),
            (DECIMAL_POINT_FORMAT, " 0.1 ", 10),
            (DECIMAL_POINT_FORMAT, "-0.10", -10),
            (DECIMAL_POINT_FORMAT, "5", 500),
            (DECIMAL_POINT_FORMAT, "+5.", 500),
            (DECIMAL_POINT_FORMAT, "-.75", -75),
            (DECIMAL_POINT_FORMAT, "1.2300", 123),
            (DECIMAL_POINT_FORMAT, "0.500", 50),
            (DECIMAL_POINT_FORMAT, "1234.500", 123_450),
            (DECIMAL_POINT_FORMAT, "1,234.50", 123_450),
            (DECIMAL_POINT_FORMAT, "1,234,567", 123_456_700),
            (DECIMAL_POINT_FORMAT, "12,34,567.80", 123_456_780),
            (DECIMAL_COMMA_FORMAT, "1.234.567,89", 123_456_789),
            (DECIMAL_COMMA_FORMAT, "1.250", 125_000),
            (DECIMAL_COMMA_FORMAT, "1.250,000", 125_000),
            (DECIMAL_COMMA_FORMAT, "12,5-", -1_250),
            (DECIMAL_COMMA_FORMAT, "(7,25)", -725),
            (DECIMAL_COMMA_FORMAT, "1 234,56", 123_456),
            (THREE_DECIMALS, "1 234\u{a0}567,8", 1_234_567_800),
            (THREE_DECIMALS, "1\u{202f}234,5", 1_234_500),
            (THREE_DECIMALS, "\u{2212}1", -1_000),
            (THREE_DECIMALS, "1,250", 1_250),
            (INFERRED_FORMAT, "1.234,56", 123_456),
            (INFERRED_FORMAT, "1,234.56", 123_456),
            (INFERRED_FORMAT, "12,5", 1_250),
            (INFERRED_FORMAT, "12.5", 1_250),
            (INFERRED_FORMAT, "1.234.567", 123_456_700),
            (INFERRED_FORMAT, "1'234.50", 123_450),
            (INFERRED_FORMAT, "1\u{2019}234.50", 123_450),
            (INFERRED_FORMAT, "1 234.500", 123_450),
            (NO_DECIMALS, "1,234", 1_234),
            (NO_DECIMALS, "1234.00", 1_234),
        ] {
            assert_eq!(format.read(text), Ok(minor), "{text}");
        }
    }

    #[test]
    fn formatting_uses_the_configured_thousands_separator() {
        for (minor, text) in
            [(-123_450, "-1.234,50"), (99_999, "999,99"), (-99_999, "-999,99"), (123_456_789, "1.234.567,89")]
        {
            assert_eq!(DECIMAL_COMMA_FORMAT.format_with_thousands_separator(minor), text);
        }
        assert_eq!(
            (
                DECIMAL_POINT_FORMAT.format_with_thousands_separator(123_450),
                NO_DECIMALS.format_with_thousands_separator(-1_234)
            ),
            ("1234.50".into(), "-1234".into())
        );
    }

    #[test]
    fn signs_and_currencies_parse_in_common_positions() {
        for text in [
            "-$1,234.50",
            "$-1,234.50",
            "($1,234.50)",
            "$(1,234.50)",
            "- 1234.50 USD",
            "USD -1234.50",
            "1234.50- USD",
            "1234.50 USD-",
            "US$ -1234.50",
            "\u{2013}1234.50",
            "－１，２３４．５０",
            "1234.50-",
        ] {
            let dollars = AmountFormat { currency: Some("USD"), ..INFERRED_FORMAT };
            assert_eq!(dollars.read(text), Ok(-123_450), "{text}");
        }
        for text in ["12.50元", "￥12.50", "¥ 12.50", "CNY12.50", "12.50 cny", "RMB 12.50", "+12.50"] {
            let yuan = AmountFormat { currency: Some("CNY"), ..INFERRED_FORMAT };
            assert_eq!(yuan.read(text), Ok(1_250), "{text}");
        }
        for text in ["€ 5", "5 EUR", "5 kr", "5 £"] {
            let dollars = AmountFormat { currency: Some("USD"), ..INFERRED_FORMAT };
            assert_eq!(
                dollars.read(text).map_err(|error| error.kind),
                Err(AmountErrorKind::OtherCurrency),
                "{text}"
            );
        }
        let marked = AmountFormat { allows_cr_dr_suffix: true, ..INFERRED_FORMAT };
        for (text, minor) in [
            ("7.25 DR", -725),
            ("7.25Cr", 725),
            ("7.25 CR.", 725),
            ("7.25 D", -725),
            ("-7.25 DR", -725),
            ("7,25 S", -725),
            ("7,25 H", 725),
        ] {
            assert_eq!(marked.read(text), Ok(minor), "{text}");
            assert_eq!(
                INFERRED_FORMAT.read(text).map_err(|error| error.kind),
                Err(AmountErrorKind::UnexpectedCrDrSuffix)
            );
        }
        assert_eq!(marked.read("-7.25 CR").map_err(|error| error.kind), Err(AmountErrorKind::MultipleSigns));
    }

    #[test]
    fn ambiguous_and_invalid_amounts_are_rejected() {
        use AmountErrorKind::{
            AmbiguousSeparator, Empty, InvalidDigitGrouping, MisplacedDecimalSeparator, MultipleSigns,
            NotANumber, ScientificNotation, TooManyDecimals,
        };
        let (point, comma) = (SeparatorName('.'), SeparatorName(','));
        for (format, text, kind) in [
            (DECIMAL_COMMA_FORMAT, "1234.56", InvalidDigitGrouping(point)),
            (DECIMAL_COMMA_FORMAT, "1.23", InvalidDigitGrouping(point)),
            (DECIMAL_COMMA_FORMAT, "0.123", InvalidDigitGrouping(point)),
            (DECIMAL_COMMA_FORMAT, "1,234.56", MisplacedDecimalSeparator(comma)),
            (DECIMAL_COMMA_FORMAT, "1,250", AmbiguousSeparator(comma)),
            (DECIMAL_POINT_FORMAT, "2.000", AmbiguousSeparator(point)),
            (DECIMAL_POINT_FORMAT, "1.250", AmbiguousSeparator(point)),
            (DECIMAL_POINT_FORMAT, "1,250", AmbiguousSeparator(comma)),
            (DECIMAL_POINT_FORMAT, "1,5", InvalidDigitGrouping(comma)),
            (DECIMAL_POINT_FORMAT, "1.2.3", MisplacedDecimalSeparator(point)),
            (DECIMAL_POINT_FORMAT, "1234.501", TooManyDecimals),
            (DECIMAL_POINT_FORMAT, "1,2345.00", InvalidDigitGrouping(comma)),
            (DECIMAL_POINT_FORMAT, "1 00", InvalidDigitGrouping(SeparatorName(' '))),
            (INFERRED_FORMAT, "1.250", AmbiguousSeparator(point)),
            (INFERRED_FORMAT, "1,234", AmbiguousSeparator(comma)),
            (INFERRED_FORMAT, "1,234.567.8", MisplacedDecimalSeparator(comma)),
            (AmountFormat::with_decimals(3), "1.250", AmbiguousSeparator(point)),
            (INFERRED_FORMAT, "", Empty),
            (INFERRED_FORMAT, "-", NotANumber),
            (INFERRED_FORMAT, ".", NotANumber),
            (INFERRED_FORMAT, "12a", NotANumber),
            (INFERRED_FORMAT, "1.5万", NotANumber),
            (INFERRED_FORMAT, "50¢", NotANumber),
            (INFERRED_FORMAT, "10²", NotANumber),
            (INFERRED_FORMAT, "12%", NotANumber),
            (INFERRED_FORMAT, "0x1", NotANumber),
            (INFERRED_FORMAT, "NaN", NotANumber),
            (INFERRED_FORMAT, "1..5", NotANumber),
            (INFERRED_FORMAT, "1-2", NotANumber),
            (INFERRED_FORMAT, "1.23E+05", ScientificNotation),
            (INFERRED_FORMAT, "1e3", ScientificNotation),
            (INFERRED_FORMAT, "--1", MultipleSigns),
            (INFERRED_FORMAT, "-(1)", MultipleSigns),
            (INFERRED_FORMAT, "-1-", MultipleSigns),
        ] {
            assert_eq!(format.read(text).map_err(|error| error.kind), Err(kind), "{text}");
        }
        let digits = "9".repeat(30);
        assert_eq!(INFERRED_FORMAT.read(&digits).unwrap_err().kind, AmountErrorKind::TooLarge);
        assert_eq!(
            DECIMAL_COMMA_FORMAT.read("1234.56").unwrap_err().to_string(),
            "invalid amount '1234.56': a thousands point must be followed by three digits"
        );
    }

    proptest! {
        #[test]
        fn arbitrary_text_never_panics(text in ".{0,40}", decimals in 0_u8..6) {
            let _result = AmountFormat::with_decimals(decimals).read(&text);
        }

        #[test]
        fn amounts_have_at_most_one_interpretation(text in "[-(]?[0-9]{1,4}([.,' ][0-9]{1,4}){0,3}[-)]?") {
            // Text that parses without settings must either parse to the same value or be rejected when
            // separators are configured.
            if let Ok(minor) = INFERRED_FORMAT.read(&text) {
                for format in [DECIMAL_POINT_FORMAT, DECIMAL_COMMA_FORMAT, AmountFormat { thousands_separator: Some(','), ..DECIMAL_POINT_FORMAT }] {
                    if let Ok(other) = format.read(&text) {
                        prop_assert_eq!(other, minor);
                    }
                }
            }
        }

        #[test]
        fn formatted_amounts_round_trip(minor in -10_i128.pow(20)..10_i128.pow(20), decimals in 0_u8..5) {
            for decimal in ['.', ','] {
                let format = AmountFormat { decimal_separator: Some(decimal), ..AmountFormat::with_decimals(decimals) };
                prop_assert_eq!(format.read(&format.write(minor)), Ok(minor));
                let grouped = AmountFormat { thousands_separator: Some(if decimal == '.' { ',' } else { '.' }), ..format };
                prop_assert_eq!(grouped.read(&grouped.format_with_thousands_separator(minor)), Ok(minor));
            }
        }
    }
}
