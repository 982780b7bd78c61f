//! Amounts as banks, people and spreadsheets write them, into whole minor units: `1 234,50`, `-0.10`, `12.00-`,
//! `(7.25)`, `CHF 1'234.50`, `１，２３４．５０元`.
//!
//! **Invariants.** Nothing is rounded. A text with two readings is refused, whichever is the likelier: `1.250` is one
//! and a quarter to some and a thousand and a quarter of one to others.

mod affix;
mod figure;
mod signs;

pub use signs::{Signs, SignsSeen};

use affix::Affixes;
use figure::WrittenFigure;

/// No amount is larger, so that the sum of as many rows as a file can have stays within an `i128`.
const MINOR_MAX: i128 = 10_i128.pow(27);

/// How the amounts of a column are written.
///
/// | text | stated | minor units of a currency with two decimals |
/// |---|---|---|
/// | `1,234.50` | nothing | 123450 |
/// | `1.250` | nothing, or `decimal: Some('.')` | refused: it may be grouped |
/// | `1.250` | `decimal: Some(','), thousands: Some('.')` | 125000 |
/// | `1234.56` | `thousands: Some('.')` | refused: a thousands point must stand before three digits |
/// | `12.3400` | nothing | 1234 |
/// | `12.345` | nothing | refused |
/// | `7.25 DR` | `marks: true` | -725 |
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AmountForm {
    /// How many digits the minor unit of the currency has.
    pub decimals: u8,
    /// What stands before them, `.` or `,`; `None` where each text is to tell it.
    pub decimal: Option<char>,
    /// What stands between thousands. Spaces and apostrophes may do so anyway, and so may a point or a comma that can
    /// be nothing else.
    pub thousands: Option<char>,
    /// Whether `CR` and `DR` behind an amount tell its direction, credit being positive; else they are refused.
    pub marks: bool,
    /// The ISO 4217 letters of the currency: an amount that names another is refused. `None` where any may stand.
    pub currency: Option<&'static str>,
}

impl AmountForm {
    /// A currency with so many decimals, and nothing else stated.
    pub const fn of(decimals: u8) -> Self {
        Self { decimals, decimal: None, thousands: None, marks: false, currency: None }
    }

    /// The amount in minor units: the text is negative where it has a minus before or behind it, stands in
    /// parentheses, or is marked as a debit.
    ///
    /// # Errors
    /// Where the text is no amount, has more than one reading, or cannot be told exactly.
    pub fn read(&self, text: &str) -> Result<i128, AmountFault> {
        self.read_parts(text).map_err(|wrong| AmountFault { text: shown(text), wrong })
    }

    fn read_parts(&self, text: &str) -> Result<i128, AmountWrong> {
        let narrow = affix::narrow(text);
        let affixes = Affixes::of(&narrow)?;
        if affixes.mark.is_some() && !self.marks {
            return Err(AmountWrong::Marked);
        }
        if self.currency.is_some_and(|currency| !affixes.may_be(currency)) {
            return Err(AmountWrong::OtherCurrency);
        }
        let minor = WrittenFigure::of(affixes.figure)?.minor(self)?;
        Ok(if affixes.is_negative()? { -minor } else { minor })
    }

    /// Minor units as this form writes them, with the thousands sign that it states.
    pub fn write_grouped(&self, minor: i128) -> String {
        let plain = self.write(minor);
        let Some(thousands) = self.thousands else { return plain };
        let decimals = if self.decimals > 0 { usize::from(self.decimals) + 1 } else { 0 };
        let (whole, part) = plain.split_at(plain.len() - decimals);
        let digits = whole.trim_start_matches('-').len();
        let mut out = String::with_capacity(plain.len() + digits / 3);
        for (place, letter) in whole.chars().enumerate() {
            let left = whole.len() - place;
            if letter != '-' && left < digits && left.is_multiple_of(3) {
                out.push(thousands);
            }
            out.push(letter);
        }
        out + part
    }

    /// Minor units as this form writes them without thousands signs; with a point where no decimal sign is stated.
    pub fn write(&self, minor: i128) -> String {
        let sign = if minor < 0 { "-" } else { "" };
        let decimals = usize::from(self.decimals);
        let digits = format!("{:0>width$}", minor.unsigned_abs(), width = decimals + 1);
        let (whole, part) = digits.split_at(digits.len() - decimals);
        let decimal = if decimals > 0 { self.decimal.unwrap_or('.').to_string() } else { String::new() };
        format!("{sign}{whole}{decimal}{part}")
    }
}

/// A text that is no amount, or not surely one.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid amount '{text}': {wrong}")]
pub struct AmountFault {
    /// What was read, cut where it is long.
    pub text: String,
    /// What is wrong with it.
    pub wrong: AmountWrong,
}

impl AmountFault {
    /// What to do about it, as a sentence without a full stop.
    pub fn help(&self) -> &'static str {
        self.wrong.help()
    }
}

