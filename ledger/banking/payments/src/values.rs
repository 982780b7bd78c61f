//! Parses the values in payment files: amounts into minor units, and account identifiers into ids.

use crate::reason::{ItemError, Reason};
use fen_messages::message;
use fen_tabular::{AmountErrorKind, AmountFormat, canonical_name};
use fen_terms::Currency;
use std::fmt::{self, Write as _};
use uuid::Uuid;

pub use fen_terms::shown::{plain_money as format_money, scaled_decimal as format_decimal};

/// The maximum number of digits in an amount (ISO 20022 allows 18). It ensures that the sum of the largest
/// possible file does not overflow.
const AMOUNT_DIGITS_MAX: usize = 18;

/// Returns whether an amount has more digits than ISO 20022 allows, ignoring leading and trailing zeros.
fn exceeds_iso_amount_digits(minor: u128) -> bool {
    let digits = minor.to_string();
    digits.trim_end_matches('0').len() > AMOUNT_DIGITS_MAX || minor >= 10_u128.pow(20)
}

/// The namespace for deriving account ids from IBANs. It is the same for every file and bank.
const IBAN_NAMESPACE: Uuid = Uuid::from_u128(0x6e3f_9a52_1f0b_5c4e_9d27_41b0_c8e5_7a13);

/// The reason why a text is not a valid decimal. The message follows the name of the value.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecimalError {
    /// The text is not a plain decimal, or has too many digits.
    #[error("is not an amount")]
    Malformed,
    /// The text has more decimal places than the scale allows.
    #[error("has more decimal places than its currency; amounts are never rounded")]
    TooManyDecimals,
}

/// Parses a plain decimal as an integer scaled by `decimals` decimal places. Extra decimal places are
/// accepted only if they are zeros.
///
/// # Errors
/// Returns an error if the text is not a valid amount.
pub fn parse_scaled_decimal(text: &str, decimals: u8) -> Result<u128, DecimalError> {
    let (integer_part, fraction) = text.split_once('.').unwrap_or((text, ""));
    if integer_part.len() + fraction.len() > AMOUNT_DIGITS_MAX + usize::from(decimals)
        || integer_part.is_empty()
    {
        return Err(DecimalError::Malformed);
    }
    let fraction_digits = fraction.len().min(usize::from(decimals));
    let (fraction, extra_digits) =
        fraction.split_at_checked(fraction_digits).ok_or(DecimalError::Malformed)?;
    let mut value = 0_u128;
    for byte in integer_part.bytes().chain(fraction.bytes()) {
        if !byte.is_ascii_digit() {
            return Err(DecimalError::Malformed);
        }
        value = value * 10 + u128::from(byte - b'0');
    }
    if extra_digits.bytes().any(|byte| byte != b'0') {
        return Err(DecimalError::TooManyDecimals);
    }
    let missing = usize::from(decimals) - fraction_digits;
    Ok(value * 10_u128.pow(u32::try_from(missing).unwrap_or(0)))
}

/// Parses an amount in a currency into minor units.
///
/// # Errors
/// Returns AM01 for zero and AM12 for an invalid amount.
pub(crate) fn parse_decimal_amount(text: &str, currency: Currency) -> Result<u128, ItemError> {
    let minor = parse_scaled_decimal(text, currency.decimals()).map_err(|error| {
        let message = match error {
            DecimalError::Malformed => message!("error-amount-is-malformed", text = excerpt(text)),
            DecimalError::TooManyDecimals => {
                message!("error-amount-has-too-many-decimals", text = excerpt(text))
            }
        };
        ItemError::new(Reason::AmountInvalid, message)
    })?;
    if minor == 0 {
        return Err(ItemError::new(Reason::AmountZero, message!("error-amount-is-zero")));
    }
    if exceeds_iso_amount_digits(minor) { Err(too_many_digits_error(text)) } else { Ok(minor) }
}

fn too_many_digits_error(text: &str) -> ItemError {
    let message = format!("the amount '{}' has more than {AMOUNT_DIGITS_MAX} digits", excerpt(text));
    ItemError::new(Reason::AmountInvalid, message)
}

/// A control sum over items in any currencies, in major units with five decimal places.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ControlSum(pub u128);

/// The decimal places of a [`ControlSum`]. No currency has more.
const SUM_DECIMALS: u8 = 5;

impl ControlSum {
    /// Converts an amount in minor units of a currency.
    pub fn from_minor_units(minor: u128, ledger: u32) -> Option<Self> {
        let decimals = Currency::from_number(ledger).map_or(0, Currency::decimals);
        let scale = 10_u128.checked_pow(u32::from(SUM_DECIMALS.checked_sub(decimals)?))?;
        minor.checked_mul(scale).map(Self)
    }

