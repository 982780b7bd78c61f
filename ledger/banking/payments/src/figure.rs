//! Figures and names as files write them: amounts into minor units, account names into ids.

use crate::reason::{ItemFault, Reason};
use fen_tabular::{AmountForm, AmountWrong, folded};
use fen_terms::Currency;
use std::fmt::{self, Write as _};
use uuid::Uuid;

/// No amount has more digits (ISO 20022 allows 18); so the sum of as many items as a file can have fits.
const DIGITS_MAX: usize = 18;

/// Whether an amount is written with more digits than ISO 20022 allows, zeros at either end aside.
fn is_too_long(minor: u128) -> bool {
    let digits = minor.to_string();
    digits.trim_end_matches('0').len() > DIGITS_MAX || minor >= 10_u128.pow(20)
}

/// IBANs become ids under this namespace, the same in every file and bank.
const IBAN_NAMESPACE: Uuid = Uuid::from_u128(0x6e3f_9a52_1f0b_5c4e_9d27_41b0_c8e5_7a13);

/// A plain decimal, as an integer with so many decimals. More decimals than that are taken only if they are zeros.
///
/// # Errors
/// In words.
pub fn decimal(text: &str, decimals: u8) -> Result<u128, &'static str> {
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    if whole.len() + part.len() > DIGITS_MAX + usize::from(decimals) || whole.is_empty() {
        return Err("is not an amount");
    }
    let kept = part.len().min(usize::from(decimals));
    let (part, spare) = part.split_at_checked(kept).ok_or("is not an amount")?;
    let mut value = 0_u128;
    for byte in whole.bytes().chain(part.bytes()) {
        if !byte.is_ascii_digit() {
            return Err("is not an amount");
        }
        value = value * 10 + u128::from(byte - b'0');
    }
    if spare.bytes().any(|byte| byte != b'0') {
        return Err("has more decimals than its currency; nothing is rounded");
    }
    let missing = usize::from(decimals) - kept;
    Ok(value * 10_u128.pow(u32::try_from(missing).unwrap_or(0)))
}

/// An amount of a currency in minor units.
///
/// # Errors
/// AM01 for zero, AM12 for what is no amount.
pub(crate) fn amount(text: &str, currency: Currency) -> Result<u128, ItemFault> {
    let minor = decimal(text, currency.decimals()).map_err(|what| {
        ItemFault::new(Reason::AmountInvalid, format!("the amount '{}' {what}", shown(text)))
    })?;
    if minor == 0 {
        return Err(ItemFault::new(Reason::AmountZero, "the amount is zero"));
    }
    if is_too_long(minor) { Err(too_long(text)) } else { Ok(minor) }
}

fn too_long(text: &str) -> ItemFault {
    let what = format!("the amount '{}' has more than {DIGITS_MAX} digits", shown(text));
    ItemFault::new(Reason::AmountInvalid, what)
}

/// A sum over items of any currencies, as control sums have it: major units, with five decimals kept.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Sum(pub u128);

/// Decimals of a [`Sum`]; no currency has more.
const SUM_DECIMALS: u8 = 5;

impl Sum {
    /// An amount of a currency.
    pub fn of(minor: u128, ledger: u32) -> Option<Self> {
        let decimals = Currency::from_number(ledger).map_or(0, Currency::decimals);
        let scale = 10_u128.checked_pow(u32::from(SUM_DECIMALS.checked_sub(decimals)?))?;
        minor.checked_mul(scale).map(Self)
    }

    /// Reads a decimal.
    pub fn parse(text: &str) -> Option<Self> {
        decimal(text, SUM_DECIMALS).ok().map(Self)
    }

    /// The sum of two.
    pub fn plus(self, other: Self) -> Option<Self> {
        self.0.checked_add(other.0).map(Self)
    }
}

impl fmt::Display for Sum {
    /// With two decimals at least, and no more than it needs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = print(self.0, SUM_DECIMALS);
        let least = text.len() - 3;
        let zeros = text.len() - text.trim_end_matches('0').len();
        f.write_str(&text[..text.len() - zeros.min(text.len() - least)])
    }
}

/// The signs that stand in the amounts of a file, as far as that is known; else each amount is to tell them.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct AmountSigns {
    /// Before the decimals.
    pub(crate) decimal: Option<char>,
    /// Between thousands.
    pub(crate) thousands: Option<char>,
}

impl AmountSigns {
    fn form(self, decimals: u8, text: &str) -> AmountForm {
        // Three decimals behind a point are what a currency with three has; with a comma it may be either.
        let told = (decimals == 3 && !text.contains(',')).then_some('.');
        let (decimal, thousands) = (self.decimal.or(told), self.thousands);
        AmountForm { decimal, thousands, ..AmountForm::of(decimals) }
    }