/// Why a text is no amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AmountWrong {
    /// Nothing but spaces.
    #[error("it is empty")]
    Empty,
    /// Something that no amount has.
    #[error("it is not a number")]
    NotANumber,
    /// `1.23E+05`: a spreadsheet has cut digits off.
    #[error("a spreadsheet has shortened it")]
    Scientific,
    /// More than one sign, or a sign in the middle.
    #[error("it has more than one sign")]
    Signs,
    /// `CR` or `DR` where nobody said that they count.
    #[error("CR or DR stands beside it, and whether they tell the direction is not stated")]
    Marked,
    /// Another currency stands beside it.
    #[error("it is in another currency")]
    OtherCurrency,
    /// A grouping sign that does not stand before three digits.
    #[error("a thousands {0} must stand before three digits")]
    Grouping(SignName),
    /// The decimal sign comes twice, or before a thousands sign.
    #[error("it has a decimal {0} in a place where none can be")]
    DecimalSign(SignName),
    /// Thousands to one reader, decimals to another.
    #[error("the {0} may stand before thousands or before decimals")]
    Doubtful(SignName),
    /// Decimals that the currency does not have, and not only zeros.
    #[error("it has more decimals than its currency, and nothing is rounded")]
    MoreDecimals,
    /// Beyond 10^27 minor units.
    #[error("it is too large")]
    TooLarge,
}

impl AmountWrong {
    /// What to do about it, as a sentence without a full stop.
    pub fn help(self) -> &'static str {
        match self {
            Self::Empty | Self::NotANumber => "write a number such as 1234.50",
            Self::Scientific => "format the column as a number in the spreadsheet and save the file again",
            Self::Signs => "write one minus, before the number",
            Self::Marked => "state that CR and DR count, or take them away",
            Self::OtherCurrency => "give each currency's rows their own ledger",
            Self::Grouping(_) | Self::DecimalSign(_) => {
                "state the decimal and the thousands sign that the file really has"
            }
            Self::Doubtful(_) => {
                "state both the decimal and the thousands sign, or write the amount with as many decimals as the currency has"
            }
            Self::MoreDecimals => "write the amount with as many decimals as the currency has",
            Self::TooLarge => "check the column",
        }
    }
}

/// A decimal or thousands sign, by its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SignName(char);

impl std::fmt::Display for SignName {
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

/// What stands in the file, short enough for a sentence.
fn shown(text: &str) -> String {
    let mut shown: String = text.trim().chars().take(40).collect();
    if text.trim().chars().nth(40).is_some() {
        shown.push_str("...");
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const TOLD: AmountForm = AmountForm::of(2);
    const POINT: AmountForm = AmountForm { decimal: Some('.'), ..TOLD };
    const COMMA: AmountForm = AmountForm { decimal: Some(','), thousands: Some('.'), ..TOLD };
    const THREE: AmountForm = AmountForm { decimals: 3, decimal: Some(','), thousands: Some(' '), ..TOLD };
    const NONE: AmountForm = AmountForm::of(0);

    #[test]
    fn amounts_are_read_exactly() {
        for (form, text, minor) in [
            (POINT, "700.00", 70_000),
            (POINT, " 0.1 ", 10),
            (POINT, "-0.10", -10),
            (POINT, "5", 500),
            (POINT, "+5.", 500),
            (POINT, "-.75", -75),
            (POINT, "1.2300", 123),
            (POINT, "0.500", 50),
            (POINT, "1234.500", 123_450),
            (POINT, "1,234.50", 123_450),
            (POINT, "1,234,567", 123_456_700),
            (POINT, "12,34,567.80", 123_456_780),
            (COMMA, "1.234.567,89", 123_456_789),
            (COMMA, "1.250", 125_000),
            (COMMA, "1.250,000", 125_000),
            (COMMA, "12,5-", -1_250),
            (COMMA, "(7,25)", -725),
            (COMMA, "1 234,56", 123_456),
            (THREE, "1 234\u{a0}567,8", 1_234_567_800),
            (THREE, "1\u{202f}234,5", 1_234_500),
            (THREE, "\u{2212}1", -1_000),
            (THREE, "1,250", 1_250),
            (TOLD, "1.234,56", 123_456),
            (TOLD, "1,234.56", 123_456),
            (TOLD, "12,5", 1_250),
            (TOLD, "12.5", 1_250),
            (TOLD, "1.234.567", 123_456_700),
            (TOLD, "1'234.50", 123_450),
            (TOLD, "1\u{2019}234.50", 123_450),
            (TOLD, "1 234.500", 123_450),
            (NONE, "1,234", 1_234),
            (NONE, "1234.00", 1_234),
        ] {
            assert_eq!(form.read(text), Ok(minor), "{text}");
        }
    }

    #[test]
    fn thousands_are_written_as_stated() {
        for (minor, text) in
            [(-123_450, "-1.234,50"), (99_999, "999,99"), (-99_999, "-999,99"), (123_456_789, "1.234.567,89")]
        {
            assert_eq!(COMMA.write_grouped(minor), text);
        }
        assert_eq!(
            (POINT.write_grouped(123_450), NONE.write_grouped(-1_234)),
            ("1234.50".into(), "-1234".into())
        );
    }

    #[test]
    fn signs_and_currencies_stand_where_people_put_them() {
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
            let dollars = AmountForm { currency: Some("USD"), ..TOLD };
            assert_eq!(dollars.read(text), Ok(-123_450), "{text}");
        }
        for text in ["12.50元", "￥12.50", "¥ 12.50", "CNY12.50", "12.50 cny", "RMB 12.50", "+12.50"] {
            let yuan = AmountForm { currency: Some("CNY"), ..TOLD };
            assert_eq!(yuan.read(text), Ok(1_250), "{text}");
        }
        for text in ["€ 5", "5 EUR", "5 kr", "5 £"] {
            let dollars = AmountForm { currency: Some("USD"), ..TOLD };
            assert_eq!(
                dollars.read(text).map_err(|fault| fault.wrong),
                Err(AmountWrong::OtherCurrency),
                "{text}"
            );
        }
        let marked = AmountForm { marks: true, ..TOLD };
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
            assert_eq!(TOLD.read(text).map_err(|fault| fault.wrong), Err(AmountWrong::Marked));
        }
        assert_eq!(marked.read("-7.25 CR").map_err(|fault| fault.wrong), Err(AmountWrong::Signs));
    }