    /// Parses a decimal.
    pub fn parse(text: &str) -> Option<Self> {
        parse_scaled_decimal(text, SUM_DECIMALS).ok().map(Self)
    }

    /// Adds two sums. Returns `None` on overflow.
    pub fn checked_add(self, other: Self) -> Option<Self> {
        self.0.checked_add(other.0).map(Self)
    }
}

impl fmt::Display for ControlSum {
    /// Formats with at least two decimal places and no further trailing zeros.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format_decimal(self.0, SUM_DECIMALS);
        let length_min = text.len() - 3;
        let zeros = text.len() - text.trim_end_matches('0').len();
        f.write_str(&text[..text.len() - zeros.min(text.len() - length_min)])
    }
}

/// The separators used in a file's amounts, if known. Otherwise they are inferred from each amount.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct AmountSeparators {
    /// The decimal separator.
    pub(crate) decimal: Option<char>,
    /// The thousands separator.
    pub(crate) thousands: Option<char>,
}

impl AmountSeparators {
    fn amount_format(self, decimals: u8, text: &str) -> AmountFormat {
        // In a currency with three decimal places, a point before three digits is the decimal separator. A
        // comma is ambiguous.
        let inferred = (decimals == 3 && !text.contains(',')).then_some('.');
        let (decimal_separator, thousands_separator) = (self.decimal.or(inferred), self.thousands);
        AmountFormat { decimal_separator, thousands_separator, ..AmountFormat::with_decimals(decimals) }
    }

    /// Parses an amount as written by users, spreadsheets or programs into minor units.
    ///
    /// # Errors
    /// Returns AM01 for zero, AM03 for a different currency, and AM12 for an invalid or ambiguous amount.
    pub(crate) fn parse_formatted_amount(self, text: &str, currency: Currency) -> Result<u128, ItemError> {
        let form =
            AmountFormat { currency: Some(currency.code()), ..self.amount_format(currency.decimals(), text) };
        let minor = form.read(text).map_err(|error| {
            let is_other_currency = error.kind == AmountErrorKind::OtherCurrency;
            let reason = if is_other_currency { Reason::CurrencyNotAllowed } else { Reason::AmountInvalid };
            if error.kind == AmountErrorKind::NotANumber {
                return ItemError::new(reason, message!("error-amount-is-not-a-number", text = error.text));
            }
            ItemError::new(reason, format!("{error}; {}", error.help()))
        })?;
        match u128::try_from(minor) {
            Ok(0) => Err(ItemError::new(Reason::AmountZero, message!("error-amount-is-zero"))),
            Ok(minor) if exceeds_iso_amount_digits(minor) => Err(too_many_digits_error(text)),
            Ok(minor) => Ok(minor),
            Err(_) => Err(ItemError::new(
                Reason::AmountInvalid,
                message!("error-amount-is-negative", text = excerpt(text)),
            )),
        }
    }

    /// Parses a sum of amounts in any currencies.
    pub(crate) fn parse_control_sum(self, text: &str) -> Option<ControlSum> {
        let minor = self.amount_format(SUM_DECIMALS, text).read(text).ok()?;
        u128::try_from(minor).ok().map(ControlSum)
    }
}

/// Returns the alphabetic code of a ledger's currency, or `XXX` (no currency) for a bank-defined asset.
pub fn currency_code(ledger: u32) -> &'static str {
    Currency::from_number(ledger).map_or("XXX", Currency::code)
}

/// Looks up a currency by its alphabetic code.
///
/// # Errors
/// Returns AM03 if the currency is unknown.
pub(crate) fn parse_currency(code: &str) -> Result<Currency, ItemError> {
    Currency::from_code(code).ok_or_else(|| {
        ItemError::new(
            Reason::CurrencyNotAllowed,
            message!("error-is-not-iso-4217-currency", code = excerpt(code)),
        )
    })
}

/// Parses a currency as users enter it in a column: its code, or an alias such as `RMB`, which is usual in
/// Chinese lists.
///
/// # Errors
/// Returns AM03 if the currency is unknown.
pub(crate) fn parse_currency_or_alias(text: &str) -> Result<Currency, ItemError> {
    let code = canonical_name(text).to_uppercase();
    parse_currency(match code.as_str() {
        "RMB" | "人民币" | "人民币元" => "CNY",
        "€" | "EURO" => "EUR",
        "US$" | "美元" => "USD",
        code => code,
    })
}

