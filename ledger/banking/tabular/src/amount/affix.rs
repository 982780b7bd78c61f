//! Prefixes and suffixes of an amount: signs, parentheses, currencies, and credit and debit markers.

use super::AmountErrorKind;
use std::borrow::Cow;

/// Currency symbols and the currencies that use them.
const CURRENCY_SYMBOLS: [(&str, &[&str]); 34] = [
    ("US$", &["USD"]),
    ("R$", &["BRL"]),
    ("HK$", &["HKD"]),
    ("NT$", &["TWD"]),
    (
        "$",
        &[
            "USD", "CAD", "AUD", "NZD", "SGD", "HKD", "TWD", "MXN", "ARS", "CLP", "COP", "UYU", "DOP", "BRL",
            "JMD", "TTD", "BBD", "BSD", "BZD", "BMD", "KYD", "FJD", "GYD", "LRD", "NAD", "SBD", "SRD", "XCD",
            "CUP", "MOP", "BND",
        ],
    ),
    ("€", &["EUR"]),
    ("£", &["GBP", "GIP", "FKP", "SHP", "EGP", "LBP", "SYP", "SDG", "SSP"]),
    ("¥", &["CNY", "JPY"]),
    ("元", &["CNY", "TWD", "HKD", "MOP"]),
    ("圆", &["CNY"]),
    ("圓", &["TWD", "HKD", "CNY"]),
    ("円", &["JPY"]),
    ("원", &["KRW"]),
    ("RMB", &["CNY"]),
    ("₩", &["KRW", "KPW"]),
    ("₽", &["RUB"]),
    ("руб.", &["RUB", "BYN"]),
    ("руб", &["RUB", "BYN"]),
    ("₹", &["INR"]),
    ("Rs.", &["INR", "PKR", "LKR", "NPR", "MUR"]),
    ("Rs", &["INR", "PKR", "LKR", "NPR", "MUR"]),
    ("₺", &["TRY"]),
    ("₴", &["UAH"]),
    ("₫", &["VND"]),
    ("฿", &["THB"]),
    ("₪", &["ILS"]),
    ("₱", &["PHP"]),
    ("₦", &["NGN"]),
    ("₸", &["KZT"]),
    ("Kč", &["CZK"]),
    ("zł", &["PLN"]),
    ("Ft", &["HUF"]),
    ("Fr.", &["CHF"]),
    ("kr", &["SEK", "NOK", "DKK", "ISK"]),
];

/// Trailing markers for credits and for debits, in upper case.
const CREDIT_SUFFIXES: [&str; 5] = ["CR.", "CR", "C", "H", "贷"];
const DEBIT_SUFFIXES: [&str; 6] = ["DR.", "DR", "DB", "D", "S", "借"];

/// All minus characters that typesetters and spreadsheets use.
const MINUS_SIGNS: [char; 7] = ['-', '\u{2212}', '\u{2013}', '\u{2010}', '\u{2011}', '\u{2012}', '\u{fe63}'];

/// The direction given by a credit or debit marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum CreditDebitSuffix {
    Credit,
    Debit,
}

/// A currency code or symbol next to an amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CurrencyAffix<'t> {
    Code(&'t str),
    Symbol(&'static [&'static str]),
}

/// An amount split into its number and its affixes.
#[derive(Debug)]
pub(super) struct AmountParts<'t> {
    /// The digits and their separators.
    pub(super) number: &'t str,
    /// CR or DR.
    pub(super) cr_dr_suffix: Option<CreditDebitSuffix>,
    minus_sign_count: u8,
    plus_sign_count: u8,
    currency: Option<CurrencyAffix<'t>>,
}

/// Converts full-width characters, as used in Chinese and Japanese spreadsheets, to their standard forms.
pub(super) fn to_half_width(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let converted = text.chars().map(|character| match character {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(character) - 0xfee0).unwrap_or(character),
        '\u{ffe5}' => '¥',
        '\u{ffe1}' => '£',
        '\u{ffe6}' => '₩',
        _ => character,
    });
    Cow::Owned(
        converted
            .filter(
                |character| !matches!(character, '\u{feff}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'),
            )
            .collect(),
    )
}