    /// An amount as people, spreadsheets and programs write it, in minor units.
    ///
    /// # Errors
    /// AM01 for zero, AM03 for another currency, AM12 for what is no amount or may be read in two ways.
    pub(crate) fn amount(self, text: &str, currency: Currency) -> Result<u128, ItemFault> {
        let form = AmountForm { currency: Some(currency.code()), ..self.form(currency.decimals(), text) };
        let minor = form.read(text).map_err(|fault| {
            let is_other = fault.wrong == AmountWrong::OtherCurrency;
            let reason = if is_other { Reason::CurrencyNotAllowed } else { Reason::AmountInvalid };
            ItemFault::new(reason, format!("{fault}; {}", fault.help()))
        })?;
        match u128::try_from(minor) {
            Ok(0) => Err(ItemFault::new(Reason::AmountZero, "the amount is zero")),
            Ok(minor) if is_too_long(minor) => Err(too_long(text)),
            Ok(minor) => Ok(minor),
            Err(_) => Err(ItemFault::new(
                Reason::AmountInvalid,
                format!("the amount '{}' is negative; name the accounts the other way round", shown(text)),
            )),
        }
    }

    /// A sum of amounts of any currencies.
    pub(crate) fn sum(self, text: &str) -> Option<Sum> {
        let minor = self.form(SUM_DECIMALS, text).read(text).ok()?;
        u128::try_from(minor).ok().map(Sum)
    }
}

/// An integer with so many decimals as a decimal.
pub fn print(value: u128, decimals: u8) -> String {
    let decimals = usize::from(decimals);
    let digits = format!("{value:0>width$}", width = decimals + 1);
    let (whole, part) = digits.split_at(digits.len() - decimals);
    if part.is_empty() { whole.to_owned() } else { format!("{whole}.{part}") }
}

/// Minor units of a ledger's currency in major units; the bare number where the ledger is no currency.
pub fn money(minor: u128, ledger: u32) -> String {
    print(minor, Currency::from_number(ledger).map_or(0, Currency::decimals))
}

/// The letters of a ledger's currency; `XXX` (no currency) for an asset of the bank's own.
pub fn currency_code(ledger: u32) -> &'static str {
    Currency::from_number(ledger).map_or("XXX", Currency::code)
}

/// A currency by its letters.
///
/// # Errors
/// AM03.
pub(crate) fn currency(code: &str) -> Result<Currency, ItemFault> {
    Currency::from_code(code).ok_or_else(|| {
        ItemFault::new(Reason::CurrencyNotAllowed, format!("'{}' is not a currency of ISO 4217", shown(code)))
    })
}

/// A currency as people write it in a column: by its letters, or `RMB`, as every Chinese list has it.
///
/// # Errors
/// AM03.
pub(crate) fn typed_currency(text: &str) -> Result<Currency, ItemFault> {
    let letters = folded(text).to_uppercase();
    currency(match letters.as_str() {
        "RMB" | "人民币" | "人民币元" => "CNY",
        "€" | "EURO" => "EUR",
        "US$" | "美元" => "USD",
        letters => letters,
    })
}

/// An id: decimal digits, `0x` and hexadecimal digits, or a UUID.
pub fn id(text: &str) -> Option<u128> {
    if let Some(hex) = text.strip_prefix("0x") {
        return u128::from_str_radix(hex, 16).ok().filter(|_| !hex.starts_with('+'));
    }
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return text.parse().ok();
    }
    if text.len() == 36 { Uuid::parse_str(text).ok().map(|id| id.as_u128()) } else { None }
}

/// The id of the account that an IBAN names; the same wherever Fen runs, so accounts can be opened by it.
///
/// # Errors
/// AC01, where it is no IBAN.
pub fn iban_account(text: &str) -> Result<u128, ItemFault> {
    let wrong =
        |what: &str| Err(ItemFault::new(Reason::AccountIncorrect, format!("'{}' {what}", shown(text))));
    if text.len() < 15
        || text.len() > 34
        || !text.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())
    {
        return wrong("is not an IBAN");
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
        return wrong("is not an IBAN: its check digits are wrong");
    }
    Ok(Uuid::new_v5(&IBAN_NAMESPACE, text.as_bytes()).as_u128())
}

/// The id of the account of an IBAN however it was typed, copied or saved: in small letters, with any spaces or hyphens between its groups,
/// behind the word IBAN; `None` where it is none.
pub fn typed_iban(text: &str) -> Option<u128> {
    let letters: String =
        text.chars().filter(|letter| !is_between(*letter)).collect::<String>().to_ascii_uppercase();
    let number = letters.strip_prefix("IBAN").map_or(&*letters, |rest| rest.trim_start_matches(':'));
    iban_account(number).ok()
}

/// What may stand between the groups of an IBAN.
fn is_between(letter: char) -> bool {
    letter.is_whitespace()
        || matches!(letter, '-' | '\'' | '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2010}'..='\u{2015}' | '\u{2060}' | '\u{feff}')
}