/// Parses an id: decimal digits, `0x` followed by hexadecimal digits, or a UUID.
pub fn parse_id(text: &str) -> Option<u128> {
    if let Some(hex) = text.strip_prefix("0x") {
        return u128::from_str_radix(hex, 16).ok().filter(|_| !hex.starts_with('+'));
    }
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().ok();
    }
    if text.len() == 36 { Uuid::parse_str(text).ok().map(|id| id.as_u128()) } else { None }
}

/// Returns the account id for an IBAN. The id is the same in every Fen installation, so accounts can be
/// opened with it.
///
/// # Errors
/// Returns AC01 if the text is not a valid IBAN.
pub fn account_id_from_iban(text: &str) -> Result<u128, ItemError> {
    let invalid = |message: &str| {
        Err(ItemError::new(Reason::AccountIncorrect, format!("'{}' {message}", excerpt(text))))
    };
    if text.len() < 15
        || text.len() > 34
        || !text.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())
    {
        return invalid("is not an IBAN");
    }
    let rearranged = text.bytes().skip(4).chain(text.bytes().take(4));
    let remainder = rearranged.fold(0_u32, |rest, byte| {
        if byte.is_ascii_digit() {
            (rest * 10 + u32::from(byte - b'0')) % 97
        } else {
            (rest * 100 + u32::from(byte - b'A') + 10) % 97
        }
    });
    if remainder != 1 {
        return invalid("is not an IBAN: its check digits are wrong");
    }
    Ok(Uuid::new_v5(&IBAN_NAMESPACE, text.as_bytes()).as_u128())
}

/// Returns the account id for a loosely formatted IBAN: in lower case, with any spaces or hyphens between
/// groups, or prefixed with the word IBAN. Returns `None` if it is not valid.
pub fn lenient_iban_account_id(text: &str) -> Option<u128> {
    let normalized: String = text
        .chars()
        .filter(|character| !is_iban_separator(*character))
        .collect::<String>()
        .to_ascii_uppercase();
    let number = normalized.strip_prefix("IBAN").map_or(&*normalized, |rest| rest.trim_start_matches(':'));
    account_id_from_iban(number).ok()
}

/// Returns whether a character may separate the groups of an IBAN.
fn is_iban_separator(character: char) -> bool {
    character.is_whitespace()
        || matches!(character, '-' | '\'' | '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2010}'..='\u{2015}' | '\u{2060}' | '\u{feff}')
}

/// Ids below this limit are numbers assigned by a bank, such as 19-digit account numbers. Hashes and UUIDs
/// are larger.
const BANK_ASSIGNED_ID_LIMIT: u128 = 10_u128.pow(30);

/// Formats an id for files and reports: bank-assigned numbers in decimal, and UUIDs and similar as 32
/// hexadecimal digits. Both fit the 34 characters that ISO 20022 allows for an account.
pub fn format_id(id: u128) -> String {
    if id < BANK_ASSIGNED_ID_LIMIT { id.to_string() } else { format!("0x{id:032x}") }
}

/// The prefix that imports added to an account name when deriving its id.
const LEGACY_IMPORT_ID_PREFIX: &str = "account\u{1f}";

/// Returns the ids that earlier releases derived from an IBAN under a namespace: as typed, without spaces,
/// and in groups of four.
pub(crate) fn legacy_ids(namespace: &Uuid, name: &str) -> Vec<u128> {
    let characters: Vec<char> = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let groups: Vec<String> = characters.chunks(4).map(|group| group.iter().collect()).collect();
    let spellings = [name.to_owned(), groups.concat(), groups.join(" ")];
    let id = |text: String| Uuid::new_v5(namespace, text.as_bytes()).as_u128();
    let ids = spellings
        .into_iter()
        .flat_map(|name| [id(name.clone()), id(format!("{LEGACY_IMPORT_ID_PREFIX}{name}"))]);
    ids.collect()
}