    #[test]
    fn what_is_doubtful_or_no_amount_is_refused() {
        use AmountWrong::{
            DecimalSign, Doubtful, Empty, Grouping, MoreDecimals, NotANumber, Scientific, Signs,
        };
        let (point, comma) = (SignName('.'), SignName(','));
        for (form, text, wrong) in [
            (COMMA, "1234.56", Grouping(point)),
            (COMMA, "1.23", Grouping(point)),
            (COMMA, "0.123", Grouping(point)),
            (COMMA, "1,234.56", DecimalSign(comma)),
            (COMMA, "1,250", Doubtful(comma)),
            (POINT, "2.000", Doubtful(point)),
            (POINT, "1.250", Doubtful(point)),
            (POINT, "1,250", Doubtful(comma)),
            (POINT, "1,5", Grouping(comma)),
            (POINT, "1.2.3", DecimalSign(point)),
            (POINT, "1234.501", MoreDecimals),
            (POINT, "1,2345.00", Grouping(comma)),
            (POINT, "1 00", Grouping(SignName(' '))),
            (TOLD, "1.250", Doubtful(point)),
            (TOLD, "1,234", Doubtful(comma)),
            (TOLD, "1,234.567.8", DecimalSign(comma)),
            (AmountForm::of(3), "1.250", Doubtful(point)),
            (TOLD, "", Empty),
            (TOLD, "-", NotANumber),
            (TOLD, ".", NotANumber),
            (TOLD, "12a", NotANumber),
            (TOLD, "1.5万", NotANumber),
            (TOLD, "50¢", NotANumber),
            (TOLD, "10²", NotANumber),
            (TOLD, "12%", NotANumber),
            (TOLD, "0x1", NotANumber),
            (TOLD, "NaN", NotANumber),
            (TOLD, "1..5", NotANumber),
            (TOLD, "1-2", NotANumber),
            (TOLD, "1.23E+05", Scientific),
            (TOLD, "1e3", Scientific),
            (TOLD, "--1", Signs),
            (TOLD, "-(1)", Signs),
            (TOLD, "-1-", Signs),
        ] {
            assert_eq!(form.read(text).map_err(|fault| fault.wrong), Err(wrong), "{text}");
        }
        let digits = "9".repeat(30);
        assert_eq!(TOLD.read(&digits).unwrap_err().wrong, AmountWrong::TooLarge);
        assert_eq!(
            COMMA.read("1234.56").unwrap_err().to_string(),
            "invalid amount '1234.56': a thousands point must stand before three digits"
        );
    }

    proptest! {
        #[test]
        fn any_text_is_read_or_refused(text in ".{0,40}", decimals in 0_u8..6) {
            let _either = AmountForm::of(decimals).read(&text);
        }

        #[test]
        fn what_looks_like_an_amount_has_one_reading_at_most(text in "[-(]?[0-9]{1,4}([.,' ][0-9]{1,4}){0,3}[-)]?") {
            // Whatever is read with nothing stated is read alike, or refused, with the right signs stated.
            if let Ok(minor) = TOLD.read(&text) {
                for form in [POINT, COMMA, AmountForm { thousands: Some(','), ..POINT }] {
                    if let Ok(other) = form.read(&text) {
                        prop_assert_eq!(other, minor);
                    }
                }
            }
        }

        #[test]
        fn what_is_written_is_read(minor in -10_i128.pow(20)..10_i128.pow(20), decimals in 0_u8..5) {
            for decimal in ['.', ','] {
                let form = AmountForm { decimal: Some(decimal), ..AmountForm::of(decimals) };
                prop_assert_eq!(form.read(&form.write(minor)), Ok(minor));
                let grouped = AmountForm { thousands: Some(if decimal == '.' { ',' } else { '.' }), ..form };
                prop_assert_eq!(grouped.read(&grouped.write_grouped(minor)), Ok(minor));
            }
        }
    }
}
