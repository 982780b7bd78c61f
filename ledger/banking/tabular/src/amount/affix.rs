//! What stands around the digits of an amount: signs, parentheses, currencies, and words for credit and debit.

use super::AmountWrong;
use std::borrow::Cow;

/// Signs of currencies and the currencies that use them.
const SYMBOLS: [(&str, &[&str]); 34] = [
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

/// Words behind an amount that credit the account, and words that debit it, in capitals.
const CREDIT_MARKS: [&str; 5] = ["CR.", "CR", "C", "H", "贷"];
const DEBIT_MARKS: [&str; 6] = ["DR.", "DR", "DB", "D", "S", "借"];

/// Every minus that printers and spreadsheets use.
const MINUSES: [char; 7] = ['-', '\u{2212}', '\u{2013}', '\u{2010}', '\u{2011}', '\u{2012}', '\u{fe63}'];

/// Which way a word beside the amount points.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum SignMark {
    Credit,
    Debit,
}

/// A currency beside an amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CurrencyMark<'t> {
    Letters(&'t str),
    Symbol(&'static [&'static str]),
}

/// An amount taken apart.
#[derive(Debug)]
pub(super) struct Affixes<'t> {
    /// Digits, and what stands between them.
    pub(super) figure: &'t str,
    /// CR or DR.
    pub(super) mark: Option<SignMark>,
    minuses: u8,
    pluses: u8,
    currency: Option<CurrencyMark<'t>>,
}

/// Full-width characters, as Chinese and Japanese spreadsheets have them, as the plain ones.
pub(super) fn narrow(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    let narrow = text.chars().map(|letter| match letter {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(letter) - 0xfee0).unwrap_or(letter),
        '\u{ffe5}' => '¥',
        '\u{ffe1}' => '£',
        '\u{ffe6}' => '₩',
        _ => letter,
    });
    Cow::Owned(
        narrow
            .filter(
                |letter| !matches!(letter, '\u{feff}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'),
            )
            .collect(),
    )
}

impl<'t> Affixes<'t> {
    pub(super) fn of(text: &'t str) -> Result<Self, AmountWrong> {
        let mut affixes = Self { figure: text.trim(), mark: None, minuses: 0, pluses: 0, currency: None };
        if affixes.figure.is_empty() {
            return Err(AmountWrong::Empty);
        }
        while affixes.take_sign()
            || affixes.take_parentheses()
            || affixes.take_mark()
            || affixes.take_currency()
        {
            affixes.figure = affixes.figure.trim();
        }
        Ok(affixes)
    }

    /// One sign at most, where a minus beside DR says the same again, and one beside CR the contrary.
    pub(super) fn is_negative(&self) -> Result<bool, AmountWrong> {
        match (self.minuses, self.pluses, self.mark) {
            (0, 0 | 1, None | Some(SignMark::Credit)) => Ok(false),
            (0, 0, Some(SignMark::Debit)) | (1, 0, None | Some(SignMark::Debit)) => Ok(true),
            _ => Err(AmountWrong::Signs),
        }
    }

    /// Whether what stands beside the amount may mean this currency.
    pub(super) fn may_be(&self, code: &str) -> bool {
        match self.currency {
            None => true,
            Some(CurrencyMark::Letters(letters)) => letters.eq_ignore_ascii_case(code),
            Some(CurrencyMark::Symbol(codes)) => codes.contains(&code),
        }
    }

    fn take_sign(&mut self) -> bool {
        let sign = |letter: char| letter == '+' || MINUSES.contains(&letter);
        let (first, last) = (self.figure.chars().next(), self.figure.chars().next_back());
        let found = if let Some(first) = first.filter(|first| sign(*first)) {
            self.figure = &self.figure[first.len_utf8()..];
            first
        } else if let Some(last) = last.filter(|last| sign(*last)) {
            self.figure = &self.figure[..self.figure.len() - last.len_utf8()];
            last
        } else {
            return false;
        };
        let count = if found == '+' { &mut self.pluses } else { &mut self.minuses };
        *count = count.saturating_add(1);
        true
    }

    fn take_parentheses(&mut self) -> bool {
        let inner = self.figure.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
        if let Some(inner) = inner {
            self.figure = inner;
            self.minuses = self.minuses.saturating_add(1);
        }
        inner.is_some()
    }

    fn take_mark(&mut self) -> bool {
        if self.mark.is_some() {
            return false;
        }
        let marks = CREDIT_MARKS.map(|word| (word, SignMark::Credit)).into_iter();
        for (word, mark) in marks.chain(DEBIT_MARKS.map(|word| (word, SignMark::Debit))) {
            let Some(rest) = without_end(self.figure, word).filter(|rest| ends_in_figure(rest)) else {
                continue;
            };
            self.figure = rest;
            self.mark = Some(mark);
            return true;
        }
        false
    }

    fn take_currency(&mut self) -> bool {
        if self.currency.is_some() {
            return false;
        }
        for (symbol, codes) in SYMBOLS {
            let rest = without_begin(self.figure, symbol).or_else(|| without_end(self.figure, symbol));
            if let Some(rest) = rest.filter(|rest| !has_letter_at_an_end(rest)) {
                self.figure = rest;
                self.currency = Some(CurrencyMark::Symbol(codes));
                return true;
            }
        }
        let (begin, end) = (self.figure.split_at_checked(3), self.figure.len().checked_sub(3));
        let end = end
            .and_then(|length| self.figure.split_at_checked(length))
            .map(|(rest, letters)| (letters, rest));
        for (letters, rest) in begin.into_iter().chain(end) {
            if letters.bytes().all(|byte| byte.is_ascii_alphabetic()) && !has_letter_at_an_end(rest) {
                self.figure = rest;
                self.currency = Some(CurrencyMark::Letters(letters));
                return true;
            }
        }
        false
    }
}

fn without_begin<'t>(text: &'t str, word: &str) -> Option<&'t str> {
    let (begin, rest) = text.split_at_checked(word.len())?;
    begin.eq_ignore_ascii_case(word).then_some(rest)
}

fn without_end<'t>(text: &'t str, word: &str) -> Option<&'t str> {
    let (rest, end) = text.split_at_checked(text.len().checked_sub(word.len())?)?;
    end.eq_ignore_ascii_case(word).then_some(rest)
}

/// So that `D` is no mark where it ends `USD`.
fn ends_in_figure(text: &str) -> bool {
    text.trim_end().ends_with(|letter: char| !letter.is_alphabetic())
}

/// What is left of a longer word, `NaN` for one, is no amount.
fn has_letter_at_an_end(text: &str) -> bool {
    let is_letter = |letter: char| letter.is_alphabetic();
    text.is_empty() || text.starts_with(is_letter) || text.ends_with(is_letter) && !ends_in_mark(text)
}

/// `12.50 USD DR`, `USD 12.50 DR`.
fn ends_in_mark(text: &str) -> bool {
    CREDIT_MARKS.iter().chain(&DEBIT_MARKS).any(|word| without_end(text, word).is_some_and(ends_in_figure))
}