/// Truncates and escapes client input for use in a message.
pub(crate) fn excerpt(text: &str) -> String {
    let mut out = String::new();
    for (count, character) in text.chars().enumerate() {
        if count == 40 {
            out.push_str("...");
            break;
        }
        if character.is_control() {
            write!(out, "{}", character.escape_default()).expect("writing to a string cannot fail");
        } else {
            out.push(character);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn amounts_are_exact_or_rejected() {
        let yuan = Currency::from_code("CNY").unwrap();
        assert_eq!(parse_decimal_amount("12", yuan), Ok(1200));
        assert_eq!(parse_decimal_amount("12.3", yuan), Ok(1230));
        assert_eq!(parse_decimal_amount("12.3400", yuan), Ok(1234));
        for text in
            ["", ".5", "-1", "1e3", "1,5", "1.234", "0", "0.00", "99999999999999999999999", "1.2.3", "１"]
        {
            assert!(parse_decimal_amount(text, yuan).is_err(), "{text}");
        }
        assert_eq!(parse_decimal_amount("500", Currency::from_code("JPY").unwrap()), Ok(500));
        assert_eq!(parse_decimal_amount("1234567890123456.78", yuan), Ok(123_456_789_012_345_678));
        for text in ["12345678901234567.89", "1234567890123456789"] {
            assert!(
                parse_decimal_amount(text, yuan).unwrap_err().message.contains("more than 18 digits"),
                "{text}"
            );
            assert!(AmountSeparators::default().parse_formatted_amount(text, yuan).is_err(), "{text}");
        }
    }

    #[test]
    fn formatted_amounts_parse_or_fail_with_a_reason_code() {
        let [euro, yen, dinar] = ["EUR", "JPY", "KWD"].map(|code| Currency::from_code(code).unwrap());
        let none = AmountSeparators::default();
        let comma = AmountSeparators { decimal: Some(','), thousands: Some('.') };
        for (separators, text, currency, minor) in [
            (none, "1234,56", euro, 123_456),
            (none, "2.000,00", euro, 200_000),
            (none, "1,234.50 EUR", euro, 123_450),
            (none, "€ 12.5", euro, 1_250),
            (comma, "2.000", euro, 200_000),
            (none, "2,000", yen, 2_000),
            (none, "1.250", dinar, 1_250),
        ] {
            assert_eq!(separators.parse_formatted_amount(text, currency), Ok(minor), "{text}");
        }
        for (separators, text, currency, code) in [
            (none, "2.000", euro, "AM12"),
            (none, "1,250", dinar, "AM12"),
            (comma, "12.50", euro, "AM12"),
            (none, "-5.00", euro, "AM12"),
            (none, "5 USD", euro, "AM03"),
            (none, "0,00", euro, "AM01"),
            (none, "1E+05", euro, "AM12"),
        ] {
            assert_eq!(
                separators.parse_formatted_amount(text, currency).unwrap_err().reason.code(),
                code,
                "{text}"
            );
        }
    }

    #[test]
    fn iban_check_digits_are_validated() {
        assert!(account_id_from_iban("DE89370400440532013000").is_ok());
        assert!(account_id_from_iban("DE89370400440532013001").is_err());
        assert!(account_id_from_iban("de89370400440532013000").is_err());
        assert!(account_id_from_iban("DE89").is_err());
        let account = account_id_from_iban("DE89370400440532013000").ok();
        for text in [
            "DE89 3704 0044 0532 0130 00",
            "de89\u{a0}3704\u{202f}0044\u{a0}0532\u{a0}0130\u{a0}00",
            "IBAN: DE89-3704-0044-0532-0130-00",
            "\u{feff}DE89370400440532013000\u{200b}",
        ] {
            assert_eq!(lenient_iban_account_id(text), account, "{text}");
        }
        assert_eq!(lenient_iban_account_id("DE89 3704 0044 0532 0130 01"), None);
    }

    #[test]
    fn ids_round_trip() {
        assert_eq!(format_id(6_222_020_200_012_345_678), "6222020200012345678");
        for value in
            [0, 1, 999_999_999_999_999_999, BANK_ASSIGNED_ID_LIMIT - 1, BANK_ASSIGNED_ID_LIMIT, u128::MAX]
        {
            let text = format_id(value);
            assert!(text.len() <= 34);
            assert_eq!(parse_id(&text), Some(value));
        }
        assert_eq!(parse_id("0x+1"), None);
        assert_eq!(parse_id("12a"), None);
        assert_eq!(parse_id("6e3f9a52-1f0b-5c4e-9d27-41b0c8e57a13"), Some(IBAN_NAMESPACE.as_u128()));
    }

    proptest! {
        #[test]
        fn parsers_never_panic(text in ".{0,60}", decimals in 0_u8..6) {
            let _result = parse_scaled_decimal(&text, decimals);
            let _result = parse_id(&text);
            let _result = account_id_from_iban(&text);
        }

        #[test]
        fn decimals_round_trip(minor in 1_u128..1_000_000_000_000_000_000, decimals in 0_u8..5) {
            prop_assert_eq!(parse_scaled_decimal(&format_decimal(minor, decimals), decimals), Ok(minor));
        }
    }
}