/// Ids below this are numbers that a bank has given, such as accounts of 19 digits; what hashes and UUIDs come to is larger.
const GIVEN_IDS: u128 = 10_u128.pow(30);

/// An id as files and reports show it: numbers that a bank has given in decimal, UUIDs and the like as 32 hexadecimal digits, so that
/// both fit the 34 characters that ISO 20022 gives an account.
pub fn print_id(id: u128) -> String {
    if id < GIVEN_IDS { id.to_string() } else { format!("0x{id:032x}") }
}

/// What a client wrote, short enough for a sentence.
pub(crate) fn shown(text: &str) -> String {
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
    fn amounts_are_exact_or_refused() {
        let yuan = Currency::from_code("CNY").unwrap();
        assert_eq!(amount("12", yuan), Ok(1200));
        assert_eq!(amount("12.3", yuan), Ok(1230));
        assert_eq!(amount("12.3400", yuan), Ok(1234));
        for text in
            ["", ".5", "-1", "1e3", "1,5", "1.234", "0", "0.00", "99999999999999999999999", "1.2.3", "１"]
        {
            assert!(amount(text, yuan).is_err(), "{text}");
        }
        assert_eq!(amount("500", Currency::from_code("JPY").unwrap()), Ok(500));
        assert_eq!(amount("1234567890123456.78", yuan), Ok(123_456_789_012_345_678));
        for text in ["12345678901234567.89", "1234567890123456789"] {
            assert!(amount(text, yuan).unwrap_err().what.contains("more than 18 digits"), "{text}");
            assert!(AmountSigns::default().amount(text, yuan).is_err(), "{text}");
        }
    }

    #[test]
    fn what_people_write_is_read_or_refused_by_name() {
        let [euro, yen, dinar] = ["EUR", "JPY", "KWD"].map(|code| Currency::from_code(code).unwrap());
        let none = AmountSigns::default();
        let comma = AmountSigns { decimal: Some(','), thousands: Some('.') };
        for (signs, text, currency, minor) in [
            (none, "1234,56", euro, 123_456),
            (none, "2.000,00", euro, 200_000),
            (none, "1,234.50 EUR", euro, 123_450),
            (none, "€ 12.5", euro, 1_250),
            (comma, "2.000", euro, 200_000),
            (none, "2,000", yen, 2_000),
            (none, "1.250", dinar, 1_250),
        ] {
            assert_eq!(signs.amount(text, currency), Ok(minor), "{text}");
        }
        for (signs, text, currency, code) in [
            (none, "2.000", euro, "AM12"),
            (none, "1,250", dinar, "AM12"),
            (comma, "12.50", euro, "AM12"),
            (none, "-5.00", euro, "AM12"),
            (none, "5 USD", euro, "AM03"),
            (none, "0,00", euro, "AM01"),
            (none, "1E+05", euro, "AM12"),
        ] {
            assert_eq!(signs.amount(text, currency).unwrap_err().reason.code(), code, "{text}");
        }
    }

    #[test]
    fn ibans_are_checked_by_their_digits() {
        assert!(iban_account("DE89370400440532013000").is_ok());
        assert!(iban_account("DE89370400440532013001").is_err());
        assert!(iban_account("de89370400440532013000").is_err());
        assert!(iban_account("DE89").is_err());
        let account = iban_account("DE89370400440532013000").ok();
        for text in [
            "DE89 3704 0044 0532 0130 00",
            "de89\u{a0}3704\u{202f}0044\u{a0}0532\u{a0}0130\u{a0}00",
            "IBAN: DE89-3704-0044-0532-0130-00",
            "\u{feff}DE89370400440532013000\u{200b}",
        ] {
            assert_eq!(typed_iban(text), account, "{text}");
        }
        assert_eq!(typed_iban("DE89 3704 0044 0532 0130 01"), None);
    }

    #[test]
    fn ids_are_read_as_they_are_printed() {
        assert_eq!(print_id(6_222_020_200_012_345_678), "6222020200012345678");
        for value in [0, 1, 999_999_999_999_999_999, GIVEN_IDS - 1, GIVEN_IDS, u128::MAX] {
            let text = print_id(value);
            assert!(text.len() <= 34);
            assert_eq!(id(&text), Some(value));
        }
        assert_eq!(id("0x+1"), None);
        assert_eq!(id("12a"), None);
        assert_eq!(id("6e3f9a52-1f0b-5c4e-9d27-41b0c8e57a13"), Some(IBAN_NAMESPACE.as_u128()));
    }

    proptest! {
        #[test]
        fn any_text_is_read_or_refused(text in ".{0,60}", decimals in 0_u8..6) {
            let _either = decimal(&text, decimals);
            let _either = id(&text);
            let _either = iban_account(&text);
        }

        #[test]
        fn what_is_printed_is_read(minor in 1_u128..1_000_000_000_000_000_000, decimals in 0_u8..5) {
            prop_assert_eq!(decimal(&print(minor, decimals), decimals), Ok(minor));
        }
    }
}