impl<'t> AmountParts<'t> {
    pub(super) fn parse(text: &'t str) -> Result<Self, AmountErrorKind> {
        let mut affixes = Self {
            number: text.trim(),
            cr_dr_suffix: None,
            minus_sign_count: 0,
            plus_sign_count: 0,
            currency: None,
        };
        if affixes.number.is_empty() {
            return Err(AmountErrorKind::Empty);
        }
        // Most amounts are plain, and need not be compared with every currency symbol.
        if affixes.number.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte)) {
            return Ok(affixes);
        }
        while affixes.take_sign()
            || affixes.take_parentheses()
            || affixes.take_credit_debit_suffix()
            || affixes.take_currency()
        {
            affixes.number = affixes.number.trim();
        }
        Ok(affixes)
    }

    /// Returns whether the amount is negative. At most one sign is allowed; a minus is redundant with DR and
    /// conflicts with CR.
    pub(super) fn is_negative(&self) -> Result<bool, AmountErrorKind> {
        match (self.minus_sign_count, self.plus_sign_count, self.cr_dr_suffix) {
            (0, 0 | 1, None | Some(CreditDebitSuffix::Credit)) => Ok(false),
            (0, 0, Some(CreditDebitSuffix::Debit)) | (1, 0, None | Some(CreditDebitSuffix::Debit)) => {
                Ok(true)
            }
            _ => Err(AmountErrorKind::MultipleSigns),
        }
    }

    /// Returns whether the currency affix, if any, can denote this currency.
    pub(super) fn matches_currency(&self, code: &str) -> bool {
        match self.currency {
            None => true,
            Some(CurrencyAffix::Code(letters)) => letters.eq_ignore_ascii_case(code),
            Some(CurrencyAffix::Symbol(codes)) => codes.contains(&code),
        }
    }

    fn take_sign(&mut self) -> bool {
        let sign = |character: char| character == '+' || MINUS_SIGNS.contains(&character);
        let (first, last) = (self.number.chars().next(), self.number.chars().next_back());
        let found = if let Some(first) = first.filter(|first| sign(*first)) {
            self.number = &self.number[first.len_utf8()..];
            first
        } else if let Some(last) = last.filter(|last| sign(*last)) {
            self.number = &self.number[..self.number.len() - last.len_utf8()];
            last
        } else {
            return false;
        };
        let count = if found == '+' { &mut self.plus_sign_count } else { &mut self.minus_sign_count };
        *count = count.saturating_add(1);
        true
    }

    fn take_parentheses(&mut self) -> bool {
        let inner = self.number.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
        if let Some(inner) = inner {
            self.number = inner;
            self.minus_sign_count = self.minus_sign_count.saturating_add(1);
        }
        inner.is_some()
    }

    fn take_credit_debit_suffix(&mut self) -> bool {
        if self.cr_dr_suffix.is_some() {
            return false;
        }
        let marks = CREDIT_SUFFIXES.map(|affix| (affix, CreditDebitSuffix::Credit)).into_iter();
        for (affix, mark) in marks.chain(DEBIT_SUFFIXES.map(|affix| (affix, CreditDebitSuffix::Debit))) {
            let Some(rest) =
                strip_suffix_ignore_case(self.number, affix).filter(|rest| ends_in_non_letter(rest))
            else {
                continue;
            };
            self.number = rest;
            self.cr_dr_suffix = Some(mark);
            return true;
        }
        false
    }

    fn take_currency(&mut self) -> bool {
        if self.currency.is_some() {
            return false;
        }
        for (symbol, codes) in CURRENCY_SYMBOLS {
            let rest = strip_prefix_ignore_case(self.number, symbol)
                .or_else(|| strip_suffix_ignore_case(self.number, symbol));
            if let Some(rest) = rest.filter(|rest| !starts_or_ends_with_letter(rest)) {
                self.number = rest;
                self.currency = Some(CurrencyAffix::Symbol(codes));
                return true;
            }
        }
        let (prefix, end) = (self.number.split_at_checked(3), self.number.len().checked_sub(3));
        let end =
            end.and_then(|length| self.number.split_at_checked(length)).map(|(rest, code)| (code, rest));
        for (code, rest) in prefix.into_iter().chain(end) {
            if code.bytes().all(|byte| byte.is_ascii_alphabetic()) && !starts_or_ends_with_letter(rest) {
                self.number = rest;
                self.currency = Some(CurrencyAffix::Code(code));
                return true;
            }
        }
        false
    }
}

fn strip_prefix_ignore_case<'t>(text: &'t str, affix: &str) -> Option<&'t str> {
    let (prefix, rest) = text.split_at_checked(affix.len())?;
    prefix.eq_ignore_ascii_case(affix).then_some(rest)
}

fn strip_suffix_ignore_case<'t>(text: &'t str, affix: &str) -> Option<&'t str> {
    let (rest, end) = text.split_at_checked(text.len().checked_sub(affix.len())?)?;
    end.eq_ignore_ascii_case(affix).then_some(rest)
}

/// Prevents the `D` at the end of `USD` from being read as a marker.
fn ends_in_non_letter(text: &str) -> bool {
    text.trim_end().ends_with(|character: char| !character.is_alphabetic())
}

/// Detects the remainder of a longer word, such as `NaN`, which is not an amount.
fn starts_or_ends_with_letter(text: &str) -> bool {
    let is_letter = |character: char| character.is_alphabetic();
    text.is_empty()
        || text.starts_with(is_letter)
        || text.ends_with(is_letter) && !ends_in_credit_debit_suffix(text)
}

/// Matches forms such as `12.50 USD DR` and `USD 12.50 DR`.
fn ends_in_credit_debit_suffix(text: &str) -> bool {
    CREDIT_SUFFIXES
        .iter()
        .chain(&DEBIT_SUFFIXES)
        .any(|affix| strip_suffix_ignore_case(text, affix).is_some_and(ends_in_non_letter))
}
